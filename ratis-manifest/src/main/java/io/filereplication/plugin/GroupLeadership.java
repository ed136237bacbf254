package io.filereplication.plugin;

import io.filereplication.NodeId;
import io.filereplication.ids.RaftIds;
import io.filereplication.manifest.Manifest;
import io.filereplication.membership.Reachability;
import io.filereplication.membership.Succession;
import io.filereplication.status.MemberTransport;
import io.filereplication.stream.AddressBook;
import io.filereplication.workaround.PendingTransferFix;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.proto.RaftProtos.CommitInfoProto;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.TransferLeadershipRequest;
import org.apache.ratis.rpc.CallId;
import org.apache.ratis.server.RaftServer;

/**
 * Connects {@link Reachability} and {@link Succession} to the server. If the application's own state machine contains the manifest, the group
 * belongs to the application: it gets no probes, and only a leader whose manifest has stopped hands over.
 */
final class GroupLeadership implements Succession.Raft {
    /** Ratis rejects writes until a transfer ends. */
    private static final long TRANSFER_TIMEOUT_MILLIS = 1_500;

    private final GroupContext context;
    private final GroupRaft raft;
    private final Reachability reachability;
    private final Succession succession;
    /** Closing the group does not wait for this thread. */
    private final Executor transfers;

    private volatile boolean isStopping;

    GroupLeadership(GroupContext context, Manifest manifest, GroupRaft raft) {
        this.context = context;
        this.raft = raft;
        transfers = context.node().applicationThreads().newExecutor(context.name() + "-transfer", 1);
        reachability = new Reachability(
                context.self(),
                MemberTransport.of(context.self(), this::probedVoters, raft.client()::send),
                this::connect,
                () -> !isStopping
                        && manifest.stopped() == null
                        && raft.termReport() != null
                        && raft.health().problem().isEmpty(),
                this::onReturn);
        succession = new Succession(reachability, this, context.newLog());
    }

    private boolean isOfApplication() {
        return context.settings().manifest() != null;
    }

    private List<RaftPeer> probedVoters() {
        return isOfApplication() || !raft.members().voters().contains(context.self())
                ? List.of()
                : raft.members().peers(RaftPeerRole.FOLLOWER);
    }

    private CompletableFuture<?> connect(NodeId voter) {
        RaftPeer peer = raft.members().peer(voter);
        if (peer == null) {
            return CompletableFuture.completedFuture(null);
        }
        AddressBook addresses = AddressBook.in(context.node().parameters());
        // A missing address has an error of its own.
        return addresses
                .resolve(peer)
                .exceptionally(unknown -> "")
                .thenCompose(address -> address.isEmpty()
                        ? CompletableFuture.<Void>completedFuture(null)
                        : context.node().portProbes().connect(address))
                .whenComplete((connected, failure) -> {
                    if (failure != null) {
                        addresses.forget(peer);
                    }
                });
    }

    private void onReturn(NodeId voter) {
        RaftServer server = context.server().get();
        if (server != null) {
            context.node().staleConnections().onReturn(server, RaftIds.peerId(voter));
        }
    }

    Reachability reachability() {
        return reachability;
    }

    /** Call this once a second. Never blocks. */
    void poll() {
        RaftServer.Division division = isLeader() ? context.division() : null;
        if (division != null) {
            PendingTransferFix.apply(division);
        }
        if (!isStopping) {
            reachability.probe();
            succession.check();
        }
    }

    /** Hands over if this node leads. Completes within a few seconds, and never exceptionally. */
    CompletableFuture<?> resign() {
        isStopping = true;
        return succession.resign();
    }

    /** Returns false in an application's own group. */
    @Override
    public boolean isLeader() {
        RaftServer.Division division = isOfApplication() ? null : context.division();
        return division != null
                && division.getInfo().isAlive()
                && division.getInfo().isLeader();
    }

    @Override
    public boolean hasHighestPriority(NodeId voter) {
        RaftPeer peer = raft.members().peer(voter);
        return peer != null
                && raft.members().peers(RaftPeerRole.FOLLOWER).stream()
                        .allMatch(other -> other.getPriority() <= peer.getPriority());
    }

    @Override
    public long commitIndex(NodeId voter) {
        RaftServer.Division division = context.division();
        return division == null
                ? -1
                : division.getCommitInfos().stream()
                        .filter(info -> RaftIds.nodeId(info.getServer().getId()).equals(voter))
                        .mapToLong(CommitInfoProto::getCommitIndex)
                        .max()
                        .orElse(-1);
    }

    /** Uses a worker, because the call needs the server's lock, which a disk that hangs can hold for ever. */
    @Override
    public CompletableFuture<?> transferTo(NodeId successor) {
        return CompletableFuture.completedFuture(successor)
                .thenComposeAsync(this::requestTransfer, transfers)
                .orTimeout(2 * TRANSFER_TIMEOUT_MILLIS, TimeUnit.MILLISECONDS);
    }

    /** Calls the server directly, because a firewall may also block this node's connections to itself. */
    private CompletableFuture<Void> requestTransfer(NodeId successor) {
        RaftServer server = context.server().get();
        try {
            if (server == null) {
                throw new IOException("The server has not started");
            }
            return server.transferLeadershipAsync(new TransferLeadershipRequest(
                            ClientId.randomId(),
                            server.getId(),
                            context.settings().group(),
                            CallId.getAndIncrement(),
                            RaftIds.peerId(successor),
                            TRANSFER_TIMEOUT_MILLIS))
                    .thenAccept(reply -> {
                        if (!reply.isSuccess()) {
                            throw new CompletionException(reply.getException());
                        }
                    });
        } catch (IOException e) {
            return CompletableFuture.failedFuture(e);
        }
    }
}
