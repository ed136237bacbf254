package io.filereplication.node.command;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.MessageChannel;
import io.filereplication.node.control.proto.ControlProtocol.RequestProto;
import io.filereplication.time.ManualScheduler;
import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.FutureTask;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(60)
final class ConversationTest {
    private static final Duration LIMIT = Duration.ofSeconds(30);

    private final ManualScheduler scheduler = new ManualScheduler();
    private SocketChannel ofNode;
    private MessageChannel command;

    @BeforeEach
    void connect(@TempDir Path directory) throws IOException {
        try (ServerSocketChannel server = ServerSocketChannel.open(StandardProtocolFamily.UNIX)) {
            server.bind(UnixDomainSocketAddress.of(directory.resolve("s")));
            command = new MessageChannel(SocketChannel.open(server.getLocalAddress()));
            ofNode = server.accept();
        }
    }

    @AfterEach
    void close() throws IOException {
        command.close();
        ofNode.close();
    }

    @Test
    void aCommandWithoutAGreetingIsDisconnectedAfterHalfAMinute() {
        FutureTask<?> served = serve((request, conversation) -> Conversation.done(ExitCode.OK, Map.of()));
        Awaitility.await().atMost(LIMIT).until(() -> scheduler.timers() == 1);

        scheduler.advance(Duration.ofSeconds(29));
        assertThat(ofNode.isOpen()).isTrue();
        scheduler.advance(Duration.ofSeconds(1));

        assertThat(served).failsWithin(LIMIT);
    }

    @Test
    void aLongRequestKeepsItsConnectionAndAnIdleCommandLosesIt() throws IOException {
        FutureTask<?> served = serve((request, conversation) -> {
            scheduler.advance(Duration.ofHours(1));
            return Conversation.done(ExitCode.OK, Map.of());
        });
        command.greet();
        command.send(RequestProto.getDefaultInstance());
        assertThat(command.receive()).isNotNull();

        Awaitility.await().atMost(LIMIT).until(() -> {
            scheduler.advance(Duration.ofSeconds(30));
            return served.isDone();
        });
        assertThat(ofNode.isOpen()).isFalse();
        assertThat(scheduler.timers()).isZero();
    }

    private FutureTask<?> serve(Conversation.Handler handler) {
        FutureTask<?> served = new FutureTask<>(() -> {
            new Conversation(ofNode, scheduler).serve("n1", handler);
            return null;
        });
        new Thread(served, "conversation").start();
        return served;
    }
}
