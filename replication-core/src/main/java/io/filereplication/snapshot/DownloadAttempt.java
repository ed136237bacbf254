package io.filereplication.snapshot;

import io.filereplication.FileEntry;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.SnapshotId;
import io.filereplication.SnapshotOffer;
import io.filereplication.StorageException;
import io.filereplication.disk.PartialFile;
import io.filereplication.fetch.FetchException;
import io.filereplication.fetch.FetchItem;
import io.filereplication.fetch.FetchOutcome;
import io.filereplication.fetch.Fetcher;
import io.filereplication.fetch.ResumableFile;
import io.filereplication.fetch.Stripes;
import io.filereplication.log.NodeLog;
import io.filereplication.snapshot.SnapshotDownload.Parts;
import io.filereplication.time.Scheduler;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BooleanSupplier;
import java.util.function.LongConsumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One attempt to fetch a snapshot: its list, then the files that are not here. A large file has an exchange of its own,
 * with all members that offer the snapshot, and small ones share one. If a member fails, the next one sends the rest.
 * The attempt ends when each file is here or was rejected by all members.
 *
 * <p>The puller's queue does not serve these files: they have no version, path or switch, and their state machine may
 * have no puller.
 *
 * <p>Thread-safe. {@link #best} and {@link #run} block, and leave nothing running.
 */
final class DownloadAttempt {
    /** Number of exchanges at a time. */
    static final int EXCHANGES = 4;

    private static final Logger LOG = LoggerFactory.getLogger(DownloadAttempt.class);
    /** Maximum size of the small files in one exchange. */
    private static final long BATCH_BYTES = 16 << 20;

    /** Number of offers whose lists are compared. */
    private static final int MAX_COMPARED = 8;

    private static final double CLEARLY_FEWER = 0.9;

    final SnapshotOffer offer;
    private final SnapshotStore store;
    private final Fetcher fetcher;
    private final Supplier<Offers> offers;
    private final Scheduler scheduler;
    private final NodeLog log;
    private final BooleanSupplier isCancelled;
    private final LongConsumer onReceived;

    /** Bytes of the snapshot that are here. */
    private final AtomicLong here = new AtomicLong();
    /** Bytes that came from members. */
    private final AtomicLong received = new AtomicLong();

    /** A failure of this node's disk, which ends all exchanges. */
    private volatile @Nullable StorageException failure;

    // Everything below is guarded by this.

    /** The number of exchanges with each member. */
    private final Map<NodeId, Integer> exchanges = new TreeMap<>();

    private final Set<NodeId> unreachable = new HashSet<>();

    private final Map<NodeId, String> reasons = new TreeMap<>();

    /** Workers call {@code isCancelled} between chunks, and {@code onReceived} with the bytes of each. */
    DownloadAttempt(
            SnapshotOffer offer,
            Parts parts,
            Supplier<Offers> offers,
            BooleanSupplier isCancelled,
            LongConsumer onReceived) {
        this.offer = offer;
        this.store = parts.store();
        this.fetcher = parts.fetcher();
        this.offers = offers;
        this.scheduler = parts.scheduler();
        this.log = parts.log();
        this.isCancelled = isCancelled;
        this.onReceived = onReceived;
    }

    long hereBytes() {
        return Math.min(offer.totalBytes(), here.get());
    }

    long receivedBytes() {
        return received.get();
    }

    /** A member that sends files at the moment, or null. */
    synchronized @Nullable NodeId source() {
        return exchanges.keySet().stream().findFirst().orElse(null);
    }

    /** The file with the names of the snapshot's files. */
    private static SnapshotFile listOf(SnapshotOffer offer) {
        return new SnapshotFile("files of snapshot " + offer.id(), offer.list(), offer.listBytes(), null);
    }

    private boolean isCancelled() {
        return isCancelled.getAsBoolean() || Thread.currentThread().isInterrupted();
    }

    private boolean isStopped() {
        return isCancelled() || failure != null;
    }

    /**
     * Chooses one of these offers, which have the newest first. An interrupted download continues although there may be
     * a newer snapshot by now, because always taking the newest never ends if snapshots are written faster than they
     * travel. Otherwise the newest wins, unless clearly fewer bytes of an older one are missing here: databases write
     * other files on each member, even for the same content.
     */
    static SnapshotOffer best(List<SnapshotOffer> useful, Parts parts, Supplier<Offers> offers) {
        for (SnapshotOffer offer : useful) {
            if (parts.store().has(listOf(offer).entry())) {
                return offer;
            }
        }
        SnapshotOffer best = useful.get(0);
        if (useful.size() > 1 && parts.store().hasSnapshots()) {
            long fewest = Long.MAX_VALUE;
            for (SnapshotOffer offer : useful.subList(0, Math.min(MAX_COMPARED, useful.size()))) {
                long missing = new DownloadAttempt(offer, parts, offers, () -> false, bytes -> {}).missingBytes();
                if (missing < fewest * CLEARLY_FEWER) {
                    fewest = missing;
                    best = offer;
                }
            }
        }
        return best;
    }

    /** Fetches the list, and returns the size of the files that are not here. {@link Long#MAX_VALUE} if that failed. */
    private long missingBytes() {
        try {
            return fetch(List.of(listOf(offer)))
                    ? store.missingBytes(listOf(offer).entry())
                    : Long.MAX_VALUE;
        } catch (StorageException | RuntimeException e) {
            LOG.debug("Cannot read the list of snapshot {}", offer.id(), e);
            return Long.MAX_VALUE;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return Long.MAX_VALUE;
        }
    }

    /**
     * Fetches the list, copies the files that this node has, fetches the others, and creates {@code target} with all of
     * them.
     *
     * @return the problem in words, or nothing if the snapshot is complete and durable
     */
    Optional<String> run(LocalCopies copies, Path target) {
        boolean isComplete = succeeds(() -> {
            if (!fetch(List.of(listOf(offer)))) {
                return false;
            }
            List<SnapshotFile> files = store.begin(offer.id(), listOf(offer).entry());
            copies.copy(files, this::isCancelled);
            if (!fetchAll(plan(files)) || isStopped()) {
                return false;
            }
            store.complete(offer.id(), files, target);
            return true;
        });
        return isComplete ? Optional.empty() : Optional.of(explain());
    }

    /** Divides the missing files into jobs, the largest first. */
    private List<List<SnapshotFile>> plan(List<SnapshotFile> files) {
        Set<Sha256> planned = new HashSet<>();
        List<SnapshotFile> missing = files.stream()
                .filter(file -> !store.has(file.entry()) && planned.add(file.sha256()))
                .sorted(Comparator.comparingLong(SnapshotFile::sizeBytes).reversed())
                .toList();
        here.set(offer.totalBytes()
                - missing.stream().mapToLong(SnapshotFile::sizeBytes).sum());
        List<List<SnapshotFile>> jobs = new ArrayList<>();
        List<SnapshotFile> batch = new ArrayList<>();
        long bytes = 0;
        for (SnapshotFile file : missing) {
            if (file.sizeBytes() > Fetcher.SMALL_FILE_BYTES) {
                jobs.add(List.of(file));
                continue;
            }
            if (batch.size() == Fetcher.MAX_BATCH || bytes + file.sizeBytes() > BATCH_BYTES) {
                jobs.add(batch);
                batch = new ArrayList<>();
                bytes = 0;
            }
            batch.add(file);
            bytes += file.sizeBytes();
        }
        if (!batch.isEmpty()) {
            jobs.add(batch);
        }
        return jobs;
    }

    /** Returns false if a file is still missing. */
    private boolean fetchAll(List<List<SnapshotFile>> jobs) {
        AtomicInteger done = new AtomicInteger();
        scheduler.forEachLong(jobs, EXCHANGES, job -> {
            if (!isStopped() && succeeds(() -> fetch(job))) {
                done.incrementAndGet();
            }
        });
        return done.get() == jobs.size();
    }

    private interface Step {
        boolean run() throws StorageException, InterruptedException;
    }

    /** Runs the step, and records its failure. */
    private boolean succeeds(Step step) {
        try {
            return step.run();
        } catch (StorageException e) {
            failure = e;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } catch (RuntimeException e) {
            log.error(LOG, "the download of a snapshot failed unexpectedly", e);
            failure = new StorageException("An unexpected failure: " + e, e);
        }
        return false;
    }

    /** Logs why the snapshot is incomplete, and returns the sentence for the status. */
    private String explain() {
        SnapshotId id = offer.id();
        StorageException cause = failure;
        if (isCancelled()) {
            return "The download of snapshot " + id + " was cancelled";
        }
        if (cause == null) {
            String why = reasons();
            log.failure(LOG, "some files of snapshot {} were not sent, and are asked for again: {}", id, why);
            return "Some files of snapshot " + id + " were not sent: " + why;
        }
        if (cause.kind() == StorageException.Kind.NO_ROOM) {
            log.failure(
                    LOG,
                    "snapshot {} does not fit on this disk: {}. Free some space, and the download continues",
                    id,
                    cause.getMessage());
            return "Snapshot " + id + " does not fit on this disk: " + cause.getMessage();
        }
        log.failure(LOG, "cannot store snapshot {}, will try again: {}", id, cause.getMessage());
        return "Cannot store snapshot " + id + ": " + cause.getMessage();
    }

    private synchronized String reasons() {
        return reasons.isEmpty() ? "no member could be asked" : reasons.toString();
    }

    // One job.

    /** Fetches these files from one member after another. Returns false if one is still missing. */
    private boolean fetch(List<SnapshotFile> job) throws StorageException, InterruptedException {
        List<ResumableFile> open = new ArrayList<>();
        Set<NodeId> tried = new HashSet<>();
        try {
            for (SnapshotFile file : job) {
                FileEntry entry = file.entry();
                if (!store.has(entry)) {
                    ResumableFile arriving = new ResumableFile(store.receive(entry));
                    open.add(arriving);
                    if (arriving.resume(() -> {}, this::isCancelled).isEmpty()) {
                        return false;
                    }
                    here.addAndGet(arriving.partial().length());
                }
            }
            finish(open);
            boolean isFirst = true;
            while (!open.isEmpty() && !isStopped()) {
                NodeId peer = take(tried);
                if (peer == null) {
                    return false;
                }
                try {
                    Stripes stripes = isFirst ? stripes(peer, open) : null;
                    isFirst = false;
                    exchange(peer, open, stripes);
                    if (stripes != null && !stripes.sender().equals(peer)) {
                        tried.remove(peer); // any failure was another member's
                    }
                } finally {
                    release(peer);
                }
                finish(open);
            }
            return open.isEmpty();
        } finally {
            open.forEach(arriving -> arriving.partial().close());
        }
    }

    /** Makes the complete ones of these files durable, and removes them from the list. */
    private void finish(List<ResumableFile> open) throws StorageException {
        List<ResumableFile> complete =
                open.stream().filter(ResumableFile::isComplete).toList();
        open.removeAll(complete);
        List<StorageException> failures = new ArrayList<>();
        scheduler.forEach(complete, arriving -> {
            try {
                store.finish(arriving.partial(), arriving.digests());
            } catch (StorageException e) {
                synchronized (failures) {
                    failures.add(e);
                }
            }
        });
        if (!failures.isEmpty()) {
            throw failures.get(0);
        }
    }

    /**
     * Returns the next source, or null if none is left. Members with the snapshot come first, and of those the one with
     * the fewest exchanges. Others may have some of the files.
     */
    private synchronized @Nullable NodeId take(Set<NodeId> tried) {
        Offers known = offers.get();
        List<NodeId> sources = known.sources(offer);
        NodeId best = known.responses().keySet().stream()
                .filter(peer -> !tried.contains(peer) && !unreachable.contains(peer))
                .min(Comparator.comparing((NodeId peer) -> !sources.contains(peer))
                        .thenComparing(peer -> exchanges.getOrDefault(peer, 0)))
                .orElse(null);
        if (best != null) {
            tried.add(best);
            exchanges.merge(best, 1, Integer::sum);
        }
        return best;
    }

    private synchronized void release(NodeId peer) {
        exchanges.computeIfPresent(peer, (same, count) -> count == 1 ? null : count - 1);
    }

    /** The members that share one large file with {@code peer}; null if it sends alone. */
    private @Nullable Stripes stripes(NodeId peer, List<ResumableFile> open) {
        if (open.size() > 1) {
            return null;
        }
        PartialFile partial = open.get(0).partial();
        synchronized (this) {
            List<NodeId> others = offers.get().sources(offer).stream()
                    .filter(other -> !reasons.containsKey(other))
                    .toList();
            return Stripes.of(peer, others, partial.entry().sizeBytes() - partial.length());
        }
    }

    private void exchange(NodeId peer, List<ResumableFile> open, @Nullable Stripes stripes)
            throws StorageException, InterruptedException {
        List<FetchItem> wanted = new ArrayList<>();
        for (ResumableFile arriving : open) {
            wanted.add(arriving.item(this::countReceived, this::isStopped).with(stripes));
        }
        List<FetchOutcome> outcomes = fetcher.fetch(peer, wanted);
        for (int i = 0; i < outcomes.size(); i++) {
            if (outcomes.get(i) instanceof FetchOutcome.NotStored notStored) {
                throw notStored.reason();
            }
            if (outcomes.get(i) instanceof FetchOutcome.Failed failed) {
                failed(wanted.get(i).sender(peer), open.get(i), failed.reason());
            }
        }
    }

    private void countReceived(long bytes) {
        here.addAndGet(bytes);
        received.addAndGet(bytes);
        onReceived.accept(bytes);
    }

    private void failed(NodeId peer, ResumableFile arriving, FetchException reason)
            throws StorageException, InterruptedException {
        synchronized (this) {
            reasons.put(peer, Offers.describe(reason));
            switch (reason.kind()) {
                case UNREACHABLE, AUTHENTICATION, UNSUPPORTED_VERSION -> unreachable.add(peer);
                default -> {}
            }
        }
        LOG.debug("{} did not send {}", peer, arriving.partial().entry(), reason);
        long before = arriving.partial().length();
        if (reason.kind() == FetchException.Kind.CHECKSUM_MISMATCH || reason.kind() == FetchException.Kind.BAD_OFFSET) {
            arriving.restart();
        } else {
            arriving.restartUnlessResumable();
        }
        here.addAndGet(arriving.partial().length() - before);
        if (reason.kind() == FetchException.Kind.CHECKSUM_MISMATCH) {
            fetcher.reportMismatch(peer, arriving.partial().entry());
        }
    }
}
