package io.filereplication.orders;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/**
 * The connections of one group. Ratis has two from each server to each other one: for heartbeats, and for all the rest.
 * The {@link Network} sends on any thread, and only the group's {@link Nemesis} calls the other methods.
 */
final class Links {
    record Route(Node caller, Node receiver, boolean isForHeartbeats) {
        boolean connects(Node node) {
            return caller == node || receiver == node;
        }
    }

    /** One direction of a connection. It holds its messages while it is stalled, and never changes their order. */
    static final class Lane {
        final Route route;
        final boolean isForReplies;

        private final Queue<Runnable> held = new ArrayDeque<>();
        private boolean isStalled;

        private Lane(Route route, boolean isForReplies) {
            this.route = route;
            this.isForReplies = isForReplies;
        }

        Node destination() {
            return isForReplies ? route.caller() : route.receiver();
        }

        /** The delivery must not block. */
        synchronized void send(Runnable delivery) {
            if (isStalled) {
                held.add(delivery);
            } else {
                delivery.run();
            }
        }

        synchronized void stall() {
            isStalled = true;
        }

        synchronized void release(int messages) {
            for (int i = 0; i < messages && !held.isEmpty(); i++) {
                held.remove().run();
            }
        }

        synchronized void open() {
            isStalled = false;
            release(Integer.MAX_VALUE);
        }

        synchronized void dropAll() {
            held.clear();
        }

        synchronized boolean holdsMessages() {
            return !held.isEmpty();
        }
    }

    /** A call on a connection. */
    interface Call {
        /** The caller sees a failure now. The receiver may still read the requests that were sent before. */
        void reset();
    }

    record Connection(Lane requests, Lane replies, Set<Call> calls) {
        private Connection(Route route) {
            this(new Lane(route, false), new Lane(route, true), ConcurrentHashMap.newKeySet());
        }
    }

    private final List<Route> routes = new ArrayList<>();
    private final Map<Route, Connection> connections = new ConcurrentHashMap<>();
    /** The lanes of all connections, and the unread requests of those that were reset. */
    private final List<Lane> lanes = new ArrayList<>();

    Links() {
        for (Node receiver : Node.SERVERS) {
            routes.add(new Route(Node.CLIENT, receiver, false));
            for (Node caller : Node.SERVERS) {
                if (caller != receiver) {
                    routes.add(new Route(caller, receiver, false));
                    routes.add(new Route(caller, receiver, true));
                }
            }
        }
        routes.forEach(this::connect);
    }

    private Connection connect(Route route) {
        Connection connection = new Connection(route);
        lanes.add(connection.requests());
        lanes.add(connection.replies());
        connections.put(route, connection);
        return connection;
    }

    Connection connection(Route route) {
        return connections.get(route);
    }

    List<Lane> lanes() {
        return List.copyOf(lanes);
    }

    /** The routes between members that have a call. */
    List<Route> busyRoutes() {
        return routes.stream()
                .filter(route -> !connection(route).calls().isEmpty())
                .toList();
    }

    /** Returns the new connection, which can overtake the unread requests of the old one. */
    Connection reset(Route route) {
        Connection old = connection(route);
        Connection fresh = connect(route);
        old.calls().forEach(Call::reset);
        return fresh;
    }

    /** Opens all lanes, and forgets the connections that were reset. */
    void heal() {
        lanes.forEach(Lane::open);
        lanes.removeIf(lane -> {
            Connection current = connection(lane.route);
            return lane != current.requests() && lane != current.replies();
        });
    }
}
