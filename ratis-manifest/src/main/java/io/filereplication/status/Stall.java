package io.filereplication.status;

/**
 * How long one stage has had work without advancing. Time is counted in the updates, one a second, so a process that
 * was paused or starved blames nothing. Thread-safe.
 */
public final class Stall {
    private long position;
    /** -1 while there is no work. */
    private int rounds = -1;

    /** {@code now} is any number that changes when the stage advances. Returns the {@link #seconds}. */
    public synchronized int update(long now, boolean hasWork) {
        rounds = !hasWork ? -1 : now == position ? rounds + 1 : 0;
        position = now;
        return seconds();
    }

    public synchronized long position() {
        return position;
    }

    public synchronized int seconds() {
        return Math.max(0, rounds);
    }
}
