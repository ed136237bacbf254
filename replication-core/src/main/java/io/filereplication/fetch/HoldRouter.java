package io.filereplication.fetch;

import io.filereplication.FileEntry;
import io.filereplication.Membership;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.time.Ticker;
import java.security.MessageDigest;
import java.time.Duration;
import java.util.List;
import java.util.function.DoubleSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Decides whether the few small files of a hold request come from the nearest relay in the {@link Chain}, or directly
 * from their origin. A relay spares the origin's link, but a put waits for these files, and they are too short for
 * {@link Races}. The router therefore times a direct fetch now and then, and compares each relayed fetch with it:
 *
 * <ul>
 *   <li>If the links are the limit, a direct fetch shares the origin's link with the first relay, and takes as long as
 *       two hops. A relayed fetch is <em>late</em> if each of its hops takes as long as the direct fetch.
 *   <li>If a relay is late repeatedly, the next fetches are direct, and their number grows each time.
 *   <li>A fetch that takes much longer is <em>overdue</em>, and continues at the origin.
 *   <li>If a fetch comes near the speed at which this node hashes, the processors are the limit. A hop would only delay
 *       the put, so the next fetches are direct. No fixed rate would fit both old and new processors.
 * </ul>
 *
 * <p>The intervals count fetches instead of time, so that a slow relay delays few puts however rare they are.
 *
 * <p>Thread-safe. Has no I/O and no threads. Calls the chain under its own lock.
 */
public final class HoldRouter {
    /** A fetch is never overdue before this time, so that a short pause of a relay costs no second copy. */
    private static final long MIN_TIMEOUT_NANOS = Duration.ofMillis(200).toNanos();
    /** A fetch is overdue at the latest this long after a healthy relay would have sent the files. */
    private static final long MAX_DELAY_NANOS = Duration.ofMillis(500).toNanos();

    /** The factor by which the penalty of a late relay, and the interval between two timings, grow. */
    private static final int GROWTH = 4;

    private static final int MAX_PENALTY = 128;
    /** The first timing includes a handshake and cold code, so the second one follows soon. */
    private static final int FIRST_TIMING_INTERVAL = 8;

    private static final int MAX_TIMING_INTERVAL = 512;

    /** The links are not the limit if a fetch takes less than this multiple of the time to hash its bytes. */
    private static final int FAST_FETCH_HASHES = 8;

    private static final int DIRECT_AFTER_FAST_FETCH = 16;
    private static final byte[] HASH_SAMPLE = new byte[8 << 10];

    private final Chain chain;
    private final Ticker ticker;
    private final DoubleSupplier hashTimer;
    private final PerMember<History> histories;
    /** The best timing so far, because cold code and other threads can only slow a timing down. */
    private double hashNanosPerByte = Double.MAX_VALUE;

    HoldRouter(Chain chain, Membership membership, Ticker ticker) {
        this(chain, membership, ticker, () -> timeHash(ticker));
    }

    /** {@code hashTimer} measures the nanoseconds that this node needs to hash one byte. */
    HoldRouter(Chain chain, Membership membership, Ticker ticker, DoubleSupplier hashTimer) {
        this.hashTimer = hashTimer;
        this.chain = chain;
        this.ticker = ticker;
        this.histories = new PerMember<>(membership, History::new);
    }

    private static double timeHash(Ticker ticker) {
        MessageDigest digest = Sha256.newDigest();
        long startNanos = ticker.nanoTime();
        digest.update(HASH_SAMPLE);
        return (double) (ticker.nanoTime() - startNanos) / HASH_SAMPLE.length;
    }

    /** The recent fetches of the files of one origin. */
    private static final class History {
        /** The estimated speed of a direct fetch; 0 before the first one. */
        double directNanosPerByte;

        int timingInterval = FIRST_TIMING_INTERVAL;
        int relayedSinceTiming;

        /** The relay to which the next two fields refer. */
        @Nullable
        NodeId relay;
        /** The number of direct fetches that follow if the relay is late again. */
        int penalty;

        int directFetchesLeft;

        /** Counts a fetch, and returns true if it should use {@code nearest}. */
        boolean chooseRelay(NodeId nearest, int hops) {
            if (!nearest.equals(relay)) {
                relay = nearest;
                penalty = 0;
                directFetchesLeft = 0;
            }
            // Adding the hops keeps the members from timing the same put, which would slow all of them down.
            if (relayedSinceTiming >= timingInterval + hops) {
                timingInterval = Math.min(GROWTH * timingInterval, MAX_TIMING_INTERVAL);
            } else if (directFetchesLeft > 0) {
                directFetchesLeft--;
            } else if (directNanosPerByte > 0) {
                relayedSinceTiming++;
                return true;
            }
            relayedSinceTiming = 0;
            return false;
        }

