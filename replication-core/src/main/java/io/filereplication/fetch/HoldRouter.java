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
 * {@link Races}. The router therefore measures a direct fetch now and then, and compares each relayed fetch with it:
 *
 * <ul>
 *   <li>If the links are the bottleneck, a direct fetch shares the origin's link with the first relay. It then takes
 *       twice as long as a transfer from one member to the next, which is called a <em>hop</em>.
 *   <li>A relayed fetch is <em>late</em> if it takes twice as long as its hops should. If that happens repeatedly, the
 *       next fetches are direct, and their number grows each time.
 *   <li>A fetch that takes much longer is <em>overdue</em>, and continues at the origin.
 *   <li>If a fetch comes near the speed at which this node hashes, the processors are the bottleneck. A relay would
 *       only delay the put, so the next fetches are direct. No fixed rate would fit both old and new processors.
 * </ul>
 *
 * <p>A late relay is avoided for a number of fetches instead of a time. Otherwise it would delay every put of a writer
 * that rarely writes.
 *
 * <p>Thread-safe. Has no I/O and no threads. Calls the chain under its own lock.
 */
public final class HoldRouter {
    /** A fetch is never overdue before this time, so that a short pause of a relay costs no second copy. */
    private static final long MIN_TIMEOUT_NANOS = Duration.ofMillis(200).toNanos();
    /** A fetch is overdue at the latest this long after a healthy relay would have sent the files. */
    private static final long MAX_DELAY_NANOS = Duration.ofMillis(400).toNanos();
    /**
     * A fetch that takes longer than this indicates slow links, on which several files together should take the chain.
     */
    private static final long SLOW_FETCH_NANOS = Duration.ofSeconds(1).toNanos();

    /** The factor by which the penalty of a late relay, and the interval between two measured direct fetches, grow. */
    private static final int GROWTH = 4;

    private static final int MAX_PENALTY = 128;
    /**
     * The first direct fetch includes a handshake and cold code, so it is measured again after only this many fetches.
     */
    private static final int FIRST_MEASUREMENT_INTERVAL = 8;

    private static final int MAX_MEASUREMENT_INTERVAL = 512;

    /** The links are not the bottleneck if a fetch takes less than this multiple of the time to hash its bytes. */
    private static final int FAST_FETCH_HASHES = 8;

    private static final int DIRECT_AFTER_FAST_FETCH = 16;
    /** A fetch that is this many times slower shows that the fast ones were only a burst, as bandwidth limits allow. */
    private static final int BURST_SLOWDOWN = 4;

    private static final byte[] HASH_SAMPLE = new byte[8 << 10];

    private final Chain chain;
    private final Ticker ticker;
    private final DoubleSupplier hashTimer;
    private final PerMember<History> histories;
    /** The fastest measurement so far, because cold code and other threads can only slow hashing down. */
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
        /** The duration of the last relayed fetch that was in time; 0 before the first one. */
        long lastRelayedNanos;

        int measurementInterval = FIRST_MEASUREMENT_INTERVAL;
        int relayedSinceMeasurement;

        /** The relay to which the next two fields refer. */
        @Nullable
        NodeId relay;
        /** The number of direct fetches that follow if the relay is late again. */
        int penalty;

        int directFetchesLeft;
        /** The number of fetches for which the network still counts as fast. */
        int fastFetchesLeft;

        /** The duration of a fetch over healthy relays. */
        long expectedNanos(int hops, long bytes) {
            return (long) (hops * bytes * directNanosPerByte / 2);
        }

        /** Counts a fetch, and returns true if it should use {@code nearest}. */
        boolean chooseRelay(NodeId nearest, int hops) {
            if (!nearest.equals(relay)) {
                relay = nearest;
                penalty = 0;
                directFetchesLeft = 0;
            }
            // The hops stagger the measurements of the members, which would slow each other down.
            if (relayedSinceMeasurement >= measurementInterval + hops) {
                measurementInterval = Math.min(GROWTH * measurementInterval, MAX_MEASUREMENT_INTERVAL);
            } else if (fastFetchesLeft > 0) {
                fastFetchesLeft--;
            } else if (directFetchesLeft > 0) {
                directFetchesLeft--;
            } else if (directNanosPerByte > 0) {
                relayedSinceMeasurement++;
                return true;
            }
            relayedSinceMeasurement = 0;
            return false;
        }

