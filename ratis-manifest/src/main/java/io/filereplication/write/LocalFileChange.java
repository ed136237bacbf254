package io.filereplication.write;

import io.filereplication.Attributes;
import io.filereplication.ChangeRefusedException;
import io.filereplication.DeletedFile;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileToHold;
import io.filereplication.PrefixDigests;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.fetch.WriteQuorum;
import io.filereplication.log.MemoryShortages;
import io.filereplication.manifest.Change;
import io.filereplication.store.PendingFile;
import io.filereplication.store.PullStore.HashedCopy;
import io.filereplication.store.PutFile;
import io.filereplication.store.Recipe;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.ReadableByteChannel;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The {@link FileChange} of a real node. Copies the bytes of each put to this node's disk, and hands them to its
 * {@link LocalCommit}. Not thread-safe.
 */
final class LocalFileChange extends ChangeDraft {
    private static final Logger LOG = LoggerFactory.getLogger(LocalFileChange.class);
    private static final int COPY_BYTES = 256 << 10;
    private static final int MAX_OPEN_FILES = 32;
    private static final int MIN_COPY_BYTES = 8 * 1024;
    /**
     * Only a busy machine copies such a file slowly enough for an offer, and the further requests then slow it down.
     */
    private static final long MAX_UNFORWARDED_FILE_BYTES = 4 << 20;

    private static final Duration RECIPE_TIMEOUT = Duration.ofSeconds(5);

    /** See {@link WriteOrder#asBlocking}. */
    boolean isAwaited;

    private final PendingCalls pending;
    private final WriteOrder order;
    private final LocalNode node;
    private final LocalCommit commit;
    /** Put files whose bytes are not synced yet. Each has a file descriptor. */
    private final List<PendingFile> open = new ArrayList<>();
    /** A change takes at most one worker for {@link #syncEarly}. */
    private final AtomicBoolean isSyncing = new AtomicBoolean();

    LocalFileChange(PendingCalls pending, WriteOrder order, LocalNode node, Combiner combiner) {
        super(node.writer().settings());
        this.pending = pending;
        this.order = order;
        this.node = node;
        this.commit = new LocalCommit(node, combiner, order, this);
    }

    @Override
    public FileChange put(FilePath path, Path source, Attributes attributes) throws IOException, StorageException {
        try (ReadableByteChannel channel = PutSource.open(source)) {
            return add(copyIn(path, PutSource.of(source, channel), attributes), attributes);
        }
    }

    @Override
    public FileChange put(FilePath path, ReadableByteChannel source, Attributes attributes)
            throws IOException, StorageException {
        return add(copyIn(path, PutSource.of(path, source), attributes), attributes);
    }

    /** Like {@link #put(FilePath, Path, Attributes)}, on a worker. */
    void put(FilePath path, QueuedSource source, Attributes attributes) throws IOException, StorageException {
        try (ReadableByteChannel channel = source.open()) {
            add(copyIn(path, source.read(channel), attributes), attributes);
        }
    }

    /** Copies {@code source} to this node's disk. The caller adds the result to the change, or closes it. */
    private PendingFile copyIn(FilePath path, PutSource source, Attributes attributes)
            throws IOException, StorageException {
        requireNew(path, attributes);
        beforeNextFile();
        try (PutFile file = beginPut(path, source.sizeHint())) {
            forwardAbove(MAX_UNFORWARDED_FILE_BYTES, file, path, source.sizeHint(), attributes);
            // On the heap, because only a collection would free a direct buffer. A short stream needs no large one.
            ByteBuffer buffer = ByteBuffer.allocate(MIN_COPY_BYTES);
            long copied = 0;
            for (int read = source.channel().read(buffer);
                    read >= 0;
                    read = source.channel().read(buffer)) {
                copied += read;
                if (!buffer.hasRemaining() && buffer.capacity() < copyBytes(source.sizeHint())) {
                    buffer = ByteBuffer.allocate(copyBytes(source.sizeHint())).put(buffer.flip());
                } else if (!buffer.hasRemaining()) {
                    write(file, buffer.flip());
                    buffer.clear();
                }
            }
            source.check().requireUnchanged(copied);
            write(file, buffer.flip());
            return opened(file.finish());
        } catch (OutOfMemoryError e) { // Java copies the buffer through direct memory
            MemoryShortages.report(e);
            throw e;
        }
    }

    @Override
    protected NewFile beginFile(FilePath path, long sizeHint) throws StorageException {
        PutFile file = beginPut(path, Math.max(0, sizeHint));
        forwardAbove(PrefixDigests.CHUNK_BYTES, file, path, sizeHint, Attributes.NONE);
        return new NewFile() {
            @Override
            public void write(ByteBuffer bytes) throws StorageException {
                LocalFileChange.this.write(file, bytes);
            }

            @Override
            public Sha256 finish(Attributes attributes) throws StorageException {
                beforeNextFile();
                PendingFile complete = opened(file.finish());
                add(complete, attributes);
                return complete.sha256();
            }

            @Override
            public void close() {
                file.close();
            }
        };
    }

