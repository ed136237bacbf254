package io.filereplication.workaround;

import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.util.LifeCycle;

/**
 * Lets a server vote that is being added or removed. Ratis 3.3.0 keeps such a server in the state {@code STARTING}
 * until a leader sends entries, and rejects vote requests in that state. An election that needs this vote never ends.
 *
 * <p>Ratis closes the group of a candidate that is not a voter, so such a server's own elections stay paused.
 * Thread-safe.
 */
public final class StartingVoterFix {
    private final RaftServer.Division division;
    /** Changes under the lock of the group. */
    private volatile boolean isPaused;

    public StartingVoterFix(RaftServer.Division division) {
        this.division = division;
    }

    /** Call this before Ratis gets a vote request. May wait for the lock of the group, as that request does. */
    public void beforeVote() {
        if (!isStarting()) {
            return;
        }
        PrivateAccess.VOTER_START.use(division, ratis -> {
            synchronized (division) {
                if (((AtomicBoolean) ratis.call(division, "startComplete")).get() && isStarting()) {
                    isPaused = !isVoter() && PrivateAccess.setElectionsPaused(division, true);
                    var unused = ratis.call(division, "startAsPeer", RaftPeerRole.FOLLOWER);
                }
            }
        });
    }

    /** Returns true while only {@link #resumeIfVoter} may resume the elections. */
    public boolean isPaused() {
        return isPaused;
    }

    /**
     * May wait for the lock of the group.
     *
     * @param hasOtherPause true if the caller resumes the elections itself
     */
    public void resumeIfVoter(boolean hasOtherPause) {
        if (!isPaused) {
            return;
        }
        synchronized (division) {
            if (isVoter() && division.getInfo().isAlive()) {
                isPaused = !hasOtherPause && !PrivateAccess.setElectionsPaused(division, false);
            }
        }
    }

    private boolean isStarting() {
        return division.getInfo().getLifeCycleState() == LifeCycle.State.STARTING;
    }

    private boolean isVoter() {
        return division.getRaftConf().getCurrentPeers().stream()
                .anyMatch(peer -> peer.getId().equals(division.getId()));
    }
}
