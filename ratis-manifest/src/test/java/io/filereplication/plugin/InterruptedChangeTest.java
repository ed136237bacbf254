package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FilePath;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.DivisionInfo;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.util.CodeInjectionForTesting;
import org.apache.ratis.util.LifeCycle;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Both nodes restart during a change between one and two voters, so the next election needs the second one's vote. */
@Timeout(300)
@Tag("long")
class InterruptedChangeTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final String BEFORE_APPEND = "RaftServerImpl.appendEntries";
    private static final String BEFORE_REPLY = BEFORE_APPEND + ".logComplete";

    @TempDir
    Path directory;

    private final RaftGroupId id = RaftGroupId.randomId();
    private final List<FileReplicationNode> running = new ArrayList<>();
    private final AtomicBoolean isCutOff = new AtomicBoolean();
    private EmbeddedMember first;
    private EmbeddedMember second;
    private FileReplicationNode leader;
    private FileReplicationNode follower;

    @BeforeEach
    void startWithOneVoter() throws Exception {
        first = EmbeddedMember.of("n1", directory);
        second = EmbeddedMember.of("n2", directory);
        leader = start(first, first.peer());
        follower = start(second);
        put(leader, "early");
    }

    @AfterEach
    void stopAll() {
        running.forEach(FileReplicationNode::close);
        running.clear();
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
        put(follower, "second");
        cutOffAfterJointConfiguration();
        interrupt(() -> leader.group().changeMembers().remove(second.peer().getId(), TIMEOUT));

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
        put(follower, "second");
        cutOffBeforeJointConfiguration();
        interrupt(() -> leader.group().changeMembers().remove(first.peer().getId(), TIMEOUT));

        leader = start(first, first.peer());
        put(start(second), "late");
    }

    @Test
    void aNewVoterSurvivesAnElectionThatFails() throws Exception {
        cutOffBeforeJointConfiguration();
        interrupt(() -> leader.group().changeMembers().add(second.peer(), TIMEOUT));
        completeAdditionAlone();
        CodeInjectionForTesting.put(BEFORE_APPEND, (self, sender, arguments) -> passUntil(true));
        follower = start(second);
        leader = start(first, first.peer());
        DivisionInfo info = follower.server().getDivision(id).getInfo();
        await().atMost(TIMEOUT).until(() -> info.getLifeCycleState() == LifeCycle.State.RUNNING);

        leader.close();
        await().atMost(TIMEOUT).until(info::isCandidate);
        CodeInjectionForTesting.remove(BEFORE_APPEND);
        leader = start(first, first.peer());

        put(follower, "late");
        // The node must be able to win an election again.
        follower.group().changeMembers().remove(first.peer().getId(), TIMEOUT);
        put(follower, "alone");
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
        for (FileReplicationNode node : running) {
            awaitStoredConfiguration(node.server().getDivision(id));
        }
        caller.interrupt();
        stopAll();
        caller.join(TIMEOUT.toMillis());
        assertThat(caller.isAlive()).isFalse();
    }

    /** An only voter that is adding a second one still elects itself, and then appends the final configuration. */
    private void completeAdditionAlone() throws IOException {
        RaftServer.Division division = start(first, first.peer()).server().getDivision(id);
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
        leader = start(first, first.peer());

        put(leader, "late");

        assertThat(leader.files().awaitLocal(FilePath.of("early"), TIMEOUT)).succeedsWithin(TIMEOUT);
    }

    private void put(FileReplicationNode node, String path) throws Exception {
        await().atMost(TIMEOUT).until(node.group()::fullyCaughtUp);
        node.files().put(FilePath.of(path), Files.writeString(directory.resolve("source"), path), Attributes.NONE);
    }

    /** Without {@code peers}, the node waits to be added. */
    private FileReplicationNode start(EmbeddedMember member, RaftPeer... peers) throws IOException {
        FileReplicationNode node =
                member.nodeBuilder(RaftGroup.valueOf(id, peers)).build();
        running.add(node);
        node.start();
        return node;
    }
}
