package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.NodeId;
import io.filereplication.StorageException;
import io.filereplication.fetch.Routes;
import io.filereplication.log.NodeLog;
import io.filereplication.pull.PullAttempt.Verdict;
import io.filereplication.store.LocalFiles;
import io.filereplication.time.Scheduler;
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
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.Lock;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs the pulls. Workers take pulls from the {@link PullQueue}, make a {@link PullAttempt} for each, turn complete files into kept files,
 * and pass these to the {@link PublishQueue}. A worker ends when it has finished the pulls that it took, so that other tasks do not starve.
 *
 * <p>Runs on several threads at once and blocks on I/O, but only in private methods. An unexpected failure counts as a failed attempt and
 * loses no pull.
 */
final class PullWorker {
    private static final Logger LOG = LoggerFactory.getLogger(PullWorker.class);
    /** After more than this many tries without disk space for a file, the other files of its change no longer wait for it. */
    private static final int MAX_WITHOUT_SPACE = 3;

    /** Smaller batches do not wait for their {@link #turn}. */
    private static final int MIN_FILES_IN_TURN = 16;

    private static final long AS_FAST_AS_THE_DISK = 0;

    private final PullerConfig config;
    private final LocalFiles files;
    private final PullerPeers peers;
    private final Scheduler scheduler;
    private final NodeLog log;
    private final ActiveThreads threads;
    private final Counters counters;
    private final PullQueue queue;
    private final Reconciler reconciler;
    private final PublishQueue publishQueue;
    private final PullAttempt.Context attemptContext;
    private final Wakeups wakeups;
    /**
     * True if a worker was started but has not polled the queue yet. One at a time is enough: a worker that takes pulls starts the next.
     */
    private final AtomicBoolean isComing = new AtomicBoolean();

    /**
     * Held while a batch creates its files, and while it syncs and renames them. The fsync of a new file also writes its directory if that
     * has changed, so another batch that changes names meanwhile causes more writes.
     */
    private final Lock turn;
    /** The complete files of the batches that wait for their turn. */
    private final Queue<PullAttempt> toKeep = new ConcurrentLinkedQueue<>();

    private final SerialTask verifying;
    private final SerialTask checkingMembers;
    /** Counts the changes of the members or their addresses. */
    private final AtomicLong memberChanges = new AtomicLong();

    // Used only by checkMembers.
    private Set<NodeId> checkedMembers = Set.of();
    private long checkedChanges;

    PullWorker(
            PullerConfig config,
            LocalFiles files,
            PullerPeers peers,
            Scheduler scheduler,
            NodeLog log,
            ActiveThreads threads,
            Counters counters,
            PullQueue queue,
            Reconciler reconciler,
            PublishQueue publishQueue,
            PullAttempt.Context attemptContext,
            Wakeups wakeups) {
        this.config = config;
        this.files = files;
        this.peers = peers;
        this.scheduler = scheduler;
        this.log = log;
        this.threads = threads;
        this.counters = counters;
        this.queue = queue;
        this.reconciler = reconciler;
        this.publishQueue = publishQueue;
        this.attemptContext = attemptContext;
        this.wakeups = wakeups;
        this.turn = scheduler.newLock();
        this.verifying = new SerialTask(scheduler, threads, this::verifyOne);
        this.checkingMembers = new SerialTask(scheduler, threads, this::checkMembers);
    }

    /** Starts a worker if there is work for one more. */
    void wake() {
        if (!isComing.get() && queue.next() != null && isComing.compareAndSet(false, true)) {
            scheduler.executeSoon(() -> threads.run(this::work));
        }
    }

