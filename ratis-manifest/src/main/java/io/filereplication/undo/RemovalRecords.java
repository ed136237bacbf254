package io.filereplication.undo;

import io.filereplication.FileEntry;
import io.filereplication.Lsn;
import io.filereplication.ManifestListener;
import io.filereplication.StorageException;
import io.filereplication.disk.Disk;
import io.filereplication.log.NodeLog;
import io.filereplication.manifest.Manifest;
import io.filereplication.store.MoveDetector;
import io.filereplication.time.Scheduler;
import io.filereplication.undo.AppliedChange.Cause;
import io.filereplication.undo.AppliedChange.Removal;
import io.filereplication.undo.RecordFiles.Position;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.locks.Lock;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Records each change that this node applies, with its time and the entries that it removes. A change of attributes
 * removes the entry with the old ones.
 *
 * <p>The apply thread queues the changes, and a worker appends them to {@link RecordFiles} once a second. They are
 * fsynced only before a snapshot, because a start replays the log after the snapshot, and so fills in the records that
 * a crash has lost. If changes are missing for good, as after an installed snapshot, all records are deleted. New ones
 * begin when the node is current.
 *
 * <p>Thread-safe. The apply thread takes only the monitor, which is never held across I/O.
 */
public final class RemovalRecords implements ManifestListener, AutoCloseable {
    /** A node counts as current for this time after a poll whose commit index it has applied. */
    private static final long MAX_LAG_MILLIS = 3_000;
    /** A longer time between two polls is a gap, in which the process may have been suspended. */
    private static final long MAX_POLL_GAP_MILLIS = 2_000;
    /** If the clock drifts this far from the monotonic one, it has been set, or the machine was suspended. */
    private static final long MIN_STEP_MILLIS = 1_000;

    /** The changes of this time share a block, whose header is nearly three times as large as the record of a put. */
    private static final Duration WRITE_DELAY = Duration.ofSeconds(1);
    /** For a full block, and for what no replay repeats: the beginning and the end of the records, and a clock step. */
    private static final Duration URGENT_WRITE_DELAY = Duration.ofMillis(50);

    private static final int POLLS_PER_EXPIRY = 60;
    private static final int BLOCK_RECORDS = 10_000;
    /** Bounds the heap while the disk is full or hangs. */
    private static final long MAX_QUEUED =
            Math.max(100_000, Runtime.getRuntime().maxMemory() >> 12);

    /** A file counts at least 4 KiB in the trash, so this part of its size outlasts files with few attributes. */
    private static final int TRASH_PART = 16;

    private static final long MIN_BYTES = 1 << 20;
    private static final long MAX_BYTES = 1 << 30;
    private static final Logger LOG = LoggerFactory.getLogger(RemovalRecords.class);

    private final Manifest manifest;
    private final BooleanSupplier isEnabled;
    private final Scheduler worker;
    private final InstantSource clock;
    private final NodeLog log;

    /** Guards the next three fields. Taken before the monitor. */
    private final Lock writing;

    private final RecordFiles files;
    /** The value of {@link #start} to which the files belong. */
    private @Nullable Position storedStart;

    private volatile boolean isClosed;

    /** Completes when the node has caught up after the last gap. Null until that begins. Only {@link #poll} uses it. */
    private @Nullable Future<?> catchUp = CompletableFuture.completedFuture(null);

    // Guarded by this object.
    private final Deque<Queued> queue = new ArrayDeque<>();
    private long queuedRecords;
    /** The delays whose timers are running. */
    private final Set<Duration> dueWrites = new HashSet<>();
    /** This process records the changes after this position. Null while it records nothing. */
    private @Nullable Position start;

    private long lastChangeIndex = -1;
    private long lastMillis;
    private long lastNanos;

    private boolean isOpened;
    private long polls;
    private Poll lastPoll = new Poll(-1, 0, 0, false);
    /** The changes that this node has yet to apply were committed after this time. */
    private long currentMillis;
    /** Until this time, a change counts as committed when it is applied. */
    private long promptUntilMillis = Long.MIN_VALUE;

