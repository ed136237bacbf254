package io.filereplication.snapshots;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.cluster.TestCertificates;
import io.filereplication.snapshots.SnapshotMember.Store;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Each kind of member gets a snapshot: followers, new voters and listeners, in several groups, over TLS, and during an
 * upgrade.
 */
@Timeout(value = 240, unit = TimeUnit.SECONDS)
@Tag("slow")
class SnapshotsIT {
    @TempDir
    Path directory;

    @ParameterizedTest
    @EnumSource
    void aFollowerThatWasAwayCatchesUp(Store store) throws Exception {
        try (SnapshotCluster cluster = new SnapshotCluster(directory, store).startWith(3)) {
            cluster.writer().write(20);
            SnapshotMember away = cluster.followerThatNeedsASnapshot();
            away.start(cluster.group());
            cluster.assertNothingLost();
            cluster.restart(away);
            cluster.writer().write(5);
            cluster.assertNothingLost();
        }
    }

    @ParameterizedTest
    @MethodSource(SnapshotCluster.BOTH_WAYS)
    void aNewMemberJoinsWhileWritesGoOn(Store store) throws Exception {
        try (SnapshotCluster cluster = new SnapshotCluster(directory, store).startWith(3)) {
            cluster.writeUntilPurged(SnapshotCluster.SNAPSHOT_EVERY, cluster.leader());
            SnapshotMember added = cluster.newMember();
            added.start(RaftGroup.valueOf(cluster.id()));
            cluster.writer().beginWriting(10);
            cluster.setMembers(cluster.members(), List.of());
            cluster.writer().endWriting();
            cluster.assertNothingLost();
            assertThat(added.installed(cluster.id())).isPositive();
        }
    }

    @Test
    @Tag("long")
    void aNewMemberNeedsNoSnapshotIfTheLogIsWhole() throws Exception {
        try (SnapshotCluster cluster =
                new SnapshotCluster(directory).startWith(3, member -> member.controls.skipsSnapshots = true)) {
            cluster.writer().write(60);
            SnapshotMember added = cluster.newMember();
            added.start(RaftGroup.valueOf(cluster.id()));
            cluster.setMembers(cluster.members(), List.of());
            cluster.assertNothingLost();
            assertThat(added.installed(cluster.id())).isZero();
        }
    }

    @ParameterizedTest
    @EnumSource(names = {"ROCKS", "SQLITE"})
    @Tag("long")
    void readersSeeTheOldStateUntilTheNewOneIsComplete(Store store) throws Exception {
        try (SnapshotCluster cluster = new SnapshotCluster(directory, store).startWith(3)) {
            cluster.writer().write(20);
            SnapshotMember away = cluster.followerThatNeedsASnapshot();
            away.start(cluster.group());
            AtomicBoolean caughtUp = new AtomicBoolean();
            CompletableFuture<Void> reader = CompletableFuture.runAsync(() -> {
                while (!caughtUp.get()) {
                    assertThat(away.value(cluster.id(), "n1")).isEqualTo("1");
                }
            });
            cluster.assertNothingLost();
            caughtUp.set(true);
            reader.get(10, TimeUnit.SECONDS);
        }
    }

    @Test
    @Tag("long")
    void aListenerInstallsASnapshot() throws Exception {
        try (SnapshotCluster cluster = new SnapshotCluster(directory).startWith(3)) {
            List<SnapshotMember> voters = cluster.members();
            cluster.writeUntilPurged(SnapshotCluster.SNAPSHOT_EVERY, cluster.leader());
            SnapshotMember listener = cluster.newMember();
            RaftPeer self = RaftPeer.newBuilder(listener.peer())
                    .setStartupRole(RaftPeerRole.LISTENER)
                    .build();
            List<RaftPeer> all = new ArrayList<>(cluster.group().getPeers());
            all.add(self);
            listener.start(RaftGroup.valueOf(cluster.id(), all));
            cluster.setMembers(voters, List.of(listener));
            cluster.assertNothingLost();
            assertThat(listener.installed(cluster.id())).isPositive();
            cluster.transferLeadership(cluster.followers().stream()
                    .filter(voters::contains)
                    .findFirst()
                    .orElseThrow());
            cluster.writer().write(SnapshotCluster.SNAPSHOT_EVERY);
            cluster.assertNothingLost();
        }
    }

    /** A rolling upgrade: nobody gets a snapshot from members with the other setting, and nobody is damaged. */
    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    @Tag("long")
    void membersWithDifferentSettingsHeal(boolean othersShip) throws Exception {
        try (SnapshotCluster cluster =
                new SnapshotCluster(directory).startWith(3, member -> member.ships = othersShip)) {
            cluster.writer().write(20);
            SnapshotMember away = cluster.followerThatNeedsASnapshot();
            long before = away.numbers(cluster.id()).state().last();
            away.ships = !othersShip;
            away.start(cluster.group());
            cluster.await(
                    "it knows the leader",
                    () -> away.division(cluster.id()).getInfo().getLeaderId() != null);
            cluster.writer().write(SnapshotCluster.SNAPSHOT_EVERY);
            assertThat(away.numbers(cluster.id()).state().last()).isEqualTo(before);

            away.stop();
            away.ships = othersShip;
            away.start(cluster.group());
            cluster.assertNothingLost();
        }
    }

    @Test
    @Tag("long")
    void severalGroupsInstallAtTheSameTime() throws Exception {
        try (SnapshotCluster cluster = new SnapshotCluster(directory).startWith(3)) {
            List<RaftGroupId> groups = List.of(cluster.id(), cluster.addGroup(), cluster.addGroup());
            for (RaftGroupId group : groups) {
                cluster.writer(group).write(5);
            }
            cluster.assertNothingLost();
            SnapshotMember away = cluster.followers().get(0);
            away.stop();
            for (RaftGroupId group : groups) {
                for (SnapshotMember member : cluster.members()) {
                    if (member != away) {
                        cluster.writeUntilPurged(group, 2 * SnapshotCluster.SNAPSHOT_EVERY, member);
                    }
                }
            }
            away.start(cluster.group());
            cluster.assertNothingLost();
            for (RaftGroupId group : groups) {
                assertThat(away.installed(group)).isPositive();
            }
        }
    }

    @Test
    @Tag("long")
    void shipsOverMutualTls() throws Exception {
        TestCertificates certificates = new TestCertificates("n1", "n2", "n3");
        try (SnapshotCluster cluster = new SnapshotCluster(directory)
                .startWith(
                        3,
                        member -> member.parameters = () ->
                                certificates.mutualTls(member.peer().getId().toString()))) {
            cluster.writer().write(20);
            SnapshotMember away = cluster.followerThatNeedsASnapshot();
            away.start(cluster.group());
            cluster.assertNothingLost();
        }
    }
}
