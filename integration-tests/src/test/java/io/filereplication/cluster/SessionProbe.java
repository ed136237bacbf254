package io.filereplication.cluster;

import io.filereplication.GroupId;
import io.filereplication.NodeId;
import io.filereplication.fetch.FetchConfig;
import io.filereplication.fetch.FetchException;
import io.filereplication.fetch.Lane;
import io.filereplication.fetch.PeerTransport;
import io.filereplication.stream.DataConnections;
import io.filereplication.stream.DataStreamTransport;
import io.filereplication.time.ManualScheduler;
import io.filereplication.wire.ClientHandshake;
import io.filereplication.wire.ClientSession;
import io.filereplication.wire.ClusterSecrets;
import io.filereplication.wire.Credentials;
import io.filereplication.workaround.HostNames;
import java.nio.ByteBuffer;
import java.security.SecureRandom;
import java.time.Duration;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;

/**
 * Opens a session with a real server, as a node does before it fetches files, with any identity and secret.
 *
 * @param self the claimed identity
 * @param tls TLS settings of the connection
 */
public record SessionProbe(NodeId self, ClusterSecrets secrets, Parameters tls) {
    private static final Duration TIMEOUT = Duration.ofSeconds(10);
    private static final int LONGEST_ANSWER = 200;

    /**
     * Opens a session with {@code peer} for the files of {@code group}.
     *
     * @throws WireException if the peer rejects the session
     * @throws FetchException if the peer does not respond
     */
    public ClientSession sayTo(RaftPeer peer, RaftGroupId group) throws Exception {
        NodeId asked = NodeId.of(peer.getId().toString());
        Credentials credentials = new Credentials(secrets, "", new GroupId(group.getUuid()), self);
        ClientHandshake handshake = new ClientHandshake(credentials, asked, new SecureRandom());
        try (DataConnections connections = new DataConnections(
                        "test",
                        TestCluster.properties(),
                        tls,
                        new HostNames("test", new ManualScheduler(), Runnable::run),
                        FetchConfig.defaults());
                DataStreamTransport transport = new DataStreamTransport(group, id -> peer, connections);
                PeerTransport.Response answer = transport.send(asked, Lane.SMALL, handshake.hello(), TIMEOUT);
                PeerTransport.Packet packet = answer.next(TIMEOUT)) {
            if (packet == null) {
                throw new FetchException(FetchException.Kind.UNREACHABLE, "no answer");
            }
            ByteBuffer whole = ByteBuffer.allocate(LONGEST_ANSWER);
            packet.buffers().forEach(whole::put);
            return handshake.complete(whole.flip());
        }
    }
}
