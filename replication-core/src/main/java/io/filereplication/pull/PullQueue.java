package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.fetch.Chain;
import io.filereplication.fetch.Fetcher;
import io.filereplication.pull.Job.Purpose;
import io.filereplication.pull.Pull.Queued;
import io.filereplication.wire.Protocol;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * Decides which waiting pulls get the next worker. Each purpose has a <em>line</em>, a separate queue, for small files
 * and one for large files, with workers of its own, so a put never waits for a catch-up, and small files never wait for
 * large ones.
 *
 * <pre>
 *   purpose  workers for small files  for large files
 *   FETCH    workers                  workers          together at most workers + 1
 *   HOLD     2                        workers
 *   VERIFY   one for both: a node that lost its journal must still have workers to fetch
 * </pre>
 *
 * <p>A priority for small files would starve large ones, and a lower limit for large files would leave a worker idle.
 *
 * <p>If large files occupy all their workers, a new file that is much smaller than each of them <em>overtakes</em> with
 * an extra worker. It could otherwise wait for hours behind the shards of a model. The running files are not
 * interrupted, because each would have to be hashed again.
 *
 * <p>Only the {@link Owner} uses this class.
 */
final class PullQueue {
    /** Two workers hold small files, so that one batch is fsynced while the next one arrives. */
    static final int SMALL_HOLD_WORKERS = 2;
    /** The extra workers of each line of large files. With the second, a small shard can be overtaken too. */
    static final int OVERTAKING_WORKERS = 2;
    /** A file overtakes if each running file of its line is at least this many times as large. */
    private static final int OVERTAKING_FACTOR = 4;
    /**
     * The smallest batch into which waiting small files are divided among the workers. Smaller batches cost more than
     * their parallelism gains.
     */
    private static final int MIN_BATCH = 16;

    /** The pulls of one purpose and size class. */
    static final class Line {
        final Purpose purpose;
        private final boolean isSmall;
        private final NavigableMap<Long, Pull> byTurn = new TreeMap<>();
        /** The pulls of {@link #byTurn} that may overtake, the smallest first. */
        private final NavigableMap<Rank, Pull> bySize =
                new TreeMap<>(Comparator.comparingLong(Rank::sizeBytes).thenComparingLong(Rank::turn));
        /** For each busy worker, the size of its first file. */
        private final List<Long> running = new ArrayList<>();
        /** The number of pulls in this line that fetch a newly registered file. */
        private int newFiles;

        private Line(Purpose purpose, boolean isSmall) {
            this.purpose = purpose;
            this.isSmall = isSmall;
        }
    }

    private record Rank(long sizeBytes, long turn) {}

    /** A reserved worker of {@code line}, and its pulls. */
    record Worker(Line line, List<Pull> pulls) {}

    private final int workers;
    private final int newFileAllowance;
    private final Map<Purpose, Line> smallLines = new EnumMap<>(Purpose.class);
    private final Map<Purpose, Line> largeLines = new EnumMap<>(Purpose.class);
    private long firstTurn;
    private long lastTurn;

    /**
     * Creates an empty queue. Up to {@code newFileAllowance} newly registered files of each size class do not count
     * towards the {@link #depth}.
     */
    PullQueue(int workers, int newFileAllowance) {
        this.workers = workers;
        this.newFileAllowance = newFileAllowance;
        for (Purpose purpose : Purpose.values()) {
            smallLines.put(purpose, new Line(purpose, true));
            largeLines.put(purpose, new Line(purpose, false));
        }
    }

    /** Returns true if the file is small. Several small files share a worker and a request to a peer. */
    static boolean isSmall(FileEntry entry) {
        return entry.sizeBytes() <= Fetcher.SMALL_FILE_BYTES;
    }

    private Line line(Purpose purpose, boolean isSmall) {
        return Objects.requireNonNull((isSmall ? smallLines : largeLines).get(purpose));
    }

    long head() {
        return --firstTurn;
    }

    long tail() {
        return ++lastTurn;
    }

    void add(Pull pull, Queued place) {
        Line line = line(place.purpose(), isSmall(pull.entry));
        line.byTurn.put(place.turn(), pull);
        if (!line.isSmall && (place.hold() != null || !pull.occasion.isCatchingUp())) {
            line.bySize.put(new Rank(pull.entry.sizeBytes(), place.turn()), pull);
        }
        line.newFiles += pull.occasion == Occasion.REGISTERED && line.purpose == Purpose.FETCH ? 1 : 0;
    }

    void remove(Pull pull, Queued place) {
        Line line = line(place.purpose(), isSmall(pull.entry));
        line.byTurn.remove(place.turn());
        line.bySize.remove(new Rank(pull.entry.sizeBytes(), place.turn()));
        line.newFiles -= pull.occasion == Occasion.REGISTERED && line.purpose == Purpose.FETCH ? 1 : 0;
    }

