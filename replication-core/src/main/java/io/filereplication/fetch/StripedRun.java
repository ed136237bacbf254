package io.filereplication.fetch;

import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.fetch.Stripes.Absence;
import io.filereplication.time.BandwidthLimits;
import io.filereplication.wire.ClientSession;
import io.filereplication.wire.PacketReader;
import io.filereplication.wire.ResponseMessage;
import io.filereplication.wire.ResponseReader;
import io.filereplication.wire.WantedRange;
import io.filereplication.wire.WireException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Fetches the ranges of one large file from several peers at once, on the calling worker. Messages are authenticated when they arrive.
 * Their chunks wait in the transport's buffers, and are verified and appended in the order of the file. The handshakes are polled like the
 * responses, so they overlap.
 *
 * <p>All requested ranges lie within a window that begins at the end of the partial file, which bounds the memory. A peer that fails in any
 * way is left out, and others send its ranges. The run ends when the file has an outcome, or when no peer is left. If only the first peer is
 * left, the run ends after the ranges in flight, because a {@link FetchRun} needs less memory and does not poll.
 *
 * <p>Appending in order leaves no holes, so the file resumes like any other and is hashed once. Writing each range at its offset would need
 * a second pass and a record of the holes.
 */
final class StripedRun implements AutoCloseable {
    /** While the next chunk is awaited, the other responses are polled this often, to measure their peers. */
    private static final Duration POLL = Duration.ofMillis(10);
    /** A peer serves each request on its own thread, so a request that follows another one sooner could overtake it. */
    private static final Duration HEAD_START = Duration.ofMillis(10);

    private final PeerTransport transport;
    private final PeerSessions sessions;
    private final FetchConfig config;
    private final BandwidthLimits<NodeId> incoming;
    private final Waiting waiting;
    private final FileReception file;
    private final Stripes stripes;
    private final long windowBytes;
    private final BiConsumer<NodeId, FetchException> onFailure;

    /** The assigned ranges that are not appended yet, by offset. */
    private final NavigableMap<Long, Range> ranges = new TreeMap<>();

    /** {@code onFailure} is told about each peer that is left out, except for one that only disagrees about earlier bytes. */
    StripedRun(
            PeerTransport transport,
            PeerSessions sessions,
            FetchConfig config,
            BandwidthLimits<NodeId> incoming,
            Waiting waiting,
            FileReception file,
            Stripes stripes,
            long windowBytes,
            BiConsumer<NodeId, FetchException> onFailure) {
        this.transport = transport;
        this.sessions = sessions;
        this.config = config;
        this.incoming = incoming;
        this.waiting = waiting;
        this.file = file;
        this.stripes = stripes;
        this.windowBytes = windowBytes;
        this.onFailure = onFailure;
    }

    private record Request(ClientSession session, ResponseReader reader, PeerTransport.Response response) {}

    /** A range that is assigned to a peer, and the part of its response that has arrived. */
    private final class Range {
        final NodeId peer;
        final long offset;
        final long length;
        /** Limits the wait for the session. The window stands still meanwhile, so a silent peer gets less time than in a fetch of its own. */
        final Waiting forSession;
        /** Null until the session with the peer is open. */
        @Nullable
        Request request;

        final List<PeerTransport.Packet> packets = new ArrayList<>();
        final Deque<ResponseMessage.Frame> frames = new ArrayDeque<>();
        /** The peer's digest of the bytes before the range; null until the acknowledgement. */
        @Nullable
        Sha256 prefix;

        long heardNanos;
        long progressNanos;
        boolean isHeard;
        /** True after the last frame. The trailer is not awaited: it proves no more than the digests, and may queue behind other frames. */
        boolean hasArrived;

        Range(NodeId peer, long offset, long length) {
            this.peer = peer;
            this.offset = offset;
            this.length = length;
            this.forSession = waiting.atMost(peer, config.silenceLimit());
        }

        void close() {
            packets.forEach(PeerTransport.Packet::close);
            if (request == null) {
                sessions.abandon(peer);
            } else {
                request.response().close();
            }
        }
    }

