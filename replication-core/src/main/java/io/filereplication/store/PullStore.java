package io.filereplication.store;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.PrefixDigests;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.PartialFile;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.LongConsumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * The part of {@link LocalFiles} that the puller uses to receive, promise, publish and remove files.
 *
 * <p>Thread-safe. Methods marked "From memory" or "Never blocks" do no I/O. The others must not be called on the thread
 * that applies the log.
 */
public interface PullStore extends StoreQueries, FileSource {
    // Events of the manifest.

    /**
     * Tells the store that the writer session of this process is open, so the manifest is at least as new as the local
     * files. From now on, files may be removed and collected, unless the manifest does not match the files: see
     * {@link #distrust}. Call this before the first publish or removal.
     */
    void opened() throws StorageException;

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

    /** Tells the store the new attributes of a file, for a later restore. Never blocks. */
    void attributesChanged(FileEntry entry);

    /**
     * Compares the kept files with the manifest, because an installed snapshot skips puts and deletes. Call
     * {@link #recordTrashClaims} afterwards, or a restart treats the deleted files as garbage. From memory.
     */
    void snapshotInstalled();

    /**
     * Writes the decisions of {@link #deregistered} to the journal now instead of in the background. Call this before
     * taking a snapshot, because a restart does not replay the log entries that the snapshot covers.
     *
     * @return false if the store has closed with decisions that it has not written. A failure of the disk is only
     *     logged
     */
    boolean recordTrashClaims();

    // Checking the files at their paths.

    /** Looks up on the disk whether the entry's path has the entry's content. Does not hash the file. */
    Presence lookUp(FileEntry entry) throws StorageException;

    /**
     * Hashes the file at the entry's path and remembers the result. Reads at most {@code bytesPerSecond}; 0 means no
     * limit.
     *
     * @return {@link Presence#HERE}, or {@link Presence#ABSENT} if there is no file or its content differs
     */
    Presence verify(FileEntry entry, long bytesPerSecond) throws StorageException, InterruptedException;

    /**
     * Hashes the published file of this entry if its stored digests or checksums are lost. Reads at most
     * {@code bytesPerSecond}, and no reader waits for this hash. Requests the repair of a damaged file.
     */
    void buildChecksums(FileEntry entry, long bytesPerSecond) throws StorageException, InterruptedException;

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
     * Returns the position that was last passed to {@link #recordScrub}, even before a restart. Empty if there is none.
     */
    String scrub();

    void recordScrub(String progress) throws StorageException;

    // Receiving.

    /**
     * Opens the partial file of {@code entry} to receive the missing bytes, and reserves space for it; see
     * {@link FreeSpace}. A file above 1 MiB is returned complete if this node has its content under another path, or
     * has the parts from which it is concatenated. The call may then take as long as a local copy.
     *
     * @throws StorageException with {@link StorageException.Kind#NO_ROOM} if the file does not fit
     */
    PartialFile receive(FileEntry entry) throws StorageException;

    /**
     * Returns true if a kept file of this path and content must be hashed before any use. After {@link #receive}, that
     * means that the file cannot be read. From memory.
     */
    boolean hasDoubtedCopy(FilePath path, Sha256 sha256);

    /**
     * Like {@link #receive(FileEntry)}, but the partial file begins with the bytes of {@code prefetched}, a result of
     * {@link #prefetch}. The caller discards that file afterwards.
     */
    PartialFile receive(FileEntry entry, PartialFile prefetched) throws StorageException;

    /**
     * Opens a partial file for an upload, whose size is unknown. The file reserves space as it grows, and never evicts
     * files from the trash.
     */
    PartialFile prefetch(FileEntry upload) throws StorageException;

    /**
     * Records that this node will not relay a file, because its disk has failed or its filter excludes the file; see
     * {@link #cannotRelay}. From memory.
     */
    void relayFailed(FileEntry entry);

    /**
     * Makes verified files durable, several in parallel, and keeps them until they are published. Closes all partial
     * files.
     *
     * @return for each file, in order, the failure, or empty if the file is kept
     */
    List<Optional<StorageException>> keep(List<Whole> files);

    /** A complete and verified partial file with its digests, as input for {@link #keep}. */
    record Whole(PartialFile file, PrefixDigests digests) {}

    /**
     * Calls {@code watcher} with the path of a kept file whenever {@link #isPublishable} may have changed for it,
     * except when the file is published. The watcher must not block or do I/O.
     */
    void watchKept(Consumer<FilePath> watcher);

    // Promising.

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
     * Hashes this node's copies of the entry's content until one is intact. Unless that copy is published at the
     * entry's path, it is promised immediately, so that the collector spares it. A copy above 1 MiB may come from any
     * path. Damaged copies are no longer used, and are fetched again if they are published.
     *
     * @param progress gets the length of each piece that was read
     */
    HashedCopy hashAndPromise(FileEntry entry, LongConsumer progress) throws StorageException;

    /** The intact copy that a hash has found. Another member may count on it only after {@link PullStore#promise}. */
    enum HashedCopy {
        /** The file is published at the entry's path. It was not promised, because the collector cannot delete it. */
        PUBLISHED,
        /** The file is kept and promised, but its name may not be durable yet. */
        PROMISED,
        /** There is no intact copy, so the bytes must be fetched. */
        NONE
    }

    // Publishing.

    /** Gives kept files their paths in one step. The paths must differ. Checks the manifest again for each file. */
    Changed publish(List<FileEntry> files);

    /**
     * Applies one change of the log in one switch, or not at all: publishes kept files and removes the files of other
     * paths. Does not compare the files with the manifest, which may be newer.
     *
     * @param isDue called while no other thread can change a path; if it returns false, nothing is done
     */
    Changed change(List<FileEntry> files, List<FilePath> removed, BooleanSupplier isDue);

    /**
     * The outcome of a change, or of publishing several files.
     *
     * @param files the outcome for each file, in order
     * @param removed the files that lost their path and were not replaced. Some were removed only because a path cannot
     *     be both a file and a directory
     * @param hasChanged false if nothing was done. If true and a file has failed, a file system operation failed and
     *     the caller must retry
     */
    record Changed(List<Outcome> files, List<PublishedFile> removed, boolean hasChanged) {}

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
        /**
         * The manifest is being loaded, or an unfinished change or registration in place will publish this path. Try
         * again.
         */
        POSTPONED,
        /** The manifest is applying a change of several paths, which may include this one. Try again afterwards. */
        MID_CHANGE,
        FAILED,
        /**
         * The file was not tried, because the thread was interrupted or another file of its change failed. The bytes
         * are kept.
         */
        NOT_BEGUN
    }

