package io.filereplication.s3;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.s3.S3Exception.Code;
import io.filereplication.write.WriteOrder;
import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.util.Arrays;
import java.util.Base64;
import java.util.EnumMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * The content of a request with its checksums: in memory, or on the disk as a put that is not committed. Not
 * thread-safe.
 */
final class Body implements AutoCloseable {
    static final long MAX_FILE_BYTES = 5L << 30;
    /** Enough for 10,000 parts with their checksums, and for 1,000 long keys. */
    static final int MAX_DOCUMENT_BYTES = 4 << 20;
    /**
     * Documents up to this size need no budget, because the number of connections limits them. A read may not send
     * more.
     */
    static final int SMALL_DOCUMENT_BYTES = 16 * 1024;

    /** Fewer bytes are hashed faster than they are handed to another thread. */
    private static final int MIN_PARALLEL_BYTES = 128 * 1024;

    private final FileReplication files;
    private final Executor hashing;
    private final Set<Checksum> requested;
    private final Map<Checksum, Checksum.Running> running = new EnumMap<>(Checksum.class);
    private final Map<Checksum, byte[]> results = new EnumMap<>(Checksum.class);
    private byte[] memory = new byte[0];
    private @Nullable FileChange change;
    private FileChange.@Nullable NewFile file;
    private long sizeBytes;

    /** Creates a body in memory. It computes the MD5, the CRC32C, the SHA-256, and the {@code requested} checksums. */
    Body(FileReplication files, Executor hashing, Set<Checksum> requested) {
        this.files = files;
        this.hashing = hashing;
        this.requested = requested;
        running.put(Checksum.MD5, Checksum.MD5.begin());
        running.put(Checksum.CRC32C, Checksum.CRC32C.begin());
        for (Checksum each : requested) {
            if (each != Checksum.SHA256) {
                running.computeIfAbsent(each, Checksum::begin);
            }
        }
    }

    /** Sends the bytes to the disk, as the next content of {@code path}. Call this before the first write. */
    void streamTo(FilePath path, long declaredBytes) throws StorageException {
        change = WriteOrder.asBlocking(files.change());
        try {
            file = change.create(path, Math.max(0, declaredBytes));
        } catch (Throwable e) {
            close();
            throw e;
        }
    }

    /** Appends {@code pieces}. Blocks. */
    void write(List<ByteBuffer> pieces) throws StorageException {
        long bytes = pieces.stream().mapToLong(ByteBuffer::remaining).sum();
        CompletableFuture<Void> md5 = CompletableFuture.runAsync(
                () -> update(Checksum.MD5, pieces), bytes < MIN_PARALLEL_BYTES ? Runnable::run : hashing);
        try {
            for (Checksum each : running.keySet()) {
                if (each != Checksum.MD5) {
                    update(each, pieces);
                }
            }
            if (file == null && sizeBytes + bytes > memory.length) {
                memory = Arrays.copyOf(
                        memory, (int) Math.max(sizeBytes + bytes, Math.min(2 * sizeBytes, MAX_DOCUMENT_BYTES)));
            }
            for (ByteBuffer piece : pieces) {
                if (file == null) {
                    piece.get(piece.position(), memory, (int) sizeBytes, piece.remaining());
                } else {
                    file.write(piece.duplicate());
                }
                sizeBytes += piece.remaining();
            }
        } finally {
            // The caller reuses the buffers.
            md5.join();
        }
    }

    private void update(Checksum checksum, List<ByteBuffer> pieces) {
        Consumer<ByteBuffer> update =
                Objects.requireNonNull(running.get(checksum)).update();
        pieces.forEach(piece -> update.accept(piece.duplicate()));
    }

    void finish() throws StorageException {
        running.forEach((checksum, each) -> results.put(checksum, each.result().get()));
        if (file == null) {
            MessageDigest digest = Sha256.newDigest();
            digest.update(bytes());
            results.put(Checksum.SHA256, digest.digest());
        } else {
            results.put(Checksum.SHA256, file.finish(Attributes.NONE).toBytes());
        }
    }

    byte[] checksum(Checksum algorithm) {
        return Objects.requireNonNull(results.get(algorithm));
    }

    /** The requested checksums in Base64, without the MD5. */
    Map<Checksum, String> checksums() {
        Map<Checksum, String> all = new EnumMap<>(Checksum.class);
        requested.forEach(each -> all.put(each, Base64.getEncoder().encodeToString(checksum(each))));
        all.remove(Checksum.MD5);
        return all;
    }

    ETag etag() {
        return ETag.of(HexFormat.of().formatHex(checksum(Checksum.MD5)), Sha256.of(checksum(Checksum.SHA256)));
    }

    long sizeBytes() {
        return sizeBytes;
    }

    boolean isInMemory() {
        return file == null;
    }

    /** The bytes of a body in memory. */
    ByteBuffer bytes() {
        return ByteBuffer.wrap(memory, 0, (int) sizeBytes);
    }

    /** Returns a change that puts the body. The caller closes it. A body on the disk can be put only once. */
    FileChange put(FilePath path, Attributes attributes) throws S3Exception, StorageException {
        if (file == null) {
            change = WriteOrder.asBlocking(files.change());
            try (FileChange.NewFile copy = change.create(path, sizeBytes)) {
                copy.write(bytes());
                copy.finish(attributes);
            }
        }
        if (change == null) {
            throw Code.SLOW_DOWN.because(
                    "Another client wrote the key at the same time, and nothing was written: retry");
        }
        FileChange taken = change.attributes(path, attributes);
        change = null;
        return taken;
    }

    /** Deletes bytes that were not committed. Blocks. */
    @Override
    public void close() {
        if (file != null) {
            file.close();
        }
        if (change != null) {
            change.close();
        }
    }
}