    /** Throws only if the fetch is cancelled. */
    void run() throws FetchException, InterruptedException {
        while (!file.isOver()) {
            waiting.check();
            assign();
            if (ranges.isEmpty()) {
                return;
            }
            Range head = ranges.firstEntry().getValue();
            for (Range range : List.copyOf(ranges.values())) {
                poll(range, Duration.ZERO);
            }
            if (head.frames.isEmpty()) {
                poll(head, POLL);
            }
            if (isOpen(head)) {
                advance(head);
            }
        }
    }

    private boolean isOpen(Range range) {
        return range.equals(ranges.get(range.offset));
    }

    /** Assigns all ranges of the window that have no peer, the first one first. */
    private void assign() {
        long size = file.entry().sizeBytes();
        long rangeBytes = stripes.rangeBytes(windowBytes);
        long at = ranges.isEmpty() ? file.position() : Math.min(file.position(), ranges.firstKey());
        long limit = at + windowBytes;
        while (at < size) {
            Range assigned = ranges.get(at);
            if (assigned != null) {
                at += assigned.length;
                continue;
            }
            Long next = ranges.higherKey(at);
            long end = Math.min(at + rangeBytes, next == null ? size : next);
            // A gap is always filled, because the ranges behind it have been requested.
            boolean isWanted = next != null || (end <= limit && !stripes.hasOnlyFirst());
            NodeId peer = isWanted ? stripes.assign(end - at, waiting.nanoTime()) : null;
            if (peer == null) {
                return;
            }
            ranges.put(at, new Range(peer, at, end - at));
        }
    }

    /** Sends the request of the range if it is not sent yet, and otherwise reads its response. Waits up to {@code timeout}. */
    private void poll(Range range, Duration timeout) throws FetchException, InterruptedException {
        if (range.request != null) {
            receive(range, range.request, timeout);
        } else if (isOpen(range) && isNextOfItsPeer(range)) {
            send(range, timeout);
        }
    }

    /** A peer gets its requests in the order of the file, because the window waits for the earliest range. */
    private boolean isNextOfItsPeer(Range range) {
        return ranges.headMap(range.offset).values().stream()
                .allMatch(earlier -> !earlier.peer.equals(range.peer) || isUnderWay(earlier));
    }

    private boolean isUnderWay(Range range) {
        return range.isHeard
                || (range.request != null && waiting.nanoTime() - range.heardNanos >= HEAD_START.toNanos());
    }

    /** Sends the request if the session opens within {@code timeout}. */
    private void send(Range range, Duration timeout) throws FetchException, InterruptedException {
        try {
            ClientSession session = sessions.poll(range.peer, range.forSession, timeout);
            if (session == null) {
                return;
            }
            if (ranges.values().stream()
                    .noneMatch(other -> other.peer.equals(range.peer) && other.request != null && !other.hasArrived)) {
                stripes.begins(range.peer, waiting.nanoTime());
            }
            ClientSession.Request request =
                    session.request(List.of(WantedRange.of(file.entry(), range.offset, range.length)));
            range.request = new Request(
                    session,
                    request.response(),
                    transport.send(range.peer, Lane.BULK, request.message(), config.connectTimeout()));
            range.heardNanos = waiting.nanoTime();
            range.progressNanos = range.heardNanos;
        } catch (FetchException e) {
            fail(range.peer, e);
        }
    }

    /** Takes the packets that have arrived, and waits up to {@code timeout} for the first one. */
    private void receive(Range range, Request request, Duration timeout) throws FetchException, InterruptedException {
        try {
            for (Duration wait = timeout; isOpen(range) && !range.hasArrived; wait = Duration.ZERO) {
                PeerTransport.Packet packet = request.response().next(wait);
                if (packet == null || !take(range, request.reader(), packet)) {
                    return;
                }
            }
        } catch (WireException e) {
            sessions.failed(range.peer, request.session(), request.response(), e);
            if (e.kind() == WireException.Kind.SESSION_REJECTED) {
                leaveOut(range.peer, Absence.BRIEF); // it has restarted, which is no failure of authentication
            } else {
                fail(range.peer, Failures.broken(range.peer, e));
            }
        } catch (FetchException e) {
            if (e instanceof SilentPeerException && !range.isHeard) {
                sessions.doubt(range.peer, request.session());
            }
            fail(range.peer, e);
        }
    }

