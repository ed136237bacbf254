package io.filereplication.fetch;

import io.filereplication.FileEntry;
import io.filereplication.NodeId;
import io.filereplication.PrefixHasher;
import io.filereplication.StorageException;
import io.filereplication.disk.PartialFile;
import java.nio.ByteBuffer;
import java.util.Objects;
import java.util.function.BooleanSupplier;
import java.util.function.LongConsumer;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * One file to fetch.
 *
 * @param entry the file to fetch, with its expected digest
 * @param destination receives the bytes. The fetch resumes at its current length, which is 0 or a multiple of the chunk
 *     size
 * @param hasher has hashed exactly the bytes in {@code destination}, before and after the fetch. Do not use it any more after a checksum
 *     mismatch or a failure of this node's disk
 * @param cancelled polled at every frame and every 100 ms. When it returns true, the fetch ends with
 *     {@link FetchException.Kind#CANCELLED}
 * @param stripes further peers that send ranges of a file that is fetched alone, or null. Only failures of the fetch's own peer are its
 *     outcome, except for a checksum mismatch, which is the fault of {@link Stripes#sender}
 * @param end the offset at which the fetch ends: the size of the file, or a chunk boundary of an upload, which may grow meanwhile
 * @param onAppended gets the number of bytes of each append, so that metrics show the progress of a long fetch
 */
public record FetchItem(
        FileEntry entry,
        PartialFile destination,
        PrefixHasher hasher,
        BooleanSupplier cancelled,
        @Nullable Stripes stripes,
        LongSupplier end,
        LongConsumer onAppended) {
    /** Creates an item that comes from one peer. */
    public FetchItem(FileEntry entry, PartialFile destination, PrefixHasher hasher, BooleanSupplier cancelled) {
        this(entry, destination, hasher, cancelled, null, entry::sizeBytes, bytes -> {});
    }

    public FetchItem {
        Objects.requireNonNull(entry, "entry");
        Objects.requireNonNull(cancelled, "cancelled");
        if (hasher.position() != destination.length()) {
            throw new IllegalArgumentException("The hasher of " + entry.version() + " has taken " + hasher.position()
                    + " bytes but " + destination.length() + " are here");
        }
    }

    /** Returns a copy with these stripes. */
    public FetchItem with(@Nullable Stripes others) {
        return new FetchItem(entry, destination, hasher, cancelled, others, end, onAppended);
    }

    /** Returns a copy that ends at the chunk boundary {@code offset}. */
    public FetchItem upTo(LongSupplier offset) {
        return new FetchItem(entry, destination, hasher, cancelled, stripes, offset, onAppended);
    }

    /** Appends verified bytes to the destination, and reports them. */
    public void append(ByteBuffer... parts) throws StorageException {
        long bytes = PartialFile.remaining(parts);
        destination.append(parts);
        onAppended.accept(bytes);
    }

    /** The peer that sent the latest chunk in a fetch from {@code peer}. */
    public NodeId sender(NodeId peer) {
        return stripes == null ? peer : stripes.sender();
    }

    /** The offset, in bytes, at which the fetch resumes. */
    public long offset() {
        return hasher.position();
    }
}
