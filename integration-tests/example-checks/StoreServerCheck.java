package example.store;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.client.InMemoryFileReplication;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.SecureRandom;
import java.sql.SQLTimeoutException;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDateTime;
import java.time.ZoneOffset;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;

/**
 * Uses one node of the Parquet store as its README describes, on a machine in Tokyo. .ci/example adds this class to its
 * copy of the store, and names the jar of {@code fr} in the variable {@code FR_JAR}.
 */
public final class StoreServerCheck {
    /** Shorter than the time after which the server disconnects a slow client or cancels a query. */
    private static final Duration TIMEOUT = Duration.ofSeconds(50);

    private static final String JAVA = System.getProperty("java.home") + "/bin/java";
    private static final String NOW = LocalDateTime.now(ZoneOffset.UTC).toString();

    private final HttpClient client = HttpClient.newHttpClient();
    private final Path directory = Files.createTempDirectory(Path.of("target"), "cluster");
    private final Path home = directory.resolve("n1");
    private final String secret = "k1:" + HexFormat.of().formatHex(new SecureRandom().generateSeed(32));
    private final Set<Integer> ports = new HashSet<>();
    private final int port = freePort();
    private String addresses = "";

    private StoreServerCheck() throws IOException {}

    public static void main(String[] args) throws Exception {
        StoreServerCheck check = new StoreServerCheck();
        check.aMarkerWithoutADigestAcceptsItsLastNumber();
        check.anEndlessQueryIsCancelled();
        check.anEmptySettingsFileNamesAMissingKey();
        Process node = check.start("n1", check.port);
        try {
            check.aUsedNumberAcceptsOnlyTheSameBatch();
            check.theRestoreOfTheReadmeLetsProducersRepeatTheirBatches();
            check.aTimeIsTheSameInstantInEveryZone();
            check.rowsAreReadCorrectlyOrRejectedWithTheirLine();
            check.aQueryCreatesNoFiles();
            check.aFailureOfTheDiskIsNotBlamedOnTheBatch();
            check.aRemovedNodeIsNotReady();
            check.slowClientsAndQueriesBlockNeitherProbesNorBatches();
        } finally {
            node.destroyForcibly().waitFor();
        }
    }

    private void aMarkerWithoutADigestAcceptsItsLastNumber() throws Exception {
        FileReplication files = new InMemoryFileReplication();
        try (FileChange change = files.change()) {
            change.write(FilePath.of("producers/old"), Attributes.of(Map.of("sequence", "7")), out -> {});
            change.commit();
        }
        Ingester ingester = new Ingester(files, database(), Duration.ofHours(1));
        byte[] row = (NOW + ",old,1").getBytes(UTF_8);
        expect("false true", ingester.ingest("old", 7, row) + " " + ingester.ingest("old", 8, row));
    }

    private void anEndlessQueryIsCancelled() throws Exception {
        try (Database.Session session = database().open()) {
            session.selectReadOnly("SELECT sum(range) FROM range(1000000000000)", Duration.ofSeconds(1));
            throw new AssertionError("The query was not cancelled");
        } catch (SQLTimeoutException expected) {
            // The server responds with 400.
        }
    }

    private void anEmptySettingsFileNamesAMissingKey() throws IOException {
        Files.createFile(directory.resolve("store.properties"));
        try {
            Settings.load(directory).buildNode().close();
            throw new AssertionError("The empty file was accepted");
        } catch (IllegalArgumentException e) {
            expect("Add the key voters to store.properties", e.getMessage());
        }
    }

    private void aUsedNumberAcceptsOnlyTheSameBatch() {
        expect("200 stored", put("used/1", NOW + ",used,1"));
        expect("200 already stored", put("used/1", NOW + ",used,1"));
        expect("409 used has already used the number 1. Send new rows as batch 2", put("used/1", NOW + ",used,10"));
        expect("200 stored", put("used/2", NOW + ",used,10"));
        expect("409 .*", put("used/1", NOW + ",used,10"));
        expect("200 11.0", sql("SELECT sum(value) FROM points"));
    }

    private void theRestoreOfTheReadmeLetsProducersRepeatTheirBatches() throws Exception {
        runReadme("fr backup .*");
        expect("200 stored", put("used/3", NOW + ",used,100"));
        expect("200 stored", put("new/1", NOW + ",new,1000"));
        runReadme("curl .*/compactor/.*|fr restore .*");
        expect("200 11.0", sql("SELECT sum(value) FROM points"));
        expect("200 stored", put("used/3", NOW + ",used,100"));
        expect("200 stored", put("new/1", NOW + ",new,1000"));
        expect("200 1111.0", sql("SELECT sum(value) FROM points"));
    }

