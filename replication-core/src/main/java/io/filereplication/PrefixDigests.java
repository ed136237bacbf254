package io.filereplication;

import java.nio.ByteBuffer;
import java.util.Arrays;
import org.jspecify.annotations.Nullable;

/**
 * The SHA-256 of a file up to the end of each chunk. The last digest is that of the whole file.
 *
 * <p>With these digests, a receiver checks every chunk in a single hash pass, and a sender authenticates a chunk
 * without hashing it.
 *
 * <p>A file of {@code n} bytes has {@code ceil(n / CHUNK_BYTES)} chunks; an empty file has none. Immutable. Uses up to
 * 96 bytes of heap per MiB of file.
 */
public final class PrefixDigests {
    /** Chunk size in bytes, fixed by the wire protocol. Only the last chunk of a file is shorter. */
    public static final int CHUNK_BYTES = 1 << 20;

    /** Size of the blocks that a read verifies. Only the last block of a file is shorter. */
    @Internal
    public static final int BLOCK_BYTES = 64 << 10;

    private final byte[] digests;
    private final long sizeBytes;
    /** The CRC32C of each block, or null if they are not known. They follow from the content, so equals omits them. */
    private final @Nullable ByteBuffer checksums;

    private PrefixDigests(byte[] digests, long sizeBytes, @Nullable ByteBuffer checksums) {
        this.checksums = checksums;
        this.digests = digests;
        this.sizeBytes = sizeBytes;
    }

    /**
     * Creates the digests from their stored form, {@code ceil(sizeBytes / CHUNK_BYTES)} times 32 bytes. Rejects any
     * other length.
     */
    public static PrefixDigests of(byte[] digests, long sizeBytes) {
        if (sizeBytes < 0 || digests.length != chunks(sizeBytes) * Sha256.BYTES) {
            throw new IllegalArgumentException(
                    digests.length + " bytes of prefix digests do not fit a file of " + sizeBytes + " bytes");
        }
        return new PrefixDigests(digests.clone(), sizeBytes, null);
    }

    /** Returns these digests with the CRC32C of each block, in four bytes. The caller must not change the bytes. */
    @Internal
    public PrefixDigests withChecksums(ByteBuffer ofBlocks) {
        return new PrefixDigests(digests, sizeBytes, ofBlocks.slice());
    }

    /** Returns the bytes of {@link #withChecksums}, or null if they are not known. */
    @Internal
    public @Nullable ByteBuffer checksums() {
        return checksums == null ? null : checksums.asReadOnlyBuffer();
    }

    /** Number of chunks of a file with {@code sizeBytes} bytes. */
    public static long chunks(long sizeBytes) {
        return (sizeBytes + CHUNK_BYTES - 1) / CHUNK_BYTES;
    }

    /** Size of the file in bytes. */
    public long sizeBytes() {
        return sizeBytes;
    }

    /** The digest of the whole file. */
    public Sha256 whole() {
        return upTo(sizeBytes);
    }

    /** The digest of the bytes before {@code offset}, which must be a chunk boundary or the file's size. */
    public Sha256 upTo(long offset) {
        boolean boundary = offset >= 0 && offset <= sizeBytes && (offset % CHUNK_BYTES == 0 || offset == sizeBytes);
        if (!boundary) {
            throw new IllegalArgumentException(
                    "Offset " + offset + " is not a chunk boundary of a file of " + sizeBytes + " bytes");
        }
        if (offset == 0) {
            return Sha256.OF_EMPTY;
        }
        int at = Math.toIntExact((chunks(offset) - 1) * Sha256.BYTES);
        return Sha256.read(ByteBuffer.wrap(digests, at, Sha256.BYTES));
    }

    /** Returns a copy of all digests in the form that {@link #of} accepts. */
    public byte[] toBytes() {
        return digests.clone();
    }

    @Override
    public boolean equals(@Nullable Object other) {
        return other instanceof PrefixDigests that
                && sizeBytes == that.sizeBytes
                && Arrays.equals(digests, that.digests);
    }

    @Override
    public int hashCode() {
        return Arrays.hashCode(digests);
    }

    @Override
    public String toString() {
        return "prefix digests of " + sizeBytes + " bytes";
    }
}
