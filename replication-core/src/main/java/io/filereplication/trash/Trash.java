package io.filereplication.trash;

import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.Disk;
import io.filereplication.disk.FileStamp;
import io.filereplication.disk.Names;
import io.filereplication.log.NodeLog;
import io.filereplication.time.Scheduler;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashSet;
import java.util.Iterator;
import java.util.List;
import java.util.LongSummaryStatistics;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.Queue;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.Lock;
import java.util.function.BiPredicate;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import java.util.stream.StreamSupport;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The deleted and replaced files that no log entry needs any more, and that a user can still restore.
 *
 * <pre>
 *   trash/17/list    the entries of up to 10,000 files that arrived together ({@link TrashList})
 *   trash/17/NAME    one of these files, with the name that it had in kept/
 * </pre>
 *
 * <p>A file is in the trash if its directory has both its entry and its bytes. The list is durable before the first
 * file arrives, and a file leaves by being deleted, so no crash needs a repair. The heap has one {@link TrashBatch} for
 * each directory. The entries stay on the disk, because a mass delete must not need more heap than the files did. The
 * price is that a start reads all lists.
 *
 * <p>A deleted file waits in {@code kept/} until its round is over, and the collector then brings it here. For users it
 * is in the trash from the start, so listings and sizes include the waiting files.
 *
 * <p>Files leave when their time is over, when they are published again, and on request. The oldest leave early if the
 * trash is too large or a new file needs the space.
 *
 * <p>The detour through {@code kept/} spares each switch the three fsyncs of a new directory, and keeps all promised
 * files in one place, where older builds find them too. In one flat directory, an old list could delete the file of a
 * later delete.
 *
 * <p>Thread-safe. Readers take no lock, except to retry a directory that could not be read.
 */
public final class Trash {
    public static final int BATCH_FILES = 10_000;

    /** Enough for the entry of most files in a list. */
    public static final long LIST_BYTES_PER_FILE = 1 << 10;

    /** Files stay up to this much longer than their time, so that they leave in groups. */
    private static final Duration EXPIRY_STEP = Duration.ofMinutes(1);
    /** The waiting files may exceed the limit by this part (1/10) of it. */
    private static final int EXCESS_PART = 10;

    private static final Logger LOG = LoggerFactory.getLogger(Trash.class);

    private final Disk disk;
    private final Scheduler scheduler;
    private final InstantSource clock;
    private final Consumer<FileEntry> onDeleted;
    private final NodeLog log;
    private final TrashLimits limits;
    /** Held while files come or go. */
    private final Lock changing;

    private final NavigableMap<Long, TrashBatch> batches = new ConcurrentSkipListMap<>();
    /**
     * For each directory, the sorted {@linkplain #fingerprint fingerprints} of the large files that this process knows
     * to be intact.
     */
    private final Map<Long, long[]> verified = new ConcurrentHashMap<>();
    /** Files that {@link #dropRestored} deletes. */
    private final Queue<Restored> restored = new ConcurrentLinkedQueue<>();

    /**
     * Directories that have lost a file since their last fsync and summary. After a power loss, that file could be
     * back.
     */
    private final Set<Long> outdated = ConcurrentHashMap.newKeySet();

    /** Directories whose list could not be read at the start, with the last failure. */
    private final Map<Long, StorageException> unreadable = new ConcurrentSkipListMap<>();

    private final AtomicBoolean isDropDue = new AtomicBoolean();
    private final AtomicLong earlyFiles = new AtomicLong();

    private volatile long lastNumber;
    private volatile long maxBytes;
    /** No file of the trash was created later. */
    private volatile long maxCreatedMillis = Long.MIN_VALUE;

    /** {@code onDeleted} is called after a file was deleted. */
    public Trash(
            Disk disk,
            Scheduler scheduler,
            InstantSource clock,
            NodeLog log,
            TrashLimits limits,
            Consumer<FileEntry> onDeleted) {
        this.disk = disk;
        this.scheduler = scheduler;
        this.clock = clock;
        this.onDeleted = onDeleted;
        this.log = log;
        this.limits = limits;
        this.changing = scheduler.newLock();
    }

