package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.StorageException;
import io.filereplication.pull.Job.Purpose;
import io.filereplication.pull.Job.Verdict;
import io.filereplication.pull.Pull.AwaitsRetry;
import io.filereplication.pull.Pull.Missing;
import io.filereplication.pull.Pull.Queued;
import io.filereplication.pull.Pull.Running;
import io.filereplication.pull.Pull.Stage;
import io.filereplication.store.LocalFiles;
import io.filereplication.store.PublishedFile;
import io.filereplication.time.Backoff;
import io.filereplication.time.Scheduler;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The state machine that brings each file from the log to its path. This file has all transitions of a {@link Pull}, in the order of its way.
 *
 * <pre>
 *   1 registered --> Queued --2--> Running --3--> AWAITS_SWITCH --4--> PUBLISHING --> ENDED
 *   1 hold ------->    ^            |  |  |                               |
 *                      |            |  |  +--> AWAITS_CHANGE ---4---------|-------> ENDED
 *                      |            |  +--- a hold ends at "kept" --------|-------> ENDED
 *                      +--5-- AwaitsRetry <-------------------------------+
 * </pre>
 *
 * <p>A {@link PullWorker} fetches and keeps the files of a running pull, and tries one peer after another. Nobody reports that a peer has
 * died: its connection breaks, or it stays silent until a timeout. If all peers fail, the pull is retried for as long as its version is
 * needed, and continues its partial file. The {@link PublishWorker} renames kept files to their paths.
 *
 * <p>A <em>kept</em> file is verified and fsynced, but has no path yet. A <em>hold</em> is another member's request to keep a file before its put is
 * committed. Most small files arrive as a hold, so their registration goes straight to AWAITS_SWITCH. A registration that finds
 * the hold still on its way takes over that pull. Either continues the bytes that {@link Prefetches} got while the client sent them.
 *
 * <p>A newer version takes over the pull's age and its place in the queue. If the fetch has begun, {@link PendingChanges} still needs the old version, so a
 * path that is rewritten often does not starve.
 *
 * <p>A running pull returns to Queued if it needs another peer or a hash first. A pull can end in any state, and a later result of its worker is then ignored. Memory is bounded: a file that does not fit into the queue is
 * <em>deferred</em>, and a scan finds it again.
 *
 * <p>Only the {@link Owner} uses this class. The methods that say "on a worker" reach the state through it. An event may be older than the
 * manifest, so the manifest decides which version is wanted.
 */
final class Pulls {
    private static final Logger LOG = LoggerFactory.getLogger(Pulls.class);
    /** The limit of each line of holds. Enough for the largest change. */
    static final int MAX_HOLDS = 16_384;

    private static final int MAX_FILES_PER_SWITCH = 1_000;
    /** After more than this many tries without disk space for a file, the other files of its change no longer wait for it. */
    private static final int MAX_TRIES_WITHOUT_SPACE = 3;

    private static final Duration CHANGE_RETRY_PAUSE = Duration.ofSeconds(1);

    private final PullParts parts;
    private final PullerConfig config;
    private final LocalFiles files;
    private final Owner owner;
    private final Counters counters;
    private final PendingChanges changes;
    private final Readiness readiness;
    private final RemovalQueue removals;
    private final ScanSchedule scans;
    private final MemberWatch members;
    final Prefetches prefetches;
    private final PullWorker worker;
    private final PublishWorker publisher;

    /** The pulls of each path. There are several if a change or a view needs an older version. A list is replaced, never changed. */
    private final Map<FilePath, List<Pull>> byPath = new LinkedHashMap<>();

    // The pulls by state. Only become() changes these.
    private final PullQueue queue;
    private final Set<Pull> awaitingRetry = new LinkedHashSet<>();
    private final Set<Pull> awaitingSwitch = new LinkedHashSet<>();

    /** The versions whose pulls {@linkplain Pull#hasBegun have begun}. The apply thread reads this. */
    private final Set<Lsn> begun = ConcurrentHashMap.newKeySet();

    final Owner.Slot publishing;
    /** True from the start of a worker until it takes its job. */
    private boolean isWorkerComing;

    private boolean isChangeRetryScheduled;
    private Life life = Life.REPLAYING;
    private boolean isPaused;
    private CompletableFuture<Void> atRest = CompletableFuture.completedFuture(null);

    private enum Life {
        /** The manifest may be older than the files. Nothing is queued, so the replay fetches no file that a later entry deletes. */
        REPLAYING,
        /** This process's writer session is open. Pulls are queued, and wait. */
        QUEUEING,
        /** The store has accepted the manifest. */
        PULLING
    }

