package io.filereplication.client;

import io.filereplication.Attributes;
import io.filereplication.ChangeRefusedException;
import io.filereplication.CommandPort;
import io.filereplication.DeletedFile;
import io.filereplication.EmptiedTrash;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FileEvents;
import io.filereplication.FileNotLocalException;
import io.filereplication.FileNotRegisteredException;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.FollowedViews;
import io.filereplication.GroupId;
import io.filereplication.Internal;
import io.filereplication.Leadership;
import io.filereplication.ManifestListener;
import io.filereplication.NodeId;
import io.filereplication.OpenFile;
import io.filereplication.PrefixDigests;
import io.filereplication.PrefixHasher;
import io.filereplication.Problem;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.Names;
import io.filereplication.disk.Trees;
import io.filereplication.log.NodeLog;
import io.filereplication.log.Reasons;
import io.filereplication.manifest.Change;
import io.filereplication.manifest.LogEntries;
import io.filereplication.manifest.Manifest;
import io.filereplication.manifest.Outcome;
import io.filereplication.manifest.Session;
import io.filereplication.pull.Announcements;
import io.filereplication.store.MoveDetector;
import io.filereplication.store.PullStore.Switched;
import io.filereplication.time.Callbacks;
import io.filereplication.time.Timeouts;
import io.filereplication.view.PendingView;
import io.filereplication.view.ViewFollowers;
import io.filereplication.write.ChangeDraft;
import io.filereplication.write.PutSource;
import io.filereplication.write.Writer;
import io.filereplication.write.WriterSettings;
import io.filereplication.write.Writes;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.channels.ReadableByteChannel;
import java.nio.channels.SeekableByteChannel;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.LongSummaryStatistics;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Queue;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;

/**
 * An in-memory fake of {@link FileReplication}, for the unit tests of applications. Starts no server, opens no port,
 * and writes no file except those of views and links. Only a timeout uses threads.
 *
 * <pre>{@code
 * FileReplication files = new InMemoryFileReplication();
 * new YourProgram(files).importSales();
 * assertEquals(1, files.list("sales/", null, 100).size());
 * }</pre>
 *
 * <p>A real manifest applies each change, so conflicts, versions and rejections are the same as in a cluster. The rest
 * is simpler:
 *
 * <ul>
 *   <li>It behaves like one node that is never behind and never fails. Each registered file is local, and any requested
 *       number of copies exists immediately. To test your handling of failures, call
 *       {@link #failNextCommit(IOException)}, or override a method.
 *   <li>There is no storage root, so {@link #registerAsync} finds only files that are registered already. A view has
 *       copies of the files, and {@link #link} makes a copy too.
 *   <li>Asynchronous calls are complete when they return. When a commit returns, its {@linkplain #setEvents events} are
 *       delivered, and the {@linkplain #follow followed views} show it. A commit inside a callback, or while another
 *       thread runs one, returns before its events. All callbacks run on a committing thread, so one that blocks also
 *       blocks the commit.
 *   <li>Deleted and replaced files can be opened and restored until {@link #emptyTrash}, with no limit of time or size.
 *       {@link #deleted} lists a file at once, whereas a node's list can lag behind a delete for a moment.
 *   <li>No state machine receives the bytes of {@link FileChange#attach}.
 * </ul>
 *
 * <p>Thread-safe.
 */
public class InMemoryFileReplication implements FileReplication {
    private static final NodeId SELF = NodeId.of("in-memory");
    private static final int COPY_BYTES = 64 << 10;

    private final InstantSource clock;
    private final Manifest manifest = new Manifest(new GroupId(new UUID(0, 1)));
    /** The bytes of all registered files. */
    private final Map<FilePath, Content> contents = new HashMap<>();

    /** The deleted and replaced files, the oldest first. */
    private final Map<Key, Earlier> deleted = new LinkedHashMap<>();

    private final Map<FilePath, CompletableFuture<FileEntry>> awaited = new HashMap<>();
    private final NodeLog log = NodeLog.of(SELF, null, System::nanoTime);
    private final PrefixWarnings prefixes = new PrefixWarnings(log);

