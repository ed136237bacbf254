package io.filereplication.beside;

import io.filereplication.ids.RaftIds;
import io.filereplication.log.NodeLog;
import io.filereplication.log.Reasons;
import io.filereplication.membership.GroupMembers;
import io.filereplication.setup.FileGroupDirectories;
import io.filereplication.time.Scheduler;
import io.filereplication.time.SerialExecutor;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.EnumSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Drives one group: inspects it, gets the next step, lets a worker take it, and begins again.
 *
 * <p>Only the owner uses this class, and it never blocks. One change of the disk or of the parts runs at a time. An
 * inspection that overlaps with a change is dropped, so each step follows from facts that are newer than the last one.
 */
final class OwnedGroup {
    private static final Logger LOG = LoggerFactory.getLogger(OwnedGroup.class);
    /** While the files start, puts wait for the next step. */
    private static final Duration START_INTERVAL = Duration.ofMillis(100);
    /** A shorter wait is part of every first start. */
    private static final Duration USUAL_WAIT = Duration.ofSeconds(10);

    private final RaftPeerId self;
    private final Scheduler workers;
    private final SerialExecutor owner;
    private final Function<Facts, Step> rules;
    private final Runnable onRest;
    private final NodeLog log;
    private final Surveyor surveyor;
    private final Deque<Job> jobs = new ArrayDeque<>();
    private final Set<Facts.Request> requests = EnumSet.noneOf(Facts.Request.class);
    private final List<Call> calls = new ArrayList<>();

    /** Other threads read this field and the next one. */
    private volatile LocalGroup group;

    private volatile Summary summary = Summary.NONE;
    /** Null until it is loaded, and after a change has failed. */
    private @Nullable GroupRecord record;

    private @Nullable GroupMembers committedFiles;
    private @Nullable RunningChange change;
    private String obstacle = "";
    /** The state of both groups here when the surveys began. */
    private List<Object> surveyed = List.of();
    /** The number of the last survey whose recalls and change have begun. */
    private long usedSurvey;
    /** Grows with each event that makes a running inspection out of date. */
    private long epoch;

    private long arrivalNanos;
    private boolean isChanging;
    private boolean isStarting;
    private boolean isInspecting;
    private boolean hasTimer;
    /** True once the owner has forgotten this object. A later event gets a new one. */
    private boolean isResting;

    /** Changes the disk or the parts on a worker, and returns the record that is stored then. */
    @FunctionalInterface
    interface Action {
        GroupRecord run(GroupRecord before) throws IOException;
    }

    private record Job(Action action, CompletableFuture<Void> done) {}

    /**
     * A caller that waits for facts from a survey with at least this number.
     *
     * @param deletion the requests of an attempt to delete the files; none if the caller only reads
     * @param permit see {@link GroupOwner#delete}
     * @param result gets the last facts, and the reason to keep the files if there is one
     */
    private record Call(
            long survey, Set<Facts.Request> deletion, BooleanSupplier permit, CompletableFuture<Outcome> result) {}

    record Outcome(Facts facts, Optional<String> reasonToKeep) {}

    /** {@code onRest} runs when the group has nothing left to do, and can be forgotten. */
    OwnedGroup(
            RaftPeerId self,
            LocalGroup group,
            Scheduler workers,
            SerialExecutor owner,
            Function<Facts, Step> rules,
            Runnable onRest) {
        this.self = self;
        this.group = group;
        this.workers = workers;
        this.owner = owner;
        this.rules = rules;
        this.onRest = onRest;
        this.log =
                NodeLog.of(RaftIds.nodeId(self), RaftIds.groupId(FileGroupDirectories.idBeside(group.id())), workers);
        this.surveyor = new Surveyor(self, workers, owner, this::onNews);
        this.arrivalNanos = workers.nanoTime();
    }

    LocalGroup group() {
        return group;
    }

    Summary summary() {
        return summary;
    }

    // Events.

