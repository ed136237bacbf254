package io.filereplication.fetch;

import io.filereplication.FileEntry;
import io.filereplication.PrefixDigests;
import io.filereplication.StorageException;
import io.filereplication.disk.PartialFile;
import java.nio.ByteBuffer;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * A partial file that reports received bytes as they are appended, so that the metrics show the progress of a long
 * fetch.
 */
final class MeteredFile implements PartialFile {
    private final PartialFile file;
    private final LongConsumer onAppended;

    MeteredFile(PartialFile file, LongConsumer onAppended) {
        this.file = file;
        this.onAppended = onAppended;
    }

    @Override
    public FileEntry entry() {
        return file.entry();
    }

    @Override
    public long length() {
        return file.length();
    }

    @Override
    public @Nullable PrefixDigests digests() {
        return file.digests();
    }

    @Override
    public int read(ByteBuffer target, long position) throws StorageException {
        return file.read(target, position);
    }

    @Override
    public void append(ByteBuffer... bytes) throws StorageException {
        long count = PartialFile.remaining(bytes);
        file.append(bytes);
        onAppended.accept(count);
    }

    @Override
    public void truncate(long length) throws StorageException {
        file.truncate(length);
    }

    @Override
    public void discard() throws StorageException {
        file.discard();
    }

    @Override
    public void close() {
        file.close();
    }
}
