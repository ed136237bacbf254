package io.filereplication.status;

import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import io.filereplication.StorageException;
import io.filereplication.pull.PullNumber;
import io.filereplication.pull.PullerStats;
import io.filereplication.time.Ticker;
import java.nio.file.Path;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Judges this node by what advances. Readiness, the status, the metrics and the hand-over take their verdicts from
 * here.
 *
 * <p>A {@link Stall} of the log, of applying, of fetching or of publishing blames nobody, because its cause may be
 * elsewhere and may hit all members at once. Only two findings blame this node's disk: a small write to it, such as
 * that of Raft's term, hangs or fails, or a quorum of the others has written log entries that this leader has not.
 *
 * <p>Writes are judged by what the writers experience. There is no periodic test entry, which would grow the log of
 * every idle group.
 *
 * <p>Thread-safe. Never blocks.
 */
public final class NodeHealth {
    public static final String STALE_SECONDS = "stale_seconds";
    public static final String DISK_FAILING = "disk_failing";
    static final String WRITES_FAILING = "writes_failing";

    /** The pause between two probes of the disks. */
    public static final Duration PROBE_INTERVAL = Duration.ofSeconds(3);
    /** That pause, and 20 s for one write. */
    private static final int HANG_SECONDS = 23;
    /** Long enough for a second probe, so that one error does not count. */
    private static final int FAILURE_SECONDS = 8;
    /** Leaves time for an election, so that writes resume within 20 s. */
    private static final int OUTRUN_SECONDS = 8;
    /** Shorter outages are elections and restarts. */
    private static final Duration MIN_OUTAGE = Duration.ofSeconds(10);
    /** Without another attempt, failed puts are reported for this long, because nothing shows a repair. */
    private static final Duration MEMORY = Duration.ofSeconds(30);
    /** A node that is further behind merges its newest marks, and may then overstate its staleness. */
    private static final int MAX_MARKS = 1_024;

    private static final String WRITES_FAIL = "Writes fail: ";

    private final BooleanSupplier followsLog;
    private final Supplier<Duration> writerWait;
    private final Ticker time;
    private final Refusals refusals;

    // Guarded by this object.
    private final Map<String, Stall> stages = new LinkedHashMap<>();
    private final Stall probes = new Stall();
    private final Stall outrun = new Stall();
    /** The commit indexes whose files are not all here, each with the time when this node learned of it. */
    private final TreeMap<Long, Long> marks = new TreeMap<>();

    private long staleSeconds;
    private long viewLagSeconds;
    private long seenIndex;
    private boolean needsProbe;
    private long passedProbes;
    private @Nullable Path probed;
    private RaftHealth.@Nullable Problem probeFailure;
    private @Nullable Problem unstoredTerm;

    /** The last failure since the last successful put, or null. */
    private @Nullable Problem cause;

    private long firstNanos;
    private long lastNanos;

    /**
     * The positions of this node, as log indexes.
     *
     * @param flushed the end of the log on this disk
     * @param voters for each voter, the end of the log on its disk. Negative for this node, and unless this node leads
     *     and hears the voter
     * @param committed the highest commit index of any member, as far as this node knows
     * @param caughtUp the files up to this index are here
     * @param switching see {@link io.filereplication.pull.Puller#switching}. The statistics show neither deletes nor
     *     the switch of a change
     * @param isPutting true while this node has a put of its own, which reaches no stage before its bytes are on the
     *     disk
     * @param silence how long this node has heard of no leader
     */
    public record Sample(
            long flushed,
            List<Long> voters,
            long committed,
            long applied,
            long caughtUp,
            PullerStats pulls,
            long switching,
            boolean isPutting,
            Duration silence) {}

    /** {@code writerWait} returns how long calls have waited for one log entry. */
    public NodeHealth(BooleanSupplier followsLog, Supplier<Duration> writerWait, Ticker time) {
        this.followsLog = followsLog;
        this.writerWait = writerWait;
        this.time = time;
        this.refusals = new Refusals(time);
    }

