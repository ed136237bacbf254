package io.filereplication;

import java.time.Instant;
import java.util.Arrays;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * An entry of the manifest: one registered file. Immutable.
 *
 * <p>{@link #createdAt()} is set by the proposer, not when the entry is applied, so that it is equal on all nodes.
 * {@link #contentLsn()} is the log position of the last change of the content. {@link #lsn()} is the log position of
 * the last change of any field.
 *
 * <p>A manifest has millions of entries. To save memory, an entry stores its digest and log positions as plain numbers,
 * and its attributes as one array, and creates the objects on demand. A log index must be below 2^47 and an ordinal
 * below 2^16.
 */
public final class FileEntry {
    private static final int INDEX_BITS = 47;
    private static final int ORDINAL_BITS = 16;

    private final FilePath path;
    private final long digest0;
    private final long digest1;
    private final long digest2;
    private final long digest3;
    private final long sizeBytes;
    private final NodeId originNodeId;
    private final long createdAtMillis;
    private final byte[] attributes;
    private final long contentAt;
    private final long at;

    /**
     * Creates an entry.
     *
     * @param sizeBytes at least 0; empty files are allowed
     * @param createdAt stored in milliseconds
     * @param lsn equal to or after {@code contentLsn}
     */
    public FileEntry(
            FilePath path,
            Sha256 sha256,
            long sizeBytes,
            NodeId originNodeId,
            Instant createdAt,
            Attributes attributes,
            Lsn contentLsn,
            Lsn lsn) {
        this.path = Objects.requireNonNull(path, "path");
        this.digest0 = sha256.word0;
        this.digest1 = sha256.word1;
        this.digest2 = sha256.word2;
        this.digest3 = sha256.word3;
        this.sizeBytes = sizeBytes;
        this.originNodeId = Objects.requireNonNull(originNodeId, "originNodeId");
        this.createdAtMillis = createdAt.toEpochMilli();
        this.attributes = Objects.requireNonNull(attributes, "attributes").packed();
        this.contentAt = packed(contentLsn);
        this.at = packed(lsn);
        if (sizeBytes < 0) {
            throw new IllegalArgumentException("Size " + sizeBytes + " of " + path + " is negative");
        }
        if (sizeBytes == 0 && !sha256.equals(Sha256.OF_EMPTY)) {
            throw new IllegalArgumentException("Empty file " + path + " cannot have the SHA-256 " + sha256);
        }
        if (contentLsn.isAfter(lsn)) {
            throw new IllegalArgumentException(
                    "Content lsn " + contentLsn + " of " + path + " is after its lsn " + lsn);
        }
    }

    public FilePath path() {
        return path;
    }

    public Sha256 sha256() {
        return new Sha256(digest0, digest1, digest2, digest3);
    }

    public long sizeBytes() {
        return sizeBytes;
    }

    /** The node that first wrote the file. */
    public NodeId originNodeId() {
        return originNodeId;
    }

    /**
     * The time of the file's last put, by the writer's clock. A put of the same bytes renews the file: this time and
     * {@link #lsn()} advance, and {@link #contentLsn()} stays. A move, a restore and a copy onto the same path keep
     * this time.
     */
    public Instant createdAt() {
        return Instant.ofEpochMilli(createdAtMillis);
    }

    public Attributes attributes() {
        return Attributes.unpack(attributes);
    }

    public Lsn contentLsn() {
        return unpacked(contentAt);
    }

    public Lsn lsn() {
        return unpacked(at);
    }

    /** Returns true if this entry has the given digest and size. */
    public boolean hasContent(Sha256 otherDigest, long otherSizeBytes) {
        return sizeBytes == otherSizeBytes
                && digest0 == otherDigest.word0
                && digest1 == otherDigest.word1
                && digest2 == otherDigest.word2
                && digest3 == otherDigest.word3;
    }

    /** Returns true if both entries have the same digest and size. Their paths may differ. */
    public boolean hasContentOf(FileEntry other) {
        return sizeBytes == other.sizeBytes
                && digest0 == other.digest0
                && digest1 == other.digest1
                && digest2 == other.digest2
                && digest3 == other.digest3;
    }

    private static long packed(Lsn lsn) {
        if (lsn.index() >>> INDEX_BITS != 0 || lsn.ordinal() >>> ORDINAL_BITS != 0) {
            throw new IllegalArgumentException("Lsn " + lsn + " is too large: the limits are 2^" + INDEX_BITS
                    + " log entries and 2^" + ORDINAL_BITS + " operations per entry");
        }
        return lsn.index() << ORDINAL_BITS | lsn.ordinal();
    }

    private static Lsn unpacked(long packed) {
        return new Lsn(packed >>> ORDINAL_BITS, (int) packed & ((1 << ORDINAL_BITS) - 1));
    }

    /** Identifies this content of this path. */
    public FileVersion version() {
        return new FileVersion(path, contentLsn());
    }

    @Override
    public boolean equals(@Nullable Object other) {
        return other instanceof FileEntry that
                && path.equals(that.path)
                && hasContent(that.sha256(), that.sizeBytes)
                && originNodeId.equals(that.originNodeId)
                && createdAtMillis == that.createdAtMillis
                && Arrays.equals(attributes, that.attributes)
                && contentAt == that.contentAt
                && at == that.at;
    }

    @Override
    public int hashCode() {
        return 31 * path.hashCode() + Long.hashCode(at);
    }

    @Override
    public String toString() {
        return version() + " (" + sizeBytes + " bytes, sha256 " + sha256() + ", origin " + originNodeId + ")";
    }
}
