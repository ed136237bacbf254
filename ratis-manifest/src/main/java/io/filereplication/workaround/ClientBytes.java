package io.filereplication.workaround;

import io.filereplication.fetch.Inflow;
import java.nio.channels.ClosedChannelException;
import java.util.Map;
import org.apache.ratis.client.DataStreamClientRpc;
import org.apache.ratis.thirdparty.io.netty.buffer.ByteBuf;
import org.apache.ratis.thirdparty.io.netty.channel.ChannelFuture;
import org.apache.ratis.thirdparty.io.netty.channel.ChannelHandlerContext;
import org.apache.ratis.thirdparty.io.netty.channel.ChannelInboundHandlerAdapter;
import org.apache.ratis.thirdparty.io.netty.channel.ChannelPipeline;

/**
 * Shows the bytes that a data stream client receives. Ratis reports only complete messages, and its timeout of a stream
 * ignores the bytes in between.
 */
public final class ClientBytes {
    private ClientBytes() {}

    /** Returns false if the workaround is off. */
    public static boolean areVisible() {
        return PrivateAccess.CLIENT_BYTES.use("data stream", ratis -> {});
    }

    /**
     * Reports the bytes of the client's present connection to {@code inflow}. Call this after each request, on one
     * thread, because a request may have reconnected.
     */
    public static void watch(DataStreamClientRpc client, Inflow inflow) {
        PrivateAccess.CLIENT_BYTES.use(client, ratis -> {
            Object connected = ratis.call(ratis.call(client, "connection"), "getChannelFuture");
            if (!(connected instanceof ChannelFuture future)) {
                return; // the client is closed
            }
            ChannelPipeline handlers = future.channel().pipeline();
            if (handlers.get(Reads.class) == null) {
                // The event loop removes the handlers of a connection that closes.
                future.channel().eventLoop().execute(() -> addHandlers(handlers, inflow));
            }
        });
    }

    private static void addHandlers(ChannelPipeline handlers, Inflow inflow) {
        ChannelHandlerContext dispatcher = handlers.lastContext();
        if (dispatcher != null && handlers.get(Reads.class) == null) {
            handlers.addBefore(dispatcher.name(), "message-ends", new MessageEnds(inflow));
            handlers.addFirst(new Reads(inflow));
        }
    }

    /**
     * Ends the unfinished streams of a closed client, whose timers would otherwise keep their requests in memory until
     * Ratis's timeout. Blocks while a request of this client connects.
     */
    public static void endStreams(DataStreamClientRpc client) {
        PrivateAccess.CLIENT_BYTES.use(client, ratis -> {
            for (Object stream : ((Map<?, ?>) ratis.call(client, "readStreams")).values()) {
                ratis.call(stream, "completeExceptionally", new ClosedChannelException());
            }
        });
    }

    /** Comes before TLS and the decoder. */
    private static final class Reads extends ChannelInboundHandlerAdapter {
        private final Inflow inflow;

        Reads(Inflow inflow) {
            this.inflow = inflow;
        }

        @Override
        public void channelRead(ChannelHandlerContext context, Object bytes) {
            if (bytes instanceof ByteBuf buffer) {
                inflow.onBytes(buffer.readableBytes(), System.nanoTime());
            }
            context.fireChannelRead(bytes);
        }
    }

    /** Comes after the decoder. */
    private static final class MessageEnds extends ChannelInboundHandlerAdapter {
        private final Inflow inflow;

        MessageEnds(Inflow inflow) {
            this.inflow = inflow;
        }

        @Override
        public void channelRead(ChannelHandlerContext context, Object message) {
            inflow.onMessageEnd();
            context.fireChannelRead(message);
        }
    }
}
