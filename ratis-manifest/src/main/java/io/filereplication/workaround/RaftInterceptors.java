package io.filereplication.workaround;

import java.util.EnumSet;
import java.util.List;
import org.apache.ratis.grpc.server.GrpcServices;
import org.apache.ratis.thirdparty.io.grpc.ServerInterceptor;
import org.apache.ratis.thirdparty.io.grpc.ServerTransportFilter;
import org.apache.ratis.thirdparty.io.grpc.netty.NettyServerBuilder;
import org.jspecify.annotations.Nullable;

/**
 * Puts this library's interceptors in front of Ratis's gRPC server. They see each message of other members before Ratis
 * does, and each reply after Ratis. Each interceptor has one job. One that is also a {@link ServerTransportFilter} is
 * notified of new connections.
 */
public final class RaftInterceptors implements GrpcServices.Customizer {
    private final GrpcServices.Customizer next;
    private final List<ServerInterceptor> interceptors;

    /**
     * @param next the application's own customizer, or null. Its interceptors see each request first, because they may
     *     control the access
     * @param interceptors the last one is nearest to the network: it sees requests first and replies last
     */
    public RaftInterceptors(GrpcServices.@Nullable Customizer next, List<ServerInterceptor> interceptors) {
        this.next = next == null ? GrpcServices.Customizer.getDefaultInstance() : next;
        this.interceptors = List.copyOf(interceptors);
    }

    @Override
    public NettyServerBuilder customize(NettyServerBuilder builder, EnumSet<GrpcServices.Type> types) {
        interceptors.forEach(builder::intercept);
        NettyServerBuilder customized = next.customize(builder, types);
        if (customized != builder) {
            interceptors.forEach(customized::intercept);
        }
        for (ServerInterceptor interceptor : interceptors) {
            if (interceptor instanceof ServerTransportFilter connections) {
                customized.addTransportFilter(connections);
            }
        }
        return customized;
    }
}
