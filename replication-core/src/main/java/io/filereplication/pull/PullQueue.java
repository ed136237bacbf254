package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.fetch.Chain;
import io.filereplication.fetch.Fetcher;
import io.filereplication.pull.Job.Purpose;
import io.filereplication.pull.Pull.Queued;
import io.filereplication.wire.Protocol;
import java.util.ArrayList;
import java.util.Collection;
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
 * Only the {@link Owner} uses this class.
 */
final class PullQueue {
    /** Two workers hold small files, so that one batch is fsynced while the next one arrives. */
    static final int SMALL_HOLD_WORKERS = 2;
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
        private int workers;
        /** The number of pulls in this line that fetch a newly registered file. */
        private int newFiles;

        private Line(Purpose purpose, boolean isSmall) {
            this.purpose = purpose;
            this.isSmall = isSmall;
        }
    }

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
        line.newFiles += pull.occasion == Occasion.REGISTERED && line.purpose == Purpose.FETCH ? 1 : 0;
    }

    void remove(Pull pull, Queued place) {
        Line line = line(place.purpose(), isSmall(pull.entry));
        line.byTurn.remove(place.turn());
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
        return line(purpose, true).workers + line(purpose, false).workers;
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
        return !line.byTurn.isEmpty()
                && switch (line.purpose) {
                    case FETCH -> line.workers < workers && workers(Purpose.FETCH) <= workers;
                    case HOLD -> line.workers < (line.isSmall ? SMALL_HOLD_WORKERS : workers);
                    case VERIFY -> workers(Purpose.VERIFY) == 0;
                };
    }

    /**
     * Reserves a worker of this line until {@link #release}, and returns the pulls for that worker. They stay in the
     * line until their state changes.
     */
    List<Pull> take(Line line, long nowNanos) {
        line.workers++;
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
        return line.isSmall && line.purpose != Purpose.VERIFY ? batch(line, first) : List.of(first);
    }

    void release(Line line) {
        line.workers--;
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
