package io.filereplication.plugin;

import static io.filereplication.plugin.EmbeddedMember.newPeer;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;
import static org.awaitility.Awaitility.await;

import io.filereplication.NodeId;
import io.filereplication.membership.Participation;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.proto.RaftProtos.AppendEntriesReplyProto;
import org.apache.ratis.proto.RaftProtos.AppendEntriesReplyProto.AppendResult;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.proto.RaftProtos.CommitInfoProto;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.proto.RaftProtos.RaftConfigurationProto;
import org.apache.ratis.proto.RaftProtos.RaftGroupIdProto;
import org.apache.ratis.proto.RaftProtos.RaftRpcRequestProto;
import org.apache.ratis.proto.RaftProtos.RequestVoteRequestProto;
import org.apache.ratis.proto.grpc.RaftServerProtocolServiceGrpc;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.LeaderElectionManagementRequest;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.thirdparty.io.grpc.ManagedChannel;
import org.apache.ratis.thirdparty.io.grpc.netty.NettyChannelBuilder;
import org.apache.ratis.thirdparty.io.grpc.stub.StreamObserver;
import org.apache.ratis.util.CodeInjectionForTesting;
import org.apache.ratis.util.ProtoUtils;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * A node's settings protect its Raft log from errors of Ratis 3.3.0. The test plays the leaders, and the node follows
 * them.
 */
@Tag("slow")
class FollowerLogTest {
    /** Terms that the node cannot reach by its own elections. */
    private static final long FIRST_TERM = 1_000;

    private static final long SECOND_TERM = 2_000;

    private static final Duration TIMEOUT = Duration.ofMinutes(1);

    /** The entry point of Ratis's log worker. */
    private static final String LOG_WRITER = "SegmentedRaftLogWorker.runWorker";

    @AutoClose
    private final LocalCluster cluster = new LocalCluster();

    private final Path directory = cluster.directory();
    private final EmbeddedMember member = cluster.member("n1");
    private final List<RaftPeer> peers = List.of(member.peer(), newPeer("n2"), newPeer("n3"));
    private final RaftGroup group = RaftGroup.valueOf(RaftGroupId.randomId(), peers);
    private final BlockingQueue<AppendEntriesReplyProto> replies = new ArrayBlockingQueue<>(10);
    private final BlockingQueue<Throwable> errors = new ArrayBlockingQueue<>(10);
    /** The commit indexes that the leaders remember. */
    private final List<CommitInfoProto> commits = new ArrayList<>();

    private ManagedChannel channel;
    private StreamObserver<AppendEntriesRequestProto> requests;

    @BeforeEach
    void start() throws Exception {
        var participation = cluster.start(member.nodeBuilder(group)).group().parts().raft.participation;
        if (participation.isBootstrapping()) {
            try (FileReplicationNode n2 = cluster.startStandIn(peers.get(1), group);
                    FileReplicationNode n3 = cluster.startStandIn(peers.get(2), group)) {
                await().atMost(TIMEOUT).until(participation::mayServe);
            }
        }
        channel = NettyChannelBuilder.forTarget(peers.get(0).getAddress())
                .usePlaintext()
                .build();
        connect();
    }

    private void connect() {
        requests = RaftServerProtocolServiceGrpc.newStub(channel).appendEntries(new Replies());
    }

    @AfterEach
    void stop() {
        channel.shutdownNow();
        cluster.stopAll();
    }

    @Test
    void aHeartbeatDoesNotCommitAnEntryOfAnEarlierLeader() throws Exception {
        assertThat(ask(FIRST_TERM, null, configuration(FIRST_TERM, 0))).isEqualTo(AppendResult.SUCCESS);

        assertThat(ask(SECOND_TERM, null)).isEqualTo(AppendResult.SUCCESS);

        assertThat(ask(SECOND_TERM, null, configuration(SECOND_TERM, 0))).isEqualTo(AppendResult.SUCCESS);
    }

