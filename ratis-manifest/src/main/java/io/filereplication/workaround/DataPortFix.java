package io.filereplication.workaround;

import org.apache.ratis.conf.Parameters;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.netty.server.NettyServerStreamRpc;
import org.apache.ratis.security.TlsConf;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.thirdparty.io.netty.channel.Channel;
import org.apache.ratis.thirdparty.io.netty.channel.ChannelFuture;
import org.apache.ratis.thirdparty.io.netty.channel.ChannelHandlerContext;
import org.apache.ratis.thirdparty.io.netty.channel.ChannelInboundHandlerAdapter;
import org.apache.ratis.thirdparty.io.netty.channel.ChannelPipeline;
import org.apache.ratis.thirdparty.io.netty.handler.logging.LoggingHandler;
import org.apache.ratis.thirdparty.io.netty.handler.ssl.SslHandler;

/**
 * Corrects how Ratis accepts the connections of its data port.
 *
 * <ul>
 *   <li>Ratis never asks for a client's certificate there, even if the port's {@code TlsConf} is mutual.
 *   <li>Ratis logs the start and the end of each probe at INFO, and keeps a timer task for ten minutes after the end.
 * </ul>
 */
public final class DataPortFix {
    private DataPortFix() {}

    /**
     * Replaces Netty's logger on the listening socket. Call this as early as possible, because Ratis opens the port
     * while it builds the server. Idempotent. Blocks until Netty has bound the port.
     */
    public static synchronized void apply(RaftServer server, Parameters parameters) {
        if (!(server.getDataStreamServerRpc() instanceof NettyServerStreamRpc port)) {
            return;
        }
        TlsConf tls = NettyConfigKeys.DataStream.Server.tlsConf(parameters);
        PrivateAccess.DATA_PORT.use(server.getId(), ratis -> {
            var bound = (ChannelFuture) ratis.call(port, "channelFuture");
            ChannelPipeline handlers = bound.awaitUninterruptibly().channel().pipeline();
            if (bound.isSuccess() && handlers.get(LoggingHandler.class) != null) {
                handlers.replace(LoggingHandler.class, "acceptor", new Acceptor(tls != null && tls.isMutualTls()));
            }
        });
    }

    private static final class Acceptor extends ChannelInboundHandlerAdapter {
        private final boolean isMutual;

        Acceptor(boolean isMutual) {
            this.isMutual = isMutual;
        }

        @Override
        public void channelRead(ChannelHandlerContext context, Object connection) {
            ((Channel) connection).pipeline().addFirst(new UntilFirstByte(isMutual));
            context.fireChannelRead(connection);
        }
    }

    private static final class UntilFirstByte extends ChannelInboundHandlerAdapter {
        private final boolean isMutual;

        UntilFirstByte(boolean isMutual) {
            this.isMutual = isMutual;
        }

        @Override
        public void channelRead(ChannelHandlerContext context, Object bytes) {
            SslHandler tls = context.pipeline().get(SslHandler.class);
            if (isMutual && tls != null) {
                tls.engine().setNeedClientAuth(true); // these bytes begin the handshake
            }
            context.fireChannelRead(bytes);
            context.pipeline().remove(this);
        }

        @Override
        public void channelInactive(ChannelHandlerContext context) {
            // Not passed on, because a connection that sent nothing has no streams to clean up.
        }
    }
}
