package io.filereplication.fetch;

import io.filereplication.FileEntry;
import io.filereplication.Internal;
import io.filereplication.NodeId;
import io.filereplication.PrefixDigests;
import io.filereplication.PrefixHasher;
import io.filereplication.StorageException;
import io.filereplication.disk.PartialFile;
import io.filereplication.fetch.FetchException.Kind;
import io.filereplication.log.Reasons;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.util.Objects;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.LongConsumer;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * One file to fetch.
 *
 * @param entry the file to fetch, with its expected digest
 * @param destination receives the bytes. The fetch resumes at its current length, which is 0 or a multiple of the chunk
 *     size
 * @param hasher has hashed exactly the bytes in {@code destination}, before and after the fetch. Do not use it any more
 *     after a checksum mismatch or a failure of this node's disk
 * @param cancelled true once the file is no longer needed. A fetcher polls this, and then fails with
 *     {@link FetchException.Kind#CANCELLED}
 * @param stripes further peers that send ranges of this file in parallel, or null. Their failures do not fail the
 *     fetch, except for a checksum mismatch, which is attributed to {@link Stripes#sender}
 * @param end the offset at which the fetch ends: the size of the file, or a chunk boundary of an upload, which may grow
 *     meanwhile
 * @param onAppended gets the number of bytes of each append, so that metrics show the progress of a long fetch
 * @param onSignOfLife is called about twice a second while the fetch waits for a chunk and its peer is alive
 * @param inline the unverified bytes of the whole file, if the peer has already sent them in its hold request
 */
public record FetchItem(
        FileEntry entry,
        @Internal PartialFile destination,
        @Internal PrefixHasher hasher,
        BooleanSupplier cancelled,
        @Internal @Nullable Stripes stripes,
        @Internal LongSupplier end,
        @Internal LongConsumer onAppended,
        @Internal Consumer<SignOfLife> onSignOfLife,
        @Internal @Nullable ByteBuffer inline) {
    @Internal
    public FetchItem {
        Objects.requireNonNull(entry, "entry");
        Objects.requireNonNull(cancelled, "cancelled");
        if (hasher.position() != destination.length()) {
            throw new IllegalArgumentException("The hasher of " + entry.version() + " has taken " + hasher.position()
                    + " bytes but " + destination.length() + " are here");
        }
    }

    /** Returns a copy that fetches ranges from the peers of {@code others} in parallel. */
    @Internal
    public FetchItem with(@Nullable Stripes others) {
        return new FetchItem(entry, destination, hasher, cancelled, others, end, onAppended, onSignOfLife, inline);
    }

    /** Returns a copy that ends at the chunk boundary {@code offset}. */
    @Internal
    public FetchItem upTo(LongSupplier offset) {
        return new FetchItem(entry, destination, hasher, cancelled, stripes, offset, onAppended, onSignOfLife, inline);
    }

    /** Returns a copy that reports its signs of life to {@code listener}. */
    @Internal
    public FetchItem watchedBy(Consumer<SignOfLife> listener) {
        return new FetchItem(entry, destination, hasher, cancelled, stripes, end, onAppended, listener, inline);
    }

    /** Returns a copy that needs no request, unless {@code bytes} is null. */
    @Internal
    public FetchItem withInline(@Nullable ByteBuffer bytes) {
        return new FetchItem(entry, destination, hasher, cancelled, stripes, end, onAppended, onSignOfLife, bytes);
    }

    /**
     * Reads the rest of the file from {@code in}, which begins at {@link #offset}, and stores it. Reads nothing beyond
     * the size of the entry, and does not close the stream. If the stream fails or ends early, the next fetch continues
     * after the last complete MiB.
     */
    public FetchOutcome receive(InputStream in) {
        long startOffset = offset();
        byte[] chunk = new byte[(int) Math.min(PrefixDigests.CHUNK_BYTES, entry.sizeBytes())];
        try {
            while (offset() < entry.sizeBytes()) {
                int length = (int) Math.min(chunk.length, entry.sizeBytes() - offset());
                if (cancelled.getAsBoolean()) {
                    return failed(Kind.CANCELLED, "the fetch was cancelled", startOffset);
                } else if (in.readNBytes(chunk, 0, length) < length) {
                    return failed(Kind.UNREACHABLE, "the stream ended early", startOffset);
                }
                append(ByteBuffer.wrap(chunk, 0, length));
                hasher.update(ByteBuffer.wrap(chunk, 0, length));
            }
        } catch (IOException e) {
            return failed(Kind.UNREACHABLE, Reasons.of(e), startOffset);
        } catch (StorageException e) {
            return new FetchOutcome.NotStored(e, offset() - startOffset);
        }
        // In a resumed fetch, the corrupt bytes may have come from an earlier peer. So a mismatch counts against this
        // peer only if it sent the whole file.
        Kind mismatchKind = startOffset > 0 ? Kind.BAD_OFFSET : Kind.CHECKSUM_MISMATCH;
        return entry.hasContent(hasher.digestSoFar(), offset())
                ? new FetchOutcome.Received(offset() - startOffset)
                : failed(mismatchKind, "the bytes have another SHA-256", startOffset);
    }

    private FetchOutcome failed(Kind kind, String reason, long startOffset) {
        return new FetchOutcome.Failed(
                new FetchException(kind, entry.version() + ": " + reason), offset() - startOffset);
    }

    /** Appends verified bytes to the destination, and reports them. */
    @Internal
    public void append(ByteBuffer... parts) throws StorageException {
        long bytes = PartialFile.remaining(parts);
        destination.append(parts);
        onAppended.accept(bytes);
    }

    /** The peer that sent the latest chunk in a fetch from {@code peer}. */
    @Internal
    public NodeId sender(NodeId peer) {
        return stripes == null ? peer : stripes.sender();
    }

    /** The offset, in bytes, at which the fetch resumes. */
    public long offset() {
        return hasher.position();
    }
}
