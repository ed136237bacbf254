package io.filereplication.disk;

import io.filereplication.StorageException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Empty files that keep some inodes of a file system for elections, log segments, snapshots and deletes. Java cannot
 * count the free inodes, so only a file that cannot be created shows that none is left. The reserve is then
 * <em>released</em>: its files are deleted, and no storage root admits a new file or directory until they are restored.
 *
 * <p>The storage roots of a server on one file system share a reserve, whose files are in the first of them. A closed
 * root has none. A reserve without a root admits everything.
 *
 * <p>Thread-safe. The lock is held across I/O.
 */
public final class InodeReserve {
    static final int BASE_FILES = 32;
    /** An election opens a log segment, and may do so in the application's group too. */
    static final int FILES_PER_ROOT = 2;
    /** The reserve counts as complete only if this many further files can be created. */
    static final int MARGIN_FILES = 4;
    /**
     * After a release, the margin is checked before each of this many files. A trash that gives way keeps the disk
     * almost full, so a put would often take the very last inode without failing.
     */
    private static final int CAREFUL_ADMISSIONS = 10_000;

    private static final Logger LOG = LoggerFactory.getLogger(InodeReserve.class);

    private final Lock lock = new ReentrantLock();
    /** Guarded by the lock, like the next field. */
    private final List<Disk> roots = new ArrayList<>();

    private int files;
    /** The number of admissions that still check the reserve. Written under the lock, like the next field. */
    private volatile int checks;

    private volatile boolean isReleased;

    /** Adds a root, and deletes the files that a killed process has left there. */
    void add(Disk root) {
        locked(() -> {
            deleteFiles(root);
            roots.add(root);
            checks = Math.max(1, checks);
        });
    }

    /** Removes a root that is about to close. The next root gets its files with the next probe or admission. */
    void remove(Disk root) {
        locked(() -> {
            if (roots.indexOf(root) == 0) {
                deleteFiles(root);
                files = 0;
                checks = Math.max(1, checks);
            }
            roots.remove(root);
        });
    }

    /** Returns true if a new file or directory may be created. Usually needs no I/O. */
    @SuppressWarnings("NonAtomicVolatileUpdate") // The lock guards each write.
    boolean admits() {
        if (checks > 0 && !isReleased) {
            locked(() -> {
                if (checks > 0 && !isReleased) {
                    checks--;
                    restore();
                }
            });
        }
        return !isReleased;
    }

    /** Deletes the files, because the disk had no space for another file or directory. */
    void release() {
        locked(() -> {
            if (!roots.isEmpty()) {
                isReleased = true;
                checks = CAREFUL_ADMISSIONS;
                files = 0;
                deleteFiles(roots.get(0));
            }
        });
    }

    /**
     * The periodic check of one root. Returns false if the reserve is released. Only the first root tries to restore
     * it, because each futile attempt takes all free inodes for a moment.
     *
     * @param hasWritten true if the node may have used inodes since the last probe. An idle node writes nothing
     */
    public boolean probe(Disk root, boolean hasWritten) {
        locked(() -> {
            if (isReleased ? roots.indexOf(root) == 0 : hasWritten || files < size()) {
                restore();
            }
        });
        return !isReleased;
    }

    /**
     * Creates the missing files and checks the margin. Releases the reserve if the disk has too few inodes for that.
     */
    public void restore() {
        locked(() -> {
            try {
                if (!roots.isEmpty()) {
                    fill(roots.get(0));
                }
                isReleased = false;
            } catch (StorageException e) {
                LOG.debug("Cannot restore the reserve of inodes", e);
                if (e.kind() == StorageException.Kind.NO_ROOM) {
                    release();
                } else {
                    isReleased = false; // Another fault of one root must not stop the others.
                }
            }
        });
    }

    private void fill(Disk root) throws StorageException {
        if (root.isFree(Names.RESERVE)) { // Cleanup jobs delete empty files and directories.
            files = 0;
            root.makeDirectory(Names.RESERVE);
        }
        for (; files < size() + MARGIN_FILES; files++) {
            root.write(Names.RESERVE + "/" + files).close();
        }
        for (; files > size(); files--) {
            root.delete(Names.RESERVE + "/" + (files - 1));
        }
    }

    private int size() {
        return BASE_FILES + FILES_PER_ROOT * roots.size();
    }

    private static void deleteFiles(Disk root) {
        try {
            for (String name : root.list(Names.RESERVE)) {
                root.delete(Names.RESERVE + "/" + name);
            }
        } catch (StorageException e) {
            LOG.debug("Cannot delete the reserve of inodes", e);
        }
    }

    private void locked(Runnable action) {
        lock.lock();
        try {
            action.run();
        } finally {
            lock.unlock();
        }
    }
}
