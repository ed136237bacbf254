package io.filereplication.plugin;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FilePath;
import io.filereplication.Problem;
import io.filereplication.cli.Said;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.SetConfigurationRequest;
import org.apache.ratis.retry.RetryPolicies;
import org.apache.ratis.server.DivisionInfo;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.storage.FileInfo;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.statemachine.impl.SimpleStateMachineStorage;
import org.apache.ratis.statemachine.impl.SingleFileSnapshotInfo;
import org.apache.ratis.util.MD5FileUtil;
import org.apache.ratis.util.TimeDuration;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** The manual's advice keeps the application's own group running, and the status says if Ratis has closed it. */
@Timeout(300)
@Tag("long")
class ApplicationGroupHealthTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(90);
    private static final String CLOSED = "application_group_closed";
    private static final String NO_PAUSE = "has no pause()";

    @TempDir
    Path directory;

    private final RaftGroupId id = RaftGroupId.randomId();
    private final Map<EmbeddedMember, FileReplicationServer> servers = new HashMap<>();
    private final ByteArrayOutputStream log = new ByteArrayOutputStream();
    private final PrintStream standardError = System.err;
    private Consumer<RaftProperties> settings = FileReplicationConfigKeys::applyRecommendedExceptSnapshots;
    private Consumer<FileReplicationPlugin.Builder> options = plugin -> {};
    private EmbeddedMember n1;
    private EmbeddedMember n2;
    private EmbeddedMember n3;

    @BeforeEach
    void createMembers() throws IOException {
        System.setErr(new PrintStream(log, true, UTF_8));
        n1 = EmbeddedMember.of("n1", directory);
        n2 = EmbeddedMember.of("n2", directory);
        n3 = EmbeddedMember.of("n3", directory);
    }

    @AfterEach
    void stop() {
        System.setErr(standardError);
        standardError.print(log.toString(UTF_8));
        servers.values().forEach(FileReplicationServer::close);
    }

    @Test
    void withTheChecklistAStateMachineWithoutPauseGetsANewMember() throws Exception {
        restartTheOnlyMemberTwice();
        start(n2);

        setMembers(List.of(n1.peer(), n2.peer()), List.of());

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
        var unused = servers.get(n1)
                .server()
                .setConfigurationAsync(new SetConfigurationRequest(
                        ClientId.randomId(), n1.peer().getId(), id, 0, List.of(n1.peer(), n2.peer())));

        await().atMost(TIMEOUT).untilAsserted(() -> assertThat(codes(n2)).contains(CLOSED));
    }

    @Test
    void shippedSnapshotsNeedNoPause() throws Exception {
        settings = FileReplicationConfigKeys::applyRecommended;
        options = FileReplicationPlugin.Builder::shipSnapshots;
        restartTheOnlyMemberTwice();
        start(n2);

        setMembers(List.of(n1.peer(), n2.peer()), List.of());

        awaitWriteOn(n2);
        assertThat(log.toString(UTF_8)).doesNotContain(NO_PAUSE);
    }

    @Test
    void aReadReplicaThatListsItselfSurvivesAnElectionAndOneWithoutPeersIsReported() throws Exception {
        start(n1, n1.peer());
        awaitPutOn(n1, "first");
        start(n2, listener(n2));
        start(n3);
        setMembers(List.of(n1.peer()), List.of(listener(n2), listener(n3)));
        awaitWriteOn(n3);
        awaitPutOn(n3, "before");

        // A new term starts the election timer of n3, which then expires while the leader is down again.
        servers.get(n1).close();
        start(n1, n1.peer());
        awaitWriteOn(n2);
        await().atMost(TIMEOUT).until(() -> own(n3).getCurrentTerm() == own(n1).getCurrentTerm());
        servers.get(n1).close();
        await().atMost(TIMEOUT).untilAsserted(() -> assertThat(codes(n3)).contains(CLOSED));
        start(n1, n1.peer());

        awaitWriteOn(n2);
        awaitPutOn(n2, "after");
        assertThat(own(n2).isListener()).isTrue();
        assertThat(codes(n2)).doesNotContain(CLOSED);
        await().atMost(TIMEOUT).untilAsserted(() -> {
            Said status = checkStatus();
            assertThat(status.out()).contains(CLOSED);
            assertThat(status.code()).isNotZero();
        });

        // The runbook's repair.
        servers.get(n3).close();
        start(n3, listener(n3));
        awaitWriteOn(n3);
        await().atMost(TIMEOUT).untilAsserted(() -> checkStatus().succeeds());
    }

    @Test
    void theClosedGroupOfARemovedFollowerOrLeaderIsNoProblem() throws Exception {
        start(n1, n1.peer());
        start(n2);
        start(n3);
        setMembers(List.of(n1.peer(), n2.peer()), List.of());
        setMembers(List.of(n1.peer(), n2.peer(), n3.peer()), List.of());

        setMembers(List.of(n1.peer(), n2.peer()), List.of());
        await().atMost(TIMEOUT).until(() -> !own(n3).isAlive());
        setMembers(List.of(n2.peer()), List.of());
        await().atMost(TIMEOUT).until(() -> !own(n1).isAlive());

        assertThat(List.of(checkNow(n1), checkNow(n3))).containsOnly(Optional.empty());
        servers.get(n2).close();
        assertThat(List.of(checkNow(n1), checkNow(n3))).as("without a leader").containsOnly(Optional.empty());
        assertThat(log.toString(UTF_8)).doesNotContain(CLOSED);
    }

    private Optional<Problem> checkNow(EmbeddedMember member) {
        HostedGroup group = servers.get(member).group(id).parts().beside().orElseThrow().hosted;
        assertThat(group.owner().wantedMembers(group)).as("a new survey").succeedsWithin(TIMEOUT);
        return group.owner().summary(id).applicationProblem();
    }

    /** Each stop takes a snapshot, and each start closes a segment of the log, which Ratis can then purge. */
    private void restartTheOnlyMemberTwice() throws IOException {
        for (int i = 0; i < 2; i++) {
            start(n1, n1.peer());
            awaitWriteOn(n1);
            servers.get(n1).close();
        }
        start(n1, n1.peer());
        awaitWriteOn(n1);
    }

    private void start(EmbeddedMember member, RaftPeer... peers) throws IOException {
        RaftProperties properties = member.properties();
        settings.accept(properties);
        FileReplicationServer server = member.builder(RaftGroup.valueOf(id, peers))
                .setProperties(properties)
                .setStateMachine(new WithoutPause())
                .configurePlugin(options)
                .build();
        servers.put(member, server);
        server.start();
    }

    private static RaftPeer listener(EmbeddedMember member) {
        return RaftPeer.newBuilder(member.peer())
                .setStartupRole(RaftPeerRole.LISTENER)
                .build();
    }

    private DivisionInfo own(EmbeddedMember member) throws IOException {
        return servers.get(member).server().getDivision(id).getInfo();
    }

    private List<String> codes(EmbeddedMember member) {
        return servers.get(member).group(id).members().here().problemDetails().stream()
                .map(problem -> problem.code().id())
                .toList();
    }

    private Said checkStatus() {
        return Said.run(
                "", List.of("status", "--check", "--json", "--dir", n1.data().toString()));
    }

    private void setMembers(List<RaftPeer> voters, List<RaftPeer> listeners) throws IOException {
        try (RaftClient client = newClient()) {
            assertThat(client.admin().setConfiguration(voters, listeners).isSuccess())
                    .isTrue();
        }
    }

    /** Writes to the application's group, and waits until {@code member} has applied the entry. */
    private void awaitWriteOn(EmbeddedMember member) throws IOException {
        try (RaftClient client = newClient()) {
            long index = client.io().send(Message.valueOf("a write")).getLogIndex();
            await().atMost(TIMEOUT).until(() -> own(member).getLastAppliedIndex() >= index);
        }
    }

    /** Puts a file on n1, and waits until {@code member} has it. */
    private void awaitPutOn(EmbeddedMember member, String path) throws Exception {
        ReplicatedGroup group = servers.get(n1).group(id);
        await().atMost(TIMEOUT).until(group::fullyCaughtUp);
        group.files().put(FilePath.of(path), Files.writeString(directory.resolve("source"), path), Attributes.NONE);
        await().atMost(TIMEOUT)
                .until(() -> Files.exists(member.data().resolve("files").resolve(path)));
    }

    private RaftClient newClient() {
        return RaftClient.newBuilder()
                .setRaftGroup(RaftGroup.valueOf(id, n1.peer()))
                .setProperties(new RaftProperties())
                .setRetryPolicy(
                        RetryPolicies.retryUpToMaximumCountWithFixedSleep(400, TimeDuration.ONE_SECOND.multiply(0.2)))
                .build();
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
