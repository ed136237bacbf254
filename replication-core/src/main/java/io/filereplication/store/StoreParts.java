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
        DigestStore digests,
        Collector collector,
        SpaceReservations reservations,
        Writeback writeback,
        ForeignFiles foreign,
        FileHasher hasher,
        NodeLog log,
        Lock switching) {
    static StoreParts of(Disk disk, StoreHost host, Journal journal, NodeLog log, long heapBytes)
            throws StorageException {
        Lock switching = host.scheduler().newLock();
        KeptFiles kept = new KeptFiles(disk, host.scheduler()::newLock, host.manifest()::round);
        DigestStore digests = new DigestStore(disk);
        return new StoreParts(
                disk,
                host,
                journal,
                kept,
                digests,
                new Collector(disk, journal, kept, digests, host, log, heapBytes),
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

    /** Reserves disk space for a file. Deletes kept files if there is not enough. */
    SpaceReservations.Reservation reserve(long bytes) throws StorageException {
        try {
            return reservations.reserve(bytes);
        } catch (StorageException e) {
            if (e.kind() != StorageException.Kind.NO_ROOM) {
                throw e;
            }
            collector.freeSpace(() -> reservations.missing(bytes));
            return reservations.reserve(bytes);
        }
    }
}
