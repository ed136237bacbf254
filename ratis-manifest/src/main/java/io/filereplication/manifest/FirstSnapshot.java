package io.filereplication.manifest;

import io.filereplication.FileEntry;
import java.io.IOException;
import java.io.OutputStream;
import java.util.UUID;

/** Writes the snapshot from which a recovered group starts. Internal: not for applications. */
public final class FirstSnapshot {
    private FirstSnapshot() {}

    /**
     * Writes a snapshot at {@code index} without writer sessions. The group, the round and the log format are those of
     * {@code former}.
     *
     * @param entries in path order, all from before {@code index}
     */
    public static void write(Manifest former, UUID history, long index, Iterable<FileEntry> entries, OutputStream out)
            throws IOException {
        SortedEntries sorted = new SortedEntries();
        for (FileEntry entry : entries) {
            if (!sorted.add(entry)) {
                throw new IllegalArgumentException("The entry " + entry.path() + " is out of order");
            }
        }
        ManifestState state = new ManifestState(index, former.enabledFormat(), former.round(), history).with(sorted);
        new SnapshotWriter(out).write(state.beginCut(), former.group());
        out.flush();
    }
}