    /** Call this once a second. */
    public void update(Sample now) {
        boolean follows = followsLog.getAsBoolean();
        boolean isWriting = !writerWait.get().isZero();
        PullerStats pulls = now.pulls();
        long published = pulls.get(PullNumber.PULLED) + pulls.get(PullNumber.PUBLISHED_LOCAL);
        long complete = pulls.get(PullNumber.PUBLISHING) + pulls.get(PullNumber.BLOCKED);
        refusals.updatePulls(pulls.get(PullNumber.WITHOUT_ROOM));
        boolean isOutrun =
                2 * now.voters().stream().filter(end -> end > now.flushed()).count()
                        > now.voters().size();
        synchronized (this) {
            // A delete leaves no missing file, so each log entry counts as work for the disks.
            needsProbe |= !follows || now.isPutting() || now.applied() != seenIndex;
            seenIndex = now.applied();
            update("log", now.flushed(), isWriting || isOutrun || isLogStuck() || now.committed() > now.flushed());
            update("apply", now.applied(), Math.min(now.flushed(), now.committed()) > now.applied());
            update("fetch", pulls.get(PullNumber.PULLED_BYTES) + published, pulls.get(PullNumber.MISSING) > complete);
            int unpublished = update("publish", published + now.switching(), complete > 0 || now.switching() > 0);
            probes.update(passedProbes, probed != null);
            // The finding outlasts the leadership, until the log advances.
            outrun.update(now.flushed(), isOutrun || isLogStuck());
            long missing = Math.max(unpublished, pulls.get(PullNumber.OLDEST_MISSING_AGE_MS) / 1_000);
            staleSeconds = Math.max(
                    Math.max(secondsBehind(now), missing),
                    follows ? 0 : now.silence().toSeconds());
        }
    }

    private int update(String stage, long position, boolean hasWork) {
        needsProbe |= hasWork;
        return stages.computeIfAbsent(stage, first -> new Stall()).update(position, hasWork);
    }

    /**
     * Records how far the followed views are behind. Their readers get old files even if the storage root is current.
     */
    public synchronized void updateViews(Duration lag) {
        viewLagSeconds = lag.toSeconds();
    }

    private long secondsBehind(Sample now) {
        marks.putIfAbsent(
                now.committed(),
                marks.size() < MAX_MARKS
                        ? time.nanoTime()
                        : marks.pollLastEntry().getValue());
        marks.headMap(now.caughtUp(), true).clear();
        return marks.isEmpty()
                ? 0
                : Duration.ofNanos(time.nanoTime() - marks.firstEntry().getValue())
                        .toSeconds();
    }

    // The disks.

    /**
     * Returns true if the next probe must write, because there was work since the last call, or a failure. An idle node
     * writes nothing.
     */
    public synchronized boolean takeWork() {
        boolean hadWork = needsProbe || probeFailure != null;
        needsProbe = false;
        return hadWork;
    }

    /** Records that the probe goes on to the disk of {@code directory}. */
    public synchronized void probing(Path directory) {
        probed = directory;
        probed(probeFailure);
    }

    /** Records the end of a probe; {@code failure} is null if all disks have passed. */
    public synchronized void probed(RaftHealth.@Nullable Problem failure) {
        probeFailure = failure;
        if (failure == null) {
            probes.update(++passedProbes, true);
        }
    }

    /** Records the problem while Ratis cannot store its term, or null if it can. */
    public synchronized void updateTerm(@Nullable Problem unstored) {
        unstoredTerm = unstored;
        needsProbe |= unstored != null; // The probe releases the reserve of inodes.
    }

    /** The problem while the term does not fit on the disk. Unlike a {@link #diskProblem}, it leaves the node fit. */
    synchronized Optional<Problem> fullDiskProblem() {
        return Optional.ofNullable(unstoredTerm).filter(problem -> problem.code() == Code.DISK_FULL);
    }

    /** Returns true if the others have outrun this node as their leader, and its log has not advanced since. */
    public boolean isLogStuck() {
        return outrun.seconds() >= OUTRUN_SECONDS;
    }

