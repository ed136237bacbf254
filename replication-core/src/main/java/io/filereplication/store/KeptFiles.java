package io.filereplication.store;

import io.filereplication.FilePath;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.Disk;
import io.filereplication.disk.Disk.Seen;
import io.filereplication.disk.FileStamp;
import io.filereplication.disk.Names;
import java.util.List;
import java.util.Map;
import java.util.NavigableSet;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.Lock;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The files in {@code kept/}: complete and durable, not published, and perhaps needed by a log entry.
 *
 * <p>Thread-safe. A lock is held while a name changes, so that no file is deleted when another thread begins to use it. The locks are
 * striped by name.
 */
final class KeptFiles {
    /** The round of files that were never promised. */
    static final long NEVER = -1;
    /** Number of lock stripes, enough that threads with different files rarely contend. */
    private static final int LOCKS = 64;

    private final Disk disk;
    private final List<Lock> locks;
    private final Map<String, Kept> files = new ConcurrentHashMap<>();
    /** Reference counts, by name: an equal put may publish the file of a put, whose use must hold when the file loses its path again. */
    private final Map<String, Integer> uses = new ConcurrentHashMap<>();
    /** The names of the files above 1 MiB. Names of one content are neighbours, because they begin with its digest. */
    private final NavigableSet<String> large = new ConcurrentSkipListSet<>();
    /** Number of changes of names in {@code kept/}. */
    private final AtomicLong changes = new AtomicLong();

    private final AtomicLong synced = new AtomicLong();
    /** Returns the current round of this node's manifest. */
    private final LongSupplier round;

    /** Says what must happen before a file is published that may be a hard link to the file of another path; see {@link Reuse}. */
    enum Sharing {
        /** Nothing, as far as this process knows. */
        NONE,
        /** Nothing. The file takes over its inode, so no other kept file should count on that inode. */
        CLAIMED,
        /** A pull must decide whether the file needs a copy. */
        UNDECIDED,
        /** A switch has found that the file needs a copy. */
        REJECTED
    }

    /** One kept file. The name's lock guards the round. */
    static final class Kept {
        private final String name;
        private volatile long sizeBytes;
        private volatile long modifiedNanos;
        private volatile long inode;
        private volatile Sharing sharing = Sharing.NONE;
        private volatile boolean isStale;
        private volatile boolean isExpected;
        /** Null if the file must be hashed before use, for example because an earlier process left it. */
        private volatile @Nullable FileStamp stamp;
        /** Null if an earlier process left the file and the journal does not know it. */
        private volatile @Nullable FilePath path;
        /** The last round in which this node promised, or may have promised, to hold the file. */
        private long round = NEVER;

        private Kept(String name) {
            this.name = name;
        }

        /** The name of the file below the storage root. */
        String place() {
            return Names.inKept(name);
        }

        String name() {
            return name;
        }

        long sizeBytes() {
            return sizeBytes;
        }

        long modifiedNanos() {
            return modifiedNanos;
        }

        long inode() {
            return inode;
        }

        Sharing sharing() {
            return sharing;
        }

        /**
         * Returns true if the file has lost its path, so that no scrub reads it. It can be read, but must be hashed before it is promised or
         * registered again.
         */
        boolean isStale() {
            return isStale;
        }

        /** Returns true if the file was promised to a put that may still be under way, also if the round of the promise is over. */
        boolean isExpected() {
            return isExpected;
        }

        void abandon() {
            isExpected = false;
        }

        /** Called after a hash for the file's own path. */
        void refreshed() {
            isStale = false;
        }

        /** Returns true if no pull must look at the file before it is published. */
        boolean isDecided() {
            Sharing now = sharing;
            return now == Sharing.NONE || now == Sharing.CLAIMED;
        }

        void sharing(Sharing now) {
            sharing = now;
        }

        /** The digest in the name of a file that is not foreign. */
        Sha256 sha256() {
            return Sha256.parse(name.substring(0, 2 * Sha256.BYTES));
        }

        @Nullable
        FilePath path() {
            return path;
        }

        /** The attributes of the file, or null if it must be hashed before use. */
        @Nullable
        FileStamp stamp() {
            return stamp;
        }

        boolean isForeign() {
            return name.startsWith(Names.FOREIGN);
        }
    }