    Pulls(PullParts parts, Readiness readiness, RemovalQueue removals, ScanSchedule scans) {
        this.parts = parts;
        this.config = parts.config();
        this.files = parts.files();
        this.owner = parts.owner();
        this.counters = parts.counters();
        this.changes = parts.changes();
        this.readiness = readiness;
        this.removals = removals;
        this.scans = scans;
        this.members = new MemberWatch(parts, this::retryAll, () -> !awaitingRetry.isEmpty());
        this.prefetches = new Prefetches(parts, this::isStopped, this::pullsFromOrigin);
        this.worker = new PullWorker(
                parts, prefetches, members::read, results -> owner.post(() -> results.forEach(this::onResult)));
        this.publisher = new PublishWorker(parts);
        this.queue = new PullQueue(config.workers(), parts.peers().routes() == null ? 0 : config.newFileAllowance());
        this.publishing = owner.newSlot();
    }

    // 1. A pull begins.

    /** The log has registered {@code entry}, or a caller wants it. If the filter excludes the file, an older copy is removed. */
    void onRegistered(FileEntry entry) {
        PublishedFile file = files.published(entry.path());
        if (file != null && file.isOlderThan(entry)) {
            files.attributesChanged(entry); // the same bytes were put again before they lost the path here
        }
        boolean isNew = find(entry) == null;
        FileEntry wanted = endOutdated(entry.path());
        if (life == Life.REPLAYING) {
            return;
        }
        boolean isExcluded = wanted == null && parts.isRegistered(entry);
        if (isExcluded) {
            removals.add(entry.path());
        }
        if (isExcluded && !changes.awaits(entry)) { // a change may wait for it since before its attributes changed
            counters.add(PullNumber.SKIPPED_UNWANTED);
        } else if (!isNeeded(entry, wanted)) {
            counters.add(PullNumber.SUPERSEDED); // a later event has the newer version
        } else if (files.isPublished(entry)) {
            counters.add(parts.selection().isOwn(entry) ? PullNumber.SKIPPED_SELF : PullNumber.SKIPPED_LOCAL);
            endIdlePull(entry);
            parts.waiters().arrived(entry);
        } else if (!add(entry, Occasion.REGISTERED) && !isNew) {
            counters.add(PullNumber.SKIPPED_DUPLICATE);
        }
    }

    /** Adds a pull of {@code entry} if that version is still needed. Returns true if the file is new to the puller. */
    boolean offer(FileEntry entry, Occasion occasion) {
        FileEntry wanted = endOutdated(entry.path());
        if (isNeeded(entry, wanted)) {
            return add(entry, occasion);
        }
        if (occasion == Occasion.DOUBT) {
            recheck(entry.path(), null); // a reader may wait, and a newer version will do
        }
        // Readiness waits for a path that a scan found without its file, whichever version comes.
        return occasion == Occasion.SCAN && wanted != null && !files.isPublished(wanted) && add(wanted, occasion);
    }

    /** Queues, publishes or defers the file. Returns false if this version already has a pull. */
    private boolean add(FileEntry entry, Occasion occasion) {
        Pull pull = find(entry);
        if (pull != null) {
            onRepeated(pull, occasion);
            return false;
        }
        boolean isKept = occasion == Occasion.REGISTERED && files.isPublishable(entry);
        pull = isKept || occasion == Occasion.DOUBT ? null : takeOverHold(entry, occasion);
        if (!isKept && !fits(entry, occasion, pull)) {
            defer(entry, occasion);
            if (pull != null) {
                end(pull, "the queue is full");
            }
            return true;
        }
        pull = pull == null ? create(entry, occasion) : pull;
        counters.add(PullNumber.ENQUEUED);
        if (occasion == Occasion.DOUBT) {
            enqueue(pull, Purpose.VERIFY, queue.head(), "it is in doubt");
            return true;
        }
        markMissing(pull, occasion == Occasion.SCAN);
        if (isKept) {
            onKept(pull);
        } else if (!(pull.state instanceof Running)) {
            enqueue(pull, Purpose.FETCH, queue.tail(), "it is missing");
        }
        return true;
    }

    private Pull create(FileEntry entry, Occasion occasion) {
        Pull pull = new Pull(entry, inPause(occasion), parts.nanoTime());
        byPath.merge(
                entry.path(),
                List.of(pull),
                (others, own) -> Stream.concat(others.stream(), own.stream()).toList());
        return pull;
    }

    private Occasion inPause(Occasion occasion) {
        return isPaused && occasion == Occasion.REGISTERED ? Occasion.REGISTERED_IN_PAUSE : occasion;
    }

    /** Gives a version to the pull that fetches this content for a hold, and returns that pull; null if there is none. */
    private @Nullable Pull takeOverHold(FileEntry entry, Occasion occasion) {
        for (Pull pull : pullsOf(entry.path())) {
            if (!pull.hasVersion() && pull.entry.hasContentOf(entry)) {
                pull.entry = entry;
                pull.occasion = inPause(occasion);
                pull.occasionNanos = parts.nanoTime();
                return pull;
            }
        }
        return null;
    }