    /**
     * A published file, which directories up to {@code lastNumber} need not keep. A later one may have it for a later
     * delete.
     */
    private record Restored(FileEntry entry, long lastNumber) {}

    /** A file of the trash. */
    public record Place(long number, String name) {
        public String onDisk() {
            return TrashBatch.place(number, name);
        }
    }

    /** Moves a file into the trash. */
    public interface Arrival {
        /** Renames the file to {@code place}. Returns false if it stays where it is. */
        boolean move(DeletedFile file, String place);
    }

    /**
     * Reads the directories of earlier processes. One that cannot be read is logged, and each collection tries again.
     */
    public void load() throws StorageException {
        maxBytes = limits.maxBytes(disk.space().totalBytes());
        for (long number : TrashBatch.numbers(disk)) {
            lastNumber = number;
            try {
                update(number, TrashBatch.read(disk, number));
            } catch (StorageException e) {
                unreadable.put(number, e);
                log.warn(
                        LOG,
                        "cannot restore the files in {}, which stay until they can be read or the whole trash is emptied. {}",
                        TrashBatch.directory(number),
                        e.getMessage());
            }
        }
    }

    private void retryUnreadable() {
        for (long number : List.copyOf(unreadable.keySet())) {
            changing.lock();
            try {
                update(number, TrashBatch.read(disk, number));
                unreadable.remove(number);
            } catch (StorageException e) {
                unreadable.put(number, e); // the start has logged it
            } finally {
                changing.unlock();
            }
        }
    }

    // Reading.

    /**
     * Returns the entries of all lists of a stopped node, also those whose files are gone. Each stream reads the disk,
     * one list at a time.
     */
    public static Supplier<Stream<DeletedFile>> readAll(Disk disk, NodeLog log) throws StorageException {
        List<Long> numbers = TrashBatch.numbers(disk);
        return () -> numbers.stream().flatMap(number -> readList(disk, log, number));
    }

    private static Stream<DeletedFile> readList(Disk disk, NodeLog log, long number) {
        try {
            return new TrashList(disk, TrashBatch.place(number, TrashBatch.LIST), 0).rest().stream();
        } catch (StorageException e) {
            log.warn(LOG, "ignores a part of the trash. {}", e.getMessage());
            return Stream.empty();
        }
    }

    /**
     * Lists the files whose paths begin with {@code prefix}, merged with those that are {@code waiting} to come here.
     * Throws {@link java.io.UncheckedIOException} as soon as the disk fails. The stream passes a damaged list, and then
     * throws that exception only if it is closed.
     */
    public Stream<DeletedFile> list(String prefix, Stream<DeletedFile> waiting) {
        List<DeletedFile> some =
                waiting.filter(file -> file.entry().path().startsWith(prefix)).toList();
        retryUnreadable();
        Map<Long, StorageException> failures = new TreeMap<>(unreadable);
        TrashListing listing = new TrashListing(disk, log, prefix, some, List.copyOf(batches.values()));
        failures.forEach(listing::failed);
        return StreamSupport.stream(listing, false).onClose(listing::requireComplete);
    }

    public boolean has(FileEntry entry) throws StorageException {
        for (Place place : allPlaces(entry)) {
            if (disk.stat(place.onDisk()) != null) {
                return true;
            }
        }
        return false;
    }

    /**
     * Returns those of the entries that are here. Another registration of the same content does not count, nor does an
     * unreadable directory.
     */
    public Set<FileEntry> arrivedAmong(Set<FileEntry> entries) {
        List<Long> numbers = entries.stream()
                .flatMap(entry -> places(entry).stream())
                .map(Place::number)
                .distinct()
                .sorted()
                .toList();
        Set<FileEntry> arrived = new HashSet<>();
        for (long number : numbers) {
            try {
                TrashBatch.read(disk, number).stream()
                        .map(DeletedFile::entry)
                        .filter(entries::contains)
                        .forEach(arrived::add);
            } catch (StorageException e) {
                log.failure(
                        LOG, "cannot read {}, so the trash may get its files twice", TrashBatch.directory(number), e);
            }
        }
        return arrived;
    }

