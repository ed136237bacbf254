package io.filereplication.write;

import io.filereplication.ChangeRefusedException;
import io.filereplication.ChangeRefusedException.Reason;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.NodeId;
import io.filereplication.OutcomeUnknownException;
import io.filereplication.Problem;
import io.filereplication.log.ProblemException;
import io.filereplication.log.Reasons;
import io.filereplication.manifest.Change;
import io.filereplication.manifest.LogEntries;
import io.filereplication.manifest.Manifest;
import io.filereplication.manifest.ManifestStoppedException;
import io.filereplication.manifest.Outcome;
import io.filereplication.manifest.Session;
import io.filereplication.metrics.ClientNumbers;
import io.filereplication.metrics.DurationHistogram;
import io.filereplication.time.Backoff;
import io.filereplication.time.Callbacks;
import io.filereplication.time.Deadline;
import io.filereplication.time.Scheduler;
import io.filereplication.time.Scheduler.Cancellable;
import io.filereplication.time.Signal;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Deque;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import org.apache.ratis.protocol.exceptions.StateMachineException;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Proposes this node's changes to the group's log with exactly-once semantics, and reports the results to the callers.
 *
 * <p>One log entry is in flight at a time, because a leader change could reorder several. Changes that are submitted
 * meanwhile share the next entry, and so do the changes that the {@link Combiner} defers. The writer sends the same
 * bytes again until this node's own manifest shows the result. A caller that has a response therefore reads its own
 * write on this node.
 *
 * <p><b>Threads:</b> thread-safe. One worker of the scheduler sends at a time, and futures complete on other workers.
 * {@link #submit} blocks only while the queue is full. {@link WriterSession} implements the protocol, and this class
 * the queue.
 */
@SuppressWarnings("ReferenceEquality") // Compares log entries by identity.
public final class Writer implements AutoCloseable {
    /** One worker sends log entries. The others complete the futures. None waits for the queue. */
    public static final int WORKERS = 3;

    private static final Logger LOG = LoggerFactory.getLogger(Writer.class);
    /** Changes share a log entry up to this many operations or bytes. A single change may have more. */
    private static final int SHARED_OPERATIONS = 2_000;

    private static final int SHARED_BYTES = 1 << 20;
    /**
     * Pause before an entry is sent again: after a failure, or after the log accepted an entry that is not applied here
     * yet.
     */
    private static final Duration AFTER_FAILURE = Duration.ofMillis(50);

    private static final Duration AFTER_SUCCESS = Duration.ofSeconds(1);
    private static final Duration MAX_PAUSE = Duration.ofSeconds(5);
    private static final Duration ROUND_POLL = Duration.ofMillis(50);
    private static final Duration LEADER_POLL = Duration.ofMillis(10);

    private final NodeId self;
    private final Manifest manifest;
    private final Log log;
    private final Scheduler scheduler;
    private final Callbacks callbacks;
    private final WriterSettings settings;
    private final CompletableFuture<Void> opened = new CompletableFuture<>();
    private final CompletableFuture<Void> replaced = new CompletableFuture<>();
    private final LongAdder proposals = new LongAdder();
    private final LongAdder failures = new LongAdder();
    private final DurationHistogram latency = new DurationHistogram();
    /** Wakes the callers that wait for capacity in the queue. */
    private final Signal capacity = new Signal();

    /** See {@link #rejectWhile}. */
    private volatile Supplier<Optional<Problem>> standstill = Optional::empty;

    // Guarded by this object. The lock is never held across I/O or a callback.
    private final WriterSession session;
    private final Deque<Pending> waiting = new ArrayDeque<>();
    /** Tasks that complete futures. The queue lets {@link #close} find the tasks that no worker has taken yet. */
    private final Deque<Runnable> results = new ArrayDeque<>();

    /** False while all waiting calls are deferred. */
    private boolean isDue;

    private List<Pending> inFlight = List.of();
    /** True while a worker sends or is about to send. */
    private boolean sending;
    /** The worker that waits for the leader's reply, or null. */
    private @Nullable Thread sender;
    /** The entry that will be sent again after {@link #pause}, or null. */
    private @Nullable ByteString sent;

    private Duration pause = Duration.ZERO;
    private Cancellable nextTurn = () -> {};
    private int operations;
    private long bytes;
    private @Nullable String rejection;
    /** The time when the entry in flight was made. */
    private long inFlightSinceNanos;

    /** True if the waiting calls were last held back because there is no leader. */
    private boolean awaitsLeader;

    private boolean started;
    private boolean closed;
    private boolean expiring;

    private volatile boolean hasSuccessor;

    /** Appends entries to the Raft log. */
    public interface Log {
        /**
         * Sends {@code entry} to the leader, and blocks until the entry is applied there. After an exception, the entry
         * may still be applied, now or later.
         *
         * @return the manifest's reply
         */
        ByteString propose(ByteString entry) throws IOException;

        /** Returns false if no entry can be sent now. Changes then stay queued, so a timeout has a known outcome. */
        boolean hasLeader();
    }

    /**
     * Creates a writer for the node {@code self}. {@code manifest} is this node's copy. Writes nothing before
     * {@link #start}.
     */
    public Writer(
            NodeId self,
            UUID process,
            Manifest manifest,
            Log log,
            Scheduler scheduler,
            Callbacks callbacks,
            WriterSettings settings) {
        this.self = self;
        this.manifest = manifest;
        this.log = log;
        this.scheduler = scheduler;
        this.callbacks = callbacks;
        this.settings = settings;
        this.session = new WriterSession(self, process);
    }

    /** Opens the session. Call this after the manifest has loaded its snapshot. Idempotent. */
    public void start() {
        synchronized (this) {
            if (started || closed) {
                return;
            }
            started = true;
        }
        manifest.watchSession(self, this::reload);
        reload();
    }

    /**
     * Completes when the session is open and the entry that opened it is applied here. The manifest then shows
     * everything that was committed before this process began. Log entries of earlier processes of this node can no
     * longer take effect.
     */
    public CompletableFuture<Void> opened() {
        return opened;
    }

    /**
     * Completes when a newer process of this node has opened a session. This process must then stop and touch no file.
     */
    public CompletableFuture<Void> replaced() {
        return replaced;
    }

    /**
     * Returns true if an earlier process of this node had a session in this log. Call this only after {@link #opened()}
     * has completed.
     */
    public synchronized boolean hadEarlierProcess() {
        return session.hadEarlierProcess();
    }

    /**
     * Submits one change. Blocks while the queue is full.
     *
     * @param isDeferred true if the change takes its place in the queue, but is sent only with a later call that is not
     *     deferred, or after {@link #flush}
     * @param isAbandoned the change is rejected if this is true when its log entry is made. Called with the lock held
     * @return a call whose {@link Pending#response()} completes within the timeout
     */
    public Pending submit(Change change, boolean isDeferred, BooleanSupplier isAbandoned) {
        LogEntries.Encoded encoded = LogEntries.encode(change);
        Pending call = new Pending(change, encoded, 0, 0, isAbandoned);
        if (encoded.bytes() > settings.maxEntryBytes()) {
            return call.reject(rejected(
                    Reason.INVALID,
                    "The change has " + encoded.bytes() + " bytes, but a log entry holds at most "
                            + settings.maxEntryBytes() + ": split it"));
        }
        int enabled = manifest.enabledFormat();
        if (encoded.within(enabled).format() > enabled) {
            return call.reject(rejected(
                    Reason.INVALID,
                    "The change needs log format " + encoded.format() + ", but the newest enabled format is " + enabled
                            + ": upgrade every member, then enable the format"));
        }
        return add(call, isDeferred);
    }

    /** Sends the deferred changes. Never blocks. */
    synchronized void flush() {
        isDue = !waiting.isEmpty();
        wake();
    }

    WriterSettings settings() {
        return settings;
    }

    /**
     * Completes when this node has applied everything that was committed before this call: the writer sends an entry
     * after the call, and waits until it is applied here. Never blocks. Readers use {@code ReadBarrier}, which usually
     * needs no entry.
     */
    public CompletableFuture<Void> awaitCurrent() {
        return add(new Pending(0, 0), false).response().thenApply(done -> null);
    }

    /**
     * Ends {@code round}, if it is still the current round. Waits while {@link Manifest#isRoundAwaited}, and lets later
     * calls pass.
     */
    public Pending endRound(long round) {
        return add(new Pending(round, 0), false);
    }

    /** Allows log entries of {@code format}. Nodes that do not know the format stop before this entry. */
    public Pending enableFormat(int format) {
        return add(new Pending(0, format), false);
    }

    /** The time after which a call without a result fails. */
    public Duration timeout() {
        return settings.timeout();
    }

    /** The reason why each call fails at once: this writer has ended, or {@link #rejectWhile} applies. */
    public Optional<ChangeRefusedException> refusal() {
        synchronized (this) {
            if (closed || session.isReplaced()) {
                return Optional.of(ended());
            }
        }
        Optional<Problem> problem = standstill.get();
        if (problem.isEmpty()) {
            standstill = Optional::empty;
        }
        return problem.map(obstacle -> {
            ChangeRefusedException why = rejected(Reason.NOT_SENT, obstacle.sentence());
            why.initCause(new ProblemException(obstacle, null));
            return why;
        });
    }

    /**
     * Fails the unfinished calls on this thread, and later ones until {@code obstacle} no longer keeps the log from
     * this node. The entry in flight stays in flight, because a removed node may be added again. Repeat this call while
     * the obstacle lasts, because it can miss a concurrent one.
     */
    void rejectWhile(Supplier<Optional<Problem>> obstacle) {
        standstill = obstacle;
        refusal().ifPresent(why -> {
            synchronized (this) {
                inFlight.stream()
                        .filter(call -> !call.response.isDone())
                        .forEach(call -> results.add(() -> call.unanswered(Reasons.of(why), why)));
                rejectWaiting(why);
                capacity.raise();
            }
            deliver();
        });
    }

    /** Returns the failure of {@link OutcomeUnknownException#later} for an outcome that this process never learns. */
    static IOException undecidable(String why) {
        return new IOException("This process cannot tell whether the change was made: " + why
                + ". To find out, call awaitCurrent and read its paths on this node after its restart."
                + " Other members can tell only whether it has been made so far");
    }

    /** A submitted call. */
    public final class Pending {
        private final CompletableFuture<ChangeResult> response = new CompletableFuture<>();
        private final CompletableFuture<ChangeResult> decided = new CompletableFuture<>();
        /** Unlike {@link #decided}, whose failure releases the bytes, this fails if the outcome stays unknown. */
        private final CompletableFuture<Boolean> isMade =
                decided.handle((result, rejected) -> result != null && result.outcome() == Outcome.DONE);

        private final @Nullable Change change;
        private final LogEntries.@Nullable Encoded encoded;
        private final long endsRound;
        private final int enablesFormat;
        private final BooleanSupplier isAbandoned;
        /** Set when the call enters the queue, so that the queue is sorted by deadline. */
        private long deadline;

        private Pending(long endsRound, int enablesFormat) {
            this(null, null, endsRound, enablesFormat, () -> false);
        }

        private Pending(
                @Nullable Change change,
                LogEntries.@Nullable Encoded encoded,
                long endsRound,
                int enablesFormat,
                BooleanSupplier isAbandoned) {
            this.change = change;
            this.encoded = encoded;
            this.endsRound = endsRound;
            this.enablesFormat = enablesFormat;
            this.isAbandoned = isAbandoned;
        }

        /**
         * The result for the caller, within the timeout. Fails with {@link ChangeRefusedException} if the change has no
         * effect, and with {@link OutcomeUnknownException} if the outcome is not known yet.
         */
        public CompletableFuture<ChangeResult> response() {
            return response;
        }

        /**
         * The final outcome, without a timeout. Fails only with {@link ChangeRefusedException}. Never completes if this
         * process ends first.
         */
        public CompletableFuture<ChangeResult> decided() {
            return decided;
        }

        private int operations() {
            return change == null ? 1 : change.operations();
        }

        private int bytes() {
            return encoded == null ? 0 : encoded.bytes();
        }

        private Pending reject(ChangeRefusedException why) {
            response.completeExceptionally(why);
            decided.completeExceptionally(why);
            return this;
        }

        private boolean isBarrier() {
            return change == null && endsRound == 0 && enablesFormat == 0;
        }

        /** A barrier or the end of a round must not block its caller. */
        private boolean mayBlock() {
            return change != null || enablesFormat != 0;
        }

        /** Fails a call that was sent. A barrier changes nothing, so its outcome is never unknown. */
        private void unanswered(String why, ChangeRefusedException ofBarrier) {
            response.completeExceptionally(
                    isBarrier()
                            ? ofBarrier
                            : new OutcomeUnknownException(why, isMade, ours -> callbacks.handOver(ours, made -> made)));
        }

        private void decide(ChangeResult result) {
            response.complete(result);
            decided.complete(result);
        }
    }

    private Pending add(Pending call, boolean isDeferred) {
        Optional<ChangeRefusedException> refusal = refusal();
        if (refusal.isPresent()) {
            return call.reject(refusal.get());
        }
        try {
            if (tryAdd(call, isDeferred) || addToFullQueue(call, isDeferred)) {
                return call;
            }
            return call.reject(
                    rejected(
                            Reason.NOT_SENT,
                            pendingOperations()
                                    + " puts and deletes of this node already wait for the log. Check that the group has a leader"));
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return call.reject(
                    rejected(Reason.NOT_SENT, "The caller was interrupted while it waited for space in the queue"));
        }
    }

    /** Queues {@code call}, or rejects it if this writer has ended. Returns false if the queue is full. */
    private synchronized boolean tryAdd(Pending call, boolean isDeferred) {
        if (closed || session.isReplaced()) {
            call.reject(ended());
            return true;
        }
        // A barrier or the end of a round must not fail only because puts have filled the queue.
        if (!hasCapacity(call) && (call.mayBlock() || operations >= 2L * settings.maxPendingOperations())) {
            return false;
        }
        call.deadline = scheduler.nanoTime() + settings.timeout().toNanos();
        isDue = !isDeferred || (isDue && !waiting.isEmpty());
        waiting.add(call);
        operations += call.operations();
        bytes += call.bytes();
        if (!expiring) {
            expiring = true;
            scheduler.schedule(settings.timeout(), this::expire);
        }
        wake();
        return true;
    }

    /** Blocks until {@link #tryAdd} succeeds. Returns false after the timeout. */
    private boolean addToFullQueue(Pending call, boolean isDeferred) throws InterruptedException {
        flush();
        // Only the apply thread can drain the queue, so it would wait in vain.
        if (!call.mayBlock() || manifest.isAnnouncing()) {
            return false;
        }
        Deadline deadline = new Deadline(scheduler, settings.timeout());
        Cancellable alarm = scheduler.schedule(settings.timeout(), capacity::raise);
        try {
            for (CountDownLatch freed = capacity.next(); !tryAdd(call, isDeferred); freed = capacity.next()) {
                if (deadline.isOver()) {
                    return false;
                }
                freed.await();
            }
            return true;
        } finally {
            alarm.cancel();
        }
    }

    private boolean hasCapacity(Pending call) {
        boolean fits = operations + call.operations() <= settings.maxPendingOperations()
                && bytes + call.bytes() <= settings.maxPendingBytes();
        return operations == 0 || fits;
    }

    private static ChangeRefusedException rejected(Reason reason, String why) {
        return new ChangeRefusedException(reason, why, Map.of());
    }

    /** With true, the calls that {@link #close} fails do not report a closed node, because the node continues. */
    public void setHasSuccessor(boolean continues) {
        hasSuccessor = continues;
    }

    private ChangeRefusedException ended() {
        if (session.isReplaced()) {
            return rejected(Reason.REPLACED, "A newer process of node " + self + " has taken over. Stop this process");
        }
        return hasSuccessor
                ? rejected(Reason.NOT_SENT, "Node " + self + " has restarted its server to join the group: try again")
                : rejected(Reason.CLOSED, "Node " + self + " is closed, or has removed this group");
    }

    /** Wakes the callers that wait for capacity, and starts a worker if there is something to send. */
    private void wake() {
        assert Thread.holdsLock(this);
        capacity.raise();
        ByteString entry = session.toSend();
        boolean isNew = entry == null ? session.isOpen() && isDue && !waiting.isEmpty() : entry != sent;
        if (isNew && started) {
            sendSoon();
        }
    }

    private synchronized void sendSoon() {
        if (!sending && !closed) {
            nextTurn.cancel();
            sending = true;
            scheduler.executeSoon(this::send);
        }
    }

    /** Sends entries one after another, until there are none left or an entry needs a pause before it is sent again. */
    private void send() {
        while (true) {
            boolean hasLeader = log.hasLeader();
            ByteString entry;
            synchronized (this) {
                entry = next(hasLeader);
                sending = entry != null;
                if (entry == null) {
                    return;
                }
                sender = Thread.currentThread();
            }
            long begun = scheduler.nanoTime();
            boolean taken = propose(entry);
            synchronized (this) {
                sender = null;
                if (!closed && session.toSend() == entry) {
                    Duration least = taken && session.isOpen() ? AFTER_SUCCESS : AFTER_FAILURE;
                    pause = new Backoff(least, MAX_PAUSE).after(pause);
                    sent = entry;
                    sending = false;
                    // The wait for a leader counts as pause, so that a long outage does not delay the first write.
                    long waited = taken ? 0 : Math.min(pause.toNanos(), scheduler.nanoTime() - begun);
                    nextTurn = scheduler.schedule(pause.minusNanos(waited), this::sendSoon);
                    return;
                }
                pause = Duration.ZERO;
            }
        }
    }

    /** Returns the entry to send: the one in flight, or a new one. Null if there is nothing to send. */
    private @Nullable ByteString next(boolean hasLeader) {
        if (closed) {
            return null;
        }
        boolean isReady = session.isOpen() && !session.isBusy() && isDue && !waiting.isEmpty();
        awaitsLeader = isReady && !hasLeader;
        if (awaitsLeader) {
            nextTurn = scheduler.schedule(LEADER_POLL, this::sendSoon);
        }
        List<Pending> calls = isReady && hasLeader ? takeWaiting() : List.of();
        if (!calls.isEmpty()) {
            List<LogEntries.Encoded> changes = new ArrayList<>();
            long endsRound = 0;
            int enablesFormat = 0;
            for (Pending call : calls) {
                if (call.encoded != null) {
                    // Not earlier, because only an open session shows that this manifest has replayed the log.
                    changes.add(call.encoded.within(manifest.enabledFormat()));
                }
                endsRound = Math.max(endsRound, call.endsRound);
                enablesFormat = Math.max(enablesFormat, call.enablesFormat);
            }
            inFlight = calls;
            inFlightSinceNanos = scheduler.nanoTime();
            rejection = null;
            session.write(changes, endsRound, enablesFormat);
        }
        return session.toSend();
    }

    /** Takes the calls that share the next entry from the queue. */
    private List<Pending> takeWaiting() {
        List<Pending> calls = new ArrayList<>();
        int entryOperations = 0;
        int entryBytes = 0;
        for (Iterator<Pending> queue = waiting.iterator(); queue.hasNext(); ) {
            Pending call = queue.next();
            if (call.isAbandoned.getAsBoolean()) {
                queue.remove();
                release(List.of(call));
                results.add(() -> call.reject(rejected(Reason.NOT_SENT, "The caller has given up")));
                deliverSoon();
                capacity.raise();
                continue;
            }
            if (call.endsRound == manifest.round() && manifest.isRoundAwaited()) {
                nextTurn.cancel();
                nextTurn = scheduler.schedule(ROUND_POLL, this::sendSoon);
                continue;
            }
            entryOperations += call.operations();
            entryBytes += call.bytes();
            boolean isFull = entryOperations > SHARED_OPERATIONS
                    || entryBytes > Math.min(SHARED_BYTES, settings.maxEntryBytes());
            if (isFull && !calls.isEmpty()) {
                break;
            }
            queue.remove();
            calls.add(call);
        }
        return calls;
    }

    /** Sends {@code entry}. Returns true if the log is known to have accepted it. */
    private boolean propose(ByteString entry) {
        long begin = scheduler.nanoTime();
        proposals.increment();
        try {
            LogEntries.Reply reply = LogEntries.decodeReply(log.propose(entry));
            LOG.debug("{} wrote a log entry; its session has epoch {}", self, reply.epoch());
            return true;
        } catch (IOException | RuntimeException | Error e) {
            failures.increment();
            LOG.debug("{} got no answer to a log entry and sends it again", self, e);
            String why = rejection(e);
            if (why != null) {
                synchronized (this) {
                    if (session.toSend() == entry && rejection == null) {
                        rejection = why;
                        session.reject();
                    }
                }
            }
            return false;
        } finally {
            latency.addNanos(scheduler.nanoTime() - begin);
        }
    }

    /** Returns the reason why the log will never accept this entry, or null if it may. */
    private static @Nullable String rejection(Throwable failure) {
        String why = null;
        int depth = 0;
        for (Throwable cause = failure; cause != null && depth < 10; cause = cause.getCause()) {
            if (cause instanceof ManifestStoppedException) {
                // The leader runs an older build. The next leader may accept the entry.
                return null;
            }
            if (cause instanceof StateMachineException) {
                why = String.valueOf(cause.getMessage());
            }
            depth++;
        }
        return why;
    }

    /** Reads this node's session from its manifest. Runs on the apply thread, or on a thread that loads a snapshot. */
    private void reload() {
        synchronized (this) {
            if (closed) {
                return;
            }
            Session shown = manifest.session(self);
            WriterSession.News news = session.reload(shown);
            while (news != WriterSession.News.NONE) {
                switch (news) {
                    case NONE -> {}
                    case OPENED -> results.add(() -> opened.complete(null));
                    case DECIDED -> decided(Objects.requireNonNull(shown).lastIndex());
                    case LOST -> lost();
                    case REPLACED -> replace();
                }
                news = session.reload(shown);
            }
            deliverSoon();
            wake();
        }
    }

    /**
     * Handles the eviction of this session in favour of other nodes' sessions. This manifest has shown every result of
     * the session, unless it was just replaced by a snapshot. Without a snapshot, the entry in flight therefore had no
     * effect, and its changes are requeued for the next session.
     */
    private void lost() {
        if (manifest.statistics().firstAppliedIndexAfterLoad() >= 0) {
            for (int i = inFlight.size() - 1; i >= 0; i--) {
                waiting.addFirst(inFlight.get(i));
            }
            inFlight = List.of();
            isDue = true;
        } else {
            String why = "the manifest dropped this node's session before the result was known here";
            giveUpInFlight(why, rejected(Reason.NOT_SENT, "Try again: " + why));
        }
    }

    private void giveUpInFlight(String why, ChangeRefusedException ofBarrier) {
        for (Pending call : takeInFlight()) {
            results.add(() -> {
                call.isMade.completeExceptionally(undecidable(why));
                call.unanswered(why, ofBarrier);
            });
        }
    }

    private void replace() {
        giveUpInFlight("a newer process of this node has taken over", ended());
        rejectWaiting(ended());
        results.add(() -> replaced.complete(null));
    }

    private void rejectWaiting(ChangeRefusedException why) {
        waiting.forEach(call -> results.add(() -> call.reject(why)));
        release(waiting);
        waiting.clear();
    }

    private void deliverSoon() {
        if (!results.isEmpty()) {
            scheduler.executeSoon(this::deliver);
        }
    }

    /**
     * Completes futures. Runs without the lock, and never on the apply thread. Callbacks may block, so another worker
     * completes the other futures at the same time.
     */
    private void deliver() {
        boolean isAlone = true;
        while (true) {
            Runnable next;
            synchronized (this) {
                next = results.poll();
                if (isAlone) {
                    deliverSoon();
                }
            }
            if (next == null) {
                return;
            }
            next.run();
            isAlone = false;
        }
    }

    private List<Pending> takeInFlight() {
        List<Pending> calls = inFlight;
        inFlight = List.of();
        release(calls);
        return calls;
    }

    private void release(Collection<Pending> calls) {
        for (Pending call : calls) {
            operations -= call.operations();
            bytes -= call.bytes();
        }
    }

    /** Handles the result of the entry in flight, which was applied as the log entry at {@code index}. */
    private void decided(long index) {
        ByteString outcomes = session.outcomes();
        List<Map<FilePath, FileEntry>> afterEach = manifest.entriesAfterChanges(index);
        int place = 0;
        int ordinal = 0;
        for (Pending call : takeInFlight()) {
            Change change = call.change;
            boolean isRejected = change == null
                    ? manifest.round() <= call.endsRound || manifest.enabledFormat() < call.enablesFormat
                    : outcomes.isEmpty();
            if (isRejected) {
                String reason = rejection == null ? "It had no effect" : "The log refuses it: " + rejection;
                ChangeRefusedException why = rejected(Reason.INVALID, reason);
                results.add(() -> call.reject(why));
                continue;
            }
            Lsn at = new Lsn(index, ordinal);
            ChangeResult result = change == null
                    ? new ChangeResult(Outcome.DONE, at, Map.of(), false)
                    : new ChangeResult(
                            Outcome.ofCode(outcomes.byteAt(place)),
                            at,
                            afterEach == null ? entriesOf(change, manifest) : afterEach.get(place),
                            manifest.wasRedundant(index, place));
            place += change == null ? 0 : 1;
            ordinal += change == null ? 0 : call.operations();
            results.add(() -> call.decide(result));
        }
    }

    /** Returns the entries that the paths of {@code change} have now. */
    public static Map<FilePath, FileEntry> entriesOf(Change change, Manifest manifest) {
        Map<FilePath, FileEntry> present = new LinkedHashMap<>();
        change.paths().forEach(path -> present.computeIfAbsent(path, manifest::get));
        return present;
    }

    /** Fails the calls that have timed out. The entry in flight stays in flight. */
    private synchronized void expire() {
        long now = scheduler.nanoTime();
        String time = settings.timeout().toMillis() + " ms";
        String noEntry =
                "The log accepted no entry of this node within " + time + ". Check that the group has a leader";
        List<Pending> unsent = new ArrayList<>();
        while (!waiting.isEmpty() && waiting.element().deadline - now <= 0) {
            unsent.add(waiting.remove());
        }
        release(unsent);
        for (Pending call : unsent) {
            String why = call.endsRound > 0 && manifest.isRoundAwaited()
                    ? "The round has waited " + time
                            + " for a change that had expired. Try again when that change has ended"
                    : noEntry;
            results.add(() -> call.reject(rejected(Reason.NOT_SENT, why)));
        }
        long next = Long.MAX_VALUE;
        for (Pending call : inFlight) {
            long left = call.deadline - now;
            if (left > 0) {
                next = Math.min(next, left);
            } else if (!call.response.isDone()) {
                results.add(() -> call.unanswered("no answer came within " + time, rejected(Reason.NOT_SENT, noEntry)));
            }
        }
        if (!waiting.isEmpty()) {
            next = Math.min(next, waiting.element().deadline - now);
        }
        expiring = next < Long.MAX_VALUE && !closed;
        if (expiring) {
            scheduler.schedule(Duration.ofNanos(next), this::expire);
        }
        deliverSoon();
        wake();
    }

    /** Returns true if a put of {@code path} may still take effect, although its call was cancelled or has failed. */
    synchronized boolean hasAbandonedPut(FilePath path) {
        return inFlight.stream()
                .anyMatch(call -> call.change != null
                        && call.isAbandoned.getAsBoolean()
                        && call.change.puts().stream()
                                .anyMatch(put -> put.path().equals(path)));
    }

    /** The number of puts and deletes that are queued or in flight. */
    public synchronized int pendingOperations() {
        return operations;
    }

    /**
     * How long calls have waited for one log entry; zero if there are none. A call in flight counts even after its
     * timeout.
     */
    public synchronized Duration stalledFor() {
        long now = scheduler.nanoTime();
        if (!inFlight.isEmpty()) {
            return Duration.ofNanos(now - inFlightSinceNanos);
        }
        return (session.isOpen() && !awaitsLeader) || waiting.isEmpty()
                ? Duration.ZERO
                : settings.timeout().minusNanos(waiting.element().deadline - now);
    }

    /** Counters of this writer. */
    public ClientNumbers numbers() {
        long awaitingReply;
        synchronized (this) {
            awaitingReply = sender == null ? 0 : 1;
        }
        return new ClientNumbers(proposals.sum(), failures.sum(), awaitingReply, latency.counts());
    }

    /**
     * Rejects the queued calls, and fails the calls in flight with {@link OutcomeUnknownException}. Idempotent. Does
     * not wait for the log.
     */
    @Override
    public void close() {
        synchronized (this) {
            if (closed) {
                return;
            }
            closed = true;
            giveUpInFlight("node " + self + " was closed", ended());
            rejectWaiting(ended());
            nextTurn.cancel();
            if (sender != null) {
                sender.interrupt();
            }
            capacity.raise();
        }
        deliver();
    }

    @Override
    public String toString() {
        return "writer of " + self + " with " + pendingOperations() + " operations pending";
    }
}
