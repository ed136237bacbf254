package io.filereplication.simulation;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.NodeId;
import io.filereplication.pull.PullProbe;
import io.filereplication.store.PendingFile;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;

/** Everything there is in one simulation. */
final class World {
    private static final long LONGEST_AMBUSH_NANOS = 20_000_000_000L;
    private static final long SLOW_PROPOSAL_NANOS = 5_000_000_000L;
    private static final long SLOWEST_PROPOSAL_NANOS = 20_000_000_000L;

    private final Kernel kernel;
    private final Faults faults;
    private final Network network;
    private final Book book;
    private final ReplicatedLog log;
    private final Checks checks;
    private final Readers readers = new Readers(this);
    private final Rotation rotation;
    private final Variant variant;
    private final int copies;
    private final List<SimulatedNode> nodes = new ArrayList<>();
    private SimulatedProcess leader;

    World(Kernel kernel, long seed, int nodeCount, Variant variant, Wanted wanted) {
        this.kernel = kernel;
        this.variant = variant;
        this.copies = (seed & 1) == 0 ? 0 : 1;
        this.faults = new Faults(kernel, seed, variant);
        this.network = new Network(kernel, faults);
        this.book = new Book(seed);
        for (int i = 1; i <= nodeCount; i++) {
            SimulatedNode node = new SimulatedNode(this, i);
            nodes.add(node);
            network.add(node);
        }
        this.leader = kernel.process("leader");
        this.log = new ReplicatedLog(book, new TreeSet<>(ids()));
        this.checks = new Checks(this, wanted);
        this.rotation = new Rotation(kernel, nodeCount);
    }

    List<NodeId> ids() {
        return nodes.stream().map(SimulatedNode::id).toList();
    }

    Kernel kernel() {
        return kernel;
    }

    Faults faults() {
        return faults;
    }

    Network network() {
        return network;
    }

    Book book() {
        return book;
    }

    ReplicatedLog log() {
        return log;
    }

    Checks checks() {
        return checks;
    }

    /** The violations of the checks, and the exceptions and logged errors of all tasks. */
    List<String> violations() {
        List<String> violations = new ArrayList<>(checks.violations());
        for (Throwable escaped : kernel.escaped()) {
            StringWriter text = new StringWriter();
            escaped.printStackTrace(new PrintWriter(text));
            violations.add("A task ended unexpectedly: " + text);
        }
        if (!kernel.errors().isEmpty()) {
            violations.add("It was logged as an error: " + String.join("\n", kernel.errors()));
        }
        return violations;
    }

    Readers readers() {
        return readers;
    }

    Rotation rotation() {
        return rotation;
    }

    Variant variant() {
        return variant;
    }

    /**
     * The copies that a put waits for. Half of the clusters have 0, a majority. The others have 1, so that the files are still to be pulled
     * when they are registered.
     */
    int copies() {
        return copies;
    }

    List<SimulatedNode> nodes() {
        return nodes;
    }

    /** Whether {@code node} reaches less than a majority of the cluster. */
    boolean isCutOff(SimulatedNode node) {
        long reached = nodes.stream()
                .filter(other -> other == node || !network.isCut(node.id(), other.id()))
                .count();
        return 2 * reached <= nodes.size();
    }

    /**
     * Waits for a moment at which a pull of {@code node} is in a state in which one is seldom found, so that what happens seldom
     * meets those states, too. Not for longer than some seconds.
     */
    void awaitRareMoment(SimulatedNode node) {
        PullProbe.State state = switch (faults.below(4)) {
            case 0 -> PullProbe.State.PUBLISHING;
            case 1 -> PullProbe.State.VERIFYING;
            default -> PullProbe.State.UNVERIFIED;
        };
        kernel.awaitMoment(() -> node.hasPullIn(state), faults.between(0, LONGEST_AMBUSH_NANOS));
    }

    /** How long a proposal takes until it is in the log, or never will be: about as long as a message, or much longer. */
    long proposalNanos() {
        return faults.below(2) == 0 ? slowProposalNanos() : network.latency();
    }

    /** The same when the leader has much to do. */
    long slowProposalNanos() {
        return faults.between(0, SLOW_PROPOSAL_NANOS);
    }

    /** The same while there is no leader for long. */
    long slowestProposalNanos() {
        return faults.between(0, SLOWEST_PROPOSAL_NANOS);
    }

    /** Has the proposals that are on their way to the log. They arrive even if their node dies, but not if the log is lost. */
    SimulatedProcess leader() {
        return leader;
    }

    /** The log is lost, with the proposals that were on their way to it. Another one begins. All processes have ended. */
    void loseLog() {
        kernel.end(leader);
        leader = kernel.process("leader");
        log.beginAgain(new TreeSet<>(ids()));
        kernel.note("log lost", 0);
    }

    /** Opens a writer session, unless another process of {@code node} was faster. */
    void openSession(NodeId node, SimulatedProcess process, long expectedEpoch) {
        log.open(node, process, expectedEpoch);
        kernel.note("open", log.lastIndex());
        kernel.signal(log.grew);
    }

    /** Ends a round, if it lasts. */
    void endRound(NodeId node, SimulatedProcess process, long round) {
        log.endRound(node, process, round);
        kernel.note("end of round", round);
        kernel.signal(log.grew);
    }

    /** Registers a put by {@code process} of {@code origin}; null when that has no effect. */
    @Nullable
    FileEntry commit(PendingFile file, long round, NodeId origin, SimulatedProcess process, Instant now) {
        FileEntry entry = log.register(contentOf(file), round, origin, process, now);
        kernel.note("commit", log.lastIndex());
        kernel.signal(log.grew);
        return entry;
    }

    private static ReplicatedLog.Content contentOf(PendingFile file) {
        return new ReplicatedLog.Content(file.path(), file.sha256(), file.sizeBytes());
    }

    /** Changes several paths in one entry; returns the last registered file, or null if that has no effect. */
    @Nullable
    FileEntry commit(
            List<PendingFile> puts,
            Collection<FilePath> deletes,
            long round,
            NodeId origin,
            SimulatedProcess process,
            Instant now) {
        List<ReplicatedLog.Content> contents =
                puts.stream().map(World::contentOf).toList();
        List<FileEntry> registered = log.change(contents, deletes, round, origin, process, now);
        kernel.note("commit change", log.lastIndex());
        kernel.signal(log.grew);
        return registered.isEmpty() ? null : registered.get(registered.size() - 1);
    }

    /** Who wrote {@code version} of a path. */
    NodeId originOf(Lsn version) {
        return log.changeAt(version.index()).registered().stream()
                .filter(entry -> entry.contentLsn().equals(version))
                .findFirst()
                .orElseThrow(() -> new IllegalStateException("Nothing was registered at " + version))
                .originNodeId();
    }

    /** What the registration is to the pulls of a node that applies it; null when it is the first of its path. */
    @Nullable
    FaultKind kindOf(FileEntry registered) {
        long index = registered.contentLsn().index();
        if (log.stateAt(index - 1).entries().containsKey(registered.path())) {
            return FaultKind.UPDATE;
        }
        for (long i = 1; i < index; i++) {
            boolean wasDeleted = log.changeAt(i).deleted().stream()
                    .anyMatch(earlier -> earlier.path().equals(registered.path()));
            if (wasDeleted) {
                return FaultKind.REGISTERED_AGAIN;
            }
        }
        return null;
    }
}
