package io.filereplication.disk;

import io.filereplication.StorageException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * The file system operations that the store needs, for one directory tree. {@link LocalDisk} is the real
 * implementation. The tests have a fake that loses everything that was not fsynced.
 *
 * <p><b>Names</b> are relative to the root, with {@code /} between the segments. The root is {@code ""}. A symbolic
 * link at the end of a name is never followed.
 *
 * <p><b>Durability:</b> only {@link #sync} protects against a power loss. To make bytes durable, sync the file. To make
 * a name (a directory entry) durable, sync its directory.
 *
 * <p><b>Threads:</b> thread-safe. Every method does I/O. An interrupt aborts only reads and writes, with
 * {@link StorageException.Kind#INTERRUPTED}.
 */
public interface Disk extends AutoCloseable {
    /**
     * Returns the attributes of the file, directory or other object with this name, like {@code lstat}, or null if
     * there is none. An error, such as a directory that cannot be entered, is thrown and never taken for absence.
     */
    @Nullable
    Seen stat(String name) throws StorageException;

    /**
     * Returns true if nothing has this name. Cheaper than {@link #stat}, but may also return true after an error, so
     * use it only where a wrong result loses nothing.
     */
    boolean isFree(String name) throws StorageException;

    /**
     * Returns false if no file has this name. Even cheaper than {@link #isFree}, and as unreliable after an error.
     * Misses a dangling symbolic link.
     */
    boolean mayBeFile(String name) throws StorageException;

    /**
     * Checks that files can be created, replaced and deleted at this name. Has no lasting effect, so that a change of
     * several files can be checked before it begins.
     *
     * @param writable the directories that have passed this check for the same change; the call adds the directory of
     *     {@code name}
     * @throws StorageException with {@link StorageException.Kind#IN_THE_WAY} if only an operator can make this possible
     */
    void requireChangeable(String name, Set<String> writable) throws StorageException;

    /**
     * Explains a failure to read or link a file that another program wrote.
     *
     * @throws StorageException with {@link StorageException.Kind#IN_THE_WAY} if the file belongs to another user
     */
    void requireOwn(String name) throws StorageException;

    /** Lets the readers of published files read a file that another program wrote, and the directories above it. */
    void admitReaders(String name) throws StorageException;

    /**
     * Makes a file read-only under all its names, without changing its stamp. Never fails, and is not durable. Do not
     * call this for a file in {@code partial/}, which a later attempt could then not continue.
     */
    void makeReadOnly(String name);

    /**
     * Returns a function that gives equal results for <em>twins</em>, or null if this disk has none. Twins are names
     * that the disk takes for the same, such as {@code A} and {@code a} on a Mac. The function may miss some, because
     * each file system has its own tables.
     */
    @Nullable
    UnaryOperator<String> folding();

    /**
     * Finds the first segment of {@code name} that exists only under another spelling, and returns the stored name:
     * {@code a/B} for {@code a/b/c}. Returns null if there is no such segment. If {@link #folding} misses the twin, the
     * result has the requested spelling.
     *
     * @param listed a cache that maps each listed name, and its folded form, to the stored name. Clear it after a name
     *     is deleted
     */
    default @Nullable String twinOf(String name, Map<String, String> listed) throws StorageException {
        UnaryOperator<String> fold = folding();
        if (fold == null || name.isEmpty()) {
            return null;
        }
        String directory = Names.directoryOf(name);
        String above = twinOf(directory, listed);
        if (above != null || name.equals(listed.get(name)) || stat(name) == null) {
            return above;
        }
        for (String last : listed.containsKey(fold.apply(name)) ? List.<String>of() : list(directory)) {
            String stored = directory.isEmpty() ? last : directory + "/" + last;
            listed.put(stored, stored);
            listed.putIfAbsent(fold.apply(stored), stored);
        }
        return name.equals(listed.get(name)) ? null : listed.getOrDefault(fold.apply(name), name);
    }

    /** Returns true if the file has more than one hard link. */
    boolean hasSecondName(String name) throws StorageException;

    /** Returns true if deleting this name frees the space of its file. False if that is unknown. */
    default boolean isLastName(String name) {
        try {
            return !hasSecondName(name);
        } catch (StorageException e) {
            return false;
        }
    }

    /**
     * Returns the names in a directory without their path, in no order. Empty if the directory does not exist.
     *
     * @throws StorageException with {@link StorageException.Kind#IN_THE_WAY} if this process may not read or enter the
     *     directory
     */
    List<String> list(String directory) throws StorageException;

    /**
     * Opens a file for reading, or returns null if there is none. The reader stays on the same inode if the file is
     * later renamed or replaced. Its stamp is that of this inode, even if this disk gives the name to another file
     * during the call.
     */
    @Nullable
    Reader read(String name) throws StorageException;

    /** Opens a file for writing. Creates it if it does not exist. */
    Writer write(String name) throws StorageException;

    /**
     * Creates the hard link {@code other}, which must not exist, to the file {@code name}.
     *
     * @throws StorageException with {@link StorageException.Kind#NO_LINKS} if the file belongs to another user, or the
     *     file system has no hard links
     */
    void link(String name, String other) throws StorageException;

    /**
     * Adds hard links to a view, which is a directory outside the root. If that fails, the view is deleted.
     *
     * @param links for each relative path in the directory, the name of the file below the root
     * @param created the directories that the view has, with "" for itself; empty for a new view. Gets those that this
     *     call creates
     * @throws StorageException if a new view exists already, or the view is on another file system
     */
    void show(Map<String, String> links, Path directory, Set<String> created) throws StorageException;

    /**
     * Gives a directory of views the group and the access bits of the root, so that it admits the same users. Does
     * nothing on a disk without permissions, and only warns if it fails.
     */
    void copyRootAccess(Path directory);

    /**
     * Resolves the symbolic links above a link or a view outside the root. Hold no lock meanwhile, because the path may
     * lead to a mount that hangs.
     *
     * @throws StorageException if the directory above {@code target} is missing or on another file system
     */
    Path resolveOutside(Path target) throws StorageException;

    /** Renames a file atomically. Replaces a file that already has the new name. */
    void rename(String name, String other) throws StorageException;

    /** Deletes a file or an empty directory. Returns false if it does not exist or is a directory with content. */
    boolean delete(String name) throws StorageException;

    /** Deletes a file that a failed operation left behind. An error is added to {@code failure} as suppressed. */
    default void deleteAfter(StorageException failure, String name) {
        try {
            delete(name);
        } catch (StorageException e) {
            failure.addSuppressed(e);
        }
    }

    /** Creates a directory if it does not exist. Its parent must exist. */
    void makeDirectory(String name) throws StorageException;

    /**
     * Makes the bytes of a file, or the names in a directory, durable. An interrupt does not abort the call.
     *
     * <p>After an error, delete the file. The operating system has then forgotten which bytes are missing on the disk:
     * reads still return all bytes, and a second sync would wrongly succeed.
     */
    void sync(String name) throws StorageException;

    /**
     * Like {@link #sync}, but the modification time need not become durable ({@code fdatasync}). This saves a write to
     * the file system's journal, unless the file has grown.
     */
    void syncBytes(String name) throws StorageException;

    /** Free and total space of the file system. */
    Space space() throws StorageException;

    /** While this reserve is released, new partial files and new directories fail for lack of space. */
    InodeReserve inodes();

    /** Closes the root. Afterwards, each call that would change the disk fails, also that of a writer. Idempotent. */
    @Override
    void close();

    /** The result of {@link Disk#stat}: a file type and attributes. The stamp is meaningful only for regular files. */
    record Seen(Kind kind, FileStamp stamp) {
        public boolean isFile() {
            return kind == Kind.FILE;
        }
    }

    /** The kinds of objects that a name can refer to. */
    enum Kind {
        FILE,
        DIRECTORY,
        /** A symbolic link, a pipe, a device, or a directory of another file system. */
        OTHER
    }

    /** A file opened for reading. Thread-safe. */
    interface Reader extends AutoCloseable {
        /** The attributes of the file when it was opened. */
        FileStamp stamp();

        /**
         * Reads up to {@code target.remaining()} bytes at {@code position}. Returns their number, or -1 at the end of
         * the file.
         */
        int read(ByteBuffer target, long position) throws StorageException;

        /**
         * Creates the hard link {@code target} to this file, outside the root.
         *
         * @return false if the file was renamed, replaced or changed since it was opened. There is no link then
         * @throws StorageException if {@code target} exists, is below the root, or is on another file system
         */
        boolean link(Path target) throws StorageException;

        @Override
        void close();
    }

    /** A file opened for writing. Used by one thread at a time. */
    interface Writer extends AutoCloseable {
        /** Length of the file in bytes. */
        long length();

        /** Like {@link Reader#read}. */
        int read(ByteBuffer target, long position) throws StorageException;

        /**
         * Writes all remaining bytes at {@code position}, which must not be above {@link #length()}. After an error,
         * any part of them may be written.
         */
        void write(ByteBuffer bytes, long position) throws StorageException;

        /**
         * Like {@link #write} of each part at the end of the file. One write of a full chunk costs ext4 half as much as
         * writes of its parts.
         *
         * <p>The write may still be in flight on return. If it then fails, a later call throws, and {@link #length()}
         * decreases.
         */
        void append(ByteBuffer... parts) throws StorageException;

        /**
         * A hint that nobody will read the file soon, so {@link #append} need not leave its first chunks in the page
         * cache.
         */
        void bypassCache();

        /** A hint that another member reads the next bytes at once, so they should stay in the page cache. */
        void useCache();

        /** Truncates the file to {@code length} bytes. */
        void truncate(long length) throws StorageException;

        /**
         * Makes the bytes durable. After an error or an interrupt, delete the file, as after {@link Disk#sync}.
         *
         * @return the attributes of the file after the sync
         */
        FileStamp sync() throws StorageException;

        @Override
        void close();
    }

    /**
     * The space of a file system in bytes.
     *
     * @param freeBytes bytes that can still be written
     * @param totalBytes size of the file system
     */
    record Space(long freeBytes, long totalBytes) {}
}
