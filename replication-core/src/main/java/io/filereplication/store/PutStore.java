package io.filereplication.store;

import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.OpenFile;
import io.filereplication.StorageException;
import java.io.IOException;
import java.util.List;
import java.util.Objects;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * The part of {@link LocalFiles} that the writer uses to keep the files of a change until the log has decided.
 *
 * <p>Thread-safe. Methods marked "From memory" or "Never blocks" do no I/O. The others must not be called on the thread
 * that applies the log.
 */
public interface PutStore extends StoreQueries, FileSource {
    // New bytes.

    /**
     * Starts writing the content of {@code path}, which is not registered yet.
     *
     * @param sizeHint number of bytes to reserve; 0 if the size is unknown
     * @throws StorageException with {@link StorageException.Kind#BUSY} if the limit of concurrent puts is reached
     */
    PutFile beginPut(FilePath path, long sizeHint) throws StorageException;

    /**
     * Writes the bytes of {@code parts}, one after another, as the content of {@code path}, and verifies each part. The
     * first parts may have been concatenated and verified already, and are then not opened.
     *
     * @throws StorageException like {@link #beginPut}, or if a part is damaged. Its repair is then requested
     */
    PendingFile concatenate(FilePath path, List<FileEntry> parts, Sources sources)
            throws IOException, StorageException, InterruptedException;

    /** Supplies the parts of {@link #concatenate}, on the thread of its caller. */
    interface Sources {
        /** Opens a part with {@link FileSource#open}, and may wait until it is here. */
        OpenFile open(FileEntry part) throws IOException, StorageException, InterruptedException;
    }

    // Files that are registered in place.

    /**
     * Passes each file on the disk to {@code visitor}, in no order, if its path begins with {@code prefix} and this
     * node has not published it. While the manifest is {@linkplain #distrust distrusted}, published files are included
     * too. An unreadable subdirectory is reported and skipped.
     */
    void unpublished(String prefix, Found visitor) throws StorageException;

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
     * @param isFile true for a file whose name cannot be a path, and for a directory that cannot be read and so may
     *     have files; false for a link, a device or another file system
     * @param reason completes a sentence that begins with the name
     */
    record Unregistrable(String name, boolean isFile, String reason) {}

    /**
     * Keeps files that are already in place at their paths, so that they can be registered there. Hashes each file, and
     * fsyncs each file and each directory once. Files fail independently, for example if one changes in the meantime.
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
     * The result of {@link #keepPlaced(List)} for one file: a file that the caller closes, or the reason of a failure.
     */
    record Placed(@Nullable PendingFile file, @Nullable StorageException failure) {
        /** Returns the file, or throws the failure. */
        public PendingFile orThrow() throws StorageException {
            if (file == null) {
                throw Objects.requireNonNull(failure, "failure");
            }
            return file;
        }
    }

    // Restores, moves and copies.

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

    /** See {@link PullStore#hashAndPromise}. The writer verifies a file in this way before it registers it again. */
    PullStore.HashedCopy hashAndPromise(FileEntry entry, LongConsumer progress) throws StorageException;
}
