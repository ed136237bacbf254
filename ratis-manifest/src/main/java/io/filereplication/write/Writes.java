package io.filereplication.write;

import io.filereplication.Attributes;
import io.filereplication.ChangeRefusedException;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.Problem;
import io.filereplication.StorageException;
import io.filereplication.fetch.WriteQuorum;
import io.filereplication.log.Reasons;
import io.filereplication.time.Callbacks;
import io.filereplication.time.Scheduler;
import java.io.IOException;
import java.nio.channels.ReadableByteChannel;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.RejectedExecutionException;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.Supplier;

/**
 * The calls of {@link FileReplication} that change files, on a real node. Each makes a {@link LocalFileChange}.
 * Thread-safe.
 */
public abstract class Writes implements FileReplication, AutoCloseable {
    /** After this many conflicts, a delete expects no version, so that the writers of its path cannot starve it. */
    public static final int MAX_DELETE_CONFLICTS = 3;

    protected final LocalNode node;
    protected final Supplier<CompletableFuture<Void>> barrier;
    private final Combiner combiner;
    private final WriteOrder order;
    private final PendingCalls pending;
    /** The calls and steps that do not count as {@link #underWay}. */
    private final PendingCalls waits;

    /**
     * {@code barrier} implements {@link FileReplication#awaitCurrent}. {@code batches} runs the {@link Combiner}; the
     * caller closes it.
     */
    protected Writes(LocalNode node, Supplier<CompletableFuture<Void>> barrier, Scheduler batches) {
        this.node = node;
        this.barrier = barrier;
        this.pending = new PendingCalls(node.writer());
        this.waits = new PendingCalls(node.writer());
        this.combiner = new Combiner(node.writeQuorum(), node.writer(), barrier, batches);
        this.order = new WriteOrder(node.scheduler(), barrier, waits);
    }

    @Override
    public FileChange change() {
        return begin();
    }

    private LocalFileChange begin() {
        return new LocalFileChange(pending, order, node, combiner);
    }

    @Override
    public CompletableFuture<List<FileEntry>> commitIf(FileChange change, BooleanSupplier condition) {
        if (!(change instanceof LocalFileChange local)) {
            return FileReplication.super.commitIf(change, condition);
        }
        try (local) {
            return node.handOver(local.submit(Objects.requireNonNull(condition, "condition")));
        }
    }

    /**
     * Adds a put to one of this node's changes, and takes its bytes from the registered file {@code source}. In
     * contrast to a copy, every holder hashes what it promises. Returns false if this node's copy is damaged, so that
     * the caller must supply the bytes.
     */
    public static boolean putFrom(FileChange change, FileEntry source, FilePath target, Attributes attributes)
            throws IOException, StorageException, InterruptedException {
        return ((LocalFileChange) change).putFrom(source, target, attributes);
    }

    /** Returns how far the other members have received one of this node's changes. Never blocks. */
    public static WriteQuorum.Progress progress(FileChange change) {
        return ((LocalFileChange) change).progress();
    }

    @Override
    public FileEntry put(FilePath path, Path source, Attributes attributes)
            throws IOException, StorageException, InterruptedException {
        return commit(change -> change.put(path, source, attributes));
    }

    @Override
    public FileEntry put(FilePath path, ReadableByteChannel source, Attributes attributes)
            throws IOException, StorageException, InterruptedException {
        return commit(change -> change.put(path, source, attributes));
    }

    /** Fills a change of one file, and commits it. */
    private FileEntry commit(Filling filling) throws IOException, StorageException, InterruptedException {
        node.checkMayBlock();
        requireWritable();
        try (LocalFileChange change = begin()) {
            filling.fill(change);
            return change.commit().get(0);
        } catch (StorageException e) {
            requireWritable(); // the disk is intact if the node has closed it
            throw e;
        }
    }

    private void requireWritable() throws ChangeRefusedException {
        Optional<ChangeRefusedException> refusal = node.writer().refusal();
        if (refusal.isPresent()) {
            throw refusal.get();
        }
    }

    @Override
    public CompletableFuture<FileEntry> putAsync(FilePath path, Path source, Attributes attributes) {
        return preparePut(path, source, attributes).apply(this);
    }

