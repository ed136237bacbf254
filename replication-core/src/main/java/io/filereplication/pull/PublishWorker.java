package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.StorageException;
import io.filereplication.store.PublishedFile;
import io.filereplication.store.PullStore;
import io.filereplication.store.PullStore.Changed;
import io.filereplication.store.PullStore.Outcome;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Has the store rename kept files to their paths, in one switch. The workers that fetch do not publish, because the
 * files of a change must appear together, and many files can share one fsync. Blocks on the disk, and has no state.
 */
final class PublishWorker {
    private static final Logger LOG = LoggerFactory.getLogger(PublishWorker.class);
    private static final Outcome NOT_BEGUN = new Outcome(PullStore.Result.NOT_BEGUN, null);

    /**
     * The effect of one switch.
     *
     * @param removed the paths that have lost their file
     * @param isComplete true if all paths of a change have changed
     */
    record Result(Map<FileEntry, Outcome> outcomes, List<FilePath> removed, boolean isComplete, long begunNanos) {}

    private final PullParts parts;
    private final PullStore files;

    PublishWorker(PullParts parts) {
        this.parts = parts;
        this.files = parts.files();
    }

    static String describe(StorageException failure) {
        return "cannot publish the file: " + failure.getMessage();
    }

    /**
     * Publishes files that are not part of a multi-file change. The store checks the manifest again for each. Calls
     * {@code report} once, whatever happens.
     */
    void publish(List<FileEntry> entries, Consumer<Result> report) {
        run(entries, List.of(), () -> files.publish(entries), report);
    }

    /**
     * Publishes the files of a change and removes its deleted ones, all or none. Calls {@code report} once, whatever
     * happens.
     */
    void publish(PendingChanges.State change, Consumer<Result> report) {
        List<FileEntry> entries = change.files();
        List<FilePath> deleted = change.removed();
        run(
                entries,
                deleted,
                () -> files.change(entries, deleted, () -> parts.changes().isUnfinished(change)),
                report);
    }

    private void run(List<FileEntry> entries, List<FilePath> deleted, Supplier<Changed> step, Consumer<Result> report) {
        long startNanos = parts.nanoTime();
        Changed changed = new Changed(List.of(), List.of(), false);
        try {
            changed = step.get();
        } catch (RuntimeException e) {
            parts.log().error(LOG, "publishing files failed unexpectedly; will retry", e);
        } finally {
            report.accept(result(entries, deleted, changed, startNanos));
        }
    }

    private Result result(List<FileEntry> entries, List<FilePath> deleted, Changed changed, long startNanos) {
        Map<FileEntry, Outcome> outcomes = new LinkedHashMap<>();
        for (int i = 0; i < entries.size(); i++) {
            Outcome outcome = i < changed.files().size() ? changed.files().get(i) : NOT_BEGUN;
            outcomes.put(entries.get(i), outcome);
            StorageException failure = outcome.failure();
            if (failure != null && failure.kind() != StorageException.Kind.NO_ROOM) {
                parts.counters()
                        .storageFailure(
                                LOG,
                                "cannot publish {}; will retry",
                                entries.get(i).version(),
                                failure);
            }
        }
        boolean isComplete = changed.hasChanged()
                && outcomes.values().stream().allMatch(Outcome::isAtPath)
                && (files.distrust() != null || deleted.stream().allMatch(path -> files.published(path) == null));
        return new Result(
                outcomes, changed.removed().stream().map(PublishedFile::path).toList(), isComplete, startNanos);
    }
}
