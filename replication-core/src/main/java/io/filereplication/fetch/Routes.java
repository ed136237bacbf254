package io.filereplication.fetch;

import io.filereplication.FileEntry;
import io.filereplication.Membership;
import io.filereplication.NodeId;
import io.filereplication.PrefixDigests;
import io.filereplication.time.Ticker;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.OptionalDouble;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * The policy that decides from which member this node gets the bytes of a file, so that the links of all members work.
 *
 * <p>A new file flows along a <em>chain</em>, and each member relays it while it arrives. The chain begins at the origin. The voters follow,
 * and then the listeners, each in the circular order of their ids. A member waits only for members before it, so members that agree on the
 * origin and the configuration never wait in a circle. Otherwise the relay's timeout ends the wait.
 *
 * <pre>
 *   n3 puts a file:   n3 -> n4 -> n5 -> n1 -> n2 -> listeners
 *   n5 is slow:       n3 -> n4 -> n1 -> n2 -> listeners
 *                            +--> n5
 * </pre>
 *
 * <p>Small files take the chain in batches. A few small files come straight from their origin, because a hop would only delay them.
 *
 * <p>A relay that fails is passed over at once. A slow relay looks like a slow network, so a member finds it by a <em>race</em>: if a member
 * further up the chain is ahead, and sends four chunks before the relay has sent two, the relay is passed over. Each member mostly probes the
 * nearest rival. So only the member behind the slow relay changes its source, and the rest of the chain stays. The bytes of a race are
 * dropped, because a trial change of the source would waste the requests in flight. No fixed minimum rate would fit two networks.
 *
 * <p>A member that catches up needs no chain, because the others have its files. Each of its workers begins with the least busy member
 * ({@link #borrow}), and a large file comes from all members at once ({@link Stripes}).
 *
 * <p>Thread-safe. Has no I/O and no threads: the caller performs each {@link Probe}.
 */
public final class Routes {
    /** The time between two calls of {@link Leg#review}. */
    public static final Duration REVIEW_INTERVAL = Duration.ofSeconds(1);

    private static final long CHUNK = PrefixDigests.CHUNK_BYTES;
    private static final long SECOND = Duration.ofSeconds(1).toNanos();

    /** The members learn of a file at slightly different times, so a relay gets this long to begin. */
    private static final Duration GRACE = Duration.ofSeconds(1);
    /** The same for a relay that recently did not begin, for example because of its filter or its build. */
    private static final Duration SHORT_GRACE = Duration.ofMillis(50);

    /** A relay that sends other files may have this one in its queue, so it gets up to this long. */
    private static final Duration MAX_GRACE = Duration.ofSeconds(10);
    /** The files of a batch are registered a few at a time, so registered small files follow their batch for this long. */
    private static final long BATCH_MEMORY = 2 * SECOND;
    /** Processors limit the transfer of such files, not links. So they begin no batch. */
    private static final long TINY_BYTES = 8 << 10;

    /** Small files are collected in one fetch until they have this many bytes. A larger fetch would take longer over each hop. */
    public static final long BATCH_BYTES = 2 * CHUNK;

    /** The distance that a healthy relay may keep to the member before it. */
    private static final long HOP_BYTES = 2 * CHUNK;
    /** A rival must be this far ahead, and must send this many bytes to win. */
    private static final long RACE_BYTES = 4 * CHUNK;
    /** The rival has lost when the relay has sent this many bytes. Also the size of one request of a race. */
    private static final long HEAT_BYTES = 2 * CHUNK;
    /** A relay that sends this much between two reviews is limited by processors, so a rival that hashes nothing would always win. */
    private static final long FAST_BYTES = 200 * CHUNK;
    /** A change of the source wastes the requests in flight, so a nearly complete file does not return to a nearer relay. */
    private static final long MIN_RETURN_BYTES = 16 * CHUNK;

    /** One of so many probes goes to a rival beyond the nearest. Only slow relays in a row need that, and a race with the origin delays all. */
    private static final int FAR_PROBE_INTERVAL = 8;

    /**
     * A relay that has never sent a chunk gets this many reviews without a race. A race halves its rate, and on a slow link the first chunk
     * would then look like silence, because {@link SilenceLimit} has no measurement yet.
     */
    private static final int FIRST_CHUNK_REVIEWS = 2;

    /** A peer that has sent nothing for this long was idle, so its next leg begins a new interval of reviews. */
    private static final long MAX_GAP = SECOND / 4;

    private static final long FIRST_PAUSE = 4 * SECOND;
    private static final long MAX_RACE_PAUSE = 16 * SECOND;
    /** On a slow link, the pause is at least this multiple of the time of the race. */
    private static final int RACE_SHARE = 10;
    /** The longest time for which a finding about a relay lasts. */
    private static final long MEMORY = 64 * SECOND;

    private final NodeId self;
    private final Membership membership;
    private final PeerHealth health;
    private final Ticker ticker;
    private final Map<NodeId, Link> links = new HashMap<>();
    private long loans;

    /** Creates the routes of the node {@code self}. */
    public Routes(NodeId self, Membership membership, PeerHealth health, Ticker ticker) {
        this.self = self;
        this.membership = membership;
        this.health = health;
        this.ticker = ticker;
    }

    /** The findings about one peer. All files share them, because they share the peer's link. */
    private static final class Link {
        /** The bytes of relayed files that the peer has sent, and when it sent the last ones. */
        long bytes;

        long sentNanos;
        /** The time of the latest review, or at which the peer began to send without gaps; and {@link #bytes} at that time. */
        long reviewedNanos;

        long reviewedBytes;
        /** The most bytes that the peer has sent between two reviews. */
        long bestBytes;
        /** Until this time, the registered small files of which the peer is the origin belong to a batch. */
        long batchUntil;
        /** The bytes of those files in the period that ends at {@link #countUntil}. */
        long countedBytes;

        long countUntil;

        /** The number of workers that catch up from the peer. */
        int workers;
        /** The value of {@link Routes#loans} when a worker last chose the peer. */
        long lastLoan;

        long slowUntil;
        /** How long the peer was last passed over; 0 if never. */
        long slowFor;

        long absentUntil;
        long nextRace;
        long racePause = FIRST_PAUSE;
        /** The number of rivals that were probed. Selects the next one. */
        int rivals;

        /** The largest file that the peer has relayed since the last lost race. A race for a small file uses it, to need fewer requests. */
        @Nullable
        FileEntry sample;

        /** The leg that probes a rival now. */
        @Nullable
        Leg racer;

        Link(long now) {
            sentNanos = now;
            batchUntil = now;
            countUntil = now;
            slowUntil = now;
            absentUntil = now;
            nextRace = now;
            reviewedNanos = now;
        }

        void reviewed(long now) {
            reviewedNanos = now;
            reviewedBytes = bytes;
        }
    }

    private Link link(NodeId peer) {
        if (!links.containsKey(peer)) {
            links.keySet().retainAll(membership.members());
        }
        return links.computeIfAbsent(peer, unknown -> new Link(ticker.nanoTime()));
    }

    private boolean isFuture(long nanos) {
        return nanos - ticker.nanoTime() > 0;
    }

    // The chain.

    /** Returns true if members relay a file, or a batch of small files, of this size. */
    public static boolean isRelayed(long sizeBytes) {
        return sizeBytes > Fetcher.SMALL_FILE_BYTES;
    }

    /** Records that a batch of small files of {@code origin} is on its way along the chain. */
    public synchronized void relaysBatch(NodeId origin) {
        link(origin).batchUntil = ticker.nanoTime() + BATCH_MEMORY;
    }

    /**
     * Records that this node pulls a file that was just registered, and returns true if the file comes along the chain. The small files of one
     * origin are a batch when they follow each other quickly.
     */
    public synchronized boolean beginsRelayed(FileEntry entry) {
        if (isRelayed(entry.sizeBytes())) {
            return true;
        }
        Link link = link(entry.originNodeId());
        if (!isFuture(link.countUntil)) {
            link.countUntil = ticker.nanoTime() + BATCH_MEMORY;
            link.countedBytes = 0;
        }
        link.countedBytes += entry.sizeBytes() > TINY_BYTES ? entry.sizeBytes() : 0;
        if (isRelayed(link.countedBytes)) {
            relaysBatch(entry.originNodeId());
        }
        return isFuture(link.batchUntil);
    }

    private Comparator<NodeId> chainOf(NodeId origin) {
        Set<NodeId> voters = membership.voters();
        return Comparator.comparing((NodeId member) -> !member.equals(origin))
                .thenComparing(member -> !voters.contains(member))
                .thenComparing(member -> member.compareTo(origin) < 0)
                .thenComparing(Comparator.naturalOrder());
    }

    /** Returns true if {@code peer} comes after this node in the chain of {@code origin}, and so may wait for this node. */
    public boolean feeds(NodeId peer, NodeId origin) {
        return chainOf(origin).compare(self, peer) < 0;
    }

    /** The usable members between the origin of {@code entry} and this node, the nearest first. */
    public synchronized List<NodeId> relays(FileEntry entry) {
        NodeId origin = entry.originNodeId();
        Comparator<NodeId> chain = chainOf(origin);
        return membership.members().stream()
                .filter(peer -> !peer.equals(origin) && chain.compare(peer, self) < 0)
                .filter(peer -> isWell(peer, entry) && !isFuture(link(peer).slowUntil))
                .sorted(chain.reversed())
                .toList();
    }

    private boolean isWell(NodeId peer, FileEntry entry) {
        return health.condition(peer) == PeerHealth.Condition.WELL && !health.hasBadCopy(peer, entry.path());
    }

    /** How long after {@code begunNanos}, the start of a transfer, {@code relay} may still lack the file. */
    public synchronized Duration grace(NodeId relay, long begunNanos) {
        Link link = link(relay);
        if (isFuture(link.absentUntil)) {
            return SHORT_GRACE;
        }
        Duration grace = GRACE.plusNanos(Math.max(0, link.sentNanos - begunNanos));
        return grace.compareTo(MAX_GRACE) < 0 ? grace : MAX_GRACE;
    }

    /** Records that {@code relay} lacked a file after its {@link #grace}. */
    public synchronized void didNotBegin(NodeId relay) {
        Link link = link(relay);
        if (!isFuture(link.absentUntil)) {
            link.absentUntil = ticker.nanoTime() + MEMORY;
        }
    }

    private void passOver(NodeId relay) {
        Link link = link(relay);
        boolean isAgain = link.slowFor > 0 && isFuture(link.slowUntil + MEMORY);
        link.slowFor = isAgain ? Math.min(2 * link.slowFor, MEMORY) : FIRST_PAUSE;
        link.slowUntil = ticker.nanoTime() + link.slowFor;
        link.nextRace = link.slowUntil;
        link.racePause = FIRST_PAUSE;
        link.rivals = 0;
    }

    // Catching up.

    /** The candidates that have neither failed nor lacked a file recently, in their order. */
    public List<NodeId> well(List<NodeId> candidates, FileEntry entry) {
        return candidates.stream()
                .filter(peer -> isWell(peer, entry) && !health.lacksFiles(peer))
                .toList();
    }

    /**
     * Chooses the candidate from which the fewest workers catch up, or null if none is well. A slow peer keeps its worker longer, so faster
     * peers send more files. Call {@link #giveBack} afterwards.
     */
    public synchronized @Nullable NodeId borrow(List<NodeId> candidates, FileEntry entry) {
        NodeId best = well(candidates, entry).stream()
                .min(Comparator.comparingInt((NodeId peer) -> link(peer).workers)
                        .thenComparingLong(peer -> link(peer).lastLoan))
                .orElse(null);
        if (best != null) {
            link(best).workers++;
            link(best).lastLoan = ++loans;
        }
        return best;
    }

    public synchronized void giveBack(NodeId peer) {
        link(peer).workers = Math.max(0, link(peer).workers - 1);
    }

    /**
     * Divides one file among peers that have all of it. Each range goes to the peer that would deliver it first, so each peer's share follows
     * its speed, and a very slow peer gets none. Used by one thread.
     */
    public static final class Stripes {
        private static final int MAX_PEERS = 64;
        private static final int SPARE_CHUNKS = 8;
        /** A smaller rest of a file is one request. */
        private static final long MIN_BYTES = RangePlan.MAX_REQUEST_BYTES;
        /** A range is taken back when an idle peer could have sent it this many times, but not before {@link #MIN_OVERDUE}. */
        private static final int OVERDUE_FACTOR = 4;

        private static final long MIN_OVERDUE = SECOND / 2;
        /** With each range that an idle peer does not get, it is assumed to be a little faster. So it is tried again some time. */
        private static final double FORGIVENESS = 0.995;

        private static final class Share {
            /** 0 until the first range has arrived. */
            double nanosPerByte;

            long owedBytes;
            /** When the peer could begin with its oldest range. */
            long sinceNanos;
        }

        private final Map<NodeId, Share> shares = new LinkedHashMap<>();
        /** When each peer that is left out gets another try, and its last pause. */
        private final Map<NodeId, Long> returns = new LinkedHashMap<>();

        private final Map<NodeId, Long> pauses = new HashMap<>();
        private final NodeId first;
        private NodeId sender;

        private Stripes(NodeId first, List<NodeId> others) {
            this.first = first;
            sender = first;
            shares.put(first, new Share());
            others.stream()
                    .filter(peer -> !peer.equals(first))
                    .limit(MAX_PEERS - 1)
                    .forEach(peer -> shares.putIfAbsent(peer, new Share()));
        }

        /** Returns the stripes for a fetch of {@code missingBytes} from {@code first}, or null if other peers would not help. */
        public static @Nullable Stripes of(NodeId first, List<NodeId> others, long missingBytes) {
            boolean hasOthers = others.stream().anyMatch(peer -> !peer.equals(first));
            return hasOthers && missingBytes > MIN_BYTES ? new Stripes(first, others) : null;
        }

        /** The peer that sent the latest chunk, good or bad. */
        public NodeId sender() {
            return sender;
        }

        void sends(NodeId peer) {
            sender = peer;
        }

        /** Returns true if all peers but the first are left out for good. */
        boolean hasOnlyFirst() {
            return returns.isEmpty() && shares.size() == 1 && shares.containsKey(first);
        }

        /** The window of the one file that may use the most memory: at least a chunk for each peer, and some for uneven arrivals. */
        long wideWindowBytes() {
            return Math.max(3L * RangePlan.MAX_REQUEST_BYTES, (shares.size() + SPARE_CHUNKS) * CHUNK);
        }

        /** The size of a range: if possible, each peer has two in the window, so that its link never idles. */
        long rangeBytes(long windowBytes) {
            long chunks = windowBytes / CHUNK / (2L * Math.max(1, shares.size()));
            return Math.min(RangePlan.MAX_REQUEST_BYTES, Math.max(1, chunks) * CHUNK);
        }

        /** Returns the peer for the next range; null if none is left. */
        @Nullable
        NodeId assign(long bytes, long now) {
            for (NodeId peer : List.copyOf(returns.keySet())) {
                if (!shares.isEmpty() && now - returns.getOrDefault(peer, now) >= 0) {
                    returns.remove(peer);
                    shares.put(peer, new Share());
                }
            }
            OptionalDouble fastest = shares.values().stream()
                    .mapToDouble(share -> share.nanosPerByte)
                    .filter(measured -> measured > 0)
                    .min();
            Map.Entry<NodeId, Share> best = null;
            double earliest = Double.MAX_VALUE;
            for (Map.Entry<NodeId, Share> each : shares.entrySet()) {
                Share share = each.getValue();
                double nanosPerByte = share.nanosPerByte > 0 ? share.nanosPerByte : fastest.orElse(1);
                // The time that a peer has spent on its oldest range counts for it. Once the range is late, the time
                // counts against it.
                long spent = share.owedBytes > 0 && fastest.isPresent() ? now - share.sinceNanos : 0;
                double nanos = share.owedBytes * nanosPerByte + Math.abs(bytes * nanosPerByte - spent);
                if (nanos < earliest) {
                    earliest = nanos;
                    best = each;
                }
                share.nanosPerByte *= share.owedBytes == 0 ? FORGIVENESS : 1;
            }
            if (best == null) {
                return null;
            }
            Share chosen = best.getValue();
            chosen.sinceNanos = chosen.owedBytes == 0 ? now : chosen.sinceNanos;
            chosen.owedBytes += bytes;
            return best.getKey();
        }

        /** Records that a request is sent to an idle peer. Its speed is measured from now, so a handshake does not count. */
        void begins(NodeId peer, long now) {
            Objects.requireNonNull(shares.get(peer)).sinceNanos = now;
        }

        /** Records that a complete range has arrived from {@code peer}. */
        void arrived(NodeId peer, long bytes, long now) {
            Share share = Objects.requireNonNull(shares.get(peer));
            double measured = (double) Math.max(1, now - share.sinceNanos) / bytes;
            // A mean over several ranges, because two ranges of one peer share its link and often end together.
            share.nanosPerByte = share.nanosPerByte == 0 ? measured : (3 * share.nanosPerByte + measured) / 4;
            share.owedBytes -= bytes;
            share.sinceNanos = now;
        }

        /** Returns true if the file waits so long for a range of {@code peer} that others should send all its ranges. */
        boolean takeBack(NodeId peer, long bytes, long now) {
            Share late = Objects.requireNonNull(shares.get(peer));
            long waited = now - late.sinceNanos;
            boolean isOverdue = waited >= MIN_OVERDUE
                    && shares.values().stream()
                            .anyMatch(other -> other.owedBytes == 0
                                    && other.nanosPerByte > 0
                                    && waited >= OVERDUE_FACTOR * other.nanosPerByte * bytes);
            if (isOverdue) {
                late.nanosPerByte = Math.max(late.nanosPerByte, (double) OVERDUE_FACTOR * waited / bytes);
                late.owedBytes = 0;
            }
            return isOverdue;
        }

        /** How long a peer that has failed is left out. The pause grows with each failure. */
        enum Absence {
            /** The peer is busy, or has restarted. */
            BRIEF,
            /** The peer was silent, which an overloaded machine is too. Each try of a hung peer delays the file. */
            LONG,
            FINAL
        }

        void leaveOut(NodeId peer, Absence absence, long now) {
            shares.remove(peer);
            if (absence != Absence.FINAL) {
                long least = absence == Absence.BRIEF ? SECOND / 4 : FIRST_PAUSE;
                returns.put(
                        peer,
                        now + pauses.merge(peer, least, (last, min) -> Math.max(min, Math.min(2 * last, MEMORY))));
            }
        }
    }

    // One transfer along the chain.

    /**
     * Begins a leg of the transfer of {@code entry}. The largest file of a batch stands for the batch.
     *
     * @param position the number of bytes that are here
     * @param earlierLegs the number of legs of this transfer that a review has ended
     */
    public synchronized Leg begin(FileEntry entry, NodeId source, long position, int earlierLegs) {
        return new Leg(entry, source, position, ticker.nanoTime() + (SECOND << Math.min(earlierLegs, 6)) - SECOND);
    }

    /** A request whose only result is if {@code peer} sends the range. */
    public record Probe(NodeId peer, FileEntry entry, long offset, long length) {}

    private enum Stage {
        IDLE,
        /** Has a nearer relay caught up? */
        RETURN,
        /** Is the rival ahead? */
        LEAD,
        RACE
    }

    /** The part of a transfer that comes from one source. It lasts until the fetch ends, or until a review has found a better source. */
    public final class Leg {
        private final FileEntry entry;
        private final NodeId source;
        private final Link link;
        private final long noReturnBefore;
        private final long slowUntilBefore;
        private final long firstReviewNanos;

        private long position;
        private long bytesAtReview;
        private int reviews;

        private boolean hasEnded;
        private boolean hasNearerRelay;

        private Stage stage = Stage.IDLE;
        /** The source and the relays between it and the rival. */
        private List<NodeId> challenged = List.of();

        private long bytesAtRace;
        private long raceNanos;
        private long rivalBytes;

        private Leg(FileEntry entry, NodeId source, long position, long noReturnBefore) {
            this.entry = entry;
            this.source = source;
            this.position = position;
            this.noReturnBefore = noReturnBefore;
            this.link = link(source);
            this.slowUntilBefore = link.slowUntil;
            if (!isFuture(link.sentNanos + MAX_GAP)) {
                link.reviewed(ticker.nanoTime());
            }
            this.bytesAtReview = link.reviewedBytes;
            this.firstReviewNanos = link.reviewedNanos + REVIEW_INTERVAL.toNanos();
        }

        /** The time until the first review. Legs that follow each other share their interval, or short ones would never be reviewed. */
        public Duration untilFirstReview() {
            return Duration.ofNanos(Math.max(0, firstReviewNanos - ticker.nanoTime()));
        }

        /** Records verified bytes from the source. */
        public void received(long bytes) {
            synchronized (Routes.this) {
                position += bytes;
                link.bytes += bytes;
                link.sentNanos = ticker.nanoTime();
            }
        }

        /** Returns true if the transfer should end this leg and choose its source again. */
        public boolean hasBetterSource() {
            synchronized (Routes.this) {
                return hasNearerRelay || link.slowUntil != slowUntilBefore;
            }
        }

        public boolean isOver() {
            synchronized (Routes.this) {
                return hasEnded || hasBetterSource();
            }
        }

        public void end() {
            synchronized (Routes.this) {
                hasEnded = true;
                if (position >= entry.sizeBytes()
                        && (link.sample == null || entry.sizeBytes() >= link.sample.sizeBytes())) {
                    link.sample = entry;
                }
            }
        }

        /** Returns the first probe of this review, or null if the source is fine. Pass the result of each probe to {@link #probed}. */
        public @Nullable Probe review() {
            synchronized (Routes.this) {
                long bytes = link.bytes - bytesAtReview;
                bytesAtReview = link.bytes;
                link.reviewed(ticker.nanoTime());
                reviews++;
                if (isOver()) {
                    return null;
                }
                if (2 * (bytes + CHUNK) < link.bestBytes) {
                    // The source has become much slower, so earlier races say nothing.
                    link.bestBytes = 0;
                    link.nextRace = ticker.nanoTime();
                    link.racePause = FIRST_PAUSE;
                    link.rivals = 0;
                }
                link.bestBytes = Math.max(link.bestBytes, bytes);
                if (bytes >= FAST_BYTES) {
                    return null;
                }
                long size = entry.sizeBytes();
                if (isRelayed(size) && position > RACE_BYTES && size - position <= Math.min(bytes, HEAT_BYTES)) {
                    // A large file ends before a race would, and a race would delay its end for the rest of the chain.
                    return null;
                }
                Probe probe = nearerRelay();
                return probe == null ? rival() : probe;
            }
        }

        private @Nullable Probe nearerRelay() {
            List<NodeId> relays = relays(entry);
            if (relays.isEmpty()
                    || chainOf(entry.originNodeId()).compare(relays.get(0), source) <= 0
                    || isFuture(noReturnBefore)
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
            long raceable = Math.max(entry.sizeBytes(), link.sample == null ? 0 : link.sample.sizeBytes());
            if (raceable <= TINY_BYTES
                    || source.equals(origin)
                    || feeds(source, origin)
                    || isRacing
                    || isFuture(link.nextRace)) {
                return null;
            }
            Comparator<NodeId> chain = chainOf(origin);
            List<NodeId> above = new ArrayList<>(List.of(source));
            relays(entry).stream()
                    .filter(relay -> chain.compare(relay, source) < 0)
                    .forEach(above::add);
            if (!origin.equals(self) && membership.members().contains(origin) && isWell(origin, entry)) {
                above.add(origin);
            }
            if (above.size() == 1) {
                return null;
            }
            int probes = ++link.rivals;
            int farRivals = above.size() - 2;
            int distance = farRivals > 0 && probes % FAR_PROBE_INTERVAL == 0
                    ? 2 + Math.floorMod(probes / FAR_PROBE_INTERVAL - 1, farRivals)
                    : 1;
            challenged = above.subList(0, distance);
            link.racer = this;
            stage = Stage.LEAD;
            long lead = RACE_BYTES + (distance - 1) * HOP_BYTES;
            return new Probe(
                    above.get(distance), entry, Math.min(entry.sizeBytes(), position - position % CHUNK + lead), 0);
        }

        /** Returns true if the result of the running probe no longer matters. */
        public boolean isProbeDecided() {
            synchronized (Routes.this) {
                return isOver() || (stage == Stage.RACE && link.bytes - bytesAtRace >= HEAT_BYTES);
            }
        }

        /** Takes the result of a probe, and returns the next probe of this review, or null. */
        public @Nullable Probe probed(Probe probe, boolean wasSent) {
            synchronized (Routes.this) {
                boolean isOpen = wasSent && !isProbeDecided();
                if (stage == Stage.RETURN) {
                    hasNearerRelay = isOpen;
                    return isOver() ? null : rival();
                }
                boolean awaitsFirstChunk = reviews <= FIRST_CHUNK_REVIEWS && link.bytes == 0;
                if (stage == Stage.LEAD && isOpen && !awaitsFirstChunk) {
                    stage = Stage.RACE;
                    bytesAtRace = link.bytes;
                    raceNanos = ticker.nanoTime();
                    rivalBytes = 0;
                    FileEntry sample = link.sample;
                    if (sample != null && !isRelayed(entry.sizeBytes()) && sample.sizeBytes() > entry.sizeBytes()) {
                        return new Probe(probe.peer(), sample, 0, Math.min(HEAT_BYTES, sample.sizeBytes()));
                    }
                    long offset = Math.max(0, probe.offset() - probe.offset() % CHUNK - HEAT_BYTES);
                    return new Probe(probe.peer(), entry, offset, Math.min(HEAT_BYTES, probe.offset() - offset));
                }
                if (stage == Stage.RACE && isOpen) {
                    rivalBytes += probe.length();
                    if (rivalBytes < RACE_BYTES) {
                        return probe;
                    }
                    challenged.forEach(Routes.this::passOver);
                } else if (stage == Stage.RACE && hasEnded && rivalBytes > 2 * (link.bytes - bytesAtRace)) {
                    // The fetch was shorter than the race. The rival led, so the next fetch races again.
                    link.nextRace = ticker.nanoTime();
                } else if (stage == Stage.RACE) {
                    link.sample = null;
                    long raced = ticker.nanoTime() - raceNanos;
                    link.nextRace = ticker.nanoTime() + Math.max(link.racePause, Math.min(MEMORY, RACE_SHARE * raced));
                    link.racePause = Math.min(2 * link.racePause, MAX_RACE_PAUSE);
                }
                link.racer = null;
                stage = Stage.IDLE;
                return null;
            }
        }
    }
}
