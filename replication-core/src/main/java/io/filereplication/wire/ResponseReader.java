package io.filereplication.wire;

import io.filereplication.Sha256;
import java.nio.ByteBuffer;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Reads and verifies the response to one request. Each message must have a valid tag for its kind, session and counter,
 * the next sequence number, and a kind that is allowed at this point. The reader therefore detects any changed,
 * dropped, repeated, reordered or truncated message at once.
 *
 * <p>Used by one thread. After an exception, discard the response.
 */
public final class ResponseReader {
    private final SessionKeys keys;
    private final long counter;
    private final MessageKind request;
    /** Number of files in the request. */
    private final int count;
    /** The requested ranges, in a range request. */
    private final List<WantedRange> items;

    private final Map<MessageKind, Tagger> taggers = new EnumMap<>(MessageKind.class);
    private long sequence;
    /** The item that is being received, or was received last; -1 before the first. */
    private int item = -1;
    /** Offset of the item's next frame. Equal to the end of the range when no more frames may follow. */
    private long position;

    private long itemEnd;
    private long frameBytes;
    private boolean over;

    /**
     * Creates the reader for a request of this kind with {@code count} files. {@code items} is empty except in a range
     * request.
     */
    ResponseReader(SessionKeys keys, long counter, MessageKind request, int count, List<WantedRange> items) {
        this.keys = keys;
        this.counter = counter;
        this.request = request;
        this.count = count;
        this.items = items;
    }

    /** Returns true if the response is complete and nothing may follow. */
    public boolean isOver() {
        return over;
    }

    /**
     * Reads the next message of {@code packet}.
     *
     * @throws WireException if the first packet of the response is the uniform rejection, if the message was not sealed
     *     for this position, or if the bytes are not a message that the protocol allows here
     */
    public ResponseMessage next(PacketReader packet) throws WireException {
        if (sequence == 0 && packet.isUnproven()) {
            over = true;
            throw new WireException(
                    WireException.Kind.SESSION_REJECTED, "The peer refused the session of this request");
        }
        FieldReader fields = new FieldReader(packet.peek(Protocol.RESPONSE_HEADER_BYTES));
        if (fields.i32() != Protocol.MAGIC || fields.u8() != keys.version) {
            throw WireException.malformed("A message has the wrong magic number or version");
        }
        MessageKind kind = MessageKind.of(fields.u8());
        int bytes = kind == null ? 0 : headerBytes(kind, packet);
        if (kind == null || bytes == 0) {
            throw WireException.malformed("A message has an unknown kind");
        }
        int place = fields.u16();
        boolean here = fields.sessionId().equals(keys.id) && fields.i64() == counter && fields.i64() == sequence;
        ByteBuffer message = packet.takeContiguous(bytes);
        int tagAt = bytes - Protocol.TAG_BYTES;
        Tagger tagger = taggers.computeIfAbsent(kind, keys::tagger);
        if (!tagger.update(message, 0, tagAt).matches(message, tagAt)) {
            throw WireException.forged(
                    ProofFailure.ANSWER_TAG, "The tag of a message of the kind " + kind + " is wrong");
        }
        if (!here || over) {
            throw WireException.forged(
                    ProofFailure.ANSWER_PLACE,
                    "A message of the kind " + kind + " was repeated, reordered or sent for another request");
        }
        sequence++;
        message.position(Protocol.RESPONSE_HEADER_BYTES);
        return read(kind, place, new FieldReader(message), packet);
    }

    /**
     * Returns the length of the next message without the data of a frame, or 0 if this kind cannot occur in the
     * response to this request.
     */
    private int headerBytes(MessageKind kind, PacketReader packet) throws WireException {
        return switch (kind) {
            case ACKNOWLEDGEMENT -> Protocol.ACKNOWLEDGEMENT_BYTES;
            case REFUSAL -> Protocol.REFUSAL_BYTES;
            case FRAME -> Protocol.FRAME_HEADER_BYTES;
            case WAIT -> Protocol.WAIT_BYTES;
            case TRAILER -> Protocol.TRAILER_BYTES;
            case HELD ->
                request == MessageKind.HOLD
                        ? Protocol.RESPONSE_HEADER_BYTES + count * HoldCodec.RESPONSE_BYTES + Protocol.TAG_BYTES
                        : 0;
            case OFFERED ->
                request == MessageKind.SNAPSHOTS
                        ? SnapshotCodec.responseBytes(packet.peek(SnapshotCodec.RESPONSE_START_BYTES))
                        : 0;
            case REPLY ->
                count == Protocol.WHOLE_REQUEST
                        ? CommandCodec.replyBytes(packet.peek(CommandCodec.REPLY_START_BYTES))
                        : 0;
            case HELLO, HELLO_ANSWER, REQUEST, UNPROVEN, HOLD, SNAPSHOTS -> 0;
        };
    }

