package io.filereplication.workaround;

import static io.filereplication.plugin.EmbeddedMember.newPeer;
import static org.awaitility.Awaitility.await;

import io.filereplication.plugin.EmbeddedMember;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.plugin.FileReplicationPlugin;
import io.filereplication.plugin.FileReplicationServer;
import io.filereplication.plugin.GroupSettings;
import io.filereplication.plugin.LocalCluster;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.AppendEntriesReplyProto;
import org.apache.ratis.proto.RaftProtos.AppendEntriesReplyProto.AppendResult;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.proto.RaftProtos.FileChunkProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotReplyProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto.NotificationProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto.SnapshotChunkProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotResult;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.proto.RaftProtos.MetadataProto;
import org.apache.ratis.proto.RaftProtos.RaftConfigurationProto;
import org.apache.ratis.proto.RaftProtos.RaftRpcRequestProto;
import org.apache.ratis.proto.RaftProtos.RequestVoteReplyProto;
import org.apache.ratis.proto.RaftProtos.RequestVoteRequestProto;
import org.apache.ratis.proto.RaftProtos.StartLeaderElectionRequestProto;
import org.apache.ratis.proto.grpc.RaftServerProtocolServiceGrpc;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.statemachine.StateMachine;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.statemachine.impl.SimpleStateMachineStorage;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.thirdparty.io.grpc.ManagedChannel;
import org.apache.ratis.thirdparty.io.grpc.netty.NettyChannelBuilder;
import org.apache.ratis.thirdparty.io.grpc.stub.StreamObserver;
import org.apache.ratis.util.MD5FileUtil;
import org.apache.ratis.util.ProtoUtils;
import org.jspecify.annotations.Nullable;

/**
 * One real server, whose leaders and candidates the test plays. Each request has a stream of its own, as it would after
 * a lost connection. The server campaigns only when the test says so.
 */
final class PlayedPeers implements AutoCloseable {
    static final Duration TIMEOUT = Duration.ofMinutes(1);

    private final LocalCluster cluster = new LocalCluster();
    private final EmbeddedMember member = cluster.member("n1");
    private final ManagedChannel channel = NettyChannelBuilder.forTarget(
                    member.peer().getAddress())
            .usePlaintext()
            .build();

    /** The real server comes first. */
    final List<RaftPeer> peers = List.of(member.peer(), newPeer("n2"), newPeer("n3"));

    /** A test may change these before the start. */
    final RaftProperties properties = member.plainProperties();

    private Parameters parameters = new Parameters();
    private FileReplicationPlugin plugin;
    private RaftServer server;

    PlayedPeers() {
        setElectionTimeout("10min");
    }

    void setElectionTimeout(String timeout) {
        properties.set(RaftServerConfigKeys.Rpc.TIMEOUT_MIN_KEY, timeout);
        properties.set(RaftServerConfigKeys.Rpc.TIMEOUT_MAX_KEY, timeout);
        properties.set(RaftServerConfigKeys.Rpc.FIRST_ELECTION_TIMEOUT_MIN_KEY, timeout);
        properties.set(RaftServerConfigKeys.Rpc.FIRST_ELECTION_TIMEOUT_MAX_KEY, timeout);
    }

    /** A file group accepts entries once the other members have confirmed that it is new. */
    void startFileGroup() throws Exception {
        RaftGroup group = RaftGroup.valueOf(cluster.id(), peers);
        start(pluginBuilder().addGroup(GroupSettings.of(cluster.id(), member.files())), new BaseStateMachine(), group);
        try (FileReplicationNode _ = cluster.startStandIn(peers.get(1), group);
                FileReplicationNode _ = cluster.startStandIn(peers.get(2), group)) {
            await().atMost(TIMEOUT).ignoreExceptions().until(() -> append(1, -1, null) == AppendResult.SUCCESS);
        }
    }

    /** The server knows no members, and waits to be added. */
    void startJoiningFileGroup() throws Exception {
        FileReplicationPlugin.Builder builder =
                pluginBuilder().addGroup(GroupSettings.of(cluster.id(), member.files()));
        start(builder, new BaseStateMachine(), RaftGroup.valueOf(cluster.id()));
    }

    void startApplicationGroup(StateMachine machine, List<RaftPeer> members) throws Exception {
        start(pluginBuilder(), machine, RaftGroup.valueOf(cluster.id(), members));
    }

    /** Like {@link #startApplicationGroup}, but the library builds the server, and closes the plugin first. */
    FileReplicationServer startOwnedServer(StateMachine machine, List<RaftPeer> members) throws Exception {
        FileReplicationServer owned = cluster.closeLater(member.builder(RaftGroup.valueOf(cluster.id(), members))
                .setProperties(properties)
                .chooseGroups(_ -> false)
                .setStateMachineRegistry(_ -> machine)
                .build());
        owned.start();
        server = owned.server();
        return owned;
    }

    /** The server gets its members from its log. */
    void restartApplicationGroup(StateMachine machine) throws Exception {
        stop();
        startApplicationGroup(machine, List.of());
    }

