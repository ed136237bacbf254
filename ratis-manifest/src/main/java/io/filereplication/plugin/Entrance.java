package io.filereplication.plugin;

import io.filereplication.NodeId;
import io.filereplication.fetch.FetchException;
import io.filereplication.membership.FirstStart;
import io.filereplication.membership.JoinHandler;
import io.filereplication.membership.Joining;
import io.filereplication.status.StatusMessages;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;

/**
 * The ways into the group of a {@link FileReplicationNode}. A listed voter asks the other listed members first ({@link FirstStart}). A node
 * without a list can ask to be added ({@link Joining}), and every member answers such requests ({@link JoinHandler}). An application with its own
 * server decides on its members itself, and has no entrance.
 */
final class Entrance {
    private static final Duration JOIN_ANSWER_LIMIT = Duration.ofSeconds(5);

    private final GroupParts parts;
    /** Null if no other members are listed, as for a node that joins, and for a listener. */
    private final @Nullable FirstStart firstStart;
    /** True if the node starts without first members. */
    private final boolean isOutside;
    /** Null unless the node may ask the members of a group to add it. */
    private final @Nullable Joining joining;

    /**
     * Chooses this node's way. Call this before the server starts, and {@link #begin} afterwards.
     *
     * @param listed the first members; none if the group exists already
     * @param known the members whose addresses this node knows
     * @param marker the file that exists while this node waits to be added
     */
    Entrance(
            GroupParts parts,
            RaftPeer self,
            RaftGroup listed,
            Collection<RaftPeer> known,
            boolean joins,
            Duration patience,
            Path marker) {
        this.parts = parts;
        parts.admitTo(new AdmittingGroup());
        isOutside = listed.getPeers().isEmpty();
        // A listener has no vote, so it cannot begin a group. It must be listed before the group has it.
        RaftPeer inList = listed.getPeer(self.getId());
        boolean isListener = inList != null && inList.getStartupRole() == RaftPeerRole.LISTENER;
        List<NodeId> first = others(self, listed.getPeers());
        if (first.isEmpty() && !isListener) {
            // This includes a founder that lists only itself: its group may have grown before it lost its log.
            parts.histories().onlyAddedWhile(() -> FirstStart.hasEmptyLog(parts.division()));
        }
        List<NodeId> asked = joins ? others(self, known) : List.of();
        firstStart = first.isEmpty() || isListener ? null : firstStart(self, first, joins, patience);
        joining = asked.isEmpty() ? null : joining(self, asked, marker);
    }

    private static List<NodeId> others(RaftPeer self, Collection<RaftPeer> peers) {
        return peers.stream()
                .filter(peer -> !peer.getId().equals(self.getId()))
                .map(peer -> NodeId.of(peer.getId().toString()))
                .toList();
    }

    private FirstStart firstStart(RaftPeer self, List<NodeId> others, boolean joins, Duration patience) {
        FirstStart first = new FirstStart(
                NodeId.of(self.getId().toString()),
                others,
                joins,
                patience,
                parts.histories()::ask,
                parts.handle().time(),
                parts.log(),
                parts.raft()::refused);
        parts.alsoReport(first::problem);
        parts.beginAfter(first);
        return first;
    }

    private Joining joining(RaftPeer self, List<NodeId> asked, Path marker) {
        ByteString request = StatusMessages.requestToJoin(self);
        Joining joins = new Joining(
                marker,
                asked,
                member -> parts.histories()
                        .transport(List::of)
                        .ask(member, request)
                        .thenApply(StatusMessages::decodeJoin)
                        .orTimeout(JOIN_ANSWER_LIMIT.toMillis(), TimeUnit.MILLISECONDS),
                () -> isMember(self.getId()),
                parts.handle().time(),
                parts.log());
        parts.alsoReport(joins::problem);
        return joins;
    }

    /** Begins to ask the other members. */
    void begin(RaftServer server) throws IOException {
        RaftGroupId group = parts.handle().id();
        if (firstStart != null) {
            firstStart.begin(server.getDivision(group));
        }
        boolean isNew = FirstStart.hasEmptyLog(server.getDivision(group));
        // A node gets the log before it becomes a member. After a restart in between, it may have a list again.
        if (joining != null && (isOutside || !isNew)) {
            joining.begin(isNew);
        }
    }

    /** The reason why this node takes part in nothing; empty if it does, or is still asking. */
    Optional<FileReplicationNode.Refusal> refusal() {
        return firstStart == null
                ? Optional.empty()
                : firstStart
                        .refusal()
                        .map(reason -> new FileReplicationNode.Refusal(reason.sentence(), reason.canJoin()));
    }

    /** Returns true if the log's committed entries make {@code id} a member. */
    private boolean isMember(RaftPeerId id) {
        RaftServer.Division here = parts.division();
        return here != null
                && here.getRaftConf().getPeer(id, RaftPeerRole.FOLLOWER, RaftPeerRole.LISTENER) != null
                && here.getRaftLog().getLastCommittedIndex()
                        >= here.getRaftConf().getLogEntryIndex();
    }

    private final class AdmittingGroup implements JoinHandler.Group {
        @Override
        public List<RaftPeer> voters() {
            return parts.peers(RaftPeerRole.FOLLOWER);
        }

        @Override
        public void prove(RaftPeer joining) throws IOException, InterruptedException {
            try {
                parts.prove(joining);
            } catch (FetchException e) {
                throw new IOException(
                        e.kind() == FetchException.Kind.AUTHENTICATION
                                ? joining.getId() + " has another secret (node.secrets), node.cluster or node.group: "
                                        + e.getMessage()
                                : e.getMessage(),
                        e);
            }
        }

        @Override
        public List<RaftPeer> addInPlace(RaftPeer joining, Duration timeout, Consumer<String> waiting)
                throws IOException, InterruptedException {
            return parts.handle().changeMembers().whileWaiting(waiting).addInPlace(joining, timeout);
        }
    }
}