    /** The limits of the trash, from which those of the records follow. */
    public record Limits(Duration time, long trashBytes) {}

    /** Receives the selected removals in log order. */
    public interface Visitor {
        void accept(Removal removal, Instant at) throws IOException;
    }

    /**
     * The result of {@link #forEachAsOf}.
     *
     * @param doubt the reason why this node cannot tell the entries, which voids those that the visitor has got
     * @param hasAttributes false if release 2.0.0 has written records since that time, so that only contents are known
     */
    public record Selection(Optional<String> doubt, boolean hasAttributes) {}

    /** {@code isInformed} is false if the group may have committed much more than this node knows. */
    private record Poll(long committedIndex, long heardMillis, long atMillis, boolean isInformed) {}

    /** A change as the apply thread has passed it, so that the worker can look for the moves. */
    private record Queued(
            long index,
            long earliestMillis,
            long atMillis,
            List<FileEntry> puts,
            List<FileEntry> deletes,
            List<FileEntry> overwritten,
            List<FileEntry> relabeled) {
        int records() {
            return 1 + puts.size() + deletes.size() + overwritten.size() + relabeled.size();
        }

        AppliedChange toRecord() {
            List<FileEntry> old =
                    Stream.concat(deletes.stream(), overwritten.stream()).toList();
            Predicate<FileEntry> isMoved = MoveDetector.among(old, puts);
            List<Removal> removals = new ArrayList<>(old.size());
            for (FileEntry entry : old) {
                Cause cause = removals.size() < deletes.size() ? Cause.DELETED : Cause.REPLACED;
                removals.add(new Removal(entry, isMoved.test(entry) ? Cause.RELABELED : cause));
            }
            relabeled.forEach(entry -> removals.add(new Removal(entry, Cause.RELABELED)));
            return new AppliedChange(index, earliestMillis, atMillis, removals);
        }
    }

    private record Batch(List<Queued> changes, Position end, boolean isFull) {}

    /**
     * Reads the end of the stored records. Call {@link #subscribe} next.
     *
     * @param isTrusted returns false while the files of this node belong to another log. Must not block
     */
    public RemovalRecords(
            Manifest manifest,
            Disk disk,
            Limits limits,
            BooleanSupplier isTrusted,
            Scheduler worker,
            InstantSource clock,
            NodeLog log) {
        this.manifest = manifest;
        this.isEnabled = () -> !limits.time().isZero() && isTrusted.getAsBoolean();
        this.worker = worker;
        this.clock = clock;
        this.log = log;
        this.writing = worker.newLock();
        long maxBytes = Math.max(MIN_BYTES, Math.min(MAX_BYTES, limits.trashBytes() / TRASH_PART));
        this.files = new RecordFiles(disk, limits.time(), maxBytes);
        try {
            storedStart = files.load();
        } catch (StorageException e) {
            log.failure(LOG, "cannot read the records of removals; they begin again", e);
        }
        start = storedStart;
        lastMillis = clock.millis();
        lastNanos = worker.nanoTime();
        if (start != null) {
            currentMillis = start.currentMillis();
            lastMillis = Math.max(lastMillis, start.millis()); // reveals a step back
        }
    }

    /**
     * Call this once, before the manifest applies entries.
     *
     * @param isSnapshotOnApplyThread true if a snapshot must not wait for the records. A crash between the two then
     *     leaves a gap, which the next start notices
     * @param onUnrecorded called before a snapshot that would cover entries after {@link #close}. May throw to prevent
     *     the snapshot
     */
    public void subscribe(boolean isSnapshotOnApplyThread, Runnable onUnrecorded) {
        manifest.addListener(this);
        manifest.beforeLoads(lastEntryIndex -> skipped(manifest.appliedIndex(), lastEntryIndex));
        manifest.beforeSnapshots(() -> {
            if (isSnapshotOnApplyThread && !isClosed) {
                worker.executeSoon(() -> write(true));
            } else if (!write(true)) {
                onUnrecorded.run();
            }
        });
        skipped(-1, manifest.lastEntryIndex()); // an application may have loaded its manifest already
    }

