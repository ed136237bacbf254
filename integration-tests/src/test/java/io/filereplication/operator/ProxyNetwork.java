package io.filereplication.operator;

import io.filereplication.cluster.FaultyProxy.Outage;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.util.IOUtils;
import org.apache.ratis.util.NetUtils;

/**
 * The network between the machines: a proxy in front of each port, which can cut each directed link. A cut lasts until
 * {@link #mend}, and cuts may overlap. Thread-safe.
 *
 * <p>All nodes have the same list, so they reach a machine through the same proxy. The proxy learns the source of a
 * connection from its bytes, before it forwards them: Raft's messages, the writes and the hello of the file protocol
 * have the sender's id, and each request for files has the session of a hello. Until then, only a cut of all links to
 * the port applies.
 */
final class ProxyNetwork implements AutoCloseable {
    /** The beginning of a {@link Machine}'s id, after its length. A path that contains an id has no such length. */
    private static final Pattern ID = Pattern.compile("[\\x03\\x09]n([1-9])[a-z]");

    private static final Pattern HELLO_RESPONSE = Pattern.compile("FREP\\x01\\x02.{34}(.{16})", Pattern.DOTALL);
    private static final Pattern REQUEST = Pattern.compile("FREP.{4}(.{16})", Pattern.DOTALL);
    private static final int UNKNOWN = 0;
    private static final int BUFFER_BYTES = 16 * 1024;

    private final int machines;
    private final List<ServerSocket> proxies = new ArrayList<>();
    private final List<Connection> connections = new ArrayList<>();
    private final List<Cut> cuts = new ArrayList<>();
    private final Map<Integer, Address> addressOfMachine = new HashMap<>();
    private final Map<String, Integer> machineOfSession = new HashMap<>();

    /** The connections that machine {@code from} opens to one port of machine {@code to}. */
    record Link(int from, int to, boolean isForFiles) {}

    record Cut(Outage outage, Predicate<Link> links) {}

    /** The ports at which the others reach a machine. */
    record Address(int machine, int raftPort, int dataPort) {
        /** The form of {@code node.peers}. */
        @Override
        public String toString() {
            return "127.0.0.1:" + raftPort + ":" + dataPort;
        }
    }

    /** The machines have the numbers from 1 to {@code machines}. */
    ProxyNetwork(int machines) {
        this.machines = machines;
    }

    /** Moves a machine, which listens at the addresses of {@code listening}, to an address that nobody has had. */
    synchronized void giveNewAddress(int machine, RaftPeer listening) throws IOException {
        ServerSocket raft = listen();
        ServerSocket data = listen();
        Address address = new Address(machine, raft.getLocalPort(), data.getLocalPort());
        moveTo(address);
        start(() -> accept(raft, address, false, listening.getAddress()));
        start(() -> accept(data, address, true, listening.getDataStreamAddress()));
    }

    /** The machine's former addresses reset each connection. Their ports stay open, so no other program gets them. */
    synchronized void moveTo(Address address) {
        addressOfMachine.put(address.machine(), address);
        update();
    }

    synchronized Address addressOf(int machine) {
        return addressOfMachine.get(machine);
    }

    synchronized Cut inject(Outage outage, Predicate<Link> links) {
        Cut cut = new Cut(outage, links);
        cuts.add(cut);
        update();
        return cut;
    }

    synchronized void mend(Cut cut) {
        cuts.remove(cut);
        update();
    }

    synchronized void mend() {
        cuts.clear();
        update();
    }

    private void update() {
        connections.stream().filter(Connection::isReset).toList().forEach(Connection::close);
        notifyAll();
    }

    private ServerSocket listen() throws IOException {
        ServerSocket proxy = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
        proxies.add(proxy);
        return proxy;
    }

    private void accept(ServerSocket proxy, Address address, boolean isForFiles, String target) throws IOException {
        while (true) {
            Connection connection = new Connection(proxy.accept(), address, isForFiles);
            try {
                connection.open(NetUtils.createSocketAddr(target));
            } catch (IOException e) {
                connection.close();
            }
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
                "campaign-proxy");
        thread.setDaemon(true);
        thread.start();
    }

    /** The lock of the network guards its state. */
    private final class Connection {
        private final Socket client;
        private final Socket server = new Socket();
        private final Address address;
        private final boolean isForFiles;
        private int source = UNKNOWN;

        Connection(Socket client, Address address, boolean isForFiles) {
            this.client = client;
            this.address = address;
            this.isForFiles = isForFiles;
        }

        void open(InetSocketAddress target) throws IOException {
            synchronized (ProxyNetwork.this) {
                if (isReset()) {
                    throw new IOException("The link is cut");
                }
                connections.add(this);
            }
            server.connect(target);
            server.setTcpNoDelay(true);
            client.setTcpNoDelay(true);
            start(() -> forward(client, server, false));
            start(() -> forward(server, client, true));
        }

        private void forward(Socket from, Socket to, boolean isReply) throws IOException, InterruptedException {
            byte[] buffer = new byte[BUFFER_BYTES];
            try {
                for (int count; (count = from.getInputStream().read(buffer)) >= 0; ) {
                    awaitPassage(new String(buffer, 0, count, StandardCharsets.ISO_8859_1), isReply);
                    to.getOutputStream().write(buffer, 0, count);
                }
            } finally {
                close();
            }
        }

        private void awaitPassage(String bytes, boolean isReply) throws InterruptedException {
            synchronized (ProxyNetwork.this) {
                if (isReply && isForFiles) {
                    Matcher response = HELLO_RESPONSE.matcher(bytes);
                    if (response.find()) {
                        machineOfSession.put(response.group(1), source);
                    }
                } else if (!isReply && source == UNKNOWN) {
                    source = sourceOf(bytes);
                    if (isReset()) {
                        close();
                    }
                }
                while (!client.isClosed() && (has(Outage.SILENCE) || (isReply && has(Outage.NO_REPLIES)))) {
                    ProxyNetwork.this.wait();
                }
            }
        }

        /** A request also has the id of its receiver. */
        private int sourceOf(String bytes) {
            Stream<Integer> ofIds = ID.matcher(bytes).results().map(id -> Integer.valueOf(id.group(1)));
            Stream<Integer> ofSessions = REQUEST.matcher(bytes)
                    .results()
                    .map(request -> machineOfSession.getOrDefault(request.group(1), UNKNOWN));
            return Stream.concat(ofSessions, ofIds)
                    .filter(machine -> machine != UNKNOWN && machine != address.machine())
                    .findFirst()
                    .orElse(UNKNOWN);
        }

        boolean isReset() {
            return !address.equals(addressOf(address.machine())) || has(Outage.RESET);
        }

        private boolean has(Outage outage) {
            int to = address.machine();
            return cuts.stream()
                    .filter(cut -> cut.outage() == outage)
                    .anyMatch(cut -> (source == UNKNOWN ? IntStream.rangeClosed(1, machines) : IntStream.of(source))
                            .filter(from -> from != to)
                            .allMatch(from -> cut.links().test(new Link(from, to, isForFiles))));
        }

        void close() {
            IOUtils.cleanup(null, client, server);
            synchronized (ProxyNetwork.this) {
                connections.remove(this);
                ProxyNetwork.this.notifyAll();
            }
        }
    }

    @Override
    public synchronized void close() {
        proxies.forEach(proxy -> IOUtils.cleanup(null, proxy));
        addressOfMachine.clear();
        update();
    }
}
