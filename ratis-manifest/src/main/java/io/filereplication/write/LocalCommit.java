package io.filereplication.write;

import io.filereplication.ChangeRefusedException;
import io.filereplication.ChangeRefusedException.Reason;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileToHold;
import io.filereplication.Lsn;
import io.filereplication.NodeId;
import io.filereplication.OutcomeUnknownException;
import io.filereplication.StorageException;
import io.filereplication.fetch.Need;
import io.filereplication.fetch.WriteQuorum;
import io.filereplication.log.Reasons;
import io.filereplication.manifest.Change;
import io.filereplication.manifest.Outcome;
import io.filereplication.store.PendingFile;
import io.filereplication.time.Scheduler.Cancellable;
import io.filereplication.wire.Protocol;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * The state machine that takes one change from its first byte to its result. This file has all transitions, in the
 * order of its way.
 *
 * <pre>
 *   1 OPEN --2--> SYNCING --3--> AWAITS_QUORUM --4--> PROPOSED --5--> (AWAITS_COPIES) --6--> PUBLISHING --> ENDED
 *                    ^                                   |
 *                    +------ 5 the round was over -------+
 * </pre>
 *
 * <p><b>An acknowledged put is safe</b> for three reasons:
 *
 * <ol>
 *   <li>{@link #requireSafe} lets the change into the log only if a quorum, by default a majority of the voters, has
 *       its bytes durably. This node keeps its copy until the log has decided. If it crashes, its next process first
 *       makes the log reject all late entries. Each other holder has promised to keep its copy until a round of the
 *       manifest is over ({@code WriteQuorum}).
 *   <li>The change names that round, and the log registers new content only while the round lasts ({@code ChangePlan}).
 *       A holder therefore applies the registration before the end of the round, and from then on keeps the file
 *       because it is registered.
 *   <li>The caller gets its entries only after this node has applied the committed log entry.
 * </ol>
 *
 * <p>A failure or a caller that gives up ends the change without effect, until the {@link Writer} sends it. Afterwards
 * only the log ends it, even if the caller no longer waits.
 *
 * <p>The steps run one after another, each on the thread that has ended the step before, so they need no lock and no
 * thread of their own. The {@link Combiner} decides when steps 2 to 4 run, so that small changes share them. No step
 * throws.
 */
final class LocalCommit {
    /**
     * A caller waits at most this long until its files are published here. A full disk or an unexpected directory can
     * prevent that.
     */
    private static final Duration PUBLISH_TIMEOUT = Duration.ofSeconds(30);

    private enum State {
        /** The caller adds files. */
        OPEN,
        /** This node makes the bytes durable. Meanwhile the other voters receive them, and the condition is checked. */
        SYNCING,
        /** The bytes are durable here. The holders, the check of the condition or the turn may still be missing. */
        AWAITS_QUORUM,
        /** The writer has the change, which may take effect at any time. */
        PROPOSED,
        /**
         * The change has taken effect on content that was registered already, and some of its holders may not keep
         * that.
         */
        AWAITS_COPIES,
        /** The change has taken effect, and the puller gives the files their paths. */
        PUBLISHING,
        ENDED;

        boolean needsBytes() {
            return this != PUBLISHING && this != ENDED;
        }
    }

    /**
     * The result for the caller, who gives up by cancelling it. It also fails when the writer's timeout is over or the
     * node is closed.
     */
    final CompletableFuture<List<FileEntry>> result = new CompletableFuture<>();
    /** Completes when later writes of the change's paths may enter the log; see {@link WriteOrder}. */
    final CompletableFuture<Void> settled = result.handle((entries, failure) -> null);
    /** The targets of moves and copies. For them, a holder may trust a registered file. */
    final Set<FilePath> reused = new HashSet<>();
    /** The caller does not wait until these files are published, such as the targets of copies in the background. */
    final Set<FilePath> unawaited = new HashSet<>();
    /** True if the hold requests have a lower priority than those of other changes. */
    boolean isPartOfTree;
    /** See {@link ChangeResult#isRedundant}. Set before {@link #result} succeeds. */
    boolean isRedundant;
    /** The bytes that the puts have written to this node's disk, or have tried to. */
    long copiedBytes;

    private final LocalNode node;
    private final Combiner combiner;
    private final WriteOrder order;
    private final ChangeDraft draft;
    private final Instant openedAt;
    /** This node's copies of the put files, and the recipes of concatenations. */
    private final List<PendingFile> files = new ArrayList<>();

    private volatile State state = State.OPEN;
    /** Set by {@link #abort}. */
    private volatile @Nullable ChangeRefusedException refusal;

    // Set when SYNCING begins.
    private Change change;
    private volatile Need need;
    /** Completes when the earlier writes of the change's paths are settled. */
    private CompletableFuture<Void> earlier;
    /** The paths for which this node counts as a holder. */
    private final Set<FilePath> counted = new HashSet<>();
    /** The origins of the paths that have their content already. An origin holds its file regardless of its filter. */
    private final Map<FilePath, NodeId> origins = new HashMap<>();

    /** Null if there is no condition, or if its check has begun. */
    private @Nullable BooleanSupplier condition;

    private CompletableFuture<?> checked = CompletableFuture.completedFuture(null);
    /** The wait for {@link #earlier}. Set when the change has its holders. */
    private CompletableFuture<Void> turn;

    @SuppressWarnings("NullAway.Init")
    LocalCommit(LocalNode node, Combiner combiner, WriteOrder order, ChangeDraft draft) {
        this.node = node;
        this.combiner = combiner;
        this.order = order;
        this.draft = draft;
        this.openedAt = node.clock().instant();
    }

    /**
     * The only place that releases the bytes. Those of registered files stay until they are published, and the others
     * are deleted.
     */
    private void become(State next) {
        boolean releases = state.needsBytes() && !next.needsBytes();
        state = next;
        if (releases) {
            files.forEach(PendingFile::close);
        }
        reportAbort();
    }

    /** Ends the caller's wait with what is known of the change. Any thread may call this. */
    void abort(ChangeRefusedException why) {
        refusal = why;
        reportAbort();
    }

    /** Follows each write of the two fields that it reads, so a concurrent step and abort cannot miss each other. */
    private void reportAbort() {
        ChangeRefusedException why = refusal;
        if (why == null) {
            return;
        }
        switch (state) {
            case OPEN, SYNCING, AWAITS_QUORUM -> result.completeExceptionally(why);
            case AWAITS_COPIES, PUBLISHING ->
                result.completeExceptionally(registered(draft + " is in the log. " + why.getMessage()));
            case PROPOSED, ENDED -> {} // the writer or the last step has the result
        }
    }

    private void requireNotAborted() throws ChangeRefusedException {
        ChangeRefusedException why = refusal;
        if (why != null) {
            throw why;
        }
    }

    /** Any thread may call this. */
    boolean isReleased() {
        return !state.needsBytes();
    }

    private void fail(Throwable why) {
        if (need != null) {
            need.held().cancel(false);
        }
        become(State.ENDED);
        result.completeExceptionally(Reasons.unwrap(why));
    }

    // 1. The caller adds files.

    /** Takes over {@code file}. */
    void add(PendingFile file) {
        files.add(file);
    }

    /** Ends a change that was not committed. */
    void drop() {
        become(State.ENDED);
    }

    // 2. The caller commits.

    /**
     * Blocks like {@link Combiner#commit}. {@code condition} is that of
     * {@link io.filereplication.FileReplication#commitIf}.
     */
    void begin(Change change, CompletableFuture<Void> earlier, @Nullable BooleanSupplier condition) {
        this.change = change;
        this.earlier = earlier;
        this.condition = condition;
        become(State.SYNCING);
        beginAttempt();
    }

    private void beginAttempt() {
        try {
            requireNotAborted();
            if (draft.isOutdated(node.manifest())) {
                throw draft.rejection(Outcome.CONFLICT, Writer.entriesOf(change, node.manifest()), node.manifest());
            }
            counted.clear();
            for (Change.Put put : change.puts()) {
                FileEntry present = node.manifest().get(put.path());
                if (willKeep(put, present)) {
                    counted.add(put.path());
                }
                if (present != null && present.hasContent(put.sha256(), put.sizeBytes())) {
                    origins.put(put.path(), present.originNodeId());
                }
            }
            // Content that is registered already needs holders too: it may have fewer copies than this change requires.
            need = needOf(change.puts()).after(need);
            CompletableFuture<Long> held = need.held();
            if (change.puts().isEmpty()) {
                held.complete(ChangeDraft.NO_ROUND);
            }
            var _ = result.whenComplete((entries, failure) -> held.cancel(false));
            combiner.commit(this);
        } catch (ChangeRefusedException | RuntimeException | Error e) {
            fail(e);
        }
    }

    /**
     * A node keeps the files of which it is the origin. But a put of the {@code present} content leaves the entry its
     * origin. Deciding by the filter alone would fail puts that are safe.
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

    private Need needOf(List<Change.Put> puts) {
        Need holders = new Need(draft.copiesOr(node.copies()), isPartOfTree || puts.size() > Protocol.MAX_HELD_FILES);
        for (Change.Put put : puts) {
            // This time names the put. The creation time of a move or a restore would also name its repetition.
            Instant at = draft.older.contains(put.path()) ? openedAt : put.createdAt();
            var file = new FileToHold(put.path(), put.sha256(), put.sizeBytes(), put.attributes(), false, false, at);
            if (isNew(put)) {
                holders.addNew(file);
            } else {
                holders.add(reused.contains(put.path()) ? file.trusting() : file, counted.contains(put.path()));
            }
        }
        return holders;
    }

    /** Returns false if the members may have the content from an earlier attempt, another path or an earlier put. */
    private boolean isNew(Change.Put put) {
        FileEntry present = node.manifest().get(put.path());
        return need == null
                && counted.contains(put.path())
                && !reused.contains(put.path())
                && (present == null || !present.hasContent(put.sha256(), put.sizeBytes()));
    }

    Change change() {
        return change;
    }

    /** The holders that this attempt needs. The combiner sends the requests. */
    Need need() {
        return need;
    }

    /** The progress of this attempt's quorum. Any thread may call this. */
    WriteQuorum.Progress progress() {
        Need current = need;
        return current == null
                ? new WriteQuorum.Progress(0, 0)
                : node.writeQuorum().progress(current);
    }

    boolean hasCondition() {
        return condition != null;
    }

    /**
     * Checks the condition after {@code poll}, and returns the end of the check. Never blocks, and may run beside
     * {@link #syncBytes}.
     */
    CompletableFuture<?> check(CompletableFuture<Void> poll) {
        BooleanSupplier once = condition;
        condition = null;
        checked = poll.handle((current, failure) -> {
            if (failure == null && (once == null || once.getAsBoolean())) {
                return true;
            }
            String why = failure == null ? "is false" : "was not checked: " + Reasons.of(Reasons.unwrap(failure));
            throw new CompletionException(new ChangeRefusedException(
                    failure == null ? Reason.CONFLICT : Reason.NOT_SENT,
                    "The condition of the change " + why,
                    Map.of()));
        });
        return checked;
    }

    // 3. The bytes become durable here.

    /** Syncs the bytes of the files in parallel, and closes their descriptors. Blocks. */
    void syncBytes() {
        try {
            node.scheduler().forEach(files, PendingFile::syncBytes);
        } catch (RuntimeException | Error e) {
            fail(e);
        }
    }

    /** Keeps the files, and syncs their directory unless another change has just done so. Blocks. */
    void keep() {
        try {
            if (state == State.SYNCING) {
                for (PendingFile file : files) {
                    file.sync();
                }
                node.health().refusals().stored(copiedBytes);
                become(State.AWAITS_QUORUM);
            }
        } catch (StorageException e) {
            fail(node.health().diskFailed(e, copiedBytes));
        } catch (RuntimeException | Error e) {
            fail(e);
        }
    }

    // 4. The change enters the log.

    /**
     * Proposes the change now if it waits for nothing, and otherwise later on a worker. Blocks while the writer has no
     * capacity.
     *
     * @param isDeferred true if the caller will {@linkplain Writer#flush flush} the writer
     * @param onResponse runs if the log decides the change in time
     * @return the response of the log if the change was proposed now, or else null
     */
    @Nullable
    CompletableFuture<?> proposeWhenReady(boolean isDeferred, Runnable onResponse) {
        if (state != State.AWAITS_QUORUM) {
            return null;
        }
        CompletableFuture<?> ready = checked.thenCompose(allowed -> need.held()).thenCompose(round -> {
            turn = order.awaitTurn(earlier, result);
            return turn;
        });
        if (ready.isDone()) {
            return propose(isDeferred, onResponse);
        }
        var _ = ready.whenCompleteAsync(
                (round, failure) -> {
                    var unusedToo = propose(false, onResponse);
                },
                node.scheduler()::executeSoon);
        return null;
    }

    /**
     * The safety rule. Returns the round in which the change may take effect, or throws the reason why it must not.
     * Runs before each proposal, on a thread that may block.
     */
    private long requireSafe() throws StorageException {
        checked.join(); // the condition was true
        for (PendingFile file : files) {
            file.sync(); // this node's copy, which counts for the quorum, is durable
            file.requireIntact(); // and no program has written into it through a published path
        }
        long round = need.held().join(); // the rest of the quorum has promised its copies for this round
        turn.join(); // no earlier write of these paths can take effect after this one
        return round;
    }

    private @Nullable CompletableFuture<?> propose(boolean isDeferred, Runnable onResponse) {
        Writer.Pending call;
        try {
            Change safe = change.inRound(requireSafe());
            become(State.PROPOSED);
            requireNotAborted();
            call = node.writer().submit(safe, isDeferred, result::isDone);
        } catch (ChangeRefusedException | StorageException | RuntimeException | Error e) {
            fail(e);
            return null;
        }
        var _ = call.response().whenComplete((decision, failure) -> {
            if (failure == null) {
                onResponse.run();
            } else if (failure instanceof OutcomeUnknownException) {
                result.completeExceptionally(failure);
            }
        });
        var unusedToo = call.decided().whenComplete((decision, failure) -> {
            if (failure != null) {
                fail(failure);
            } else {
                onDecided(decision, call.response().isCompletedExceptionally() || result.isDone());
            }
        });
        return call.response();
    }

    // 5. The log has decided.

    /**
     * An expired change is not repeated if it {@code isAbandoned}, because {@link OutcomeUnknownException#later}
     * reports that it had no effect.
     */
    private void onDecided(ChangeResult decision, boolean isAbandoned) {
        if (decision.outcome() == Outcome.DONE) {
            isRedundant = decision.isRedundant();
            settled.complete(null);
            onRegistered(decision);
        } else if (decision.outcome() == Outcome.EXPIRED && !isAbandoned) {
            become(State.SYNCING);
            // On a worker, because it may block. The present round waits for this attempt; see ExpiredChanges.
            node.scheduler().executeSoon(this::beginAttempt);
        } else if (isAbandoned) {
            become(State.ENDED);
        } else {
            fail(draft.rejection(decision.outcome(), decision.present(), node.manifest()));
        }
    }

    /**
     * Finds holders again if another put was first to register the same content. This node may then not keep a file for
     * which it has counted itself. And the log accepts such content in any round, so the promises may have ended before
     * it was registered. Holders are also found again if the entry has lost an origin that may be one of them.
     */
    private void onRegistered(ChangeResult decision) {
        // Deletes and empty files also succeed on full disks.
        if (change.puts().stream().anyMatch(put -> put.sizeBytes() > 0)) {
            node.health().putSucceeded();
        }
        boolean isRoundOver = node.manifest().round() != need.held().join();
        List<Change.Put> unsafe = new ArrayList<>();
        for (Change.Put put : change.puts()) {
            FileEntry present = decision.present().get(put.path());
            boolean isLeaving = !willKeep(put, present) && counted.remove(put.path());
            NodeId origin = origins.get(put.path());
            boolean hasNewOrigin = origin != null && present != null && !origin.equals(present.originNodeId());
            if (isLeaving
                    || hasNewOrigin
                    || (isRoundOver && present != null && decision.at().isAfter(present.contentLsn()))) {
                unsafe.add(put);
            }
        }
        if (unsafe.isEmpty()) {
            publish(decision);
            return;
        }
        become(State.AWAITS_COPIES);
        Need others = needOf(unsafe).after(need);
        var _ = node.writeQuorum().hold(List.of(others));
        var unusedToo = others.held()
                .whenCompleteAsync(
                        (round, failure) -> {
                            if (failure == null) {
                                publish(decision);
                            } else {
                                failRegistered(
                                        "it is in the log, but lacks copies. " + Reasons.of(Reasons.unwrap(failure)));
                            }
                        },
                        node.scheduler()::executeSoon);
    }

    private void failRegistered(String why) {
        fail(registered(why));
    }

    private static OutcomeUnknownException registered(String why) {
        return new OutcomeUnknownException(why, CompletableFuture.completedFuture(true));
    }

    // 6. The puller publishes the kept files.

    private void publish(ChangeResult decision) {
        Map<FilePath, PendingFile> byPath = new HashMap<>();
        files.forEach(file -> byPath.put(file.path(), file));
        List<FileEntry> entries = new ArrayList<>();
        List<CompletableFuture<?>> published = new ArrayList<>();
        int ordinal = decision.at().ordinal() + change.deletes().size();
        for (Change.Put put : change.puts()) {
            Lsn at = new Lsn(decision.at().index(), ordinal++);
            FileEntry entry = entryOf(put, at, decision.present().get(put.path()));
            if (entry == null) {
                failRegistered("it is in the log, but this node has skipped it with a snapshot, in which " + put.path()
                        + " was written again or deleted");
                return;
            }
            entries.add(entry);
            PendingFile file = byPath.get(put.path());
            if (file != null) {
                file.registered(entry);
            }
            if (!unawaited.contains(put.path())) {
                published.add(node.puller().awaitPut(entry));
            }
            if (!entry.contentLsn().equals(at)) {
                // The path already had this content, so the puller gets no event. If the file is missing here, the
                // puller can use these bytes.
                node.puller().enqueue(entry);
            }
        }
        if (change.deletes().size() > 1) {
            published.add(node.puller().awaitBacklog(change.deletes().get(0).path()));
        }
        become(State.PUBLISHING);
        var _ = CompletableFuture.allOf(published.toArray(CompletableFuture[]::new))
                .whenComplete((all, failure) -> {
                    if (failure == null) {
                        acknowledge(entries);
                    } else {
                        // The files stay registered, and the next process publishes these bytes.
                        failRegistered("this node was closed");
                    }
                });
        if (!result.isDone()) {
            Cancellable late = node.scheduler().executeAfter(PUBLISH_TIMEOUT, () -> acknowledge(entries));
            var unusedToo = result.whenComplete((all, failure) -> late.cancel());
        }
    }

    /**
     * Returns the entry that {@code put} left at {@code at}. That is {@code present}, unless a snapshot shows a later
     * write. Returns null if the snapshot does not tell whether the path had the content before, in which case the
     * entry would have kept its version.
     */
    private @Nullable FileEntry entryOf(Change.Put put, Lsn at, @Nullable FileEntry present) {
        if (present != null && present.lsn().compareTo(at) <= 0) {
            return present;
        }
        boolean wasNew = Change.Expected.ABSENT.equals(put.expected())
                || (present != null && present.contentLsn().equals(at));
        Instant logged = Instant.ofEpochMilli(put.createdAt().toEpochMilli());
        return wasNew
                ? new FileEntry(
                        put.path(), put.sha256(), put.sizeBytes(), node.self(), logged, put.attributes(), at, at)
                : null;
    }

    private void acknowledge(List<FileEntry> entries) {
        become(State.ENDED);
        result.complete(entries);
    }
}
