package io.filereplication.workaround;

import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import io.filereplication.ids.RaftIds;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.function.Predicate;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.protocol.exceptions.ReconfigurationTimeoutException;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.leader.LeaderState;
import org.apache.ratis.server.leader.LeaderState.StepDownReason;
import org.apache.ratis.server.leader.LogAppender;

/**
 * Ends the addition of a node that replies, but does not catch up. A leader of Ratis counts each reply as progress, so
 * it waits for such a node for ever, and rejects every other change.
 *
 * <ul>
 *   <li>If the node rejects the leader for its own higher term, the leader steps down into that term, as it would for a
 *       member. The next leader can add the node.
 *   <li>If the node takes neither entries nor pieces of a snapshot, the change fails as after Ratis's own timeout. A
 *       leader cannot see a download from the data stream, because Ratis lets the node reply to no query yet. Such a
 *       download continues, and each further attempt gets twice the time.
 * </ul>
 *
 * <p>One thread at a time calls {@link #apply}. Any thread may call {@link #problems}.
 */
public final class StalledAdditionFix {
    private static final long FIRST_TIMEOUT_SECONDS = 60;
    /** An addition that is not attempted again within this time is forgotten, together with its problem. */
    private static final int MEMORY_SECONDS = 60;

    private final boolean hasTimeout;
    private final Map<RaftPeerId, Addition> additions = new ConcurrentHashMap<>();

    /** The attempts to add one node. Time is counted in the polls, so a pause of this process ends nothing. */
    static final class Addition {
        private long written = Long.MIN_VALUE;
        /** Only a new maximum is progress, because a transfer that keeps failing starts again and again. */
        private long maxOfSnapshot;

        private long stalledSeconds;
        private long timeoutSeconds = FIRST_TIMEOUT_SECONDS;
        private int unseenSeconds;
        private volatile boolean hasFailed;

        /** {@code ofSnapshot} grows while the leader sends a snapshot. */
        boolean isOverdue(long nowWritten, long committed, long ofSnapshot) {
            boolean isWaiting = nowWritten == written && nowWritten < committed && ofSnapshot <= maxOfSnapshot;
            stalledSeconds = isWaiting ? stalledSeconds + 1 : 0;
            // The node needs another snapshot if the leader has purged its log meanwhile.
            maxOfSnapshot = nowWritten == written ? Math.max(maxOfSnapshot, ofSnapshot) : 0;
            written = nowWritten;
            unseenSeconds = 0;
            if (stalledSeconds < timeoutSeconds) {
                return false;
            }
            stalledSeconds = 0;
            maxOfSnapshot = 0;
            timeoutSeconds *= 2;
            hasFailed = true;
            return true;
        }
    }

    /** {@code hasTimeout} is false for an application's own group, whose snapshot may take hours. */
    public StalledAdditionFix(boolean hasTimeout) {
        this.hasTimeout = hasTimeout;
    }

    /** Call this once a second. Never blocks: {@code worker} waits for the lock of the group. */
    public void apply(RaftServer.Division division, Executor worker) {
        additions
                .entrySet()
                .removeIf(
                        each -> isMember(division, each.getKey()) || ++each.getValue().unseenSeconds > MEMORY_SECONDS);
        PrivateAccess.STALLED_ADDITION.use(division, ratis -> {
            Object leader = ratis.leaderState(division);
            if (leader == null || ratis.call(leader, "stagingState") == null) {
                return;
            }
            for (LogAppender appender : ratis.appendersOf(leader)) {
                RaftPeerId node = appender.getFollowerId();
                if (isMember(division, node)) {
                    continue;
                }
                if (leader.equals(appender.getLeaderState())) {
                    ratis.set(appender, "leaderState", heedingTerms(division, appender.getLeaderState()));
                }
                if (hasTimeout && isOverdue(appender, division.getRaftLog().getLastCommittedIndex())) {
                    worker.execute(() -> fail(division, node));
                }
            }
        });
    }

    private boolean isOverdue(LogAppender appender, long committed) {
        return additions
                .computeIfAbsent(appender.getFollowerId(), first -> new Addition())
                .isOverdue(
                        appender.getFollower().getMatchIndex(), committed, SlowSnapshotFix.repliesToPieces(appender));
    }

    private static boolean isMember(RaftServer.Division division, RaftPeerId node) {
        return division.getRaftConf().getPeer(node, RaftPeerRole.FOLLOWER, RaftPeerRole.LISTENER) != null;
    }

    /** An appender passes the term of each rejection to {@link LeaderState#onFollowerTerm}, under the group's lock. */
    private static LeaderState heedingTerms(RaftServer.Division division, LeaderState leader) {
        InvocationHandler handler = (proxy, method, arguments) -> {
            if (method.getName().equals("onFollowerTerm")
                    && arguments[1] instanceof Long term
                    && term > division.getInfo().getCurrentTerm()) {
                return PrivateAccess.STALLED_ADDITION.use(
                        division, ratis -> ratis.call(leader, "submitStepDownEvent", term, StepDownReason.HIGHER_TERM));
            }
            try {
                return method.invoke(leader, arguments);
            } catch (InvocationTargetException e) {
                throw e.getCause();
            }
        };
        return (LeaderState)
                Proxy.newProxyInstance(LeaderState.class.getClassLoader(), new Class<?>[] {LeaderState.class}, handler);
    }

    /** Takes the steps of {@code ConfigurationStagingState.fail}, so the leader stays, and writes continue. */
    private static void fail(RaftServer.Division division, RaftPeerId node) {
        Predicate<LogAppender> isStaged = appender -> !isMember(division, appender.getFollowerId());
        PrivateAccess.STALLED_ADDITION.use(division, ratis -> {
            synchronized (division) {
                Object leader = ratis.leaderState(division);
                if (leader != null && ratis.call(leader, "stagingState") != null && !isMember(division, node)) {
                    var unused = ratis.call(leader, "stopAndRemoveSenders", isStaged);
                    ratis.set(leader, "stagingState", null);
                    var failure =
                            new ReconfigurationTimeoutException(problem(node).sentence());
                    unused = ratis.call(ratis.call(leader, "pendingRequests"), "failSetConfiguration", failure);
                }
            }
        });
    }

    /** One problem for each node whose addition has failed, until it is a member or nobody tries again. */
    public List<Problem> problems() {
        return additions.entrySet().stream()
                .filter(each -> each.getValue().hasFailed)
                .map(each -> problem(each.getKey()))
                .toList();
    }

    private static Problem problem(RaftPeerId node) {
        return Code.MEMBER_BEHIND
                .problem(node + " was not added to the group, because its log does not advance. If it still downloads a"
                        + " snapshot, wait. Otherwise check its disk and its network, or stop it, because each attempt"
                        + " delays other changes of members")
                .with("node", RaftIds.nodeId(node));
    }
}
