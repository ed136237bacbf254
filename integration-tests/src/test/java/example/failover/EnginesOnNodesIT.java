package example.failover;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import com.sun.net.httpserver.HttpServer;
import example.failover.Outcome.Status;
import example.failover.Request.Behaviour;
import example.failover.Request.Way;
import io.filereplication.cluster.Jvm;
import io.filereplication.cluster.Member;
import io.filereplication.cluster.TestCluster;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.testing.FreePorts;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Executors;
import java.util.stream.Collectors;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.function.Executable;

/**
 * The second tier of the contract. Each instance is a process with a real node, and the writer is killed or frozen.
 * {@code -Dengines.rounds} is the number of kills and of freezes for each engine.
 */
@EnabledOnOs(OS.LINUX)
@Tag("long")
class EnginesOnNodesIT extends EngineContract {
    private static final int ROUNDS = Integer.getInteger("engines.rounds", 2);
    private static final HttpClient HTTP = HttpClient.newHttpClient();

    @AutoClose
    private TestCluster cluster;

    @Override
    void start(Store.Engine engine) throws Exception {
        cluster = new TestCluster(directory, 3);
        List<Remote> instances = cluster.members().stream()
                .map(member -> new Remote(member, engine))
                .toList();
        for (Remote instance : instances) {
            instance.fork();
        }
        instances.forEach(this::admit);
    }

    @Override
    List<Executable> failOvers() {
        List<Executable> actions = new ArrayList<>();
        for (int round = 0; round < ROUNDS; round++) {
            actions.add(this::killTheWriter);
            actions.add(this::freezeTheWriter);
        }
        return actions;
    }

    private void killTheWriter() throws Exception {
        Remote writer = (Remote) awaitWriter();
        reachable.remove(writer);
        writer.member.kill();
        awaitWriter();
        writer.fork();
        admit(writer);
    }

    private void freezeTheWriter() throws Exception {
        Remote writer = (Remote) awaitWriter();
        reachable.remove(writer);
        writer.signal("STOP");
        awaitWriter();
        writer.signal("CONT");
        admit(writer);
    }

    private void admit(Remote instance) {
        Awaitility.await("the start of " + instance.member)
                .atMost(TestCluster.LONG_TIMEOUT)
                .until(() -> instance.handle(append(Way.SUBMIT, Behaviour.REFUSES))
                        .text()
                        .contains(Request.PLANNED));
        reachable.add(instance);
    }

    /** A fault can lose the reply to a command, but no instance may redirect it. */
    @Override
    void assertAvailability() {
        assertThat(calls).noneMatch(call -> call.outcome().status() == Status.NOT_WRITER);
        System.out.println(calls.stream()
                .filter(EngineContract::isValid)
                .collect(Collectors.groupingBy(
                        call -> call.request().way() + " " + call.outcome().status(), Collectors.counting())));
    }

    private final class Remote implements Instance {
        final Member member;
        private final Store.Engine engine;
        private final int port = FreePorts.next();
        private long pid;

        Remote(Member member, Store.Engine engine) {
            this.member = member;
            this.engine = engine;
        }

        void fork() throws IOException {
            Path secret = Files.createDirectories(member.directory()).resolve("secret");
            Files.writeString(
                    secret,
                    "k1:" + Base64.getEncoder().encodeToString("the secret of this test's cluster".getBytes(UTF_8)));
            Files.setPosixFilePermissions(secret, PosixFilePermissions.fromString("rw-------"));
            String peers = cluster.members().stream()
                    .map(each -> each.id() + "=" + each.peer().getAddress() + ":"
                            + Member.port(each.peer().getDataStreamAddress()))
                    .collect(Collectors.joining(","));
            List<String> command = Jvm.command(
                    "--enable-native-access=ALL-UNNAMED",
                    "--sun-misc-unsafe-memory-access=allow",
                    Service.class.getName(),
                    engine.name(),
                    member.directory().toString(),
                    peers,
                    Integer.toString(port),
                    checkpoints.directory().toString());
            pid = member.fork(new ProcessBuilder(command)
                            .redirectErrorStream(true)
                            .redirectOutput(ProcessBuilder.Redirect.appendTo(
                                    member.log().toFile())))
                    .pid();
        }

        void signal(String name) throws IOException, InterruptedException {
            assertThat(new ProcessBuilder("sh", "-c", "kill -" + name + " " + pid)
                            .start()
                            .waitFor())
                    .isZero();
        }

        @Override
        public Outcome handle(Request request) throws InterruptedException {
            HttpRequest post = HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + port))
                    .POST(BodyPublishers.ofString(request.toString()))
                    .timeout(TestCluster.LONG_TIMEOUT)
                    .build();
            try {
                return Outcome.parse(HTTP.send(post, BodyHandlers.ofString()).body());
            } catch (IOException e) {
                return new Outcome(Status.UNKNOWN, e.toString());
            }
        }
    }

    /** The process of an instance. */
    static final class Service {
        private Service() {}

        public static void main(String[] args) throws Exception {
            Path home = Path.of(args[1]);
            String name = home.getFileName().toString();
            FileReplicationNode node = FileReplicationNode.newBuilder()
                    .configure(home, Map.of("node.machine", name, "node.peers", args[2], "node.join", "true"))
                    .build();
            node.start();
            Store store = Store.Engine.valueOf(args[0])
                    .start(new Checkpoints(Path.of(args[4])).keepFrom(node.files()), name, home.resolve("db"));

            HttpServer server = HttpServer.create(
                    new InetSocketAddress(InetAddress.ofLiteral("127.0.0.1"), Integer.parseInt(args[3])), 0);
            server.setExecutor(Executors.newCachedThreadPool());
            server.createContext("/", exchange -> {
                try (exchange) {
                    Request request =
                            Request.parse(new String(exchange.getRequestBody().readAllBytes(), UTF_8));
                    byte[] outcome = store.handle(request).toString().getBytes(UTF_8);
                    exchange.sendResponseHeaders(200, outcome.length);
                    exchange.getResponseBody().write(outcome);
                }
            });
            server.start();
        }
    }
}
