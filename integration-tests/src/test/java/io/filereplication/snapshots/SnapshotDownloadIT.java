package io.filereplication.snapshots;

import static io.filereplication.snapshots.SnapshotCluster.SLOWLY;
import static io.filereplication.snapshots.SnapshotCluster.SLOW_BYTES;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.snapshots.SnapshotMember.Store;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.GroupManagementRequest;
import org.apache.ratis.server.RaftConfiguration;
import org.apache.ratis.server.RaftServer;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.MethodSource;

/** Slow downloads of snapshots, during which the log is purged, the leader changes, or the sources restart. */
@Timeout(value = 240, unit = TimeUnit.SECONDS)
@Tag("long")
class SnapshotDownloadIT {
    @TempDir
    Path directory;

    /** The leader's snapshot is too old for its own log. Ratis cannot send a newer one. */
    @Test
    void takesTheNewestSnapshotFromAnyMember() throws Exception {
        try (SnapshotCluster cluster = new SnapshotCluster(directory).startWith(3)) {
            cluster.writer().write(20);
            SnapshotMember away = cluster.followerThatNeedsASnapshot();
            SnapshotMember leader = cluster.leader();
            leader.controls.skipsSnapshots = true;
            SnapshotMember other = cluster.followers().get(0);
            long newest = cluster.takeSnapshot(other);
            cluster.writer().write(60);
            away.controls.skipsSnapshots = true;
            away.start(cluster.group());
            cluster.assertNothingLost();
            assertThat(away.numbers(cluster.id()).getLatestSnapshot().getIndex())
                    .isGreaterThanOrEqualTo(newest);
        }
    }

    /** Without a lease on the log, each snapshot is too old when it is complete. */
    @ParameterizedTest
    @MethodSource(SnapshotCluster.BOTH_WAYS)
    void aLongDownloadEndsAlthoughTheLogIsPurgedMeanwhile(Store store) throws Exception {
        try (SnapshotCluster cluster = new SnapshotCluster(directory, store)
                .startWith(3, member -> member.controls.changingBytes = SLOW_BYTES)) {
            cluster.writer().write(20);
            SnapshotMember away = cluster.followerThatNeedsASnapshot();
            away.limitDownloads(SLOWLY);
            cluster.writer().beginWriting(10);
            away.start(cluster.group());
            cluster.await("installed", () -> away.installed(cluster.id()) > 0);
            away.limitDownloads(OptionalLong.empty());
            cluster.writer().endWriting();
            cluster.assertNothingLost();
            assertThat(away.installed(cluster.id())).isEqualTo(1);
            // The lease ends: the log is purged again.
            cluster.writeUntilPurged(cluster.leader().logEnd(cluster.id()), cluster.leader());
        }
    }

    /** Compared with the log of the old leader. */
    enum LogOfNewLeader {
        BEGINS_EARLIER,
        IS_WHOLE,
        BEGINS_LATER
    }

    /** Ratis 3.3.0 itself then waits for ever for the end of the installation. */
    @ParameterizedTest
    @EnumSource
    void theLeaderChangesDuringADownload(LogOfNewLeader kind) throws Exception {
        try (SnapshotCluster cluster =
                new SnapshotCluster(directory).startWith(3, member -> member.controls.changingBytes = SLOW_BYTES)) {
            SnapshotMember old = cluster.leader();
            SnapshotMember away = cluster.followers().get(0);
            SnapshotMember next = cluster.followers().get(1);
            next.controls.skipsSnapshots = kind == LogOfNewLeader.IS_WHOLE;
            cluster.writer().write(20);
            long end = away.logEnd(cluster.id());
            away.stop();
            cluster.writeUntilPurged(end + SnapshotCluster.SNAPSHOT_EVERY, old);
            if (kind == LogOfNewLeader.BEGINS_EARLIER) {
                cluster.writeUntilPurged(end + SnapshotCluster.SNAPSHOT_EVERY, next);
                next.controls.skipsSnapshots = true;
                cluster.writeUntilPurged(next.logStart(cluster.id()) + SnapshotCluster.SNAPSHOT_EVERY, old);
            } else if (kind == LogOfNewLeader.BEGINS_LATER) {
                old.controls.skipsSnapshots = true;
                cluster.writeUntilPurged(old.logStart(cluster.id()) + SnapshotCluster.SNAPSHOT_EVERY, next);
            }
            away.limitDownloads(SLOWLY);
            away.start(cluster.group());
            cluster.await("the download begins", away::isDownloading);
            cluster.transferLeadership(next);
            cluster.writer().write(5);
            away.limitDownloads(OptionalLong.empty());
            cluster.assertNothingLost();
            cluster.restart(away);
            cluster.writer().write(5);
            cluster.assertNothingLost();
        }
    }

