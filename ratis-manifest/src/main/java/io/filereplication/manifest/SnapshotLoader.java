package io.filereplication.manifest;

import io.filereplication.workaround.LogSegments;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.util.List;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.impl.SingleFileSnapshotInfo;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Selects the snapshot from which a node starts: the newest undamaged one, if the log still has all later entries.
 *
 * <p>Damaged snapshots are renamed. If the log does not reach back to the previous snapshot, the start fails with
 * instructions for the operator. Otherwise it would silently miss the purged entries.
 */
record SnapshotLoader(SnapshotFiles files, LogSegments log) {
    private static final Logger LOG = LoggerFactory.getLogger(SnapshotLoader.class);

    /**
     * Loads the newest undamaged snapshot into {@code manifest}. Returns its position, or null if the log must be
     * applied from the beginning.
     */
    @Nullable
    TermIndex loadNewestIntact(Manifest manifest, RaftStorage storage) throws IOException {
        while (true) {
            List<SingleFileSnapshotInfo> candidates = files.newestFirst();
            checkLogReaches(candidates.isEmpty() ? -1 : candidates.get(0).getIndex(), storage);
            if (candidates.isEmpty()) {
                return null;
            }
            SingleFileSnapshotInfo newest = candidates.get(0);
            try {
                load(manifest, newest);
                return newest.getTermIndex();
            } catch (CorruptSnapshotException e) {
                manifest.log()
                        .error(
                                LOG,
                                "snapshot {} is damaged and is renamed; this node tries the previous snapshot",
                                newest.getFile().getPath(),
                                e);
                files.putAside(newest);
            }
        }
    }

    /** Loads a snapshot file. Its content must match the index in its name. */
    static void load(Manifest manifest, SingleFileSnapshotInfo snapshot) throws IOException {
        try (InputStream in = Files.newInputStream(snapshot.getFile().getPath())) {
            manifest.replaceBy(in, snapshot.getIndex());
        }
    }

    /** Checks that the log begins at or before the first entry after {@code index}. */
    private void checkLogReaches(long index, RaftStorage storage) throws IOException {
        boolean reaches = log.isEmpty() ? !files.hasDamaged() : log.start() <= index + 1;
        if (reaches) {
            return;
        }
        throw new IOException(
                "The newest snapshot in " + files.directory() + " is damaged or missing, and "
                        + (index < 0 ? "there is no older one" : "the older one is at index " + index)
                        + ", but the log " + (log.isEmpty() ? "is empty" : "begins only at index " + log.start())
                        + ". Nothing was changed except that the damaged snapshot was renamed. Restore the snapshot from a backup, or"
                        + " remove this node from the group, empty its Raft directory "
                        + storage.getStorageDir().getRoot()
                        + " (not the replicated files) and add it again under a new peer id: the leader then sends it a snapshot");
    }
}
