package io.filereplication.workaround;

import java.nio.channels.WritableByteChannel;
import org.apache.ratis.thirdparty.io.netty.buffer.Unpooled;
import org.apache.ratis.thirdparty.io.netty.channel.ChannelFuture;
import org.apache.ratis.thirdparty.io.netty.channel.ChannelHandlerContext;

/** Finds the end of a response's writes. After an interrupt, Ratis 3.3.0 returns while Netty still reads the buffer. */
public final class PendingWrites {
    private PendingWrites() {}

    /**
     * Runs {@code action} when each earlier write to {@code stream} was sent or has failed. Does nothing if the
     * workaround is off, or if the application has wrapped Ratis's stream. Never blocks.
     */
    public static void afterAll(WritableByteChannel stream, Runnable action) {
        if (!stream.getClass().getName().endsWith("ReadStreamManagement$ReadStream")) {
            return;
        }
        PrivateAccess.PENDING_WRITES.use("data stream", ratis -> {
            // Netty ends the writes of a connection in their order.
            ChannelFuture last =
                    ((ChannelHandlerContext) ratis.call(stream, "ctx")).writeAndFlush(Unpooled.EMPTY_BUFFER);
            if (last.isDone()) {
                action.run(); // an event loop that has ended would notify no listener
            } else {
                var unused = last.addListener(ended -> action.run());
            }
        });
    }
}
