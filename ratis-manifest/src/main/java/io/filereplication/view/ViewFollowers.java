package io.filereplication.view;

import io.filereplication.ChangeRefusedException;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication.View;
import io.filereplication.FollowedViews;
import io.filereplication.Lsn;
import io.filereplication.ManifestListener;
import io.filereplication.Problem;
import io.filereplication.StorageException;
import io.filereplication.log.NodeLog;
import io.filereplication.log.Reasons;
import io.filereplication.manifest.Manifest;
import io.filereplication.pull.Puller;
import io.filereplication.store.ViewStore;
import io.filereplication.time.Backoff;
import io.filereplication.time.Callbacks;
import io.filereplication.time.Scheduler;
import io.filereplication.time.Scheduler.Cancellable;
import io.filereplication.view.ViewLeases.Made;
import io.filereplication.view.ViewLeases.Phase;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The open {@link FollowedViews} of one group. Each runs a pass when a file with its prefix changes or an old view
 * loses its last reader: it makes one view for all changes since the last one, swaps it in, and removes the views that
 * no reader needs. Only a pass that could not make its view sets a timer, so an idle follower has no thread and polls
 * nothing.
 *
 * <p>Thread-safe. With a timer, the methods of {@link ManifestListener} never block.
 */
public final class ViewFollowers implements ManifestListener {
    private static final Logger LOG = LoggerFactory.getLogger(ViewFollowers.class);
    private static final Backoff RETRY = new Backoff(Duration.ofMillis(20), Duration.ofSeconds(1));
    /** Waiting for files or for a leader is normal, and is logged only after this time. */
    private static final Duration QUIET_WAIT = Duration.ofMinutes(1);
    /** A shorter failure, such as a burst of slow readers, is not reported as a problem. */
    private static final Duration MIN_STALL = Duration.ofSeconds(10);

    /** Limits {@link #stamps}, in which a command that has ended leaves its prefix. */
    private static final int MAX_STAMPS = 128;

    private final Callbacks threads;
    private final @Nullable Scheduler timer;
    private final Creator creator;
    private final @Nullable ViewStore files;
    private final Supplier<CompletableFuture<Long>> barrier;
    private final Supplier<Optional<ChangeRefusedException>> refusal;
    private final NodeLog log;
    private final @Nullable SpaceRecovery recovery;
    private final List<Follower> followers = new CopyOnWriteArrayList<>();
    /** The prefixes whose files have not changed since their {@link #stamp}. */
    private final Map<String, Long> stamps = new ConcurrentHashMap<>();

    private final AtomicLong lastStamp = new AtomicLong();
    /** Guarded by this object, so that a new follower cannot miss the close. */
    private boolean isNodeClosed;

    /** The parts of a node whose disk can fill up. {@code refusal} is present while the node rejects calls. */
    public record Node(
            Manifest manifest, ViewStore files, Puller puller, Supplier<Optional<ChangeRefusedException>> refusal) {}

    /** Creates one directory, and rejects a place where no view can be. */
    @FunctionalInterface
    public interface Creator {
        void create(Path directory) throws StorageException;
    }

    /** The place of the next view. */
    @FunctionalInterface
    public interface NextView {
        /**
         * Returns a path that does not exist yet. Throws at the limit of views, so call this only if a view is needed.
         */
        Path directory() throws IOException;
    }

    /** Makes the views of one prefix. */
    public interface Source {
        /**
         * Makes a view at {@code next}, or returns null if it would equal {@code shown}. Throws
         * {@link StorageException.Kind#BUSY} instead of waiting for a file or a leader. Only the call after such a
         * failure may use a log index that is older than the call. If the file does not fit on the disk, the failure
         * has a cause of the kind {@link StorageException.Kind#NO_ROOM}.
         */
        @Nullable
        View make(NextView next, @Nullable View shown) throws StorageException, IOException;