    /** Creates an empty list. {@code newLock} creates locks that may be held across I/O. */
    KeptFiles(Disk disk, Supplier<Lock> newLock, LongSupplier round) {
        this.disk = disk;
        this.locks = Stream.generate(newLock).limit(LOCKS).toList();
        this.round = round;
    }

    private Lock lock(String name) {
        Lock lock = locks.get(Math.floorMod(name.hashCode(), LOCKS));
        lock.lock();
        return lock;
    }

    /** Loads the files that earlier processes kept. */
    void load(Map<String, Removed> removed) throws StorageException {
        for (String name : disk.list(Names.KEPT)) {
            Seen seen = disk.stat(Names.inKept(name));
            if (seen != null && seen.isFile() && Names.isOwn(Names.KEPT, name)) {
                Removed known = removed.get(name);
                var unused = put(
                        name, seen.stamp(), known == null ? null : known.entry().path(), false, true);
            }
        }
    }

    /**
     * Called when the writer session of this process is open. Treats all files as promised in the current round, because earlier processes
     * may have promised them.
     */
    void opened() {
        for (Kept file : files.values()) {
            Lock lock = lock(file.name);
            try {
                file.round = round.getAsLong();
            } finally {
                lock.unlock();
            }
        }
    }

    List<Kept> all() {
        return List.copyOf(files.values());
    }

    @Nullable
    Kept get(String name) {
        return files.get(name);
    }

    /** Returns the files above 1 MiB whose name says that they have this content. */
    Stream<Kept> withContent(Sha256 sha256) {
        String hex = sha256.hex();
        return large.subSet(hex + "-", hex + ".").stream().map(files::get).filter(Objects::nonNull);
    }

    /** The total size of the files that may still need a copy. */
    long undecidedBytes() {
        return large.stream()
                .map(files::get)
                .filter(file -> file != null && !file.isDecided())
                .mapToLong(Kept::sizeBytes)
                .sum();
    }

    /** Called after a crash. Returns true if the bytes of {@code file} are still kept. They then count as verified. */
    boolean recognise(PublishedFile file) throws StorageException {
        String name = Names.of(file.entry());
        boolean isKept = file.isStill(disk.stat(Names.inKept(name))) || takeFromPartial(name, file);
        if (isKept) {
            put(name, file.stamp(), file.path(), !file.isDoubted());
        }
        return isKept;
    }

    /**
     * Recovers a file from {@code partial/}. Earlier builds published small files directly from there, and this build must finish their
     * last switch.
     */
    private boolean takeFromPartial(String name, PublishedFile file) throws StorageException {
        if (!file.isStill(disk.stat(Names.inPartial(name)))) {
            return false;
        }
        try {
            rename(Names.inPartial(name), Names.inKept(name), file.stamp());
        } catch (StorageException e) {
            return false; // a node must start on a full disk; the puller finds the partial file later
        }
        changes.incrementAndGet();
        return true;
    }

    // Adding files.

    /**
     * Adds the complete, durable file {@code partial/PARTIAL}, or deletes it if the content is already kept. The result is in use until
     * {@link #release}.
     *
     * @param partialName equal to {@code name} if the file was received
     */
    Kept add(String partialName, String name, FilePath path, FileStamp stamp) throws StorageException {
        Lock lock = lock(name);
        try {
            Kept file = findTrusted(name);
            if (file != null) {
                disk.delete(Names.inPartial(partialName));
            } else {
                rename(Names.inPartial(partialName), Names.inKept(name), stamp);
                changes.incrementAndGet();
                file = put(name, stamp, path, true);
            }
            return used(file);
        } finally {
            lock.unlock();
        }
    }

    /** Like {@link #add}, but replaces a file that is already kept. A promise for that file holds for the new one. */
    Kept replace(String partialName, String name, FilePath path, FileStamp stamp) throws StorageException {
        Lock lock = lock(name);
        try {
            rename(Names.inPartial(partialName), Names.inKept(name), stamp);
            changes.incrementAndGet();
            return used(put(name, stamp, path, true));
        } finally {
            lock.unlock();
        }
    }