    private ResponseMessage read(MessageKind kind, int place, FieldReader fields, PacketReader packet)
            throws WireException {
        return switch (kind) {
            case ACKNOWLEDGEMENT -> acknowledged(place, fields);
            case REFUSAL -> rejected(place, RefusalCode.of(fields.u16()));
            case FRAME -> frame(place, fields, packet);
            case WAIT -> waiting(place);
            case TRAILER -> trailer(place, fields);
            case HELD -> {
                endWith(kind, place);
                yield new ResponseMessage.Held(HoldCodec.readResponses(count, fields));
            }
            case OFFERED -> {
                endWith(kind, place);
                yield new ResponseMessage.Offered(SnapshotCodec.readOffers(fields));
            }
            case REPLY -> {
                endWith(kind, place);
                yield new ResponseMessage.Replied(CommandCodec.readReply(fields));
            }
            case HELLO, HELLO_ANSWER, REQUEST, UNPROVEN, HOLD, SNAPSHOTS ->
                throw WireException.malformed("A message of the kind " + kind + " cannot be part of an answer");
        };
    }

    /** Ends the response with a message that applies to the entire request. */
    private void endWith(MessageKind kind, int place) throws WireException {
        if (place != Protocol.WHOLE_REQUEST) {
            throw WireException.malformed("A message of the kind " + kind + " names item " + place);
        }
        over = true;
    }

    private ResponseMessage acknowledged(int place, FieldReader fields) throws WireException {
        boolean due = place == item + 1 && place < items.size() && position == itemEnd;
        if (!due) {
            throw WireException.malformed("Item " + place + " was acknowledged out of order");
        }
        WantedRange wanted = items.get(place);
        if (fields.i64() != wanted.offset() || fields.i64() != wanted.length()) {
            throw WireException.malformed("Item " + place + " was acknowledged with the wrong range");
        }
        item = place;
        position = wanted.offset();
        itemEnd = wanted.end();
        return new ResponseMessage.Acknowledged(place, fields.sha256());
    }

    private ResponseMessage rejected(int place, @Nullable RefusalCode code) throws WireException {
        if (place == Protocol.WHOLE_REQUEST && item == -1) {
            over = true;
            return new ResponseMessage.AllRejected(code);
        }
        boolean instead = place == item + 1 && place < items.size() && position == itemEnd;
        boolean midway = place == item && position < itemEnd;
        if (!instead && !midway) {
            throw WireException.malformed("Item " + place + " was refused out of order");
        }
        item = place;
        position = itemEnd;
        return new ResponseMessage.Rejected(place, code);
    }

    private ResponseMessage frame(int place, FieldReader fields, PacketReader packet) throws WireException {
        long offset = fields.i64();
        int length = fields.i32();
        Sha256 prefixAtEnd = fields.sha256();
        // A frame ends where a prefix digest exists: at a chunk boundary or at the end of the file.
        long due = Math.min(Protocol.CHUNK_BYTES, itemEnd - position);
        if (place != item || offset != position || length <= 0 || length != due) {
            throw WireException.malformed("A frame of " + length + " bytes of item " + place + " came out of order");
        }
        position += length;
        frameBytes += length;
        return new ResponseMessage.Frame(place, offset, length, prefixAtEnd, packet.take(length));
    }

    private static ResponseMessage waiting(int place) throws WireException {
        if (place != Protocol.WHOLE_REQUEST) {
            throw WireException.malformed("A wait message names item " + place);
        }
        return new ResponseMessage.Wait();
    }

    private ResponseMessage trailer(int place, FieldReader fields) throws WireException {
        if (place != Protocol.WHOLE_REQUEST) {
            throw WireException.malformed("A trailer names item " + place);
        }
        if (item != items.size() - 1 || position != itemEnd || fields.i64() != frameBytes) {
            throw WireException.malformed("The answer was closed before it was complete");
        }
        over = true;
        return new ResponseMessage.Trailer();
    }
}
