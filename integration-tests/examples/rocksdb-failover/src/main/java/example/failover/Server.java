package example.failover;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.MILLISECONDS;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import io.filereplication.ChangeRefusedException;
import io.filereplication.plugin.FileReplicationNode;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Executors;
import org.rocksdb.RocksDB;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** One instance of the store, with its HTTP interface. */
public final class Server {
    private static final Logger LOG = LoggerFactory.getLogger(Server.class);
    private static final int MAX_VALUE_BYTES = 1 << 20;

    private final String address;
    private final FileReplicationNode node;
    private final Store store;

    public static void main(String[] args) {
        run(args, () -> {});
    }

    static void run(String[] args, Runnable beforeCommit) {
        if (args.length < 4) {
            throw new IllegalArgumentException(
                    "Usage: Server NAME DIRECTORY HTTP_PORT NAME=HOST:RAFT_PORT:DATA_PORT...");
        }
        try {
            RocksDB.loadLibrary();
            List<String> peers = List.of(args).subList(3, args.length);
            new Server(args[0], Path.of(args[1]), Integer.parseInt(args[2]), peers, beforeCommit);
        } catch (Exception e) {
            LOG.error("The server cannot start", e);
            System.exit(1);
        }
    }

    private Server(String name, Path directory, int port, List<String> peers, Runnable beforeCommit) throws Exception {
        address = "http://127.0.0.1:" + port;
        Map<String, String> settings = Map.of(
                "node.machine", name, "node.peers", String.join(",", peers), "node.join", "" + (peers.size() > 1));
        node = FileReplicationNode.newBuilder().configure(directory, settings).build();
        node.start();
        Runtime.getRuntime().addShutdownHook(new Thread(node::close));
        store = new Store(node.group(), directory, address, beforeCommit);
        Executors.newSingleThreadScheduledExecutor().scheduleWithFixedDelay(this::follow, 0, 100, MILLISECONDS);

        HttpServer http = HttpServer.create(new InetSocketAddress("127.0.0.1", port), 0);
        http.setExecutor(Executors.newCachedThreadPool());
        http.createContext("/", this::respond);
        http.start();
    }

    private void follow() {
        try {
            store.followLeadership();
        } catch (Exception e) {
            LOG.warn("This instance cannot become the writer yet: {}", e.toString());
        }
    }

    private Response handle(HttpExchange request) throws Exception {
        byte[] key = request.getRequestURI().getPath().substring(1).getBytes(UTF_8);
        if (key.length == 0) {
            boolean isReady = node.group().fullyCaughtUp()
                    && OneWriter.address(node.files()).isPresent();
            return isReady ? new Response(200, "ready") : new Response(503, "not ready");
        }
        return switch (request.getRequestMethod()) {
            case "GET" -> {
                byte[] value = store.get(key);
                yield value == null ? new Response(404, "There is no such key") : new Response(200, value);
            }
            case "PUT" -> put(key, request);
            default -> new Response(405, "Use GET or PUT");
        };
    }

    private Response put(byte[] key, HttpExchange request) throws Exception {
        byte[] value = request.getRequestBody().readNBytes(MAX_VALUE_BYTES + 1);
        if (value.length > MAX_VALUE_BYTES) {
            return new Response(413, "Send at most " + MAX_VALUE_BYTES + " bytes");
        }
        if (store.put(key, value)) {
            return new Response(200, "stored");
        }
        Optional<String> writer = OneWriter.address(node.files()).filter(other -> !other.equals(address));
        if (writer.isEmpty()) {
            return new Response(503, "There is no writer yet");
        }
        request.getResponseHeaders()
                .set("Location", writer.get() + request.getRequestURI().getRawPath());
        return new Response(307, "The writer is " + writer.get());
    }

    private void respond(HttpExchange request) throws IOException {
        Response response;
        try {
            response = handle(request);
        } catch (ChangeRefusedException e) {
            response = new Response(e.reason() == ChangeRefusedException.Reason.CONFLICT ? 409 : 503, e.getMessage());
        } catch (Exception e) {
            response = new Response(503, e.toString());
        }
        try (request) {
            request.sendResponseHeaders(response.status(), response.body().length);
            request.getResponseBody().write(response.body());
        }
    }

    private record Response(int status, byte[] body) {
        Response(int status, String message) {
            this(status, (message + "\n").getBytes(UTF_8));
        }
    }
}
