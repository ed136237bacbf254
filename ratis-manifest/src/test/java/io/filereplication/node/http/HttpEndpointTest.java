package io.filereplication.node.http;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FileEvents;
import io.filereplication.FilePath;
import io.filereplication.plugin.EmbeddedMember;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.plugin.LocalCluster;
import io.filereplication.testing.FreePorts;
import io.filereplication.testing.PrometheusParser;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The HTTP responses of a real node, also while other clients block their connections. */
@Tag("slow")
class HttpEndpointTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    @AutoClose
    private final LocalCluster cluster = new LocalCluster();

    private final Path directory = cluster.directory();
    private final CompletableFuture<Boolean> caughtUp = new CompletableFuture<>();
    private final HttpClient client =
            HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    private FileReplicationNode node;
    private HttpEndpoint endpoint;

    @BeforeEach
    void open() throws IOException {
        EmbeddedMember member = cluster.member("n1");
        node = cluster.build(member.nodeBuilder(cluster.group(member)).setEvents(new FileEvents() {
            @Override
            public void onReadinessChanged(boolean ready) {
                caughtUp.complete(ready);
            }
        }));
        endpoint = HttpEndpoint.open(
                node, "sales", new InetSocketAddress(InetAddress.getLoopbackAddress(), FreePorts.next()));
    }

    @AfterEach
    void close() {
        endpoint.close();
    }

    @Test
    void aNodeThatWasNotStartedIsNeitherUpNorReady() throws Exception {
        HttpResponse<String> health = get("/health");

        assertThat(health.statusCode()).isEqualTo(503);
        assertThat(health.headers().firstValue("Content-Type")).hasValue("application/json");
        assertThat(health.body())
                .isEqualTo(
                        "{\"ok\":false,\"reasons\":[\"The Raft server has not been started\"],\"codes\":[\"raft_stopped\"]}\n");
        assertThat(get("/ready").body()).contains("The Raft server has not been started", "the first scan");
    }

    @Test
    void aNodeThatRunsAndHasEverythingIsUpAndReady() throws Exception {
        node.start();
        assertThat(caughtUp.get(TIMEOUT.toSeconds(), TimeUnit.SECONDS)).isTrue();

        for (String path : List.of("/health", "/ready")) {
            HttpResponse<String> response = get(path);
            assertThat(response.statusCode()).isEqualTo(200);
            assertThat(response.body()).isEqualTo("{\"ok\":true,\"reasons\":[],\"codes\":[]}\n");
        }
    }

    /** Ratis reports the failure only to the state machine. It does not retry, and its server still looks healthy. */
    @Test
    void aNodeWhoseLogCouldNotBeWrittenIsDown() throws Exception {
        node.start();
        assertThat(caughtUp.get(TIMEOUT.toSeconds(), TimeUnit.SECONDS)).isTrue();

        node.server()
                .getDivision(node.group().id())
                .getStateMachine()
                .event()
                .notifyLogFailed(
                        new IOException("Failed to flush log_inprogress_1", new IOException("No space left on device")),
                        null);

        assertIsDown(
                "The Raft log cannot be written: No space left on device; free some space or repair the disk, and restart this node");
    }

    /** Ratis closes its server after a long pause of the process. */
    @Test
    void aNodeWhoseServerClosedItselfIsDown() throws Exception {
        node.start();
        assertThat(caughtUp.get(TIMEOUT.toSeconds(), TimeUnit.SECONDS)).isTrue();

        node.server().close();

        assertIsDown("The Raft server is closed");
    }

    /** Ratis closes a group after an exception in one of its threads. */
    @Test
    void aNodeWhoseGroupClosedItselfIsDown() throws Exception {
        node.start();
        assertThat(caughtUp.get(TIMEOUT.toSeconds(), TimeUnit.SECONDS)).isTrue();

        node.server().getDivision(node.group().id()).close();

        assertIsDown("Ratis has closed the group");
    }

    private void assertIsDown(String reason) throws Exception {
        for (String path : List.of("/health", "/ready")) {
            HttpResponse<String> response = get(path);
            assertThat(response.statusCode()).isEqualTo(503);
            assertThat(response.body()).contains(reason);
        }
        assertThat(node.group().members().here().problems()).anyMatch(problem -> problem.startsWith(reason));
        await().atMost(TIMEOUT).until(() -> !node.group().fullyCaughtUp());
    }

    @Test
    void aClosedNodeIsDown() throws Exception {
        node.start();

        node.close();

        assertThat(get("/health").statusCode()).isEqualTo(503);
        assertThat(get("/ready").statusCode()).isEqualTo(503);
    }

    @Test
    void metricsAreWhatAScraperReads() throws Exception {
        node.start();
        Path source = Files.write(directory.resolve("source"), new byte[] {1, 2, 3});
        node.files().put(FilePath.of("a/b"), source, Attributes.NONE);

        // A reading may be half a second old, so the first responses may not show the put.
        AtomicReference<Map<String, PrometheusParser.Family>> latest = new AtomicReference<>(Map.of());
        await().atMost(TIMEOUT).untilAsserted(() -> {
            HttpResponse<String> response = get("/metrics");
            assertThat(response.statusCode()).isEqualTo(200);
            assertThat(response.headers().firstValue("Content-Type"))
                    .hasValue("text/plain; version=0.0.4; charset=utf-8");
            latest.set(PrometheusParser.parse(response.body()));
            assertThat(latest.get()
                            .get("file_replication_manifest_bytes")
                            .samples()
                            .values())
                    .containsExactly(3.0);
        });
        Map<String, PrometheusParser.Family> families = latest.get();
        assertThat(families.get("file_replication_client_proposals_total")
                        .samples()
                        .keySet())
                .singleElement()
                .satisfies(series -> assertThat(series.labels()).containsEntry("node", "n1"));
    }

    @Test
    void theStatusPageIsForPeople() throws Exception {
        assertThat(get("/").body()).contains("ready    no: The Raft server has not been started");
        node.start();
        assertThat(caughtUp.get(TIMEOUT.toSeconds(), TimeUnit.SECONDS)).isTrue();
        node.files()
                .put(FilePath.of("a/b"), Files.write(directory.resolve("source"), new byte[1_234]), Attributes.NONE);

        assertThat(get("/").body())
                .startsWith("Writable; tolerates no voter failure\nn1@sales ")
                .contains(
                        "  leader, term ",
                        "\nfiles    1, 1,234 bytes\n",
                        "\nready    yes\n",
                        "\nmember   n1  127.0.0.1:");
    }

    @Test
    void aBrowserGetsAPageThatMayLoadNothingElse() throws Exception {
        HttpResponse<String> page = client.send(
                request("/")
                        .header("Accept", "text/html,application/xhtml+xml,*/*;q=0.8")
                        .build(),
                HttpResponse.BodyHandlers.ofString());

        assertThat(page.headers().firstValue("Content-Type")).hasValue("text/html; charset=utf-8");
        assertThat(page.headers().firstValue("Content-Security-Policy").orElseThrow())
                .startsWith("default-src 'none'; style-src 'sha256-");
        assertThat(page.headers().firstValue("Vary").orElseThrow()).isEqualToIgnoringCase("accept");
        assertThat(page.body()).startsWith("<!DOCTYPE html>").contains("n1: The Raft server has not been started");
    }

    @Test
    void onlyReadingIsAllowed() throws Exception {
        HttpRequest post = request("/metrics")
                .POST(HttpRequest.BodyPublishers.ofString("x"))
                .build();
        HttpRequest head = request("/metrics")
                .method("HEAD", HttpRequest.BodyPublishers.noBody())
                .build();

        HttpResponse<String> rejected = client.send(post, HttpResponse.BodyHandlers.ofString());
        HttpResponse<String> seen = client.send(head, HttpResponse.BodyHandlers.ofString());

        assertThat(rejected.statusCode()).isEqualTo(405);
        assertThat(rejected.headers().firstValue("Allow")).hasValue("GET, HEAD");
        assertThat(seen.statusCode()).isEqualTo(200);
        assertThat(seen.body()).isEmpty();
    }

    @Test
    void otherPathsAreNotFound() throws Exception {
        for (String path : List.of("/x", "/metrics/", "/healthz", "/..%2fmetrics", "//metrics")) {
            assertThat(get(path).statusCode()).as(path).isEqualTo(404);
        }
    }

    @ParameterizedTest
    @CsvSource({"/, 200", "/health, 503", "/%68ealth, 503", "/%zz, 404", "/health%, 404"})
    void aClientThatClosesItsSideGetsTheResponse(String path, int status) throws Exception {
        assertThat(sendAndHalfClose("GET " + path + " HTTP/1.1\r\nHost: a\r\n\r\n"))
                .startsWith("HTTP/1.1 " + status)
                .endsWith("\n");
    }

    @Test
    void anIncompleteRequestEndsWithItsClient() throws Exception {
        assertThat(sendAndHalfClose("")).isEmpty();
        assertThat(sendAndHalfClose("GET / HTTP/1.1\r\nContent-Length: 2\r\n\r\n1"))
                .isEmpty();
        assertThat(sendAndHalfClose("GET / HTTP/1.1\r\nHost: a\r\n")).startsWith("HTTP/1.1 400");
    }

    private String sendAndHalfClose(String request) throws IOException {
        try (Socket socket =
                new Socket(endpoint.address().getAddress(), endpoint.address().getPort())) {
            socket.setSoTimeout((int) TIMEOUT.toMillis());
            socket.getOutputStream().write(request.getBytes(StandardCharsets.US_ASCII));
            socket.shutdownOutput();
            return new String(socket.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        }
    }

    @Test
    void requestsThatNeverEndDoNotKeepOthersFromTheirReply() throws Exception {
        List<Socket> stuck = new ArrayList<>();
        try {
            for (int i = 0; i < HttpEndpoint.CONNECTIONS + 50; i++) {
                Socket socket = new Socket(
                        endpoint.address().getAddress(), endpoint.address().getPort());
                stuck.add(socket);
                socket.getOutputStream().write("GET /health HTTP/1.1\r\nHost".getBytes(StandardCharsets.US_ASCII));
                socket.getOutputStream().flush();
            }

            assertThat(get("/health").statusCode()).isEqualTo(503);
        } finally {
            for (Socket socket : stuck) {
                socket.close();
            }
        }
    }

    /** The JDK's HTTP server reads its limits from system properties, which belong to the application. */
    @Test
    void noPropertyOfTheJvmIsChanged() throws Exception {
        assertThat(get("/health").statusCode()).isEqualTo(503);

        assertThat(System.getProperties().stringPropertyNames()).noneMatch(name -> name.contains("httpserver"));
    }

    @Test
    void closingFreesThePortAndIsIdempotent() throws Exception {
        InetSocketAddress address = endpoint.address();
        assertThat(get("/health").statusCode()).isEqualTo(503);

        endpoint.close();
        endpoint.close();

        assertThatThrownBy(() -> get("/health")).isInstanceOf(IOException.class);
        try (HttpEndpoint again = HttpEndpoint.open(node, "sales", address)) {
            assertThat(again.address()).isEqualTo(address);
            assertThat(get("/health").statusCode()).isEqualTo(503);
        }
    }

    @Test
    void anAddressThatIsTakenIsNamed() {
        assertThatThrownBy(() -> HttpEndpoint.open(node, "sales", endpoint.address()))
                .isInstanceOf(IOException.class)
                .hasMessageContaining(String.valueOf(endpoint.address().getPort()))
                .hasMessageContaining("choose another");
    }

    @Test
    void aHostThatIsNotKnownIsNamed() {
        assertThatThrownBy(
                        () -> HttpEndpoint.open(node, "sales", InetSocketAddress.createUnresolved("no.such.host", 0)))
                .isInstanceOf(IOException.class)
                .hasMessageContaining("no.such.host");
    }

    private HttpRequest.Builder request(String path) {
        return HttpRequest.newBuilder(
                        URI.create("http://127.0.0.1:" + endpoint.address().getPort() + path))
                .timeout(TIMEOUT);
    }

    private HttpResponse<String> get(String path) throws IOException, InterruptedException {
        return client.send(request(path).GET().build(), HttpResponse.BodyHandlers.ofString());
    }
}
