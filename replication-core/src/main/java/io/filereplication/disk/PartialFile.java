package io.filereplication.disk;

import io.filereplication.FileEntry;
import io.filereplication.NodeId;
import io.filereplication.PrefixDigests;
import io.filereplication.StorageException;
import java.nio.ByteBuffer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * A registered file that is being received. The file name contains the digest, so that two contents never mix. The
 * bytes survive {@link #close()} and a restart. Used by one thread at a time.
 */
public interface PartialFile extends AutoCloseable {
    FileEntry entry();

    /**
     * The digests if the complete file is already here, for example because it was put on this node. No other call is
     * needed then. Otherwise null.
     */
    @Nullable
    PrefixDigests digests();

    /** Number of received bytes. They are not verified and may be damaged after a crash. */
    long length();

    /**
     * Reads up to {@code target.remaining()} bytes at {@code position}. Returns their number, or -1 at the end. Bytes
     * that an earlier attempt left must be read before the file is kept: if an fsync of them may have failed, the read
     * rewrites them.
     */
    int read(ByteBuffer target, long position) throws StorageException;

    /** Appends all remaining bytes of {@code parts}. */
    void append(ByteBuffer... parts) throws StorageException;

    /** See {@link Disk.Writer#bypassCache}. */
    void bypassCache();

    /** See {@link Disk.Writer#useCache}. */
    void useCache();

    /** The number of remaining bytes in {@code parts}. */
    static long remaining(ByteBuffer... parts) {
        long bytes = 0;
        for (ByteBuffer part : parts) {
            bytes += part.remaining();
        }
        return bytes;
    }

    /**
     * Offers the file to the peers that {@code isFor} accepts, while it arrives. Call this at most once.
     *
     * @return gets the progress of the verification; null if this file cannot be relayed
     */
    @Nullable
    Arrival relay(Predicate<NodeId> isFor);

    /** Shortens the file to {@code length} bytes, at most {@link #length()}. */
    void truncate(long length) throws StorageException;

    /**
     * Throws an {@link IllegalArgumentException} unless the file has its full length, and {@code found} are the digests
     * of its entry.
     */
    default void requireComplete(PrefixDigests found) {
        if (!entry().hasContent(found.whole(), found.sizeBytes()) || length() != found.sizeBytes()) {
            throw new IllegalArgumentException(
                    this + " with " + length() + " bytes and digest " + found.whole() + " is not " + entry());
        }
    }

    /** Deletes the bytes and closes the file. */
    void discard() throws StorageException;

    /** Closes the file and keeps the bytes for a later attempt. Idempotent. */
    @Override
    void close();
}
