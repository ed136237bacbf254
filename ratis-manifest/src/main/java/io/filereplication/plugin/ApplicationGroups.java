package io.filereplication.plugin;

import io.filereplication.beside.GroupOwner;
import io.filereplication.beside.GroupRecord;
import io.filereplication.beside.RecordFormat;
import io.filereplication.log.NodeLog;
import io.filereplication.log.Reasons;
import io.filereplication.plugin.MemberChangeException.Kind;
import io.filereplication.setup.FileGroupDirectories;
import io.filereplication.setup.RaftDirectories;
import io.filereplication.time.Deadline;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.statemachine.StateMachine;
import org.apache.ratis.util.LifeCycle;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Gives the groups of a {@link FileReplicationServer} to the {@link GroupOwner}: those on the disk at the start, those
 * that the server adds, and those that another server recalls. Also has the application's calls that wait for the
 * owner. Thread-safe.
 */
final class ApplicationGroups implements StateMachine.Registry {
    private static final Logger LOG = LoggerFactory.getLogger(ApplicationGroups.class);
    private static final Duration INTERVAL = Duration.ofMillis(250);
    /** Enough for two surveys with silent servers. */
    private static final Duration ATTEMPT_TIMEOUT = Duration.ofSeconds(30);

    private final GroupTable table;
    private final GroupHomes homes;
    private final StateMachine.Registry registry;
    private final Predicate<RaftGroupId> getsFiles;
    private final NodeLog log;
    /** The groups for which the application has supplied a state machine. The next addition drops the removed ones. */
    private final Set<RaftGroupId> supplied = ConcurrentHashMap.newKeySet();
    /** The registry's replies for the stored groups, until the server requests them. */
    private final Map<RaftGroupId, Optional<StateMachine>> prepared = new ConcurrentHashMap<>();

    ApplicationGroups(
            GroupTable table, GroupHomes homes, StateMachine.Registry registry, Predicate<RaftGroupId> getsFiles) {
        this.table = table;
        this.homes = homes;
        this.registry = registry;
        this.getsFiles = getsFiles;
        this.log = NodeLog.of(table.shared.self, null, table.scheduler);
    }

    /**
     * Opens the files of the groups that the server will start with, because Ratis may load a file group before the
     * application's group. Sets all other file groups aside, because Ratis gives each log a large buffer.
     */
    ApplicationGroups start() throws IOException {
        Set<RaftGroupId> known = homes.ids();
        Set<RaftGroupId> besideKnown = known.stream().map(GroupBeside::idOf).collect(Collectors.toSet());
        RaftGroupId first = homes.first();
        if (first != null) {
            prepared.put(first, add(first));
        }
        for (RaftGroupId id : table.storedIds()) {
            boolean isOfFiles = besideKnown.contains(id) || table.find(id) != null || table.isFormerFileGroup(id);
            if (!isOfFiles && !prepared.containsKey(id)) {
                prepared.put(id, add(id));
            }
        }
        for (RaftGroupId id : table.storedIds()) {
            if (table.find(id) == null && !prepared.containsKey(id) && FileGroupDirectories.mayBeBeside(id)) {
                directoriesOf(id).bringBack(); // frees the name if an older release has created the group again
                directoriesOf(id).setAside();
            }
        }
        for (RaftGroupId id : known) {
            if (!supplied.contains(id) && wasServing(id)) {
                resume(id, List.of());
            }
        }
        table.sendRecallsTo(this::onRecalled);
        return this;
    }

    /** The remains of a removed group must not prevent the start. */
    private boolean wasServing(RaftGroupId id) {
        try {
            return RecordFormat.read(directoriesOf(GroupBeside.idOf(id))).state() == GroupRecord.State.SERVING;
        } catch (IOException e) {
            log.warn(LOG, "cannot read the last members of {}: {}", id, Reasons.of(e));
            return false;
        }
    }

    private void onRecalled(RaftGroupId ofFiles, List<RaftPeer> voters) {
        try {
            for (RaftGroupId id : homes.ids()) {
                if (GroupBeside.idOf(id).equals(ofFiles)) {
                    resume(id, voters);
                }
            }
        } catch (IOException e) {
            log.failure(LOG, "cannot open the file group {} again: {}", ofFiles, Reasons.of(e));
        }
    }

    private void resume(RaftGroupId id, List<RaftPeer> voters) throws IOException {
        if (!homes.isTakenOver(id)) {
            table.owner.recall(HostedGroup.removed(table, homes, id), voters);
        }
    }

