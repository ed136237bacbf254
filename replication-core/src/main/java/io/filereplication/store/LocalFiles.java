package io.filereplication.store;

import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.OpenFile;
import io.filereplication.PrefixDigests;
import io.filereplication.StorageException;
import io.filereplication.disk.Disk;
import io.filereplication.disk.PartialFile;
import io.filereplication.trash.TrashLimits;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.LongConsumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The files of one group on this node's disk. {@link Store} is the implementation.
 *
 * <p>Thread-safe. Methods marked "From memory" do no I/O. The others do, and must not be called on the thread that applies the
 * log.
 */
public interface LocalFiles extends FileSource, AutoCloseable {
    // Published files.

    /** Returns the file that is published at {@code path}, or null. From memory. */
    @Nullable
    PublishedFile published(FilePath path);

    /** Returns true if the journal says that the entry's content is published at its path. From memory. */
    boolean isPublished(FileEntry entry);

    /** Returns at most {@code limit} published files after the path {@code after}, in path order. Null starts at the first file. From memory. */
    List<PublishedFile> page(@Nullable FilePath after, int limit);

    /** Looks up on the disk whether the entry's path has the entry's content. Does not hash the file. */
    Presence lookUp(FileEntry entry) throws StorageException;

    /** Checks on the disk if there is a file at {@code path}, with any content. */
    boolean exists(FilePath path) throws StorageException;

    /**
     * Hashes the file at the entry's path and remembers the result. Reads at most {@code bytesPerSecond}; 0 means no limit.
     *
     * @return {@link Presence#HERE}, or {@link Presence#ABSENT} if there is no file or its content differs
     */
    Presence verify(FileEntry entry, long bytesPerSecond) throws StorageException, InterruptedException;

    /**
     * Passes each file on the disk to {@code visitor}, in no order, if its path begins with {@code prefix} and this
     * node has not published it. While the manifest is {@linkplain #distrust distrusted}, published files are included
     * too. An unreadable subdirectory is reported and skipped.
     */
    void unpublished(String prefix, Found visitor) throws StorageException;

    /**
     * Returns up to {@value #MAX_UNDELETED} files that the log has deleted, but that could not be removed from the
     * disk, each with the reason. From memory.
     */
    default Map<FilePath, String> undeleted() {
        return Map.of();
    }

    int MAX_UNDELETED = 1_000;

    // Changes.

    /**
     * Tells the store that the writer session of this process is open, so the manifest is at least as new as the local files. From now on,
     * files may be removed and collected, unless the manifest does not match the files: see {@link #distrust}. Call this before the first
     * publish or removal.
     */
    void opened() throws StorageException;

    /**
     * Returns why the store distrusts the manifest and therefore deletes no files, or null. A manifest is distrusted if
     * it is older than the journal or has a different history. This happens if the Raft directory was lost, restored or
     * taken from another cluster. From memory.
     */
    @Nullable
    String distrust();

    /** Returns the history and the last log index of the published files, or null if they are unknown or {@link #distrust}ed. From memory. */
    @Nullable
    Journaled journaled();

    /** The position in the Raft log that the journal has recorded last. */
    record Journaled(UUID history, long index) {}

    /** Returns the files that this node removes after {@link #trust}. There are none while {@link #distrust} returns null. */
    Surplus surplus() throws StorageException;

    /**
     * Returns the files of the former history that the distrusted manifest has replaced with different content, in path
     * order. There are none while {@link #distrust} returns null. From memory.
     */
    List<DeletedFile> displaced();

    /** Accepts the manifest after an operator has confirmed it. Files that are not registered are removed from now on. */
    void trust() throws StorageException;

    /**
     * Opens the partial file of {@code entry} to receive the missing bytes, and reserves space for it; see
     * {@link FreeSpace}. A file above 1 MiB is returned complete if this node has its content under another path, or
     * has the parts from which it is concatenated. The call may then take as long as a local copy.
     *
     * @throws StorageException with {@link StorageException.Kind#NO_ROOM} if the file does not fit
     */
    PartialFile receive(FileEntry entry) throws StorageException;