    @Test
    void theFirstEntryDoesNotCommitTheSecondOfAnEarlierLeader() throws Exception {
        LogEntryProto first = configuration(FIRST_TERM, 0);
        assertThat(ask(FIRST_TERM, null, first, configuration(FIRST_TERM, 1))).isEqualTo(AppendResult.SUCCESS);

        assertThat(ask(SECOND_TERM, null, first)).isEqualTo(AppendResult.SUCCESS);

        assertThat(ask(SECOND_TERM, first, configuration(SECOND_TERM, 1))).isEqualTo(AppendResult.SUCCESS);
    }

    /**
     * After a lost connection, a leader sends entries again and adds new ones, while the node still writes the first
     * request.
     */
    @Test
    void confirmsAnOverlappingRequestOnlyWhenAllItsEntriesAreThere() throws Exception {
        LogEntryProto previous = null;
        for (int i = 0; i < 40; i += 2) {
            LogEntryProto first = configuration(FIRST_TERM, i);
            LogEntryProto second = configuration(FIRST_TERM, i + 1);
            send(FIRST_TERM, previous, first);
            send(FIRST_TERM, previous, first, second);
            assertThat(nextReply()).isEqualTo(AppendResult.SUCCESS);
            assertThat(nextReply()).isEqualTo(AppendResult.SUCCESS);

            assertThat(ask(FIRST_TERM, second)).as("entry %s is there", i + 1).isEqualTo(AppendResult.SUCCESS);
            previous = second;
        }
    }

    /**
     * Ratis's flush index counts the old entries until they are gone. After a lost connection, the leader sends the new
     * ones again, and Ratis confirms these at once.
     */
    @Test
    void doesNotConfirmAnEntryWhileTheDiskHasAnotherInItsPlace() throws Exception {
        LogEntryProto first = configuration(FIRST_TERM, 0);
        assertThat(ask(FIRST_TERM, null, first, configuration(FIRST_TERM, 1), configuration(FIRST_TERM, 2)))
                .isEqualTo(AppendResult.SUCCESS);
        stop();
        CountDownLatch disk = new CountDownLatch(1);
        CodeInjectionForTesting.put(LOG_WRITER, (self, other, arguments) -> holdUp(disk));
        try {
            start();
            LogEntryProto second = configuration(SECOND_TERM, 1);
            send(SECOND_TERM, first, second);
            // A request that arrives before the log has the new entry is rejected, and gets no reply.
            RaftLog log = cluster.node(member)
                    .server()
                    .getDivision(group.getGroupId())
                    .getRaftLog();
            await().atMost(TIMEOUT).until(() -> log.contains(TermIndex.valueOf(second)));
            connect();
            send(SECOND_TERM, first, second);
            assertThat(List.of(nextReply(), nextReply())).containsOnly(AppendResult.INCONSISTENCY);

            disk.countDown();
            assertThat(ask(SECOND_TERM, second, configuration(SECOND_TERM, 2))).isEqualTo(AppendResult.SUCCESS);
        } finally {
            disk.countDown();
            CodeInjectionForTesting.remove(LOG_WRITER);
        }
    }

