package io.filereplication.wire;

import io.filereplication.CommandPort;
import io.filereplication.HoldAnswer;
import io.filereplication.Sha256;
import io.filereplication.SnapshotOffer;
import java.nio.ByteBuffer;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** A verified message of a response. Items are numbered from 0 in the order of the request. */
public sealed interface ResponseMessage {
    /**
     * The peer has the file and sends its bytes next.
     *
     * @param prefix digest of the file's bytes before the requested offset
     */
    record Acknowledged(int item, Sha256 prefix) implements ResponseMessage {}

    /**
     * The peer rejects the item, or aborts its transfer.
     *
     * @param code the reason, or null if this build does not know it
     */
    record Rejected(int item, @Nullable RefusalCode code) implements ResponseMessage {}

    /** The peer rejects the entire request. The response ends here. */
    record AllRejected(@Nullable RefusalCode code) implements ResponseMessage {}

    /**
     * The next bytes of a file. Do not trust them before a digest up to their end equals {@code prefixAtEnd}.
     *
     * @param data slices of the packet's memory
     */
    record Frame(int item, long offset, int length, Sha256 prefixAtEnd, List<ByteBuffer> data)
            implements ResponseMessage {}

    /** The only message of the response to a hold request: one result for each file, in order. */
    record Held(List<HoldAnswer> files) implements ResponseMessage {}

    /** The only message of the response to a snapshot list request. */
    record Offered(List<SnapshotOffer> snapshots) implements ResponseMessage {}

    /** The last message of the response to a command. */
    record Replied(CommandPort.Reply reply) implements ResponseMessage {}

    /** A keep-alive: the peer is still preparing the next message. */
    record Wait() implements ResponseMessage {}

    /** The response is complete. */
    record Trailer() implements ResponseMessage {}
}