        /** The estimate at most doubles, because one disturbed timing must not excuse a slow relay for long. */
        void onDirect(double nanosPerByte) {
            directNanosPerByte =
                    directNanosPerByte == 0 ? nanosPerByte : Math.min(nanosPerByte, 2 * directNanosPerByte);
        }

        /** A direct fetch should take about two hops, so the estimate is outdated if it exceeds three. */
        void onRelayedInTime(double hopNanosPerByte) {
            penalty /= 2;
            directNanosPerByte -= Math.max(0, directNanosPerByte - 3 * hopNanosPerByte) / 4;
        }

        void fetchDirectly(int fetches) {
            directFetchesLeft = Math.max(directFetchesLeft, fetches);
        }

        void onLate() {
            fetchDirectly(penalty);
            penalty = Math.max(1, Math.min(GROWTH * penalty, MAX_PENALTY));
        }
    }

    /** Chooses the route of small files of one origin. Returns null if they are too small for any member to relay. */
    public synchronized @Nullable Route route(List<FileEntry> files) {
        if (!Chain.occupiesLink(files.stream().mapToLong(FileEntry::sizeBytes))) {
            return null;
        }
        NodeId origin = files.get(0).originNodeId();
        History history = histories.of(origin);
        List<NodeId> relays = chain.relays(files.get(0));
        int hops = relays.size() + 1;
        NodeId relay = !relays.isEmpty() && history.chooseRelay(relays.get(0), hops) ? relays.get(0) : null;
        return new Route(
                origin,
                relay,
                hops,
                files.stream().mapToLong(FileEntry::sizeBytes).sum(),
                history);
    }

    /** The route of one fetch, which starts now. Used by one thread. */
    public final class Route {
        private final NodeId origin;
        private final @Nullable NodeId relay;
        private final int hops;
        private final long bytes;
        private final History history;
        private final long startNanos = ticker.nanoTime();
        /** The duration with healthy relays. */
        private final long expectedNanos;

        private long receivedBytes;
        private boolean hasLeftRelay;

        private Route(NodeId origin, @Nullable NodeId relay, int hops, long bytes, History history) {
            this.origin = origin;
            this.relay = relay;
            this.hops = hops;
            this.bytes = bytes;
            this.history = history;
            this.expectedNanos = (long) (hops * bytes * history.directNanosPerByte / 2);
        }

        /** The peers to try, in order. */
        public List<NodeId> peers() {
            return relay == null ? List.of(origin) : List.of(relay, origin);
        }

        public boolean isRelay(NodeId peer) {
            return peer.equals(relay);
        }

        /** Returns true if the fetch should stop waiting for the relay. */
        public boolean isOverdue() {
            long timeout = Math.min(4 * expectedNanos, expectedNanos + MAX_DELAY_NANOS);
            return ticker.nanoTime() - startNanos >= Math.max(MIN_TIMEOUT_NANOS, timeout);
        }

        /** Records that the fetch has left an overdue relay, which counts as being late twice. Idempotent. */
        public void onOverdue() {
            synchronized (HoldRouter.this) {
                if (!hasLeftRelay) {
                    hasLeftRelay = true;
                    history.onLate();
                    history.onLate();
                }
            }
        }

        /** Records verified bytes. The fetch is timed if the first of the {@link #peers} has sent all of them. */
        public void onReceived(NodeId peer, long count) {
            if (relay != null && !isRelay(peer)) {
                return;
            }
            receivedBytes += count;
            if (receivedBytes == bytes) {
                onComplete(Math.max(1, ticker.nanoTime() - startNanos));
            }
        }

        private void onComplete(long elapsedNanos) {
            double nanosPerByte = (double) elapsedNanos / bytes;
            synchronized (HoldRouter.this) {
                hashNanosPerByte = Math.min(hashNanosPerByte, hashTimer.getAsDouble());
                if (nanosPerByte < FAST_FETCH_HASHES * hashNanosPerByte) {
                    history.fetchDirectly(DIRECT_AFTER_FAST_FETCH);
                }
                if (relay == null) {
                    history.onDirect(nanosPerByte);
                } else if (elapsedNanos > 2 * expectedNanos) {
                    history.onLate();
                } else {
                    history.onRelayedInTime(nanosPerByte / hops);
                    // This node gets no hold request for a file that has its quorum already.
                    chain.relaysBatch(origin);
                }
            }
        }
    }
}
