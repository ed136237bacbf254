package io.filereplication.manifest;

import io.filereplication.GroupId;
import java.io.IOException;
import java.io.OutputStream;

/**
 * The manifest at one log index. Another thread can write the snapshot while later entries are applied. Close it after
 * use: until then, the manifest keeps the old value of everything that changes.
 */
public final class ManifestSnapshot implements AutoCloseable {
    private final ManifestState state;
    private final SnapshotCut cut;
    private final GroupId group;
    private final Runnable beforeWrite;

    ManifestSnapshot(ManifestState state, SnapshotCut cut, GroupId group, Runnable beforeWrite) {
        this.state = state;
        this.cut = cut;
        this.group = group;
        this.beforeWrite = beforeWrite;
    }

    /** The log index of the snapshot. */
    public long index() {
        return cut.index();
    }

    /**
     * Writes the snapshot on the calling thread, which must not be the apply thread. Throws
     * {@link java.io.InterruptedIOException} if the thread is interrupted. Flushes {@code out}, but does not close it
     * or make anything durable.
     */
    public void writeTo(OutputStream out) throws IOException {
        beforeWrite.run();
        new SnapshotWriter(out).write(cut, group);
        out.flush();
    }

    @Override
    public void close() {
        state.endCut(cut);
    }
}