    private void work() throws InterruptedException {
        isComing.set(false);
        List<Pull> pulls = queue.take();
        if (pulls.isEmpty()) {
            return;
        }
        Routes routes = peers.routes();
        NodeId borrowed = null;
        try {
            wake(); // there may be more than this worker has taken
            wakeups.resumeScan();
            long changesBefore = memberChanges.get();
            List<NodeId> ofFirst = candidates(pulls.get(0).entry);
            if (routes != null && pulls.get(0).isCatchingUp()) {
                borrowed = routes.leastBusy().borrow(ofFirst, pulls.get(0).entry);
            }
            Deque<PullAttempt> attempts = attemptsAtOnePeer(pulls, ofFirst, borrowed);
            boolean hasNoPeer = attempts.getFirst().peer() == null;
            fetch(attempts);
            if (hasNoPeer && memberChanges.get() != changesBefore) {
                pulls.forEach(queue::retryNow); // they were in flight when the waiting pulls were retried
            } else if (hasNoPeer) {
                checkMembersSoon();
            }
        } finally {
            if (routes != null && borrowed != null) {
                routes.leastBusy().giveBack(borrowed);
            }
            queue.workerDone(pulls);
            wake();
        }
    }

    /**
     * Pulls that start at another peer than the first pull go back to the queue, so that they do not wait for a slow peer. The peer is not
     * chosen when a file is queued, because that happens on the apply thread, and the choice would become stale.
     */
    private Deque<PullAttempt> attemptsAtOnePeer(List<Pull> pulls, List<NodeId> ofFirst, @Nullable NodeId borrowed) {
        Deque<PullAttempt> attempts = new ArrayDeque<>(pulls.size());
        List<Pull> others = new ArrayList<>();
        Routes routes = peers.routes();
        for (Pull pull : pulls) {
            List<NodeId> candidates = attempts.isEmpty() ? ofFirst : candidates(pull.entry);
            if (borrowed != null && pull.isCatchingUp()) {
                candidates = beginningWith(borrowed, candidates);
            }
            boolean isRelayed =
                    routes != null && !pull.isCatchingUp() && routes.chain().beginsRelayed(pull.entry);
            PullAttempt attempt = new PullAttempt(attemptContext, pull, candidates, isRelayed);
            if (attempts.isEmpty()
                    || Objects.equals(attempt.peer(), attempts.getFirst().peer())) {
                attempts.add(attempt);
                counters.time(pull.queuedAtNanos, PullTimings::waitedInQueue);
            } else {
                pull.startsAt = attempt.peer();
                others.add(pull);
            }
        }
        if (!others.isEmpty()) {
            queue.putBack(others, "starts at another peer");
        }
        return attempts;
    }

    private static List<NodeId> beginningWith(NodeId first, List<NodeId> candidates) {
        List<NodeId> ordered = new ArrayList<>(candidates);
        if (ordered.remove(first)) {
            ordered.add(0, first);
        }
        return ordered;
    }

    private List<NodeId> candidates(FileEntry entry) {
        try {
            return List.copyOf(peers.resolver().candidates(entry.originNodeId(), entry.path()));
        } catch (Throwable e) { // also null, and errors in the application's code
            log.error(LOG, "the peer resolver failed for {}", entry.version(), e);
            return List.of();
        }
    }

    private void fetch(Deque<PullAttempt> open) throws InterruptedException {
        List<PullAttempt> complete = new ArrayList<>();
        try {
            open.forEach(PullAttempt::lookUp);
            concludeEnded(open, complete);
            inTurn(open.size(), () -> {
                for (PullAttempt attempt : open) {
                    attempt.openPartial();
                }
            });
            concludeEnded(open, complete);
            while (!open.isEmpty()) {
                PullAttempt.fetchFromNextPeer(attemptContext, open);
                concludeEnded(open, complete);
                keep(complete);
            }
        } catch (RuntimeException e) {
            log.error(LOG, "a pull failed unexpectedly; this counts as a failed attempt", e);
            abort(open, Verdict.RETRY, "an unexpected failure");
        } finally {
            abort(open, Verdict.STOPPED, "interrupted");
            concludeEnded(open, complete);
            keep(complete);
        }
    }

    private void inTurn(int batchFiles, ActiveThreads.Body work) throws InterruptedException {
        if (batchFiles < MIN_FILES_IN_TURN) {
            work.run();
            return;
        }
        turn.lock();
        try {
            work.run();
        } finally {
            turn.unlock();
        }
    }

