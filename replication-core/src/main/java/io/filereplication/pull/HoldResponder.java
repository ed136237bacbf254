package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileToHold;
import io.filereplication.HoldAnswer;
import io.filereplication.Lsn;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.Arrival;
import io.filereplication.fetch.Chain;
import io.filereplication.pull.Job.Ending;
import io.filereplication.store.PromiseResult;
import io.filereplication.store.PullStore.Evidence;
import io.filereplication.time.Deadline;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Supplier;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Responds to hold requests, the receiving side of a write quorum. This node gets files before they are registered, and
 * promises to hold them until the current round of the manifest is over, which takes a log entry. The bytes of a put
 * are therefore on several disks before the commit. Each file is a {@link Pull} that ends at <em>kept</em>.
 *
 * <p>A few small files are fetched at once, along the route of the {@code HoldRouter}, unless the request carries their
 * bytes. Larger files and batches of small files wait in the queue, and come along their chain. If a fetch takes long,
 * the response reports its progress, and the requester polls by repeating its request. So the time of a response
 * depends neither on the amount of data nor on the rate of the link.
 *
 * <p>A hold counts for a put only if its hash began after the first request of that put. A put that arrives during the
 * hold of an equal put therefore needs one more hold, which it shares with the other late puts.
 */
final class HoldResponder {
    private static final Logger LOG = LoggerFactory.getLogger(HoldResponder.class);
    /**
     * The placeholder version of a file that is not registered yet. The store and the protocol identify every file by a
     * {@link FileEntry}, which needs a version.
     */
    private static final Lsn UNREGISTERED = new Lsn(0, 0);

    private static final int MAX_REMEMBERED = 4 * Pulls.MAX_HOLDS;
    /**
     * How long a response may wait for a batch of small files, or a large file, to arrive. On a fast link, the
     * requester then need not poll.
     */
    private static final Duration MAX_WAIT = Duration.ofMillis(500);
    /** The same for the files that are fetched at once. The requester gives up a connection after 3 s of silence. */
    private static final Duration MAX_WAIT_AT_ONCE = Duration.ofMillis(1_500);
    /**
     * Up to this many bytes are fetched on the thread of the request, which saves two hand-overs but cannot respond
     * meanwhile.
     */
    private static final long MAX_BYTES_IN_REQUEST = 16 << 10;
    /** A put is remembered this long after its last request. */
    private static final Duration WAIT_TIMEOUT = Duration.ofMinutes(5);

    private final PullParts parts;
    private final Owner owner;
    private final Pulls pulls;
    /**
     * The puts that wait for a promise, in the order of their last requests. Only the owner uses this map. A hold may
     * end between two requests. Without this map, its hash would be lost, and a file that fails would always seem to
     * wait for its first turn.
     */
    private final Map<Put, Wait> waits = new LinkedHashMap<>(16, 0.75f, true);

    /** Identifies a put; see {@link FileToHold#putAt}. */
    private record Put(FilePath path, Sha256 sha256, long sizeBytes, NodeId origin, Instant at) {
        Put(FileEntry entry, Instant at) {
            this(entry.path(), entry.sha256(), entry.sizeBytes(), entry.originNodeId(), at);
        }
    }

    /** The state of a put between its requests. */
    private static final class Wait {
        final long sinceNanos;
        /**
         * The bytes processed by the hold or pull that was already running when the put arrived. They are added to
         * later reports, because the origin recognizes progress only by a growing count.
         */
        final AtomicLong earlierBytes = new AtomicLong();

        long requestedNanos;
        /** The latest hold that started after this put arrived, so that its hash is valid for the put. */
        @Nullable
        Hold hold;

        Wait(long nowNanos) {
            sinceNanos = nowNanos;
        }
    }

    /** One file of one request. The request's thread and the owner use it alternately, never concurrently. */
    private static final class Item {
        final FileEntry entry;
        final FileToHold file;
        final Put put;
        /** Replaced by the remembered state, if the put has requested the file before. */
        Wait wait;
        /**
         * The queued or running hold of this file. It differs from {@code wait.hold} if it started before this put
         * arrived.
         */
        @Nullable
        Hold hold;
        /** The hold that has failed since the last request. */
        @Nullable
        Hold failed;

        @Nullable
        HoldAnswer response;
        /** True if this request has started the fetch without the queue. */
        boolean isAtOnce;

        Item(NodeId requester, FileToHold file, long nowNanos) {
            entry = new FileEntry(
                    file.path(),
                    file.sha256(),
                    file.isUpload() ? Arrival.UNKNOWN_SIZE : file.sizeBytes(),
                    requester,
                    file.putAt(),
                    file.attributes(),
                    UNREGISTERED,
                    UNREGISTERED);
            this.file = file;
            put = new Put(entry, file.putAt());
            wait = new Wait(nowNanos);
        }

