package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.NodeId;
import io.filereplication.PeerResolver;
import io.filereplication.StorageException;
import io.filereplication.fetch.Route;
import io.filereplication.fetch.RoutePlanner;
import io.filereplication.fetch.RoutePlanner.Purpose;
import io.filereplication.fetch.RoutePlanner.Wanted;
import io.filereplication.pull.Job.Ending;
import io.filereplication.pull.Job.Item;
import io.filereplication.pull.Job.Result;
import io.filereplication.store.PromiseResult;
import io.filereplication.store.PullStore;
import io.filereplication.store.PullStore.Evidence;
import io.filereplication.store.PullStore.HashedCopy;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.Iterator;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.locks.Lock;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Does the I/O of a {@link Job}: makes a {@link PullAttempt} for each file, makes the complete files durable, and
 * reports a result for each. It changes no state of a pull. Runs on several threads at once, and blocks on the disk and
 * the network.
 */
final class PullWorker {
    private static final Logger LOG = LoggerFactory.getLogger(PullWorker.class);
    /** A batch with fewer files does not take {@link #batchLock}. */
    private static final int MIN_FILES_FOR_LOCK = 16;

    private static final long NO_RATE_LIMIT = 0;

    private final PullParts parts;
    private final PeerResolver resolver;
    private final Prefetches prefetches;
    private final PullStore files;
    private final RoutePlanner planner;
    private final Supplier<Set<NodeId>> members;
    private final Consumer<List<Result>> report;

    /**
     * Held while a batch creates its files, and while it fsyncs and renames them. The fsync of a new file also writes
     * its directory if the directory has changed, so concurrent batches would cause more writes. Hold requests skip
     * this lock, because a put waits for them.
     */
    private final Lock batchLock;
    /** The complete files of the batches that wait for {@link #batchLock}. */
    private final Queue<PullAttempt> awaitingFsync = new ConcurrentLinkedQueue<>();

    PullWorker(PullParts parts, Prefetches prefetches, Supplier<Set<NodeId>> members, Consumer<List<Result>> report) {
        this.parts = parts;
        this.resolver = parts.peers().resolver();
        this.prefetches = prefetches;
        this.files = parts.files();
        this.planner = parts.peers().planner();
        this.members = members;
        this.report = report;
        this.batchLock = parts.scheduler().newLock();
    }

    /**
     * Runs the job. After an unexpected failure, some items have no result.
     *
     * @param isInRequest true for the few small files that a hold request has started at once
     */
    void run(Job job, boolean isInRequest) throws InterruptedException {
        if (job.items().isEmpty()) {
            return;
        }
        try {
            switch (job.purpose()) {
                case FETCH -> fetchRegistered(job.items());
                case HOLD -> fetchToHold(job.items(), isInRequest);
                case VERIFY -> report.accept(List.of(verify(job.items().get(0))));
            }
        } catch (RuntimeException e) {
            parts.log().error(LOG, "a pull failed unexpectedly; this counts as a failed attempt", e);
        }
    }

    // Registered files.

    private void fetchRegistered(List<Item> items) throws InterruptedException {
        List<Route> routes = planner.plan(items.stream().map(this::wanted).toList());
        try {
            fetch(attemptsAtOnePeer(items, routes), true);
        } finally {
            routes.forEach(Route::release);
        }
    }

    private Wanted wanted(Item item) {
        Purpose purpose = item.occasion().isCatchingUp() ? Purpose.CATCH_UP : Purpose.NEW_ENTRY;
        return new Wanted(item.entry(), purpose, item.queuedAtNanos(), candidates(item.entry()));
    }

