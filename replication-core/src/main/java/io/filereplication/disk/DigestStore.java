package io.filereplication.disk;

import io.filereplication.PrefixDigests;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Stores the prefix digests of files in {@code digests/}, and the checksums of their blocks in {@code checksums/}. Each
 * directory has one file per content, named by its SHA-256. Files of at most one chunk need neither.
 *
 * <pre>
 *   magic                     8 bytes, "FRPREFIX" in digests/ and "FRBLOCKS" in checksums/
 *   format version            int, 1
 *   size of the file          long
 *   in digests/               32 bytes for each chunk but the last
 *   in checksums/             the CRC32C of each block, an int
 *   SHA-256 of the file       32 bytes
 *   CRC32C of all before      int
 * </pre>
 *
 * <p>These files are not fsynced. A damaged or outdated one is detected by its last two fields. Like an unreadable one,
 * it counts as missing until the content is hashed again.
 */
public final class DigestStore {
    private static final int VERSION = 1;
    private static final int HEADER_BYTES = 20;

    /** Maximum size of the cache in bytes. The latest entry always stays. */
    private static final long MAX_READ_LAST_BYTES = 12 << 20;
    /** The heap of an entry of the cache, without its digests and checksums. */
    private static final int ENTRY_BYTES = 256;
    /** A file up to this size is not cached, because hashing it costs little more than opening it. */
    private static final int MAX_UNCACHED_BYTES = 16 << 10;

    private enum Kind {
        PREFIXES(Names.DIGESTS, 0x4652505245464958L),
        CHECKSUMS(Names.CHECKSUMS, 0x4652424c4f434b53L);

        final String directory;
        final long magic;

        Kind(String directory, long magic) {
            this.directory = directory;
            this.magic = magic;
        }

        String nameOf(Sha256 sha256) {
            return directory + "/" + sha256.hex();
        }

        /** The length of the body, which lies between the header and the CRC32C, and so ends with the SHA-256. */
        int bodyBytes(long sizeBytes) {
            long blocks = (sizeBytes + PrefixDigests.BLOCK_BYTES - 1) / PrefixDigests.BLOCK_BYTES;
            return Math.toIntExact(
                    this == PREFIXES
                            ? PrefixDigests.chunks(sizeBytes) * Sha256.BYTES
                            : blocks * Integer.BYTES + Sha256.BYTES);
        }
    }

    private final Disk disk;
    private final boolean storesChecksums;
    /** Cache of recently read digests, because a large file is requested in many ranges. Guarded by itself. */
    private final Map<Sha256, PrefixDigests> readLast = new LinkedHashMap<>(16, 0.75f, true);

    private long readLastBytes;

    /** Creates a store without checksums, for files that only peers read. */
    public DigestStore(Disk disk) {
        this(disk, false);
    }

    private DigestStore(Disk disk, boolean storesChecksums) {
        this.disk = disk;
        this.storesChecksums = storesChecksums;
    }

    public static DigestStore withChecksums(Disk disk) {
        return new DigestStore(disk, true);
    }

    /**
     * Returns the prefix digests of the file with this digest and size, or null if they must be rebuilt. They may lack
     * their checksums, which a peer does not need.
     */
    @Nullable
    public PrefixDigests find(Sha256 sha256, long sizeBytes) throws StorageException {
        if (sizeBytes == 0) {
            return PrefixDigests.of(new byte[0], 0);
        }
        PrefixDigests known = sizeBytes <= MAX_UNCACHED_BYTES ? null : readLast(sha256);
        if (known != null && known.sizeBytes() == sizeBytes) {
            return known;
        }
        if (sizeBytes <= PrefixDigests.CHUNK_BYTES) {
            return PrefixDigests.of(sha256.toBytes(), sizeBytes);
        }
        PrefixDigests stored = load(sha256, sizeBytes);
        if (stored != null) {
            remember(stored);
        }
        return stored;
    }

    /** Returns true if a {@link VerifiedFile} can use these digests. */
    public static boolean isComplete(@Nullable PrefixDigests digests) {
        return digests != null && (digests.checksums() != null || digests.sizeBytes() <= PrefixDigests.CHUNK_BYTES);
    }

    /** Returns true if the disk has everything that this content needs. Does not use or fill the cache. */
    public boolean hasStored(Sha256 sha256, long sizeBytes) throws StorageException {
        return sizeBytes <= PrefixDigests.CHUNK_BYTES || isComplete(load(sha256, sizeBytes));
    }

    private @Nullable PrefixDigests load(Sha256 sha256, long sizeBytes) throws StorageException {
        byte[] prefixes = read(Kind.PREFIXES, sha256, sizeBytes);
        if (prefixes == null) {
            return null;
        }
        PrefixDigests stored = PrefixDigests.of(prefixes, sizeBytes);
        byte[] checksums = storesChecksums ? read(Kind.CHECKSUMS, sha256, sizeBytes) : null;
        return checksums == null
                ? stored
                : stored.withChecksums(ByteBuffer.wrap(checksums, 0, checksums.length - Sha256.BYTES));
    }