    /**
     * Hard-links a trusted file of another path as {@code name}, unless an intact copy is already kept. The result is in use until {@link
     * #release}.
     *
     * @return null if another file has the name and must be hashed first. An earlier process may have promised that file
     */
    @Nullable
    Kept share(String from, String name, FileStamp stamp, FilePath path, Sharing sharing) throws StorageException {
        Lock lock = lock(name);
        try {
            Kept file = findTrusted(name);
            if (file == null) {
                Seen there = disk.stat(Names.inKept(name));
                if (there != null && !there.stamp().equals(stamp)) {
                    return null;
                }
                linkOnce(from, name, stamp);
                file = put(name, stamp, path, false);
                file.sharing = sharing;
                file.stamp = stamp;
            }
            return used(file);
        } finally {
            lock.unlock();
        }
    }

    /**
     * Hard-links the file at a path into {@code kept/}, unless an intact copy is already kept. Called before a published file loses its
     * path, and before a file is registered in place. The result is in use until {@link #release}.
     *
     * @param path null if another program wrote the file
     * @param isIntact true if the bytes are known to match the name
     * @param isStale see {@link Kept#isStale}
     */
    Kept link(String from, String name, FileStamp stamp, @Nullable FilePath path, boolean isIntact, boolean isStale)
            throws StorageException {
        Lock lock = lock(name);
        try {
            Kept file = files.get(name);
            if (file == null || (isIntact && findTrusted(name) == null)) {
                linkOnce(from, name, stamp);
                file = put(name, stamp, path, isIntact, isStale);
            }
            // The file was registered until now, so this node may have promised it, at the latest in the current round.
            file.round = round.getAsLong();
            return used(file);
        } finally {
            lock.unlock();
        }
    }

    private void linkOnce(String from, String name, FileStamp stamp) throws StorageException {
        String target = Names.inKept(name);
        try {
            disk.link(from, target);
        } catch (StorageException e) {
            Seen there = disk.stat(target);
            if (there == null) {
                throw e;
            }
            if (there.stamp().equals(stamp)) {
                return;
            }
            disk.delete(target);
            disk.link(from, target);
        }
        changes.incrementAndGet();
        requireSame(from, target, stamp);
    }

    /** Returns the kept file with this name if it is still on the disk. Operators may delete kept files to free space. */
    private @Nullable Kept findIntact(String name) throws StorageException {
        Kept file = files.get(name);
        FileStamp stamp = file == null ? null : file.stamp;
        if (file == null || stamp == null) {
            return null;
        }
        Seen seen = disk.stat(file.place());
        return seen != null && seen.stamp().equals(stamp) ? file : null;
    }

    private @Nullable Kept findTrusted(String name) throws StorageException {
        Kept file = findIntact(name);
        return file == null || file.isStale ? null : file;
    }

    /** Throws if another program has replaced the file at the path since the last check. */
    private void requireSame(String from, String linked, FileStamp stamp) throws StorageException {
        Seen seen = disk.stat(linked);
        if (seen == null || !seen.stamp().equals(stamp)) {
            StorageException failure = new StorageException(
                    StorageException.Kind.CHANGED, "File " + from + " was replaced by another program in the meantime");
            disk.deleteAfter(failure, linked);
            throw failure;
        }
    }

    /** Like {@link #link}, for a file that cannot be linked. Renames the file, so its old name disappears immediately. */
    Kept move(String from, String name, FileStamp stamp, @Nullable FilePath path, boolean isIntact)
            throws StorageException {
        Lock lock = lock(name);
        try {
            disk.rename(from, Names.inKept(name));
            changes.incrementAndGet();
            Kept file = put(name, stamp, path, isIntact, true);
            file.round = round.getAsLong();
            return used(file);
        } finally {
            lock.unlock();
        }
    }

    /**
     * Keeps a file of the trash, unless the name is taken. The result must be hashed, and is in use until {@link #release}.
     *
     * @param byRename false for a hard link
     * @return null if {@code from} is gone
     */
    @Nullable
    Kept adopt(String from, String name, FilePath path, boolean byRename) throws StorageException {
        Lock lock = lock(name);
        try {
            Kept file = files.get(name);
            if (file == null) {
                Seen seen = disk.stat(from);
                if (seen == null) {
                    return null;
                }
                if (byRename) {
                    rename(from, Names.inKept(name), seen.stamp());
                    changes.incrementAndGet();
                } else {
                    linkOnce(from, name, seen.stamp());
                }
                file = put(name, seen.stamp(), path, false, true);
            }
            return used(file);
        } finally {
            lock.unlock();
        }
    }

