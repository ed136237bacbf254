package io.filereplication.disk;

import io.filereplication.FilePath;
import io.filereplication.OpenFile;
import io.filereplication.PrefixDigests;
import io.filereplication.StorageException;
import java.nio.ByteBuffer;

/** An {@link OpenFile} that reads from a {@link Disk}. Closing it closes {@code in}. */
public record OpenBytes(FilePath path, PrefixDigests digests, Disk.Reader in) implements OpenFile {
    @Override
    public int read(ByteBuffer target, long position) throws StorageException {
        return in.read(target, position);
    }

    @Override
    public void close() {
        in.close();
    }
}