    void restartFileGroup() throws Exception {
        stop();
        startJoiningFileGroup();
    }

    private void stop() throws IOException {
        server.close();
        plugin.close();
        parameters = new Parameters();
        channel.enterIdle(); // The next request must not use the closed connection.
    }

    private FileReplicationPlugin.Builder pluginBuilder() throws IOException {
        return member.pluginBuilder(member.prepareForPlugin(properties), parameters);
    }

    private void start(FileReplicationPlugin.Builder builder, StateMachine machine, RaftGroup group) throws Exception {
        plugin = cluster.closeLater(builder.build());
        server = cluster.closeLater(member.ratisBuilder(properties, parameters, plugin.registry(_ -> machine))
                .setGroup(group)
                .build());
        server.start();
        plugin.start(server);
    }

    RaftServer.Division division() throws IOException {
        return server.getDivision(cluster.id());
    }

    /** A configuration, which any state machine can apply. */
    static LogEntryProto entry(long term, long index, List<RaftPeer> voters) {
        return LogEntryProto.newBuilder()
                .setTerm(term)
                .setIndex(index)
                .setConfigurationEntry(
                        RaftConfigurationProto.newBuilder().addAllPeers(ProtoUtils.toRaftPeerProtos(voters)))
                .build();
    }

    LogEntryProto entry(long term, long index) {
        return entry(term, index, peers);
    }

    /** An entry that names no members. */
    static LogEntryProto metadata(long term, long index) {
        return LogEntryProto.newBuilder()
                .setTerm(term)
                .setIndex(index)
                .setMetadataEntry(MetadataProto.getDefaultInstance())
                .build();
    }

    AppendResult append(long term, long commit, @Nullable LogEntryProto previous, LogEntryProto... entries)
            throws Exception {
        return replyTo(send(term, commit, previous, entries)).getResult();
    }

    /** Sends the entries that follow {@code previous} as the leader of this term, or a heartbeat. */
    CompletableFuture<AppendEntriesReplyProto> send(
            long term, long commit, @Nullable LogEntryProto previous, LogEntryProto... entries) {
        AppendEntriesRequestProto.Builder request = AppendEntriesRequestProto.newBuilder()
                .setServerRequest(fromLeader(term))
                .setLeaderTerm(term)
                .setLeaderCommit(commit)
                .addAllEntries(List.of(entries));
        if (previous != null) {
            request.setPreviousLog(TermIndex.valueOf(previous).toProto());
        }
        return call(RaftServerProtocolServiceGrpc.newStub(channel)::appendEntries, request.build());
    }

    /** Sends the beginning of the log, as a leader does before it makes the server a member. */
    AppendResult stage(long term, long committed, LogEntryProto first) throws Exception {
        AppendEntriesRequestProto request = AppendEntriesRequestProto.newBuilder()
                .setServerRequest(fromLeader(term))
                .setLeaderTerm(term)
                .setInitializing(true)
                .addCommitInfos(ProtoUtils.toCommitInfoProto(peers.get(1), committed))
                .addEntries(first)
                .build();
        return replyTo(call(RaftServerProtocolServiceGrpc.newStub(channel)::appendEntries, request))
                .getResult();
    }

    /** Sends the first chunk of a snapshot that ends with {@code last}, and the leader's current configuration. */
    InstallSnapshotReplyProto sendSnapshot(long term, LogEntryProto last, LogEntryProto configuration)
            throws Exception {
        return replyTo(call(
                RaftServerProtocolServiceGrpc.newStub(channel)::installSnapshot,
                InstallSnapshotRequestProto.newBuilder()
                        .setServerRequest(fromLeader(term))
                        .setLeaderTerm(term)
                        .setSnapshotChunk(SnapshotChunkProto.newBuilder()
                                .setTermIndex(TermIndex.valueOf(last).toProto()))
                        .setLastRaftConfigurationLogEntryProto(
                                configuration.toBuilder().clearTerm())
                        .build()));
    }

    /** Sends a complete snapshot of one empty file, with the name that {@code SimpleStateMachineStorage} expects. */
    InstallSnapshotResult installSnapshot(LogEntryProto last) throws Exception {
        return installSnapshot(last.getTerm(), last, last);
    }

    InstallSnapshotResult installSnapshot(long term, LogEntryProto last, LogEntryProto configuration) throws Exception {
        FileChunkProto.Builder file = FileChunkProto.newBuilder()
                .setFilename("sm/" + SimpleStateMachineStorage.getSnapshotFileName(last.getTerm(), last.getIndex()))
                .setFileDigest(ByteString.copyFrom(MD5FileUtil.newMD5().digest()))
                .setDone(true);
        InstallSnapshotRequestProto request = InstallSnapshotRequestProto.newBuilder()
                .setServerRequest(fromLeader(term))
                .setLeaderTerm(term)
                .setSnapshotChunk(SnapshotChunkProto.newBuilder()
                        .setRequestId(UUID.randomUUID().toString())
                        .setTermIndex(TermIndex.valueOf(last).toProto())
                        .addFileChunks(file)
                        .setDone(true))
                .setLastRaftConfigurationLogEntryProto(configuration.toBuilder().clearTerm())
                .build();
        return replyTo(call(RaftServerProtocolServiceGrpc.newStub(channel)::installSnapshot, request))
                .getResult();
    }

