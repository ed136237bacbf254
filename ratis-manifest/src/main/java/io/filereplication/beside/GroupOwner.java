package io.filereplication.beside;

import io.filereplication.membership.GroupMembers;
import io.filereplication.time.Scheduler;
import io.filereplication.time.SerialExecutor;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;

/**
 * Runs all groups of a server on one serial executor, and is the entry for events and requests. It inspects each group
 * once a second, because Ratis reports a removal or a change of members only to the application's state machine. A
 * server that takes a snapshot and is killed within that second forgets the members before the change.
 *
 * <p>The executor never blocks, and each call of a {@link LocalGroup} has a worker of its own, so no group delays
 * another. Thread-safe. Only {@link #note} and {@link #close} block. All ids are those of the application's groups.
 */
public final class GroupOwner implements AutoCloseable {
    static final Duration INTERVAL = Duration.ofSeconds(1);

    private final RaftPeerId self;
    private final Scheduler workers;
    private final SerialExecutor owner;
    private final Function<Facts, Step> rules;
    /** Only the owner removes a group from this map, when that group rests. */
    private final Map<RaftGroupId, OwnedGroup> groups = new ConcurrentHashMap<>();

    /** Each element fails the result of one request that is still open. */
    private final Set<Runnable> unanswered = ConcurrentHashMap.newKeySet();

    private volatile boolean isClosed;

    /** Closes {@code workers} in the end. They must not limit the number of parallel tasks much. */
    public GroupOwner(RaftPeerId self, Scheduler workers) {
        this(self, workers, NextStep::of);
    }

    /** For tests that plant a bug in the {@code rules}. */
    GroupOwner(RaftPeerId self, Scheduler workers, Function<Facts, Step> rules) {
        this.self = self;
        this.workers = workers;
        this.owner = new SerialExecutor(workers);
        this.rules = rules;
    }

    /** Call this once, when the plugin was started with its server. */
    public void start() {
        owner.execute(this::poll);
    }

    private void poll() {
        workers.executeAgain(INTERVAL, () -> owner.executeHereIfIdle(this::poll));
        groups.values().forEach(OwnedGroup::proceed);
    }

    /** Call this before the server has the application's group. Completes when the parts are open. */
    public CompletableFuture<Void> arrive(LocalGroup added) {
        return send(added, group -> group.arrive(added));
    }

    /**
     * Stores what the log of the application's group shows now. Waits like {@link LocalGroup#readLog}.
     *
     * @param isRemoved true if the server is about to remove the group, so that a crash could lose its last members
     */
    public CompletableFuture<Void> note(RaftGroupId id, boolean isRemoved) {
        OwnedGroup known = groups.get(id);
        LocalGroup source = known == null ? null : known.group();
        ApplicationLog log = source == null ? null : source.readLog();
        return source == null || log == null
                ? CompletableFuture.completedFuture(null)
                : send(source, group -> group.note(source, log, isRemoved));
    }

    /** The files may need this server again. {@code voters} have the application's group. */
    public void recall(LocalGroup resting, List<RaftPeer> voters) {
        var _ = groupOf(resting); // A server that is closed right after its start must find the group.
        owner.execute(() -> groupOf(resting).recall(voters));
    }

    /** A member of the file group wants to add this server. */
    public void onInvited(RaftGroupId id) {
        request(id, Facts.Request.INVITATION);
    }

    /** Lets this server bootstrap the file group without the replies of former members. */
    public void allowBootstrap(RaftGroupId id) {
        request(id, Facts.Request.BOOTSTRAP);
    }

    private void request(RaftGroupId id, Facts.Request request) {
        owner.execute(() -> Optional.ofNullable(groups.get(id)).ifPresent(group -> group.request(request)));
    }

    /**
     * Makes one attempt to delete the files. Completes with a clause that says why they stay, if they do.
     *
     * @param isForced true if servers that do not reply are lost for ever
     * @param permit the owner calls it right before the deletion, which it skips after false. Must not block
     */
    public CompletableFuture<Optional<String>> delete(LocalGroup removed, boolean isForced, BooleanSupplier permit) {
        Set<Facts.Request> requests =
                isForced ? Set.of(Facts.Request.DELETION, Facts.Request.FORCE) : Set.of(Facts.Request.DELETION);
        return send(removed, group -> group.call(requests, permit)).thenApply(OwnedGroup.Outcome::reasonToKeep);
    }

    /** Takes a survey, and completes with the reason why {@code server} must keep running, if there is one. */
    public CompletableFuture<Optional<String>> reasonToKeep(LocalGroup group, RaftPeerId server) {
        return survey(group).thenApply(facts -> Following.reasonToKeep(facts, server));
    }

    /** Takes a survey, and completes with the members of the application's group; none if they are unknown. */
    public CompletableFuture<GroupMembers> wantedMembers(LocalGroup group) {
        return survey(group).thenApply(facts -> facts.applicationAtLeader().orElseGet(facts::ownMembers));
    }

    /**
     * Takes a survey, and completes with true if the server should not be closed yet because of this removed group.
     *
     * @param wasMoving true if the previous check of this close had that result
     */
    public CompletableFuture<Boolean> isMovingAway(RaftGroupId id, boolean wasMoving) {
        OwnedGroup known = groups.get(id);
        return known == null
                ? CompletableFuture.completedFuture(false)
                : survey(known.group()).thenApply(facts -> Departure.isMovingAway(facts, wasMoving));
    }

    private CompletableFuture<Facts> survey(LocalGroup target) {
        return send(target, group -> group.call(Set.of(), () -> false)).thenApply(OwnedGroup.Outcome::facts);
    }

    /** The groups that do not rest. */
    public Set<RaftGroupId> ids() {
        return Set.copyOf(groups.keySet());
    }

    /** Reads only memory. */
    public Summary summary(RaftGroupId id) {
        OwnedGroup group = groups.get(id);
        return group == null ? Summary.NONE : group.summary();
    }

    /**
     * Returns true until the application removes the group that it has {@code added}, or adds it again. Reads only
     * memory.
     */
    public boolean hasApplication(LocalGroup added) {
        OwnedGroup group = groups.get(added.id());
        return group != null
                && group.summary().hasApplication()
                && group.group().equals(added);
    }

    /** The result fails with an {@link IllegalStateException} if this owner is closed first. */
    private <T> CompletableFuture<T> send(LocalGroup target, Function<OwnedGroup, CompletableFuture<T>> event) {
        CompletableFuture<T> result = new CompletableFuture<>();
        Runnable fail = () -> result.completeExceptionally(new IllegalStateException("The plugin is closed"));
        unanswered.add(fail);
        owner.execute(() -> {
            var _ = event.apply(groupOf(target)).whenComplete((value, failure) -> {
                unanswered.remove(fail);
                if (failure == null) {
                    result.complete(value);
                } else {
                    result.completeExceptionally(failure);
                }
            });
        });
        if (isClosed) {
            failUnanswered();
        }
        return result;
    }

    private OwnedGroup groupOf(LocalGroup target) {
        RaftGroupId id = target.id();
        return groups.computeIfAbsent(
                id, absent -> new OwnedGroup(self, target, workers, owner, rules, () -> groups.remove(id)));
    }

    private void failUnanswered() {
        for (Runnable fail : List.copyOf(unanswered)) {
            unanswered.remove(fail);
            fail.run();
        }
    }

    public boolean isClosed() {
        return isClosed;
    }

    /** Interrupts the running steps, and waits for them. The parts of the groups stay open. */
    @Override
    public void close() {
        isClosed = true;
        workers.close();
        failUnanswered();
    }
}
