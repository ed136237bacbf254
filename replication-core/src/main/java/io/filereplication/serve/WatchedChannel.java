package io.filereplication.serve;

import io.filereplication.time.Scheduler;
import io.filereplication.wire.Protocol;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/**
 * A response channel with a send timeout, for peers that stop reading. A timeout interrupts the sending thread. The
 * interrupt flag is cleared when the send ends.
 *
 * <p>One thread sends at a time. The other methods may be called by any thread.
 */
final class WatchedChannel {
    private final AnswerChannel out;
    private final Scheduler scheduler;
    /** The thread that is sending. Guarded by this, like the fields below. */
    private @Nullable Thread sending;

    private long sinceNanos;
    /** The start of the current send, or the latest check that has found a new {@link #writeMark}. */
    private long movedNanos;

    private long writeMark;
    private boolean givenUp;
    private boolean interrupted;

    WatchedChannel(AnswerChannel out, Scheduler scheduler) {
        this.out = out;
        this.scheduler = scheduler;
    }

    /** Sends the remaining bytes. Blocks until they have been written or the channel is aborted. */
    void send(ByteBuffer message) throws IOException {
        synchronized (this) {
            throwIfGivenUp();
            sending = Thread.currentThread();
            sinceNanos = scheduler.nanoTime();
            movedNanos = sinceNanos;
        }
        try {
            out.send(message);
        } finally {
            synchronized (this) {
                sending = null;
                if (interrupted) {
                    // Clears our own interrupt, because the thread belongs to a pool.
                    Thread.interrupted();
                    interrupted = false;
                }
            }
        }
        throwIfGivenUp();
    }

    /**
     * Sends a response that consists of one message. If this takes longer than {@code timeout}, aborts the channel and
     * runs {@code stalled}.
     */
    void sendWatched(ByteBuffer message, Duration timeout, Runnable stalled) throws IOException {
        Scheduler.Cancellable watch = scheduler.schedule(timeout, () -> {
            if (giveUpIfBlocked(timeout)) {
                stalled.run();
            }
        });
        try {
            send(message);
        } finally {
            watch.cancel();
        }
    }

    /** See {@link AnswerChannel#end}. */
    void end() {
        out.end();
    }

    /** See {@link AnswerChannel#nextIsRelayed}. */
    void nextIsRelayed() {
        out.nextIsRelayed();
    }

    /** See {@link AnswerChannel#afterSends}. */
    void afterSends(Runnable action) {
        out.afterSends(action);
    }

    private synchronized void throwIfGivenUp() throws IOException {
        if (givenUp) {
            throw new IOException("The peer stopped reading its answer, or the server is closing");
        }
    }

    /**
     * Aborts the channel if the connection has written no bytes for {@code timeout} during the current send, or if the
     * send has taken {@link Protocol#MAX_MESSAGE_TIME}. Call this regularly. Returns true if this call aborted it.
     */
    boolean giveUpIfStalled(Duration timeout) {
        long mark = out.writeMark();
        synchronized (this) {
            long now = scheduler.nanoTime();
            if (mark != writeMark) {
                writeMark = mark;
                movedNanos = now;
            }
            return giveUpIfBlocked(now - movedNanos >= timeout.toNanos() ? timeout : Protocol.MAX_MESSAGE_TIME);
        }
    }

    /** Returns true if {@link #giveUpIfStalled} has found the current send still writing bytes after {@code time}. */
    synchronized boolean isSlow(Duration time) {
        return sending != null && movedNanos - sinceNanos >= time.toNanos();
    }

    private synchronized boolean giveUpIfBlocked(Duration timeout) {
        boolean stalled = !givenUp && sending != null && scheduler.nanoTime() - sinceNanos >= timeout.toNanos();
        if (stalled) {
            giveUp();
        }
        return stalled;
    }

    /** Aborts the running send and fails later ones. */
    synchronized void giveUp() {
        givenUp = true;
        if (sending != null && !interrupted) {
            interrupted = true;
            sending.interrupt();
        }
    }
}
