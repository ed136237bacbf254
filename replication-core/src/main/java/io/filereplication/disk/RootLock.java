package io.filereplication.disk;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.channels.FileLock;
import java.nio.channels.OverlappingFileLockException;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/**
 * An exclusive lock on a storage root. A file lock excludes other processes, and a static set of roots excludes other users in this
 * process.
 *
 * <p>The set is checked first. If a process closes any descriptor of a file, POSIX releases all its locks on that file. A second attempt to
 * open the lock file would therefore release the first lock.
 */
final class RootLock implements AutoCloseable {
    private static final Set<FileIdentity> LOCKED_HERE = ConcurrentHashMap.newKeySet();

    private final FileIdentity root;
    private final FileChannel lockFile;
    private boolean closed;

    private RootLock(FileIdentity root, FileChannel lockFile) {
        this.root = root;
        this.lockFile = lockFile;
    }

    /** Locks {@code root} with {@code lockFile}. The root is identified by its inode, not by its path. Returns null if the root is already locked. */
    static @Nullable RootLock take(FileIdentity root, Path lockFile) throws IOException {
        if (!LOCKED_HERE.add(root)) {
            return null;
        }
        RootLock taken = null;
        try {
            FileChannel channel = lock(lockFile);
            taken = channel == null ? null : new RootLock(root, channel);
            return taken;
        } finally {
            if (taken == null) {
                LOCKED_HERE.remove(root);
            }
        }
    }

    private static @Nullable FileChannel lock(Path lockFile) throws IOException {
        FileChannel channel = FileChannel.open(
                lockFile, StandardOpenOption.WRITE, StandardOpenOption.CREATE, LinkOption.NOFOLLOW_LINKS);
        FileLock held = null;
        try {
            held = channel.tryLock();
        } catch (OverlappingFileLockException e) {
            held = null;
        } finally {
            if (held == null) {
                channel.close();
            }
        }
        return held == null ? null : channel;
    }

    /** Releases the root. Idempotent. */
    @Override
    public synchronized void close() {
        if (closed) {
            return;
        }
        closed = true;
        try {
            lockFile.close();
        } catch (IOException e) {
            // The operating system releases the lock at the latest when the process ends.
            return;
        } finally {
            LOCKED_HERE.remove(root);
        }
    }
}
