package io.filereplication.loopback;

import io.filereplication.NodeId;
import io.filereplication.fetch.FetchException;
import io.filereplication.fetch.Lane;
import io.filereplication.fetch.PeerTransport;
import io.filereplication.serve.AnswerChannel;
import io.filereplication.time.ManualScheduler;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * A network in memory without threads. A request is served while it is sent. Its packets are then read with the same
 * pauses between them. Hooks can change, drop, repeat or delay packets. The network counts packets and answers that are
 * not closed.
 */
public final class MemoryTransport implements PeerTransport {
    private final ManualScheduler scheduler;
    private final Map<NodeId, Service> services = new ConcurrentHashMap<>();
    private UnaryOperator<byte[]> onRequest = UnaryOperator.identity();
    private UnaryOperator<List<Sent>> onAnswer = UnaryOperator.identity();
    private final AtomicInteger sent = new AtomicInteger();
    private final Map<Lane, AtomicInteger> sentOn = new ConcurrentHashMap<>();
    private final AtomicInteger unread = new AtomicInteger();
    private final AtomicInteger rejected = new AtomicInteger();
    private final AtomicInteger doubted = new AtomicInteger();
    private volatile boolean closed;

    public MemoryTransport(ManualScheduler scheduler) {
        this.scheduler = scheduler;
    }

    /** Serves a request, like {@code FileServer.serve}. */
    @FunctionalInterface
    public interface Service {
        void serve(ByteBuffer request, AnswerChannel out) throws IOException;
    }

    /** A packet in transit, and the pause before it. */
    public static final class Sent {
        private final byte[] bytes;
        private final long pauseNanos;

        public Sent(byte[] bytes, long pauseNanos) {
            this.bytes = bytes;
            this.pauseNanos = pauseNanos;
        }

        /** Returns the bytes without copying them, so that hooks can change them. */
        public byte[] bytes() {
            return bytes;
        }
    }

    public void connect(NodeId peer, Service service) {
        services.put(peer, service);
    }

    public void disconnect(NodeId peer) {
        services.remove(peer);
    }

    public void onRequest(UnaryOperator<byte[]> hook) {
        this.onRequest = hook;
    }

    public void onAnswer(UnaryOperator<List<Sent>> hook) {
        this.onAnswer = hook;
    }

    /** Returns the number of sent requests, including hellos. */
    public int sentRequests() {
        return sent.get();
    }

    /** Returns the number of requests that were sent on this lane. */
    public int sentRequests(Lane lane) {
        AtomicInteger count = sentOn.get(lane);
        return count == null ? 0 : count.get();
    }

    /** Returns the number of answers whose connection the reader has closed as invalid. */
    public int rejected() {
        return rejected.get();
    }

    /** Returns the number of answers that may have come from another node. */
    public int doubted() {
        return doubted.get();
    }

    /** Returns the number of packets and answers that are not closed. */
    public int unread() {
        return unread.get();
    }

    @Override
    public Response send(NodeId peer, Lane lane, ByteBuffer request, Duration connectTimeout) throws FetchException {
        Service service = services.get(peer);
        if (closed || service == null) {
            throw new FetchException(FetchException.Kind.UNREACHABLE, "No way to " + peer);
        }
        sent.incrementAndGet();
        sentOn.computeIfAbsent(lane, key -> new AtomicInteger()).incrementAndGet();
        byte[] bytes = new byte[request.remaining()];
        request.get(bytes);
        List<Sent> packets = new ArrayList<>();
        long[] last = {scheduler.nanoTime()};
        try {
            service.serve(ByteBuffer.wrap(onRequest.apply(bytes)).asReadOnlyBuffer(), message -> {
                byte[] copy = new byte[message.remaining()];
                message.get(copy);
                packets.add(new Sent(copy, scheduler.nanoTime() - last[0]));
                last[0] = scheduler.nanoTime();
            });
        } catch (IOException e) {
            // The packets before the failure arrive, and then the answer ends.
        }
        unread.incrementAndGet();
        return new MemoryAnswer(onAnswer.apply(packets).iterator());
    }

    @Override
    public void close() {
        closed = true;
    }

    private final class MemoryAnswer implements Response {
        private final Iterator<Sent> packets;
        private @Nullable Sent next;
        private long pauseNanos;
        private boolean released;

        MemoryAnswer(Iterator<Sent> packets) {
            this.packets = packets;
        }

        @Override
        public @Nullable Packet next(Duration timeout) throws FetchException {
            if (closed) {
                throw new FetchException(FetchException.Kind.UNREACHABLE, "The transport is closed");
            }
            if (next == null) {
                if (!packets.hasNext()) {
                    throw new FetchException(FetchException.Kind.UNREACHABLE, "The answer ended");
                }
                next = packets.next();
                pauseNanos = next.pauseNanos;
            }
            long passes = Math.min(pauseNanos, timeout.toNanos());
            scheduler.advance(Duration.ofNanos(passes));
            pauseNanos -= passes;
            if (pauseNanos > 0) {
                return null;
            }
            Packet packet = new MemoryPacket(next.bytes);
            next = null;
            return packet;
        }

        @Override
        public long receivingNanos() {
            return 0;
        }

        @Override
        public void close() {
            unread.addAndGet(released ? 0 : -1);
            released = true;
        }

        @Override
        public void doubtConnection() {
            doubted.incrementAndGet();
        }

        @Override
        public void reject() {
            close();
            rejected.incrementAndGet();
        }
    }

    /** A packet in two buffers, because a network can split it anywhere. */
    private final class MemoryPacket implements Packet {
        private final List<ByteBuffer> buffers;
        private boolean released;

        MemoryPacket(byte[] bytes) {
            int cut = bytes.length / 3;
            this.buffers = List.of(
                    ByteBuffer.wrap(bytes, 0, cut).slice(),
                    ByteBuffer.wrap(bytes, cut, bytes.length - cut).slice());
            unread.incrementAndGet();
        }

        @Override
        public List<ByteBuffer> buffers() {
            return buffers;
        }

        @Override
        public void close() {
            unread.addAndGet(released ? 0 : -1);
            released = true;
        }
    }
}
