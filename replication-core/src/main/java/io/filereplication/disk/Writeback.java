package io.filereplication.disk;

import io.filereplication.StorageException;
import io.filereplication.time.Scheduler;
import java.nio.ByteBuffer;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.Lock;
import org.jspecify.annotations.Nullable;

/**
 * Opens new files for writing, and fsyncs a large file in the background while it grows, so that the final fsync is
 * short. Thread-safe.
 *
 * <p>After a failed fsync, the disk lacks bytes that can still be read, and no later fsync reports that. One failure
 * therefore invalidates the file: further writes fail, and the file is deleted when it is closed. If the process exits
 * before that, the next process rewrites the bytes that it reads.
 */
public final class Writeback {
    /** A file is synced each time after this number of bytes. */
    private static final long SYNC_BYTES = 32 << 20;

    private final Disk disk;
    private final Scheduler scheduler;
    private final long syncBytes;
    /** Files whose last fsync may have failed: those of an earlier process, and those that could not be deleted. */
    private final Set<String> doubted = ConcurrentHashMap.newKeySet();
    /**
     * True while any file is synced in the background. Other files try again at their next write, so one thread is
     * enough.
     */
    private final AtomicBoolean isBusy = new AtomicBoolean();

    public Writeback(Disk disk, Scheduler scheduler) throws StorageException {
        this(disk, scheduler, SYNC_BYTES);
    }

    public Writeback(Disk disk, Scheduler scheduler, long syncBytes) throws StorageException {
        this.disk = disk;
        this.scheduler = scheduler;
        this.syncBytes = syncBytes;
        disk.list(Names.PARTIAL).forEach(name -> doubted.add(Names.inPartial(name)));
    }

    /** Opens a file like {@link Disk#write}. After {@link Disk.Writer#sync}, the file must not be written any more. */
    public Disk.Writer write(String name) throws StorageException {
        return new GrowingFile(name, disk.write(name));
    }

    private final class GrowingFile implements Disk.Writer {
        private final String name;
        private final Disk.Writer out;
        /** The disk may lack bytes before this position. */
        private long doubtedBytes;
        /** All bytes before this position were written again. */
        private long rewrittenBytes;

        private long unsyncedBytes;
        /** Held while the file is synced or closed. */
        private final Lock syncing = scheduler.newLock();

        private boolean isDurable;
        private boolean isClosed;
        private volatile @Nullable StorageException failure;

        GrowingFile(String name, Disk.Writer out) {
            this.name = name;
            this.out = out;
            this.doubtedBytes = doubted.contains(name) ? out.length() : 0;
        }

        @Override
        public long length() {
            return out.length();
        }

        @Override
        public int read(ByteBuffer target, long position) throws StorageException {
            int begin = target.position();
            int count = out.read(target, position);
            if (count > 0 && position < doubtedBytes) {
                // Rewrite the bytes: an fsync flushes only pages that were dirtied since the previous fsync, even if
                // that one failed.
                write(target.duplicate().flip().position(begin), position);
                if (position <= rewrittenBytes) {
                    rewrittenBytes = Math.max(rewrittenBytes, position + count);
                }
            }
            return count;
        }

        @Override
        public void write(ByteBuffer bytes, long position) throws StorageException {
            requireIntact();
            unsyncedBytes += bytes.remaining();
            out.write(bytes, position);
            syncIfDue();
        }

        @Override
        public void append(ByteBuffer... parts) throws StorageException {
            requireIntact();
            unsyncedBytes += PartialFile.remaining(parts);
            out.append(parts);
            syncIfDue();
        }

        @Override
        public void bypassCache() {
            out.bypassCache();
        }

        @Override
        public void useCache() {
            out.useCache();
        }

        private void syncIfDue() {
            if (unsyncedBytes >= syncBytes && isBusy.compareAndSet(false, true)) {
                unsyncedBytes = 0;
                if (!scheduler.tryExecute(this::syncEarly)) {
                    isBusy.set(false);
                }
            }
        }

        private void syncEarly() {
            syncing.lock();
            try {
                if (!isDurable && !isClosed) {
                    disk.sync(name);
                }
            } catch (StorageException e) {
                failure = e;
            } finally {
                syncing.unlock();
                isBusy.set(false);
            }
        }

        private void requireIntact() throws StorageException {
            StorageException failed = failure;
            if (failed != null) {
                throw new StorageException(failed.kind(), String.valueOf(failed.getMessage()), failed);
            }
        }

        @Override
        public void truncate(long length) throws StorageException {
            out.truncate(length);
            doubtedBytes = Math.min(doubtedBytes, length);
        }

        @Override
        public FileStamp sync() throws StorageException {
            syncing.lock();
            try {
                requireIntact();
                FileStamp stamp = out.sync();
                isDurable = true;
                return stamp;
            } catch (StorageException e) {
                failure = e;
                throw e;
            } finally {
                syncing.unlock();
            }
        }

        @Override
        public void close() {
            syncing.lock();
            try {
                if (!isClosed) {
                    isClosed = true;
                    out.close();
                    forget();
                }
            } finally {
                syncing.unlock();
            }
        }

        private void forget() {
            boolean isTrusted = failure == null && rewrittenBytes >= doubtedBytes;
            if (failure != null) {
                try {
                    disk.delete(name);
                    isTrusted = true; // a new file with this name has nothing to do with this one
                } catch (StorageException e) {
                    isTrusted = false;
                }
            }
            if (isTrusted) {
                doubted.remove(name);
            } else {
                doubted.add(name);
            }
        }
    }
}
