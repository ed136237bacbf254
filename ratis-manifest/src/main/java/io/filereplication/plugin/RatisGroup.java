package io.filereplication.plugin;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import io.filereplication.client.GroupFiles;
import io.filereplication.client.LocalFileReplication;
import io.filereplication.fetch.AuthenticatedFetcher;
import io.filereplication.fetch.FetchException;
import io.filereplication.ids.MemberName;
import io.filereplication.ids.RaftIds;
import io.filereplication.log.Hints;
import io.filereplication.log.ProblemException;
import io.filereplication.log.Reasons;
import io.filereplication.manifest.Manifest;
import io.filereplication.membership.GroupMembers;
import io.filereplication.membership.LogIdentity;
import io.filereplication.membership.OldMembers;
import io.filereplication.membership.RaftMembership;
import io.filereplication.membership.Succession.Reason;
import io.filereplication.membership.VoterReports;
import io.filereplication.plugin.MemberChangeException.Kind;
import io.filereplication.pull.Puller;
import io.filereplication.rpc.AdminClient;
import io.filereplication.setup.PeerDiscovery;
import io.filereplication.status.Exclusions;
import io.filereplication.status.MemberAnswer;
import io.filereplication.status.MemberRequests;
import io.filereplication.status.Members;
import io.filereplication.status.NodeStatus;
import io.filereplication.status.RemovalNotice;
import io.filereplication.time.Timeouts;
import io.filereplication.tls.TlsProbe;
import io.filereplication.workaround.StagingTimeoutFix;
import io.filereplication.write.Writer;
import java.io.IOException;
import java.time.Duration;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.GroupInfoReply;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.SetConfigurationRequest;
import org.apache.ratis.protocol.exceptions.GroupMismatchException;
import org.apache.ratis.protocol.exceptions.ReconfigurationInProgressException;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;

/**
 * The Raft group of {@link MemberChange}: submits configurations to the leader, and polls the status of each member.
 * Not thread-safe.
 */
final class RatisGroup implements MemberChange.Group {
    private static final Duration MEMBER_TIMEOUT = Duration.ofSeconds(2);
    private static final Duration TRANSFER_TIMEOUT = Duration.ofSeconds(5);
    private static final Duration STEP_DOWN_TIMEOUT = Duration.ofSeconds(3);

    private final GroupContext context;
    private final SharedParts node;
    private final AdminClient admin;
    private final RaftGroupId group;
    private final Manifest manifest;
    private final RaftMembership membership;
    private final LogIdentity histories;
    private final OldMembers oldMembers;
    private final Writer writer;
    private final Optional<GroupBeside> beside;
    private final LocalFileReplication replication;
    private final Puller puller;
    private final AuthenticatedFetcher fetcher;
    private final Members voters;
    private final Members allMembers;
    private final MemberRequests requests;
    private final NodeId self;
    private final Exclusions exclusions = new Exclusions(this::send, MEMBER_TIMEOUT);
    /** The number of requests that were sent without a known leader. */
    private int guesses;

    RatisGroup(
            GroupContext context,
            Manifest manifest,
            GroupRaft raft,
            GroupFiles files,
            GroupStatus status,
            MemberRequests requests) {
        this.context = context;
        this.node = context.node();
        this.admin = node.admin;
        this.group = context.settings().group();
        this.manifest = manifest;
        this.membership = raft.members;
        this.histories = raft.histories();
        this.oldMembers = raft.oldMembers;
        this.writer = raft.writer;
        this.beside = raft.beside();
        this.replication = files.replication;
        this.puller = files.puller;
        this.fetcher = files.fetcher;
        this.voters = status.voters;
        this.allMembers = status.members;
        this.requests = requests;
        this.self = context.self();
    }

    @Override
    public GroupMembers members() {
        return new GroupMembers(membership.peers(RaftPeerRole.FOLLOWER), membership.peers(RaftPeerRole.LISTENER));
    }

    @Override
    public Optional<GroupMembers> followed() throws InterruptedException {
        return beside.isEmpty() ? Optional.empty() : beside.get().followed();
    }

