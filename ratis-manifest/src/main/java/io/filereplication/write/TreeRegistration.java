package io.filereplication.write;

import io.filereplication.ChangeRefusedException;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication.TreeResult;
import io.filereplication.InvalidFilePathException;
import io.filereplication.ManifestView;
import io.filereplication.OutcomeUnknownException;
import io.filereplication.StorageException;
import io.filereplication.log.Reasons;
import io.filereplication.store.PutStore;
import io.filereplication.store.PutStore.Unregistrable;
import io.filereplication.time.Scheduler;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Registers many files that are already in place, in batches. The files of a batch share fsyncs and log entries, but
 * each file succeeds or fails independently. Thread-safe.
 *
 * <p>Each file is a change of its own. In one large change, a bad file would fail the others, all nodes would wait for
 * the last file, and programs would get all files in one event.
 */
final class TreeRegistration implements PutStore.Found {
    /** Maximum number of files in a batch. */
    static final int BATCH_FILES = 1_000;
    /**
     * A batch ends with the file that reaches this size. After an interruption, an unfinished batch is hashed again.
     */
    static final long BATCH_BYTES = 64L << 20;
    /**
     * Number of batches in progress. While some are registered, others are hashed. One worker stays free for other
     * changes.
     */
    private static final int AT_ONCE = LocalNode.WORKERS - 1;

    private static final int REPORTED_FAILURES = 100;

    private final Scheduler scheduler;
    private final ManifestView manifest;
    private final Predicate<String> selects;
    private final Registry registry;
    private final CompletableFuture<TreeResult> done = new CompletableFuture<>();

    // Guarded by this.
    private final Deque<List<FilePath>> batches = new ArrayDeque<>();
    private final Map<FilePath, Throwable> failures = new LinkedHashMap<>();
    private List<FilePath> last = new ArrayList<>();
    private long lastBytes;
    private int running;
    private long registered;
    private long skipped;
    private long failed;
    /** The changes that were begun, and have no result yet. */
    private long unfinished;
    /** True once a change has succeeded, or has ended with an unknown outcome. */
    private boolean mayHaveEffect;

    private @Nullable ChangeRefusedException refusal;

    /** Registers files. */
    @FunctionalInterface
    interface Registry {
        /** Hashes the files, and commits them through {@code tree}. Returns a future for each file, in order. */
        List<CompletableFuture<FileEntry>> register(TreeRegistration tree, List<FilePath> paths);
    }

    TreeRegistration(Scheduler scheduler, ManifestView manifest, Predicate<String> selects, Registry registry) {
        this.scheduler = scheduler;
        this.manifest = manifest;
        this.selects = selects;
        this.registry = registry;
    }

    /** Completes when each file was registered, was skipped or has failed. */
    CompletableFuture<TreeResult> done() {
        return done;
    }

    /** Commits the change of one file. */
    CompletableFuture<FileEntry> commit(LocalFileChange change) {
        synchronized (this) {
            if (refusal != null) {
                return CompletableFuture.failedFuture(refusal);
            }
            unfinished++;
        }
        CompletableFuture<List<FileEntry>> result = change.result();
        var _ = result.whenComplete((entries, failure) -> ended(failure));
        try {
            var unusedToo = change.submit(null);
        } catch (RuntimeException | Error e) {
            result.completeExceptionally(e); // an abort waits for this result
            throw e;
        }
        return result.thenApply(entries -> entries.get(0));
    }

    private void ended(@Nullable Throwable failure) {
        synchronized (this) {
            unfinished--;
            mayHaveEffect |= failure == null || failure instanceof OutcomeUnknownException;
        }
        reportAbort();
    }

    /**
     * Fails the registration: with {@code why} if it has had no effect, and otherwise with an unknown outcome. Only a
     * change knows if it was sent, so this may take until the same refusal has ended the changes, on any thread.
     */
    void abort(ChangeRefusedException why) {
        synchronized (this) {
            refusal = why;
        }
        reportAbort();
    }

    private void reportAbort() {
        ChangeRefusedException why;
        boolean isPartial;
        synchronized (this) {
            why = refusal;
            isPartial = mayHaveEffect;
            if (why == null || (unfinished > 0 && !isPartial)) {
                return;
            }
        }
        done.completeExceptionally(isPartial ? partlyRegistered(why) : why);
    }

    private static OutcomeUnknownException partlyRegistered(ChangeRefusedException why) {
        String partial = "a part of the tree may be registered. " + why.getMessage();
        return new OutcomeUnknownException(partial, CompletableFuture.failedFuture(Writer.undecidable(partial)));
    }