    private Kept put(String name, FileStamp stamp, @Nullable FilePath path, boolean isIntact) {
        return put(name, stamp, path, isIntact, false);
    }

    private Kept put(String name, FileStamp stamp, @Nullable FilePath path, boolean isIntact, boolean isStale) {
        Kept file = files.computeIfAbsent(name, Kept::new);
        file.isStale = isStale;
        file.path = path;
        file.sizeBytes = stamp.sizeBytes();
        file.modifiedNanos = stamp.modifiedNanos();
        file.inode = stamp.inode();
        file.sharing = Sharing.NONE;
        file.stamp = isIntact ? stamp : null;
        if (ContentIndex.covers(stamp.sizeBytes()) && !file.isForeign()) {
            large.add(name);
        }
        return file;
    }

    private void remove(String name) {
        files.remove(name);
        large.remove(name);
    }

    /**
     * Renames a file. Ignores an error if the file at the new name has {@code stamp}, because a rename may take effect despite an error.
     */
    private void rename(String from, String to, FileStamp stamp) throws StorageException {
        try {
            disk.rename(from, to);
        } catch (StorageException e) {
            Seen seen = disk.stat(to);
            if (seen == null || !seen.isFile() || !seen.stamp().equals(stamp)) {
                throw e;
            }
        }
    }

    /** Returns a free name for another program's file. The same file gets the same name again after a crash. */
    String freeName(FileStamp stamp) throws StorageException {
        String name = Names.FOREIGN + Long.toHexString(stamp.inode());
        for (int i = 2; ; i++) {
            Seen seen = disk.stat(Names.inKept(name));
            if (seen == null || seen.stamp().equals(stamp)) {
                return name;
            }
            name = Names.FOREIGN + Long.toHexString(stamp.inode()) + "-" + i;
        }
    }

    /** Fsyncs {@code kept/} if any name in it has changed. */
    void sync() throws StorageException {
        sync(lastChange());
    }

    /** The sequence number of the last change of a name in {@code kept/}. */
    long lastChange() {
        return changes.get();
    }

    /** Fsyncs {@code kept/}, unless all changes up to {@code change} are already durable. */
    void sync(long change) throws StorageException {
        long upTo = changes.get();
        if (synced.get() < change) {
            disk.sync(Names.KEPT);
            synced.accumulateAndGet(upTo, Math::max);
        }
    }

    // Using files.

    /** Returns the file and marks it as in use until {@link #release}. Returns null if there is none. The file may have to be hashed first. */
    @Nullable
    Kept use(String name) {
        Lock lock = lock(name);
        try {
            Kept file = files.get(name);
            return file == null ? null : used(file);
        } finally {
            lock.unlock();
        }
    }

    /** Requires the lock. */
    private Kept used(Kept file) {
        uses.merge(file.name, 1, Integer::sum);
        return file;
    }

    /** Takes no lock, because a race can only delay a deletion. */
    void release(Kept file) {
        uses.computeIfPresent(file.name, (name, count) -> count == 1 ? null : count - 1);
    }

    /**
     * Promises to hold the file until the current round is over. The caller must call {@link #sync} before it reports the promise.
     *
     * @return the round, or {@link #NEVER} if the file is missing, stale or not verified on this node
     */
    long promise(String name) throws StorageException {
        Lock lock = lock(name);
        try {
            Kept file = findTrusted(name);
            if (file == null) {
                return NEVER;
            }
            // Read the round once, because it may change between storing and returning it.
            long now = round.getAsLong();
            file.round = now;
            file.isExpected = true;
            return now;
        } finally {
            lock.unlock();
        }
    }

    /** Returns true if the disk has the file unchanged. Otherwise marks the file as doubtful. */
    boolean isStillIntact(String name) throws StorageException {
        Lock lock = lock(name);
        try {
            boolean isIntact = findIntact(name) != null;
            if (!isIntact) {
                doubt(name);
            }
            return isIntact;
        } finally {
            lock.unlock();
        }
    }

    /**
     * Marks the file as verified after a hash, unless an intact copy has replaced it.
     *
     * @param before the result of {@link Kept#stamp} before the file was opened
     */
    void verified(Kept file, @Nullable FileStamp before, FilePath path, FileStamp stamp) {
        Lock lock = lock(file.name);
        try {
            if (!isReplaced(file, before)) {
                file.path = path;
                file.sizeBytes = stamp.sizeBytes();
                file.inode = stamp.inode();
                file.stamp = stamp;
            }
        } finally {
            lock.unlock();
        }
    }