    /** Scans and readers may fill the queue to twice its size. Former holds have their own allowance, so that they stay in the order of their chain. */
    private boolean fits(FileEntry entry, Occasion occasion, @Nullable Pull formerHold) {
        int depth = queue.depth(PullQueue.isSmall(entry));
        if (formerHold != null) {
            return formerHold.state instanceof Running || depth < config.queueSize() + MAX_HOLDS;
        }
        return depth < (occasion == Occasion.SCAN || occasion == Occasion.VIEW ? 2 : 1) * config.queueSize();
    }

    private void defer(FileEntry entry, Occasion occasion) {
        if (occasion == Occasion.VIEW) {
            return; // the view or the reader asks again
        }
        counters.add(PullNumber.DEFERRED);
        if (occasion != Occasion.DOUBT) {
            readiness.deferred(entry.contentLsn(), occasion == Occasion.SCAN);
        }
        scans.soon(occasion == Occasion.DOUBT);
    }

    private void onRepeated(Pull pull, Occasion occasion) {
        if (occasion != Occasion.DOUBT) {
            markMissing(pull, occasion == Occasion.SCAN);
        } else if (pull.verifies() && pull.state instanceof Queued queued) {
            moveToHead(pull, queued);
        }
        // An earlier version with the same content may have taken the kept file since this one was registered.
        if (occasion == Occasion.REGISTERED && files.isPublishable(pull.entry)) {
            if (pull.awaitsFetch() && pull.hold() == null) {
                onKept(pull);
            }
        } else if (pull.state == Stage.AWAITS_CHANGE) {
            enqueue(pull, Purpose.FETCH, queue.tail(), "its kept file may be in doubt or deleted");
        }
    }

    /** Moves the pull of {@code entry} to the head of its line, because a reader waits. A pull that waits for a retry keeps its pause. */
    void hurry(FileEntry entry) {
        if (find(entry) == null) {
            offer(entry, Occasion.VIEW);
        }
        Pull pull = find(entry);
        if (pull != null && pull.state instanceof Queued queued && queued.hold() == null) {
            moveToHead(pull, queued);
        }
    }

    /**
     * Lets a pull serve a hold request. That is the waiting pull of the registered file if there is one, because a put may bring the only good
     * copy. If a running pull has the partial file, the requester must ask again.
     *
     * @return the hold, which has ended already if pulling is stopped or its line is full; null if a pull without a hold is running
     */
    @Nullable
    Hold hold(FileEntry entry) {
        Pull waiting = null;
        for (Pull pull : pullsOf(entry.path())) {
            if (pull.entry.hasContentOf(entry)) {
                if (pull.hold() != null
                        || (pull.state instanceof Running running && running.purpose() == Purpose.FETCH)) {
                    return pull.hold();
                }
                waiting = pull.awaitsFetch() ? pull : waiting;
            }
        }
        Hold hold = new Hold(entry, parts.nanoTime());
        if (isStopped() || queue.holds(PullQueue.isSmall(entry)).size() >= MAX_HOLDS) {
            hold.ended.complete(new Hold.Outcome(null, null));
        } else {
            Queued queued = new Queued(Purpose.HOLD, queue.tail(), parts.nanoTime(), entry.originNodeId(), hold);
            become(waiting == null ? create(entry, Occasion.HOLD) : waiting, queued, "another member requests it");
        }
        return hold;
    }

    /** Drops the waiting holds for which no put waits any more, if their line has no capacity for {@code count} more. */
    void makeRoomForHolds(int count) {
        long now = parts.nanoTime();
        dropHolds(line -> line.size() + count > MAX_HOLDS, hold -> !hold.isAwaited(now));
    }

    private void dropHolds(Predicate<Collection<Pull>> ofLine, Predicate<Hold> which) {
        for (Collection<Pull> line : List.of(queue.holds(true), queue.holds(false))) {
            for (Pull pull : ofLine.test(line) ? List.copyOf(line) : List.<Pull>of()) {
                if (which.test(Objects.requireNonNull(pull.hold()))) {
                    afterHold(pull, "its hold was dropped");
                }
            }
        }
    }

    // 2. A worker takes it.

    /** Starts the workers that have something to do. Runs after each event. */
    void startWork() {
        // A hold starts at once, because the response says if it has. Another worker takes its job only when it
        // runs, so that the files of a burst share a request, and the apply thread cuts no batch.
        for (PullQueue.Line line = queue.next(Purpose.HOLD); line != null; line = queue.next(Purpose.HOLD)) {
            Started started = take(line);
            owner.work(() -> run(started));
        }
        if (!isWorkerComing && nextLine() != null) {
            isWorkerComing = true;
            owner.work(() -> run(owner.call(this::takeNext)));
        }
        // During the replay, a put can bring the bytes that a doubtful file waits for, but their entry may be outdated.
        if (life != Life.REPLAYING && !publishing.isBusy() && changes.mayPublish(!awaitingSwitch.isEmpty())) {
            publishing.start(this::publish);
        }
        members.startWork();
        prefetches.startWork();
        if (!atRest.isDone() && isAtRest()) {
            atRest.complete(null);
        }
    }

