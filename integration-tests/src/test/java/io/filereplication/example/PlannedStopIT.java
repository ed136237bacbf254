package io.filereplication.example;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.FileReplication;
import io.filereplication.cluster.FreePorts;
import io.filereplication.log.Closer;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.wire.ClusterSecrets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.StartLeaderElectionRequestProto;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.util.CodeInjectionForTesting;
import org.apache.ratis.util.ProtoUtils;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A leader that stops hands over, unless its group is the application's own. */
class PlannedStopIT {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final String START_ELECTION = "RaftServerImpl.startLeaderElection";
    /** The groups in which a leader has told a follower to take over. */
    private static final Set<RaftGroupId> TRANSFERRED = ConcurrentHashMap.newKeySet();

    @TempDir
    Path directory;

    private final ClusterSecrets secrets = ClusterSecrets.of("k1", new byte[32]);
    private final List<RaftPeer> peers = Stream.of("n1", "n2", "n3")
            .map(id -> RaftPeer.newBuilder()
                    .setId(id)
                    .setAddress("127.0.0.1:" + FreePorts.next())
                    .setDataStreamAddress("127.0.0.1:" + FreePorts.next())
                    .build())
            .toList();
    private final RaftGroup group = RaftGroup.valueOf(RaftGroupId.randomId(), peers);

    @BeforeAll
    static void recordTransfers() {
        CodeInjectionForTesting.put(
                START_ELECTION,
                (local, remote, arguments) ->
                        TRANSFERRED.add(ProtoUtils.toRaftGroupId(((StartLeaderElectionRequestProto) arguments[0])
                                .getServerRequest()
                                .getRaftGroupId())));
    }

    @AfterAll
    static void stopRecording() {
        CodeInjectionForTesting.remove(START_ELECTION);
    }

    private static void awaitCurrent(FileReplication files) {
        await().atMost(TIMEOUT)
                .ignoreExceptions()
                .untilAsserted(() -> files.awaitCurrent().get());
    }

    @Test
    void theLeaderOfAFileGroupHandsOver() throws Exception {
        try (Closer closer = new Closer("nodes")) {
            List<FileReplicationNode> nodes = new ArrayList<>();
            for (RaftPeer peer : peers) {
                nodes.add(closer.add(FileReplicationNode.newBuilder()
                        .setPeer(peer)
                        .setGroup(group)
                        .setStorageRoot(directory.resolve(peer.getId() + "/files"))
                        .setRaftDirectory(directory.resolve(peer.getId() + "/raft"))
                        .setSecrets(secrets)
                        .build()));
                nodes.get(nodes.size() - 1).start();
            }
            nodes.forEach(node -> awaitCurrent(node.files()));
            FileReplicationNode leader = await().atMost(TIMEOUT)
                    .until(() -> leader(nodes), found -> !found.isEmpty())
                    .get(0);

            leader.close();

            await().atMost(TIMEOUT).until(() -> TRANSFERRED.contains(group.getGroupId()));
            nodes.remove(leader);
            nodes.forEach(node -> awaitCurrent(node.files()));
        }
    }

    private List<FileReplicationNode> leader(List<FileReplicationNode> nodes) throws Exception {
        for (FileReplicationNode node : nodes) {
            if (node.server().getDivision(group.getGroupId()).getInfo().isLeaderReady()) {
                return List.of(node);
            }
        }
        return List.of();
    }

    @Test
    void theLeadershipOfAnApplicationsGroupIsNotMoved() throws Exception {
        try (Closer closer = new Closer("servers")) {
            List<FilesInsideServer> servers = new ArrayList<>();
            for (RaftPeer peer : peers) {
                servers.add(closer.add(new FilesInsideServer(
                        peer, group, directory.resolve(peer.getId().toString()), secrets, new RaftProperties())));
            }
            servers.forEach(server -> awaitCurrent(server.files()));

            for (FilesInsideServer server : servers) {
                if (server.stateMachine()
                        .getServer()
                        .get()
                        .getDivision(group.getGroupId())
                        .getInfo()
                        .isLeader()) {
                    server.close();
                    break;
                }
            }
        }
        assertThat(TRANSFERRED).doesNotContain(group.getGroupId());
    }
}
