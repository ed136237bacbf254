package io.filereplication.simulation;

import io.filereplication.NodeId;
import io.filereplication.ids.RaftIds;
import io.filereplication.plugin.GroupOfIds;
import io.filereplication.status.MemberAnswer;
import io.filereplication.status.NodeStatus;
import io.filereplication.status.RemovalNotice;
import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;

/** Carries the requests of one change of members, as {@code RatisGroup} does with Ratis. It decides nothing. */
abstract class SimulatedGroup extends GroupOfIds {
    private static final long SECOND = 1_000_000_000L;
    private static final Duration MEMBER_TIMEOUT = Duration.ofSeconds(2);

    /** The process that makes the change. */
    final Life operator;

    private final World world;
    private final Kernel kernel;

    SimulatedGroup(Life operator) {
        this.operator = operator;
        this.world = operator.node().world();
        this.kernel = world.kernel();
    }

    /** Called in the step in which the log gets the new members. */
    abstract void committed();

    /** Returns the process of {@code member} if it would reply to the operator now. */
    final @Nullable Life reachable(NodeId member) {
        Life life = world.node(member).life();
        boolean replies = life != null
                && life.isOpen()
                && !life.isClosing()
                && !life.process().isStopped()
                && (life == operator || !world.network().isCut(operator.id(), member));
        return replies ? life : null;
    }

    @Override
    protected final Set<NodeId> ids() {
        return operator.apply().members();
    }

    @Override
    protected final boolean votes(NodeId member) {
        return world.variant().votes(member);
    }

    @Override
    protected void commit(Set<NodeId> present, Set<NodeId> next) throws IOException {
        kernel.pause(world.faults().between(0, SECOND / 2));
        if (world.isCutOff(operator.node())
                || !present.equals(world.log().head().members())) {
            throw new IOException("The leader has not replied, or has other members");
        }
        if (!next.equals(present)) {
            world.setMembers(next);
            committed();
        }
    }

    @Override
    public final void check(RaftPeer joining) throws IOException {
        if (reachable(RaftIds.nodeId(joining)) == null) {
            throw new IOException(joining.getAddress() + ": no reply");
        }
    }

    @Override
    public long endRound() throws IOException, InterruptedException {
        var _ = writeEntry();
        return operator.calls().files().endRound();
    }

    @Override
    public final long writeEntry() throws IOException, InterruptedException {
        try {
            var _ = operator.scheduler().get(operator.writer().awaitCurrent());
        } catch (ExecutionException e) {
            throw new IOException("No log entry could be written: " + e);
        }
        return operator.manifest().appliedIndex();
    }

    /** Waits here, because the caller's {@code join} would block the kernel. */
    @Override
    public CompletableFuture<OptionalLong> announceRemoval(NodeId member) {
        CompletableFuture<ByteString> reply = member.equals(operator.id())
                ? CompletableFuture.completedFuture(operator.respond(RemovalNotice.REQUEST))
                : operator.raft().send(member, RemovalNotice.REQUEST);
        try {
            boolean hasReplied = operator.scheduler().await(reply, MEMBER_TIMEOUT);
            return CompletableFuture.completedFuture(
                    hasReplied ? RemovalNotice.idOf(reply.join()) : OptionalLong.empty());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return CompletableFuture.completedFuture(OptionalLong.empty());
        }
    }

    @Override
    protected final NodeStatus ownStatus() {
        return operator.status();
    }

    @Override
    public final Set<NodeId> withDisks() {
        return operator.withDisks();
    }

    /** Each voter replies at another moment. */
    @Override
    public final Map<NodeId, MemberAnswer<NodeStatus>> statuses() {
        Map<NodeId, MemberAnswer<NodeStatus>> replies = new TreeMap<>();
        for (NodeId voter : ids().stream().filter(this::votes).toList()) {
            replies.put(voter, status(voter));
        }
        return replies;
    }

    MemberAnswer<NodeStatus> status(NodeId voter) {
        kernel.pause(world.network().latency());
        return statusNow(voter);
    }

    final MemberAnswer<NodeStatus> statusNow(NodeId voter) {
        Life life = reachable(voter);
        if (life == null) {
            return new MemberAnswer.Silent<>("no reply");
        }
        NodeStatus status = life.status();
        world.checks().hasEveryFile(life, status);
        return new MemberAnswer.Answered<>(status);
    }
}
