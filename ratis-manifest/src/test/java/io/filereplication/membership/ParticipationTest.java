package io.filereplication.membership;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.ids.MemberName;
import io.filereplication.log.NodeLog;
import io.filereplication.manifest.LogEntries;
import io.filereplication.manifest.Manifest;
import io.filereplication.manifest.Session;
import io.filereplication.membership.Participation.Rpc;
import io.filereplication.membership.Standing.Kind;
import io.filereplication.status.MemberTransport;
import io.filereplication.status.proto.StatusProtocol.MemberProto;
import io.filereplication.status.proto.StatusProtocol.NodeStatusProto;
import io.filereplication.time.ManualScheduler;
import java.io.File;
import java.io.IOException;
import java.lang.reflect.Proxy;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiFunction;
import java.util.stream.Stream;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.DivisionInfo;
import org.apache.ratis.server.RaftConfiguration;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.server.storage.RaftStorageDirectory;
import org.apache.ratis.server.storage.RaftStorageMetadata;
import org.apache.ratis.server.storage.RaftStorageMetadataFile;
import org.apache.ratis.statemachine.StateMachine;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Tests the invariants of {@link Participation} on node n1. The test simulates Ratis and member n2. A periodic check
 * runs only when the test advances the clock.
 */
final class ParticipationTest {
    private static final RaftGroupId GROUP = RaftGroupId.valueOf(new UUID(7, 7));
    private static final UUID HISTORY = new UUID(1, 1);
    private static final NodeId SELF = NodeId.of("n1");
    private static final NodeId OTHER = NodeId.of("n2");
    private static final RaftPeer N1 = RaftPeer.newBuilder().setId("n1").build();
    private static final RaftPeer N2 = RaftPeer.newBuilder().setId("n2").build();
    private static final RaftPeer LISTENER =
            RaftPeer.newBuilder(N1).setStartupRole(RaftPeerRole.LISTENER).build();

    /** The bootstrap settings of n1. Null simulates an application's own server. */
    private @Nullable Enrollment enrollment = enrollment(N1, N1, N2);
    /** The response of n2; null while n2 is down. */
    private NodeStatusProto.@Nullable Builder response;

    private List<RaftPeer> voters = List.of(N1, N2);
    /** The voters of the old configuration during a membership change. */
    private List<RaftPeer> formerVoters = List.of();

    private GroupKind kindWithoutEnrollment = GroupKind.GUEST;
    private boolean isEstablished;
    private boolean hasLeader;
    private boolean isLeaderReady;
    private boolean isCurrent;
    private boolean isOpen;
    private long lastIndex = -1;

    private ManualScheduler time;
    private Manifest manifest;
    private LogWitness witness;
    private Participation node;

    @TempDir
    Path root;

    private static Enrollment enrollment(RaftPeer self, RaftPeer... listed) {
        return new Enrollment(
                self, MemberName.of(self), RaftGroup.valueOf(GROUP, listed), false, false, Path.of("unused"));
    }

    @BeforeEach
    void createDirectories() throws IOException {
        Files.createDirectory(root.resolve(FilePath.RESERVED_SEGMENT));
        Files.createDirectory(root.resolve("current"));
    }

    /** Starts a process whose log ends at this index, or is empty for -1. */
    private void start(long index) {
        time = new ManualScheduler();
        manifest = new Manifest(GROUP);
        isCurrent = false;
        isOpen = true;
        append(index, HISTORY);
        NodeLog log = NodeLog.of(SELF, null, time);
        witness = new LogWitness(SELF, root, null, log);
        RaftServer.Division division = division();
        node = new Participation(
                SELF,
                new Participation.Host(
                        () -> isOpen ? division : null,
                        manifest,
                        () -> isCurrent,
                        () -> isEstablished,
                        (peer, isEmpty) -> true,
                        () -> {},
                        time,
                        log),
                enrollment,
                witness,
                () -> List.of(N1, N2),
                peers -> MemberTransport.of(
                        SELF,
                        peers,
                        (member, request) -> response == null
                                ? CompletableFuture.failedFuture(new IOException("down"))
                                : CompletableFuture.completedFuture(
                                        response.build().toByteString())),
                enrollment == null ? kindWithoutEnrollment : GroupKind.NODE);
        node.start();
    }