    @Override
    public List<RaftPeer> named(MemberName name) {
        return membership.named(name);
    }

    @Override
    public Set<NodeId> withDisks() {
        return membership.withDisks();
    }

    @Override
    public boolean hasLeader() {
        return allMembers.here().leader() != null;
    }

    @Override
    public void check(RaftPeer joining) throws IOException, InterruptedException {
        String silent = joining.getAddress();
        try {
            requireCanJoin(joining, admin.info(group, joining));
            int namedFormat = namedFormat(joining);
            silent = node.dataStreamAddress(joining);
            admin.probe(silent);
            requireFormat(joining, namedFormat > 0 ? namedFormat : formatByHandshake(joining, silent));
        } catch (MemberChangeException e) {
            throw e;
        } catch (GroupMismatchException e) {
            if (beside.isPresent()) {
                // The node adds the file group to its server soon after it has become a member of the application's
                // group, and knows that the file group exists.
                PeerDiscovery.invite(admin, group, joining);
                throw new IOException(
                        silent
                                + ": it has no file group. It needs the plugin with files beside your group, and must be a member of your own group first",
                        e);
            }
            throw new MemberChangeException(
                    Kind.NOT_READY,
                    joining.getId() + " at " + joining.getAddress()
                            + " does not serve this group: start it with the same group as the members (node.group)",
                    e);
        } catch (IOException e) {
            Optional<String> difference = TlsProbe.mayExplain(e)
                    ? new TlsProbe(node.parameters, node.hostNames, System::nanoTime).difference(joining.getAddress())
                    : Optional.empty();
            throw new IOException(silent + ": " + difference.orElseGet(() -> AdminClient.rootCause(e)), e);
        }
    }

    private static void requireCanJoin(RaftPeer joining, GroupInfoReply info) throws MemberChangeException {
        String self = info.getRoleInfoProto().getSelf().getId().toStringUtf8();
        if (!self.equals(joining.getId().toString())) {
            throw new MemberChangeException(
                    Kind.INVALID,
                    "The node at " + joining.getAddress() + " is " + self + ", not " + joining.getId()
                            + ": correct the id or the address");
        }
        boolean hasLog =
                info.getLogInfoProto().hasLastEntry() || info.getLogInfoProto().hasLastSnapshot();
        // A former only voter may have the beginning of this group's log. HistoryGuard protects any other log.
        boolean mayBeReplaying = hasLog && info.getRoleInfoProto().getRole() != RaftPeerRole.LEADER;
        if (!mayBeReplaying && GroupMembers.of(info).voters().equals(List.of(joining))) {
            throw rejected(
                    Kind.NOT_READY,
                    Code.NOT_A_MEMBER.problem(
                            self + " at " + joining.getAddress() + " has a group of its own: start it without members "
                                    + Hints.JOIN + " and with an empty Raft directory"));
        }
        // The role of a node with a log is that of an old configuration, and says nothing about its settings.
        boolean isListener = info.getRoleInfoProto().getRole() == RaftPeerRole.LISTENER;
        if (!hasLog && isListener != RaftIds.isListener(joining)) {
            throw rejected(
                    Kind.INVALID,
                    Code.ROLE_DIFFERS
                            .problem(self + " at " + joining.getAddress()
                                    + (isListener
                                            ? " was started as a listener: add it as one, or start it as a voter"
                                            : " was started as a voter: start it as a listener, or add it as a voter"))
                            .with("node", self));
        }
    }

    /** Returns 0 if the node does not name its newest log format. */
    private int namedFormat(RaftPeer joining) throws IOException, InterruptedException {
        try {
            return node.polls.newestFormat(joining).get();
        } catch (ExecutionException e) {
            throw new IOException(Reasons.of(e), e);
        }
    }

    /** Release 2.0.0 names no format. It has added log format 2, and is the first without the wire versions below 4. */
    private int formatByHandshake(RaftPeer joining, String dataAddress) throws IOException, InterruptedException {
        membership.expect(
                RaftPeer.newBuilder(joining).setDataStreamAddress(dataAddress).build());
        try {
            return fetcher.testHandshake(RaftIds.nodeId(joining)) < 4 ? 1 : 2;
        } catch (FetchException e) {
            if (e.kind() == FetchException.Kind.UNSUPPORTED_VERSION) {
                return 1;
            }
            throw new IOException(e.getMessage(), e);
        }
    }

