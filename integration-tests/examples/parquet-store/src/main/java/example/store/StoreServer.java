package example.store;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.SECONDS;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import io.filereplication.FollowedViews;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.status.NodeStatus;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.sql.SQLException;
import java.time.Duration;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** One node of the store, with its HTTP interface. */
public final class StoreServer {
    static final Duration TIMEOUT = Duration.ofSeconds(10);
    private static final Logger LOG = LoggerFactory.getLogger(StoreServer.class);
    private static final Pattern BATCH = Pattern.compile("PUT /batches/([\\w-]{1,64})/(\\d+)");
    private static final int MAX_BODY_BYTES = 16 << 20;

    private final ScheduledExecutorService workers = Executors.newScheduledThreadPool(8);
    private final HttpServer http;
    private final FileReplicationNode node;
    private final FollowedViews views;
    private final Database database;
    private final Ingester ingester;
    private final Compactor compactor;

    public static void main(String[] args) {
        if (args.length != 1) {
            throw new IllegalArgumentException("Usage: StoreServer DIRECTORY");
        }
        try {
            new StoreServer(Settings.load(Path.of(args[0]).toRealPath())).serve();
        } catch (Exception e) {
            LOG.error("The store cannot start", e);
            System.exit(1);
        }
    }

    private StoreServer(Settings settings) throws Exception {
        Duration partitionLength = settings.seconds("partition.seconds", Duration.ofHours(1));
        Duration retention = settings.seconds("retention.seconds", Duration.ofDays(7));
        Path viewDirectory = settings.home().resolve("data/views");
        http = HttpServer.create(new InetSocketAddress("127.0.0.1", Integer.parseInt(settings.get("http.port"))), 0);
        node = settings.buildNode();
        node.start();
        node.group().openControlSocket(settings.home()); // for fr status, fr backup and fr restore
        views = node.files().follow(Partition.PREFIX, viewDirectory);
        database = new Database(viewDirectory, settings.home().resolve("scratch"));
        ingester = new Ingester(node.files(), database, partitionLength);
        compactor = new Compactor(node.files(), views, database, retention);
    }

    private void serve() {
        // The probes use no worker, so they still respond while all workers wait for a quorum.
        http.createContext("/ready", request -> respond(request, this::readiness));
        http.createContext("/health", request -> respond(request, this::liveness));
        http.createContext("/metrics", request -> respond(request, () -> new Response(200, node.prometheusMetrics())));
        http.createContext("/", request -> workers.execute(() -> respond(request, () -> handle(request))));
        http.start();
        workers.scheduleWithFixedDelay(this::compactIfLeader, 0, 5, SECONDS);
        Runtime.getRuntime().addShutdownHook(new Thread(this::shutDown));
    }

    private Response readiness() {
        boolean isReady = node.group().fullyCaughtUp() && !workers.isShutdown();
        return isReady ? Response.OK : new Response(503, "not ready");
    }

    private Response liveness() {
        return node.group()
                .raftProblem()
                .filter(problem -> problem.needsRestart())
                .map(problem -> new Response(503, problem.sentence()))
                .orElse(Response.OK);
    }

    private void compactIfLeader() {
        try {
            if (node.group().members().here().role() == NodeStatus.Role.LEADER) {
                compactor.runOnce();
            }
        } catch (Exception e) {
            LOG.warn("The compactor will try again: {}", e.toString());
        }
    }

    private Response handle(HttpExchange request) throws Exception {
        String route =
                request.getRequestMethod() + " " + request.getRequestURI().getPath();
        byte[] body = request.getRequestBody().readNBytes(MAX_BODY_BYTES + 1);
        if (body.length > MAX_BODY_BYTES) {
            return new Response(413, "Send at most " + MAX_BODY_BYTES + " bytes");
        }
        Matcher batch = BATCH.matcher(route);
        if (batch.matches()) {
            boolean isNew = ingester.ingest(batch.group(1), Long.parseLong(batch.group(2)), body);
            return new Response(200, isNew ? "stored" : "already stored");
        }
        return switch (route) {
            case "POST /sql" -> query(new String(body, UTF_8));
            case "POST /compactor/stop" -> {
                compactor.stop();
                yield Response.OK;
            }
            case "POST /compactor/resume" -> {
                compactor.resume();
                yield Response.OK;
            }
            default -> new Response(404, "Use PUT /batches/PRODUCER/NUMBER or POST /sql instead of " + route);
        };
    }

    /** The view has every acknowledged batch, and either the inputs or the output of each compaction. */
    private Response query(String sql) throws Exception {
        try (FollowedViews.Lease lease = views.acquireCurrent(TIMEOUT);
                Database.Session session = database.open()) {
            session.readFiles(lease, lease.view().files());
            return new Response(200, String.join("\n", session.select(sql)));
        }
    }

    /** Finishes the running requests and transfers, and then closes the views and the node. */
    private void shutDown() {
        try (node;
                views) {
            workers.shutdown();
            workers.awaitTermination(TIMEOUT.toSeconds(), SECONDS);
            http.stop(0);
            LOG.info(node.group().drain(TIMEOUT) ? "Drained" : "Some transfers will continue after the next start");
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private static void respond(HttpExchange request, Callable<Response> handler) {
        Response response;
        try {
            response = handler.call();
        } catch (IllegalArgumentException | SQLException e) {
            response = new Response(400, e.toString());
        } catch (Exception e) {
            response = new Response(503, e.toString());
        }
        byte[] body = response.body().indent(0).getBytes(UTF_8); // ends the last line
        try (request) {
            request.getResponseHeaders().set("Content-Type", "text/plain; charset=utf-8");
            request.sendResponseHeaders(response.status(), body.length);
            request.getResponseBody().write(body);
        } catch (IOException e) {
            LOG.debug("The client has disconnected", e);
        }
    }

    private record Response(int status, String body) {
        static final Response OK = new Response(200, "ok");
    }
}
