package io.filereplication.snapshot;

import io.filereplication.fetch.Stripes;
import io.filereplication.FileEntry;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.SnapshotOffer;
import io.filereplication.StorageException;
import io.filereplication.disk.PartialFile;
import io.filereplication.fetch.FetchException;
import io.filereplication.fetch.FetchItem;
import io.filereplication.fetch.FetchOutcome;
import io.filereplication.fetch.Fetcher;
import io.filereplication.fetch.ResumableFile;
import io.filereplication.fetch.Routes;
import io.filereplication.log.NodeLog;
import io.filereplication.time.Scheduler;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.Deque;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One attempt to fetch a snapshot: its list, then the files that are not here. A large file has an exchange of its own, with all members
 * that offer the snapshot, and small ones share one. If a member fails, the next one sends the rest. The attempt
 * ends when each file is here or was rejected by all members.
 *
 * <p>Thread-safe.
 */
final class Attempt {
    /** Number of exchanges at a time. */
    static final int EXCHANGES = 4;

    private static final Logger LOG = LoggerFactory.getLogger(Attempt.class);
    /** Maximum size of the small files in one exchange. */
    private static final long BATCH_BYTES = 16 << 20;

    private final SnapshotOffer offer;
    private final SnapshotStore store;
    private final Fetcher fetcher;
    private final OfferRequests members;
    private final Scheduler scheduler;
    private final NodeLog log;

    /** Bytes of the snapshot that are here. */
    private final AtomicLong here = new AtomicLong();
    /** Bytes that came from members. */
    private final AtomicLong received = new AtomicLong();

    private volatile List<SnapshotFile> files = List.of();
    private volatile boolean isCancelled;
    private volatile boolean isIncomplete;
    private volatile @Nullable StorageException failure;

    // Everything below is guarded by this.

    private final Deque<List<SnapshotFile>> jobs = new ArrayDeque<>();
    private int workers;
    /** The number of exchanges with each member. */
    private final Map<NodeId, Integer> exchanges = new TreeMap<>();

    private final Set<NodeId> unreachable = new HashSet<>();

    private final Map<NodeId, String> reasons = new TreeMap<>();

    Attempt(
            SnapshotOffer offer,
            SnapshotStore store,
            Fetcher fetcher,
            OfferRequests members,
            Scheduler scheduler,
            NodeLog log) {
        this.offer = offer;
        this.store = store;
        this.fetcher = fetcher;
        this.members = members;
        this.scheduler = scheduler;
        this.log = log;
    }

    SnapshotOffer offer() {
        return offer;
    }

    /** The file with the names of the snapshot's files. */
    static SnapshotFile listOf(SnapshotOffer offer) {
        return new SnapshotFile("files of snapshot " + offer.id(), offer.list(), offer.listBytes(), null);
    }

    /** The files of the snapshot, when its list is here. */
    List<SnapshotFile> files() {
        return files;
    }

    /** Ends the attempt soon. */
    void cancel() {
        isCancelled = true;
    }

    boolean isCancelled() {
        return isCancelled;
    }

    private boolean isStopped() {
        return isCancelled || failure != null;
    }

    /** Returns true if all files are here. */
    boolean isComplete() {
        return !isStopped() && !isIncomplete;
    }