        void await(Hold ownHold, long nowNanos) {
            hold = ownHold;
            wait.hold = ownHold;
            ownHold.requestedNanos = nowNanos;
        }

        boolean isOpen() {
            return hold == null && response == null;
        }

        boolean isSmall() {
            return PullQueue.isSmall(entry);
        }
    }

    HoldResponder(PullParts parts, Pulls pulls) {
        this.parts = parts;
        this.owner = parts.owner();
        this.pulls = pulls;
    }

    /** Returns a response for each file, in order. On the thread of the request; blocks on the network and the disk. */
    List<HoldAnswer> respond(NodeId requester, List<FileToHold> files, boolean awaitsLargeFiles) {
        List<Item> items = files.stream()
                .map(file -> new Item(requester, file, parts.nanoTime()))
                .toList();
        for (Item item : items) {
            boolean canApplyFilter = !item.file.isUpload() || parts.selection().canJudge(item.entry);
            item.response = canApplyFilter && willKeep(item.entry) ? null : HoldAnswer.NOT_WANTED;
            if (item.file.isUpload() && item.isOpen()) {
                item.response = owner.call(() -> pulls.prefetches.onOffered(item.entry, item.file));
            }
        }
        items.stream()
                .filter(this::awaitsRegistration)
                .forEach(item -> parts.requested().add(item.entry));
        declineToRelayExcluded(items);
        // The current round is unknown until this process's writer session is open.
        List<Item> verified =
                parts.manifest().isSettled() ? owner.call(() -> pulls.isStopped() ? null : lookUp(items)) : null;
        if (verified == null) {
            return Collections.nCopies(files.size(), HoldAnswer.BUSY);
        }
        owner.workHere(() -> {
            promise(items.stream().filter(item -> item.file.mayTrust()).toList(), Evidence.REGISTERED_OR_PROMISED);
            promise(verified, Evidence.VERIFIED_FOR_PUT);
            List<Item> missing = items.stream().filter(Item::isOpen).toList();
            boolean isBatch = isBatch(missing);
            Pulls.Started atOnce = missing.isEmpty() ? null : owner.call(() -> begin(missing, isBatch));
            if (atOnce == null) {
                await(items.stream().filter(item -> awaitsLargeFiles || item.isSmall()), MAX_WAIT);
            } else if (smallSizes(missing).sum() <= MAX_BYTES_IN_REQUEST
                    && !parts.counters().hasSlowFetches()) {
                pulls.run(atOnce);
            } else {
                owner.work(() -> pulls.run(atOnce));
                // These files should not wait for a batch in the same request.
                await(missing.stream().filter(item -> item.isAtOnce), MAX_WAIT_AT_ONCE);
            }
        });
        return owner.call(() -> items.stream().map(this::response).toList()).stream()
                .map(Supplier::get)
                .toList();
    }

    private boolean awaitsRegistration(Item item) {
        FileEntry present = parts.manifest().get(item.entry.path());
        return item.isOpen() && (present == null || !present.hasContentOf(item.entry));
    }

    /** Makes the next put of this file hash it again. On the owner. */
    void onRegistered(FileEntry entry) {
        parts.requested().remove(entry);
        waits.remove(new Put(entry, entry.createdAt()));
        waits.remove(new Put(entry, Instant.EPOCH));
    }

    /** Finds the holds of earlier requests, and returns the items whose bytes were verified for them. On the owner. */
    private List<Item> lookUp(List<Item> items) {
        long now = parts.nanoTime();
        for (Iterator<Wait> oldest = waits.values().iterator(); oldest.hasNext(); oldest.remove()) {
            if (now - oldest.next().requestedNanos < WAIT_TIMEOUT.toNanos() && waits.size() <= MAX_REMEMBERED) {
                break;
            }
        }
        List<Item> verified = new ArrayList<>();
        for (Item item : items.stream().filter(Item::isOpen).toList()) {
            item.wait = waits.computeIfAbsent(item.put, put -> item.wait);
            item.wait.requestedNanos = now;
            Hold hold = item.wait.hold;
            if (hold != null && hold.outcome() == null) {
                item.await(hold, now);
            } else if (hold != null && hold.ending() == Ending.KEPT) {
                verified.add(item);
            } else if (hold != null && hold.ending() != null) {
                item.failed = hold;
            }
        }
        return verified;
    }

    /**
     * Returns true if this node would keep the file after its registration. A put of already registered content does
     * not change the entry's origin, and an origin keeps its files regardless of its filter.
     */
    private boolean willKeep(FileEntry entry) {
        return parts.selection().wants(entry)
                || Stream.ofNullable(parts.manifest().get(entry.path()))
                        .anyMatch(present ->
                                present.hasContentOf(entry) && parts.selection().isOwn(present));
    }