    @SuppressWarnings("this-escape") // Only a followed view calls awaitCurrent, and none exists yet.
    private final ViewFollowers followers = new ViewFollowers(
            new Callbacks(Runnable::run),
            null,
            InMemoryFileReplication::createDirectory,
            () -> awaitCurrent().thenApply(current -> manifest.appliedIndex()),
            log);
    /** Events are queued under this object's lock, which gives them their order, and delivered without it. */
    private final Queue<Runnable> deliveries = new ConcurrentLinkedQueue<>();

    /** Each element throws the failure of one commit. */
    private final Queue<Call<?>> failures = new ConcurrentLinkedQueue<>();

    private final ChosenLeader leader = new ChosenLeader();
    private @Nullable Announcements announcements;

    public InMemoryFileReplication() {
        this(InstantSource.system());
    }

    /** Takes the creation times of files, and the times of deletes, from {@code clock}. */
    public InMemoryFileReplication(InstantSource clock) {
        this.clock = clock;
        var _ = manifest.apply(0, LogEntries.open(SELF, new UUID(0, 1), Session.NONE));
        write(List.of(), LogEntries.FORMAT);
    }

    /**
     * Reports the later changes to {@code events}, as a node does. The first event is {@code onReadinessChanged(true)}.
     *
     * @throws IllegalStateException at the second call, because a node has one {@link FileEvents}
     */
    public void setEvents(FileEvents events) {
        Objects.requireNonNull(events, "events");
        synchronized (this) {
            if (announcements != null) {
                throw new IllegalStateException("The events are set already: call setEvents once");
            }
            announcements = new Announcements(events, deliveries::add, log);
            announcements.readiness(true);
        }
        deliverEvents();
    }

    /**
     * Makes the next commit fail with {@code failure}, such as a {@link io.filereplication.TooFewCopiesException}. That
     * commit has no effect, even with an {@link io.filereplication.OutcomeUnknownException}. A put is a commit, and so
     * is the delete of a registered file. Each call fails one more commit.
     */
    public void failNextCommit(IOException failure) {
        Objects.requireNonNull(failure, "failure");
        failures.add(() -> {
            throw failure;
        });
    }

    /** Like {@link #failNextCommit(IOException)}, for a problem of the disk. */
    public void failNextCommit(StorageException failure) {
        Objects.requireNonNull(failure, "failure");
        failures.add(() -> {
            throw failure;
        });
    }

    /**
     * Decides which {@link io.filereplication.failover.OneWriter} leads. Several writers can share this fake, and stand
     * for several instances. Until this call, the first one that starts is the leader. Only this call and a migration
     * move the leadership, even if an engine keeps failing.
     *
     * @param address the address of the writer that leads from now on, or {@code directory.toString()} of a writer
     *     without an address; null if none leads
     */
    public void setLeader(@Nullable String address) {
        leader.choice.set(Optional.ofNullable(address));
    }

    @Internal
    @Override
    public Leadership leadership() {
        return leader;
    }

    private final class ChosenLeader implements Leadership, CommandPort {
        private record Recipient(String instance, String prefix) {}

        private final Map<Recipient, Receiver> receivers = new ConcurrentHashMap<>();
        /** Null before the first choice. */
        final AtomicReference<Optional<String>> choice = new AtomicReference<>();
        /** The address of each open hold. */
        private final List<String> migrating = new ArrayList<>();

        @Override
        public boolean isLeader(String address) {
            choice.compareAndSet(null, Optional.of(address));
            return Optional.of(address).equals(choice.get());
        }

        @Override
        public void stepAside() {}

        @Override
        public void noteWork() {}

        @Override
        public synchronized Hold take(String address) throws ChangeRefusedException {
            if (!isLeader(address) && migrating.stream().anyMatch(this::isLeader)) {
                throw new ChangeRefusedException(
                        ChangeRefusedException.Reason.NOT_SENT, "The leader is running a migration", Map.of());
            }
            choice.set(Optional.of(address));
            migrating.add(address);
            return () -> {
                synchronized (this) {
                    migrating.remove(address);
                }
            };
        }

