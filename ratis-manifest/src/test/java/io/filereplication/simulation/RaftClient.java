package io.filereplication.simulation;

import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.manifest.proto.ManifestProtocol.LogEntryProto;
import io.filereplication.status.MemberTransport;
import io.filereplication.status.TermReport;
import io.filereplication.write.Writer;
import java.io.IOException;
import java.time.Duration;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import org.apache.ratis.protocol.exceptions.StateMachineException;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;

/** Stands for the Ratis client of one life: takes log entries to the leader, and requests to the other members. */
final class RaftClient implements Writer.Log, MemberTransport {
    private static final long SECOND = 1_000_000_000L;
    /** After this time the writer sends its entry again, although the first copy may still arrive. */
    private static final Duration TIMEOUT = Duration.ofSeconds(3);

    private final Life life;
    private final SimulatedNode node;
    private final World world;
    private final Kernel kernel;
    private final Faults faults;
    private long delayNanos;
    private long delayedUntil;
    private long lastChangeAt = Long.MIN_VALUE;

    RaftClient(Life life) {
        this.life = life;
        this.node = life.node();
        this.world = node.world();
        this.kernel = world.kernel();
        this.faults = world.faults();
    }

    /** Each entry that is sent within {@code periodNanos} takes {@code nanos} to reach the log. */
    void delay(long nanos, long periodNanos) {
        delayNanos = nanos;
        delayedUntil = kernel.now() + periodNanos;
    }

    /** True if the log has accepted or rejected a change of this node in the last {@code nanos}. */
    boolean hasWrittenWithin(long nanos) {
        return lastChangeAt >= kernel.now() - nanos;
    }

    @Override
    public boolean hasLeader() {
        return true;
    }

    @Override
    public ByteString propose(ByteString bytes) throws IOException {
        kernel.step("propose", bytes.size());
        LogEntryProto entry = LogEntryProto.parseFrom(bytes);
        CompletableFuture<ByteString> reply = new CompletableFuture<>();
        if (entry.hasChanges() && (hasUnknownContent(entry) || faults.happens(FaultKind.PROPOSAL_REJECTED))) {
            faults.felt(FaultKind.PROPOSAL_REJECTED, node);
            throw new StateMachineException("Injected: the leader rejects the entry");
        }
        FaultKind loss = entry.hasOpen() ? FaultKind.OPENING_LOST : FaultKind.PROPOSAL_LOST;
        if (world.isCutOff(node) || faults.happens(loss)) {
            faults.felt(loss, node);
        } else {
            long nanos =
                    kernel.now() < delayedUntil ? delayNanos : faults.delays(25) ? faults.between(0, 5 * SECOND) : 0;
            kernel.spawn(world.leader(), "proposal", () -> {
                kernel.pause(nanos + world.network().latency());
                if (entry.hasChanges()) {
                    lastChangeAt = kernel.now();
                }
                reply.complete(world.commit(life, entry, bytes));
            });
        }
        try {
            if (life.scheduler().await(reply, TIMEOUT)) {
                return reply.join();
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        throw new IOException("The leader has not replied");
    }

    /**
     * A file that has rotted can be registered in place. The checkers could not tell it from damage, so the leader
     * rejects it.
     */
    private boolean hasUnknownContent(LogEntryProto entry) {
        return entry.getChanges().getChangesList().stream()
                .flatMap(change -> change.getPutsList().stream())
                .anyMatch(put -> !world.book().knows(Sha256.of(put.getSha256().toByteArray())));
    }

    /** The report for a linearizable read. The term never changes, and the first member leads. */
    @Nullable
    TermReport report() {
        UUID history = life.manifest().history();
        if (history == null || !life.apply().isOpen() || life.apply().hasFailedLog()) {
            return null;
        }
        Set<NodeId> members = world.log().head().members();
        boolean leads = node.id().equals(members.iterator().next());
        return new TermReport(
                node.id(), history, 1, leads ? new TermReport.Lead(world.log().lastIndex(), members, Set.of()) : null);
    }

    @Override
    public Set<NodeId> others() {
        Set<NodeId> others = new TreeSet<>(life.apply().members());
        others.remove(node.id());
        return others;
    }

    @Override
    public CompletableFuture<ByteString> send(NodeId member, ByteString request) {
        CompletableFuture<ByteString> reply = new CompletableFuture<>();
        Life other = world.node(member).life();
        if (other != null && other.isOpen()) {
            carry(member, other, () -> {
                ByteString bytes = other.respond(request);
                carry(member, life, () -> reply.complete(bytes));
            });
        }
        return reply;
    }

    private void carry(NodeId member, Life to, Runnable arrival) {
        if (!world.network().isCut(node.id(), member) && !faults.chance(5)) {
            kernel.at(world.network().latency(), () -> kernel.spawn(to.process(), "message", arrival));
        }
    }
}