    private void aTimeIsTheSameInstantInEveryZone() {
        expect("200 4", sql("SELECT count(*) FROM points WHERE time > now() - INTERVAL 1 HOUR"));
        expect("200 stored", put("zone/1", "2200-03-01 12:00,zone,1\n2200-03-01T14:00:00+02:00,zone,1"));
        expect(
                "200 2200-03-01 12:00:00\\+00\t2",
                sql("SELECT time, count(*) FROM points WHERE time = '2200-03-01 07:00:00-05:00' GROUP BY time"));
    }

    private void rowsAreReadCorrectlyOrRejectedWithTheirLine() {
        String saved = "\uFEFFTime,Series,Value\r\n\r\n2200/3/2 9:05, a , 1e3\r\n"
                + "\"2200-03-02 09:05:00.25 UTC\",\"b,\"\"é\",\"-.5\"\r\n2200-03-03,,\r\n,,\r\n";
        expect("200 stored", put("rows/1", saved));
        expect(
                "200 2200-03-02 09:05:00.00\ta\t1000.0\n2200-03-02 09:05:00.25.00\tb,\"é\t-0.5\n"
                        + "2200-03-03 00:00:00.00\tnull\tnull",
                sql("FROM points WHERE time > '2200-03-02' ORDER BY time"));
        for (String line : List.of(
                "01/02/03 04:05,a,1",
                "2200-02-30 04:05,a,1",
                "2200-03-01 04:05 PM,a,1",
                "1767229200,a,1",
                "2200-03-01;a;1",
                "2200-03-01,a,1,5",
                "2200-03-01,a,\"1,5\"",
                "2200-03-01,a,1d",
                "2200-03-01,a,1e999",
                "2200-03-01,\"a,1")) {
            expect("400 Line 3 .*", put("rows/2", "2200-03-01,a,1\n\n" + line));
        }
        byte[] latin = "2200-03-01,é,1".getBytes(ISO_8859_1);
        expect("400 Line 1 .*UTF-8", send("PUT", "batches/rows/2", latin).join());
        expect("413 .*", send("PUT", "batches/rows/2", new byte[32 << 20]).join());
    }

    private void aQueryCreatesNoFiles() throws IOException {
        Path target = home.resolve("data/views").toRealPath().resolve("written");
        String call = "FROM enable_logging(storage = 'file', storage_path = '" + target + "')";
        expect("400 .*cannot call enable_logging.*", sql("SELECT * " + call));
        expect("400 .*cannot call enable_logging.*", sql("WITH a AS (" + call + ") FROM points, a"));
        expect("400 .*cannot call query.*", sql("FROM query($$" + call + "$$)"));
        expect("400 .*one valid SELECT.*", sql("COPY points TO '" + target + "'"));
        expect("200 3", sql("SELECT count(*) FROM range(3)"));
        expect("false", "" + Files.exists(target));
    }

    /** A producer would drop its batch after the status 400. */
    private void aFailureOfTheDiskIsNotBlamedOnTheBatch() throws IOException {
        Path away = Files.move(home.resolve("scratch"), home.resolve("away"));
        expect("503 .*", put("disk/1", NOW + ",disk,1"));
        Files.move(away, home.resolve("scratch"));
    }

    private void aRemovedNodeIsNotReady() throws Exception {
        int replicaPort = freePort();
        Process replica = start("replica", replicaPort);
        try {
            runShell("fr member remove replica --dir n1");
            awaitReadiness(replica, replicaPort, "503 not ready");
        } finally {
            replica.destroyForcibly().waitFor();
        }
    }

    private void slowClientsAndQueriesBlockNeitherProbesNorBatches() throws IOException {
        String endless = "SELECT sleep_ms(100) FROM range(1000000)";
        List<Socket> clients = new ArrayList<>();
        try {
            for (String request : List.of(
                    "\026\003\001", // the start of a TLS handshake
                    "PUT /batches/slow/1 HTTP/1.1\r\nContent-Length: 100\r\n\r\n2200",
                    "POST /sql HTTP/1.1\r\nContent-Length: " + endless.length() + "\r\n\r\n" + endless)) {
                for (int i = 0; i < 10; i++) {
                    Socket socket = new Socket(InetAddress.getLoopbackAddress(), port);
                    clients.add(socket);
                    socket.getOutputStream().write(request.getBytes(UTF_8));
                }
            }
            for (int sequence = 1; sequence <= 3; sequence++) {
                expect("200 ok", send("GET", "health", new byte[0]).join());
                expect("200 stored", put("fast/" + sequence, NOW + ",fast,1"));
            }
        } finally {
            for (Socket socket : clients) {
                socket.close();
            }
        }
    }

