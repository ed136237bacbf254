package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.FileToHold;
import io.filereplication.HoldAnswer;
import io.filereplication.Lsn;
import io.filereplication.NodeId;
import io.filereplication.StorageException;
import io.filereplication.fetch.Chain;
import io.filereplication.fetch.Routes;
import io.filereplication.log.NodeLog;
import io.filereplication.pull.Pull.Occasion;
import io.filereplication.pull.PullAttempt.Verdict;
import io.filereplication.store.LocalFiles;
import io.filereplication.time.Backoff;
import io.filereplication.time.Scheduler;
import io.filereplication.wire.Protocol;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Serves hold requests, the receiving side of a write quorum: fetches files before they are registered, and promises to hold them until the
 * current round of the manifest is over. The bytes of a put are therefore on several disks before the commit.
 *
 * <p>A few small files come straight from the member that is about to register them, and that member waits for the response meanwhile.
 * Larger files and batches of small files come along their chain in the background, and the member polls by repeating its request. So the
 * time of a response does not depend on the amount of data, or on a relay.
 *
 * <p>A file that is here already is hashed in place of the fetch, unless the request {@linkplain FileToHold#mayTrust allows} otherwise.
 * Without the hash, a put of good bytes could be acknowledged on a damaged copy.
 *
 * <p>Thread-safe.
 */
final class EarlyFetch {
    private static final Logger LOG = LoggerFactory.getLogger(EarlyFetch.class);
    /** The version of a file that is not registered yet. */
    private static final Lsn NOWHERE = new Lsn(0, 0);

    private static final int MAX_FAILED = 16_384;
    /** Enough for the largest change. */
    private static final int MAX_WAITING = 16_384;
    /** One batch is made durable while the next one arrives. */
    static final int BATCH_WORKERS = 2;
    /** A response waits this long for its batches, which spares the polls on a fast link. */
    private static final Duration BATCH_WAIT = Duration.ofMillis(500);

    private static final Backoff BATCH_POLL = new Backoff(Duration.ofMillis(1), Duration.ofMillis(4));
    /** A requester repeats its request about once a second, until its put has a quorum or has failed. */
    private static final Duration REPEAT_TIMEOUT = Duration.ofSeconds(10);

    /** The hash for a put that is never registered serves other puts of the same file for this long. */
    private static final Duration VERIFIED_TIMEOUT = Duration.ofHours(1);

    private final LocalFiles files;
    private final Scheduler scheduler;
    private final NodeLog log;
    private final ActiveThreads threads;
    private final Selection selection;
    private final PullQueue queue;
    private final PullAttempt.Context attemptContext;
    private final Line large;
    private final Line batches = new Line(BATCH_WORKERS);
    /**
     * The files whose last fetch in the background has failed, each with the response that reports it. Otherwise a file that fails between
     * two requests would always seem to wait for its first turn.
     */
    private final Map<FileToHold, HoldAnswer> failed = new ConcurrentHashMap<>();

    /**
     * When each file was fetched or hashed in the background, the oldest first, until its registration. The requester polls, and repeats all
     * requests after the end of a round. A hash for each request could take longer than a round, so that the put would never end. Guarded by this.
     */
    private final Map<FileToHold, Long> verified = new LinkedHashMap<>();

    EarlyFetch(
            PullerConfig config,
            LocalFiles files,
            Scheduler scheduler,
            NodeLog log,
            ActiveThreads threads,
            Selection selection,
            PullQueue queue,
            PullAttempt.Context attemptContext) {
        this.large = new Line(config.workers());
        this.files = files;
        this.scheduler = scheduler;
        this.log = log;
        this.threads = threads;
        this.selection = selection;
        this.queue = queue;
        this.attemptContext = attemptContext;
    }

    /** The larger files or the small files that are fetched in the background. Guarded by the {@link EarlyFetch}. */
    private static final class Line {
        final int maxWorkers;
        final Map<FileToHold, Item> running = new HashMap<>();
        /**
         * All members fetch the files in the order of the first request, so that a relay has begun a file when the next member needs it. Files
         * for which no put waits any more come last, so that the backlog of a slow voter delays no quorum.
         */
        final Map<FileToHold, Item> waiting = new LinkedHashMap<>();

        int workers;

        Line(int maxWorkers) {
            this.maxWorkers = maxWorkers;
        }
    }

    /** One file of a request. Repeated requests share the item of a file that is fetched in the background. */
    private static final class Item {
        final FileToHold file;
        /** Its origin is the first requester. */
        final FileEntry entry;
        /** Null until the response for this file is known. */
        volatile @Nullable HoldAnswer response;
        /** True while the file is in a {@link Line}. */
        volatile boolean isInLine;
        /** The time of the latest request. Guarded by the {@link EarlyFetch}. */
        long requestedNanos;

        /** The entry that the file got while it was in its line. */
        volatile @Nullable FileEntry registered;

        /** The bytes of older copies that were hashed for this file. They count as progress. */
        final AtomicLong hashedBytes = new AtomicLong();

        Item(NodeId requester, FileToHold file) {
            this.file = file;
            this.entry = new FileEntry(
                    file.path(),
                    file.sha256(),
                    file.sizeBytes(),
                    requester,
                    Instant.EPOCH,
                    file.attributes(),
                    NOWHERE,
                    NOWHERE);
        }

        boolean isSmall() {
            return PullQueue.isSmall(entry);
        }
    }

    /** Returns a response for each file, in order. Blocks on the network and the disk. */
    List<HoldAnswer> hold(NodeId requester, List<FileToHold> wanted) {
        List<Item> items = new ArrayList<>(wanted.size());
        List<Item> added = new ArrayList<>();
        for (FileToHold file : wanted) {
            Item item = requestAgain(file);
            if (item == null) {
                item = new Item(requester, file);
                added.add(item);
            }
            items.add(item);
        }
        threads.run(() -> {
            if (!begin(added)) {
                awaitBatches(items);
            }
        });
        return items.stream().map(this::response).toList();
    }

    /** Makes the next put of this file hash it again. Never blocks: the thread that applies the log calls this method. */
    synchronized void registered(FileEntry entry) {
        FileToHold file = new FileToHold(entry.path(), entry.sha256(), entry.sizeBytes(), entry.attributes());
        verified.remove(file);
        Item item = inLine(file);
        if (item != null) {
            item.registered = entry;
        }
    }

    private boolean isNewlyRegistered(Item item) {
        FileEntry entry = item.registered;
        return entry != null && entry.contentLsn().equals(entry.lsn());
    }

    private synchronized void noteVerified(Item item) {
        if (item.isInLine && item.registered == null && !item.file.mayTrust()) {
            verified.remove(item.file);
            verified.put(item.file, scheduler.nanoTime());
            if (verified.size() > 2 * MAX_WAITING) {
                verified.remove(verified.keySet().iterator().next());
            }
        }
    }

    private synchronized boolean isVerified(Item item) {
        Long nanos = verified.get(item.file);
        return nanos != null && scheduler.nanoTime() - nanos < VERIFIED_TIMEOUT.toNanos();
    }

    private synchronized @Nullable Item inLine(FileToHold file) {
        Line line = lineOf(file);
        return line.running.getOrDefault(file, line.waiting.get(file));
    }

    private Line lineOf(FileToHold file) {
        return Chain.isRelayed(file.sizeBytes()) ? large : batches;
    }

    /** Returns the item of a file that is in its line, or null. */
    private synchronized @Nullable Item requestAgain(FileToHold file) {
        Item item = inLine(file);
        if (item != null) {
            item.requestedNanos = scheduler.nanoTime();
        }
        return item;
    }

    /** Returns true if a few small files were fetched at once. Their put should not wait for a batch that shares its request. */
    private boolean begin(List<Item> items) throws InterruptedException {
        List<Item> toHold = new ArrayList<>();
        for (Item item : items) {
            if (willKeep(item)) {
                toHold.add(item);
            } else {
                item.response = HoldAnswer.NOT_WANTED;
            }
        }
        promise(toHold.stream().filter(item -> item.file.mayTrust()).toList(), true);
        promise(toHold.stream().filter(this::isVerified).toList(), false);
        List<Item> missing = unanswered(toHold);
        List<Item> small = missing.stream().filter(Item::isSmall).toList();
        boolean isBatch = Chain.isRelayed(
                small.stream().mapToLong(item -> item.file.sizeBytes()).sum());
        enqueue(missing.stream().filter(item -> isBatch || !item.isSmall()).toList());
        startWaiting();
        if (!isBatch) {
            fetch(rehash(small), false);
        }
        return !isBatch && !small.isEmpty();
    }

    /** A put of registered content leaves the entry its origin, which keeps the file despite its filter. */
    private boolean willKeep(Item item) {
        FileEntry present = attemptContext.manifest().get(item.entry.path());
        return selection.wants(item.entry)
                || (present != null && present.hasContentOf(item.entry) && selection.isOwn(present));
    }

    private static List<Item> unanswered(List<Item> items) {
        return items.stream().filter(item -> item.response == null).toList();
    }

    private void awaitBatches(List<Item> items) throws InterruptedException {
        long begun = scheduler.nanoTime();
        Duration pause = Duration.ZERO;
        while (items.stream().anyMatch(item -> item.isSmall() && item.isInLine && item.response == null)
                && scheduler.nanoTime() - begun < BATCH_WAIT.toNanos()) {
            pause = BATCH_POLL.after(pause);
            scheduler.sleep(pause);
        }
    }

    private HoldAnswer response(Item item) {
        HoldAnswer failure = failed.remove(item.file);
        boolean isInLine = item.isInLine; // read first, because a worker sets the response before it ends
        HoldAnswer known = item.response;
        if (known != null) {
            return known;
        }
        if (HoldAnswer.NO_ROOM.equals(failure)) {
            return HoldAnswer.NO_ROOM;
        }
        if (!isInLine) {
            return HoldAnswer.BUSY;
        }
        if (isRunning(item.file)) {
            return fetching(item);
        }
        return failure != null
                ? failure
                : HoldAnswer.queued(attemptContext.counters().pulledBytes());
    }

    /** Promises to hold the files of which an intact copy is here, and returns the others. */
    private List<Item> rehash(List<Item> items) {
        List<Item> intact = new ArrayList<>();
        for (Item item : items) {
            try {
                if (files.rehash(item.entry, item.hashedBytes::addAndGet)) {
                    intact.add(item);
                }
            } catch (StorageException e) {
                log.failure(LOG, "cannot verify this node's copy of {}, so it is fetched", item.file.path(), e);
            }
        }
        promiseVerified(intact);
        return unanswered(items);
    }

    private void promiseVerified(List<Item> items) {
        items.forEach(this::noteVerified);
        promise(items, false);
    }

    /** Promises to hold the files that are here, without reading them. */
    private void promise(List<Item> items, boolean mayLink) {
        if (items.isEmpty()) {
            return;
        }
        List<Long> rounds = List.of();
        try {
            rounds = files.hold(items.stream().map(item -> item.entry).toList(), mayLink);
        } catch (StorageException e) {
            log.failure(LOG, "cannot make files durable for another member; that member will ask again", e);
        }
        for (int i = 0; i < items.size() && i < rounds.size(); i++) {
            Item item = items.get(i);
            if (rounds.get(i) >= 0) {
                item.response = HoldAnswer.held(rounds.get(i), item.file.sizeBytes());
            }
        }
    }

    private synchronized void enqueue(List<Item> items) {
        for (Item item : items) {
            Line line = lineOf(item.file);
            if (line.waiting.size() >= MAX_WAITING) {
                line.waiting.values().removeIf(other -> !isAwaited(other));
            }
            if (line.waiting.size() < MAX_WAITING && requestAgain(item.file) == null) {
                item.requestedNanos = scheduler.nanoTime();
                item.isInLine = true;
                line.waiting.put(item.file, item);
            }
        }
    }

    private boolean isAwaited(Item item) {
        return scheduler.nanoTime() - item.requestedNanos < REPEAT_TIMEOUT.toNanos();
    }

    private synchronized boolean isRunning(FileToHold file) {
        return lineOf(file).running.containsKey(file);
    }

    private void startWaiting() {
        boolean isStopped = queue.isStopped(); // the queue's lock comes before all others
        synchronized (this) {
            for (Line line : List.of(large, batches)) {
                if (isStopped) {
                    line.waiting.clear();
                }
                while (line.workers < line.maxWorkers && !line.waiting.isEmpty()) {
                    start(line, next(line));
                }
            }
        }
    }

    /** One larger file, or the next small files of one origin. */
    private List<Item> next(Line line) {
        Item first = line.waiting.values().stream()
                .filter(this::isAwaited)
                .findFirst()
                .orElse(line.waiting.values().iterator().next());
        if (!first.isSmall()) {
            return List.of(first);
        }
        List<Item> batch = new ArrayList<>();
        long bytes = 0;
        for (Item item : line.waiting.values()) {
            if (bytes >= Chain.BATCH_BYTES || batch.size() >= Protocol.MAX_HELD_FILES) {
                break;
            }
            boolean follows = !batch.isEmpty() && item.entry.originNodeId().equals(first.entry.originNodeId());
            if (follows || item.equals(first)) {
                batch.add(item);
                bytes += item.file.sizeBytes();
            }
        }
        return batch;
    }

    private synchronized void start(Line line, List<Item> items) {
        for (Item item : items) {
            line.waiting.remove(item.file);
            line.running.put(item.file, item);
        }
        line.workers++;
        scheduler.executeSoon(() -> {
            try {
                threads.run(() -> fetchInBackground(items));
            } finally {
                ended(line, items);
            }
        });
    }

    private void ended(Line line, List<Item> items) {
        synchronized (this) {
            line.workers--;
            for (Item item : items) {
                line.running.remove(item.file);
                item.isInLine = false;
            }
        }
        startWaiting();
    }

    private void fetchInBackground(List<Item> items) throws InterruptedException {
        Routes routes = attemptContext.routes();
        if (routes != null && items.get(0).isSmall()) {
            routes.chain().relaysBatch(items.get(0).entry.originNodeId());
        }
        // The pull of a file that got its entry while it waited has verified the bytes.
        promise(items.stream().filter(this::isNewlyRegistered).toList(), false);
        fetch(rehash(unanswered(items)), true);
        for (Item item : items) {
            queue.retryNow(item.entry);
            HoldAnswer response = item.response;
            if (response == null || response.equals(HoldAnswer.NO_ROOM)) {
                if (failed.size() >= MAX_FAILED) {
                    failed.clear(); // most of these puts have ended
                }
                failed.put(item.file, response == null ? fetching(item) : response);
            }
        }
    }

    private HoldAnswer fetching(Item item) {
        try {
            return HoldAnswer.fetching(item.isSmall() ? 0 : item.hashedBytes.get() + files.received(item.entry));
        } catch (StorageException e) {
            LOG.debug("{}: cannot read how many bytes are here", item.entry, e);
            return HoldAnswer.fetching(0);
        }
    }

    /** Fetches files and promises to hold them. */
    private void fetch(List<Item> items, boolean isRelayed) throws InterruptedException {
        List<PullAttempt> attempts = new ArrayList<>(items.size());
        Deque<PullAttempt> open = new ArrayDeque<>();
        List<Item> complete = new ArrayList<>();
        List<LocalFiles.Whole> received = new ArrayList<>();
        try {
            for (Item item : items) {
                Pull pull = new Pull(item.entry, Occasion.REGISTERED, scheduler.nanoTime());
                PullAttempt attempt =
                        new PullAttempt(attemptContext, pull, List.of(item.entry.originNodeId()), isRelayed);
                attempts.add(attempt);
                attempt.openPartial();
                if (!attempt.hasEnded()) {
                    open.add(attempt);
                }
            }
            while (!open.isEmpty()) {
                PullAttempt.fetchFromNextPeer(attemptContext, open);
                open.removeIf(PullAttempt::hasEnded);
            }
            for (int i = 0; i < items.size(); i++) {
                PullAttempt attempt = attempts.get(i);
                if (attempt.verdict() == Verdict.COMPLETE) {
                    complete.add(items.get(i));
                    received.add(attempt.complete());
                } else {
                    attempt.closePartial();
                }
                if (attempt.verdict() == Verdict.NO_ROOM) {
                    items.get(i).response = HoldAnswer.NO_ROOM;
                }
            }
            for (Optional<StorageException> failure : files.keep(received)) {
                failure.ifPresent(reason ->
                        log.failure(LOG, "cannot hold a file for another member; that member will ask again", reason));
            }
        } finally {
            attempts.forEach(PullAttempt::closePartial);
        }
        promiseVerified(complete);
        complete.forEach(item -> queue.foundKept(item.entry));
    }
}
