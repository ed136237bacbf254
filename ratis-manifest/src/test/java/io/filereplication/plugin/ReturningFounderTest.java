package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.disk.Trees;
import io.filereplication.membership.Standing;
import io.filereplication.testing.CapturedLog;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.FutureTask;
import java.util.stream.Stream;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.GroupManagementRequest;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.SetConfigurationRequest;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.util.CodeInjectionForTesting;
import org.apache.ratis.util.TimeDuration;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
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

    @TempDir
    Path directory;

    private final RaftGroupId id = RaftGroupId.randomId();
    private final List<AutoCloseable> started = new ArrayList<>();
    private EmbeddedMember first;
    private EmbeddedMember second;

    @BeforeEach
    void createMembers() throws IOException {
        first = EmbeddedMember.of("n1", directory);
        second = EmbeddedMember.of("n2", directory);
    }

    @AfterEach
    void close() throws Exception {
        CodeInjectionForTesting.remove(APPEND_ENTRIES);
        for (AutoCloseable each : started) {
            each.close();
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aServerThatRestartsDuringTheReplayDoesNotElectItself(boolean hasJointConfiguration) throws Exception {
        RaftGroupId files = GroupBeside.idOf(id);
        FileReplicationServer founder = startServer(first);
        FileReplicationServer successor = startServer(second);
        add(founder, first.peer());
        put(founder.group(id), "early");
        add(successor);
        setVoters(List.of(founder, successor), first, second);
        setVoters(List.of(founder, successor), second);
        remove(founder);
        founder.deleteFiles(id, TIMEOUT);
        put(successor.group(id), "late");

        long lastIndex = firstJointIndex(successor.server(), files) - (hasJointConfiguration ? 0 : 1);
        dropEntriesAfter(files, lastIndex);
        add(founder);
        setVoters(List.of(successor), first, second);
        awaitEntry(founder.server(), files, lastIndex);
        founder.close();
        successor.close();
        founder = startServer(first);

        assertNoElection(founder.server(), files, lastIndex);

        CodeInjectionForTesting.remove(APPEND_ENTRIES);
        successor = startServer(second);
        setVoters(List.of(founder, successor), first);
        remove(successor);
        successor.deleteFiles(id, TIMEOUT);
        put(founder.group(id), "last");
        awaitFile(founder.files(id), "late");
    }

    @Test
    void aServerThatRestartsBeforeItHasReplayedItsEarlierWritesKeepsItsId() throws Exception {
        RaftGroupId files = GroupBeside.idOf(id);
        FileReplicationServer leader = startServer(second);
        FileReplicationServer returning = startServer(first);
        add(leader, second.peer());
        put(leader.group(id), "early");
        long lastIndex = leader.server().getDivision(files).getRaftLog().getLastCommittedIndex();
        put(leader.group(id), "missed");
        add(returning);
        setVoters(List.of(leader), first, second);
        put(returning.group(id), "own");
        setVoters(List.of(leader, returning), second);
        remove(returning);
        returning.deleteFiles(id, TIMEOUT);

        dropEntriesAfter(files, lastIndex);
        add(returning);
        setVoters(List.of(leader), first, second);
        awaitEntry(returning.server(), files, lastIndex);
        returning.close();
        returning = startServer(first);

        assertStandingUnderLeader(returning, Standing.Kind.VOTING);
        CodeInjectionForTesting.remove(APPEND_ENTRIES);
        put(returning.group(id), "last");
        awaitFile(returning.files(id), "own");
    }

    @Test
    void aWipedVoterThatRestartsBeforeItHasReplayedItsEarlierWritesAbstainsUntilItHasCaughtUp() throws Exception {
        RaftGroupId files = GroupBeside.idOf(id);
        EmbeddedMember third = EmbeddedMember.of("n3", directory);
        List<FileReplicationServer> others = List.of(startServer(second), startServer(third));
        for (FileReplicationServer each : others) {
            add(each, second.peer(), third.peer());
        }
        put(others.get(0).group(id), "early");
        RaftServer.Division division = others.get(0).server().getDivision(files);
        long lastIndex = division.getRaftLog().getLastCommittedIndex();
        put(others.get(1).group(id), "missed");
        FileReplicationServer wiped = startServer(first);
        add(wiped);
        setVoters(others, first, second, third);
        put(wiped.group(id), "own");
        await().atMost(TIMEOUT)
                .until(() -> division.getRaftConf().getCurrentPeers().size() == 3);
        wiped.close();
        Trees.delete(first.raft().resolve(files.getUuid().toString()));
        Trees.delete(first.data().resolve("groups"));
        put(others.get(0).group(id), "late");

        dropEntriesAfter(files, lastIndex);
        wiped = startServer(first);
        awaitEntry(wiped.server(), files, lastIndex);
        wiped.close();
        wiped = startServer(first);

        assertStandingUnderLeader(wiped, Standing.Kind.RECOVERING);
        CodeInjectionForTesting.remove(APPEND_ENTRIES);
        put(wiped.group(id), "last");
        awaitFile(wiped.files(id), "own");
    }

    /** A replay may or may not be slow enough for the node to learn of those writes, so they must not stop it. */
    @Test
    void aRemovedNodeThatHasNotReplayedItsEarlierWritesCanStillBeAdded() throws Exception {
        FileReplicationNode leader = startNode(second, second.peer());
        put(leader.group(), "early");
        long lastIndex = leader.server().getDivision(id).getRaftLog().getLastCommittedIndex();
        put(leader.group(), "missed");
        FileReplicationNode returning = startNode(first);
        leader.group().changeMembers().add(first.peer(), TIMEOUT);
        put(returning.group(), "own");
        leader.group().changeMembers().remove(first.peer().getId(), TIMEOUT);
        returning.close();
        Trees.delete(first.raft());
        Trees.delete(first.data().resolve("files"));

        replayUpTo(lastIndex, leader);
        leader = startNode(second, second.peer());
        returning = startNode(first);

        CodeInjectionForTesting.remove(APPEND_ENTRIES);
        leader.group().changeMembers().add(first.peer(), TIMEOUT);
        put(returning.group(), "last");
        awaitFile(returning.files(), "own");
    }

    @Test
    void aWipedVoterThatLosesItsLeaderDuringTheReplayDoesNotElectItself() throws Exception {
        RaftGroupId files = GroupBeside.idOf(id);
        EmbeddedMember third = EmbeddedMember.of("n3", directory);
        List<FileReplicationServer> servers = List.of(startServer(first), startServer(second), startServer(third));
        add(servers.get(0), first.peer());
        put(servers.get(0).group(id), "early");
        add(servers.get(1));
        setVoters(servers, first, second);
        put(servers.get(1).group(id), "second");
        add(servers.get(2));
        setVoters(servers, first, second, third);
        put(servers.get(2).group(id), "third");
        var members = servers.get(2).server().getDivision(files);
        await().atMost(TIMEOUT)
                .until(() -> members.getRaftConf().getCurrentPeers().size() == 3
                        && members.getRaftConf().getPreviousPeers().isEmpty());
        servers.get(0).close();
        Trees.delete(first.raft().resolve(files.getUuid().toString()));
        put(servers.get(1).group(id), "late");

        long lastIndex = firstJointIndex(servers.get(1).server(), files) - 1;
        dropEntriesAfter(files, lastIndex);
        FileReplicationServer founder = startServer(first);
        awaitEntry(founder.server(), files, lastIndex);
        servers.forEach(FileReplicationServer::close);

        assertNoElection(founder.server(), files, lastIndex);
    }

    @Test
    void aNodeThatRestartsDuringTheReplayDoesNotElectItself() throws Exception {
        FileReplicationNode founder = startNode(first, first.peer());
        put(founder.group(), "early");
        FileReplicationNode successor = startNode(second);
        founder.group().changeMembers().add(second.peer(), TIMEOUT);
        put(successor.group(), "second");
        successor.group().changeMembers().remove(first.peer().getId(), TIMEOUT);
        founder.close();
        Trees.delete(first.raft());
        Trees.delete(first.data().resolve("files"));
        put(successor.group(), "late");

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
        put(successor.group(), "last");
        successor.group().changeMembers().add(first.peer(), TIMEOUT);
        awaitFile(founder.files(), "late");
    }

    /** The longer of the two outdated logs would win the election. */
    @ParameterizedTest
    @ValueSource(ints = {-1, 1})
    void aReplayingNodeFormsNoQuorumWithAVoterThatHasMissedItsRemoval(int lead) throws Exception {
        EmbeddedMember third = EmbeddedMember.of("n3", directory);
        FileReplicationNode leader = startNode(second, second.peer());
        put(leader.group(), "first");
        FileReplicationNode returning = startNode(first);
        FileReplicationNode outdated = startNode(third);
        MemberChange change = leader.group().changeMembers();
        change.add(first.peer(), TIMEOUT);
        change.add(third.peer(), TIMEOUT);
        put(outdated.group(), "early");
        put(outdated.group(), "seen");
        var outdatedLog = outdated.server().getDivision(id).getRaftLog();
        outdated.close();
        long lastIndex = outdatedLog.getFlushIndex() + lead;
        put(leader.group(), "missed");
        put(leader.group(), "late");
        change.remove(third.peer().getId(), TIMEOUT);
        change.remove(first.peer().getId(), TIMEOUT);
        returning.close();
        Trees.delete(first.raft());
        Trees.delete(first.data().resolve("files"));
        replayUpTo(lastIndex, leader);
        CodeInjectionForTesting.remove(APPEND_ENTRIES);

        outdated = startNode(third);
        returning = startNode(first);

        assertNoElection(returning.server(), id, lastIndex);
        assertThat(outdated.server().getDivision(id).getInfo().isLeader()).isFalse();

        leader = startNode(second, second.peer());
        put(leader.group(), "last");
        leader.group().changeMembers().add(first.peer(), TIMEOUT);
        awaitFile(returning.files(), "late");
    }

    @Test
    void anOnlyVoterThatHasSteppedDownForAHigherTermElectsItselfAfterARestart() throws Exception {
        Path current = first.raft().resolve(id.getUuid() + "/current");
        try (FileReplicationNode founder = startNode(first, first.peer())) {
            put(founder.group(), "early");
            await().atMost(TIMEOUT).until(() -> Files.notExists(current.resolve("replaying")));
        }
        Files.writeString(current.resolve("raft-meta"), "term=9\nvotedFor=\n");

        put(startNode(first, first.peer()).group(), "late");
    }

    @Test
    void anOnlyVoterThatWasKilledInItsFirstElectionsElectsItself() throws Exception {
        Path current = first.raft().resolve(id.getUuid() + "/current");
        try (FileReplicationNode founder = startNode(first, first.peer())) {
            put(founder.group(), "early");
        }
        Files.writeString(current.resolve("replaying"), "");
        Files.writeString(current.resolve("raft-meta"), "term=9\nvotedFor=n1\n");

        put(startNode(first, first.peer()).group(), "late");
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
            if (first.peer().getId().equals(self)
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

    private void put(ReplicatedGroup group, String path) throws Exception {
        await().atMost(TIMEOUT).until(group::fullyCaughtUp);
        group.files().put(FilePath.of(path), Files.writeString(directory.resolve("source"), path), Attributes.NONE);
    }

    private static void awaitFile(FileReplication files, String path) {
        await().atMost(TIMEOUT).until(() -> files.get(FilePath.of(path)) != null);
        assertThat(files.awaitLocal(FilePath.of(path), TIMEOUT)).succeedsWithin(TIMEOUT);
    }

    private void add(FileReplicationServer server, RaftPeer... voters) throws IOException {
        RaftServer raft = server.asRaftServer();
        var request = GroupManagementRequest.newAdd(
                ClientId.randomId(), raft.getId(), 1, RaftGroup.valueOf(id, voters), true);
        assertThat(raft.groupManagement(request).isSuccess()).isTrue();
    }

    private void remove(FileReplicationServer server) throws IOException {
        RaftServer raft = server.asRaftServer();
        var request = GroupManagementRequest.newRemove(ClientId.randomId(), raft.getId(), 1, id, true, false);
        assertThat(raft.groupManagement(request).isSuccess()).isTrue();
    }

    private void setVoters(List<FileReplicationServer> possibleLeaders, EmbeddedMember... voters) {
        List<RaftPeer> peers = Stream.of(voters).map(EmbeddedMember::peer).toList();
        await().atMost(TIMEOUT)
                .until(() -> possibleLeaders.stream().anyMatch(server -> setsVoters(server.asRaftServer(), peers)));
    }

    private boolean setsVoters(RaftServer raft, List<RaftPeer> voters) {
        try {
            return raft.getDivision(id).getInfo().isAlive()
                    && raft.setConfiguration(
                                    new SetConfigurationRequest(ClientId.randomId(), raft.getId(), id, 1, voters))
                            .isSuccess();
        } catch (IOException notReady) {
            return false;
        }
    }

    private FileReplicationServer startServer(EmbeddedMember member) throws IOException {
        FileReplicationServer server = member.builder()
                .setProperties(withSingleEntries(member.properties()))
                .build();
        started.add(server);
        server.start();
        return server;
    }

    /** Without {@code peers}, the node waits to be added. */
    private FileReplicationNode startNode(EmbeddedMember member, RaftPeer... peers) throws IOException {
        FileReplicationNode node = member.nodeBuilder(RaftGroup.valueOf(id, peers))
                .setProperties(withSingleEntries(new RaftProperties()))
                .build();
        started.add(node);
        node.start();
        return node;
    }

    private static RaftProperties withSingleEntries(RaftProperties properties) {
        RaftServerConfigKeys.Log.Appender.setBufferElementLimit(properties, 1);
        FileReplicationConfigKeys.setCloseTimeout(properties, TimeDuration.ONE_SECOND);
        return properties;
    }
}