    /** The problem while a disk of this node hangs or fails. */
    public synchronized Optional<RaftHealth.Problem> diskProblem() {
        if (unstoredTerm != null && unstoredTerm.code() == Code.DISK_FAILS) {
            return Optional.of(diskFails(unstoredTerm.sentence(), false));
        }
        if (probeFailure != null && probes.seconds() >= FAILURE_SECONDS) {
            return Optional.of(probeFailure);
        }
        if (probes.seconds() >= HANG_SECONDS) {
            return Optional.of(
                    diskFails("The disk of " + probed + " hangs: a small write has not finished in 20 s", false));
        }
        return isLogStuck()
                ? Optional.of(diskFails(
                        "The disk of the Raft log hangs: it lacks entries that the others have written", false))
                : Optional.empty();
    }

    public static RaftHealth.Problem diskFails(String sentence, boolean needsRestart) {
        return new RaftHealth.Problem(sentence, needsRestart, Code.DISK_FAILS.problem(sentence));
    }

    /**
     * Returns true if this node follows the log and its disks work. Only such a node is ready, or is made the leader.
     */
    public boolean isFit() {
        return followsLog.getAsBoolean() && diskProblem().isEmpty();
    }

    /** The verdicts as numbers, by their names in the status and the metrics. */
    public Map<String, Long> statistics() {
        Map<String, Long> all = new LinkedHashMap<>();
        all.put(WRITES_FAILING, writeProblem().isPresent() ? 1L : 0L);
        synchronized (this) {
            all.put(DISK_FAILING, diskProblem().isPresent() ? 1L : 0L);
            all.put(STALE_SECONDS, Math.max(staleSeconds, viewLagSeconds));
            stages.forEach((name, stall) -> all.put(name + "_stalled_seconds", (long) stall.seconds()));
        }
        return all;
    }

    // Writes. A linearizable read that fails falls back to a log entry, so it counts too. Mistakes of a caller, such as
    // conflicts, do not.

    /** Records that a put has failed, or makes no progress. */
    public void putFailed(String why) {
        putFailed(Code.WRITES_FAIL.problem(WRITES_FAIL + why));
    }

    private synchronized void putFailed(Problem why) {
        long now = time.nanoTime();
        if (cause == null || now - lastNanos >= MEMORY.toNanos()) {
            firstNanos = now;
        }
        lastNanos = now;
        cause = why;
        needsProbe = true;
    }

    /** Records a failure of this node's disk in a change of at least {@code bytes}, and returns the failure. */
    public StorageException diskFailed(StorageException failure, long bytes) {
        if (failure.kind() == StorageException.Kind.NO_ROOM) {
            refused(bytes, LocalStatus.diskFull(WRITES_FAIL + "the files"));
        } else if (failure.kind() == StorageException.Kind.FAILED) {
            refused(bytes, Code.WRITES_FAIL.problem(WRITES_FAIL + "this disk fails: " + failure.getMessage()));
        }
        return failure;
    }

    private void refused(long bytes, Problem why) {
        refusals.refused(bytes);
        putFailed(why);
    }

    public Refusals refusals() {
        return refusals;
    }

    public synchronized void putSucceeded() {
        cause = null;
    }

    /** The cause, while writes fail. */
    public Optional<Problem> writeProblem() {
        Duration waited = writerWait.get();
        if (waited.compareTo(MIN_OUTAGE) >= 0) {
            return Optional.of(Code.WRITES_FAIL.problem(
                    WRITES_FAIL + "the log has accepted no entry from this node for " + waited.toSeconds()
                            + " s. Check that there is a leader, and that this node can connect to it"));
        }
        synchronized (this) {
            boolean isFailing = cause != null
                    && lastNanos - firstNanos >= MIN_OUTAGE.toNanos()
                    && time.nanoTime() - lastNanos < MEMORY.toNanos();
            return isFailing ? Optional.ofNullable(cause) : Optional.empty();
        }
    }
}
