package io.filereplication.manifest;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.GroupId;
import io.filereplication.Lsn;
import io.filereplication.ManifestListener;
import io.filereplication.Sha256;
import io.filereplication.client.ChangeResult;
import io.filereplication.client.Writer;
import io.filereplication.client.WriterSettings;
import io.filereplication.cluster.ManifestCluster;
import io.filereplication.cluster.ManifestNode;
import io.filereplication.time.ThreadScheduler;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.util.CodeInjectionForTesting;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** The manifest in a real cluster: installed snapshots, new leaders, and new or restarted nodes. */
@Timeout(value = 120, unit = TimeUnit.SECONDS)
class ManifestClusterIT {
    private static final Duration TIMEOUT = Duration.ofSeconds(30);
    private static final long SNAPSHOT_EVERY = 20;
    /** The test fails if Ratis has not purged its log after this many entries. */
    private static final int MAX_UNTIL_PURGED = 5_000;

    @TempDir
    Path directory;

    private final ThreadScheduler scheduler = new ThreadScheduler("manifest-it", 4);
    private final Map<Manifest, AtomicInteger> replacedBy = new ConcurrentHashMap<>();
    private ManifestCluster cluster;

    @BeforeEach
    void startCluster() throws Exception {
        cluster = new ManifestCluster(
                directory, 3, ManifestCluster.properties(SNAPSHOT_EVERY), this::listenedStateMachine);
        cluster.start();
    }

    @AfterEach
    void stopCluster() throws Exception {
        cluster.close();
        scheduler.close();
    }

    private ManifestStateMachine listenedStateMachine(GroupId group) {
        ManifestStateMachine made = ManifestNode.plain(group);
        AtomicInteger count = new AtomicInteger();
        replacedBy.put(made.manifest(), count);
        made.manifest().addListener(new ManifestListener() {
            @Override
            public void changed(Lsn at, List<FileEntry> puts, List<FileEntry> deletes) {}

            @Override
            public void replaced() {
                count.incrementAndGet();
            }
        });
        return made;
    }

    private int replaced(int node) {
        return replacedBy.get(cluster.manifest(node)).get();
    }

    static Change register(String path) {
        byte[] text = path.getBytes(StandardCharsets.UTF_8);
        Change.Put put = new Change.Put(
                FilePath.of(path),
                Sha256.of(Sha256.newDigest().digest(text)),
                text.length,
                Instant.ofEpochMilli(1),
                Attributes.NONE,
                null);
        return new Change(1, List.of(), List.of(put), ByteString.EMPTY);
    }

    static Change delete(String path) {
        return new Change(1, List.of(new Change.Delete(FilePath.of(path), null)), List.of(), ByteString.EMPTY);
    }

    private Writer writer(int node) {
        return cluster.writer(node, scheduler, WriterSettings.defaults());
    }

    /** Registers each file in its own log entry. */
    private static void registerEach(Writer writer, String prefix, int from, int to) throws InterruptedException {
        for (int i = from; i < to; i++) {
            assertThat(writer.submit(register(prefix + i)).response().join().outcome())
                    .isEqualTo(Outcome.DONE);
        }
    }

    /**
     * Registers files until all {@code holders} have purged the entries that they have now. A node that has not applied later entries
     * then needs a snapshot.
     *
     * @return number of registered files
     */
    private int registerUntilPurged(Writer writer, String prefix, int... holders) throws Exception {
        long last = -1;
        for (int holder : holders) {
            last = Math.max(last, cluster.division(holder).getRaftLog().getNextIndex() - 1);
        }
        int registered = 0;
        while (!haveOnlyNewer(last, holders)) {
            assertThat(registered).as("entries without a purge").isLessThan(MAX_UNTIL_PURGED);
            registerEach(writer, prefix, registered, registered + (int) SNAPSHOT_EVERY);
            registered += (int) SNAPSHOT_EVERY;
        }
        return registered;
    }

    private boolean haveOnlyNewer(long index, int... holders) throws Exception {
        for (int holder : holders) {
            // The first entry that the leader can still send. Earlier entries are only in the snapshot.
            if (cluster.division(holder).getRaftLog().getStartIndex() <= index + 1) {
                return false;
            }
        }
        return true;
    }

    private void awaitSame(int first, int second) {
        await().atMost(TIMEOUT).untilAsserted(() -> assertThat(all(second)).isEqualTo(all(first)));
    }

