package io.filereplication.simulation;

import io.filereplication.CheckCounts;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.manifest.LogEntries;
import io.filereplication.manifest.Outcome;
import io.filereplication.manifest.Session;
import io.filereplication.manifest.proto.ManifestProtocol.ChangeProto;
import io.filereplication.manifest.proto.ManifestProtocol.LogEntryProto;
import io.filereplication.manifest.proto.ManifestProtocol.PutProto;
import io.filereplication.pull.PullProbe;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.lang.reflect.Method;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;

/** Everything there is in one simulation. */
final class World {
    private static final int ENTRIES_BEFORE_UPGRADE = 15;

    private static final long LONGEST_AMBUSH_NANOS = 20_000_000_000L;

    private final Kernel kernel;
    private final Faults faults;
    private final Network network;
    private final Book book;
    private final ReplicatedLog log;
    private final Checks checks;
    private final CheckCounts<Check, Excuse> counts = Excuse.newCounts();
    private final Promises promises;
    private final CheckingReader readers = new CheckingReader(this);
    private final Rotation rotation;
    private final Variant variant;
    private final int copies;
    private final List<SimulatedNode> allNodes = new ArrayList<>();
    private final Set<Method> returned = new HashSet<>();
    private final Set<ByteString> attached = new HashSet<>();
    private SimulatedProcess leader;
    /** Immutable, because a task can lose its turn while it iterates. */
    private List<SimulatedNode> nodes = List.of();

    World(Kernel kernel, long seed, int nodeCount, Variant variant, Wanted wanted) {
        this.kernel = kernel;
        this.variant = variant;
        this.copies = variant.copies((seed & 1) == 0 ? 0 : 1);
        this.faults = new Faults(kernel, seed, variant);
        this.network = new Network(kernel, faults);
        this.book = new Book(seed);
        this.rotation = new Rotation(kernel);
        for (int i = 0; i < nodeCount; i++) {
            addNode();
        }
        this.leader = kernel.process("leader");
        this.log = new ReplicatedLog(book, new TreeSet<>(ids()));
        this.checks = new Checks(this, wanted);
        this.promises = new Promises(this);
    }

    /** Adds a machine with a new id and an empty disk. It does not run yet. */
    SimulatedNode addNode() {
        SimulatedNode node = new SimulatedNode(this, allNodes.size() + 1);
        allNodes.add(node);
        nodes = Stream.concat(nodes.stream(), Stream.of(node)).toList();
        network.add(node);
        rotation.addNode();
        return node;
    }