    public long files() {
        return batches.values().stream().mapToLong(batch -> batch.files).sum();
    }

    public long bytes() {
        return batches.values().stream().mapToLong(batch -> batch.bytes).sum();
    }

    /** The times at which the oldest file of each directory lost its path. */
    public Stream<Instant> oldest() {
        return batches.values().stream().map(batch -> batch.oldest);
    }

    /** The limit of {@link #countedBytes}; 0 if the trash is off. */
    public long maxBytes() {
        return maxBytes;
    }

    /** The number of files that this process has deleted before their time. */
    public long earlyFiles() {
        return earlyFiles.get();
    }

    /** Returns true if deleting files can free this many bytes. Stats as many files as that takes. */
    public boolean canFree(long bytes) throws StorageException {
        long missing = bytes;
        for (TrashBatch batch : bytes > countedBytes() ? List.<TrashBatch>of() : batches.values()) {
            Iterator<DeletedFile> files =
                    missing > 0 ? TrashBatch.read(disk, batch.number).iterator() : Collections.emptyIterator();
            while (missing > 0 && files.hasNext()) {
                DeletedFile file = files.next();
                missing -= freesSpace(batch.number, file)
                        ? TrashLimits.countedBytes(file.entry().sizeBytes())
                        : 0;
            }
        }
        return missing <= 0;
    }

    /** Passes the name on the disk of each file to {@code visitor}. */
    public void forEachPlace(PlaceVisitor visitor) throws StorageException {
        for (TrashBatch batch : batches.values()) {
            for (DeletedFile file : TrashBatch.read(disk, batch.number)) {
                visitor.visit(TrashBatch.place(batch.number, Names.of(file.entry())));
            }
        }
    }

    /** A step of {@link #forEachPlace}. */
    @FunctionalInterface
    public interface PlaceVisitor {
        void visit(String place) throws StorageException;
    }

    /** Returns false if a view, a backup or a restore has a hard link to the file. */
    private boolean freesSpace(long number, DeletedFile file) {
        return disk.isLastName(TrashBatch.place(number, Names.of(file.entry())));
    }

    /** The size of the files that have arrived; see {@link TrashLimits#countedBytes}. */
    public long countedBytes() {
        return batches.values().stream().mapToLong(batch -> batch.countedBytes).sum();
    }

    /**
     * Returns true if the file belongs here. One that is larger than the whole trash would only push out all others.
     */
    public boolean takes(DeletedFile file) {
        return !isExpired(file.at()) && TrashLimits.countedBytes(file.entry().sizeBytes()) <= maxBytes;
    }

    private boolean isExpired(Instant removedAt) {
        return maxBytes == 0 || timeLeft(removedAt).compareTo(Duration.ZERO) <= 0;
    }

    private Duration timeLeft(Instant removedAt) {
        return limits.time().minus(Duration.between(removedAt, clock.instant()));
    }

    /** Returns true if waiting files of this size should not wait long. */
    public boolean isFarExceededBy(long waitingBytes) {
        return maxBytes > 0 && waitingBytes > maxBytes / EXCESS_PART && waitingBytes > maxBytes - countedBytes();
    }

    /** The time after which {@link #expire} should run again. Empty if the trash is empty. */
    public Optional<Duration> untilExpiry() {
        return batches.values().stream()
                .map(batch -> timeLeft(batch.oldest))
                .min(Duration::compareTo)
                .map(left -> left.compareTo(EXPIRY_STEP) < 0 ? EXPIRY_STEP : left)
                // A timer does not follow a clock that is set.
                .map(left -> left.toHours() > 0 ? Duration.ofHours(1) : left);
    }

