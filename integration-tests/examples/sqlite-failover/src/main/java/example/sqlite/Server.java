package example.sqlite;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import io.filereplication.ChangeRefusedException;
import io.filereplication.failover.OneWriter;
import io.filereplication.plugin.FileReplicationNode;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import org.slf4j.LoggerFactory;

/** One instance of a key-value service: its node, its SQL and its HTTP interface. */
public final class Server {
    private static final int MAX_VALUE_BYTES = 1 << 20;

    final FileReplicationNode node;
    final Database database;
    final HttpServer http;

    public static void main(String[] args) {
        start(args).http.start();
    }

    static Server start(String[] args) {
        if (args.length < 4) {
            throw new IllegalArgumentException(
                    "Usage: Server NAME DIRECTORY HTTP_PORT NAME=HOST:RAFT_PORT:DATA_PORT...");
        }
        try {
            List<String> peers = List.of(args).subList(3, args.length);
            return new Server(args[0], Path.of(args[1]), Integer.parseInt(args[2]), peers);
        } catch (Exception e) {
            LoggerFactory.getLogger(Server.class).error("The server cannot start", e);
            System.exit(1);
            throw new IllegalStateException(e);
        }
    }

    private Server(String name, Path directory, int port, List<String> peers) throws Exception {
        Map<String, String> settings = Map.ofEntries(
                Map.entry("node.machine", name),
                Map.entry("node.peers", String.join(",", peers)),
                Map.entry("node.join", "" + (peers.size() > 1)),
                Map.entry("file.replication.trash.time", "0")); // each new base would put the whole database there
        node = FileReplicationNode.newBuilder().configure(directory, settings).build();
        node.start();
        database = new Database(node.files(), directory.resolve("sqlite"), "http://127.0.0.1:" + port);
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            database.close();
            node.close();
        }));

        http = HttpServer.create(new InetSocketAddress("127.0.0.1", port), 0);
        http.setExecutor(Executors.newCachedThreadPool());
        http.createContext("/", request -> respond(request, () -> handle(request)));
    }

    static int insert(Connection connection, String key, byte[] value) throws SQLException {
        try (Statement schema = connection.createStatement()) {
            schema.execute("CREATE TABLE IF NOT EXISTS entries (key TEXT UNIQUE, value BLOB)");
        }
        try (PreparedStatement insert = connection.prepareStatement("INSERT OR REPLACE INTO entries VALUES (?, ?)")) {
            insert.setString(1, key);
            insert.setBytes(2, value);
            return insert.executeUpdate();
        }
    }

    private static Optional<byte[]> select(Connection connection, String key) throws SQLException {
        try (ResultSet tables = connection.getMetaData().getTables(null, null, "entries", null)) {
            if (!tables.next()) {
                return Optional.empty();
            }
        }
        try (PreparedStatement select = connection.prepareStatement("SELECT value FROM entries WHERE key = ?")) {
            select.setString(1, key);
            ResultSet row = select.executeQuery();
            return row.next() ? Optional.of(row.getBytes(1)) : Optional.empty();
        }
    }

    private Response handle(HttpExchange request) throws Exception {
        String key = request.getRequestURI().getPath().substring(1);
        if (key.isEmpty()) {
            boolean isReady = node.group().fullyCaughtUp() && database.writer().isPresent();
            return isReady ? new Response(200, "ready") : new Response(503, "not ready");
        }
        return switch (request.getRequestMethod()) {
            case "GET" ->
                database.query(connection -> select(connection, key))
                        .map(value -> new Response(200, value))
                        .orElse(new Response(404, "There is no such key"));
            case "PUT" -> put(key, request.getRequestBody().readNBytes(MAX_VALUE_BYTES + 1));
            default -> new Response(405, "Use GET or PUT");
        };
    }

    private Response put(String key, byte[] value) throws Exception {
        if (value.length > MAX_VALUE_BYTES) {
            return new Response(413, "Send at most " + MAX_VALUE_BYTES + " bytes");
        }
        database.write(connection -> insert(connection, key, value));
        return new Response(200, "stored");
    }

    static void respond(HttpExchange request, Callable<Response> handler) throws IOException {
        Response response;
        try {
            response = handler.call();
        } catch (OneWriter.NotWriterException e) {
            String path = request.getRequestURI().getRawPath();
            e.address().ifPresent(writer -> request.getResponseHeaders().set("Location", writer + path));
            response = new Response(e.address().isPresent() ? 307 : 503, e.getMessage());
        } catch (ChangeRefusedException e) {
            response = new Response(409, e.getMessage());
        } catch (Exception e) {
            response = new Response(503, e.toString());
        }
        try (request) {
            request.sendResponseHeaders(response.status(), response.body().length);
            request.getResponseBody().write(response.body());
        }
    }

    record Response(int status, byte[] body) {
        Response(int status, String message) {
            this(status, (message + "\n").getBytes(UTF_8));
        }
    }
}