    /** Returns true if the application has supplied the state machine of a group that the server has. Never blocks. */
    boolean contains(RaftGroupId id) {
        return supplied.contains(id);
    }

    @Override
    @SuppressWarnings("NullAway") // Ratis's interface is not annotated.
    public StateMachine apply(RaftGroupId id) {
        try {
            Optional<StateMachine> known = prepared.remove(id);
            return (known != null ? known : add(id)).orElse(null);
        } catch (IOException e) {
            throw new UncheckedIOException(e.getMessage(), e);
        }
    }

    private Optional<StateMachine> add(RaftGroupId id) throws IOException {
        StateMachine own = registry.apply(id);
        if (own == null) {
            return Optional.empty();
        }
        forgetRemoved();
        boolean hasFiles = getsFiles.test(id) || hasStored(id);
        table.setDeclined(id, !hasFiles);
        if (hasFiles) {
            HostedGroup.added(table, homes, homes.settingsOf(id)).arrive();
        }
        supplied.add(id);
        return Optional.of(own);
    }

    private void forgetRemoved() {
        for (RaftGroupId id : removedOf(supplied)) {
            supplied.remove(id);
            table.setDeclined(id, false);
        }
    }

    /** The groups among {@code ids} that the running server lacks. */
    private Set<RaftGroupId> removedOf(Set<RaftGroupId> ids) {
        RaftServer server = table.server.started();
        if (server == null || server.getLifeCycleState() != LifeCycle.State.RUNNING) {
            return Set.of();
        }
        Set<RaftGroupId> removed = new HashSet<>(ids);
        server.getGroupIds().forEach(removed::remove);
        return Collections.unmodifiableSet(removed);
    }

    /** Returns true if the group has a storage root, a log or a record on this server. */
    private boolean hasStored(RaftGroupId id) throws IOException {
        return homes.ids().contains(id) || hasLogOrRecord(id);
    }

    private boolean hasLogOrRecord(RaftGroupId id) {
        FileGroupDirectories directories = directoriesOf(GroupBeside.idOf(id));
        return directories.hasLogDirectory() || Files.exists(directories.membersFile());
    }

    /** See {@link FileReplicationServer#deleteFiles}. */
    void deleteFiles(RaftGroupId id, Duration timeout, boolean isForced) throws IOException, InterruptedException {
        Deadline deadline = new Deadline(table.scheduler, Objects.requireNonNull(timeout, "timeout"));
        requireRemoved(Objects.requireNonNull(id, "id"));
        if (!hasStored(id)) {
            return;
        }
        // A deletion removes the record after the root, so an interrupted one passes this check.
        if (!isForced && !hasLogOrRecord(id) && homes.hadFileGroup(id)) {
            throw new MemberChangeException(
                    Kind.INVALID,
                    table.shared.self + " has the files of " + id + ", but neither their log nor their last members,"
                            + " so it cannot tell if they are the only copy. Nothing was deleted. Start this server"
                            + " with its Raft directories. If those are lost, save the files that you need, and call"
                            + " forceDeleteFiles");
        }
        HostedGroup removed = HostedGroup.removed(table, homes, id);
        while (true) {
            Optional<String> reason = attemptDeletion(removed, isForced, deadline);
            if (reason.isEmpty()) {
                return;
            }
            requireRemoved(id);
            if (deadline.isOver()) {
                throw new MemberChangeException(
                        Kind.TIMED_OUT,
                        "The files of " + id + " may still need " + table.shared.self + ", because " + reason.get()
                                + ". Nothing was deleted. Try again later");
            }
            table.scheduler.sleep(INTERVAL);
        }
    }

    /** Returns the reason why the files stay. Once the deletion has begun, it is awaited without a limit. */
    private Optional<String> attemptDeletion(HostedGroup removed, boolean isForced, Deadline deadline)
            throws IOException, InterruptedException {
        Deadline limit = new Deadline(table.scheduler, Collections.max(List.of(deadline.left(), ATTEMPT_TIMEOUT)));
        // Either the owner begins the deletion, or this thread gives up.
        AtomicBoolean isDecided = new AtomicBoolean();
        CompletableFuture<Optional<String>> attempt =
                table.owner.delete(removed, isForced, () -> !isDecided.getAndSet(true));
        try {
            while (!table.scheduler.await(attempt, INTERVAL)) {
                requireRunning();
                if (limit.isOver() && !isDecided.getAndSet(true)) {
                    return Optional.of("the server has not finished its last step for that group");
                }
            }
            return HostedGroup.join(attempt);
        } finally {
            isDecided.set(true);
        }
    }

