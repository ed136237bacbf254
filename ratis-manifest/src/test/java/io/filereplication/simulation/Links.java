package io.filereplication.simulation;

import io.filereplication.NodeId;
import io.filereplication.fetch.FetchConfig;
import io.filereplication.fetch.Inflow;
import io.filereplication.fetch.Lane;
import io.filereplication.fetch.SilenceLimit;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * The links between the nodes and a switch, each with a rate in both directions. A connection carries its messages one
 * after another. Connections share a link as TCP does at best: all get the same rate, except those that the link at
 * their other end holds back.
 */
final class Links {
    private static final long READ_NANOS = 50_000_000;
    private static final int LONG_REQUEST_BYTES = 4 << 10;

    /** One of the connections between two nodes, in the direction of the responses. */
    record Connection(NodeId from, NodeId to, Lane lane) {}

    /** One direction of a link. */
    private static final class Direction {
        double bytesPerNano;
        double carriedBytes;
        /** While the rates are divided: the rate that is left, and the flows that have none yet. */
        double spare;

        int unserved;
    }

    private record Link(Direction up, Direction down) {}

    /** One TCP connection, with the rules of the real transport. A retired one closes after its last response. */
    final class Socket {
        private final Connection connection;
        private final Inflow inflow;
        private double carriedBytes;
        private boolean isWithinMessage;
        private int responses;
        private boolean isRetired;
        /** The opposite direction, once it has carried a request. */
        private @Nullable Socket requests;

        private Socket(Connection connection, SilenceLimit silenceLimit) {
            this.connection = connection;
            this.inflow = new Inflow(silenceLimit);
        }

        /** The bytes that have arrived until now. */
        Inflow inflow() {
            update();
            return inflow;
        }

        long carriedBytes() {
            update();
            return (long) carriedBytes;
        }

        /** Reads the bytes that have arrived, at most once in {@link #READ_NANOS}, which saves much computing. */
        void update() {
            if (kernel.now() - movedAt >= READ_NANOS) {
                move();
            }
        }

        private void add(double bytes) {
            long before = (long) carriedBytes;
            carriedBytes += bytes;
            inflow.onBytes((long) carriedBytes - before, kernel.now());
        }

        private void startMessage() {
            if (!isWithinMessage) {
                isWithinMessage = true;
                add(0);
            }
        }

        private void endMessage() {
            isWithinMessage = false;
            inflow.onMessageEnd();
        }

        void retire() {
            isRetired = true;
        }

        /** Ends a response. */
        void release() {
            responses--;
            if (isClosed() && flows.containsKey(this)) {
                move();
                plan();
            }
        }

        boolean isClosed() {
            return isRetired && responses == 0;
        }
    }

    private record Message(int bytes, BooleanSupplier isDropped, Runnable onEnd) {}

    /** A connection that has messages to carry. */
    private static final class Flow {
        final List<Direction> path;
        final Deque<Message> messages = new ArrayDeque<>();
        /** The part of the first message that has passed. */
        double doneBytes;

        double bytesPerNano;

        Flow(Direction up, Direction down) {
            this.path = List.of(up, down);
        }
    }

    private final Kernel kernel;
    private final Map<NodeId, Link> links = new TreeMap<>();
    private final Map<Socket, Flow> flows = new LinkedHashMap<>();
    private final Map<Connection, Socket> sockets = new LinkedHashMap<>();
    private long delayNanos;
    private long movedAt;
    private Kernel.@Nullable Alarm nextEnd;

    Links(Kernel kernel) {
        this.kernel = kernel;
    }

    /** Sets the time that each message travels in one direction, in addition to its time on the links. */
    void delay(Duration oneWay) {
        delayNanos = oneWay.toNanos();
    }

    long delayNanos() {
        return delayNanos;
    }

    /** Gives the node a link, or changes its rate. */
    void limit(NodeId node, long bytesPerSecond) {
        move();
        Link link = links.computeIfAbsent(node, id -> new Link(new Direction(), new Direction()));
        link.up().bytesPerNano = bytesPerSecond / 1e9;
        link.down().bytesPerNano = bytesPerSecond / 1e9;
        plan();
    }

    /**
     * Runs {@code onEnd}, which must not make a step, when the message has passed both links or was dropped. That is at
     * once if the nodes have no links.
     */
    void carry(Socket socket, int bytes, BooleanSupplier isDropped, Runnable onEnd) {
        if (links.isEmpty()) {
            onEnd.run();
            return;
        }
        move();
        flows.computeIfAbsent(
                        socket,
                        key -> new Flow(
                                link(socket.connection.from()).up(),
                                link(socket.connection.to()).down()))
                .messages
                .add(new Message(bytes, isDropped, onEnd));
        plan();
    }