        @Override
        public void report(FilePath token, @Nullable Problem problem) {}

        @Override
        public void addWriter(String prefix) {}

        @Override
        public void removeWriter(String prefix) {}

        @Override
        public Runnable listen(ManifestListener listener) {
            manifest.addListener(listener);
            return () -> manifest.removeListener(listener);
        }

        @Override
        public CommandPort commands() {
            return this;
        }

        @Override
        public void addReceiver(String instance, String prefix, Receiver receiver) {
            receivers.put(new Recipient(instance, prefix), receiver);
        }

        @Override
        public void removeReceiver(String instance, String prefix, Receiver receiver) {
            receivers.remove(new Recipient(instance, prefix), receiver);
        }

        @Override
        public Reply send(Command command) throws IOException, InterruptedException {
            String leader = Objects.requireNonNull(choice.get()).orElse(null);
            if (leader == null) {
                return Reply.of(CommandPort.Outcome.NOT_APPLIED, "No instance leads");
            }
            Receiver receiver = receivers.get(new Recipient(leader, command.prefix()));
            return receiver == null
                    ? Reply.noWriter(leader, command.prefix())
                    : receiver.receive(command, KeepAlive.NONE);
        }
    }

    private void deliverEvents() {
        for (Runnable next = deliveries.poll(); next != null; next = deliveries.poll()) {
            next.run();
        }
    }

    private record Content(ByteString bytes, PrefixDigests digests) {
        static Content read(PutSource source) throws IOException, StorageException {
            // Not closed, because that would close the channel.
            ByteString bytes = ByteString.readFrom(Channels.newInputStream(source.channel()));
            source.check().requireUnchanged(bytes.size());
            return of(bytes);
        }

        static Content of(ByteString bytes) {
            PrefixHasher hasher = new PrefixHasher();
            bytes.asReadOnlyByteBufferList().forEach(hasher::update);
            return new Content(bytes, hasher.digests());
        }
    }

    /** A content of a path. */
    private record Key(FilePath path, Sha256 sha256) {
        static Key of(FileEntry entry) {
            return new Key(entry.path(), entry.sha256());
        }
    }

    /** A file that has lost its path. {@code goesToTrash} is false for a hidden file and for the old path of a move. */
    private record Earlier(DeletedFile file, Content content, boolean goesToTrash) {}

    /** Returns the bytes of a file that is or was registered, or null. */
    private synchronized @Nullable Content find(FileEntry entry) {
        Content present = contents.get(entry.path());
        if (present != null && present.digests().whole().equals(entry.sha256())) {
            return present;
        }
        Earlier earlier = deleted.get(Key.of(entry));
        return earlier == null ? null : earlier.content();
    }

    @Override
    public FileChange change() {
        return new InMemoryChange();
    }

    @Override
    public FileEntry put(FilePath path, Path source, Attributes attributes)
            throws IOException, StorageException, InterruptedException {
        try (FileChange change = change()) {
            return change.put(path, source, attributes).commit().get(0);
        }
    }

    @Override
    public FileEntry put(FilePath path, ReadableByteChannel source, Attributes attributes)
            throws IOException, StorageException, InterruptedException {
        try (FileChange change = change()) {
            return change.put(path, source, attributes).commit().get(0);
        }
    }

    @Override
    public CompletableFuture<FileEntry> putAsync(FilePath path, Path source, Attributes attributes) {
        Objects.requireNonNull(path, "path");
        return done(() -> put(path, source, attributes));
    }

    @Override
    public boolean delete(FilePath path) throws IOException, StorageException, InterruptedException {
        int conflicts = 0;
        for (FileEntry present = get(path); present != null; present = get(path), conflicts++) {
            if (conflicts == Writes.MAX_DELETE_CONFLICTS) {
                return deleteUnconditionally(path);
            }
            try (FileChange change = change()) {
                var _ = change.delete(path).expect(path, present).commit();
                return true;
            } catch (ChangeRefusedException e) {
                if (e.reason() != ChangeRefusedException.Reason.CONFLICT) {
                    throw e;
                }
            }
        }
        return false;
    }