        /**
         * Notes an edit with the prefix; null if any file may have changed. The apply thread calls this method, so it
         * must not block.
         */
        void note(@Nullable Edit edit);

        /** Returns true if the last view lacks an edit that was noted. */
        boolean isBehind();

        /**
         * Offers a directory without leases for reuse. Returns the directory that the caller must delete instead, or
         * null.
         */
        @Nullable
        Path reuse(Path unused);

        /** Releases the files of an unfinished view, and reuses none of the present directories. */
        void close();
    }

    /**
     * The log entry at {@code index} gives the path an entry, or none. An index of -1 means that only the file on this
     * disk has changed.
     */
    public record Edit(long index, FilePath path, @Nullable FileEntry entry) {}

    /**
     * The passes up to the next successful one.
     *
     * @param dueNanos the time of the first event that needed a pass
     * @param index the resulting view includes at least this log index
     * @param fault the last failure that was more than a wait for a file or a leader
     */
    private record Attempt(
            long dueNanos, long index, @Nullable StorageException fault) {}

    /** The state of a follower's work on the disk. */
    private sealed interface State {}

    /** No pass has run yet, or the last one has succeeded. */
    private record Settled() implements State {}

    /** A pass is running. {@code lastPause} is zero in the first pass of an attempt. */
    private record Making(Attempt attempt, Duration lastPause) implements State {}

    /** The last pass has failed. The next one follows after {@code pause}, or with the next change. */
    private record Failed(Attempt attempt, StorageException why, Duration pause) implements State {}

    /** The follower and all its leases are closed, and its directory is deleted. */
    private record Deleted() implements State {}

    /**
     * Creates an instance without followers, which never gives up a view for space.
     *
     * @param threads runs the passes and the application's callbacks
     * @param timer null: each pass runs at once on the thread that causes it, and a failed pass is repeated with the
     *     next change
     * @param barrier supplies a log index that this node has applied, and that includes all earlier commits
     */
    public ViewFollowers(
            Callbacks threads,
            @Nullable Scheduler timer,
            Creator creator,
            Supplier<CompletableFuture<Long>> barrier,
            NodeLog log) {
        this(threads, timer, creator, barrier, log, null);
    }

    /** Creates an instance for the disk of a node; see {@link SpaceRecovery}. */
    public ViewFollowers(
            Node node, Callbacks threads, Scheduler timer, Supplier<CompletableFuture<Long>> barrier, NodeLog log) {
        this(threads, timer, empty -> node.files().link(List.of(), empty, new HashSet<>()), barrier, log, node);
    }

    private ViewFollowers(
            Callbacks threads,
            @Nullable Scheduler timer,
            Creator creator,
            Supplier<CompletableFuture<Long>> barrier,
            NodeLog log,
            @Nullable Node node) {
        this.threads = threads;
        this.timer = timer;
        this.creator = creator;
        this.files = node == null ? null : node.files();
        this.barrier = barrier;
        this.refusal = node == null ? Optional::empty : node.refusal();
        this.log = log;
        this.recovery = node == null || timer == null
                ? null
                : new SpaceRecovery(
                        node.manifest(), node.files(), node.puller(), this::stalls, barrier, timer, threads.own(), log);
    }

    /** See {@link io.filereplication.FileReplication#follow}. */
    public FollowedViews follow(String prefix, Path directory, Source source) throws StorageException {
        Objects.requireNonNull(prefix, "prefix");
        PrivateViews views = PrivateViews.create(directory.toAbsolutePath().normalize(), creator, files, this::warn);
        Follower follower = new Follower(prefix, views, source);
        synchronized (this) {
            if (isNodeClosed) {
                follower.leases.nodeClosed();
            }
            followers.add(follower);
        }
        follower.wake();
        return follower;
    }

