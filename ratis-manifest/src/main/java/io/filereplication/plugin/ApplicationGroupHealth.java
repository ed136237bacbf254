package io.filereplication.plugin;

import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import io.filereplication.membership.GroupMembers;
import io.filereplication.time.Scheduler;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import java.util.function.UnaryOperator;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.DivisionInfo;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.util.LifeCycle;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reports that Ratis has closed the application's group on this server. The server and the files keep running then, so
 * nothing else shows the failure. Ratis also closes the group of a removed member, which is not a problem.
 *
 * <p>Thread-safe. One worker polls, because looking up a group blocks while the server adds it.
 */
final class ApplicationGroupHealth {
    private static final Logger LOG = LoggerFactory.getLogger(ApplicationGroupHealth.class);
    private static final Duration INTERVAL = Duration.ofSeconds(2);

    private final GroupContext context;
    private final RaftGroupId group;
    private final UnaryOperator<RaftPeer> where;
    private final Scheduler time;
    private volatile Optional<Problem> problem = Optional.empty();
    /** The closed division that {@link #problem} describes. A closed division never changes, so it is judged once. */
    private volatile RaftServer.@Nullable Division judged;

    /** {@code where} returns a peer with the addresses that this node uses for it. */
    ApplicationGroupHealth(GroupContext context, RaftGroupId group, UnaryOperator<RaftPeer> where) {
        this.context = context;
        this.group = group;
        this.where = where;
        this.time = context.newScheduler("application", 1);
    }

    /** Call this once. Never blocks. */
    void start() {
        time.executeAfter(INTERVAL, this::poll);
    }

    /** Reads only memory. */
    Optional<Problem> problem() {
        return problem;
    }

    private void poll() {
        try {
            check();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } finally {
            time.executeAgain(INTERVAL, this::poll);
        }
    }

    /** Updates {@link #problem}. Blocks. */
    void check() throws InterruptedException {
        RaftServer.Division closed = closedDivision();
        if (Objects.equals(closed, judged)) {
            return;
        }
        problem = closed == null || wasRemoved(closed) ? Optional.empty() : Optional.of(describe(closed));
        judged = closed;
        problem.ifPresent(found -> context.log().warn(LOG, "{}", found));
    }

    /** Returns null if the group runs, or if the application has closed the server or removed the group from it. */
    private RaftServer.@Nullable Division closedDivision() {
        RaftServer server = context.server().started();
        RaftServer.Division division = server == null ? null : context.server().division(group);
        if (server == null || division == null || division.getInfo().isAlive()) {
            return null;
        }
        // Read last, because Ratis changes both before it closes a group on request.
        boolean isServed = server.getLifeCycleState() == LifeCycle.State.RUNNING
                && division.equals(context.server().division(group));
        return isServed ? division : null;
    }

    /** A member learns of its removal only as the leader or in an election, and a closed division keeps its role. */
    private boolean wasRemoved(RaftServer.Division closed) throws InterruptedException {
        DivisionInfo info = closed.getInfo();
        if (!info.isLeader() && !info.isCandidate()) {
            return false;
        }
        GroupMembers own = GroupMembers.of(closed.getRaftConf());
        Optional<GroupMembers> confirmed = new CommittedMembers(context, group, where).request(own);
        if (confirmed.isPresent() || info.isLeader()) {
            return confirmed.orElse(own).find(closed.getId()) == null;
        }
        // A candidate's configuration may be older than its removal. A voter closes only if a leader tells it to.
        return !own.voters().isEmpty() && !isListener(closed);
    }

    private static boolean isListener(RaftServer.Division division) {
        return division.getRaftConf().getPeer(division.getId(), RaftPeerRole.LISTENER) != null;
    }

    private Problem describe(RaftServer.Division closed) {
        String wayOut = closed.getInfo().isCandidate() && isListener(closed)
                ? "The server is a listener, but was not started as one: restart it with a group that lists it with"
                        + " setStartupRole(RaftPeerRole.LISTENER)"
                : "Find the cause in this server's log, fix it, and restart the server";
        return Code.APPLICATION_GROUP_CLOSED.problem("Ratis has closed the application's " + group
                + " on this server, so its state machine gets no more entries. " + wayOut);
    }
}