    /** Notes the present state of {@code source}, and returns a call that puts this file, also on a later server. */
    public Function<Writes, CompletableFuture<FileEntry>> preparePut(
            FilePath path, Path source, Attributes attributes) {
        Objects.requireNonNull(path, "path");
        try {
            QueuedSource queued = QueuedSource.of(source, node.clock().instant());
            return server -> server.commitAsync(path, change -> change.put(path, queued, attributes));
        } catch (IOException | RuntimeException e) {
            return server -> CompletableFuture.failedFuture(e);
        }
    }

    @Override
    public CompletableFuture<FileEntry> registerAsync(FilePath path, Attributes attributes) {
        return commitAsync(path, change -> change.register(path, attributes));
    }

    /** Fills a change of one file on a worker, and commits it. */
    private CompletableFuture<FileEntry> commitAsync(FilePath path, Filling filling) {
        Objects.requireNonNull(path, "path");
        LocalFileChange change = begin();
        CompletableFuture<List<FileEntry>> result = change.result();
        CompletableFuture<Void> earlier = change.takePlace(List.of(path));
        change.track();
        execute(result, () -> {
            try (change) {
                if (!result.isDone()) {
                    filling.fill(change);
                    var _ = change.submit(paths -> earlier, null);
                }
            } catch (IOException | StorageException | RuntimeException e) {
                result.completeExceptionally(e);
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                result.completeExceptionally(e);
            } catch (Error e) {
                result.completeExceptionally(e); // the later writes of the path wait for this result
                throw e;
            }
        });
        return node.handOver(result, entries -> entries.get(0));
    }

    @Override
    public CompletableFuture<TreeResult> registerTreeAsync(String prefix, Attributes attributes) {
        return registerTreeAsync(prefix, name -> true, attributes);
    }

    /** Registers only those files with the prefix whose names {@code selects} accepts. */
    public CompletableFuture<TreeResult> registerTreeAsync(
            String prefix, Predicate<String> selects, Attributes attributes) {
        TreeRegistration tree = new TreeRegistration(
                node.scheduler(), node.manifest(), selects, (self, paths) -> registerPlaced(self, paths, attributes));
        pending.track(tree.done(), tree::abort);
        execute(tree.done(), () -> {
            try {
                node.files().unpublished(prefix, tree);
                tree.begin();
            } catch (StorageException | RuntimeException e) {
                tree.done().completeExceptionally(e);
            }
        });
        return node.handOver(tree.done());
    }

    /** Registers each file by a change of its own. The changes share log entries. */
    private List<CompletableFuture<FileEntry>> registerPlaced(
            TreeRegistration tree, List<FilePath> paths, Attributes attributes) {
        return node.files().keepPlaced(paths).stream()
                .map(placed -> {
                    try (LocalFileChange change = begin()) {
                        change.partOfTree()
                                .add(placed.orThrow(), attributes)
                                .expect(placed.orThrow().path(), null);
                        return tree.commit(change);
                    } catch (StorageException | RuntimeException e) {
                        return CompletableFuture.<FileEntry>failedFuture(e);
                    }
                })
                .toList();
    }

    /** A callback that adds the operations to a change. */
    @FunctionalInterface
    private interface Filling {
        void fill(LocalFileChange change) throws IOException, StorageException, InterruptedException;
    }

    /** Runs {@code task} on a worker. If the queue of tasks is full, {@code future} fails. */
    private void execute(CompletableFuture<?> future, Runnable task) {
        try {
            node.scheduler().execute(task);
        } catch (RejectedExecutionException e) {
            future.completeExceptionally(e);
        }
    }

    @Override
    public boolean delete(FilePath path) throws IOException, StorageException, InterruptedException {
        node.checkMayBlock();
        CompletableFuture<Boolean> done = new CompletableFuture<>();
        deleteAfter(order.earlier(List.of(Objects.requireNonNull(path, "path"))), path, done);
        return PendingCalls.await(node.scheduler(), done);
    }

    @Override
    public CompletableFuture<Boolean> deleteAsync(FilePath path) {
        CompletableFuture<Boolean> done = new CompletableFuture<>();
        deleteAfter(order.takePlace(List.of(Objects.requireNonNull(path, "path")), done), path, done);
        return node.handOver(done);
    }

