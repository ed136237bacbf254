package example.store;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.SECONDS;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import io.filereplication.FollowedViews;
import io.filereplication.plugin.FileReplicationNode;
import java.io.IOException;
import java.io.OutputStream;
import java.net.InetSocketAddress;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.sql.SQLException;
import java.sql.SQLTimeoutException;
import java.time.Duration;
import java.util.Comparator;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.Semaphore;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One node of the store, with its HTTP interface.
 *
 * <p>Each request has its own thread, so a slow client delays nobody else. Batches and queries have separate permits
 * and separate instances of DuckDB, and hold no permit while they use the network. The probes need no permit.
 */
public final class StoreServer {
    static final Duration TIMEOUT = Duration.ofSeconds(10);
    private static final Logger LOG = LoggerFactory.getLogger(StoreServer.class);
    private static final Pattern BATCH = Pattern.compile("PUT /batches/([\\w-]{1,64})/(\\d+)");
    private static final int MAX_BATCH_BYTES = 16 << 20;
    private static final int MAX_QUERY_BYTES = 1 << 20;
    private static final int PERMITS = 8;

    private final ScheduledExecutorService timer = Executors.newSingleThreadScheduledExecutor();
    private final Semaphore batchPermits = new Semaphore(PERMITS, true);
    private final Semaphore queryPermits = new Semaphore(PERMITS, true);
    private final Duration queryTimeout;
    private final Path scratch;
    private final HttpServer http;
    private final FileReplicationNode node;
    private final FollowedViews views;
    private final Database queryDatabase;
    private final Ingester ingester;
    private final Compactor compactor;

    public static void main(String[] args) {
        if (args.length != 1) {
            throw new IllegalArgumentException("Usage: StoreServer DIRECTORY");
        }
        // HttpServer disconnects a client that needs more seconds than these to send a request or to get the response.
        System.getProperties().putIfAbsent("sun.net.httpserver.maxReqTime", "60");
        System.getProperties().putIfAbsent("sun.net.httpserver.maxRspTime", "600");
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
        queryTimeout = settings.seconds("query.seconds", Duration.ofMinutes(1));
        scratch = Files.createDirectories(settings.home().resolve("scratch"));
        Path viewDirectory = settings.home().resolve("data/views");
        http = HttpServer.create(new InetSocketAddress("127.0.0.1", Integer.parseInt(settings.get("http.port"))), 0);
        node = settings.buildNode();
        node.start();
        node.group().openControlSocket(settings.home()); // for fr status, fr backup and fr restore
        views = node.files().follow(Partition.PREFIX, viewDirectory);
        try (Stream<Path> leftovers = Files.walk(scratch)) { // from a killed process
            for (Path file : leftovers.skip(1).sorted(Comparator.reverseOrder()).toList()) {
                Files.delete(file);
            }
        }
        queryDatabase = new Database(viewDirectory, scratch);
        Database database = new Database(viewDirectory, scratch);
        ingester = new Ingester(node.files(), database, partitionLength);
        compactor = new Compactor(node.files(), views, database, retention);
    }

    private void serve() {
        http.setExecutor(Executors.newCachedThreadPool());
        http.createContext("/ready", request -> respond(request, this::readiness));
        http.createContext("/health", request -> respond(request, this::liveness));
        http.createContext("/metrics", request -> respond(request, () -> new Response(200, node.prometheusMetrics())));
        http.createContext("/", request -> respond(request, () -> handle(request)));
        http.start();
        timer.scheduleWithFixedDelay(this::compactIfLeader, 0, 5, SECONDS);
        Runtime.getRuntime().addShutdownHook(new Thread(this::shutDown));
    }

