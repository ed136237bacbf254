package io.filereplication.cluster;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.ratis.util.IOUtils;
import org.apache.ratis.util.NetUtils;
import org.awaitility.Awaitility;
import org.jspecify.annotations.Nullable;

/**
 * A TCP proxy on loopback that simulates network faults. A {@link Fault} hits a connection after a given number of
 * bytes from the server. An {@link Outage} hits all connections while it lasts. Tests may change both at any time.
 */
public final class FaultyProxy implements AutoCloseable {
    private static final int LARGE_REQUEST_BYTES = 4_096;
    private static final int BUFFER_BYTES = 16 * 1024;
    private static final int SMALL_RECEIVE_BUFFER_BYTES = 64 * 1024;
    /** Writes the bytes that {@link Fault#DELAY} holds back. */
    private static final Executor LATER = CompletableFuture.delayedExecutor(5, TimeUnit.MILLISECONDS);

    private final ServerSocket listening;
    private final InetSocketAddress target;
    private final List<Link> links = new CopyOnWriteArrayList<>();
    private final ByteArrayOutputStream fromClients = new ByteArrayOutputStream();
    private final ByteArrayOutputStream fromServer = new ByteArrayOutputStream();
    private final AtomicInteger touched = new AtomicInteger();
    private final AtomicInteger spared = new AtomicInteger();
    private final CountDownLatch closing = new CountDownLatch(1);
    private final boolean records;
    private Set<Outage> outages = Set.of();
    private volatile Fault fault = Fault.NONE;
    private volatile long afterBytes;
    private volatile boolean dropsLargeRequests;
    private volatile boolean stallsNewConnections;
    private volatile long requestNanosPerByte;
    private volatile int connectionsLeft;
    private volatile Callable<Boolean> mayReset = () -> true;

    /** A network fault. */
    public enum Fault {
        NONE,
        /** Resets the connection. */
        RESET,
        /**
         * Flips one bit in the last byte before the fault, or in the first byte that the proxy forwards after the
         * injection.
         */
        CORRUPTION,
        /** Drops all bytes in both directions, and keeps the connection open. */
        STALL,
        /** Drops the bytes from the server only. */
        HALF_OPEN,
        /** Delays the bytes from the server. */
        DELAY,
        /** Stops reading from the server, so the server can send only until the buffers are full. */
        UNREAD
    }

    /** A fault of the whole link. Several may overlap. */
    public enum Outage {
        /** Closes each connection. */
        RESET,
        /** Holds back the bytes of both directions. They arrive late. */
        SILENCE,
        /** Holds back the replies only. */
        NO_REPLIES
    }

    public FaultyProxy(String targetAddress) throws IOException {
        this(targetAddress, true);
    }

    /** With {@code records}, the proxy keeps the bytes that pass. */
    public FaultyProxy(String targetAddress, boolean records) throws IOException {
        this.records = records;
        target = NetUtils.createSocketAddr(targetAddress);
        listening = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
        start("accept", this::accept);
    }

    public String address() {
        return "127.0.0.1:" + listening.getLocalPort();
    }

    /** Exempts the next new {@code connections} from faults. */
    public void spare(int connections) {
        spared.set(connections);
    }

    /** Injects no more faults, and closes all connections that had one. */
    public void healByBreaking() {
        heal();
        for (Link link : links) {
            if (link.met != Fault.NONE) {
                link.close();
            }
        }
    }

    /** Injects {@code next} into so many connections, into each after {@code bytes} from the server. */
    public void inject(Fault next, long bytes, int connections) {
        afterBytes = bytes;
        connectionsLeft = connections;
        fault = next;
    }

    /**
     * Delays each reset until {@code condition} is true. A reset destroys the forwarded bytes that are still in the
     * kernel's buffers.
     */
    void resetOnlyWhen(Callable<Boolean> condition) {
        mayReset = condition;
    }

    /** Injects no more faults. Stalled connections stay stalled. */
    void heal() {
        fault = Fault.NONE;
    }

    /**
     * Stalls each present connection as soon as its client sends {@code text}, like a firewall that has forgotten it.
     * New connections work.
     */
    void forget(String text) {
        links.forEach(link -> link.fatalText = text);
    }

    /** Stalls each connection as soon as its client sends several packets at once, like a link with a wrong MTU. */
    public void dropLargeRequests(boolean drops) {
        dropsLargeRequests = drops;
    }

    /** Stalls each new connection, like a link whose MTU is too small for a TLS handshake. */
    void stallNewConnections() {
        stallsNewConnections = true;
    }

    /** Limits the rate of each connection towards the server. */
    void limitRequests(int bytesPerSecond) {
        requestNanosPerByte = TimeUnit.SECONDS.toNanos(1) / bytesPerSecond;
    }

    /** Number of connections that had a fault. */
    public int touched() {
        return touched.get();
    }

    /** All bytes from clients so far. */
    byte[] heardFromClients() {
        synchronized (fromClients) {
            return fromClients.toByteArray();
        }
    }

    /** The first bytes from the server, up to 1 MiB. */
    byte[] heardFromServer() {
        synchronized (fromServer) {
            return fromServer.toByteArray();
        }
    }

    /** Replaces the present outages. */
    public synchronized void setOutages(Set<Outage> present) {
        outages = Set.copyOf(present);
        if (outages.contains(Outage.RESET)) {
            links.forEach(Link::close);
        }
        notifyAll();
    }

    private void accept() throws IOException {
        while (true) {
            Link link =
                    new Link(listening.accept(), new Socket(), spared.getAndUpdate(left -> Math.max(0, left - 1)) > 0);
            try {
                admit(link);
                link.connect();
            } catch (IOException e) {
                link.close();
            }
        }
    }

