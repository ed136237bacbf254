package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.FileToHold;
import io.filereplication.HoldAnswer;
import io.filereplication.Lsn;
import io.filereplication.NodeId;
import io.filereplication.StorageException;
import io.filereplication.log.NodeLog;
import io.filereplication.pull.Pull.Occasion;
import io.filereplication.pull.PullAttempt.Verdict;
import io.filereplication.store.LocalFiles;
import io.filereplication.time.Scheduler;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Serves hold requests, the receiving side of a write quorum: fetches files before they are registered, and promises to hold them until the
 * current round of the manifest is over. The bytes of a put are therefore on several disks before the commit.
 *
 * <p>Small files come from the member that is about to register them, and that member waits for the response meanwhile. Larger files come
 * along their chain in the background, and the member polls by repeating its request.
 *
 * <p>Thread-safe.
 */
final class EarlyFetch {
    private static final Logger LOG = LoggerFactory.getLogger(EarlyFetch.class);
    /** The version of a file that is not registered yet. */
    private static final Lsn NOWHERE = new Lsn(0, 0);

    private static final int MAX_WITHOUT_SPACE = 1_024;
    private static final int MAX_WAITING = 1_024;
    /** A requester repeats its request about once a second, until its put has a quorum or has failed. */
    private static final Duration REPEAT_TIMEOUT = Duration.ofSeconds(10);

    private final PullerConfig config;
    private final LocalFiles files;
    private final Scheduler scheduler;
    private final NodeLog log;
    private final ActiveThreads threads;
    private final Selection selection;
    private final PullQueue queue;
    private final PullAttempt.Context attemptContext;
    /** Larger files that are being fetched. Guarded by this. */
    private final Set<FileToHold> running = new HashSet<>();
    /**
     * Larger files that wait for a worker. All members fetch them in the order of the first request, so that a relay has begun a file when
     * the next member needs it. Files for which no put waits any more come last, so that the backlog of a slow voter delays no quorum.
     * Guarded by this.
     */
    private final Map<FileToHold, Request> waiting = new LinkedHashMap<>();
    /** Larger files whose last fetch failed for lack of disk space, until the member repeats its request. */
    private final Set<FileToHold> withoutSpace = ConcurrentHashMap.newKeySet();

    EarlyFetch(
            PullerConfig config,
            LocalFiles files,
            Scheduler scheduler,
            NodeLog log,
            ActiveThreads threads,
            Selection selection,
            PullQueue queue,
            PullAttempt.Context attemptContext) {
        this.config = config;
        this.files = files;
        this.scheduler = scheduler;
        this.log = log;
        this.threads = threads;
        this.selection = selection;
        this.queue = queue;
        this.attemptContext = attemptContext;
    }

    /** The first requester of a waiting file, and the time of the latest request. */
    private record Request(NodeId requester, long latestNanos) {}

    /** One file of a request. */
    private static final class Item {
        final FileToHold file;
        final FileEntry entry;
        /** Null until the response for this file is known. */
        @Nullable
        HoldAnswer response;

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
    }

    /** Returns a response for each file, in order. Blocks on the network and the disk. */
    List<HoldAnswer> hold(NodeId requester, List<FileToHold> wanted) {
        List<Item> items =
                wanted.stream().map(file -> new Item(requester, file)).toList();
        threads.run(() -> hold(items, requester));
        return items.stream()
                .map(item -> item.response == null ? HoldAnswer.BUSY : item.response)
                .toList();
    }

    private void hold(List<Item> items, NodeId requester) throws InterruptedException {
        List<Item> toHold = new ArrayList<>();
        for (Item item : items) {
            if (selection.wants(item.entry)) {
                toHold.add(item);
            } else {
                item.response = HoldAnswer.NOT_WANTED;
            }
        }
        List<Item> missing = promise(toHold);
        List<Item> small = new ArrayList<>();
        for (Item item : missing) {
            if (PullQueue.isSmall(item.entry)) {
                small.add(item);
            } else {
                fetchInBackground(requester, item);
            }
        }
        fetch(requester, small);
    }

