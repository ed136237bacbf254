package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.NodeId;
import io.filereplication.PeerResolver;
import io.filereplication.StorageException;
import io.filereplication.fetch.Routes;
import io.filereplication.pull.Job.Item;
import io.filereplication.pull.Job.Result;
import io.filereplication.pull.Job.Verdict;
import io.filereplication.store.LocalFiles;
import io.filereplication.store.LocalFiles.Evidence;
import io.filereplication.store.LocalFiles.HashedCopy;
import io.filereplication.store.PromiseResult;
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
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Does the I/O of a {@link Job}: makes a {@link PullAttempt} for each file, makes the complete files durable, and reports a result for each. It
 * changes no state of a pull. Runs on several threads at once, and blocks on the disk and the network.
 */
final class PullWorker {
    private static final Logger LOG = LoggerFactory.getLogger(PullWorker.class);
    /** Smaller batches do not wait for their {@link #turn}. */
    private static final int MIN_FILES_IN_TURN = 16;

    private static final long AS_FAST_AS_THE_DISK = 0;

    private final PullParts parts;
    private final PeerResolver resolver;
    private final Prefetches prefetches;
    private final LocalFiles files;
    private final @Nullable Routes routes;
    private final Supplier<Set<NodeId>> members;
    private final Consumer<List<Result>> report;

    /**
     * Held while a batch creates its files, and while it syncs and renames them. The fsync of a new file also writes its directory if that
     * has changed, so another batch that changes names meanwhile causes more writes. Holds do not take it, because a put waits for them.
     */
    private final Lock turn;
    /** The complete files of the batches that wait for their turn. */
    private final Queue<PullAttempt> toKeep = new ConcurrentLinkedQueue<>();

    PullWorker(PullParts parts, Prefetches prefetches, Supplier<Set<NodeId>> members, Consumer<List<Result>> report) {
        this.parts = parts;
        this.resolver = parts.peers().resolver();
        this.prefetches = prefetches;
        this.files = parts.files();
        this.routes = parts.peers().routes();
        this.members = members;
        this.report = report;
        this.turn = parts.scheduler().newLock();
    }

    /**
     * Runs the job. After an unexpected failure, some items have no result.
     *
     * @param isDirect true if the files of a hold come straight from the requester, and not along their chain
     */
    void run(Job job, boolean isDirect) throws InterruptedException {
        if (job.items().isEmpty()) {
            return;
        }
        try {
            switch (job.purpose()) {
                case FETCH -> fetchRegistered(job.items());
                case HOLD -> fetchToHold(job.items(), isDirect);
                case VERIFY -> report.accept(List.of(verify(job.items().get(0))));
            }
        } catch (RuntimeException e) {
            parts.log().error(LOG, "a pull failed unexpectedly; this counts as a failed attempt", e);
        }
    }

    // Registered files.

    /** A node that catches up begins with the least busy member. A new file comes along its chain, or from its origin. */
    private void fetchRegistered(List<Item> items) throws InterruptedException {
        Item first = items.get(0);
        List<NodeId> ofFirst = candidates(first.entry());
        NodeId borrowed = routes != null && first.occasion().isCatchingUp()
                ? routes.leastBusy().borrow(ofFirst, first.entry())
                : null;
        try {
            fetch(attemptsAtOnePeer(items, ofFirst, borrowed), true);
        } finally {
            if (routes != null && borrowed != null) {
                routes.leastBusy().giveBack(borrowed);
            }
        }
    }

    /**
     * Files that start at another peer than the first one go back to the queue. The peer is not chosen when a file is queued, because that
     * happens on the apply thread, and the choice would become stale.
     */
    private List<PullAttempt> attemptsAtOnePeer(List<Item> items, List<NodeId> ofFirst, @Nullable NodeId borrowed) {
        List<PullAttempt> attempts = new ArrayList<>(items.size());
        Deque<Result> others = new ArrayDeque<>();
        for (Item item : items) {
            if (routes != null && !item.occasion().isCatchingUp()) {
                routes.chain().pulls(item.entry(), item.queuedAtNanos());
            }
        }
        for (Item item : items) {
            boolean isCatchingUp = item.occasion().isCatchingUp();
            List<NodeId> candidates = new ArrayList<>(attempts.isEmpty() ? ofFirst : candidates(item.entry()));
            if (borrowed != null && isCatchingUp && candidates.remove(borrowed)) {
                candidates.add(0, borrowed);
            }
            boolean isRelayed =
                    routes != null && !isCatchingUp && routes.chain().isRelayed(item.entry(), item.queuedAtNanos());
            PullAttempt attempt = new PullAttempt(parts, item, candidates, isRelayed);
            if (attempts.isEmpty()
                    || Objects.equals(attempt.peer(), attempts.get(0).peer())) {
                attempts.add(attempt);
                parts.counters().time(item.queuedAtNanos(), PullTimings::waitedInQueue);
            } else {
                // Each one returns to the head of its line, so the last one must be first.
                others.addFirst(new Result(
                        item, Verdict.OTHER_PEER, "starts at another peer", item.findings(), attempt.peer(), null));
            }
        }
        report(List.copyOf(others));
        attempts.forEach(PullAttempt::lookUp);
        return attempts;
    }

