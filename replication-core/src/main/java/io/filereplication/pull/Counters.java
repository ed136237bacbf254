package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.NodeId;
import io.filereplication.fetch.FetchException;
import io.filereplication.log.NodeLog;
import io.filereplication.time.Scheduler;
import java.time.Duration;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Counts the events of a puller, in total and for each peer, and reports the durations of its steps. Thread-safe;
 * counting never blocks.
 */
final class Counters {
    private static final Logger LOG = LoggerFactory.getLogger(Counters.class);
    /** The largest number of peers that are counted while the members are unknown. */
    private static final int MAX_PEERS = 1_024;
    /** Further signs of life are no progress, so that bytes that never verify cannot keep a queued put waiting. */
    private static final int MAX_SIGNS_WITHOUT_BYTES = 10_000;

    private static final long SLOW_FETCH_MEMORY_NANOS = Duration.ofSeconds(5).toNanos();

    private static final class Peer {
        final LongAdder files = new LongAdder();
        final LongAdder bytes = new LongAdder();
        final Map<FetchException.Kind, Long> failures = new ConcurrentHashMap<>();
    }

    private final PullerConfig config;
    private final Scheduler scheduler;
    private final NodeLog log;
    private final Map<PullNumber, LongAdder> totals = new EnumMap<>(PullNumber.class);
    private final Map<NodeId, Peer> peers = new ConcurrentHashMap<>();
    private final Map<FileEntry, Transfer> transfers = new ConcurrentHashMap<>();
    private final AtomicBoolean haveTimingsFailed = new AtomicBoolean();
    private final LongAdder signs = new LongAdder();
    private final AtomicLong signsSinceBytes = new AtomicLong();
    private volatile long lastSignNanos;

    Counters(PullerConfig config, Scheduler scheduler, NodeLog log) {
        this.config = config;
        this.scheduler = scheduler;
        this.log = log;
        this.lastSignNanos = scheduler.nanoTime() - SLOW_FETCH_MEMORY_NANOS;
        for (PullNumber number : PullNumber.values()) {
            totals.put(number, new LongAdder());
        }
    }

    void add(PullNumber number) {
        add(number, 1);
    }

    private void add(PullNumber number, long amount) {
        Objects.requireNonNull(totals.get(number)).add(amount);
    }

    /** Counts an attempt that reused {@code bytes} from earlier attempts, unless {@code bytes} is 0. */
    void resumed(long bytes) {
        if (bytes > 0) {
            add(PullNumber.RESUMED);
            add(PullNumber.RESUMED_BYTES, bytes);
        }
    }

    /** Counts and logs a failure of this node's disk. */
    void storageFailure(Logger logger, String format, @Nullable Object... arguments) {
        add(PullNumber.STORAGE_FAILURE);
        log.failure(logger, format, arguments);
    }

    void bytesFrom(NodeId peer, long bytes) {
        add(PullNumber.PULLED_BYTES, bytes);
        of(peer).bytes.add(bytes);
        signsSinceBytes.set(0);
    }

    /** Records that a fetch is alive, although its chunk takes long. */
    void signOfLife() {
        lastSignNanos = scheduler.nanoTime();
        if (signsSinceBytes.incrementAndGet() <= MAX_SIGNS_WITHOUT_BYTES) {
            signs.increment();
        }
    }

    /** Returns true if a fetch has recently waited long for a chunk. */
    boolean hasSlowFetches() {
        return scheduler.nanoTime() - lastSignNanos < SLOW_FETCH_MEMORY_NANOS;
    }

    /** The pulled bytes of all files, plus one for each sign of life. */
    long progress() {
        return Objects.requireNonNull(totals.get(PullNumber.PULLED_BYTES)).sum() + signs.sum();
    }

    /** Records that a chunk of {@code peer} was appended to a large file, which now has {@code receivedBytes}. */
    void transferring(FileEntry entry, NodeId peer, long receivedBytes) {
        transfers.compute(entry, (same, before) -> {
            Set<NodeId> sources = new TreeSet<>(before == null ? List.of() : before.sources());
            sources.add(peer);
            return new Transfer(entry.path(), entry.sizeBytes(), receivedBytes, List.copyOf(sources));
        });
    }

    void transferEnded(FileEntry entry) {
        transfers.remove(entry);
    }

    /** Counts a published file, and records its timings. {@code begunNanos} is the time at which publishing started. */
    void published(Pull pull, long begunNanos) {
        boolean isOwn = pull.entry.originNodeId().equals(config.selfNodeId());
        time(begunNanos, (timings, took) -> timings.published(pull.entry.sizeBytes(), took));
        add(isOwn && !pull.findings.fromPeer() ? PullNumber.PUBLISHED_LOCAL : PullNumber.PULLED);
        if (!isOwn && (pull.occasion == Occasion.REGISTERED || pull.occasion == Occasion.REGISTERED_IN_PAUSE)) {
            time(pull.occasionNanos, PullTimings::registeredToPublished);
        }
    }

