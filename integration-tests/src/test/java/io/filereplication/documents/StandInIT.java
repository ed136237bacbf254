package io.filereplication.documents;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FilePath;
import io.filereplication.cluster.Jvm;
import io.filereplication.plugin.FileReplicationConfigKeys;
import io.filereplication.plugin.FileReplicationServer;
import io.filereplication.testing.FreePorts;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.GroupManagementRequest;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientRequest;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.SetConfigurationRequest;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.util.TimeDuration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs the runbook's program for a retired server that has the only copy of a group's files. */
@Tag("long")
class StandInIT {
    private static final Duration TIMEOUT = Duration.ofMinutes(3);
    private static final String LOOPBACK = "127.0.0.1";

    @TempDir
    Path directory;

    private final RaftGroupId id = RaftGroupId.randomId();

    @Test
    void theStandInHandsTheFilesOverAndCanThenBeKilled() throws Exception {
        try (Host retired = new Host("n1");
                Host next = new Host("n2")) {
            retired.add(RaftGroup.valueOf(id, retired.peer));
            retired.put("stranded");
            retired.server.group(id).pauseServing();
            next.add(RaftGroup.valueOf(id));
            retired.addVoter(next);
            await().atMost(TIMEOUT).until(() -> retired.setsOnlyVoter(next) || next.setsOnlyVoter(next));
            retired.manage(
                    GroupManagementRequest.newRemove(ClientId.randomId(), retired.peer.getId(), 1, id, true, false));
            retired.server.close();
            assertThat(next.file("stranded")).doesNotExist();

            Process standIn = startStandIn(retired);
            try {
                next.server.group(id).awaitRemoved(retired.peer.getId(), TIMEOUT);
            } finally {
                assertThat(standIn.destroyForcibly().waitFor(1, TimeUnit.MINUTES))
                        .isTrue();
            }

            assertThat(retired.home.resolve("output")).content().doesNotContain("WARNING: ");
            next.put("later");
            await().atMost(TIMEOUT)
                    .untilAsserted(() -> assertThat(next.file("stranded")).hasContent("stranded"));
        }
    }

    private Process startStandIn(Host retired) throws IOException {
        String program = Documents.blocks(Documents.root().resolve("docs/runbook.md"), "java").stream()
                .filter(block -> block.heading().equals("A retired server still has files"))
                .findFirst()
                .orElseThrow()
                .text()
                .replace("\"10.0.0.1\"", "\"" + LOOPBACK + "\"")
                .replace("6001", Integer.toString(retired.raftPort))
                .replace("6002", Integer.toString(retired.dataPort));
        Files.writeString(retired.home.resolve("StandIn.java"), program);
        String options = Documents.read("docs/runbook.md").split("run `java | -cp lib/file-replication.jar", -1)[1];
        return new ProcessBuilder(Jvm.command((options + " StandIn.java").split(" ", -1)))
                .directory(retired.home.toFile())
                .redirectErrorStream(true)
                .redirectOutput(retired.home.resolve("output").toFile())
                .start();
    }

    /** A server of the application, with the directories that the runbook names. */
    private final class Host implements AutoCloseable {
        final int raftPort = FreePorts.next();
        final int dataPort = FreePorts.next();
        final Path home;
        final RaftPeer peer;
        final FileReplicationServer server;

        Host(String name) throws IOException {
            home = directory.resolve(name);
            peer = RaftPeer.newBuilder()
                    .setId(name)
                    .setAddress(LOOPBACK + ":" + raftPort)
                    .build();
            Path data = Files.createDirectories(home.resolve("data"));
            Path secret = Files.writeString(data.resolve("secret"), "5a".repeat(32));
            Files.setPosixFilePermissions(secret, PosixFilePermissions.fromString("rw-------"));
            RaftProperties properties = new RaftProperties();
            GrpcConfigKeys.Server.setHost(properties, LOOPBACK);
            GrpcConfigKeys.Server.setPort(properties, raftPort);
            RaftServerConfigKeys.setStorageDir(
                    properties, List.of(home.resolve("raft").toFile()));
            FileReplicationConfigKeys.setCloseTimeout(properties, TimeDuration.ZERO);
            FileReplicationConfigKeys.applyRecommendedExceptSnapshots(properties);
            server = FileReplicationServer.newBuilder()
                    .setServerId(peer.getId())
                    .setProperties(properties)
                    .setStateMachineRegistry(group -> new BaseStateMachine())
                    .setFiles(data, dataPort)
                    .configurePlugin(options -> options.tlsFromSecret())
                    .build();
            server.start();
        }

        void add(RaftGroup group) throws IOException {
            manage(GroupManagementRequest.newAdd(ClientId.randomId(), peer.getId(), 1, group, true));
        }

        void manage(GroupManagementRequest request) throws IOException {
            assertThat(server.asRaftServer().groupManagement(request).isSuccess())
                    .isTrue();
        }

        /** Writes meanwhile, because Ratis learns the progress of a new server only from an entry that it accepts. */
        void addVoter(Host other) throws IOException {
            RaftServer raft = server.asRaftServer();
            await().atMost(TIMEOUT).until(() -> raft.getDivision(id).getInfo().isLeaderReady());
            var change = raft.setConfigurationAsync(
                    new SetConfigurationRequest(ClientId.randomId(), raft.getId(), id, 1, List.of(peer, other.peer)));
            await().atMost(TIMEOUT).until(() -> {
                var _ = raft.submitClientRequestAsync(RaftClientRequest.newBuilder()
                        .setClientId(ClientId.randomId())
                        .setServerId(raft.getId())
                        .setGroupId(id)
                        .setMessage(Message.valueOf("write"))
                        .setType(RaftClientRequest.writeRequestType())
                        .build());
                return change.isDone();
            });
            assertThat(change.join().isSuccess()).isTrue();
        }

        boolean setsOnlyVoter(Host voter) {
            RaftServer raft = server.asRaftServer();
            List<RaftPeer> peers = List.of(voter.peer);
            try {
                return raft.getDivision(id).getInfo().isAlive()
                        && raft.setConfiguration(
                                        new SetConfigurationRequest(ClientId.randomId(), raft.getId(), id, 1, peers))
                                .isSuccess();
            } catch (IOException notReady) {
                return false;
            }
        }

        void put(String name) throws Exception {
            await().atMost(TIMEOUT).until(() -> server.group(id).fullyCaughtUp());
            server.files(id).put(FilePath.of(name), Files.writeString(directory.resolve(name), name), Attributes.NONE);
        }

        Path file(String name) {
            return home.resolve("data/groups/" + id.getUuid() + "/files/" + name);
        }

        @Override
        public void close() {
            server.close();
        }
    }
}
