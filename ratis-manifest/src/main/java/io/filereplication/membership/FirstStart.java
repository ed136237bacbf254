package io.filereplication.membership;

import io.filereplication.NodeId;
import io.filereplication.log.NodeLog;
import io.filereplication.status.MemberLog;
import io.filereplication.time.Scheduler;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Function;
import org.apache.ratis.server.RaftServer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The first start of a node that is listed as a member. The node asks the other listed members before it believes the list. If one
 * of them already has the group, without this node, then the list is wrong: this node and others with the same list would begin the
 * group a second time. Such a node waits until the group adds it. {@link FirstAnswers} decides.
 *
 * <p>Until the decision, this node does not vote, and takes entries only from a leader that is adding it.
 */
public final class FirstStart {
    private static final Logger LOG = LoggerFactory.getLogger(FirstStart.class);
    /** How long the node waits for members that do not answer. A node that may join waits for ever. */
    public static final Duration PATIENCE = Duration.ofSeconds(30);

    private static final Duration PAUSE = Duration.ofMillis(200);
    /** Pause while this node waits until the group adds it. */
    private static final Duration LONG_PAUSE = Duration.ofSeconds(1);

    /**
     * This file lies beside the log from the decision to take part until the first log entry. Meanwhile the node may write to the group, so
     * without the file it would seem to have lost its log. Raft's stored term proves nothing: it outlives deleted log files.
     */
    public static final String MARKER = "awaits-first-entry";

    /** The reason why a node takes no part in the group. {@code canJoin} is true if the node can join under its id. */
    public record Refusal(String sentence, boolean canJoin) {}

    private final NodeId self;
    private final Collection<NodeId> others;
    private final boolean joins;
    private final Duration patience;
    private final Function<NodeId, CompletableFuture<MemberLog>> ask;
    private final Scheduler time;
    private final NodeLog log;
    private final Consumer<Optional<String>> refused;

    private final CompletableFuture<Optional<String>> decision = new CompletableFuture<>();
    private volatile long begunNanos;
    private volatile Optional<Refusal> refusal = Optional.empty();
    private volatile String waiting = "";
    /** Guarded by this object. */
    private boolean isDecided;

    /**
     * Creates a first start.
     *
     * @param others the other listed members
     * @param joins true if the group may exist without this node. Then the node begins nothing before everybody has answered
     * @param ask asks one of them about its log
     * @param refused hears of each change of {@link #refusal}, and must not block
     */
    public FirstStart(
            NodeId self,
            Collection<NodeId> others,
            boolean joins,
            Duration patience,
            Function<NodeId, CompletableFuture<MemberLog>> ask,
            Scheduler time,
            NodeLog log,
            Consumer<Optional<String>> refused) {
        this.self = self;
        this.others = List.copyOf(others);
        this.joins = joins;
        this.patience = patience;
        this.ask = ask;
        this.time = time;
        this.log = log;
        this.refused = refused;
    }

    /** The reason why this node takes part in nothing now. */
    public Optional<Refusal> refusal() {
        return refusal;
    }

    /** Returns true while the group exists without this node. */
    public boolean isAbsent() {
        return refusal.filter(Refusal::canJoin).isPresent();
    }

    /** Completes with the reason why this node must never take part in the group, or with nothing. */
    public CompletableFuture<Optional<String>> decision() {
        return decision;
    }

    /** A sentence for an operator while this node waits for other members. */
    public Optional<String> problem() {
        return decision.isDone() || refusal.isPresent() || waiting.isEmpty()
                ? Optional.empty()
                : Optional.of("This node starts for the first time, and " + waiting);
    }

    /** Begins to ask, unless {@code here} shows that this is not the first start. Does not wait for them. */
    public void begin(RaftServer.Division here) {
        if (!hasEmptyLog(here)) {
            unmarkAtFirstEntry(here);
            decision.complete(Optional.empty());
            return;
        }
        begunNanos = time.nanoTime();
        log.info(
                LOG,
                "first start: asks {} about the group, and waits {} for their answers",
                others,
                joins ? "as long as necessary" : "up to " + patience.toSeconds() + " s");
        FirstAnswers answers = new FirstAnswers(self, others, !Files.exists(marker(here)), joins);
        others.forEach(member -> ask(member, here, answers));
    }

