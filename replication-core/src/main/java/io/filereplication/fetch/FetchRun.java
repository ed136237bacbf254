package io.filereplication.fetch;

import io.filereplication.NodeId;
import io.filereplication.disk.Arrival;
import io.filereplication.time.BandwidthLimits;
import io.filereplication.wire.ClientSession;
import io.filereplication.wire.Protocol;
import io.filereplication.wire.RefusalCode;
import io.filereplication.wire.ResponseMessage;
import io.filereplication.wire.WantedRange;
import io.filereplication.wire.WireException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Set;
import java.util.function.BiConsumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Fetches files on the calling worker. The requests in flight form a window, in the order of their bytes. The run
 * handles the response to the first one, the <em>head</em>, while later responses wait in the transport's buffers.
 * Ratis's read-only stream has no flow control, so only the window bounds the memory.
 *
 * <pre>
 *                   from one peer                          striped: one large file from several peers
 *   window          two requests of {@link RangePlan}      ranges that {@link Stripes} gives to the peers
 *   later requests  are not read until they are the head   are polled, to measure their peers
 *   a peer fails    the run ends                           others send its ranges
 * </pre>
 *
 * <p>Appending in order leaves no holes, so a striped file resumes like any other and is hashed once. Writing each
 * range at its offset would need a second pass and a record of the holes.
 */
final class FetchRun {
    /** Maximum number of retries of a request because the only peer is busy. */
    private static final int MAX_BUSY_RETRIES = 8;

    private static final int MAX_REJECTED_SESSIONS = 2;
    private static final Duration BUSY_PAUSE = Duration.ofMillis(250);
    /** A link is slow if a chunk needs this long; see {@link #requestAheadIfDue}. */
    private static final long SLOW_CHUNK_NANOS = Duration.ofMillis(50).toNanos();
    /** While a striped fetch waits for its oldest request, it polls the other responses at this interval. */
    private static final Duration POLL = Duration.ofMillis(10);
    /**
     * The delay before the next request to a peer that has not responded yet. A peer serves each request on its own
     * thread, so without a delay the later request could overtake the earlier one.
     */
    private static final Duration HEAD_START = Duration.ofMillis(10);
    /** The time between two reports of {@link SignOfLife#BYTES}. A fast link delivers its chunks sooner. */
    private static final Duration SIGN_INTERVAL = Duration.ofMillis(500);

    /** A fetch overtakes those that are this many times as large. */
    private static final int OVERTAKING_FACTOR = 4;
    /** Smaller fetches end too soon to be worth another connection. */
    private static final long MIN_OVERTAKEN_BYTES = 32L << 20;

    private final NodeId firstPeer;
    private final PeerSessions sessions;
    private final PeerHealth health;
    private final FetchConfig config;
    private final BandwidthLimits<NodeId> incoming;
    private final CancellableWait waiting;
    private final List<FileReception> files;
    private final RangePlan plan;
    private final @Nullable Stripes stripes;
    private final BiConsumer<NodeId, FetchException> onLeftOut;
    private final List<Request> window = new ArrayList<>();

    private long allWaitedNanos;
    private long allFrameBytes;
    /** The wait for the first chunk, which includes a round trip. */
    private long firstChunkNanos;

    private boolean hasResponded;

    /** A request of the window, and the part of its response that has arrived. */
    private final class Request {
        final NodeId peer;
        final RangePlan.Step step;
        /**
         * Limits how long a striped fetch waits for the session with this peer. The limit is short, because the whole
         * fetch stalls meanwhile.
         */
        final CancellableWait sessionWait;
        /** Authentic messages that are not handled yet. */
        final Deque<ResponseMessage> arrived = new ArrayDeque<>();
        /** Null until the request is sent. */
        @Nullable
        Exchange exchange;
        /** The file bytes that have not arrived yet. */
        long outstandingBytes;
        /** How long this request waited for its latest packet. */
        long waitedNanos;

        long lastMessageNanos;
        long progressNanos;
        /** The time since {@link #progressNanos} in which keep-alives were queued behind a slow link's bytes. */
        long queuedNanos;
        /** The {@link Exchange#receivingNanos} of the current wait. */
        long receivingNanos;
        /** The value of {@link #receivingNanos} at the latest sign of life. */
        long reportedNanos;

        int rejectedSessions;
        int busyRejections;

        Request(NodeId peer, RangePlan.Step step) {
            this.peer = peer;
            this.step = step;
            this.sessionWait = waiting.atMost(peer, config.silenceLimit());
            this.outstandingBytes = step.bytes();
        }

