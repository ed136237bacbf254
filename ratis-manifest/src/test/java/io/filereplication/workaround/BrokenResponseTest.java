package io.filereplication.workaround;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.InterruptedIOException;
import java.lang.reflect.Constructor;
import java.nio.ByteBuffer;
import java.nio.channels.WritableByteChannel;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.ratis.netty.server.ReadStreamManagement;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftClientRequest;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.thirdparty.io.netty.channel.ChannelHandlerContext;
import org.apache.ratis.thirdparty.io.netty.channel.ChannelInboundHandlerAdapter;
import org.apache.ratis.thirdparty.io.netty.channel.ChannelOutboundHandlerAdapter;
import org.apache.ratis.thirdparty.io.netty.channel.embedded.EmbeddedChannel;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Interrupts a write to Ratis's stream, on a connection that sends nothing until the test lets it. */
class BrokenResponseTest {
    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void theBufferIsReleasedWhenThePeerReadsOrDisconnects(boolean reads) throws Exception {
        ChannelOutboundHandlerAdapter stall = new ChannelOutboundHandlerAdapter() {
            @Override
            public void flush(ChannelHandlerContext context) {}
        };
        EmbeddedChannel connection = new EmbeddedChannel(stall, new ChannelInboundHandlerAdapter());
        WritableByteChannel stream = streamOf(connection.pipeline().lastContext());
        Thread.currentThread().interrupt();
        try {
            assertThatThrownBy(() -> stream.write(ByteBuffer.allocate(1))).isInstanceOf(InterruptedIOException.class);
        } finally {
            Thread.interrupted();
        }
        AtomicInteger releases = new AtomicInteger();

        PendingWrites.afterAll(stream, releases::incrementAndGet);

        assertThat(releases).hasValue(0);
        if (reads) {
            connection.pipeline().remove(stall).flush();
            assertThat(releases).hasValue(1);
        }
        connection.finishAndReleaseAll();
        assertThat(releases).hasValue(1);
    }

    private static WritableByteChannel streamOf(ChannelHandlerContext context) throws Exception {
        RaftClientRequest request = RaftClientRequest.newBuilder()
                .setClientId(ClientId.randomId())
                .setServerId(RaftPeerId.valueOf("n1"))
                .setGroupId(RaftGroupId.randomId())
                .setType(RaftClientRequest.readRequestType())
                .build();
        RaftClientReply end =
                RaftClientReply.newBuilder().setRequest(request).setSuccess().build();
        Constructor<?> constructor = Class.forName(ReadStreamManagement.class.getName() + "$ReadStream")
                .getDeclaredConstructor(
                        RaftClientRequest.class, long.class, ChannelHandlerContext.class, RaftClientReply.class);
        constructor.setAccessible(true);
        return (WritableByteChannel) constructor.newInstance(request, 1L, context, end);
    }
}
