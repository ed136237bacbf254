package io.filereplication.workaround;

import java.util.function.BiConsumer;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.grpc.GrpcTlsConfig;
import org.apache.ratis.security.TlsConf;
import org.apache.ratis.thirdparty.io.netty.handler.ssl.OpenSsl;
import org.apache.ratis.thirdparty.io.netty.handler.ssl.SslProvider;
import org.jspecify.annotations.Nullable;

/**
 * Makes a gRPC server use Java's TLS if the native library cannot be loaded, as from a temporary directory with
 * {@code noexec}. Ratis then fails with an {@link UnsatisfiedLinkError}. Its clients and its data stream fall back by
 * themselves.
 */
public final class NativeTlsFallback {
    private NativeTlsFallback() {}

    /**
     * If needed, replaces each configuration that names no provider. Does not load the library for a server without
     * TLS.
     */
    public static void apply(Parameters parameters) {
        replace(parameters, GrpcConfigKeys.TLS.conf(parameters), GrpcConfigKeys.TLS::setConf);
        replace(parameters, GrpcConfigKeys.Server.tlsConf(parameters), GrpcConfigKeys.Server::setTlsConf);
        replace(parameters, GrpcConfigKeys.Client.tlsConf(parameters), GrpcConfigKeys.Client::setTlsConf);
        replace(parameters, GrpcConfigKeys.Admin.tlsConf(parameters), GrpcConfigKeys.Admin::setTlsConf);
    }

    private static void replace(
            Parameters parameters, @Nullable GrpcTlsConfig conf, BiConsumer<Parameters, GrpcTlsConfig> setter) {
        if (conf != null
                && conf.getSslProvider() == null
                && conf.getJsseProviderName() == null
                && !OpenSsl.isAvailable()) {
            setter.accept(parameters, withJava(conf));
        }
    }

    private static GrpcTlsConfig withJava(GrpcTlsConfig conf) {
        GrpcTlsConfig.Builder copy = GrpcTlsConfig.newBuilder()
                .setSslProvider(SslProvider.JDK)
                .setMutualTls(conf.isMutualTls())
                .setProtocols(conf.getProtocols())
                .setCipherSuites(conf.getCipherSuites())
                .setCipherSuiteFilter(conf.getCipherSuiteFilter())
                .setTrustManager(conf.getTrustManager().getTrustManager())
                .setTrustCertificates(conf.getTrustManager().getTrustCertificates());
        TlsConf.KeyManagerConf own = conf.getKeyManager();
        if (own != null) {
            copy.setKeyManager(own.getKeyManager())
                    .setPrivateKey(own.getPrivateKey())
                    .setKeyCertificates(own.getKeyCertificates());
        }
        return copy.build();
    }
}