    private static void abort(Deque<PullAttempt> open, Verdict verdict, String reason) {
        for (PullAttempt attempt : open) {
            if (!attempt.hasEnded()) {
                attempt.end(verdict, reason);
            }
        }
    }

    private void concludeEnded(Deque<PullAttempt> open, List<PullAttempt> complete) {
        for (Iterator<PullAttempt> each = open.iterator(); each.hasNext(); ) {
            PullAttempt attempt = each.next();
            if (attempt.hasEnded()) {
                each.remove();
                try {
                    conclude(attempt, complete);
                } catch (RuntimeException e) {
                    log.error(LOG, "a step after an attempt at {} failed", attempt.pull.entry.version(), e);
                }
            }
        }
    }

    /** Acts on the verdict of an attempt. */
    private void conclude(PullAttempt attempt, List<PullAttempt> complete) {
        Pull pull = attempt.pull;
        if (pull.unavailable != isUnavailable(pull)) {
            queue.setUnavailable(pull, !pull.unavailable);
        }
        switch (attempt.verdict()) {
            case COMPLETE -> complete.add(attempt);
            case HERE -> {
                counters.add(PullNumber.SKIPPED_LOCAL);
                queue.end(pull, attempt.reason());
                reconciler.arrived(pull.entry);
            }
            case GONE -> {
                if (queue.supersede(pull, attempt.reason())) {
                    reconciler.recheck(pull.path(), null);
                }
            }
            case VERIFY -> {
                queue.verifyFirst(pull, attempt.reason());
                wakeToVerify();
            }
            case RETRY -> {
                attempt.closePartial();
                queue.retry(pull, attempt.reason());
            }
            case RETRY_SOON -> {
                attempt.closePartial();
                queue.retrySoon(pull, attempt.reason());
                if (files.isPublishable(pull.entry)) {
                    // EarlyFetch began before the file was registered, and has just finished.
                    queue.foundKept(pull.entry);
                }
            }
            case NO_ROOM -> {
                attempt.closePartial();
                queue.noSpace(pull, attempt.reason());
                if (pull.uncounted > MAX_WITHOUT_SPACE) {
                    publishQueue.giveUpChangeOf(pull.entry);
                }
            }
            case STOPPED -> stopped(attempt);
        }
    }

    /** Deletes the bytes if the version is no longer needed. Otherwise they stay on disk for the next attempt. */
    private void stopped(PullAttempt attempt) {
        if (attempt.pull.hasEnded()) {
            attempt.discardPartial();
        } else {
            attempt.closePartial();
            queue.retrySoon(attempt.pull, attempt.reason());
        }
    }

    /**
     * Turns complete files into kept files, passes them on, and empties the list. The batch that gets the turn does this for all waiting
     * batches, because a disk completes more fsyncs per second if it gets many at once.
     */
    private void keep(List<PullAttempt> complete) throws InterruptedException {
        List<PullAttempt> own = List.copyOf(complete);
        complete.clear();
        if (own.size() < MIN_FILES_IN_TURN) {
            keepTogether(own);
            return;
        }
        toKeep.addAll(own);
        inTurn(own.size(), () -> {
            List<PullAttempt> all = new ArrayList<>();
            for (PullAttempt attempt = toKeep.poll(); attempt != null; attempt = toKeep.poll()) {
                all.add(attempt);
            }
            keepTogether(all);
        });
    }

    /** The files share their fsyncs and their switch. */
    private void keepTogether(List<PullAttempt> complete) throws InterruptedException {
        List<PullAttempt> wanted = new ArrayList<>(complete.size());
        for (PullAttempt attempt : complete) {
            if (!attempt.pull.cancelled) {
                wanted.add(attempt);
                continue;
            }
            try {
                stopped(attempt);
            } catch (RuntimeException e) { // no other worker still has the remaining files
                log.error(LOG, "a step after an attempt at {} failed", attempt.pull.entry.version(), e);
            }
        }
        if (wanted.isEmpty()) {
            return;
        }
        List<Optional<StorageException>> failures = List.of();
        try {
            failures = files.keep(wanted.stream().map(PullAttempt::complete).toList());
        } catch (RuntimeException e) {
            log.error(LOG, "making files durable failed unexpectedly; will retry", e);
        } finally {
            for (int i = 0; i < wanted.size(); i++) {
                Pull pull = wanted.get(i).pull;
                wanted.get(i).closePartial();
                if (i >= failures.size()) {
                    queue.retry(pull, "making the file durable failed unexpectedly");
                } else if (failures.get(i).isPresent()) {
                    publishQueue.failed(pull, failures.get(i).get());
                } else {
                    queue.toPublish(pull);
                }
            }
            publishQueue.wake();
        }
        if (Thread.interrupted()) {
            throw new InterruptedException("interrupted while files were made durable");
        }
    }

