package io.filereplication.time;

import java.util.HashMap;
import java.util.Map;
import java.util.OptionalLong;

/**
 * Token buckets that limit the bytes per second in one direction, for the node as a whole and for each peer. Initially
 * there is no limit. Limits can be changed at any time and also apply to running transfers.
 *
 * <p>Thread-safe; nothing blocks. One call may take more than the available budget, so that a chunk of any size can
 * pass. The next call then waits until the excess is paid back.
 *
 * @param <K> type of the peers' names
 */
public final class BandwidthLimits<K> {
    /** Maximum number of tracked peers. Above this number, idle peers are evicted. */
    private static final int MAX_PEERS = 1_024;

    private static final double NANOS_PER_SECOND = 1e9;
    /** The burst size: the budget that an idle transfer can accumulate, in seconds of its rate. */
    private static final double SAVED_SECONDS = 0.1;

    private final Ticker ticker;
    private final Map<K, Share> peers = new HashMap<>();
    private final Share node;
    private double perPeer = Double.POSITIVE_INFINITY;

    /** Creates the limits, initially unlimited. */
    public BandwidthLimits(Ticker ticker) {
        this.ticker = ticker;
        this.node = new Share(ticker.nanoTime());
    }

    /** Sets both limits. Throws {@link IllegalArgumentException} and changes nothing if one of them is not positive. */
    public synchronized void limit(OptionalLong allPeers, OptionalLong eachPeer) {
        var _ = rate(eachPeer);
        limitNode(allPeers);
        limitEachPeer(eachPeer);
    }

    /** Limits all peers together. Throws {@link IllegalArgumentException} if the limit is not positive. */
    public synchronized void limitNode(OptionalLong bytesPerSecond) {
        double rate = rate(bytesPerSecond);
        node.settle(ticker.nanoTime());
        node.rate = rate;
    }

    /** Limits each peer. Throws {@link IllegalArgumentException} if the limit is not positive. */
    public synchronized void limitEachPeer(OptionalLong bytesPerSecond) {
        double rate = rate(bytesPerSecond);
        long now = ticker.nanoTime();
        for (Share share : peers.values()) {
            share.settle(now);
            share.rate = rate;
        }
        perPeer = rate;
    }

    /**
     * Takes {@code bytes} for {@code peer} if they may be sent now.
     *
     * @return 0 if the bytes were taken; otherwise the nanoseconds to wait before the next call, at most one second
     *     because a limit may change
     */
    public synchronized long take(K peer, int bytes) {
        long now = ticker.nanoTime();
        double wait = node.waitSeconds(now);
        if (perPeer == Double.POSITIVE_INFINITY) {
            peers.clear();
        } else {
            Share share = share(peer, now);
            wait = Math.max(wait, share.waitSeconds(now));
            if (wait <= 0) {
                share.free -= bytes;
            }
        }
        if (wait <= 0) {
            node.free -= bytes;
            return 0;
        }
        return Math.max(1, (long) (Math.min(wait, 1) * NANOS_PER_SECOND));
    }

    /**
     * Takes {@code bytes} that were already transferred, even above the limit. Later transfers wait until the excess is
     * paid back.
     */
    public synchronized void charge(K peer, int bytes) {
        long now = ticker.nanoTime();
        node.settle(now);
        node.free -= bytes;
        if (perPeer != Double.POSITIVE_INFINITY) {
            Share share = share(peer, now);
            share.settle(now);
            share.free -= bytes;
        }
    }

    private Share share(K peer, long now) {
        if (peers.size() >= MAX_PEERS && !peers.containsKey(peer)) {
            peers.values().removeIf(share -> share.waitSeconds(now) <= 0);
        }
        Share share = peers.computeIfAbsent(peer, key -> new Share(now));
        share.rate = perPeer;
        return share;
    }

    private static double rate(OptionalLong bytesPerSecond) {
        if (bytesPerSecond.isPresent() && bytesPerSecond.getAsLong() <= 0) {
            throw new IllegalArgumentException("A bandwidth limit of " + bytesPerSecond.getAsLong()
                    + " bytes per second blocks all traffic; for no limit, leave the setting out");
        }
        return bytesPerSecond.isPresent() ? bytesPerSecond.getAsLong() : Double.POSITIVE_INFINITY;
    }

    /**
     * One token bucket: the available budget of a rate, in bytes. Negative after an overdraft. Guarded by the enclosing
     * instance.
     */
    private static final class Share {
        private double rate = Double.POSITIVE_INFINITY;
        private double free;
        private long settledNanos;

        Share(long now) {
            settledNanos = now;
        }

        double waitSeconds(long now) {
            settle(now);
            return -free / rate;
        }

        void settle(long now) {
            double seconds = (now - settledNanos) / NANOS_PER_SECOND;
            settledNanos = now;
            free = rate == Double.POSITIVE_INFINITY ? 0 : Math.min(free + seconds * rate, SAVED_SECONDS * rate);
        }
    }
}
