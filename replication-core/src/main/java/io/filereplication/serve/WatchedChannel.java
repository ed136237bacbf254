package io.filereplication.serve;

import io.filereplication.time.Scheduler;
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
    private final Object guard = new Object();
    /** The thread that is sending. Guarded by {@link #guard}, like the fields below. */
    private @Nullable Thread sending;

    private long sinceNanos;
    private boolean givenUp;
    private boolean interrupted;

    WatchedChannel(AnswerChannel out, Scheduler scheduler) {
        this.out = out;
        this.scheduler = scheduler;
    }

    /** Sends the remaining bytes. Blocks until they have been written or the channel is aborted. */
    void send(ByteBuffer message) throws IOException {
        synchronized (guard) {
            throwIfGivenUp();
            sending = Thread.currentThread();
            sinceNanos = scheduler.nanoTime();
        }
        try {
            out.send(message);
        } finally {
            synchronized (guard) {
                sending = null;
                if (interrupted) {
                    // Clears our own interrupt, because the thread belongs to a pool.
                    Thread.interrupted();
                    interrupted = false;
                }
            }
        }
        synchronized (guard) {
            throwIfGivenUp();
        }
    }

    /**
     * Sends a response that consists of one message. If this takes longer than {@code timeout}, aborts the channel and
     * runs {@code stalled}.
     */
    void sendWatched(ByteBuffer message, Duration timeout, Runnable stalled) throws IOException {
        Scheduler.Cancellable watch = scheduler.schedule(timeout, () -> {
            if (giveUpIfStalled(timeout)) {
                stalled.run();
            }
        });
        try {
            send(message);
        } finally {
            watch.cancel();
        }
    }

    private void throwIfGivenUp() throws IOException {
        if (givenUp) {
            throw new IOException("The peer stopped reading its answer, or the server is closing");
        }
    }

    /**
     * Aborts the channel if the current send has been blocked for {@code timeout}. Returns true if this call aborted
     * it.
     */
    boolean giveUpIfStalled(Duration timeout) {
        synchronized (guard) {
            boolean stalled = sending != null && scheduler.nanoTime() - sinceNanos >= timeout.toNanos();
            if (stalled && !givenUp) {
                giveUp();
                return true;
            }
            return false;
        }
    }

    /** Aborts the running send and fails later ones. */
    void giveUp() {
        synchronized (guard) {
            givenUp = true;
            if (sending != null && !interrupted) {
                interrupted = true;
                sending.interrupt();
            }
        }
    }
}