    private Database database() throws Exception {
        return new Database(directory.resolve("views").toAbsolutePath(), directory.toAbsolutePath());
    }

    /** Starts the only voter n1, or a read replica. */
    private Process start(String id, int httpPort) throws Exception {
        Path nodeHome = directory.resolve(id);
        Path scratch = Files.createDirectories(nodeHome.resolve("scratch"));
        Path secretFile = Files.writeString(nodeHome.resolve("secret"), secret);
        Files.setPosixFilePermissions(secretFile, PosixFilePermissions.fromString("rw-------"));
        addresses += "%s.raft=127.0.0.1:%d\n%s.data=127.0.0.1:%d\n".formatted(id, freePort(), id, freePort());
        Files.writeString(
                nodeHome.resolve("store.properties"),
                "id=%s\nvoters=n1\nhttp.port=%d\n%s".formatted(id, httpPort, addresses));
        ProcessBuilder builder = new ProcessBuilder(
                JAVA,
                "-XX:TieredStopAtLevel=1",
                "-XX:+UseSerialGC",
                "-Djava.io.tmpdir=" + scratch,
                "-cp",
                System.getProperty("java.class.path"),
                StoreServer.class.getName(),
                nodeHome.toString());
        builder.environment().put("TZ", "Asia/Tokyo");
        Process node = builder.redirectErrorStream(true)
                .redirectOutput(directory.resolve(id + ".log").toFile())
                .start();
        awaitReadiness(node, httpPort, "200 ok");
        return node;
    }

    private void awaitReadiness(Process node, int httpPort, String expected) throws InterruptedException {
        Instant deadline = Instant.now().plus(Duration.ofMinutes(3));
        while (!send(httpPort, "GET", "ready", new byte[0]).join().equals(expected)) {
            if (node.waitFor(200, TimeUnit.MILLISECONDS) || Instant.now().isAfter(deadline)) {
                node.destroyForcibly();
                throw new AssertionError("The node's readiness has not become " + expected);
            }
        }
    }

    private int freePort() throws IOException {
        try (ServerSocket socket = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            return ports.add(socket.getLocalPort()) ? socket.getLocalPort() : freePort();
        }
    }

    /** Runs the commands of the README that match the pattern. */
    private void runReadme(String pattern) throws Exception {
        runShell(Files.readAllLines(Path.of("README.md")).stream()
                .filter(line -> line.matches(" {4}(" + pattern + ")"))
                .map(line -> line.replace(":8001/", ":" + port + "/"))
                .collect(Collectors.joining("\n")));
    }

    private void runShell(String commands) throws Exception {
        String fr = "fr() { \"$0\" -XX:TieredStopAtLevel=1 -Djava.io.tmpdir=. -jar \"$FR_JAR\" \"$@\"; }\n";
        Process shell = new ProcessBuilder("bash", "-ec", fr + commands, JAVA)
                .directory(directory.toFile())
                .redirectErrorStream(true)
                .redirectOutput(directory.resolve("readme.log").toFile())
                .start();
        if (!shell.waitFor(3, TimeUnit.MINUTES) || shell.exitValue() != 0) {
            shell.destroyForcibly();
            throw new AssertionError("These commands have failed:\n" + commands);
        }
    }

    private String put(String batch, String csv) {
        return send("PUT", "batches/" + batch, csv.getBytes(UTF_8)).join();
    }

    private String sql(String query) {
        return send("POST", "sql", query.getBytes(UTF_8)).join();
    }

    private CompletableFuture<String> send(String method, String path, byte[] body) {
        return send(port, method, path, body);
    }

    /** Returns the status and the body, or the failure. */
    private CompletableFuture<String> send(int httpPort, String method, String path, byte[] body) {
        HttpRequest request = HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + httpPort + "/" + path))
                .method(method, BodyPublishers.ofByteArray(body))
                .timeout(TIMEOUT)
                .build();
        return client.sendAsync(request, BodyHandlers.ofString())
                .thenApply(response ->
                        response.statusCode() + " " + response.body().strip())
                .exceptionally(Throwable::toString);
    }

    private static void expect(String pattern, String actual) {
        if (!actual.matches("(?s)" + pattern)) {
            throw new AssertionError("Expected " + pattern + ", but got " + actual);
        }
    }
}
