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
import io.filereplication.time.SerialExecutor;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Downloads a snapshot of another member's state machine when this member needs one.
 *
 * <pre>
 *   Idle → Requesting → Choosing → Fetching → Ready
 *           ↑      ↓                   ↓
 *           │   Ordering → Pausing ←───┘
 *           └─────────────────┘
 * </pre>
 *
 * <p>{@link #forget} leads from each state to {@code Idle}. A {@link #need} for a newer snapshot than the chosen one
 * leads back to {@code Requesting}; a running choice ends first. If a member dies, the {@link DownloadAttempt}
 * continues with the next one, and fails when none is left. Files that have arrived count for each later attempt. Each
 * request renews a {@link Lease} of 30 s, so that the members retain the chosen snapshot and their logs after it. A
 * lease that is not renewed expires.
 *
 * <p>Thread-safe, and no method blocks. One serial executor, the <i>owner</i>, runs all transitions. A second one runs
 * the blocking jobs, so a job begins only when the one before, which may be cancelled, has stopped writing to the
 * store.
 */
public final class SnapshotDownload {
    /** The largest useful number of workers: one more is the owner, and one syncs large files while they arrive. */
    public static final int WORKERS = DownloadAttempt.EXCHANGES + OfferRequests.MAX_PARALLEL + 2;

    private static final Logger LOG = LoggerFactory.getLogger(SnapshotDownload.class);

    /** Much shorter than a lease. */
    private static final Duration RENEWAL_INTERVAL = Duration.ofSeconds(5);
    /** A line in the log after every second renewal. */
    private static final int RENEWALS_PER_LINE = 2;
    /** When one member offers a useful snapshot, the others have this long to offer a newer one. */
    private static final Duration OFFER_TIMEOUT = Duration.ofSeconds(1);
    /** A snapshot that nobody requests during this time is not needed any more. */
    private static final Duration INTEREST_TIMEOUT = Duration.ofMinutes(10);
    /**
     * After this long without a new byte or log entry, for example on a full disk, the other members may purge their
     * logs again.
     */
    private static final Duration STUCK_TIMEOUT = Duration.ofHours(1);

    private static final Backoff BACKOFF = new Backoff(Duration.ofMillis(500), Duration.ofSeconds(10));

    /**
     * Compare states by identity: each object is one visit of that state, so a late timer or job of an earlier visit
     * has no effect.
     */
    private sealed interface State {}

    /** No snapshot is needed. */
    private record Idle() implements State {}

    /** Waits for the offers of the members. */
    private record Requesting() implements State {}

    /** A job compares the useful offers. */
    private record Choosing() implements State {}

    /**
     * No offer was useful, and a job orders a checkpoint if the members write them {@linkplain #onDemand on demand}.
     */
    private record Ordering() implements State {}

    /** A job fetches the files. It stops when this state ends. */
    private record Fetching(long sinceNanos) implements State {}

    /** Waits before the next request. */
    private record Pausing() implements State {}

    /** The snapshot is complete and durable in the target directory. No job runs or waits. */
    private record Ready(SnapshotId snapshot) implements State {}

    /** The part of the owner's state that other threads read. */
    private record Summary(
            State state,
            @Nullable DownloadAttempt chosen,
            double bytesPerSecond,
            @Nullable String problem) {}

    /** A call that drops the snapshots up to an index. A call of {@link #need} then downloads a newer one. */
    private record Call(long dropsUpTo, boolean isNeed) {}

    /** A number that changes while this member makes progress, and the time of its last change. */
    private record Advance(long counter, long nanos) {}

    private final Parts parts;
    private final OfferRequests requests;
    private final LocalCopies copies;
    /** Null if the members write snapshots by themselves. */
    private final @Nullable CheckpointOrders orders;

    private final Scheduler scheduler;
    private final SerialExecutor owner;
    private final SerialExecutor jobs;
    private final NodeLog log;

    // Only the owner uses these fields.

    private State state = new Idle();
    /** The smallest useful index. */
    private long leastIndex;
    /** The last attempt. Its snapshot stays leased during the pause and the choice that follow a failure. */
    private @Nullable DownloadAttempt chosen;

    private double bytesPerSecond;
    private int failures;
    private @Nullable String problem;
    private Advance advance;

    // Any thread uses these fields.

    private volatile Summary summary = new Summary(state, null, 0, null);
    /** The last call of {@link #need} or {@link #ready}. */
    private volatile long wantedNanos;
    /** The calls that the owner has not handled yet. */
    private final Queue<Call> queued = new ConcurrentLinkedQueue<>();

    private final LongAdder receivedBytes = new LongAdder();

    /**
     * The parts of a download, which its requests and attempts share.
     *
     * @param target the directory for the complete snapshot, on the file system of the store. Its parent exists
     * @param scheduler has {@link #WORKERS} workers or more for the best speed
     */
    public record Parts(
            SnapshotStore store,
            Fetcher fetcher,
            SnapshotPeers peers,
            OfferFilter filter,
            Path target,
            Scheduler scheduler,
            NodeLog log) {}

    /**
     * Creates a download that does nothing yet.
     *
     * @param members the other members of the group, whose snapshots may be used. Called on any thread, and must not
     *     block
     */
    public SnapshotDownload(Parts parts, Supplier<List<NodeId>> members) {
        this(parts, members, null, List::of);
    }

    /**
     * Like the constructor, for members that serve a {@link CheckpointSource}. The first of {@code members} that is
     * able to writes the checkpoint.
     *
     * @param localDirectories may have files of the snapshot, which are then copied instead of fetched. Called on a
     *     worker
     */
    public static SnapshotDownload onDemand(
            Parts parts, Supplier<List<NodeId>> members, Supplier<List<Path>> localDirectories) {
        return new SnapshotDownload(parts, members, new CheckpointOrders(parts.peers()), localDirectories);
    }

    private SnapshotDownload(
            Parts parts,
            Supplier<List<NodeId>> members,
            @Nullable CheckpointOrders orders,
            Supplier<List<Path>> localDirectories) {
        this.parts = parts;
        this.scheduler = parts.scheduler();
        this.owner = new SerialExecutor(scheduler);
        this.jobs = new SerialExecutor(scheduler);
        OfferFilter filter = (member, offers) ->
                isNeeded() ? parts.filter().select(member, offers) : OfferFilter.Result.reject("was only sent a lease");
        this.requests = new OfferRequests(parts, filter, members, owner, this::onResponse);
        this.copies = new LocalCopies(localDirectories, parts.store());
        this.orders = orders;
        this.log = parts.log();
        this.advance = new Advance(0, scheduler.nanoTime());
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
        /**
         * One sentence without its subject: {@code receives snapshot 3_120 from n2: 300 of 1000 MB are here, about 20 s
         * remain}.
         */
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

    // Calls from any thread.

    /**
     * Downloads a snapshot whose last entry is at least {@code index}, unless that is under way or ready. Call this or
     * {@link #ready} again while the snapshot is needed: after 10 minutes without a call, the download ends. The last
     * call counts, because a new leader may have a longer log.
     */
    public void need(long index) {
        wantedNanos = scheduler.nanoTime();
        post(new Call(index - 1, true), () -> onNeed(index));
    }

    /**
     * The snapshot was installed, or is of no use any more. Deletes the target directory if it still exists. A later
     * {@link #need} begins again.
     */
    public void forget() {
        post(new Call(Long.MAX_VALUE, false), this::stop);
    }

    /** Like {@link #forget}, if this member has all entries that the needed or ready snapshot would bring. */
    public void forgetUpTo(long last) {
        // Each group calls this every second, so an idle one wakes no worker.
        if (isNeeded()) {
            post(new Call(last, false), () -> onLogReaches(last));
        }
    }

    /**
     * The downloaded snapshot; null if there is none. The target directory has its files until a <i>later</i> call
     * drops it, so the caller may install them.
     */
    public @Nullable SnapshotId ready() {
        wantedNanos = scheduler.nanoTime();
        long dropped = droppedUpTo();
        return summary.state() instanceof Ready ready && ready.snapshot().index() > dropped ? ready.snapshot() : null;
    }

    /** Passes a call to the owner. The call takes effect on {@link #ready} and on a running attempt at once. */
    private void post(Call call, Runnable transition) {
        queued.add(call);
        owner.execute(() -> {
            try {
                transition.run();
            } finally {
                queued.remove(call);
            }
        });
    }

    /** Read this before {@link #summary}, because a call leaves the queue after its transition is published. */
    private long droppedUpTo() {
        return queued.stream().mapToLong(Call::dropsUpTo).max().orElse(-1);
    }

    /**
     * Renews the lease on the members' logs after this entry, unless this member is stuck there. Does nothing during a
     * download.
     */
    public void leaseLog(SnapshotId applied) {
        owner.execute(() -> {
            if (state instanceof Idle && !isStuck(applied.index())) {
                requests.send(Lease.on(applied));
            }
        });
    }

    /** Lets the members purge their logs at once. Does nothing during a download. */
    public void endLease() {
        owner.execute(() -> {
            if (state instanceof Idle) {
                requests.send(Lease.END);
            }
        });
    }

    /** Returns true from {@link #need} until shortly after {@link #forget}. */
    public boolean isNeeded() {
        return queued.stream().anyMatch(Call::isNeed) || !(summary.state() instanceof Idle);
    }

    /** Bytes that this object has received, over all snapshots. */
    public long receivedBytes() {
        return receivedBytes.sum();
    }

    /** How far the download is. */
    public Progress progress() {
        Summary now = summary;
        DownloadAttempt attempt = now.chosen();
        if (attempt == null) {
            return new Progress(null, null, 0, 0, null, now.problem());
        }
        boolean isReady = now.state() instanceof Ready;
        long total = attempt.offer.totalBytes();
        long here = isReady ? total : attempt.hereBytes();
        Duration remaining = !isReady && now.bytesPerSecond() >= 1
                ? Duration.ofSeconds((long) Math.ceil((total - here) / now.bytesPerSecond()))
                : null;
        return new Progress(attempt.offer.id(), attempt.source(), here, total, remaining, now.problem());
    }

    // The transitions, in the order of a download. Everything below runs on the owner, except the jobs.

    private void onNeed(long index) {
        boolean isChosenUseful = chosen != null && chosen.offer.id().index() >= index;
        if (state instanceof Idle) {
            restartStuckTimeout();
        } else if (index == leastIndex) {
            return;
        }
        leastIndex = index;
        if (!isChosenUseful) {
            chosen = null;
        }
        // A request and a choice read leastIndex when they end. The other states begin again, unless their snapshot is
        // new enough.
        boolean isUnaffected = (state instanceof Fetching || state instanceof Ready)
                ? isChosenUseful
                : state instanceof Requesting || state instanceof Choosing;
        if (isUnaffected) {
            publish();
        } else {
            request();
        }
    }

    private void request() {
        if (!isWanted()) {
            stop();
            return;
        }
        enter(new Requesting());
        requests.clear();
        renewLease();
        onResponse();
    }

    private void onResponse() {
        if (!(state instanceof Requesting)) {
            return;
        }
        if (requests.areComplete()) {
            choose();
        } else if (!requests.offers().useful(leastIndex).isEmpty()) {
            after(OFFER_TIMEOUT, this::choose);
        }
    }

    private void choose() {
        List<SnapshotOffer> useful = requests.offers().useful(leastIndex);
        if (useful.isEmpty()) {
            order();
        } else {
            enter(new Choosing());
            runJob(() -> DownloadAttempt.best(useful, parts, requests::offers), this::fetch);
        }
    }

    private void order() {
        long index = leastIndex;
        List<NodeId> members = requests.usableMembers();
        enter(new Ordering());
        runJob(() -> orders == null ? Optional.empty() : orders.send(index, members), this::onOrdered);
    }

    private void onOrdered(Optional<NodeId> writer) {
        if (writer.isPresent()) {
            failures = 0; // The pauses stay short.
            pause(writer.get() + " is writing a checkpoint");
            return;
        }
        Offers offers = requests.offers();
        log.failure(
                LOG,
                "this node needs a snapshot that ends at log entry {} or later, but no member has offered one: {}",
                leastIndex,
                offers);
        pause("No member has offered a snapshot that ends at log entry " + leastIndex + " or later: " + offers);
    }

    @SuppressWarnings("ReferenceEquality") // A later attempt may have an equal state.
    private void fetch(SnapshotOffer offer) {
        long index = offer.id().index();
        if (index < leastIndex) {
            request(); // A newer snapshot became necessary during the choice.
            return;
        }
        Fetching fetching = new Fetching(scheduler.nanoTime());
        DownloadAttempt attempt = new DownloadAttempt(
                offer,
                parts,
                requests::offers,
                () -> index <= droppedUpTo() || summary.state() != fetching,
                receivedBytes::add);
        chosen = attempt;
        bytesPerSecond = 0;
        enter(fetching);
        renewLease();
        renewLater(attempt, 1);
        runJob(() -> attempt.run(copies, parts.target()), failure -> onFetched(fetching, attempt, failure));
    }

    private void onFetched(Fetching fetching, DownloadAttempt attempt, Optional<String> failure) {
        if (failure.isPresent()) {
            failures = attempt.receivedBytes() > 0 ? 0 : failures;
            pause(failure.get());
            return;
        }
        log.info(
                LOG,
                "snapshot {} is complete: {} MB, of which {} MB were received in {} s",
                attempt.offer.id(),
                megabytes(attempt.offer.totalBytes()),
                megabytes(attempt.receivedBytes()),
                TimeUnit.NANOSECONDS.toSeconds(scheduler.nanoTime() - fetching.sinceNanos()));
        problem = null;
        failures = 0;
        restartStuckTimeout();
        enter(new Ready(attempt.offer.id()));
    }

    private void pause(String why) {
        problem = why;
        enter(new Pausing());
        after(BACKOFF.pause(failures++), this::request);
    }

    private void onLogReaches(long last) {
        long needed = state instanceof Ready ready ? ready.snapshot().index() : leastIndex;
        if (!(state instanceof Idle) && needed <= last) {
            stop();
        }
    }

    private void stop() {
        chosen = null;
        problem = null;
        enter(new Idle());
        jobs.execute(() -> {
            try {
                parts.store().abandon(parts.target());
            } catch (StorageException e) {
                log.failure(LOG, "cannot delete the old snapshot in {}: {}", parts.target(), e.getMessage());
            }
        });
    }

    // The lease.

    /**
     * Requests the offers, with a lease unless the download is stuck. The lease begins before the choice, because
     * members offer a snapshot only when they have hashed it. If they purged the log meanwhile, each snapshot could be
     * too old when it is offered.
     */
    private void renewLease() {
        Lease lease = chosen == null ? Lease.onLog(leastIndex) : Lease.on(chosen.offer.id());
        requests.send(isStuck(receivedBytes()) ? null : lease);
    }

    /** Renews the lease and measures the speed, for as long as this attempt is the chosen one. */
    private void renewLater(DownloadAttempt attempt, int renewal) {
        long bytesBefore = attempt.receivedBytes();
        owner.executeAfter(RENEWAL_INTERVAL, () -> {
            boolean isReady = state instanceof Ready;
            // A ready snapshot that nobody wants loses its lease, but stays: its installation may have begun.
            if (chosen != attempt || (isReady && !isWanted())) {
                return;
            }
            if (!isWanted()) {
                stop();
                return;
            }
            double speed = (attempt.receivedBytes() - bytesBefore) / (double) RENEWAL_INTERVAL.toSeconds();
            bytesPerSecond = bytesPerSecond == 0 ? speed : (bytesPerSecond + speed) / 2;
            publish();
            if (!isReady && renewal % RENEWALS_PER_LINE == 0) {
                log.info(LOG, "{}", progress());
            }
            renewLease();
            renewLater(attempt, renewal + 1);
        });
    }

    private boolean isWanted() {
        return scheduler.nanoTime() - wantedNanos < INTEREST_TIMEOUT.toNanos();
    }

    /**
     * Notes {@code counter}, the received bytes or the applied index, and returns true if it has not changed for too
     * long.
     */
    private boolean isStuck(long counter) {
        if (counter != advance.counter()) {
            advance = new Advance(counter, scheduler.nanoTime());
        }
        return scheduler.nanoTime() - advance.nanos() >= STUCK_TIMEOUT.toNanos();
    }

    private void restartStuckTimeout() {
        advance = new Advance(advance.counter(), scheduler.nanoTime());
    }

    // A timer or a job belongs to the state that starts it, and has no effect after that state has ended.

    private void enter(State next) {
        state = next;
        publish();
    }

    private void publish() {
        summary = new Summary(state, chosen, bytesPerSecond, problem);
    }

    private void after(Duration delay, Runnable transition) {
        State starter = state;
        owner.executeAfter(delay, () -> ifStillIn(starter, transition));
    }

    private <T> void runJob(Supplier<T> job, Consumer<T> transition) {
        State starter = state;
        jobs.execute(() -> {
            T result = job.get();
            owner.execute(() -> ifStillIn(starter, () -> transition.accept(result)));
        });
    }

    @SuppressWarnings("ReferenceEquality") // A later state may be equal.
    private void ifStillIn(State starter, Runnable transition) {
        if (state == starter) {
            transition.run();
        }
    }

    private static long megabytes(long bytes) {
        return bytes / 1_000_000;
    }
}