    /** The new configuration needs the member that downloads, and the leader is not one of its peers. */
    @Test
    void theLeaderIsRemovedDuringADownload() throws Exception {
        try (SnapshotCluster cluster = new SnapshotCluster(directory)) {
            SnapshotMember away = downloadingMember(cluster);
            SnapshotMember leader = cluster.leader();
            List<SnapshotMember> staying = cluster.followers();
            FutureTask<Void> removal = new FutureTask<>(() -> {
                cluster.setMembers(staying, List.of());
                return null;
            });
            new Thread(removal).start();
            cluster.await(
                    "the configuration is joint",
                    () -> !leader.division(cluster.id())
                            .getRaftConf()
                            .getPreviousPeers()
                            .isEmpty());
            AtomicReference<RaftConfiguration> atInstallation = new AtomicReference<>();
            away.controls.steps = step -> {
                if (step.equals("pause")) {
                    atInstallation.compareAndSet(
                            null, away.division(cluster.id()).getRaftConf());
                }
            };

            away.limitDownloads(OptionalLong.empty());

            cluster.await(
                    "the leader is removed",
                    () -> staying.stream()
                            .anyMatch(member -> member.leads(cluster.id())
                                    && member.division(cluster.id())
                                            .getRaftConf()
                                            .getPreviousPeers()
                                            .isEmpty()));
            removal.cancel(true);
            assertThat(atInstallation.get().getCurrentPeers())
                    .as("the log may not repeat the configuration")
                    .hasSize(2);
            leader.stop();
            cluster.writer().write(5);
            cluster.assertNothingLost();
        }
    }

    /** In Ratis 3.3.0, a state machine whose download throws is never asked again. */
    @Test
    void aDownloadThatTheDiskRefusesSaysSoAndGoesOnLater() throws Exception {
        try (SnapshotCluster cluster = new SnapshotCluster(directory)) {
            SnapshotMember away = downloadingMember(cluster);
            cluster.await(
                    "the source is named",
                    () -> away.download(cluster.id())
                            .matches("receives snapshot \\d+_\\d+ from n\\d: \\d of 3 MB are here.*"));
            Path files = away.directory().resolve(cluster.id().getUuid() + "/.filereplication/files");
            cluster.await("a file blocks the directory", () -> replaceByFile(files));
            away.limitDownloads(OptionalLong.empty());
            cluster.await(
                    "the failure is named", () -> away.download(cluster.id()).contains("Cannot store snapshot"));

            Files.delete(files);

            cluster.assertNothingLost();
        }
    }

    /** Returns false if the member has created the missing directory again first. */
    private boolean replaceByFile(Path ofMember) throws IOException {
        Files.move(ofMember, Files.createTempDirectory(directory, "moved").resolve("files"));
        return ofMember.toFile().createNewFile();
    }

    @Test
    void aGroupThatIsRemovedDuringADownloadLeavesNothingAndCanBeAddedAgain() throws Exception {
        try (SnapshotCluster cluster = new SnapshotCluster(directory)) {
            SnapshotMember away = downloadingMember(cluster);
            // A client would retry these requests, and hide the first failure.
            RaftServer server = away.server();
            var removal =
                    GroupManagementRequest.newRemove(ClientId.randomId(), server.getId(), 1, cluster.id(), true, false);
            var addition = GroupManagementRequest.newAdd(ClientId.randomId(), server.getId(), 2, cluster.group(), true);

            assertThat(server.groupManagement(removal).isSuccess()).isTrue();

            assertThat(away.directory()).isEmptyDirectory();
            assertThat(away.needsSnapshot(cluster.id())).isFalse();
            away.limitDownloads(OptionalLong.empty());
            assertThat(server.groupManagement(addition).isSuccess()).isTrue();
            cluster.assertNothingLost();
        }
    }

    /**
     * Starts the cluster, and returns a member in the middle of a download that stands still until its limit is
     * removed.
     */
    private static SnapshotMember downloadingMember(SnapshotCluster cluster) throws Exception {
        cluster.startWith(3, member -> member.controls.changingBytes = SLOW_BYTES);
        SnapshotMember away = cluster.followerThatNeedsASnapshot();
        away.limitDownloads(OptionalLong.of(10_000));
        away.start(cluster.group());
        cluster.await("the download begins", away::isDownloading);
        return away;
    }

    /** The members that have the snapshot go away in the middle of the download, one after the other. */
    @Test
    void continuesWhenTheSourcesRestart() throws Exception {
        try (SnapshotCluster cluster =
                new SnapshotCluster(directory).startWith(3, member -> member.controls.changingBytes = SLOW_BYTES)) {
            cluster.writer().write(20);
            SnapshotMember away = cluster.followerThatNeedsASnapshot();
            away.limitDownloads(SLOWLY);
            away.start(cluster.group());
            cluster.await("the download begins", away::isDownloading);
            for (SnapshotMember source : cluster.members()) {
                if (source != away) {
                    cluster.restart(source);
                }
            }
            away.limitDownloads(OptionalLong.empty());
            cluster.writer().write(5);
            cluster.assertNothingLost();
        }
    }
}