    /** Adds one pull to the gauges in {@code numbers}. */
    void addGauges(Pull pull, Map<PullNumber, Long> numbers) {
        boolean isQueued = pull.state instanceof Pull.Queued;
        count(numbers, PullNumber.QUEUE_DEPTH, isQueued);
        count(numbers, PullNumber.IN_FLIGHT, pull.isInFlight());
        count(numbers, PullNumber.PUBLISHING, pull.isInFlight() && !(pull.state instanceof Pull.Running));
        count(numbers, PullNumber.UNAVAILABLE, pull.findings.isUnavailable());
        count(numbers, PullNumber.WITHOUT_ROOM, pull.failures.lacksSpace() && pull.awaitsFetch());
        count(numbers, PullNumber.BLOCKED, pull.failures.isBlocked());
        boolean hasFailed = pull.hasFailed(config.attempts());
        count(numbers, hasFailed ? PullNumber.CATCH_UP_FAILED : PullNumber.CATCH_UP_IN_FLIGHT, pull.isFoundByScan());
        if (pull.missing != null) {
            count(numbers, PullNumber.MISSING, true);
            numbers.merge(PullNumber.MISSING_BYTES, pull.entry.sizeBytes(), Long::sum);
            long age = TimeUnit.NANOSECONDS.toMillis(scheduler.nanoTime() - pull.missing.sinceNanos());
            numbers.merge(PullNumber.OLDEST_MISSING_AGE_MS, age, Math::max);
        }
    }

    private static void count(Map<PullNumber, Long> numbers, PullNumber number, boolean condition) {
        if (condition) {
            numbers.merge(number, 1L, Long::sum);
        }
    }

    /** Up to {@code limit} running transfers, by path. */
    List<Transfer> transfers(int limit) {
        return transfers.values().stream()
                .sorted(Comparator.comparing(Transfer::path))
                .limit(limit)
                .toList();
    }

    void fileFrom(NodeId peer) {
        of(peer).files.increment();
    }

    void failureOf(NodeId peer, FetchException.Kind kind) {
        switch (kind) {
            case CHECKSUM_MISMATCH -> add(PullNumber.CHECKSUM_MISMATCH);
            case BAD_OFFSET -> add(PullNumber.BAD_OFFSET_SERVER);
            case FILE_NOT_ON_PEER -> add(PullNumber.FILE_NOT_ON_PEER);
            case AUTHENTICATION -> add(PullNumber.AUTH_FAILURE);
            case UNREACHABLE -> add(PullNumber.UNREACHABLE);
            case BUSY, UNSUPPORTED_VERSION, CANCELLED -> {}
        }
        of(peer).failures.merge(kind, 1L, Long::sum);
    }

    private Peer of(NodeId peer) {
        boolean isCounted = peers.size() < MAX_PEERS || peers.containsKey(peer);
        return isCounted ? peers.computeIfAbsent(peer, unknown -> new Peer()) : new Peer();
    }

    /** Forgets the peers that are not members. Does nothing while the members are unknown. */
    void forgetAllBut(Set<NodeId> members) {
        if (!members.isEmpty()) {
            peers.keySet().retainAll(members);
        }
    }

    /**
     * Reports the time since {@code begunNanos} to a method of the {@link PullTimings}. Logs only their first
     * exception.
     */
    void time(long begunNanos, BiConsumer<PullTimings, Duration> step) {
        PullTimings timings = config.timings();
        try {
            step.accept(timings, Duration.ofNanos(Math.max(0, scheduler.nanoTime() - begunNanos)));
        } catch (RuntimeException e) {
            if (!haveTimingsFailed.getAndSet(true)) {
                log.error(LOG, "{} failed; further failures of it are not logged", timings, e);
            }
        }
    }

    /** Returns the counters, and the gauges of other parts that {@code addGauges} adds. */
    PullerStats stats(Consumer<Map<PullNumber, Long>> addGauges) {
        Map<PullNumber, Long> numbers = new EnumMap<>(PullNumber.class);
        totals.forEach((number, total) -> numbers.put(number, total.sum()));
        addGauges.accept(numbers);
        Map<NodeId, PeerPullStats> byPeer = new HashMap<>();
        peers.forEach(
                (id, peer) -> byPeer.put(id, new PeerPullStats(peer.files.sum(), peer.bytes.sum(), peer.failures)));
        return new PullerStats(numbers, byPeer);
    }
}
