package io.filereplication.fetch;

import io.filereplication.ChangeRefusedException;
import io.filereplication.FileToHold;
import io.filereplication.HoldAnswer;
import io.filereplication.ManifestView;
import io.filereplication.Membership;
import io.filereplication.NodeId;
import io.filereplication.PeerResolver;
import io.filereplication.TooFewCopiesException;
import io.filereplication.log.NodeLog;
import io.filereplication.time.Backoff;
import io.filereplication.time.Scheduler;
import io.filereplication.wire.Protocol;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Replicates files to a quorum of the voters before the commit, so that a registered file survives the loss of any
 * minority of the disks.
 *
 * <p>A holder promises to hold the bytes until a round of the manifest is over, and the registration takes effect only in that round. Files
 * are offered to all voters, which relay them to each other. In a group that does not relay, larger files are offered to as many
 * voters as are needed, and to another voter if one of them fails. Listeners get only {@linkplain #offer offers}: they would use this node's link before the commit,
 * and those that hang would occupy the workers that the voters need.
 *
 * <p>Thread-safe. Each member has its own queues, so a slow or unreachable member delays only itself. One queue is for bulk work,
 * such as a tree, so that a single put does not wait behind thousands of files.
 */
public final class WriteQuorum {
    private static final Logger LOG = LoggerFactory.getLogger(WriteQuorum.class);
    private static final int MAX_BATCHES_PER_QUEUE = 2;
    /** Leaves at least one batch to each queue, and one of the member's four permits to other groups. */
    private static final int MAX_BATCHES_PER_MEMBER = 3;

    private static final Backoff BACKOFF = new Backoff(Duration.ofMillis(10), Duration.ofSeconds(1));
    /** A member fetches only a few files at a time, so these can be polled often. */
    private static final Backoff WHILE_FETCHING = new Backoff(Duration.ofMillis(10), Duration.ofMillis(100));
    /** If a voter makes no progress for this long, the file is also offered to another voter. */
    private static final Duration SLOW = Duration.ofSeconds(3);
    /** After a member has begun to fetch a file this often without a new byte, its progress on other files no longer keeps the put waiting. */
    private static final int MAX_IDLE_TURNS = 3;
    /**
     * When a member's queue reaches this length, finished requests are removed. Otherwise the queue of an unreachable
     * member could grow forever.
     */
    private static final int MANY = 32_768;

    private static final int MAX_OFFERS = 1_024;
    /** Replaces the progress timeout for a member with which no files can be exchanged. */
    private static final Duration BLOCKED_TIMEOUT = Duration.ofSeconds(10);
    /** A request without progress for this long is reported. On a slow link, one chunk takes seconds. */
    private static final Duration STALLED = Duration.ofSeconds(10);

    private final NodeId self;
    private final Membership membership;
    private volatile Supplier<CompletableFuture<?>> start = () -> CompletableFuture.completedFuture(null);
    private final ManifestView manifest;
    private final Peers peers;
    private final PeerResolver order;
    private final Scheduler scheduler;
    private final Duration progressTimeout;
    private final NodeLog log;
    private final boolean isRelaying;
    private final PeerHealth health;
    private final Map<NodeId, Member> members = new HashMap<>();
    /** The calls that have not ended, the oldest first. */
    private final Set<Call> open = new LinkedHashSet<>();
    /** See {@link #check}. */
    private Map<NodeId, String> blocked = Map.of();
    /** The first offer is being sent. */
    private final Deque<Offer> offers = new ArrayDeque<>();

    /** Sends hold requests to members. */
    @FunctionalInterface
    public interface Peers {
        /** Blocks until the member has responded, and returns one result for each file. */
        List<HoldAnswer> hold(NodeId member, List<FileToHold> files) throws FetchException, InterruptedException;
    }

    /**
     * Creates an instance without pending requests.
     *
     * @param self this node, which holds the files that it puts
     * @param scheduler its workers wait for the members' responses, up to three workers for each member
     * @param progressTimeout a member that makes no progress for this long no longer counts as a possible holder
     * @param isRelaying true if the members follow the {@link Chain}, so that this node sends a large file once, however many members fetch it
     */
    public WriteQuorum(
            NodeId self,
            Membership membership,
            ManifestView manifest,
            Peers peers,
            PeerHealth health,
            Scheduler scheduler,
            Duration progressTimeout,
            boolean isRelaying,
            NodeLog log) {
        this.isRelaying = isRelaying;
        this.self = self;
        this.log = log;
        this.membership = membership;
        this.manifest = manifest;
        this.peers = peers;
        this.health = health;
        this.order = new OriginFirstResolver(self, membership, health);
        this.scheduler = scheduler;
        this.progressTimeout = progressTimeout;
    }

    /** One call of {@link #hold}: some files and the number of holders that each needs. */
    private static final class Call {
        final long round;
        final int copies;
        final boolean isBulk;
        /** False if no write depends on the call. */
        final boolean isPut;
        /** The number of files that still lack holders. */
        int missing;

        List<Wanted> files = List.of();
        final long begunNanos;
        final Map<NodeId, String> reasons = new TreeMap<>();
        final CompletableFuture<Long> done = new CompletableFuture<>();

        Call(long round, int copies, boolean isBulk, boolean isPut, long now) {
            this.isPut = isPut;
            this.begunNanos = now;
            this.isBulk = isBulk;
            this.round = round;
            this.copies = copies;
        }
    }

    private static final class Wanted {
        final Call call;
        final FileToHold file;
        /** Voters that have not been sent a request for this file yet. */
        final Deque<NodeId> next = new ArrayDeque<>();

        final List<HoldRequest> requests = new ArrayList<>();
        final Set<NodeId> holders = new HashSet<>();

        /** The number of holders besides this node. */
        final int needed;

        Wanted(Call call, FileToHold file, int needed) {
            this.needed = needed;
            this.call = call;
            this.file = file;
        }

        boolean isOver() {
            return holders.size() >= needed || call.done.isDone();
        }
    }

    /**
     * The request to one member to hold one file. Such requests are sent in batches, and are repeated until the file
     * has its quorum.
     */
    private static final class HoldRequest {
        final Wanted wanted;
        final Member member;
        Duration pause = Duration.ZERO;
        /** The number of bytes that the member last reported; -1 until it begins to fetch the file. */
        long received = -1;

        long progressNanos;
        /** True if the file waits behind others, here or on the member. Only a response of the member changes this. */
        boolean isQueued = true;
        /** True from the time when the request enters this node's queue until its response or failure. */
        boolean isPending;
        /** How often the file has left the member's queue since its last new byte. */
        int idleTurns;
        /** True if the file was offered to another voter in place of this one. */
        boolean isReplaced;
        /** True if the member will never hold the file. */
        boolean isRejected;

        HoldRequest(Wanted wanted, Member member, long now) {
            this.wanted = wanted;
            this.member = member;
            this.progressNanos = now;
        }

        /** Returns true if the member's progress on other files counts for this one. */
        boolean awaitsTurn() {
            return isPending || (isQueued && idleTurns < MAX_IDLE_TURNS);
        }
    }

    /** Requests that wait to be sent, and the number of batches in flight. */
    private static final class RequestQueue {
        final Deque<HoldRequest> waiting = new ArrayDeque<>();
        int batches;
        /**
         * True if the member has held the small files of the last full batch at once, and more requests wait. Otherwise bulk work is sent one batch
         * at a time: a member that works off a backlog must get the files in the same order as its relay, and two batches can overtake each other.
         */
        boolean keepsUp;
    }

    private static final class Member {
        final NodeId id;
        final RequestQueue single = new RequestQueue();
        final RequestQueue bulk = new RequestQueue();
        /** The time of the member's last progress on any file. */
        long progressNanos;
        /** The member's latest count of the bytes of all files, see {@link HoldAnswer#queued}. */
        long allReceivedBytes;
        /** The time when the member last held a file of this node, or reported new bytes of one. */
        long receivedNanos;

        Member(NodeId id, long now) {
            this.id = id;
            this.receivedNanos = now;
            this.progressNanos = now;
        }
    }

    /**
     * Completes when a quorum holds each of these files, with the round of the holders' promises. Fails with
     * {@link TooFewCopiesException} if too few voters can hold a file, or with {@link ChangeRefusedException} if the
     * reason is that this node is not a member.
     *
     * @param copies the number of voters that must hold each file; 0 means a majority
     * @param isHere true if this node already holds the files, and will keep them
     */
    public CompletableFuture<Long> hold(List<FileToHold> files, int copies, boolean isHere) {
        return hold(files, copies, file -> isHere, false, false);
    }

    /**
     * Like {@link #hold(List, int, boolean)} for the files of a put, whose delays {@link #check} reports. This node counts as a holder of only
     * some files.
     *
     * @param isBulk true for one of very many calls
     */
    public CompletableFuture<Long> hold(
            List<FileToHold> files, int copies, Predicate<FileToHold> isHere, boolean isBulk) {
        return hold(files, copies, isHere, isBulk, true);
    }

    private CompletableFuture<Long> hold(
            List<FileToHold> files, int copies, Predicate<FileToHold> isHere, boolean isBulk, boolean isPut) {
        CompletableFuture<?> started = start.get();
        return started.isDone()
                ? holdNow(files, copies, isHere, isBulk, isPut)
                : started.thenComposeAsync(
                        ready -> holdNow(files, copies, isHere, isBulk, isPut), scheduler::executeSoon);
    }

    /** Delays each later call until {@code ready} completes, by at most {@code timeout}. Without members, a call would fail at once. */
    public void awaitFirst(CompletableFuture<?> ready, Duration timeout) {
        start = () -> {
            CompletableFuture<Boolean> waited = ready.handle((value, failure) -> true);
            if (!waited.isDone()) {
                scheduler.schedule(timeout, () -> waited.complete(false));
            }
            return waited;
        };
    }

    private CompletableFuture<Long> holdNow(
            List<FileToHold> files, int copies, Predicate<FileToHold> isHere, boolean isBulk, boolean isPut) {
        // The round is read before the voters, because a change of the voters ends the round.
        long round = manifest.round();
        Set<NodeId> voters = membership.voters();
        int all = copies > 0 ? copies : voters.size() / 2 + 1;
        Call call = new Call(round, all, isBulk || files.size() > Protocol.MAX_HELD_FILES, isPut, scheduler.nanoTime());
        List<Wanted> lacking = files.stream()
                .map(file -> new Wanted(call, file, all - (voters.contains(self) && isHere.test(file) ? 1 : 0)))
                .filter(wanted -> wanted.needed > 0)
                .toList();
        if (lacking.isEmpty()) {
            return CompletableFuture.completedFuture(round);
        }
        call.missing = lacking.size();
        for (Wanted wanted : lacking) {
            synchronized (this) {
                begin(wanted, voters);
            }
            failIfHopeless(wanted);
        }
        synchronized (this) {
            call.files = lacking;
            open.add(call);
        }
        var unused = call.done.whenComplete((held, failure) -> {
            synchronized (this) {
                open.remove(call);
            }
        });
        return call.done;
    }

    /**
     * Fails the calls that have timed out. Call this once a second, because a request to a member may hang or wait in its queue. Never blocks.
     *
     * @param withoutFiles the members with which no files can be exchanged, each with the reason. A call waits only 10 s for them
     * @return why the oldest put that makes no progress lacks its quorum; empty if there is no such call
     */
    public Optional<String> check(Map<NodeId, String> withoutFiles) {
        List<Call> slow;
        synchronized (this) {
            blocked = Map.copyOf(withoutFiles);
            slow = open.stream()
                    .takeWhile(call -> !isWithin(SLOW, call.begunNanos))
                    .toList();
        }
        Optional<String> stall = Optional.empty();
        for (Call call : slow) {
            for (Wanted wanted : call.files) {
                stall = stall.isEmpty() && call.isPut ? stall(wanted) : stall;
                failIfHopeless(wanted);
            }
        }
        return stall;
    }

    private synchronized Optional<String> stall(Wanted wanted) {
        List<NodeId> idle = wanted.requests.stream()
                .filter(request -> !wanted.holders.contains(request.member.id) && isIdle(request))
                .map(request -> request.member.id)
                .sorted()
                .toList();
        if (wanted.isOver() || wanted.next.size() + wanted.requests.size() - idle.size() >= wanted.needed) {
            return Optional.empty();
        }
        Map<NodeId, String> reasons = reasons(wanted);
        return Optional.of(idle.stream()
                .map(id -> id + ": " + reasons.get(id))
                .collect(Collectors.joining("; ", "too few voters take the files (", ")")));
    }

    private boolean isIdle(HoldRequest request) {
        Member member = request.member;
        return blocked.containsKey(member.id)
                ? !isWithin(SLOW, member.receivedNanos)
                : !isWithin(STALLED, request.progressNanos)
                        && !(request.awaitsTurn() && isWithin(STALLED, member.progressNanos));
    }

    private Map<NodeId, String> reasons(Wanted wanted) {
        Map<NodeId, String> reasons = new TreeMap<>(wanted.call.reasons);
        for (HoldRequest request : wanted.requests) {
            NodeId id = request.member.id;
            if (!wanted.holders.contains(id)) {
                reasons.put(id, blocked.getOrDefault(id, reasons.getOrDefault(id, "it has not replied")));
            }
        }
        return reasons;
    }

    private void begin(Wanted wanted, Set<NodeId> voters) {
        List<NodeId> others = order.candidates(self, wanted.file.path());
        others.stream().filter(voters::contains).forEach(wanted.next::add);
        // The resolver omits peers that failed authentication. They are tried last, because they may recover before the
        // others do.
        voters.stream()
                .filter(voter -> !voter.equals(self) && !others.contains(voter))
                .forEach(wanted.next::add);
        boolean isForAll = isRelaying || wanted.file.sizeBytes() <= Fetcher.SMALL_FILE_BYTES;
        for (int left = isForAll ? wanted.next.size() : wanted.needed; left > 0; left--) {
            requestNextVoter(wanted);
        }
    }

    private void requestNextVoter(Wanted wanted) {
        NodeId voter = wanted.next.poll();
        if (voter != null) {
            requestHold(wanted, voter);
        }
    }

    private void requestHold(Wanted wanted, NodeId id) {
        Member member = members.computeIfAbsent(id, unknown -> new Member(unknown, scheduler.nanoTime()));
        HoldRequest request = new HoldRequest(wanted, member, scheduler.nanoTime());
        wanted.requests.add(request);
        enqueue(request);
    }

    private void enqueue(HoldRequest request) {
        RequestQueue queue = request.wanted.call.isBulk ? request.member.bulk : request.member.single;
        if (queue.waiting.size() >= MANY) {
            queue.waiting.removeIf(other -> other.wanted.isOver());
        }
        request.isPending = true;
        queue.waiting.add(request);
        wake(request.member, queue);
    }

    private void wake(Member member, RequestQueue queue) {
        if (member.single.batches + member.bulk.batches < MAX_BATCHES_PER_MEMBER
                && queue.batches < (queue.keepsUp || queue.equals(member.single) ? MAX_BATCHES_PER_QUEUE : 1)
                && !queue.waiting.isEmpty()) {
            queue.batches++;
            scheduler.executeSoon(() -> sendBatch(member, queue));
        }
    }

    // Offers.

    private record Offer(FileToHold file, BooleanSupplier isOver) {}

    /**
     * Offers a small file once to each reachable member, listeners included, without a result. One worker sends all offers, so members
     * that hang delay no quorum. Never blocks.
     *
     * @param isOver true once this node no longer has the file
     */
    public synchronized void offer(FileToHold file, BooleanSupplier isOver) {
        if (offers.size() < MAX_OFFERS) {
            offers.add(new Offer(file, isOver));
            if (offers.size() == 1) {
                scheduler.executeSoon(this::sendOffer);
            }
        }
    }

    private void sendOffer() {
        Offer offer;
        synchronized (this) {
            offer = offers.element();
        }
        try {
            for (NodeId member : order.candidates(self, offer.file().path())) {
                try {
                    if (!offer.isOver().getAsBoolean()
                            && health.condition(member) != PeerHealth.Condition.UNREACHABLE) {
                        var unused = peers.hold(member, List.of(offer.file()));
                    }
                } catch (FetchException e) {
                    LOG.debug(
                            "{} did not get the offer of {}",
                            member,
                            offer.file().path(),
                            e);
                }
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } finally {
            synchronized (this) {
                offers.remove();
                if (!offers.isEmpty()) {
                    scheduler.executeSoon(this::sendOffer);
                }
            }
        }
    }

    // One batch of requests.

    private void sendBatch(Member member, RequestQueue queue) {
        List<HoldRequest> requests = take(queue);
        boolean keepsUp = false;
        try {
            if (!requests.isEmpty()) {
                List<HoldAnswer> responses = peers.hold(
                        member.id,
                        requests.stream().map(request -> request.wanted.file).toList());
                keepsUp = isFull(requests);
                for (int i = 0; i < requests.size(); i++) {
                    keepsUp &= responses.get(i).state() == HoldAnswer.State.HELD
                            || Chain.isRelayed(requests.get(i).wanted.file.sizeBytes());
                    onResponse(requests.get(i), responses.get(i));
                }
            }
        } catch (FetchException e) {
            LOG.debug("request to {} to hold {} files failed", member.id, requests.size(), e);
            String reason = e.kind().documentedName().replace('_', ' ');
            requests.forEach(request -> failed(request, reason));
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            requests.forEach(request -> failed(request, "this node is closing"));
        } catch (RuntimeException e) {
            log.error(LOG, "a request to {} to hold files failed unexpectedly", member.id, e);
            requests.forEach(request -> failed(request, "an unexpected failure"));
        } finally {
            synchronized (this) {
                queue.batches--;
                queue.keepsUp = keepsUp && !queue.waiting.isEmpty();
                wake(member, member.single);
                wake(member, member.bulk);
                wake(member, member.bulk); // it may have room for two batches now
            }
        }
    }

    private static boolean isFull(List<HoldRequest> batch) {
        return batch.size() >= Protocol.MAX_HELD_FILES
                || batch.stream()
                                .mapToLong(request -> request.wanted.file.sizeBytes())
                                .sum()
                        >= Protocol.MAX_RESPONSE_BYTES;
    }

    private synchronized List<HoldRequest> take(RequestQueue queue) {
        List<HoldRequest> taken = new ArrayList<>();
        long bytes = 0;
        while (!queue.waiting.isEmpty()
                && taken.size() < Protocol.MAX_HELD_FILES
                && bytes < Protocol.MAX_RESPONSE_BYTES) {
            HoldRequest request = queue.waiting.remove();
            if (!request.wanted.isOver()) {
                taken.add(request);
                bytes += request.wanted.file.sizeBytes();
            }
        }
        return taken;
    }

    private void onResponse(HoldRequest request, HoldAnswer response) {
        Wanted wanted = request.wanted;
        boolean isDone = false;
        synchronized (this) {
            boolean wasQueued = request.isQueued;
            request.isQueued = response.state() == HoldAnswer.State.BUSY;
            switch (response.state()) {
                case HELD -> {
                    request.member.progressNanos = scheduler.nanoTime();
                    request.member.receivedNanos = request.member.progressNanos;
                    if (response.round() < wanted.call.round) {
                        // This promise may have expired already.
                        again(request, BACKOFF, "its log is behind");
                    } else {
                        boolean wasOver = wanted.isOver();
                        wanted.holders.add(request.member.id);
                        isDone = !wasOver && wanted.isOver() && --wanted.call.missing == 0;
                    }
                }
                case FETCHING -> {
                    if (response.receivedBytes() > Math.max(0, request.received)) {
                        request.member.receivedNanos = scheduler.nanoTime();
                    }
                    if (response.receivedBytes() > request.received) {
                        request.received = response.receivedBytes();
                        request.progressNanos = scheduler.nanoTime();
                        request.member.progressNanos = request.progressNanos;
                        request.idleTurns = 0;
                    } else if (wasQueued && request.idleTurns < MAX_IDLE_TURNS) {
                        request.idleTurns++;
                        request.progressNanos = scheduler.nanoTime();
                    }
                    again(
                            request,
                            WHILE_FETCHING,
                            "it has " + response.receivedBytes() + " of " + wanted.file.sizeBytes() + " bytes");
                }
                case BUSY -> {
                    if (response.receivedBytes() > 0 && response.receivedBytes() != request.member.allReceivedBytes) {
                        request.member.allReceivedBytes = response.receivedBytes();
                        request.member.progressNanos = scheduler.nanoTime();
                    }
                    again(request, BACKOFF, "it is catching up with the log, paused or busy");
                }
                case NO_ROOM -> {
                    again(request, BACKOFF, "its disk has no room");
                    replace(request);
                }
                case NOT_WANTED -> {
                    wanted.call.reasons.put(request.member.id, "its filter excludes the file");
                    request.isRejected = true;
                    replace(request);
                }
            }
            if (scheduler.nanoTime() - request.progressNanos >= SLOW.toNanos()) {
                replace(request);
            }
        }
        if (isDone) {
            wanted.call.done.complete(wanted.call.round);
        } else {
            failIfHopeless(wanted);
        }
    }

    private void failed(HoldRequest request, String why) {
        synchronized (this) {
            request.pause = BACKOFF.max();
            again(request, BACKOFF, why);
            replace(request);
        }
        failIfHopeless(request.wanted);
    }

    private void again(HoldRequest request, Backoff backoff, String why) {
        request.isPending = false;
        request.wanted.call.reasons.put(request.member.id, why);
        request.pause = backoff.after(request.pause);
        scheduler.schedule(request.pause, () -> {
            synchronized (this) {
                if (!request.wanted.isOver()) {
                    enqueue(request);
                }
            }
        });
    }

    private void replace(HoldRequest request) {
        if (!request.isReplaced) {
            request.isReplaced = true;
            requestNextVoter(request.wanted);
        }
    }

    /** Fails the call if the file can no longer reach its quorum. */
    private void failIfHopeless(Wanted wanted) {
        TooFewCopiesException failure = null;
        synchronized (this) {
            Call call = wanted.call;
            int possible = wanted.next.size();
            for (HoldRequest request : wanted.requests) {
                possible += mayHold(request) ? 1 : 0;
            }
            if (!wanted.isOver() && possible < wanted.needed) {
                int here = call.copies - wanted.needed;
                failure = new TooFewCopiesException(wanted.file.path(), call.copies, here + possible, reasons(wanted));
            }
        }
        if (failure != null) {
            wanted.call.done.completeExceptionally(
                    membership.members().contains(self) ? failure : notMember(wanted.file));
        }
    }

    /** Members reject the hold requests of a non-member, so their reasons would be misleading. */
    private ChangeRefusedException notMember(FileToHold file) {
        return new ChangeRefusedException(
                ChangeRefusedException.Reason.NOT_SENT,
                file.path() + " cannot be replicated, because " + self
                        + " is not a member of the group: it is still joining, or was removed. Wait until it has joined, or use a member",
                Map.of());
    }

    private boolean mayHold(HoldRequest request) {
        boolean isAlive =
                isRecent(request.progressNanos) || (request.awaitsTurn() && isRecent(request.member.progressNanos));
        // Established connections may still work where a firewall drops new ones.
        boolean isBlocked = blocked.containsKey(request.member.id)
                && !isWithin(BLOCKED_TIMEOUT, request.wanted.call.begunNanos)
                && !isWithin(BLOCKED_TIMEOUT, request.member.receivedNanos);
        return request.wanted.holders.contains(request.member.id) || (isAlive && !isBlocked && !request.isRejected);
    }

    private boolean isRecent(long nanos) {
        return isWithin(progressTimeout, nanos);
    }

    private boolean isWithin(Duration time, long nanos) {
        return scheduler.nanoTime() - nanos < time.toNanos();
    }
}
