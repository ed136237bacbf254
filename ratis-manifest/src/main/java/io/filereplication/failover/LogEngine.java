package io.filereplication.failover;

import io.filereplication.FileEntry;
import io.filereplication.Internal;
import io.filereplication.StorageException;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;

/**
 * An engine whose files are one base and the logs that follow it, so that a commit need not compare them. Its
 * {@link #checkpoint} returns only a new base. Each base and each log has a name that no file had before.
 */
@Internal
public interface LogEngine<E> extends OneWriter.Engine<E> {
    /** Takes the log of one commit. */
    @Internal
    @FunctionalInterface
    interface Sink {
        /** Copies {@code log} before it returns. */
        void put(String name, Path log) throws IOException, StorageException;
    }

    /**
     * Passes the writes since the last log or base to {@code sink}, if there are any. Returns false instead if a new
     * base is due.
     */
    boolean addLog(E engine, Sink sink) throws Exception;

    /**
     * Returns the files that {@link #open} has not read, because a private copy included them. They are in order, and
     * as they were when that copy applied them. Never blocks.
     */
    List<FileEntry> skippedFiles(E engine);
}