    /**
     * Creates attempts for the files whose first peer is the same as the first file's, and returns the other files to
     * the queue. The peer is not chosen when a file is queued, because the choice would become stale.
     */
    private List<PullAttempt> attemptsAtOnePeer(List<Item> items, List<Route> routes) {
        List<PullAttempt> attempts = new ArrayList<>(items.size());
        Deque<Result> others = new ArrayDeque<>();
        Set<NodeId> membersAtStart = members.get();
        for (int i = 0; i < items.size(); i++) {
            Item item = items.get(i);
            PullAttempt attempt = new PullAttempt(parts, item, routes.get(i), membersAtStart);
            if (attempts.isEmpty()
                    || Objects.equals(attempt.peer(), attempts.get(0).peer())) {
                attempts.add(attempt);
                parts.counters().time(item.queuedAtNanos(), PullTimings::waitedInQueue);
            } else {
                // Each file is put back at the head of the queue, so reporting them in reverse preserves their order.
                others.addFirst(new Result(
                        item,
                        Ending.OTHER_PEER,
                        "starts at another peer",
                        item.findings(),
                        attempt.peer(),
                        null,
                        null));
            }
        }
        report(List.copyOf(others));
        attempts.forEach(PullAttempt::lookUp);
        return attempts;
    }

    private List<NodeId> candidates(FileEntry entry) {
        try {
            return List.copyOf(resolver.candidates(entry.originNodeId(), entry.path()));
        } catch (Throwable e) { // the application's resolver may return null or throw anything
            parts.log().error(LOG, "the peer resolver failed for {}", entry.version(), e);
            return List.of();
        }
    }

    // Files to hold.

    /**
     * Fetches the files of a hold request, unless a hash finds an intact copy on this node. Without the hash, a put
     * could be acknowledged on the strength of a damaged copy.
     */
    private void fetchToHold(List<Item> items, boolean isInRequest) throws InterruptedException {
        List<Result> intact = new ArrayList<>();
        List<Item> missing = new ArrayList<>();
        for (Item item : items) {
            if (hashAndPromise(item) != HashedCopy.NONE) {
                intact.add(new Result(item, Ending.KEPT, "an intact copy is here"));
            } else {
                missing.add(item);
            }
        }
        report(promiseRequested(intact));
        fetch(attemptsToHold(missing, isInRequest), false);
    }

    private List<PullAttempt> attemptsToHold(List<Item> items, boolean isInRequest) {
        Purpose purpose = isInRequest ? Purpose.HOLD_AT_ONCE : Purpose.QUEUED_HOLD;
        Iterator<Route> routes = planner.plan(items.stream()
                        .map(item -> new Wanted(
                                item.entry(),
                                purpose,
                                item.queuedAtNanos(),
                                List.of(item.entry().originNodeId())))
                        .toList())
                .iterator();
        return items.stream()
                .map(item -> new PullAttempt(parts, item, routes.next(), Set.of()))
                .toList();
    }

    private HashedCopy hashAndPromise(Item item) {
        try {
            return files.hashAndPromise(item.entry(), item.progress()::addAndGet);
        } catch (StorageException e) {
            parts.log()
                    .failure(
                            LOG,
                            "cannot verify this node's copy of {}, so it is fetched",
                            item.entry().path(),
                            e);
            return HashedCopy.NONE;
        }
    }

    /**
     * Promises the kept files that a member has requested, and adds the responses to their results. If the promise
     * waited for the member's next request, the collector could delete the file first.
     */
    private List<Result> promiseRequested(List<Result> results) {
        List<FileEntry> requested = results.stream()
                .filter(PullWorker::isKeptForHold)
                .map(result -> result.item().entry())
                .toList();
        Iterator<PromiseResult> promises =
                files.promise(requested, Evidence.VERIFIED_FOR_PUT).iterator();
        return results.stream()
                .map(result -> isKeptForHold(result)
                        ? result.withPromise(
                                promises.next().toResponse(result.item().entry()))
                        : result)
                .toList();
    }

    private static boolean isKeptForHold(Result result) {
        return result.ending() == Ending.KEPT && result.item().occasion() == Occasion.HOLD;
    }

    // Steps that registered files and files to hold share.

    /**
     * Opens the partial files, and requests the missing bytes from one peer after another. Complete files are kept
     * before the next peer is tried.
     */
    private void fetch(List<PullAttempt> attempts, boolean mayLock) throws InterruptedException {
        List<PullAttempt> unfinished = new ArrayList<>(attempts);
        try {
            runLockedIf(mayLock && unfinished.size() >= MIN_FILES_FOR_LOCK, () -> {
                for (PullAttempt attempt : unfinished) {
                    attempt.openPartial(prefetches);
                }
            });
            concludeEnded(unfinished, mayLock);
            while (!unfinished.isEmpty()) {
                PullAttempt.fetchFromNextPeer(parts, unfinished);
                concludeEnded(unfinished, mayLock);
            }
        } finally {
            attempts.forEach(PullAttempt::close);
        }
    }

