package io.filereplication.fetch;

import io.filereplication.FileEntry;
import io.filereplication.NodeId;
import io.filereplication.PrefixDigests;
import io.filereplication.time.Scheduler;
import io.filereplication.time.Ticker;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Finds slow relays in the {@link Chain}. A slow relay cannot be told from a slow network by a fixed minimum rate, so a
 * member runs a <em>race</em> between its relay and a <em>rival</em>, a member earlier in the chain. If the rival has
 * more of the file, and sends four chunks before the relay has sent two, the relay is skipped. The rival is usually the
 * nearest one, so only the member directly after the slow relay changes its source. The rival's bytes are discarded,
 * because a trial change of the source would waste the requests in flight.
 *
 * <p>Thread-safe. Calls the chain under its own lock, and probes without it.
 */
final class Races {
    /** The time between two <em>reviews</em>, the periodic checks for a faster source; see {@link Leg#review}. */
    static final Duration REVIEW_INTERVAL = Duration.ofSeconds(1);

    private static final long CHUNK = PrefixDigests.CHUNK_BYTES;
    private static final long SECOND = Duration.ofSeconds(1).toNanos();
    /** A rival must be this far ahead, and must send this many bytes to win. */
    private static final long RACE_BYTES = 4 * CHUNK;
    /** The rival has lost when the relay has sent this many bytes. Also the size of one request of a race. */
    private static final long RACE_REQUEST_BYTES = 2 * CHUNK;
    /**
     * A relay that sends this much between two reviews is CPU-bound and is not raced, because a rival that hashes
     * nothing would always win.
     */
    private static final long FAST_BYTES = 200 * CHUNK;
    /**
     * A change of the source wastes the requests in flight, so a nearly complete file does not return to a nearer
     * relay.
     */
    private static final long MIN_RETURN_BYTES = 16 * CHUNK;
    /**
     * Every eighth probe goes to a rival beyond the nearest, to detect several slow relays in a row. Such probes are
     * rare, because a race against the origin slows the whole chain.
     */
    private static final int FAR_PROBE_INTERVAL = 8;
    /**
     * If the nearest alternative source is at another site, its speed is tested only once in this many periodic checks,
     * or sooner if the current source slows down. It usually has more of the file, so it would otherwise be tested
     * often, and each test uses the limited bandwidth between the sites.
     */
    private static final int OTHER_SITE_REVIEWS = 8;
    /**
     * A relay that has never sent a chunk is not raced during this many review intervals, because a race halves the
     * rate of a relay that may only be waiting for its own first chunk.
     */
    private static final int FIRST_CHUNK_REVIEWS = 2;
    /**
     * A peer that has sent nothing for this long counts as idle, so the next fetch from it starts a new review
     * interval.
     */
    private static final long MAX_GAP = SECOND / 4;

    /** The pause after a race that the relay has won. It doubles with each further one. */
    private static final long FIRST_PAUSE = 4 * SECOND;

    private static final long MAX_RACE_PAUSE = 16 * SECOND;
    /**
     * The pause after a race is at least this multiple of the race's duration, so that races take little of a slow
     * link.
     */
    private static final int RACE_PAUSE_FACTOR = 20;

    private final Chain chain;
    private final PeerHealth health;
    private final Ticker ticker;
    private final PeerProbe probes;

    Races(Chain chain, PeerHealth health, PeerProbe probes, Ticker ticker) {
        this.health = health;
        this.chain = chain;
        this.probes = probes;
        this.ticker = ticker;
    }

    /** The reviews and races of one source, which all its transfers share. */
    static final class Standing {
        /** The bytes of relayed files that the peer has sent. */
        volatile long bytes;
        /**
         * The start of the current review interval. {@link #reviewedBytes} is the value of {@link #bytes} at that time.
         */
        long reviewedNanos;

        long reviewedBytes;
        /** The most bytes that the peer has sent in the interval of a review. */
        long bestBytes;

        long nextRace;
        long racePause = FIRST_PAUSE;
        /** The number of rivals that were probed. Selects the next one. */
        int rivalProbes;

        long reviewsUntilOtherSite = OTHER_SITE_REVIEWS;

        /**
         * The largest file that the peer has relayed since a rival last lost a race. A race during the fetch of a small
         * file requests this file instead, which takes fewer requests.
         */
        volatile @Nullable FileEntry sample;

        /** The fetch that is currently testing if another member is faster than this source; null if there is none. */
        @Nullable
        Leg racer;

        Standing(long now) {
            reviewedNanos = now;
            nextRace = now;
        }

        void raceAgainFrom(long nanos) {
            nextRace = nanos;
            racePause = FIRST_PAUSE;
            rivalProbes = 0;
        }

        void reviewed(long now) {
            reviewedNanos = now;
            reviewedBytes = bytes;
        }
    }