    /** Promises to hold the files that are already here, and returns the others. */
    private List<Item> promise(List<Item> items) {
        List<Long> rounds = List.of();
        try {
            rounds = files.hold(items.stream().map(item -> item.entry).toList());
        } catch (StorageException e) {
            log.failure(LOG, "cannot make files durable for another member; that member will ask again", e);
        }
        List<Item> missing = new ArrayList<>();
        for (int i = 0; i < items.size() && i < rounds.size(); i++) {
            Item item = items.get(i);
            if (rounds.get(i) >= 0) {
                item.response = HoldAnswer.held(rounds.get(i), item.file.sizeBytes());
            } else {
                missing.add(item);
            }
        }
        return missing;
    }

    private void fetchInBackground(NodeId requester, Item item) {
        boolean hadNoSpace = withoutSpace.remove(item.file);
        enqueue(requester, item.file);
        startWaiting();
        if (hadNoSpace) {
            item.response = HoldAnswer.NO_ROOM;
        } else {
            item.response = isRunning(item.file) ? HoldAnswer.fetching(received(item)) : HoldAnswer.BUSY;
        }
    }

    private synchronized void enqueue(NodeId requester, FileToHold file) {
        Request earlier = waiting.get(file);
        if (earlier == null && waiting.size() >= MAX_WAITING) {
            waiting.values().removeIf(request -> !isAwaited(request));
        }
        if (earlier != null || (!running.contains(file) && waiting.size() < MAX_WAITING)) {
            waiting.put(file, new Request(earlier == null ? requester : earlier.requester(), scheduler.nanoTime()));
        }
    }

    private boolean isAwaited(Request request) {
        return scheduler.nanoTime() - request.latestNanos() < REPEAT_TIMEOUT.toNanos();
    }

    private synchronized boolean isRunning(FileToHold file) {
        return running.contains(file);
    }

    private void startWaiting() {
        boolean isStopped = queue.isStopped(); // the queue's lock comes before all others
        synchronized (this) {
            if (isStopped) {
                waiting.clear();
            }
            while (running.size() < config.workers() && !waiting.isEmpty()) {
                start(waiting.entrySet().stream()
                        .filter(each -> isAwaited(each.getValue()))
                        .map(Map.Entry::getKey)
                        .findFirst()
                        .orElse(waiting.keySet().iterator().next()));
            }
        }
    }

    private synchronized void start(FileToHold file) {
        NodeId requester = Objects.requireNonNull(waiting.remove(file)).requester();
        running.add(file);
        scheduler.executeSoon(() -> {
            try {
                threads.run(() -> fetchLarge(requester, file));
            } finally {
                ended(file);
            }
        });
    }

    private void ended(FileToHold file) {
        synchronized (this) {
            running.remove(file);
        }
        startWaiting();
    }

    private void fetchLarge(NodeId requester, FileToHold file) throws InterruptedException {
        Item item = new Item(requester, file);
        // The file may have been registered and published while it waited.
        fetch(requester, promise(List.of(item)));
        queue.retryNow(item.entry);
        if (HoldAnswer.NO_ROOM.equals(item.response)) {
            if (withoutSpace.size() >= MAX_WITHOUT_SPACE) {
                withoutSpace.clear(); // most of these puts have ended
            }
            withoutSpace.add(file);
        }
    }

    private long received(Item item) {
        try {
            return files.received(item.entry);
        } catch (StorageException e) {
            LOG.debug("{}: cannot read how many bytes are here", item.entry, e);
            return 0;
        }
    }

    /** Fetches files and promises to hold them. */
    private void fetch(NodeId requester, List<Item> items) throws InterruptedException {
        List<PullAttempt> attempts = new ArrayList<>(items.size());
        Deque<PullAttempt> open = new ArrayDeque<>();
        List<Item> complete = new ArrayList<>();
        List<LocalFiles.Whole> received = new ArrayList<>();
        try {
            for (Item item : items) {
                Pull pull = new Pull(item.entry, Occasion.REGISTERED, scheduler.nanoTime());
                PullAttempt attempt = new PullAttempt(attemptContext, pull, List.of(requester));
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
        promise(complete);
        complete.forEach(item -> queue.foundKept(item.entry));
    }
}