        long offset() {
            return step.ranges().get(0).offset();
        }

        /**
         * Returns true if the response is complete. A striped fetch does not wait for the trailer, because the digests
         * already verify the bytes, and the trailer may be queued behind other frames.
         */
        boolean hasArrived() {
            return exchange != null && (stripes == null ? exchange.isOver() : outstandingBytes == 0);
        }

        void restartTimeouts() {
            lastMessageNanos = waiting.nanoTime();
            progressNanos = lastMessageNanos;
            queuedNanos = 0;
        }

        void close() {
            if (exchange != null) {
                exchange.close();
                exchange = null;
            } else if (stripes != null) {
                sessions.abandon(peer);
            }
        }
    }

    /**
     * Creates a run.
     *
     * @param stripes null if {@code peer} sends all bytes. Otherwise {@code files} has one file
     * @param onLeftOut is told about each failed peer of a striped run
     */
    FetchRun(
            NodeId peer,
            List<FileReception> files,
            @Nullable Stripes stripes,
            BiConsumer<NodeId, FetchException> onLeftOut,
            PeerSessions sessions,
            PeerHealth health,
            FetchConfig config,
            int requestBytes,
            BandwidthLimits<NodeId> incoming,
            CancellableWait waiting) {
        this.firstPeer = peer;
        this.files = files;
        this.stripes = stripes;
        this.onLeftOut = onLeftOut;
        this.sessions = sessions;
        this.health = health;
        this.config = config;
        this.incoming = incoming;
        this.waiting = waiting;
        // A prefetch bounds its memory itself, by the end that it names.
        this.plan = new RangePlan(files, isUpload() ? Protocol.MAX_RESPONSE_BYTES : requestBytes);
    }

    /**
     * Fetches until every file has an outcome. An exception is the outcome of all remaining files. A striped run throws
     * only if it is cancelled. It ends early if no peer or only the first one is left, because a run from one peer
     * needs less memory and does not poll.
     */
    void run() throws FetchException, InterruptedException {
        Set<FetchRun> runs = health.of(firstPeer).runs;
        runs.add(this);
        try {
            while (!isOver() && fillWindow()) {
                Request head = window.get(0);
                if (stripes != null) {
                    pollAll();
                }
                do {
                    advance(head);
                } while (head.exchange != null && head.exchange.isWithinPacket());
            }
        } finally {
            runs.remove(this);
            withdraw(request -> true);
        }
    }

    private boolean isOver() {
        files.forEach(FileReception::pollCancelled);
        return files.stream().allMatch(FileReception::isOver);
    }

    /** Handles the next message for the oldest request, or checks the timeouts if no message has arrived. */
    private void advance(Request head) throws FetchException, InterruptedException {
        if (head.arrived.isEmpty()) {
            poll(head, stripes == null ? Math.min(nanosUntilTimeout(head), SIGN_INTERVAL.toNanos()) : POLL.toNanos());
        }
        Exchange exchange = head.exchange;
        if (exchange == null) {
            return;
        }
        ResponseMessage message = head.arrived.poll();
        if (message == null) {
            checkTimeouts(head, exchange);
            return;
        }
        handle(head, message);
        if (head.arrived.isEmpty() && head.hasArrived()) {
            withdraw(head::equals);
        }
        if (stripes == null && !window.isEmpty()) {
            // Restarts the timeouts, because the time spent writing to this node's disk must not count against the
            // peer.
            window.get(0).restartTimeouts();
        }
    }

    private void handle(Request head, ResponseMessage message) throws FetchException, InterruptedException {
        switch (message) {
            case ResponseMessage.Acknowledged acknowledged -> {
                FileReception file = head.step.files().get(acknowledged.item());
                if (stripes == null) {
                    file.acknowledged(acknowledged.prefix());
                    requestAheadIfDue(head);
                } else if (!file.continues(acknowledged.prefix())) {
                    // Either this peer or an earlier one has wrong bytes. The file's digest in the manifest decides at
                    // the end.
                    leaveOut(stripes, head.peer);
                }
            }
            case ResponseMessage.Rejected rejected ->
                head.step.files().get(rejected.item()).failed(failure(head, rejected));
            case ResponseMessage.Frame frame -> {
                FileReception file = head.step.files().get(frame.item());
                if (stripes != null) {
                    stripes.sends(head.peer);
                }
                file.pollCancelled();
                file.frame(head.peer, frame);
                requestAheadIfDue(head);
                waiting.forBandwidth(incoming, head.peer, frame.length());
            }
            case ResponseMessage.AllRejected _, ResponseMessage.Wait _ -> {} // handled on arrival
            case ResponseMessage.Held _,
                    ResponseMessage.Offered _,
                    ResponseMessage.Replied _,
                    ResponseMessage.Trailer _ -> {} // about no file
        }
    }