    private boolean deleteUnconditionally(FilePath path) throws IOException, StorageException, InterruptedException {
        try (InMemoryChange change = new InMemoryChange()) {
            change.delete(path);
            var _ = change.commit();
            return !change.before.isEmpty();
        }
    }

    @Override
    public CompletableFuture<Boolean> deleteAsync(FilePath path) {
        Objects.requireNonNull(path, "path");
        return done(() -> delete(path));
    }

    @Override
    public CompletableFuture<FileEntry> registerAsync(FilePath path, Attributes attributes) {
        Objects.requireNonNull(path, "path");
        return done(() -> {
            try (FileChange change = change()) {
                return change.register(path, attributes).commit().get(0);
            }
        });
    }

    @Override
    public CompletableFuture<TreeResult> registerTreeAsync(String prefix, Attributes attributes) {
        prefixes.check(prefix);
        return CompletableFuture.completedFuture(new TreeResult(0, 0, 0, Map.of()));
    }

    @Override
    public @Nullable FileEntry get(FilePath path) {
        return manifest.getConsistent(path);
    }

    @Override
    public List<FileEntry> list(String prefix, @Nullable FilePath after, int limit) {
        prefixes.check(prefix);
        return manifest.list(prefix, "", after == null ? "" : after.value(), limit);
    }

    @Override
    public List<FileEntry> list(String prefix, String delimiter, String after, int limit) {
        prefixes.check(prefix);
        return manifest.list(prefix, delimiter, after, limit);
    }

    @Override
    public synchronized OpenFile open(FilePath path) throws IOException, StorageException {
        Content content = contents.get(path);
        if (content == null) {
            throw new FileNotRegisteredException(path);
        }
        return OpenFile.of(Objects.requireNonNull(manifest.get(path)), new OpenContent(path, content));
    }

    @Override
    public OpenFile open(FileEntry entry) throws IOException, StorageException {
        // Through open(FilePath) if possible, so that a test which overrides that method sees this call too.
        try {
            return OpenFile.of(entry, openRegistered(entry));
        } catch (FileNotLocalException | FileNotRegisteredException e) {
            synchronized (this) {
                Earlier earlier = deleted.get(Key.of(entry));
                if (earlier == null) {
                    throw e;
                }
                return OpenFile.of(entry, new OpenContent(entry.path(), earlier.content()));
            }
        }
    }

    private OpenFile openRegistered(FileEntry entry) throws IOException, StorageException {
        if (get(entry.path()) != null) {
            OpenFile file = open(entry.path());
            if (file.digests().whole().equals(entry.sha256())) {
                return file;
            }
            file.close();
        }
        throw new FileNotLocalException(entry.version(), "it was replaced or deleted");
    }

    /** Reads and fails as a {@link java.nio.channels.FileChannel} does. */
    private static final class OpenContent implements OpenFile {
        private final FilePath path;
        private final Content content;
        private volatile boolean isClosed;

        OpenContent(FilePath path, Content content) {
            this.path = path;
            this.content = content;
        }

        @Override
        public FilePath path() {
            return path;
        }

        @Override
        public PrefixDigests digests() {
            return content.digests();
        }

        @Override
        public int read(ByteBuffer target, long position) throws StorageException {
            if (position < 0) {
                throw new IllegalArgumentException("The position " + position + " is negative");
            }
            if (isClosed) {
                throw new StorageException("Cannot read " + path + ": it was closed");
            }
            if (target.isReadOnly()) {
                throw new IllegalArgumentException("The buffer is read-only");
            }
            if (position >= content.bytes().size()) {
                return target.hasRemaining() ? -1 : 0;
            }
            int count = (int) Math.min(target.remaining(), content.bytes().size() - position);
            content.bytes().substring((int) position, (int) position + count).copyTo(target);
            return count;
        }

