package io.filereplication.example;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.FileReplication;
import io.filereplication.NodeId;
import io.filereplication.log.Closer;
import io.filereplication.manifest.ApplyOutcome;
import io.filereplication.manifest.LogEntries;
import io.filereplication.manifest.Manifest;
import io.filereplication.manifest.proto.ManifestProtocol.LogEntryProto;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.testing.FreePorts;
import io.filereplication.wire.ClusterSecrets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import java.util.stream.Stream;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.RaftRpcRequestProto;
import org.apache.ratis.proto.RaftProtos.StartLeaderElectionRequestProto;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftGroupMemberId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.util.CodeInjectionForTesting;
import org.apache.ratis.util.ProtoUtils;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A leader that stops hands over, unless its group is the application's own. */
@Tag("long")
class PlannedStopIT {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final String START_ELECTION = "RaftServerImpl.startLeaderElection";
    /** The leaders that have told a follower to take over. */
    private static final Set<RaftGroupMemberId> TRANSFERRED = ConcurrentHashMap.newKeySet();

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
        CodeInjectionForTesting.put(START_ELECTION, (local, remote, arguments) -> {
            RaftRpcRequestProto request = ((StartLeaderElectionRequestProto) arguments[0]).getServerRequest();
            return TRANSFERRED.add(RaftGroupMemberId.valueOf(
                    RaftPeerId.valueOf(request.getRequestorId()), ProtoUtils.toRaftGroupId(request.getRaftGroupId())));
        });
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
            List<FileReplicationNode> nodes = startNodes(closer);
            FileReplicationNode leader = awaitLeader(nodes, FileReplicationNode::server);

            leader.close();

            await().atMost(TIMEOUT).until(() -> TRANSFERRED.contains(member(leader.server())));
            nodes.remove(leader);
            nodes.forEach(node -> awaitCurrent(node.files()));
        }
    }

    /** Ratis holds this lock while it waits for a disk. */
    @Test
    void aLeaderWhoseServerHangsStillClosesItsFiles() throws Exception {
        try (Closer closer = new Closer("nodes")) {
            FileReplicationNode leader = awaitLeader(startNodes(closer), FileReplicationNode::server);
            FileReplication files = leader.files();
            RaftServer.Division lock = leader.server().getDivision(group.getGroupId());
            CompletableFuture<Void> closed;

            synchronized (lock) {
                closed = CompletableFuture.runAsync(leader::close, task -> new Thread(task).start());
                // Less than the time after which a call fails by itself.
                await().atMost(Duration.ofSeconds(25))
                        .untilAsserted(() -> assertThat(files.awaitCurrent())
                                .failsWithin(Duration.ofSeconds(1))
                                .withThrowableThat()
                                .withMessageContaining("is closed"));
            }

            assertThat(closed).succeedsWithin(TIMEOUT);
        }
    }

    private List<FileReplicationNode> startNodes(Closer closer) throws Exception {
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
        return nodes;
    }

    @Test
    void theLeaderOfAnApplicationsGroupHandsOverOnlyIfItsManifestHasStopped() throws Exception {
        RaftGroupMemberId closed;
        try (Closer closer = new Closer("servers")) {
            List<FilesInsideServer> servers = new ArrayList<>();
            for (RaftPeer peer : peers) {
                servers.add(closer.add(new FilesInsideServer(
                        peer, group, directory.resolve(peer.getId().toString()), secrets, new RaftProperties(), true)));
            }
            servers.forEach(server -> awaitCurrent(server.files()));
            FilesInsideServer outdated = awaitLeader(servers, PlannedStopIT::serverOf);
            Manifest manifest = outdated.stateMachine().files();
            ByteString ofNewerBuild =
                    LogEntryProto.parseFrom(LogEntries.open(NodeId.of("n4"), UUID.randomUUID(), 0)).toBuilder()
                            .setFormat(LogEntries.FORMAT + 1)
                            .build()
                            .toByteString();

            assertThat(manifest.apply(manifest.appliedIndex() + 1, ofNewerBuild))
                    .isInstanceOf(ApplyOutcome.Stopped.class);

            await().atMost(TIMEOUT).until(() -> TRANSFERRED.contains(member(serverOf(outdated))));
            servers.remove(outdated);
            FilesInsideServer leader = awaitLeader(servers, PlannedStopIT::serverOf);
            closed = member(serverOf(leader));
            leader.close();
        }

        assertThat(TRANSFERRED).doesNotContain(closed);
    }

    private static RaftServer serverOf(FilesInsideServer server) {
        return server.stateMachine().getServer().join();
    }

    private RaftGroupMemberId member(RaftServer server) {
        return RaftGroupMemberId.valueOf(server.getId(), group.getGroupId());
    }

    private <T> T awaitLeader(List<T> nodes, Function<T, RaftServer> server) {
        return await().atMost(TIMEOUT)
                .until(
                        () -> {
                            for (T node : nodes) {
                                if (server.apply(node)
                                        .getDivision(group.getGroupId())
                                        .getInfo()
                                        .isLeaderReady()) {
                                    return Optional.of(node);
                                }
                            }
                            return Optional.<T>empty();
                        },
                        Optional::isPresent)
                .orElseThrow();
    }
}