    /** Returns false if there is nothing to request. */
    private boolean fillWindow() throws FetchException, InterruptedException {
        waiting.check();
        if (stripes != null) {
            assignStripes(stripes);
        } else if (window.isEmpty()) {
            requestNext();
        }
        return !window.isEmpty();
    }

    /**
     * Sends the second request when the response to the head has begun. On a slow link to a near peer, it is sent
     * before the head's last chunk, because the two responses would share the link, and the file would grow in bursts
     * that delay each later member of its chain.
     */
    private void requestAheadIfDue(Request head) throws FetchException, InterruptedException {
        boolean isFast = allWaitedNanos < (double) SLOW_CHUNK_NANOS * allFrameBytes / Protocol.CHUNK_BYTES;
        if (stripes == null
                && window.size() == 1
                && (isFast || isPeerDistant() || head.outstandingBytes <= Protocol.CHUNK_BYTES)) {
            requestNext();
        }
    }

    /**
     * Returns true if one chunk in flight does not cover the round trip of the next request. That round trip can
     * double, because the request queues behind the chunks that this node relays.
     */
    private boolean isPeerDistant() {
        long laterChunks = allFrameBytes / Protocol.CHUNK_BYTES - 1;
        if (laterChunks <= 0) {
            return false;
        }
        long chunkNanos = (allWaitedNanos - firstChunkNanos) / laterChunks;
        // Either estimate can be too high: the record after a cold handshake, and the first chunk if a relay waited.
        long roundTripNanos = Math.min(health.of(firstPeer).roundTripNanos(), firstChunkNanos - chunkNanos);
        return chunkNanos < 2 * roundTripNanos;
    }

    private void requestNext() throws FetchException, InterruptedException {
        RangePlan.Step step = plan.next();
        if (step != null) {
            Request request = new Request(firstPeer, step);
            window.add(request);
            send(request, 0);
        }
    }

    /** Assigns a peer to each unassigned range in the window, in file order. */
    private void assignStripes(Stripes stripes) {
        FileReception file = files.get(0);
        long size = file.entry().sizeBytes();
        long rangeBytes = stripes.rangeBytes();
        long at = window.isEmpty()
                ? file.position()
                : Math.min(file.position(), window.get(0).offset());
        long limit = at + stripes.windowBytes();
        for (int i = 0; at < size; at += window.get(i++).step.bytes()) {
            boolean isLast = i == window.size();
            long end = Math.min(at + rangeBytes, isLast ? size : window.get(i).offset());
            if (end > at) {
                // A gap that a withdrawn request has left is always reassigned, because the later ranges cannot be
                // appended without it.
                boolean isWanted = !isLast || (end <= limit && !stripes.hasOnlyFirst());
                NodeId peer = isWanted ? stripes.assign(end - at, waiting.nanoTime()) : null;
                if (peer == null) {
                    return;
                }
                List<WantedRange> range = List.of(WantedRange.of(file.entry(), at, end - at));
                window.add(i, new Request(peer, new RangePlan.Step(range, files)));
            }
        }
    }

    /**
     * Reads all messages that have arrived, and sends each request whose session is now open. Nothing blocks, so the
     * handshakes with several peers run in parallel.
     */
    private void pollAll() throws FetchException, InterruptedException {
        for (Request request : List.copyOf(window)) {
            int before;
            do {
                before = request.arrived.size();
                poll(request, 0);
            } while (request.arrived.size() > before);
        }
    }

    /** Sends the request if it is not sent yet, and otherwise receives one message. Waits up to {@code nanos}. */
    private void poll(Request request, long nanos) throws FetchException, InterruptedException {
        if (!window.contains(request) || request.hasArrived()) {
            return;
        }
        try {
            if (request.exchange != null) {
                receive(request, request.exchange, nanos);
            } else if (isNextOfItsPeer(request)) {
                send(request, nanos);
            }
        } catch (WireException e) {
            onProtocolError(request, e);
        } catch (FetchException e) {
            fail(request.peer, e);
        }
    }