        @Override
        public void close() {
            isClosed = true;
        }
    }

    /** Writes a copy of the file to {@code target}. */
    @Override
    public Path link(FileEntry entry, Path target) throws IOException, StorageException {
        Objects.requireNonNull(target, "target");
        // Through open(FileEntry), so that a test which overrides that method sees this call too.
        try (OpenFile file = open(entry)) {
            copy(file, target);
            Trees.makeReadOnly(target);
            return target;
        }
    }

    private static void copy(OpenFile file, Path target) throws StorageException {
        try (SeekableByteChannel out =
                Files.newByteChannel(target, StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE)) {
            ByteBuffer bytes = ByteBuffer.allocate(COPY_BYTES);
            while (file.read(bytes.clear(), out.position()) >= 0) {
                out.write(bytes.flip());
            }
        } catch (FileAlreadyExistsException e) {
            throw new StorageException(target + " exists already: delete it, or choose another path", e);
        } catch (NoSuchFileException e) {
            throw new StorageException(target.getParent() + " does not exist: create this directory first", e);
        } catch (IOException e) {
            throw new StorageException("Cannot create " + target + ": " + Reasons.of(e), e);
        }
    }

    /** Writes read-only copies of the files into the new {@code directory}. */
    @Override
    public View view(String prefix, Path directory, Duration timeout) throws StorageException {
        Objects.requireNonNull(timeout, "timeout");
        return copy(prefix, directory);
    }

    private synchronized View copy(String prefix, Path directory) throws StorageException {
        prefixes.check(prefix);
        Manifest.Listing listing = manifest.list(prefix);
        createDirectory(directory);
        try {
            var directories = new HashSet<String>();
            for (String name : PendingView.directoriesOf(prefix)) {
                Files.createDirectory(Trees.createParents(directory, name, directories));
                directories.add(name);
            }
            for (FileEntry file : listing.entries()) {
                Path target = Trees.createParents(directory, file.path().value(), directories);
                Content content = Objects.requireNonNull(contents.get(file.path()));
                Files.copy(content.bytes().newInput(), target);
                Trees.makeReadOnly(target);
            }
        } catch (FileAlreadyExistsException e) {
            throw new StorageException(Trees.twin(e.getFile()), e);
        } catch (IOException | InvalidPathException e) {
            throw new StorageException("The view " + directory + " could not be made: " + Reasons.of(e), e);
        }
        return new View(listing.index(), listing.entries(), 0);
    }

    private static void createDirectory(Path directory) throws StorageException {
        try {
            Files.createDirectory(directory);
        } catch (FileAlreadyExistsException e) {
            throw new StorageException(directory + " exists already: a view needs a new directory", e);
        } catch (NoSuchFileException e) {
            throw new StorageException(directory.getParent() + " does not exist: create this directory first", e);
        } catch (IOException e) {
            throw new StorageException("Cannot create " + directory + ": " + Reasons.of(e), e);
        }
    }

    @Override
    public FollowedViews follow(String prefix, Path directory) throws StorageException {
        return followers.follow(prefix, directory, new Copies(prefix));
    }

    /** Copies all files for each view, so it needs no edits and reuses no directory. */
    private final class Copies implements ViewFollowers.Source {
        private final String prefix;

        Copies(String prefix) {
            this.prefix = prefix;
        }

        @Override
        public @Nullable View make(ViewFollowers.NextView next, @Nullable View shown)
                throws StorageException, IOException {
            boolean isCurrent =
                    shown != null && shown.files().equals(manifest.list(prefix).entries());
            return isCurrent ? null : copy(prefix, next.directory());
        }

        @Override
        public void note(ViewFollowers.@Nullable Edit edit) {}

        @Override
        public boolean isBehind() {
            return false;
        }

        @Override
        public Path reuse(Path unused) {
            return unused;
        }

        @Override
        public void close() {}
    }

    @Override
    public synchronized long lastSwitch() {
        return manifest.statistics().changesDone();
    }

