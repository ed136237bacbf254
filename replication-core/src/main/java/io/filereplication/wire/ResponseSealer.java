package io.filereplication.wire;

import io.filereplication.CommandPort;
import io.filereplication.HoldAnswer;
import io.filereplication.Sha256;
import io.filereplication.SnapshotOffer;
import java.nio.ByteBuffer;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;

/**
 * Encodes and authenticates the messages of one response, each with the next sequence number and a tag for its kind.
 * Send the messages in the order in which they were written.
 *
 * <pre>
 * Every message:
 *   0   magic "FREP"         4 bytes
 *   4   version              1 byte, the session's
 *   5   kind                 1 byte, 4 to 8
 *   6   file                 2 bytes, numbered from 0 in the order of the request; ffff for the whole request
 *   8   session id          16 bytes
 *  24   counter              8 bytes, the request's
 *  32   sequence number      8 bytes, from 0, without gaps
 *
 * then an acknowledgement, kind 4:
 *  40   offset               8 bytes, as requested
 *  48   length               8 bytes, as requested
 *  56   prefix digest       32 bytes, SHA-256 of the file before the offset
 *  88   tag                 32 bytes
 *
 * a rejection, kind 5:
 *  40   code                 2 bytes, see {@link RefusalCode}
 *  42   tag                 32 bytes
 *
 * a frame, kind 6:
 *  40   offset               8 bytes, of the data in the file
 *  48   length               4 bytes, of the data
 *  52   prefix digest       32 bytes, SHA-256 of the file up to the end of the data
 *  84   tag                 32 bytes
 * 116   data                of the given length; the prefix digest covers it, not the tag
 *
 * a wait, kind 7, with the file number ffff:
 *  40   tag                 32 bytes
 *
 * or a trailer, kind 8, with the file number ffff:
 *  40   data bytes           8 bytes, total of all frames
 *  48   tag                 32 bytes
 * </pre>
 *
 * <p>{@link HoldCodec} shows the response to a hold request, {@link SnapshotCodec} the response to a snapshot list
 * request.
 *
 * <p>A tag covers all bytes of the message before it. Each kind of message has its own session key.
 *
 * <p>Not thread-safe. If several threads seal and send, they must hold one lock for both.
 */
public final class ResponseSealer {
    final SessionKeys keys;
    private final long counter;
    private final Map<MessageKind, Tagger> taggers = new EnumMap<>(MessageKind.class);
    private long sequence;
    private long frameBytes;

    ResponseSealer(SessionKeys keys, long counter) {
        this.keys = keys;
        this.counter = counter;
    }

    /**
     * Announces the bytes of {@code item} from {@code offset}. {@code prefix} is the digest of the bytes before them.
     */
    public void acknowledgement(ByteBuffer target, int item, long offset, long length, Sha256 prefix) {
        int start = begin(target, MessageKind.ACKNOWLEDGEMENT, item);
        target.putLong(offset).putLong(length);
        prefix.write(target);
        seal(target, MessageKind.ACKNOWLEDGEMENT, start);
    }

    /** Writes the rejection of {@code item}, either instead of its bytes or in the middle of them. */
    public void refusal(ByteBuffer target, int item, RefusalCode code) {
        int start = begin(target, MessageKind.REFUSAL, item);
        target.putShort((short) code.number());
        seal(target, MessageKind.REFUSAL, start);
    }

    /** Writes the rejection of the entire request. No other message may follow. */
    public void rejectAll(ByteBuffer target, RefusalCode code) {
        refusal(target, Protocol.WHOLE_REQUEST, code);
    }

    /**
     * Writes the {@link Protocol#FRAME_HEADER_BYTES} before {@code length} data bytes of {@code item}.
     * {@code prefixAtEnd} is the digest of the file up to the end of the data.
     */
    public void frameHeader(ByteBuffer target, int item, long offset, int length, Sha256 prefixAtEnd) {
        int start = begin(target, MessageKind.FRAME, item);
        target.putLong(offset).putInt(length);
        prefixAtEnd.write(target);
        seal(target, MessageKind.FRAME, start);
        frameBytes += length;
    }

    /** Writes a keep-alive, which tells the client that the next message is delayed. */
    public void waiting(ByteBuffer target) {
        int start = begin(target, MessageKind.WAIT, Protocol.WHOLE_REQUEST);
        seal(target, MessageKind.WAIT, start);
    }

    /** Writes the trailer, which marks the response as complete. */
    public void trailer(ByteBuffer target) {
        int start = begin(target, MessageKind.TRAILER, Protocol.WHOLE_REQUEST);
        target.putLong(frameBytes);
        seal(target, MessageKind.TRAILER, start);
    }

    /** Creates the complete response to a hold request. */
    public ByteBuffer held(List<HoldAnswer> files) {
        ByteBuffer target = ByteBuffer.allocate(
                Protocol.RESPONSE_HEADER_BYTES + files.size() * HoldCodec.RESPONSE_BYTES + Protocol.TAG_BYTES);
        int start = begin(target, MessageKind.HELD, Protocol.WHOLE_REQUEST);
        HoldCodec.write(files, target);
        seal(target, MessageKind.HELD, start);
        return target.flip();
    }

    /** Creates the complete response to a snapshot list request, with at most {@link Protocol#MAX_OFFERS} offers. */
    public ByteBuffer offered(List<SnapshotOffer> snapshots) {
        if (snapshots.size() > Protocol.MAX_OFFERS) {
            throw new IllegalArgumentException(
                    "A response offers " + snapshots.size() + " snapshots, but the maximum is " + Protocol.MAX_OFFERS);
        }
        ByteBuffer target = ByteBuffer.allocate(SnapshotCodec.responseBytes(snapshots.size()));
        int start = begin(target, MessageKind.OFFERED, Protocol.WHOLE_REQUEST);
        SnapshotCodec.write(snapshots, target);
        seal(target, MessageKind.OFFERED, start);
        return target.flip();
    }

    /** Creates the last message of the response to a command. */
    public ByteBuffer reply(CommandPort.Reply reply) {
        ByteBuffer target = ByteBuffer.allocate(CommandCodec.replyBytes(reply.bytes().length));
        int start = begin(target, MessageKind.REPLY, Protocol.WHOLE_REQUEST);
        CommandCodec.write(reply, target);
        seal(target, MessageKind.REPLY, start);
        return target.flip();
    }

    private int begin(ByteBuffer target, MessageKind kind, int item) {
        int start = target.position();
        keys.writeHeader(target, kind, item, counter);
        target.putLong(sequence++);
        return start;
    }

    private void seal(ByteBuffer target, MessageKind kind, int start) {
        taggers.computeIfAbsent(kind, keys::tagger)
                .update(target, start, target.position())
                .finish(target);
    }
}