    /** Records that the disk has failed to store a file that this node was to relay; see {@link #cannotRelay}. From memory. */
    void relayFailed(FileEntry entry);

    /** Returns true if this many bytes can be written without deleting anything. */
    boolean hasSpace(long bytes) throws StorageException;

    /**
     * Tells the store that a view with deleted files was removed, so a recent shortage of space may be over. Never
     * blocks.
     */
    void spaceFreed();

    /** Measures how much space could be freed for new files. Stats every file of the trash, but evicts none. */
    Reclaimable reclaimable() throws StorageException;

    /**
     * The space that new files could use if the garbage and the trash were deleted.
     *
     * @param bytes negative if the disk would still have less than the required minimum of free space
     * @param linksByInode files with several hard links are not included in {@code bytes}. For each of them, this is
     *     the number of its links that are in the garbage or the trash
     */
    record Reclaimable(long bytes, Map<Long, Integer> linksByInode) {}

    /**
     * Opens a partial file for an upload, whose size is unknown. The file reserves space as it grows, and never evicts
     * files from the trash.
     */
    PartialFile prefetch(FileEntry upload) throws StorageException;

    /**
     * Like {@link #receive(FileEntry)}, but the partial file begins with the bytes of {@code prefetched}, a result of {@link #prefetch}. The caller
     * discards that file afterwards.
     */
    PartialFile receive(FileEntry entry, PartialFile prefetched) throws StorageException;

    /**
     * Makes verified files durable, several in parallel, and keeps them until they are published. Closes all partial files.
     *
     * @return for each file, in order, the failure, or empty if the file is kept
     */
    List<Optional<StorageException>> keep(List<Whole> files);

    /**
     * Promises to hold these files until the current round is over, if this node has a suitable copy. Reads no content,
     * and takes nothing from the trash. The promises are durable on return. {@link Holder} has the rules.
     *
     * @param files the origin and the creation time of each entry identify its put
     * @return the result for each file, in order
     */
    List<PromiseResult> promise(List<FileEntry> files, Evidence evidence);

    /** The reason to believe that a promised copy is intact. */
    enum Evidence {
        /** The caller has fetched or hashed the file for this put. */
        VERIFIED_FOR_PUT,
        /**
         * The caller has verified nothing, so the copy must be registered, or already promised to the same put. A
         * registered file above 1 MiB may have a different path.
         */
        REGISTERED_OR_PROMISED
    }

    /**
     * Hashes this node's copies of the entry's content until one is intact. Unless that copy is published at the entry's
     * path, it is promised immediately, so that the collector spares it. A copy above 1 MiB may come from any path.
     * Damaged copies are no longer used, and are fetched again if they are published.
     *
     * @param progress gets the length of each piece that was read
     */
    HashedCopy hashAndPromise(FileEntry entry, LongConsumer progress) throws StorageException;

    /** The intact copy that a hash has found. Another member may count on it only after {@link LocalFiles#promise}. */
    enum HashedCopy {
        /** The file is published at the entry's path. It was not promised, because the collector cannot delete it. */
        PUBLISHED,
        /** The file is kept and promised, but its name may not be durable yet. */
        PROMISED,
        /** There is no intact copy, so the bytes must be fetched. */
        NONE
    }

    /** Number of bytes of the entry's content received so far. */
    long received(FileEntry entry) throws StorageException;

    /** Returns true if the entry's bytes are kept without a path, and were verified for this entry, so a view may link them. Does not check the disk. From memory. */
    boolean isKept(FileEntry entry);

    /** Like {@link #isKept}, but false for a deleted or replaced file, which {@link #receive} must hash before it is published again. */
    boolean isPublishable(FileEntry entry);

    /** Gives kept files their paths in one step. The paths must differ. Checks the manifest again for each file. */
    Changed publish(List<FileEntry> files);

    /**
     * Applies one change of the log in one switch, or not at all: publishes kept files and removes the files of other paths. Does not
     * compare the files with the manifest, which may be newer.
     *
     * @param isDue called while no other thread can change a path; if it returns false, nothing is done
     */
    Changed change(List<FileEntry> files, List<FilePath> removed, BooleanSupplier isDue);