    /** A peer gets its requests in the order of the file, because the window waits for the earliest range. */
    private boolean isNextOfItsPeer(Request request) {
        return window.subList(0, window.indexOf(request)).stream()
                .allMatch(earlier -> !earlier.peer.equals(request.peer) || isUnderWay(earlier));
    }

    private boolean isUnderWay(Request request) {
        return request.exchange != null
                && (request.exchange.hasResponded()
                        || waiting.nanoTime() - request.lastMessageNanos >= HEAD_START.toNanos());
    }

    /** A striped run sends the request only if the session opens within {@code nanos}. */
    private void send(Request request, long nanos) throws FetchException, InterruptedException {
        NodeId peer = request.peer;
        waiting.check();
        ClientSession session = stripes == null
                ? sessions.session(peer, waiting)
                : sessions.poll(peer, request.sessionWait, Duration.ofNanos(nanos));
        if (session == null) {
            return;
        }
        if (stripes != null
                && window.stream()
                        .noneMatch(other -> other.peer.equals(peer) && other.exchange != null && !other.hasArrived())) {
            stripes.begins(peer, waiting.nanoTime());
        }
        request.exchange = sessions.send(peer, session, session.request(request.step.ranges()), lane(request));
        request.restartTimeouts();
    }

    private boolean isUpload() {
        return files.get(0).entry().sizeBytes() == Arrival.UNKNOWN_SIZE;
    }

    private Lane lane(Request request) {
        if (stripes != null) {
            return Lane.BULK;
        }
        // Uploads often arrive in single chunks, which would delay small puts on their connection.
        if (!isUpload() && sessions.lane(firstPeer, request.outstandingBytes, waiting.nanoTime()) == Lane.SMALL) {
            return Lane.SMALL;
        }
        long overtakenBytes = Math.max(MIN_OVERTAKEN_BYTES, OVERTAKING_FACTOR * bytes());
        long larger = health.of(firstPeer).runs.stream()
                .filter(other -> other.bytes() >= overtakenBytes)
                .count();
        return larger > 1 ? Lane.OVERTAKING : Lane.BULK;
    }

    /** The size of all files. An upload counts as far as it has grown. Any thread may call this. */
    private long bytes() {
        return files.stream().mapToLong(FileReception::end).sum();
    }

    private void receive(Request request, Exchange exchange, long nanos)
            throws FetchException, WireException, InterruptedException {
        boolean beginsPacket = !exchange.isWithinPacket();
        ResponseMessage message = exchange.next(waiting, nanos);
        long now = waiting.nanoTime();
        if (message == null) {
            request.receivingNanos = exchange.receivingNanos();
            reportBytes(request, now);
            return;
        }
        hasResponded = true;
        request.receivingNanos = 0;
        request.reportedNanos = 0;
        if (beginsPacket) {
            request.waitedNanos = now - request.lastMessageNanos;
            allWaitedNanos += request.waitedNanos;
        }
        request.lastMessageNanos = now;
        if (message instanceof ResponseMessage.Wait) {
            onKeepAlive(request, beginsPacket ? exchange.receivingNanos() : 0);
            return;
        } else if (message instanceof ResponseMessage.AllRejected rejected) {
            onAllRejected(request, rejected.code());
            return;
        } else if (message instanceof ResponseMessage.Rejected rejected && stripes != null) {
            throw failure(request, rejected);
        } else if (message instanceof ResponseMessage.Frame frame) {
            sessions.silenceLimit(request.peer).waited(request.waitedNanos, now);
            firstChunkNanos = allFrameBytes == 0 ? allWaitedNanos : firstChunkNanos;
            allFrameBytes += frame.length();
            request.outstandingBytes -= frame.length();
            if (stripes != null) {
                exchange.retain();
                if (request.hasArrived()) {
                    stripes.arrived(request.peer, request.step.bytes(), now);
                    health.of(request.peer).onInTime();
                }
            }
        }
        request.progressNanos = now;
        request.queuedNanos = 0;
        request.arrived.add(message);
    }

    private void reportBytes(Request request, long now) {
        if (request.receivingNanos - request.reportedNanos >= SIGN_INTERVAL.toNanos()) {
            request.reportedNanos = request.receivingNanos;
            sessions.silenceLimit(request.peer).waited(request.receivingNanos, now);
            health.sendsSlowly(request.peer);
            files.forEach(file -> file.onSignOfLife(SignOfLife.BYTES));
        }
    }