    /** The failure of this node's disk that has ended the attempt, or null. */
    @Nullable
    StorageException failure() {
        return failure;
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

    /** Why members did not send files, for people. */
    synchronized String reasons() {
        return reasons.isEmpty() ? "no member could be asked" : reasons.toString();
    }

    /** Fetches the list, and returns the size of the files that are not here. {@link Long#MAX_VALUE} if that failed. */
    long missingBytes() {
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

    /** Fetches the list, copies the files that this node has, and starts workers for the others. {@code onEnd} runs once, when all of them have ended. */
    void run(LocalCopies copies, Runnable onEnd) {
        int count = 0;
        try {
            if (fetch(List.of(listOf(offer)))) {
                files = store.begin(offer.id(), listOf(offer).entry());
                copies.copy(files, this::isCancelled);
                count = plan();
            } else {
                isIncomplete = true;
            }
        } catch (StorageException e) {
            failure = e;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            cancel();
        } catch (RuntimeException e) {
            failUnexpectedly(e);
        }
        if (count == 0) {
            onEnd.run();
        }
        for (int i = 0; i < count; i++) {
            scheduler.executeSoon(() -> work(onEnd));
        }
    }

    /** Divides the missing files into jobs. Returns the number of workers for them. */
    private int plan() {
        Set<Sha256> planned = new HashSet<>();
        List<SnapshotFile> missing = files.stream()
                .filter(file -> !store.has(file.entry()) && planned.add(file.sha256()))
                .sorted(Comparator.comparingLong(SnapshotFile::sizeBytes).reversed())
                .toList();
        here.set(offer.totalBytes()
                - missing.stream().mapToLong(SnapshotFile::sizeBytes).sum());
        List<SnapshotFile> batch = new ArrayList<>();
        long bytes = 0;
        synchronized (this) {
            for (SnapshotFile file : missing) {
                boolean isSmall = file.sizeBytes() <= Fetcher.SMALL_FILE_BYTES;
                if (!isSmall) {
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
            workers = Math.min(EXCHANGES, jobs.size());
            return workers;
        }
    }

    private void work(Runnable onEnd) {
        try {
            for (List<SnapshotFile> job = nextJob(); job != null; job = nextJob()) {
                if (!fetch(job)) {
                    isIncomplete = true;
                }
            }
        } catch (StorageException e) {
            failure = e;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            cancel();
        } catch (RuntimeException e) {
            failUnexpectedly(e);
        }
        boolean isLast;
        synchronized (this) {
            isLast = --workers == 0;
        }
        if (isLast) {
            onEnd.run();
        }
    }

    private void failUnexpectedly(RuntimeException e) {
        log.error(LOG, "the download of a snapshot failed unexpectedly", e);
        failure = new StorageException("An unexpected failure: " + e, e);
    }

    private synchronized @Nullable List<SnapshotFile> nextJob() {
        return isStopped() ? null : jobs.poll();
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
                    if (arriving.resume(this::isCancelled).isEmpty()) {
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
     * Returns the next source, or null if none is left. Members with the snapshot come first, and of those the one with the fewest
     * exchanges. Others may have some of the files.
     */
    private @Nullable NodeId take(Set<NodeId> tried) {
        Map<NodeId, List<SnapshotOffer>> offers = members.offers();
        synchronized (this) {
            NodeId best = offers.keySet().stream()
                    .filter(peer -> !tried.contains(peer) && !unreachable.contains(peer))
                    .min(Comparator.comparing((NodeId peer) ->
                                    !offers.getOrDefault(peer, List.of()).contains(offer))
                            .thenComparing(peer -> exchanges.getOrDefault(peer, 0)))
                    .orElse(null);
            if (best != null) {
                tried.add(best);
                exchanges.merge(best, 1, Integer::sum);
            }
            return best;
        }
    }

    private synchronized void release(NodeId peer) {
        exchanges.computeIfPresent(peer, (same, count) -> count == 1 ? null : count - 1);
    }

    /** The members that share one large file with {@code peer}; null if it sends alone. */
    private @Nullable Stripes stripes(NodeId peer, List<ResumableFile> open) {
        if (open.size() > 1) {
            return null;
        }
        Map<NodeId, List<SnapshotOffer>> offers = members.offers();
        PartialFile partial = open.get(0).partial();
        synchronized (this) {
            List<NodeId> others = offers.keySet().stream()
                    .filter(other ->
                            offers.getOrDefault(other, List.of()).contains(offer) && !reasons.containsKey(other))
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
    }

    private void failed(NodeId peer, ResumableFile arriving, FetchException reason)
            throws StorageException, InterruptedException {
        synchronized (this) {
            reasons.put(peer, PeerFailure.describe(reason));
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