    /** A paused node still hashes, because it must not serve a doubtful file. No fetch starts while too many kept files wait. */
    private PullQueue.@Nullable Line nextLine() {
        PullQueue.Line toVerify = queue.next(Purpose.VERIFY);
        boolean mayFetch = !isStopped() && awaitingSwitch.size() < config.queueSize();
        return toVerify == null && mayFetch ? queue.next(Purpose.FETCH) : toVerify;
    }

    /** A job, and the line whose worker it occupies; null if it runs on the thread of a request. */
    record Started(Job job, PullQueue.@Nullable Line line) {}

    private @Nullable Started takeNext() {
        isWorkerComing = false;
        PullQueue.Line line = nextLine();
        return line == null ? null : take(line);
    }

    private Started take(PullQueue.Line line) {
        List<Pull> pulls = queue.take(line, parts.nanoTime());
        for (Pull pull : pulls) {
            // A snapshot and a joined change can outdate a version without an event for its path.
            if (pull.hasVersion() && !parts.isRegistered(pull.entry)) {
                endOutdated(pull.path());
            }
        }
        return new Started(start(line.purpose, pulls), line);
    }

    /** Starts the waiting pulls of these holds outside their line. The caller passes the result to {@link #run}. */
    Started takeAtOnce(List<Hold> holds) {
        List<Pull> pulls = holds.stream()
                .distinct()
                .flatMap(hold -> pullsOf(hold.entry.path()).stream()
                        .filter(pull -> pull.state instanceof Queued && pull.hold() == hold))
                .toList();
        return new Started(start(Purpose.HOLD, pulls), null);
    }

    private Job start(Purpose purpose, List<Pull> pulls) {
        List<Job.Item> items = new ArrayList<>(pulls.size());
        for (Pull pull : pulls) {
            if (pull.state instanceof Queued queued) {
                Hold hold = queued.hold();
                Job.Item item = hold == null
                        ? new Job.Item(pull.entry, pull.occasion, queued.sinceNanos(), pull.findings, new AtomicLong())
                        : new Job.Item(
                                hold.entry, Occasion.HOLD, queued.sinceNanos(), Job.Findings.NONE, hold.hashedBytes);
                become(pull, new Running(purpose, item, hold, members.changes()), "a worker is free");
                items.add(item);
            }
        }
        return new Job(purpose, items);
    }

    /** On a worker: does the I/O of the job. The worker posts {@link #onResult} for each file as soon as it is known. */
    void run(@Nullable Started started) throws InterruptedException {
        if (started != null) {
            try {
                worker.run(started.job(), started.line() == null);
            } finally {
                owner.post(() -> onJobEnded(started));
            }
        }
    }

    private void onJobEnded(Started started) {
        if (started.line() != null) {
            queue.release(started.line());
        }
        for (Job.Item item : started.job().items()) {
            if (runningWith(item) != null) {
                onResult(new Job.Result(item, Verdict.FAILED, "an unexpected failure"));
            }
        }
    }

    // 3. The worker reports.

    private void onResult(Job.Result result) {
        Pull pull = runningWith(result.item());
        if (pull == null) {
            if (result.verdict() == Verdict.HERE) {
                onArrived(result.item().entry()); // the store has adopted a file whose version is gone
            }
            return;
        }
        Running running = (Running) pull.state;
        Hold hold = running.hold();
        String reason = result.reason();
        if (hold != null) {
            hold.ended.complete(new Hold.Outcome(result.verdict(), result.promise()));
            afterHold(pull, reason);
            return;
        }
        pull.findings = result.findings();
        switch (result.verdict()) {
            case KEPT -> onKept(pull);
            case HERE -> {
                if (running.purpose() == Purpose.FETCH) {
                    counters.add(PullNumber.SKIPPED_LOCAL);
                }
                end(pull, reason);
                onArrived(pull.entry);
            }
            case UNKNOWN_CONTENT -> enqueue(pull, Purpose.VERIFY, queue.tail(), reason);
            case OTHER_CONTENT -> {
                markMissing(pull, false);
                pull.findings = pull.findings.skippingPath(true);
                enqueue(pull, Purpose.FETCH, queue.head(), reason);
            }
            case UNREADABLE -> {
                retry(pull, reason);
                pull.findings = pull.findings.skippingPath(true);
            }
            case OTHER_PEER -> {
                long since = result.item().queuedAtNanos();
                become(pull, new Queued(Purpose.FETCH, queue.head(), since, result.startsAt(), null), reason);
            }
            case FAILED -> {
                retry(pull, reason);
                if (pull.isHopeless(config.attempts())) {
                    skip(pull.entry);
                }
            }
            case BUSY -> retrySoon(pull, reason);
            case NO_PEER -> {
                if (running.memberChanges() == members.changes()) {
                    retrySoon(pull, reason);
                    members.pollSoon();
                } else {
                    enqueue(pull, Purpose.FETCH, queue.tail(), "the members have changed meanwhile");
                }
            }
            case NO_ROOM -> retryForSpace(pull, reason);
        }
    }