    /** The application adds the group. Stores that before Ratis creates its log, and opens the parts. */
    CompletableFuture<Void> arrive(LocalGroup added) {
        LocalGroup before = group;
        group = added;
        // The start of a file group may be waiting for the thread that waits for this job. The next step opens it then.
        boolean opens = !isStarting;
        summary = new Summary(true, null);
        requests.clear();
        arrivalNanos = workers.nanoTime();
        forgetOthers();
        return submit(stored -> {
            if (added.kind() == LocalGroup.Kind.INSIDE) {
                added.open(false);
                return stored;
            }
            GroupRecord next = before.equals(added) ? stored : stored.updated(self, before.lastLog(), true);
            if (added.isNew()) {
                // A program that has deleted the storage root wants the id for a new group. And files that have
                // left this server can only return on others.
                boolean mayReturn = added.hasRoot() && next.state() != GroupRecord.State.LEFT;
                next = (mayReturn ? next : next.withoutClaims()).onNewLog(added.kind() == LocalGroup.Kind.MANAGED);
            }
            next = store(stored, next.in(GroupRecord.State.SERVING));
            if (opens) {
                return open(added, next);
            }
            added.abandonParts(); // They may be those of an earlier group, in which a put would be lost.
            return next;
        });
    }

    /** Stores what the log of the application's group shows, without waiting for an inspection. */
    CompletableFuture<Void> note(LocalGroup source, ApplicationLog read, boolean isRemoved) {
        return submit(stored -> source.equals(group) ? store(stored, stored.updated(self, read, isRemoved)) : stored);
    }

    void recall(List<RaftPeer> voters) {
        if (!summary.hasApplication()) {
            var _ = submit(stored -> stored.trail().addresses().isEmpty()
                            ? stored
                            : store(
                                    stored,
                                    stored.with(stored.trail().with(voters)).in(GroupRecord.State.SERVING)))
                    .thenRun(surveyor::reset);
        }
    }

    void request(Facts.Request request) {
        requests.add(request);
        proceed();
    }

    /** Completes after a new survey, when no step is left to take on this server. */
    CompletableFuture<Outcome> call(Set<Facts.Request> deletion, BooleanSupplier permit) {
        Call call = new Call(surveyor.nextNumber(), deletion, permit, new CompletableFuture<>());
        calls.add(call);
        proceed();
        return call.result();
    }

    private void onNews() {
        epoch++;
        proceed();
    }

    // The loop.

    /** Begins the next job, or else an inspection. */
    void proceed() {
        if (isChanging || isResting) {
            return;
        }
        if (!jobs.isEmpty()) {
            run(jobs.remove());
        } else if (!isInspecting && !isStarting) {
            isInspecting = true;
            long begun = epoch;
            LocalGroup inspected = group;
            workers.executeSoon(() -> inspect(inspected, begun));
        }
    }

    /** Runs on a worker. */
    private void inspect(LocalGroup inspected, long begun) {
        LocalGroup.Inspection found = null;
        try {
            found = inspected.inspect();
        } catch (IOException | RuntimeException e) {
            logFailure("inspect", e);
            owner.execute(() -> failCalls(e));
        }
        LocalGroup.Inspection local = found;
        owner.execute(() -> {
            isInspecting = false;
            if (begun != epoch) {
                proceed();
            } else if (local != null && record == null) {
                var _ = submit(stored -> stored);
            } else if (local != null && record != null) {
                decide(local, record);
            }
        });
    }

    private void decide(LocalGroup.Inspection local, GroupRecord stored) {
        if (!stateOf(local).equals(surveyed)) {
            surveyed = stateOf(local);
            surveyor.reset();
        }
        // A server that has the proof needs no survey, so that it needs no other server.
        boolean hasProof = stored.state() == GroupRecord.State.LEFT;
        List<Call> due = calls.stream()
                .filter(call -> call.survey() <= surveyor.latestNumber()
                        || (hasProof && !call.deletion().isEmpty()))
                .toList();
        Set<Facts.Request> all = EnumSet.noneOf(Facts.Request.class);
        all.addAll(requests);
        Optional<Call> deletion =
                due.stream().filter(call -> !call.deletion().isEmpty()).findFirst();
        deletion.ifPresent(call -> all.addAll(call.deletion()));
        Facts facts = new Facts(
                self,
                group.id(),
                group.kind(),
                group.followsMembers(),
                local,
                stored,
                surveyor.latest(),
                surveyor.earlier(),
                committedFiles,
                all);
        committedFiles =
                local.files() == null ? null : Following.committedFiles(facts).orElse(null);
        if (change != null && Following.isSuperseded(change.step, facts)) {
            change.isSuperseded = true;
        }

        Step step = rules.apply(facts);
        switch (step) {
            case Step.Wait wait -> pause(step, wait.reason(), due, facts);
            case Step.Rest _ -> pause(step, null, due, facts);
            case Step.Keep(String reason) -> {
                end(deletion.orElseThrow(), facts, Optional.of(reason));
                proceed();
            }
            case Step.Delete _ -> delete(deletion.orElseThrow(), facts);
            case Step.Start start -> start(start, facts);
            case Step.Update update -> take(update, facts);
        }
    }