    /** The machine never runs again. Its disk stays as it is, for the checkers. */
    void retire(SimulatedNode node) {
        nodes = nodes.stream().filter(other -> other != node).toList();
        if (node.isUp()) {
            node.end();
        }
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

    CheckCounts<Check, Excuse> counts() {
        return counts;
    }

    Promises promises() {
        return promises;
    }

    /** A real file with this content, for the calls that take only files. */
    Path fileWith(byte[] content) throws IOException {
        Path file = rotation.directory().resolve(book.digestOfKnown(content).hex());
        if (!Files.exists(file)) {
            try (OutputStream out = new FileOutputStream(file.toFile())) { // an interrupt would close a channel
                out.write(content);
            }
        }
        return file;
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

    /** The methods of the API that have returned to an application. */
    Set<Method> returned() {
        return returned;
    }

    /** True if a change with these bytes for the application has taken effect. */
    boolean wasAttached(ByteString bytes) {
        return attached.contains(bytes);
    }

    CheckingReader readers() {
        return readers;
    }

    Rotation rotation() {
        return rotation;
    }

    Variant variant() {
        return variant;
    }

    /**
     * The copies that a put waits for. Half of the clusters have 0, a majority. The others have 1, so that the files
     * are still to be pulled when they are registered.
     */
    int copies() {
        return copies;
    }

    /** The machines that are in use. */
    List<SimulatedNode> nodes() {
        return nodes;
    }

    /** Includes the retired machines. */
    List<SimulatedNode> allNodes() {
        return allNodes;
    }

    SimulatedNode node(NodeId id) {
        return allNodes.stream().filter(node -> node.id().equals(id)).findAny().orElseThrow();
    }

    /** Whether {@code node} reaches less than a majority of the cluster. */
    boolean isCutOff(SimulatedNode node) {
        long reached = nodes.stream()
                .filter(other -> other == node || !network.isCut(node.id(), other.id()))
                .count();
        return 2 * reached <= nodes.size();
    }

    /**
     * Waits for a moment at which a pull of {@code node} is in a state in which one is seldom found, so that what
     * happens seldom meets those states, too. Not for longer than some seconds.
     */
    void awaitRareMoment(SimulatedNode node) {
        PullProbe.State state = switch (faults.below(4)) {
            case 0 -> PullProbe.State.PUBLISHING;
            case 1 -> PullProbe.State.VERIFYING;
            default -> PullProbe.State.UNVERIFIED;
        };
        kernel.awaitMoment(() -> node.hasPullIn(state), faults.between(0, LONGEST_AMBUSH_NANOS));
    }

    /**
     * Has the proposals that are on their way to the log. They arrive even if their node dies, but not if the log is
     * lost.
     */
    SimulatedProcess leader() {
        return leader;
    }

    /**
     * The log is lost, with the proposals that were on their way to it. Another one begins. All processes have ended.
     */
    void loseLog() {
        kernel.end(leader);
        leader = kernel.process("leader");
        log.beginAgain(new TreeSet<>(ids()));
        promises.forget();
        kernel.note("log lost", 0);
    }

    /** Each log begins in the oldest format, as that of an upgraded group does. */
    private boolean enablesFormat(LogEntryProto entry) {
        return entry.hasChanges()
                && log.lastIndex() >= ENTRIES_BEFORE_UPGRADE
                && log.leader().enabledFormat() < LogEntries.FORMAT;
    }

    private static ByteString withNewestFormat(LogEntryProto entry) {
        LogEntryProto.Builder enabling = entry.toBuilder();
        enabling.getChangesBuilder().setEnablesFormat(LogEntries.FORMAT);
        return enabling.build().toByteString();
    }

    /**
     * Appends an entry that {@code proposer} has sent, and returns the leader's reply. {@code entry} is {@code bytes},
     * parsed.
     */
    ByteString commit(Life proposer, LogEntryProto entry, ByteString bytes) {
        long round = log.leader().round();
        ByteString reply = log.append(enablesFormat(entry) ? withNewestFormat(entry) : bytes);
        kernel.note("commit", log.lastIndex());
        promises.committed();
        Session session = log.leader().session(proposer.id());
        boolean isNew = session != null && session.lastIndex() == log.lastIndex();
        for (int i = 0; isNew && i < entry.getChanges().getChangesCount(); i++) {
            ChangeProto change = entry.getChanges().getChanges(i);
            promises.decided(proposer, change, session.outcome(i));
            if (session.outcome(i) == Outcome.DONE) {
                attached.add(change.getApplication());
            }
            for (PutProto put : session.outcome(i) == Outcome.DONE ? change.getPutsList() : List.<PutProto>of()) {
                FilePath path = FilePath.of(put.getPath().toStringUtf8());
                Sha256 sha256 = Sha256.of(put.getSha256().toByteArray());
                proposer.node().registered(path, sha256);
                if (change.getRound() == round) {
                    checks.registered(proposer, path, sha256, round);
                }
            }
        }
        if (kernel.trace().isHeard()) {
            long index = log.lastIndex();
            for (int at = log.positionOf(index - 1) + 1; at <= log.positionOf(index); at++) {
                ReplicatedLog.Change change = log.changeAt(at);
                kernel.trace()
                        .comment("change " + at + " puts " + change.registered() + ", deletes " + change.deleted());
            }
        }
        kernel.signal(log.grew);
        return reply;
    }

    /** Commits a configuration. */
    void setMembers(Set<NodeId> members) {
        log.setMembers(members);
        kernel.note("members", members.size());
        kernel.signal(log.grew);
    }

    /** Who wrote {@code version} of a path. */
    NodeId originOf(Lsn version) {
        return Objects.requireNonNull(log.written(version), "Nothing was registered")
                .originNodeId();
    }

    /**
     * Returns the effect of the registration at {@code position} on the pulls of a node that applies it, or null if it
     * is the first of its path.
     */
    @Nullable
    FaultKind kindOf(FilePath path, int position) {
        if (log.changeAt(position - 1).entries().containsKey(path)) {
            return FaultKind.UPDATE;
        }
        return IntStream.range(1, position)
                        .anyMatch(at -> log.changeAt(at).entries().containsKey(path))
                ? FaultKind.REGISTERED_AGAIN
                : null;
    }
}