    /** The pull of a hold ends here, unless its file was registered. */
    private void afterHold(Pull pull, String reason) {
        if (!pull.hasVersion()) {
            end(pull, reason);
        } else if (files.isPublishable(pull.entry)) {
            onKept(pull);
        } else {
            enqueue(pull, Purpose.FETCH, queue.tail(), reason);
        }
    }

    /** A kept file of the path has become publishable, or is in doubt or gone. A put, a hold or a hash may be the cause, so no pull needs to know. */
    void onKeptChanged(FilePath path) {
        changes.check(path);
        for (Pull pull : pullsOf(path)) {
            if (pull.hasVersion() && pull.awaitsFetch() && pull.hold() == null && files.isPublishable(pull.entry)) {
                onKept(pull);
            } else if (pull.state == Stage.AWAITS_CHANGE && !files.isPublishable(pull.entry)) {
                enqueue(pull, Purpose.FETCH, queue.tail(), "its kept file is in doubt or gone");
            }
        }
    }

    private void onKept(Pull pull) {
        if (changes.awaits(pull.entry)) {
            become(pull, Stage.AWAITS_CHANGE, "its change has other files");
            changes.arrived(pull.entry);
        } else {
            become(pull, Stage.AWAITS_SWITCH, "its file is kept");
        }
    }

    // 4. The kept file gets its path.

    /** On a worker: publishes one change whose files are all here, and then the files that wait for no other. */
    private void publish() {
        PendingChanges.State change = changes.next();
        if (change != null) {
            publisher.publish(change, result -> owner.post(() -> onChangePublished(change, result)));
        }
        List<FileEntry> single = owner.call(this::takeKept);
        if (!single.isEmpty()) {
            publisher.publish(single, result -> owner.post(() -> onPublished(result)));
        }
    }

    /** The files of the next switch, each with another path. */
    private List<FileEntry> takeKept() {
        Map<FilePath, FileEntry> taken = new LinkedHashMap<>();
        for (Pull pull : awaitingSwitch.stream()
                .limit(changes.isComparing() ? 0 : MAX_FILES_PER_SWITCH)
                .toList()) {
            if (changes.awaits(pull.entry)) {
                onKept(pull); // a change began meanwhile
                onKeptChanged(pull.path()); // its file may have become doubtful while it waited alone
            } else if (taken.putIfAbsent(pull.path(), pull.entry) == null) {
                become(pull, Stage.PUBLISHING, "its switch begins");
            }
        }
        return List.copyOf(taken.values());
    }

    private void onPublished(PublishWorker.Result result) {
        result.removed().forEach(this::onRemoved);
        result.outcomes().forEach((entry, outcome) -> {
            Pull pull = find(entry);
            if (outcome.isAtPath()) {
                endPublished(entry, outcome.result() == LocalFiles.Result.PUBLISHED, result);
            } else if (pull != null && pull.state == Stage.PUBLISHING) {
                onNotPublished(pull, outcome);
            }
            parts.afterSwitch(entry.path());
        });
    }

    private void onNotPublished(Pull pull, LocalFiles.Outcome outcome) {
        StorageException failure = outcome.failure();
        if (outcome.result() == LocalFiles.Result.SUPERSEDED) {
            supersede(pull, "replaced or deleted before it was published");
            recheck(pull.path(), null);
        } else if (outcome.result() == LocalFiles.Result.POSTPONED) {
            retrySoon(pull, "the manifest is being loaded or changed, or a program may register the path's new file");
        } else if (failure == null) {
            retry(pull, "publishing was interrupted");
        } else if (failure.kind() == StorageException.Kind.NO_ROOM) {
            retryForSpace(pull, String.valueOf(failure.getMessage()));
        } else {
            retry(pull, PublishWorker.describe(failure));
            markBlocked(pull);
        }
    }

