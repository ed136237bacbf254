package io.filereplication.fetch;

import io.filereplication.FileEntry;
import io.filereplication.Membership;
import io.filereplication.NodeId;
import io.filereplication.PrefixDigests;
import io.filereplication.time.Ticker;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Finds slow relays in the {@link Chain}. A slow relay cannot be told from a slow network by a fixed minimum rate, so a
 * member runs a <em>race</em> between its relay and a <em>rival</em>, a member earlier in the chain. If the rival has
 * more of the file, and sends four chunks before the relay has sent two, the relay is skipped. The rival is usually the
 * nearest one, so only the member directly after the slow relay changes its source. The rival's bytes are discarded,
 * because a trial change of the source would waste the requests in flight.
 *
 * <p>Thread-safe. Has no I/O and no threads: the caller performs each {@link Probe}. Calls the chain under its own
 * lock.
 */
final class Races {
    /** The time between two <em>reviews</em>, the periodic checks for a faster source; see {@link Leg#review}. */
    static final Duration REVIEW_INTERVAL = Duration.ofSeconds(1);

    private static final long CHUNK = PrefixDigests.CHUNK_BYTES;
    private static final long SECOND = Duration.ofSeconds(1).toNanos();
    /** The number of bytes by which a healthy relay may lag behind the member before it. */
    private static final long HOP_BYTES = 2 * CHUNK;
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
    private final PerMember<Link> links;

    Races(Chain chain, Membership membership, PeerHealth health, Ticker ticker) {
        this.health = health;
        this.chain = chain;
        this.links = new PerMember<>(membership, Link::new);
        this.ticker = ticker;
    }

    /** The reviews and races of one source, which all its transfers share. */
    private final class Link {
        /** The bytes of relayed files that the peer has sent. */
        long bytes;
        /**
         * The start of the current review interval. {@link #reviewedBytes} is the value of {@link #bytes} at that time.
         */
        long reviewedNanos = ticker.nanoTime();

        long reviewedBytes;
        /** The most bytes that the peer has sent in the interval of a review. */
        long bestBytes;

        long nextRace = reviewedNanos;
        long racePause = FIRST_PAUSE;
        /** The number of rivals that were probed. Selects the next one. */
        int rivalProbes;

        long reviewsUntilOtherSite = OTHER_SITE_REVIEWS;

        /**
         * The largest file that the peer has relayed since a rival last lost a race. A race during the fetch of a small
         * file requests this file instead, which takes fewer requests.
         */
        @Nullable
        FileEntry sample;

        /** The fetch that is currently testing if another member is faster than this source; null if there is none. */
        @Nullable
        Leg racer;

        void reviewed() {
            reviewedNanos = ticker.nanoTime();
            reviewedBytes = bytes;
        }
    }

    private void passOver(NodeId relay) {
        Link link = links.of(relay);
        health.of(relay).pause(PeerRecord.SLOW);
        link.nextRace = health.of(relay).pausedUntil();
        link.racePause = FIRST_PAUSE;
        link.rivalProbes = 0;
    }

    /**
     * Begins a leg of the transfer of {@code entry}. The largest file of a batch stands for the batch.
     *
     * @param last the last file of the batch, or {@code entry}. A rival is ahead only if it has this file
     * @param position the number of bytes that are here
     * @param earlierLegs the number of legs of this transfer that a review has ended
     */
    synchronized Leg begin(FileEntry entry, FileEntry last, NodeId source, long position, int earlierLegs) {
        return new Leg(
                entry, last, source, position, ticker.nanoTime() + (SECOND << Math.min(earlierLegs, 6)) - SECOND);
    }

    /** A request that tests if {@code peer} can send a range of a file. The received bytes are discarded. */
    record Probe(NodeId peer, FileEntry entry, long offset, long length) {}

    private enum Stage {
        IDLE,
        /** The probe checks if a nearer relay has caught up with this node. */
        RETURN,
        /** The probe checks if the rival has received more of the file than this node. */
        LEAD,
        RACE
    }

    /**
     * The part of a transfer that comes from one source. It lasts until the fetch ends, or until a review has found a
     * better source.
     */
    final class Leg {
        private final FileEntry entry;
        private final FileEntry last;
        private final NodeId source;
        private final Link link;
        private final long noReturnBefore;
        private final long earlierPause;
        private final long begunNanos;

        private long position;
        private long bytesAtReview;
        private long reviewNanos;
        private int reviews;

        private boolean hasEnded;
        private boolean hasNearerRelay;

