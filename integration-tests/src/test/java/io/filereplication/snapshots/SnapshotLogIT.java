package io.filereplication.snapshots;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.snapshots.SnapshotMember.Store;
import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.grpc.server.GrpcServicesImpl;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.retry.RetryPolicies;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.util.CodeInjectionForTesting;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Logs beside a snapshot with which Ratis or a library on top of it was seen to get stuck or to lose writes. */
@Timeout(value = 240, unit = TimeUnit.SECONDS)
@Tag("long")
class SnapshotLogIT {
    @TempDir
    Path directory;

    /**
     * The group is idle, and its newest snapshot ends exactly where the leader's log begins. No newer one will ever
     * come.
     */
    @Test
    void installsTheSnapshotThatEndsWhereTheLogBegins() throws Exception {
        try (SnapshotCluster cluster =
                new SnapshotCluster(directory).withLargeLogFiles().startWith(3)) {
            cluster.writer().write(5);
            cluster.assertNothingLost();
            SnapshotMember away = cluster.followers().get(0);
            away.stop();
            cluster.writer().write(20);
            SnapshotMember next = cluster.followers().get(0);
            cluster.assertNothingLost();
            for (SnapshotMember member : cluster.members()) {
                if (member != away) {
                    // Ratis hears of this snapshot only later. It purges nothing up to an index where it has looked
                    // before.
                    cluster.await(
                            "a snapshot of the whole log",
                            () -> member.numbers(cluster.id()).takeSnapshot() == member.logEnd(cluster.id()));
                }
                member.controls.skipsSnapshots = true;
            }
            cluster.transferLeadership(next); // its term has a new log file, so that the old one can be purged
            long newest = cluster.takeSnapshot(next);
            cluster.await("purged", () -> next.logStart(cluster.id()) == newest + 1);

            away.start(cluster.group());
            cluster.assertNothingLost();
            cluster.writer().write(3);
            cluster.assertNothingLost();
        }
    }

    /**
     * RATIS-2500: the leader never asks the follower whose own snapshot ends where the leader's log begins to install a
     * newer one.
     */
    @Test
    void aRollingRestartLeavesNobodyBehind() throws Exception {
        try (SnapshotCluster cluster = new SnapshotCluster(directory).withLargeLogFiles()) {
            RaftServerConfigKeys.Snapshot.setTriggerWhenStopEnabled(cluster.properties, true);
            cluster.startWith(3);
            cluster.writer().write(20);
            cluster.assertNothingLost();
            SnapshotMember away = cluster.followers().get(0);
            SnapshotMember next = cluster.followers().get(1);
            away.stop();
            long own = away.numbers(cluster.id()).getLatestSnapshot().getIndex();
            cluster.transferLeadership(next);
            cluster.writer().write(2 * SnapshotCluster.SNAPSHOT_EVERY);
            cluster.await("purged", () -> next.logStart(cluster.id()) == own + 1);

            away.start(cluster.group());
            cluster.assertNothingLost();
        }
    }

    /** Ratis then treats the follower as new. An older snapshot than the end of its log would close its group. */
    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void aHealthyFollowerWhoseLeaderBeginsAnewGoesOn(boolean hasSnapshots) throws Exception {
        try (SnapshotCluster cluster = new SnapshotCluster(directory).startWith(3)) {
            SnapshotMember follower = cluster.followers().get(0);
            follower.controls.skipsSnapshots = !hasSnapshots;
            cluster.writeUntilPurged(SnapshotCluster.SNAPSHOT_EVERY, cluster.leader());
            cluster.assertNothingLost();
            AtomicBoolean failed = new AtomicBoolean();
            String id = follower.peer().getId().toString();
            CodeInjectionForTesting.put(GrpcServicesImpl.GRPC_SEND_SERVER_REQUEST, (from, to, message) -> {
                if (message[0] instanceof AppendEntriesRequestProto append
                        && append.getServerRequest().getReplyId().toStringUtf8().equals(id)
                        && failed.compareAndSet(false, true)) {
                    throw new IllegalStateException("The leader's log appender fails once");
                }
                return false;
            });
            try {
                cluster.await("a failure", failed::get);
                cluster.writer().write(40);
                cluster.assertNothingLost();
            } finally {
                CodeInjectionForTesting.remove(GrpcServicesImpl.GRPC_SEND_SERVER_REQUEST);
            }
            cluster.restart(follower);
            cluster.writer().write(5);
            cluster.assertNothingLost();
        }
    }