    private void onChangePublished(PendingChanges.State change, PublishWorker.Result result) {
        result.removed().forEach(this::onRemoved);
        result.outcomes().forEach((entry, outcome) -> {
            Pull pull = find(entry);
            if (outcome.isAtPath()) {
                endPublished(entry, true, result);
            } else if (!files.isKept(entry)) {
                offer(entry, Occasion.DAMAGE);
            } else if (outcome.failure() != null && pull != null && pull.state == Stage.AWAITS_CHANGE) {
                pull.failures = pull.failures.plusAttempt(PublishWorker.describe(outcome.failure()));
                markBlocked(pull);
            }
        });
        change.paths().keySet().forEach(parts::afterSwitch);
        if (result.isComplete()) {
            changes.finished(change).forEach(entry -> offer(entry, Occasion.REGISTERED));
            onChangeEnded(change.paths().keySet());
        } else if (changes.failed(change) && !isChangeRetryScheduled) {
            isChangeRetryScheduled = true;
            owner.after(CHANGE_RETRY_PAUSE, () -> {
                isChangeRetryScheduled = false;
                changes.retry();
            });
        }
    }

    private void endPublished(FileEntry entry, boolean counts, PublishWorker.Result result) {
        Pull pull = find(entry);
        if (pull != null && !pull.verifies()) {
            if (counts) {
                counters.published(pull, result.begunNanos());
            }
            end(pull, "published");
        }
        onArrived(entry);
        // A doubt that arose during the switch was taken for a repetition of the pull that has just ended.
        PublishedFile file = files.published(entry.path());
        if (file != null && file.isDoubted() && file.entry().hasContentOf(entry)) {
            offer(entry, Occasion.DOUBT);
        }
    }

    /** No change has these paths any more. Their kept files go on alone, and versions that only the change needed are given up. */
    void onChangeEnded(Collection<FilePath> paths) {
        for (FilePath path : paths) {
            if (byPath.containsKey(path)) {
                endOutdated(path);
                pullsOf(path).stream()
                        .filter(pull -> pull.state == Stage.AWAITS_CHANGE)
                        .forEach(this::onKept);
            }
        }
    }

    /** Publishes the files of a change one by one, after {@link PendingChanges} has given it up. */
    void onChangeGivenUp(PendingChanges.State change) {
        readiness.changeGivenUp();
        change.removed().forEach(removals::add);
        onChangeEnded(change.paths().keySet());
    }

    /** A scan has found the file at its path. */
    void onFoundHere(FileEntry entry) {
        if (files.isPublished(entry)) {
            endIdlePull(entry);
            onArrived(entry);
        }
    }

    private void onArrived(FileEntry entry) {
        changes.arrived(entry);
        parts.waiters().arrived(entry);
        recheck(entry.path(), entry);
    }

    void onRemoved(FilePath path) {
        recheck(path, null);
    }

    /** The manifest may have changed while the disk did, and its event then saw the old file. {@code here} is the file that the path has now. */
    private void recheck(FilePath path, @Nullable FileEntry here) {
        FileEntry registered = parts.manifest().get(path);
        if (registered != null && (here == null || !registered.hasContentOf(here))) {
            onRegistered(registered);
        } else if (registered == null && here != null && life != Life.REPLAYING) {
            removals.add(path);
        }
    }

    // 5. A try has failed.

    /** Counts an attempt, and retries with exponential backoff. When the attempts are used up, the retries go on with longer pauses. */
    private void retry(Pull pull, String reason) {
        markMissing(pull, false);
        pull.findings = pull.findings.skippingPath(false);
        pull.failures = pull.failures.plusAttempt(reason);
        int late = pull.failures.attempts() - config.attempts();
        if (late == 0) {
            counters.add(PullNumber.FAILED);
        }
        // A kept file costs little to retry, and an operator who has removed the obstacle waits for it.
        Duration longest = pull.failures.isBlocked() ? config.maxBackoff() : config.maxFailedBackoff();
        awaitRetry(
                pull,
                late < 0
                        ? parts.backoff(pull.failures.attempts() - 1)
                        : parts.jitter().apply(new Backoff(config.maxBackoff(), longest).pause(late)));
    }

    /** Retries without counting an attempt. */
    private void retrySoon(Pull pull, String reason) {
        pull.findings = pull.findings.skippingPath(false);
        pull.failures = pull.failures.plusUncounted(reason, false);
        awaitRetry(pull, parts.backoff(pull.failures.uncounted() - 1));
    }

    /** Retries a file that did not fit on the disk. Smaller files go on meanwhile. */
    private void retryForSpace(Pull pull, String reason) {
        markMissing(pull, false);
        pull.failures = pull.failures.plusUncounted(reason, true);
        awaitRetry(pull, parts.backoff(pull.failures.uncounted() - 1));
        if (pull.failures.uncounted() <= MAX_TRIES_WITHOUT_SPACE) {
            return;
        }
        Optional<FileEntry> toSkip = changes.toSkipForSpace(pull.entry);
        toSkip.ifPresent(this::skip);
        PendingChanges.State change = toSkip.isPresent() ? null : changes.giveUp(pull.path());
        if (change != null) {
            parts.log()
                    .warn(
                            LOG,
                            "no room for {} beside the old files: this node applies the change file by file, so readers may see part of it",
                            pull.entry.version());
            onChangeGivenUp(change);
        }
    }

