package io.filereplication.setup;

import org.apache.ratis.conf.Parameters;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.grpc.server.GrpcServices;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.api.DataStreamApi;

/** The objects that the plugin puts into a server's parameters. Notes whether a server uses them. Thread-safe. */
public final class Hooks {
    final Parameters parameters;
    private final DataStreamApi.Resolver resolver;
    private final GrpcServices.Customizer customizer;
    private volatile boolean isCustomizerUsed;

    private Hooks(Parameters parameters, DataStreamApi.Resolver resolver, GrpcServices.Customizer interceptors) {
        this.parameters = parameters;
        this.resolver = resolver;
        this.customizer = (builder, types) -> {
            isCustomizerUsed = true;
            return interceptors.customize(builder, types);
        };
    }

    public static Hooks install(
            Parameters parameters, DataStreamApi.Resolver resolver, GrpcServices.Customizer interceptors) {
        Hooks hooks = new Hooks(parameters, resolver, interceptors);
        RaftServerConfigKeys.DataStream.setServerApiResolver(parameters, resolver);
        GrpcConfigKeys.Server.setServicesCustomizer(parameters, hooks.customizer);
        return hooks;
    }

    public boolean isCustomizerUsed() {
        return isCustomizerUsed;
    }

    boolean isCustomizerReplaced() {
        return !customizer.equals(GrpcConfigKeys.Server.servicesCustomizer(parameters));
    }

    boolean isResolverReplaced() {
        return !resolver.equals(RaftServerConfigKeys.DataStream.serverApiResolver(parameters));
    }
}
