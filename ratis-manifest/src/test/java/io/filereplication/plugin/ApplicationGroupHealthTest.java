package io.filereplication.plugin;

import static io.filereplication.plugin.EmbeddedMember.peersOf;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.Problem;
import io.filereplication.cli.Said;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.SetConfigurationRequest;
import org.apache.ratis.server.DivisionInfo;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.storage.FileInfo;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.statemachine.impl.SimpleStateMachineStorage;
import org.apache.ratis.statemachine.impl.SingleFileSnapshotInfo;
import org.apache.ratis.util.MD5FileUtil;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The manual's advice keeps the application's own group running, and the status says if Ratis has closed it. */
@Timeout(300)
@Tag("long")
class ApplicationGroupHealthTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(90);
    private static final String CLOSED = "application_group_closed";
    private static final String NO_PAUSE = "has no pause()";

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(TIMEOUT);

    private final RaftGroupId id = cluster.id();
    private final EmbeddedMember n1 = cluster.member("n1");
    private final EmbeddedMember n2 = cluster.member("n2");
    private final EmbeddedMember n3 = cluster.member("n3");
    private final ByteArrayOutputStream log = new ByteArrayOutputStream();
    private final PrintStream standardError = System.err;
    private Consumer<RaftProperties> settings = FileReplicationConfigKeys::applyRecommendedExceptSnapshots;
    private Consumer<FileReplicationPlugin.Builder> options = plugin -> {};

    @BeforeEach
    void captureLog() {
        System.setErr(new PrintStream(log, true, UTF_8));
    }

    @AfterEach
    void printLog() {
        System.setErr(standardError);
        standardError.print(log.toString(UTF_8));
    }

    @Test
    void withTheChecklistAStateMachineWithoutPauseGetsANewMember() throws Exception {
        restartTheOnlyMemberTwice();
        start(n2);

        setMembers(peersOf(n1, n2), List.of());

        awaitWriteOn(n2);
        assertThat(log.toString(UTF_8)).doesNotContain(NO_PAUSE);
    }

    @Test
    void withPurgesTheStartWarnsOfTheMissingPauseAndTheStatusReportsTheClosedGroup() throws Exception {
        settings = FileReplicationConfigKeys::applyRecommended;
        restartTheOnlyMemberTwice();
        log.reset();
        start(n2);
        assertThat(log.toString(UTF_8)).containsOnlyOnce(NO_PAUSE).contains(WithoutPause.class.getName());

        // The change never completes.
        var _ = cluster.server(n1)
                .server()
                .setConfigurationAsync(
                        new SetConfigurationRequest(ClientId.randomId(), n1.id(), id, 0, peersOf(n1, n2)));

        await().atMost(TIMEOUT).untilAsserted(() -> assertThat(codes(n2)).contains(CLOSED));
        await().atMost(TIMEOUT).untilAsserted(() -> {
            Said status = checkStatus(n2);
            assertThat(status.out()).contains(CLOSED);
            assertThat(status.code()).isNotZero();
        });
    }

    @Test
    void shippedSnapshotsNeedNoPause() throws Exception {
        settings = FileReplicationConfigKeys::applyRecommended;
        options = FileReplicationPlugin.Builder::shipSnapshots;
        restartTheOnlyMemberTwice();
        start(n2);

        setMembers(peersOf(n1, n2), List.of());

        awaitWriteOn(n2);
        assertThat(log.toString(UTF_8)).doesNotContain(NO_PAUSE);
    }

    @Test
    void aReadReplicaSurvivesAnElectionEvenIfItStartedWithoutPeers() throws Exception {
        start(n1, n1);
        awaitPutOn(n1, "first");
        start(n2, n2.asListener());
        start(n3);
        setMembers(peersOf(n1), peersOf(n2.asListener(), n3.asListener()));
        awaitWriteOn(n3);
        awaitPutOn(n3, "before");

        // A new term starts the election timer of n3, which then expires while the leader is down again.
        cluster.stop(n1);
        start(n1, n1);
        awaitWriteOn(n2);
        await().atMost(TIMEOUT).until(() -> own(n3).getCurrentTerm() == own(n1).getCurrentTerm());
        cluster.stop(n1);
        await().atMost(TIMEOUT).until(() -> codes(n3).contains("no_leader"));
        long downSince = System.nanoTime();
        long timerNanos =
                2L * cluster.server(n3).server().getDivision(id).properties().maxRpcTimeoutMs() * 1_000_000;
        await().atMost(TIMEOUT).until(() -> System.nanoTime() - downSince > timerNanos);
        start(n1, n1);

        awaitWriteOn(n2);
        awaitWriteOn(n3);
        awaitPutOn(n3, "after");
        assertThat(own(n2).isListener()).isTrue();
        assertThat(log.toString(UTF_8)).doesNotContain(CLOSED);

        cluster.stop(n3);
        start(n3);
        awaitWriteOn(n3);
        await().atMost(TIMEOUT).untilAsserted(() -> checkStatus(n1).succeeds());
    }

    @Test
    void theClosedGroupOfARemovedFollowerOrLeaderIsNoProblem() throws Exception {
        start(n1, n1);
        start(n2);
        start(n3);
        setMembers(peersOf(n1, n2), List.of());
        setMembers(peersOf(n1, n2, n3), List.of());

        setMembers(peersOf(n1, n2), List.of());
        await().atMost(TIMEOUT).until(() -> !own(n3).isAlive());
        setMembers(peersOf(n2), List.of());
        await().atMost(TIMEOUT).until(() -> !own(n1).isAlive());

        assertThat(List.of(checkNow(n1), checkNow(n3))).containsOnly(Optional.empty());
        cluster.stop(n2);
        assertThat(List.of(checkNow(n1), checkNow(n3))).as("without a leader").containsOnly(Optional.empty());
        assertThat(log.toString(UTF_8)).doesNotContain(CLOSED);
    }

    private Optional<Problem> checkNow(EmbeddedMember member) {
        HostedGroup group = cluster.server(member).group(id).parts().beside().orElseThrow().hosted;
        assertThat(group.owner().wantedMembers(group)).as("a new survey").succeedsWithin(TIMEOUT);
        return group.owner().summary(id).applicationProblem();
    }

    /** Each stop takes a snapshot, and each start closes a segment of the log, which Ratis can then purge. */
    private void restartTheOnlyMemberTwice() throws IOException {
        for (int i = 0; i < 2; i++) {
            start(n1, n1);
            awaitWriteOn(n1);
            cluster.stop(n1);
        }
        start(n1, n1);
        awaitWriteOn(n1);
    }

    private void start(EmbeddedMember member, EmbeddedMember... listed) throws IOException {
        RaftProperties properties = member.properties();
        settings.accept(properties);
        cluster.start(member.builder(cluster.group(listed))
                .setProperties(properties)
                .setStateMachine(new WithoutPause())
                .configurePlugin(options));
    }

    private DivisionInfo own(EmbeddedMember member) throws IOException {
        return cluster.server(member).server().getDivision(id).getInfo();
    }

    private List<String> codes(EmbeddedMember member) {
        return cluster.server(member).group(id).members().here().problemDetails().stream()
                .map(problem -> problem.code().id())
                .toList();
    }

    private Said checkStatus(EmbeddedMember member) {
        return Said.run(
                "",
                List.of("status", "--check", "--json", "--dir", member.data().toString()));
    }

    private void setMembers(List<RaftPeer> voters, List<RaftPeer> listeners) throws IOException {
        try (RaftClient client = cluster.newClient(n1)) {
            assertThat(client.admin().setConfiguration(voters, listeners).isSuccess())
                    .isTrue();
        }
    }

    /** Writes to the application's group, and waits until {@code member} has applied the entry. */
    private void awaitWriteOn(EmbeddedMember member) throws IOException {
        try (RaftClient client = cluster.newClient(n1)) {
            long index = client.io().send(Message.valueOf("a write")).getLogIndex();
            await().atMost(TIMEOUT).until(() -> own(member).getLastAppliedIndex() >= index);
        }
    }

    /** Puts a file on n1, and waits until {@code member} has it. */
    private void awaitPutOn(EmbeddedMember member, String path) throws Exception {
        cluster.put(cluster.server(n1).group(id), path);
        cluster.awaitFile(member, path);
    }

    /** Takes and loads snapshots like Ratis's examples. Its only state is the applied index. */
    private static final class WithoutPause extends BaseStateMachine {
        private final SimpleStateMachineStorage storage = new SimpleStateMachineStorage();

        @Override
        public void initialize(RaftServer server, RaftGroupId group, RaftStorage raftStorage) throws IOException {
            super.initialize(server, group, raftStorage);
            storage.init(raftStorage);
            reinitialize();
        }

        @Override
        public void reinitialize() {
            SingleFileSnapshotInfo snapshot = storage.loadLatestSnapshot();
            if (snapshot != null) {
                setLastAppliedTermIndex(snapshot.getTermIndex());
            }
        }

        @Override
        public SimpleStateMachineStorage getStateMachineStorage() {
            return storage;
        }

        @Override
        public long takeSnapshot() throws IOException {
            TermIndex last = getLastAppliedTermIndex();
            Path file = Files.writeString(
                    storage.getSnapshotFile(last.getTerm(), last.getIndex()).toPath(), "state");
            FileInfo info = new FileInfo(file, MD5FileUtil.computeAndSaveMd5ForFile(file.toFile()));
            storage.updateLatestSnapshot(new SingleFileSnapshotInfo(info, last));
            return last.getIndex();
        }
    }
}