    /**
     * Returns a number that stays the same only while no file with the prefix changes, for a follower in another
     * process. A new number is at least {@code lastSwitch}, so that it differs from those before a restart.
     */
    public long stamp(String prefix, long lastSwitch) {
        if (stamps.size() > MAX_STAMPS) {
            stamps.clear();
        }
        return stamps.computeIfAbsent(prefix, key -> lastStamp.updateAndGet(last -> Math.max(last + 1, lastSwitch)));
    }

    /** The longest time for which a follower has been waiting for its next view. Never blocks. */
    public Duration lag() {
        return followers.stream()
                .map(Follower::lag)
                .max(Comparator.naturalOrder())
                .orElse(Duration.ZERO);
    }

    /**
     * The problem of the first follower that keeps failing. Missing files and leaders have their own reports. Never
     * blocks.
     */
    public Optional<Problem> problem() {
        return followers.stream()
                .flatMap(follower -> follower.problem().stream())
                .findFirst();
    }

    private List<ViewLeases.Stall> stalls() {
        return followers.stream()
                .flatMap(follower -> follower.leases.stall().stream())
                .toList();
    }

    /** Returns false for a wait that ends by itself. */
    private static boolean isFault(StorageException why) {
        return why.kind() != StorageException.Kind.BUSY || ViewLeases.isLackOfSpace(why);
    }

    private long nanoTime() {
        return timer == null ? 0 : timer.nanoTime();
    }

    private void warn(String sentence) {
        log.warn(LOG, "{}", sentence);
    }

    private void tell(Edit edit) {
        if (!stamps.isEmpty()) {
            stamps.keySet().removeIf(edit.path()::isListedWith);
        }
        for (Follower follower : followers) {
            if (edit.path().isListedWith(follower.prefix)) {
                follower.source.note(edit);
                follower.wake();
            }
        }
    }

    /** The file at {@code path} has changed on this disk. */
    public void published(FilePath path) {
        tell(new Edit(-1, path, null));
    }

    @Override
    public void changed(Lsn at, List<FileEntry> puts, List<FileEntry> deletes) {
        deletes.forEach(file -> tell(new Edit(at.index(), file.path(), null)));
        puts.forEach(file -> tell(new Edit(at.index(), file.path(), file)));
    }

    @Override
    public void attributesChanged(FileEntry entry) {
        tell(new Edit(entry.lsn().index(), entry.path(), entry));
    }

    @Override
    public void replaced() {
        stamps.clear();
        for (Follower follower : followers) {
            follower.source.note(null);
            follower.wake();
        }
    }

    /**
     * Makes no more views, and waits for those that are being linked. The last views stay until their followers are
     * closed.
     */
    public void nodeClosed() {
        synchronized (this) {
            isNodeClosed = true;
            followers.forEach(follower -> follower.leases.nodeClosed());
        }
        followers.forEach(follower -> follower.leases.wakeReaders());
        followers.forEach(Follower::passNow);
    }

    /** Runs the passes of one prefix. Its {@link Pacer} decides when, and its {@link ViewLeases} serve the readers. */
    private final class Follower implements FollowedViews, ViewLeases.Listener {
        private final String prefix;
        private final PrivateViews views;
        private final Source source;
        private final List<Callback> callbacks = new CopyOnWriteArrayList<>();
        private final ViewLeases leases;
        /** Null without a timer. */
        private final @Nullable Pacer pacer;

        /**
         * Held during a pass, but not during a callback. Its holder owns the directory and the fields below. An
         * executor cannot be the owner, because closing deletes the views before it returns, also after the node's
         * threads have ended.
         */
        private final Lock passing = timer == null ? new ReentrantLock() : timer.newLock();

        /** The status reads this without the lock. */
        private volatile State state = new Settled();

        private @Nullable Cancellable wakeUp;

        Follower(String prefix, PrivateViews views, Source source) {
            this.prefix = prefix;
            this.views = views;
            this.source = source;
            this.leases = new ViewLeases(prefix, barrier, refusal, this);
            this.pacer = timer == null ? null : new Pacer(timer, threads.own(), this::pacedPass);
        }

