package io.filereplication.store;

import io.filereplication.StorageException;
import java.nio.ByteBuffer;

/** The bytes of a running put. Used by one thread at a time. */
public interface PutFile extends AutoCloseable {
    /** Appends all remaining bytes. */
    void write(ByteBuffer bytes) throws StorageException;

    /** Returns the complete file, which is not durable yet. Call this once. */
    PendingFile finish();

    /** Deletes the bytes, unless {@link #finish} succeeded. Idempotent. */
    @Override
    void close();
}
