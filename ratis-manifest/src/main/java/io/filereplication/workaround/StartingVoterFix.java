package io.filereplication.workaround;

import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.util.LifeCycle;

/**
 * Lets a server vote that is being added or removed. Ratis 3.3.0 keeps such a server in the state {@code STARTING}
 * until a leader sends entries, and rejects vote requests in that state. An election that needs this vote never ends.
 */
public final class StartingVoterFix {
    private StartingVoterFix() {}

    /** Never blocks. */
    public static boolean isStarting(RaftServer.Division division) {
        return division.getInfo().getLifeCycleState() == LifeCycle.State.STARTING;
    }

    /** Waits for the lock of the group, as a vote request does. */
    public static void start(RaftServer.Division division) {
        PrivateAccess.VOTER_START.use(division, ratis -> {
            synchronized (division) {
                if (((AtomicBoolean) ratis.call(division, "startComplete")).get() && isStarting(division)) {
                    // The timeout of a first election may be too short for the candidate to win.
                    var unused = ratis.call(division, "setFirstElection", "a vote request");
                    unused = ratis.call(division, "startAsPeer", RaftPeerRole.FOLLOWER);
                }
            }
        });
    }
}