    private static boolean holdUp(CountDownLatch disk) {
        try {
            return disk.await(60, TimeUnit.SECONDS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return false;
        }
    }

    /**
     * The leader remembers that this node had entry 3. Ratis's leader takes a match index and the acknowledgement of a
     * read from these fields.
     */
    @Test
    void aRepeatedHeartbeatAfterALossSucceedsButConfirmsNothing() throws Exception {
        LogEntryProto lost = configuration(SECOND_TERM, 3);
        assertThat(ask(FIRST_TERM, null, configuration(FIRST_TERM, 0))).isEqualTo(AppendResult.SUCCESS);
        commits.add(ProtoUtils.toCommitInfoProto(peers.get(0), lost.getIndex()));
        assertThat(ask(SECOND_TERM, lost)).isEqualTo(AppendResult.INCONSISTENCY);

        send(SECOND_TERM, lost);
        assertThat(replies.poll(60, TimeUnit.SECONDS)).satisfies(reply -> {
            assertThat(reply.getResult()).isEqualTo(AppendResult.SUCCESS);
            assertThat(reply.getMatchIndex()).isEqualTo(RaftLog.INVALID_LOG_INDEX);
            assertThat(reply.getFollowerCommit()).isEqualTo(RaftLog.INVALID_LOG_INDEX);
            assertThat(reply.getServerReply().getSuccess()).isFalse();
        });
        assertThat(ask(SECOND_TERM, lost, configuration(SECOND_TERM, 4))).isEqualTo(AppendResult.INCONSISTENCY);
    }

    /** Without its directory, the log cannot be written. */
    @Test
    void doesNotConfirmAnEntryThatItCouldNotWrite() throws Exception {
        assertThat(ask(FIRST_TERM, null)).isEqualTo(AppendResult.SUCCESS);
        Files.move(current(), directory.resolve("elsewhere"));
        send(FIRST_TERM, null, configuration(FIRST_TERM, 0));
        assertThat(errors.poll(60, TimeUnit.SECONDS)).isNotNull();

        connect();
        assertThat(ask(FIRST_TERM, null, configuration(FIRST_TERM, 0))).isEqualTo(AppendResult.INCONSISTENCY);
    }

    /** A log that has failed reports success for each task below the last index that it has written. */
    @Test
    void doesNotConfirmTheReplacementOfEntriesAfterItsLogHasFailed() throws Exception {
        LogEntryProto first = configuration(FIRST_TERM, 0);
        LogEntryProto last = configuration(FIRST_TERM, 2);
        assertThat(ask(FIRST_TERM, null, first, configuration(FIRST_TERM, 1), last))
                .isEqualTo(AppendResult.SUCCESS);
        // A new term begins a new segment.
        Files.createSymbolicLink(current().resolve("log_inprogress_3"), directory.resolve("missing/segment"));
        send(FIRST_TERM + 1, last, configuration(FIRST_TERM + 1, 3));
        assertThat(errors.poll(60, TimeUnit.SECONDS)).isNotNull();

        connect();
        send(SECOND_TERM, first, configuration(SECOND_TERM, 1));

        await().atMost(TIMEOUT).until(() -> !errors.isEmpty() || !replies.isEmpty());
        assertThat(replies).isEmpty();
    }

    /** Ratis fails the leader's first request, and then continues in the new term without storing it. */
    @Test
    void abstainsUntilItHasStoredTheTermOfALeaderWithoutAVote() throws Exception {
        assertThat(ask(FIRST_TERM, null, configuration(FIRST_TERM, 0))).isEqualTo(AppendResult.SUCCESS);
        await().atMost(TIMEOUT).until(() -> !abstains());
        Path obstacle = Files.createDirectory(current().resolve("raft-meta.tmp"));

        send(SECOND_TERM, null);
        await().atMost(TIMEOUT).until(this::abstains);

        Files.delete(obstacle);
        await().atMost(TIMEOUT).until(() -> !abstains());
        assertThat(Files.readAllLines(current().resolve("raft-meta"))).contains("term=" + SECOND_TERM, "votedFor=");
    }

    /** Only another member's request makes this candidate a follower, and lets it store its term. */
    @Test
    void aPausedCandidateWithAnUnstoredVoteDoesNotAbstainForEver() throws Exception {
        LogEntryProto first = configuration(FIRST_TERM, 0);
        assertThat(ask(FIRST_TERM, null, first)).isEqualTo(AppendResult.SUCCESS);
        await().atMost(TIMEOUT).until(() -> !abstains() && !participation().isReplaying());
        RaftServer server = cluster.node(member).server();
        var pause = LeaderElectionManagementRequest.newPause(ClientId.randomId(), member.id(), group.getGroupId(), 1);
        assertThat(server.leaderElectionManagement(pause).isSuccess()).isTrue();
        Path obstacle = Files.createDirectory(current().resolve("raft-meta.tmp"));
        RequestVoteRequestProto vote = RequestVoteRequestProto.newBuilder()
                .setServerRequest(from("n2"))
                .setCandidateTerm(SECOND_TERM)
                .setCandidateLastEntry(TermIndex.valueOf(first).toProto())
                .build();
        assertThatIOException().isThrownBy(() -> server.requestVote(vote));
        await().atMost(TIMEOUT).until(() -> ask(SECOND_TERM, first) == AppendResult.SUCCESS && abstains());
        await().atMost(TIMEOUT).until(server.getDivision(group.getGroupId()).getInfo()::isCandidate);

        Files.delete(obstacle);

        await().atMost(TIMEOUT).until(() -> !abstains());
    }

    /** A leader cannot add a node whose term is higher than its own. */
    @Test
    void aNodeWithoutALogStartsInTheFirstTermIfItsTermWasEmptied() throws Exception {
        assertThat(ask(FIRST_TERM, null)).isEqualTo(AppendResult.SUCCESS);
        stop();
        Files.write(current().resolve("raft-meta"), new byte[0]);

        start();

        assertThat(ask(1, null)).isEqualTo(AppendResult.SUCCESS);
    }

    private Participation participation() {
        return cluster.node(member).group().parts().raft.participation;
    }

    private boolean abstains() {
        return participation().describe(NodeId.of("n2")).abstains();
    }

    private Path current() {
        return member.raft().resolve(group.getGroupId().getUuid() + "/current");
    }

    private AppendResult ask(long term, @Nullable LogEntryProto previous, LogEntryProto... entries) throws Exception {
        send(term, previous, entries);
        return nextReply();
    }

    /** Sends the entries that follow {@code previous}, or the first entries of the log. */
    private void send(long term, @Nullable LogEntryProto previous, LogEntryProto... entries) {
        AppendEntriesRequestProto.Builder request = AppendEntriesRequestProto.newBuilder()
                // The node knows no address of this leader, so it cannot request the leader's history.
                .setServerRequest(from("leader-" + term))
                .setLeaderTerm(term)
                .setLeaderCommit(term < SECOND_TERM ? RaftLog.INVALID_LOG_INDEX : 5)
                .addAllCommitInfos(commits)
                .addAllEntries(Arrays.asList(entries));
        if (previous != null) {
            request.setPreviousLog(TermIndex.valueOf(previous).toProto());
        }
        requests.onNext(request.build());
    }

    private RaftRpcRequestProto.Builder from(String sender) {
        return RaftRpcRequestProto.newBuilder()
                .setRequestorId(ByteString.copyFromUtf8(sender))
                .setReplyId(peers.get(0).getId().toByteString())
                .setRaftGroupId(
                        RaftGroupIdProto.newBuilder().setId(group.getGroupId().toByteString()));
    }

    private AppendResult nextReply() throws InterruptedException {
        AppendEntriesReplyProto reply = replies.poll(60, TimeUnit.SECONDS);
        assertThat(reply).isNotNull();
        return reply.getResult();
    }

    private LogEntryProto configuration(long term, long index) {
        RaftConfigurationProto.Builder members = RaftConfigurationProto.newBuilder();
        peers.forEach(peer -> members.addPeers(peer.getRaftPeerProto()));
        return LogEntryProto.newBuilder()
                .setTerm(term)
                .setIndex(index)
                .setConfigurationEntry(members)
                .build();
    }

    private final class Replies implements StreamObserver<AppendEntriesReplyProto> {
        @Override
        public void onNext(AppendEntriesReplyProto reply) {
            replies.add(reply);
        }

        @Override
        public void onError(Throwable broken) {
            errors.add(broken);
        }

        @Override
        public void onCompleted() {}
    }
}
