package io.filereplication.disk;

import io.filereplication.log.Closer;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.channels.OverlappingFileLockException;
import java.nio.file.OpenOption;
import java.nio.file.Path;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/**
 * An exclusive lock on a directory, such as a storage root. A file lock excludes other processes, and a static set
 * excludes other users in this process. The operating system releases the lock at the latest when the process ends.
 *
 * <p>The set is checked first. If a process closes any descriptor of a file, POSIX releases all its locks on that file.
 * A second attempt to open the lock file would therefore release the first lock.
 */
public final class DirectoryLock implements AutoCloseable {
    private static final Set<Object> LOCKED_HERE = ConcurrentHashMap.newKeySet();

    private final Object identity;
    private @Nullable FileChannel lockFile;
    private boolean closed;

    private DirectoryLock(Object identity) {
        this.identity = identity;
    }

    /**
     * Locks a directory with {@code lockFile}. Returns null if the directory is already locked.
     *
     * @param identity is equal for all paths that lead to the directory, such as its inode
     */
    public static @Nullable DirectoryLock take(Object identity, Path lockFile, OpenOption... options)
            throws IOException {
        if (!LOCKED_HERE.add(identity)) {
            return null;
        }
        DirectoryLock lock = new DirectoryLock(identity);
        boolean isHeld = false;
        try {
            lock.lockFile = FileChannel.open(lockFile, options);
            isHeld = lock.lockFile.tryLock() != null;
            return isHeld ? lock : null;
        } catch (OverlappingFileLockException e) {
            return null;
        } finally {
            if (!isHeld) {
                lock.close();
            }
        }
    }

    /** Releases the directory. Idempotent. */
    @Override
    public synchronized void close() {
        if (!closed) {
            closed = true;
            if (lockFile != null) {
                Closer.closeQuietly(lockFile);
            }
            LOCKED_HERE.remove(identity);
        }
    }
}
