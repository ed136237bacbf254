package io.filereplication.plugin;

import io.filereplication.GroupId;
import io.filereplication.NodeId;
import io.filereplication.Problem;
import io.filereplication.client.GroupFiles;
import io.filereplication.ids.RaftIds;
import io.filereplication.log.Closer;
import io.filereplication.log.NodeLog;
import io.filereplication.membership.GroupKind;
import io.filereplication.setup.LocalServer;
import io.filereplication.time.Callbacks;
import io.filereplication.time.Scheduler;
import java.security.SecureRandom;
import java.time.InstantSource;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Executor;
import org.apache.ratis.proto.RaftProtos.CommitInfoProto;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftServer;
import org.jspecify.annotations.Nullable;

/** The identity, settings and threads of one group on this node. Each layer of the group is built from this context. */
final class GroupContext implements GroupFiles.Host {
    private final SharedParts node;
    private final LocalServer server;
    private final GroupSettings settings;
    private final GroupKind kind;
    private final Closer closer;
    private final GroupId id;
    private final Executor events;
    private final Callbacks callbacks;
    private final Scheduler scheduler;
    private final NodeLog log;
    private final SecureRandom random;

    GroupContext(
            SharedParts node, LocalServer server, GroupSettings settings, GroupKind kind, Closer closer, int workers) {
        this.node = node;
        this.server = server;
        this.settings = settings;
        this.kind = kind;
        this.closer = closer;
        id = RaftIds.groupId(settings.group());
        events = node.applicationThreads.newExecutor(name() + "-events", 1);
        scheduler = newScheduler("pull", workers);
        callbacks = new Callbacks(node.applicationThreads, name(), scheduler);
        log = newLog();
        random = new SecureRandom();
    }

    @Override
    public <T extends AutoCloseable> T own(T part) {
        return closer.add(part);
    }

    @Override
    public Scheduler newScheduler(String purpose, int maxWorkers) {
        return own(node.groupThreads.newScheduler(name() + "-" + purpose, maxWorkers));
    }

    /** Creates a log with its own rate limit. */
    NodeLog newLog() {
        return NodeLog.of(self(), id, scheduler);
    }

    /** The prefix of the names of threads and connections. */
    String name() {
        return self() + "-" + settings.group();
    }

    /** Returns null while the server does not serve the group. */
    RaftServer.@Nullable Division division() {
        return server.division(settings.group());
    }

    /** Returns null until Ratis has opened the log, and set the first role. Until then, most calls throw. */
    RaftServer.@Nullable Division opened() {
        RaftServer.Division division = division();
        return division == null || division.getInfo().getCurrentRole() == null ? null : division;
    }

    /** Like {@link #opened}, but also null after Ratis has closed the group. */
    RaftServer.@Nullable Division running() {
        RaftServer.Division division = opened();
        return division != null && division.getInfo().isAlive() ? division : null;
    }

    /** The leader that this node's server knows, or null. */
    @Nullable
    RaftPeerId leader() {
        RaftServer.Division division = division();
        return division == null ? null : division.getInfo().getLeaderId();
    }

    /**
     * Returns the commit index that each member has reported to the leader. The leader passes them on with its
     * heartbeats.
     */
    Map<NodeId, Long> commitIndexes() {
        Map<NodeId, Long> indexes = new HashMap<>();
        RaftServer.Division division = division();
        if (division != null) {
            for (CommitInfoProto info : division.getCommitInfos()) {
                indexes.put(RaftIds.nodeId(info.getServer().getId()), info.getCommitIndex());
            }
        }
        return indexes;
    }

    boolean isLeader() {
        RaftServer.Division division = running(); // a closed group keeps its last role
        return division != null && division.getInfo().isLeader();
    }

    NodeId self() {
        return node.self;
    }

    SharedParts node() {
        return node;
    }

    LocalServer server() {
        return server;
    }

    GroupSettings settings() {
        return settings;
    }

    GroupKind kind() {
        return kind;
    }

    GroupId id() {
        return id;
    }

    @Override
    public Executor events() {
        return events;
    }

    @Override
    public Callbacks callbacks() {
        return callbacks;
    }

    Optional<Problem> callbackProblem() {
        return callbacks.problem().map(Problem.Code.CALLBACKS_STALLED::problem);
    }

    @Override
    public Scheduler scheduler() {
        return scheduler;
    }

    @Override
    public InstantSource clock() {
        return InstantSource.system();
    }

    NodeLog log() {
        return log;
    }

    @Override
    public SecureRandom random() {
        return random;
    }
}
