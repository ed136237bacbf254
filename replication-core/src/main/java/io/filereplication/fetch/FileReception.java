package io.filereplication.fetch;

import io.filereplication.FileEntry;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.fetch.FetchException.Kind;
import io.filereplication.wire.Protocol;
import io.filereplication.wire.ResponseMessage;
import java.nio.ByteBuffer;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** Receives one file. Hashes each chunk, compares the hash, and only then appends the chunk. */
final class FileReception {
    private final NodeId peer;
    private final FetchItem item;
    private final long startOffset;
    private @Nullable FetchOutcome outcome;
    private boolean acknowledged;

    FileReception(NodeId peer, FetchItem item) {
        this.peer = peer;
        this.item = item;
        this.startOffset = item.offset();
        if (startOffset > entry().sizeBytes()) {
            failed(
                    Kind.BAD_OFFSET,
                    startOffset + " bytes of " + entry().version() + " are here, but the file has only "
                            + entry().sizeBytes());
        } else if (startOffset == entry().sizeBytes()) {
            // No bytes are missing, for example because the file is empty, so no request is needed.
            finishWithoutThePeer();
        } else if (startOffset % Protocol.CHUNK_BYTES != 0) {
            failed(Kind.BAD_OFFSET, "The partial bytes of " + entry().version() + " do not end at a chunk boundary");
        }
    }

    FileEntry entry() {
        return item.entry();
    }

    /** The number of bytes that this node already has. */
    long position() {
        return item.hasher().position();
    }

    /** The offset at which the fetch ends; see {@link FetchItem#end}. */
    long end() {
        return item.end().getAsLong();
    }

    boolean isOver() {
        return outcome != null;
    }

    /** The outcome. If the exchange ended before the file had one, {@code otherwise} is the failure. */
    FetchOutcome outcomeOr(FetchException otherwise) {
        return outcome != null ? outcome : new FetchOutcome.Failed(otherwise, received());
    }

    long received() {
        // After a failed write, the file may be shorter than at the start.
        return Math.max(0, item.destination().length() - startOffset);
    }

    void failed(FetchException reason) {
        if (outcome == null) {
            outcome = new FetchOutcome.Failed(reason, received());
        }
    }

    private void failed(Kind kind, String message) {
        failed(new FetchException(kind, message));
    }

    void pollCancelled() {
        if (outcome == null && item.cancelled().getAsBoolean()) {
            failed(Kind.CANCELLED, "The fetch of " + entry().version() + " was cancelled");
        }
    }

    void onSignOfLife(SignOfLife sign) {
        item.onSignOfLife().accept(sign);
    }

    /** The peer has the file. {@code prefix} is the peer's digest of all bytes before the requested range. */
    void acknowledged(Sha256 prefix) {
        if (isOver()) {
            return;
        }
        if (!continues(prefix)) {
            // At the first acknowledgement of a resumed fetch, the local partial file may be the corrupt side. In all
            // other cases, the peer's digests are inconsistent.
            if (acknowledged || position() == 0) {
                failed(Kind.CHECKSUM_MISMATCH, peer + " sent contradictory checksums of " + entry().version());
            } else {
                failed(
                        Kind.BAD_OFFSET,
                        "The " + position() + " partial bytes of " + entry().version() + " do not match the copy of "
                                + peer);
            }
        }
        acknowledged = true;
    }

    /** Returns true if {@code prefix} is the digest of the bytes that are here. */
    boolean continues(Sha256 prefix) {
        return item.hasher().digestSoFar().equals(prefix);
    }

    /** Handles the bytes of an authentic frame. The frame must begin where the last one ended. */
    void frame(NodeId sender, ResponseMessage.Frame frame) {
        if (isOver()) {
            return;
        }
        if (frame.offset() != position()) {
            failed(
                    Kind.UNREACHABLE,
                    sender + " sent " + entry().version() + " from offset " + frame.offset() + " instead of "
                            + position());
            return;
        }
        for (ByteBuffer part : frame.data()) {
            item.hasher().update(part.duplicate());
        }
        boolean last = position() == entry().sizeBytes();
        if (!continues(frame.prefixAtEnd()) || (last && !frame.prefixAtEnd().equals(entry().sha256()))) {
            failed(
                    Kind.CHECKSUM_MISMATCH,
                    sender + " sent bytes of " + entry().version() + " that do not match the checksum");
            return;
        }
        try {
            item.append(frame.data().toArray(ByteBuffer[]::new));
        } catch (StorageException e) {
            outcome = new FetchOutcome.NotStored(e, received());
            return;
        }
        if (position() == end()) {
            outcome = new FetchOutcome.Received(received());
        }
    }

    /** Handles the item's inline bytes like the only frame of the file. The server has charged their bandwidth. */
    void receiveInline() {
        ByteBuffer inline = item.inline();
        if (inline != null) {
            List<ByteBuffer> bytes = List.of(inline.duplicate());
            frame(peer, new ResponseMessage.Frame(0, 0, inline.remaining(), entry().sha256(), bytes));
        }
    }

    private void finishWithoutThePeer() {
        if (item.hasher().digestSoFar().equals(entry().sha256())) {
            outcome = new FetchOutcome.Received(0);
        } else {
            failed(Kind.BAD_OFFSET, "The partial bytes of " + entry().version() + " do not match the checksum");
        }
    }
}