    /** Extends the fake log to this index. Entry 1 sets the history id. */
    private void append(long index, UUID history) {
        lastIndex = index;
        if (index >= 1) {
            var _ = manifest.apply(1, LogEntries.open(OTHER, history, Session.NONE));
        }
    }

    @AfterEach
    void stop() throws IOException {
        node.stopPolling();
        node.close();
        time.close();
        witness.close();
    }

    private void restart(long index) throws IOException {
        stop();
        start(index);
    }

    /**
     * Simulates a rollback: records a log position at entry 10, then restarts with a log that ends at {@code index}.
     */
    private void startRolledBackTo(long index) throws IOException {
        start(10);
        runPeriodicCheck();
        restart(index);
    }

    private void runPeriodicCheck() {
        time.advance(Duration.ofSeconds(10));
    }

    /** The response of a member that has the log and a leader. */
    private static NodeStatusProto.Builder member(String... voterIds) {
        NodeStatusProto.Builder reply = NodeStatusProto.newBuilder()
                .setId("n2")
                .setCommittedIndex(1)
                .setLeader("n2")
                .setHistory(HISTORY.toString());
        for (String id : voterIds) {
            reply.addMembers(MemberProto.newBuilder().setId(id));
        }
        return reply;
    }

    private static NodeStatusProto.Builder memberThatSawEntry(long index) {
        return member("n1", "n2").setHasRequester(true).setRequesterIndex(index + 1);
    }

    /**
     * Sends an RPC on a new connection, and returns true if it is accepted. Asserts that the decision is made
     * synchronously.
     */
    private boolean accepts(Rpc.Type type) {
        CompletableFuture<Optional<String>> rejection =
                node.rejection(new LogIdentity.Sender(), new Rpc(type, OTHER, null, null));
        assertThat(rejection).isDone();
        return rejection.join().isEmpty();
    }

    private void assertVotes(boolean expected) {
        assertThat(accepts(Rpc.Type.VOTE)).as("grants votes").isEqualTo(expected);
        assertThat(accepts(Rpc.Type.START_ELECTION)).as("campaigns").isEqualTo(expected);
        assertThat(node.describe(OTHER).abstains()).as("abstains").isEqualTo(!expected);
    }

    @Test
    void aVoteRequestIsRejectedIfTheCandidateMayHaveLostLogEntries() {
        start(10);
        response = member("n1", "n2");
        assertVotes(true);

        response.setAbstains(true);
        assertThat(accepts(Rpc.Type.VOTE)).isFalse();
        assertThat(accepts(Rpc.Type.REPLICATION)).isTrue();
    }

    /**
     * The voters of the old configuration also receive the entry, and the membership change needs a majority of them to
     * keep running.
     */
    @Test
    void theFirstManifestEntryWaitsUntilOldAndNewVotersOfAJointConfigurationHaveAManifest() {
        enrollment = null;
        kindWithoutEnrollment = GroupKind.INSIDE;
        isLeaderReady = true;
        voters = List.of(N1);
        formerVoters = List.of(N1, N2);
        start(0);
        runPeriodicCheck();

        assertThat(node.withoutManifest()).containsExactly(OTHER);
        assertThat(node.mayWrite()).isFalse();

        formerVoters = List.of();
        assertThat(node.mayWrite()).isTrue();
    }

    @Test
    void aNodeRejectsRpcsAndNeitherServesNorWritesBeforeItsLogIsOpen() {
        start(10);
        isOpen = false;
        response = member("n1", "n2");
        runPeriodicCheck();

        assertThat(accepts(Rpc.Type.VOTE)).isFalse();
        assertThat(accepts(Rpc.Type.REPLICATION)).isFalse();
        assertThat(node.mayServe()).isFalse();
        assertThat(node.mayWrite()).isFalse();
    }

