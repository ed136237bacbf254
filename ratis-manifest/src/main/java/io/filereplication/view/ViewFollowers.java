package io.filereplication.view;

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
import io.filereplication.time.Backoff;
import io.filereplication.time.Callbacks;
import io.filereplication.time.Scheduler;
import io.filereplication.time.Scheduler.Cancellable;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The open {@link FollowedViews} of one group. Each runs a pass when a file with its prefix changes or an old view
 * loses its last reader: it makes one view for all changes since the last one, swaps it in, and removes the views that no reader needs.
 * Only a pass that could not make its view sets a timer, so an idle follower has no thread and polls nothing.
 *
 * <p>Thread-safe. With a timer, the methods of {@link ManifestListener} never block.
 */
public final class ViewFollowers implements ManifestListener {
    private static final Logger LOG = LoggerFactory.getLogger(ViewFollowers.class);
    private static final Backoff RETRY = new Backoff(Duration.ofMillis(20), Duration.ofSeconds(1));
    private static final Duration MIN_REST = Duration.ofMillis(1);
    /** A follower rests this many times as long as its last pass took, which limits its share of a processor. */
    private static final int REST_FACTOR = 3;
    /** Waiting for files or for a leader is normal, and is logged only after this time. */
    private static final Duration QUIET_WAIT = Duration.ofMinutes(1);
    /** A shorter failure, such as a burst of slow readers, is not reported as a problem. */
    private static final Duration MIN_STALL = Duration.ofSeconds(10);

    private final Callbacks threads;
    private final @Nullable Scheduler timer;
    private final Creator creator;
    private final Supplier<CompletableFuture<Long>> barrier;
    private final NodeLog log;
    private final List<Follower> followers = new CopyOnWriteArrayList<>();
    private volatile boolean isNodeClosed;

    /** Creates one directory, and rejects a place where no view can be. */
    @FunctionalInterface
    public interface Creator {
        void create(Path directory) throws StorageException;
    }

    /** The place of the next view. */
    @FunctionalInterface
    public interface NextView {
        /** Returns a path that does not exist yet. Throws at the limit of views, so call this only if a view is needed. */
        Path directory() throws IOException;
    }

    /** Makes the views of one prefix. */
    public interface Source {
        /**
         * Makes a view at {@code next}, or returns null if it would equal {@code shown}. Throws {@link
         * StorageException.Kind#BUSY} instead of waiting for a file or a leader. Only the call after such a failure may use
         * a log index that is older than the call.
         */
        @Nullable
        View make(NextView next, @Nullable View shown) throws StorageException, IOException;

        /** Notes an edit with the prefix; null if any file may have changed. The apply thread calls this method, so it must not block. */
        default void note(@Nullable Edit edit) {}

        /** Returns true if the last view lacks an edit that was noted. */
        default boolean isBehind() {
            return false;
        }

        /** Offers a directory without leases for reuse. Returns the directory that the caller must delete instead, or null. */
        default @Nullable Path reuse(Path unused) {
            return unused;
        }

        /** Releases the files of an unfinished view, and reuses none of the present directories. */
        default void close() {}
    }

    /** The log entry at {@code index} gives the path an entry, or none. An index of -1 means that only the file on this disk has changed. */
    public record Edit(long index, FilePath path, @Nullable FileEntry entry) {}

    /** A view on the disk. */
    record Made(Path directory, View view) {}

    /**
     * The passes up to the next successful one.
     *
     * @param dueNanos the time of the first event that needed a pass
     * @param index the resulting view includes at least this log index
     * @param fault the last failure that was more than a wait for a file or a leader
     */
    private record Attempt(
            long dueNanos, long index, @Nullable StorageException fault) {}

    /**
     * Creates an instance without followers.
     *
     * @param threads runs the passes and the application's callbacks
     * @param timer null: each pass runs at once on the thread that causes it, and a failed pass is repeated with the next change
     * @param barrier supplies a log index that this node has applied, and that includes all earlier commits
     */
    public ViewFollowers(
            Callbacks threads,
            @Nullable Scheduler timer,
            Creator creator,
            Supplier<CompletableFuture<Long>> barrier,
            NodeLog log) {
        this.threads = threads;
        this.timer = timer;
        this.creator = creator;
        this.barrier = barrier;
        this.log = log;
    }