    /** Returns false if {@link #places} has no result for the entry. Takes constant time. */
    private boolean mayHave(FileEntry entry) {
        return !batches.isEmpty()
                && (TrashBatch.isLarge(entry.sizeBytes()) || entry.createdAt().toEpochMilli() <= maxCreatedMillis);
    }

    /** Like {@link #places}, but also finds a file that has another creation time, because it was renewed. */
    public List<Place> allPlaces(FileEntry entry) {
        return places(entry.path(), entry.sha256(), entry.sizeBytes(), null);
    }

    /** The places at which the entry's file may be, the newest first. From memory. */
    public List<Place> places(FileEntry entry) {
        return mayHave(entry) ? places(entry.path(), entry.sha256(), entry.sizeBytes(), entry.createdAt()) : List.of();
    }

    private List<Place> places(FilePath path, Sha256 sha256, long sizeBytes, @Nullable Instant createdAt) {
        String name = Names.of(path, sha256);
        return batches.descendingMap().values().stream()
                .filter(batch -> batch.mayHave(path, name, sizeBytes, createdAt))
                .map(batch -> new Place(batch.number, name))
                .toList();
    }

    /**
     * Opens this content of the path, or returns null. A large file must be known to be intact; the caller hashes a
     * small one.
     */
    public Disk.@Nullable Reader open(FilePath path, Sha256 sha256, long sizeBytes) throws StorageException {
        for (Place place : places(path, sha256, sizeBytes, null)) {
            Disk.Reader in = disk.read(place.onDisk());
            if (in == null) {
                continue;
            }
            long[] intact = verified.getOrDefault(place.number(), new long[0]);
            if (in.stamp().sizeBytes() == sizeBytes
                    && (!TrashBatch.isLarge(sizeBytes)
                            || Arrays.binarySearch(intact, fingerprint(place.name(), in.stamp())) >= 0)) {
                return in;
            }
            in.close();
        }
        return null;
    }

    /** Identifies a file together with its stamp, in less heap than both need. */
    public static long fingerprint(String name, FileStamp stamp) {
        return ((long) name.hashCode() << Integer.SIZE) ^ (31 * stamp.modifiedNanos() + stamp.inode());
    }

    // Changes.

    /**
     * Creates a directory for up to {@link #BATCH_FILES} files, and lets {@code arrival} move them there.
     *
     * @param intact the fingerprints of the large files among them that are verified
     */
    public void add(Collection<DeletedFile> files, LongStream intact, Arrival arrival) throws StorageException {
        Comparator<DeletedFile> order = TrashListing.BY_PATH.thenComparing(file -> Names.of(file.entry()));
        changing.lock();
        try {
            addSorted(files.stream().sorted(order).toList(), intact, arrival);
        } finally {
            changing.unlock();
        }
    }

    private void addSorted(List<DeletedFile> sorted, LongStream intact, Arrival arrival) throws StorageException {
        long number = lastNumber + 1;
        lastNumber = number;
        create(number, sorted);
        // Readers look into kept/ first, so they miss no file that is on its way.
        verified.put(number, intact.sorted().toArray());
        update(number, sorted);
        boolean areAllHere = true;
        for (DeletedFile file : sorted) {
            areAllHere &= arrival.move(file, TrashBatch.place(number, Names.of(file.entry())));
        }
        if (!areAllHere) {
            sweep(number, file -> false, file -> {});
        }
        if (batches.containsKey(number)) {
            disk.sync(TrashBatch.directory(number));
        }
    }

    private void create(long number, List<DeletedFile> files) throws StorageException {
        String directory = TrashBatch.directory(number);
        String list = TrashBatch.place(number, TrashBatch.LIST);
        try {
            disk.makeDirectory(Names.TRASH);
            disk.makeDirectory(directory);
            TrashList.write(disk, list, files);
            for (String changed : List.of(directory, Names.TRASH, Names.OWN)) {
                disk.sync(changed);
            }
        } catch (StorageException e) {
            disk.deleteAfter(e, list);
            disk.deleteAfter(e, directory);
            throw e;
        }
    }