    /** Stops waiting for a version that does not come, if the log has replaced it. Newer versions might otherwise never be finished. */
    private void skip(FileEntry entry) {
        PendingChanges.State newest = changes.skip(entry);
        if (newest != null) {
            newest.paths().keySet().forEach(this::endOutdated);
        }
    }

    private void awaitRetry(Pull pull, Duration pause) {
        if (awaitingRetry.size() >= config.waitingSize()) {
            counters.add(PullNumber.DEFERRED);
            readiness.deferred(pull.entry.contentLsn(), pull.isFoundByScan());
            scans.later();
            end(pull, "too many pulls wait: the next scan finds the file");
            return;
        }
        Scheduler.Cancellable timer =
                owner.after(pause, () -> enqueue(pull, Purpose.FETCH, queue.tail(), "its pause is over"));
        become(
                pull,
                new AwaitsRetry(parts.nanoTime() + pause.toNanos(), timer),
                String.valueOf(pull.failures.reason()));
    }

    /** Ends all pauses and resets the backoff, because the peers or the free space may have changed. */
    void retryAll() {
        for (Pull pull : List.copyOf(awaitingRetry)) {
            pull.failures = pull.failures.withShortPauses(config.attempts());
            enqueue(pull, Purpose.FETCH, queue.tail(), "the peers or the disk space may have changed");
        }
    }

    /** The pulls that pause because their files did not fit. */
    List<Pull> awaitingSpace() {
        return awaitingRetry.stream().filter(pull -> pull.failures.lacksSpace()).toList();
    }

    void onSpaceFreed() {
        awaitingSpace().forEach(pull -> enqueue(pull, Purpose.FETCH, queue.tail(), "the disk has space again"));
    }

    void onMembersChanged() {
        members.onChanged();
    }

    // 6. The file is no longer needed.

    /**
     * Ends the pulls of {@code path} whose versions neither the manifest nor a change or view needs.
     *
     * @return the manifest's entry, or null if there is none or the filter excludes it
     */
    @Nullable
    FileEntry endOutdated(FilePath path) {
        FileEntry registered = parts.manifest().get(path);
        FileEntry wanted = registered != null && parts.selection().wants(registered) ? registered : null;

        for (Pull pull : pullsOf(path)) {
            if (pull.hasVersion() && !isNeeded(pull.entry, wanted)) {
                Pull.State last = pull.state;
                supersede(pull, "replaced, deleted or excluded");
                if (pull.missing != null && wanted != null && !files.isPublished(wanted)) {
                    succeed(pull, pull.missing, last, wanted);
                }
            }
        }
        return wanted;
    }

    /** The age, the place in the queue and the wait of readiness belong to the path, whichever version comes. */
    private void succeed(Pull ended, Missing missing, Pull.State last, FileEntry wanted) {
        PublishedFile file = files.published(ended.path());
        if (file != null && file.entry().contentLsn().isAfter(ended.entry.contentLsn())) {
            return; // a later version has overtaken it
        }
        var unused = add(wanted, missing.foundByScan() ? Occasion.SCAN : Occasion.REGISTERED);
        Pull next = find(wanted);
        if (next != null && next.missing != null) {
            next.missing = next.missing.after(missing);
            update(next);
            if (last instanceof Queued was && next.state instanceof Queued now && now.canTakeTurnOf(was)) {
                become(next, new Queued(now.purpose(), was.turn(), was.sinceNanos(), null, null), "it takes the turn");
            }
        }
    }

    private boolean isNeeded(FileEntry entry, @Nullable FileEntry wanted) {
        return (wanted != null && wanted.version().equals(entry.version()))
                || changes.awaits(entry)
                || parts.pins().has(entry);
    }

    /** Ends the pull of a file that is at its path. A pull in flight finds that out itself. */
    private void endIdlePull(FileEntry entry) {
        Pull pull = find(entry);
        if (pull != null && !pull.isInFlight() && pull.hold() == null) {
            end(pull, "found here");
        }
    }

    private void supersede(Pull pull, String reason) {
        counters.add(PullNumber.SUPERSEDED);
        end(pull, reason);
    }

    private void end(Pull pull, String reason) {
        if (pull.state instanceof Running running && pull.hasVersion()) {
            running.item().isCancelled().set(true);
        }
        become(pull, Stage.ENDED, reason);
        byPath.computeIfPresent(
                pull.path(),
                (path, all) -> all.size() == 1
                        ? null
                        : all.stream().filter(other -> other != pull).toList());
    }

    // Changes of state.

    private void enqueue(Pull pull, Purpose purpose, long turn, String reason) {
        become(pull, new Queued(purpose, turn, parts.nanoTime(), null, null), reason);
    }

