package io.filereplication.node.control;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.node.control.proto.ControlProtocol.UploadProto;
import java.io.ByteArrayOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.ByteChannel;
import java.util.List;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.junit.jupiter.api.Test;

/** Messages may arrive in any pieces. Truncated and oversized messages are rejected. */
class MessageChannelTest {
    private static final UploadProto MESSAGE = UploadProto.newBuilder()
            .setData(ByteString.copyFromUtf8("some bytes"))
            .setLast(true)
            .build();

    /** Returns one byte for each read, and records all writes. */
    private static final class Pipe implements ByteChannel {
        private final ByteBuffer incoming;
        private final ByteArrayOutputStream outgoing = new ByteArrayOutputStream();

        Pipe(byte... incoming) {
            this.incoming = ByteBuffer.wrap(incoming);
        }

        @Override
        public int read(ByteBuffer target) {
            if (!incoming.hasRemaining()) {
                return -1;
            }
            target.put(incoming.get());
            return 1;
        }

        @Override
        public int write(ByteBuffer source) {
            outgoing.write(source.get());
            return 1;
        }

        @Override
        public boolean isOpen() {
            return true;
        }

        @Override
        public void close() {}
    }

    private static byte[] framed() throws IOException {
        Pipe pipe = new Pipe();
        new MessageChannel(pipe).send(MESSAGE);
        return pipe.outgoing.toByteArray();
    }

    @Test
    void aMessageComesBackAsItWasSent() throws Exception {
        MessageChannel channel = new MessageChannel(new Pipe(framed()));

        assertThat(UploadProto.parseFrom(channel.receive())).isEqualTo(MESSAGE);
        assertThat(channel.receive()).as("at the end").isNull();
    }

    @Test
    void aMessageThatIsCutAnywhereIsNone() throws Exception {
        byte[] whole = framed();
        for (int length = 1; length < whole.length; length++) {
            MessageChannel channel = new MessageChannel(new Pipe(java.util.Arrays.copyOf(whole, length)));
            assertThatThrownBy(channel::receive).as("cut at " + length).isInstanceOf(EOFException.class);
        }
    }

    @Test
    void aLengthBeyondTheLimitIsRejectedBeforeAnythingIsAllocated() {
        byte[] tooLong = ByteBuffer.allocate(4)
                .putInt(MessageChannel.MAX_MESSAGE_BYTES + 1)
                .array();

        assertThatThrownBy(() -> new MessageChannel(new Pipe(tooLong)).receive())
                .hasMessageContaining("limit");
        assertThatThrownBy(() -> new MessageChannel(new Pipe((byte) -1, (byte) 0, (byte) 0, (byte) 0)).receive())
                .hasMessageContaining("limit");
    }

    @Test
    void anotherVersionIsNotGreeted() throws Exception {
        byte[] same = {'F', 'R', 'C', 'S', 2};
        byte[] newer = {'F', 'R', 'C', 'S', 3};
        Pipe pipe = new Pipe(same);
        new MessageChannel(pipe).greet();

        assertThat(pipe.outgoing.toByteArray()).isEqualTo(same);
        assertThatThrownBy(() -> new MessageChannel(new Pipe(newer)).greet()).hasMessageContaining("version");
        assertThatThrownBy(() -> new MessageChannel(new Pipe()).greet()).isInstanceOf(IOException.class);
    }

    @Test
    void queuedMessagesWaitAndKeepTheirOrder() throws Exception {
        UploadProto large = UploadProto.newBuilder()
                .setData(ByteString.copyFrom(new byte[MessageChannel.DATA_BYTES]))
                .build();
        Pipe pipe = new Pipe();
        MessageChannel sender = new MessageChannel(pipe);
        sender.queue(MESSAGE);
        assertThat(pipe.outgoing.size()).isZero();
        sender.queue(large);
        sender.queue(MESSAGE);
        sender.flush();

        MessageChannel receiver = new MessageChannel(new Pipe(pipe.outgoing.toByteArray()));
        for (UploadProto sent : List.of(MESSAGE, large, MESSAGE)) {
            assertThat(UploadProto.parseFrom(receiver.receive())).isEqualTo(sent);
        }
        assertThat(receiver.receive()).isNull();
    }
}