    // Files of unknown content.

    /**
     * Hashes the files that wait for it, one at a time. So a node that lost its journal reads its disk instead of the network. Runs outside
     * the attempts, because a node that is paused or has no leader must still hash a file before it serves the file, and because a lost
     * journal would occupy all workers.
     */
    void wakeToVerify() {
        verifying.request();
    }

    private void verifyOne() throws InterruptedException {
        Pull pull = queue.takeToVerify();
        if (pull == null) {
            return;
        }
        verifying.request();
        wakeups.resumeScan();
        FileEntry entry = pull.entry;
        try {
            long begun = scheduler.nanoTime();
            LocalFiles.Presence presence = files.verify(entry, AS_FAST_AS_THE_DISK);
            counters.time(begun, (timings, took) -> timings.verified(entry.sizeBytes(), took));
            if (presence == LocalFiles.Presence.HERE) {
                queue.end(pull, "the file here is this version");
                reconciler.arrived(entry);
            } else {
                doubt(entry);
                pull.skipsPath = true;
                queue.putBack(List.of(pull), "the file here has other content");
            }
        } catch (StorageException e) {
            counters.storageFailure(LOG, "cannot verify {}, so this node fetches it again", entry.version(), e);
            try {
                doubt(entry);
            } catch (StorageException again) {
                counters.storageFailure(LOG, "cannot mark {} for verification", entry.version(), again);
            }
            queue.unreadable(pull);
        } finally {
            if (pull.state() == Pull.State.VERIFYING) {
                queue.retry(pull, "cannot verify the file here");
            }
        }
    }

    /** Marks the journal's record as doubtful. Otherwise the next attempt would trust the record. */
    private void doubt(FileEntry entry) throws StorageException {
        if (files.isPublished(entry)) {
            files.doubt(entry.path(), entry.sha256());
        }
    }

    // Members.

    /** Retries all waiting pulls, because the members or their addresses have changed. */
    void membersChanged() {
        memberChanges.incrementAndGet();
        checkingMembers.request();
    }

    /** Polls for new members while pulls wait, because a node that joins by a snapshot may learn its peers without an event. */
    private void checkMembersSoon() {
        if (queue.retries() > 0) {
            checkingMembers.requestIn(config.initialBackoff());
        }
    }

    private void checkMembers() {
        long changes = memberChanges.get();
        Set<NodeId> now = members();
        if (!now.equals(checkedMembers)) {
            checkedMembers = Set.copyOf(now);
            membersChanged();
        } else if (changes != checkedChanges) {
            checkedChanges = changes;
            counters.forgetAllBut(now);
            queue.retryAllNow();
        } else {
            checkMembersSoon();
        }
    }

    /** Returns true if the members are known, and all others have responded that they do not have the file. */
    private boolean isUnavailable(Pull pull) {
        Set<NodeId> members = pull.withoutFile.isEmpty() ? Set.of() : members();
        return !members.isEmpty()
                && members.stream()
                        .allMatch(member -> pull.withoutFile.contains(member) || member.equals(config.selfNodeId()));
    }

    /** The current members; empty if they are unknown. */
    private Set<NodeId> members() {
        try {
            return peers.membership().members();
        } catch (RuntimeException e) {
            log.error(LOG, "cannot read the list of members", e);
            return Set.of();
        }
    }

    void close() {
        checkingMembers.close();
    }
}
