package io.filereplication.store;

import io.filereplication.ManifestView;
import io.filereplication.PrefixDigests;
import io.filereplication.StorageException;
import io.filereplication.disk.DigestStore;
import io.filereplication.disk.Disk;
import io.filereplication.disk.FileHasher;
import io.filereplication.disk.SpaceReservations;
import io.filereplication.disk.Writeback;
import io.filereplication.log.NodeLog;
import io.filereplication.store.PullStore.Switched;
import io.filereplication.trash.Trash;
import io.filereplication.trash.TrashLimits;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.locks.Lock;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The shared parts of a {@link Store}. The lock {@code switching} is held while published names or the journal change.
 */
record StoreParts(
        Disk disk,
        StoreHost host,
        Journal journal,
        KeptFiles kept,
        PartialNames partials,
        DigestStore digests,
        Collector collector,
        FreeSpace space,
        Writeback writeback,
        Concatenations concatenations,
        ForeignFiles foreign,
        FileHasher hasher,
        NodeLog log,
        Lock switching,
        List<Consumer<Switched>> watchers) {
    private static final Logger LOG = LoggerFactory.getLogger(StoreParts.class);

    static StoreParts of(Disk disk, StoreHost host, Journal journal, NodeLog log, TrashLimits limits)
            throws StorageException {
        Lock switching = host.scheduler().newLock();
        PartialNames partials = new PartialNames();
        KeptFiles kept = new KeptFiles(disk, partials, host);
        DigestStore digests = DigestStore.withChecksums(disk);
        SpaceReservations reservations = new SpaceReservations(disk);
        Writeback writeback = new Writeback(disk, host.scheduler());
        Concatenations concatenations = new Concatenations(disk, journal, partials, reservations, writeback, host);
        Collector collector = new Collector(disk, journal, kept, partials, digests, concatenations, host, log, limits);
        return new StoreParts(
                disk,
                host,
                journal,
                kept,
                partials,
                digests,
                collector,
                new FreeSpace(disk, reservations, partials, concatenations, collector, host),
                writeback,
                concatenations,
                new ForeignFiles(),
                new FileHasher(host.scheduler(), host.clock()),
                log,
                switching,
                new CopyOnWriteArrayList<>());
    }

    interface Query<T, E extends Exception> {
        T get() throws E;
    }

    interface Action<E extends Exception> {
        void run() throws E;
    }

    /** Runs {@code query} under the store's lock, so that no switch runs at the same time. */
    <T, E extends Exception> T betweenSwitches(Query<T, E> query) throws E {
        switching.lock();
        try {
            return query.get();
        } finally {
            switching.unlock();
        }
    }

    <E extends Exception> void runBetweenSwitches(Action<E> action) throws E {
        betweenSwitches(() -> {
            action.run();
            return true;
        });
    }

    /** See {@link PullStore#watchSwitches}. Requires {@link #switching}. */
    void announce(Switched effect) {
        watchers.forEach(watcher -> watcher.accept(effect));
        concatenations.published(effect.published());
    }

    Trash trash() {
        return collector.trash;
    }

    TrashClaims trashClaims() {
        return collector.trashClaims;
    }

    ManifestView manifest() {
        return host.manifest();
    }

    long now() {
        return host.clock().millis();
    }

    /**
     * Stores the digests of a file, and frees an inode for them if the disk has none left. The caller must not hold
     * {@link #switching}.
     *
     * @throws StorageException only if the disk is full or the thread is interrupted, because the file is usable
     *     without stored digests
     */
    void saveDigests(PrefixDigests content) throws StorageException {
        try {
            space.withSpace(0, () -> {
                digests.save(content);
                return content;
            });
        } catch (StorageException e) {
            if (e.kind() == StorageException.Kind.NO_ROOM || e.kind() == StorageException.Kind.INTERRUPTED) {
                throw e;
            }
            cacheUnsaved(content, e);
        }
    }

    /** Keeps digests in memory that the disk has rejected, because each open would otherwise hash their file. */
    void cacheUnsaved(PrefixDigests content, StorageException failure) {
        digests.remember(content);
        log.failure(LOG, "cannot store the checksums of {}; its next hash tries again", content.whole(), failure);
    }
}
