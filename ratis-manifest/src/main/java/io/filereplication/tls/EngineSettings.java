package io.filereplication.tls;

import java.security.KeyManagementException;
import java.security.NoSuchAlgorithmException;
import java.security.Provider;
import java.security.SecureRandom;
import java.security.Security;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import javax.net.ssl.KeyManager;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLContextSpi;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLServerSocketFactory;
import javax.net.ssl.SSLSessionContext;
import javax.net.ssl.SSLSocketFactory;
import javax.net.ssl.TrustManager;
import org.apache.ratis.thirdparty.io.netty.handler.ssl.OpenSslSessionContext;
import org.apache.ratis.thirdparty.io.netty.handler.ssl.ReferenceCountedOpenSslEngine;
import org.apache.ratis.thirdparty.io.netty.internal.tcnative.SSL;

/**
 * Sets two things on a TLS engine for which Ratis has no setting. A server requires a key of the client, which Ratis
 * never does at the data stream port. And neither side resumes a session, because a resumed session skips the check of
 * the peer's key.
 *
 * <p>BoringSSL takes the settings during the handshake. Java's engine must know them before the handshake, so it comes
 * from a provider of our own, which only passes on the engines of Java's default provider.
 */
final class EngineSettings {
    private static final String PROVIDER = "FileReplicationTLS";

    private EngineSettings() {}

    /** Call this while the server selects its key. Java's engines need nothing here. */
    static void restrictServer(SSLEngine engine) {
        if (engine instanceof ReferenceCountedOpenSslEngine boring) {
            boring.setNeedClientAuth(true);
            // The engine frees its native memory under this lock, and its pointer is 0 afterwards.
            synchronized (boring) {
                long pointer = boring.sslPointer();
                if (pointer != 0) {
                    SSL.setOptions(pointer, SSL.SSL_OP_NO_TICKET);
                }
            }
        }
    }

    /**
     * Call this while the client checks the server's key. A server with a leaked secret could otherwise issue a ticket
     * that outlives the secret.
     */
    static void restrictClient(SSLEngine engine) {
        if (engine instanceof ReferenceCountedOpenSslEngine boring) {
            ((OpenSslSessionContext) boring.getSession().getSessionContext()).setSessionCacheEnabled(false);
        }
    }

    /** Returns the name of the provider, which Ratis looks up. It is registered last, so it is nobody's default. */
    static String javaProvider() {
        if (Security.getProvider(PROVIDER) == null) {
            Security.addProvider(new JavaProvider());
        }
        return PROVIDER;
    }

    private static final class JavaProvider extends Provider {
        private static final long serialVersionUID = 1;

        JavaProvider() {
            super(PROVIDER, "1", "Java's TLS, with client authentication always required");
            putService(new Service(this, "SSLContext", "TLS", JavaContext.class.getName(), List.of(), Map.of()) {
                @Override
                public Object newInstance(Object unused) throws NoSuchAlgorithmException {
                    return new JavaContext(SSLContext.getInstance(SecretTls.PROTOCOL));
                }
            });
        }
    }

    private static final class JavaContext extends SSLContextSpi {
        /**
         * Java neither issues nor stores a ticket if sessions last longer than the seven days that TLS 1.3 allows.
         * Invalidating a session does not prevent it.
         */
        private static final int TOO_LONG_FOR_TICKETS_SECONDS = 8 * 24 * 3600;

        private final SSLContext java;

        JavaContext(SSLContext java) {
            this.java = java;
        }

        /** Netty creates an engine on the event loop of its channel. gRPC runs the handshake on other threads. */
        private static SSLEngine prepared(SSLEngine engine) {
            TlsConnections.noteEventLoop();
            SSLParameters settings = engine.getSSLParameters();
            settings.setNeedClientAuth(true);
            // A server resumes only sessions that had the same value. This also rejects the tickets of other servers in
            // the process.
            settings.setEndpointIdentificationAlgorithm(UUID.randomUUID().toString());
            engine.setSSLParameters(settings);
            return engine;
        }

        @Override
        protected SSLEngine engineCreateSSLEngine() {
            return prepared(java.createSSLEngine());
        }

        @Override
        protected SSLEngine engineCreateSSLEngine(String host, int port) {
            return prepared(java.createSSLEngine(host, port));
        }

        @Override
        protected void engineInit(KeyManager[] keys, TrustManager[] trust, SecureRandom random)
                throws KeyManagementException {
            java.init(keys, trust, random);
            java.getServerSessionContext().setSessionTimeout(TOO_LONG_FOR_TICKETS_SECONDS);
            java.getClientSessionContext().setSessionTimeout(TOO_LONG_FOR_TICKETS_SECONDS);
        }

        @Override
        protected SSLSocketFactory engineGetSocketFactory() {
            return java.getSocketFactory();
        }

        @Override
        protected SSLServerSocketFactory engineGetServerSocketFactory() {
            return java.getServerSocketFactory();
        }

        @Override
        protected SSLSessionContext engineGetServerSessionContext() {
            return java.getServerSessionContext();
        }

        @Override
        protected SSLSessionContext engineGetClientSessionContext() {
            return java.getClientSessionContext();
        }
    }
}
