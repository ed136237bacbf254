package io.filereplication.store;

import io.filereplication.FileEntry;
import io.filereplication.PrefixDigests;
import io.filereplication.PrefixHasher;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.Disk;
import io.filereplication.disk.FileHasher;
import io.filereplication.disk.FileHasher.Input;
import io.filereplication.disk.Names;
import io.filereplication.disk.SpaceReservations.Reservation;
import io.filereplication.disk.Writeback;
import io.filereplication.store.Recipe.Part;
import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.util.Base64;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A file in {@code partial/} to which local files are appended, with the running hash of its bytes. Every local copy
 * and concatenation is written in this way, and {@link Concatenations} may have begun it before anybody asked for it.
 *
 * <p>One thread at a time writes or closes a concatenation. After a failed append, it can only be closed. The methods
 * that do no I/O are thread-safe, except for {@link #digests}.
 */
final class Concatenation implements AutoCloseable {
    /** The attribute of a part with the CRC32C of its bytes in Base64, which is far cheaper to check than a SHA-256. */
    static final String CRC_ATTRIBUTE = "x-amz-checksum-crc32c";

    private static final Logger LOG = LoggerFactory.getLogger(Concatenation.class);

    /** The name in {@code partial/}. The next start deletes such a file. */
    final String name;

    private final Disk disk;
    private final Writeback writeback;
    private final PartialNames partials;
    private final Consumer<Concatenation> onEnd;
    private final PrefixHasher hasher = new PrefixHasher();
    /** For each content, the index of the last part that has it. */
    private final Map<Sha256, Integer> expected = new ConcurrentHashMap<>();

    private final AtomicInteger count = new AtomicInteger();

    private Disk.@Nullable Writer out;
    private volatile long sizeBytes;
    private volatile Sha256 digest = Sha256.OF_EMPTY;
    private volatile boolean isEnded;

    Concatenation(Disk disk, Writeback writeback, PartialNames partials, Consumer<Concatenation> onEnd) {
        this.disk = disk;
        this.writeback = writeback;
        this.partials = partials;
        this.onEnd = onEnd;
        this.name = partials.beginCopy();
    }

    /** Announces the content of a part, which the {@link Collector} then spares until it is appended. */
    void expect(int index, Sha256 content) {
        expected.merge(content, index, Math::max);
    }

    boolean needs(Sha256 content) {
        return expected.getOrDefault(content, -1) >= count.get();
    }

    /** The number of appended parts. */
    int count() {
        return count.get();
    }

    /** The number of written bytes. */
    long sizeBytes() {
        return sizeBytes;
    }

    /** The SHA-256 of the appended parts. */
    Sha256 digest() {
        return digest;
    }

    PrefixDigests digests() {
        return hasher.digests();
    }

    boolean isEnded() {
        return isEnded;
    }

    /** Returns the file, and creates it at the first call. */
    Disk.Writer open(Reservation space) throws StorageException {
        if (out == null) {
            out = space.create(() -> writeback.write(Names.inPartial(name)));
        }
        return out;
    }

    /**
     * Appends a part of a file whose SHA-256 the caller knows and will compare. Returns false if the part is too short,
     * or if it is the first one and damaged, which the running hash shows for free.
     */
    boolean append(Part part, Input<RuntimeException> in, Reservation space) throws StorageException {
        boolean isFirst = sizeBytes == 0;
        return accept(copy(in, part.sizeBytes(), space, piece -> {})
                && (!isFirst || hasher.digestSoFar().equals(part.sha256())));
    }

    /** Appends a part of a file whose SHA-256 is not known yet. Returns false if the part is damaged. */
    boolean appendChecked(FileEntry part, Input<RuntimeException> in, Reservation space) throws StorageException {
        // Other members may read the file at once, and an idle file must not occupy one of the few direct writers.
        open(space).useCache();
        long start = sizeBytes;
        CRC32C crc = new CRC32C();
        return accept(copy(in, part.sizeBytes(), space, crc::update)
                && ((start > 0 && hasCrc(part, crc)) || digestFrom(start).equals(part.sha256())));
    }

    private boolean accept(boolean isIntact) {
        if (isIntact) {
            digest = hasher.digestSoFar();
            count.incrementAndGet();
        }
        return isIntact;
    }

    /** Ends each write at a chunk boundary, because full chunks can bypass the page cache. */
    private boolean copy(Input<RuntimeException> in, long bytes, Reservation space, Consumer<ByteBuffer> check)
            throws StorageException {
        ByteBuffer buffer = bufferFor(bytes);
        for (long at = 0; at < bytes; ) {
            long toBoundary = PrefixDigests.CHUNK_BYTES - sizeBytes % PrefixDigests.CHUNK_BYTES;
            if (in.read(buffer.clear().limit((int) Math.min(toBoundary, bytes - at)), at) <= 0) {
                return false;
            }
            at += buffer.flip().remaining();
            check.accept(buffer.duplicate());
            hasher.update(buffer.duplicate());
            space.use(buffer.remaining());
            open(space).append(buffer);
            sizeBytes = hasher.position();
        }
        return true;
    }

    private static ByteBuffer bufferFor(long bytes) {
        return ByteBuffer.allocate((int) Math.min(bytes, PrefixDigests.CHUNK_BYTES));
    }

    private static boolean hasCrc(FileEntry part, CRC32C crc) {
        byte[] bytes =
                ByteBuffer.allocate(Integer.BYTES).putInt((int) crc.getValue()).array();
        return Base64.getEncoder()
                .encodeToString(bytes)
                .equals(part.attributes().asMap().get(CRC_ATTRIBUTE));
    }

    /** Hashes the bytes that were written, because a second read of the part could return other ones. */
    private Sha256 digestFrom(long start) throws StorageException {
        if (start == 0) {
            return hasher.digestSoFar();
        }
        Disk.Writer written = Objects.requireNonNull(out);
        MessageDigest sha256 = Sha256.newDigest();
        long bytes = sizeBytes - start;
        FileHasher.<RuntimeException>read(
                (target, at) -> written.read(target, start + at), bytes, bufferFor(bytes), sha256::update, piece -> {});
        return Sha256.of(sha256.digest());
    }

    /** Ends the concatenation, and leaves the open file and its {@link #name} to the caller. */
    void detach() {
        isEnded = true;
        onEnd.accept(this);
    }

    /** Deletes the file, unless it was renamed or detached. Idempotent. */
    @Override
    public void close() {
        if (isEnded) {
            return;
        }
        detach();
        try {
            if (out != null) {
                out.close();
            }
            disk.delete(Names.inPartial(name));
        } catch (StorageException e) {
            LOG.debug("{} cannot be deleted; the next scan deletes it", name, e);
        } finally {
            partials.end(name);
        }
    }
}
