package io.filereplication.node.control;

import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.ByteChannel;
import java.nio.charset.StandardCharsets;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.thirdparty.com.google.protobuf.MessageLite;
import org.jspecify.annotations.Nullable;

/**
 * A channel of length-prefixed messages:
 *
 * <pre>
 *   at  bytes
 *    0  4      length of the message, big-endian, at most {@value #MAX_MESSAGE_BYTES}
 *    4         the message
 * </pre>
 *
 * <p>Blocking. One thread may read while another writes. Two threads must not read or write at the same time.
 */
public final class MessageChannel implements AutoCloseable {
    /** Maximum size of a message. The largest message is a page of a manifest. */
    public static final int MAX_MESSAGE_BYTES = 4 << 20;
    /** Number of file bytes in one message. */
    public static final int DATA_BYTES = 256 << 10;

    private static final byte[] GREETING = "FRCS\u0002".getBytes(StandardCharsets.US_ASCII);
    private static final int LENGTH_BYTES = 4;

    private final ByteChannel channel;

    public MessageChannel(ByteChannel channel) {
        this.channel = channel;
    }

    /** Exchanges greetings. Both ends send the same five bytes, the last of which is the version, and reject any other greeting. */
    public void greet() throws IOException {
        IOException unsent = null;
        try {
            sendGreeting();
        } catch (IOException e) {
            // An overloaded node closes the connection at once, but sends the reason first. So the read below may
            // succeed.
            unsent = e;
        }
        ByteBuffer theirs = read(GREETING.length);
        if (theirs == null && unsent != null) {
            throw unsent;
        }
        if (theirs == null || !theirs.equals(ByteBuffer.wrap(GREETING))) {
            throw new IOException(
                    theirs == null
                            ? "it closed the connection"
                            : "it has another version: use the command line of the node's build");
        }
    }

    /** Sends this end's part of {@link #greet}. */
    public void sendGreeting() throws IOException {
        write(ByteBuffer.wrap(GREETING));
    }

    /** Sends {@code message}. The message was passed to the operating system when this method returns. */
    public void send(MessageLite message) throws IOException {
        ByteString bytes = message.toByteString();
        if (bytes.size() > MAX_MESSAGE_BYTES) {
            throw new IOException("A message of " + bytes.size() + " bytes, the limit is " + MAX_MESSAGE_BYTES);
        }
        ByteBuffer framed = ByteBuffer.allocate(LENGTH_BYTES + bytes.size()).putInt(bytes.size());
        bytes.copyTo(framed);
        write(framed.flip());
    }

    /** Returns the next message, or null if the other end has closed the connection between two messages. */
    public @Nullable ByteString receive() throws IOException {
        ByteBuffer header = read(LENGTH_BYTES);
        if (header == null) {
            return null;
        }
        int length = header.getInt();
        if (length < 0 || length > MAX_MESSAGE_BYTES) {
            throw new IOException(
                    "A message of " + Integer.toUnsignedString(length) + " bytes, the limit is " + MAX_MESSAGE_BYTES);
        }
        ByteBuffer body = read(length);
        if (body == null) {
            throw new EOFException("The connection ended inside a message");
        }
        return ByteString.copyFrom(body);
    }

    private void write(ByteBuffer bytes) throws IOException {
        while (bytes.hasRemaining()) {
            channel.write(bytes);
        }
    }

    /** Reads {@code bytes} bytes. Returns null at the end of the stream. */
    private @Nullable ByteBuffer read(int bytes) throws IOException {
        ByteBuffer buffer = ByteBuffer.allocate(bytes);
        while (buffer.hasRemaining()) {
            if (channel.read(buffer) < 0) {
                if (buffer.position() > 0) {
                    throw new EOFException("The connection ended inside a message");
                }
                return null;
            }
        }
        return buffer.flip();
    }

    @Override
    public void close() throws IOException {
        channel.close();
    }
}
