package io.filereplication.snapshot;

import io.filereplication.FileEntry;
import io.filereplication.PrefixDigests;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.Disk;
import io.filereplication.disk.Disk.Seen;
import io.filereplication.disk.FileStamp;
import io.filereplication.disk.Names;
import io.filereplication.disk.PartialFile;
import io.filereplication.disk.SpaceReservations;
import io.filereplication.disk.Writeback;
import io.filereplication.snapshot.ContentFiles.Pin;
import java.nio.ByteBuffer;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** The files that a {@link SnapshotStore} is receiving, in {@code partial/}. Thread-safe. */
final class ArrivingFiles {
    private static final Pattern NAME = Pattern.compile("[0-9a-f]{64}");

    private final Disk disk;
    private final SpaceReservations reservations;
    private final Writeback writeback;
    private final ContentFiles contents;

    // Everything below is guarded by this.

    /** Contents whose partial file is open. */
    private final Set<Sha256> open = new HashSet<>();
    /** Space for the files that will be received. */
    private SpaceReservations.Reservation reserved;

    ArrivingFiles(Disk disk, SpaceReservations reservations, Writeback writeback, ContentFiles contents)
            throws StorageException {
        this.disk = disk;
        this.reservations = reservations;
        this.writeback = writeback;
        this.contents = contents;
        this.reserved = reservations.reserve(0);
    }

    /**
     * Reserves the space for missing contents. A part of them may be here already.
     *
     * @param missing the sizes of the contents in bytes
     * @return false if there is not enough space now
     */
    boolean reserve(Map<Sha256, Long> missing, boolean mustFit) throws StorageException {
        release();
        long bytes = missing.values().stream().mapToLong(Long::longValue).sum();
        for (String name : disk.list(Names.PARTIAL)) {
            boolean isMissing = NAME.matcher(name).matches() && missing.containsKey(Sha256.parse(name));
            Seen seen = isMissing ? disk.stat(Names.inPartial(name)) : null;
            bytes -= seen == null ? 0 : seen.stamp().sizeBytes();
        }
        if (!mustFit && bytes > 0 && reservations.missing(bytes) > 0) {
            return false;
        }
        SpaceReservations.Reservation all = reservations.reserve(Math.max(0, bytes));
        synchronized (this) {
            reserved = all;
        }
        return true;
    }

    /** Releases the reserved space, except that of open files. */
    synchronized void release() {
        reserved.close();
    }

    /** Deletes the partial files that nobody needs. */
    void collect() {
        try {
            for (String name : disk.list(Names.PARTIAL)) {
                Sha256 sha256 = NAME.matcher(name).matches() ? Sha256.parse(name) : null;
                if (sha256 != null && !contents.isMissing(sha256) && begin(sha256)) {
                    try {
                        disk.delete(Names.inPartial(name));
                    } finally {
                        end(sha256);
                    }
                }
            }
        } catch (StorageException e) {
            contents.failure("cannot delete partial files of snapshots: {}", e.getMessage());
        }
    }

    private synchronized boolean begin(Sha256 sha256) {
        return open.add(sha256);
    }

    private synchronized void end(Sha256 sha256) {
        open.remove(sha256);
    }

    /** See {@link SnapshotStore#receive}. */
    PartialFile receive(FileEntry file) throws StorageException {
        if (!begin(file.sha256())) {
            throw new StorageException(StorageException.Kind.BUSY, file.path() + " is being received already");
        }
        Arriving opened = null;
        try {
            opened = new Arriving(file);
            return opened;
        } finally {
            if (opened == null) {
                end(file.sha256());
            }
        }
    }

    /** See {@link SnapshotStore#finish}. The pin gets the content. */
    void finish(PartialFile file, PrefixDigests digests, Pin pin) throws StorageException {
        if (!(file instanceof Arriving arriving)) {
            throw new IllegalArgumentException(file + " is not from this store");
        }
        try {
            arriving.finish(digests, pin);
        } finally {
            arriving.close();
        }
    }

    private final class Arriving implements PartialFile {
        private final FileEntry entry;
        private final String name;
        private final Disk.Writer out;
        private final SpaceReservations.Reservation space;
        private boolean isAdded;
        private boolean isOpen = true;

        Arriving(FileEntry entry) throws StorageException {
            this.entry = entry;
            this.name = Names.inPartial(entry.sha256().hex());
            Seen seen = disk.stat(name);
            long here = seen == null ? 0 : seen.stamp().sizeBytes();
            long usable = here > entry.sizeBytes() ? 0 : here;
            long missing = entry.sizeBytes() - usable;
            synchronized (ArrivingFiles.this) {
                this.space = reserved.split(missing);
            }
            Disk.Writer opened = null;
            boolean isReady = false;
            try {
                space.require(missing);
                opened = writeback.write(name);
                if (usable < here) {
                    opened.truncate(0);
                }
                isReady = true;
            } finally {
                if (!isReady) {
                    space.close();
                    if (opened != null) {
                        opened.close();
                    }
                }
            }
            this.out = opened;
        }

        @Override
        public FileEntry entry() {
            return entry;
        }

        @Override
        public @Nullable PrefixDigests digests() {
            return null;
        }

        private Disk.Writer out() {
            if (!isOpen) {
                throw new IllegalStateException(this + " is closed");
            }
            return out;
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
        public void append(ByteBuffer... bytes) throws StorageException {
            space.use(PartialFile.remaining(bytes));
            out().append(bytes);
        }

        @Override
        public void truncate(long length) throws StorageException {
            out().truncate(length);
        }

        private void finish(PrefixDigests found, Pin pin) throws StorageException {

            if (!entry.hasContent(found.whole(), found.sizeBytes()) || length() != found.sizeBytes()) {
                throw new IllegalArgumentException(
                        this + " with " + length() + " bytes and digest " + found.whole() + " is not whole");
            }
            FileStamp stamp = out().sync();
            var unused = contents.add(name, found, stamp, stamp, pin);
            isAdded = true;
        }

        @Override
        public void discard() throws StorageException {
            try {
                if (isOpen) {
                    truncate(0);
                }
            } finally {
                close();
            }
        }

        /** Deletes an empty file. */
        @Override
        public void close() {
            if (!isOpen) {
                return;
            }
            isOpen = false;
            try {
                out.close();
                if (!isAdded && out.length() == 0) {
                    disk.delete(name);
                }
            } catch (StorageException e) {
                contents.failure("cannot delete a partial file of a snapshot: {}", e.getMessage());
            }
            space.close();
            end(entry.sha256());
        }

        @Override
        public String toString() {
            return "partial " + entry.path();
        }
    }
}