    /**
     * Removes the attempts that have ended, and reports them. The thread that gets {@link #batchLock} fsyncs the files
     * of all waiting batches, because a disk completes more fsyncs per second if it gets many at once.
     */
    private void concludeEnded(List<PullAttempt> unfinished, boolean mayLock) throws InterruptedException {
        List<PullAttempt> complete = new ArrayList<>();
        List<Result> others = new ArrayList<>();
        for (PullAttempt attempt : unfinished) {
            if (attempt.isComplete()) {
                complete.add(attempt);
            } else if (attempt.hasEnded()) {
                attempt.close();
                others.add(attempt.result(members));
            }
        }
        unfinished.removeIf(PullAttempt::hasEnded);
        report(others);
        if (!mayLock || complete.size() < MIN_FILES_FOR_LOCK) {
            keep(complete);
            return;
        }
        awaitingFsync.addAll(complete);
        runLockedIf(true, () -> {
            List<PullAttempt> all = new ArrayList<>();
            for (PullAttempt attempt = awaitingFsync.poll(); attempt != null; attempt = awaitingFsync.poll()) {
                all.add(attempt);
            }
            keep(all);
        });
    }

    private void runLockedIf(boolean needsLock, ActiveThreads.Body work) throws InterruptedException {
        if (needsLock) {
            batchLock.lock();
        }
        try {
            work.run();
        } finally {
            if (needsLock) {
                batchLock.unlock();
            }
        }
    }

    /** Fsyncs complete files together, and renames them to {@code kept/}. */
    private void keep(List<PullAttempt> complete) throws InterruptedException {
        List<PullAttempt> wanted =
                complete.stream().filter(attempt -> !attempt.isStopped()).toList();
        if (wanted.isEmpty()) {
            return;
        }
        List<Optional<StorageException>> failures =
                files.keep(wanted.stream().map(PullAttempt::whole).toList());
        List<Result> results = new ArrayList<>(wanted.size());
        for (int i = 0; i < wanted.size(); i++) {
            PullAttempt attempt = wanted.get(i);
            attempt.onKept(failures.get(i).orElse(null));
            results.add(attempt.result(members));
        }
        report(promiseRequested(results));
        if (Thread.interrupted()) {
            throw new InterruptedException("interrupted while files were made durable");
        }
    }

    private void report(List<Result> results) {
        if (!results.isEmpty()) {
            report.accept(List.copyOf(results));
        }
    }

    // Files of unknown content.

    /** Hashes the file at the path, so that a node that lost its journal reads its disk instead of the network. */
    private Result verify(Item item) throws InterruptedException {
        FileEntry entry = item.entry();
        try {
            long startNanos = parts.nanoTime();
            PullStore.Presence presence = files.verify(entry, NO_RATE_LIMIT);
            parts.counters().time(startNanos, (timings, elapsed) -> timings.verified(entry.sizeBytes(), elapsed));
            if (presence == PullStore.Presence.HERE) {
                return new Result(item, Ending.HERE, "the file here is this version");
            }
            doubt(entry);
            return new Result(item, Ending.OTHER_CONTENT, "the file here has other content");
        } catch (StorageException e) {
            parts.counters().storageFailure(LOG, "cannot verify {}, so this node fetches it again", entry.version(), e);
            try {
                doubt(entry);
            } catch (StorageException doubtFailure) {
                parts.counters().storageFailure(LOG, "cannot mark {} for verification", entry.version(), doubtFailure);
            }
            return new Result(item, Ending.UNREADABLE, "cannot verify the file here");
        }
    }

    /** Marks the journal's record as doubtful. Otherwise the next attempt would trust the record. */
    private void doubt(FileEntry entry) throws StorageException {
        if (files.isPublished(entry)) {
            files.doubt(entry.path(), entry.sha256());
        }
    }
}
