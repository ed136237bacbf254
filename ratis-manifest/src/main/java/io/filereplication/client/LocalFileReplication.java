package io.filereplication.client;

import io.filereplication.Attributes;
import io.filereplication.ChangeRefusedException;
import io.filereplication.CurrentVersion;
import io.filereplication.DeletedFile;
import io.filereplication.EmptiedTrash;
import io.filereplication.FileEntry;
import io.filereplication.FileNotLocalException;
import io.filereplication.FileNotRegisteredException;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.FileToHold;
import io.filereplication.FollowedViews;
import io.filereplication.HoldAnswer;
import io.filereplication.Leadership;
import io.filereplication.Lsn;
import io.filereplication.OpenFile;
import io.filereplication.Problem;
import io.filereplication.StorageException;
import io.filereplication.TooFewCopiesException;
import io.filereplication.disk.Names;
import io.filereplication.log.NodeLog;
import io.filereplication.log.Reasons;
import io.filereplication.manifest.ManifestStatistics;
import io.filereplication.serve.FileServer;
import io.filereplication.store.FileSource.Opening;
import io.filereplication.store.LocalFiles;
import io.filereplication.store.LocalFiles.Surplus;
import io.filereplication.store.PublishedFile;
import io.filereplication.store.PullStore;
import io.filereplication.store.PutStore;
import io.filereplication.store.PutStore.Unregistrable;
import io.filereplication.time.Callbacks;
import io.filereplication.time.Deadline;
import io.filereplication.time.Scheduler;
import io.filereplication.view.IncrementalViews;
import io.filereplication.view.OfflineIndex;
import io.filereplication.view.PendingView;
import io.filereplication.view.ViewFollowers;
import io.filereplication.write.LocalNode;
import io.filereplication.write.Writes;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.SequencedMap;
import java.util.Set;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.ObjLongConsumer;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The {@link FileReplication} implementation of a real node: the files of one group as seen from this node.
 * {@link Writes} has the calls that change files.
 *
 * <p>Thread-safe. {@link #close} also closes the node's writer and scheduler.
 */
public final class LocalFileReplication extends Writes {
    private static final Logger LOG = LoggerFactory.getLogger(LocalFileReplication.class);

    private static final Duration VIEW_POLL = Duration.ofMillis(50);
    private static final Duration DRAIN_POLL = Duration.ofMillis(20);

    private final LocalFiles store;
    private final TrashRequests trash;
    private final NodeLog log;
    private final PrefixWarnings prefixes;
    private final OfflineIndex offline;
    private final ViewFollowers followers;

    private volatile boolean closed;
    private volatile @Nullable Leadership leadership;
    private volatile List<Supplier<Optional<Problem>>> problemSources = new CopyOnWriteArrayList<>();

    /**
     * {@code barrier} implements {@link #awaitCurrent}; see {@link ReadBarrier}. {@link OfflineIndex} explains
     * {@code isCutOff}. {@code batches} runs the steps that small changes share; the caller closes it.
     */
    public LocalFileReplication(
            LocalNode node,
            LocalFiles store,
            Supplier<CompletableFuture<Void>> barrier,
            BooleanSupplier isCutOff,
            TrashRequests trash,
            Scheduler batches) {
        super(node, barrier, batches);
        this.store = store;
        this.trash = trash;
        this.log = NodeLog.of(node.self(), node.manifest().group(), node.scheduler());
        this.prefixes = new PrefixWarnings(log);
        this.offline = new OfflineIndex(node.manifest(), store, node.puller()::wants, isCutOff);
        this.followers = new ViewFollowers(
                new ViewFollowers.Node(node.manifest(), store, node.puller(), node.writer()::refusal),
                node.callbacks(),
                node.scheduler(),
                this::currentIndex,
                log);
        node.manifest().addListener(followers);
        store.watchPublished(followers::published);
    }

    @Override
    public Runnable reportProblems(Supplier<Optional<Problem>> source) {
        problemSources.add(source);
        return () -> problemSources.remove(source);
    }

    /** The present problems of the sources that {@link #reportProblems} has got. */
    public List<Problem> reportedProblems() {
        return problemSources.stream().flatMap(source -> source.get().stream()).toList();
    }

    /** Shares the sources of the node's former server, so that no concurrent addition or removal is lost. */
    void shareProblemSources(LocalFileReplication former) {
        problemSources = former.problemSources;
    }

    /** Call this before the program gets this object. */
    public void setLeadership(Leadership leadership) {
        this.leadership = leadership;
    }

    @Override
    public Leadership leadership() {
        return Objects.requireNonNull(leadership, "leadership");
    }

    @Override
    public CompletableFuture<Void> awaitCurrent() {
        return node.handOver(barrier.get());
    }

    /**
     * Ends the current round of the manifest. Puts whose bytes were promised in that round can no longer take effect.
     * Every change of the voters begins with this call. Blocks.
     *
     * @return a log index that this node has applied and that includes the end of the round
     */
    public long endRound() throws IOException, InterruptedException {
        node.checkMayBlock();
        long round = node.manifest().round();
        try {
            var _ = node.scheduler().get(node.writer().endRound(round).response());
        } catch (ExecutionException e) {
            throw new IOException("The round could not be ended: " + Reasons.of(e), e);
        }
        return node.manifest().appliedIndex();
    }

    @Override
    public CompletableFuture<TreeResult> registerTreeAsync(
            String prefix, Predicate<String> selects, Attributes attributes) {
        prefixes.check(prefix);
        return super.registerTreeAsync(prefix, selects, attributes);
    }

    @Override
    public @Nullable FileEntry get(FilePath path) {
        return node.manifest().getConsistent(path);
    }

    @Override
    public List<FileEntry> list(String prefix, @Nullable FilePath after, int limit) {
        prefixes.check(prefix);
        return node.manifest().list(prefix, "", after == null ? "" : after.value(), limit);
    }

    @Override
    public List<FileEntry> list(String prefix, String delimiter, String after, int limit) {
        prefixes.check(prefix);
        return node.manifest().list(prefix, delimiter, after, limit);
    }

    @Override
    public OpenFile open(FilePath path) throws IOException, StorageException {
        FileEntry entry = get(path);
        if (entry == null) {
            throw new FileNotRegisteredException(path);
        }
        return open(entry);
    }

    @Override
    public OpenFile open(FileEntry entry) throws IOException, StorageException {
        Opening opening = store.openVerified(entry);
        if (opening instanceof Opening.Opened opened) {
            return opened.file();
        }
        boolean unverified =
                opening instanceof Opening.NotReady && node.puller().verifySoon(entry);
        throw new FileNotLocalException(
                entry.version(), unverified ? "its bytes are being verified" : "its bytes are not here yet");
    }

    @Override
    public CompletableFuture<Void> awaitChecksums(FileEntry entry, Duration timeout) throws StorageException {
        CompletableFuture<Void> hashed = store.awaitChecksums(entry).thenAccept(_ -> {});
        return hashed.isDone() ? hashed : node.scheduler().orTimeout(hashed, timeout);
    }

    @Override
    public OpenFile openCurrent(FilePath path, Duration timeout)
            throws IOException, StorageException, InterruptedException {
        return new CurrentVersion(this, path, timeout, new Reading(node)).openAfter(currentIndex());
    }

    /** Returns true if a file is registered at {@code path}, and this node's filter leaves it out. */
    public boolean excludes(FilePath path) {
        FileEntry entry = get(path);
        return entry != null && !node.puller().wants(entry);
    }

    private record Reading(LocalNode node) implements CurrentVersion.Host {
        @Override
        public boolean excludes(FileEntry entry) {
            return !node.puller().wants(entry);
        }

        @Override
        public long nanoTime() {
            return node.scheduler().nanoTime();
        }

        @Override
        public <T> T get(CompletableFuture<T> future, long nanos) throws ExecutionException, InterruptedException {
            Scheduler scheduler = node.scheduler();
            return scheduler.get(scheduler.orTimeout(Callbacks.forPlugin(future).copy(), Duration.ofNanos(nanos)));
        }
    }

    @Override
    public Path link(FileEntry entry, Path target) throws IOException, StorageException {
        Objects.requireNonNull(target, "target");
        node.checkMayBlock();
        if (store.linkFile(entry, target)) {
            return target;
        }
        open(entry).close(); // throws the reason, and starts the verification of a touched file
        throw new FileNotLocalException(entry.version(), "its bytes are still arriving");
    }

    @Override
    public CompletableFuture<FileEntry> awaitLocal(FilePath path, Duration timeout) {
        Objects.requireNonNull(timeout, "timeout");
        CompletableFuture<FileEntry> done = new CompletableFuture<>();
        FileEntry registered = node.manifest().get(path);
        boolean isHere = registered != null && node.puller().isLocal(registered);
        trackWait(done, why -> {
            if (why.reason() == ChangeRefusedException.Reason.CLOSED) {
                done.completeExceptionally(new CancellationException(why.getMessage()));
            } else if (!isHere) {
                done.completeExceptionally(why);
            }
        });
        if (registered != null && isHere) {
            // The timeout begins after the check, so that a short one does not fail for a file that is here.
            node.callbacks().own().execute(() -> {
                completeIfReadable(registered, done);
                failAfter(timeout, done, path, "its bytes are being verified");
            });
            return node.handOver(done);
        }
        Lsn atLeast = registered == null ? new Lsn(0, 0) : registered.contentLsn();
        if (registered != null) {
            node.puller().hurry(registered);
        }
        checkOnArrival(node.puller().awaitLocal(path, atLeast), done);
        boolean isExcluded = registered != null && !node.puller().wants(registered);
        failAfter(timeout, done, path, isExcluded ? "this node's filter excludes it" : "its bytes have not arrived");
        return node.handOver(done);
    }

    private void failAfter(Duration timeout, CompletableFuture<FileEntry> done, FilePath path, String ifRegistered) {
        var _ = node.scheduler().orTimeout(done.copy(), timeout).whenComplete((entry, failure) -> {
            if (failure instanceof TimeoutException) {
                String cause = node.manifest().get(path) == null ? "no such file is registered" : ifRegistered;
                done.completeExceptionally(notLocal(path, timeout, cause));
            }
        });
    }

    static TimeoutException notLocal(FilePath path, Duration timeout, String cause) {
        return new TimeoutException(
                path + " is not on this node after " + timeout.toMillis() + " ms, because " + cause);
    }

    private void checkOnArrival(CompletableFuture<FileEntry> arrival, CompletableFuture<FileEntry> done) {
        var unused = done.whenComplete((entry, failure) -> arrival.cancel(false));
        unused = arrival.whenCompleteAsync(
                (entry, failure) -> {
                    if (failure == null) {
                        completeIfReadable(entry, done);
                    } else {
                        done.completeExceptionally(failure);
                    }
                },
                node.callbacks().own());
    }

    /**
     * Opens the file as a reader does, because the journal also lists a file that another program has touched, or whose
     * digests are lost.
     */
    private void completeIfReadable(FileEntry entry, CompletableFuture<FileEntry> done) {
        try {
            Opening opening = store.open(entry.path(), entry.sha256(), entry.sizeBytes());
            if (opening instanceof Opening.Opened opened) {
                opened.file().close();
                done.complete(entry);
                return;
            }
            FileEntry registered = node.manifest().get(entry.path());
            if (registered == null || !registered.hasContentOf(entry)) {
                // The file was here, and has been replaced or deleted since.
                done.complete(entry);
            } else if (!done.isDone()) {
                checkOnArrival(node.puller().awaitVerified(registered), done);
            }
        } catch (StorageException | RuntimeException e) {
            done.completeExceptionally(e);
        }
    }

    @Override
    public CompletableFuture<FileEntry> awaitCopies(FileEntry entry, int copies, Duration timeout) {
        Objects.requireNonNull(timeout, "timeout");
        FileToHold file = new FileToHold(entry.path(), entry.sha256(), entry.sizeBytes(), entry.attributes());
        HoldAnswer ifMissing = isGone(entry) ? HoldAnswer.NOT_WANTED : HoldAnswer.BUSY;
        CompletableFuture<Long> held = node.writeQuorum()
                .holdUntilCancelled(file.trusting(), copies, () -> ownCopy(entry, ifMissing), () -> !isGone(entry));
        trackWait(held, held::completeExceptionally);
        CompletableFuture<Long> explained = new CompletableFuture<>();
        var unused = node.scheduler()
                .orTimeout(held, timeout)
                .handle((round, failure) -> failure == null
                        ? explained.complete(round)
                        : explained.completeExceptionally(ofWait(entry, failure)));
        unused = explained.handle((round, failure) -> held.cancel(false));
        return node.callbacks().handOver(explained, round -> entry);
    }

    private HoldAnswer ownCopy(FileEntry entry, HoldAnswer ifMissing) {
        if (!node.puller().wants(entry)) {
            return HoldAnswer.NOT_WANTED;
        }
        boolean isHere = store.isPublished(entry) || store.isPublishable(entry);
        return isHere ? HoldAnswer.held(node.manifest().round(), entry.sizeBytes()) : ifMissing;
    }

    /** These types suggest that a change had no effect, so the message must tell what has failed. */
    private static Throwable ofWait(FileEntry entry, Throwable failure) {
        if (failure instanceof TooFewCopiesException few) {
            return few.afterPut();
        }
        if (!(failure instanceof ChangeRefusedException why)) {
            return failure;
        }
        return new ChangeRefusedException(
                        why.reason(),
                        "The earlier put stands, but this node cannot wait for the copies of " + entry.path() + ". "
                                + why.getMessage(),
                        Map.of())
                .initCause(why.getCause());
    }

    private boolean isGone(FileEntry entry) {
        return node.manifest().appliedIndex() >= entry.lsn().index() && !isPresent(entry);
    }

    @Override
    public View view(String prefix, Path directory, Duration timeout) throws StorageException, InterruptedException {
        node.checkMayBlock();
        try (PendingView pending = beginView(prefix)) {
            return await(pending, Objects.requireNonNull(directory, "directory"), timeout);
        }
    }

    /** Begins a view, for a caller that reports progress or copies the files. Never blocks. */
    public PendingView beginView(String prefix) {
        prefixes.check(prefix);
        return new PendingView(node.manifest(), store, node.puller(), offline, prefix);
    }

    private View await(PendingView pending, Path directory, Duration timeout)
            throws StorageException, InterruptedException {
        Deadline deadline = new Deadline(node.scheduler(), timeout);
        while (true) {
            View view = pending.poll(directory);
            if (view != null) {
                return view;
            }
            Optional<ChangeRefusedException> refusal = node.writer().refusal();
            if (refusal.isPresent()) {
                throw new StorageException("No view was made. " + refusal.get().getMessage(), refusal.get());
            }
            if (deadline.isOver()) {
                throw new StorageException(
                        StorageException.Kind.BUSY, pending.obstacle() + ", so no view was made: try again later");
            }
            node.scheduler().sleep(VIEW_POLL);
        }
    }

    @Override
    public FollowedViews follow(String prefix, Path directory) throws StorageException {
        node.checkMayBlock();
        return followers.follow(
                prefix,
                directory,
                new IncrementalViews(node.manifest(), node.puller()::wants, beginView(prefix), prefix));
    }

    /** Keeps trying until the result is cancelled. Fails with a {@link StorageException} if the node rejects calls. */
    private CompletableFuture<Long> currentIndex() {
        node.checkMayBlock();
        CompletableFuture<Long> index = new CompletableFuture<>();
        trackWait(index, why -> index.completeExceptionally(new StorageException(Reasons.of(why), why)));
        completeWhenCurrent(index);
        return index;
    }

    private void completeWhenCurrent(CompletableFuture<Long> index) {
        var _ = barrier.get().whenComplete((current, failure) -> {
            if (failure == null) {
                index.complete(node.manifest().appliedIndex());
            } else if (!index.isDone()) {
                node.scheduler().executeAfter(VIEW_POLL, () -> completeWhenCurrent(index));
            }
        });
    }

    /** The followed views, for the status of this node. */
    public ViewFollowers followers() {
        return followers;
    }

    @Override
    public long lastSwitch() {
        // A view may have a file that is deleted before this node publishes it, and then no switch follows.
        ManifestStatistics manifest = node.manifest().statistics();
        return store.lastSwitch() + manifest.changesDone() + manifest.replacements();
    }

    @Override
    public Verified verify(FileEntry entry, long bytesPerSecond) throws InterruptedException {
        boolean wasHere = store.isPublished(entry);
        PublishedFile published = store.published(entry.path());
        boolean isOther = published != null && !published.entry().hasContentOf(entry);
        boolean isThere = true;
        boolean whole;
        try {
            // Before the hash, because a file that gets its path after the hash has found none is not damaged.
            isThere = store.exists(entry.path());
            whole = store.verify(entry, bytesPerSecond) == PullStore.Presence.HERE;
        } catch (StorageException e) {
            if (e.kind() == StorageException.Kind.INTERRUPTED) {
                throw new InterruptedException("Verifying " + entry.version() + " was interrupted");
            }
            requireOpen("verify " + entry.path());
            log.failure(LOG, "{} could not be read and is pulled again", entry.version(), e);
            whole = false;
        }
        requireOpen("verify " + entry.path());
        FileEntry now = node.manifest().get(entry.path());
        if (now == null || !now.version().equals(entry.version())) {
            return Verified.REPLACED;
        }
        if (whole) {
            return Verified.WHOLE;
        }
        if (wasHere) {
            doubt(entry);
        }
        if (!node.puller().wants(entry)) {
            return Verified.UNWANTED;
        }
        node.puller().enqueue(entry);
        return isThere && !isOther ? Verified.DAMAGED : Verified.MISSING;
    }

    /** Call this after reading the disk, because intact files look missing or damaged once the node has closed it. */
    private void requireOpen(String action) {
        if (closed) {
            throw new IllegalStateException(
                    "Cannot " + action + ", because node " + node.self() + " is closed, or has removed this group");
        }
    }

    /** See {@code ReplicatedGroup.surplus}. */
    public Surplus surplus() throws StorageException {
        return store.surplus();
    }

    /** See {@code ReplicatedGroup.acceptManifestAsync}. */
    public CompletableFuture<Void> acceptManifestAsync() {
        CompletableFuture<Void> done = new CompletableFuture<>();
        track(done);
        var _ = node.writer()
                .awaitCurrent()
                .whenCompleteAsync(
                        (current, failure) -> {
                            try {
                                if (failure == null) {
                                    store.trust();
                                    node.puller().runCatchUp();
                                    done.complete(null);
                                } else {
                                    done.completeExceptionally(Reasons.unwrap(failure));
                                }
                            } catch (StorageException | RuntimeException e) {
                                done.completeExceptionally(e);
                            }
                        },
                        node.scheduler()::executeSoon);
        return node.handOver(done);
    }

    @Override
    public List<DeletedFile> deleted(String prefix) {
        return collect(() -> streamDeleted(prefix));
    }

    /** A content that a path has lost several times keeps only its last time. */
    private List<DeletedFile> collect(Supplier<Stream<DeletedFile>> inTrash) {
        try {
            SequencedMap<String, DeletedFile> last = new LinkedHashMap<>();
            inTrash.get().forEachOrdered(file -> last.putLast(Names.of(file.entry()), file));
            return List.copyOf(last.values());
        } finally {
            requireOpen("list the trash");
        }
    }

    /**
     * Like {@link #deleted}, but needs little heap, and so can repeat a content. Closing the stream throws if it has
     * passed a damaged list.
     */
    public Stream<DeletedFile> streamDeleted(String prefix) {
        prefixes.check(prefix);
        Set<DeletedFile> displaced = Set.copyOf(store.displaced());
        return store.deleted(prefix)
                .filter(file -> node.manifest().get(file.entry().path()) == null || displaced.contains(file));
    }

    @Override
    public List<DeletedFile> versions(String prefix) {
        return collect(() -> streamVersions(prefix));
    }

    /** Like {@link #versions}, in the manner of {@link #streamDeleted}. */
    public Stream<DeletedFile> streamVersions(String prefix) {
        prefixes.check(prefix);
        return store.deleted(prefix).filter(file -> !isPresent(file.entry()));
    }

    /** Returns true if this node has the file of this entry at its path, or in {@link #versions}. Reads no list. */
    public boolean canRestore(FileEntry entry) throws StorageException {
        return isPresent(entry) ? store.isPublished(entry) : store.isInTrash(entry);
    }

    private boolean isPresent(FileEntry entry) {
        FileEntry present = node.manifest().get(entry.path());
        return present != null && present.hasContentOf(entry);
    }

    /** Returns the files that have yet to reach the trash; see {@link PendingRemovals}. */
    public PendingRemovals removals(List<String> paths) {
        return new PendingRemovals(node, paths);
    }

    @Override
    public List<EmptiedTrash> emptyTrash(String path) throws InterruptedException {
        var _ = TrashRequests.pathOf(path);
        return empty(path);
    }

    @Override
    public List<EmptiedTrash> emptyTrash() throws InterruptedException {
        return empty("");
    }

    private List<EmptiedTrash> empty(String path) throws InterruptedException {
        node.checkMayBlock();
        TrashRequests.Call call = beginEmptying(path);
        while (true) {
            List<EmptiedTrash> results = call.poll();
            if (results != null) {
                return results;
            }
            node.scheduler().sleep(TrashRequests.POLL);
        }
    }

    /** The limit of this node's trash; 0 if it is off. */
    public long trashMaxBytes() {
        return store.trash().maxBytes();
    }

    /** Begins to empty the trash, for a caller that reports progress. An empty path means all files. */
    public TrashRequests.Call beginEmptying(String path) {
        if (!path.isEmpty()) {
            var _ = TrashRequests.pathOf(path);
        }
        return trash.begin(path, barrier.get(), () -> closed);
    }

    @Override
    public void unregistered(String prefix, Consumer<FilePath> each) throws StorageException {
        prefixes.check(prefix);
        store.unpublished(prefix, (path, sizeBytes) -> {
            if (node.manifest().get(path) == null) {
                each.accept(path);
            }
        });
    }

    /** See {@link LocalFiles#isDirectory}. */
    public boolean isDirectory(FilePath path) throws StorageException {
        return store.isDirectory(path);
    }

    /** See {@link LocalFiles#foreignFiles}. */
    public void foreignFiles(ObjLongConsumer<String> visitor) throws StorageException {
        store.foreignFiles(visitor);
    }

    /**
     * Names everything below the storage root that cannot be registered, such as links, each with the reason. Scans the
     * disk.
     */
    public void unregistrable(String prefix, Consumer<Unregistrable> each) throws StorageException {
        store.unpublished(prefix, new PutStore.Found() {
            @Override
            public void file(FilePath path, long sizeBytes) {}

            @Override
            public void other(Unregistrable object) {
                each.accept(object);
            }
        });
    }

    private void doubt(FileEntry entry) {
        try {
            store.doubt(entry.path(), entry.sha256());
        } catch (StorageException e) {
            log.failure(
                    LOG,
                    "{} could not be marked for verification; a later scan checks the file again",
                    entry.version(),
                    e);
        }
    }

    /** Implements {@code ReplicatedGroup.drain}. {@code server} serves this node's files. */
    public boolean drain(FileServer server, Duration timeout) throws InterruptedException {
        Deadline deadline = new Deadline(node.scheduler(), timeout);
        boolean quiet = await(() -> underWay() == 0, deadline);
        server.drain(); // only now, because the holders of a put fetch its bytes from this node
        quiet &= node.puller().drain(deadline.left());
        return await(() -> server.stats().transfers() == 0, deadline) && quiet;
    }

    private boolean await(BooleanSupplier reached, Deadline deadline) throws InterruptedException {
        while (!reached.getAsBoolean()) {
            if (deadline.isOver()) {
                return false;
            }
            node.scheduler().sleep(DRAIN_POLL);
        }
        return true;
    }

    /** Fails all unfinished calls. Kept bytes stay for the next start. Idempotent. */
    @Override
    public void close() {
        closed = true;
        followers.nodeClosed();
        super.close(); // first, or the calls would report the interrupts of their workers
        node.scheduler().close();
    }
}
