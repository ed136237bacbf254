package io.filereplication;

import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.util.HexFormat;
import org.jspecify.annotations.Nullable;

/** A SHA-256 digest: 32 bytes, shown as 64 lower-case hexadecimal digits. */
public final class Sha256 {
    /** Length in bytes. */
    public static final int BYTES = 32;
    /** The digest of an empty file. */
    public static final Sha256 OF_EMPTY =
            Sha256.parse("e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855");

    /** Template that is cloned for each new digest. Looking up the algorithm takes longer than hashing a short name. */
    private static final MessageDigest FRESH = Hashes.digest("SHA-256");

    final long word0;
    final long word1;
    final long word2;
    final long word3;

    private Sha256(ByteBuffer bytes) {
        this(bytes.getLong(), bytes.getLong(), bytes.getLong(), bytes.getLong());
    }

    /**
     * Creates a digest from four big-endian words. For callers that store millions of digests without an object for
     * each.
     */
    Sha256(long word0, long word1, long word2, long word3) {
        this.word0 = word0;
        this.word1 = word1;
        this.word2 = word2;
        this.word3 = word3;
    }

    /** Creates a digest from its 32 bytes. */
    public static Sha256 of(byte[] digest) {
        if (digest.length != BYTES) {
            throw new IllegalArgumentException("A SHA-256 digest has " + BYTES + " bytes, not " + digest.length);
        }
        return new Sha256(ByteBuffer.wrap(digest));
    }

    /**
     * Reads the next 32 bytes of {@code source}. Throws {@link java.nio.BufferUnderflowException} if there are fewer.
     */
    public static Sha256 read(ByteBuffer source) {
        ByteBuffer bytes = source.slice(source.position(), source.remaining());
        Sha256 digest = new Sha256(bytes);
        source.position(source.position() + BYTES);
        return digest;
    }

    /** Parses 64 lower-case hexadecimal digits. No other form is accepted. */
    public static Sha256 parse(String hex) {
        boolean wellFormed = hex.length() == 2 * BYTES
                && hex.chars().allMatch(c -> (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f'));
        if (!wellFormed) {
            throw new IllegalArgumentException(
                    "SHA-256 '" + Utf8.printable(hex) + "' is not 64 lower-case hexadecimal digits");
        }
        return of(HexFormat.of().parseHex(hex));
    }

    /** Creates a SHA-256 of the JVM's first provider, or of the JDK if that provider is Bouncy Castle's slow one. */
    public static MessageDigest newDigest() {
        try {
            return (MessageDigest) FRESH.clone();
        } catch (CloneNotSupportedException e) {
            throw new IllegalStateException(
                    "This Java cannot clone a SHA-256 digest; use a JDK whose SHA-256 supports clone()", e);
        }
    }

    /** Appends the 32 bytes to {@code target}. */
    public void write(ByteBuffer target) {
        target.putLong(word0).putLong(word1).putLong(word2).putLong(word3);
    }

    /** Returns the 32 bytes in a new array. */
    public byte[] toBytes() {
        byte[] bytes = new byte[BYTES];
        write(ByteBuffer.wrap(bytes));
        return bytes;
    }

    /** The 64 lower-case hexadecimal digits. */
    public String hex() {
        return HexFormat.of().formatHex(toBytes());
    }

    @Override
    public boolean equals(@Nullable Object other) {
        return other instanceof Sha256 that
                && word0 == that.word0
                && word1 == that.word1
                && word2 == that.word2
                && word3 == that.word3;
    }

    @Override
    public int hashCode() {
        return Long.hashCode(word0);
    }

    @Override
    public String toString() {
        return hex();
    }
}
