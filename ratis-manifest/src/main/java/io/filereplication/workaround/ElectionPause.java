package io.filereplication.workaround;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.server.RaftServer;

/**
 * Owns the flag with which Ratis pauses this server's elections in one group, and clears it when no reason is left.
 * Ratis's own request fails until the group runs, and never starts the election of a server that has become a candidate
 * during the pause. Thread-safe.
 */
public final class ElectionPause {
    public enum Reason {
        /** The log lacks entries that other members have, so its configuration may be outdated. */
        REPLAY,
        /** Ratis closes the group of a candidate that is not a voter. */
        NOT_A_VOTER,
        /** The log may be another member's. This reason never ends. */
        FOREIGN_LOG,
        /** The server is about to close. This reason never ends. */
        CLOSING
    }

    private final Set<Reason> reasons = ConcurrentHashMap.newKeySet();

    public static boolean isAvailable() {
        return PrivateAccess.ELECTION_PAUSE.isOn();
    }

    public boolean has(Reason reason) {
        return reasons.contains(reason);
    }

    /** Does not wait for the lock of the group. */
    public synchronized void add(Reason reason, RaftServer.Division division) {
        reasons.add(reason);
        update(division);
    }

    /** The caller must hold the lock of {@code division}. */
    public synchronized void remove(Reason reason, RaftServer.Division division) {
        assert Thread.holdsLock(division);
        if (reasons.remove(reason)) {
            update(division);
        }
    }

    private void update(RaftServer.Division division) {
        PrivateAccess.ELECTION_PAUSE.use(division, ratis -> {
            Object role = ratis.call(division, "role");
            ((AtomicBoolean) ratis.call(role, "pauseLeaderElection")).set(!reasons.isEmpty());
            var election = (AtomicReference<?>) ratis.call(role, "leaderElection");
            if (reasons.isEmpty() && division.getInfo().isCandidate() && election.get() == null) {
                var unused = ratis.call(division, "setRole", RaftPeerRole.FOLLOWER, "resumed elections");
                unused = ratis.call(division, "changeToCandidate", false);
            }
        });
    }
}
