package io.filereplication.example;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FileChange;
import io.filereplication.FilePath;
import io.filereplication.StorageException;
import io.filereplication.cluster.FaultyProxy;
import io.filereplication.cluster.Member;
import io.filereplication.cluster.TestCluster;
import io.filereplication.log.Closer;
import io.filereplication.plugin.FileReplicationPlugin;
import io.filereplication.plugin.GroupSettings;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.datastream.SupportedDataStreamType;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.GroupManagementRequest;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientRequest;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.util.TimeDuration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The library does not change the leader of an application's own group, even if that group contains the manifest. */
@Tag("long")
class HostLeadershipIT {
    /** The application's group that contains a manifest. The cluster's own group has a file group beside it. */
    private static final RaftGroupId INSIDE = RaftGroupId.randomId();

    @TempDir
    Path directory;

    private static final class Host extends Member {
        @SuppressWarnings("NullAway.Init")
        FileReplicationPlugin plugin;

        Host(RaftPeer peer, Path directory, RaftProperties properties) {
            super(peer, directory, properties);
        }

        void startServer(RaftGroup group) throws IOException, StorageException {
            RaftProperties settings = serverProperties();
            RaftConfigKeys.DataStream.setType(settings, SupportedDataStreamType.NETTY);
            RaftServerConfigKeys.setStorageDir(settings, List.of(raftDirectory().toFile()));
            Parameters parameters = new Parameters();
            FilesInsideStateMachine inside = new FilesInsideStateMachine(INSIDE);
            plugin = FileReplicationPlugin.newBuilder()
                    .setServerId(peer().getId())
                    .setProperties(settings)
                    .setParameters(parameters)
                    .setSecrets(TestCluster.secrets())
                    .addGroupBeside(GroupSettings.of(group.getGroupId(), storageRoot()))
                    .addGroup(GroupSettings.of(INSIDE, directory().resolve("inside"))
                            .withManifest(inside.files()))
                    .build();
            inside.replicatedBy(plugin.group(INSIDE));
            RaftServer server = serve(
                    RaftServer.newBuilder()
                            .setGroup(group)
                            .setProperties(settings)
                            .setParameters(parameters)
                            .setStateMachineRegistry(
                                    plugin.registry(id -> id.equals(INSIDE) ? inside : new BaseStateMachine())),
                    plugin);
            server.groupManagement(GroupManagementRequest.newAdd(
                    ClientId.randomId(), peer().getId(), 0, RaftGroup.valueOf(INSIDE, group.getPeers()), true));
            plugin.start(server);
        }
    }

    @Test
    void onlyTheFileGroupLosesALeaderWhoseLargePacketsAreDropped() throws Exception {
        try (Closer closer = new Closer("test")) {
            RaftProperties properties = TestCluster.properties();
            RaftServerConfigKeys.Rpc.setTimeoutMin(properties, TimeDuration.valueOf(4, TimeUnit.SECONDS));
            RaftServerConfigKeys.Rpc.setTimeoutMax(properties, TimeDuration.valueOf(5, TimeUnit.SECONDS));
            TestCluster cluster = closer.add(new TestCluster(directory, 3, properties, Host::new));
            List<FaultyProxy> ports = new ArrayList<>();
            List<RaftPeer> peers = new ArrayList<>();
            for (Member member : cluster.members()) {
                FaultyProxy port = closer.add(new FaultyProxy(member.peer().getAddress(), false));
                ports.add(port);
                peers.add(RaftPeer.newBuilder(member.peer())
                        .setAddress(port.address())
                        .setPriority(peers.isEmpty() ? 1 : 0)
                        .build());
            }
            for (Member member : cluster.members()) {
                ((Host) member).startServer(RaftGroup.valueOf(cluster.id(), peers));
            }
            Host sick = (Host) cluster.member(1);
            RaftGroupId files = sick.plugin.group(cluster.id()).id();
            List<RaftGroupId> own = List.of(cluster.id(), INSIDE);
            for (Member member : cluster.members()) {
                FileReplicationPlugin plugin = ((Host) member).plugin;
                cluster.await(
                        member + " is ready",
                        () -> own.stream().allMatch(group -> plugin.group(group).fullyCaughtUp()));
            }
            cluster.await(
                    "n1 leads each group",
                    () -> sick.leads(files) && own.stream().allMatch(sick::leads));
            List<Long> terms = terms(sick, own);

            ports.subList(1, 3).forEach(port -> port.dropLargeRequests(true));
            for (RaftGroupId group : own) {
                var _ = sick.server().submitClientRequestAsync(largeWrite(sick, group));
            }
            FileChange change = sick.plugin.group(cluster.id()).files().change();
            for (int i = 0; i < 12; i++) {
                change.delete(FilePath.of(i + ("/" + "x".repeat(249)).repeat(4)));
            }
            var _ = change.commitAsync();

            // The election takes seconds, in which the other groups would have lost their leader too.
            cluster.await(
                    "another member leads the file group",
                    () -> cluster.member(2).leads(files) || cluster.member(3).leads(files));
            for (RaftGroupId group : own) {
                assertThat(sick.leads(group)).as("n1 leads %s", group).isTrue();
                assertThat(sick.division(group).getRaftLog().getLastCommittedIndex())
                        .as("the large entry is still pending")
                        .isLessThan(sick.logEnd(group));
            }
            assertThat(terms(sick, own)).isEqualTo(terms);
        }
    }

    private static RaftClientRequest largeWrite(Member leader, RaftGroupId group) {
        return RaftClientRequest.newBuilder()
                .setClientId(ClientId.randomId())
                .setServerId(leader.peer().getId())
                .setGroupId(group)
                .setMessage(Message.valueOf("0".repeat(12_000)))
                .setType(RaftClientRequest.writeRequestType())
                .build();
    }

    private static List<Long> terms(Member member, List<RaftGroupId> groups) {
        return groups.stream()
                .map(group -> member.division(group).getInfo().getCurrentTerm())
                .toList();
    }
}
