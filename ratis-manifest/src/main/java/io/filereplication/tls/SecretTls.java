package io.filereplication.tls;

import io.filereplication.wire.ClusterSecrets;
import io.filereplication.wire.TlsKeys;
import java.util.List;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.grpc.GrpcTlsConfig;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.security.TlsConf;
import org.apache.ratis.thirdparty.io.netty.handler.ssl.OpenSsl;
import org.apache.ratis.thirdparty.io.netty.handler.ssl.SslProvider;
import org.jspecify.annotations.Nullable;

/**
 * Ratis's TLS settings for the secrets of one node or client.
 *
 * <p>The data stream uses the BoringSSL that Ratis bundles, because it is faster. If that library is switched off or
 * cannot be loaded, as from a temporary directory with {@code noexec}, the data stream uses Java's TLS. gRPC always
 * uses Java's, because only there can {@link TlsConnections} find its connections. Thread-safe.
 */
public final class SecretTls {
    /** The setting that says that the network is trusted, so that a port may lack mutual TLS. */
    public static final String INSECURE_NETWORK_KEY = "file.replication.insecure.network";

    static final String PROTOCOL = "TLSv1.3";

    private static final String PARAMETER = "file.replication.secret-tls";
    private static final List<String> JAVA_CIPHERS = List.of("TLS_AES_128_GCM_SHA256", "TLS_CHACHA20_POLY1305_SHA256");

    private final Handshakes handshakes;
    private final boolean isNative;

    SecretTls(Handshakes handshakes, boolean isNative) {
        this.handshakes = handshakes;
        this.isNative = isNative;
    }

    /**
     * For a node. Its own thread polls the secrets and then calls {@link #closeWithdrawn}, so that no handshake waits
     * for a disk.
     */
    public static SecretTls ofNode(ClusterSecrets secrets, String clusterName) {
        return new SecretTls(new Handshakes(new TlsKeys(secrets, clusterName), () -> {}), OpenSsl.isAvailable());
    }

    /** For a client without such a thread. Each handshake polls the secrets. */
    public static SecretTls ofClient(ClusterSecrets secrets, String clusterName) {
        return new SecretTls(new Handshakes(new TlsKeys(secrets, clusterName), secrets::look), OpenSsl.isAvailable());
    }

    /** Returns the instance that was installed in {@code parameters}, or null. */
    public static @Nullable SecretTls in(Parameters parameters) {
        return parameters.get(PARAMETER, SecretTls.class);
    }

    /**
     * Returns true if an instance of this class has made {@code conf}, as for an earlier plugin with the same
     * parameters.
     */
    public static boolean made(TlsConf conf) {
        return conf.getKeyManager() != null && conf.getKeyManager().getKeyManager() instanceof Handshakes.OwnKey;
    }

    /** Makes all servers and clients that are built with {@code parameters} use this TLS. */
    public void installIn(Parameters parameters) {
        GrpcTlsConfig.Builder grpc = GrpcTlsConfig.newBuilder();
        configure(grpc, false);
        GrpcConfigKeys.TLS.setConf(parameters, grpc.build());
        TlsConf.Builder builder = TlsConf.newBuilder();
        configure(builder, isNative);
        TlsConf stream = builder.build();
        NettyConfigKeys.DataStream.Server.setTlsConf(parameters, stream);
        NettyConfigKeys.DataStream.Client.setTlsConf(parameters, stream);
        parameters.put(PARAMETER, this, SecretTls.class);
    }

    private void configure(TlsConf.Builder builder, boolean withNative) {
        builder.setName("secret")
                .setKeyManager(handshakes.keyManager())
                .setTrustManager(handshakes.trustManager())
                .setMutualTls(true)
                .setProtocols(PROTOCOL);
        if (withNative) {
            builder.setSslProvider(SslProvider.OPENSSL);
        } else {
            builder.setJsseProviderName(EngineSettings.javaProvider()).setCipherSuites(JAVA_CIPHERS);
        }
    }

    /** Closes the connections of secrets that were removed since the last call. Never blocks. */
    public void closeWithdrawn() {
        var _ = handshakes.keys();
    }

    Handshakes handshakes() {
        return handshakes;
    }

    /** For the log. */
    @Override
    public String toString() {
        return "mutual TLS from the secret; files are encrypted by "
                + (isNative
                        ? OpenSsl.versionString()
                        : "Java, which is slower, because the native library is switched off or cannot be loaded from the temporary directory");
    }
}
