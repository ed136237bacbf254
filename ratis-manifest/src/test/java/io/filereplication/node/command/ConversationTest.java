package io.filereplication.node.command;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.MessageChannel;
import io.filereplication.node.control.proto.ControlProtocol.ReplyProto;
import io.filereplication.node.control.proto.ControlProtocol.RequestProto;
import io.filereplication.node.control.proto.ControlProtocol.UploadProto;
import io.filereplication.time.ManualScheduler;
import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.FutureTask;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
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
    private SocketChannel ofCommand;
    private MessageChannel command;

    @BeforeEach
    void connect(@TempDir Path directory) throws IOException {
        try (ServerSocketChannel server = ServerSocketChannel.open(StandardProtocolFamily.UNIX)) {
            server.bind(UnixDomainSocketAddress.of(directory.resolve("s")));
            ofCommand = SocketChannel.open(server.getLocalAddress());
            command = new MessageChannel(ofCommand);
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

    /** A command pauses between two requests while its reader, such as a pager, does not read. */
    @Test
    void aCommandMayPauseBetweenRequests() throws IOException {
        FutureTask<?> served = serve((request, conversation) -> Conversation.DONE);
        command.greet();

        for (int i = 0; i < 100; i++) {
            command.send(RequestProto.getDefaultInstance());
            assertThat(command.receive()).isNotNull();
            scheduler.advance(Duration.ofHours(1));
        }

        command.close();
        assertThat(served).succeedsWithin(LIMIT);
        assertThat(scheduler.timers()).isZero();
    }

    @Test
    void aCommandMayPauseWhileItReceivesAReply() throws IOException {
        ReplyProto largerThanTheSocketsBuffer = ReplyProto.newBuilder()
                .setData(ByteString.copyFrom(new byte[3 << 20]))
                .build();
        var _ = serve((request, conversation) -> {
            try {
                conversation.reply(largerThanTheSocketsBuffer);
                return Conversation.DONE;
            } catch (IOException e) {
                throw FailureTranslator.of(e);
            }
        });
        command.greet();
        command.send(RequestProto.getDefaultInstance());
        assertThat(ofCommand.read(ByteBuffer.allocate(1))).isOne();

        scheduler.advance(Duration.ofHours(1));

        assertThat(ofNode.isOpen()).isTrue();
    }

    @Test
    void aCommandMayPauseBeforeItSelectsFiles() throws IOException {
        var _ = serve((request, conversation) -> {
            try {
                while (conversation.nextSelection().isEmpty()) {
                    conversation.notice("next page");
                }
                return Conversation.DONE;
            } catch (IOException e) {
                throw FailureTranslator.of(e);
            }
        });
        command.greet();
        command.send(RequestProto.getDefaultInstance());

        for (int i = 0; i < 100; i++) {
            command.send(UploadProto.getDefaultInstance());
            assertThat(command.receive()).isNotNull();
            scheduler.advance(Duration.ofHours(1));
        }
    }

    @Test
    void aStalledUploadLosesItsConnection() throws IOException {
        FutureTask<?> served = serve((request, conversation) -> {
            try {
                var _ = conversation.nextUpload();
                return Conversation.DONE;
            } catch (IOException e) {
                throw FailureTranslator.of(e);
            }
        });
        command.greet();
        command.send(RequestProto.getDefaultInstance());

        Awaitility.await().atMost(LIMIT).until(() -> {
            scheduler.advance(Duration.ofMinutes(5));
            return served.isDone();
        });
        assertThat(ofNode.isOpen()).isFalse();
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