    /** Looks the path up only after the {@code earlier} writes, and completes {@code done}. */
    private void deleteAfter(CompletableFuture<Void> earlier, FilePath path, CompletableFuture<Boolean> done) {
        var _ = order.awaitTurn(earlier, done)
                .thenCompose(turn ->
                        node.manifest().get(path) != null ? CompletableFuture.completedFuture(null) : barrier.get())
                .thenCompose(current -> onWorker(() -> tryDelete(path, 0, done)))
                .handle((was, failure) -> failure == null ? done.complete(was) : done.completeExceptionally(failure));
        pending.track(done, why -> {}); // only its present step knows if the delete was sent
    }

    /**
     * If two deletes run at the same time, one of them returns false. The first attempts expect the registered entry,
     * because their outcome tells the result even if this node skips the log entry with a snapshot.
     */
    private CompletableFuture<Boolean> tryDelete(FilePath path, int conflicts, CompletableFuture<?> call) {
        // Read first, because the manifest shows a put before the writer forgets it. After a conflict, the log has
        // decided the puts of all earlier calls.
        boolean mayAppear = conflicts == 0 && node.writer().hasAbandonedPut(path);
        FileEntry present = node.manifest().get(path);
        if (present == null && !mayAppear) {
            return CompletableFuture.completedFuture(false);
        }
        try (LocalFileChange change = begin()) {
            change.delete(path);
            if (conflicts < MAX_DELETE_CONFLICTS) {
                change.expect(path, present);
            }
            var _ = call.whenComplete((was, failure) -> change.result().cancel(false));
            return change.submit(paths -> WriteOrder.NONE, null) // the call has its turn already
                    .thenApply(none -> present != null && !change.isRedundant())
                    .exceptionallyCompose(failure -> Reasons.unwrap(failure) instanceof ChangeRefusedException rejected
                                    && rejected.reason() == ChangeRefusedException.Reason.CONFLICT
                            ? onWorker(() -> tryDelete(path, conflicts + 1, call))
                            : CompletableFuture.failedFuture(failure));
        }
    }

    /** Runs {@code step} on a worker. Fails if the node rejects calls first, because a closed scheduler drops tasks. */
    private <T> CompletableFuture<T> onWorker(Supplier<CompletableFuture<T>> step) {
        CompletableFuture<Void> turn = new CompletableFuture<>();
        CompletableFuture<T> result = turn.thenCompose(begun -> step.get());
        waits.track(turn, turn::completeExceptionally);
        node.scheduler().executeSoon(() -> turn.complete(null));
        return result;
    }

    /** Lets a call that sends no change count as under way, and fail when the node rejects calls. */
    protected void track(CompletableFuture<?> call) {
        pending.track(call, call::completeExceptionally);
    }

    /** Runs {@code abort} if the node rejects calls before {@code wait} completes. */
    protected void trackWait(CompletableFuture<?> wait, Consumer<ChangeRefusedException> abort) {
        waits.track(wait, abort);
    }

    /** Fails the calls that need the log or a member; see {@link Writer#rejectWhile}. Never blocks. */
    public void rejectWhile(Supplier<Optional<Problem>> standstill) {
        // On another thread, because a change that fails deletes its files.
        node.callbacks().own().execute(() -> {
            node.writer().rejectWhile(standstill);
            abortCalls();
        });
    }

    /** See {@link Writer#setHasSuccessor}. */
    public void setHasSuccessor(boolean continues) {
        node.writer().setHasSuccessor(continues);
    }

    /** Completes the application's futures. */
    public Callbacks callbacks() {
        return node.callbacks();
    }

    /** Returns true once this server has been a working member of the group. Its node then never replaces it. */
    public boolean hasTakenPart() {
        return node.writer().opened().isDone() && !node.writer().opened().isCompletedExceptionally();
    }

    /** Fails the unfinished calls if the node rejects calls. Blocks, because a change that fails deletes its files. */
    public void abortCalls() {
        node.writer().refusal().ifPresent(why -> {
            pending.abort(why);
            waits.abort(why);
        });
    }

    /** The number of unfinished calls that change files. */
    public int underWay() {
        return pending.size();
    }

    /** Fails all unfinished calls, and each later one. */
    @Override
    public void close() {
        node.writer().close();
        abortCalls();
    }
}