    /**
     * Calls {@code watcher} after each switch, in the order of the switches. The next switch waits for the call, so
     * {@code watcher} must not block or do I/O.
     */
    void watchSwitches(Consumer<Switched> watcher);

    /**
     * The effect of one switch.
     *
     * @param published the files that got their path
     * @param replaced the previous files at these paths
     * @param removed the files that lost their path and were not replaced
     */
    record Switched(List<FileEntry> published, Map<FilePath, FileEntry> replaced, List<FileEntry> removed) {}

    // Removing.

    /**
     * Removes the files of these paths if the manifest no longer has the path, or has a content that this node does not
     * need. The files are kept for a while.
     *
     * @return the outcome for each path, in order
     */
    List<Removal> remove(List<FilePath> paths) throws StorageException, InterruptedException;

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

    /**
     * Returns the paths of deleted entries whose file may still be on the disk, although the journal does not list it.
     * {@link #remove} and {@link #change} remove such a file only if it has the deleted content. From memory.
     */
    List<FilePath> leftovers();

    /**
     * Returns up to {@value #MAX_UNDELETED} files that the log has deleted, but that could not be removed from the
     * disk, each with the reason. From memory.
     */
    Map<FilePath, String> undeleted();

    int MAX_UNDELETED = 1_000;

    // Free space.

    /** Returns true if this many bytes can be written without deleting anything. */
    boolean hasSpace(long bytes) throws StorageException;

    /**
     * Tells the store that a view with deleted files was removed, so a recent shortage of space may be over. Never
     * blocks.
     */
    void spaceFreed();

    /**
     * Deletes the files that no log entry can need any more, or moves them to the trash. Enforces the limits of the
     * trash.
     *
     * @param isRequested selects, by their {@linkplain io.filereplication.disk.Names#of names}, the kept and partial
     *     files of puts that are still running. Those files stay
     */
    void collect(Predicate<String> isRequested) throws StorageException;

    /** Like {@link #collect(Predicate)}, if no put is running. */
    default void collect() throws StorageException {
        collect(name -> false);
    }
}