    /**
     * Begins a leg of the transfer of {@code entry}. The largest file of a batch stands for the batch.
     *
     * @param last the last file of the batch, or {@code entry}. A rival is ahead only if it has this file
     * @param position the number of bytes that are here
     * @param earlierLegs the number of legs of this transfer that a review has ended
     */
    synchronized Leg begin(
            FileEntry entry, FileEntry last, NodeId source, long position, int earlierLegs, Route.Workers workers) {
        return new Leg(entry, last, source, position, earlierLegs, workers);
    }

    /**
     * The part of a transfer that comes from one source. It lasts until the fetch ends, or until a review has found a
     * better source.
     */
    final class Leg implements Route.Watch {
        private final FileEntry entry;
        private final FileEntry last;
        private final NodeId source;
        private final Standing standing;
        private final Route.Workers workers;
        private final long noReturnBefore;
        private final long earlierPause;
        private final long begunNanos;

        private volatile long position;
        private long bytesAtReview;
        private long reviewNanos;
        private int reviews;

        private volatile boolean hasEnded;
        private volatile boolean hasNearerRelay;
        private Scheduler.Cancellable timer;

        private Leg(
                FileEntry entry, FileEntry last, NodeId source, long position, int earlierLegs, Route.Workers workers) {
            this.entry = entry;
            this.last = last;
            this.source = source;
            this.position = position;
            this.noReturnBefore = ticker.nanoTime() + (SECOND << Math.min(earlierLegs, 6)) - SECOND;
            this.workers = workers;
            this.standing = health.of(source).standing;
            this.earlierPause = health.of(source).pausedUntil();
            if (!chain.isFuture(health.of(source).sentNanos + MAX_GAP)) {
                standing.reviewed(ticker.nanoTime());
            }
            this.bytesAtReview = standing.reviewedBytes;
            this.reviewNanos = standing.reviewedNanos;
            this.begunNanos = ticker.nanoTime();
            // Consecutive fetches continue the same interval, because short ones would otherwise never be reviewed.
            long delayNanos = Math.max(0, reviewNanos + REVIEW_INTERVAL.toNanos() - begunNanos);
            this.timer = workers.runAfter(Duration.ofNanos(delayNanos), this::review);
        }

        @Override
        public void received(long bytes) {
            synchronized (Races.this) {
                position += bytes;
                standing.bytes += bytes;
                health.of(source).onRelayedBytes(begunNanos);
            }
        }

        @Override
        public boolean hasBetterSource() {
            boolean isPassedOver =
                    !source.equals(entry.originNodeId()) && health.of(source).pausedUntil() != earlierPause;
            return hasNearerRelay || isPassedOver;
        }

        private boolean isOver() {
            return hasEnded || hasBetterSource();
        }

        @Override
        public void close() {
            synchronized (Races.this) {
                hasEnded = true;
                timer.cancel();
                if (position >= entry.sizeBytes()) {
                    standing.sample = largestFile();
                }
            }
        }

        /** Looks for a better source: first a nearer relay that has caught up, then a rival. Blocks on the probes. */
        void review() throws InterruptedException {
            if (measure() && !returnsToNearerRelay()) {
                List<NodeId> upstream = chooseRival();
                if (!upstream.isEmpty()) {
                    challenge(upstream.subList(0, upstream.size() - 1), upstream.get(upstream.size() - 1));
                }
            }
            synchronized (Races.this) {
                standing.racer = standing.racer == this ? null : standing.racer;
                if (!isOver()) {
                    timer = workers.runAfter(REVIEW_INTERVAL, this::review);
                }
            }
        }

        /** Ends a review interval. Returns true if a better source would be worth a probe. */
        private boolean measure() {
            synchronized (Races.this) {
                // Scales the bytes to one interval. A race can delay the review by seconds, which would otherwise make
                // the source look faster.
                double intervals = Math.max(1, (double) (ticker.nanoTime() - reviewNanos) / REVIEW_INTERVAL.toNanos());
                long bytes = (long) ((standing.bytes - bytesAtReview) / intervals);
                bytesAtReview = standing.bytes;
                reviewNanos = ticker.nanoTime();
                standing.reviewed(ticker.nanoTime());
                reviews++;
                if (isOver()) {
                    return false;
                }
                if (2 * (bytes + CHUNK) < standing.bestBytes) {
                    // The source has become much slower, so the results of earlier races are outdated.
                    standing.bestBytes = 0;
                    standing.raceAgainFrom(ticker.nanoTime());
                    standing.reviewsUntilOtherSite = 0;
                }
                standing.bestBytes = Math.max(standing.bestBytes, bytes);
                // A race near the end would not finish in time, and would delay the last bytes for the whole chain.
                boolean isNearlyComplete = Chain.isRelayed(entry.sizeBytes())
                        && position > RACE_BYTES
                        && entry.sizeBytes() - position <= Math.min(bytes, RACE_REQUEST_BYTES);
                return bytes < FAST_BYTES && !isNearlyComplete;
            }
        }

