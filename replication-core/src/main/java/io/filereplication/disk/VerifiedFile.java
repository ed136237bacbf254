package io.filereplication.disk;

import static io.filereplication.PrefixDigests.BLOCK_BYTES;

import io.filereplication.FileEntry;
import io.filereplication.FileNotLocalException;
import io.filereplication.FilePath;
import io.filereplication.OpenFile;
import io.filereplication.PrefixDigests;
import io.filereplication.PrefixHasher;
import io.filereplication.StorageException;
import java.io.InputStream;
import java.lang.ref.Reference;
import java.lang.ref.SoftReference;
import java.nio.ByteBuffer;
import java.nio.IntBuffer;
import java.nio.channels.SeekableByteChannel;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * An open file that compares each block with its checksum before a read returns any byte of it. A file of one chunk has
 * no stored checksums, so its first read computes them, and compares the SHA-256. Thread-safe.
 */
public final class VerifiedFile implements OpenFile {
    private record Block(long start, ByteBuffer bytes) {}

    private static final Reference<Block> NO_BLOCK = new SoftReference<>(null);

    private final FileEntry entry;
    private final OpenFile file;
    private final DigestStore store;
    private final Runnable repair;
    private final AtomicBoolean isReported = new AtomicBoolean();
    private volatile PrefixDigests digests;
    private volatile boolean isClosed;
    /** Serves the reads that belong to no stream or channel. */
    private final Cursor positional = new Cursor();

    /**
     * @param digests those of {@code file}; {@linkplain DigestStore#isComplete complete}
     * @param repair runs in the first read that finds damage
     */
    public VerifiedFile(FileEntry entry, OpenFile file, PrefixDigests digests, DigestStore store, Runnable repair) {
        this.entry = entry;
        this.file = file;
        this.digests = digests;
        this.store = store;
        this.repair = repair;
    }

    /** Returns the failure of an operation that has found this node's copy damaged. */
    public static StorageException damaged(FileEntry entry) {
        return new StorageException(
                "This node's copy of " + entry.version() + " is damaged and is fetched again: retry later",
                new FileNotLocalException(entry.version(), "it is damaged"));
    }

    /** Returns true for a failure from {@link #damaged}. */
    public static boolean isDamage(StorageException failure) {
        return failure.getCause() instanceof FileNotLocalException;
    }

    @Override
    public int read(ByteBuffer target, long position) throws StorageException {
        return positional.read(target, position);
    }

    @Override
    public InputStream newInputStream(long position, long length) {
        return new Cursor().newInputStream(position, length);
    }

    @Override
    public SeekableByteChannel newChannel() {
        return new Cursor().newChannel();
    }

    /**
     * The file as one reader sees it. Each stream and channel has its own, so that they do not evict each other's
     * block.
     */
    private final class Cursor implements OpenFile {
        /**
         * The verified block that was last read in part, because the next read continues in it. Soft, because thousands
         * of slow clients can each keep a file open.
         */
        private volatile Reference<Block> partlyRead = NO_BLOCK;

        @Override
        public int read(ByteBuffer target, long position) throws StorageException {
            if (position < 0 || target.isReadOnly() || !target.hasRemaining()) {
                return file.read(target, position); // rejects the arguments, or returns no byte
            }
            int wanted = (int) Math.min(target.remaining(), Math.max(0, sizeBytes() - position));
            int count = 0;
            while (count < wanted) {
                int more = readSome(target.slice(target.position() + count, wanted - count), position + count);
                if (more == 0) {
                    break;
                }
                count += more;
            }
            target.position(target.position() + count);
            return count == 0 ? -1 : count;
        }

        /**
         * Reads complete blocks, or a part of one. Returns the number of bytes, which is 0 if the file was truncated.
         */
        private int readSome(ByteBuffer target, long position) throws StorageException {
            int offset = (int) (position % BLOCK_BYTES);
            boolean reachesEnd = position + target.remaining() == sizeBytes();
            int inBlocks = reachesEnd ? target.remaining() : target.remaining() / BLOCK_BYTES * BLOCK_BYTES;
            if (offset == 0 && inBlocks > 0) {
                return readBlocks(target.limit(inBlocks), position) ? inBlocks : 0;
            }
            long start = position - offset;
            Block block = partlyRead.get();
            boolean mustFail = isClosed || Thread.currentThread().isInterrupted(); // even if the block is in memory
            if (block == null || block.start() != start || mustFail) {
                block = new Block(start, ByteBuffer.allocate((int) Math.min(BLOCK_BYTES, sizeBytes() - start)));
                if (!readBlocks(block.bytes(), start)) {
                    return 0;
                }
                partlyRead = new SoftReference<>(block);
            }
            int count = Math.min(target.remaining(), block.bytes().capacity() - offset);
            target.put(block.bytes().array(), offset, count);
            return count;
        }

        @Override
        public FilePath path() {
            return file.path();
        }

        @Override
        public PrefixDigests digests() {
            return digests;
        }

        @Override
        public void close() {
            partlyRead = NO_BLOCK;
            VerifiedFile.this.close();
        }
    }

    /** Fills {@code blocks} with verified bytes. Returns false if the file was truncated. */
    private boolean readBlocks(ByteBuffer blocks, long start) throws StorageException {
        while (blocks.hasRemaining()) {
            if (file.read(blocks, start + blocks.position()) < 0) {
                return false;
            }
        }
        blocks.flip();
        ByteBuffer known = digests.checksums();
        IntBuffer checksums = (known != null ? known : computeChecksums(blocks.duplicate())).asIntBuffer();
        checksums.position((int) (start / BLOCK_BYTES));
        for (int at = 0; at < blocks.limit(); at += BLOCK_BYTES) {
            ByteBuffer block = blocks.slice(at, Math.min(BLOCK_BYTES, blocks.limit() - at));
            requireIntact(RecordCodec.crc(block) == checksums.get());
        }
        return true;
    }

    private ByteBuffer computeChecksums(ByteBuffer alreadyRead) throws StorageException {
        PrefixHasher hasher = new PrefixHasher();
        if (alreadyRead.remaining() == sizeBytes()) {
            hasher.update(alreadyRead);
        } else {
            FileHasher.read(file::read, sizeBytes(), ByteBuffer.allocate(BLOCK_BYTES), hasher::update, piece -> {});
        }
        PrefixDigests found = hasher.digests();
        requireIntact(found.equals(digests));
        store.remember(found);
        digests = found;
        return Objects.requireNonNull(found.checksums());
    }

    private void requireIntact(boolean isIntact) throws StorageException {
        if (!isIntact) {
            // Only once, because this open file stays damaged after its path has been repaired.
            if (isReported.compareAndSet(false, true)) {
                repair.run();
            }
            throw damaged(entry);
        }
    }

    @Override
    public FilePath path() {
        return file.path();
    }

    @Override
    public FileEntry entry() {
        return entry;
    }

    @Override
    public PrefixDigests digests() {
        return digests;
    }

    @Override
    public void close() {
        isClosed = true;
        positional.partlyRead = NO_BLOCK;
        file.close();
    }
}
