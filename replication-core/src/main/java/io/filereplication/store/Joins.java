package io.filereplication.store;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.ManifestView;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.Disk;
import io.filereplication.disk.Names;
import io.filereplication.disk.SpaceReservations;
import io.filereplication.disk.SpaceReservations.Reservation;
import io.filereplication.disk.Writeback;
import io.filereplication.store.Recipe.Part;
import io.filereplication.time.Scheduler;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.Lock;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The {@link Join}s of a store. Hidden files with the names 00001, 00002 and so on in one directory are meant to be
 * concatenated, so this class joins them while they arrive. Such an early join is a <em>hint</em>.
 *
 * <pre>
 *   00001 and 00002 are registered --> hint --> taken by a put or a pull whose list begins with the hint's parts
 *                                       |
 *                                       +-----> discarded: a part is replaced or damaged, space is short, idle, closed
 * </pre>
 *
 * <p><b>A hint contains only parts that were checked while they were appended</b>, because any member can become the
 * origin of the file, and only the origin's check keeps a damaged part out of it. Nothing else relies on a hint:
 * without one, {@link #begin} returns an empty join.
 *
 * <p>Thread-safe. The monitor guards the hints and is never held across I/O, because the apply thread takes it. The
 * lock of a hint is held while a part is appended, and is taken before the monitor.
 */
final class Joins {
    /** Further uploads are joined when they are complete. Each hint has a file descriptor. */
    static final int MAX_HINTS = 32;

    static final Duration IDLE_TIMEOUT = Duration.ofMinutes(5);
    /**
     * The idle timeout after the parts were deleted. The upload was then aborted, or completed by a quorum without this
     * node, whose pull is about to take the hint.
     */
    static final Duration ORPHAN_TIMEOUT = Duration.ofSeconds(30);

    static final Duration CHECK_INTERVAL = Duration.ofSeconds(5);

    private static final long NEVER = Long.MAX_VALUE;
    private static final Pattern PART = Pattern.compile(".*/[0-9]{5}", Pattern.DOTALL);
    private static final Logger LOG = LoggerFactory.getLogger(Joins.class);

    private final Disk disk;
    private final Journal journal;
    private final PartialNames partials;
    private final SpaceReservations reservations;
    private final Writeback writeback;
    private final ManifestView manifest;
    private final Scheduler scheduler;
    /** All joins that have not ended, each with the name of the entry for which a pull writes it, or else with "". */
    private final Map<Join, String> open = new ConcurrentHashMap<>();

    /** Oldest first. A discarded hint stays here until its file is deleted. */
    private final List<Hint> hints = new ArrayList<>();

    private int workers;
    private Scheduler.@Nullable Cancellable nextCheck;
    private boolean isClosed;

    private final class Hint {
        final String directory;
        final Join join = newJoin();
        final Lock lock = scheduler.newLock();
        /** The parts that were registered, from the first one to the first gap. They may not be here yet. */
        final List<FileEntry> parts = new ArrayList<>();

        long sizeBytes;
        long activeNanos = scheduler.nanoTime();
        /** True if the next part may have become available since a worker last looked for it. */
        boolean isDue;

        boolean hasWorker;
        /** The log index of the entry that has deleted the first of the parts, or {@link #NEVER}. */
        long deletedIndex = NEVER;

        volatile boolean isDiscarded;

        Hint(String directory) {
            this.directory = directory;
        }

        boolean isOrphan() {
            return deletedIndex != NEVER;
        }

        boolean isBeginningOf(List<Part> list) {
            return parts.size() <= list.size()
                    && IntStream.range(0, parts.size())
                            .allMatch(i -> list.get(i).matches(parts.get(i)));
        }

        boolean isIdle() {
            Duration timeout = isOrphan() ? ORPHAN_TIMEOUT : IDLE_TIMEOUT;
            return !isDue && !hasWorker && scheduler.nanoTime() - activeNanos >= timeout.toNanos();
        }
    }

    Joins(
            Disk disk,
            Journal journal,
            PartialNames partials,
            SpaceReservations reservations,
            Writeback writeback,
            StoreHost host) {
        this.disk = disk;
        this.journal = journal;
        this.partials = partials;
        this.reservations = reservations;
        this.writeback = writeback;
        this.manifest = host.manifest();
        this.scheduler = host.scheduler();
    }

    private Join newJoin() {
        Join join = new Join(disk, writeback, partials, open::remove);
        open.put(join, "");
        return join;
    }

    // Joins that a put or a pull writes.

    /**
     * Returns a join that has the first parts of {@code list}, or none of them. The caller appends the others, and
     * closes it. Waits for the part that is being appended.
     *
     * @param pulled the entry that a pull builds, or null for a put
     */
    Join begin(List<Part> list, @Nullable FileEntry pulled) {
        Hint hint = take(list);
        Join join = hint == null ? newJoin() : hint.join;
        open.replace(join, pulled == null ? "" : Names.of(pulled));
        for (int i = 0; i < list.size(); i++) {
            join.expect(i, list.get(i).sha256());
        }
        return hint == null || awaitWorker(hint) ? join : begin(list, pulled);
    }

    /** Returns false if the last append has failed. A worker that gets the lock later finds that the hint was taken. */
    private static boolean awaitWorker(Hint hint) {
        hint.lock.lock();
        try {
            return !hint.join.isEnded();
        } finally {
            hint.lock.unlock();
        }
    }

    private synchronized @Nullable Hint take(List<Part> list) {
        Hint longest = hints.stream()
                .filter(hint -> !hint.isDiscarded && hint.isBeginningOf(list))
                .max(Comparator.comparingLong(hint -> hint.join.sizeBytes()))
                .orElse(null);
        hints.remove(longest);
        return longest;
    }

    /**
     * Finds the parts of an entry by its size, because a commit can overtake the {@link Recipe}. An unfinished hint may
     * belong to another upload, so it is chosen only if its parts were the first to be deleted after that commit.
     *
     * @return an empty list if no hint fits, or null if it is too early to tell
     */
    synchronized @Nullable List<Part> guessParts(FileEntry entry) {
        FileEntry registered = manifest.get(entry.path());
        long commitIndex = registered != null && registered.hasContentOf(entry)
                ? registered.contentLsn().index()
                : NEVER;
        List<Hint> candidates = hints.stream()
                .filter(hint -> !hint.isDiscarded && hint.sizeBytes == entry.sizeBytes())
                .filter(hint -> (hint.join.count() < hint.parts.size() && hint.deletedIndex >= commitIndex)
                        || hint.join.digest().equals(entry.sha256()))
                .toList();
        return candidates.stream()
                .filter(hint -> hint.join.digest().equals(entry.sha256()))
                .findFirst()
                .or(() -> candidates.stream()
                        .filter(Hint::isOrphan)
                        .min(Comparator.comparingLong(hint -> hint.deletedIndex)))
                .map(hint -> hint.parts.stream().map(Part::of).toList())
                .orElse(candidates.isEmpty() ? List.of() : null);
    }

    /** Returns the number of bytes that a running pull has joined for {@code entry}. */
    long joinedBytes(FileEntry entry) {
        return open.entrySet().stream()
                .filter(join -> join.getValue().equals(Names.of(entry)))
                .mapToLong(join -> join.getKey().sizeBytes())
                .sum();
    }

    /** Returns true if a join has yet to append a part with this content. */
    boolean needs(Sha256 content) {
        return open.keySet().stream().anyMatch(join -> join.needs(content));
    }

    // Events. They do no I/O.

    /** The log has deleted or replaced {@code gone}, and has registered {@code puts}. On the apply thread. */
    void changed(List<FileEntry> gone, List<FileEntry> puts) {
        gone.stream().filter(Joins::isPart).forEach(this::partGone);
        puts.stream().filter(Joins::isPart).forEach(this::partRegistered);
        published(puts); // this node may have kept them for the write quorum
    }

    void published(List<FileEntry> files) {
        for (FileEntry file : files) {
            if (isPart(file) && markDue(file)) {
                startWorkers();
            }
        }
    }

    private static boolean isPart(FileEntry file) {
        return file.path().isHidden() && PART.matcher(file.path().value()).matches();
    }

    private static String directoryOf(FileEntry part) {
        return Names.directoryOf(part.path().value());
    }

    private static int numberOf(FileEntry part) {
        return Integer.parseInt(part.path().value().substring(directoryOf(part).length() + 1));
    }

    private @Nullable Hint hintOf(FileEntry part) {
        String directory = directoryOf(part);
        return hints.stream()
                .filter(hint -> !hint.isDiscarded && !hint.isOrphan() && hint.directory.equals(directory))
                .findFirst()
                .orElse(null);
    }

    private synchronized void partGone(FileEntry part) {
        Hint hint = hintOf(part);
        if (hint != null && numberOf(part) <= hint.parts.size()) {
            FileEntry present = manifest.get(part.path());
            hint.activeNanos = scheduler.nanoTime();
            hint.deletedIndex = present == null ? manifest.appliedIndex() + 1 : NEVER;
            if (present != null && !present.hasContentOf(part)) {
                hint.isDiscarded = true;
            }
        }
    }

    private synchronized void partRegistered(FileEntry part) {
        Hint hint = hintOf(part);
        if (hint == null && beginsHint(part) && hints.size() < MAX_HINTS && manifest.isSettled() && !isClosed) {
            hint = new Hint(directoryOf(part));
            hints.add(hint);
            scheduleCheck();
        }
        while (hint != null) {
            FileEntry next = registered(hint.directory, hint.parts.size() + 1);
            hint.activeNanos = scheduler.nanoTime();
            if (next == null) {
                return;
            }
            hint.join.expect(hint.parts.size(), next.sha256());
            hint.parts.add(next);
            hint.sizeBytes += next.sizeBytes();
        }
    }

    /**
     * A single part needs no join, because the members have its content already. Later parts begin no hint, so a
     * discarded one is not joined again for each of them.
     */
    private boolean beginsHint(FileEntry part) {
        String directory = directoryOf(part);
        return numberOf(part) <= 2 && registered(directory, 1) != null && registered(directory, 2) != null;
    }

    private @Nullable FileEntry registered(String directory, int number) {
        return manifest.get(FilePath.of(String.format(Locale.ROOT, "%s/%05d", directory, number)));
    }

    private synchronized boolean markDue(FileEntry part) {
        String directory = directoryOf(part);
        hints.forEach(hint -> hint.isDue |= hint.directory.equals(directory));
        return !hints.isEmpty();
    }

    // The workers of the hints.

    private void startWorkers() {
        for (Hint next = assignWorker(); next != null; next = assignWorker()) {
            Hint hint = next;
            scheduler.executeSoon(() -> work(hint));
        }
    }

    private synchronized @Nullable Hint assignWorker() {
        for (Hint hint : hints) {
            if (workers < Store.JOIN_THREADS && hint.isDue && !hint.hasWorker) {
                workers++;
                hint.hasWorker = true;
                return hint;
            }
        }
        return null;
    }

    private void work(Hint hint) {
        try {
            while (appendNext(hint)) {
                synchronized (this) {
                    hint.activeNanos = scheduler.nanoTime();
                }
            }
        } finally {
            synchronized (this) {
                workers--;
                hint.hasWorker = false;
            }
        }
        startWorkers();
    }

    private synchronized @Nullable FileEntry nextPart(Hint hint) {
        hint.isDue = false;
        int index = hint.join.count();
        return !hint.isDiscarded && hints.contains(hint) && index < hint.parts.size() ? hint.parts.get(index) : null;
    }

    /** Returns false if the next part is not here, or if the hint has ended. */
    private boolean appendNext(Hint hint) {
        boolean isIntact = false;
        hint.lock.lock();
        try {
            FileEntry part = nextPart(hint);
            try (Disk.Reader in = part == null ? null : read(part)) {
                isIntact = part == null || in == null || append(hint, part, in);
                return in != null && isIntact;
            }
        } catch (StorageException e) {
            LOG.debug("The parts in {} are joined later", hint.directory, e);
            return false;
        } finally {
            try {
                if (!isIntact) {
                    hint.isDiscarded = true;
                    hint.join.close();
                }
            } finally {
                hint.lock.unlock();
            }
        }
    }

    /** Follows the way of a part: kept, published, and kept again after its deletion. The append checks the bytes. */
    private Disk.@Nullable Reader read(FileEntry part) throws StorageException {
        String kept = Names.inKept(Names.of(part));
        Disk.Reader in = disk.read(kept);
        in = in == null && journal.lists(part) ? disk.read(part.path().value()) : in;
        return in == null ? disk.read(kept) : in;
    }

    /** A hint leaves as much space free as it uses, because other groups and programs cannot make it give way. */
    private boolean append(Hint hint, FileEntry part, Disk.Reader in) throws StorageException {
        try (Reservation space = reservations.reserve(part.sizeBytes())) {
            return reservations.missing(hint.join.sizeBytes() + part.sizeBytes()) <= 0
                    && hint.join.appendChecked(
                            part, (target, at) -> hint.isDiscarded ? -1 : in.read(target, at), space);
        }
    }

    // The end of the hints that nobody takes.

    /** Deletes all hints to free their space and their parts. Returns false if there was none. */
    boolean discardHints() {
        return discard(hint -> true);
    }

    private boolean discard(Predicate<Hint> isSelected) {
        List<Hint> discarded;
        synchronized (this) {
            discarded = hints.stream().filter(isSelected).toList();
            discarded.forEach(hint -> hint.isDiscarded = true);
        }
        for (Hint hint : discarded) {
            hint.lock.lock(); // the worker stops within one chunk
            try {
                hint.join.close();
            } finally {
                hint.lock.unlock();
            }
        }
        synchronized (this) {
            hints.removeAll(discarded);
        }
        return !discarded.isEmpty();
    }

    private synchronized void scheduleCheck() {
        if (nextCheck == null && !hints.isEmpty() && !isClosed) {
            nextCheck = scheduler.executeAfter(CHECK_INTERVAL, this::check);
        }
    }

    private void check() {
        synchronized (this) {
            nextCheck = null;
        }
        discard(hint -> hint.isDiscarded || hint.isIdle());
        scheduleCheck();
    }

    void close() {
        synchronized (this) {
            isClosed = true;
            if (nextCheck != null) {
                nextCheck.cancel();
            }
        }
        discardHints();
    }
}