    /** The number of queued small or large files that count against {@link PullerConfig#queueSize()}. */
    int depth(boolean isSmall) {
        Line toFetch = line(Purpose.FETCH, isSmall);
        return toFetch.byTurn.size()
                - Math.min(toFetch.newFiles, newFileAllowance)
                + line(Purpose.VERIFY, isSmall).byTurn.size();
    }

    /** The queued small or large files of hold requests, in order. The result is a live view of the queue. */
    Collection<Pull> holds(boolean isSmall) {
        return line(Purpose.HOLD, isSmall).byTurn.values();
    }

    int workers(Purpose purpose) {
        return line(purpose, true).running.size() + line(purpose, false).running.size();
    }

    /** The line of this purpose that has the oldest pull and a free worker; null if there is none. */
    @Nullable
    Line next(Purpose purpose) {
        Line small = line(purpose, true);
        Line large = line(purpose, false);
        if (!mayStart(small)) {
            return mayStart(large) ? large : null;
        }
        return mayStart(large) && large.byTurn.firstKey() < small.byTurn.firstKey() ? large : small;
    }

    private boolean mayStart(Line line) {
        return !line.byTurn.isEmpty() && (hasFreeWorker(line) || overtaker(line) != null);
    }

    private boolean hasFreeWorker(Line line) {
        int busy = line.running.size();
        return switch (line.purpose) {
            case FETCH -> busy < workers && busyFetching(true) + busyFetching(false) <= workers;
            case HOLD -> busy < (line.isSmall ? SMALL_HOLD_WORKERS : workers);
            case VERIFY -> workers(Purpose.VERIFY) == 0;
        };
    }

    /** The extra workers do not count, because they would take the last worker of the small files. */
    private int busyFetching(boolean isSmall) {
        return Math.min(workers, line(Purpose.FETCH, isSmall).running.size());
    }

    /** Returns the pull that may have an extra worker now, or null. */
    private @Nullable Pull overtaker(Line line) {
        if (line.bySize.isEmpty() || line.running.isEmpty() || line.running.size() >= workers + OVERTAKING_WORKERS) {
            return null;
        }
        Pull smallest = line.bySize.firstEntry().getValue();
        return smallest.entry.sizeBytes() <= Collections.min(line.running) / OVERTAKING_FACTOR ? smallest : null;
    }

    /**
     * Reserves a worker of this line until {@link #release}. The pulls for that worker stay in the line until their
     * state changes.
     */
    Worker take(Line line, long nowNanos) {
        Pull first = hasFreeWorker(line) ? first(line, nowNanos) : Objects.requireNonNull(overtaker(line));
        line.running.add(first.entry.sizeBytes());
        return new Worker(line, line.isSmall && line.purpose != Purpose.VERIFY ? batch(line, first) : List.of(first));
    }

    private static Pull first(Line line, long nowNanos) {
        Pull first = line.byTurn.firstEntry().getValue();
        if (line.purpose == Purpose.HOLD) {
            // Files that a put still waits for go first, so that the backlog of a slow voter does not delay a quorum.
            // Apart from that, all members keep the order of the requests, so that a relay has started a file when the
            // next member needs it.
            first = line.byTurn.values().stream()
                    .filter(pull -> Objects.requireNonNull(pull.hold()).isAwaited(nowNanos))
                    .findFirst()
                    .orElse(first);
        }
        return first;
    }

    void release(Worker worker) {
        worker.line().running.remove(Long.valueOf(worker.pulls().get(0).entry.sizeBytes()));
    }

    /**
     * Returns the next batch of small files for one peer. Batches of new files are short, because they may be relayed.
     * Batch boundaries differ between members, so a member might otherwise wait for the middle of its relay's long
     * batch, and wrongly judge the relay slow.
     */
    private List<Pull> batch(Line line, Pull first) {
        int fairShare = Math.max(MIN_BATCH, (line.byTurn.size() + workers - 1) / workers);
        int maxFiles = line.purpose == Purpose.HOLD ? Protocol.MAX_HELD_FILES : Math.min(Fetcher.MAX_BATCH, fairShare);
        Queued start = (Queued) first.state;
        List<Pull> batch = new ArrayList<>();
        long newBytes = 0;
        for (Pull pull : line.byTurn.tailMap(start.turn()).values()) {
            if (batch.size() >= maxFiles || newBytes >= Chain.BATCH_BYTES) {
                break;
            }
            if (Objects.equals(((Queued) pull.state).startsAt(), start.startsAt())) {
                batch.add(pull);
                newBytes += pull.occasion.isCatchingUp() ? 0 : pull.entry.sizeBytes();
            }
        }
        return batch;
    }
}
