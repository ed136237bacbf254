package io.filereplication.store;

import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.StorageException;
import io.filereplication.trash.TrashLimits;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.ObjLongConsumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The files of one group on this node's disk. {@link Store} is the implementation. Each user gets the part it needs:
 *
 * <ul>
 *   <li>the writer a {@link PutStore}
 *   <li>the puller a {@link PullStore}
 *   <li>the server a {@link FileSource}
 *   <li>views a {@link ViewStore}
 * </ul>
 *
 * <p>This interface adds the methods for the status and for an operator's commands.
 *
 * <p>Thread-safe. Methods marked "From memory" or "Never blocks" do no I/O. The others must not be called on the thread
 * that applies the log.
 */
public interface LocalFiles extends PullStore, PutStore, ViewStore, AutoCloseable {
    /**
     * Like {@link #open}, for a reader that does not hash the file. A read of a damaged block fails, and starts the
     * repair. If the checksums are lost, waits for a hash of the file, and does not open it if that finds damage.
     */
    Opening openVerified(FileEntry entry) throws StorageException;

    /**
     * Starts the hash for which {@link #openVerified} would wait, if there is one, and completes at its end. Ending the
     * future does not stop the hash. The callbacks must not block.
     */
    CompletableFuture<?> awaitChecksums(FileEntry entry) throws StorageException;

    // Status.

    /** Checks on the disk if there is a file at {@code path}, with any content. */
    boolean exists(FilePath path) throws StorageException;

    /** Checks on the disk if there is a directory at {@code path}. A link to a directory does not count. */
    boolean isDirectory(FilePath path) throws StorageException;

    /**
     * Lists the files of other programs that have lost their paths to registered files, and are still in {@code kept/}.
     * The visitor gets each name below the storage root, and the size.
     */
    void foreignFiles(ObjLongConsumer<String> visitor) throws StorageException;

    /** Returns true while a put, copy or registration on this node has not ended. Never blocks. */
    boolean isPutting();

    /**
     * Returns false if the disk lacks inodes for its {@link io.filereplication.disk.InodeReserve}, although the trash
     * has given way. Checks a complete reserve only if the node {@code hasWritten} since the last call.
     */
    boolean probeInodes(boolean hasWritten);

    /** A number that changes with each switch, also across restarts. From memory. */
    long lastSwitch();

    /**
     * Tells {@code watcher} of each path that gets or loses its file, or whose file is doubted or repaired. It must not
     * block or do I/O.
     */
    void watchPublished(Consumer<FilePath> watcher);

    // The history of the files.

    /**
     * Returns the history and the last log index of the published files, or null if they are unknown or
     * {@link #distrust}ed. From memory.
     */
    @Nullable
    Journaled journaled();

    /**
     * Reports where the log of an only voter ended at the start. If the journal is beyond that entry, {@link #opened}
     * distrusts the manifest, even though new entries have taken the lost indexes by then. Never blocks.
     */
    void logEndedAt(@Nullable UUID history, long index);

    /** The position in the Raft log that the journal has recorded last. */
    record Journaled(UUID history, long index) {}

    /**
     * Returns the files that this node had before it stopped trusting the manifest, and that have since lost their path
     * to a file of the manifest. The list is sorted by path, and is empty while {@link #distrust} returns null. Does no
     * I/O.
     */
    List<DeletedFile> displaced();

    /**
     * Accepts the manifest after an operator has confirmed it. Files that are not registered are removed from now on,
     * and the time in the trash of the {@link #displaced} files begins.
     */
    void trust() throws StorageException;

    // The trash.

    /**
     * Returns the files of the trash whose paths begin with {@code prefix}, sorted by path and then by time. A content
     * that a path has lost several times can appear several times. A file belongs to the trash as soon as it has lost
     * its path. The stream reads the disk as it goes, needs little heap, and holds nothing that must be closed.
     */
    Stream<DeletedFile> deleted(String prefix);

    /** Returns true if the trash has the file of this entry. */
    boolean isInTrash(FileEntry entry) throws StorageException;

    /** The size and the limits of the trash. From memory. */
    TrashStatus trash();

    /**
     * The state of the trash.
     *
     * @param bytes the sum of the files' sizes
     * @param oldest when the oldest file lost its path; null if there is none
     * @param maxBytes the limit for the sum of the files' {@linkplain TrashLimits#countedBytes counted bytes}; 0 if the
     *     trash is off
     * @param earlyFiles the files that this process has evicted before they expired, because of that limit or for free
     *     space
     */
    record TrashStatus(long files, long bytes, @Nullable Instant oldest, long maxBytes, long earlyFiles) {}

    /**
     * Permanently deletes files of the trash. A recently deleted file must stay until its round is over, and ending a
     * round needs a quorum. The call waits at most {@code timeout} for such files.
     *
     * @param path empty for all files. Otherwise a file, or a directory with or without a '/' at its end
     */
    Emptied emptyTrash(String path, Duration timeout) throws StorageException, InterruptedException;

    /**
     * The result of {@link #emptyTrash}.
     *
     * @param files the number of files that are gone
     * @param bytes their size
     * @param remainingFiles the files that are still on the disk or still being fetched, because a log entry or a view
     *     may need them. They are deleted as soon as possible
     */
    record Emptied(long files, long bytes, long remainingFiles) {}

    /** Closes the disk. Idempotent. */
    @Override
    void close();

    /**
     * The files of another history that the manifest does not have: those at unregistered paths, and the versions that
     * the manifest has replaced or is about to replace. A path counts once for each such version.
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
}