    // Recording.

    @Override
    public void changed(Lsn at, List<FileEntry> puts, List<FileEntry> deletes) {
        changed(at, puts, deletes, List.of());
    }

    @Override
    public void changed(Lsn at, List<FileEntry> puts, List<FileEntry> deletes, List<FileEntry> overwritten) {
        boolean removes = !deletes.isEmpty() || !overwritten.isEmpty();
        record(at, removes ? puts : List.of(), deletes, overwritten, List.of());
    }

    @Override
    public void relabeled(Lsn at, List<FileEntry> before) {
        record(at, List.of(), List.of(), List.of(), before);
    }

    private synchronized void record(
            Lsn at,
            List<FileEntry> puts,
            List<FileEntry> deletes,
            List<FileEntry> overwritten,
            List<FileEntry> relabeled) {
        lastChangeIndex = at.index();
        if (start == null || at.index() <= start.index()) {
            return;
        }
        long now = now();
        if (now <= promptUntilMillis) {
            currentMillis = now;
        }
        enqueue(new Queued(at.index(), currentMillis, now, puts, deletes, overwritten, relabeled));
    }

    /** {@link #skipped} has handled the snapshot. */
    @Override
    public void replaced() {}

    /** A snapshot hides the entries after {@code appliedIndex}, of which the last one of a writer has this index. */
    private synchronized void skipped(long appliedIndex, long lastEntryIndex) {
        if (start != null && lastEntryIndex > Math.max(appliedIndex, start.index())) {
            stop();
        }
    }

    private void enqueue(Queued change) {
        if (start == null) {
            return;
        }
        queue.add(change);
        queuedRecords += change.records();
        if (queuedRecords > MAX_QUEUED) {
            stop();
        }
        boolean isUrgent = queuedRecords >= BLOCK_RECORDS || change.index == AppliedChange.CLOCK_STEP;
        writeAfter(isUrgent ? URGENT_WRITE_DELAY : WRITE_DELAY);
    }

    /** Gives up all records. */
    private synchronized void stop() {
        if (start != null) {
            start = null;
            queue.clear();
            queuedRecords = 0;
            writeAfter(URGENT_WRITE_DELAY);
        }
    }

    /** Reads the clock, and records a step. */
    private long now() {
        long millis = clock.millis();
        long nanos = worker.nanoTime();
        long elapsed = (nanos - lastNanos) / 1_000_000;
        if (millis < lastMillis || Math.abs(millis - lastMillis - elapsed) >= MIN_STEP_MILLIS) {
            // The step may have come at any time since the last reading.
            long earlier = Math.min(lastMillis, millis - elapsed);
            long later = Math.max(lastMillis + elapsed, millis);
            enqueue(new Queued(AppliedChange.CLOCK_STEP, earlier, later, List.of(), List.of(), List.of(), List.of()));
        }
        lastMillis = millis;
        lastNanos = nanos;
        return millis;
    }

    // When the node is current.

    /** Call this when the node has applied everything that was committed before its start. Never blocks. */
    public synchronized void opened() {
        isOpened = true;
        if (manifest.appliedIndex() >= lastPoll.committedIndex) {
            long now = now();
            lastPoll = new Poll(-1, now, now, true);
            caughtUpWith(lastPoll, now);
        }
    }

