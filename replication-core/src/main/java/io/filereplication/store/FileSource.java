package io.filereplication.store;

import io.filereplication.FilePath;
import io.filereplication.OpenFile;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.Arrival;
import org.jspecify.annotations.Nullable;

/** The complete files that this node can send to peers. Thread-safe; the methods block on the disk. */
public interface FileSource {
    /**
     * Opens a complete copy of this content of {@code path} for a peer or another reader that hashes it. Needs no
     * checksums, but waits for a hash if the prefix digests are lost.
     */
    Opening open(FilePath path, Sha256 sha256, long sizeBytes) throws StorageException;

    /** The result of {@link #open}. The opened copy may be published or kept. */
    sealed interface Opening {
        record Opened(OpenFile file) implements Opening {}

        /** There may be a copy, which must be verified first or cannot be read now. The caller should retry soon. */
        record NotReady() implements Opening {}

        record NotHere() implements Opening {}
    }

    /**
     * The file with this content of {@code path} that this node is receiving and relays; null if there is none. Does
     * not block.
     */
    default @Nullable Arrival arrival(FilePath path, Sha256 sha256, long sizeBytes) {
        return null;
    }

    /**
     * Returns true if this node has just failed or declined to store this content, so that no peer should wait for its
     * arrival. Does not block.
     */
    default boolean cannotRelay(FilePath path, Sha256 sha256) {
        return false;
    }

    /**
     * Marks all copies of this content of {@code path} as possibly corrupt. They are hashed before they are used again.
     * Durable on return.
     */
    void doubt(FilePath path, Sha256 sha256) throws StorageException;
}