    private static boolean isReplaced(Kept file, @Nullable FileStamp before) {
        FileStamp now = file.stamp;
        return now != null && !now.equals(before);
    }

    /** Marks the file as doubtful. It must be hashed before it is used again. */
    void doubt(String name) {
        Kept file = files.get(name);
        if (file != null) {
            file.stamp = null;
        }
    }

    /** Marks each file above 1 MiB as doubtful that has this content and this inode. */
    void doubt(Sha256 sha256, long inode) {
        withContent(sha256).filter(file -> file.inode == inode).forEach(file -> doubt(file.name));
    }

    /**
     * Marks the other names of these stale files as stale too, unless {@code isRegistered} accepts them. A rejected move leaves such a name,
     * which a later move must not trust. Does no I/O.
     */
    void spreadStale(Stream<String> names, Predicate<Kept> isRegistered) {
        names.filter(large::contains)
                .map(files::get)
                .filter(Objects::nonNull)
                .collect(Collectors.groupingBy(Kept::sha256, Collectors.mapping(Kept::inode, Collectors.toSet())))
                .forEach((sha256, inodes) -> withContent(sha256)
                        .filter(other -> inodes.contains(other.inode) && !isRegistered.test(other))
                        .forEach(other -> other.isStale = true));
    }

    // Removing files.

    /** Moves the file to its published path. */
    void publish(String name, PublishedFile file) throws StorageException {
        Lock lock = lock(name);
        try {
            String from = Names.inKept(name);
            try {
                rename(from, file.path().value(), file.stamp());
            } catch (StorageException e) {
                if (disk.stat(from) == null) {
                    remove(name); // an operator has deleted the file, so it must be fetched again
                }
                throw e;
            }
            remove(name);
        } finally {
            lock.unlock();
        }
    }

    /** Deletes a file that also has a published path. */
    void drop(Kept file) throws StorageException {
        Lock lock = lock(file.name);
        try {
            delete(file);
        } finally {
            lock.unlock();
        }
    }

    /**
     * Deletes a file whose bytes are gone or do not match its name. Returns false instead if an intact copy has replaced it.
     *
     * @param before the result of {@link Kept#stamp} before the file was opened
     */
    boolean dropUnlessReplaced(Kept file, @Nullable FileStamp before) throws StorageException {
        Lock lock = lock(file.name);
        try {
            if (isReplaced(file, before)) {
                return false;
            }
            delete(file);
            return true;
        } finally {
            lock.unlock();
        }
    }

    /** Requires the lock. */
    private void delete(Kept file) throws StorageException {
        if (files.get(file.name) == file) {
            disk.delete(file.place());
            remove(file.name);
        }
    }

    /**
     * Deletes the file if this process does not use it, its last promise was before round {@code before}, and {@code may}
     * returns true.
     *
     * @param trash if not null, the file is renamed to this place
     * @return true if the file has left {@code kept/}
     */
    boolean removeIfUnused(Kept file, long before, BooleanSupplier may, @Nullable String trash)
            throws StorageException {
        Lock lock = lock(file.name);
        try {
            if (!isFree(file, before) || !may.getAsBoolean()) {
                return false;
            }
            if (trash == null || disk.isFree(file.place())) {
                disk.delete(file.place());
            } else {
                disk.rename(file.place(), trash);
            }
            remove(file.name);
            return true;
        } finally {
            lock.unlock();
        }
    }

    /** Returns true if this process does not use the file, and its last promise was before round {@code before}. */
    boolean isUnused(Kept file, long before) {
        Lock lock = lock(file.name);
        try {
            return isFree(file, before);
        } finally {
            lock.unlock();
        }
    }

    /** Requires the lock. */
    private boolean isFree(Kept file, long before) {
        return !uses.containsKey(file.name) && file.round < before && files.get(file.name) == file;
    }

    /** Returns true if this node promised the file in round {@code since} or later. */
    boolean isPromised(Kept file, long since) {
        Lock lock = lock(file.name);
        try {
            return file.round >= since;
        } finally {
            lock.unlock();
        }
    }
}
