package io.filereplication.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FilePath;
import io.filereplication.log.Closer;
import io.filereplication.status.NodeStatus;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.stream.LongStream;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.util.TimeDuration;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** An application's server leaves the manifest's snapshots to Ratis's transfer, unlike a stand-alone node. */
@Tag("long")
class SlowSnapshotIT {
    @TempDir
    Path directory;

    @Test
    void aLeaderKeepsItsQuorumWhileTheOnlyOtherVoterGetsASnapshotOverASlowLink() throws Exception {
        try (Closer closer = new Closer("test")) {
            RaftProperties properties = TestCluster.propertiesWithSnapshots(10);
            RaftServerConfigKeys.Rpc.setTimeoutMin(properties, TimeDuration.valueOf(4, TimeUnit.SECONDS));
            RaftServerConfigKeys.Rpc.setTimeoutMax(properties, TimeDuration.valueOf(5, TimeUnit.SECONDS));
            TestCluster cluster = closer.add(new TestCluster(directory, 3, properties, BuilderMember::new));
            BuilderMember leader = (BuilderMember) cluster.member(1);
            BuilderMember behind = (BuilderMember) cluster.member(3);
            FaultyProxy link = closer.add(new FaultyProxy(behind.peer().getAddress(), false));
            RaftGroup group = RaftGroup.valueOf(
                    cluster.id(),
                    RaftPeer.newBuilder(leader.peer()).setPriority(1).build(),
                    cluster.peer(2),
                    RaftPeer.newBuilder(behind.peer())
                            .setAddress(link.address())
                            .build());
            for (Member member : cluster.members()) {
                member.start(group);
            }
            RaftGroupId files = leader.replicated.id();
            cluster.await("n1 leads, and n3 is ready", () -> leader.leads(files) && behind.replicated.fullyCaughtUp());
            behind.stop();
            for (int batch = 0; batch < 4; batch++) {
                addToManifest(leader, "batch-" + batch, 100);
            }
            long missed = leader.logEnd(files);
            cluster.await("n1 purges its log", () -> {
                addToManifest(leader, "filler", 1);
                return leader.logStart(files) > missed;
            });
            long term = leader.division(files).getInfo().getCurrentTerm();

            // The snapshot takes 13 s.
            link.limitRequests(32_000);
            behind.start(group);
            cluster.stop(2);
            cluster.await("n3 is ready", behind.replicated::fullyCaughtUp);

            assertThat(behind.replicated.files().get(FilePath.of("batch-3/99"))).isNotNull();
            assertThat(leader.division(files).getInfo().getCurrentTerm()).isEqualTo(term);
        }
    }

    @Test
    void anAdditionContinuesWhileItsSnapshotArrivesForMoreThanAMinute() throws Exception {
        try (Closer closer = new Closer("test")) {
            RaftProperties properties = TestCluster.propertiesWithSnapshots(10);
            // The pieces in flight delay the leader's test of the connection by 4 s.
            RaftServerConfigKeys.Rpc.setTimeoutMin(properties, TimeDuration.valueOf(7, TimeUnit.SECONDS));
            RaftServerConfigKeys.Rpc.setTimeoutMax(properties, TimeDuration.valueOf(8, TimeUnit.SECONDS));
            TestCluster cluster = closer.add(new TestCluster(directory, 1, properties, BuilderMember::new))
                    .start();
            BuilderMember leader = (BuilderMember) cluster.member(1);
            RaftGroupId files = leader.replicated.id();
            cluster.await("n1 is ready", leader.replicated::fullyCaughtUp);
            for (int batch = 0; batch < 4; batch++) {
                addToManifest(leader, "batch-" + batch, 600);
            }
            long missed = leader.logEnd(files);
            cluster.await("n1 purges its log", () -> {
                addToManifest(leader, "filler", 1);
                return leader.logStart(files) > missed;
            });
            BuilderMember added = cluster.add(BuilderMember::new);
            FaultyProxy link = closer.add(new FaultyProxy(added.peer().getAddress(), false));
            added.start(RaftGroup.valueOf(cluster.id()));

            // The snapshot takes 80 s.
            link.limitRequests(32_000);
            try (RaftClient client = cluster.client()) {
                RaftPeer distant = RaftPeer.newBuilder(added.peer())
                        .setAddress(link.address())
                        .build();
                var reply = client.admin().setConfiguration(List.of(leader.peer(), distant));
                assertThat(reply.isSuccess()).isTrue();
            }

            cluster.await(Awaitility.await("n2 has the snapshot").atMost(TestCluster.LONG_TIMEOUT), () -> {
                NodeStatus status = leader.replicated.members().here();
                assertThat(status.problems()).noneMatch(problem -> problem.startsWith("n2 was not added"));
                return LongStream.of(leader.division(files).getInfo().getFollowerMatchIndices())
                        .anyMatch(written -> written > missed);
            });
        }
    }

    /** Puts empty files with a kilobyte of attributes each. */
    private void addToManifest(BuilderMember host, String prefix, int count) throws Exception {
        Path empty = Files.write(directory.resolve("empty"), new byte[0]);
        try (FileChange change = host.replicated.files().change()) {
            for (int i = 0; i < count; i++) {
                String value = "x".repeat(230) + prefix + i;
                Attributes attributes = Attributes.of(Map.of("a", value, "b", value, "c", value, "d", value));
                change.put(FilePath.of(prefix + "/" + i), empty, attributes);
            }
            change.commit();
        }
    }
}