    /** Lets the voters prefetch the file while it is written, unless it is known to have at most {@code bytes}. */
    private void forwardAbove(long bytes, PutFile file, FilePath path, long sizeHint, Attributes knownAttributes) {
        if (sizeHint <= 0 || sizeHint > bytes) {
            node.forwarder().forward(file, path, sizeHint, knownAttributes, commit::isReleased);
        }
    }

    private PutFile beginPut(FilePath path, long sizeHint) throws StorageException {
        try {
            return node.files().beginPut(path, sizeHint);
        } catch (StorageException e) {
            throw node.health().diskFailed(e, commit.copiedBytes + Math.max(0, sizeHint));
        }
    }

    private void write(PutFile file, ByteBuffer bytes) throws StorageException {
        commit.copiedBytes += bytes.remaining();
        try {
            file.write(bytes);
        } catch (StorageException e) {
            throw node.health().diskFailed(e, commit.copiedBytes);
        }
    }

    private PendingFile opened(PendingFile file) {
        open.add(file);
        return file;
    }

    /**
     * Syncs the bytes of the open files if there are many. They are synced in parallel, so that they share the disk's
     * journal commits.
     */
    private void beforeNextFile() throws StorageException {
        if (open.size() < MAX_OPEN_FILES) {
            syncEarly();
            return;
        }
        node.scheduler().forEach(open, PendingFile::syncBytes);
        for (PendingFile file : open) {
            try {
                if (!file.syncBytes()) {
                    file.sync(); // throws the reason
                }
            } catch (StorageException e) {
                throw node.health().diskFailed(e, commit.copiedBytes);
            }
        }
        open.clear();
    }

    /**
     * Syncs the large open files while the next ones are copied. Nothing waits for this worker, because the change
     * syncs each file again, which also reports a failure.
     */
    private void syncEarly() {
        List<PendingFile> large = open.stream()
                .filter(file -> file.sizeBytes() > PrefixDigests.CHUNK_BYTES)
                .toList();
        if (large.isEmpty() || isSyncing.getAndSet(true)) {
            return;
        }
        Runnable sync = () -> {
            large.forEach(PendingFile::syncBytes);
            isSyncing.set(false);
        };
        if (!node.scheduler().tryExecute(sync)) {
            isSyncing.set(false);
        }
    }

    /**
     * Returns the size of the copy buffer. Small files get a small buffer, because allocating a large one slows down a
     * small put. The size is only a hint: the source may have grown.
     */
    static int copyBytes(long sizeHint) {
        return sizeHint > 0 ? (int) Math.min(Math.max(sizeHint, MIN_COPY_BYTES), COPY_BYTES) : COPY_BYTES;
    }

    @Override
    public FileChange register(FilePath path, Attributes attributes) throws StorageException, InterruptedException {
        requireNew(path, attributes);
        return add(node.files().keepPlaced(path), attributes);
    }

    /** Adds a file whose bytes this node keeps. Closes it at the end. */
    LocalFileChange add(PendingFile file, Attributes attributes) {
        commit.add(file);
        recordPut(file.path(), file.sha256(), file.sizeBytes(), node.clock().instant(), attributes);
        return this;
    }

    private LocalFileChange addRestored(PendingFile file, FileEntry entry) {
        commit.add(file);
        recordRestore(entry, file.path());
        return this;
    }

    @Override
    public FileChange publishInBackground(FilePath path) {
        commit.unawaited.add(path);
        return this;
    }

    /** Gives this change's hold requests a lower priority than those of other changes. */
    LocalFileChange partOfTree() {
        commit.isPartOfTree = true;
        return this;
    }

    @Override
    public FileChange restore(DeletedFile file) throws StorageException, InterruptedException {
        FileEntry entry = file.entry();
        requireNew(entry.path(), entry.attributes());
        try {
            addRestored(node.files().keepDeleted(file), entry);
        } catch (StorageException e) {
            // The advice of the store does not help on a closed node.
            throw node.writer()
                    .refusal()
                    .filter(why -> why.reason() == ChangeRefusedException.Reason.CLOSED)
                    .map(why -> new StorageException("Cannot restore " + entry.path() + ". " + why.getMessage(), e))
                    .orElse(e);
        }
        return expect(entry.path(), null);
    }

    @Override
    public FileChange restore(FileEntry entry, ReadableByteChannel copy) throws IOException, StorageException {
        PendingFile file =
                copyIn(entry.path(), new PutSource(copy, entry.sizeBytes(), copied -> {}), entry.attributes());
        if (!file.sha256().equals(entry.sha256())) {
            open.remove(file);
            file.close();
            throw otherContent(entry, file.sha256());
        }
        return addRestored(file, entry);
    }

    @Override
    public FileChange copy(FileEntry source, FilePath target, Attributes attributes)
            throws IOException, StorageException, InterruptedException {
        requireNew(target, attributes);
        keep(source, target, target.equals(source.path()));
        recordCopy(source, target, node.clock().instant(), attributes);
        return this;
    }