    /** Adds a file before {@link #begin}. */
    @Override
    public synchronized void file(FilePath path, long sizeBytes) {
        if (!selects.test(path.value())) {
            return;
        }
        last.add(path);
        lastBytes += sizeBytes;
        if (last.size() >= BATCH_FILES || lastBytes >= BATCH_BYTES) {
            endBatch();
        }
    }

    /** Counts a misnamed file or an unreadable directory as failed. */
    @Override
    public synchronized void other(Unregistrable object) {
        if (!object.isFile() || !selects.test(object.name())) {
            return;
        }
        try {
            fail(
                    FilePath.of(object.name()),
                    new StorageException(StorageException.Kind.IN_THE_WAY, "it " + object.reason()));
        } catch (InvalidFilePathException e) {
            failed++;
        }
    }

    private void endBatch() {
        batches.add(last);
        last = new ArrayList<>();
        lastBytes = 0;
    }

    void begin() {
        synchronized (this) {
            endBatch();
            running = AT_ONCE;
        }
        for (int i = 0; i < AT_ONCE; i++) {
            scheduler.executeSoon(this::next);
        }
    }

    /** Starts the next batch. Each batch runs as its own task on a worker, so the stack stays flat. */
    private void next() {
        List<FilePath> batch = take();
        if (batch.isEmpty()) {
            end();
            return;
        }
        List<CompletableFuture<FileEntry>> files;
        try {
            files = registry.register(this, batch);
        } catch (RuntimeException e) {
            done.completeExceptionally(e);
            throw e;
        }
        var _ = CompletableFuture.allOf(files.toArray(CompletableFuture[]::new))
                .whenComplete((all, failure) -> scheduler.executeSoon(conclude(batch, files) ? this::next : this::end));
    }

    /** Returns the next files that are not registered yet. Empty if there are none. */
    private synchronized List<FilePath> take() {
        List<FilePath> batch = List.of();
        while (batch.isEmpty() && !batches.isEmpty() && !isStopped()) {
            List<FilePath> all = batches.remove();
            batch = all.stream().filter(path -> manifest.get(path) == null).toList();
            skipped += all.size() - batch.size();
        }
        return batch;
    }

    /** Returns true if no summary will be reported, because the registration was aborted, cancelled or has failed. */
    private synchronized boolean isStopped() {
        return refusal != null || done.isDone();
    }

    private void end() {
        TreeResult summary;
        synchronized (this) {
            if (running == 1 && !batches.isEmpty() && !isStopped()) {
                // Another batch has requeued files after this one found the queue empty.
                scheduler.executeSoon(this::next);
                return;
            }
            running--;
            if (running > 0 || isStopped()) {
                return;
            }
            summary = new TreeResult(registered, skipped, failed, failures);
        }
        done.complete(summary);
    }

    /**
     * Counts the results of a batch. If this node allows no more puts at the moment, the other files wait for the next
     * batch.
     *
     * @return false if no file could begin, because other batches have used up the limit of puts
     */
    private synchronized boolean conclude(List<FilePath> batch, List<CompletableFuture<FileEntry>> files) {
        Map<FilePath, Throwable> rejected = new LinkedHashMap<>();
        for (int i = 0; i < batch.size(); i++) {
            FilePath path = batch.get(i);
            Throwable failure = files.get(i).handle((entry, why) -> why).join();
            Throwable cause = failure == null ? null : Reasons.unwrap(failure);
            if (cause == null) {
                registered++;
            } else if (cause instanceof ChangeRefusedException conflict
                    && conflict.reason() == ChangeRefusedException.Reason.CONFLICT
                    && conflict.present().containsKey(path)) {
                skipped++;
            } else if (cause instanceof StorageException replaced
                    && replaced.kind() == StorageException.Kind.CHANGED
                    && manifest.get(path) != null) {
                skipped++; // another node was first, and its file has taken the path
            } else if (cause instanceof StorageException busy && busy.kind() == StorageException.Kind.BUSY) {
                rejected.put(path, cause);
            } else {
                fail(path, cause);
            }
        }
        boolean hasPlaces = rejected.size() < batch.size();
        if (!hasPlaces && running == 1) {
            rejected.forEach(this::fail);
            return true;
        }
        if (!rejected.isEmpty()) {
            batches.addFirst(List.copyOf(rejected.keySet()));
        }
        return hasPlaces;
    }

    private void fail(FilePath path, Throwable why) {
        failed++;
        if (failures.size() < REPORTED_FAILURES) {
            failures.put(path, why);
        }
    }
}