    private void pause(Step step, @Nullable String reason, List<Call> due, Facts facts) {
        publish(facts, reason);
        // A deletion is still open only if it waits for a survey, or if the server has the group again.
        due.stream()
                .filter(call -> call.deletion().isEmpty() || !facts.isLeaving())
                .forEach(call -> end(call, facts, Optional.of("the server has that group again")));
        rest(step, facts);
    }

    /** The part of an inspection whose change makes the surveys out of date. */
    private static List<Object> stateOf(LocalGroup.Inspection local) {
        Replica own = local.application();
        Replica files = local.files();
        return List.of(
                own == null ? "" : own.index(),
                files == null ? Replica.hasReached(own, Replica.Phase.CURRENT) : files.index(),
                Replica.leads(files));
    }

    private void take(Step.Update step, Facts facts) {
        LocalGroup target = group;
        if (step instanceof Step.Release && facts.survey() != null) {
            Departure.possibleSplit(facts, facts.survey())
                    .ifPresent(
                            reason -> log.warn(LOG, "stops serving the files of {}, because {}", facts.id(), reason));
        }
        if (step instanceof Step.Open || step instanceof Step.Release) {
            forgetOthers();
        }
        var _ = submit(stored -> apply(step, target, stored)).exceptionally(failure -> {
            owner.execute(() -> publish(facts, "because of a failure: " + Reasons.of(Reasons.unwrap(failure))));
            logFailure("open or close", failure);
            return null;
        });
    }

    /** Runs on a worker. A crash after any write leaves facts from which the same step follows, or a later one. */
    private GroupRecord apply(Step.Update step, LocalGroup target, GroupRecord stored) throws IOException {
        return switch (step) {
            case Step.Store(GroupRecord next) -> store(stored, next);
            case Step.UndoArrival _ -> {
                target.forgetLastLog();
                yield store(stored, stored.with(stored.origin().upToDate()));
            }
            case Step.Retire _ -> {
                target.retireRoot(stored.history());
                target.retireLog(stored.history());
                yield store(stored, stored.withoutFiles());
            }
            case Step.Release _ -> {
                target.close();
                yield target.kind() == LocalGroup.Kind.INSIDE
                        ? stored
                        : withHistory(target, store(stored, stored.in(GroupRecord.State.UNUSED)));
            }
            case Step.Open _ -> open(target, stored);
        };
    }

    private static GroupRecord open(LocalGroup target, GroupRecord stored) throws IOException {
        target.open(stored.ownsFiles() || target.kind() == LocalGroup.Kind.FIXED);
        return withHistory(target, stored);
    }

    /** A log that has just been closed may have got its history after the last inspection. */
    private static GroupRecord withHistory(LocalGroup target, GroupRecord stored) throws IOException {
        return stored.history() != null
                ? stored
                : stored.withHistory(target.load().history());
    }

    /** The log goes first, so that no crash leaves a member that has promised files and lacks them. */
    private void delete(Call call, Facts facts) {
        if (!call.permit().getAsBoolean()) {
            end(call, facts, Optional.of("the caller has given up"));
            return;
        }
        LocalGroup target = group;
        calls.remove(call);
        var _ = submit(stored -> {
                    target.requireDeletable();
                    target.deleteLog();
                    target.deleteRoot();
                    target.deleteRecord();
                    return GroupRecord.NONE;
                })
                .thenApply(deleted -> call.result().complete(new Outcome(facts, Optional.empty())))
                .exceptionally(call.result()::completeExceptionally);
    }

    /** Jobs may run meanwhile, because Ratis starts the file group on the thread that may be waiting for one. */
    private void start(Step.Start start, Facts facts) {
        LocalGroup target = group;
        isStarting = true;
        summary = new Summary(facts, null, obstacle, summary);
        workers.executeSoon(() -> {
            boolean hasStarted = false;
            try {
                target.start(start);
                hasStarted = true;
            } catch (IOException | RuntimeException e) {
                logFailure("start", e);
            }
            boolean goesOn = hasStarted;
            owner.execute(() -> {
                isStarting = false;
                epoch++;
                if (goesOn) {
                    proceed();
                }
            });
        });
    }

