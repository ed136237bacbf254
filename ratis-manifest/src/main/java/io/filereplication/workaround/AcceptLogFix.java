package io.filereplication.workaround;

import org.apache.ratis.server.RaftServer;
import org.apache.ratis.thirdparty.io.netty.channel.ChannelFuture;
import org.apache.ratis.thirdparty.io.netty.channel.ChannelPipeline;
import org.apache.ratis.thirdparty.io.netty.handler.logging.LoggingHandler;

/** Keeps Ratis 3.3.0 from logging two lines at INFO for each connection to its data port, and so for each probe of that port. */
public final class AcceptLogFix {
    private AcceptLogFix() {}

    /** Removes Netty's logger from the listening socket, which all groups of the server share. Idempotent. Never blocks. */
    public static synchronized void apply(RaftServer.Division division) {
        PrivateAccess.ACCEPT_LOG.use(division, ratis -> {
            var bound = (ChannelFuture) ratis.call(division.getRaftServer().getDataStreamServerRpc(), "channelFuture");
            ChannelPipeline handlers = bound.channel().pipeline();
            if (handlers.get(LoggingHandler.class) != null) {
                handlers.remove(LoggingHandler.class);
            }
        });
    }
}