    private Response readiness() {
        boolean isReady = node.group().fullyCaughtUp() && !timer.isShutdown();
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
            if (node.group().isLeader()) {
                compactor.runOnce();
            }
        } catch (Exception e) {
            LOG.warn("The compactor will try again: {}", e.toString());
        }
    }

    private Response handle(HttpExchange request) throws Exception {
        String route =
                request.getRequestMethod() + " " + request.getRequestURI().getPath();
        Matcher batch = BATCH.matcher(route);
        if (batch.matches()) {
            return ingest(request, batch.group(1), Long.parseLong(batch.group(2)));
        }
        return switch (route) {
            case "POST /sql" -> query(request);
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

    /** Receives the batch into a file, so that the batches that wait for a permit use no heap. */
    private Response ingest(HttpExchange request, String producer, long sequence) throws Exception {
        Path body = Files.createTempFile(scratch, "batch", ".csv");
        try (FileChannel file = FileChannel.open(body, StandardOpenOption.WRITE)) {
            file.transferFrom(Channels.newChannel(request.getRequestBody()), 0, MAX_BATCH_BYTES + 1);
            if (file.size() > MAX_BATCH_BYTES) {
                return new Response(413, "Send at most " + MAX_BATCH_BYTES + " bytes");
            }
            return withPermit(batchPermits, () -> {
                boolean isNew = ingester.ingest(producer, sequence, Files.readAllBytes(body));
                return new Response(200, isNew ? "stored" : "already stored");
            });
        } finally {
            Files.delete(body);
        }
    }

    /** The view has every acknowledged batch, and either the inputs or the output of each compaction. */
    private Response query(HttpExchange request) throws Exception {
        byte[] sql = request.getRequestBody().readNBytes(MAX_QUERY_BYTES + 1);
        if (sql.length > MAX_QUERY_BYTES) {
            return new Response(413, "Send at most " + MAX_QUERY_BYTES + " bytes");
        }
        return withPermit(queryPermits, () -> {
            try (FollowedViews.Lease lease = views.acquireCurrent(TIMEOUT);
                    Database.Session session = queryDatabase.open()) {
                session.readFiles(lease, lease.view().files());
                return new Response(
                        200, String.join("\n", session.selectReadOnly(new String(sql, UTF_8), queryTimeout)));
            } catch (SQLTimeoutException e) {
                return new Response(
                        400, "The query took more than " + queryTimeout.toSeconds() + " s; see query.seconds");
            } catch (SQLException e) { // In a batch, this is the node's fault, such as a full disk, and becomes a 503.
                return new Response(400, e.toString());
            }
        });
    }

    private Response withPermit(Semaphore permits, Callable<Response> work) throws Exception {
        if (timer.isShutdown() || !permits.tryAcquire(TIMEOUT.toSeconds(), SECONDS)) {
            return new Response(503, "This node is busy or stopping");
        }
        try {
            return work.call();
        } finally {
            permits.release();
        }
    }

    /** Finishes the running requests and transfers, and then closes the views and the node. */
    private void shutDown() {
        try (node;
                views) {
            timer.shutdown();
            batchPermits.tryAcquire(PERMITS, TIMEOUT.toSeconds(), SECONDS);
            queryPermits.tryAcquire(PERMITS, TIMEOUT.toSeconds(), SECONDS);
            timer.awaitTermination(TIMEOUT.toSeconds(), SECONDS);
            http.stop(1);
            LOG.info(node.group().drain(TIMEOUT) ? "Drained" : "Some transfers will continue after the next start");
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private static void respond(HttpExchange request, Callable<Response> handler) {
        Response response;
        try {
            response = handler.call();
        } catch (IllegalArgumentException e) {
            response = new Response(400, e.getMessage());
        } catch (Ingester.NumberUsedException e) {
            response = new Response(409, e.getMessage());
        } catch (Exception e) {
            response = new Response(503, e.toString());
        }
        byte[] body = response.body().indent(0).getBytes(UTF_8); // ends the last line
        try (request) {
            request.getRequestBody().transferTo(OutputStream.nullOutputStream()); // or the client may miss the response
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
