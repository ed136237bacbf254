package example.store;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.FollowedViews;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.stream.Collectors;

/** Deletes expired partitions, and merges small files. One node should run it, but two at once only waste work. */
record Compactor(FileReplication files, FollowedViews views, Database database, Duration retention) {
    private static final FilePath STOPPED = FilePath.of("compactor-stopped");
    private static final int MIN_BATCHES = 10;
    private static final int MAX_FILES_PER_CHANGE = 1_000;

    /** Stops compaction and retention on all nodes. After the return, not even a running compaction can commit. */
    void stop() throws Exception {
        try (FileChange change = files.change()) {
            change.write(STOPPED, Attributes.NONE, out -> {}).commit();
        }
    }

    void resume() throws Exception {
        files.delete(STOPPED);
    }

    void runOnce() throws Exception {
        if (files.get(STOPPED) == null) {
            deleteExpired();
            compact();
        }
    }

    /** Reads the manifest instead of a view, because a node with a full disk may have no current view. */
    private void deleteExpired() throws Exception {
        Instant cutoff = Instant.now().minus(retention);
        List<FileEntry> expired = files.list(Partition.PREFIX, null, Integer.MAX_VALUE).stream()
                .filter(file -> Partition.of(file).hasEndedBy(cutoff))
                .limit(MAX_FILES_PER_CHANGE)
                .toList();
        if (!expired.isEmpty()) {
            try (FileChange change = files.change()) {
                deleteAndCommit(change, expired);
            }
        }
    }

    /** Merges the new batches of the current hour, and all files of each hour that has ended. */
    private void compact() throws Exception {
        try (FollowedViews.Lease lease = views.acquireCurrent(StoreServer.TIMEOUT)) {
            var partitions = lease.view().files().stream().collect(Collectors.groupingBy(Partition::of));
            for (Partition partition : partitions.keySet()) {
                boolean hasEnded = partition.hasEndedBy(Instant.now());
                List<FileEntry> inputs = partitions.get(partition).stream()
                        .filter(file -> hasEnded || Partition.isBatch(file))
                        .limit(MAX_FILES_PER_CHANGE)
                        .toList();
                if (inputs.size() >= (hasEnded ? 2 : MIN_BATCHES)) {
                    merge(lease, inputs, partition.newMergedPath());
                }
            }
        }
    }

    private void merge(FollowedViews.Lease lease, List<FileEntry> inputs, FilePath output) throws Exception {
        try (Database.Session session = database.open();
                FileChange change = files.change()) {
            session.readFiles(lease, inputs);
            session.export("FROM points ORDER BY series, time", change, output);
            deleteAndCommit(change, inputs);
        }
    }

    /** The commit fails if another node has merged or deleted an input, or if an operator has stopped the compactor. */
    private static void deleteAndCommit(FileChange change, List<FileEntry> inputs) throws Exception {
        inputs.forEach(input -> change.delete(input.path()).expect(input.path(), input));
        change.expect(STOPPED, null).commit();
    }
}