    /** Such a node would stop before the first entry of the newer format, and could then hold no file. */
    private void requireFormat(RaftPeer joining, int newestFormat) throws MemberChangeException {
        int enabled = manifest.enabledFormat();
        if (newestFormat < enabled) {
            String sentence = joining.getId() + " at " + joining.getAddress() + " understands only log format "
                    + newestFormat + ", but the group has enabled format " + enabled + ": upgrade " + joining.getId();
            throw rejected(
                    Kind.NOT_READY,
                    Code.MEMBER_TOO_OLD.problem(sentence).with("members", List.of(RaftIds.nodeId(joining))));
        }
    }

    private static MemberChangeException rejected(Kind kind, Problem problem) {
        return new MemberChangeException(kind, problem.sentence(), new ProblemException(problem, null));
    }

    @Override
    public long endRound() throws IOException, InterruptedException {
        // A node that is behind would name a round that is over, and end none.
        var _ = writeEntry();
        return replication.endRound();
    }

    @Override
    public CompletableFuture<OptionalLong> announceRemoval(NodeId member) {
        CompletableFuture<OptionalLong> id = send(member, RemovalNotice.REQUEST)
                .thenApply(RemovalNotice::idOf)
                .exceptionally(silent -> OptionalLong.empty());
        return Timeouts.completeAfter(MEMBER_TIMEOUT, id, OptionalLong.empty());
    }

    @Override
    public long writeEntry() throws IOException, InterruptedException {
        try {
            writer.awaitCurrent().get();
        } catch (ExecutionException e) {
            throw new IOException("No log entry could be written: " + Reasons.of(e), e);
        }
        return manifest.appliedIndex();
    }

    @Override
    public Map<NodeId, String> notFollowing(long index) throws InterruptedException {
        Map<NodeId, Long> confirmed = context.commitIndexes();
        NodeStatus own = allMembers.here();
        return VoterReports.objections(
                statuses(), member -> whyNotFollowing(member, own, confirmed.getOrDefault(member.id(), -1L), index));
    }

    /**
     * Returns nothing if {@code member} has applied {@code index} under the leader that this node knows, and the leader
     * has its reply. The applied index alone could belong to another history, or to a member whose replies are lost.
     */
    static Optional<String> whyNotFollowing(NodeStatus member, NodeStatus own, long confirmedIndex, long index) {
        String reason;
        if (member.leader() == null || !member.leader().equals(own.leader()) || member.term() != own.term()) {
            reason = "it does not follow the leader";
        } else if (member.appliedIndex() < index) {
            reason = "it has applied log entry " + member.appliedIndex() + " of " + index;
        } else if (confirmedIndex < index) {
            reason = "the leader gets no reply from it";
        } else {
            return Optional.empty();
        }
        return Optional.of(
                member.problems().isEmpty()
                        ? reason
                        : reason + " (" + member.problems().get(0) + ")");
    }

    @Override
    public Map<NodeId, MemberAnswer<NodeStatus>> statuses() throws InterruptedException {
        try {
            Map<NodeId, MemberAnswer<NodeStatus>> replies =
                    new TreeMap<>(voters.nodes(MEMBER_TIMEOUT).get());
            replies.replaceAll((voter, reply) -> histories.isOther(voter)
                    ? new MemberAnswer.Silent<>("it belongs to another history of the group")
                    : reply);
            return oldMembers.asSilent(replies);
        } catch (ExecutionException e) {
            throw new IllegalStateException("This never fails", e);
        }
    }

    @Override
    public List<FilePath> paths(long index, @Nullable FilePath after, boolean omitsLost) {
        List<FileEntry> page = manifest.page(after, Exclusions.MAX_PATHS);
        while (!page.isEmpty()) {
            List<FilePath> paths = (omitsLost ? puller.withoutLost(page) : page)
                    .stream()
                            .filter(entry -> entry.contentLsn().index() <= index)
                            .map(FileEntry::path)
                            .toList();
            if (!paths.isEmpty()) {
                return paths;
            }
            page = manifest.page(page.get(page.size() - 1).path(), Exclusions.MAX_PATHS);
        }
        return List.of();
    }

