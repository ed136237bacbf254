package io.filereplication.store;

import io.filereplication.ManifestView;
import io.filereplication.StorageException;
import io.filereplication.disk.DigestStore;
import io.filereplication.disk.Disk;
import io.filereplication.disk.FileHasher;
import io.filereplication.disk.SpaceReservations;
import io.filereplication.disk.Writeback;
import io.filereplication.log.NodeLog;
import java.util.concurrent.locks.Lock;

/** The shared parts of a {@link Store}. The lock {@code switching} is held while published names or the journal change. */
record StoreParts(
        Disk disk,
        StoreHost host,
        Journal journal,
        KeptFiles kept,
        Trash trash,
        DigestStore digests,
        Collector collector,
        SpaceReservations reservations,
        Writeback writeback,
        ForeignFiles foreign,
        FileHasher hasher,
        NodeLog log,
        Lock switching) {
    static StoreParts of(Disk disk, StoreHost host, Journal journal, NodeLog log, TrashLimits limits)
            throws StorageException {
        Lock switching = host.scheduler().newLock();
        KeptFiles kept = new KeptFiles(disk, host.scheduler()::newLock, host.manifest()::round);
        DigestStore digests = new DigestStore(disk);
        Trash trash = new Trash(disk, journal, kept, digests, host, log, limits);
        return new StoreParts(
                disk,
                host,
                journal,
                kept,
                trash,
                digests,
                new Collector(disk, journal, kept, trash, host, log),
                new SpaceReservations(disk),
                new Writeback(disk, host.scheduler()),
                new ForeignFiles(),
                new FileHasher(host.scheduler(), host.clock()),
                log,
                switching);
    }

    ManifestView manifest() {
        return host.manifest();
    }

    long now() {
        return host.clock().millis();
    }

    /** Reserves disk space for a file. The trash gives way if there is not enough. */
    SpaceReservations.Reservation reserve(long bytes) throws StorageException {
        try {
            return reservations.reserve(bytes);
        } catch (StorageException e) {
            freeSpace(e, bytes);
            return reservations.reserve(bytes);
        }
    }

    /** Uses reserved space for a file whose size was not known. The trash gives way if there is not enough. */
    void use(SpaceReservations.Reservation reserved, long bytes) throws StorageException {
        try {
            reserved.use(bytes);
        } catch (StorageException e) {
            freeSpace(e, Math.max(bytes, SpaceReservations.STEP_BYTES));
            reserved.use(bytes);
        }
    }

    private void freeSpace(StorageException failure, long bytes) throws StorageException {
        if (failure.kind() != StorageException.Kind.NO_ROOM) {
            throw failure;
        }
        collector.freeSpace(() -> reservations.missing(bytes));
    }
}