    @Override
    public CompletableFuture<Void> awaitCurrent() {
        return CompletableFuture.completedFuture(null);
    }

    @Override
    public CompletableFuture<FileEntry> awaitLocal(FilePath path, Duration timeout) {
        Objects.requireNonNull(timeout, "timeout");
        CompletableFuture<FileEntry> arrival;
        synchronized (this) {
            FileEntry here = get(path);
            if (here != null) {
                return CompletableFuture.completedFuture(here);
            }
            arrival = awaited.computeIfAbsent(path, first -> new CompletableFuture<>())
                    .copy();
        }
        // Through a copy, because a callback on the timer's thread would delay all other timeouts.
        var _ = Timeouts.failAfter(timeout, arrival.copy()).whenComplete((entry, failure) -> {
            if (!arrival.isDone()) {
                Exception late = LocalFileReplication.notLocal(path, timeout, "no such file is registered");
                Thread.ofPlatform()
                        .daemon()
                        .name(SELF + "-continuations")
                        .start(() -> arrival.completeExceptionally(late));
            }
        });
        return arrival;
    }

    @Override
    public CompletableFuture<FileEntry> awaitCopies(FileEntry entry, int copies, Duration timeout) {
        Objects.requireNonNull(timeout, "timeout");
        return CompletableFuture.completedFuture(Objects.requireNonNull(entry, "entry"));
    }

    @Override
    public Verified verify(FileEntry entry, long bytesPerSecond) {
        FileEntry now = get(entry.path());
        return now != null && now.version().equals(entry.version()) ? Verified.WHOLE : Verified.REPLACED;
    }

    @Override
    public synchronized List<DeletedFile> deleted(String prefix) {
        return versions(prefix).stream()
                .filter(file -> get(file.entry().path()) == null)
                .toList();
    }

    @Override
    public synchronized List<DeletedFile> versions(String prefix) {
        prefixes.check(prefix);
        return deleted.values().stream()
                .filter(Earlier::goesToTrash)
                .map(Earlier::file)
                .filter(file -> file.entry().path().startsWith(prefix))
                .sorted(Comparator.comparing((DeletedFile file) -> file.entry().path())
                        .thenComparing(DeletedFile::at))
                .toList();
    }

    @Override
    public List<EmptiedTrash> emptyTrash(String path) {
        String directory = TrashRequests.pathOf(path) + "/";
        return empty(each -> each.startsWith(directory) || each.value().equals(path));
    }

    @Override
    public List<EmptiedTrash> emptyTrash() {
        return empty(each -> true);
    }

    private synchronized List<EmptiedTrash> empty(Predicate<FilePath> isMeant) {
        LongSummaryStatistics sizes = deleted.values().stream()
                .filter(Earlier::goesToTrash)
                .map(earlier -> earlier.file().entry())
                .filter(entry -> isMeant.test(entry.path()))
                .collect(Collectors.summarizingLong(FileEntry::sizeBytes));
        deleted.keySet().removeIf(key -> isMeant.test(key.path()));
        return List.of(new EmptiedTrash(SELF, EmptiedTrash.Outcome.EMPTIED, "", sizes.getCount(), sizes.getSum(), 0));
    }

    @Override
    public void unregistered(String prefix, Consumer<FilePath> each) {
        prefixes.check(prefix);
    }

    private interface Call<T> {
        T call() throws IOException, StorageException, InterruptedException;
    }

