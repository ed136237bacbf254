package io.filereplication;

import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.security.DigestException;
import java.security.MessageDigest;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;

/**
 * A running SHA-256 of a file that also records the digest at each chunk boundary, and the CRC32C of each block. One
 * pass yields the digest of the whole file and its {@link PrefixDigests}.
 *
 * <p>Not thread-safe. Each pull, put or verification has its own hasher.
 */
@Internal
public final class PrefixHasher {
    private static final int PIECE_BYTES = 16 * 1024;
    /**
     * Direct memory is copied here to be hashed. Otherwise, the JDK allocates an array for each file, and copies that
     * array at each digest.
     */
    private static final ThreadLocal<byte[]> PIECE = ThreadLocal.withInitial(() -> new byte[PIECE_BYTES]);

    private final MessageDigest running = Sha256.newDigest();
    private final ByteArrayOutputStream boundaries = new ByteArrayOutputStream();
    private final CRC32C block = new CRC32C();
    private final ByteArrayOutputStream checksums = new ByteArrayOutputStream();
    private long position;
    /** Cached digest up to {@link #position}, because callers read it several times in a row. Null if not computed. */
    private @Nullable Sha256 soFar = Sha256.OF_EMPTY;

    /** Adds the remaining bytes of {@code bytes} and moves its position to its limit. */
    public void update(ByteBuffer bytes) {
        int limit = bytes.limit();
        while (bytes.position() < limit) {
            int toBoundary = PrefixDigests.BLOCK_BYTES - (int) (position % PrefixDigests.BLOCK_BYTES);
            int take = Math.min(toBoundary, limit - bytes.position());
            hash(bytes, take);
            soFar = null;
            position += take;
            if (take == toBoundary) {
                checksums.writeBytes(checksumOfBlock());
                block.reset();
            }
            if (position % PrefixDigests.CHUNK_BYTES == 0) {
                boundaries.writeBytes(digestSoFar().toBytes());
            }
        }
    }

    private void hash(ByteBuffer bytes, int count) {
        if (bytes.hasArray()) {
            hash(bytes.array(), bytes.arrayOffset() + bytes.position(), count);
            bytes.position(bytes.position() + count);
            return;
        }
        byte[] piece = PIECE.get();
        for (int left = count; left > 0; ) {
            int part = Math.min(left, piece.length);
            bytes.get(piece, 0, part);
            hash(piece, 0, part);
            left -= part;
        }
    }

    private void hash(byte[] bytes, int offset, int count) {
        running.update(bytes, offset, count);
        block.update(bytes, offset, count);
    }

    private byte[] checksumOfBlock() {
        return ByteBuffer.allocate(Integer.BYTES).putInt((int) block.getValue()).array();
    }

    /** Number of bytes hashed so far. */
    public long position() {
        return position;
    }

    /** The digest of all bytes so far. More bytes may follow. */
    public Sha256 digestSoFar() {
        Sha256 known = soFar == null ? digest() : soFar;
        soFar = known;
        return known;
    }

    private Sha256 digest() {
        try {
            MessageDigest copy = (MessageDigest) running.clone();
            byte[] digest = new byte[Sha256.BYTES];
            copy.digest(digest, 0, digest.length);
            return Sha256.of(digest);
        } catch (CloneNotSupportedException | DigestException e) {
            throw new IllegalStateException(
                    "This Java cannot clone a SHA-256 digest; use a JDK whose SHA-256 supports clone()", e);
        }
    }

    /** The prefix digests of a file that ends here, with the checksums of its blocks. */
    public PrefixDigests digests() {
        byte[] last = position % PrefixDigests.BLOCK_BYTES == 0 ? new byte[0] : checksumOfBlock();
        ByteBuffer all = ByteBuffer.allocate(checksums.size() + last.length);
        return prefixes()
                .withChecksums(all.put(checksums.toByteArray()).put(last).flip());
    }

    private PrefixDigests prefixes() {
        byte[] known = boundaries.toByteArray();
        if (position % PrefixDigests.CHUNK_BYTES == 0) {
            return PrefixDigests.of(known, position);
        }
        ByteBuffer all = ByteBuffer.allocate(known.length + Sha256.BYTES).put(known);
        digestSoFar().write(all);
        return PrefixDigests.of(all.array(), position);
    }
}
