package io.filereplication.workaround;

import org.apache.ratis.server.RaftServer;
import org.apache.ratis.thirdparty.io.netty.channel.Channel;
import org.apache.ratis.thirdparty.io.netty.channel.ChannelFuture;
import org.apache.ratis.thirdparty.io.netty.channel.ChannelHandlerContext;
import org.apache.ratis.thirdparty.io.netty.channel.ChannelInboundHandlerAdapter;
import org.apache.ratis.thirdparty.io.netty.channel.ChannelPipeline;
import org.apache.ratis.thirdparty.io.netty.handler.logging.LoggingHandler;

/**
 * Hides the probes of its data port from Ratis 3.3.0. Ratis logs the start and the end of each connection at INFO, and
 * keeps a timer task for ten minutes after the end.
 */
public final class AcceptLogFix {
    private AcceptLogFix() {}

    /**
     * Replaces Netty's logger on the listening socket, which all groups of the server share. Idempotent. Never blocks.
     */
    public static synchronized void apply(RaftServer.Division division) {
        PrivateAccess.ACCEPT_LOG.use(division, ratis -> {
            var bound = (ChannelFuture) ratis.call(division.getRaftServer().getDataStreamServerRpc(), "channelFuture");
            ChannelPipeline handlers = bound.channel().pipeline();
            if (handlers.get(LoggingHandler.class) != null) {
                handlers.replace(LoggingHandler.class, "hide-probes", new Acceptor());
            }
        });
    }

    private static final class Acceptor extends ChannelInboundHandlerAdapter {
        @Override
        public void channelRead(ChannelHandlerContext context, Object connection) {
            ((Channel) connection).pipeline().addFirst(new UntilFirstByte());
            context.fireChannelRead(connection);
        }
    }

    private static final class UntilFirstByte extends ChannelInboundHandlerAdapter {
        @Override
        public void channelRead(ChannelHandlerContext context, Object bytes) {
            context.fireChannelRead(bytes);
            context.pipeline().remove(this);
        }

        @Override
        public void channelInactive(ChannelHandlerContext context) {
            // Not passed on, because a connection that sent nothing has no streams to clean up.
        }
    }
}