    /** See {@link Writes#putFrom}. */
    boolean putFrom(FileEntry source, FilePath target, Attributes attributes)
            throws IOException, StorageException, InterruptedException {
        // Any other copy reads and verifies its source.
        boolean isLinked = target.equals(source.path()) && source.sizeBytes() > PrefixDigests.CHUNK_BYTES;
        if (isLinked
                && (node.files().hashAndPromise(source, bytes -> {}) == HashedCopy.NONE
                        || !node.files().isPublished(source))) {
            return false;
        }
        copy(source, target, attributes);
        commit.reused.remove(target);
        return true;
    }

    @Override
    public FileChange copyInBackground(FileEntry source, FilePath target, Attributes attributes)
            throws IOException, StorageException, InterruptedException {
        requireNew(target, attributes);
        PendingFile linked = target.equals(source.path()) ? null : new FileCopier(node).linkToCopy(source, target);
        if (linked == null) {
            return copy(source, target, attributes);
        }
        commit.add(linked);
        commit.unawaited.add(target);
        commit.reused.add(target);
        recordCopy(source, target, node.clock().instant(), attributes);
        return this;
    }

    @Override
    public FileChange move(FileEntry source, FilePath target)
            throws IOException, StorageException, InterruptedException {
        requireMovable(source, target);
        keep(source, target, true);
        recordMove(source, target);
        return this;
    }

    /** {@code mayLink} is true if no other path has the source's file after the change. */
    private void keep(FileEntry source, FilePath target, boolean mayLink)
            throws IOException, StorageException, InterruptedException {
        beforeNextFile();
        FileCopier copier = new FileCopier(node);
        PendingFile linked = mayLink ? copier.link(source, target) : null;
        commit.add(linked != null ? linked : opened(copier.concatenate(target, List.of(source))));
        commit.reused.add(target);
    }

    @Override
    public FileChange concatenate(FilePath target, List<FileEntry> parts, Attributes attributes)
            throws IOException, StorageException, InterruptedException {
        requireParts(target, parts, attributes);
        beforeNextFile();
        CompletableFuture<?> recipe = offerRecipe(target, parts);
        try {
            add(opened(new FileCopier(node).concatenate(target, parts)), attributes);
            if (!node.scheduler().await(recipe, RECIPE_TIMEOUT) || recipe.isCompletedExceptionally()) {
                LOG.debug("Members without the recipe will fetch {}", target);
            }
        } finally {
            recipe.cancel(false);
        }
        return this;
    }

    /**
     * Sends the list of the parts to all members, so that those with the parts can build the file. Completes when a
     * majority holds it.
     */
    private CompletableFuture<?> offerRecipe(FilePath target, List<FileEntry> parts) throws StorageException {
        ByteBuffer bytes = Recipe.of(parts);
        if (bytes == null) {
            return CompletableFuture.completedFuture(null);
        }
        try (PutFile out = node.files().beginPut(Recipe.pathFor(target), bytes.remaining())) {
            out.write(bytes);
            PendingFile file = opened(out.finish());
            commit.add(file);
            FileToHold recipe = new FileToHold(file.path(), file.sha256(), file.sizeBytes(), Attributes.NONE);
            CompletableFuture<?> held = node.writeQuorum().hold(List.of(recipe), 0, true);
            // Afterwards, because a member rejects a second request for a file that it is receiving.
            var _ = held.whenComplete((round, failure) -> node.writeQuorum().offer(recipe, commit::isReleased));
            return held;
        }
    }

    @Override
    public List<FileEntry> commit() throws IOException, StorageException, InterruptedException {
        node.checkMayBlock();
        return PendingCalls.await(node.scheduler(), submit(null));
    }

    @Override
    public CompletableFuture<List<FileEntry>> commitAsync() {
        return node.handOver(isAwaited ? submit(null) : submit(this::takePlace, null));
    }

    /** See {@link WriteOrder#takePlace}. */
    CompletableFuture<Void> takePlace(List<FilePath> paths) {
        return order.takePlace(paths, commit.settled);
    }

    /**
     * Commits the change without taking a place, and returns its {@link #result}. {@code condition} is that of
     * {@link io.filereplication.FileReplication#commitIf}.
     */
    CompletableFuture<List<FileEntry>> submit(@Nullable BooleanSupplier condition) {
        return submit(order::earlier, condition);
    }

    /** {@code earlier} gets the written paths, and returns the end of the writes that must enter the log first. */
    CompletableFuture<List<FileEntry>> submit(
            Function<List<FilePath>, CompletableFuture<Void>> earlier, @Nullable BooleanSupplier condition) {
        Change change = toChange(node.manifest(), node.clock().instant());
        track();
        commit.begin(change, earlier.apply(written()), condition);
        return commit.result;
    }

    /** Lets the change count as under way, and fail when the node rejects calls. Idempotent. */
    void track() {
        pending.track(commit.result, commit::abort);
    }

    /** See {@link LocalCommit#progress}. */
    WriteQuorum.Progress progress() {
        return commit.progress();
    }

    /** See {@link LocalCommit#isRedundant}. */
    boolean isRedundant() {
        return commit.isRedundant;
    }

    /** See {@link LocalCommit#result}. */
    CompletableFuture<List<FileEntry>> result() {
        return commit.result;
    }

    @Override
    public void close() {
        if (end()) {
            commit.drop();
        }
    }
}