    /** Tells the server to get a snapshot that ends with {@code last}, as a leader that sends none does. */
    InstallSnapshotResult notifyOfSnapshot(LogEntryProto last, LogEntryProto configuration) throws Exception {
        TermIndex first = TermIndex.valueOf(last.getTerm(), last.getIndex() + 1);
        InstallSnapshotRequestProto request = InstallSnapshotRequestProto.newBuilder()
                .setServerRequest(fromLeader(last.getTerm()))
                .setLeaderTerm(last.getTerm())
                .setNotification(NotificationProto.newBuilder().setFirstAvailableTermIndex(first.toProto()))
                .setLastRaftConfigurationLogEntryProto(configuration.toBuilder().clearTerm())
                .build();
        return replyTo(call(RaftServerProtocolServiceGrpc.newStub(channel)::installSnapshot, request))
                .getResult();
    }

    /** Makes the server a candidate in the next term, as a leader does that hands over. */
    void startElection(LogEntryProto last) throws IOException {
        server.startLeaderElection(StartLeaderElectionRequestProto.newBuilder()
                .setServerRequest(fromLeader(last.getTerm()))
                .setLeaderLastEntry(TermIndex.valueOf(last).toProto())
                .build());
    }

    /** Returns true if the server votes for a candidate whose log ends with {@code last}. */
    boolean votesFor(long term, LogEntryProto last) throws IOException {
        return votesFor("n2", term, last);
    }

    boolean votesFor(String candidate, long term, LogEntryProto last) throws IOException {
        RequestVoteRequestProto request = candidacy(term, last).toBuilder()
                .setServerRequest(from(candidate))
                .build();
        return server.requestVote(request).getServerReply().getSuccess();
    }

    /** Unlike {@link #votesFor}, sends the request through the interceptors. */
    CompletableFuture<RequestVoteReplyProto> requestVote(long term, LogEntryProto last) {
        return request(candidacy(term, last));
    }

    CompletableFuture<RequestVoteReplyProto> requestPreVote(long term, LogEntryProto last) {
        return request(candidacy(term, last).toBuilder().setPreVote(true).build());
    }

    private CompletableFuture<RequestVoteReplyProto> request(RequestVoteRequestProto vote) {
        return CompletableFuture.supplyAsync(
                () -> RaftServerProtocolServiceGrpc.newBlockingStub(channel).requestVote(vote),
                Thread::startVirtualThread);
    }

    private RequestVoteRequestProto candidacy(long term, LogEntryProto last) {
        return RequestVoteRequestProto.newBuilder()
                .setServerRequest(from("n2"))
                .setCandidateTerm(term)
                .setCandidateLastEntry(TermIndex.valueOf(last).toProto())
                .build();
    }

    /** Waits until the timer has expired, and any campaign that it has started is over. */
    void awaitElectionTimeout() throws IOException {
        RaftServer.Division division = division();
        String campaign = division.getMemberId() + "-LeaderElection";
        await().atMost(TIMEOUT).until(() -> {
            synchronized (division) {
                return division.getInfo().isCandidate()
                        && Thread.getAllStackTraces().keySet().stream()
                                .noneMatch(thread -> thread.getName().startsWith(campaign));
            }
        });
    }

    RaftLog log() throws IOException {
        return division().getRaftLog();
    }

    static <R> R replyTo(CompletableFuture<R> request) throws Exception {
        return request.get(TIMEOUT.toSeconds(), TimeUnit.SECONDS);
    }

    /** A node knows no address of this leader, so it cannot request the leader's history. */
    private RaftRpcRequestProto.Builder fromLeader(long term) {
        return from("leader-" + term);
    }

    private RaftRpcRequestProto.Builder from(String sender) {
        return RaftRpcRequestProto.newBuilder()
                .setRequestorId(ByteString.copyFromUtf8(sender))
                .setReplyId(member.id().toByteString())
                .setRaftGroupId(ProtoUtils.toRaftGroupIdProtoBuilder(cluster.id()));
    }

    private static <Q, R> CompletableFuture<R> call(Function<StreamObserver<R>, StreamObserver<Q>> method, Q request) {
        CompletableFuture<R> result = new CompletableFuture<>();
        method.apply(new StreamObserver<>() {
                    @Override
                    public void onNext(R reply) {
                        result.complete(reply);
                    }

                    @Override
                    public void onError(Throwable failure) {
                        result.completeExceptionally(failure);
                    }

                    @Override
                    public void onCompleted() {}
                })
                .onNext(request);
        return result;
    }

    @Override
    public void close() throws IOException {
        channel.shutdownNow();
        cluster.close();
    }
}