    @Override
    public boolean wantsAll(NodeId member) throws IOException, InterruptedException {
        return exclusions.wantsAll(member);
    }

    @Override
    public BitSet excluded(NodeId member, List<FilePath> paths, boolean isLeaving)
            throws IOException, InterruptedException {
        return exclusions.of(member, paths, isLeaving);
    }

    private CompletableFuture<ByteString> send(NodeId member, ByteString request) {
        return member.equals(self)
                ? CompletableFuture.completedFuture(requests.handle(request).orElseThrow())
                : histories.transport(List::of).send(member, request);
    }

    @Override
    public void set(GroupMembers present, GroupMembers next) throws IOException, InterruptedException {
        handOverIfLeaving(present, next);
        RaftPeer leader = leaderAmong(present.voters());
        try {
            admin.changeMembers(
                    group,
                    leader,
                    SetConfigurationRequest.Arguments.newBuilder()
                            .setMode(SetConfigurationRequest.Mode.COMPARE_AND_SET)
                            .setServersInCurrentConf(present.voters())
                            .setListenersInCurrentConf(present.listeners())
                            .setServersInNewConf(next.voters())
                            .setListenersInNewConf(next.listeners())
                            .build());
        } catch (IOException e) {
            // If a follower's reply is lost, Ratis learns the follower's position only from the reply to the next
            // entry. In an idle group, a change of members would wait forever.
            var _ = writer.awaitCurrent();
            if (e instanceof ReconfigurationInProgressException
                    && StagingTimeoutFix.isOverdue(
                            admin.rawInfo(group, leader).getRole(), present.all(), node.properties)) {
                Reason.STAGING_TIMEOUT.log(context.log(), null);
                admin.transferLeadership(group, leader, null, STEP_DOWN_TIMEOUT);
            }
            throw e;
        }
        if (present.equals(next)) {
            // A listener that lost its log is added again under its id. The leader notices the loss only at its next
            // entry.
            var _ = writer.awaitCurrent();
        }
    }

    /**
     * The leader of two voters should not remove itself. If it loses the lead while only its own log has the change,
     * Ratis does not let it campaign, and it cannot vote for the shorter log.
     *
     * @throws IOException if the change must wait, because the other voter may still be campaigning
     */
    private void handOverIfLeaving(GroupMembers present, GroupMembers next) throws IOException, InterruptedException {
        List<RaftPeer> staying =
                present.voters().stream().filter(next.voters()::contains).toList();
        if (!context.kind().isFileGroup() || present.voters().size() != 2 || staying.size() != 1) {
            return;
        }
        RaftPeer successor = staying.get(0);
        // Ratis never hands over to a voter with a lower priority.
        boolean mayLead = present.voters().stream().allMatch(voter -> voter.getPriority() <= successor.getPriority());
        if (!mayLead || RaftIds.nodeId(successor).equals(allMembers.here().leader())) {
            return;
        }
        Reason.LEAVING.log(context.log(), RaftIds.nodeId(successor));
        admin.transferLeadership(group, leaderAmong(present.voters()), successor.getId(), TRANSFER_TIMEOUT);
        try {
            writer.awaitCurrent().get(TRANSFER_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS);
        } catch (ExecutionException | TimeoutException e) {
            throw new IOException("The new leader " + successor.getId() + " is not ready: " + Reasons.of(e), e);
        }
    }

    /**
     * Returns the leader that this node follows. Without one, for example after this node's removal, returns the voters
     * in turn. Ratis's own search adopts the members that any server names, so a member of another history would lead
     * it away for good.
     */
    private RaftPeer leaderAmong(List<RaftPeer> candidates) {
        NodeId known = allMembers.here().leader();
        return candidates.stream()
                .filter(voter -> RaftIds.nodeId(voter).equals(known))
                .findAny()
                .orElseGet(() -> candidates.get(guesses++ % candidates.size()));
    }
}
