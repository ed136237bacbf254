package io.filereplication.disk;

import io.filereplication.FileEntry;
import io.filereplication.NodeId;
import io.filereplication.PrefixDigests;
import io.filereplication.StorageException;
import io.filereplication.disk.Disk.Seen;
import io.filereplication.disk.SpaceReservations.Reservation;
import java.nio.ByteBuffer;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Writes received files to {@code partial/}. Names are relative to that directory. The caller ensures that a name is
 * not open twice, and is not collected while it is open.
 *
 * <p>Thread-safe.
 *
 * @param onUndeleted gets the failure if an empty file cannot be deleted when it is closed
 */
public record PartialFiles(Disk disk, Writeback writeback, Consumer<StorageException> onUndeleted) {

    /** The number of bytes that earlier attempts have not received. */
    public long missingBytes(FileEntry entry, String name) throws StorageException {
        Seen seen = disk.stat(Names.inPartial(name));
        long here = seen == null ? 0 : seen.stamp().sizeBytes();
        return here > entry.sizeBytes() ? entry.sizeBytes() : entry.sizeBytes() - here;
    }

    /**
     * Opens or creates a file. Empties a file that is longer than its entry.
     *
     * @param space the reservation for the missing bytes. It is released when the file is closed, or if this method
     *     throws
     * @param onClose the last step of closing the file. Does not run if this method throws
     */
    public Open open(FileEntry entry, String name, Reservation space, Runnable onClose) throws StorageException {
        Disk.Writer out = null;
        try {
            out = space.create(() -> writeback.write(Names.inPartial(name)));
            if (out.length() > entry.sizeBytes()) {
                out.truncate(0);
            }
            return new Open(entry, Names.inPartial(name), out, space, onClose);
        } catch (Throwable e) {
            space.close();
            if (out != null) {
                out.close();
            }
            throw e;
        }
    }

    /** The place of complete files. */
    @FunctionalInterface
    public interface Destination {
        /** Renames a durable file, which has the attributes {@code stamp}, out of {@code partial/}. */
        void add(FileStamp stamp) throws StorageException;
    }

    /** An open file in {@code partial/}. */
    public final class Open implements PartialFile {
        private final FileEntry entry;
        private final String path;
        private final Disk.Writer out;
        private final Reservation space;
        private final Runnable onClose;
        private volatile @Nullable Arrival arrival;
        private @Nullable FileStamp durable;
        private boolean isCommitted;
        private boolean isOpen = true;

        private Open(FileEntry entry, String path, Disk.Writer out, Reservation space, Runnable onClose) {
            this.entry = entry;
            this.path = path;
            this.out = out;
            this.space = space;
            this.onClose = onClose;
        }

        public boolean isOpen() {
            return isOpen;
        }

        private Disk.Writer out() {
            if (!isOpen) {
                throw new IllegalStateException(this + " is closed");
            }
            return out;
        }

        @Override
        public FileEntry entry() {
            return entry;
        }

        @Override
        public @Nullable PrefixDigests digests() {
            return null;
        }

        @Override
        public long length() {
            return out().length();
        }

        @Override
        public int read(ByteBuffer target, long position) throws StorageException {
            return out().read(target, position);
        }

        @Override
        public void append(ByteBuffer... parts) throws StorageException {
            space.use(PartialFile.remaining(parts));
            if (arrival != null && arrival.hadReader()) {
                out().useCache();
            }
            out().append(parts);
        }

        @Override
        public void bypassCache() {
            out().bypassCache();
        }

        @Override
        public void useCache() {
            out().useCache();
        }

        @Override
        public Arrival relay(Predicate<NodeId> isFor) {
            Arrival offered = new Arrival(disk, path, entry.sizeBytes(), isFor);
            arrival = offered;
            return offered;
        }

        /** The result of {@link #relay}; null before that call. Thread-safe. */
        public @Nullable Arrival arrival() {
            return arrival;
        }

        @Override
        public void truncate(long length) throws StorageException {
            if (arrival != null) {
                arrival.withdraw();
            }
            out().truncate(length);
        }

        /**
         * Makes the complete file durable. If the fsync fails, {@link Writeback} deletes the bytes. Only
         * {@link #commit} or {@link #close} may follow.
         */
        public FileStamp sync() throws StorageException {
            if (durable == null) {
                try (Disk.Writer written = out()) {
                    durable = written.sync();
                }
            }
            return durable;
        }

        /**
         * Makes the complete file durable, unless {@link #sync} has, and hands it to {@code destination}. Only
         * {@link #close} may follow.
         *
         * @param found the digests that were computed from the file's bytes
         */
        public void commit(PrefixDigests found, Destination destination) throws StorageException {
            requireComplete(found);
            destination.add(sync());
            isCommitted = true;
        }

        @Override
        public void discard() throws StorageException {
            if (isOpen) {
                try {
                    out.close();
                    disk.delete(path);
                } finally {
                    close();
                }
            }
        }

        /** Also deletes an empty file, which no later attempt needs. */
        @Override
        public void close() {
            if (!isOpen) {
                return;
            }
            isOpen = false;
            if (arrival != null) {
                arrival.close();
            }
            out.close();
            if (!isCommitted && out.length() == 0) {
                try {
                    disk.delete(path);
                } catch (StorageException e) {
                    onUndeleted.accept(e);
                }
            }
            space.close();
            onClose.run();
        }

        @Override
        public String toString() {
            return "partial " + entry.version();
        }
    }
}
