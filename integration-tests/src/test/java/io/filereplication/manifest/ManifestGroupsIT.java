package io.filereplication.manifest;

import static io.filereplication.manifest.ManifestClusterIT.register;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.filereplication.FilePath;
import io.filereplication.GroupId;
import io.filereplication.NodeId;
import io.filereplication.client.GroupClient;
import io.filereplication.client.Writer;
import io.filereplication.client.WriterSettings;
import io.filereplication.cluster.ManifestCluster;
import io.filereplication.cluster.ManifestNode;
import io.filereplication.time.ThreadScheduler;
import java.nio.file.Path;
import java.time.Duration;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Old and new builds in one cluster, and several groups in one server. */
@Timeout(value = 120, unit = TimeUnit.SECONDS)
class ManifestGroupsIT {
    private static final Duration TIMEOUT = Duration.ofSeconds(30);

    @TempDir
    Path directory;

    private final ThreadScheduler scheduler = new ThreadScheduler("manifest-it", 4);
    /** The newest log format that the next started nodes understand. */
    private final AtomicInteger build = new AtomicInteger(1);

    private ManifestCluster cluster;

    @AfterEach
    void stopCluster() throws Exception {
        cluster.close();
        scheduler.close();
    }

    /** Starts a cluster and returns the number of its leader. */
    private int start(int size) throws Exception {
        cluster = new ManifestCluster(
                directory,
                size,
                ManifestCluster.properties(20),
                group -> new ManifestStateMachine(new Manifest(group, build.get()), StateMachineObserver.NONE));
        cluster.start();
        return await().atMost(TIMEOUT).until(() -> cluster.leader(), leader -> leader >= 0);
    }

    private Writer writer(int node) {
        return cluster.writer(node, scheduler, WriterSettings.defaults());
    }

    private static void commit(Writer writer, Change change) throws Exception {
        assertThat(writer.submit(change).response().get(60, TimeUnit.SECONDS).outcome())
                .isEqualTo(Outcome.DONE);
    }

    /** One node still has the old build when the new log format is enabled. */
    @Test
    void anOldNodeStopsBeforeTheNewFormatAndGoesOnThereAfterItsUpgrade() throws Exception {
        build.set(2);
        int old = (start(3) + 1) % 3;
        restartAsBuild(1, old);
        Writer writer = writer((old + 1) % 3);
        commit(writer, register("before"));
        await().atMost(TIMEOUT).until(() -> cluster.manifest(old).count() == 1);

        writer.enableFormat(2).response().get(60, TimeUnit.SECONDS);
        commit(writer, register("after"));
        await().atMost(TIMEOUT).until(() -> cluster.manifest(old).stopped() != null);
        StoppedBefore reason = cluster.manifest(old).stopped();
        assertThat(reason.neededFormat()).isEqualTo(2);
        assertThat(cluster.manifest(old).appliedIndex()).isLessThan(reason.index());
        assertThat(cluster.manifest(old).get(FilePath.of("after"))).isNull();
        for (int i = 0; i < 50; i++) {
            commit(writer, register("more-" + i));
        }
        assertThat(cluster.node(old).stateMachine(cluster.group()).snapshotIndex())
                .isLessThan(reason.index());

        restartAsBuild(2, old);
        await().atMost(TIMEOUT)
                .untilAsserted(() -> assertThat(cluster.manifest(old).count()).isEqualTo(52));
        assertThat(cluster.manifest(old).stopped()).isNull();
        assertThat(cluster.manifest(old).enabledFormat()).isEqualTo(2);
    }

    private void restartAsBuild(int format, int node) throws Exception {
        cluster.node(node).stop();
        build.set(format);
        cluster.start();
    }

    @Test
    void anOldNodeThatIsSentASnapshotOfTheNewFormatKeepsWhatItHasUntilItsUpgrade() throws Exception {
        build.set(2);
        int old = (start(3) + 1) % 3;
        restartAsBuild(1, old);
        int present = (old + 1) % 3;
        Writer writer = writer(present);
        commit(writer, register("before"));
        await().atMost(TIMEOUT).until(() -> cluster.manifest(old).count() == 1);
        cluster.node(old).stop();
        writer.enableFormat(2).response().get(60, TimeUnit.SECONDS);
        long last = cluster.division(present).getRaftLog().getNextIndex();
        int more = 0;
        while (cluster.division(present).getRaftLog().getStartIndex() <= last
                || cluster.division((old + 2) % 3).getRaftLog().getStartIndex() <= last) {
            commit(writer, register("more-" + more++));
        }

        cluster.start();
        await().atMost(TIMEOUT).until(() -> cluster.manifest(old).stopped() != null);
        assertThat(cluster.manifest(old).stopped().neededFormat()).isEqualTo(2);
        assertThat(cluster.node(old).server().getLifeCycleState().isRunning()).isTrue();
        // The old build also starts with this snapshot on its disk.
        restartAsBuild(1, old);
        await().atMost(TIMEOUT).until(() -> cluster.manifest(old).stopped() != null);

        restartAsBuild(2, old);
        int files = more + 1;
        await().atMost(TIMEOUT)
                .untilAsserted(() -> assertThat(cluster.manifest(old).count()).isEqualTo(files));
    }

    @Test
    void aBadEntryNeverReachesTheLog() throws Exception {
        start(1);
        try (RaftClient raft = cluster.raftClient()) {
            assertThatThrownBy(() -> raft.io().send(Message.valueOf("garbage")))
                    .hasStackTraceContaining("it is not a log entry of a manifest");
        }
        commit(writer(0), register("good"));
        assertThat(cluster.manifest(0).statistics().unreadableEntries()).isZero();
    }

    @Test
    void groupsOfOneServerHaveManifestsOfTheirOwnAndComeAndGo() throws Exception {
        start(1);
        commit(writer(0), register("in-the-first"));
        GroupId second = new GroupId(UUID.randomUUID());
        ManifestNode node = cluster.node(0);
        RaftGroup group = RaftGroup.valueOf(RaftGroupId.valueOf(second.value()), node.peer());
        try (RaftClient raft = RaftClient.newBuilder()
                .setRaftGroup(group)
                .setProperties(ManifestCluster.properties(20))
                .build()) {
            assertThat(raft.getGroupManagementApi(node.peer().getId())
                            .add(group)
                            .isSuccess())
                    .isTrue();
            Manifest its = node.stateMachine(second).manifest();
            NodeId self = NodeId.of(node.peer().getId().toString());
            try (GroupClient client = new GroupClient(
                            self,
                            group.getGroupId(),
                            group::getPeers,
                            ManifestCluster.properties(20),
                            new Parameters(),
                            scheduler::executeSoon);
                    Writer writer = new Writer(
                            self,
                            UUID.randomUUID(),
                            its,
                            client.log(node.peer()::getId),
                            scheduler,
                            WriterSettings.defaults())) {
                writer.start();
                commit(writer, register("in-the-second"));
            }
            assertThat(its.get(FilePath.of("in-the-second"))).isNotNull();
            assertThat(its.get(FilePath.of("in-the-first"))).isNull();
            assertThat(cluster.manifest(0).get(FilePath.of("in-the-second"))).isNull();

            assertThat(raft.getGroupManagementApi(node.peer().getId())
                            .remove(group.getGroupId(), true, false)
                            .isSuccess())
                    .isTrue();
            await().atMost(TIMEOUT).until(() -> !its.isSettled());
            assertThat(cluster.manifest(0).count()).isEqualTo(1);
        }
    }
}