        private boolean returnsToNearerRelay() throws InterruptedException {
            List<NodeId> relays = chain.relays(entry);
            // A relay that shares its source with this node cannot catch up, so it may be a little behind.
            hasNearerRelay = !relays.isEmpty()
                    && chain.orderFrom(entry.originNodeId()).compare(relays.get(0), source) > 0
                    && !chain.isFuture(noReturnBefore)
                    && entry.sizeBytes() - position >= MIN_RETURN_BYTES
                    && probes.sends(relays.get(0), entry, Math.max(CHUNK, position - RACE_BYTES), 0, this::isOver);
            return hasNearerRelay;
        }

        /** Returns the members of the chain from the source back to the rival, or nothing if no race is due. */
        private List<NodeId> chooseRival() {
            synchronized (Races.this) {
                NodeId origin = entry.originNodeId();
                boolean isRacing = standing.racer != null && !standing.racer.isOver();
                if (largestFile().sizeBytes() <= Chain.TINY_BYTES
                        || source.equals(origin)
                        || chain.feeds(source, origin)
                        || isRacing
                        || isOver()
                        || chain.isFuture(standing.nextRace)) {
                    return List.of();
                }
                Comparator<NodeId> order = chain.orderFrom(origin);
                List<NodeId> upstream = new ArrayList<>(List.of(source));
                chain.relays(entry).stream()
                        .filter(relay -> order.compare(relay, source) < 0)
                        .forEach(upstream::add);
                if (chain.isOriginUsable(entry)) {
                    upstream.add(origin);
                }
                if (upstream.size() == 1
                        || (chain.isAtAnotherSite(upstream.get(1)) && --standing.reviewsUntilOtherSite > 0)) {
                    return List.of();
                }
                int turn = ++standing.rivalProbes;
                int farRivals = upstream.size() - 2;
                int distance = farRivals > 0 && turn % FAR_PROBE_INTERVAL == 0
                        ? 2 + Math.floorMod(turn / FAR_PROBE_INTERVAL - 1, farRivals)
                        : 1;
                standing.racer = this;
                return upstream.subList(0, distance + 1);
            }
        }

        /** Races {@code rival} if it is ahead of this node. If it wins, all {@code relays} are paused. */
        private void challenge(List<NodeId> relays, NodeId rival) throws InterruptedException {
            // A healthy relay may lag one request behind the member before it.
            long lead = RACE_BYTES + (relays.size() - 1) * RACE_REQUEST_BYTES;
            long end = Math.min(last.sizeBytes(), position / CHUNK * CHUNK + lead);
            boolean isAhead = probes.sends(rival, last, end, 0, this::isOver);
            if (!isAhead || isOver() || (reviews <= FIRST_CHUNK_REVIEWS && standing.bytes == 0)) {
                return;
            }
            boolean isLarge = Chain.isRelayed(entry.sizeBytes());
            FileEntry file = isLarge ? entry : largestFile();
            long offset = isLarge ? Math.max(0, end - end % CHUNK - RACE_REQUEST_BYTES) : 0;
            long length = Math.min(RACE_REQUEST_BYTES, isLarge ? end - offset : file.sizeBytes());

            long startNanos = ticker.nanoTime();
            long bytesBefore = standing.bytes;
            BooleanSupplier isDecided = () -> isOver() || standing.bytes - bytesBefore >= RACE_REQUEST_BYTES;
            long rivalBytes = 0;
            while (rivalBytes < RACE_BYTES
                    && probes.sends(rival, file, offset, length, isDecided)
                    && !isDecided.getAsBoolean()) {
                rivalBytes += length;
            }
            endRace(relays, rivalBytes, standing.bytes - bytesBefore, ticker.nanoTime() - startNanos);
        }

        private void endRace(List<NodeId> relays, long rivalBytes, long sourceBytes, long raceNanos) {
            synchronized (Races.this) {
                standing.reviewsUntilOtherSite = OTHER_SITE_REVIEWS;
                if (rivalBytes >= RACE_BYTES) {
                    for (NodeId relay : relays) {
                        PeerRecord loser = health.of(relay);
                        loser.pause(PeerRecord.SLOW);
                        loser.standing.raceAgainFrom(loser.pausedUntil());
                    }
                } else if (!hasEnded || rivalBytes <= 2 * sourceBytes) {
                    // No pause follows if the fetch has ended first and the rival was much faster.
                    long pause = Math.min(PeerRecord.MAX_PAUSE, RACE_PAUSE_FACTOR * raceNanos);
                    standing.sample = null;
                    standing.nextRace = ticker.nanoTime() + Math.max(standing.racePause, pause);
                    standing.racePause = Math.min(2 * standing.racePause, MAX_RACE_PAUSE);
                }
            }
        }

        private FileEntry largestFile() {
            FileEntry sample = standing.sample;
            return sample != null && sample.sizeBytes() > entry.sizeBytes() ? sample : entry;
        }
    }
}
