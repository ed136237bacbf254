package io.filereplication.client;

import java.io.IOException;
import java.util.Collection;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.client.ClientFactory;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.client.RaftClientRpc;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftClientRequest;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.thirdparty.io.grpc.Status;
import org.apache.ratis.thirdparty.io.grpc.StatusRuntimeException;

/**
 * Finds Ratis's client and admin services on another member.
 *
 * <p>Ratis's servers never use the client and admin addresses of a {@link RaftPeer}, so some applications publish a
 * service of their own there. A service that shares the Raft port on this server is therefore called at the member's
 * Raft address. The published address is used only if the member replies that the service is not there.
 */
public final class ServiceAddresses {
    private final RaftProperties properties;
    private final boolean hasClientPort;
    private final boolean hasAdminPort;

    /** {@code properties} are those of this server. */
    public ServiceAddresses(RaftProperties properties) {
        this.properties = properties;
        int raftPort = properties.getInt(GrpcConfigKeys.Server.PORT_KEY, 0);
        hasClientPort = isOwnPort(properties.getInt(GrpcConfigKeys.Client.PORT_KEY, 0), raftPort);
        hasAdminPort = isOwnPort(properties.getInt(GrpcConfigKeys.Admin.PORT_KEY, 0), raftPort);
    }

    /** Returns true if Ratis opens {@code port} for a service, which otherwise shares the Raft port and its TLS. */
    public static boolean isOwnPort(int port, int raftPort) {
        return port > 0 && port != raftPort;
    }

    /** Returns {@code member} with the addresses to try first. */
    RaftPeer preferred(RaftPeer member) {
        return RaftPeer.newBuilder(member)
                .setClientAddress(hasClientPort ? member.getClientAddress() : "")
                .setAdminAddress(hasAdminPort ? member.getAdminAddress() : "")
                .build();
    }

    /** Returns true if the called port does not have the service. The request then had no effect. */
    static boolean isElsewhere(Throwable failure) {
        return Status.fromThrowable(failure).getCode() == Status.Code.UNIMPLEMENTED;
    }

    /** Returns the builder of a client that finds the services in this way. It supports only blocking calls. */
    public RaftClient.Builder newClient(Parameters parameters) {
        ClientId id = ClientId.randomId();
        ClientFactory factory = ClientFactory.cast(
                RaftConfigKeys.Rpc.type(properties, ignored -> {}).newFactory(parameters));
        return RaftClient.newBuilder()
                .setClientId(id)
                .setProperties(properties)
                .setParameters(parameters)
                .setClientRpc(
                        new Rpc(factory.newRaftClientRpc(id, properties), factory.newRaftClientRpc(id, properties)));
    }

    /** Each of the two transports connects only when it gets a request. */
    private final class Rpc implements RaftClientRpc {
        private final RaftClientRpc toPreferred;
        private final RaftClientRpc toPublished;

        Rpc(RaftClientRpc toPreferred, RaftClientRpc toPublished) {
            this.toPreferred = toPreferred;
            this.toPublished = toPublished;
        }

        @Override
        public void addRaftPeers(Collection<RaftPeer> peers) {
            toPreferred.addRaftPeers(
                    peers.stream().map(ServiceAddresses.this::preferred).toList());
            toPublished.addRaftPeers(peers);
        }

        @Override
        public RaftClientReply sendRequest(RaftClientRequest request) throws IOException {
            try {
                return toPreferred.sendRequest(request);
            } catch (IOException | StatusRuntimeException e) {
                if (!isElsewhere(e)) {
                    throw e;
                }
                return toPublished.sendRequest(request);
            }
        }

        @Override
        public boolean shouldReconnect(Throwable failure) {
            return toPreferred.shouldReconnect(failure);
        }

        @Override
        public boolean handleException(RaftPeerId server, Throwable failure, boolean reconnect) {
            toPublished.handleException(server, failure, reconnect);
            return toPreferred.handleException(server, failure, reconnect);
        }

        @Override
        public void close() throws IOException {
            try (toPublished) {
                toPreferred.close();
            }
        }
    }
}
