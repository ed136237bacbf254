package io.filereplication.tls;

import io.filereplication.log.Reasons;
import io.filereplication.wire.TlsKeys;
import io.filereplication.workaround.HostNames;
import java.io.FilterInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.ConnectException;
import java.net.InetSocketAddress;
import java.net.NoRouteToHostException;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.net.UnknownHostException;
import java.security.GeneralSecurityException;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeoutException;
import java.util.function.LongSupplier;
import javax.net.ssl.KeyManager;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.TrustManager;
import javax.net.ssl.X509TrustManager;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.protocol.exceptions.AlreadyClosedException;
import org.apache.ratis.protocol.exceptions.RaftException;
import org.apache.ratis.protocol.exceptions.TimeoutIOException;
import org.jspecify.annotations.Nullable;

/**
 * Finds out whether a member cannot be reached because its TLS differs from this node's. gRPC often reports only a
 * closed connection, so the probe makes a handshake of its own with the member's Raft port, and sends no request. The
 * result is not authenticated, and only serves messages. Thread-safe.
 */
public final class TlsProbe {
    private static final Duration TIMEOUT = Duration.ofSeconds(2);
    /** Callers retry much more often than this. */
    private static final Duration REUSE = Duration.ofSeconds(2);
    /** A gRPC server without TLS begins with the length of a short HTTP/2 frame. No TLS record has this type. */
    private static final int FIRST_BYTE_OF_HTTP2 = 0;

    private final @Nullable SecretTls secretTls;
    private final Kind own;
    private final HostNames names;
    private final LongSupplier nanoTime;
    private final Duration timeout;
    private final Map<String, CompletableFuture<Result>> recent = new ConcurrentHashMap<>();

    private enum Kind {
        NONE("no TLS"),
        SECRET("TLS from the secret"),
        CERTIFICATES("TLS with certificates");

        private final String text;

        Kind(String text) {
            this.text = text;
        }
    }

    private record Result(long nanos, Optional<String> difference) {}

    /** Creates a probe for a node whose clients are built with {@code parameters}. */
    public TlsProbe(Parameters parameters, HostNames names, LongSupplier nanoTime) {
        this(parameters, names, nanoTime, TIMEOUT);
    }

    TlsProbe(Parameters parameters, HostNames names, LongSupplier nanoTime, Duration timeout) {
        this.names = names;
        this.timeout = timeout;
        this.secretTls = SecretTls.in(parameters);
        this.nanoTime = nanoTime;
        boolean hasTls =
                GrpcConfigKeys.TLS.conf(parameters) != null || GrpcConfigKeys.Server.tlsConf(parameters) != null;
        this.own = secretTls != null ? Kind.SECRET : hasTls ? Kind.CERTIFICATES : Kind.NONE;
    }

    /** Returns false if the request failed before a connection was open, or Ratis has replied. */
    public static boolean mayExplain(Throwable failure) {
        Throwable root = Reasons.root(failure);
        return root instanceof AlreadyClosedException
                || !(root instanceof RaftException
                        || root instanceof ConnectException
                        || root instanceof NoRouteToHostException
                        || root instanceof UnknownHostException
                        || root instanceof TimeoutIOException
                        || root instanceof TimeoutException);
    }

    /**
     * Says how the TLS at a Raft address differs, with the way out. Empty if no difference shows. Blocks for up to a
     * few seconds.
     */
    public Optional<String> difference(String address) {
        long now = nanoTime.getAsLong();
        recent.values()
                .removeIf(result -> result.isDone() && now - result.join().nanos() > REUSE.toNanos());
        // The requests of all groups fail together, and share one probe.
        CompletableFuture<Result> own = new CompletableFuture<>();
        CompletableFuture<Result> begun = recent.putIfAbsent(address, own);
        if (begun != null) {
            return begun.join().difference();
        }
        Optional<String> difference = Optional.empty();
        try {
            difference = probe(address);
            return difference;
        } finally {
            own.complete(new Result(nanoTime.getAsLong(), difference));
        }
    }