    private void moveToHead(Pull pull, Queued was) {
        become(pull, new Queued(was.purpose(), queue.head(), was.sinceNanos(), was.startsAt(), null), "it is awaited");
    }

    /** Takes the pull out of the collection of its old state, and puts it into that of the new one. */
    private void become(Pull pull, Pull.State next, String reason) {
        if (LOG.isDebugEnabled()) {
            LOG.debug("{}: {} -> {} ({})", pull.entry.version(), Pull.nameOf(pull.state), Pull.nameOf(next), reason);
        }
        Hold hold = pull.hold();
        if (pull.state instanceof Queued queued) {
            queue.remove(pull, queued);
        } else if (pull.state instanceof AwaitsRetry awaits) {
            awaits.timer().cancel();
            awaitingRetry.remove(pull);
        } else if (pull.state == Stage.AWAITS_SWITCH) {
            awaitingSwitch.remove(pull);
        }
        pull.state = next;
        if (next instanceof Queued queued) {
            queue.add(pull, queued);
        } else if (next instanceof AwaitsRetry) {
            awaitingRetry.add(pull);
        } else if (next == Stage.AWAITS_SWITCH) {
            awaitingSwitch.add(pull);
        }
        if (hold != null && hold == pull.hold()) {
            hold.isRunning = next instanceof Running;
        } else if (hold != null) {
            hold.ended.complete(new Hold.Outcome(null, null));
        }
        update(pull);
    }

    private void update(Pull pull) {
        readiness.update(pull);
        if (pull.missing != null) {
            var unused = pull.hasBegun() ? begun.add(pull.entry.contentLsn()) : begun.remove(pull.entry.contentLsn());
        }
    }

    private void markMissing(Pull pull, boolean foundByScan) {
        Missing was = pull.missing == null ? new Missing(parts.nanoTime(), false, false) : pull.missing;
        pull.missing = new Missing(was.sinceNanos(), foundByScan || was.foundByScan(), was.isInherited());
        update(pull);
    }

    /** Once the renames of a kept file have used up the attempts, this node is not ready until the pull ends. */
    private void markBlocked(Pull pull) {
        pull.failures = pull.failures.blockedAfter(config.attempts());
        readiness.update(pull);
    }

    // Start and pause.

    void onSessionOpened() {
        life = Life.QUEUEING;
    }

    void onStoreOpened() {
        life = Life.PULLING;
    }

    /** Returns false if that changes nothing. */
    boolean setPaused(boolean now) {
        boolean was = isPaused;
        isPaused = now;
        dropHolds(line -> now, hold -> true);
        return was != now;
    }

    // Queries.

    /** Returns true if this version is to be finished although a newer one replaces it. On any thread. */
    boolean hasBegun(FileEntry entry) {
        return begun.contains(entry.contentLsn());
    }

    /** Returns true if no fetch may start. Waiting for queue capacity may then take forever. */
    boolean isStopped() {
        return life != Life.PULLING || isPaused || owner.isClosed();
    }

    /** Returns true if no registered file is being fetched or published. */
    boolean isAtRest() {
        return queue.workers(Purpose.FETCH) == 0 && awaitingSwitch.isEmpty() && !publishing.isBusy();
    }

    /** Completes after the next event that leaves the pulls at rest. */
    CompletableFuture<Void> whenAtRest() {
        if (atRest.isDone() && !owner.isClosed()) {
            atRest = new CompletableFuture<>();
        }
        return atRest;
    }

    /** The number of small or large files that a scan may add now. */
    int capacityForScan(boolean isSmall) {
        return (int) Math.ceil(Math.max(1, config.catchUpHighWater() * config.queueSize())) - queue.depth(isSmall);
    }

    /** The pulls that have a version. */
    Stream<Pull> all() {
        return byPath.values().stream().flatMap(List::stream).filter(Pull::hasVersion);
    }

    boolean isPaused() {
        return isPaused;
    }

    /** Returns true if a pull has the path and the origin of {@code entry}. */
    private boolean pullsFromOrigin(FileEntry entry) {
        return pullsOf(entry.path()).stream()
                .anyMatch(pull -> pull.entry.originNodeId().equals(entry.originNodeId()));
    }

    /** The pull of this version; null if there is none. */
    @Nullable
    Pull find(FileEntry entry) {
        for (Pull pull : pullsOf(entry.path())) {
            if (pull.isOf(entry)) {
                return pull;
            }
        }
        return null;
    }

    @SuppressWarnings("ReferenceEquality") // an equal item may belong to an earlier try
    private @Nullable Pull runningWith(Job.Item item) {
        for (Pull pull : pullsOf(item.entry().path())) {
            if (pull.state instanceof Running running && running.item() == item) {
                return pull;
            }
        }
        return null;
    }

    private List<Pull> pullsOf(FilePath path) {
        return byPath.getOrDefault(path, List.of());
    }
}
