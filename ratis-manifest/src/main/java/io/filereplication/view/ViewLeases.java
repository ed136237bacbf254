package io.filereplication.view;

import io.filereplication.FileReplication.View;
import io.filereplication.FollowedViews.Lease;
import io.filereplication.StorageException;
import io.filereplication.log.Reasons;
import io.filereplication.view.ViewFollowers.Made;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * The current view of one follower, and the readers that hold or await a lease. The follower's passes report their results here.
 *
 * <p>Thread-safe. The lock is never held across I/O, so a reader of an existing view does not wait for a pass.
 */
final class ViewLeases {
    /** The phases follow each other in this order, and the second one may be skipped. */
    enum Phase {
        FOLLOWING,
        /** No more views are made, but the last one gets leases. */
        NODE_CLOSED,
        /** The application has closed the follower. Only the views with open leases stay. */
        CLOSED
    }

    private final String prefix;
    private final Supplier<CompletableFuture<Long>> barrier;
    private final Runnable onWanted;
    private final Runnable onUnused;
    /** The number of leases of each view that has any. Only the current view gets new ones, so an unused view stays unused. */
    private final Map<Path, Integer> readers = new HashMap<>();

    private Phase phase = Phase.FOLLOWING;
    private @Nullable Made current;
    /** The reason why the last pass made no view. */
    private @Nullable StorageException failure;
    /** The highest log index that a reader has waited for. This node has applied it. */
    private long wantedIndex = -1;
    /** The current view has all changes up to this log index, which can be later than the view's own. */
    private long checkedIndex = -1;

    /**
     * Both callbacks run on a reader's thread, without the lock.
     *
     * @param barrier supplies a log index that this node has applied, and that includes all earlier commits
     * @param onWanted runs when a reader begins to wait for {@link #wantedIndex()}
     * @param onUnused runs when an old view has lost its last lease
     */
    ViewLeases(String prefix, Supplier<CompletableFuture<Long>> barrier, Runnable onWanted, Runnable onUnused) {
        this.prefix = prefix;
        this.barrier = barrier;
        this.onWanted = onWanted;
        this.onUnused = onUnused;
    }

    synchronized Phase phase() {
        return phase;
    }

    synchronized @Nullable Made current() {
        return current;
    }

    synchronized long wantedIndex() {
        return wantedIndex;
    }

    synchronized boolean isUsed(Path view) {
        return readers.containsKey(view)
                || (current != null && current.directory().equals(view));
    }

    /** A pass has covered all changes up to {@code index}. {@code made} is null if the current view already had them. */
    synchronized void succeeded(long index, @Nullable Made made) {
        failure = null;
        checkedIndex = Math.max(checkedIndex, index);
        if (made != null) {
            current = made;
            checkedIndex = Math.max(checkedIndex, made.view().logIndex());
        }
    }

    synchronized void failed(StorageException why) {
        failure = why;
    }

    /** Lets the waiting readers see the result of a pass, or a new phase. */
    synchronized void wakeReaders() {
        notifyAll();
    }

    synchronized void nodeClosed() {
        if (phase == Phase.FOLLOWING) {
            phase = Phase.NODE_CLOSED;
        }
    }

    synchronized void close() {
        phase = Phase.CLOSED;
    }

    /** Gives up the current view if the follower is closed. Returns true if no view will ever be used again. */
    synchronized boolean releaseIfClosed() {
        if (phase != Phase.CLOSED) {
            return false;
        }
        current = null;
        return readers.isEmpty();
    }

    synchronized Lease acquire(Duration timeout) throws StorageException, InterruptedException {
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
            if (phase == Phase.NODE_CLOSED && newest == null) {
                throw new StorageException(none + ", and the node was closed");
            }
            long left = nanos - (System.nanoTime() - begun);
            if (why != null && (left <= 0 || why.kind() != StorageException.Kind.BUSY)) {
                throw new StorageException(why.kind(), none + ". " + why.getMessage(), why);
            }
            if (left <= 0) {
                throw new StorageException(StorageException.Kind.BUSY, none + ": try again later");
            }
            TimeUnit.NANOSECONDS.timedWait(this, left);
        }
    }

    Lease acquireCurrent(Duration timeout) throws StorageException, InterruptedException {
        long nanos = Math.max(0, TimeUnit.NANOSECONDS.convert(timeout));
        long begun = System.nanoTime();
        long index = awaitBarrier(nanos);
        synchronized (this) {
            requireFollowing();
            if (current != null && checkedIndex >= index) {
                return lease(current);
            }
            wantedIndex = Math.max(wantedIndex, index);
        }
        onWanted.run();
        synchronized (this) {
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
                TimeUnit.NANOSECONDS.timedWait(this, left);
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
        if (phase == Phase.CLOSED) {
            throw new IllegalStateException("The views of '" + prefix + "' were closed");
        }
    }

    private synchronized void requireFollowing() throws StorageException {
        requireOpen();
        if (phase == Phase.NODE_CLOSED) {
            throw notCurrent(StorageException.Kind.FAILED, "The node was closed", null);
        }
    }

    /** The caller holds the lock. */
    private Lease lease(Made newest) {
        readers.merge(newest.directory(), 1, Integer::sum);
        return new ViewLease(newest);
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
            synchronized (ViewLeases.this) {
                if (isReleased) {
                    return;
                }
                isReleased = true;
                readers.computeIfPresent(directory(), (path, count) -> count == 1 ? null : count - 1);
                if (isUsed(directory())) {
                    return;
                }
            }
            onUnused.run();
        }
    }
}
