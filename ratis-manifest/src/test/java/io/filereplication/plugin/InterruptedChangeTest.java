package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.FilePath;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.DivisionInfo;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.util.CodeInjectionForTesting;
import org.apache.ratis.util.LifeCycle;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Both nodes restart during a change between one and two voters, so the next election needs the second one's vote. */
@Timeout(300)
@Tag("long")
class InterruptedChangeTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final String BEFORE_APPEND = "RaftServerImpl.appendEntries";
    private static final String BEFORE_REPLY = BEFORE_APPEND + ".logComplete";

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(TIMEOUT);

    private final RaftGroupId id = cluster.id();
    private final AtomicBoolean isCutOff = new AtomicBoolean();
    private final EmbeddedMember first = cluster.member("n1");
    private final EmbeddedMember second = cluster.member("n2");
    private FileReplicationNode leader;
    private FileReplicationNode follower;

    @BeforeEach
    void startWithOneVoter() throws Exception {
        leader = start(first, first);
        follower = start(second);
        cluster.put(leader.group(), "early");
    }

    @AfterEach
    void stopAll() {
        cluster.stopAll();
        CodeInjectionForTesting.remove(BEFORE_APPEND);
        CodeInjectionForTesting.remove(BEFORE_REPLY);
    }

    @Test
    void aNewVoterThatLacksTheJointConfigurationVotes() throws Exception {
        cutOffBeforeJointConfiguration();
        interrupt(() -> leader.group().changeMembers().add(second.peer(), TIMEOUT));
        completeAdditionAlone();

        assertWorksAfterRestart();
    }

    @Test
    void aNewVoterThatHasOnlyTheJointConfigurationVotes() throws Exception {
        cutOffAfterJointConfiguration();
        interrupt(() -> leader.group().changeMembers().add(second.peer(), TIMEOUT));
        completeAdditionAlone();

        assertWorksAfterRestart();
    }

    @Test
    void aLeavingVoterThatHasOnlyTheJointConfigurationVotes() throws Exception {
        leader.group().changeMembers().add(second.peer(), TIMEOUT);
        cluster.put(follower.group(), "second");
        cutOffAfterJointConfiguration();
        interrupt(() -> leader.group().changeMembers().remove(second.id(), TIMEOUT));

        assertWorksAfterRestart();
        RaftServer.Division division = leader.server().getDivision(id);
        await("the leader sends nothing to the removed node")
                .atMost(TIMEOUT)
                .untilAsserted(() ->
                        assertThat(division.getInfo().getFollowerNextIndices()).isEmpty());
        await().atMost(TIMEOUT).until(follower.group().parts().participation()::isRemoved);
    }

    @Test
    void aLeaderHandsOverBeforeItsRemoval() throws Exception {
        leader.group().changeMembers().add(second.peer(), TIMEOUT);
        cluster.put(follower.group(), "second");
        cutOffBeforeJointConfiguration();
        interrupt(() -> leader.group().changeMembers().remove(first.id(), TIMEOUT));

        leader = start(first, first);
        cluster.put(start(second).group(), "late");
    }

    @Test
    void aNewVoterSurvivesAnElectionThatFails() throws Exception {
        cutOffBeforeJointConfiguration();
        interrupt(() -> leader.group().changeMembers().add(second.peer(), TIMEOUT));
        completeAdditionAlone();
        CodeInjectionForTesting.put(BEFORE_APPEND, (self, sender, arguments) -> passUntil(true));
        follower = start(second);
        leader = start(first, first);
        DivisionInfo info = follower.server().getDivision(id).getInfo();
        await().atMost(TIMEOUT).until(() -> info.getLifeCycleState() == LifeCycle.State.RUNNING);

        leader.close();
        await().atMost(TIMEOUT).until(info::isCandidate);
        CodeInjectionForTesting.remove(BEFORE_APPEND);
        leader = start(first, first);

        cluster.put(follower.group(), "late");
        // The node must be able to win an election again.
        follower.group().changeMembers().remove(first.id(), TIMEOUT);
        cluster.put(follower.group(), "alone");
    }

    private void cutOffBeforeJointConfiguration() {
        CodeInjectionForTesting.put(BEFORE_APPEND, (self, sender, arguments) -> {
            var request = (AppendEntriesRequestProto) arguments[1];
            return passUntil(request.getEntriesList().stream()
                    .anyMatch(entry -> entry.getConfigurationEntry().getOldPeersCount() > 0));
        });
    }

    private void cutOffAfterJointConfiguration() throws IOException {
        RaftServer.Division division = follower.server().getDivision(id);
        CodeInjectionForTesting.put(BEFORE_APPEND, (self, sender, arguments) -> passUntil(false));
        CodeInjectionForTesting.put(BEFORE_REPLY, (self, sender, arguments) -> {
            boolean isJoint = !division.getRaftConf().getPreviousPeers().isEmpty();
            if (isJoint) {
                awaitStoredConfiguration(division);
            }
            return passUntil(isJoint);
        });
    }

    private boolean passUntil(boolean isReached) {
        isCutOff.compareAndSet(false, isReached);
        if (isCutOff.get()) {
            throw new IllegalStateException("The test has cut off this node");
        }
        return true;
    }

    private void interrupt(Callable<?> change) throws Exception {
        Thread caller = new Thread(new FutureTask<>(change));
        caller.start();
        await().atMost(TIMEOUT).untilTrue(isCutOff);
        for (FileReplicationNode node : List.of(leader, follower)) {
            awaitStoredConfiguration(node.server().getDivision(id));
        }
        caller.interrupt();
        stopAll();
        caller.join(TIMEOUT.toMillis());
        assertThat(caller.isAlive()).isFalse();
    }

    /** An only voter that is adding a second one still elects itself, and then appends the final configuration. */
    private void completeAdditionAlone() throws IOException {
        RaftServer.Division division = start(first, first).server().getDivision(id);
        await().atMost(TIMEOUT)
                .until(() -> division.getRaftConf().getPreviousPeers().isEmpty());
        awaitStoredConfiguration(division);
        assertThat(division.getRaftConf().getCurrentPeers()).hasSize(2);
        stopAll();
    }

    private static void awaitStoredConfiguration(RaftServer.Division division) {
        await().atMost(TIMEOUT)
                .until(() -> division.getRaftLog().getFlushIndex()
                        >= division.getRaftConf().getLogEntryIndex());
    }

    private void assertWorksAfterRestart() throws Exception {
        follower = start(second);
        leader = start(first, first);

        cluster.put(leader.group(), "late");

        assertThat(leader.files().awaitLocal(FilePath.of("early"), TIMEOUT)).succeedsWithin(TIMEOUT);
    }

    private FileReplicationNode start(EmbeddedMember member, EmbeddedMember... listed) throws IOException {
        return cluster.start(member.nodeBuilder(cluster.group(listed)));
    }
}
