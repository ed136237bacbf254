package io.filereplication.rpc;

import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.thirdparty.io.grpc.Status;

/**
 * Finds Ratis's client and admin services on another member.
 *
 * <p>Ratis's servers never use the client and admin addresses of a {@link RaftPeer}, so some applications publish a
 * service of their own there. A service that shares the Raft port on this server is therefore called at the member's
 * Raft address. The published address is used only if the member replies that the service is not there.
 */
public final class ServiceAddresses {
    private final boolean hasClientPort;
    private final boolean hasAdminPort;

    /** {@code properties} are those of this server. */
    ServiceAddresses(RaftProperties properties) {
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
}
