package io.filereplication.write;

import io.filereplication.Attributes;
import io.filereplication.DeletedFile;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileToHold;
import io.filereplication.Lsn;
import io.filereplication.OutcomeUnknownException;
import io.filereplication.PrefixDigests;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.fetch.WriteQuorum.Need;
import io.filereplication.log.Reasons;
import io.filereplication.manifest.Change;
import io.filereplication.manifest.Outcome;
import io.filereplication.store.PendingFile;
import io.filereplication.store.PutFile;
import io.filereplication.store.Recipe;
import io.filereplication.time.Scheduler.Cancellable;
import io.filereplication.wire.Protocol;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.channels.ReadableByteChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The {@link FileChange} of a real node. Keeps the bytes of its puts until the outcome is known. Not thread-safe.
 *
 * <p>{@code put} copies the bytes to this node's disk. A commit then passes {@link #submit()}, {@link #propose} (the write quorum and the log),
 * {@link #awaitOutcome} and {@link #publish}. If the round ends before the log entry is applied, it starts again at {@link #propose}.
 */
final class LocalFileChange implements FileChange {
    private static final Logger LOG = LoggerFactory.getLogger(LocalFileChange.class);
    private static final int COPY_BYTES = 1 << 20;
    private static final int MAX_OPEN_FILES = 32;
    private static final int MIN_COPY_BYTES = 8 * 1024;

    private static final Duration RECIPE_TIMEOUT = Duration.ofSeconds(5);

    /** A commit waits at most this long until its files are published here. A full disk or an unexpected directory can prevent that. */
    private static final Duration PUBLISH_TIMEOUT = Duration.ofSeconds(30);

    private final PendingCalls pending;
    private final LocalNode node;
    private final Combiner combiner;
    private final ChangeDraft draft = new ChangeDraft();
    /** The bytes of the puts. They are kept until the outcome of the change is known here. */
    private final Map<FilePath, PendingFile> puts = new LinkedHashMap<>();
    /** Put files whose bytes are not synced yet. Each has a file descriptor. */
    private final List<PendingFile> open = new ArrayList<>();

    /** The targets of copies in the background. The commit does not wait until they are published. */
    private final Set<FilePath> unawaited = new HashSet<>();

    /** The targets of moves and copies. For them, a holder may trust a registered file. */
    private final Set<FilePath> reused = new HashSet<>();

    /** The recipes of concatenations. They are never registered. */
    private final List<PendingFile> recipes = new ArrayList<>();

    private final EarlyHolds early;

    private int copies;
    private boolean isPartOfTree;
    /** True once the kept bytes are released. Read by other threads. */
    private volatile boolean isReleased;

    LocalFileChange(PendingCalls pending, LocalNode node, Combiner combiner) {
        this.pending = pending;
        this.node = node;
        this.combiner = combiner;
        this.early = new EarlyHolds(node.writeQuorum(), node.manifest());
        this.copies = node.copies();
    }

    @Override
    public FileChange put(FilePath path, Path source, Attributes attributes) throws IOException, StorageException {
        try (FileChannel channel = FileChannel.open(source, StandardOpenOption.READ)) {
            return add(write(path, PutSource.of(source, channel), null), attributes);
        }
    }

    @Override
    public FileChange put(FilePath path, ReadableByteChannel source, Attributes attributes)
            throws IOException, StorageException {
        PutSource bytes = PutSource.of(path, source);
        return add(write(path, bytes, bytes.sizeHint() == 0 ? attributes : null), attributes);
    }

    /**
     * Copies {@code source} to this node's disk. The caller adds the result to the change, or closes it.
     *
     * @param ofStream the attributes if the source is a stream, which the voters prefetch; null for a file, which is copied faster than it is sent
     */
    private PendingFile write(FilePath path, PutSource source, @Nullable Attributes ofStream)
            throws IOException, StorageException {
        draft.requireNew(path);
        beforeNextFile();
        try (PutFile file = beginPut(path, source.sizeHint())) {
            if (ofStream != null) {
                node.forwarder().forward(file, path, ofStream, () -> isReleased);
            }
            // Allocating a megabyte of direct memory costs more than copying a small file.
            ByteBuffer buffer = ByteBuffer.allocate(MIN_COPY_BYTES);
            long copied = 0;
            for (int read = source.channel().read(buffer);
                    read >= 0;
                    read = source.channel().read(buffer)) {
                copied += read;
                if (!buffer.hasRemaining() && buffer.capacity() < copyBytes(source.sizeHint())) {
                    buffer = ByteBuffer.allocateDirect(copyBytes(source.sizeHint()))
                            .put(buffer.flip());
                } else if (!buffer.hasRemaining()) {
                    file.write(buffer.flip());
                    buffer.clear();
                }
            }
            source.check().requireUnchanged(copied);
            file.write(buffer.flip());
            return opened(file.finish());
        }
    }

    @Override
    public NewFile create(FilePath path, long sizeHint) throws StorageException {
        draft.requireNew(path);
        PutFile file = beginPut(path, Math.max(0, sizeHint));
        if (sizeHint <= 0 || sizeHint > PrefixDigests.CHUNK_BYTES) {
            node.forwarder().forward(file, path, Attributes.NONE, () -> isReleased);
        }
        return new NewFile() {
            @Override
            public void write(ByteBuffer bytes) throws StorageException {
                file.write(bytes);
            }

            @Override
            public Sha256 finish(Attributes attributes) throws StorageException {
                draft.requireNew(path);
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

    private PutFile beginPut(FilePath path, long sizeHint) throws StorageException {
        try {
            return node.health().watch(node.files().beginPut(path, sizeHint));
        } catch (StorageException e) {
            throw node.health().diskFailed(e);
        }
    }

    private PendingFile opened(PendingFile file) {
        open.add(file);
        return file;
    }

    private void beforeNextFile() throws StorageException {
        early.sendIfFull(copies);
        if (open.size() >= MAX_OPEN_FILES) {
            syncOpenFiles();
        }
    }

    /** Syncs the bytes of the open files in parallel, so that they share the disk's journal commits. */
    private void syncOpenFiles() throws StorageException {
        node.scheduler().forEach(open, PendingFile::syncBytes);
        for (PendingFile file : open) {
            if (!file.syncBytes()) {
                file.sync(); // throws the reason
            }
        }
        open.clear();
    }

    /**
     * Returns the size of the copy buffer. Small files get a small buffer, because allocating a megabyte takes a tenth of the
     * time of a small put. The size is only a hint: the source may have grown.
     */
    static int copyBytes(long sizeHint) {
        return sizeHint > 0 ? (int) Math.min(Math.max(sizeHint, MIN_COPY_BYTES), COPY_BYTES) : COPY_BYTES;
    }

    @Override
    public FileChange register(FilePath path, Attributes attributes) throws StorageException, InterruptedException {
        draft.requireNew(path);
        return add(node.files().keepPlaced(path), attributes);
    }

    /** Adds a file whose bytes this node keeps. Closes it at the end. */
    LocalFileChange add(PendingFile file, Attributes attributes) {
        puts.put(file.path(), file);
        draft.put(file.path(), file.sha256(), file.sizeBytes(), node.clock().instant(), attributes);
        early.add(new FileToHold(file.path(), file.sha256(), file.sizeBytes(), attributes));
        return this;
    }

    private LocalFileChange addRestored(PendingFile file, FileEntry entry) {
        puts.put(file.path(), file);
        draft.restore(entry, file.path());
        return this;
    }

    /** Gives this change's hold requests a lower priority than those of other changes. */
    LocalFileChange partOfTree() {
        isPartOfTree = true;
        return this;
    }

    @Override
    public FileChange restore(DeletedFile file) throws StorageException, InterruptedException {
        FileEntry entry = file.entry();
        draft.requireNew(entry.path());
        addRestored(node.files().keepDeleted(file), entry);
        return expect(entry.path(), null);
    }

    @Override
    public FileChange restore(FileEntry entry, ReadableByteChannel copy) throws IOException, StorageException {
        PendingFile file = write(entry.path(), new PutSource(copy, entry.sizeBytes(), copied -> {}), null);
        if (!file.sha256().equals(entry.sha256())) {
            open.remove(file);
            file.close();
            throw ChangeDraft.otherContent(entry, file.sha256());
        }
        return addRestored(file, entry);
    }

    @Override
    public FileChange copy(FileEntry source, FilePath target, Attributes attributes)
            throws IOException, StorageException, InterruptedException {
        keep(source, target, target.equals(source.path()));
        draft.copy(source, target, node.clock().instant(), attributes);
        return this;
    }

    /** See {@link Writes#putFrom}. */
    boolean putFrom(FileEntry source, FilePath target, Attributes attributes)
            throws IOException, StorageException, InterruptedException {
        // Any other copy reads and verifies its source.
        boolean isLinked = target.equals(source.path()) && source.sizeBytes() > PrefixDigests.CHUNK_BYTES;
        if (isLinked
                && !(node.files().rehash(source, bytes -> {}) && node.files().isPublished(source))) {
            return false;
        }
        copy(source, target, attributes);
        reused.remove(target);
        return true;
    }

    @Override
    public FileChange copyInBackground(FileEntry source, FilePath target, Attributes attributes)
            throws IOException, StorageException, InterruptedException {
        draft.requireNew(target);
        PendingFile linked = target.equals(source.path()) ? null : new Sources(node).linkToCopy(source, target);
        if (linked == null) {
            return copy(source, target, attributes);
        }
        puts.put(target, linked);
        unawaited.add(target);
        reused.add(target);
        draft.copy(source, target, node.clock().instant(), attributes);
        return this;
    }

    @Override
    public FileChange move(FileEntry source, FilePath target)
            throws IOException, StorageException, InterruptedException {
        draft.requireMovable(source);
        keep(source, target, true);
        draft.move(source, target);
        return this;
    }

    /** {@code mayLink} is true if no other path has the source's file after the change. */
    private void keep(FileEntry source, FilePath target, boolean mayLink)
            throws IOException, StorageException, InterruptedException {
        draft.requireNew(target);
        beforeNextFile();
        Sources sources = new Sources(node);
        PendingFile linked = mayLink ? sources.link(source, target) : null;
        puts.put(target, linked != null ? linked : opened(sources.concatenate(target, List.of(source))));
        reused.add(target);
    }

    @Override
    public FileChange concatenate(FilePath target, List<FileEntry> parts, Attributes attributes)
            throws IOException, StorageException, InterruptedException {
        draft.requireParts(target, parts);
        beforeNextFile();
        CompletableFuture<?> recipe = offerRecipe(target, parts);
        try {
            add(opened(new Sources(node).concatenate(target, parts)), attributes);
            if (!node.scheduler().await(recipe, RECIPE_TIMEOUT) || recipe.isCompletedExceptionally()) {
                LOG.debug("Members without the recipe will fetch {}", target);
            }
        } finally {
            recipe.cancel(false);
        }
        return this;
    }

    /** Sends the list of the parts to all members, so that those with the parts can build the file. Completes when a majority holds it. */
    private CompletableFuture<?> offerRecipe(FilePath target, List<FileEntry> parts) throws StorageException {
        ByteBuffer bytes = Recipe.of(parts);
        if (bytes == null) {
            return CompletableFuture.completedFuture(null);
        }
        try (PutFile out = node.files().beginPut(Recipe.pathFor(target), bytes.remaining())) {
            out.write(bytes);
            PendingFile file = opened(out.finish());
            recipes.add(file);
            FileToHold recipe = new FileToHold(file.path(), file.sha256(), file.sizeBytes(), Attributes.NONE);
            CompletableFuture<?> held = node.writeQuorum().hold(List.of(recipe), 0, true);
            // Afterwards, because a member rejects a second request for a file that it is receiving.
            var unused =
                    held.whenComplete((round, failure) -> node.writeQuorum().offer(recipe, () -> isReleased));
            return held;
        }
    }

    @Override
    public FileChange attributes(FilePath path, Attributes attributes) {
        draft.attributes(path, attributes);
        return this;
    }

    @Override
    public FileChange delete(FilePath path) {
        draft.delete(path);
        return this;
    }

    @Override
    public FileChange expect(FilePath path, @Nullable FileEntry present) {
        draft.expect(path, present);
        return this;
    }

    @Override
    public FileChange attach(byte[] bytes) {
        draft.attach(bytes);
        return this;
    }

    @Override
    public FileChange copies(int least) {
        ChangeDraft.requireCopies(least);
        copies = least;
        return this;
    }

    @Override
    public List<FileEntry> commit() throws IOException, StorageException, InterruptedException {
        node.checkMayBlock();
        return PendingCalls.await(node.scheduler(), submit());
    }

    @Override
    public CompletableFuture<List<FileEntry>> commitAsync() {
        return node.handOver(submit());
    }

    CompletableFuture<List<FileEntry>> submit() {
        return submit(null);
    }

    /** {@code condition} is that of {@link io.filereplication.FileReplication#commitIf}. */
    CompletableFuture<List<FileEntry>> submit(@Nullable BooleanSupplier condition) {
        Change change = draft.commit(node.manifest(), node.clock().instant());
        CompletableFuture<List<FileEntry>> done = new CompletableFuture<>();
        boolean submitted = false;
        try {
            propose(change, condition, done);
            submitted = true;
            pending.track(this, done);
        } finally {
            if (!submitted) {
                release();
            }
        }
        return done;
    }

    /**
     * Replicates the bytes to the write quorum, which includes this node if it will keep them, and then submits the change. The other voters fetch the bytes
     * while this node fsyncs them.
     */
    private void propose(Change change, @Nullable BooleanSupplier condition, CompletableFuture<List<FileEntry>> done) {
        // Content that is registered already needs holders too: it may have fewer copies than this change requires.
        Set<FilePath> staying = change.puts().stream()
                .filter(put -> willKeep(put, node.manifest().get(put.path())))
                .map(Change.Put::path)
                .collect(Collectors.toSet());
        Need need = needOf(change.puts(), staying);
        if (change.puts().isEmpty()) {
            need.held().complete(ChangeDraft.NO_ROUND);
        }
        List<PendingFile> files =
                Stream.concat(recipes.stream(), puts.values().stream()).toList();
        Proposal proposal = new Proposal(node, change, files, need, condition, done);
        var unused = proposal.submitted.whenComplete((call, failure) -> {
            if (failure == null) {
                awaitOutcome(change, staying, call, done);
            } else {
                release();
                done.completeExceptionally(failure);
            }
        });
        combiner.commit(proposal);
    }

    /**
     * A node keeps the files of which it is the origin. But a put of the {@code present} content leaves the entry its origin. Deciding by
     * the filter alone would fail puts that are safe.
     */
    private boolean willKeep(Change.Put put, @Nullable FileEntry present) {
        return present == null
                || !present.hasContent(put.sha256(), put.sizeBytes())
                || node.puller()
                        .wants(new FileEntry(
                                put.path(),
                                put.sha256(),
                                put.sizeBytes(),
                                present.originNodeId(),
                                present.createdAt(),
                                put.attributes(),
                                present.contentLsn(),
                                present.lsn()));
    }

    /** @param staying the paths for which this node counts as a holder */
    private Need needOf(List<Change.Put> files, Set<FilePath> staying) {
        Map<FileToHold, Boolean> isHere = new LinkedHashMap<>();
        for (Change.Put put : files) {
            FileToHold file = new FileToHold(put.path(), put.sha256(), put.sizeBytes(), put.attributes());
            isHere.put(reused.contains(put.path()) ? file.trusting() : file, staying.contains(put.path()));
        }
        Need need = early.takeOver(isHere, copies)
                .orElseGet(() -> new Need(copies, isPartOfTree || files.size() > Protocol.MAX_HELD_FILES));
        isHere.forEach(need::add);
        return need;
    }

    /** Finds other holders if this node has counted itself, but another node was first to register the same content. */
    private void finish(
            Change change, Set<FilePath> staying, ChangeResult result, CompletableFuture<List<FileEntry>> done) {
        List<Change.Put> leaving = change.puts().stream()
                .filter(put -> staying.contains(put.path())
                        && !willKeep(put, result.present().get(put.path())))
                .toList();
        if (leaving.isEmpty()) {
            release();
            publish(change, result, done);
            return;
        }
        Need need = needOf(leaving, Set.of());
        var unused = node.writeQuorum().hold(List.of(need));
        var unusedToo = need.held()
                .whenCompleteAsync(
                        (round, failure) -> {
                            release();
                            if (failure == null) {
                                publish(change, result, done);
                            } else {
                                done.completeExceptionally(new OutcomeUnknownException(
                                        "it is in the log, but lacks copies. " + Reasons.of(Reasons.unwrap(failure)),
                                        CompletableFuture.completedFuture(true)));
                            }
                        },
                        node.scheduler()::executeSoon);
    }

    private void awaitOutcome(
            Change change, Set<FilePath> staying, Writer.Pending pending, CompletableFuture<List<FileEntry>> done) {
        var unused = pending.response().whenComplete((result, failure) -> {
            if (failure != null) {
                done.completeExceptionally(failure);
            }
        });
        var unusedToo = pending.decided().whenComplete((result, failure) -> {
            if (result == null) {
                release();
            } else if (result.outcome() == Outcome.DONE) {
                // Deletes and empty files also succeed on full disks.
                if (change.puts().stream().anyMatch(put -> put.sizeBytes() > 0)) {
                    node.health().putSucceeded();
                }
                finish(change, staying, result, done);
            } else if (result.outcome() == Outcome.EXPIRED
                    && !pending.response().isCompletedExceptionally()) {
                // On a worker, because this may block until the queue has capacity.
                node.scheduler().executeSoon(() -> propose(change, null, done));
            } else {
                // This includes an expired change whose caller already got an OutcomeUnknownException. Its later() then
                // reports that the change had no effect.
                release();
                done.completeExceptionally(draft.rejection(result.outcome(), result.present(), node.manifest()));
            }
        });
    }

    /** Waits until the puller has published the registered files from the kept bytes. */
    private void publish(Change change, ChangeResult result, CompletableFuture<List<FileEntry>> done) {
        List<FileEntry> entries = new ArrayList<>();
        List<CompletableFuture<FileEntry>> published = new ArrayList<>();
        int ordinal = result.at().ordinal() + change.deletes().size();
        for (Change.Put put : change.puts()) {
            FileEntry entry = entry(put, new Lsn(result.at().index(), ordinal++), result);
            CompletableFuture<FileEntry> here = unawaited.contains(put.path())
                    ? CompletableFuture.completedFuture(entry)
                    : node.puller().awaitPut(entry);
            if (!entry.contentLsn().equals(entry.lsn()) || !entry.createdAt().equals(millis(put.createdAt()))) {
                // The path already had this content, so the puller gets no event. If the file is missing here, the
                // puller can use these bytes.
                node.puller().enqueue(entry);
            }
            entries.add(entry);
            published.add(here);
        }
        var unused = CompletableFuture.allOf(published.toArray(CompletableFuture[]::new))
                .whenComplete((all, failure) -> {
                    if (failure == null) {
                        done.complete(entries);
                    } else {
                        // This node is closing. The files stay registered, and the next process publishes these bytes.
                        done.completeExceptionally(new OutcomeUnknownException(
                                "this node was closed", CompletableFuture.completedFuture(true)));
                    }
                });
        if (!done.isDone()) {
            Cancellable late = node.scheduler().executeAfter(PUBLISH_TIMEOUT, () -> done.complete(entries));
            var unusedToo = done.whenComplete((all, failure) -> late.cancel());
        }
    }

    /** Returns the entry that {@code put} registered at {@code at}. */
    private FileEntry entry(Change.Put put, Lsn at, ChangeResult result) {
        FileEntry present = result.present().get(put.path());
        if (present != null && present.hasContent(put.sha256(), put.sizeBytes())) {
            return present;
        }
        // The path was written again: in the same log entry, or before this node installed a snapshot.
        return new FileEntry(
                put.path(),
                put.sha256(),
                put.sizeBytes(),
                node.self(),
                millis(put.createdAt()),
                put.attributes(),
                at,
                at);
    }

    /** Truncates to milliseconds, as the log does. */
    private static Instant millis(Instant time) {
        return Instant.ofEpochMilli(time.toEpochMilli());
    }

    /** Releases the kept bytes when the outcome is known. Bytes of registered files stay until they are published; others are deleted. */
    private void release() {
        isReleased = true;
        early.cancel();
        puts.values().forEach(PendingFile::close);
        recipes.forEach(PendingFile::close);
    }

    @Override
    public void close() {
        if (draft.close()) {
            release();
        }
    }

    @Override
    public String toString() {
        return draft.toString();
    }
}