    /** See {@link io.filereplication.FileReplication#follow}. */
    public FollowedViews follow(String prefix, Path directory, Source source) throws StorageException {
        Objects.requireNonNull(prefix, "prefix");
        PrivateViews views = PrivateViews.create(directory.toAbsolutePath().normalize(), creator, this::warn);
        Follower follower = new Follower(prefix, views, source);
        followers.add(follower);
        follower.wake();
        return follower;
    }

    /** The longest time for which a follower has been waiting for its next view. Never blocks. */
    public Duration lag() {
        return followers.stream()
                .map(Follower::lag)
                .max(Comparator.naturalOrder())
                .orElse(Duration.ZERO);
    }

    /** The problem of the first follower that keeps failing. Missing files and leaders have their own reports. Never blocks. */
    public Optional<Problem> problem() {
        return followers.stream()
                .flatMap(follower -> follower.problem().stream())
                .findFirst();
    }

    private long nanoTime() {
        return timer == null ? 0 : timer.nanoTime();
    }

    private void warn(String sentence) {
        log.warn(LOG, "{}", sentence);
    }

    private void tell(Edit edit) {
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
        for (Follower follower : followers) {
            follower.source.note(null);
            follower.wake();
        }
    }

    /** Makes no more views, and waits for those that are being linked. The last views stay until their followers are closed. */
    public void nodeClosed() {
        isNodeClosed = true;
        followers.forEach(Follower::pass);
    }

    private boolean tryExecute(Executor executor, Runnable task) {
        try {
            executor.execute(task);
            return true;
        } catch (RejectedExecutionException | OutOfMemoryError e) { // mostly: no more threads
            log.error(LOG, "cannot start a thread for followed views", e);
            return false;
        }
    }

    private final class Follower implements FollowedViews {
        private final String prefix;
        private final PrivateViews views;
        private final Source source;
        private final List<Callback> callbacks = new CopyOnWriteArrayList<>();

        /** Held during a pass, but not during a callback. Guards the disk and the fields up to {@link #isDeleted}. */
        private final Lock passing = new ReentrantLock();

        private Duration retryPause = Duration.ZERO;
        private @Nullable Cancellable retry;
        private boolean isDeleted;

        /** Guards the fields up to {@link #readers}. The apply thread takes this lock, so it is not the object that the application holds. */
        private final Object monitor = new Object();
        /** True from the start of a pass until the end of the rest that follows it. */
        private boolean isBusy;
        /** True if something has changed since the last pass began. */
        private boolean isDue;
        /** The time at which {@link #isDue} became true. */
        private long dueNanos;
        /** Null after a successful pass. */
        private @Nullable Attempt attempt;
        /** The highest log index that a reader has waited for. This node has applied it. */
        private long wantedIndex = -1;
        /** The current view has all changes up to this log index, which can be later than the view's own. */
        private long checkedIndex = -1;
        /** Is also read without the lock. */
        private volatile @Nullable Made current;
        /** The number of leases of each view that has any. Only the current view gets new ones, so an unused view stays unused. */
        private final Map<Path, Integer> readers = new HashMap<>();

        private volatile boolean isClosed;
        /** The reason why the last pass made no view. */
        private volatile @Nullable StorageException failure;

        Follower(String prefix, PrivateViews views, Source source) {
            this.prefix = prefix;
            this.views = views;
            this.source = source;
        }

        void wake() {
            Scheduler rests = timer;
            if (rests == null) {
                pass();
                return;
            }
            synchronized (monitor) {
                dueNanos = isDue ? dueNanos : rests.nanoTime();
                isDue = true;
                if (isBusy) {
                    return;
                }
                isBusy = true;
            }
            if (!tryExecute(threads.own(), () -> passAndRest(rests))) {
                rests.schedule(RETRY.max(), this::rested);
            }
        }

        private void passAndRest(Scheduler rests) {
            synchronized (monitor) {
                isDue = false;
            }
            long begun = rests.nanoTime();
            boolean hadView = current != null;
            try {
                pass();
            } finally {
                // The first view links every file, which says nothing about the cost of the next one.
                long nanos = hadView || current == null ? rests.nanoTime() - begun : 0;
                rests.schedule(MIN_REST.plusNanos(REST_FACTOR * nanos), this::rested);
            }
        }

        private void rested() {
            synchronized (monitor) {
                isBusy = false;
                if (!isDue) {
                    return;
                }
            }
            wake();
        }

