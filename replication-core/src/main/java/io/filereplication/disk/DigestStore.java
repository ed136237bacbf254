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
 * Stores the prefix digests of files, one digest file per content, named by its SHA-256. Files of at most one chunk
 * need no digest file.
 *
 * <pre>
 *   0        magic "FRPREFIX"          8 bytes
 *   8        format version            int, 1
 *  12        size of the file          long
 *  20        digests                   32 bytes for each chunk
 *  20 + 32n  CRC32C of all before      int
 * </pre>
 *
 * <p>Digest files are not fsynced. A damaged or outdated one is detected by its checksum or by the last digest, and is
 * rebuilt.
 */
public final class DigestStore {
    private static final long MAGIC = 0x4652505245464958L;
    private static final int VERSION = 1;
    private static final int HEADER_BYTES = 20;

    /** Maximum size of the cache in bytes. The latest entry always stays. */
    private static final long MAX_READ_LAST_BYTES = 4 << 20;

    private final Disk disk;
    /** Cache of recently read digests, because a large file is requested in many ranges. Guarded by itself. */
    private final Map<Sha256, PrefixDigests> readLast = new LinkedHashMap<>(16, 0.75f, true);

    private long readLastBytes;

    public DigestStore(Disk disk) {
        this.disk = disk;
    }

    private static String nameOf(Sha256 sha256) {
        return Names.DIGESTS + "/" + sha256.hex();
    }

    /** Returns the prefix digests of the file with this digest and size, or null if they must be rebuilt. */
    @Nullable
    public PrefixDigests find(Sha256 sha256, long sizeBytes) throws StorageException {
        if (sizeBytes == 0) {
            return PrefixDigests.of(new byte[0], 0);
        }
        if (sizeBytes <= PrefixDigests.CHUNK_BYTES) {
            return PrefixDigests.of(sha256.toBytes(), sizeBytes);
        }
        PrefixDigests known = readLast(sha256);
        if (known != null) {
            return known.sizeBytes() == sizeBytes ? known : null;
        }
        PrefixDigests read = read(sha256, sizeBytes);
        if (read != null) {
            remember(sha256, read);
        }
        return read;
    }

    private @Nullable PrefixDigests read(Sha256 sha256, long sizeBytes) throws StorageException {
        long length = HEADER_BYTES + PrefixDigests.chunks(sizeBytes) * Sha256.BYTES + Integer.BYTES;
        try (Disk.Reader in = disk.read(nameOf(sha256))) {
            if (in == null || in.stamp().sizeBytes() != length) {
                return null;
            }
            ByteBuffer file = ByteBuffer.allocate(Math.toIntExact(length));
            return RecordCodec.fill(in, file, 0) ? parse(file.array(), sha256, sizeBytes) : null;
        }
    }

    private static @Nullable PrefixDigests parse(byte[] bytes, Sha256 sha256, long sizeBytes) {
        ByteBuffer file = ByteBuffer.wrap(bytes);
        int end = bytes.length - Integer.BYTES;
        boolean intact = file.getLong() == MAGIC
                && file.getInt() == VERSION
                && file.getLong() == sizeBytes
                && file.getInt(end) == RecordCodec.crc(file.slice(0, end));
        if (!intact) {
            return null;
        }
        PrefixDigests digests = PrefixDigests.of(Arrays.copyOfRange(bytes, HEADER_BYTES, end), sizeBytes);
        return digests.whole().equals(sha256) ? digests : null;
    }

    private @Nullable PrefixDigests readLast(Sha256 sha256) {
        synchronized (readLast) {
            return readLast.get(sha256);
        }
    }

    private void remember(Sha256 sha256, PrefixDigests digests) {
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
        return PrefixDigests.chunks(digests.sizeBytes()) * Sha256.BYTES;
    }

    /** Stores {@code digests} on the disk. */
    public void save(PrefixDigests digests) throws StorageException {
        if (digests.sizeBytes() <= PrefixDigests.CHUNK_BYTES || isStored(digests)) {
            return;
        }
        byte[] bytes = digests.toBytes();
        ByteBuffer file = ByteBuffer.allocate(HEADER_BYTES + bytes.length + Integer.BYTES);
        file.putLong(MAGIC).putInt(VERSION).putLong(digests.sizeBytes()).put(bytes);
        file.putInt(RecordCodec.crc(file.slice(0, file.position()))).flip();
        forget(digests.whole());
        String name = nameOf(digests.whole());
        try (Disk.Writer out = disk.write(name)) {
            // Equal files share this one. Writing the same bytes in place cannot damage it, even if the write fails.
            out.write(file, 0);
            out.truncate(file.capacity());
        }
    }

    private boolean isStored(PrefixDigests digests) {
        try {
            return digests.equals(read(digests.whole(), digests.sizeBytes()));
        } catch (StorageException e) {
            return false;
        }
    }

    /** Deletes the digests of this content. If another file has the same content, its digests are rebuilt. */
    public void drop(Sha256 sha256, long sizeBytes) throws StorageException {
        if (sizeBytes > PrefixDigests.CHUNK_BYTES) {
            forget(sha256);
            disk.delete(nameOf(sha256));
        }
    }

    /** Deletes the digests of each content that {@code isWanted} rejects. */
    public void retainOnly(Predicate<Sha256> isWanted) throws StorageException {
        for (String name : disk.list(Names.DIGESTS)) {
            if (Names.isOwn(Names.DIGESTS, name) && !isWanted.test(Sha256.parse(name))) {
                drop(Sha256.parse(name), Long.MAX_VALUE);
            }
        }
    }
}
