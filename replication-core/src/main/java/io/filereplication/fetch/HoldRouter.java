package io.filereplication.fetch;

import io.filereplication.FileEntry;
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
 * <p>Distance is no sign of a full link or of a slow relay. Rates therefore exclude the round trip to the origin, and
 * each limit for a relayed fetch is extended by some round trips.
 *
 * <p>Thread-safe. Calls the chain under its own lock.
 */
final class HoldRouter {
    /** A fetch is never overdue before this time, so that a short pause of a relay costs no second copy. */
    private static final long MIN_TIMEOUT_NANOS = Duration.ofMillis(200).toNanos();
    /** A fetch is overdue at the latest this long after a healthy relay would have sent the files. */
    private static final long MAX_DELAY_NANOS = Duration.ofMillis(400).toNanos();
    /**
     * A fetch that takes longer than this indicates slow links, on which several files together should take the chain.
     */
    private static final long SLOW_FETCH_NANOS = Duration.ofSeconds(1).toNanos();

    /**
     * The round trips that a healthy relayed fetch may need besides one for each hop. After a pause, TCP starts with a
     * small window, and doubles it about this often for a batch.
     */
    private static final int SLOW_START_ROUND_TRIPS = 8;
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
    private final PeerHealth health;
    private final PeerProbe probes;
    private final Ticker ticker;
    private final DoubleSupplier hashTimer;
    /** The fastest measurement so far, because cold code and other threads can only slow hashing down. */
    private double hashNanosPerByte = Double.MAX_VALUE;

    /** {@code hashTimer} measures the nanoseconds that this node needs to hash one byte. */
    HoldRouter(Chain chain, PeerHealth health, PeerProbe probes, Ticker ticker, DoubleSupplier hashTimer) {

        this.chain = chain;
        this.health = health;
        this.probes = probes;
        this.ticker = ticker;
        this.hashTimer = hashTimer;
    }

    static double timeHash(Ticker ticker) {
        MessageDigest digest = Sha256.newDigest();
        long startNanos = ticker.nanoTime();
        digest.update(HASH_SAMPLE);
        return (double) (ticker.nanoTime() - startNanos) / HASH_SAMPLE.length;
    }

    /** Decides which fetches of the files of one origin are direct. */
    static final class Schedule {
        /** The duration of the last relayed fetch that was in time; 0 before the first one. */
        long lastRelayedNanos;

        int measurementInterval = FIRST_MEASUREMENT_INTERVAL;
        int relayedSinceMeasurement;
        /** The number of fetches for which the network still counts as fast. */
        int fastFetchesLeft;

        /** Counts a fetch, and returns true if it should use {@code relay}. */
        boolean chooseRelay(PeerRecord origin, PeerRecord relay, int hops) {
            // The hops stagger the measurements of the members, which would slow each other down.
            if (relayedSinceMeasurement >= measurementInterval + hops) {
                measurementInterval = Math.min(4 * measurementInterval, MAX_MEASUREMENT_INTERVAL);
            } else if (fastFetchesLeft > 0) {
                fastFetchesLeft--;
            } else if (!relay.skipFetch() && origin.nanosPerByte() > 0) {
                relayedSinceMeasurement++;
                return true;
            }
            relayedSinceMeasurement = 0;
            return false;
        }
    }

    /** The limit doubles for a relay with a penalty, because a batch would wait for that relay. */
    boolean arrivesQuickly(FileEntry first, long bytes) {
        List<NodeId> relays = chain.relays(first);
        boolean isRelaySlow = !relays.isEmpty() && health.of(relays.get(0)).hasPenalty();
        double nanos = bytes * health.of(first.originNodeId()).nanosPerByte();
        return nanos > 0 && nanos < (isRelaySlow ? 2 * SLOW_FETCH_NANOS : SLOW_FETCH_NANOS);
    }

    /** Chooses the route of small files of one origin. Returns null if they are too small for any member to relay. */
    synchronized Route.@Nullable Relayed route(List<FileEntry> files) {
        return Chain.occupiesLink(files.stream().mapToLong(FileEntry::sizeBytes)) ? new HoldRoute(files) : null;
    }

    /** The route that the files of one request share. Their fetch starts now. */
    private final class HoldRoute implements Route.Relayed {
        private final NodeId originId;
        private final PeerRecord origin;
        private final @Nullable NodeId relay;
        private final int hops;
        private final long bytes;
        private final long startNanos = ticker.nanoTime();
        private final long lateNanos;
        private final long overdueNanos;

        private long receivedBytes;
        private boolean hasLeftRelay;

