package io.filereplication.manifest;

import static io.filereplication.manifest.ManifestClusterIT.register;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.filereplication.FilePath;
import io.filereplication.cluster.ManifestMember;
import io.filereplication.cluster.Member;
import io.filereplication.cluster.TestCluster;
import io.filereplication.write.Writer;
import io.filereplication.write.WriterSettings;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.GroupManagementRequest;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Old and new builds in one cluster, and several groups in one server. */
@Timeout(value = 120, unit = TimeUnit.SECONDS)
@Tag("long")
class ManifestGroupsIT extends ManifestClusterFixture {

    /** The newest log format that the next started nodes understand. */
    private final AtomicInteger build = new AtomicInteger(1);

    private void start(int size) throws Exception {
        cluster = new TestCluster(
                        directory,
                        size,
                        TestCluster.propertiesWithSnapshots(20),
                        ManifestMember.kind(group -> new ManifestStateMachine(
                                new Manifest(group, build.get()),
                                StateMachineObserver.NONE,
                                SnapshotFiles.DiskSync.FSYNC)))
                .start();
        cluster.leader();
    }

    private static void commit(Writer writer, Change change) throws Exception {
        assertThat(writer.submit(change, false, () -> false)
                        .response()
                        .get(60, TimeUnit.SECONDS)
                        .outcome())
                .isEqualTo(Outcome.DONE);
    }

    /** One node still has the old build when the new log format is enabled. */
    @Test
    void anOldNodeStopsBeforeTheNewFormatAndResumesAfterItsUpgrade() throws Exception {
        build.set(2);
        start(3);
        Member old = cluster.followers().get(0);
        restartAsBuild(1, old);
        Writer writer = writer(next(old));
        commit(writer, register("before"));
        await().atMost(TIMEOUT).until(() -> manifest(old).count() == 1);

        writer.enableFormat(2).response().get(60, TimeUnit.SECONDS);
        commit(writer, register("after"));
        await().atMost(TIMEOUT).until(() -> manifest(old).stopped() != null);
        StoppedBefore reason = manifest(old).stopped();
        assertThat(reason.neededFormat()).isEqualTo(2);
        assertThat(manifest(old).appliedIndex()).isLessThan(reason.index());
        assertThat(manifest(old).get(FilePath.of("after"))).isNull();
        for (int i = 0; i < 50; i++) {
            commit(writer, register("more-" + i));
        }
        assertThat(stateMachine(old).snapshotIndex()).isLessThan(reason.index());

        restartAsBuild(2, old);
        await().atMost(TIMEOUT)
                .untilAsserted(() -> assertThat(manifest(old).count()).isEqualTo(52));
        assertThat(manifest(old).stopped()).isNull();
        assertThat(manifest(old).enabledFormat()).isEqualTo(2);
    }

    private void restartAsBuild(int format, Member node) throws Exception {
        node.stop();
        build.set(format);
        cluster.start();
    }

    @Test
    void anOldNodeStopsBeforeASnapshotOfTheNewFormatUntilItsUpgrade() throws Exception {
        build.set(2);
        start(3);
        Member old = cluster.followers().get(0);
        restartAsBuild(1, old);
        Member present = next(old);
        Writer writer = writer(present);
        commit(writer, register("before"));
        await().atMost(TIMEOUT).until(() -> manifest(old).count() == 1);
        old.stop();
        writer.enableFormat(2).response().get(60, TimeUnit.SECONDS);
        long last = present.logEnd(cluster.id()) + 1;
        int more = 0;
        while (present.logStart(cluster.id()) <= last || next(present).logStart(cluster.id()) <= last) {
            commit(writer, register("more-" + more++));
        }

        cluster.start();
        await().atMost(TIMEOUT).until(() -> manifest(old).stopped() != null);
        assertThat(manifest(old).stopped().neededFormat()).isEqualTo(2);
        assertThat(old.server().getLifeCycleState().isRunning()).isTrue();
        // The old build also starts with this snapshot on its disk.
        restartAsBuild(1, old);
        await().atMost(TIMEOUT).until(() -> manifest(old).stopped() != null);

        restartAsBuild(2, old);
        int files = more + 1;
        await().atMost(TIMEOUT)
                .untilAsserted(() -> assertThat(manifest(old).count()).isEqualTo(files));
    }

    @Test
    void aBadEntryNeverReachesTheLog() throws Exception {
        start(1);
        try (RaftClient raft = cluster.client()) {
            assertThatThrownBy(() -> raft.io().send(Message.valueOf("garbage")))
                    .hasStackTraceContaining("it is not a log entry of a manifest");
        }
        commit(writer(cluster.member(1)), register("good"));
        assertThat(manifest(cluster.member(1)).statistics().unreadableEntries()).isZero();
    }

    @Test
    void groupsOfOneServerHaveSeparateManifestsAndCanBeAddedAndRemoved() throws Exception {
        start(1);
        commit(writer(cluster.member(1)), register("in-the-first"));
        ManifestMember node = (ManifestMember) cluster.member(1);
        RaftGroup second = RaftGroup.valueOf(RaftGroupId.randomId(), node.peer());
        cluster.addGroup(node, second);
        Manifest its = node.stateMachine(second.getGroupId()).manifest();
        try (Writer writer = node.writer(second, scheduler, WriterSettings.defaults())) {
            commit(writer, register("in-the-second"));
        }
        assertThat(its.get(FilePath.of("in-the-second"))).isNotNull();
        assertThat(its.get(FilePath.of("in-the-first"))).isNull();
        assertThat(manifest(node).get(FilePath.of("in-the-second"))).isNull();

        // A client would repeat a slow removal, and the second request fails.
        var removal = GroupManagementRequest.newRemove(
                ClientId.randomId(), node.peer().getId(), 1, second.getGroupId(), true, false);
        assertThat(node.server().groupManagement(removal).isSuccess()).isTrue();
        await().atMost(TIMEOUT).until(() -> !its.isSettled());
        assertThat(manifest(node).count()).isEqualTo(1);
    }
}
