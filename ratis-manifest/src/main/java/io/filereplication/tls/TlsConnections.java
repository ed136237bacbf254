package io.filereplication.tls;

import java.security.cert.X509Certificate;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.WeakHashMap;
import java.util.concurrent.RejectedExecutionException;
import java.util.function.Predicate;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLSession;
import org.apache.ratis.thirdparty.io.netty.channel.Channel;
import org.apache.ratis.thirdparty.io.netty.channel.ChannelHandlerContext;
import org.apache.ratis.thirdparty.io.netty.channel.SingleThreadEventLoop;
import org.apache.ratis.thirdparty.io.netty.handler.ssl.SslHandler;
import org.apache.ratis.thirdparty.io.netty.util.internal.ThreadExecutorMap;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The TLS connections of one node, incoming and outgoing, each with the key that its peer has shown.
 *
 * <p>Ratis gives no access to its channels. So the key is stored in the connection's TLS session, and the channels are
 * found through Netty's event loops. Nothing has to be removed when a connection ends. Thread-safe.
 */
final class TlsConnections {
    private static final Logger LOG = LoggerFactory.getLogger(TlsConnections.class);
    private static final String PROOF = TlsConnections.class.getName();
    /**
     * The event loops that have had a TLS connection. Static, because Ratis and gRPC share loops within the process.
     */
    private static final Set<SingleThreadEventLoop> LOOPS =
            Collections.synchronizedSet(Collections.newSetFromMap(new WeakHashMap<>()));

    private record Proof(TlsConnections owner, X509Certificate peer) {}

    /** Records the event loop that runs the caller, if there is one. */
    static void noteEventLoop() {
        if (ThreadExecutorMap.currentExecutor() instanceof SingleThreadEventLoop loop) {
            LOOPS.add(loop);
        }
    }

    /**
     * Adds a connection during its handshake. Its event loop must be the caller, or have called {@link #noteEventLoop}.
     */
    void add(SSLEngine engine, X509Certificate peer) {
        noteEventLoop();
        engine.getHandshakeSession().putValue(PROOF, new Proof(this, peer));
    }

    /** Closes each connection whose peer is not accepted. Returns at once: the event loops do the work. */
    void closeUnless(Predicate<X509Certificate> accepted) {
        for (SingleThreadEventLoop loop : LOOPS.toArray(new SingleThreadEventLoop[0])) {
            try {
                loop.execute(() -> closeUnless(accepted, loop));
            } catch (RejectedExecutionException e) {
                // The loop has ended, and has closed its channels.
                LOOPS.remove(loop);
            }
        }
    }

    private void closeUnless(Predicate<X509Certificate> accepted, SingleThreadEventLoop loop) {
        List<Channel> channels = new ArrayList<>();
        loop.registeredChannelsIterator().forEachRemaining(channels::add);
        for (Channel channel : channels) {
            ChannelHandlerContext tls = channel.pipeline().context(SslHandler.class);
            X509Certificate peer = tls == null ? null : peerOf(((SslHandler) tls.handler()).engine());
            if (tls != null && peer != null && !accepted.test(peer)) {
                LOG.debug("Closes {}, because its secret was removed", channel);
                // Below gRPC, which would wait until all calls have ended.
                var _ = tls.close();
            }
        }
    }

    /** Returns null if the connection belongs to somebody else, or its peer has shown no key yet. */
    private @Nullable X509Certificate peerOf(SSLEngine engine) {
        SSLSession unfinished = engine.getHandshakeSession();
        SSLSession session = unfinished != null ? unfinished : engine.getSession();
        return session.getValue(PROOF) instanceof Proof proof && proof.owner().equals(this) ? proof.peer() : null;
    }
}
