package io.filereplication.workaround;

import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.util.LifeCycle;

/**
 * Lets a server vote that is being added or removed. Ratis keeps such a server in the state {@code STARTING} until a
 * leader sends entries, and rejects vote requests in that state. An election that needs this vote never ends.
 *
 * <p>Ratis closes the group of a candidate that is not a voter, so such a server's own elections stay paused.
 */
public final class StartingVoterFix {
    private StartingVoterFix() {}

    /**
     * Call this before Ratis gets a vote request. May wait for the lock of the group, as that request does.
     *
     * @param candidate the last entry of a server whose configuration has this one as a voter
     */
    static void beforeVote(RaftServer.Division division, TermIndex candidate, ElectionPause pause) {
        PrivateAccess.VOTER_START.use(division, ratis -> {
            synchronized (division) {
                boolean hasOpenedLog = ((AtomicBoolean) ratis.call(division, "startComplete")).get();
                if (hasOpenedLog && isStarting(division) && mayBeNeeded(division, candidate)) {
                    pauseUnlessVoter(division, pause);
                    var _ = ratis.call(division, "startAsPeer", RaftPeerRole.FOLLOWER);
                }
            }
        });
    }

    /**
     * A server with an empty log may have lost its disk. A server that is not a voter ignores a candidate with an older
     * log, which has only missed the removal.
     */
    private static boolean mayBeNeeded(RaftServer.Division division, TermIndex candidate) {
        TermIndex own = LastEntry.of(division);
        return own.getIndex() >= 0 && (isVoter(division) || candidate.compareTo(own) >= 0);
    }

    static void pauseUnlessVoter(RaftServer.Division division, ElectionPause pause) {
        if (!isVoter(division)) {
            pause.add(ElectionPause.Reason.NOT_A_VOTER, division);
        }
    }

    /** May wait for the lock of the group. */
    public static void resumeIfVoter(RaftServer.Division division, ElectionPause pause) {
        if (!pause.has(ElectionPause.Reason.NOT_A_VOTER)) {
            return;
        }
        synchronized (division) {
            if (isVoter(division) && division.getInfo().isAlive()) {
                pause.remove(ElectionPause.Reason.NOT_A_VOTER, division);
            }
        }
    }

    private static boolean isStarting(RaftServer.Division division) {
        return division.getInfo().getLifeCycleState() == LifeCycle.State.STARTING;
    }

    private static boolean isVoter(RaftServer.Division division) {
        return division.getRaftConf().getCurrentPeers().stream()
                .anyMatch(peer -> peer.getId().equals(division.getId()));
    }
}