    private void requireRunning() {
        RaftServer server = table.server.started();
        if (server == null || server.getLifeCycleState().isClosingOrClosed()) {
            throw new IllegalStateException(
                    "Server " + table.shared.self + " is not running: delete files between its start and its close");
        }
    }

    private void requireRemoved(RaftGroupId id) throws MemberChangeException {
        requireRunning();
        for (Path directory : RaftDirectories.of(table.shared.properties, id)) {
            if (Files.exists(directory)) {
                throw new MemberChangeException(
                        Kind.INVALID,
                        table.shared.self + " still has " + id + " in " + directory
                                + ". Nothing was deleted. Remove that group first, with its directory");
            }
        }
    }

    /**
     * Waits until the files of the removed groups no longer need this server. Ignores an interrupt, and keeps it. See
     * {@link FileReplicationServer#close}.
     */
    void awaitDepartures() {
        Deadline deadline = new Deadline(table.scheduler, table.shared.settings.closeTimeout());
        Map<RaftGroupId, CompletableFuture<Boolean>> moving = firstChecks(removedOf(table.owner.ids()));
        boolean wasInterrupted = false;
        while (!moving.isEmpty() && !deadline.isOver()) {
            try {
                awaitMoves(moving, deadline);
            } catch (InterruptedException e) {
                wasInterrupted = true;
            }
        }
        moving.keySet().retainAll(table.owner.ids());
        if (!moving.isEmpty()) {
            log.error(
                    LOG,
                    "is closed although the files of the removed {} may still need it. Nothing was deleted. Start this"
                            + " server again with the same id and directories, and keep it running until awaitRemoved"
                            + " returns. If your program cannot do that, see \"A retired server still has files\" in the"
                            + " runbook. To wait longer, raise {} or {}",
                    moving.keySet(),
                    FileReplicationConfigKeys.CLOSE_TIMEOUT_KEY,
                    FileReplicationConfigKeys.REMOVE_TIMEOUT_KEY);
        }
        if (wasInterrupted) {
            Thread.currentThread().interrupt();
        }
    }

    /**
     * Waits until the files of a group that was just removed no longer need this server. Keeps an interrupt, which ends
     * the wait. See {@link FileReplicationServer#asRaftServer}.
     */
    void awaitDeparture(RaftGroupId id, BooleanSupplier isClosing) {
        Deadline deadline = new Deadline(table.scheduler, table.shared.settings.removeTimeout());
        Map<RaftGroupId, CompletableFuture<Boolean>> moving = firstChecks(deadline.isOver() ? Set.of() : Set.of(id));
        try {
            while (!moving.isEmpty() && !deadline.isOver() && !isClosing.getAsBoolean()) {
                awaitMoves(moving, deadline);
                moving.keySet().retainAll(removedOf(moving.keySet()));
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private Map<RaftGroupId, CompletableFuture<Boolean>> firstChecks(Set<RaftGroupId> removed) {
        Map<RaftGroupId, CompletableFuture<Boolean>> checks = new HashMap<>();
        removed.forEach(id -> checks.put(id, isMovingAway(id, false)));
        return checks;
    }

    /**
     * Waits for one interval. Then drops the groups whose files do not need this server, and repeats the other checks
     * that have ended.
     *
     * @param moving the latest check of each group
     */
    private void awaitMoves(Map<RaftGroupId, CompletableFuture<Boolean>> moving, Deadline deadline)
            throws InterruptedException {
        table.scheduler.sleep(Collections.min(List.of(INTERVAL, deadline.left())));
        Map.copyOf(moving).forEach((id, check) -> {
            if (!check.isDone()) {
                return;
            }
            if (check.join()) {
                moving.put(id, isMovingAway(id, true));
            } else {
                moving.remove(id);
            }
        });
    }

    private CompletableFuture<Boolean> isMovingAway(RaftGroupId id, boolean wasMoving) {
        return table.owner.isMovingAway(id, wasMoving).exceptionally(failure -> true);
    }

    private FileGroupDirectories directoriesOf(RaftGroupId ofFiles) {
        return new FileGroupDirectories(ofFiles, table.shared.properties);
    }
}
