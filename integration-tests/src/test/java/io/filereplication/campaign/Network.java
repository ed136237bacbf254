package io.filereplication.campaign;

import java.io.Closeable;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;

/**
 * A TCP proxy on loopback for each directed link between two machines. A fault lasts until {@link #mend}, and faults may overlap.
 * Thread-safe.
 */
final class Network implements AutoCloseable {
    private static final int BUFFER_BYTES = 16 * 1024;

    private final Map<Link, ServerSocket> proxies = new HashMap<>();
    private final Set<Connection> connections = new HashSet<>();
    private final List<Outage> outages = new ArrayList<>();

    /** The connections that machine {@code from} opens to one port of machine {@code to}. */
    record Link(int from, int to, boolean isForFiles) {}

    enum Fault {
        /** Closes each connection. */
        RESET,
        /** Holds back the bytes of both directions. They arrive late. */
        SILENCE,
        /** Holds back the replies only. */
        NO_REPLIES
    }

    record Outage(Fault fault, Predicate<Link> links) {}

    private record Connection(Link link, Socket client, Socket server) {}

    /** Returns the address of the link's proxy, which forwards to {@code port}. */
    synchronized String address(Link link, int port) {
        return "127.0.0.1:"
                + proxies.computeIfAbsent(link, unused -> listen(link, port)).getLocalPort();
    }

    synchronized Outage inject(Fault fault, Predicate<Link> links) {
        Outage outage = new Outage(fault, links);
        outages.add(outage);
        if (fault == Fault.RESET) {
            List.copyOf(connections).stream()
                    .filter(connection -> links.test(connection.link()))
                    .forEach(this::disconnect);
        }
        return outage;
    }

    synchronized void mend(Outage outage) {
        outages.remove(outage);
        notifyAll();
    }

    synchronized void mend() {
        outages.clear();
        notifyAll();
    }

    private ServerSocket listen(Link link, int port) {
        try {
            ServerSocket proxy = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
            start(() -> {
                while (true) {
                    connect(new Connection(link, proxy.accept(), new Socket()), port);
                }
            });
            return proxy;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private void connect(Connection connection, int port) {
        try {
            admit(connection);
            connection.server().connect(new InetSocketAddress(InetAddress.getLoopbackAddress(), port));
            connection.server().setTcpNoDelay(true);
            connection.client().setTcpNoDelay(true);
            start(() -> forward(connection, false));
            start(() -> forward(connection, true));
        } catch (IOException e) {
            disconnect(connection);
        }
    }

    private synchronized void admit(Connection connection) throws IOException {
        if (has(connection.link(), Fault.RESET)) {
            throw new IOException(connection.link() + " is cut");
        }
        connections.add(connection);
    }

    private void forward(Connection connection, boolean isReply) throws IOException, InterruptedException {
        Socket from = isReply ? connection.server() : connection.client();
        Socket to = isReply ? connection.client() : connection.server();
        byte[] buffer = new byte[BUFFER_BYTES];
        try {
            for (int count; (count = from.getInputStream().read(buffer)) >= 0; ) {
                awaitPassage(connection, isReply);
                to.getOutputStream().write(buffer, 0, count);
            }
        } finally {
            disconnect(connection);
        }
    }

    private synchronized void awaitPassage(Connection connection, boolean isReply) throws InterruptedException {
        Link link = connection.link();
        while (connections.contains(connection)
                && (has(link, Fault.SILENCE) || (isReply && has(link, Fault.NO_REPLIES)))) {
            wait();
        }
    }

    private boolean has(Link link, Fault fault) {
        return outages.stream()
                .anyMatch(outage -> outage.fault() == fault && outage.links().test(link));
    }

    private synchronized void disconnect(Connection connection) {
        connections.remove(connection);
        close(connection.client());
        close(connection.server());
        notifyAll();
    }

    private static void close(Closeable socket) {
        try {
            socket.close();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private interface Work {
        void run() throws IOException, InterruptedException;
    }

    private static void start(Work work) {
        Thread thread = new Thread(
                () -> {
                    try {
                        work.run();
                    } catch (IOException | InterruptedException e) {
                        // The connection or the proxy was closed.
                    }
                },
                "campaign-network");
        thread.setDaemon(true);
        thread.start();
    }

    @Override
    public synchronized void close() {
        inject(Fault.RESET, link -> true);
        proxies.values().forEach(Network::close);
    }
}
