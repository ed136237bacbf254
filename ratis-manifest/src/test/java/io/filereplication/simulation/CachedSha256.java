package io.filereplication.simulation;

import java.security.MessageDigest;
import java.security.MessageDigestSpi;
import java.security.NoSuchAlgorithmException;
import java.security.Provider;
import java.security.Security;
import java.util.Arrays;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.zip.CRC32;
import java.util.zip.CRC32C;

/**
 * A SHA-256 that remembers its state after each block of input. The nodes hash equal bytes many times, which takes half
 * of a seed's time on a processor without SHA instructions. Two CRCs identify a block, so the digests are the real ones
 * unless an attacker chooses the bytes.
 */
final class CachedSha256 extends MessageDigestSpi implements Cloneable {
    private static final String ALGORITHM = "SHA-256";
    private static final int BLOCK_BYTES = 16 << 10;
    /** Shorter inputs are hashed faster than they are looked up. */
    private static final int MIN_CACHED_BYTES = 256;

    private static final int MAX_STATES = 30_000;
    private static final byte[] NONE = {};
    private static final MessageDigest EMPTY = real();
    /** The states are never updated, and are compared by identity. */
    private static final Map<Step, MessageDigest> STATES = new ConcurrentHashMap<>();

    private MessageDigest state = EMPTY;
    /** The bytes after the last complete block. */
    private byte[] pending = NONE;

    private int pendingBytes;

    private record Step(MessageDigest before, int length, long crcs) {}

    /** Makes this class the SHA-256 of the process. Digests that exist already stay as they are. Idempotent. */
    static void install() {
        Security.insertProviderAt(new Installed(), 1);
    }

    private static final class Installed extends Provider {
        private static final long serialVersionUID = 1;

        Installed() {
            super("Simulation", "1", "A cached SHA-256");
            putService(new Service(this, "MessageDigest", ALGORITHM, CachedSha256.class.getName(), null, null) {
                @Override
                public Object newInstance(Object parameter) {
                    return new CachedSha256();
                }
            });
        }
    }

    private static MessageDigest real() {
        try {
            return MessageDigest.getInstance(ALGORITHM);
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException(e);
        }
    }

    @Override
    protected void engineUpdate(byte input) {
        engineUpdate(new byte[] {input}, 0, 1);
    }

    @Override
    protected void engineUpdate(byte[] input, int offset, int length) {
        for (int at = offset; at < offset + length; ) {
            int count = Math.min(offset + length - at, BLOCK_BYTES - pendingBytes);
            if (count == BLOCK_BYTES) {
                state = after(input, at, count);
            } else {
                append(input, at, count);
            }
            at += count;
        }
    }

    private void append(byte[] input, int offset, int length) {
        if (pendingBytes + length > pending.length) {
            pending = Arrays.copyOf(pending, Math.min(BLOCK_BYTES, 2 * pendingBytes + length));
        }
        System.arraycopy(input, offset, pending, pendingBytes, length);
        pendingBytes += length;
        if (pendingBytes == BLOCK_BYTES) {
            state = after(pending, 0, BLOCK_BYTES);
            pendingBytes = 0;
        }
    }

    private MessageDigest after(byte[] input, int offset, int length) {
        CRC32 one = new CRC32();
        CRC32C other = new CRC32C();
        one.update(input, offset, length);
        other.update(input, offset, length);
        Step step = new Step(state, length, one.getValue() << Integer.SIZE | other.getValue());
        MessageDigest next = STATES.get(step);
        if (next == null) {
            next = copy(state);
            next.update(input, offset, length);
            if (STATES.size() >= MAX_STATES) {
                STATES.clear();
            }
            STATES.put(step, next);
        }
        return next;
    }

    private static MessageDigest copy(MessageDigest state) {
        try {
            return (MessageDigest) state.clone();
        } catch (CloneNotSupportedException e) {
            throw new IllegalStateException(e);
        }
    }

    @Override
    protected byte[] engineDigest() {
        byte[] digest = pendingBytes < MIN_CACHED_BYTES
                ? copy(state).digest(Arrays.copyOf(pending, pendingBytes))
                : copy(after(pending, 0, pendingBytes)).digest();
        engineReset();
        return digest;
    }

    @Override
    protected int engineGetDigestLength() {
        return EMPTY.getDigestLength();
    }

    @Override
    protected void engineReset() {
        state = EMPTY;
        pendingBytes = 0;
    }

    @Override
    public Object clone() throws CloneNotSupportedException {
        CachedSha256 copy = (CachedSha256) super.clone();
        copy.pending = Arrays.copyOf(pending, pendingBytes);
        return copy;
    }
}