    @Test
    void aNodeWithARolledBackLogDoesNotVoteUntilItHasCaughtUp() throws IOException {
        startRolledBackTo(5);
        assertThat(node.describe(OTHER).abstains()).isTrue();

        response = member("n1", "n2");
        append(20, HISTORY);
        assertVotes(false);
        assertThat(accepts(Rpc.Type.REPLICATION)).isTrue();
        assertThat(node.mayWrite()).isTrue();

        isCurrent = true;
        assertVotes(true);
    }

    @Test
    void aRolledBackLogIsStillDetectedAfterASecondRestart() throws IOException {
        startRolledBackTo(5);
        runPeriodicCheck();
        restart(5);
        runPeriodicCheck();

        assertThat(node.standing().kind()).isEqualTo(Kind.RECOVERING);
    }

    @Test
    void aNodeIsExcludedPermanentlyOnceAMemberProvesThatItLostLogEntries() throws IOException {
        start(5);
        response = memberThatSawEntry(10);
        assertThat(accepts(Rpc.Type.VOTE)).isFalse();

        response = member("n1", "n2");
        isCurrent = true;
        runPeriodicCheck();
        assertThat(node.standing().kind()).isEqualTo(Kind.LOST);
        assertThat(node.mayServe()).isFalse();
        assertThat(node.mayWrite()).isFalse();

        stop();
        assertVotes(false);
        assertThat(accepts(Rpc.Type.REPLICATION)).isFalse();

        response = null;
        start(5);
        runPeriodicCheck();
        assertThat(node.standing().kind()).as("after a restart").isEqualTo(Kind.LOST);
    }

    @Test
    void aNodeStillVotesIfAMemberReportsAnEntryThatTheNodeReceivedAfterStarting() {
        start(5);
        runPeriodicCheck();
        append(10, HISTORY);
        response = memberThatSawEntry(10);

        assertVotes(true);
    }

    @Test
    void aNodeWithAnEmptyLogWaitsForSilentMembersWithoutATimeout() {
        start(-1);
        time.advance(Duration.ofMinutes(10));
        assertThat(node.standing().kind()).isEqualTo(Kind.WAITING);
        assertThat(node.mayServe()).isFalse();
    }

    @Test
    void aNodeWaitingToBootstrapRejectsReplicationAndDoesNotVoteEvenAfterAppendingAnEntry() {
        start(-1);
        response = member("n1", "n2").clearLeader();
        assertVotes(false);
        assertThat(accepts(Rpc.Type.REPLICATION)).isFalse();

        append(0, HISTORY);
        assertVotes(false);
    }

    @Test
    void aNewNodeMayNotWriteBeforeItHasItsFirstLogEntry() {
        start(-1);
        response = member("n1", "n2");
        assertVotes(true);
        assertThat(node.isBootstrapping()).isTrue();
        assertThat(node.mayServe()).isTrue();
        assertThat(node.mayWrite()).isFalse();

        append(0, HISTORY);
        assertThat(node.isBootstrapping()).isFalse();
        assertThat(node.mayWrite()).isTrue();
    }

    @Test
    void aNodeWithAnEmptyLogIsExcludedPermanentlyIfItHasWrittenToTheGroupBefore() {
        start(-1);
        response = member("n1", "n2").setHasRequester(true);
        assertThat(accepts(Rpc.Type.REPLICATION)).isFalse();

        response = member("n1", "n2");
        runPeriodicCheck();
        assertThat(node.standing().kind()).isEqualTo(Kind.LOST);
        assertThat(node.isBootstrapping())
                .as("so the node does not resume joining")
                .isTrue();
    }

