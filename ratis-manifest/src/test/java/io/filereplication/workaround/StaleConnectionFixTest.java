package io.filereplication.workaround;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.time.ManualScheduler;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import org.apache.ratis.thirdparty.io.grpc.ConnectivityState;
import org.apache.ratis.thirdparty.io.grpc.HandlerRegistry;
import org.apache.ratis.thirdparty.io.grpc.ManagedChannel;
import org.apache.ratis.thirdparty.io.grpc.Server;
import org.apache.ratis.thirdparty.io.grpc.ServerMethodDefinition;
import org.apache.ratis.thirdparty.io.grpc.netty.NettyChannelBuilder;
import org.apache.ratis.thirdparty.io.grpc.netty.NettyServerBuilder;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** The channel is connected to a server at 127.0.0.1, under the name {@link #HOST}. */
class StaleConnectionFixTest {
    private static final String HOST = "n2.example";
    private static final Duration LONG = Duration.ofMinutes(1);
    private static final Duration SHORT = Duration.ofMillis(200);

    private final ManualScheduler scheduler = new ManualScheduler();
    private final FakeNameServer nameServer = new FakeNameServer();
    private final HostNames names = new HostNames("test", scheduler, Runnable::run, nameServer);
    private final StaleConnectionFix fix = new StaleConnectionFix(scheduler, names);
    private final AtomicBoolean isReplaced = new AtomicBoolean();
    private final AtomicInteger pings = new AtomicInteger();

    private volatile boolean isSilent;
    private final Server server = NettyServerBuilder.forAddress(
                    new InetSocketAddress(FakeNameServer.ip("127.0.0.1"), 0))
            .executor(task -> {
                if (!isSilent) {
                    task.run();
                }
            })
            .fallbackHandlerRegistry(new HandlerRegistry() {
                @Override
                public @Nullable ServerMethodDefinition<?, ?> lookupMethod(String method, String authority) {
                    pings.incrementAndGet();
                    return null;
                }
            })
            .build()
            .start();
    private final ManagedChannel channel = NettyChannelBuilder.forAddress("127.0.0.1", server.getPort())
            .overrideAuthority(HOST + ":" + server.getPort())
            .usePlaintext()
            .build();

    StaleConnectionFixTest() throws IOException {}

    @BeforeEach
    void connect() {
        await().atMost(LONG).until(() -> channel.getState(true) == ConnectivityState.READY);
    }

    @AfterEach
    void close() {
        channel.shutdownNow();
        server.shutdownNow();
    }

    @Test
    void aReplyFromAFormerAddressDoesNotPassTheTestOfAStalledConnection() {
        nameServer.set(HOST, "127.0.0.12");

        names.watch(channel.authority());
        int lookups = scheduler.timers();

        fix.test(channel, LONG, () -> isReplaced.set(true));

        await().atMost(LONG).until(() -> scheduler.timers() > lookups);
        assertThat(isReplaced).as("before the member has had time to advance").isFalse();
        scheduler.advance(LONG);
        assertThat(isReplaced).isTrue();
    }

    @Test
    void aConnectionToAFormerAddressStaysWhileTheMemberRepliesOnIt() {
        nameServer.set(HOST, "127.0.0.12");

        fix.redirect(channel, LONG, () -> isReplaced.set(true));

        runUntil(() -> pings.get() >= 3);
        assertThat(isReplaced).isFalse();
        assertThat(channel.getState(false)).isEqualTo(ConnectivityState.READY);
    }

    @Test
    void aSilentConnectionToAFormerAddressIsReplaced() {
        nameServer.set(HOST, "127.0.0.12");
        isSilent = true;

        fix.redirect(channel, SHORT, () -> isReplaced.set(true));

        runUntil(isReplaced::get);
    }

    @Test
    void aSilentConnectionStaysIfTheNameHasLostOnlyAnotherAddress() {
        nameServer.set(HOST, "127.0.0.12", "127.0.0.1");
        isSilent = true;
        AtomicBoolean hasTimedOut = new AtomicBoolean();

        fix.redirect(channel, SHORT, () -> isReplaced.set(true));
        fix.test(channel, SHORT.multipliedBy(3), () -> hasTimedOut.set(true));

        runUntil(hasTimedOut::get);
        scheduler.runReady();
        assertThat(isReplaced).isFalse();
    }

    @Test
    void aStalledConnectionStaysWhileANewOneWouldHaveNoAddress() {
        isSilent = true;
        AtomicBoolean hasTimedOut = new AtomicBoolean();

        fix.test(channel, SHORT, () -> isReplaced.set(true));
        nameServer.set(HOST, "127.0.0.1");
        scheduler.advance(HostNames.LOOKUP_INTERVAL);
        fix.test(channel, SHORT.multipliedBy(3), () -> hasTimedOut.set(true));

        await().atMost(LONG).untilTrue(hasTimedOut);
        assertThat(isReplaced).isFalse();
    }

    private void runUntil(BooleanSupplier condition) {
        await().atMost(LONG).until(() -> {
            scheduler.advance(HostNames.LOOKUP_INTERVAL);
            return condition.getAsBoolean();
        });
    }
}
