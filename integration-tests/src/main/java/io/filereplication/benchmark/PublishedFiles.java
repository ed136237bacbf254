package io.filereplication.benchmark;

import io.filereplication.FileEntry;
import io.filereplication.FileEvents;
import java.util.concurrent.TimeUnit;

/** Counts the files that a node publishes, and how often it stops being ready. Thread-safe. */
final class PublishedFiles implements FileEvents {
    private static final long TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(300);

    private int count;
    private long lastNanos;
    private int timesUnready;

    @Override
    public void onPublished(FileEntry entry) {
        one();
    }

    @Override
    public void onReplaced(FileEntry before, FileEntry entry) {
        one();
    }

    @Override
    public synchronized void onReadinessChanged(boolean ready) {
        timesUnready += ready ? 0 : 1;
    }

    synchronized int timesUnready() {
        return timesUnready;
    }

    private synchronized void one() {
        count++;
        lastNanos = System.nanoTime();
        notifyAll();
    }

    /** Waits until {@code wanted} files were published since the last call. Returns the time of the last one. */
    synchronized long awaitNanos(int wanted) throws InterruptedException {
        long until = System.nanoTime() + TIMEOUT_NANOS;
        while (count < wanted) {
            long left = TimeUnit.NANOSECONDS.toMillis(until - System.nanoTime());
            if (left <= 0) {
                throw new IllegalStateException("Only " + count + " of " + wanted + " files were published");
            }
            wait(left);
        }
        count -= wanted;
        return lastNanos;
    }

    /** Resets the count. */
    synchronized void forget() {
        count = 0;
    }
}
