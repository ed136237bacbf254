package io.filereplication.snapshots;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.grpc.GrpcFactory;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.rpc.RpcFactory;
import org.apache.ratis.rpc.RpcType;
import org.apache.ratis.util.FileUtils;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Enables and disables snapshot shipping as docs/snapshots.md says, in a running cluster that has its own RPC type. */
@Timeout(value = 480, unit = TimeUnit.SECONDS)
@Tag("long")
class SnapshotMigrationIT {
    /** An application's own RPC type. */
    public static final class OwnGrpc implements RpcType {
        @Override
        public String name() {
            return getClass().getName();
        }

        @Override
        public RpcFactory newFactory(Parameters parameters) {
            return new GrpcFactory(parameters) {};
        }
    }

    @Test
    void aRunningClusterSwitchesThePluginOnAndOffAgain(@TempDir Path directory) throws Exception {
        try (SnapshotCluster cluster = new SnapshotCluster(directory)) {
            RaftConfigKeys.Rpc.setType(cluster.properties, new OwnGrpc());
            cluster.startWith(3, member -> {
                member.ships = false;
                member.omitsAddresses = true;
            });
            cluster.writer().write(20);
            cluster.assertNothingLost();

            // The addresses come from the group that each server gets.
            restartOneByOne(cluster, true);
            assertThat(cluster.leader().division(cluster.id()).getGroup().getPeers())
                    .allSatisfy(peer -> assertThat(peer.getDataStreamAddress()).isNullOrEmpty());
            aFollowerInstallsASnapshot(cluster);

            // A new member gets an empty group, so its addresses come from the builder.
            SnapshotMember added = cluster.newMember();
            added.ships = true;
            added.addresses = List.copyOf(cluster.group().getPeers());
            added.start(RaftGroup.valueOf(cluster.id()));
            cluster.setMembers(cluster.members(), List.of());
            cluster.assertNothingLost();
            assertThat(added.numbers(cluster.id()).installed()).isPositive();

            restartOneByOne(cluster, false);
            for (SnapshotMember member : cluster.members()) {
                Path ofPlugin = member.directory().resolve(cluster.id().getUuid() + "/.filereplication");
                assertThat(ofPlugin).isDirectory();
                FileUtils.deleteFully(ofPlugin);
            }
            aFollowerInstallsASnapshot(cluster);
        }
    }

    private static void restartOneByOne(SnapshotCluster cluster, boolean ships) throws Exception {
        RaftGroup all = RaftGroup.valueOf(
                cluster.id(),
                cluster.members().stream().map(SnapshotMember::peer).toList());
        for (SnapshotMember member : cluster.members()) {
            member.ships = ships;
            member.omitsAddresses = !ships;
            member.stop();
            member.start(all);
        }
        cluster.writer().write(1);
        cluster.assertNothingLost();
    }

    private static void aFollowerInstallsASnapshot(SnapshotCluster cluster) throws Exception {
        SnapshotMember away = cluster.followerThatNeedsASnapshot();
        // Any member may be the leader when the follower is back.
        cluster.writeUntilPurged(
                cluster.leader().logStart(cluster.id()) - 2, cluster.followers().toArray(SnapshotMember[]::new));
        away.start(cluster.group());
        cluster.assertNothingLost();
        assertThat(away.numbers(cluster.id()).installed()).isPositive();
    }
}
