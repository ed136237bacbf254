package io.filereplication.workaround;

import java.nio.channels.WritableByteChannel;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import org.apache.ratis.thirdparty.io.netty.buffer.Unpooled;
import org.apache.ratis.thirdparty.io.netty.channel.Channel;
import org.apache.ratis.thirdparty.io.netty.channel.ChannelFuture;
import org.apache.ratis.thirdparty.io.netty.channel.ChannelHandlerContext;
import org.apache.ratis.thirdparty.io.netty.channel.ChannelOutboundBuffer;

/**
 * Observes the writes of a response. Ratis shows no progress within a write, and after an interrupt it returns while
 * Netty still reads the buffer.
 */
public final class PendingWrites {
    private PendingWrites() {}

    /**
     * Runs {@code action} when each earlier write to {@code stream} was sent or has failed. Does nothing if the
     * workaround is off, or if the application has wrapped Ratis's stream. Never blocks.
     */
    public static void afterAll(WritableByteChannel stream, Runnable action) {
        if (!isOfRatis(stream)) {
            return;
        }
        PrivateAccess.PENDING_WRITES.use("data stream", ratis -> {
            // Netty ends the writes of a connection in their order.
            ChannelFuture last =
                    ((ChannelHandlerContext) ratis.call(stream, "ctx")).writeAndFlush(Unpooled.EMPTY_BUFFER);
            if (last.isDone()) {
                action.run(); // an event loop that has ended would notify no listener
            } else {
                var _ = last.addListener(ended -> action.run());
            }
        });
    }

    /**
     * Returns a number that changes while the socket of {@code stream} takes bytes, or a constant in the cases in which
     * {@link #afterAll} does nothing. Never blocks.
     */
    public static long mark(WritableByteChannel stream) {
        AtomicLong mark = new AtomicLong();
        if (isOfRatis(stream)) {
            PrivateAccess.PENDING_WRITES.use("data stream", ratis -> {
                Channel connection = ((ChannelHandlerContext) ratis.call(stream, "ctx")).channel();
                ChannelOutboundBuffer unsent = connection.unsafe().outboundBuffer();
                // These reads race with the event loop, which is harmless: the values are only compared.
                if (unsent != null) {
                    mark.set(System.identityHashCode(unsent.current()) + unsent.currentProgress());
                }
            });
        }
        return mark.get();
    }

    /** Runs {@code action} with the connection of {@code stream}, except where {@link #afterAll} does nothing. */
    public static void withConnection(WritableByteChannel stream, Consumer<Channel> action) {
        if (isOfRatis(stream)) {
            PrivateAccess.PENDING_WRITES.use(
                    "data stream",
                    ratis -> action.accept(((ChannelHandlerContext) ratis.call(stream, "ctx")).channel()));
        }
    }

    private static boolean isOfRatis(WritableByteChannel stream) {
        return stream.getClass().getName().endsWith("ReadStreamManagement$ReadStream");
    }
}
