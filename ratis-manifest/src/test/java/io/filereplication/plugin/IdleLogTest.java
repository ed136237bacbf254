package io.filereplication.plugin;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.lang.reflect.Field;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.file.Path;
import java.time.Duration;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.thirdparty.io.netty.handler.logging.LoggingHandler;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.spi.LocationAwareLogger;

/** An application logs Ratis at INFO, and the other voters probe its data port every two seconds. */
class IdleLogTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    @Test
    void aProbeOfTheDataPortIsNotLogged(@TempDir Path directory) throws Exception {
        Logger netty = LoggerFactory.getLogger(LoggingHandler.class);
        Field level = netty.getClass().getDeclaredField("currentLogLevel");
        level.setAccessible(true);
        int before = level.getInt(netty);
        level.setInt(netty, LocationAwareLogger.INFO_INT);
        EmbeddedMember member = EmbeddedMember.of("n1", directory);
        try (FileReplicationServer server = member.builder(RaftGroup.valueOf(RaftGroupId.randomId(), member.peer()))
                .build()) {
            // Before the start, this is plain Ratis. It binds the port in the background.
            await().atMost(TIMEOUT)
                    .ignoreExceptions()
                    .until(() -> logOfProbe(member).contains("LoggingHandler"));

            server.start();

            await().atMost(TIMEOUT)
                    .untilAsserted(() -> assertThat(logOfProbe(member)).doesNotContain("LoggingHandler"));
        } finally {
            level.setInt(netty, before);
        }
    }

    private static String logOfProbe(EmbeddedMember member) throws IOException {
        ByteArrayOutputStream written = new ByteArrayOutputStream();
        PrintStream standardError = System.err;
        System.setErr(new PrintStream(written, true, UTF_8));
        try (Socket probe = new Socket(InetAddress.getLoopbackAddress(), member.dataPort())) {
            probe.setSoTimeout((int) TIMEOUT.toMillis());
            probe.shutdownOutput();
            // The server closes its side only after it has logged the connection.
            assertThat(probe.getInputStream().read()).isNegative();
        } finally {
            System.setErr(standardError);
        }
        return written.toString(UTF_8);
    }
}
