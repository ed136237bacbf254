package io.filereplication.client;

import io.filereplication.NodeId;
import io.filereplication.log.Reasons;
import io.filereplication.status.MemberTransport;
import io.filereplication.status.TermReport;
import io.filereplication.time.Backoff;
import io.filereplication.time.Scheduler;
import io.filereplication.time.Scheduler.Cancellable;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Deque;
import java.util.HashSet;
import java.util.List;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Implements {@code awaitCurrent} without a log entry. A <em>poll</em> collects the terms of the voters,
 * {@link ReadQuorum} derives a log index from them, and the callers wait until this node has applied that index.
 *
 * <p>One poll runs at a time. Callers share the next poll, because a running one may have replies that are older than
 * their calls. A poll first goes to the members that decided the last one, so a member that is down gets no flood of
 * requests. If a poll fails, or this node does not reach the index in time, the callers wait for a log entry instead,
 * with that entry's timeout and errors.
 *
 * <p>Ratis's read index is not used, because a deposed leader of Ratis can serve it. A leader lease would need a clock.
 *
 * <p>Thread-safe. Never blocks, and adds no work to the apply thread. No lock is held while a request is sent or a
 * future completes.
 */
public final class ReadBarrier implements AutoCloseable {
    /** After this time a poll also goes to the remaining voters. */
    static final Duration WIDEN_AFTER = Duration.ofMillis(50);
    /** The limit for a poll, and for the wait for its index. After a failed poll, callers use the log for this time. */
    static final Duration TIMEOUT = Duration.ofSeconds(1);

    private static final Backoff APPLY_CHECKS = new Backoff(Duration.ofNanos(200_000), Duration.ofMillis(5));

    private final Supplier<@Nullable TermReport> own;
    private final MemberTransport voters;
    private final LongSupplier appliedIndex;
    private final Supplier<CompletableFuture<Void>> logEntry;
    private final Scheduler scheduler;

    // Guarded by this object, like the fields of a poll.
    /** The callers of the next poll, or null if there are none. */
    private @Nullable CompletableFuture<Void> next;

    private @Nullable Poll running;
    /** The callers whose index is not applied yet, oldest first. */
    private final Deque<Behind> behind = new ArrayDeque<>();

    private Set<NodeId> lastQuorum = Set.of();
    private long pollsFromNanos;
    private boolean closed;

    private record Behind(long index, long deadlineNanos, CompletableFuture<Void> callers) {}

    /**
     * @param own returns this node's report; null while this node must use the log
     * @param voters the other voters of this history
     * @param logEntry writes a log entry, and completes when the entry is applied here. Must not block
     * @param scheduler its workers send the requests
     */
    public ReadBarrier(
            Supplier<@Nullable TermReport> own,
            MemberTransport voters,
            LongSupplier appliedIndex,
            Supplier<CompletableFuture<Void>> logEntry,
            Scheduler scheduler) {
        this.own = own;
        this.voters = voters;
        this.appliedIndex = appliedIndex;
        this.logEntry = logEntry;
        this.scheduler = scheduler;
        this.pollsFromNanos = scheduler.nanoTime();
    }

    /**
     * Completes when this node has applied everything that was committed before this call. Callbacks must not block.
     */
    public CompletableFuture<Void> await() {
        synchronized (this) {
            if (!closed && scheduler.nanoTime() - pollsFromNanos >= 0) {
                if (next == null) {
                    next = new CompletableFuture<>();
                    if (running == null) {
                        scheduler.executeSoon(this::begin);
                    }
                }
                // A caller may cancel its future.
                return next.copy();
            }
        }
        return logEntry.get();
    }

    private void begin() {
        Poll poll;
        Set<NodeId> first;
        synchronized (this) {
            if (next == null) {
                return;
            }
            poll = new Poll(next);
            running = poll;
            next = null;
            first = lastQuorum;
            poll.timer = scheduler.executeAfter(WIDEN_AFTER, poll::widen);
        }
        poll.begin(first);
    }

    private final class Poll {
        private final CompletableFuture<Void> callers;
        private final Set<NodeId> requested = new HashSet<>();
        private @Nullable ReadQuorum quorum;
        private Cancellable timer = () -> {};
        private int awaitedReplies;
        private boolean isWide;

        Poll(CompletableFuture<Void> callers) {
            this.callers = callers;
        }

        void begin(Set<NodeId> first) {
            TermReport report = own.get();
            if (report == null) {
                end(OptionalLong.empty());
                return;
            }
            List<NodeId> members =
                    voters.others().stream().filter(first::contains).toList();
            synchronized (ReadBarrier.this) {
                quorum = new ReadQuorum(report.history());
                awaitedReplies++;
            }
            request(members);
            replied(report.id(), report);
        }