    private List<NodeId> candidates(FileEntry entry) {
        try {
            return List.copyOf(resolver.candidates(entry.originNodeId(), entry.path()));
        } catch (Throwable e) { // also null, and errors in the application's code
            parts.log().error(LOG, "the peer resolver failed for {}", entry.version(), e);
            return List.of();
        }
    }

    // Files to hold.

    /** A copy that is here already is hashed in place of the fetch. Without the hash, a put of good bytes could be acknowledged on a damaged copy. */
    private void fetchToHold(List<Item> items, boolean isDirect) throws InterruptedException {
        List<Result> intact = new ArrayList<>();
        List<PullAttempt> attempts = new ArrayList<>();
        for (Item item : items) {
            NodeId requester = item.entry().originNodeId();
            if (routes != null && !isDirect && attempts.isEmpty() && PullQueue.isSmall(item.entry())) {
                routes.chain().relaysBatch(requester);
            }
            if (hashAndPromise(item) != HashedCopy.NONE) {
                intact.add(new Result(item, Verdict.KEPT, "an intact copy is here"));
            } else {
                attempts.add(new PullAttempt(parts, item, List.of(requester), !isDirect));
            }
        }
        report(promiseRequested(intact));
        fetch(attempts, false);
    }

    private HashedCopy hashAndPromise(Item item) {
        try {
            return files.hashAndPromise(item.entry(), item.hashedBytes()::addAndGet);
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
     * Promises the kept files that a member has requested, and adds the responses to their results. If the promise waited
     * for the member's next request, the collector could delete the file first.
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
        return result.verdict() == Verdict.KEPT && result.item().occasion() == Occasion.HOLD;
    }

    // The way of both.

    /** Opens the partial files, and asks one peer after another for the missing bytes. Complete files are kept before the next peer is asked. */
    private void fetch(List<PullAttempt> attempts, boolean takesTurns) throws InterruptedException {
        List<PullAttempt> open = new ArrayList<>(attempts);
        try {
            inTurn(takesTurns && open.size() >= MIN_FILES_IN_TURN, () -> {
                for (PullAttempt attempt : open) {
                    attempt.openPartial(prefetches);
                }
            });
            concludeEnded(open, takesTurns);
            while (!open.isEmpty()) {
                PullAttempt.fetchFromNextPeer(parts, open);
                concludeEnded(open, takesTurns);
            }
        } finally {
            attempts.forEach(PullAttempt::close);
        }
    }

    /**
     * Removes the attempts that have ended, and reports them. The batch that gets the turn keeps the files of all waiting batches, because a
     * disk completes more fsyncs per second if it gets many at once.
     */
    private void concludeEnded(List<PullAttempt> open, boolean takesTurns) throws InterruptedException {
        List<PullAttempt> complete = new ArrayList<>();
        List<Result> others = new ArrayList<>();
        for (PullAttempt attempt : open) {
            if (attempt.isComplete()) {
                complete.add(attempt);
            } else if (attempt.hasEnded()) {
                attempt.close();
                others.add(attempt.result(members));
            }
        }
        open.removeIf(PullAttempt::hasEnded);
        report(others);
        if (!takesTurns || complete.size() < MIN_FILES_IN_TURN) {
            keep(complete);
            return;
        }
        toKeep.addAll(complete);
        inTurn(true, () -> {
            List<PullAttempt> all = new ArrayList<>();
            for (PullAttempt attempt = toKeep.poll(); attempt != null; attempt = toKeep.poll()) {
                all.add(attempt);
            }
            keep(all);
        });
    }

    private void inTurn(boolean takesTurn, ActiveThreads.Body work) throws InterruptedException {
        if (takesTurn) {
            turn.lock();
        }
        try {
            work.run();
        } finally {
            if (takesTurn) {
                turn.unlock();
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
            long begun = parts.nanoTime();
            LocalFiles.Presence presence = files.verify(entry, AS_FAST_AS_THE_DISK);
            parts.counters().time(begun, (timings, took) -> timings.verified(entry.sizeBytes(), took));
            if (presence == LocalFiles.Presence.HERE) {
                return new Result(item, Verdict.HERE, "the file here is this version");
            }
            doubt(entry);
            return new Result(item, Verdict.OTHER_CONTENT, "the file here has other content");
        } catch (StorageException e) {
            parts.counters().storageFailure(LOG, "cannot verify {}, so this node fetches it again", entry.version(), e);
            try {
                doubt(entry);
            } catch (StorageException again) {
                parts.counters().storageFailure(LOG, "cannot mark {} for verification", entry.version(), again);
            }
            return new Result(item, Verdict.UNREADABLE, "cannot verify the file here");
        }
    }

    /** Marks the journal's record as doubtful. Otherwise the next attempt would trust the record. */
    private void doubt(FileEntry entry) throws StorageException {
        if (files.isPublished(entry)) {
            files.doubt(entry.path(), entry.sha256());
        }
    }
}
