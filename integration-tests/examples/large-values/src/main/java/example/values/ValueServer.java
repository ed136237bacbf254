package example.values;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import io.filereplication.OpenFile;
import io.filereplication.plugin.FileReplicationConfigKeys;
import io.filereplication.plugin.FileReplicationPlugin;
import io.filereplication.plugin.FileReplicationServer;
import io.filereplication.wire.ClusterSecrets;
import java.io.IOException;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.retry.RetryPolicies;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.util.NetUtils;
import org.apache.ratis.util.TimeDuration;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One member of the store. It serves {@code PUT}, {@code GET} and {@code DELETE /KEY}, and the readiness probe
 * {@code GET /}. While it is the leader, it sweeps on a schedule.
 */
public final class ValueServer {
    private static final Logger LOG = LoggerFactory.getLogger(ValueServer.class);
    private static final RaftGroupId GROUP = RaftGroupId.valueOf(UUID.nameUUIDFromBytes("values".getBytes(UTF_8)));
    private static final int MAX_KEY_CHARS = 1_000;
    private static final long MAX_VALUE_BYTES = 1L << 30;
    private static final Duration TIMEOUT = Duration.ofMinutes(1);
    /** Each sweep restarts the running puts, so this must be longer than the slowest put. */
    private static final long SWEEP_SECONDS = Long.getLong("sweep.seconds", 3_600);

    private final FileReplicationServer server;
    private final LargeValueStore store;
    private final Path uploads;

    private ValueServer(FileReplicationServer server, LargeValueStore store, Path uploads) {
        this.server = server;
        this.store = store;
        this.uploads = uploads;
    }

    public static void main(String[] args) throws Exception {
        if (args.length < 5) {
            throw new IllegalArgumentException("Usage: ValueServer ID DIRECTORY HTTP_PORT DATA_PORT ID=HOST:PORT...");
        }
        RaftPeerId id = RaftPeerId.valueOf(args[0]);
        Path home = Path.of(args[1]);
        // HttpServer disconnects a client that needs more seconds than these to send a request or to get the response.
        System.getProperties().putIfAbsent("sun.net.httpserver.maxReqTime", "600");
        System.getProperties().putIfAbsent("sun.net.httpserver.maxRspTime", "600");
        HttpServer http = HttpServer.create(
                new InetSocketAddress(InetAddress.getLoopbackAddress(), Integer.parseInt(args[2])), 0);
        List<RaftPeer> peers = Arrays.stream(args, 4, args.length)
                .map(peer -> peer.split("=", 2))
                .map(peer ->
                        RaftPeer.newBuilder().setId(peer[0]).setAddress(peer[1]).build())
                .toList();
        RaftGroup group = RaftGroup.valueOf(GROUP, peers);

        LargeValueStateMachine state = new LargeValueStateMachine();
        FileReplicationServer server = FileReplicationServer.newBuilder()
                .setServerId(id)
                .setGroup(group)
                .setProperties(properties(group.getPeer(id), home))
                .setStateMachine(state)
                .setFiles(home, Integer.parseInt(args[3]))
                .configurePlugin(plugin -> plugin.tlsFromSecret())
                .build();
        server.start();
        Runtime.getRuntime().addShutdownHook(new Thread(server::close));
        RaftClient client = RaftClient.newBuilder()
                .setRaftGroup(group)
                .setProperties(new RaftProperties())
                .setParameters(FileReplicationPlugin.tlsParameters(ClusterSecrets.fromFile(home.resolve("secret")), ""))
                .setRetryPolicy(RetryPolicies.retryUpToMaximumCountWithFixedSleep(
                        100, TimeDuration.valueOf(300, TimeUnit.MILLISECONDS)))
                .build();

        LargeValueStore store = new LargeValueStore(server.files(GROUP), state, client);
        ValueServer member = new ValueServer(server, store, emptyDirectory(home.resolve("uploads")));
        var _ = Executors.newSingleThreadScheduledExecutor()
                .scheduleWithFixedDelay(member::sweepIfLeader, SWEEP_SECONDS, SWEEP_SECONDS, TimeUnit.SECONDS);
        http.createContext("/", member::handle);
        http.setExecutor(Executors.newCachedThreadPool()); // so that slow clients cannot occupy all threads
        http.start();
    }