    private void ask(NodeId member, RaftServer.Division here, FirstAnswers answers) {
        var unused = ask.apply(member).handle((said, failure) -> {
            boolean isAdded = here.getRaftLog().getLastCommittedIndex() >= 0;
            boolean isDecidedNow = isAdded ? takePart("") : decide(member, said, answers);
            if (isDecidedNow) {
                time.executeSoon(() -> conclude(here));
            } else if (!decision.isDone()) {
                boolean isLong = refusal.isPresent() || waited().compareTo(patience) > 0;
                time.schedule(isLong ? LONG_PAUSE : PAUSE, () -> time.executeSoon(() -> ask(member, here, answers)));
            }
            return null;
        });
    }

    private void conclude(RaftServer.Division here) {
        if (refusal.isEmpty()) {
            Path marker = marker(here);
            try (FileChannel file = FileChannel.open(marker, StandardOpenOption.CREATE, StandardOpenOption.WRITE);
                    FileChannel directory = FileChannel.open(marker.getParent(), StandardOpenOption.READ)) {
                file.force(true);
                directory.force(true);
            } catch (IOException e) {
                log.failure(LOG, "cannot write {}: {}", marker, e.toString());
            }
            unmarkAtFirstEntry(here);
        }
        log.info(LOG, "first start: decided after {} ms", waited().toMillis());
        decision.complete(refusal.map(Refusal::sentence));
    }

    private void unmarkAtFirstEntry(RaftServer.Division here) {
        if (here.getRaftLog().getFlushIndex() < 0 && here.getRaftLog().getSnapshotIndex() < 0) {
            time.schedule(PAUSE, () -> time.executeSoon(() -> unmarkAtFirstEntry(here)));
            return;
        }
        try {
            Files.deleteIfExists(marker(here));
        } catch (IOException e) {
            log.failure(LOG, "cannot delete {}: {}", marker(here), e.toString());
        }
    }

    private static Path marker(RaftServer.Division here) {
        return here.getRaftStorage().getStorageDir().getCurrentDir().toPath().resolve(MARKER);
    }

    public static boolean hasEmptyLog(RaftServer.@Nullable Division here) {
        return here != null
                && here.getRaftLog().getNextIndex() == 0
                && here.getRaftLog().getSnapshotIndex() < 0;
    }

    private Duration waited() {
        return Duration.ofNanos(time.nanoTime() - begunNanos);
    }

    /** Returns true if this answer has led to the decision. Then {@link #refusal} does not change any more. */
    private synchronized boolean decide(NodeId member, @Nullable MemberLog said, FirstAnswers answers) {
        if (isDecided) {
            return false;
        }
        if (said != null) {
            answers.add(member, said);
        }
        FirstAnswers.Decision next = answers.decide(waited().compareTo(patience) >= 0);
        return switch (next.kind()) {
            case WAIT -> {
                waiting = next.sentence();
                yield false;
            }
            case ABSENT -> {
                refuse(new Refusal(next.sentence(), true));
                yield false;
            }
            case LOST -> {
                isDecided = true;
                refuse(new Refusal(next.sentence(), false));
                yield true;
            }
            case TAKE_PART -> takePart(next.sentence());
        };
    }

    /** {@code warning} may be empty. */
    private synchronized boolean takePart(String warning) {
        if (isDecided) {
            return false;
        }
        isDecided = true;
        refuse(null);
        if (!warning.isEmpty()) {
            log.warn(LOG, "first start: {}", warning);
        }
        return true;
    }

    private void refuse(@Nullable Refusal reason) {
        Optional<Refusal> next = Optional.ofNullable(reason);
        if (!refusal.equals(next)) {
            if (reason != null && !joins) {
                log.warn(LOG, "first start: {}", reason.sentence());
            }
            refused.accept(next.map(Refusal::sentence));
            // Last, so that the status agrees as soon as a program sees the refusal.
            refusal = next;
        }
    }
}
