package io.filereplication.store;

import io.filereplication.FileEntry;
import io.filereplication.StorageException;
import io.filereplication.disk.Disk;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/**
 * The part of {@link LocalFiles} that views use to link files into their directories.
 *
 * <p>Thread-safe. Methods marked "From memory" or "Never blocks" do no I/O. The others must not be called on the thread
 * that applies the log.
 */
public interface ViewStore extends StoreQueries {
    /** Returns the published files as they are between two switches, in path order. */
    List<FileEntry> allPublished();

    /**
     * Adds hard links to these files to a view, whether they are published or kept. The files use disk space until the
     * view is deleted. No switch runs meanwhile, so pass a long list in slices. {@link Disk#show} describes the other
     * parameters and the failures.
     *
     * @return the first file that is not on this node, or that another program has replaced. If there is one, the
     *     caller must delete the view, unless {@code created} is empty
     */
    Optional<FileEntry> link(List<FileEntry> files, Path directory, Set<String> created) throws StorageException;

    /** See {@link Disk#copyRootAccess}. Call this before the directory gets a link. */
    void copyRootAccess(Path directory);

    /**
     * Creates the hard link {@code target} to a verified copy of this content, whether it is published, kept or in the
     * trash. May hash the file. {@link Disk.Reader#link} describes the failures.
     *
     * @return false if this node has no such copy
     */
    boolean linkFile(FileEntry file, Path target) throws StorageException;

    /**
     * Like {@link #link}, but may link bytes that another program has put at a path. The caller must hash each link.
     */
    Optional<FileEntry> linkUnchecked(List<FileEntry> files, Path directory, Set<String> created)
            throws StorageException;

    /**
     * Returns the inode that {@link #link} would link for each file, in order; 0 if the file is not here. Waits for a
     * running switch.
     */
    long[] inodes(List<FileEntry> files);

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
}
