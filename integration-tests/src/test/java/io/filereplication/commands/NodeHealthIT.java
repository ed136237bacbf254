package io.filereplication.commands;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.filereplication.cluster.Commands;
import io.filereplication.testing.FreePorts;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.thirdparty.com.google.protobuf.Value;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A node that cannot work reports its problem. If only a restart helps, its process ends. */
@Tag("long")
class NodeHealthIT {
    private static final Path PRLIMIT = Path.of("/usr/bin/prlimit");
    private static final Duration TIMEOUT = Duration.ofMinutes(2);

    @TempDir
    static Path home;

    private static final String HTTP = "127.0.0.1:" + FreePorts.next();
    private static final HttpClient CLIENT = HttpClient.newHttpClient();
    private static final Map<String, Process> NODES = new HashMap<>();
    private static Commands commands;

    @BeforeAll
    static void start() throws Exception {
        commands = new Commands(home);
        startNode("n1", "--http", HTTP);
        startNode("n2");
        startNode("n3");
        commands.awaitWell("n1");
    }

    @AfterAll
    static void stop() throws Exception {
        commands.close();
    }

    private static void startNode(String id, String... more) throws IOException {
        List<String> arguments = new ArrayList<>(List.of(
                "node",
                "--dir",
                Files.createDirectories(commands.directory(id)).toString(),
                "--id",
                id,
                "--secrets",
                home.resolve("secret").toString(),
                Commands.TRUSTED_NETWORK));
        arguments.addAll(more.length > 0 ? List.of(more) : List.of("--http", "off"));
        for (String member : List.of("n1", "n2", "n3")) {
            arguments.addAll(List.of("--peer", commands.peer(member)));
        }
        // After the pause in the test, Ratis closes only the server of n3.
        if (id.equals("n3")) {
            arguments.addAll(List.of("-D", "raft.server.close.threshold=5s"));
        }
        List<String> command = commands.command(arguments);
        // A limit on the size of the node's files does not apply to a pipe, so its last message is never cut off.
        command.addAll(0, List.of("bash", "-c", "exec \"$@\" > >(cat) 2>&1", "bash"));
        NODES.put(id, commands.launch(id, command));
    }

    @Test
    void aNodeThatHearsOfNoLeaderIsNotReadyAndOneThatWasPausedForTooLongEnds() throws Exception {
        Process n2 = NODES.get("n2");
        Process n3 = NODES.get("n3");
        commands.expectDeath("n3");
        signal("-STOP", n2);
        signal("-STOP", n3);

        commands.await("n1 is not ready", () -> get("/ready").statusCode() == 503);

        assertThat(get("/ready").body()).contains("No leader for");
        assertThat(get("/health").statusCode()).as("a restart does not help").isEqualTo(200);
        assertThat(get("/").body())
                .contains(
                        "problem  n2 does not answer: no answer within 2000 ms. Last contact: ",
                        "problem  n3 does not answer");
        Commands.Result status = commands.on("n1", "status", "--local", "--check", "--json");
        assertThat(status.code()).isEqualTo(8);
        Map<String, Value> member = status.json()
                .get(0)
                .get("members")
                .getListValue()
                .getValues(0)
                .getStructValue()
                .getFieldsMap();
        assertThat(member.get("fully_caught_up").getBoolValue()).isFalse();
        assertThat(member.get("problems").getListValue().getValues(0).getStringValue())
                .startsWith("No leader for");

        signal("-CONT", n2);
        signal("-CONT", n3);

        commands.await("n1 is ready", () -> get("/ready").statusCode() == 200);
        commands.await("Ratis has noticed a pause of n3", () -> n3.waitFor(10, TimeUnit.SECONDS) || endsAfterPause(n3));
        assertEndsWith("n3", "n3 has ended: The Raft server is closed");
        startNode("n3");
        commands.awaitWell("n1");
    }

    /** A limit on the size of files has the same effect as a full disk, and needs no root rights. */
    @Test
    void aNodeWhoseRaftLogCannotBeWrittenEndsAndCatchesUpAfterARestart() throws Exception {
        assumeTrue(Files.isExecutable(PRLIMIT), "needs prlimit");
        Process n2 = NODES.get("n2");
        commands.expectDeath("n2");
        run(PRLIMIT.toString(), "--pid", Long.toString(n2.pid()), "--fsize=4096");

        for (String path : List.of("a/file", "a/second", "a/third")) {
            List<String> put = new ArrayList<>(
                    List.of("put", commands.file("source", "content").toString(), path));
            for (int i = 0; i < 8; i++) {
                put.addAll(List.of("--attribute", "k" + i + "=" + "x".repeat(200)));
            }
            commands.on("n1", put.toArray(String[]::new)).succeeds();
        }

        assertEndsWith("n2", "n2 has ended: The Raft log cannot be written: File too large");
        startNode("n2");
        commands.awaitWell("n1");
        commands.awaitText("n2", "a/file", "content");
    }

    private static void assertEndsWith(String id, String sentence) throws Exception {
        assertThat(commands.awaitExit(id)).isEqualTo(1);
        Path log = commands.directory(id).resolve("log");
        commands.await(
                "the log has \"" + sentence + '"', () -> Files.readString(log).contains(sentence));
    }

    /** Ratis notices only pauses that begin while its monitor sleeps, which is nearly always. */
    private static boolean endsAfterPause(Process node) throws Exception {
        signal("-STOP", node);
        node.waitFor(6, TimeUnit.SECONDS);
        signal("-CONT", node);
        return node.waitFor(10, TimeUnit.SECONDS);
    }

    private static void signal(String signal, Process process) throws Exception {
        run("kill", signal, Long.toString(process.pid()));
    }

    private static void run(String... command) throws Exception {
        assertThat(new ProcessBuilder(command).inheritIO().start().waitFor()).isZero();
    }

    private static HttpResponse<String> get(String path) throws IOException, InterruptedException {
        HttpRequest request = HttpRequest.newBuilder(URI.create("http://" + HTTP + path))
                .timeout(TIMEOUT)
                .build();
        return CLIENT.send(request, HttpResponse.BodyHandlers.ofString());
    }
}