    /**
     * Removes the files of these paths if the manifest no longer has the path, or has a content that this node does not need.
     * The files are kept for a while.
     *
     * @return the outcome for each path, in order
     */
    List<Removal> remove(List<FilePath> paths) throws StorageException, InterruptedException;

    /**
     * Tells the store that a change has deleted or replaced these entries, and has registered {@code puts}. The store
     * decides which of the old files belong in the trash, whether or not this node has published them. Never blocks,
     * because the thread that applies the log calls this method.
     */
    void deregistered(List<FileEntry> entries, List<FileEntry> puts);

    /**
     * Like {@link #deregistered}, for the differences that a scan has found between the published files and the
     * manifest, for example after a snapshot. From memory.
     */
    void compared(List<FileEntry> gone, List<FileEntry> arrived);

    /**
     * Writes the decisions of {@link #deregistered} to the journal now instead of in the background. Call this before
     * taking a snapshot, because a restart does not replay the log entries that the snapshot covers.
     */
    void recordLosses();

    /**
     * Compares the kept files with the manifest, because an installed snapshot skips puts and deletes. Call
     * {@link #recordLosses} afterwards, or a restart treats the deleted files as garbage. From memory.
     */
    void snapshotInstalled();

    /** Tells the store the new attributes of a file, for a later restore. Never blocks. */
    void attributesChanged(FileEntry entry);

    /**
     * Returns the paths of deleted entries whose file may still be on the disk, although the journal does not list it.
     * {@link #remove} and {@link #change} remove such a file only if it has the deleted content. From memory.
     */
    List<FilePath> leftovers();

    /** Deletes the files that no log entry can need any more, or moves them to the trash. Enforces the limits of the trash. */
    void collect() throws StorageException;

    /**
     * Calls {@code watcher} after each switch, in the order of the switches. The next switch waits for the call, so
     * {@code watcher} must not block or do I/O.
     */
    void watchSwitches(Consumer<Switched> watcher);

    /**
     * Calls {@code watcher} with the path of a kept file whenever {@link #isPublishable} may have changed for it,
     * except when the file is published. The watcher must not block or do I/O.
     */
    void watchKept(Consumer<FilePath> watcher);

    // Views.

    /** Returns the published files as they are between two switches, in path order. */
    List<FileEntry> allPublished();

    /**
     * Adds hard links to these files to a view, whether they are published or kept. The files use disk space until the view is deleted.
     * No switch runs meanwhile, so pass a long list in slices. {@link Disk#show} describes the other parameters and the failures.
     *
     * @return the first file that is not on this node, or that another program has replaced. If there is one, the caller
     *     must delete the view, unless {@code created} is empty
     */
    Optional<FileEntry> link(List<FileEntry> files, Path directory, Set<String> created) throws StorageException;

    /** Like {@link #link}, but may link bytes that another program has put at a path. The caller must hash each link. */
    default Optional<FileEntry> linkUnchecked(List<FileEntry> files, Path directory, Set<String> created)
            throws StorageException {
        return link(files, directory, created);
    }

    /** Tells {@code watcher} of each path that gets or loses its file, or whose file is doubted or repaired. It must not block or do I/O. */
    void watchPublished(Consumer<FilePath> watcher);

    /** Returns the inode that {@link #link} would link for each file, in order; 0 if the file is not here. Waits for a running switch. */
    long[] inodes(List<FileEntry> files);

    /** A number that changes with each switch, also across restarts. From memory. */
    long lastSwitch();

    // Puts.

    /**
     * Starts writing the content of {@code path}, which is not registered yet.
     *
     * @param sizeHint number of bytes to reserve; 0 if the size is unknown
     * @throws StorageException with {@link StorageException.Kind#BUSY} if the limit of concurrent puts is reached
     */
    PutFile beginPut(FilePath path, long sizeHint) throws StorageException;

    /** Returns true while a put, copy or registration on this node has not ended. Never blocks. */
    boolean isPutting();