    /** Returns the body of a stored file, or null if the file is missing, damaged or unreadable. */
    private byte @Nullable [] read(Kind kind, Sha256 sha256, long sizeBytes) throws StorageException {
        int end = HEADER_BYTES + kind.bodyBytes(sizeBytes);
        try (Disk.Reader in = disk.read(kind.nameOf(sha256))) {
            if (in == null || in.stamp().sizeBytes() != end + Integer.BYTES) {
                return null;
            }
            byte[] bytes = new byte[end + Integer.BYTES];
            ByteBuffer file = ByteBuffer.wrap(bytes);
            boolean intact = RecordCodec.fill(in, file.duplicate(), 0)
                    && file.getLong() == kind.magic
                    && file.getInt() == VERSION
                    && file.getLong() == sizeBytes
                    && Sha256.read(file.position(end - Sha256.BYTES)).equals(sha256)
                    && file.getInt(end) == RecordCodec.crc(file.slice(0, end));
            return intact ? Arrays.copyOfRange(bytes, HEADER_BYTES, end) : null;
        } catch (StorageException e) {
            if (e.kind() == StorageException.Kind.INTERRUPTED) {
                throw e;
            }
            return null;
        }
    }

    private @Nullable PrefixDigests readLast(Sha256 sha256) {
        synchronized (readLast) {
            return readLast.get(sha256);
        }
    }

    /** Caches the digests. This saves the next reader a hash if the disk does not have them. */
    public void remember(PrefixDigests digests) {
        if (digests.sizeBytes() <= MAX_UNCACHED_BYTES) {
            return;
        }
        Sha256 sha256 = digests.whole();
        synchronized (readLast) {
            forget(sha256);
            readLast.put(sha256, digests);
            readLastBytes += bytesOf(digests);
            Iterator<PrefixDigests> oldest = readLast.values().iterator();
            while (readLastBytes > MAX_READ_LAST_BYTES && readLast.size() > 1) {
                readLastBytes -= bytesOf(oldest.next());
                oldest.remove();
            }
        }
    }

    private void forget(Sha256 sha256) {
        synchronized (readLast) {
            PrefixDigests known = readLast.remove(sha256);
            readLastBytes -= known == null ? 0 : bytesOf(known);
        }
    }

    private static long bytesOf(PrefixDigests digests) {
        long checksumBytes = digests.checksums() == null ? 0 : Kind.CHECKSUMS.bodyBytes(digests.sizeBytes());
        return ENTRY_BYTES + checksumBytes + Kind.PREFIXES.bodyBytes(digests.sizeBytes());
    }

    /** Stores {@code digests} on the disk, and then their checksums. */
    public void save(PrefixDigests digests) throws StorageException {
        if (digests.sizeBytes() <= MAX_UNCACHED_BYTES) {
            return;
        }
        forget(digests.whole());
        if (digests.sizeBytes() <= PrefixDigests.CHUNK_BYTES) {
            return;
        }
        write(Kind.PREFIXES, digests, digests.toBytes());
        ByteBuffer checksums = digests.checksums();
        if (storesChecksums && checksums != null) {
            ByteBuffer body = ByteBuffer.allocate(Kind.CHECKSUMS.bodyBytes(digests.sizeBytes()));
            digests.whole().write(body.put(checksums));
            write(Kind.CHECKSUMS, digests, body.array());
        }
    }

    private void write(Kind kind, PrefixDigests digests, byte[] body) throws StorageException {
        if (Arrays.equals(body, read(kind, digests.whole(), digests.sizeBytes()))) {
            return;
        }
        ByteBuffer file = ByteBuffer.allocate(HEADER_BYTES + body.length + Integer.BYTES);
        file.putLong(kind.magic).putInt(VERSION).putLong(digests.sizeBytes()).put(body);
        file.putInt(RecordCodec.crc(file.slice(0, file.position()))).flip();
        try (Disk.Writer out = disk.write(kind.nameOf(digests.whole()))) {
            // Equal files share this one. Writing the same bytes in place cannot damage it, even if the write fails.
            out.write(file, 0);
            out.truncate(file.capacity());
        }
    }

    /** Deletes the digests and checksums of this content. If another file has the same content, they are rebuilt. */
    public void drop(Sha256 sha256, long sizeBytes) throws StorageException {
        if (sizeBytes > PrefixDigests.CHUNK_BYTES) {
            forget(sha256);
            disk.delete(Kind.PREFIXES.nameOf(sha256));
            if (storesChecksums) {
                disk.delete(Kind.CHECKSUMS.nameOf(sha256));
            }
        }
    }

    /** Deletes the digests and checksums of each content that {@code isWanted} rejects. */
    public void retainOnly(Predicate<Sha256> isWanted) throws StorageException {
        for (Kind kind : Kind.values()) {
            for (String name : disk.list(kind.directory)) {
                if (Names.isOwn(kind.directory, name) && !isWanted.test(Sha256.parse(name))) {
                    drop(Sha256.parse(name), Long.MAX_VALUE);
                }
            }
        }
    }
}