    private static RaftProperties properties(RaftPeer self, Path home) {
        InetSocketAddress address = NetUtils.createSocketAddr(self.getAddress());
        RaftProperties properties = new RaftProperties();
        GrpcConfigKeys.Server.setHost(properties, address.getHostString());
        GrpcConfigKeys.Server.setPort(properties, address.getPort());
        RaftServerConfigKeys.setStorageDir(
                properties, List.of(home.resolve("raft").toFile()));
        RaftServerConfigKeys.Snapshot.setRetentionFileNum(properties, 2);
        FileReplicationConfigKeys.applyRecommended(properties); // also takes snapshots, and purges the log
        // Saves processor time while a member is down. Omit this if your state machine acts on notifyFollowerSlowness.
        properties.set(RaftServerConfigKeys.Rpc.SLOWNESS_TIMEOUT_KEY, "100ms");
        return properties;
    }

    /** Deletes the uploads that a crash has left. */
    private static Path emptyDirectory(Path directory) throws IOException {
        try (DirectoryStream<Path> left = Files.newDirectoryStream(Files.createDirectories(directory))) {
            for (Path file : left) {
                Files.delete(file);
            }
        }
        return directory;
    }

    /** Any member could sweep safely, but more sweeps would only restart more puts. */
    private void sweepIfLeader() {
        try {
            if (server.server().getDivision(GROUP).getInfo().isLeader()) {
                store.sweep(TIMEOUT);
            }
        } catch (Exception e) { // An exception would end the schedule.
            LOG.warn("The sweep has failed, and runs again in {} s", SWEEP_SECONDS, e);
        }
    }

    private void handle(HttpExchange request) throws IOException {
        String key = request.getRequestURI().getPath().substring(1);
        try {
            if (key.isEmpty() && request.getRequestMethod().equals("GET")) {
                boolean isReady = server.group(GROUP).fullyCaughtUp();
                respond(request, isReady ? 200 : 503, isReady ? "ready" : "not ready");
                return;
            }
            if (key.isEmpty() || key.length() > MAX_KEY_CHARS) {
                respond(request, 400, "A key must have 1 to " + MAX_KEY_CHARS + " characters");
                return;
            }
            switch (request.getRequestMethod()) {
                case "PUT" -> put(request, key);
                case "GET" -> get(request, key);
                case "DELETE" -> {
                    store.delete(key);
                    respond(request, 200, "deleted");
                }
                default -> respond(request, 405, "Use PUT, GET or DELETE /KEY");
            }
        } catch (Exception e) {
            // If a value is on its way already, this throws, and HttpServer closes the connection.
            respond(request, 503, e.toString());
        }
    }

    private void put(HttpExchange request, String key) throws Exception {
        String length = request.getRequestHeaders().getFirst("Content-Length");
        if (length == null || Long.parseLong(length) > MAX_VALUE_BYTES) {
            respond(request, length == null ? 411 : 413, "Send a Content-Length of at most " + MAX_VALUE_BYTES);
            return;
        }
        // A put starts again after a sweep, so it needs a source that it can read twice.
        Path upload = uploads.resolve(UUID.randomUUID().toString());
        try {
            Files.copy(request.getRequestBody(), upload); // throws if the body is shorter than its length
            store.put(key, upload);
        } finally {
            Files.deleteIfExists(upload);
        }
        respond(request, 200, "stored");
    }

    private void get(HttpExchange request, String key) throws Exception {
        try (OpenFile value = store.get(key, TIMEOUT)) {
            if (value == null) {
                respond(request, 404, "No such key");
                return;
            }
            request.sendResponseHeaders(200, value.entry().sizeBytes());
            value.newInputStream().transferTo(request.getResponseBody());
            request.close();
        }
    }

    private static void respond(HttpExchange request, int status, String line) throws IOException {
        request.getRequestBody().transferTo(OutputStream.nullOutputStream()); // or the client may miss the response
        request.sendResponseHeaders(status, 0);
        try (request) {
            request.getResponseBody().write((line + "\n").getBytes(UTF_8));
        }
    }
}
