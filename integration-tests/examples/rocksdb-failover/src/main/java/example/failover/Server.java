package example.failover;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import io.filereplication.FilePath;
import io.filereplication.FollowedViews;
import io.filereplication.failover.OneWriter;
import io.filereplication.plugin.FileReplicationNode;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Executors;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** One instance of the store, with its HTTP interface. */
public final class Server {
    private static final Logger LOG = LoggerFactory.getLogger(Server.class);
    private static final int MAX_VALUE_BYTES = 512 << 10; // a command has at most 1 MB

    private final String name;
    private final FileReplicationNode node;
    private final OneWriter<RocksDB> writer;

    public static void main(String[] args) {
        run(args, new RocksEngine());
    }

    static void run(String[] args, RocksEngine engine) {
        if (args.length < 4) {
            throw new IllegalArgumentException(
                    "Usage: Server NAME DIRECTORY HTTP_PORT NAME=HOST:RAFT_PORT:DATA_PORT...");
        }
        try {
            List<String> peers = List.of(args).subList(3, args.length);
            new Server(args[0], Path.of(args[1]), Integer.parseInt(args[2]), peers, engine);
        } catch (Exception e) {
            LOG.error("The server cannot start", e);
            System.exit(1);
        }
    }

    private Server(String name, Path directory, int port, List<String> peers, RocksEngine engine) throws Exception {
        this.name = name;
        Map<String, String> settings = Map.of(
                "node.machine", name, "node.peers", String.join(",", peers), "node.join", "" + (peers.size() > 1));
        node = FileReplicationNode.newBuilder().configure(directory, settings).build();
        node.start();
        writer = OneWriter.start(
                node.files(), "db/", FilePath.of("db-writer"), directory.resolve("db"), engine, this::apply);
        Runtime.getRuntime().addShutdownHook(new Thread(this::close));

        HttpServer http = HttpServer.create(new InetSocketAddress("127.0.0.1", port), 0);
        http.setExecutor(Executors.newCachedThreadPool());
        http.createContext("/", this::respond);
        http.start();
    }

    private void close() {
        writer.close();
        node.close();
    }

    private Response handle(HttpExchange request) throws Exception {
        byte[] key = request.getRequestURI().getPath().substring(1).getBytes(UTF_8);
        if (key.length == 0) {
            return node.group().fullyCaughtUp() ? new Response(200, "ready") : new Response(503, "not ready");
        }
        return switch (request.getRequestMethod()) {
            case "GET" -> {
                byte[] value = get(key);
                yield value == null ? new Response(404, "There is no such key") : new Response(200, value);
            }
            case "PUT" -> put(key, request);
            default -> new Response(405, "Use GET or PUT");
        };
    }

    /** Sees every acknowledged write. Returns null for an unknown key. */
    private byte[] get(byte[] key) throws Exception {
        try (FollowedViews.Lease lease = writer.views().acquireCurrent(Duration.ofSeconds(10))) {
            if (lease.view().files().isEmpty()) {
                return null;
            }
            String directory = lease.directory().resolve("db").toString();
            try (RocksDB view = RocksDB.openReadOnly(RocksEngine.OPTIONS, directory)) {
                return view.get(key);
            }
        }
    }

    private Response put(byte[] key, HttpExchange request) throws Exception {
        byte[] value = request.getRequestBody().readNBytes(MAX_VALUE_BYTES + 1);
        if (value.length > MAX_VALUE_BYTES) {
            return new Response(413, "Send at most " + MAX_VALUE_BYTES + " bytes");
        }
        return new Response(200, "stored by " + store(key, value));
    }

    /** Works on any instance, and returns the name of the writer. */
    private String store(byte[] key, byte[] value) throws Exception {
        try (WriteBatch batch = new WriteBatch()) {
            batch.put(key, value);
            return new String(writer.submit(batch.data()), UTF_8);
        }
    }

    /** The handler, which runs on the writer. */
    private byte[] apply(RocksDB db, byte[] command) throws RocksDBException {
        try (WriteBatch batch = new WriteBatch(command)) {
            db.write(RocksEngine.NO_WAL, batch);
        }
        return name.getBytes(UTF_8);
    }

    private void respond(HttpExchange request) throws IOException {
        Response response;
        try {
            response = handle(request);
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