        HoldRoute(List<FileEntry> files) {
            List<NodeId> relays = chain.relays(files.get(0));
            originId = files.get(0).originNodeId();
            origin = health.of(originId);
            hops = relays.size() + 1;
            relay = hops > 1 && origin.holds.chooseRelay(origin, health.of(relays.get(0)), hops) ? relays.get(0) : null;
            bytes = files.stream().mapToLong(FileEntry::sizeBytes).sum();

            long expected = (long) (hops * bytes * origin.nanosPerByte() / 2);
            long distance = (hops + SLOW_START_ROUND_TRIPS) * origin.roundTripNanos();
            long timeout = Math.min(4 * expected, expected + MAX_DELAY_NANOS);
            // The estimate may come from a single disturbed fetch, so only relayed fetches can justify a long wait.
            long maxTimeout = Math.max(SLOW_FETCH_NANOS, 2 * origin.holds.lastRelayedNanos);
            lateNanos = 2 * expected + distance;
            overdueNanos = Math.max(MIN_TIMEOUT_NANOS, Math.min(timeout, maxTimeout) + distance);
        }

        @Override
        public List<NodeId> peers() {
            return relay == null || hasLeftRelay ? List.of(originId) : List.of(relay, originId);
        }

        @Override
        public boolean feeds(NodeId peer) {
            return chain.feeds(peer, originId);
        }

        @Override
        public boolean isRelay(NodeId peer) {
            return peer.equals(relay);
        }

        @Override
        public boolean awaitsBegin(NodeId peer) {
            return isRelay(peer);
        }

        /** An overdue relay counts as being late twice. */
        @Override
        public void reroute() {
            if (relay != null && !hasLeftRelay) {
                hasLeftRelay = true;
                health.of(relay).onLate();
                health.of(relay).onLate();
            }
        }

        @Override
        public Watch watch(NodeId source, long position, FileEntry last, Workers workers) {
            return new Watch() {
                // The fetch is measured if its first peer has sent all bytes.
                @Override
                public void received(long count) {
                    receivedBytes += relay == null || isRelay(source) ? count : 0;
                    if (count > 0 && receivedBytes == bytes) {
                        onComplete(ticker.nanoTime() - startNanos);
                    }
                }

                @Override
                public boolean hasBetterSource() {
                    return isRelay(source) && ticker.nanoTime() - startNanos >= overdueNanos;
                }

                // Measures the round trip after a fetch, when the fewest bytes are queued before the response.
                @Override
                public void close() {
                    if (hops > 1 && receivedBytes == bytes && origin.takeProbeTurn()) {
                        workers.runAfter(Duration.ZERO, () -> probes.sends(originId, last, 0, 0, () -> false));
                    }
                }
            };
        }

        private void onComplete(long elapsedNanos) {
            // A fetch that beats the round trip had a nearer source, or shows that the round trip is overestimated.
            long roundTrip = origin.roundTripNanos() < elapsedNanos ? origin.roundTripNanos() : 0;
            double nanosPerByte = (double) Math.max(1, elapsedNanos - roundTrip) / bytes;
            synchronized (HoldRouter.this) {
                compareWithFastNetwork(nanosPerByte);
                double estimate = origin.nanosPerByte();
                if (relay == null) {
                    // Without this limit, a single slow fetch would make a slow relay look acceptable.
                    origin.setNanosPerByte(estimate == 0 ? nanosPerByte : Math.min(nanosPerByte, 2 * estimate));
                } else if (elapsedNanos > lateNanos) {
                    health.of(relay).onLate();
                } else {
                    origin.holds.lastRelayedNanos = elapsedNanos;
                    health.of(relay).onInTime();
                    // A direct fetch should take as long as two hops, so an estimate above three hops is outdated.
                    origin.setNanosPerByte(estimate - Math.max(0, estimate - 3 * nanosPerByte / hops) / 4);
                    // Files that reach their quorum without this node are fetched after their registration. They
                    // should use the relay too.
                    chain.relaysBatch(originId);
                }
            }
        }

        private void compareWithFastNetwork(double nanosPerByte) {
            hashNanosPerByte = Math.min(hashNanosPerByte, hashTimer.getAsDouble());
            double fastNanosPerByte = FAST_FETCH_HASHES * hashNanosPerByte;
            if (nanosPerByte < fastNanosPerByte) {
                origin.holds.fastFetchesLeft = DIRECT_AFTER_FAST_FETCH;
            } else if (origin.holds.fastFetchesLeft > 0 && nanosPerByte > BURST_SLOWDOWN * fastNanosPerByte) {
                origin.holds.fastFetchesLeft = 0;
                origin.setNanosPerByte(nanosPerByte);
            }
        }
    }
}