    /**
     * Keeps files that are already in place at their paths, so that they can be registered there. Hashes each file, and fsyncs each file
     * and each directory once. Files fail independently, for example if one changes in the meantime.
     *
     * @return the result for each file, in order
     */
    List<Placed> keepPlaced(List<FilePath> paths);

    /** Like {@link #keepPlaced(List)}, for one file. */
    default PendingFile keepPlaced(FilePath path) throws StorageException, InterruptedException {
        Placed placed = keepPlaced(List.of(path)).get(0);
        if (placed.failure() != null && Thread.interrupted()) {
            throw new InterruptedException("Keeping " + path + " was interrupted");
        }
        return placed.orThrow();
    }

    /**
     * Returns the files of the trash whose paths begin with {@code prefix}, sorted by path and then by time. A file belongs to the trash as
     * soon as it has lost its path. The stream reads the disk as it goes, needs little heap, and holds nothing that must be closed.
     */
    Stream<DeletedFile> deleted(String prefix);

    /** Returns true if the trash has the file of this entry. */
    boolean isInTrash(FileEntry entry) throws StorageException;

    /** The size and the limits of the trash. From memory. */
    TrashStatus trash();

    /**
     * Permanently deletes files of the trash. A recently deleted file must stay until its round is over, and ending a
     * round needs a quorum. The call waits at most {@code timeout} for such files.
     *
     * @param path empty for all files. Otherwise a file, or a directory with or without a '/' at its end
     */
    Emptied emptyTrash(String path, Duration timeout) throws StorageException, InterruptedException;

    /**
     * The state of the trash.
     *
     * @param bytes the sum of the files' sizes
     * @param oldest when the oldest file lost its path; null if there is none
     * @param time how long files stay; zero if the trash is off
     * @param maxBytes the limit for the sum of the files' {@linkplain TrashLimits#countedBytes counted bytes}; 0 if the trash is off
     * @param earlyFiles the files that this process has evicted before they expired, because of that limit or for free space
     */
    record TrashStatus(
            long files, long bytes, @Nullable Instant oldest, Duration time, long maxBytes, long earlyFiles) {}

    /**
     * The result of {@link #emptyTrash}.
     *
     * @param files the number of files that are gone
     * @param bytes their size
     * @param remainingFiles the files that are still on the disk or still being fetched, because a log entry or a view
     *     may need them. They are deleted as soon as possible
     */
    record Emptied(long files, long bytes, long remainingFiles) {}

    /**
     * Keeps a deleted file, so that it can be registered again. Hashes the file.
     *
     * @throws StorageException if the bytes are gone
     */
    PendingFile keepDeleted(DeletedFile file) throws StorageException, InterruptedException;

    /**
     * Keeps the content of {@code source} for {@code target} as a hard link, for a change that moves the file.
     *
     * @return null if the file has at most 1 MiB, is not on this node, or cannot be linked
     */
    @Nullable
    PendingFile keepLinked(FileEntry source, FilePath target) throws StorageException;

    /**
     * Like {@link #keepLinked}, for a change that copies the file. The puller copies the bytes later, before it
     * publishes the target. The free space must cover all pending copies, because nothing else slows down a client that
     * requests copies faster than the disk writes them.
     *
     * @return null in the cases of {@link #keepLinked}, or if the disk has no space for this copy and the pending ones
     */
    @Nullable
    PendingFile keepToCopy(FileEntry source, FilePath target) throws StorageException;

    // Scrub.

    /**
     * Returns the position that was last passed to {@link #recordScrub}, even before a restart. Empty if there is none.
     */
    String scrub();

    void recordScrub(String progress) throws StorageException;

    /** Closes the disk. Idempotent. */
    @Override
    void close();

    /** The result of comparing a path with a content. */
    enum Presence {
        /** The path has the content, and the file is unchanged since it was verified. */
        HERE,
        /** The path has a file of unknown content, which must be hashed first. */
        UNKNOWN,
        /** The path does not have the content. */
        ABSENT
    }

