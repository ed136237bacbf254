package io.filereplication.loopback;

import io.filereplication.FileEntry;
import io.filereplication.NodeId;
import io.filereplication.PrefixDigests;
import io.filereplication.StorageException;
import io.filereplication.disk.Arrival;
import io.filereplication.disk.PartialFile;
import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/** A partial file in memory. A test can make appends fail. */
public final class MemoryPartialFile implements PartialFile {
    private final FileEntry entry;
    private final ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    private @Nullable StorageException failure;
    private boolean usesCache;

    /** Creates a file that already contains the first {@code length} bytes of {@code begin}. */
    public MemoryPartialFile(FileEntry entry, byte[] begin, int length) {
        this.entry = entry;
        bytes.write(begin, 0, length);
    }

    /** Makes every later append throw {@code e}. */
    public void failWith(StorageException e) {
        failure = e;
    }

    public boolean usesCache() {
        return usesCache;
    }

    @Override
    public void useCache() {
        usesCache = true;
    }

    public byte[] content() {
        return bytes.toByteArray();
    }

    @Override
    public FileEntry entry() {
        return entry;
    }

    @Override
    public @Nullable PrefixDigests digests() {
        return null;
    }

    @Override
    public long length() {
        return bytes.size();
    }

    @Override
    public int read(ByteBuffer target, long position) {
        int left = (int) (bytes.size() - position);
        int count = Math.min(left, target.remaining());
        if (left <= 0) {
            return -1;
        }
        target.put(bytes.toByteArray(), (int) position, count);
        return count;
    }

    @Override
    public void append(ByteBuffer... parts) throws StorageException {
        if (failure != null) {
            throw failure;
        }
        for (ByteBuffer more : parts) {
            byte[] taken = new byte[more.remaining()];
            more.get(taken);
            bytes.writeBytes(taken);
        }
    }

    @Override
    public void bypassCache() {}

    @Override
    public @Nullable Arrival relay(Predicate<NodeId> isFor) {
        return null;
    }

    @Override
    public void truncate(long length) {
        byte[] all = bytes.toByteArray();
        bytes.reset();
        bytes.write(all, 0, (int) length);
    }

    @Override
    public void discard() {
        bytes.reset();
    }

    @Override
    public void close() {}
}
