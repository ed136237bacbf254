package io.filereplication.stream;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.thirdparty.io.netty.channel.Channel;
import org.apache.ratis.thirdparty.io.netty.channel.epoll.EpollSocketChannel;
import org.apache.ratis.thirdparty.io.netty.channel.unix.IntegerUnixChannelOption;
import org.apache.ratis.thirdparty.io.netty.channel.unix.RawUnixChannelOption;
import org.apache.ratis.thirdparty.io.netty.util.Attribute;
import org.apache.ratis.thirdparty.io.netty.util.AttributeKey;

/** Connects a {@link RelayPacer} to a socket of Linux, whose TCP does the pacing. The numbers are Linux's ABI. */
record PacedSocket(Channel channel) implements RelayPacer.Socket {
    static final AttributeKey<RelayPacer> PACER = AttributeKey.valueOf(RelayPacer.class.getName());
    static final IntegerUnixChannelOption MAX_PACING_RATE = new IntegerUnixChannelOption("SO_MAX_PACING_RATE", 1, 47);

    private static final RawUnixChannelOption TCP_INFO = new RawUnixChannelOption("TCP_INFO", 6, 11, 152);
    private static final int BYTES_ACKED_OFFSET = 120;
    private static final int NOT_SENT_OFFSET = 144;
    private static final int MIN_RTT_MICROS_OFFSET = 148;

    /** Calls the connection's pacer before the caller's next write. Only Netty's epoll has the socket options. */
    static void beforeSend(Channel channel, int bytes, boolean isRelayed) {
        if (channel instanceof EpollSocketChannel && channel.isOpen() && (isRelayed || channel.hasAttr(PACER))) {
            PacedSocket socket = new PacedSocket(channel);
            Attribute<RelayPacer> pacer = channel.attr(PACER);
            var _ = pacer.setIfAbsent(new RelayPacer(socket));
            socket.schedule(Duration.ZERO, () -> pacer.get().beforeSend(bytes, isRelayed));
        }
    }

    @Override
    public long nanoTime() {
        return System.nanoTime();
    }

    /** The descriptor of a closed channel may belong to another socket. A rejected option ends only its task. */
    @Override
    public void schedule(Duration delay, Runnable task) {
        Runnable ifOpen = () -> {
            if (channel.isOpen()) {
                task.run();
            }
        };
        var _ = delay.isZero()
                ? channel.eventLoop().submit(ifOpen)
                : channel.eventLoop().schedule(ifOpen, delay.toNanos(), TimeUnit.NANOSECONDS);
    }

    @Override
    public RelayPacer.Progress progress() {
        ByteBuffer info = channel.config().getOption(TCP_INFO).order(ByteOrder.nativeOrder());
        Duration roundTrip = Duration.ofNanos(1_000 * Integer.toUnsignedLong(info.getInt(MIN_RTT_MICROS_OFFSET)));
        return new RelayPacer.Progress(info.getLong(BYTES_ACKED_OFFSET), info.getInt(NOT_SENT_OFFSET), roundTrip);
    }

    @Override
    public void limit(int rate) {
        channel.config().setOption(MAX_PACING_RATE, rate == RelayPacer.UNLIMITED ? -1 : rate);
    }
}
