package io.filereplication.store;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.StorageException;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The read-only queries that the parts of {@link LocalFiles} share: which files this node has.
 *
 * <p>Thread-safe. Methods marked "From memory" or "Never blocks" do no I/O. The others must not be called on the thread
 * that applies the log.
 */
public interface StoreQueries {
    /** Returns the file that is published at {@code path}, or null. From memory. */
    @Nullable
    PublishedFile published(FilePath path);

    /** Returns true if the journal says that the entry's content is published at its path. From memory. */
    boolean isPublished(FileEntry entry);

    /**
     * Like {@link #isPublished}, but also true for a copy that awaits its verification or cannot be read. From memory.
     */
    boolean mayBePublished(FileEntry entry);

    /**
     * Returns at most {@code limit} published files after the path {@code after}, in path order. Null starts at the
     * first file. From memory.
     */
    List<PublishedFile> page(@Nullable FilePath after, int limit);

    /**
     * Returns true if the entry's bytes are kept without a path, and were verified for this entry, so a view may link
     * them. Does not check the disk. From memory.
     */
    boolean isKept(FileEntry entry);

    /**
     * Like {@link #isKept}, but false for a deleted or replaced file, which {@link PullStore#receive} must hash before
     * it is published again.
     */
    boolean isPublishable(FileEntry entry);

    /** Number of bytes of the entry's content received so far. */
    long received(FileEntry entry) throws StorageException;

    /**
     * Returns why the store distrusts the manifest and therefore deletes no files, or null. A manifest is distrusted if
     * it is older than the journal or has a different history. This happens if the Raft directory was lost, restored or
     * taken from another cluster. From memory.
     */
    @Nullable
    String distrust();

    /** Returns true if the store distrusts a manifest that lacks a published path. From memory. */
    boolean hasUnregistered();

    /**
     * Returns the files that this node removes after {@link LocalFiles#trust}. There are none while {@link #distrust}
     * returns null.
     */
    LocalFiles.Surplus surplus() throws StorageException;
}