    /**
     * Deletes the files whose time is over. Also notices a larger disk, and directories that an operator has deleted.
     */
    public void expire() throws StorageException {
        maxBytes = limits.maxBytes(disk.space().totalBytes());
        retryUnreadable();
        changing.lock();
        try {
            if (!batches.isEmpty()) {
                batches.keySet().retainAll(Set.copyOf(TrashBatch.numbers(disk)));
                verified.keySet().retainAll(batches.keySet());
            }
            for (TrashBatch batch : batches.values()) {
                if (isExpired(batch.oldest)) {
                    sweep(batch.number, file -> isExpired(file.at()), file -> {});
                }
            }
        } finally {
            changing.unlock();
        }
    }

    /** Deletes the oldest files until the trash is within its limit. */
    public void trim() {
        var _ = evict(countedBytes() - maxBytes, 0, (number, file) -> true);
    }

    /**
     * Deletes the oldest files that have no other name, until this many bytes and inodes are free. Returns false if
     * there are too few.
     */
    public boolean free(long bytes, long inodes) {
        return evict(bytes, inodes, this::freesSpace);
    }

    private boolean evict(long bytes, long files, BiPredicate<Long, DeletedFile> mayGo) {
        LongSummaryStatistics freed = new LongSummaryStatistics();
        BooleanSupplier isDone = () -> freed.getSum() >= bytes && freed.getCount() >= files;
        changing.lock();
        try {
            for (TrashBatch batch : batches.values()) {
                if (isDone.getAsBoolean()) {
                    break;
                }
                sweep(batch.number, file -> !isDone.getAsBoolean() && mayGo.test(batch.number, file), file -> {
                    freed.accept(TrashLimits.countedBytes(file.entry().sizeBytes()));
                    leftEarly(file);
                });
            }
        } finally {
            changing.unlock();
        }
        return isDone.getAsBoolean();
    }

    /** Counts and logs a file that was deleted permanently, here or on its way here, unless its time was over. */
    public void leftEarly(DeletedFile file) {
        if (!isExpired(file.at())) {
            earlyFiles.incrementAndGet();
            log.failure(
                    LOG,
                    "files leave the trash early, because the trash or the disk is full; the latest is {}",
                    file.entry().path());
        }
    }

    /**
     * Deletes the files whose paths begin with {@code prefix} and are meant. Without a prefix, also those that no list
     * names. Durable on return. Returns their sizes.
     */
    public LongSummaryStatistics empty(String prefix, Predicate<FilePath> isMeant) throws StorageException {
        LongSummaryStatistics sizes = new LongSummaryStatistics();
        changing.lock();
        try {
            boolean isComplete = true;
            for (TrashBatch batch : batches.values()) {
                if (batch.mayHave(prefix)) {
                    isComplete &= sweep(
                            batch.number,
                            file -> isMeant.test(file.entry().path()),
                            file -> sizes.accept(file.entry().sizeBytes()));
                }
            }
            if (prefix.isEmpty()) {
                wipe();
            } else if (!isComplete || TrashBatch.numbers(disk).size() > batches.size()) {
                throw new StorageException(
                        "A part of " + Names.TRASH + " cannot be read or deleted, and may still have " + prefix
                                + ": see the node's log, or empty the whole trash");
            }
            syncAll();
            return sizes;
        } finally {
            changing.unlock();
        }
    }

    /** A failed attempt or an earlier process may have deleted files without an fsync, in any directory. */
    private void syncAll() throws StorageException {
        for (long number : TrashBatch.numbers(disk)) {
            disk.sync(TrashBatch.directory(number));
        }
        if (disk.stat(Names.TRASH) != null) {
            disk.sync(Names.TRASH);
        }
    }

    /** Takes files that were restored out of the trash, in the background. */
    public void published(List<FileEntry> entries) {
        entries.stream().filter(this::mayHave).forEach(entry -> restored.add(new Restored(entry, lastNumber)));
        if (!restored.isEmpty() && isDropDue.compareAndSet(false, true)) {
            scheduler.executeSoon(this::dropRestored);
        }
    }

