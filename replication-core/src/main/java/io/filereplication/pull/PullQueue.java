package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.fetch.Chain;
import io.filereplication.fetch.Fetcher;
import io.filereplication.pull.Pull.Occasion;
import io.filereplication.pull.Pull.State;
import io.filereplication.time.Backoff;
import io.filereplication.time.Scheduler;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * All pulls of one puller, and the queues in which they wait for a worker or a retry. A newer version of a file replaces an older one,
 * unless an unfinished change or view needs the older one.
 *
 * <pre>
 *   offer -> take -> PullWorker -> PublishQueue -> end
 *             ^          |              |
 *             +-- retry -+--------------+
 * </pre>
 *
 * <p>Small files and large files wait in separate queues. Each kind may use {@link PullerConfig#workers()} workers, and both together one
 * more than that, so neither kind waits for the other. A priority for small files would starve large ones, and a lower limit for large
 * files would leave a worker idle. At most {@link PullerConfig#queueSize()} pulls of each kind wait for a worker, and at most
 * {@link PullerConfig#waitingSize()} wait for a retry. Files beyond these limits are <em>deferred</em>: a later scan finds them again. No
 * pull starts while the {@link PublishLine} is full.
 *
 * <p><b>Threads:</b> thread-safe. All methods are short and work in memory, so the apply thread never waits here for a disk or a peer. A
 * pull may end while it is in flight. The queue then ignores all reports about the pull.
 */
final class PullQueue {
    /** The result of an offer. */
    enum Offer {
        ADDED,
        /** This version or a newer one is already queued or in flight. */
        DUPLICATE,
        FULL,
        CLOSED
    }

    /** The least share of a worker. With fewer small files, dividing them among the workers costs more than it gains. */
    private static final int MIN_BATCH = 16;

    private static final Comparator<Pull> OLDEST_FIRST = Comparator.comparing(pull -> pull.entry.contentLsn());

    /** The queued pulls of small files or of large files, by their turn. */
    private static final class Kind {
        final NavigableMap<Long, Pull> toFetch = new TreeMap<>();
        /** Pulls whose path has a file that must be hashed first. */
        final NavigableMap<Long, Pull> toVerify = new TreeMap<>();

        int workers;

        int depth() {
            return toFetch.size() + toVerify.size();
        }
    }

    private final PullerConfig config;
    private final Scheduler scheduler;
    private final Jitter jitter;
    private final Counters counters;
    private final Readiness readiness;
    private final PendingChanges changes;
    private final Pins pins;
    private final PublishLine publishable;
    private final Wakeups wakeups;

    /** The pulls of each path, older versions first. A list is replaced, never changed. */
    private final Map<FilePath, List<Pull>> pulls = new LinkedHashMap<>();

    private final Kind small = new Kind();
    private final Kind large = new Kind();
    private final NavigableMap<Long, Pull> toRetry = new TreeMap<>();

    private long lastTurn;
    private long firstTurn;
    private boolean begun;
    private volatile boolean paused;
    private boolean closed;

    PullQueue(
            PullerConfig config,
            Scheduler scheduler,
            Jitter jitter,
            Counters counters,
            Readiness readiness,
            PendingChanges changes,
            Pins pins,
            PublishLine publishable,
            Wakeups wakeups) {
        this.config = config;
        this.scheduler = scheduler;
        this.jitter = jitter;
        this.counters = counters;
        this.readiness = readiness;
        this.changes = changes;
        this.pins = pins;
        this.publishable = publishable;
        this.wakeups = wakeups;
    }

    /** Returns true if the file is small. Several small files share a worker and a request to a peer. */
    static boolean isSmall(FileEntry entry) {
        return entry.sizeBytes() <= Fetcher.SMALL_FILE_BYTES;
    }

    private Kind kindOf(FileEntry entry) {
        return isSmall(entry) ? small : large;
    }

    private List<Pull> pullsOf(FilePath path) {
        return pulls.getOrDefault(path, List.of());
    }

    /** Returns true if an unfinished change or view needs this version, even if the manifest has a newer one. */
    boolean isNeeded(FileEntry entry) {
        return changes.awaits(entry) || pins.has(entry);
    }

    // Offer.

    /** Adds a pull of {@code entry}, which replaces pulls of older versions. */
    Offer offer(FileEntry entry, Occasion occasion) {
        Offer offer = add(entry, occasion, false, config.queueSize());
        wakeups.wakeWorkers();
        return offer;
    }

    /**
     * Adds a pull of a kept file, or ends the wait of its existing pull. Such a pull needs no worker, and the queue's limit does not apply
     * to it.
     */
    Offer offerKept(FileEntry entry) {
        Offer offer = add(entry, Occasion.REGISTERED, true, config.queueSize());
        if (offer == Offer.ADDED) {
            wakeups.wakePublisher();
        } else {
            foundKept(entry);
        }
        return offer;
    }

    /**
     * Moves the pull of {@code entry} to the head of its queue, because a reader waits for the file. Adds the pull if the file was
     * deferred; such pulls may fill the queue to twice its size. A pull that waits for a retry keeps its pause.
     */
    void hurry(FileEntry entry) {
        synchronized (this) {
            if (find(entry) == null) {
                var unused = add(entry, Occasion.VIEW, false, 2L * config.queueSize());
            }
            Pull pull = find(entry);
            if (pull != null && pull.state() == State.QUEUED && pull.line != null) {
                enter(pull.line, pull, --firstTurn);
            }
        }
        wakeups.wakeWorkers();
    }

    private synchronized Offer add(FileEntry entry, Occasion occasion, boolean isKept, long maxDepth) {
        if (closed) {
            return Offer.CLOSED;
        }
        Lsn version = entry.contentLsn();
        Kind kind = kindOf(entry);
        List<Pull> others = pullsOf(entry.path());
        List<Pull> replaced = new ArrayList<>();
        boolean foundByScan = occasion == Occasion.SCAN;
        boolean freesPlace = false;
        for (Pull other : others) {
            Lsn known = other.entry.contentLsn();
            if (known.equals(version) || (known.isAfter(version) && !isNeeded(entry))) {
                offeredAgain(other, occasion);
                return Offer.DUPLICATE;
            }
            other.isOutdated |= version.isAfter(known);
            if (version.isAfter(known) && !isNeeded(other.entry)) {
                replaced.add(other);
                foundByScan |= other.foundByScan;
                freesPlace |= other.state() == State.QUEUED && kindOf(other.entry) == kind;
            }
        }
        boolean fits = isKept || kind.depth() - (freesPlace ? 1 : 0) < maxDepth;
        if (fits) {
            Pull pull = new Pull(entry, occasion, scheduler.nanoTime());
            pulls.put(
                    pull.path(),
                    others.isEmpty()
                            ? List.of(pull)
                            : Stream.concat(others.stream(), Stream.of(pull))
                                    .sorted(OLDEST_FIRST)
                                    .toList());
            pull.foundByScan = foundByScan;
            pull.wasPaused = paused;
            if (occasion == Occasion.DOUBT) {
                readiness.update(pull);
                enter(kind.toVerify, pull, --firstTurn);
            } else if (isKept) {
                markMissing(pull);
                toPublish(pull);
            } else {
                markMissing(pull);
                enter(kind.toFetch, pull, ++lastTurn);
            }
            counters.add(PullNumber.ENQUEUED);
        } else if (!replaced.isEmpty()) {
            readiness.deferred(version, foundByScan);
            wakeups.scanSoon();
        }
        for (Pull old : replaced) {
            // The old pulls end last. Otherwise readiness could see for a moment that nothing is missing.
            supersede(old, "superseded by " + version);
        }
        return fits ? Offer.ADDED : Offer.FULL;
    }

    private void offeredAgain(Pull pull, Occasion occasion) {
        if (occasion != Occasion.DOUBT) {
            pull.foundByScan |= occasion == Occasion.SCAN;
            markMissing(pull);
        } else if (isToVerify(pull)) {
            enter(kindOf(pull.entry).toVerify, pull, --firstTurn);
        }
        if (pull.state() == State.AWAITS_CHANGE && occasion != Occasion.REGISTERED) {
            // The kept file may be in doubt or deleted. A worker finds out.
            queueAgain(pull, "its kept file must be checked again");
        }
    }

    private void markMissing(Pull pull) {
        if (!pull.missing) {
            pull.missing = true;
            pull.missingSinceNanos = scheduler.nanoTime();
        }
        readiness.update(pull);
    }

    /** Queues a pull of a file whose bytes were here, but are gone or may be corrupt. */
    void fetchAgain(FileEntry entry) {
        if (offer(entry, Occasion.DAMAGE) == Offer.FULL) {
            defer(entry);
        }
    }

    /** Leaves a missing file to the next scan, because the queue is full. */
    void defer(FileEntry entry) {
        counters.add(PullNumber.DEFERRED);
        readiness.deferred(entry.contentLsn(), false);
        wakeups.scanSoon();
    }

    /** Returns true if a scan may add {@code entry}. */
    synchronized boolean isBelowHighWater(FileEntry entry) {
        return kindOf(entry).depth() < Math.max(1, config.catchUpHighWater() * config.queueSize());
    }

    // Take.

    /** Takes pulls for one worker: one large file or several small ones. The worker calls {@link #workerDone} afterwards, unless the list is empty. */
    synchronized List<Pull> take() {
        Pull first = next();
        if (first == null) {
            return List.of();
        }
        Kind kind = kindOf(first.entry);
        kind.workers++;
        List<Pull> taken = kind == small ? batchFrom(first) : List.of(first);
        for (Pull pull : taken) {
            leave(pull);
            pull.startsAt = null;
            pull.withoutSpace = false;
            pull.become(State.FETCHING, "a worker is free");
        }
        return taken;
    }

    /**
     * The next small files. New ones may be relayed, so their batch is short. Members cut their batches differently, and a member whose batch
     * began in the middle of a long batch of its relay would wait, and take the relay for slow.
     */
    private List<Pull> batchFrom(Pull first) {
        int maxFiles = share(small.toFetch.size());
        List<Pull> batch = new ArrayList<>();
        long newBytes = 0;
        for (Pull pull : small.toFetch.values()) {
            if (batch.size() >= maxFiles || newBytes >= Chain.BATCH_BYTES) {
                break;
            }
            // Skip pulls that start at another peer: the worker would only put them back.
            if (Objects.equals(pull.startsAt, first.startsAt)) {
                batch.add(pull);
                newBytes += pull.isCatchingUp() ? 0 : pull.entry.sizeBytes();
            }
        }
        return batch;
    }

    /** The oldest pull among the kinds that may use one more worker; null if there is none. */
    synchronized @Nullable Pull next() {
        if (closed || isStopped() || small.workers + large.workers > config.workers() || publishable.isFull()) {
            return null;
        }
        return earlier(
                small.workers < config.workers() ? first(small.toFetch) : null,
                large.workers < config.workers() ? first(large.toFetch) : null);
    }

    /** The number of small files for one worker. A fair share leaves work for the other workers. */
    private int share(int queued) {
        int fair = (queued + config.workers() - 1) / config.workers();
        return Math.min(Fetcher.MAX_BATCH, Math.max(MIN_BATCH, fair));
    }

    /** Releases the slot of a worker that has passed on all its pulls. */
    synchronized void workerDone(List<Pull> taken) {
        kindOf(taken.get(0).entry).workers--;
    }

    /** Returns pulls to the head of their queue, in their order. */
    void putBack(List<Pull> taken, String reason) {
        synchronized (this) {
            for (int i = taken.size() - 1; i >= 0; i--) {
                Pull pull = taken.get(i);
                if (pull.state() == State.VERIFYING) {
                    pull.queuedAtNanos = scheduler.nanoTime();
                }
                if (pull.become(State.QUEUED, reason)) {
                    markMissing(pull);
                    enter(kindOf(pull.entry).toFetch, pull, --firstTurn);
                }
            }
        }
        wakeups.wakeWorkers();
    }

    // End.

    /** Ends the pull, unless it has ended before. */
    synchronized void end(Pull pull, String reason) {
        if (!pull.become(State.ENDED, reason)) {
            return;
        }
        pull.cancelled = true;
        leave(pull);
        publishable.remove(pull);
        pull.missing = false;
        pull.foundByScan = false;
        pull.blocked = false;
        readiness.update(pull);
        pulls.computeIfPresent(
                pull.path(),
                (path, all) -> all.size() == 1
                        ? null
                        : all.stream().filter(other -> other != pull).toList());
    }

    /** Ends the pull, because its version is no longer needed. Returns false if the pull had already ended. */
    synchronized boolean supersede(Pull pull, String reason) {
        if (pull.hasEnded()) {
            return false;
        }
        counters.add(PullNumber.SUPERSEDED);
        end(pull, reason);
        return true;
    }

    /** Ends the pulls of {@code path}, except versions after {@code at} and versions that an unfinished change or view needs. */
    synchronized void deleted(FilePath path, Lsn at) {
        for (Pull pull : pullsOf(path)) {
            pull.isOutdated |= !pull.entry.contentLsn().isAfter(at);
            if (!pull.entry.contentLsn().isAfter(at) && !isNeeded(pull.entry)) {
                supersede(pull, "deleted or not wanted since " + at);
            }
        }
    }

    /** Ends a pull whose version is no longer in the manifest. A pull in flight detects this itself. */
    synchronized void outdated(Pull pull) {
        if (!pull.state().isInFlight() && !isNeeded(pull.entry)) {
            supersede(pull, "no longer in the manifest");
        }
    }

    /** Ends the pull of a version that is no longer in the manifest, unless a change or another view needs it. */
    synchronized void unpinned(FileEntry entry) {
        Pull pull = find(entry);
        if (pull != null && !isNeeded(entry)) {
            supersede(pull, "no view needs it any more");
        }
    }

    /** Ends the pull of a file that was found here. A pull in flight detects this itself. */
    synchronized void foundHere(FileEntry entry) {
        Pull pull = find(entry);
        if (pull != null && !pull.state().isInFlight()) {
            end(pull, "found here");
        }
    }

    /** The pull of this version; null if there is none. */
    synchronized @Nullable Pull find(FileEntry entry) {
        for (Pull pull : pullsOf(entry.path())) {
            if (pull.entry.version().equals(entry.version())) {
                return pull;
            }
        }
        return null;
    }

    // Kept files and their changes.

    /** Passes waiting pulls of {@code content} to the publisher, because that content was kept without a pull and needs no fetch. */
    void foundKept(FileEntry content) {
        boolean isNeeded = false;
        synchronized (this) {
            for (Pull pull : pullsOf(content.path())) {
                if (pull.line != null && !isToVerify(pull) && pull.entry.hasContentOf(content)) {
                    leave(pull);
                    toPublish(pull);
                    isNeeded = true;
                }
            }
        }
        if (isNeeded) {
            wakeups.wakePublisher();
        }
    }

    /** Ends the pause of the pulls of {@code content}, because the fetch that they waited for has failed. */
    void retryNow(FileEntry content) {
        List<Pull> all;
        synchronized (this) {
            all = pullsOf(content.path());
        }
        all.stream().filter(pull -> pull.entry.hasContentOf(content)).forEach(this::retryNow);
    }

    /** Passes on the pull of a kept file. Wake the publisher afterwards, once for all files of a batch. */
    void toPublish(Pull pull) {
        if (!leaveToChange(pull)) {
            publishable.add(pull);
        }
    }

    /** Returns true if an unfinished change will publish the file. */
    boolean leaveToChange(Pull pull) {
        boolean isAwaited = changes.awaits(pull.entry) && awaitChange(pull);
        if (isAwaited) {
            boolean unused = changes.arrived(pull.entry);
        }
        return isAwaited;
    }

    /** Lets a kept file wait until {@link #changeEnded}. Returns false if no change needs the file any more. */
    private synchronized boolean awaitChange(Pull pull) {
        return changes.awaits(pull.entry) && pull.become(State.AWAITS_CHANGE, "its change has other files");
    }

    /**
     * Called when a change with these paths has finished or was abandoned. Passes on the kept files that no longer wait for others, and
     * ends the pulls of older versions that no change needs.
     */
    void changeEnded(Collection<FilePath> paths) {
        synchronized (this) {
            for (FilePath path : paths) {
                List<Pull> all = pullsOf(path);
                for (Pull pull : all) {
                    boolean isNewest = pull == all.get(all.size() - 1);
                    if ((pull.isOutdated || !isNewest) && !isNeeded(pull.entry)) {
                        supersede(pull, "no change needs it any more");
                    } else if (pull.state() == State.AWAITS_CHANGE) {
                        toPublish(pull);
                    }
                }
            }
        }
        wakeups.wakePublisher();
    }

    // Files of unknown content.

    /** Queues the pull again, to have the file at its path hashed. */
    synchronized void verifyFirst(Pull pull, String reason) {
        if (pull.become(State.QUEUED, reason)) {
            enter(kindOf(pull.entry).toVerify, pull, ++lastTurn);
        }
    }

    synchronized boolean isToVerify(Pull pull) {
        return pull.line == kindOf(pull.entry).toVerify;
    }

    /** Takes the next pull whose file must be hashed, also while the queue is stopped; null if there is none. */
    synchronized @Nullable Pull takeToVerify() {
        Pull pull = closed ? null : earlier(first(small.toVerify), first(large.toVerify));
        if (pull != null) {
            leave(pull);
            pull.become(State.VERIFYING, "its turn");
        }
        return pull;
    }

    /** Records that the file at the path could not be hashed. This counts as an attempt, and the next one fetches from the peers. */
    synchronized void unreadable(Pull pull) {
        retry(pull, "cannot verify the file here");
        pull.skipsPath = true;
    }

    // Retries.

    /** Retries a failed attempt with exponential backoff. When all attempts are used up, the retries continue with longer pauses. */
    synchronized void retry(Pull pull, String reason) {
        if (pull.hasEnded()) {
            return;
        }
        markMissing(pull);
        pull.skipsPath = false;
        pull.attempts++;
        pull.uncounted = 0;
        int late = pull.attempts - config.attempts();
        if (late < 0) {
            awaitRetry(pull, shortPause(pull.attempts - 1), reason);
            return;
        }
        if (late == 0) {
            counters.add(PullNumber.FAILED);
        }
        // A kept file costs little to retry, and an operator who has removed the obstacle waits for it.
        Duration longest = pull.blocked ? config.maxBackoff() : config.maxFailedBackoff();
        awaitRetry(pull, jitter.apply(new Backoff(config.maxBackoff(), longest).pause(late)), reason);
    }

    /** Retries soon. This does not count as an attempt. */
    synchronized void retrySoon(Pull pull, String reason) {
        if (!pull.hasEnded()) {
            pull.skipsPath = false;
            awaitRetry(pull, shortPause(pull.uncounted++), reason);
        }
    }

    /** Retries with exponential backoff after the file did not fit on the disk. Smaller files may still fit. */
    synchronized void noSpace(Pull pull, String reason) {
        if (!pull.hasEnded()) {
            markMissing(pull);
            pull.withoutSpace = true;
            awaitRetry(pull, shortPause(pull.uncounted++), reason);
        }
    }

    private Duration shortPause(int step) {
        return jitter.apply(new Backoff(config.initialBackoff(), config.maxBackoff()).pause(step));
    }

    /** Schedules the next try. Defers the file if too many pulls wait already. */
    private void awaitRetry(Pull pull, Duration pause, String reason) {
        if (closed) {
            return;
        }
        if (toRetry.size() >= config.waitingSize()) {
            counters.add(PullNumber.DEFERRED);
            readiness.deferred(pull.entry.contentLsn(), pull.foundByScan);
            wakeups.scanLater();
            end(pull, "too many pulls wait: the next scan finds the file");
            return;
        }
        pull.become(State.AWAITS_RETRY, reason);
        enter(toRetry, pull, ++lastTurn);
        pull.lastReason = reason;
        pull.dueNanos = scheduler.nanoTime() + pause.toNanos();
        pull.timer = scheduler.schedule(pause, () -> retryNow(pull));
    }

    /** Ends the pause of a pull that waits for a retry. */
    void retryNow(Pull pull) {
        synchronized (this) {
            if (pull.state() == State.AWAITS_RETRY) {
                queueAgain(pull, "its pause is over");
            }
        }
        wakeups.wakeWorkers();
    }

    /** Retries all waiting pulls now and resets their backoff, because the peers or the free space may have changed. */
    void retryAllNow() {
        for (int left = retries(); left > 0; left--) {
            synchronized (this) { // for one pull at a time, because the apply thread may want the lock
                Pull pull = first(toRetry);
                if (pull != null) {
                    pull.uncounted = 0;
                    pull.attempts = Math.min(pull.attempts, config.attempts());
                    queueAgain(pull, "the peers or the disk space may have changed");
                }
            }
        }
        wakeups.wakeWorkers();
    }

    /** The number of pulls that wait for a retry. */
    synchronized int retries() {
        return toRetry.size();
    }

    /** Returns true if the pull has used up its normal attempts, and waits for a retry. */
    boolean hasFailed(Pull pull) {
        return pull.state() == State.AWAITS_RETRY && pull.attempts >= config.attempts();
    }

    /** Records whether every member has responded that it does not have the file. */
    synchronized void setUnavailable(Pull pull, boolean is) {
        if (!pull.hasEnded()) {
            pull.unavailable = is;
            readiness.update(pull);
        }
    }

    /**
     * Records that the kept file could not be renamed to its path. If that uses up the normal attempts, this node is not ready until the
     * file is published or no longer needed.
     */
    synchronized void blocked(Pull pull) {
        if (!pull.hasEnded()) {
            pull.blocked = !pull.withoutSpace && pull.attempts >= config.attempts();
            readiness.update(pull);
        }
    }

    /** Like {@link #blocked(Pull)}, for a file that waits for its change. The file is retried with the change. */
    synchronized void blocked(FileEntry entry, String reason) {
        Pull pull = find(entry);
        if (pull != null && pull.state() == State.AWAITS_CHANGE) {
            pull.attempts++;
            pull.lastReason = reason;
            blocked(pull);
        }
    }

    // Sub-queues.

    private void queueAgain(Pull pull, String reason) {
        pull.queuedAtNanos = scheduler.nanoTime();
        pull.become(State.QUEUED, reason);
        enter(kindOf(pull.entry).toFetch, pull, ++lastTurn);
    }

    private static void enter(NavigableMap<Long, Pull> line, Pull pull, long turn) {
        leave(pull);
        pull.turn = turn;
        pull.line = line;
        line.put(turn, pull);
    }

    private static void leave(Pull pull) {
        if (pull.line != null) {
            pull.line.remove(pull.turn);
            pull.line = null;
        }
        if (pull.timer != null) {
            pull.timer.cancel();
            pull.timer = null;
        }
    }

    private static @Nullable Pull first(NavigableMap<Long, Pull> line) {
        return line.isEmpty() ? null : line.firstEntry().getValue();
    }

    private static @Nullable Pull earlier(@Nullable Pull one, @Nullable Pull other) {
        return one == null || (other != null && other.turn < one.turn) ? other : one;
    }

    // Start and stop.

    /** Lets workers take pulls. Until this call, pulls only wait. */
    void begin() {
        synchronized (this) {
            begun = true;
        }
        wakeups.wakeWorkers();
    }

    /** Pauses or resumes. Returns false if that changes nothing. */
    synchronized boolean setPaused(boolean now) {
        boolean was = paused;
        paused = now;
        return was != now;
    }

    /** Returns true if no pull may start. Waiting for queue capacity may then take forever. */
    synchronized boolean isStopped() {
        return !begun || paused;
    }

    /** Returns true if no file is being fetched or published. */
    synchronized boolean isAtRest() {
        return small.workers + large.workers == 0 && publishable.isEmpty();
    }

    /** Cancels all pulls and their timers, but ends no pull. Idempotent. */
    synchronized void close() {
        closed = true;
        for (Pull pull : all()) {
            pull.cancelled = true;
            leave(pull);
        }
    }

    // Statistics.

    /** All current pulls. Their state may change after this method returns. */
    synchronized List<Pull> all() {
        return pulls.values().stream().flatMap(List::stream).toList();
    }

    /** Adds the gauges of the queue to {@code numbers}. */
    void addTo(Map<PullNumber, Long> numbers) {
        long now = scheduler.nanoTime();
        long oldest = readiness.oldestDeferredNanos(now);
        for (Pull pull : all()) {
            count(numbers, PullNumber.QUEUE_DEPTH, pull.state() == State.QUEUED);
            count(numbers, PullNumber.IN_FLIGHT, pull.state().isInFlight());
            count(numbers, PullNumber.MISSING, pull.missing);
            count(numbers, PullNumber.UNAVAILABLE, pull.unavailable);
            count(numbers, PullNumber.WITHOUT_ROOM, pull.withoutSpace);
            count(numbers, PullNumber.BLOCKED, pull.blocked);
            count(
                    numbers,
                    hasFailed(pull) ? PullNumber.CATCH_UP_FAILED : PullNumber.CATCH_UP_IN_FLIGHT,
                    pull.foundByScan);
            if (pull.missing) {
                numbers.merge(PullNumber.MISSING_BYTES, pull.entry.sizeBytes(), Long::sum);
                oldest = Math.max(oldest, now - pull.missingSinceNanos);
            }
        }
        numbers.put(PullNumber.OLDEST_MISSING_AGE_MS, TimeUnit.NANOSECONDS.toMillis(oldest));
        numbers.put(PullNumber.CATCH_UP_DEFERRED, readiness.deferredCount());
        count(numbers, PullNumber.PAUSED, paused);
    }

    private static void count(Map<PullNumber, Long> numbers, PullNumber number, boolean is) {
        if (is) {
            numbers.merge(number, 1L, Long::sum);
        }
    }
}
