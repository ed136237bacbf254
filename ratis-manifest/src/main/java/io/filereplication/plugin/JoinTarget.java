package io.filereplication.plugin;

import io.filereplication.NodeId;
import io.filereplication.fetch.AuthenticatedFetcher;
import io.filereplication.fetch.FetchException;
import io.filereplication.ids.MemberName;
import io.filereplication.ids.RaftIds;
import io.filereplication.membership.JoinHandler;
import io.filereplication.membership.LogIdentity;
import io.filereplication.membership.RaftMembership;
import io.filereplication.rpc.AdminClient;
import io.filereplication.status.JoinRequest;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;

/**
 * A group, as the {@link JoinHandler} uses it to authenticate and add a node.
 *
 * <p>The node proves the secret in the handshake for files. A proof in the join request would be a second way to
 * authenticate.
 */
record JoinTarget(
        RaftGroupId group,
        AdminClient admin,
        RaftMembership membership,
        LogIdentity histories,
        AuthenticatedFetcher fetcher,
        Supplier<MemberChange> changes)
        implements JoinHandler.Group {
    @Override
    public List<RaftPeer> members() {
        return membership.all();
    }

    @Override
    public List<RaftPeer> named(MemberName name) {
        return membership.named(name);
    }

    @Override
    public Optional<String> runningAt(RaftPeer member) {
        RaftPeer own = membership.atOwnAddress(member);
        return member.getId().equals(admin.idAt(group, own)) ? Optional.of(own.getAddress()) : Optional.empty();
    }

    @Override
    public void prove(JoinRequest request) throws IOException, InterruptedException {
        RaftPeer outsider = request.peer();
        NodeId id = RaftIds.nodeId(outsider);
        if (histories.isOther(id)) {
            throw new IOException(
                    id + " has the log of another history: move its Raft directory away, and start it again");
        }
        Optional<RaftPeer> successor = membership.successorInList(request);
        if (successor.isPresent()) {
            throw new IOException(id + " at " + outsider.getAddress() + " was replaced by "
                    + successor.get().getId()
                    + " at " + successor.get().getAddress() + ". Stop " + id
                    + ". Before you use that machine again, even with an empty disk, give it another name (node.peers),"
                    + " and empty its Raft directory");
        }
        membership.expect(outsider);
        try {
            fetcher.prove(id);
        } catch (FetchException e) {
            throw new IOException(
                    e.kind() == FetchException.Kind.AUTHENTICATION
                            ? id + " has another secret (node.secrets), node.cluster or node.group: " + e.getMessage()
                            : e.getMessage(),
                    e);
        }
    }

    @Override
    public List<RaftPeer> addInPlace(
            RaftPeer outsider,
            List<RaftPeer> replaced,
            Supplier<Optional<String>> returned,
            Duration timeout,
            Consumer<String> waiting)
            throws IOException, InterruptedException {
        return changes.get().whileWaiting(waiting).addInPlace(outsider, replaced, returned, timeout);
    }
}