        void wake() {
            if (pacer == null) {
                passNow();
            } else {
                pacer.request();
            }
        }

        private void wakeAfter(Duration pause) {
            wakeUp = timer == null ? null : timer.schedule(pause, this::wake);
        }

        @Override
        public void indexWanted() {
            wake();
        }

        @Override
        public void readerWaits(CompletableFuture<Boolean> served) {
            if (pacer != null) {
                pacer.hurry(served);
            }
        }

        @Override
        public void servingAgain() {
            callbacks.forEach(Callback::request);
        }

        @Override
        public void viewUnused() {
            if (leases.phase() == Phase.FOLLOWING) {
                wake();
            } else {
                passNow(); // the timer may have ended
            }
        }

        private boolean pacedPass(long dueNanos) {
            boolean hadView = leases.current() != null;
            pass(dueNanos);
            // The first view links every file, which says nothing about the cost of the next one.
            return hadView || leases.current() == null;
        }

        @Override
        public void removeUnusedNow() {
            passing.lock();
            try {
                if (leases.phase() == Phase.FOLLOWING) {
                    removeUnused();
                }
            } finally {
                passing.unlock();
            }
        }

        @Override
        public void passNow() {
            pass(nanoTime());
        }

        /** Makes a view if one is due. After the close of this follower or of the node, it only deletes views. */
        private void pass(long dueNanos) {
            boolean isNew = false;
            passing.lock();
            try {
                if (wakeUp != null) {
                    wakeUp.cancel();
                }
                if (leases.phase() == Phase.FOLLOWING) {
                    isNew = refresh(dueNanos);
                } else {
                    cleanUp();
                }
            } finally {
                passing.unlock();
            }
            leases.wakeReaders();
            if (isNew) {
                callbacks.forEach(Callback::request);
            }
        }

        /** Returns true if there is a new view. */
        private boolean refresh(long dueNanos) {
            Making making = nextPass(dueNanos);
            state = making;
            try {
                removeUnused();
                Made made = make();
                succeeded(making, made);
                return made != null;
            } catch (StorageException e) {
                failed(making, e);
            } catch (IOException | RuntimeException | Error e) {
                failed(making, new StorageException("Cannot make a view in " + views + ": " + Reasons.of(e), e));
            }
            return false;
        }

        private Making nextPass(long dueNanos) {
            if (!(state instanceof Failed last)) {
                return new Making(new Attempt(dueNanos, leases.wantedIndex(), null), Duration.ZERO);
            }
            // After a wait, the source continues with its earlier log index. After any other failure, it starts anew.
            Attempt attempt = isFault(last.why())
                    ? new Attempt(last.attempt().dueNanos(), leases.wantedIndex(), last.why())
                    : last.attempt();
            return new Making(attempt, last.pause());
        }

        /** Returns null if the view would equal the current one. */
        private @Nullable Made make() throws StorageException, IOException {
            Made before = leases.current();
            Path directory = views.next();
            NextView next = () -> {
                views.requireBelowLimit();
                return directory;
            };
            View view = source.make(next, before == null ? null : before.view());
            return view == null ? null : new Made(directory, view);
        }

        private void succeeded(Making making, @Nullable Made made) {
            state = new Settled();
            leases.succeeded(making.attempt().index(), made);
            if (made != null) {
                removeUnused();
            }
            // A view that had to wait has the log index of an earlier pass, and lacks the changes since.
            if (!making.lastPause().isZero() || source.isBehind()) {
                wakeAfter(Duration.ZERO);
            }
        }