    private void promise(List<Item> items, Evidence evidence) {
        List<Item> open = items.stream().filter(Item::isOpen).toList();
        List<PromiseResult> results =
                parts.files().promise(open.stream().map(item -> item.entry).toList(), evidence);
        for (int i = 0; i < open.size(); i++) {
            Item item = open.get(i);
            item.response = results.get(i).toResponse(item.entry);
        }
    }

    /**
     * Creates a pull for each file. If the small files are too few for a batch, returns their job for the caller to
     * run, otherwise null. Runs on the owner.
     */
    private Pulls.@Nullable Started begin(List<Item> missing, boolean isBatch) {
        List<Hold> atOnce = new ArrayList<>();
        pulls.makeRoomForHolds(missing.size());
        for (Item item : missing) {
            Hold hold = pulls.hold(item.entry);
            if (hold == null || (hold.isRunning && hold.createdNanos - item.wait.sinceNanos <= 0)) {
                item.hold = hold; // null if the pull of the registered file runs
                continue;
            }
            item.await(hold, parts.nanoTime());
            item.isAtOnce = item.isSmall() && !isBatch && !hold.isRunning && pulls.canTakeAtOnce();
            if (item.isAtOnce) {
                hold.inline = item.file.inline();
                atOnce.add(hold);
            }
        }
        return atOnce.isEmpty() ? null : pulls.takeAtOnce(atOnce);
    }

    /** Returns true if the small files are too many to be fetched at once. */
    private boolean isBatch(List<Item> missing) {
        long bytes = smallSizes(missing).sum();
        if (bytes <= Chain.COMBINED_BYTES) {
            return false;
        }
        return Chain.linkBytes(smallSizes(missing)) > Chain.BATCH_BYTES
                || !parts.peers().planner().arrivesQuickly(missing.get(0).entry, bytes);
    }

    private static LongStream smallSizes(List<Item> items) {
        return items.stream().filter(Item::isSmall).mapToLong(item -> item.entry.sizeBytes());
    }

    /**
     * The put may need the next member of the chain, so that member must not wait for a file that this node excludes.
     */
    private void declineToRelayExcluded(List<Item> items) {
        if (Chain.occupiesLink(smallSizes(items))) {
            items.stream()
                    .filter(item -> item.isSmall() && HoldAnswer.NOT_WANTED.equals(item.response))
                    .forEach(item -> parts.files().relayFailed(item.entry));
        }
    }

    private void await(Stream<Item> items, Duration timeout) throws InterruptedException {
        Deadline deadline = new Deadline(parts.scheduler(), timeout);
        for (Item item : items.toList()) {
            if (item.hold != null && !parts.scheduler().await(item.hold.ended, deadline.left())) {
                return;
            }
        }
    }

    /** Decides the response on the owner. The result may need I/O, so the thread of the request evaluates it. */
    private Supplier<HoldAnswer> response(Item item) {
        Hold hold = item.hold;
        Hold failed = item.failed;
        Hold.Outcome outcome = hold == null || hold != item.wait.hold ? null : hold.outcome();
        HoldAnswer last = item.response != null || outcome == null ? item.response : lastResponse(item, outcome);
        if (last != null) {
            waits.remove(item.put, item.wait); // a result is reported once
            return () -> last;
        }
        AtomicLong earlier = item.wait.earlierBytes;
        if (hold == null || hold != item.wait.hold) {
            return () -> HoldAnswer.fetching(earlier.accumulateAndGet(progress(item, hold), Math::max));
        }
        if (failed != null && failed.ending() == Ending.NO_ROOM) {
            return () -> HoldAnswer.NO_ROOM;
        }
        if (hold.isRunning || failed != null) {
            Hold latest = hold.isRunning ? hold : failed;
            return () -> HoldAnswer.fetching(earlier.get() + progress(item, latest));
        }
        return () -> HoldAnswer.queued(parts.counters().progress());
    }

    /**
     * The response for a hold that has ended during this request. Returns null if the fetch of a large file has failed,
     * because the requester judges such a file by its progress over all attempts.
     */
    private @Nullable HoldAnswer lastResponse(Item item, Hold.Outcome outcome) {
        if (outcome.ending() == Ending.KEPT) {
            return Objects.requireNonNullElse(outcome.promise(), HoldAnswer.BUSY);
        }
        if (outcome.ending() == null) {
            return HoldAnswer.queued(parts.counters().progress());
        }
        if (outcome.ending() == Ending.NO_ROOM) {
            return HoldAnswer.NO_ROOM;
        }
        return item.isSmall() ? HoldAnswer.BUSY : null;
    }

    /** The received bytes of a large file, plus {@link Hold#progress}. */
    private long progress(Item item, @Nullable Hold hold) {
        try {
            long work = hold == null ? 0 : hold.progress.get();
            return work + (item.isSmall() ? 0 : parts.files().received(item.entry));
        } catch (StorageException e) {
            LOG.debug("{}: cannot read how many bytes are here", item.entry, e);
            return 0;
        }
    }
}
