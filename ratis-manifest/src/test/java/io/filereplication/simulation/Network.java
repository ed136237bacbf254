package io.filereplication.simulation;

import io.filereplication.NodeId;
import io.filereplication.fetch.FetchConfig;
import io.filereplication.fetch.FetchException;
import io.filereplication.fetch.Lane;
import io.filereplication.fetch.PeerTransport;
import io.filereplication.fetch.SilentPeerException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** The wires between the nodes: requests that arrive or do not, and exchanges that carry answers back. */
final class Network {
    private static final long LEAST_LATENCY = 100_000;
    private static final long MAX_LATENCY = 3_000_000;

    private final Kernel kernel;
    private final Faults faults;
    private final Links links;
    private final Map<NodeId, SimulatedNode> nodes = new TreeMap<>();
    private final Set<Set<NodeId>> cut = new HashSet<>();
    private final Set<Links.Connection> connected = new HashSet<>();
    private final Set<Links.Connection> forgotten = new HashSet<>();

    Network(Kernel kernel, Faults faults) {
        this.kernel = kernel;
        this.faults = faults;
        this.links = new Links(kernel);
    }

    /** Without links, the network has no limit of bandwidth. */
    Links links() {
        return links;
    }

    void add(SimulatedNode node) {
        nodes.put(node.id(), node);
    }

    /** Cuts or mends the connection between two nodes. */
    void cut(NodeId one, NodeId other, boolean is) {
        Set<NodeId> pair = Set.of(one, other);
        if (is) {
            cut.add(pair);
        } else {
            cut.remove(pair);
        }
    }

    boolean isCut(NodeId one, NodeId other) {
        return cut.contains(Set.of(one, other));
    }

    void mendAll() {
        cut.clear();
    }

    /** A firewall forgets all connections. It drops their requests without a reset, and lets new connections pass. */
    void forgetConnections() {
        forgotten.addAll(connected);
    }

    long latency() {
        return links.delayNanos() + faults.between(LEAST_LATENCY, MAX_LATENCY);
    }

    /** The way out of one life of {@code node}. */
    PeerTransport transportOf(SimulatedNode node, SimulatedProcess process) {
        return new Transport(node, process);
    }

    /**
     * A request that gets nowhere. As in the real transport, the reader waits for the failure, and so can cancel the
     * wait.
     */
    private final class Unanswered implements PeerTransport.Response {
        private final long deadline;
        private final Supplier<FetchException> failure;

        Unanswered(Duration timeout, Supplier<FetchException> failure) {
            this.deadline = kernel.now() + timeout.toNanos();
            this.failure = failure;
        }

        @Override
        public PeerTransport.@Nullable Packet next(Duration timeout) throws FetchException, InterruptedException {
            kernel.sleep(Duration.ofNanos(Math.max(0, Math.min(timeout.toNanos(), deadline - kernel.now()))));
            if (kernel.now() >= deadline) {
                throw failure.get();
            }
            return null;
        }

        @Override
        public long receivingNanos() {
            return 0;
        }

        @Override
        public void doubtConnection() {}

        @Override
        public void close() {}

        @Override
        public void reject() {}
    }

    private final class Transport implements PeerTransport {
        private final SimulatedNode self;
        private final SimulatedProcess process;
        private final List<SimulatedExchange> open = new ArrayList<>();
        /** When the latest request on each connection arrives. */
        private final Map<Links.Connection, Long> arrivals = new HashMap<>();

        private boolean closed;

        Transport(SimulatedNode self, SimulatedProcess process) {
            this.self = self;
            this.process = process;
        }

        @Override
        public Response send(NodeId peer, Lane lane, ByteBuffer request, Duration connectTimeout)
                throws FetchException, InterruptedException {
            kernel.throwIfInterrupted();
            kernel.step("send", request.remaining());
            byte[] bytes = new byte[request.remaining()];
            request.duplicate().get(bytes);
            SimulatedNode target = nodes.get(peer);
            if (target == null || closed) {
                throw new FetchException(
                        FetchException.Kind.UNREACHABLE, peer + " has no address, or the transport is closed");
            }
            if (isCut(self.id(), peer)) {
                return new Unanswered(
                        connectTimeout,
                        () -> new FetchException(
                                FetchException.Kind.UNREACHABLE, peer + " could not be reached in time"));
            }
            Links.Connection connection = new Links.Connection(peer, self.id(), lane);
            connected.add(connection);
            if (forgotten.contains(connection)) {
                return new Unanswered(FetchConfig.defaults().silenceLimit(), () -> {
                    if (self.world().variant().replacesSilentConnections()) {
                        forgotten.remove(connection);
                    }
                    return new SilentPeerException(peer + ": no data arrived");
                });
            }
            if (faults.happens(FaultKind.CONNECTION_REFUSED)) {
                faults.felt(FaultKind.CONNECTION_REFUSED, self);
                throw new FetchException(FetchException.Kind.UNREACHABLE, peer + " refused the connection");
            }
            if (!target.isUp()) {
                throw new FetchException(FetchException.Kind.UNREACHABLE, peer + " is down");
            }
            SimulatedExchange exchange =
                    new SimulatedExchange(kernel, faults, Network.this, self, target, lane, open::remove);
            open.add(exchange);
            if (faults.happens(FaultKind.REQUEST_LOST)) {
                exchange.nothingWillCome(FaultKind.REQUEST_LOST);
            } else {
                exchange.carryRequest(
                        bytes.length,
                        () -> target.receive(ByteBuffer.wrap(bytes).asReadOnlyBuffer(), exchange, delay(peer, lane)));
            }
            return exchange;
        }

        /**
         * The time until a request arrives. As over TCP, it does not overtake an earlier one, and its sender does not
         * wait.
         */
        private long delay(NodeId peer, Lane lane) {
            long arrival = arrivals.merge(
                    new Links.Connection(peer, self.id(), lane),
                    kernel.now() + latency(),
                    (earlier, own) -> Math.max(earlier + 1, own));
            return arrival - kernel.now();
        }

        @Override
        public void close() {
            closed = true;
            for (SimulatedExchange exchange : List.copyOf(open)) {
                exchange.breakOff();
            }
        }

        @Override
        public String toString() {
            return "transport of " + process;
        }
    }
}
