package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FilePath;
import io.filereplication.wire.ClusterSecrets;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.util.LifeCycle;
import org.apache.ratis.util.SizeInBytes;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

@Tag("long")
class RemovedLeaderTest {
    private static final Duration BOUND = Duration.ofMinutes(1);

    @TempDir
    Path directory;

    private final RaftGroupId group = RaftGroupId.randomId();
    private final List<FileReplicationNode> running = new ArrayList<>();

    @AfterEach
    void close() {
        running.parallelStream().forEach(FileReplicationNode::close);
    }

    @Test
    void aLeaderClosesItsGroupAfterItsRemovalWhileAnAbsentFollowerNeedsASnapshot() throws Exception {
        List<RaftPeer> voters = new ArrayList<>();
        for (int priority = 3; priority >= 0; priority--) {
            RaftPeer peer = EmbeddedMember.of("n" + priority, directory).peer();
            voters.add(RaftPeer.newBuilder(peer).setPriority(priority).build());
        }
        for (RaftPeer voter : voters) {
            start(voter, voters);
        }
        FileReplicationNode leader = running.get(0);
        put(leader);
        RaftServer.Division division = leader.server().getDivision(group);
        await().atMost(BOUND).until(() -> division.getInfo().isLeaderReady());
        running.remove(3).close();
        long missed = division.getRaftLog().getNextIndex();
        await().atMost(BOUND).pollInterval(Duration.ofMillis(1)).until(() -> {
            put(leader);
            return division.getRaftLog().getStartIndex() > missed + 10;
        });

        running.get(1).group().changeMembers().remove(voters.get(0).getId(), BOUND);

        await().atMost(BOUND)
                .untilAsserted(
                        () -> assertThat(division.getInfo().getLifeCycleState()).isEqualTo(LifeCycle.State.CLOSED));
    }

    private void put(FileReplicationNode node) throws Exception {
        Path source = Files.createTempFile(directory, "source", null);
        node.files().put(FilePath.of("a"), Files.writeString(source, source.toString()), Attributes.NONE);
    }

    private void start(RaftPeer self, List<RaftPeer> voters) throws IOException {
        RaftProperties properties = new RaftProperties();
        RaftServerConfigKeys.Snapshot.setAutoTriggerThreshold(properties, 20);
        RaftServerConfigKeys.Log.setSegmentSizeMax(properties, SizeInBytes.valueOf("1KB"));
        RaftServerConfigKeys.Log.setPurgeGap(properties, 1);
        RaftServerConfigKeys.Log.setPurgePreservationLogNum(properties, 1);
        Path home = directory.resolve(self.getId().toString());
        FileReplicationNode node = FileReplicationNode.newBuilder()
                .setPeer(self)
                .setGroup(RaftGroup.valueOf(group, voters))
                .setProperties(properties)
                .setStorageRoot(home.resolve("files"))
                .setRaftDirectory(home.resolve("raft"))
                .setSecrets(ClusterSecrets.of("test", new byte[32]))
                .build();
        running.add(node);
        node.start();
    }
}
