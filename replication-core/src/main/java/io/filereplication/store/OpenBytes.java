package io.filereplication.store;

import io.filereplication.FilePath;
import io.filereplication.OpenFile;
import io.filereplication.PrefixDigests;
import io.filereplication.StorageException;
import io.filereplication.disk.Disk;
import java.nio.ByteBuffer;

/** A complete file that is open for reading: published, kept, or of an unfinished put. */
record OpenBytes(FilePath path, PrefixDigests digests, Disk.Reader in) implements OpenFile {
    @Override
    public int read(ByteBuffer target, long position) throws StorageException {
        return in.read(target, position);
    }

    @Override
    public void close() {
        in.close();
    }
}
