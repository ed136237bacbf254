package io.filereplication.store;

import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.Arrival;
import java.nio.ByteBuffer;
import java.util.function.BiConsumer;

/** The bytes of a running put. Used by one thread at a time. */
public interface PutFile extends AutoCloseable {
    /** Appends all remaining bytes. */
    void write(ByteBuffer bytes) throws StorageException;

    /**
     * Lets other members prefetch the completed chunks while the put is still being written. Call this before the first
     * write. Nothing is offered while the bytes so far match the start of a published file with this path or size,
     * because the members probably have that content.
     *
     * @param onChunk gets the id and the bytes of the upload after each chunk, on the writing thread. An abandoned put
     *     withdraws its bytes
     */
    void offer(BiConsumer<Sha256, Arrival> onChunk);

    /** Returns the complete file, which is not durable yet. Call this once. */
    PendingFile finish();

    /** Deletes the bytes, unless {@link #finish} succeeded. Idempotent. */
    @Override
    void close();
}
