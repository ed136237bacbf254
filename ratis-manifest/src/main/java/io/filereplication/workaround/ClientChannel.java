package io.filereplication.workaround;

import java.util.concurrent.atomic.AtomicReference;
import org.apache.ratis.client.RaftClientRpc;
import org.apache.ratis.grpc.client.GrpcClientRpc;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.thirdparty.io.grpc.ManagedChannel;
import org.apache.ratis.util.JavaUtils;
import org.jspecify.annotations.Nullable;

/**
 * Gives access to the gRPC channel of a client. In Ratis, the asynchronous requests of a client share one stream, so
 * the error of one group would also fail the requests of the others.
 */
public final class ClientChannel {
    /** The two services share a channel if they have the same address. */
    public enum Service {
        CLIENT,
        ADMIN
    }

    private ClientChannel() {}

    /** Returns null if the client does not use gRPC, or the workaround is off. */
    public static @Nullable ManagedChannel of(RaftClientRpc rpc, RaftPeerId peer, Service service) {
        AtomicReference<@Nullable ManagedChannel> channel = new AtomicReference<>();
        if (rpc instanceof GrpcClientRpc grpc) {
            Object proxy = JavaUtils.callAsUnchecked(() -> grpc.getProxies().getProxy(peer));
            String field = service == Service.ADMIN ? "adminChannel" : "clientChannel";
            PrivateAccess.CLIENT_CHANNEL.use(peer, ratis -> channel.set((ManagedChannel) ratis.call(proxy, field)));
        }
        return channel.get();
    }
}