    /**
     * The published files of another history that the manifest does not have.
     *
     * @param files their number
     * @param bytes their size
     * @param first the first of them in path order, at most {@value #MOST_NAMED}
     * @param areRestorable true if they all fit into the trash
     */
    record Surplus(long files, long bytes, List<FilePath> first, boolean areRestorable) {
        public static final int MOST_NAMED = 5;

        static final Surplus NONE = new Surplus(0, 0, List.of(), true);

        public Surplus {
            first = List.copyOf(first);
        }
    }

    /** A callback for the results of {@link #unpublished}. */
    @FunctionalInterface
    interface Found {
        void file(FilePath path, long sizeBytes);

        /** Called for an object that cannot be registered. */
        default void other(Unregistrable object) {}
    }

    /**
     * An object below the root that cannot be registered.
     *
     * @param isFile true for a file whose name cannot be a path, and for a directory that cannot be read and so may have files; false for
     *     a link, a device or another file system
     * @param reason completes a sentence that begins with the name
     */
    record Unregistrable(String name, boolean isFile, String reason) {}

    /** The result of {@link #keepPlaced(List)} for one file: a file that the caller closes, or the reason of a failure. */
    record Placed(@Nullable PendingFile file, @Nullable StorageException failure) {
        /** Returns the file, or throws the failure. */
        public PendingFile orThrow() throws StorageException {
            if (file == null) {
                throw Objects.requireNonNull(failure, "failure");
            }
            return file;
        }
    }

    /** A complete and verified partial file with its digests, as input for {@link #keep}. */
    record Whole(PartialFile file, PrefixDigests digests) {}

    /**
     * The outcome of publishing one file.
     *
     * @param failure the reason of a failure, or null
     */
    record Outcome(Result result, @Nullable StorageException failure) {
        static Outcome of(Result result) {
            return new Outcome(result, null);
        }

        static Outcome failed(StorageException failure) {
            return new Outcome(Result.FAILED, failure);
        }

        public boolean isAtPath() {
            return result == Result.PUBLISHED || result == Result.ALREADY_HERE;
        }
    }

    /** The kinds of outcomes of publishing one file. */
    enum Result {
        PUBLISHED,
        /** The path already has this content. */
        ALREADY_HERE,
        /** The manifest has different content at the path, or none. */
        SUPERSEDED,
        /** The manifest is being loaded, or an unfinished change or registration in place will publish this path. Try again. */
        POSTPONED,
        FAILED,
        /**
         * The file was not tried, because the thread was interrupted or another file of its change failed. The bytes
         * are kept.
         */
        NOT_BEGUN
    }

    /**
     * The outcome of a change, or of publishing several files.
     *
     * @param files the outcome for each file, in order
     * @param removed the files that lost their path and were not replaced. Some were removed only because a path cannot be both a file and
     *     a directory
     * @param hasChanged false if nothing was done. If true and a file has failed, a file system operation failed and the caller must retry
     */
    record Changed(List<Outcome> files, List<PublishedFile> removed, boolean hasChanged) {}

    /**
     * The effect of one switch.
     *
     * @param published the files that got their path
     * @param replaced the previous files at these paths
     * @param removed the files that lost their path and were not replaced
     */
    record Switched(List<FileEntry> published, Map<FilePath, FileEntry> replaced, List<FileEntry> removed) {}

    /**
     * The outcome of removing the file of a path.
     *
     * @param file the removed file, or null
     */
    record Removal(@Nullable PublishedFile file, boolean isPostponed) {
        /** Nothing was removed: the path has no published file, or the manifest has it again. */
        static final Removal NOTHING = new Removal(null, false);
        /** The manifest is being loaded or is applying a change. Try again. */
        static final Removal POSTPONED = new Removal(null, true);
    }

    /** The result of {@link #open}. The opened copy may be published or kept. */
    sealed interface Opening {
        record Opened(OpenFile file) implements Opening {}

        /** There is a file that must be hashed first. The caller should retry soon. */
        record NotReady() implements Opening {}

        record NotHere() implements Opening {}
    }
}