    private static <T> CompletableFuture<T> done(Call<T> call) {
        try {
            return CompletableFuture.completedFuture(call.call());
        } catch (IOException | StorageException | RuntimeException e) {
            return CompletableFuture.failedFuture(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return CompletableFuture.failedFuture(e);
        }
    }

    private List<FileEntry> apply(InMemoryChange draft, Change change, Map<FilePath, Content> puts)
            throws IOException, StorageException, InterruptedException {
        Call<?> failure = failures.poll();
        if (failure != null) {
            var _ = failure.call();
        }
        List<FileEntry> entries;
        List<Runnable> arrivals = new ArrayList<>();
        synchronized (this) {
            Map<FilePath, FileEntry> present = Writer.entriesOf(change, manifest);
            Outcome outcome = applyToManifest(change);
            if (outcome != Outcome.DONE) {
                throw draft.rejection(outcome, present, manifest);
            }
            draft.before = List.copyOf(present.values());
            entries = change.puts().stream()
                    .map(put -> Objects.requireNonNull(manifest.get(put.path())))
                    .toList();
            Switched effect = switchContents(draft.before, entries, puts);
            if (announcements != null) {
                announcements.switched(effect);
            }
            for (FileEntry entry : entries) {
                CompletableFuture<FileEntry> waiting = awaited.remove(entry.path());
                if (waiting != null) {
                    arrivals.add(() -> waiting.complete(entry));
                }
            }
        }
        // The views come last, because a node does not promise them to the other callbacks either.
        deliverEvents();
        arrivals.forEach(Runnable::run);
        followers.replaced(); // each follower compares its files
        return entries;
    }

    private Outcome applyToManifest(Change change) {
        write(List.of(LogEntries.encode(change.inRound(manifest.round()))), 0);
        return Objects.requireNonNull(manifest.session(SELF)).outcome(0);
    }

    private void write(List<LogEntries.Encoded> changes, int enablesFormat) {
        Session session = Objects.requireNonNull(manifest.session(SELF));
        var _ = manifest.apply(
                manifest.appliedIndex() + 1,
                LogEntries.changes(SELF, session.epoch(), session.sequence() + 1, changes, 0, enablesFormat));
    }

    /**
     * Makes the bytes follow the manifest. {@code before} are the former entries of the change's paths, and
     * {@code after} those of its puts.
     */
    private Switched switchContents(List<FileEntry> before, List<FileEntry> after, Map<FilePath, Content> puts) {
        Instant now = clock.instant().truncatedTo(ChronoUnit.MILLIS);
        List<FileEntry> published = new ArrayList<>();
        Map<FilePath, FileEntry> replaced = new HashMap<>();
        List<FileEntry> removed = new ArrayList<>();
        Map<FilePath, Content> former = new HashMap<>();
        for (FileEntry old : before) {
            FileEntry next = manifest.get(old.path());
            if (next == null || !next.version().equals(old.version())) {
                former.put(old.path(), Objects.requireNonNull(contents.remove(old.path())));
                if (next == null) {
                    removed.add(old);
                } else {
                    replaced.put(old.path(), old);
                }
            }
        }
        List<FileEntry> left =
                before.stream().filter(old -> former.containsKey(old.path())).toList();
        Predicate<FileEntry> isMoved = MoveDetector.among(
                left,
                after.stream()
                        .filter(entry -> !contents.containsKey(entry.path()))
                        .toList());
        for (FileEntry old : left) {
            Content content = Objects.requireNonNull(former.get(old.path()));
            boolean goesToTrash = Names.isForTrash(old) && !isMoved.test(old);
            deleted.put(Key.of(old), new Earlier(new DeletedFile(old, now), content, goesToTrash));
        }
        for (FileEntry entry : after) {
            deleted.remove(Key.of(entry));
            if (contents.put(entry.path(), Objects.requireNonNull(puts.get(entry.path()))) == null) {
                published.add(entry);
            }
        }
        return new Switched(published, replaced, removed);
    }

    private final class InMemoryChange extends ChangeDraft {
        private final Map<FilePath, Content> puts = new LinkedHashMap<>();
        /** The entries that the paths of this change had directly before its commit. */
        private List<FileEntry> before = List.of();

        InMemoryChange() {
            super(WriterSettings.defaults());
        }

        private FileChange add(FilePath path, Content content, Instant createdAt, Attributes attributes) {
            recordPut(path, content.digests().whole(), content.bytes().size(), createdAt, attributes);
            puts.put(path, content);
            return this;
        }

        @Override
        public FileChange put(FilePath path, Path source, Attributes attributes) throws IOException, StorageException {
            try (ReadableByteChannel channel = PutSource.open(source)) {
                requireNew(path, attributes);
                return add(path, Content.read(PutSource.of(source, channel)), clock.instant(), attributes);
            }
        }

        @Override
        public FileChange put(FilePath path, ReadableByteChannel source, Attributes attributes)
                throws IOException, StorageException {
            requireNew(path, attributes);
            return add(path, Content.read(PutSource.of(path, source)), clock.instant(), attributes);
        }

        @Override
        protected NewFile beginFile(FilePath path, long sizeHint) {
            List<ByteString> pieces = new ArrayList<>();
            return new NewFile() {
                @Override
                public void write(ByteBuffer bytes) {
                    pieces.add(ByteString.copyFrom(bytes));
                }

                @Override
                public Sha256 finish(Attributes attributes) {
                    Content content = Content.of(ByteString.copyFrom(pieces));
                    add(path, content, clock.instant(), attributes);
                    return content.digests().whole();
                }

                @Override
                public void close() {
                    pieces.clear();
                }
            };
        }

        @Override
        public FileChange register(FilePath path, Attributes attributes) throws StorageException {
            requireNew(path, attributes);
            FileEntry registered = get(path);
            Content content = registered == null ? null : find(registered);
            if (content == null) {
                throw new StorageException(
                        "There is no file " + path + " to register: files in memory have no storage root");
            }
            return add(path, content, clock.instant(), attributes);
        }

        @Override
        public FileChange restore(DeletedFile file) throws StorageException {
            FileEntry entry = file.entry();
            requireNew(entry.path(), entry.attributes());
            Earlier earlier;
            synchronized (InMemoryFileReplication.this) {
                earlier = deleted.get(Key.of(entry));
            }
            if (earlier == null) {
                throw new StorageException("The bytes of " + entry.path() + " are no longer kept: put the file again");
            }
            return addRestored(entry, earlier.content()).expect(entry.path(), null);
        }

        @Override
        public FileChange restore(FileEntry entry, ReadableByteChannel copy) throws IOException, StorageException {
            requireNew(entry.path(), entry.attributes());
            Content content = Content.read(new PutSource(copy, entry.sizeBytes(), copied -> {}));
            if (!content.digests().whole().equals(entry.sha256())) {
                throw otherContent(entry, content.digests().whole());
            }
            return addRestored(entry, content);
        }

        private FileChange addRestored(FileEntry entry, Content content) {
            recordRestore(entry, entry.path());
            puts.put(entry.path(), content);
            return this;
        }

        @Override
        public FileChange copy(FileEntry source, FilePath target, Attributes attributes) throws IOException {
            requireNew(target, attributes);
            puts.put(target, contentOf(source));
            recordCopy(source, target, clock.instant(), attributes);
            return this;
        }

        @Override
        public FileChange move(FileEntry source, FilePath target) throws IOException {
            requireMovable(source, target);
            puts.put(target, contentOf(source));
            recordMove(source, target);
            return this;
        }

        @Override
        public FileChange concatenate(FilePath target, List<FileEntry> parts, Attributes attributes)
                throws IOException {
            requireParts(target, parts, attributes);
            ByteString bytes = ByteString.EMPTY;
            for (FileEntry part : parts) {
                bytes = bytes.concat(contentOf(part).bytes());
            }
            return add(target, Content.of(bytes), clock.instant(), attributes);
        }

        private Content contentOf(FileEntry source) throws ChangeRefusedException {
            Content content = find(source);
            if (content == null) {
                throw gone(source, get(source.path()));
            }
            return content;
        }

        @Override
        public List<FileEntry> commit() throws IOException, StorageException, InterruptedException {
            return apply(this, toChange(manifest, clock.instant()), puts);
        }

        @Override
        public CompletableFuture<List<FileEntry>> commitAsync() {
            Change change = toChange(manifest, clock.instant());
            return done(() -> apply(this, change, puts));
        }

        @Override
        public void close() {
            var _ = end();
        }
    }
}