    @Test
    void aNodeOutsideTheGroupAcceptsOnlyTheEntriesOfALeaderThatAddsIt() {
        start(-1);
        response = member("n2");
        assertThat(accepts(Rpc.Type.REPLICATION)).isTrue();
        assertThat(node.standing().kind()).isEqualTo(Kind.ABSENT);
        assertVotes(false);

        // A node without initial members stays ABSENT if the sender reports neither entries nor a history.
        enrollment = enrollment(N1);
        start(-1);
        response = member("n1", "n2").clearCommittedIndex().clearHistory();
        assertThat(accepts(Rpc.Type.REPLICATION)).isFalse();
        assertThat(node.standing().kind()).isEqualTo(Kind.ABSENT);
    }

    @Test
    void aNewListenerDoesNotVoteUntilItHasCaughtUpEvenAfterARestart() throws IOException {
        enrollment = enrollment(LISTENER);
        start(-1);
        response = member("n2").addMembers(MemberProto.newBuilder().setId("n1").setListener(true));
        runPeriodicCheck();
        append(3, HISTORY);
        assertVotes(false);

        restart(3);
        assertVotes(false);
        isCurrent = true;
        runPeriodicCheck();
        assertThat(node.standing().kind()).isEqualTo(Kind.VOTING);
    }

    @Test
    void aListenerThatLostLogEntriesKeepsItsIdUnlessTheGroupListsItAsAVoter() throws IOException {
        enrollment = enrollment(LISTENER);
        start(5);
        response = memberThatSawEntry(10)
                .setMembers(0, MemberProto.newBuilder().setId("n1").setListener(true));
        runPeriodicCheck();
        assertThat(node.standing().kind()).isEqualTo(Kind.RECOVERING);

        response = memberThatSawEntry(10);
        runPeriodicCheck();
        assertThat(node.standing().kind()).isEqualTo(Kind.LOST);

        enrollment = enrollment(N1, LISTENER, N2);
        Files.delete(root.resolve(FilePath.RESERVED_SEGMENT).resolve("log-position"));
        restart(5);
        runPeriodicCheck();
        assertThat(node.standing().kind()).as("listed as a listener").isEqualTo(Kind.RECOVERING);
    }

    @Test
    void aRemovedNodeReportsItsRemovalUntilItHasALeaderAgain() {
        start(10);
        response = member("n2");
        runPeriodicCheck();
        assertThat(node.removedBy()).contains(OTHER);

        hasLeader = true;
        runPeriodicCheck();
        assertThat(node.removedBy()).isEmpty();
    }

    @Test
    void aVoteRequestFromANonMemberIsAcceptedOnlyInAnApplicationsGroupAndWithANonEmptyLog() throws IOException {
        voters = List.of(N1, RaftPeer.newBuilder().setId("n3").build());
        response = member("n2");
        start(10);
        assertThat(accepts(Rpc.Type.VOTE)).isFalse();

        enrollment = null;
        restart(10);
        assertThat(accepts(Rpc.Type.VOTE))
                .as("a file group in an application's server")
                .isFalse();

        kindWithoutEnrollment = GroupKind.INSIDE;
        restart(10);
        assertThat(accepts(Rpc.Type.VOTE)).isTrue();
        assertThat(accepts(Rpc.Type.EMPTY_VOTE)).isFalse();
        assertThat(node.removedBy()).isEmpty();
    }

    @Test
    void anEmbeddedNodeWithAWipedLogVotesOnlyForTheFirstLeaderOfANewGroup() throws IOException {
        enrollment = null;
        startRolledBackTo(-1);
        response = member("n1", "n2");
        assertVotes(true);

        isEstablished = true;
        assertVotes(false);

        isEstablished = false;
        append(3, HISTORY);
        assertVotes(false);
    }

    @Test
    void aNodeWithAWipedLogVotesAgainOnceTheGroupIsBootstrappedWithANewHistory() throws IOException {
        enrollment = null;
        startRolledBackTo(-1);
        runPeriodicCheck();
        append(3, new UUID(2, 2));

        assertThat(node.describe(OTHER).abstains()).isFalse();
    }