    /** The follower still applies its own log when the snapshot is complete. */
    @Test
    void installsWhileTheFollowerAppliesItsOwnLog() throws Exception {
        try (SnapshotCluster cluster = new SnapshotCluster(directory).startWith(3)) {
            SnapshotMember away = cluster.followers().get(0);
            away.controls.skipsSnapshots = true;
            cluster.writer().write(100);
            cluster.assertNothingLost();
            long end = away.logEnd(cluster.id());
            away.stop();
            cluster.writeUntilPurged(end + SnapshotCluster.SNAPSHOT_EVERY, cluster.leader());
            away.controls.applyMillis = 20;
            away.start(cluster.group());
            cluster.await("installed", () -> away.installed(cluster.id()) > 0);
            away.controls.applyMillis = 0;
            cluster.assertNothingLost();
        }
    }

    @ParameterizedTest
    @MethodSource(SnapshotCluster.BOTH_WAYS)
    void aMemberCanLeadRightAfterItsInstallation(Store store) throws Exception {
        try (SnapshotCluster cluster = new SnapshotCluster(directory, store).startWith(3)) {
            cluster.writer().write(20);
            SnapshotMember away = cluster.followerThatNeedsASnapshot();
            away.start(cluster.group());
            cluster.await("installed", () -> away.installed(cluster.id()) > 0);
            cluster.transferLeadership(away);
            cluster.assertNothingLost();
            cluster.writer().write(5);
            cluster.assertNothingLost();
        }
    }

    /**
     * Ratis 3.3.0 itself fails here. An old leader has entries that were never committed. The snapshot that it installs
     * ends inside them, so it keeps those before, and later sends them to a member that was away.
     */
    @ParameterizedTest
    @MethodSource(SnapshotCluster.BOTH_WAYS)
    void entriesThatWereNeverCommittedStayLost(Store store) throws Exception {
        try (SnapshotCluster cluster = new SnapshotCluster(directory, store).withLargeLogFiles()) {
            cluster.startWith(5);
            cluster.writer().write(5);
            cluster.assertNothingLost();
            SnapshotMember old = cluster.leader();
            SnapshotMember away = cluster.followers().get(0);
            long common = old.logEnd(cluster.id());
            away.stop();
            appendInvented(cluster, old, 60);
            long tail = old.logEnd(cluster.id());
            assertThat(tail).isGreaterThan(common + 40);
            old.stop();
            cluster.reconnect();

            cluster.writer().write(3);
            SnapshotMember leader = cluster.leader();
            for (SnapshotMember member : cluster.members()) {
                if (member.isRunning()) {
                    assertThat(cluster.takeSnapshot(member)).isBetween(common + 1, tail - 1);
                }
                member.controls.skipsSnapshots = true;
            }
            cluster.await("purged", () -> leader.logStart(cluster.id()) > common);
            cluster.writer().write(3);
            old.start(cluster.group());
            cluster.assertNothingLost();
            // A leader that has stopped notifying during the installation of a checkpoint learns of it with the next
            // entry.
            cluster.writer().write(1);
            cluster.transferLeadership(old);
            away.start(cluster.group());
            cluster.writer().write(5);
            cluster.assertNothingLost();
        }
    }

    /** Sends numbers to a leader that is cut off. It appends them to its log, and nobody else does. */
    private static void appendInvented(SnapshotCluster cluster, SnapshotMember leader, int count) throws IOException {
        long end = leader.logEnd(cluster.id());
        try (RaftClient client = RaftClient.newBuilder()
                .setRaftGroup(cluster.group())
                .setProperties(cluster.properties)
                .setLeaderId(leader.peer().getId())
                .setRetryPolicy(RetryPolicies.noRetry())
                .build()) {
            client.async().sendReadOnly(Message.valueOf("connects")).join();
            cluster.cutOff(leader);
            for (int i = 0; i < count; i++) {
                var _ = client.async().send(Message.valueOf("invented=" + (1_000_000 + i)));
            }
            cluster.await("appended", () -> leader.logEnd(cluster.id()) >= end + count);
        }
    }
}