        /** Makes a view if one is due. After the close of this follower or of the node, it only deletes views. */
        void pass() {
            boolean isNew = false;
            passing.lock();
            try {
                if (retry != null) {
                    retry.cancel();
                }
                if (isClosed || isNodeClosed) {
                    cleanUp();
                } else {
                    isNew = refresh();
                }
            } finally {
                passing.unlock();
            }
            synchronized (monitor) {
                monitor.notifyAll();
            }
            if (isNew) {
                callbacks.forEach(Callback::request);
            }
        }

        private Attempt beginPass() {
            StorageException last = failure;
            synchronized (monitor) {
                if (attempt == null) {
                    attempt = new Attempt(dueNanos, wantedIndex, null);
                } else if (last != null && last.kind() != StorageException.Kind.BUSY) {
                    attempt = new Attempt(attempt.dueNanos(), wantedIndex, last); // the source starts anew
                }
                return attempt;
            }
        }

        private boolean refresh() {
            Attempt running = beginPass();
            try {
                removeUnused();
                Made before = current;
                Path directory = views.next();
                NextView next = () -> {
                    views.requireBelowLimit();
                    return directory;
                };
                View view = source.make(next, before == null ? null : before.view());
                synchronized (monitor) {
                    attempt = null;
                    checkedIndex = Math.max(checkedIndex, running.index());
                    if (view != null) {
                        current = new Made(directory, view);
                        checkedIndex = Math.max(checkedIndex, view.logIndex());
                    }
                }
                if (view != null) {
                    removeUnused();
                }
                // A view that had to wait has the log index of an earlier pass, and lacks the changes since.
                boolean isBehind = !retryPause.isZero() || source.isBehind();
                retry = isBehind && timer != null ? timer.schedule(Duration.ZERO, this::wake) : null;
                retryPause = Duration.ZERO;
                failure = null;
                return view != null;
            } catch (StorageException e) {
                failed(e);
            } catch (IOException | RuntimeException | Error e) {
                failed(new StorageException("Cannot make a view in " + views + ": " + Reasons.of(e), e));
            }
            return false;
        }

        private void failed(StorageException why) {
            if (why.kind() != StorageException.Kind.BUSY) {
                source.close();
                removeUnused(); // frees the space at once if the disk is full
            }
            failure = why;
            if (why.kind() != StorageException.Kind.BUSY || lag().compareTo(QUIET_WAIT) >= 0) {
                log.failure(LOG, "no new view of '{}' was made; will retry. {}", prefix, why.getMessage());
            }
            retryPause = RETRY.after(retryPause);
            retry = timer == null ? null : timer.schedule(retryPause, this::wake);
        }

        Duration lag() {
            synchronized (monitor) {
                if (attempt != null) {
                    return Duration.ofNanos(nanoTime() - attempt.dueNanos());
                }
                return isDue ? Duration.ofNanos(nanoTime() - dueNanos) : Duration.ZERO;
            }
        }

        Optional<Problem> problem() {
            StorageException fault;
            synchronized (monitor) {
                fault = attempt == null || lag().compareTo(MIN_STALL) < 0 ? null : attempt.fault();
            }
            return Optional.ofNullable(fault)
                    .map(why -> Problem.Code.VIEWS_STALLED
                            .problem("Readers of '" + prefix + "' get no new view. " + why.getMessage())
                            .with("prefix", prefix));
        }

        private void cleanUp() {
            if (isDeleted) {
                return;
            }
            source.close();
            synchronized (monitor) {
                current = isClosed ? null : current;
                isDeleted = isClosed && readers.isEmpty();
            }
            if (isDeleted) {
                views.delete();
            } else {
                removeUnused();
            }
        }

        private void removeUnused() {
            try {
                views.deleteViews(view -> isUsed(view) ? null : source.reuse(view));
            } catch (IOException e) {
                log.failure(LOG, "cannot delete the old views in {}", views, e);
            }
        }

        private boolean isUsed(Path view) {
            synchronized (monitor) {
                return readers.containsKey(view)
                        || (current != null && current.directory().equals(view));
            }
        }

        @Override
        public Lease acquire(Duration timeout) throws StorageException, InterruptedException {
            synchronized (monitor) {
                return awaitLease(timeout);
            }
        }