    /** Short delays count towards the progress timeout, so that a hung response also ends on a busy connection. */
    private void onKeepAlive(Request request, long receivingNanos) {
        if (receivingNanos >= config.silenceLimit().toNanos()) {
            request.queuedNanos = Math.min(request.queuedNanos + receivingNanos, Protocol.MAX_MESSAGE_TIME.toNanos());
        }
        files.forEach(file -> file.onSignOfLife(SignOfLife.KEEP_ALIVE));
    }

    private long silenceLimitNanos(Request request, long now) {
        return request.exchange != null && request.exchange.hasResponded()
                ? sessions.silenceLimit(request.peer).nanos(now)
                : config.acknowledgementTimeout().toNanos();
    }

    private long nanosUntilSilent(Request head, long now) {
        return silenceLimitNanos(head, now) + head.receivingNanos - (now - head.lastMessageNanos);
    }

    private long nanosUntilStalled(Request head, long now) {
        return config.progressTimeout().toNanos() + head.queuedNanos + head.receivingNanos - (now - head.progressNanos);
    }

    private long nanosUntilTimeout(Request head) {
        long now = waiting.nanoTime();
        return Math.min(nanosUntilSilent(head, now), nanosUntilStalled(head, now));
    }

    private void checkTimeouts(Request head, Exchange exchange) throws FetchException {
        long now = waiting.nanoTime();
        if (nanosUntilSilent(head, now) <= 0) {
            fail(head.peer, exchange.timedOut(Duration.ofNanos(silenceLimitNanos(head, now))));
        } else if (nanosUntilStalled(head, now) <= 0) {
            String message = head.peer + " made no progress for " + config.progressTimeout();
            fail(head.peer, new FetchException(FetchException.Kind.UNREACHABLE, message));
        } else if (stripes != null && stripes.takeBack(head.peer, head.step.bytes(), now)) {
            withdraw(request -> request.peer.equals(head.peer) && !request.hasArrived());
        }
    }

    /**
     * Handles a protocol error. A rejected session is retried before it counts as an authentication failure, because
     * the peer has probably just restarted.
     */
    private void onProtocolError(Request request, WireException e) throws FetchException {
        if (e.kind() != WireException.Kind.SESSION_REJECTED || ++request.rejectedSessions > MAX_REJECTED_SESSIONS) {
            fail(request.peer, FetchFailures.broken(request.peer, e));
        } else if (stripes != null) {
            leaveOut(stripes, request.peer);
            stripes.retryAfterPause(request.peer, health.of(request.peer), PeerRecord.BRIEF);
        } else {
            request.close(); // the next poll sends it again
        }
    }

    /** Retries the request if the only peer has already sent bytes of this fetch, and is busy now. */
    private void onAllRejected(Request request, @Nullable RefusalCode code)
            throws FetchException, InterruptedException {
        boolean mayRetry =
                stripes == null && code == RefusalCode.BUSY && files.stream().anyMatch(file -> file.received() > 0);
        if (!mayRetry || ++request.busyRejections > MAX_BUSY_RETRIES) {
            throw FetchFailures.rejected(request.peer, "the request", code);
        }
        request.close();
        if (request.busyRejections > 1) {
            waiting.sleep(BUSY_PAUSE);
        }
    }

    private static FetchException failure(Request request, ResponseMessage.Rejected rejected) {
        FileReception file = request.step.files().get(rejected.item());
        return FetchFailures.rejected(request.peer, file.entry().version(), rejected.code());
    }

    private void fail(NodeId peer, FetchException reason) throws FetchException {
        if (stripes == null) {
            throw reason;
        }
        waiting.check();
        onLeftOut.accept(peer, reason);
        leaveOut(stripes, peer);
        if (reason instanceof SilentPeerException) {
            // The peer may only be overloaded. It is retried rarely, because each try of a hung peer delays the file.
            stripes.retryAfterPause(peer, health.of(peer), PeerRecord.SLOW);
        } else if (reason.kind() == FetchException.Kind.BUSY) {
            stripes.retryAfterPause(peer, health.of(peer), PeerRecord.BRIEF);
        }
    }

    private void leaveOut(Stripes stripes, NodeId peer) {
        stripes.leaveOut(peer);
        withdraw(request -> request.peer.equals(peer));
    }

    /** Closes these requests, and removes them from the window. */
    private void withdraw(Predicate<Request> filter) {
        List<Request> withdrawn = window.stream().filter(filter).toList();
        window.removeAll(withdrawn);
        withdrawn.forEach(Request::close);
    }

    /** Returns true if a peer sent an authentic message. */
    boolean hasResponded() {
        return hasResponded;
    }
}
