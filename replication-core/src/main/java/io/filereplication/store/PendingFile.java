package io.filereplication.store;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Sha256;
import io.filereplication.StorageException;

/**
 * A complete file that this process is registering. Peers can fetch it. The file is not deleted before it is closed.
 */
public interface PendingFile extends AutoCloseable {
    FilePath path();

    Sha256 sha256();

    long sizeBytes();

    /**
     * Fsyncs the file and closes its descriptor, which is the first half of {@link #sync}. Several files can then share
     * the second half, the fsync of their directory. Blocks. A failure is reported by {@link #sync}. Another thread may
     * call this at any time, and it has no effect on a closed file.
     *
     * @return false after a failure
     */
    boolean syncBytes();

    /**
     * Makes the file a durable, kept file. Call this before the registration. Blocks. If it fails, the bytes are
     * deleted, and the file can only be closed. Has no effect after the first success.
     */
    void sync() throws StorageException;

    /**
     * Throws if another program has modified the file, which is possible if it is also linked at a published path. Call
     * this before each proposal. Stats the file only if it has another hard link.
     */
    void requireIntact() throws StorageException;

    /**
     * Tells the store under which entry this file was registered. The store would otherwise miss the registration if it
     * arrives in a snapshot. Call this before {@link #close}.
     */
    void registered(FileEntry entry);

    /**
     * Releases the file. Call this when the outcome of the registration is known. The bytes are deleted if no log entry
     * can need them any more. Blocks briefly. Idempotent.
     */
    @Override
    void close();
}
