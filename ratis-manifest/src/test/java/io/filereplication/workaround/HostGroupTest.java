package io.filereplication.workaround;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.plugin.EmbeddedMember;
import io.filereplication.plugin.FileReplicationPlugin;
import io.filereplication.plugin.LocalCluster;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.GroupManagementRequest;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.SetConfigurationRequest;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.thirdparty.io.grpc.ForwardingServerCallListener.SimpleForwardingServerCallListener;
import org.apache.ratis.thirdparty.io.grpc.Metadata;
import org.apache.ratis.thirdparty.io.grpc.ServerCall;
import org.apache.ratis.thirdparty.io.grpc.ServerCallHandler;
import org.apache.ratis.thirdparty.io.grpc.ServerInterceptor;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** The interceptors do not harm an application's own group. Its leader is a plain Ratis server. */
@Tag("long")
class HostGroupTest {
    private static final Duration TIMEOUT = Duration.ofMinutes(1);

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(TIMEOUT);

    private final RaftGroupId group = cluster.id();
    private final Parameters parameters = new Parameters();
    private final Network network = new Network();
    private final EmbeddedMember first = cluster.member("n1");
    private final EmbeddedMember second = cluster.member("n2");
    private RaftServer leader;
    private FileReplicationPlugin plugin;

    @BeforeEach
    void startTheLeader() throws IOException {
        GrpcConfigKeys.Server.setServicesCustomizer(parameters, (builder, types) -> builder.intercept(network));
        RaftProperties properties = first.properties();
        properties.set(RaftServerConfigKeys.Rpc.REQUEST_TIMEOUT_KEY, "1s");
        leader = cluster.start(first.ratisBuilder(properties, new Parameters(), id -> new BaseStateMachine()));
        add(leader, first.peer());
        await().atMost(TIMEOUT).until(() -> leader.getDivision(group).getInfo().isLeaderReady());
    }

    @Test
    void aFormerMemberJoinsAnIdleGroupAgainAlthoughTheFirstAppendIsLost() throws Exception {
        RaftServer follower = startWithPlugin(second);
        join(follower);
        awaitCommitOn(follower);
        setVoters(first.peer());
        remove(follower);

        network.losesNextAppend.set(true);
        join(follower);

        assertThat(network.losesNextAppend).isFalse();
    }

    @Test
    void aServerThatIsBuiltAgainWithTheSameParametersConfirmsEntries() throws Exception {
        startWithPlugin(second).close();
        plugin.close();

        join(startWithPlugin(second));
    }

    @Test
    void anotherServerWithTheSameParametersConfirmsEntries() throws Exception {
        startWithPlugin(cluster.member("n3"));

        join(cluster.start(second.ratisBuilder(second.properties(), parameters, id -> new BaseStateMachine())));
    }

    private RaftServer startWithPlugin(EmbeddedMember member) throws Exception {
        RaftProperties properties = member.prepareForPlugin(member.properties());
        plugin = cluster.closeLater(member.pluginBuilder(properties, parameters).build());
        RaftServer server = cluster.start(
                member.ratisBuilder(properties, parameters, plugin.registry(id -> new BaseStateMachine())));
        plugin.start(server);
        return server;
    }

    private void join(RaftServer follower) throws IOException {
        add(follower);
        setVoters(first.peer(), second.peer());
    }

    private void add(RaftServer server, RaftPeer... peers) throws IOException {
        assertSucceeds(server.groupManagementAsync(GroupManagementRequest.newAdd(
                ClientId.randomId(), server.getId(), 1, RaftGroup.valueOf(group, peers), true)));
    }

    private void remove(RaftServer server) throws IOException {
        assertSucceeds(server.groupManagementAsync(
                GroupManagementRequest.newRemove(ClientId.randomId(), server.getId(), 1, group, true, false)));
    }

    private void setVoters(RaftPeer... voters) throws IOException {
        assertSucceeds(leader.setConfigurationAsync(
                new SetConfigurationRequest(ClientId.randomId(), leader.getId(), group, 1, List.of(voters))));
    }

    /** Waits until the leader remembers that the follower has committed its whole log. */
    private void awaitCommitOn(RaftServer follower) throws IOException {
        RaftServer.Division division = leader.getDivision(group);
        await().atMost(TIMEOUT)
                .untilAsserted(() -> assertThat(division.getCommitInfos())
                        .anyMatch(info ->
                                info.getServer().getId().equals(follower.getId().toByteString())
                                        && info.getCommitIndex()
                                                == division.getRaftLog().getNextIndex() - 1));
    }

    private static void assertSucceeds(CompletableFuture<RaftClientReply> reply) {
        assertThat(reply).succeedsWithin(TIMEOUT).matches(RaftClientReply::isSuccess);
    }

    /** Sees the leader's requests before the plugin does. */
    private static final class Network implements ServerInterceptor {
        final AtomicBoolean losesNextAppend = new AtomicBoolean();

        @Override
        public <Q, R> ServerCall.Listener<Q> interceptCall(
                ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> handler) {
            return new SimpleForwardingServerCallListener<>(handler.startCall(call, headers)) {
                @Override
                public void onMessage(Q message) {
                    if (message instanceof AppendEntriesRequestProto request
                            && request.getEntriesCount() > 0
                            && losesNextAppend.getAndSet(false)) {
                        call.request(1);
                    } else {
                        super.onMessage(message);
                    }
                }
            };
        }
    }
}
