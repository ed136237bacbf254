package io.filereplication.plugin;

import static io.filereplication.plugin.EmbeddedMember.peersOf;
import static io.filereplication.plugin.LocalCluster.addGroup;
import static io.filereplication.plugin.LocalCluster.deleteGroup;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.disk.Trees;
import io.filereplication.membership.Standing;
import io.filereplication.testing.CapturedLog;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.FutureTask;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.util.CodeInjectionForTesting;
import org.apache.ratis.util.TimeDuration;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A group's first voter joins again without its log, and replays the entries from the time when it was alone. */
@Timeout(600)
@Tag("slow")
class ReturningFounderTest {
    private static final Duration TIMEOUT = Duration.ofMinutes(1);
    /** Longer than an election in which no other server replies. */
    private static final Duration ELECTION = Duration.ofSeconds(3);

    private static final String APPEND_ENTRIES = "RaftServerImpl.appendEntries";

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(TIMEOUT);

    private final RaftGroupId id = cluster.id();
    private final EmbeddedMember first = cluster.member("n1");
    private final EmbeddedMember second = cluster.member("n2");

    @AfterEach
    void stopDroppingEntries() {
        CodeInjectionForTesting.remove(APPEND_ENTRIES);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aServerThatRestartsDuringTheReplayDoesNotElectItself(boolean hasJointConfiguration) throws Exception {
        RaftGroupId files = GroupBeside.idOf(id);
        FileReplicationServer founder = startServer(first);
        FileReplicationServer successor = startServer(second);
        add(founder, first);
        cluster.put(founder.group(id), "early");
        add(successor);
        cluster.setVoters(List.of(founder, successor), peersOf(first, second));
        cluster.setVoters(List.of(founder, successor), peersOf(second));
        deleteGroup(founder.asRaftServer(), id);
        founder.deleteFiles(id, TIMEOUT);
        cluster.put(successor.group(id), "late");

        long lastIndex = firstJointIndex(successor.server(), files) - (hasJointConfiguration ? 0 : 1);
        dropEntriesAfter(files, lastIndex);
        add(founder);
        cluster.setVoters(List.of(successor), peersOf(first, second));
        awaitEntry(founder.server(), files, lastIndex);
        founder.close();
        successor.close();
        founder = startServer(first);

        assertNoElection(founder.server(), files, lastIndex);

        CodeInjectionForTesting.remove(APPEND_ENTRIES);
        successor = startServer(second);
        cluster.setVoters(List.of(founder, successor), peersOf(first));
        deleteGroup(successor.asRaftServer(), id);
        successor.deleteFiles(id, TIMEOUT);
        cluster.put(founder.group(id), "last");
        awaitFile(founder.files(id), "late");
    }

    @Test
    void aServerThatRestartsBeforeItHasReplayedItsEarlierWritesKeepsItsId() throws Exception {
        RaftGroupId files = GroupBeside.idOf(id);
        FileReplicationServer leader = startServer(second);
        FileReplicationServer returning = startServer(first);
        add(leader, second);
        cluster.put(leader.group(id), "early");
        long lastIndex = leader.server().getDivision(files).getRaftLog().getLastCommittedIndex();
        cluster.put(leader.group(id), "missed");
        add(returning);
        cluster.setVoters(List.of(leader), peersOf(first, second));
        cluster.put(returning.group(id), "own");
        cluster.setVoters(List.of(leader, returning), peersOf(second));
        deleteGroup(returning.asRaftServer(), id);
        returning.deleteFiles(id, TIMEOUT);

        dropEntriesAfter(files, lastIndex);
        add(returning);
        cluster.setVoters(List.of(leader), peersOf(first, second));
        awaitEntry(returning.server(), files, lastIndex);
        returning.close();
        returning = startServer(first);

        assertStandingUnderLeader(returning, Standing.Kind.VOTING);
        CodeInjectionForTesting.remove(APPEND_ENTRIES);
        cluster.put(returning.group(id), "last");
        awaitFile(returning.files(id), "own");
    }

    @Test
    void aWipedVoterThatRestartsBeforeItHasReplayedItsEarlierWritesAbstainsUntilItHasCaughtUp() throws Exception {
        RaftGroupId files = GroupBeside.idOf(id);
        EmbeddedMember third = cluster.member("n3");
        List<FileReplicationServer> others = List.of(startServer(second), startServer(third));
        for (FileReplicationServer each : others) {
            add(each, second, third);
        }
        cluster.put(others.get(0).group(id), "early");
        RaftServer.Division division = others.get(0).server().getDivision(files);
        long lastIndex = division.getRaftLog().getLastCommittedIndex();
        cluster.put(others.get(1).group(id), "missed");
        FileReplicationServer wiped = startServer(first);
        add(wiped);
        cluster.setVoters(others, peersOf(first, second, third));
        cluster.put(wiped.group(id), "own");
        await().atMost(TIMEOUT)
                .until(() -> division.getRaftConf().getCurrentPeers().size() == 3);
        wiped.close();
        Trees.delete(first.raft().resolve(files.getUuid().toString()));
        Trees.delete(first.data().resolve("groups"));
        cluster.put(others.get(0).group(id), "late");

        dropEntriesAfter(files, lastIndex);
        wiped = startServer(first);
        awaitEntry(wiped.server(), files, lastIndex);
        wiped.close();
        wiped = startServer(first);

        assertStandingUnderLeader(wiped, Standing.Kind.RECOVERING);
        CodeInjectionForTesting.remove(APPEND_ENTRIES);
        cluster.put(wiped.group(id), "last");
        awaitFile(wiped.files(id), "own");
    }

    /** A replay may or may not be slow enough for the node to learn of those writes, so they must not stop it. */
    @Test
    void aRemovedNodeThatHasNotReplayedItsEarlierWritesCanStillBeAdded() throws Exception {
        FileReplicationNode leader = startNode(second, second);
        cluster.put(leader.group(), "early");
        long lastIndex = leader.server().getDivision(id).getRaftLog().getLastCommittedIndex();
        cluster.put(leader.group(), "missed");
        FileReplicationNode returning = startNode(first);
        leader.group().changeMembers().add(first.peer(), TIMEOUT);
        cluster.put(returning.group(), "own");
        leader.group().changeMembers().remove(first.id(), TIMEOUT);
        returning.close();
        first.loseDisk();

        replayUpTo(lastIndex, leader);
        leader = startNode(second, second);
        returning = startNode(first);

        CodeInjectionForTesting.remove(APPEND_ENTRIES);
        leader.group().changeMembers().add(first.peer(), TIMEOUT);
        cluster.put(returning.group(), "last");
        awaitFile(returning.files(), "own");
    }

    @Test
    void aWipedVoterThatLosesItsLeaderDuringTheReplayDoesNotElectItself() throws Exception {
        RaftGroupId files = GroupBeside.idOf(id);
        EmbeddedMember third = cluster.member("n3");
        List<FileReplicationServer> servers = List.of(startServer(first), startServer(second), startServer(third));
        add(servers.get(0), first);
        cluster.put(servers.get(0).group(id), "early");
        add(servers.get(1));
        cluster.setVoters(servers, peersOf(first, second));
        cluster.put(servers.get(1).group(id), "second");
        add(servers.get(2));
        cluster.setVoters(servers, peersOf(first, second, third));
        cluster.put(servers.get(2).group(id), "third");
        var members = servers.get(2).server().getDivision(files);
        await().atMost(TIMEOUT)
                .until(() -> members.getRaftConf().getCurrentPeers().size() == 3
                        && members.getRaftConf().getPreviousPeers().isEmpty());
        servers.get(0).close();
        Trees.delete(first.raft().resolve(files.getUuid().toString()));
        cluster.put(servers.get(1).group(id), "late");

        long lastIndex = firstJointIndex(servers.get(1).server(), files) - 1;
        dropEntriesAfter(files, lastIndex);
        FileReplicationServer founder = startServer(first);
        awaitEntry(founder.server(), files, lastIndex);
        servers.forEach(FileReplicationServer::close);

        assertNoElection(founder.server(), files, lastIndex);
    }

    @Test
    void aNodeThatRestartsDuringTheReplayDoesNotElectItself() throws Exception {
        FileReplicationNode founder = startNode(first, first);
        cluster.put(founder.group(), "early");
        FileReplicationNode successor = startNode(second);
        founder.group().changeMembers().add(second.peer(), TIMEOUT);
        cluster.put(successor.group(), "second");
        successor.group().changeMembers().remove(first.id(), TIMEOUT);
        founder.close();
        first.loseDisk();
        cluster.put(successor.group(), "late");

        long lastIndex = firstJointIndex(successor.server(), id) - 1;
        replayUpTo(lastIndex, successor);
        try (CapturedLog log = new CapturedLog()) {
            founder = startNode(first);

            assertNoElection(founder.server(), id, lastIndex);
            await().atMost(TIMEOUT)
                    .untilAsserted(() -> assertThat(log.warnings())
                            .anySatisfy(line -> assertThat(line)
                                    .contains(
                                            "does not elect itself",
                                            "Start the other members",
                                            "recover this node",
                                            "the files that this node has not received are then lost")));
        }

        CodeInjectionForTesting.remove(APPEND_ENTRIES);
        successor = startNode(second);
        cluster.put(successor.group(), "last");
        successor.group().changeMembers().add(first.peer(), TIMEOUT);
        awaitFile(founder.files(), "late");
    }

    /** The longer of the two outdated logs would win the election. */
    @ParameterizedTest
    @ValueSource(ints = {-1, 1})
    void aReplayingNodeFormsNoQuorumWithAVoterThatHasMissedItsRemoval(int lead) throws Exception {
        EmbeddedMember third = cluster.member("n3");
        FileReplicationNode leader = startNode(second, second);
        cluster.put(leader.group(), "first");
        FileReplicationNode returning = startNode(first);
        FileReplicationNode outdated = startNode(third);
        MemberChange change = leader.group().changeMembers();
        change.add(first.peer(), TIMEOUT);
        change.add(third.peer(), TIMEOUT);
        cluster.put(outdated.group(), "early");
        cluster.put(outdated.group(), "seen");
        var outdatedLog = outdated.server().getDivision(id).getRaftLog();
        outdated.close();
        long lastIndex = outdatedLog.getFlushIndex() + lead;
        cluster.put(leader.group(), "missed");
        cluster.put(leader.group(), "late");
        change.remove(third.id(), TIMEOUT);
        change.remove(first.id(), TIMEOUT);
        returning.close();
        first.loseDisk();
        replayUpTo(lastIndex, leader);
        CodeInjectionForTesting.remove(APPEND_ENTRIES);

        outdated = startNode(third);
        returning = startNode(first);

        assertNoElection(returning.server(), id, lastIndex);
        assertThat(outdated.server().getDivision(id).getInfo().isLeader()).isFalse();

        leader = startNode(second, second);
        cluster.put(leader.group(), "last");
        leader.group().changeMembers().add(first.peer(), TIMEOUT);
        awaitFile(returning.files(), "late");
    }

    @Test
    void anOnlyVoterThatHasSteppedDownForAHigherTermElectsItselfAfterARestart() throws Exception {
        Path current = first.raft().resolve(id.getUuid() + "/current");
        try (FileReplicationNode founder = startNode(first, first)) {
            cluster.put(founder.group(), "early");
            await().atMost(TIMEOUT).until(() -> Files.notExists(current.resolve("replaying")));
        }
        Files.writeString(current.resolve("raft-meta"), "term=9\nvotedFor=\n");

        cluster.put(startNode(first, first).group(), "late");
    }

    @Test
    void anOnlyVoterThatWasKilledInItsFirstElectionsElectsItself() throws Exception {
        Path current = first.raft().resolve(id.getUuid() + "/current");
        try (FileReplicationNode founder = startNode(first, first)) {
            cluster.put(founder.group(), "early");
        }
        Files.writeString(current.resolve("replaying"), "");
        Files.writeString(current.resolve("raft-meta"), "term=9\nvotedFor=n1\n");

        cluster.put(startNode(first, first).group(), "late");
    }

    /** Begins to add the first node, and closes both nodes once it has that entry. */
    private void replayUpTo(long lastIndex, FileReplicationNode leader) throws IOException {
        dropEntriesAfter(id, lastIndex);
        // With setJoining, the node would learn that its id was used before, and stop.
        FileReplicationNode returning = startNode(first);
        MemberChange change = leader.group().changeMembers();
        var addition = new FutureTask<>(() -> change.add(first.peer(), TIMEOUT));
        new Thread(addition).start();
        awaitEntry(returning.server(), id, lastIndex);
        addition.cancel(true);
        returning.close();
        leader.close();
    }

    /** A server accepts a leader only after that leader has described the server's earlier writes. */
    private void assertStandingUnderLeader(FileReplicationServer server, Standing.Kind expected) {
        await().atMost(TIMEOUT)
                .ignoreExceptions()
                .until(() -> server.server()
                                .getDivision(GroupBeside.idOf(id))
                                .getInfo()
                                .getLeaderId()
                        != null);
        assertThat(server.group(id).parts().participation().standing().kind()).isEqualTo(expected);
    }

    private static void assertNoElection(RaftServer server, RaftGroupId group, long lastIndex) throws IOException {
        await().atMost(TIMEOUT).ignoreExceptions().until(() -> {
            var info = server.getDivision(group).getInfo();
            return info.isCandidate() || info.isLeader();
        });
        RaftServer.Division division = server.getDivision(group);
        await().atMost(TIMEOUT)
                .during(ELECTION)
                .failFast(
                        "The founder has elected itself",
                        () -> division.getInfo().isLeader())
                .until(() -> division.getRaftLog().getNextIndex() == lastIndex + 1);
    }

    private void dropEntriesAfter(RaftGroupId group, long lastIndex) {
        CodeInjectionForTesting.put(APPEND_ENTRIES, (self, leader, arguments) -> {
            var request = (AppendEntriesRequestProto) arguments[1];
            if (first.id().equals(self)
                    && request.getServerRequest().getRaftGroupId().getId().equals(group.toByteString())
                    && request.getPreviousLog().getIndex() == lastIndex
                    && request.getEntriesCount() > 0) {
                // Ratis itself rejects the entries after this gap.
                throw new IllegalStateException("The test drops this entry");
            }
            return true;
        });
    }

    private static long firstJointIndex(RaftServer server, RaftGroupId group) throws IOException {
        var log = server.getDivision(group).getRaftLog();
        long index = 0;
        while (log.get(index).getConfigurationEntry().getOldPeersCount() == 0) {
            index++;
        }
        return index;
    }

    private static void awaitEntry(RaftServer server, RaftGroupId group, long index) {
        await().atMost(TIMEOUT)
                .ignoreExceptions()
                .until(() -> server.getDivision(group).getRaftLog().getFlushIndex() >= index);
    }

    private static void awaitFile(FileReplication files, String path) {
        await().atMost(TIMEOUT).until(() -> files.get(FilePath.of(path)) != null);
        assertThat(files.awaitLocal(FilePath.of(path), TIMEOUT)).succeedsWithin(TIMEOUT);
    }

    private void add(FileReplicationServer server, EmbeddedMember... voters) throws IOException {
        addGroup(server.asRaftServer(), cluster.group(voters), true);
    }

    private FileReplicationServer startServer(EmbeddedMember member) throws IOException {
        return cluster.start(member.builder().setProperties(withSingleEntries(member.properties())));
    }

    private FileReplicationNode startNode(EmbeddedMember member, EmbeddedMember... listed) throws IOException {
        return cluster.start(member.nodeBuilder(cluster.group(listed))
                .setProperties(withSingleEntries(EmbeddedMember.withoutTls())));
    }

    private static RaftProperties withSingleEntries(RaftProperties properties) {
        RaftServerConfigKeys.Log.Appender.setBufferElementLimit(properties, 1);
        FileReplicationConfigKeys.setCloseTimeout(properties, TimeDuration.ONE_SECOND);
        return properties;
    }
}