    @Test
    void aNodeThatTheApplicationHasStartedWithAnEmptyLogKeepsItsId() throws IOException {
        enrollment = null;
        start(-1);
        runPeriodicCheck();
        append(3, HISTORY);
        response = memberThatSawEntry(10);
        runPeriodicCheck();
        assertThat(node.standing().kind()).isEqualTo(Kind.RECOVERING);

        restart(3);
        runPeriodicCheck();
        assertThat(node.standing().kind()).as("this start had a log").isEqualTo(Kind.LOST);
    }

    @Test
    void anEmbeddedFollowerDoesNotWriteWhileTheLogMayBelongToADifferentStateMachine() {
        enrollment = null;
        start(0);
        runPeriodicCheck();
        assertThat(node.mayServe()).isTrue();
        assertThat(node.mayWrite()).isFalse();

        isLeaderReady = true;
        assertThat(node.mayWrite()).isTrue();
    }

    @Test
    void anEmbeddedNodeWithAnEmptyLogMayWriteOnceAMemberReportsAManifestHistory() {
        enrollment = null;
        hasLeader = true;
        response = member("n1", "n2").setHistory("");
        start(-1);
        runPeriodicCheck();
        assertThat(node.mayWrite()).isFalse();

        response = member("n1", "n2");
        runPeriodicCheck();
        assertThat(node.mayWrite()).isTrue();
    }

    /** Returns a fake Ratis division whose log entries all have term 1 and are committed. */
    private RaftServer.Division division() {
        RaftLog log = fake(RaftLog.class, (method, arguments) -> switch (method) {
            case "isOpened" -> true;
            case "getFlushIndex", "getLastCommittedIndex" -> lastIndex;
            case "getNextIndex" -> lastIndex + 1;
            case "getStartIndex" -> 0L;
            case "getSnapshotIndex" -> -1L;
            case "getLastEntryTermIndex" -> entry(lastIndex);
            case "getTermIndex" -> entry((Long) arguments[0]);
            default -> null;
        });
        DivisionInfo info = fake(DivisionInfo.class, (method, arguments) -> switch (method) {
            case "getCurrentRole" -> RaftPeerRole.FOLLOWER;
            case "getLeaderId" -> hasLeader ? N2.getId() : null;
            case "isLeaderReady" -> isLeaderReady;
            // Ratis throws this exception for a moment during startup.
            case "getLastAppliedIndex" -> throw new IllegalStateException("stateMachineUpdater is uninitialized");
            default -> false;
        });
        RaftConfiguration configuration = fake(RaftConfiguration.class, (method, arguments) -> switch (method) {
            case "getLogEntryIndex" -> -1L;
            case "getCurrentPeers" -> arguments[0] == RaftPeerRole.FOLLOWER ? voters : List.of();
            default ->
                Stream.concat(voters.stream(), formerVoters.stream()).distinct().toList();
        });
        RaftStorage storage = fake(
                RaftStorage.class,
                (method, arguments) -> method.equals("getStorageDir")
                        ? constant(RaftStorageDirectory.class, new File(root.toFile(), "current"))
                        : constant(RaftStorageMetadataFile.class, RaftStorageMetadata.valueOf(1, null)));
        return fake(RaftServer.Division.class, (method, arguments) -> switch (method) {
            case "getId" -> N1.getId();
            case "getInfo" -> info;
            case "getRaftLog" -> log;
            case "getRaftConf" -> configuration;
            case "getRaftStorage" -> storage;
            default ->
                fake(
                        StateMachine.class,
                        (name, none) -> name.equals("getLastAppliedTermIndex") ? entry(lastIndex) : null);
        });
    }

    private @Nullable TermIndex entry(long index) {
        return index < 0 || index > lastIndex ? null : TermIndex.valueOf(1, index);
    }

    private static <T> T constant(Class<T> type, @Nullable Object result) {
        return fake(type, (method, arguments) -> result);
    }

    private static <T> T fake(Class<T> type, BiFunction<String, Object[], @Nullable Object> results) {
        return type.cast(Proxy.newProxyInstance(
                type.getClassLoader(),
                new Class<?>[] {type},
                (proxy, method, arguments) -> results.apply(method.getName(), arguments)));
    }
}