    private void dropRestored() {
        changing.lock();
        try {
            isDropDue.set(false);
            Map<Long, Set<String>> names = new TreeMap<>();
            for (int left = restored.size(); left > 0; left--) {
                Restored file = restored.remove();
                for (Place place : places(file.entry())) {
                    // Without hard links, a restore has renamed the file, and only the summary is outdated.
                    if (place.number() <= file.lastNumber()
                            && (outdated.contains(place.number()) || disk.mayBeFile(place.onDisk()))) {
                        names.computeIfAbsent(place.number(), number -> new HashSet<>())
                                .add(place.name());
                    }
                }
            }
            names.forEach((number, some) -> sweep(number, file -> some.contains(Names.of(file.entry())), file -> {}));
        } catch (StorageException e) {
            log.failure(LOG, "cannot take restored files out of the trash; they stay until they expire", e);
        } finally {
            changing.unlock();
        }
    }

    /** Called after a restore has renamed a file. */
    public void renamed(Place place) {
        outdated.add(place.number());
    }

    /** Deletes a damaged file. */
    public void drop(Place place) {
        changing.lock();
        try {
            if (batches.containsKey(place.number())) {
                sweep(place.number(), file -> Names.of(file.entry()).equals(place.name()), file -> {});
            }
        } finally {
            changing.unlock();
        }
    }

    /**
     * Offers each file of a directory to {@code goes}, the oldest first, and deletes it if that returns true. Requires
     * the lock.
     *
     * @param gone is called after each deletion
     * @return false if the disk has failed, which is logged
     */
    private boolean sweep(long number, Predicate<DeletedFile> goes, Consumer<DeletedFile> gone) {
        boolean isComplete = true;
        try {
            List<DeletedFile> files = new ArrayList<>(TrashBatch.read(disk, number));
            files.sort(Comparator.comparing(DeletedFile::at));
            List<DeletedFile> staying = new ArrayList<>();
            for (DeletedFile file : files) {
                if (!goes.test(file)) {
                    staying.add(file);
                } else if (delete(TrashBatch.place(number, Names.of(file.entry())))) {
                    gone.accept(file);
                    onDeleted.accept(file.entry());
                } else {
                    staying.add(file);
                    isComplete = false;
                }
            }
            if (outdated.remove(number) || staying.size() < files.size()) {
                disk.sync(TrashBatch.directory(number));
            }
            staying.sort(TrashListing.BY_PATH);
            update(number, staying);
            return isComplete;
        } catch (StorageException e) {
            outdated.add(number);
            log.failure(LOG, "cannot delete files in {}; will retry", TrashBatch.directory(number), e);
            return false;
        }
    }

    private boolean delete(String place) {
        try {
            disk.delete(place);
            return true;
        } catch (StorageException e) {
            log.failure(LOG, "cannot delete {}; will retry", place, e);
            return false;
        }
    }

    /** Deletes all directories, also those that cannot be read. */
    private void wipe() throws StorageException {
        for (long number : TrashBatch.numbers(disk)) {
            for (String name : disk.list(TrashBatch.directory(number))) {
                if (Names.isOwn(Names.KEPT, name)) {
                    disk.delete(TrashBatch.place(number, name));
                }
            }
            update(number, List.of());
        }
    }

    /** {@code present} is in path order. */
    private void update(long number, List<DeletedFile> present) throws StorageException {
        if (!present.isEmpty()) {
            TrashBatch batch = new TrashBatch(number, present);
            maxCreatedMillis = Math.max(maxCreatedMillis, batch.maxCreatedMillis);
            batches.put(number, batch);
            return;
        }
        batches.remove(number);
        verified.remove(number);
        disk.delete(TrashBatch.place(number, TrashBatch.LIST));
        if (!disk.delete(TrashBatch.directory(number)) && disk.stat(TrashBatch.directory(number)) != null) {
            throw new StorageException(
                    TrashList.DAMAGED, TrashBatch.directory(number) + " has files that its list does not name");
        }
        disk.sync(Names.TRASH);
    }
}
