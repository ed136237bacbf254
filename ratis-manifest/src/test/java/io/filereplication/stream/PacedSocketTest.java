package io.filereplication.stream;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.ratis.thirdparty.io.netty.bootstrap.Bootstrap;
import org.apache.ratis.thirdparty.io.netty.buffer.Unpooled;
import org.apache.ratis.thirdparty.io.netty.channel.Channel;
import org.apache.ratis.thirdparty.io.netty.channel.ChannelFuture;
import org.apache.ratis.thirdparty.io.netty.channel.ChannelInboundHandlerAdapter;
import org.apache.ratis.thirdparty.io.netty.channel.EventLoopGroup;
import org.apache.ratis.thirdparty.io.netty.channel.epoll.EpollEventLoopGroup;
import org.apache.ratis.thirdparty.io.netty.channel.epoll.EpollSocketChannel;
import org.apache.ratis.thirdparty.io.netty.channel.socket.nio.NioSocketChannel;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;

/** Checks the numbers of the socket options against the kernel, on loopback. */
@EnabledOnOs(OS.LINUX)
class PacedSocketTest {
    private static final Duration LONG = Duration.ofSeconds(30);
    private static final int MIB = 1 << 20;

    private final EventLoopGroup loop = new EpollEventLoopGroup(1);
    private final Channel channel;
    private final Socket peer;
    private final PacedSocket socket;

    PacedSocketTest() throws IOException {
        try (ServerSocket server = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            server.setSoTimeout((int) LONG.toMillis());
            ChannelFuture connected = new Bootstrap()
                    .group(loop)
                    .channel(EpollSocketChannel.class)
                    .handler(new ChannelInboundHandlerAdapter())
                    .connect(server.getLocalSocketAddress());
            peer = server.accept();
            peer.setSoTimeout((int) LONG.toMillis());
            assertThat(connected.awaitUninterruptibly(LONG.toMillis())).isTrue();
            channel = connected.channel();
            socket = new PacedSocket(channel);
        }
    }

    @AfterEach
    void close() throws IOException {
        peer.close();
        var _ = loop.shutdownGracefully(0, 0, TimeUnit.SECONDS);
    }

    @Test
    void theProgressShowsUnsentAndAcknowledgedBytes() throws IOException {
        long before = socket.progress().acknowledgedBytes();
        var _ = channel.writeAndFlush(Unpooled.wrappedBuffer(new byte[16 * MIB]));
        await().atMost(LONG).until(() -> socket.progress().unsentBytes() > 0);

        peer.getInputStream().skipNBytes(16 * MIB);

        await().atMost(LONG).until(() -> socket.progress().acknowledgedBytes() == before + 16 * MIB);
        assertThat(socket.progress().unsentBytes()).isZero();
        assertThat(socket.progress().minRoundTrip()).isPositive().isLessThan(Duration.ofSeconds(1));
    }

    @Test
    void theKernelTakesALimitAndItsEnd() {
        int none = channel.config().getOption(PacedSocket.MAX_PACING_RATE);

        socket.limit(1_234_567);
        assertThat(channel.config().getOption(PacedSocket.MAX_PACING_RATE)).isEqualTo(1_234_567);

        socket.limit(RelayPacer.UNLIMITED);
        assertThat(channel.config().getOption(PacedSocket.MAX_PACING_RATE))
                .isEqualTo(none)
                .isEqualTo(-1);
    }

    @Test
    void aMessageFromTheDiskEndsTheLimitOfAConnectionThatHasRelayed() throws Exception {
        channel.attr(PacedSocket.PACER).set(new RelayPacer(socket));
        socket.limit(1_234_567);

        PacedSocket.beforeSend(channel, MIB, false);
        awaitEarlierTasks();

        assertThat(channel.config().getOption(PacedSocket.MAX_PACING_RATE)).isEqualTo(-1);
    }

    @Test
    void noTaskRunsOnAClosedSocket() throws Exception {
        AtomicBoolean hasRun = new AtomicBoolean();
        assertThat(channel.close().await(LONG.toMillis())).isTrue();

        socket.schedule(Duration.ZERO, () -> hasRun.set(true));
        awaitEarlierTasks();

        assertThat(hasRun).isFalse();
    }

    @Test
    void aChannelWithoutEpollGetsNoPacer() {
        Channel portable = new NioSocketChannel();
        try {
            PacedSocket.beforeSend(portable, MIB, true);

            assertThat(portable.hasAttr(PacedSocket.PACER)).isFalse();
        } finally {
            portable.unsafe().closeForcibly();
        }
    }

    private void awaitEarlierTasks() throws InterruptedException {
        assertThat(channel.eventLoop().submit(() -> {}).await(LONG.toMillis())).isTrue();
    }
}
