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
 * The {@link Concatenation}s of a store. The parts of an S3 upload have the names 00001, 00002 and so on, in one
 * directory below {@link Names#S3_PARTS}. This class concatenates them <em>early</em>, while they arrive.
 *
 * <pre>
 *   00001 and 00002 are registered --> early --> taken by a put or a pull whose list begins with its parts
 *                                       |
 *                                       +------> discarded: a part is replaced or damaged, space is short, idle, closed
 * </pre>
 *
 * <p><b>An early concatenation contains only parts that were checked while they were appended</b>, because any member
 * can become the origin of the file, and only the origin's check keeps a damaged part out of it. Nothing else relies on
 * it: without one, {@link #begin} returns an empty concatenation.
 *
 * <p>Thread-safe. The monitor guards the early concatenations and is never held across I/O, because the apply thread
 * takes it. The lock of each one is held while a part is appended, and is taken before the monitor.
 */
final class Concatenations {
    /** Further uploads are concatenated when they are complete. Each early concatenation has a file descriptor. */
    static final int MAX_EARLY = 32;

    static final Duration IDLE_TIMEOUT = Duration.ofMinutes(5);
    /**
     * The idle timeout after the parts were deleted. The upload was then aborted, or completed by a quorum without this
     * node, whose pull is about to take the concatenation.
     */
    static final Duration ORPHAN_TIMEOUT = Duration.ofSeconds(30);

    static final Duration CHECK_INTERVAL = Duration.ofSeconds(5);

    private static final long NEVER = Long.MAX_VALUE;
    private static final Pattern PART = Pattern.compile(".*/[0-9]{5}", Pattern.DOTALL);
    private static final Logger LOG = LoggerFactory.getLogger(Concatenations.class);

    private final Disk disk;
    private final Journal journal;
    private final PartialNames partials;
    private final SpaceReservations reservations;
    private final Writeback writeback;
    private final ManifestView manifest;
    private final Scheduler scheduler;
    /** All that have not ended, each with the name of the entry for which a pull writes it, or else with "". */
    private final Map<Concatenation, String> open = new ConcurrentHashMap<>();

    /** The early ones that nobody has taken yet, oldest first. A discarded one stays here until its file is deleted. */
    private final List<Early> waiting = new ArrayList<>();

    private int workers;
    private Scheduler.@Nullable Cancellable nextCheck;
    private boolean isClosed;

    private final class Early {
        final String directory;
        final Concatenation file = newConcatenation();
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

        Early(String directory) {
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

    Concatenations(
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

    private Concatenation newConcatenation() {
        Concatenation concatenation = new Concatenation(disk, writeback, partials, open::remove);
        open.put(concatenation, "");
        return concatenation;
    }

    // Concatenations that a put or a pull writes.

    /**
     * Returns a concatenation that has the first parts of {@code list}, or none of them. The caller appends the others,
     * and closes it. Waits for the part that is being appended.
     *
     * @param pulled the entry that a pull builds, or null for a put
     */
    Concatenation begin(List<Part> list, @Nullable FileEntry pulled) {
        Early early = take(list);
        Concatenation concatenation = early == null ? newConcatenation() : early.file;
        open.replace(concatenation, pulled == null ? "" : Names.of(pulled));
        for (int i = 0; i < list.size(); i++) {
            concatenation.expect(i, list.get(i).sha256());
        }
        return early == null || awaitWorker(early) ? concatenation : begin(list, pulled);
    }

    /** Returns false if the last append has failed. A worker that gets the lock later finds that it was taken. */
    private static boolean awaitWorker(Early early) {
        early.lock.lock();
        try {
            return !early.file.isEnded();
        } finally {
            early.lock.unlock();
        }
    }

    private synchronized @Nullable Early take(List<Part> list) {
        Early longest = waiting.stream()
                .filter(early -> !early.isDiscarded && early.isBeginningOf(list))
                .max(Comparator.comparingLong(early -> early.file.sizeBytes()))
                .orElse(null);
        waiting.remove(longest);
        return longest;
    }

    /**
     * Finds the parts of an entry by its size, because a commit can overtake the {@link Recipe}. An unfinished
     * concatenation may belong to another upload, so it is chosen only if its parts were the first to be deleted after
     * that commit.
     *
     * @return an empty list if none fits, or null if it is too early to tell
     */
    synchronized @Nullable List<Part> guessParts(FileEntry entry) {
        long commitIndex = commitIndex(entry);
        List<Early> candidates = waiting.stream()
                .filter(early -> !early.isDiscarded && early.sizeBytes == entry.sizeBytes())
                .filter(early -> (early.file.count() < early.parts.size() && early.deletedIndex >= commitIndex)
                        || early.file.digest().equals(entry.sha256()))
                .toList();
        return candidates.stream()
                .filter(early -> early.file.digest().equals(entry.sha256()))
                .findFirst()
                .or(() -> candidates.stream()
                        .filter(Early::isOrphan)
                        .min(Comparator.comparingLong(early -> early.deletedIndex)))
                .map(early -> early.parts.stream().map(Part::of).toList())
                .orElse(candidates.isEmpty() ? List.of() : null);
    }

    /** Returns the log index that has registered this content at its path, or the largest long if none has. */
    long commitIndex(FileEntry entry) {
        FileEntry registered = manifest.get(entry.path());
        return registered != null && registered.hasContentOf(entry)
                ? registered.contentLsn().index()
                : NEVER;
    }

    /** Returns the number of bytes that a running pull has concatenated for {@code entry}. */
    long concatenatedBytes(FileEntry entry) {
        return open.entrySet().stream()
                .filter(concatenation -> concatenation.getValue().equals(Names.of(entry)))
                .mapToLong(concatenation -> concatenation.getKey().sizeBytes())
                .sum();
    }

    /** Returns true if a concatenation has yet to append a part with this content. */
    boolean needs(Sha256 content) {
        return open.keySet().stream().anyMatch(concatenation -> concatenation.needs(content));
    }

    // Events. They do no I/O.

    /** The log has deleted or replaced {@code gone}, and has registered {@code puts}. On the apply thread. */
    void changed(List<FileEntry> gone, List<FileEntry> puts) {
        gone.stream().filter(Concatenations::isPart).forEach(this::partGone);
        puts.stream().filter(Concatenations::isPart).forEach(this::partRegistered);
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
        return file.path().startsWith(Names.S3_PARTS)
                && PART.matcher(file.path().value()).matches();
    }

    private static String directoryOf(FileEntry part) {
        return Names.directoryOf(part.path().value());
    }

    private static int numberOf(FileEntry part) {
        return Integer.parseInt(part.path().value().substring(directoryOf(part).length() + 1));
    }

    private @Nullable Early earlyOf(FileEntry part) {
        String directory = directoryOf(part);
        return waiting.stream()
                .filter(early -> !early.isDiscarded && !early.isOrphan() && early.directory.equals(directory))
                .findFirst()
                .orElse(null);
    }

    private synchronized void partGone(FileEntry part) {
        Early early = earlyOf(part);
        if (early != null && numberOf(part) <= early.parts.size()) {
            FileEntry present = manifest.get(part.path());
            early.activeNanos = scheduler.nanoTime();
            early.deletedIndex = present == null ? manifest.appliedIndex() + 1 : NEVER;
            if (present != null && !present.hasContentOf(part)) {
                early.isDiscarded = true;
            }
        }
    }

    private synchronized void partRegistered(FileEntry part) {
        Early early = earlyOf(part);
        if (early == null && beginsEarly(part) && waiting.size() < MAX_EARLY && manifest.isSettled() && !isClosed) {
            early = new Early(directoryOf(part));
            waiting.add(early);
            scheduleCheck();
        }
        if (early == null) {
            return;
        }
        while (true) {
            FileEntry next = registered(early.directory, early.parts.size() + 1);
            early.activeNanos = scheduler.nanoTime();
            if (next == null) {
                return;
            }
            early.file.expect(early.parts.size(), next.sha256());
            early.parts.add(next);
            early.sizeBytes += next.sizeBytes();
        }
    }

    /**
     * A single part needs no concatenation, because the members have its content already. Later parts begin none, so a
     * discarded one is not written again for each of them.
     */
    private boolean beginsEarly(FileEntry part) {
        String directory = directoryOf(part);
        return numberOf(part) <= 2 && registered(directory, 1) != null && registered(directory, 2) != null;
    }

    private @Nullable FileEntry registered(String directory, int number) {
        return manifest.get(FilePath.of(String.format(Locale.ROOT, "%s/%05d", directory, number)));
    }

    private synchronized boolean markDue(FileEntry part) {
        String directory = directoryOf(part);
        waiting.forEach(early -> early.isDue |= early.directory.equals(directory));
        return !waiting.isEmpty();
    }

    // The workers of the early concatenations.

    private void startWorkers() {
        for (Early next = assignWorker(); next != null; next = assignWorker()) {
            Early early = next;
            scheduler.executeSoon(() -> work(early));
        }
    }

    private synchronized @Nullable Early assignWorker() {
        for (Early early : waiting) {
            if (workers < Store.CONCATENATION_THREADS && early.isDue && !early.hasWorker) {
                workers++;
                early.hasWorker = true;
                return early;
            }
        }
        return null;
    }

    private void work(Early early) {
        try {
            while (appendNext(early)) {
                synchronized (this) {
                    early.activeNanos = scheduler.nanoTime();
                }
            }
        } finally {
            synchronized (this) {
                workers--;
                early.hasWorker = false;
            }
        }
        startWorkers();
    }

    private synchronized @Nullable FileEntry nextPart(Early early) {
        early.isDue = false;
        int index = early.file.count();
        return !early.isDiscarded && waiting.contains(early) && index < early.parts.size()
                ? early.parts.get(index)
                : null;
    }

    /** Returns false if the next part is not here, or if the concatenation has ended. */
    private boolean appendNext(Early early) {
        boolean isIntact = false;
        early.lock.lock();
        try {
            FileEntry part = nextPart(early);
            try (Disk.Reader in = part == null ? null : read(part)) {
                isIntact = part == null || in == null || append(early, part, in);
                return in != null && isIntact;
            }
        } catch (StorageException e) {
            LOG.debug("The parts in {} are concatenated later", early.directory, e);
            return false;
        } finally {
            try {
                if (!isIntact) {
                    early.isDiscarded = true;
                    early.file.close();
                }
            } finally {
                early.lock.unlock();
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

    /**
     * The early concatenations together leave as much space free as they use, because other groups and programs cannot
     * make them give way.
     */
    private boolean append(Early early, FileEntry part, Disk.Reader in) throws StorageException {
        try (Reservation space = reservations.reserve(part.sizeBytes())) {
            return reservations.missing(earlyBytes() + part.sizeBytes()) <= 0
                    && early.file.appendChecked(
                            part, (target, at) -> early.isDiscarded ? -1 : in.read(target, at), space);
        }
    }

    private synchronized long earlyBytes() {
        return waiting.stream()
                .filter(early -> !early.isDiscarded)
                .mapToLong(early -> early.file.sizeBytes())
                .sum();
    }

    // The end of the early concatenations that nobody takes.

    /** Deletes all early concatenations to free their space and their parts. Returns false if there was none. */
    boolean discardEarly() {
        return discard(early -> true);
    }

    private boolean discard(Predicate<Early> isSelected) {
        List<Early> discarded;
        synchronized (this) {
            discarded = waiting.stream().filter(isSelected).toList();
            discarded.forEach(early -> early.isDiscarded = true);
        }
        for (Early early : discarded) {
            early.lock.lock(); // the worker stops within one chunk
            try {
                early.file.close();
            } finally {
                early.lock.unlock();
            }
        }
        synchronized (this) {
            waiting.removeAll(discarded);
        }
        return !discarded.isEmpty();
    }

    private synchronized void scheduleCheck() {
        if (nextCheck == null && !waiting.isEmpty() && !isClosed) {
            nextCheck = scheduler.executeAfter(CHECK_INTERVAL, this::check);
        }
    }

    private void check() {
        synchronized (this) {
            nextCheck = null;
        }
        discard(early -> early.isDiscarded || early.isIdle());
        scheduleCheck();
    }

    void close() {
        synchronized (this) {
            isClosed = true;
            if (nextCheck != null) {
                nextCheck.cancel();
            }
        }
        discardEarly();
    }
}