    /**
     * Like {@link #carry}, for a request. Only a long one, and those behind it, take time on the links. As over TCP, it
     * still arrives after its sender has closed the connection.
     */
    void carryRequest(Socket socket, int bytes, Runnable onEnd) {
        if (bytes < LONG_REQUEST_BYTES && !flows.containsKey(socket.requests)) {
            onEnd.run();
            return;
        }
        if (socket.requests == null) {
            Connection responses = socket.connection;
            socket.requests = new Socket(
                    new Connection(responses.to(), responses.from(), responses.lane()),
                    new SilenceLimit(Duration.ZERO, Duration.ZERO));
        }
        carry(socket.requests, bytes, () -> false, onEnd);
    }

    /** Returns the socket for one more response, which must release it. */
    Socket open(Connection connection) {
        Socket socket = sockets.get(connection);
        if (socket == null || socket.isRetired) {
            FetchConfig timeouts = FetchConfig.defaults();
            SilenceLimit limit = socket == null
                    ? new SilenceLimit(timeouts.silenceLimit(), timeouts.acknowledgementTimeout())
                    : socket.inflow.nextSilenceLimit();
            socket = new Socket(connection, limit);
            sockets.put(connection, socket);
        }
        socket.responses++;
        return socket;
    }

    /** Without links, messages take no time, and only the fetcher's own timeouts apply. */
    boolean exist() {
        return !links.isEmpty();
    }

    long sentBytes(NodeId node) {
        return carriedBytes(link(node).up());
    }

    long receivedBytes(NodeId node) {
        return carriedBytes(link(node).down());
    }

    private long carriedBytes(Direction direction) {
        move();
        return Math.round(direction.carriedBytes);
    }

    private Link link(NodeId node) {
        Link link = links.get(node);
        if (link == null) {
            throw new IllegalStateException(node + " has no link, although other nodes have");
        }
        return link;
    }

    /** Accounts for the time since the last call, in which no rate has changed. */
    private void move() {
        long nanos = kernel.now() - movedAt;
        movedAt = kernel.now();
        flows.forEach((socket, flow) -> {
            double bytes = nanos * flow.bytesPerNano;
            flow.doneBytes += bytes;
            flow.path.forEach(direction -> direction.carriedBytes += bytes);
            if (!flow.messages.element().isDropped().getAsBoolean()) {
                socket.add(bytes);
            }
        });
    }

    /** Ends the messages that have passed, divides the rates anew, and sets the alarm for the next end. */
    private void plan() {
        List<Message> ended = new ArrayList<>();
        flows.forEach((socket, flow) -> {
            while (!flow.messages.isEmpty() && hasEnded(flow, flow.messages.element())) {
                ended.add(flow.messages.remove());
                flow.doneBytes = 0;
                socket.endMessage();
            }
            if (!flow.messages.isEmpty()) {
                socket.startMessage();
            }
        });
        flows.values().removeIf(flow -> flow.messages.isEmpty());
        divide();
        if (nextEnd != null) {
            kernel.cancel(nextEnd);
            nextEnd = null;
        }
        flows.values().stream()
                .mapToDouble(flow -> (flow.messages.element().bytes() - flow.doneBytes) / flow.bytesPerNano)
                .min()
                .ifPresent(nanos -> nextEnd = kernel.at((long) nanos + 1, () -> {
                    nextEnd = null;
                    move();
                    plan();
                }));
        ended.forEach(message -> message.onEnd().run());
    }

    private static boolean hasEnded(Flow flow, Message first) {
        return flow.doneBytes >= first.bytes() || first.isDropped().getAsBoolean();
    }

    /**
     * Max-min fairness: the direction with the smallest share fixes the rate of its flows, and the other flows divide
     * the rest.
     */
    private void divide() {
        List<Flow> unserved = new ArrayList<>(flows.values());
        for (Flow flow : unserved) {
            for (Direction direction : flow.path) {
                direction.spare = direction.bytesPerNano;
                direction.unserved++;
            }
        }
        while (!unserved.isEmpty()) {
            Direction narrowest = unserved.get(0).path.get(0);
            for (Flow flow : unserved) {
                for (Direction direction : flow.path) {
                    narrowest = share(direction) < share(narrowest) ? direction : narrowest;
                }
            }
            double share = share(narrowest);
            for (Flow flow : List.copyOf(unserved)) {
                if (flow.path.contains(narrowest)) {
                    unserved.remove(flow);
                    flow.bytesPerNano = share;
                    for (Direction direction : flow.path) {
                        direction.spare -= share;
                        direction.unserved--;
                    }
                }
            }
        }
    }

    private static double share(Direction direction) {
        return direction.spare / direction.unserved;
    }
}
