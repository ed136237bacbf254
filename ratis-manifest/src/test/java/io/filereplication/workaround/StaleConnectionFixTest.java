package io.filereplication.workaround;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.time.ManualScheduler;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.ratis.thirdparty.io.grpc.ManagedChannel;
import org.apache.ratis.thirdparty.io.grpc.Server;
import org.apache.ratis.thirdparty.io.grpc.netty.NettyChannelBuilder;
import org.apache.ratis.thirdparty.io.grpc.netty.NettyServerBuilder;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class StaleConnectionFixTest {
    @Test
    void aReplyFromAFormerAddressDoesNotPassTheTest() throws Exception {
        Server other = NettyServerBuilder.forAddress(new InetSocketAddress(InetAddress.getAllByName("127.0.0.1")[0], 0))
                .build()
                .start();
        ManagedChannel channel = NettyChannelBuilder.forAddress("127.0.0.1", other.getPort())
                .overrideAuthority("127.0.0.12:" + other.getPort())
                .usePlaintext()
                .build();
        try {
            ManualScheduler scheduler = new ManualScheduler();
            StaleConnectionFix fix = new StaleConnectionFix(scheduler);
            AtomicBoolean hasMoved = new AtomicBoolean();

            await().atMost(Duration.ofMinutes(1)).until(() -> {
                fix.ping(channel, Duration.ofMinutes(1), () -> hasMoved.set(true));
                scheduler.runAll();
                return hasMoved.get();
            });
        } finally {
            channel.shutdownNow();
            other.shutdownNow();
        }
    }

    @ParameterizedTest
    @CsvSource({
        "localhost:6001, 127.0.0.12, true",
        "localhost:6001, 127.0.0.1, false",
        "[::1]:6001, ::1, false",
        "[::1]:6001, 127.0.0.1, true",
        "0.0.0.0:6001, 127.0.0.1, false"
    })
    void aPeerHasMovedIfItsNameHasOnlyOtherAddresses(String authority, String connected, boolean hasMoved)
            throws Exception {
        assertThat(StaleConnectionFix.hasMoved(authority, InetAddress.getAllByName(connected)[0]))
                .isEqualTo(hasMoved);
    }
}