    private synchronized void admit(Link link) throws IOException {
        if (outages.contains(Outage.RESET)) {
            throw new IOException("The link is cut");
        }
        links.add(link);
    }

    private synchronized void awaitPassage(Link link, boolean isReply) throws InterruptedException {
        while (links.contains(link)
                && (outages.contains(Outage.SILENCE) || (isReply && outages.contains(Outage.NO_REPLIES)))) {
            wait();
        }
    }

    private interface Work {
        void run() throws IOException, InterruptedException;
    }

    private void start(String name, Work work) {
        Thread thread = new Thread(
                () -> {
                    try {
                        work.run();
                    } catch (IOException | InterruptedException e) {
                        // The connection or the proxy was closed.
                    }
                },
                "proxy-" + name);
        thread.setDaemon(true);
        thread.start();
    }

    private synchronized boolean takeFault(Fault wanted, long passed) {
        if (fault == Fault.NONE || fault != wanted || passed < afterBytes || connectionsLeft == 0) {
            return false;
        }
        connectionsLeft--;
        touched.incrementAndGet();
        return true;
    }

    /** One connection and its two directions. */
    private final class Link {
        private final Socket client;
        private final Socket server;
        private final boolean isSpared;
        private final AtomicLong passed = new AtomicLong();
        private volatile Fault met = stallsNewConnections ? Fault.STALL : Fault.NONE;
        private volatile @Nullable String fatalText;

        Link(Socket client, Socket server, boolean isSpared) {
            this.isSpared = isSpared;
            this.client = client;
            this.server = server;
        }

        void connect() throws IOException {
            if (fault == Fault.UNREAD) {
                server.setReceiveBufferSize(SMALL_RECEIVE_BUFFER_BYTES);
            }
            server.connect(target);
            server.setTcpNoDelay(true);
            client.setTcpNoDelay(true);
            start("to-server", () -> pump(client, server, fromClients, records ? Integer.MAX_VALUE : 0, false));
            start("to-client", () -> pump(server, client, fromServer, records ? 1 << 20 : 0, true));
        }

        void close() {
            IOUtils.cleanup(null, client, server);
            synchronized (FaultyProxy.this) {
                links.remove(this);
                FaultyProxy.this.notifyAll();
            }
        }

        private void pump(Socket from, Socket to, ByteArrayOutputStream heard, int most, boolean fromServerSide)
                throws IOException, InterruptedException {
            InputStream in = from.getInputStream();
            OutputStream out = to.getOutputStream();
            byte[] buffer = new byte[BUFFER_BYTES];
            try {
                for (int count = in.read(buffer); count >= 0; count = in.read(buffer)) {
                    synchronized (heard) {
                        heard.write(buffer, 0, Math.min(count, most - Math.min(most, heard.size())));
                    }
                    if (fromServerSide) {
                        passed.addAndGet(count);
                        meet(buffer, count);
                    } else if (dropsLargeRequests && count >= LARGE_REQUEST_BYTES) {
                        touched.addAndGet(met == Fault.NONE ? 1 : 0);
                        met = Fault.STALL;
                    } else if (fatalText != null
                            && met == Fault.NONE
                            && new String(buffer, 0, count, StandardCharsets.ISO_8859_1).contains(fatalText)) {
                        met = Fault.STALL;
                        touched.incrementAndGet();
                    }
                    boolean swallowed = met == Fault.STALL || (met == Fault.HALF_OPEN && fromServerSide);
                    if (swallowed) {
                        continue;
                    }
                    if (met == Fault.UNREAD && fromServerSide) {
                        closing.await();
                    }
                    awaitPassage(this, fromServerSide);
                    if (!fromServerSide
                            && requestNanosPerByte > 0
                            && closing.await(count * requestNanosPerByte, TimeUnit.NANOSECONDS)) {
                        return;
                    }
                    int bytes = count;
                    if (fromServerSide && fault == Fault.DELAY) {
                        // Reads no further bytes before these are written, so the proxy is slow but buffers little.
                        write(() -> out.write(buffer, 0, bytes));
                    } else {
                        out.write(buffer, 0, bytes);
                    }
                }
            } finally {
                // With these faults, neither side notices that the other side has closed the connection.
                if (met != Fault.STALL && met != Fault.HALF_OPEN) {
                    close();
                }
            }
        }

        private void write(Work delayed) throws IOException, InterruptedException {
            CompletableFuture<Void> written = new CompletableFuture<>();
            LATER.execute(() -> {
                try {
                    delayed.run();
                    written.complete(null);
                } catch (IOException | InterruptedException e) {
                    written.completeExceptionally(e);
                }
            });
            try {
                written.get();
            } catch (ExecutionException e) {
                throw new IOException("The delayed piece did not go on", e);
            }
        }

        private void meet(byte[] buffer, int count) throws IOException {
            Fault now = fault;
            if (isSpared
                    || met != Fault.NONE
                    || now == Fault.NONE
                    || now == Fault.DELAY
                    || !takeFault(now, passed.get())) {
                return;
            }
            met = now;
            if (now == Fault.CORRUPTION) {
                // The byte at position afterBytes, wherever TCP has split the stream.
                long behind = passed.get() - afterBytes;
                buffer[(int) Math.max(0, count - 1 - behind)] ^= 4;
            } else if (now == Fault.RESET) {
                Awaitility.await().atMost(TestCluster.TIMEOUT).until(mayReset);
                client.setSoLinger(true, 0);
                client.close();
            }
        }
    }

    @Override
    public void close() {
        closing.countDown();
        IOUtils.cleanup(null, listening);
        setOutages(Set.of(Outage.RESET));
    }
}
