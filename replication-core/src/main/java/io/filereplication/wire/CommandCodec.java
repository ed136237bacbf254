package io.filereplication.wire;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.filereplication.CommandPort;
import io.filereplication.CommandPort.Attempt;
import io.filereplication.CommandPort.Command;
import io.filereplication.CommandPort.Outcome;
import io.filereplication.CommandPort.Reply;
import java.nio.ByteBuffer;
import java.time.Duration;

/**
 * Encodes and decodes the command request and its reply.
 *
 * <pre>
 * The request has the header of a range request, with kind 3 and ffff files. After the header:
 *   0        attempt                 1 byte, the position in {@link Attempt}
 *   1        timeout                 8 bytes, in milliseconds
 *   9        prefix                  2 + p bytes: its length, and UTF-8
 *  11 + p    command                 the rest
 *
 * The reply is one message of kind 14 with the file number ffff. After the header:
 *   0        length                  4 bytes, of the result or the reason
 *   4        outcome                 1 byte, the position in {@link Outcome}
 *   5        result or reason
 * </pre>
 *
 * <p>The request has no kind of its own, because release 3.0.0 would send the uniform rejection, which ends the
 * session.
 */
final class CommandCodec {
    /** These bytes determine the length of the reply. */
    static final int REPLY_START_BYTES = Protocol.RESPONSE_HEADER_BYTES + Integer.BYTES;

    private static final Attempt[] ATTEMPTS = Attempt.values();
    private static final Outcome[] OUTCOMES = Outcome.values();

    private CommandCodec() {}

    /** Writes the part of a request between header and tag. */
    @SuppressWarnings("EnumOrdinal") // GoldenBytesTest fixes the order
    static ByteBuffer write(Command command) {
        byte[] prefix = command.prefix().getBytes(UTF_8);
        return ByteBuffer.allocate(1 + 8 + 2 + prefix.length + command.bytes().length)
                .put((byte) command.attempt().ordinal())
                .putLong(command.timeout().toMillis())
                .putShort((short) prefix.length)
                .put(prefix)
                .put(command.bytes())
                .flip();
    }

    /** Reads the part of a verified request between header and tag. */
    static Command read(ByteBuffer body) throws WireException {
        FieldReader fields = new FieldReader(body);
        int attempt = fields.u8();
        long timeoutMillis = fields.i64();
        String prefix = fields.text(fields.u16());
        if (attempt >= ATTEMPTS.length || timeoutMillis < 0 || fields.remaining() > CommandPort.MAX_BYTES) {
            throw WireException.malformed("A command has an invalid field");
        }
        return new Command(
                prefix, fields.bytes(fields.remaining()), ATTEMPTS[attempt], Duration.ofMillis(timeoutMillis));
    }

    static int replyBytes(int length) {
        return REPLY_START_BYTES + 1 + length + Protocol.TAG_BYTES;
    }

    /** Length of the reply that begins with {@code start}, which is not verified yet. */
    static int replyBytes(ByteBuffer start) throws WireException {
        int length = start.getInt(Protocol.RESPONSE_HEADER_BYTES);
        if (length < 0 || length > CommandPort.MAX_BYTES) {
            throw WireException.malformed("The reply to a command claims " + length + " bytes");
        }
        return replyBytes(length);
    }

    /** Writes the part of a reply between header and tag. */
    @SuppressWarnings("EnumOrdinal") // GoldenBytesTest fixes the order
    static void write(Reply reply, ByteBuffer out) {
        out.putInt(reply.bytes().length).put((byte) reply.outcome().ordinal()).put(reply.bytes());
    }

    static Reply readReply(FieldReader fields) throws WireException {
        int length = fields.i32();
        int outcome = fields.u8();
        return new Reply(outcome < OUTCOMES.length ? OUTCOMES[outcome] : Outcome.UNKNOWN, fields.bytes(length));
    }
}
