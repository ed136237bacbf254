package io.filereplication.example;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FilePath;
import io.filereplication.Problem;
import io.filereplication.StorageException;
import io.filereplication.TooFewCopiesException;
import io.filereplication.cluster.Member;
import io.filereplication.cluster.TestCluster;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.StateMachineStorage;
import org.apache.ratis.statemachine.TransactionContext;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.statemachine.impl.SimpleStateMachineStorage;
import org.apache.ratis.statemachine.impl.SingleFileSnapshotInfo;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** A running program that counts rows is upgraded to {@link FilesInsideStateMachine}, one member after another. */
@Timeout(300)
@Tag("long")
class MigrationIT {
    @TempDir
    Path directory;

    private final List<Program> members = new ArrayList<>();
    private TestCluster cluster;

    /** The program before the upgrade. A log entry or a snapshot that it does not understand closes its group. */
    private static final class Rows extends BaseStateMachine {
        private final SimpleStateMachineStorage snapshots = new SimpleStateMachineStorage();
        private final AtomicLong rows = new AtomicLong();

        @Override
        public void initialize(RaftServer server, RaftGroupId group, RaftStorage storage) throws IOException {
            super.initialize(server, group, storage);
            snapshots.init(storage);
            SingleFileSnapshotInfo newest = snapshots.loadLatestSnapshot();
            if (newest != null) {
                byte[] stored = Files.readAllBytes(newest.getFile().getPath());
                assertThat(stored).hasSize(Long.BYTES);
                rows.set(ByteBuffer.wrap(stored).getLong());
                setLastAppliedTermIndex(newest.getTermIndex());
            }
        }

        @Override
        public StateMachineStorage getStateMachineStorage() {
            return snapshots;
        }

        @Override
        public long takeSnapshot() throws IOException {
            TermIndex at = getLastAppliedTermIndex();
            Files.write(
                    snapshots.getSnapshotFile(at.getTerm(), at.getIndex()).toPath(),
                    ByteBuffer.allocate(Long.BYTES).putLong(rows.get()).array());
            snapshots.loadLatestSnapshot();
            return at.getIndex();
        }

        @Override
        public CompletableFuture<Message> applyTransaction(TransactionContext transaction) {
            String added = transaction.getStateMachineLogEntry().getLogData().toStringUtf8();
            rows.addAndGet(Long.parseLong(added));
            updateLastAppliedTermIndex(TermIndex.valueOf(transaction.getLogEntry()));
            return CompletableFuture.completedFuture(Message.EMPTY);
        }
    }

    private final class Program extends Member {
        private boolean isUpgraded;
        private Rows old;
        private FilesInsideServer upgraded;

        Program(RaftPeer peer, Path home, RaftProperties settings) {
            super(peer, home, settings);
            members.add(this);
        }

        @Override
        public void start(RaftGroup group) throws IOException {
            RaftProperties own = serverProperties();
            RaftServerConfigKeys.setStorageDir(own, List.of(raftDirectory().toFile()));
            if (isUpgraded) {
                try {
                    upgraded = new FilesInsideServer(peer(), group, directory(), TestCluster.secrets(), own, false);
                } catch (StorageException e) {
                    throw new IOException(e);
                }
                adopt(upgraded.server(), upgraded);
                return;
            }
            old = new Rows();
            List<RaftPeer> withoutDataStream = group.getPeers().stream()
                    .map(peer ->
                            RaftPeer.newBuilder(peer).setDataStreamAddress("").build())
                    .toList();
            serve(
                    RaftServer.newBuilder()
                            .setGroup(RaftGroup.valueOf(group.getGroupId(), withoutDataStream))
                            .setProperties(own)
                            .setStateMachine(old),
                    () -> {});
        }

        void restart(boolean withManifest) throws IOException {
            stop();
            isUpgraded = withManifest;
            start(cluster.group());
        }

        long rows() {
            return isUpgraded ? upgraded.stateMachine().rows() : old.rows.get();
        }

        boolean hasHistory() {
            return upgraded.group().manifest().history() != null;
        }

