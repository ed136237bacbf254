package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.FileReplication;
import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import io.filereplication.s3.S3Endpoint;
import io.filereplication.testing.CapturedLog;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.atomic.AtomicReference;
import java.util.regex.Pattern;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** The log and the metric {@code problems} of a real server have the problems of its status. */
@Tag("slow")
@Timeout(300)
class ProblemListTest {
    private static final Duration TIMEOUT = Duration.ofMinutes(2);
    private static final int GROUPS = 3;

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(TIMEOUT);

    @AutoClose
    private final CapturedLog log = new CapturedLog();

    @Test
    void eachCodeOfTheStatusIsInTheMetricAndInTheLog() throws Exception {
        EmbeddedMember n1 = cluster.member("n1");
        FileReplicationNode node = cluster.start(n1.nodeBuilder(cluster.group(n1)));
        await().atMost(TIMEOUT).until(node.group()::fullyCaughtUp);
        AtomicReference<Optional<String>> sentence = new AtomicReference<>(Optional.of("It is so"));
        Set<Code> logged = EnumSet.allOf(Code.class);
        logged.remove(Code.WORKAROUND_OFF); // logged where it is found, as OtherClassPathTest shows
        logged.remove(Code.MEMBERS_DIFFER); // waits for a minute, as MoveStatusTest shows

        for (Code code : Code.values()) {
            node.group().addProblemSource(code, sentence::get);
        }

        await().atMost(TIMEOUT).untilAsserted(() -> {
            assertThat(codesInMetric(node.plugin())).containsExactlyInAnyOrder(Code.values());
            assertThat(logged)
                    .allSatisfy(code ->
                            assertThat(linesWith("It is so [" + code.id())).hasSize(1));
        });
        assertThat(linesWith("[workaround_off]")).isEmpty();

        sentence.set(Optional.empty());

        await().atMost(TIMEOUT).untilAsserted(() -> {
            assertThat(codesInMetric(node.plugin())).isEmpty();
            assertThat(logged)
                    .allSatisfy(code -> assertThat(linesWith("no longer has the problem [" + code.id()))
                            .isNotEmpty());
        });
    }

    @Test
    void anS3EndpointReportsItsProblemOnceUntilItIsClosed(@TempDir Path directory) throws Exception {
        EmbeddedMember n1 = cluster.member("n1");
        ReplicatedGroup group = cluster.start(n1.nodeBuilder(cluster.group(n1))).group();

        try (S3Endpoint endpoint = endpointWithRejectedKeys(group.files(), directory.resolve("keys"))) {
            assertThat(codesOfKeys(group)).containsExactly(Code.S3_KEYS_REJECTED);

            group.addProblemSource(endpoint::problem);
            group.addProblemSource(Code.S3_KEYS_REJECTED, endpoint::problem);
            assertThat(codesOfKeys(group)).containsExactly(Code.S3_KEYS_REJECTED);
        }
        assertThat(codesOfKeys(group)).isEmpty();

        try (S3Endpoint endpoint = endpointWithRejectedKeys(wrapper(group.files()), directory.resolve("other"))) {
            assertThat(codesOfKeys(group)).isEmpty();

            group.addProblemSource(Code.S3_KEYS_REJECTED, endpoint::problem);
            assertThat(codesOfKeys(group)).containsExactly(Code.S3_KEYS_REJECTED);
        }
        assertThat(codesOfKeys(group)).isEmpty();
    }

    private static S3Endpoint endpointWithRejectedKeys(FileReplication files, Path keys) throws Exception {
        Files.writeString(keys, "[a]\naws_access_key_id = a\naws_secret_access_key = " + "s".repeat(40));
        Files.setPosixFilePermissions(keys, PosixFilePermissions.fromString("rw-------"));
        InetSocketAddress address = new InetSocketAddress(InetAddress.getLoopbackAddress(), 0);
        S3Endpoint endpoint = S3Endpoint.newBuilder(files, address, keys).start();
        Files.setPosixFilePermissions(keys, PosixFilePermissions.fromString("rw-r--r--"));
        await().atMost(TIMEOUT).until(() -> endpoint.problem().isPresent());
        return endpoint;
    }

