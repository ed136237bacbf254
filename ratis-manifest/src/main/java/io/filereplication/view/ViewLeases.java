package io.filereplication.view;

import io.filereplication.ChangeRefusedException;
import io.filereplication.FileEntry;
import io.filereplication.FileReplication.View;
import io.filereplication.FollowedViews.Lease;
import io.filereplication.StorageException;
import io.filereplication.log.Reasons;
import io.filereplication.time.Deadline;
import io.filereplication.time.Signal;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BinaryOperator;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The current view of one follower, and the readers that hold or await a lease. The follower's passes report their
 * results here.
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

    /** The follower's reactions to its readers. They run without the lock. */
    interface Listener {
        /** A reader needs a view of {@link #wantedIndex()}. */
        void indexWanted();

        /** See {@link Pacer#hurry}. */
        void readerWaits(CompletableFuture<Boolean> served);

        /** A view is neither current nor leased any more. */
        void viewUnused();

        /** Deletes the views that are neither current nor leased. Blocks. */
        void removeUnusedNow();

        /** Runs a pass without a rest before it. Blocks. */
        void passNow();

        /** The current view gets leases again. Must not block. */
        void servingAgain();
    }

    /** The claim of the readers to a view, in ascending order. */
    enum Use {
        UNLEASED,
        LEASED,
        /** A lease has stayed open while new ones were withheld, so withholding them again would not help. */
        OVERDUE
    }

    /** A view on the disk. */
    record Made(Path directory, View view) {}

    record Held(Made view, Use use) {}

    /**
     * A follower that lacks disk space, at one moment.
     *
     * @param held the last view and the leased ones, by directory
     * @param cannotLink true if the files are here, but the directories or links of the view do not fit
     */
    record Stall(ViewLeases leases, String prefix, @Nullable Made last, Map<Path, Held> held, boolean cannotLink) {
        Stream<Made> views(Use maxUse) {
            return held.values().stream()
                    .filter(each -> each.use().compareTo(maxUse) <= 0)
                    .map(Held::view);
        }

        Use lastUse() {
            return last == null
                    ? Use.UNLEASED
                    : Objects.requireNonNull(held.get(last.directory())).use();
        }

        boolean shows(FileEntry file) {
            return file.path().isListedWith(prefix);
        }
    }

    private final String prefix;
    private final Supplier<CompletableFuture<Long>> barrier;
    private final Supplier<Optional<ChangeRefusedException>> refusal;
    private final Listener listener;
    /** Only the current view gets new leases, so an unused view stays unused. */
    private final Set<ViewLease> open = new HashSet<>();
    /** The barrier of each reader that is waiting for one. */
    private final Map<Thread, CompletableFuture<Long>> barriers = new ConcurrentHashMap<>();
    /** Wakes the readers that wait for a view. */
    private final Signal passes = new Signal();

    private Phase phase = Phase.FOLLOWING;
    private @Nullable Made current;
    private boolean isWithheld;
    private @Nullable String advice;
    /** The reason why the last pass made no view. */
    private @Nullable StorageException failure;
    /** The highest log index that a reader has waited for. This node has applied it. */
    private long wantedIndex = -1;
    /** The current view has all changes up to this log index, which can be later than the view's own. */
    private long checkedIndex = -1;

    /** {@code barrier} supplies a log index that this node has applied, and that includes all earlier commits. */
    ViewLeases(
            String prefix,
            Supplier<CompletableFuture<Long>> barrier,
            Supplier<Optional<ChangeRefusedException>> refusal,
            Listener listener) {
        this.prefix = prefix;
        this.barrier = barrier;
        this.refusal = refusal;
        this.listener = listener;
    }

    synchronized Phase phase() {
        return phase;
    }

    synchronized @Nullable Made current() {
        return current;
    }

    /** The view that gets new leases. */
    synchronized @Nullable Made offered() {
        return isWithheld ? null : current;
    }

    synchronized long wantedIndex() {
        return wantedIndex;
    }

    synchronized boolean isUsed(Path view) {
        return (current != null && current.directory().equals(view)) || isLeased(view);
    }

    private boolean isLeased(Path view) {
        return open.stream().anyMatch(lease -> lease.directory().equals(view));
    }

    /**
     * A pass has covered all changes up to {@code index}. {@code made} is null if the current view already had them.
     */
    synchronized void succeeded(long index, @Nullable Made made) {
        failure = null;
        advice = null;
        isWithheld = false;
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
    void wakeReaders() {
        passes.raise();
        if (phase() != Phase.FOLLOWING) {
            barriers.values().forEach(index -> index.cancel(false));
        }
    }

    synchronized void nodeClosed() {
        if (phase == Phase.FOLLOWING) {
            phase = Phase.NODE_CLOSED;
            isWithheld = false;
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
        return open.isEmpty();
    }

    /** Returns true if the links of a view, or a file that it waits for, do not fit on the disk. */
    static boolean isLackOfSpace(StorageException why) {
        return why.kind() == StorageException.Kind.NO_ROOM
                || (why.getCause() instanceof StorageException cause && isLackOfSpace(cause));
    }

    /** Returns this follower's views if its last pass has failed for lack of space. */
    synchronized Optional<Stall> stall() {
        if (phase != Phase.FOLLOWING || failure == null || !isLackOfSpace(failure)) {
            return Optional.empty();
        }
        Map<Path, Held> held = new HashMap<>();
        if (current != null) {
            held.put(current.directory(), new Held(current, Use.UNLEASED));
        }
        for (ViewLease lease : open) {
            held.merge(
                    lease.directory(),
                    new Held(lease.made, lease.use),
                    BinaryOperator.maxBy(Comparator.comparing(Held::use)));
        }
        return Optional.of(new Stall(this, prefix, current, held, failure.kind() == StorageException.Kind.NO_ROOM));
    }

    /** Notes why the lack of space lasts, as sentences without the last period. */
    synchronized void advise(String sentences) {
        advice = sentences;
    }

    /** The message of a failed pass, with the way out of a lack of space. */
    synchronized String describe(StorageException why) {
        return Reasons.of(why) + (advice != null && isLackOfSpace(why) ? ". " + advice : "");
    }

    /** Gives no new leases until the next view or {@link #serveAgain}, so that the open ones can end. */
    synchronized void withhold(Stall stall) {
        isWithheld = isUnchangedSince(stall);
    }

    /** Ends {@link #withhold}. Never blocks. */
    void serveAgain() {
        synchronized (this) {
            if (!isWithheld) {
                return;
            }
            isWithheld = false;
            open.forEach(lease -> lease.use = Use.OVERDUE);
            passes.raise();
        }
        listener.servingAgain();
    }

    /**
     * Gives up the last views of all these followers, or of none if one has got a lease or a new view meanwhile. The
     * next views get the freed space and their log index at once, because a later change may not fit. Blocks.
     */
    static boolean tryGiveUp(List<Stall> stalls, Runnable retryPulls) {
        boolean areGone = tryForgetViews(stalls);
        if (areGone) {
            stalls.forEach(stall -> stall.leases().listener.removeUnusedNow());
            retryPulls.run();
            stalls.forEach(stall -> stall.leases().listener.passNow());
        }
        return areGone;
    }

    /** Nests the locks of the followers, which only one thread of a group does at a time. */
    private static boolean tryForgetViews(List<Stall> stalls) {
        return stalls.isEmpty()
                || stalls.get(0).leases().tryForgetView(stalls.get(0), stalls.subList(1, stalls.size()));
    }

    private synchronized boolean tryForgetView(Stall stall, List<Stall> others) {
        if (!isUnchangedSince(stall) || current == null || isLeased(current.directory()) || !tryForgetViews(others)) {
            return false;
        }
        current = null;
        isWithheld = false;
        failure = new StorageException(
                StorageException.Kind.BUSY, "The last view was given up, because the disk is full");
        return true;
    }

    private boolean isUnchangedSince(Stall stall) {
        return phase == Phase.FOLLOWING && Objects.equals(current, stall.last());
    }

    Lease acquire(Duration timeout) throws StorageException, InterruptedException {
        Deadline deadline = new Deadline(System::nanoTime, timeout);
        synchronized (this) {
            Lease lease = offered() == null ? null : tryLeaseAny(deadline);
            if (lease != null) {
                return lease;
            }
        }
        return await(() -> tryLeaseAny(deadline), deadline);
    }

    private synchronized @Nullable Lease tryLeaseAny(Deadline deadline) throws StorageException {
        requireOpen();
        Made newest = offered();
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
        StorageException.Kind kind = why == null || isWithheld ? StorageException.Kind.BUSY : why.kind();
        if (deadline.isOver() || kind != StorageException.Kind.BUSY) {
            throw new StorageException(kind, none + (why == null ? ": try again later" : ". " + describe(why)), why);
        }
        return null;
    }

    Lease acquireCurrent(Duration timeout) throws StorageException, InterruptedException {
        Deadline deadline = new Deadline(System::nanoTime, timeout);
        long index = awaitBarrier(deadline.left().toNanos());
        synchronized (this) {
            requireFollowing();
            Made newest = offered();
            if (newest != null && checkedIndex >= index) {
                return lease(newest);
            }
            wantedIndex = Math.max(wantedIndex, index);
        }
        listener.indexWanted();
        return await(() -> tryLeaseAt(index, deadline), deadline);
    }

    private synchronized @Nullable Lease tryLeaseAt(long index, Deadline deadline) throws StorageException {
        Made newest = offered();
        if (newest != null && checkedIndex >= index) {
            return lease(newest);
        }
        requireFollowing();
        StorageException why = failure;
        boolean isLate = deadline.isOver();
        if (why != null && (isLate || why.kind() == StorageException.Kind.NO_LINKS)) {
            throw notCurrent(why.kind(), describe(why), why);
        }
        if (isLate) {
            throw notCurrent(StorageException.Kind.BUSY, "It is being made: try again later", null);
        }
        return null;
    }

    @FunctionalInterface
    private interface Attempt {
        /** Returns null if the reader must wait for another pass, and throws if the reader must give up. */
        @Nullable
        Lease run() throws StorageException;
    }

    /** Repeats {@code attempt} after each pass, and tells the listener of the start and the end of the wait. */
    private Lease await(Attempt attempt, Deadline deadline) throws StorageException, InterruptedException {
        CompletableFuture<Boolean> served = new CompletableFuture<>();
        listener.readerWaits(served);
        try {
            while (true) {
                CountDownLatch pass = passes.next();
                Lease lease = attempt.run();
                if (lease != null) {
                    served.complete(true);
                    return lease;
                }
                // A node that has left its group gets neither the file nor the leader that its last pass lacked.
                ChangeRefusedException why = hasFailed() ? refusal.get().orElse(null) : null;
                if (why != null) {
                    throw new StorageException("No view of '" + prefix + "' can be made. " + why.getMessage(), why);
                }
                var _ = pass.await(deadline.left().toNanos(), TimeUnit.NANOSECONDS);
            }
        } finally {
            served.complete(false);
        }
    }

    private synchronized boolean hasFailed() {
        return failure != null && !isWithheld;
    }

    private long awaitBarrier(long nanos) throws StorageException, InterruptedException {
        requireFollowing();
        CompletableFuture<Long> index = barrier.get();
        barriers.put(Thread.currentThread(), index);
        try {
            requireFollowing(); // a close may have missed this barrier
            return index.get(nanos, TimeUnit.NANOSECONDS);
        } catch (ExecutionException | TimeoutException | CancellationException e) {
            requireFollowing();
            if (Reasons.unwrap(e) instanceof StorageException why) {
                throw notCurrent(why.kind(), Reasons.of(why), why);
            }
            throw notCurrent(
                    StorageException.Kind.BUSY,
                    "This node has not reached a quorum, or is behind the log: try again, or call acquire for the last view",
                    Reasons.unwrap(e));
        } finally {
            barriers.remove(Thread.currentThread());
            index.cancel(false);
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

    private Lease lease(Made newest) {
        assert Thread.holdsLock(this);
        ViewLease lease = new ViewLease(newest);
        open.add(lease);
        return lease;
    }

    private final class ViewLease implements Lease {
        private final Made made;
        private Use use = Use.LEASED;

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
                if (!open.remove(this) || isUsed(directory())) {
                    return;
                }
            }
            listener.viewUnused();
        }
    }
}
