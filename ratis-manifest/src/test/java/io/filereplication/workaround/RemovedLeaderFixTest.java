package io.filereplication.workaround;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.log.Closer;
import io.filereplication.testing.FreePorts;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.proto.RaftProtos.RoleInfoProto;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.SetConfigurationRequest;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.util.LifeCycle;
import org.apache.ratis.util.NetUtils;
import org.apache.ratis.util.TimeDuration;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Uses servers without the plugin, so that the test decides when the fix polls. */
@Tag("slow")
class RemovedLeaderFixTest {
    private static final Duration BOUND = Duration.ofMinutes(1);

    @TempDir
    Path directory;

    private final RaftPeer leaving = peer("n1", RaftPeerRole.FOLLOWER);
    private final RaftPeer staying = peer("n2", RaftPeerRole.FOLLOWER);
    private final RaftPeer absent = peer("n3", RaftPeerRole.LISTENER);
    private final RaftGroup group = RaftGroup.valueOf(RaftGroupId.randomId(), leaving, staying, absent);
    private final List<RaftServer> servers = new ArrayList<>();
    private final CompletableFuture<Void> blocked = new CompletableFuture<>();
    private final CompletableFuture<Void> released = new CompletableFuture<>();

    @AfterEach
    void close() {
        released.complete(null);
        servers.parallelStream().forEach(Closer::closeQuietly);
    }

    @Test
    void theCloseDoesNotWaitForAnAppenderThatBeganAfterTheLastPoll() throws Exception {
        RemovedLeaderFix fix = new RemovedLeaderFix();
        RaftServer leader = start(leaving, TimeDuration.ONE_SECOND);
        RaftServer.Division division = leader.getDivision(group.getGroupId());
        fix.apply(division);
        start(staying, TimeDuration.ONE_MINUTE.multiply(10));
        await().atMost(BOUND).until(() -> division.getInfo().isLeaderReady() && blocked.isDone());

        var removal = new SetConfigurationRequest(
                ClientId.randomId(), leader.getId(), group.getGroupId(), 1, List.of(staying), List.of(absent));
        assertThat(leader.setConfigurationAsync(removal)).succeedsWithin(BOUND).matches(reply -> reply.isSuccess());
        await().atMost(BOUND).until(() -> division.getInfo().getLifeCycleState() == LifeCycle.State.CLOSING);

        await().atMost(BOUND).untilAsserted(() -> {
            fix.apply(division);
            assertThat(division.getInfo().getLifeCycleState()).isEqualTo(LifeCycle.State.CLOSED);
        });
    }

    /** Blocks the appender of the absent member. Like the wait for a lock, this ignores interrupts. */
    private final class BlockingStateMachine extends BaseStateMachine {
        @Override
        public void notifyFollowerSlowness(RoleInfoProto leader, RaftPeer follower) {
            if (follower.getId().equals(absent.getId())) {
                blocked.complete(null);
                released.join();
            }
        }
    }

    private static RaftPeer peer(String id, RaftPeerRole role) {
        return RaftPeer.newBuilder()
                .setId(id)
                .setAddress("127.0.0.1:" + FreePorts.next())
                .setStartupRole(role)
                .build();
    }

    private RaftServer start(RaftPeer self, TimeDuration electionTimeout) throws IOException {
        RaftProperties properties = new RaftProperties();
        RaftServerConfigKeys.setStorageDir(
                properties, List.of(directory.resolve(self.getId().toString()).toFile()));
        RaftServerConfigKeys.Rpc.setFirstElectionTimeoutMin(properties, electionTimeout);
        RaftServerConfigKeys.Rpc.setFirstElectionTimeoutMax(properties, electionTimeout.multiply(2));
        RaftServerConfigKeys.Rpc.setTimeoutMin(properties, electionTimeout);
        // The leader must not step down on a busy machine.
        RaftServerConfigKeys.Rpc.setTimeoutMax(properties, electionTimeout.multiply(30));
        RaftServerConfigKeys.Rpc.setSlownessTimeout(properties, TimeDuration.ONE_SECOND);
        GrpcConfigKeys.Server.setHost(properties, "127.0.0.1");
        GrpcConfigKeys.Server.setPort(
                properties, NetUtils.createSocketAddr(self.getAddress()).getPort());
        RaftServer server = RaftServer.newBuilder()
                .setServerId(self.getId())
                .setGroup(group)
                .setProperties(properties)
                .setStateMachine(new BlockingStateMachine())
                .build();
        servers.add(server);
        server.start();
        return server;
    }
}