        private Lease awaitLease(Duration timeout) throws StorageException, InterruptedException {
            long nanos = Math.max(0, TimeUnit.NANOSECONDS.convert(timeout));
            long begun = System.nanoTime();
            while (true) {
                requireOpen();
                Made newest = current;
                StorageException why = failure;
                // An empty view needs no links, so it succeeds on a file system where no other view ever will.
                boolean hasNoLinks = why != null && why.kind() == StorageException.Kind.NO_LINKS;
                if (newest != null && !(hasNoLinks && newest.view().files().isEmpty())) {
                    return lease(newest);
                }
                String none = "There is no view of '" + prefix + "' yet";
                if (isNodeClosed && newest == null) {
                    throw new StorageException(none + ", and the node was closed");
                }
                long left = nanos - (System.nanoTime() - begun);
                if (why != null && (left <= 0 || why.kind() != StorageException.Kind.BUSY)) {
                    throw new StorageException(why.kind(), none + ". " + why.getMessage(), why);
                }
                if (left <= 0) {
                    throw new StorageException(StorageException.Kind.BUSY, none + ": try again later");
                }
                TimeUnit.NANOSECONDS.timedWait(monitor, left);
            }
        }

        @Override
        public Lease acquireCurrent(Duration timeout) throws StorageException, InterruptedException {
            long nanos = Math.max(0, TimeUnit.NANOSECONDS.convert(timeout));
            long begun = System.nanoTime();
            long index = awaitBarrier(nanos);
            synchronized (monitor) {
                requireFollowing();
                if (current != null && checkedIndex >= index) {
                    return lease(current);
                }
                wantedIndex = Math.max(wantedIndex, index);
            }
            wake();
            synchronized (monitor) {
                while (current == null || checkedIndex < index) {
                    requireFollowing();
                    StorageException why = failure;
                    long left = nanos - (System.nanoTime() - begun);
                    if (why != null && (left <= 0 || why.kind() == StorageException.Kind.NO_LINKS)) {
                        throw notCurrent(why.kind(), Reasons.of(why), why);
                    }
                    if (left <= 0) {
                        throw notCurrent(StorageException.Kind.BUSY, "It is being made: try again later", null);
                    }
                    TimeUnit.NANOSECONDS.timedWait(monitor, left);
                }
                return lease(current);
            }
        }

        private long awaitBarrier(long nanos) throws StorageException, InterruptedException {
            requireFollowing();
            try {
                return barrier.get().get(nanos, TimeUnit.NANOSECONDS);
            } catch (ExecutionException | TimeoutException e) {
                requireFollowing();
                throw notCurrent(
                        StorageException.Kind.BUSY,
                        "This node has not reached a quorum, or is behind the log: try again, or call acquire for the last view",
                        Reasons.unwrap(e));
            }
        }

        private StorageException notCurrent(StorageException.Kind kind, String obstacle, @Nullable Throwable cause) {
            return new StorageException(kind, "There is no current view of '" + prefix + "'. " + obstacle, cause);
        }

        private void requireOpen() {
            if (isClosed) {
                throw new IllegalStateException("The views of '" + prefix + "' were closed");
            }
        }

        private void requireFollowing() throws StorageException {
            requireOpen();
            if (isNodeClosed) {
                throw notCurrent(StorageException.Kind.FAILED, "The node was closed", null);
            }
        }

        /** The caller holds {@link #monitor}. */
        private Lease lease(Made newest) {
            readers.merge(newest.directory(), 1, Integer::sum);
            return new ViewLease(newest);
        }

        @Override
        public void onNewView(Runnable callback) {
            Callback added = new Callback(Objects.requireNonNull(callback, "callback"));
            callbacks.add(added);
            added.request();
        }

        @Override
        public void close() {
            isClosed = true;
            followers.remove(this);
            pass();
        }

        private final class ViewLease implements Lease {
            private final Made made;
            private boolean isReleased;

            ViewLease(Made made) {
                this.made = made;
            }

            @Override
            public Path directory() {
                return made.directory();
            }

            @Override
            public View view() {
                return made.view();
            }

            @Override
            public void close() {
                synchronized (monitor) {
                    if (isReleased) {
                        return;
                    }
                    isReleased = true;
                    readers.computeIfPresent(directory(), (path, count) -> count == 1 ? null : count - 1);
                    if (isUsed(directory())) {
                        return;
                    }
                }
                if (isClosed || isNodeClosed) {
                    pass(); // the timer may have ended
                } else {
                    wake();
                }
            }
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
                if (requests.getAndIncrement() == 0 && !tryExecute(threads.application(), this::run)) {
                    requests.set(0);
                }
            }

            private void run() {
                for (int seen = requests.get(); seen > 0; seen = requests.addAndGet(-seen)) {
                    Made newest = isClosed ? null : current;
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
