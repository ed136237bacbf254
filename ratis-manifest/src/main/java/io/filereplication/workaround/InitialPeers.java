package io.filereplication.workaround;

import java.lang.reflect.Field;
import java.util.ArrayList;
import java.util.List;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftConfiguration;
import org.apache.ratis.server.RaftServer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reads the peers of the {@code RaftGroup} that the application has passed to its server. Ratis 3.3.0 replaces them by the stored
 * configuration before it calls the state machine, and keeps them only in a private field.
 */
public final class InitialPeers {
    private static final Logger LOG = LoggerFactory.getLogger(InitialPeers.class);

    private InitialPeers() {}

    /** Returns no peers for a group that the server has found on its disk, or if this version of Ratis has other fields. */
    public static List<RaftPeer> of(RaftServer.Division division) {
        try {
            RaftConfiguration initial =
                    (RaftConfiguration) field(field(field(division, "state"), "configurationManager"), "initialConf");
            List<RaftPeer> peers = new ArrayList<>(initial.getAllPeers(RaftPeerRole.FOLLOWER));
            peers.addAll(initial.getAllPeers(RaftPeerRole.LISTENER));
            return peers;
        } catch (ReflectiveOperationException | RuntimeException e) {
            LOG.debug("Cannot read the initial peers of {}", division.getMemberId(), e);
            return List.of();
        }
    }

    private static Object field(Object owner, String name) throws ReflectiveOperationException {
        Field field = owner.getClass().getDeclaredField(name);
        field.setAccessible(true);
        return field.get(owner);
    }
}
