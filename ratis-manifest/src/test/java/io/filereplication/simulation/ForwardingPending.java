package io.filereplication.simulation;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.Arrival;
import io.filereplication.store.PendingFile;
import io.filereplication.store.PutFile;
import java.nio.ByteBuffer;
import java.util.function.BiConsumer;
import java.util.function.UnaryOperator;

/** A pending file that does what another one does. */
class ForwardingPending implements PendingFile {
    private final PendingFile file;

    ForwardingPending(PendingFile file) {
        this.file = file;
    }

    /** A put whose complete file is passed through {@code wrap}. */
    static PutFile after(PutFile put, UnaryOperator<PendingFile> wrap) {
        return new PutFile() {
            @Override
            public void write(ByteBuffer bytes) throws StorageException {
                put.write(bytes);
            }

            @Override
            public void offer(BiConsumer<Sha256, Arrival> onChunk) {
                put.offer(onChunk);
            }

            @Override
            public PendingFile finish() {
                return wrap.apply(put.finish());
            }

            @Override
            public void close() {
                put.close();
            }
        };
    }

    @Override
    public FilePath path() {
        return file.path();
    }

    @Override
    public Sha256 sha256() {
        return file.sha256();
    }

    @Override
    public long sizeBytes() {
        return file.sizeBytes();
    }

    @Override
    public boolean syncBytes() {
        return file.syncBytes();
    }

    @Override
    public void sync() throws StorageException {
        file.sync();
    }

    @Override
    public void requireIntact() throws StorageException {
        file.requireIntact();
    }

    @Override
    public void registered(FileEntry entry) {
        file.registered(entry);
    }

    @Override
    public void close() {
        file.close();
    }
}
