package io.filereplication.workaround;

import static io.filereplication.workaround.PlayedPeers.TIMEOUT;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.plugin.FileReplicationServer;
import io.filereplication.plugin.LocalCluster;
import java.io.IOException;
import java.util.Collection;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.proto.RaftProtos.RoleInfoProto;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.SetConfigurationRequest;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.statemachine.StateMachine;
import org.apache.ratis.statemachine.TransactionContext;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.util.LifeCycle;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** The real server leads an application's group, and removes itself while one of its appenders is blocked. */
@Tag("slow")
class RemovedLeaderFixTest {
    private final PlayedPeers played = new PlayedPeers();
    private final RaftPeer leaving = played.peers.get(0);
    private final RaftPeer staying = played.peers.get(1);
    private final RaftPeer absent = RaftPeer.newBuilder(played.peers.get(2))
            .setStartupRole(RaftPeerRole.LISTENER)
            .build();
    private final CompletableFuture<Void> blocked = new CompletableFuture<>();
    private final CompletableFuture<Void> released = new CompletableFuture<>();

    @BeforeEach
    void setTimeouts() {
        // Ratis waits for the shortest timeout before the close. The leader must not step down on a busy machine.
        played.setElectionTimeout("2s");
        played.properties.set(RaftServerConfigKeys.Rpc.TIMEOUT_MAX_KEY, "10min");
        played.properties.set(RaftServerConfigKeys.Rpc.SLOWNESS_TIMEOUT_KEY, "1s");
    }

    @AfterEach
    void close() throws IOException {
        released.complete(null);
        played.close();
    }

    @Test
    void theGroupClosesEvenIfTheServerHasForgottenIt() throws Exception {
        try (PlayedFollower follower = new PlayedFollower(staying)) {
            follower.confirm();
            played.startApplicationGroup(new BlockingStateMachine(), List.of(leaving, staying, absent));
            RaftServer.Division division = played.division();
            removeLeader(division);

            var removal = new FutureTask<Void>(() -> {
                LocalCluster.deleteGroup(
                        division.getRaftServer(), division.getMemberId().getGroupId());
                return null;
            });
            Thread.ofPlatform().start(removal);

            assertThat(removal).succeedsWithin(TIMEOUT);
            await().atMost(TIMEOUT).until(() -> division.getInfo().getLifeCycleState() == LifeCycle.State.CLOSED);
        }
    }

    @Test
    void theCloseOfTheServerEndsTheGroupAlthoughThePluginClosesFirst() throws Exception {
        StateMachine lateMachine = new BlockingStateMachine() {
            // Delays the deadlock until the plugin has closed, so that none of its polls can end it.
            @Override
            public void notifyNotLeader(Collection<TransactionContext> pending) {
                RaftServer server = getServer().join();
                await().atMost(TIMEOUT).until(() -> server.getLifeCycleState().isClosingOrClosed());
            }
        };
        try (PlayedFollower follower = new PlayedFollower(staying)) {
            follower.confirm();
            FileReplicationServer server = played.startOwnedServer(lateMachine, List.of(leaving, staying, absent));
            RaftServer.Division division = played.division();
            removeLeader(division);

            var closing = new FutureTask<Void>(server::close, null);
            Thread.ofPlatform().start(closing);

            assertThat(closing).succeedsWithin(TIMEOUT);
            assertThat(division.getInfo().getLifeCycleState()).isEqualTo(LifeCycle.State.CLOSED);
        }
    }

    /** Returns when the leader has begun to close its group. */
    private void removeLeader(RaftServer.Division division) throws IOException {
        await().atMost(TIMEOUT).until(() -> division.getInfo().isLeaderReady() && blocked.isDone());
        RaftGroupId group = division.getMemberId().getGroupId();
        var change = new SetConfigurationRequest(
                ClientId.randomId(), division.getId(), group, 1, List.of(staying), List.of(absent));
        assertThat(division.getRaftServer().setConfigurationAsync(change))
                .succeedsWithin(TIMEOUT)
                .matches(RaftClientReply::isSuccess);
        await().atMost(TIMEOUT).until(() -> !division.getInfo().isAlive());
    }

    /** Blocks the appender of the absent member. Like the wait for a lock, this ignores interrupts. */
    private class BlockingStateMachine extends BaseStateMachine {
        @Override
        public void notifyFollowerSlowness(RoleInfoProto leader, RaftPeer follower) {
            if (follower.getId().equals(absent.getId())) {
                blocked.complete(null);
                released.join();
            }
        }
    }
}