    private void rest(Step step, Facts facts) {
        boolean hasCaller = !calls.isEmpty();
        if (hasCaller) {
            surveyor.begin(group, facts);
        }
        if (!(step instanceof Step.Wait wait)) {
            if (!hasCaller && change == null) {
                isResting = true;
                onRest.run();
            }
            return;
        }
        if (surveyor.latestNumber() > usedSurvey && facts.survey() != null) {
            usedSurvey = surveyor.latestNumber();
            useSurvey(wait, facts);
        }
        Duration next = hasCaller ? null : surveyor.proceed(wait.pace(), group, facts);
        boolean isNew = workers.nanoTime() - arrivalNanos < USUAL_WAIT.toNanos();
        if (isNew && (summary.waitProblem().isPresent() || facts.record().history() == null)) {
            next = START_INTERVAL;
        }
        if (next != null && next.compareTo(GroupOwner.INTERVAL) < 0 && !hasTimer) {
            hasTimer = true;
            owner.executeAfter(next, () -> {
                hasTimer = false;
                proceed();
            });
        }
    }

    private void useSurvey(Step.Wait wait, Facts facts) {
        LocalGroup target = group;
        for (RaftPeer server : wait.recalls()) {
            workers.executeSoon(() -> {
                try {
                    target.recall(server, facts.ownMembers().voters());
                } catch (IOException | RuntimeException e) {
                    LOG.debug("{}: cannot recall {}", log, server, e);
                }
            });
        }
        if (wait.change() != null && change == null) {
            change = new RunningChange(wait.change(), target);
            workers.executeSoon(change);
        }
    }

    private void forgetOthers() {
        surveyor.reset();
        committedFiles = null;
        obstacle = "";
        if (change != null) {
            change.isSuperseded = true;
        }
    }

    private void end(Call call, Facts facts, Optional<String> reasonToKeep) {
        calls.remove(call);
        call.result().complete(new Outcome(facts, reasonToKeep));
    }

    private void failCalls(Throwable failure) {
        List<Call> failed = List.copyOf(calls);
        calls.clear();
        failed.forEach(call -> call.result().completeExceptionally(failure));
    }

    // Jobs.

    private CompletableFuture<Void> submit(Action action) {
        Job job = new Job(action, new CompletableFuture<>());
        jobs.add(job);
        epoch++;
        proceed();
        return job.done();
    }

    private void run(Job job) {
        isChanging = true;
        LocalGroup target = group;
        GroupRecord known = record;
        workers.executeSoon(() -> {
            try {
                GroupRecord stored = job.action().run(known != null ? known : target.load());
                owner.execute(() -> {
                    ended(stored);
                    job.done().complete(null);
                    proceed();
                });
            } catch (IOException | RuntimeException | Error e) {
                // The step is repeated at the next interval.
                owner.execute(() -> {
                    ended(null);
                    job.done().completeExceptionally(e);
                    failCalls(e);
                    if (!jobs.isEmpty()) {
                        proceed();
                    }
                });
            }
        });
    }

    private void ended(@Nullable GroupRecord stored) {
        record = stored;
        isChanging = false;
        epoch++;
    }

    /** Runs on a worker. */
    private GroupRecord store(GroupRecord before, GroupRecord next) throws IOException {
        if (!next.equals(before)) {
            group.store(next);
        }
        return next;
    }

    // Reports.

    private void publish(Facts facts, @Nullable String reasonToWait) {
        if (!Following.difference(facts).exists()) {
            obstacle = "";
        }
        summary = new Summary(facts, reasonToWait, obstacle, summary);
    }

    private void logFailure(String verb, Throwable failure) {
        if (!Thread.currentThread().isInterrupted()) {
            log.failure(LOG, "cannot {} the files of {}: {}", verb, group.id(), Reasons.of(Reasons.unwrap(failure)));
        }
    }

    /** One change of the file group's members, which waits on a worker for as long as it is wanted. */
    private final class RunningChange implements Runnable {
        final Step.Change step;
        private final LocalGroup target;
        volatile boolean isSuperseded;

        RunningChange(Step.Change step, LocalGroup target) {
            this.step = step;
            this.target = target;
        }

        @Override
        public void run() {
            String reasons = "";
            try {
                reasons = target.follow(step, this::onWaiting);
            } catch (CancellationException superseded) {
                LOG.debug("{}: the change of members is out of date", log);
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            } catch (RuntimeException e) {
                reasons = "The change of members has failed: " + Reasons.of(e);
            } finally {
                String last = reasons;
                owner.execute(() -> {
                    change = null;
                    obstacle = last;
                    if (last.isEmpty()) {
                        surveyor.reset();
                    }
                    onNews();
                });
            }
        }

        private void onWaiting(String reason) {
            if (isSuperseded) {
                throw new CancellationException();
            }
            owner.execute(() -> obstacle = reason);
        }
    }
}