    /** Waits until {@code second} has installed the leader's snapshot, called its listeners, and has the same manifest. */
    private void awaitSameBySnapshot(int first, int second) {
        await().atMost(TIMEOUT).untilAsserted(() -> {
            assertThat(all(second)).isEqualTo(all(first));
            assertThat(cluster.node(second).stateMachine(cluster.group()).installedSnapshotIndex())
                    .isPositive();
            // Checked last, because the manifest becomes settled only after its listeners were called.
            assertThat(cluster.manifest(second).isSettled()).isTrue();
        });
    }

    private List<FileEntry> all(int node) {
        return cluster.manifest(node).page(null, Manifest.MAX_PAGE);
    }

    private void assertNothingWasAppliedBelowTheInstalledSnapshot(int node) {
        ManifestStatistics seen = cluster.manifest(node).statistics();
        assertThat(cluster.node(node).stateMachine(cluster.group()).installedSnapshotIndex())
                .isPositive()
                .isEqualTo(seen.loadedSnapshotIndex());
        if (seen.firstAppliedIndexAfterLoad() >= 0) {
            assertThat(seen.firstAppliedIndexAfterLoad()).isGreaterThan(seen.loadedSnapshotIndex());
        }
    }

    private int awaitLeader() {
        return await().atMost(TIMEOUT).until(() -> cluster.leader(), leader -> leader >= 0);
    }

    private int follower() {
        return (awaitLeader() + 1) % 3;
    }

    /** The entries in a snapshot are not applied one by one, so listeners get one call for the whole manifest. */
    @Test
    void aNodeThatWasAwayGetsASnapshotAndSaysThatItsManifestWasReplaced() throws Exception {
        int away = follower();
        int present = (away + 1) % 3;
        Writer writer = writer(present);
        registerEach(writer, "before-", 0, 5);
        cluster.node(away).stop();
        writer.submit(delete("before-0")).response().join();
        registerUntilPurged(writer, "during-", present, (away + 2) % 3);

        cluster.start();
        awaitSameBySnapshot(present, away);
        assertNothingWasAppliedBelowTheInstalledSnapshot(away);
        assertThat(replaced(away)).isEqualTo(1);

        registerEach(writer, "after-", 0, 5);
        awaitSame(present, away);
    }

    /** Listeners also get one call for the whole manifest if a running node installs the snapshot. */
    @Test
    void aRunningFollowerThatFellBehindGetsASnapshot() throws Exception {
        int behind = follower();
        int ahead = (behind + 1) % 3;
        Writer writer = writer(ahead);
        registerEach(writer, "before-", 0, 5);
        awaitSame(ahead, behind);
        String cut = cluster.node(behind).peer().getId().toString();
        CodeInjectionForTesting.Code dropForIt = (local, remote, arguments) -> {
            boolean its = cut.equals(String.valueOf(local)) || cut.equals(String.valueOf(remote));
            if (its) {
                throw new IllegalStateException("cut off on purpose");
            }
            return false;
        };
        CodeInjectionForTesting.put("RaftServerImpl.appendEntries", dropForIt);
        CodeInjectionForTesting.put("RaftServerImpl.requestVote", dropForIt);
        CodeInjectionForTesting.put("RaftServerImpl.installSnapshot", dropForIt);
        try {
            registerUntilPurged(writer, "during-", ahead, (behind + 2) % 3);
        } finally {
            CodeInjectionForTesting.remove("RaftServerImpl.appendEntries");
            CodeInjectionForTesting.remove("RaftServerImpl.requestVote");
            CodeInjectionForTesting.remove("RaftServerImpl.installSnapshot");
        }
        awaitSameBySnapshot(ahead, behind);
        assertNothingWasAppliedBelowTheInstalledSnapshot(behind);
        assertThat(replaced(behind)).isEqualTo(1);
    }

    @Test
    void aNewPeerBeginsWithASnapshot() throws Exception {
        registerUntilPurged(writer(0), "file-", 0, 1, 2);
        ManifestNode fresh = cluster.newNode("n4");
        fresh.start(null);
        joinGroup(fresh);

        List<ManifestNode> members = new ArrayList<>(cluster.nodes());
        cluster.setMembers(members);
        awaitSameBySnapshot(0, 3);
        assertNothingWasAppliedBelowTheInstalledSnapshot(3);
        assertThat(replaced(3)).isEqualTo(1);
    }

    private void joinGroup(ManifestNode node) throws Exception {
        try (var raft = cluster.raftClient()) {
            var empty = org.apache.ratis.protocol.RaftGroup.valueOf(
                    cluster.raftGroup().getGroupId());
            try (var own = org.apache.ratis.client.RaftClient.newBuilder()
                    .setRaftGroup(org.apache.ratis.protocol.RaftGroup.valueOf(
                            cluster.raftGroup().getGroupId(), node.peer()))
                    .setProperties(ManifestCluster.properties(SNAPSHOT_EVERY))
                    .build()) {
                assertThat(own.getGroupManagementApi(node.peer().getId())
                                .add(empty)
                                .isSuccess())
                        .isTrue();
            }
        }
    }

