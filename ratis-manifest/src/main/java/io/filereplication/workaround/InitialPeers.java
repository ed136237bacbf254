package io.filereplication.workaround;

import java.util.ArrayList;
import java.util.List;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftConfiguration;
import org.apache.ratis.server.RaftServer;

/**
 * Reads the peers of the {@code RaftGroup} that the application has passed to its server. Ratis replaces them by the
 * stored configuration before it calls the state machine, and keeps them only in a private field.
 */
public final class InitialPeers {
    private InitialPeers() {}

    /**
     * Returns no peers for a group that the server has found on its disk, or if this version of Ratis has other fields.
     */
    public static List<RaftPeer> of(RaftServer.Division division) {
        List<RaftPeer> peers = new ArrayList<>();
        PrivateAccess.INITIAL_PEERS.use(division, ratis -> {
            Object configurations = ratis.call(ratis.call(division, "state"), "configurationManager");
            RaftConfiguration initial = (RaftConfiguration) ratis.call(configurations, "initialConf");
            peers.addAll(initial.getAllPeers(RaftPeerRole.FOLLOWER));
            peers.addAll(initial.getAllPeers(RaftPeerRole.LISTENER));
        });
        return peers;
    }
}