    /**
     * Call this once a second, on one thread at a time. Never blocks.
     *
     * <p>After a gap, the first three arguments can be outdated: a suspended leader still believes that it leads, and a
     * follower reads old heartbeats. So no poll counts until {@code barrier} has confirmed this node.
     *
     * @param committedIndex the highest commit index that this node knows
     * @param silence the time since this node has heard of a leader
     * @param hasLeader false if that time is longer than the pauses between heartbeats
     * @param barrier completes when this node has applied everything that was committed before the call. Must not block
     */
    public void poll(long committedIndex, Duration silence, boolean hasLeader, Supplier<Future<?>> barrier) {
        Future.State state = catchUp == null ? Future.State.CANCELLED : catchUp.state();
        boolean isAfterGap = notePoll(committedIndex, silence, hasLeader && state == Future.State.SUCCESS);
        if (isAfterGap || state == Future.State.CANCELLED || state == Future.State.FAILED) {
            catchUp = hasLeader && isEnabled.getAsBoolean() ? barrier.get() : null;
        }
    }

    /** Returns true if this poll follows a gap. */
    private synchronized boolean notePoll(long committedIndex, Duration silence, boolean isInformed) {
        long now = now();
        Poll previous = lastPoll;
        boolean isAfterGap = isOpened && now - previous.atMillis > MAX_POLL_GAP_MILLIS;
        lastPoll = new Poll(committedIndex, now - silence.toMillis(), now, isInformed && !isAfterGap);
        // A busy node is always a few entries behind, so it gets the time between two polls for them.
        if (isOpened
                && previous.isInformed
                && lastPoll.isInformed
                && manifest.appliedIndex() >= previous.committedIndex) {
            caughtUpWith(previous, now);
        } else {
            promptUntilMillis = Long.MIN_VALUE;
        }
        if (++polls % POLLS_PER_EXPIRY == 0 || !queue.isEmpty()) {
            writeAfter(WRITE_DELAY);
        }
        return isAfterGap;
    }

    private void caughtUpWith(Poll poll, long now) {
        currentMillis = Math.min(now, Math.max(currentMillis, poll.heardMillis));
        promptUntilMillis = poll.atMillis + MAX_LAG_MILLIS;
        UUID history = manifest.history();
        long index = Math.max(manifest.appliedIndex(), lastChangeIndex);
        boolean mayRecord = isEnabled.getAsBoolean();
        if (start != null && (!mayRecord || !start.history().equals(history) || index < start.index())) {
            stop(); // the Raft directory was lost or restored
        }
        if (start == null && mayRecord && history != null) {
            start = new Position(history, index, currentMillis, now);
            writeAfter(URGENT_WRITE_DELAY);
        }
    }

    // Writing.

    private void writeAfter(Duration delay) {
        if (dueWrites.add(delay)) {
            worker.executeAfter(delay, () -> {
                synchronized (this) {
                    dueWrites.remove(delay);
                }
                write(false);
            });
        }
    }

    /** Returns false if this object is closed, and the manifest has applied entries of writers since. */
    private boolean write(boolean isDurable) {
        writing.lock();
        try {
            if (!isClosed) {
                writeQueue(isDurable);
                return true;
            }
            Position end = files.end();
            return end == null || manifest.lastEntryIndex() <= end.index();
        } finally {
            writing.unlock();
        }
    }

    /**
     * After a failure, the changes stay queued, and the next poll tries again.
     *
     * @param isDurable also writes the present position, and fsyncs
     */
    private void writeQueue(boolean isDurable) {
        try {
            Position series = beginWrite();
            if (!Objects.equals(series, storedStart)) {
                storedStart = null;
                files.reset(series);
                storedStart = series;
            }
            for (Batch batch = peek(isDurable); batch != null; batch = batch.isFull ? peek(isDurable) : null) {
                files.append(batch.changes.stream().map(Queued::toRecord).toList(), batch.end);
                dequeue(batch);
                files.expire(clock.millis());
            }
            files.expire(clock.millis());
            if (isDurable) {
                files.sync();
            }
        } catch (StorageException e) {
            log.failure(LOG, "cannot write the records of removals; will retry", e);
            if (e.kind() == StorageException.Kind.CHANGED) {
                stop();
            }
        }
    }

    private synchronized @Nullable Position beginWrite() {
        if (!isEnabled.getAsBoolean()) {
            stop();
        }
        return start;
    }

