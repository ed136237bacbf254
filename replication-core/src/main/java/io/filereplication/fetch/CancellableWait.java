package io.filereplication.fetch;

import io.filereplication.NodeId;
import io.filereplication.time.BandwidthLimits;
import io.filereplication.time.Scheduler;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Cancellable waiting for one fetch. Each wait is split into short slices, so that a cancellation is noticed quickly.
 * Used by one thread.
 */
final class CancellableWait {
    private static final Duration SLICE = Duration.ofMillis(100);

    private final Scheduler scheduler;
    private final Check check;

    @FunctionalInterface
    private interface Check {
        void run() throws FetchException;
    }

    /** Waits end with {@link FetchException.Kind#CANCELLED} once {@code cancelled} returns true. */
    CancellableWait(Scheduler scheduler, BooleanSupplier cancelled) {
        this.scheduler = scheduler;
        this.check = () -> {
            if (cancelled.getAsBoolean()) {
                throw new FetchException(FetchException.Kind.CANCELLED, "The fetch was cancelled");
            }
        };
    }

    private CancellableWait(Check check, Scheduler scheduler) {
        this.scheduler = scheduler;
        this.check = check;
    }

    /**
     * Returns a copy whose waits also throw a {@link SilentPeerException} for {@code peer} once {@code limit} has
     * passed.
     */
    CancellableWait atMost(NodeId peer, Duration limit) {
        long startNanos = nanoTime();
        return new CancellableWait(
                () -> {
                    check();
                    if (nanoTime() - startNanos >= limit.toNanos()) {
                        throw new SilentPeerException(peer + " was silent for " + limit);
                    }
                },
                scheduler);
    }

    void check() throws FetchException {
        check.run();
    }

    long nanoTime() {
        return scheduler.nanoTime();
    }

    /** Sleeps for {@code nanos} or for one slice, whichever is shorter. */
    void sleepSlice(long nanos) throws FetchException, InterruptedException {
        check();
        if (nanos > 0) {
            scheduler.sleep(Duration.ofNanos(Math.min(nanos, SLICE.toNanos())));
        }
    }

    /** Like {@link #sleepSlice}, but returns early when {@code event} completes. */
    void awaitSlice(CompletableFuture<?> event, long nanos) throws FetchException, InterruptedException {
        check();
        if (nanos > 0) {
            scheduler.await(event, Duration.ofNanos(Math.min(nanos, SLICE.toNanos())));
        }
    }

    void sleep(Duration duration) throws FetchException, InterruptedException {
        long until = nanoTime() + duration.toNanos();
        for (long left = duration.toNanos(); left > 0; left = until - nanoTime()) {
            sleepSlice(left);
        }
        check();
    }

    /**
     * Waits until the bandwidth limit allows these bytes. They were already received, so they are charged even if the
     * wait is interrupted.
     */
    void forBandwidth(BandwidthLimits<NodeId> incoming, NodeId peer, int bytes)
            throws FetchException, InterruptedException {
        try {
            for (long wait = incoming.take(peer, bytes); wait > 0; wait = incoming.take(peer, bytes)) {
                sleepSlice(wait);
            }
        } catch (Throwable e) {
            incoming.charge(peer, bytes);
            throw e;
        }
    }

    /** Returns the next packet of {@code response}, or null if none arrived within {@code nanos}. */
    PeerTransport.@Nullable Packet next(PeerTransport.Response response, long nanos)
            throws FetchException, InterruptedException {
        long until = nanoTime() + nanos;
        for (long left = nanos; left > 0; left = until - nanoTime()) {
            check();
            PeerTransport.Packet packet = response.next(Duration.ofNanos(Math.min(left, SLICE.toNanos())));
            if (packet != null) {
                return packet;
            }
        }
        return null;
    }
}