        private Stage stage = Stage.IDLE;
        /**
         * The relays to skip if the rival wins the race: the current source, and all relays between the source and the
         * rival in the chain.
         */
        private List<NodeId> challenged = List.of();

        private long bytesAtRace;
        private long raceNanos;
        private long rivalBytes;

        private Leg(FileEntry entry, FileEntry last, NodeId source, long position, long noReturnBefore) {
            this.entry = entry;
            this.last = last;
            this.source = source;
            this.position = position;
            this.noReturnBefore = noReturnBefore;
            this.link = links.of(source);
            this.earlierPause = health.of(source).pausedUntil();
            if (!chain.isFuture(chain.sentNanos(source) + MAX_GAP)) {
                link.reviewed();
            }
            this.bytesAtReview = link.reviewedBytes;
            this.reviewNanos = link.reviewedNanos;
            this.begunNanos = ticker.nanoTime();
        }

        /**
         * The time until the first check for a faster source. Consecutive fetches from one source continue the same
         * interval, because short fetches would otherwise never be checked.
         */
        Duration untilFirstReview() {
            return Duration.ofNanos(Math.max(0, reviewNanos + REVIEW_INTERVAL.toNanos() - ticker.nanoTime()));
        }

        /** Records verified bytes from the source. */
        void received(long bytes) {
            synchronized (Races.this) {
                position += bytes;
                link.bytes += bytes;
                chain.sent(source, begunNanos);
            }
        }

        /** Returns true if the transfer should end this leg and choose its source again. */
        boolean hasBetterSource() {
            synchronized (Races.this) {
                boolean isPassedOver = !source.equals(entry.originNodeId())
                        && health.of(source).pausedUntil() != earlierPause;
                return hasNearerRelay || isPassedOver;
            }
        }

        boolean isOver() {
            synchronized (Races.this) {
                return hasEnded || hasBetterSource();
            }
        }

        void end() {
            synchronized (Races.this) {
                hasEnded = true;
                if (position >= entry.sizeBytes()
                        && (link.sample == null || entry.sizeBytes() >= link.sample.sizeBytes())) {
                    link.sample = entry;
                }
            }
        }

        /**
         * Returns the first probe of this review, or null if the source is fine. Pass the result of each probe to
         * {@link #probed}.
         */
        @Nullable
        Probe review() {
            synchronized (Races.this) {
                // Scales the bytes to one interval. A race can delay the review by seconds, which would otherwise make
                // the source look faster.
                double intervals = Math.max(1, (double) (ticker.nanoTime() - reviewNanos) / REVIEW_INTERVAL.toNanos());
                long bytes = (long) ((link.bytes - bytesAtReview) / intervals);
                bytesAtReview = link.bytes;
                reviewNanos = ticker.nanoTime();
                link.reviewed();
                reviews++;
                if (isOver()) {
                    return null;
                }
                if (2 * (bytes + CHUNK) < link.bestBytes) {
                    // The source has become much slower, so the results of earlier races are outdated.
                    link.bestBytes = 0;
                    link.nextRace = ticker.nanoTime();
                    link.racePause = FIRST_PAUSE;
                    link.rivalProbes = 0;
                    link.reviewsUntilOtherSite = 0;
                }
                link.bestBytes = Math.max(link.bestBytes, bytes);
                if (bytes >= FAST_BYTES) {
                    return null;
                }
                long size = entry.sizeBytes();
                if (Chain.isRelayed(size)
                        && position > RACE_BYTES
                        && size - position <= Math.min(bytes, RACE_REQUEST_BYTES)) {
                    // The file is nearly complete. A race would not finish in time, and would delay the last bytes for
                    // the rest of the chain.
                    return null;
                }
                Probe probe = nearerRelay();
                return probe == null ? rival() : probe;
            }
        }

        private @Nullable Probe nearerRelay() {
            List<NodeId> relays = chain.relays(entry);
            if (relays.isEmpty()
                    || chain.orderFrom(entry.originNodeId()).compare(relays.get(0), source) <= 0
                    || chain.isFuture(noReturnBefore)
                    || entry.sizeBytes() - position < MIN_RETURN_BYTES) {
                return null;
            }
            stage = Stage.RETURN;
            // A relay that shares its source with this node cannot catch up, so it may be a little behind.
            return new Probe(relays.get(0), entry, Math.max(CHUNK, position - RACE_BYTES), 0);
        }

