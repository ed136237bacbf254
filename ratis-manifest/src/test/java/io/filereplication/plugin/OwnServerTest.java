package io.filereplication.plugin;

import static io.filereplication.plugin.EmbeddedMember.newPeer;
import static io.filereplication.plugin.LocalCluster.addGroup;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.status.MemberLog;
import io.filereplication.status.StatusMessages;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.GroupManagementRequest;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.rpc.CallId;
import org.apache.ratis.server.RaftServer;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The plugin in a server that an application builds and sets up itself, with its mistakes. */
@Timeout(value = 2, unit = TimeUnit.MINUTES)
@Tag("long")
class OwnServerTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(30);

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(TIMEOUT);

    private final Path directory = cluster.directory();
    private final EmbeddedMember member = cluster.member("n1");
    private final RaftPeer self = member.peer();
    private final RaftGroup group = cluster.group(member);
    private final RaftProperties properties = member.prepareForPlugin(member.plainProperties());
    private FileReplicationPlugin plugin;

    /** Starts a server with {@code first}, and the plugin with the given groups. */
    private RaftServer start(RaftGroup first, RaftGroup... replicated) throws Exception {
        RaftServer server = startServer(first, replicated);
        plugin.start(server);
        return server;
    }

    private RaftServer startServer(RaftGroup first, RaftGroup... replicated) throws Exception {
        Parameters parameters = new Parameters();
        FileReplicationPlugin.Builder builder = member.pluginBuilder(properties, parameters);
        for (RaftGroup each : replicated) {
            builder.addGroup(settings(each));
        }
        plugin = cluster.closeLater(builder.build());
        return cluster.start(
                member.ratisBuilder(properties, parameters, plugin.registry()).setGroup(first));
    }

    private GroupSettings settings(RaftGroup each) {
        return GroupSettings.of(
                each.getGroupId(),
                directory.resolve("files-" + each.getGroupId().getUuid()));
    }

    private void put(RaftGroup to, String path) throws Exception {
        Path source = cluster.source(path);
        plugin.group(to.getGroupId()).files().put(FilePath.of(path), source, Attributes.NONE);
    }

    @Test
    void aGroupThatWasRemovedAndLeftOnTheDiskKeepsNoOtherFromStarting() throws Exception {
        RaftGroup removed = RaftGroup.valueOf(RaftGroupId.randomId(), self);
        RaftServer before = start(group, group, removed);
        addGroup(before, removed, false);
        put(removed, "kept");
        before.groupManagement(GroupManagementRequest.newRemove(
                ClientId.randomId(), self.getId(), CallId.getAndIncrement(), removed.getGroupId(), false, false));
        cluster.stopAll();

        RaftServer server = start(group, group);
        put(group, "another");
        await().atMost(TIMEOUT)
                .untilAsserted(() -> assertThat(server.getGroupIds()).containsExactly(group.getGroupId()));
        cluster.stopAll();

        start(group, group, removed);
        assertThat(plugin.group(removed.getGroupId()).files().awaitLocal(FilePath.of("kept"), TIMEOUT))
                .succeedsWithin(TIMEOUT);
    }

    @Test
    void callsWaitUntilTheServerHasTheGroupAndFailAfterItsRemoval() throws Exception {
        RaftGroup added = RaftGroup.valueOf(RaftGroupId.randomId(), self);
        RaftServer server = start(group, group, added);
        ReplicatedGroup replicated = plugin.group(added.getGroupId());
        var arrival = replicated.files().awaitLocal(FilePath.of("file"), Duration.ofDays(1));
        var never = replicated.files().awaitLocal(FilePath.of("never"), Duration.ofDays(1));
        assertThat(replicated.parts().raft.standstill()).isEmpty();

        addGroup(server, added, false);
        put(added, "file");
        assertThat(arrival).succeedsWithin(TIMEOUT);

        server.groupManagement(GroupManagementRequest.newRemove(
                ClientId.randomId(), self.getId(), CallId.getAndIncrement(), added.getGroupId(), false, false));
        await().atMost(TIMEOUT).until(never::isCompletedExceptionally);
    }

    /** Other members may poll at this moment. A report of an empty log could cause a split brain. */
    @Test
    void aMemberKnowsItsLogBeforeThePluginIsStarted() throws Exception {
        start(group, group);
        put(group, "file");
        cluster.stopAll();
        startServer(group, group);

        try (RaftClient client = RaftClient.newBuilder()
                .setRaftGroup(group)
                .setProperties(properties)
                .build()) {
            RaftClientReply reply = client.io()
                    .sendStaleRead(Message.valueOf(StatusMessages.requestLog(NodeId.of("n2"))), -1, self.getId());
            MemberLog said = StatusMessages.decodeLog(reply.getMessage().getContent());
            assertThat(said.hasEntries()).isTrue();
            assertThat(said.members()).containsExactly(NodeId.of("n1"));
        }
    }

    /** Ratis then listens at a random port. Other members request the files at the port in the group. */
    @Test
    void rejectsAServerWhoseDataStreamPortIsNotSet() {
        properties.unset(NettyConfigKeys.DataStream.PORT_KEY);
        RaftGroup ofTwo = RaftGroup.valueOf(group.getGroupId(), self, newPeer("n2"));

        assertThatIllegalArgumentException()
                .isThrownBy(() -> start(ofTwo, ofTwo))
                .withMessageContaining(self.getDataStreamAddress())
                .withMessageContaining("set " + NettyConfigKeys.DataStream.PORT_KEY + " to " + member.dataPort());
    }

    /** An earlier build bootstrapped such a group, and its members still get files from others. */
    @Test
    void startsAnOlderGroupAlthoughTheDataStreamPortIsNotSet() throws Exception {
        RaftGroup ofTwo = RaftGroup.valueOf(group.getGroupId(), self, newPeer("n2"));
        start(ofTwo, ofTwo);
        cluster.stopAll();
        properties.unset(NettyConfigKeys.DataStream.PORT_KEY);

        assertThat(start(ofTwo, ofTwo).getGroupIds()).containsExactly(group.getGroupId());
    }

    /** Nobody fetches files from the only member. */
    @Test
    void aServerAloneInItsGroupNeedsNoDataStreamPort() throws Exception {
        properties.unset(NettyConfigKeys.DataStream.PORT_KEY);
        start(group, group);
        put(group, "file");
        assertThat(plugin.group(group.getGroupId()).files().get(FilePath.of("file")))
                .isNotNull();
    }

    @Test
    void rejectsTheSamePortForRaftAndForFiles() {
        properties.unset(NettyConfigKeys.DataStream.HOST_KEY); // means every network interface
        NettyConfigKeys.DataStream.setPort(properties, member.raftPort());
        assertThatIllegalArgumentException()
                .isThrownBy(() -> start(group, group))
                .withMessageContaining("0.0.0.0:" + member.raftPort())
                .withMessageContaining("are the same port");
    }

    @Test
    void rejectsAGroupThatWasNeverAdded() {
        RaftGroup unknown = RaftGroup.valueOf(RaftGroupId.randomId(), self);
        assertThatThrownBy(() -> start(unknown, group)).hasStackTraceContaining("add it to the plugin");
    }
}