        void widen() {
            Set<NodeId> all = voters.others();
            synchronized (ReadBarrier.this) {
                if (running != this || isWide) {
                    return;
                }
                isWide = true;
                timer.cancel();
                timer = scheduler.executeAfter(TIMEOUT, () -> end(OptionalLong.empty()));
                // Keeps the poll open until the requests are counted.
                awaitedReplies++;
            }
            request(all);
            replied(null, null);
        }

        private void request(Collection<NodeId> members) {
            List<NodeId> fresh = new ArrayList<>();
            synchronized (ReadBarrier.this) {
                for (NodeId member : members) {
                    if (requested.add(member)) {
                        fresh.add(member);
                        awaitedReplies++;
                    }
                }
            }
            for (NodeId member : fresh) {
                var _ = voters.send(member, TermReport.REQUEST)
                        .whenComplete(
                                (reply, failure) -> replied(member, reply == null ? null : TermReport.decode(reply)));
            }
        }

        private void replied(@Nullable NodeId member, @Nullable TermReport report) {
            OptionalLong index = OptionalLong.empty();
            boolean isLast;
            boolean wasWide;
            synchronized (ReadBarrier.this) {
                if (quorum != null && member != null) {
                    quorum.add(member, report);
                    index = quorum.index();
                }
                isLast = --awaitedReplies == 0;
                wasWide = isWide;
            }
            if (index.isPresent() || (isLast && wasWide)) {
                end(index);
            } else if (isLast) {
                scheduler.executeSoon(this::widen);
            }
        }

        private void end(OptionalLong index) {
            CompletableFuture<Void> waiting = null;
            synchronized (ReadBarrier.this) {
                if (running != this) {
                    return;
                }
                running = null;
                timer.cancel();
                long deadline = scheduler.nanoTime() + TIMEOUT.toNanos();
                if (index.isEmpty() || quorum == null) {
                    pollsFromNanos = deadline;
                    waiting = next;
                    next = null;
                } else {
                    lastQuorum = quorum.reporters();
                    if (next != null) {
                        scheduler.executeSoon(ReadBarrier.this::begin);
                    }
                    if (appliedIndex.getAsLong() < index.getAsLong()) {
                        if (behind.isEmpty()) {
                            checkAppliedAfter(APPLY_CHECKS.after(Duration.ZERO));
                        }
                        behind.add(new Behind(index.getAsLong(), deadline, callers));
                        return;
                    }
                }
            }
            if (index.isPresent()) {
                callers.complete(null);
            } else {
                useLog(waiting == null ? List.of(callers) : List.of(callers, waiting));
            }
        }
    }

    private void checkAppliedAfter(Duration pause) {
        scheduler.schedule(pause, () -> checkApplied(pause));
    }

    private void checkApplied(Duration lastPause) {
        List<CompletableFuture<Void>> current = new ArrayList<>();
        List<CompletableFuture<Void>> late = new ArrayList<>();
        synchronized (this) {
            long applied = appliedIndex.getAsLong();
            long now = scheduler.nanoTime();
            while (!behind.isEmpty()
                    && (behind.element().index() <= applied
                            || now - behind.element().deadlineNanos() >= 0)) {
                Behind oldest = behind.remove();
                (oldest.index() <= applied ? current : late).add(oldest.callers());
            }
            if (!behind.isEmpty()) {
                checkAppliedAfter(APPLY_CHECKS.after(current.isEmpty() ? lastPause : Duration.ZERO));
            }
        }
        current.forEach(callers -> callers.complete(null));
        useLog(late);
    }

    private void useLog(List<CompletableFuture<Void>> all) {
        if (all.isEmpty()) {
            return;
        }
        var _ = logEntry.get().whenComplete((done, failure) -> {
            for (CompletableFuture<Void> callers : all) {
                if (failure == null) {
                    callers.complete(null);
                } else {
                    callers.completeExceptionally(Reasons.unwrap(failure));
                }
            }
        });
    }

    /** Leaves all callers to the log, whose writer fails them when it closes. Idempotent. */
    @Override
    public void close() {
        List<CompletableFuture<Void>> all = new ArrayList<>();
        synchronized (this) {
            closed = true;
            if (running != null) {
                all.add(running.callers);
                running = null;
            }
            if (next != null) {
                all.add(next);
                next = null;
            }
            behind.forEach(waiting -> all.add(waiting.callers()));
            behind.clear();
        }
        useLog(all);
    }
}
