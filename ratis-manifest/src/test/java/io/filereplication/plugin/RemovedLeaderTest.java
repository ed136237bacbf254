package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FilePath;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.stream.Stream;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.util.LifeCycle;
import org.apache.ratis.util.SizeInBytes;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("long")
class RemovedLeaderTest {
    private static final Duration BOUND = Duration.ofMinutes(1);

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(BOUND);

    private final Path directory = cluster.directory();

    @Test
    void aLeaderClosesItsGroupAfterItsRemovalWhileAnAbsentFollowerNeedsASnapshot() throws Exception {
        EmbeddedMember[] voters = Stream.of(3, 2, 1, 0)
                .map(priority -> cluster.member("n" + priority).with(peer -> peer.setPriority(priority)))
                .toArray(EmbeddedMember[]::new);
        for (EmbeddedMember voter : voters) {
            cluster.start(voter.nodeBuilder(cluster.group(voters)).setProperties(frequentPurges()));
        }
        FileReplicationNode leader = cluster.node(voters[0]);
        put(leader);
        RaftServer.Division division = leader.server().getDivision(cluster.id());
        await().atMost(BOUND).until(() -> division.getInfo().isLeaderReady());
        assertThat(leader.group().isLeader()).isTrue();
        assertThat(cluster.node(voters[1]).group().isLeader()).isFalse();
        cluster.stop(voters[3]);
        long missed = division.getRaftLog().getNextIndex();
        await().atMost(BOUND).pollInterval(Duration.ofMillis(1)).until(() -> {
            put(leader);
            return division.getRaftLog().getStartIndex() > missed + 10;
        });

        cluster.node(voters[1]).group().changeMembers().remove(voters[0].id(), BOUND);

        await().atMost(BOUND)
                .untilAsserted(
                        () -> assertThat(division.getInfo().getLifeCycleState()).isEqualTo(LifeCycle.State.CLOSED));
        assertThat(leader.group().isLeader()).isFalse();
    }

    private void put(FileReplicationNode node) throws Exception {
        Path source = Files.createTempFile(directory, "source", null);
        node.files().put(FilePath.of("a"), Files.writeString(source, source.toString()), Attributes.NONE);
    }

    private static RaftProperties frequentPurges() {
        RaftProperties properties = EmbeddedMember.withoutTls();
        RaftServerConfigKeys.Snapshot.setAutoTriggerThreshold(properties, 20);
        RaftServerConfigKeys.Log.setSegmentSizeMax(properties, SizeInBytes.valueOf("1KB"));
        RaftServerConfigKeys.Log.setPurgeGap(properties, 1);
        RaftServerConfigKeys.Log.setPurgePreservationLogNum(properties, 1);
        return properties;
    }
}