    /** Like a program's own class, which passes on only the methods that it must implement. */
    private static FileReplication wrapper(FileReplication files) {
        InvocationHandler handler = (proxy, method, arguments) -> method.isDefault()
                ? InvocationHandler.invokeDefault(proxy, method, arguments)
                : method.invoke(files, arguments);
        return (FileReplication) Proxy.newProxyInstance(
                FileReplication.class.getClassLoader(), new Class<?>[] {FileReplication.class}, handler);
    }

    private static List<Code> codesOfKeys(ReplicatedGroup group) {
        return group.members().here().problemDetails().stream()
                .filter(problem -> problem.sentence().contains("old keys stay in use"))
                .map(Problem::code)
                .toList();
    }

    @Test
    void aServerWhoseFilesWaitForOtherServersSaysSo() throws Exception {
        EmbeddedMember n1 = cluster.member("n1");
        FileReplicationServer server = cluster.start(n1.builder(cluster.group(n1, cluster.member("n2"))));

        await().atMost(TIMEOUT).untilAsserted(() -> {
            assertThat(log.warnings()).anyMatch(line -> line.endsWith("[awaiting_group]"));
            assertThat(codesInMetric(server.plugin())).contains(Code.AWAITING_GROUP);
        });
    }

    @Test
    void onlyOneGroupLogsAProblemOfTheWholeProcess() throws Exception {
        EmbeddedMember n1 = cluster.member("n1");
        FileReplicationServer server =
                cluster.start(n1.builder().setStateMachineRegistry(id -> new BaseStateMachine()));
        List<ReplicatedGroup> groups = new ArrayList<>();
        for (int i = 0; i < GROUPS; i++) {
            RaftGroupId id = RaftGroupId.randomId();
            LocalCluster.addGroup(server.server(), RaftGroup.valueOf(id, n1.peer()), false);
            cluster.put(server.group(id), "a");
            groups.add(server.group(id));
        }

        server.server().close();
        // These problems have the same delay as that of the server, and begin later.
        groups.forEach(group -> group.addProblemSource(Code.AWAITING_LEADER, () -> Optional.of("Of " + group)));
        await().atMost(TIMEOUT).until(() -> linesWith(": Of ").size() == GROUPS);
        groups.get(0).parts().context.node().workerFailure.record(new OutOfMemoryError("of the test"));
        awaitTwoPolls(groups);

        assertThat(linesWith("The Raft server is closed")).hasSize(1);
        assertThat(linesWith("[worker_stopped]")).hasSize(1);
    }

    /** A group logs the end of a problem at a later poll than its beginning. */
    private void awaitTwoPolls(List<ReplicatedGroup> groups) {
        AtomicReference<Optional<String>> marker = new AtomicReference<>(Optional.of("A marker"));
        groups.forEach(group -> group.addProblemSource(marker::get));
        await().atMost(TIMEOUT).until(() -> linesWith("[unknown]").size() == GROUPS);
        marker.set(Optional.empty());
        await().atMost(TIMEOUT).until(() -> linesWith("[unknown]").size() == 2 * GROUPS);
    }

    private List<String> linesWith(String text) {
        return log.lines().stream().filter(line -> line.contains(text)).toList();
    }

    private static List<Code> codesInMetric(FileReplicationPlugin plugin) {
        return Pattern.compile("(?m)^file_replication_problems\\{.*code=\"(\\w+)\"} [1-9]")
                .matcher(plugin.prometheusMetrics())
                .results()
                .map(series -> Code.valueOf(series.group(1).toUpperCase(Locale.ROOT)))
                .toList();
    }
}