    /** Reads the messages of a packet, and keeps the packet if it has chunks. Returns false if it had only waits. */
    private boolean take(Range range, ResponseReader reader, PeerTransport.Packet packet)
            throws FetchException, WireException {
        int framesBefore = range.frames.size();
        boolean isProgress = false;
        try {
            for (PacketReader messages = new PacketReader(packet.buffers()); messages.hasNext(); ) {
                ResponseMessage message = reader.next(messages);
                isProgress |= !(message instanceof ResponseMessage.Wait);
                if (message instanceof ResponseMessage.Acknowledged acknowledged) {
                    range.prefix = acknowledged.prefix();
                } else if (message instanceof ResponseMessage.Frame frame) {
                    sessions.silenceLimit(range.peer).waited(waiting.nanoTime() - range.heardNanos, waiting.nanoTime());
                    range.frames.add(frame);
                    range.hasArrived = frame.offset() + frame.length() == range.offset + range.length;
                    if (range.hasArrived) {
                        stripes.arrived(range.peer, range.length, waiting.nanoTime());
                    }
                } else if (message instanceof ResponseMessage.Rejected rejected) {
                    throw Failures.rejected(range.peer, file.entry().version(), rejected.code());
                } else if (message instanceof ResponseMessage.AllRejected rejected) {
                    throw Failures.rejected(range.peer, "the request", rejected.code());
                }
            }
        } finally {
            if (range.frames.size() > framesBefore) {
                range.packets.add(packet);
            } else {
                packet.close();
            }
        }
        range.isHeard = true;
        range.heardNanos = waiting.nanoTime();
        range.progressNanos = isProgress ? range.heardNanos : range.progressNanos;
        return isProgress;
    }

    /** Appends the next chunk if it has arrived. Otherwise gives up a peer that takes too long. */
    private void advance(Range head) throws FetchException, InterruptedException {
        ResponseMessage.Frame frame = head.frames.poll();
        if (frame == null) {
            if (head.request != null) {
                checkTime(head, head.request.session());
            }
        } else if (frame.offset() == head.offset && !file.continues(head.prefix)) {
            // This peer or an earlier one is wrong. The comparison with the manifest tells in the end.
            leaveOut(head.peer, Absence.FINAL);
        } else {
            stripes.sends(head.peer);
            file.frame(head.peer, frame);
            waiting.forBandwidth(incoming, head.peer, frame.length());
            if (head.frames.isEmpty() && head.hasArrived) {
                ranges.remove(head.offset);
                head.close();
            }
        }
    }

    private void checkTime(Range head, ClientSession session) throws FetchException {
        long now = waiting.nanoTime();
        Duration silence = head.isHeard
                ? Duration.ofNanos(sessions.silenceLimit(head.peer).nanos(now))
                : config.acknowledgementTimeout();
        if (now - head.heardNanos >= silence.toNanos()) {
            if (!head.isHeard) {
                sessions.doubt(head.peer, session);
            }
            fail(head.peer, new SilentPeerException(head.peer + " was silent for " + silence));
        } else if (now - head.progressNanos >= config.progressTimeout().toNanos()) {
            fail(
                    head.peer,
                    new FetchException(
                            FetchException.Kind.UNREACHABLE,
                            head.peer + " made no progress for " + config.progressTimeout()));
        } else if (stripes.takeBack(head.peer, head.length, now)) {
            withdraw(head.peer, false);
        }
    }

    private void fail(NodeId peer, FetchException reason) throws FetchException {
        waiting.check();
        onFailure.accept(peer, reason);
        if (reason instanceof SilentPeerException) {
            leaveOut(peer, Absence.LONG);
        } else {
            leaveOut(peer, reason.kind() == FetchException.Kind.BUSY ? Absence.BRIEF : Absence.FINAL);
        }
    }

    private void leaveOut(NodeId peer, Absence absence) {
        stripes.leaveOut(peer, absence, waiting.nanoTime());
        withdraw(peer, true);
    }

    private void withdraw(NodeId peer, boolean alsoArrived) {
        for (Range range : List.copyOf(ranges.values())) {
            if (range.peer.equals(peer) && (alsoArrived || !range.hasArrived)) {
                ranges.remove(range.offset);
                range.close();
            }
        }
    }

    @Override
    public void close() {
        ranges.values().forEach(Range::close);
        ranges.clear();
    }
}
