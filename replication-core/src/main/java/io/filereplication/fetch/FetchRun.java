package io.filereplication.fetch;

import io.filereplication.NodeId;
import io.filereplication.time.BandwidthLimits;
import io.filereplication.wire.ClientSession;
import io.filereplication.wire.PacketReader;
import io.filereplication.wire.Protocol;
import io.filereplication.wire.RefusalCode;
import io.filereplication.wire.ResponseMessage;
import io.filereplication.wire.ResponseReader;
import io.filereplication.wire.WireException;
import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * One call of {@link Fetcher#fetch}. Requests one range after another and handles the responses in order, on the
 * calling worker.
 *
 * <p>At most two requests are in flight, because Ratis's read-only stream has no flow control. A fetch therefore buffers at most twice
 * {@link RangePlan#MAX_REQUEST_BYTES}, even if this node reads slowly. The second request is sent when the response to the first has begun.
 * On a slow link it is sent before the last chunk, because the two responses would share the link, and the file would grow in bursts that
 * delay each later member of its chain.
 */
final class FetchRun implements AutoCloseable {
    /** Maximum number of consecutive retries of a request because the peer is busy. */
    private static final int MAX_REPEATS = 8;

    private static final int MAX_REJECTED_SESSIONS = 2;
    private static final Duration BUSY_PAUSE = Duration.ofMillis(250);
    /** A link is slow if a chunk needs this long. One chunk in flight then covers the round trip of the next request. */
    private static final long SLOW_CHUNK_NANOS = Duration.ofMillis(50).toNanos();

    private final NodeId peer;
    private final PeerTransport transport;
    private final PeerSessions sessions;
    private final FetchConfig config;
    private final BandwidthLimits<NodeId> incoming;
    private final Waiting waiting;
    private final List<FileReception> files;
    private final RangePlan plan;
    private final SilenceLimit silenceLimit;
    /** The pipelined request, which was sent while the previous response is still being received. */
    private @Nullable InFlight ahead;
    /** The time spent waiting for the peer since its last useful message. */
    private long waitedNanos;
    /** The wait for the latest packet. */
    private long lastWaitNanos;

    private long allWaitedNanos;
    private long allFrameBytes;
    /** The file bytes that the current response has not delivered yet. */
    private long owedBytes;

    private int rejectedSessions;
    private int busyRejections;
    private boolean responded;

    /** A request in flight: its ranges, its session, and the reader of its response. */
    private record InFlight(
            RangePlan.Step step, ClientSession session, ResponseReader reader, PeerTransport.Response response)
            implements AutoCloseable {
        @Override
        public void close() {
            response.close();
        }
    }

    FetchRun(
            NodeId peer,
            PeerTransport transport,
            PeerSessions sessions,
            FetchConfig config,
            BandwidthLimits<NodeId> incoming,
            Waiting waiting,
            List<FileReception> files) {
        this.peer = peer;
        this.transport = transport;
        this.sessions = sessions;
        this.config = config;
        this.incoming = incoming;
        this.waiting = waiting;
        this.files = files;
        this.plan = new RangePlan(files);
        this.silenceLimit = sessions.silenceLimit(peer);
    }

    /** Fetches until every file has an outcome. An exception is the outcome of all remaining files. */
    void run() throws FetchException, InterruptedException {
        for (InFlight head = nextRequest(); head != null; head = nextRequest()) {
            while (!take(head)) {
                head = send(head.step());
            }
        }
    }

    private @Nullable InFlight nextRequest() throws FetchException, InterruptedException {
        InFlight sent = ahead;
        ahead = null;
        if (sent != null && isOver()) {
            sent.close();
            sent = null;
        }
        if (sent == null) {
            RangePlan.Step step = plan.next();
            sent = step == null ? null : send(step);
        }
        return sent;
    }

    private boolean isOver() {
        files.forEach(FileReception::pollCancelled);
        return files.stream().allMatch(FileReception::isOver);
    }

    private InFlight send(RangePlan.Step step) throws FetchException, InterruptedException {
        waiting.check();
        ClientSession session = sessions.session(peer, waiting);
        ClientSession.Request request = session.request(step.ranges());
        PeerTransport.Response response =
                transport.send(peer, Lane.of(step.bytes()), request.message(), config.connectTimeout());
        return new InFlight(step, session, request.response(), response);
    }

    /** Handles the entire response. Returns false if the request must be retried. */
    private boolean take(InFlight head) throws FetchException, InterruptedException {
        boolean heard = false;
        owedBytes = head.step().bytes();
        try (head) {
            while (!head.reader().isOver()) {
                try (PeerTransport.Packet packet = await(head, heard)) {
                    PacketReader messages = new PacketReader(packet.buffers());
                    while (messages.hasNext()) {
                        ResponseMessage message = head.reader().next(messages);
                        heard = true;
                        responded = true;
                        if (message instanceof ResponseMessage.AllRejected rejected) {
                            return onAllRejected(rejected.code());
                        }
                        handle(head, message);
                    }
                }
                if (isOver()) {
                    return true;
                }
            }
            return true;
        } catch (WireException e) {
            sessions.failed(peer, head.session(), head.response(), e);
            if (e.kind() != WireException.Kind.SESSION_REJECTED || ++rejectedSessions > MAX_REJECTED_SESSIONS) {
                throw Failures.broken(peer, e);
            }
            return false;
        } catch (SilentPeerException e) {
            if (!heard) {
                sessions.doubt(peer, head.session());
            }
            throw e;
        }
    }

    /** Waits for the next packet, within the idle timeout and the progress timeout. */
    private PeerTransport.Packet await(InFlight head, boolean heard) throws FetchException, InterruptedException {
        long begun = waiting.nanoTime();
        long waitedBefore = waitedNanos;
        lastWaitNanos = 0;
        while (true) {
            long silence = heard
                    ? silenceLimit.nanos(waiting.nanoTime())
                    : config.acknowledgementTimeout().toNanos();
            long untilProgress = config.progressTimeout().toNanos() - waitedBefore;
            if (untilProgress < silence && lastWaitNanos >= untilProgress) {
                throw new FetchException(
                        FetchException.Kind.UNREACHABLE, peer + " made no progress for " + config.progressTimeout());
            }
            if (lastWaitNanos >= silence) {
                throw new SilentPeerException(peer + " was silent for " + Duration.ofNanos(silence));
            }
            PeerTransport.Packet packet =
                    waiting.next(head.response(), Math.min(silence, untilProgress) - lastWaitNanos);
            lastWaitNanos = waiting.nanoTime() - begun;
            if (packet != null) {
                waitedNanos += lastWaitNanos;
                allWaitedNanos += lastWaitNanos;
                return packet;
            }
        }
    }

    private void handle(InFlight head, ResponseMessage message) throws FetchException, InterruptedException {
        if (message instanceof ResponseMessage.Acknowledged acknowledged) {
            progress();
            head.step().files().get(acknowledged.item()).acknowledged(acknowledged.prefix());
            requestAheadIfDue();
        } else if (message instanceof ResponseMessage.Rejected rejected) {
            progress();
            FileReception file = head.step().files().get(rejected.item());
            file.failed(Failures.rejected(peer, file.entry().version(), rejected.code()));
        } else if (message instanceof ResponseMessage.Frame frame) {
            progress();
            FileReception file = head.step().files().get(frame.item());
            silenceLimit.waited(lastWaitNanos, waiting.nanoTime());
            owedBytes -= frame.length();
            allFrameBytes += frame.length();
            file.pollCancelled();
            file.frame(peer, frame);
            requestAheadIfDue();
            waiting.forBandwidth(incoming, peer, frame.length());
        }
    }

    private void progress() {
        waitedNanos = 0;
        rejectedSessions = 0;
        busyRejections = 0;
    }

    private void requestAheadIfDue() throws FetchException, InterruptedException {
        boolean isFast = allWaitedNanos < (double) SLOW_CHUNK_NANOS * allFrameBytes / Protocol.CHUNK_BYTES;
        if (ahead == null && (isFast || owedBytes <= Protocol.CHUNK_BYTES)) {
            RangePlan.Step step = plan.next();
            ahead = step == null ? null : send(step);
        }
    }

    /**
     * Handles the rejection of an entire request. If the peer has already sent bytes of this fetch and is busy now, the
     * request is retried.
     */
    private boolean onAllRejected(@Nullable RefusalCode code) throws FetchException, InterruptedException {
        boolean begun = files.stream().anyMatch(FileReception::hasReceived);
        if (code != RefusalCode.BUSY || !begun || ++busyRejections > MAX_REPEATS) {
            throw Failures.rejected(peer, "the request", code);
        }
        if (busyRejections > 1) {
            waiting.sleep(BUSY_PAUSE);
        }
        return false;
    }

    /** Returns true if the peer sent an authentic response. */
    boolean hasResponded() {
        return responded;
    }

    @Override
    public void close() {
        if (ahead != null) {
            ahead.close();
        }
    }
}
