package io.filereplication.snapshot;

import io.filereplication.NodeId;
import io.filereplication.SnapshotId;
import io.filereplication.SnapshotOffer;
import io.filereplication.StorageException;
import io.filereplication.fetch.Fetcher;
import io.filereplication.fetch.SnapshotPeers;
import io.filereplication.log.NodeLog;
import io.filereplication.time.Backoff;
import io.filereplication.time.Scheduler;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Downloads a snapshot of another member's state machine when this member needs one.
 *
 * <p>A download goes through attempts. In each attempt it requests the offers of all members, chooses one, and fetches the files that
 * are not here. If some files cannot be fetched, it pauses and begins another attempt. Everything that is here by then counts.
 *
 * <pre>
 *   request offers   →  choose  →  fetch the list  →  fetch the files  →  ready
 *         ↑                               |                  |
 *         └───────────── pause ───────────┴──────────────────┘
 * </pre>
 *
 * <p>If snapshots exist only {@link #onDemand on demand} and no offer is useful, the download orders a checkpoint before it pauses.
 *
 * <p>Each request renews a <i>lease</i>: for 30 s, the members delete neither the chosen snapshot nor their logs after it.
 *
 * <p>Thread-safe. Uses at most {@link #WORKERS} workers of its scheduler at a time.
 */
public final class SnapshotDownload {
    /** The largest useful number of workers: one more syncs large files while they arrive. */
    public static final int WORKERS = Attempt.EXCHANGES + OfferRequests.MAX_PARALLEL + 1;

    private static final Logger LOG = LoggerFactory.getLogger(SnapshotDownload.class);

    /** A lease on the log after the last possible entry, which replaces a real lease. */
    private static final SnapshotId NO_LOG = new SnapshotId(0, Long.MAX_VALUE);

    /** Much shorter than a lease. */
    private static final Duration RENEWAL_INTERVAL = Duration.ofSeconds(5);
    /** A line in the log after every second request. */
    private static final int RENEWALS_PER_LINE = 2;
    /** When one member offers a useful snapshot, the others have this long to offer a newer one. */
    private static final Duration OFFER_TIMEOUT = Duration.ofSeconds(1);
    /** A snapshot that nobody requests during this time is not needed any more. */
    private static final Duration INTEREST_TIMEOUT = Duration.ofMinutes(10);
    /** After this long without a new byte or log entry, for example on a full disk, the other members may purge their logs again. */
    private static final Duration STUCK_TIMEOUT = Duration.ofHours(1);

    /** Number of offers whose lists are compared. */
    private static final int MAX_COMPARED = 8;

    private static final double CLEARLY_FEWER = 0.9;

    private static final Backoff BACKOFF = new Backoff(Duration.ofMillis(500), Duration.ofSeconds(10));

    private final SnapshotStore store;
    private final Fetcher fetcher;
    private final OfferRequests requests;
    private final LocalCopies copies;
    /** Null if the members write snapshots by themselves. */
    private final @Nullable CheckpointOrders orders;

    private final Path target;
    private final Scheduler scheduler;
    private final NodeLog log;

    // Everything below is guarded by this.

    /** The smallest useful index; -1 if no snapshot is needed. */
    private long least = -1;

    private @Nullable SnapshotId ready;
    /** True until the files of a forgotten download are deleted. */
    private boolean mustAbandon;
    /** True while a task or a timer will go on with the download. */
    private boolean isRunning;
    /** The present pause between two attempts. */
    private @Nullable Object pause;

    private int failures;
    private @Nullable String problem;
    /** The present choice, which waits for responses. */
    private @Nullable Object choice;

    private boolean hasOfferTimeout;
    /** The last chosen snapshot. */
    private @Nullable Attempt attempt;

    /** The last attempt of which nothing runs any more. */
    private @Nullable Attempt ended;
    /** Bytes of all attempts that have ended. */
    private long receivedBytes;

    private long begunNanos;
    /** The last call of {@link #need} or {@link #ready}. */
    private long wantedNanos;

    /** When this member last made progress: {@link #lastProgress} changed, or the download began or was complete. */
    private long progressNanos;

    private long lastProgress;

    private boolean isTicking;
    private int ticks;
    private long measuredBytes;
    private double bytesPerSecond;

    /**
     * Creates a download that does nothing yet.
     *
     * @param members the other members of the group, whose snapshots may be used. Called on any thread, and must not block
     * @param target the directory for the complete snapshot, on the file system of the store. Its parent exists
     * @param scheduler has {@link #WORKERS} workers or more for the best speed
     */
    public SnapshotDownload(
            SnapshotStore store,
            Fetcher fetcher,
            SnapshotPeers peers,
            OfferFilter filter,
            Supplier<List<NodeId>> members,
            Path target,
            Scheduler scheduler,
            NodeLog log) {
        this(store, fetcher, peers, filter, members, null, List::of, target, scheduler, log);
    }

    /**
     * Like the constructor, for members that serve a {@link CheckpointSource}. The first of {@code members} that is able to writes the
     * checkpoint.
     *
     * @param localDirectories may have files of the snapshot, which are then copied instead of fetched. Called on a worker
     */
    public static SnapshotDownload onDemand(
            SnapshotStore store,
            Fetcher fetcher,
            SnapshotPeers peers,
            OfferFilter filter,
            Supplier<List<NodeId>> members,
            Supplier<List<Path>> localDirectories,
            Path target,
            Scheduler scheduler,
            NodeLog log) {
        CheckpointOrders orders = new CheckpointOrders(peers);
        return new SnapshotDownload(
                store, fetcher, peers, filter, members, orders, localDirectories, target, scheduler, log);
    }

    private SnapshotDownload(
            SnapshotStore store,
            Fetcher fetcher,
            SnapshotPeers peers,
            OfferFilter filter,
            Supplier<List<NodeId>> members,
            @Nullable CheckpointOrders orders,
            Supplier<List<Path>> localDirectories,
            Path target,
            Scheduler scheduler,
            NodeLog log) {
        this.store = store;
        this.orders = orders;
        this.copies = new LocalCopies(localDirectories, store);
        this.fetcher = fetcher;
        this.requests = new OfferRequests(
                peers,
                (member, offers) ->
                        isNeeded() ? filter.select(member, offers) : OfferFilter.Result.reject("was only sent a lease"),
                members,
                scheduler,
                log,
                this::onResponse);
        this.target = target;
        this.scheduler = scheduler;
        this.log = log;
    }

    /**
     * The state of the download, for people.
     *
     * @param snapshot the chosen or ready snapshot; null if there is none
     * @param source a member that sends files at the moment; null if there is none
     * @param receivedBytes the part of the snapshot that is here, which includes files that were here before
     * @param totalBytes size of the complete snapshot
     * @param remaining the expected time until the last file; null if unknown
     * @param problem the last failure in words, until a snapshot is ready; null if there was none
     */
    public record Progress(
            @Nullable SnapshotId snapshot,
            @Nullable NodeId source,
            long receivedBytes,
            long totalBytes,
            @Nullable Duration remaining,
            @Nullable String problem) {
        /** One sentence without its subject: {@code receives snapshot 3_120 from n2: 300 of 1000 MB are here, about 20 s remain}. */
        @Override
        public String toString() {
            if (snapshot == null) {
                return "needs a snapshot of another member" + (problem == null ? "" : ": " + problem);
            }
            return "receives snapshot " + snapshot + " from "
                    + Objects.requireNonNullElse(source, "nobody at the moment") + ": " + megabytes(receivedBytes)
                    + " of " + megabytes(totalBytes) + " MB are here"
                    + (remaining == null ? "" : ", about " + remaining.toSeconds() + " s remain")
                    + (problem == null ? "" : ". " + problem);
        }
    }

    /**
     * Downloads a snapshot whose last entry is at least {@code leastIndex}, unless that is under way or ready. Never blocks. Call this or
     * {@link #ready} again while the snapshot is needed: after 10 minutes without a call, the download ends. The last call counts, because
     * a new leader may have a longer log.
     */
    public synchronized void need(long leastIndex) {
        wantedNanos = scheduler.nanoTime();
        if (leastIndex == least || (ready != null && ready.index() >= leastIndex)) {
            return;
        }
        progressNanos = isNeeded() ? progressNanos : wantedNanos;
        least = leastIndex;
        ready = null;
        if (attempt != null && attempt.offer().id().index() < leastIndex) {
            attempt.cancel();
        }
        proceed();
    }

    /** The downloaded snapshot, complete and durable in the target directory; null if there is none. From memory. */
    public synchronized @Nullable SnapshotId ready() {
        wantedNanos = scheduler.nanoTime();
        return ready;
    }

    /**
     * The snapshot was installed, or is of no use any more. Deletes the target directory if it still exists. A later {@link #need} begins
     * again. Never blocks.
     */
    public synchronized void forget() {
        least = -1;
        ready = null;
        problem = null;
        mustAbandon = true;
        if (attempt != null) {
            attempt.cancel();
            attempt = null;
        }
        proceed();
    }

    /** Like {@link #forget}, if this member has all entries that the needed or ready snapshot would bring. */
    public synchronized void forgetUpTo(long last) {
        if (ready == null ? isNeeded() && least <= last : ready.index() <= last) {
            forget();
        }
    }

    /**
     * Renews the lease on the members' logs after this entry, unless this member has been stuck there for long. A member has one lease, so this
     * does nothing during a download. Never blocks.
     */
    public void leaseLog(SnapshotId applied) {
        if (!isNeeded() && !isStuck(applied.index())) {
            requests.send(applied);
        }
    }

    /** Lets the members purge their logs at once. Does nothing during a download. Never blocks. */
    public void endLease() {
        if (!isNeeded()) {
            requests.send(NO_LOG);
        }
    }

    /** Returns true until the needed snapshot is installed. From memory. */
    public synchronized boolean isNeeded() {
        return least >= 0;
    }

    /** Bytes that this object has received, over all snapshots. From memory. */
    public synchronized long receivedBytes() {
        return receivedBytes + (attempt == null || attempt == ended ? 0 : attempt.receivedBytes());
    }

    /** How far the download is. From memory. */
    public synchronized Progress progress() {
        if (attempt == null) {
            return new Progress(null, null, 0, 0, null, problem);
        }
        long total = attempt.offer().totalBytes();
        long here = ready != null ? total : attempt.hereBytes();
        Duration remaining = ready == null && bytesPerSecond >= 1
                ? Duration.ofSeconds((long) Math.ceil((total - here) / bytesPerSecond))
                : null;
        return new Progress(attempt.offer().id(), attempt.source(), here, total, remaining, problem);
    }

    /** Requests the offers of all members, and renews the lease unless the download is stuck. */
    private void requestOffers(@Nullable SnapshotId lease) {
        requests.send(isStuck(receivedBytes()) ? null : lease);
    }

    /** {@code progress} changes as long as this member makes progress. */
    private synchronized boolean isStuck(long progress) {
        long now = scheduler.nanoTime();
        if (progress != lastProgress) {
            lastProgress = progress;
            progressNanos = now;
        }
        return now - progressNanos >= STUCK_TIMEOUT.toNanos();
    }

    // Attempts. One task or timer at a time goes on with the download.

    private synchronized void proceed() {
        if (!isRunning || pause != null) {
            isRunning = true;
            pause = null;
            scheduler.executeSoon(this::begin);
        }
    }

    /** Requires the lock. */
    private boolean isWanted() {
        return scheduler.nanoTime() - wantedNanos < INTEREST_TIMEOUT.toNanos();
    }

    private enum Step {
        ABANDON,
        REQUEST,
        STOP
    }

    private void begin() {
        Step next = nextStep();
        while (next == Step.ABANDON) {
            try {
                store.abandon(target);
            } catch (StorageException e) {
                log.failure(LOG, "cannot delete the old snapshot in {}: {}", target, e.getMessage());
            }
            next = nextStep();
        }
        if (next == Step.REQUEST) {
            requests.clear();
            requestOffers(lease());
            synchronized (this) {
                choice = new Object();
                hasOfferTimeout = false;
            }
            onResponse();
        }
    }

    private synchronized Step nextStep() {
        if (isNeeded() && ready == null && !isWanted()) {
            forget();
        }
        if (mustAbandon) {
            mustAbandon = false;
            return Step.ABANDON;
        }
        if (least < 0 || ready != null) {
            isRunning = false;
            return Step.STOP;
        }
        if (attempt != null && attempt.isCancelled()) {
            attempt = null;
        }
        return Step.REQUEST;
    }

    /**
     * The lease begins before the choice. Members offer a snapshot only when they have hashed it. If they purged the log before,
     * each snapshot could be too old when it is offered.
     */
    private synchronized @Nullable SnapshotId lease() {
        if (attempt != null) {
            return attempt.offer().id();
        }
        return least < 0 ? null : new SnapshotId(0, least);
    }

    /** Chooses a snapshot if all members have responded, or soon after the first useful response. */
    private void onResponse() {
        Object current;
        synchronized (this) {
            current = choice;
            if (current == null) {
                return;
            }
            if (!requests.areComplete()) {
                if (!hasOfferTimeout && !useful().isEmpty()) {
                    hasOfferTimeout = true;
                    scheduler.executeAfter(OFFER_TIMEOUT, () -> choose(current));
                }
                return;
            }
        }
        choose(current);
    }

    private void choose(Object current) {
        List<SnapshotOffer> useful;
        synchronized (this) {
            if (choice != current) {
                return;
            }
            choice = null;
            useful = useful();
        }
        SnapshotOffer best = best(useful);
        Attempt next = null;
        long index;
        synchronized (this) {
            index = least;
            if (best != null && index >= 0 && best.id().index() >= index) {
                next = new Attempt(best, store, fetcher, requests, scheduler, log);
                attempt = next;
                begunNanos = scheduler.nanoTime();
                measuredBytes = 0;
                bytesPerSecond = 0;
            }
        }
        if (next != null) {
            start(next);
        } else if (index < 0 || best != null) {
            begin(); // something else is needed by now
        } else if (!awaitsCheckpoint(index)) {
            log.failure(
                    LOG,
                    "this node needs a snapshot that ends at log entry {} or later, but no member has offered one: {}",
                    index,
                    requests);
            pause("No member has offered a snapshot that ends at log entry " + index + " or later: " + requests);
        }
    }

    /** Orders a checkpoint if the members need an order. Returns true, and pauses, if one of them accepts it. */
    private boolean awaitsCheckpoint(long leastIndex) {
        NodeId writer = orders == null ? null : orders.send(leastIndex, requests.usableMembers());
        if (writer == null) {
            return false;
        }
        synchronized (this) {
            failures = 0; // The pauses stay short.
        }
        pause(writer + " is writing a checkpoint");
        return true;
    }

    private void start(Attempt next) {
        requestOffers(next.offer().id());
        startTicking();
        scheduler.executeSoon(() -> next.run(copies, () -> end(next)));
    }

    /** The offers that would help, the newest first. Requires the lock. */
    private List<SnapshotOffer> useful() {
        Map<SnapshotOffer, Integer> useful = new HashMap<>();
        requests.offers().values().stream()
                .flatMap(List::stream)
                .filter(offer ->
                        least >= 0 && offer.id().index() >= least && offer.listBytes() <= SnapshotStore.MAX_LIST_BYTES)
                .forEach(offer -> useful.merge(offer, 1, Integer::sum));
        return useful.keySet().stream()
                .sorted(Comparator.comparing(SnapshotOffer::id)
                        .thenComparing(useful::get)
                        .thenComparing(offer -> offer.list().hex())
                        .reversed())
                .toList();
    }

    /**
     * The offer to take: a download that was interrupted, or else the newest snapshot. An older one is better if clearly fewer of its bytes are
     * missing here: databases write other files on each member, even for the same content. Fetches the lists of the newest snapshots.
     */
    private @Nullable SnapshotOffer best(List<SnapshotOffer> useful) {
        for (SnapshotOffer offer : useful) {
            if (store.has(Attempt.listOf(offer).entry())) {
                return offer;
            }
        }
        SnapshotOffer best = useful.isEmpty() ? null : useful.get(0);
        if (useful.size() > 1 && store.hasSnapshots()) {
            long fewest = Long.MAX_VALUE;
            for (SnapshotOffer offer : useful.subList(0, Math.min(MAX_COMPARED, useful.size()))) {
                long missing = new Attempt(offer, store, fetcher, requests, scheduler, log).missingBytes();
                if (missing < fewest * CLEARLY_FEWER) {
                    fewest = missing;
                    best = offer;
                }
            }
        }
        return best;
    }

    /** Nothing of this attempt is running any more. */
    private void end(Attempt ended) {
        synchronized (this) {
            this.ended = ended;
            receivedBytes += ended.receivedBytes();
        }
        StorageException failure = ended.failure();
        if (ended.isComplete()) {
            try {
                store.complete(ended.offer().id(), ended.files(), target);
            } catch (StorageException e) {
                failure = e;
            }
        }
        if (ended.isCancelled()) {
            begin();
        } else if (failure != null || !ended.isComplete()) {
            synchronized (this) {
                failures = ended.receivedBytes() > 0 ? 0 : failures;
            }
            pause(explain(ended, failure));
        } else {
            markReady(ended);
            begin();
        }
    }

    private void markReady(Attempt complete) {
        long nanos;
        synchronized (this) {
            if (complete.isCancelled()) {
                return;
            }
            ready = complete.offer().id();
            problem = null;
            failures = 0;
            progressNanos = scheduler.nanoTime();
            nanos = progressNanos - begunNanos;
        }
        log.info(
                LOG,
                "snapshot {} is complete: {} MB, of which {} MB were received in {} s",
                complete.offer().id(),
                megabytes(complete.offer().totalBytes()),
                megabytes(complete.receivedBytes()),
                TimeUnit.NANOSECONDS.toSeconds(nanos));
    }

    private String explain(Attempt ended, @Nullable StorageException failure) {
        SnapshotId id = ended.offer().id();
        if (failure == null) {
            log.failure(
                    LOG, "some files of snapshot {} were not sent, and are asked for again: {}", id, ended.reasons());
            return "Some files of snapshot " + id + " were not sent: " + ended.reasons();
        }
        if (failure.kind() == StorageException.Kind.NO_ROOM) {
            log.failure(
                    LOG,
                    "snapshot {} does not fit on this disk: {}. Free some space, and the download goes on",
                    id,
                    failure.getMessage());
            return "Snapshot " + id + " does not fit on this disk: " + failure.getMessage();
        }
        log.failure(LOG, "cannot store snapshot {}, will try again: {}", id, failure.getMessage());
        return "Cannot store snapshot " + id + ": " + failure.getMessage();
    }

    private void pause(String why) {
        Object current = new Object();
        Duration length;
        synchronized (this) {
            problem = why;
            length = BACKOFF.pause(failures++);
            if (mustAbandon || (attempt != null && attempt.isCancelled())) {
                length = Duration.ZERO;
            }
            pause = current;
        }
        scheduler.schedule(length, () -> {
            synchronized (this) {
                if (pause != current) {
                    return; // the next attempt has begun already
                }
                pause = null;
            }
            scheduler.executeSoon(this::begin);
        });
    }

    // Renews leases and logs progress.

    private void startTicking() {
        synchronized (this) {
            if (isTicking) {
                return;
            }
            isTicking = true;
        }
        scheduler.schedule(RENEWAL_INTERVAL, this::tick);
    }

    /** Renews the lease, and measures the speed. */
    private void tick() {
        SnapshotId chosen;
        boolean hasLine;
        synchronized (this) {
            boolean isWanted = isWanted();
            if (!isWanted && ready == null) {
                forget();
            }
            // A ready snapshot stays: its installation may have begun.
            if (attempt == null || !isWanted) {
                isTicking = false;
                return;
            }
            chosen = attempt.offer().id();
            double seconds = RENEWAL_INTERVAL.toMillis() / 1_000.0;
            double present = (attempt.receivedBytes() - measuredBytes) / seconds;
            bytesPerSecond = bytesPerSecond == 0 ? present : (bytesPerSecond + present) / 2;
            measuredBytes = attempt.receivedBytes();
            hasLine = ++ticks % RENEWALS_PER_LINE == 0 && ready == null;
        }
        requestOffers(chosen);
        if (hasLine) {
            scheduler.executeSoon(() -> log.info(LOG, "{}", progress()));
        }
        scheduler.schedule(RENEWAL_INTERVAL, this::tick);
    }

    private static long megabytes(long bytes) {
        return bytes / 1_000_000;
    }
}
