package io.filereplication.node.control;

import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.ByteChannel;
import java.nio.charset.StandardCharsets;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.thirdparty.com.google.protobuf.CodedInputStream;
import org.apache.ratis.thirdparty.com.google.protobuf.CodedOutputStream;
import org.apache.ratis.thirdparty.com.google.protobuf.MessageLite;
import org.apache.ratis.thirdparty.com.google.protobuf.Parser;
import org.apache.ratis.thirdparty.com.google.protobuf.UnsafeByteOperations;
import org.jspecify.annotations.Nullable;

/**
 * A channel of length-prefixed messages. Each message has this form:
 *
 * <pre>
 *   at  bytes
 *    0  4      length of the message, big-endian, at most {@value #MAX_MESSAGE_BYTES}
 *    4         the message
 * </pre>
 *
 * <p>Blocking. Not thread-safe.
 */
public final class MessageChannel implements AutoCloseable {
    /** Maximum size of a message. The largest message is a page of a manifest. */
    public static final int MAX_MESSAGE_BYTES = 4 << 20;
    /** Number of file bytes in one message. */
    public static final int DATA_BYTES = 256 << 10;

    private static final byte[] GREETING = "FRCS\u0002".getBytes(StandardCharsets.US_ASCII);
    private static final int LENGTH_BYTES = 4;

    private static final int BUFFER_BYTES = 64 << 10;

    private final ByteChannel channel;
    private final ByteBuffer received = ByteBuffer.allocate(BUFFER_BYTES).limit(0);
    private final ByteBuffer unsent = ByteBuffer.allocate(BUFFER_BYTES);

    public MessageChannel(ByteChannel channel) {
        this.channel = channel;
    }

    /**
     * Exchanges greetings. Both ends send the same five bytes, the last of which is the version, and reject any other
     * greeting.
     */
    public void greet() throws IOException {
        IOException failure = null;
        try {
            sendGreeting();
        } catch (IOException e) {
            // An overloaded node closes the connection at once, but sends the reason first. So the read below may
            // succeed.
            failure = e;
        }
        ByteBuffer theirs = read(GREETING.length);
        if (theirs == null && failure != null) {
            throw failure;
        }
        if (theirs == null || !theirs.equals(ByteBuffer.wrap(GREETING))) {
            throw new IOException(
                    theirs == null
                            ? "it closed the connection"
                            : "it speaks another protocol version: use the command line of the node's release");
        }
    }

    /** Sends this end's part of {@link #greet}. */
    public void sendGreeting() throws IOException {
        write(ByteBuffer.wrap(GREETING));
    }

    /** Sends {@code message}. The message was passed to the operating system when this method returns. */
    public void send(MessageLite message) throws IOException {
        queue(message);
        flush();
    }

    /**
     * Sends {@code message} with the next ones, which saves a thread switch at both ends. Call {@link #flush} before
     * waiting for its effect.
     */
    public void queue(MessageLite message) throws IOException {
        int length = message.getSerializedSize();
        if (length > MAX_MESSAGE_BYTES) {
            throw new IOException("A message of " + length + " bytes, the limit is " + MAX_MESSAGE_BYTES);
        }
        ByteBuffer framed = ByteBuffer.allocate(LENGTH_BYTES + length).putInt(0, length);
        message.writeTo(CodedOutputStream.newInstance(framed.array(), LENGTH_BYTES, length));
        if (framed.remaining() <= unsent.remaining()) {
            unsent.put(framed);
        } else {
            flush();
            write(framed);
        }
    }

    /** Sends the queued messages. */
    public void flush() throws IOException {
        try {
            write(unsent.flip());
        } finally {
            unsent.clear();
        }
    }

    /** Returns true if the next message has begun to arrive. */
    public boolean hasInput() {
        return received.hasRemaining();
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
        return UnsafeByteOperations.unsafeWrap(body);
    }

    /** Parses a message without copying the bytes of a file in it. */
    public static <T> T parse(Parser<T> parser, ByteString message) throws IOException {
        CodedInputStream in = message.newCodedInput();
        in.enableAliasing(true);
        return parser.parseFrom(in);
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
            if (received.hasRemaining()) {
                int count = Math.min(received.remaining(), buffer.remaining());
                buffer.put(received.array(), received.position(), count);
                received.position(received.position() + count);
            } else if ((buffer.remaining() < BUFFER_BYTES ? readAhead() : channel.read(buffer)) < 0) {
                if (buffer.position() > 0) {
                    throw new EOFException("The connection ended inside a message");
                }
                return null;
            }
        }
        return buffer.flip();
    }

    private int readAhead() throws IOException {
        try {
            return channel.read(received.clear());
        } finally {
            received.flip();
        }
    }

    @Override
    public void close() throws IOException {
        channel.close();
    }
}