        private void failed(Making making, StorageException why) {
            Duration pause = RETRY.after(making.lastPause());
            state = new Failed(making.attempt(), why, pause);
            boolean isFault = isFault(why);
            if (isFault) {
                // On a full disk, this drops the spares, and the pins of files that were deleted during the wait.
                source.close();
                removeUnused();
            }
            leases.failed(why);
            if (recovery != null && ViewLeases.isLackOfSpace(why)) {
                recovery.request();
            }
            if (isFault || lag().compareTo(QUIET_WAIT) >= 0) {
                log.failure(LOG, "no new view of '{}' was made; will retry. {}", prefix, why.getMessage());
            }
            wakeAfter(pause);
        }

        private void cleanUp() {
            if (state instanceof Deleted) {
                return;
            }
            source.close();
            if (leases.releaseIfClosed()) {
                state = new Deleted();
                views.delete();
            } else {
                removeUnused();
            }
        }

        private void removeUnused() {
            try {
                views.deleteViews(view -> leases.isUsed(view) ? null : source.reuse(view));
            } catch (IOException e) {
                log.failure(LOG, "cannot delete the old views in {}", views, e);
            }
        }

        private Optional<Attempt> attempt() {
            State now = state;
            if (now instanceof Making making) {
                return Optional.of(making.attempt());
            }
            return now instanceof Failed failed ? Optional.of(failed.attempt()) : Optional.empty();
        }

        private Duration age(Attempt attempt) {
            return Duration.ofNanos(nanoTime() - attempt.dueNanos());
        }

        Duration lag() {
            Duration delay = pacer == null ? Duration.ZERO : pacer.delay();
            return attempt().map(this::age).orElse(delay);
        }

        Optional<Problem> problem() {
            return attempt()
                    .filter(attempt -> age(attempt).compareTo(MIN_STALL) >= 0)
                    .map(Attempt::fault)
                    .map(why -> Problem.Code.VIEWS_STALLED
                            .problem("Readers of '" + prefix + "' get no new view. " + leases.describe(why))
                            .with("prefix", prefix));
        }

        @Override
        public Lease acquire(Duration timeout) throws StorageException, InterruptedException {
            return withDirectories(leases.acquire(timeout));
        }

        @Override
        public Lease acquireCurrent(Duration timeout) throws StorageException, InterruptedException {
            return withDirectories(leases.acquireCurrent(timeout));
        }

        /** Creates the directories of an empty view again, in case another program has deleted them. */
        private Lease withDirectories(Lease lease) throws StorageException {
            try {
                if (lease.view().files().isEmpty()) {
                    PrivateViews.createIfMissing(lease.directory(), creator);
                    for (String name : PendingView.directoriesOf(prefix)) {
                        PrivateViews.createIfMissing(lease.directory().resolve(name), creator);
                    }
                }
                return lease;
            } catch (StorageException e) {
                lease.close();
                throw e;
            }
        }

        @Override
        public void onNewView(Runnable callback) {
            Callback added = new Callback(Objects.requireNonNull(callback, "callback"));
            callbacks.add(added);
            added.request();
        }

        @Override
        public void close() {
            leases.close();
            followers.remove(this);
            leases.wakeReaders(); // a running pass may take long
            passNow();
        }

        /** Runs one callback of the application until it has been told of the newest view. */
        private final class Callback {
            private final Runnable application;
            /** Above 0 while a thread runs the callback, or is about to. */
            private final AtomicInteger requests = new AtomicInteger();

            private @Nullable Path told;

            Callback(Runnable application) {
                this.application = application;
            }

            void request() {
                if (requests.getAndIncrement() == 0) {
                    threads.application().execute(this::run);
                }
            }

            private void run() {
                for (int seen = requests.get(); seen > 0; seen = requests.addAndGet(-seen)) {
                    Made newest = leases.phase() == Phase.CLOSED ? null : leases.offered();
                    try {
                        if (newest != null && !newest.directory().equals(told)) {
                            told = newest.directory();
                            application.run();
                        }
                    } catch (Throwable e) { // also errors, for example of class loading
                        log.error(LOG, "the application's callback for a new view of '{}' failed", prefix, e);
                    }
                }
            }
        }
    }
}