        void awaitMissing(Program... missing) {
            String names = Stream.of(missing).map(Member::id).sorted().collect(Collectors.joining(","));
            cluster.await(
                    id() + " waits for " + names,
                    () -> upgraded.group().members().here().problemDetails().stream()
                            .anyMatch(problem -> problem.code() == Problem.Code.AWAITING_GROUP
                                    && names.equals(problem.facts().get("members"))));
        }
    }

    @BeforeEach
    void createCluster() {
        RaftProperties properties = TestCluster.properties();
        RaftServerConfigKeys.Snapshot.setAutoTriggerEnabled(properties, true); // also at each stop
        cluster = new TestCluster(directory, 3, properties, Program::new);
    }

    @AfterEach
    void closeCluster() {
        cluster.close();
    }

    private Program n(int number) {
        return members.get(number - 1);
    }

    private void addRow(long total) throws IOException {
        try (RaftClient client = cluster.client()) {
            assertThat(client.io().send(Message.valueOf("1")).isSuccess()).isTrue();
        }
        awaitRows(total);
    }

    private void awaitRows(long total) {
        cluster.await(
                total + " rows",
                () -> members.stream().filter(Member::isRunning).allMatch(member -> member.rows() == total));
    }

    private void putWithRow(Program origin, long total) throws Exception {
        try (FileChange change = origin.upgraded.files().change()) {
            change.put(FilePath.of("a"), Files.writeString(directory.resolve("source"), "a"), Attributes.NONE);
            change.attach("1".getBytes(StandardCharsets.UTF_8)).commit();
        }
        awaitRows(total);
    }

    private void assertNoEntry(Program member) {
        await().during(Duration.ofSeconds(2)).atMost(TestCluster.TIMEOUT).until(() -> !member.hasHistory());
    }

    @Test
    void theFirstEntryWaitsForTheLastMember() throws Exception {
        cluster.start();
        addRow(1);
        Collections.swap(members, 2, members.indexOf((Program) cluster.leader())); // The leader is upgraded last.

        n(1).restart(true);
        assertThat(n(1).upgraded.stateMachine().getLatestSnapshot())
                .as("the old program's snapshot")
                .isNotNull();
        n(1).awaitMissing(n(2), n(3));

        n(2).restart(true);
        addRow(2); // Ratis's transfer gets stuck unless the leader has reconnected.
        cluster.transferLeadership(n(2));
        n(2).awaitMissing(n(3));
        assertNoEntry(n(2));
        addRow(3);

        n(3).restart(true);
        putWithRow(n(3), 4);
        n(1).upgraded.files().awaitLocal(FilePath.of("a"), TestCluster.TIMEOUT).get();

        // With a history, a majority is enough.
        TestCluster.together(members, Member::stop);
        n(1).restart(true);
        n(2).restart(true);
        assertThat(n(1).upgraded.files().get(FilePath.of("a")))
                .as("the file in the new snapshot")
                .isNotNull();
        putWithRow(n(1), 5);
    }

    @Test
    void aMemberCanReturnToTheOldProgramBeforeTheFirstEntry() throws Exception {
        cluster.start();
        addRow(1);
        n(1).restart(true);
        n(2).restart(true);
        addRow(2);
        cluster.transferLeadership(n(2));
        n(2).awaitMissing(n(3));
        assertThatThrownBy(() -> putWithRow(n(2), 3)).isInstanceOf(TooFewCopiesException.class);

        n(1).restart(false);

        n(2).awaitMissing(n(1), n(3));
        n(3).restart(true);
        n(2).awaitMissing(n(1));
        assertNoEntry(n(2));
        addRow(3);
    }

    @Test
    void theOverrideDoesWithoutAMemberThatIsDown() throws Exception {
        cluster.start();
        addRow(1);
        n(3).stop();
        n(1).restart(true);
        n(2).restart(true);
        Program follower = (Program) cluster.followers().get(0);
        follower.awaitMissing(n(3));

        follower.upgraded.group().forceFirstEntry();

        putWithRow(follower, 2);
        n(3).restart(true);
        n(3).upgraded.files().awaitLocal(FilePath.of("a"), TestCluster.TIMEOUT).get();
        awaitRows(2);
    }

    @Test
    void aNewGroupNeedsOnlyAMajority() throws Exception {
        n(1).restart(true);
        n(2).restart(true);

        addRow(1);

        putWithRow(n(1), 2);
    }
}