    /** Returns the next block, or null if none is due. A block has whole log entries, because a replay skips those. */
    private synchronized @Nullable Batch peek(boolean isDurable) {
        long now = now();
        long applied = manifest.appliedIndex();
        Position end = files.end();
        if (start == null || end == null || !start.equals(storedStart) || (queue.isEmpty() && !isDurable)) {
            return null;
        }
        if (applied > end.index() && !end.history().equals(manifest.history())) {
            stop();
            return null;
        }
        List<Queued> changes = new ArrayList<>();
        long records = 0;
        long index = end.index();
        long millis = end.millis();
        for (Queued next : queue) {
            boolean isApplying = next.index > applied;
            if (isApplying || (next.index > index && records >= BLOCK_RECORDS)) {
                if (isApplying) {
                    writeAfter(WRITE_DELAY);
                }
                index = Math.max(index, Math.min(applied, next.index - 1));
                return new Batch(changes, new Position(end.history(), index, next.earliestMillis, millis), !isApplying);
            }
            changes.add(next);
            records += next.records();
            index = Math.max(index, next.index);
            millis = next.atMillis;
        }
        long current = isDurable && now <= promptUntilMillis ? now : currentMillis;
        return new Batch(changes, new Position(end.history(), Math.max(index, applied), current, now), false);
    }

    private synchronized void dequeue(Batch batch) {
        if (Objects.equals(start, storedStart)) {
            batch.changes.forEach(written -> queuedRecords -= queue.remove().records());
        }
    }

    /** Makes the records durable. Idempotent. */
    @Override
    public void close() {
        writing.lock();
        try {
            if (!isClosed) {
                writeQueue(true);
            }
            isClosed = true;
            stop();
        } finally {
            writing.unlock();
        }
    }

    // Reading.

    /** Passes on all recorded removals. */
    public void forEach(Visitor visitor) throws StorageException, IOException {
        long _ = read(_ -> {}, change -> {
            for (Removal removal : change.removals()) {
                visitor.accept(removal, Instant.ofEpochMilli(change.atMillis()));
            }
        });
    }

    /**
     * Passes on the removals of the contents that were registered just before {@code time}. The first removal of a path
     * has its entry of that time, and the others differ only in their attributes and creation times.
     *
     * @param until a time with which the caller compares the removals, so that it must not be in doubt either
     */
    public Selection forEachAsOf(Instant time, @Nullable Instant until, Visitor visitor)
            throws StorageException, IOException {
        AsOf selection = new AsOf(time, until, visitor);
        long withoutAttributesMillis = read(selection::begin, selection::accept);
        return new Selection(selection.doubt(), time.toEpochMilli() > withoutAttributesMillis);
    }

    /**
     * Calls neither argument if there are no records. Writes nothing, so it also works on a full disk.
     *
     * @return the last time of the records that lack attributes
     */
    private long read(Consumer<Position> beginning, RecordFiles.Visitor visitor) throws StorageException, IOException {
        long withoutAttributesMillis = Long.MIN_VALUE;
        Position series;
        List<Queued> queued;
        RecordFiles.Reading stored;
        try {
            writing.lock();
            try {
                synchronized (this) {
                    var _ = now(); // queues a step
                    series = isEnabled.getAsBoolean() ? start : null;
                    queued = List.copyOf(queue);
                }
                if (series == null) {
                    return withoutAttributesMillis;
                }
                stored = series.equals(storedStart) ? files.read() : null;
            } finally {
                writing.unlock();
            }
            try (stored) {
                beginning.accept(stored == null ? series : stored.start());
                if (stored != null) {
                    withoutAttributesMillis = stored.forEach(visitor);
                }
            }
        } catch (StorageException e) {
            if (e.kind() != StorageException.Kind.INTERRUPTED) {
                stop(); // or the damage would fail every restore
            }
            throw e;
        }
        for (Queued change : queued) {
            visitor.accept(change.toRecord());
        }
        return withoutAttributesMillis;
    }
}
