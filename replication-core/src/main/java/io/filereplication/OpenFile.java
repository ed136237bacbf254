package io.filereplication;

import java.nio.ByteBuffer;

/**
 * A complete file opened for reading. It shows the same content while it is open, even if its path is replaced or
 * removed. Reads are positional and thread-safe. An interrupt fails only the reads of the interrupted thread, with
 * {@link StorageException.Kind#INTERRUPTED}. Only {@link #close} releases the descriptor and the disk space.
 */
public interface OpenFile extends AutoCloseable {
    FilePath path();

    /** The prefix digests, which authenticate the chunks. The last one is the digest of the whole file. */
    PrefixDigests digests();

    default long sizeBytes() {
        return digests().sizeBytes();
    }

    /**
     * Reads up to {@code target.remaining()} bytes at {@code position}. Returns -1 at the end. An end before
     * {@link #sizeBytes()} means that another program has truncated the file.
     */
    int read(ByteBuffer target, long position) throws StorageException;

    /** Closes the file. Idempotent. */
    @Override
    void close();
}