    private Optional<String> probe(String address) {
        Attempt attempt = new Attempt();
        boolean isRejected;
        try (attempt) {
            isRejected = !attempt.isServed(names.select(address));
        } catch (IOException | GeneralSecurityException | IllegalArgumentException e) {
            // If the member closes the connection while this node still writes, a reset overtakes its alert.
            isRejected = !(Reasons.root(e) instanceof SocketTimeoutException);
        }
        X509Certificate shown = attempt.shown;
        if (shown == null) {
            return attempt.firstByte == FIRST_BYTE_OF_HTTP2 ? otherSetting(Kind.NONE) : Optional.empty();
        }
        Kind other = TlsKeys.isDerived(shown) ? Kind.SECRET : Kind.CERTIFICATES;
        if (secretTls == null || other != own) {
            return otherSetting(other);
        }
        if (!secretTls.handshakes().accepts(shown)) {
            return Optional.of(
                    "it has another secret or cluster name: give all members the same secrets and node.cluster");
        }
        return isRejected
                ? Optional.of("it does not have the first secret of this node: give all members the same secrets")
                : Optional.empty();
    }

    private Optional<String> otherSetting(Kind other) {
        if (other == own) {
            return Optional.empty();
        }
        String wayOut = other == Kind.NONE || own == Kind.NONE
                ? "give all members the same TLS settings. In a cluster without TLS, set "
                        + SecretTls.INSECURE_NETWORK_KEY + " to true on each member, and enable TLS in a later rollout"
                : "give all members the same node.tls settings";
        return Optional.of("it uses " + other.text + ", and this node uses " + own.text + ": " + wayOut);
    }

    /** One connection, which notes the first byte and the certificate of the server. */
    private final class Attempt extends Socket implements X509TrustManager {
        private final long deadlineNanos = nanoTime.getAsLong() + 2 * timeout.toNanos();
        private int firstByte = -1;
        private @Nullable X509Certificate shown;

        boolean isServed(InetSocketAddress address) throws IOException, GeneralSecurityException {
            connect(address, (int) timeout.toMillis());
            setSoTimeout((int) timeout.toMillis());
            SSLContext context = SSLContext.getInstance("TLS");
            context.init(
                    secretTls == null
                            ? new KeyManager[0]
                            : new KeyManager[] {secretTls.handshakes().keyManager()},
                    new TrustManager[] {this},
                    null);
            // Closing this socket releases the one above it.
            SSLSocket tls = (SSLSocket)
                    context.getSocketFactory().createSocket(this, address.getHostString(), address.getPort(), false);
            SSLParameters settings = tls.getSSLParameters();
            settings.setApplicationProtocols(new String[] {"h2"});
            tls.setSSLParameters(settings);
            // With TLS 1.3, a client learns only at its first read that the server has rejected its key.
            return tls.getInputStream().read() >= 0;
        }

        @Override
        public InputStream getInputStream() throws IOException {
            return new FilterInputStream(super.getInputStream()) {
                @Override
                public int read(byte[] bytes, int offset, int length) throws IOException {
                    if (nanoTime.getAsLong() - deadlineNanos > 0) {
                        throw new SocketTimeoutException("The handshake takes too long");
                    }
                    int count = in.read(bytes, offset, length);
                    if (count > 0 && firstByte < 0) {
                        firstByte = Byte.toUnsignedInt(bytes[offset]);
                    }
                    return count;
                }
            };
        }

        /** Goes on only with a server that has one of this node's secrets. */
        @Override
        public void checkServerTrusted(X509Certificate[] chain, String type) throws CertificateException {
            shown = chain[0];
            if (secretTls == null || !secretTls.handshakes().accepts(chain[0])) {
                throw new CertificateException("The probe has seen enough");
            }
        }

        @Override
        public void checkClientTrusted(X509Certificate[] chain, String type) throws CertificateException {
            throw new CertificateException("The probe is no server");
        }

        @Override
        public X509Certificate[] getAcceptedIssuers() {
            return new X509Certificate[0];
        }
    }
}