        private @Nullable Probe rival() {
            stage = Stage.IDLE;
            NodeId origin = entry.originNodeId();
            boolean isRacing = link.racer != null && !link.racer.isOver();
            long largestFileBytes = Math.max(entry.sizeBytes(), link.sample == null ? 0 : link.sample.sizeBytes());
            if (largestFileBytes <= Chain.TINY_BYTES
                    || source.equals(origin)
                    || chain.feeds(source, origin)
                    || isRacing
                    || chain.isFuture(link.nextRace)) {
                return null;
            }
            Comparator<NodeId> order = chain.orderFrom(origin);
            List<NodeId> upstream = new ArrayList<>(List.of(source));
            chain.relays(entry).stream()
                    .filter(relay -> order.compare(relay, source) < 0)
                    .forEach(upstream::add);
            if (chain.isOriginUsable(entry)) {
                upstream.add(origin);
            }
            if (upstream.size() == 1 || (chain.isAtAnotherSite(upstream.get(1)) && --link.reviewsUntilOtherSite > 0)) {
                return null;
            }
            int probes = ++link.rivalProbes;
            int farRivals = upstream.size() - 2;
            int distance = farRivals > 0 && probes % FAR_PROBE_INTERVAL == 0
                    ? 2 + Math.floorMod(probes / FAR_PROBE_INTERVAL - 1, farRivals)
                    : 1;
            challenged = upstream.subList(0, distance);
            link.racer = this;
            stage = Stage.LEAD;
            long lead = RACE_BYTES + (distance - 1) * HOP_BYTES;
            return new Probe(
                    upstream.get(distance), last, Math.min(last.sizeBytes(), position - position % CHUNK + lead), 0);
        }

        /** Returns true if the result of the running probe no longer matters. */
        boolean isProbeDecided() {
            synchronized (Races.this) {
                return isOver() || (stage == Stage.RACE && link.bytes - bytesAtRace >= RACE_REQUEST_BYTES);
            }
        }

        /** Takes the result of a probe, and returns the next probe of this review, or null. */
        @Nullable
        Probe probed(Probe probe, boolean wasSent) {
            synchronized (Races.this) {
                boolean isOpen = wasSent && !isProbeDecided();
                if (stage == Stage.RETURN) {
                    hasNearerRelay = isOpen;
                    return isOver() ? null : rival();
                }
                boolean awaitsFirstChunk = reviews <= FIRST_CHUNK_REVIEWS && link.bytes == 0;
                if (stage == Stage.LEAD && isOpen && !awaitsFirstChunk) {
                    stage = Stage.RACE;
                    link.reviewsUntilOtherSite = OTHER_SITE_REVIEWS;
                    bytesAtRace = link.bytes;
                    raceNanos = ticker.nanoTime();
                    rivalBytes = 0;
                    if (!Chain.isRelayed(entry.sizeBytes())) {
                        FileEntry sample = link.sample != null && link.sample.sizeBytes() > entry.sizeBytes()
                                ? link.sample
                                : entry;
                        return new Probe(probe.peer(), sample, 0, Math.min(RACE_REQUEST_BYTES, sample.sizeBytes()));
                    }
                    long offset = Math.max(0, probe.offset() - probe.offset() % CHUNK - RACE_REQUEST_BYTES);
                    return new Probe(
                            probe.peer(), entry, offset, Math.min(RACE_REQUEST_BYTES, probe.offset() - offset));
                }
                if (stage == Stage.RACE && isOpen) {
                    rivalBytes += probe.length();
                    if (rivalBytes < RACE_BYTES) {
                        return probe;
                    }
                    challenged.forEach(Races.this::passOver);
                } else if (stage == Stage.RACE && hasEnded && rivalBytes > 2 * (link.bytes - bytesAtRace)) {
                    // The fetch has ended before the race was decided. The rival was much faster, so the next fetch may
                    // start another race without a pause.
                    link.nextRace = ticker.nanoTime();
                } else if (stage == Stage.RACE) {
                    link.sample = null;
                    long raceDurationNanos = ticker.nanoTime() - raceNanos;
                    link.nextRace = ticker.nanoTime()
                            + Math.max(
                                    link.racePause,
                                    Math.min(PeerRecord.MAX_PAUSE, RACE_PAUSE_FACTOR * raceDurationNanos));
                    link.racePause = Math.min(2 * link.racePause, MAX_RACE_PAUSE);
                }
                link.racer = null;
                stage = Stage.IDLE;
                return null;
            }
        }
    }
}