    @Test
    void aWipedNodeRejoinsUnderANewId() throws Exception {
        int lost = follower();
        int kept = (lost + 1) % 3;
        registerUntilPurged(writer(kept), "file-", 0, 1, 2);
        cluster.node(lost).stop();
        cluster.node(lost).wipe();

        ManifestNode fresh = cluster.newNode("n4");
        fresh.start(null);
        joinGroup(fresh);
        cluster.setMembers(List.of(cluster.node(kept), cluster.node((lost + 2) % 3), fresh));
        awaitSameBySnapshot(kept, 3);
        assertNothingWasAppliedBelowTheInstalledSnapshot(3);
    }

    /** Without a leader, the writer repeats an entry until its outcome is known. The entry takes effect once. */
    @Test
    void registrationsSurviveChangesOfTheLeader() throws Exception {
        int own = follower();
        Writer writer = cluster.writer(own, scheduler, WriterSettings.defaults().withTimeout(TIMEOUT.multipliedBy(3)));
        List<CompletableFuture<ChangeResult>> answers = new ArrayList<>();
        List<FilePath> paths = new ArrayList<>();
        for (int round = 0; round < 3; round++) {
            for (int i = 0; i < 200; i++) {
                paths.add(FilePath.of("path-" + (i % 10) + "/v" + round + "-" + i));
                answers.add(writer.submit(register(paths.get(paths.size() - 1).toString()))
                        .response());
            }
            cluster.node(leaderOtherThan(own)).stop();
            paths.add(FilePath.of("while-leaderless-" + round));
            answers.add(writer.submit(register("while-leaderless-" + round)).response());
            cluster.start();
        }
        Lsn last = new Lsn(0, 0);
        for (int i = 0; i < answers.size(); i++) {
            ChangeResult result = answers.get(i).get(90, TimeUnit.SECONDS);
            assertThat(result.outcome()).isEqualTo(Outcome.DONE);
            // The versions would show a registration that took effect twice or out of order.
            Lsn version = result.present().get(paths.get(i)).lsn();
            assertThat(version).isGreaterThan(last);
            last = version;
        }
        for (int node = 0; node < 3; node++) {
            int number = node;
            await().atMost(TIMEOUT)
                    .untilAsserted(
                            () -> assertThat(cluster.manifest(number).count()).isEqualTo(answers.size()));
        }
    }

    /** Returns a leader that the test can stop. Node {@code own} runs the writer, so it hands over the lead first. */
    private int leaderOtherThan(int own) throws Exception {
        int leader = awaitLeader();
        while (leader == own) {
            try (RaftClient raft = cluster.raftClient()) {
                assertThat(raft.admin()
                                .transferLeadership(
                                        cluster.node((own + 1) % 3).peer().getId(), TIMEOUT.toMillis())
                                .isSuccess())
                        .isTrue();
            }
            leader = awaitLeader();
        }
        return leader;
    }

    @Test
    void aFollowerThatAwaitsTheCurrentStateReadsWhatOthersHaveCommitted() throws Exception {
        int writing = follower();
        int reading = (writing + 1) % 3;
        Writer one = writer(writing);
        Writer other = writer(reading);
        for (int i = 0; i < 20; i++) {
            one.submit(register("file-" + i)).response().join();
            other.awaitCurrent().get(30, TimeUnit.SECONDS);
            assertThat(cluster.manifest(reading).get(FilePath.of("file-" + i))).isNotNull();
        }
    }

    @Test
    void aRestartedNodeReplaysFromItsSnapshot() throws Exception {
        int again = follower();
        int other = (again + 1) % 3;
        Writer writer = writer(other);
        registerEach(writer, "file-", 0, 50);
        awaitSame(other, again);
        await().atMost(TIMEOUT)
                .until(() -> cluster.node(again).stateMachine(cluster.group()).snapshotIndex() > 0);
        cluster.node(again).stop();
        cluster.start();
        awaitSame(other, again);

        ManifestStatistics seen = cluster.manifest(again).statistics();
        assertThat(seen.loadedSnapshotIndex()).isPositive();
        if (seen.firstAppliedIndex() >= 0) {
            assertThat(seen.firstAppliedIndex()).isGreaterThan(seen.loadedSnapshotIndex());
        }
        assertThat(replaced(again)).isZero();
        assertThat(cluster.node(again).stateMachine(cluster.group()).installedSnapshotIndex())
                .isEqualTo(-1);
    }
}
