package io.filereplication.tls;

import io.filereplication.wire.TlsKeys;
import java.net.Socket;
import java.security.Principal;
import java.security.PrivateKey;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.util.Base64;
import java.util.List;
import java.util.concurrent.atomic.AtomicReference;
import javax.net.ssl.KeyManager;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.TrustManager;
import javax.net.ssl.X509ExtendedKeyManager;
import javax.net.ssl.X509ExtendedTrustManager;
import org.jspecify.annotations.Nullable;

/**
 * Decides TLS handshakes: shows the key of the primary secret, and accepts exactly the keys of the present secrets.
 * Thread-safe.
 */
final class Handshakes {
    private final TlsKeys source;
    private final Runnable poll;
    private final AtomicReference<List<TlsKeys.Key>> seen;
    private final TlsConnections connections = new TlsConnections();

    /** {@code poll} runs before each use of the keys, and may reload the secrets. */
    Handshakes(TlsKeys source, Runnable poll) {
        this.source = source;
        this.poll = poll;
        this.seen = new AtomicReference<>(source.current());
    }

    /** Returns the present keys, the primary first. After a change, closes the connections of all other keys. */
    List<TlsKeys.Key> keys() {
        poll.run();
        List<TlsKeys.Key> now = source.current();
        if (!seen.getAndSet(now).equals(now)) {
            connections.closeUnless(peer -> isAmong(source.current(), peer));
        }
        return now;
    }

    boolean accepts(X509Certificate peer) {
        return isAmong(keys(), peer);
    }

    private static boolean isAmong(List<TlsKeys.Key> keys, X509Certificate peer) {
        return keys.stream().anyMatch(key -> key.matches(peer));
    }

    KeyManager keyManager() {
        return new OwnKey();
    }

    TrustManager trustManager() {
        return new PeerKey();
    }

    /**
     * The alias is the public key, so a handshake gets both halves of one pair even if the primary secret changes
     * meanwhile.
     */
    final class OwnKey extends X509ExtendedKeyManager {
        private String primary() {
            return alias(keys().get(0));
        }

        private static String alias(TlsKeys.Key key) {
            return Base64.getEncoder()
                    .encodeToString(key.certificate().getPublicKey().getEncoded());
        }

        private TlsKeys.@Nullable Key find(String alias) {
            return keys().stream()
                    .filter(key -> alias(key).equals(alias))
                    .findAny()
                    .orElse(null);
        }

        @Override
        public String chooseEngineServerAlias(String type, Principal[] issuers, SSLEngine engine) {
            EngineSettings.restrictServer(engine);
            return primary();
        }

        @Override
        public String chooseEngineClientAlias(String[] types, Principal[] issuers, SSLEngine engine) {
            return primary();
        }

        @Override
        public String chooseServerAlias(String type, Principal[] issuers, Socket socket) {
            return primary();
        }

        @Override
        public String chooseClientAlias(String[] types, Principal[] issuers, Socket socket) {
            return primary();
        }

        @Override
        public String[] getServerAliases(String type, Principal[] issuers) {
            return new String[] {primary()};
        }

        @Override
        public String[] getClientAliases(String type, Principal[] issuers) {
            return new String[] {primary()};
        }

        @Override
        public X509Certificate @Nullable [] getCertificateChain(String alias) {
            TlsKeys.Key key = find(alias);
            return key == null ? null : new X509Certificate[] {key.certificate()};
        }

        @Override
        public @Nullable PrivateKey getPrivateKey(String alias) {
            TlsKeys.Key key = find(alias);
            return key == null ? null : key.privateKey();
        }
    }

    private final class PeerKey extends X509ExtendedTrustManager {
        private void check(X509Certificate[] chain, @Nullable SSLEngine engine) throws CertificateException {
            if (chain.length == 0) {
                throw new CertificateException("The peer has shown no key");
            }
            // Before the check: if the secret is withdrawn now, either the check fails or the connection is found.
            if (engine != null) {
                connections.add(engine, chain[0]);
            }
            if (!accepts(chain[0])) {
                throw new CertificateException("The peer's TLS key belongs to no secret of this node");
            }
        }

        @Override
        public void checkClientTrusted(X509Certificate[] chain, String type, SSLEngine engine)
                throws CertificateException {
            check(chain, engine);
        }

        @Override
        public void checkServerTrusted(X509Certificate[] chain, String type, SSLEngine engine)
                throws CertificateException {
            EngineSettings.restrictClient(engine);
            check(chain, engine);
        }

        @Override
        public void checkClientTrusted(X509Certificate[] chain, String type, Socket socket)
                throws CertificateException {
            check(chain, null);
        }

        @Override
        public void checkServerTrusted(X509Certificate[] chain, String type, Socket socket)
                throws CertificateException {
            check(chain, null);
        }

        @Override
        public void checkClientTrusted(X509Certificate[] chain, String type) throws CertificateException {
            check(chain, null);
        }

        @Override
        public void checkServerTrusted(X509Certificate[] chain, String type) throws CertificateException {
            check(chain, null);
        }

        @Override
        public X509Certificate[] getAcceptedIssuers() {
            return new X509Certificate[0];
        }
    }
}
