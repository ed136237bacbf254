package io.filereplication.snapshot;

import io.filereplication.FileEntry;
import io.filereplication.PrefixDigests;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.Disk;
import io.filereplication.disk.Disk.Seen;
import io.filereplication.disk.Names;
import io.filereplication.disk.PartialFile;
import io.filereplication.disk.PartialFiles;
import io.filereplication.disk.SpaceReservations;
import io.filereplication.disk.Writeback;
import io.filereplication.snapshot.ContentFiles.Pin;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;

/** The files that a {@link SnapshotStore} is receiving, in {@code partial/}. Thread-safe. */
final class ArrivingFiles {
    private static final Pattern NAME = Pattern.compile("[0-9a-f]{64}");

    private final Disk disk;
    private final SpaceReservations reservations;
    private final PartialFiles partials;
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
        this.partials = new PartialFiles(
                disk,
                writeback,
                e -> contents.failure("cannot delete a partial file of a snapshot: {}", e.getMessage()));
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
        try {
            String name = file.sha256().hex();
            return partials.open(file, name, takeSpace(partials.missingBytes(file, name)), () -> end(file.sha256()));
        } catch (Throwable e) {
            end(file.sha256());
            throw e;
        }
    }

    /** Takes the space of one file from that of the snapshot, and reserves the rest. */
    private SpaceReservations.Reservation takeSpace(long bytes) throws StorageException {
        SpaceReservations.Reservation space;
        synchronized (this) {
            space = reserved.split(bytes);
        }
        try {
            space.require(bytes);
            return space;
        } catch (Throwable e) {
            space.close();
            throw e;
        }
    }

    /** See {@link SnapshotStore#finish}. The pin gets the content. */
    void finish(PartialFile file, PrefixDigests digests, Pin pin) throws StorageException {
        if (!(file instanceof PartialFiles.Open arriving)) {
            throw new IllegalArgumentException(file + " is not from this store");
        }
        try (arriving) {
            String name = Names.inPartial(file.entry().sha256().hex());
            arriving.commit(digests, stamp -> {
                var _ = contents.add(name, digests, stamp, stamp, pin);
            });
        }
    }
}