        /**
         * The estimate at most doubles, because a single slow fetch would otherwise make a slow relay look acceptable.
         */
        void onDirect(double nanosPerByte) {
            directNanosPerByte =
                    directNanosPerByte == 0 ? nanosPerByte : Math.min(nanosPerByte, 2 * directNanosPerByte);
        }

        /**
         * Records a relayed fetch that finished in time, and halves the relay's penalty. A direct fetch should take
         * twice as long per byte as one transfer between members, {@code hopNanosPerByte}. If
         * {@link #directNanosPerByte} is more than three times that value, it is outdated, and is lowered by a quarter
         * of the excess.
         */
        void onRelayedInTime(double hopNanosPerByte) {
            penalty /= 2;
            directNanosPerByte -= Math.max(0, directNanosPerByte - 3 * hopNanosPerByte) / 4;
        }

        /** Compares a fetch with the speed of a fast network. */
        void onFetched(double nanosPerByte, double fastNanosPerByte) {
            if (nanosPerByte < fastNanosPerByte) {
                fastFetchesLeft = DIRECT_AFTER_FAST_FETCH;
            } else if (fastFetchesLeft > 0 && nanosPerByte > BURST_SLOWDOWN * fastNanosPerByte) {
                fastFetchesLeft = 0;
                directNanosPerByte = nanosPerByte;
            }
        }

        void onLate() {
            directFetchesLeft = penalty;
            penalty = Math.max(1, Math.min(GROWTH * penalty, MAX_PENALTY));
        }
    }

    /**
     * Returns true if recent fetches show that {@code origin} sends this many bytes within a second. The limit doubles
     * after the relay was late, because the bytes would otherwise be fetched as a batch, which waits for that relay.
     */
    public synchronized boolean arrivesQuickly(NodeId origin, long bytes) {
        History history = histories.of(origin);
        long limitNanos = history.penalty > 0 ? 2 * SLOW_FETCH_NANOS : SLOW_FETCH_NANOS;
        return history.directNanosPerByte > 0 && bytes * history.directNanosPerByte < limitNanos;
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
        private final long expectedNanos;
        private final long timeoutNanos;

        private long receivedBytes;
        private boolean hasLeftRelay;

        private Route(NodeId origin, @Nullable NodeId relay, int hops, long bytes, History history) {
            this.origin = origin;
            this.relay = relay;
            this.hops = hops;
            this.bytes = bytes;
            this.history = history;
            this.expectedNanos = history.expectedNanos(hops, bytes);
            long timeout = Math.min(4 * expectedNanos, expectedNanos + MAX_DELAY_NANOS);
            // The estimate may come from a single disturbed fetch, so only relayed fetches can justify a long wait.
            long maxTimeout = Math.max(SLOW_FETCH_NANOS, 2 * history.lastRelayedNanos);
            this.timeoutNanos = Math.max(MIN_TIMEOUT_NANOS, Math.min(timeout, maxTimeout));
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
            return ticker.nanoTime() - startNanos >= timeoutNanos;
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

        /** Records verified bytes. The fetch is measured if the first of the {@link #peers} has sent all of them. */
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
                history.onFetched(nanosPerByte, FAST_FETCH_HASHES * hashNanosPerByte);
                if (relay == null) {
                    history.onDirect(nanosPerByte);
                } else if (elapsedNanos > 2 * expectedNanos) {
                    history.onLate();
                } else {
                    history.lastRelayedNanos = elapsedNanos;
                    history.onRelayedInTime(nanosPerByte / hops);
                    // Files that reach their quorum without this node are fetched after their registration. They
                    // should use the relay too.
                    chain.relaysBatch(origin);
                }
            }
        }
    }
}
