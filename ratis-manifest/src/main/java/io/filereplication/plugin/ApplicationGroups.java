package io.filereplication.plugin;

import io.filereplication.FileEntry;
import io.filereplication.FileEvents;
import io.filereplication.StorageException;
import io.filereplication.departure.KnownServers;
import io.filereplication.departure.KnownServers.State;
import io.filereplication.log.NodeLog;
import io.filereplication.log.Reasons;
import io.filereplication.plugin.GroupTracker.Duty;
import io.filereplication.setup.FileGroupDirectories;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BooleanSupplier;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.statemachine.StateMachine;
import org.apache.ratis.util.function.CheckedRunnable;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Gives each group of a {@link FileReplicationServer} its files. The call of the registry shows that a group is added.
 * Ratis reports a removal only to the application's state machine, so this class polls for removals.
 *
 * <pre>
 *           removed            released              deleteFiles
 *   beside ---------> leaving ----------> set aside ------------> gone
 *      ^                 |  ^--- recalled ---|
 *      +-- added again --+-------------------+
 * </pre>
 *
 * <p>Thread-safe. The lock is held while storage is opened or closed, so that a group which is removed and added again
 * keeps that order. Ratis calls the registry on the one thread that starts all groups, so no code waits for the start
 * of a group while it holds the lock.
 */
final class ApplicationGroups implements StateMachine.Registry {
    private static final Logger LOG = LoggerFactory.getLogger(ApplicationGroups.class);
    private static final Duration INTERVAL = Duration.ofSeconds(1);

    private final GroupTable table;
    private final GroupHomes homes;
    private final StateMachine.Registry registry;
    private final NodeLog log;
    /** The application's groups that the server has. Changed only under the lock. */
    private final Set<RaftGroupId> present = ConcurrentHashMap.newKeySet();
    /** The settings of the groups whose files are open. Those that are not {@link #present} are leaving. */
    private final Map<RaftGroupId, GroupSettings> open = new HashMap<>();
    /** The settings with which the next poll opens the files of a group again. */
    private final Map<RaftGroupId, GroupSettings> toReopen = new HashMap<>();

    private final Set<RaftGroupId> beingDeleted = new HashSet<>();
    /** The registry's replies for the stored groups, until the server requests them. */
    private final Map<RaftGroupId, @Nullable StateMachine> prepared = new HashMap<>();

    ApplicationGroups(GroupTable table, GroupHomes homes, StateMachine.Registry registry) {
        this.table = table;
        this.homes = homes;
        this.registry = registry;
        this.log = NodeLog.of(table.shared.self, null, table.scheduler);
    }

    /**
     * Opens the files of the groups that the server will start with, because Ratis may load a file group before the
     * application's group. Sets all other file groups aside, because Ratis gives each log a large buffer.
     */
    synchronized ApplicationGroups start() throws IOException {
        Set<RaftGroupId> besideKnown = new HashSet<>();
        homes.ids().forEach(id -> besideKnown.add(GroupBeside.idOf(id)));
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
        for (RaftGroupId ofFiles : besideKnown) {
            if (table.find(ofFiles) == null && wasServing(ofFiles)) {
                table.onRecalled(ofFiles, List.of());
            }
        }
        table.scheduler.executeAfter(INTERVAL, this::poll);
        return this;
    }

    /** The remains of a removed group must not prevent the start. */
    private boolean wasServing(RaftGroupId ofFiles) {
        try {
            return KnownServers.read(directoriesOf(ofFiles))
                            .orElse(KnownServers.NONE)
                            .state()
                    == State.SERVING;
        } catch (IOException e) {
            log.warn(LOG, "cannot read the last members of the file group {}: {}", ofFiles, Reasons.of(e));
            return false;
        }
    }

    /** Returns true if the application has supplied the state machine of this group. Never blocks. */
    boolean contains(RaftGroupId id) {
        return present.contains(id);
    }

    @Override
    @SuppressWarnings("NullAway") // Ratis's interface is not annotated.
    public synchronized StateMachine apply(RaftGroupId id) {
        try {
            while (beingDeleted.contains(id)) {
                wait();
            }
            return prepared.containsKey(id) ? prepared.remove(id) : add(id);
        } catch (IOException e) {
            throw new UncheckedIOException(e.getMessage(), e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new UncheckedIOException(new InterruptedIOException("The files of " + id + " are being deleted"));
        }
    }

    private @Nullable StateMachine add(RaftGroupId id) throws IOException {
        StateMachine own = registry.apply(id);
        if (own == null) {
            return null;
        }
        GroupSettings settings = homes.settingsOf(id);
        // Files that are still open have settings which may refer to the former state machine.
        if (tryClose(id)) {
            openFiles(settings);
        } else {
            besideOf(id).ifPresent(beside -> beside.tracker().onAddedAgain());
            if (!settings.equals(open.get(id))) {
                toReopen.put(id, settings);
            }
        }
        present.add(id);
        return own;
    }

    @SuppressWarnings("ReferenceEquality") // The puller collects no events for this constant.
    private void openFiles(GroupSettings settings) throws IOException {
        RaftGroupId id = settings.group();
        try {
            if (settings.manifest() != null) {
                table.add(settings, null);
            } else if (settings.events() == FileEvents.NONE) {
                table.addBeside(settings);
            } else {
                table.addBeside(settings.withEvents(new EventsWhile(() -> contains(id), settings.events())));
            }
        } catch (StorageException e) {
            throw new IOException(e.getMessage(), e);
        }
        open.put(id, settings);
        besideOf(id).ifPresent(beside -> beside.removal().keepLogAlways());
        table.require(id).openControlSocket(homes.register(id));
    }

    /** Returns false while the file group starts. Ratis 3.3.0 would forget it, but keep its directory locked. */
    private boolean tryClose(RaftGroupId id) {
        if (open.containsKey(id)) {
            if (!besideOf(id).map(GroupBeside::tryStop).orElse(true)) {
                return false;
            }
            table.removeBeside(id);
            table.remove(id);
            open.remove(id);
        }
        toReopen.remove(id);
        return true;
    }

    /** Repeats until the plugin is closed. Takes the lock for one group at a time, because an addition waits for it. */
    private void poll() {
        try {
            RaftServer server = table.server.started();
            if (server != null) {
                noteRemovals(server).forEach(id -> attempt(id, () -> advance(id)));
                table.takeRecalled().forEach((ofFiles, voters) -> attempt(ofFiles, () -> resume(ofFiles, voters)));
            }
        } finally {
            table.scheduler.executeAfter(INTERVAL, this::poll);
        }
    }

    private void attempt(RaftGroupId id, CheckedRunnable<IOException> step) {
        try {
            if (!Thread.currentThread().isInterrupted()) {
                step.run();
            }
        } catch (IOException | RuntimeException e) {
            if (!Thread.currentThread().isInterrupted()) {
                log.failure(LOG, "cannot open or close the files of {}: {}", id, Reasons.of(e));
            }
        }
    }

    /** Returns the groups that may need a step. */
    private synchronized Set<RaftGroupId> noteRemovals(RaftServer server) {
        Set<RaftGroupId> served = new HashSet<>();
        server.getGroupIds().forEach(served::add);
        present.retainAll(served);
        toReopen.keySet().retainAll(served);
        Set<RaftGroupId> ids = new HashSet<>(open.keySet());
        ids.addAll(toReopen.keySet());
        return ids;
    }

    private synchronized void advance(RaftGroupId id) throws IOException {
        GroupSettings settings = toReopen.getOrDefault(id, open.get(id));
        GroupBeside beside = besideOf(id).orElse(null);
        if (settings == null) {
            return;
        }
        if (contains(id)) {
            if (toReopen.containsKey(id)
                    || (beside != null && beside.tracker().isStranded() && table.followsMembers())) {
                reopen(settings);
            }
        } else if (beside == null
                || beside.removal().problem().isPresent()
                || beside.tracker().duty() instanceof Duty.Released) {
            release(id);
        } else if (beside.tracker().duty() instanceof Duty.Beside) {
            beside.tracker().onRemoved();
        } else if (beside.tracker().isStranded()) {
            reopen(settings);
        }
    }

    private void reopen(GroupSettings settings) throws IOException {
        RaftGroupId id = settings.group();
        if (tryClose(id)) {
            log.info(LOG, "opens the files of {} again", id);
            toReopen.put(id, settings); // so that the next poll tries again after a failure
            openFiles(settings);
            toReopen.remove(id);
        }
    }

    private void release(RaftGroupId id) throws IOException {
        if (tryClose(id)) {
            FileGroupDirectories directories = directoriesOf(GroupBeside.idOf(id));
            directories.setAside();
            Optional<KnownServers> known = KnownServers.read(directories);
            if (known.isPresent()) {
                known.get().in(State.UNUSED).write(directories.membersFile());
            }
            log.info(LOG, "no longer serves the files of {}, which stay on the disk until deleteFiles is called", id);
        }
    }

    /** Opens a file group without the application's group, which may be on {@code voters}. */
    private synchronized void resume(RaftGroupId ofFiles, List<RaftPeer> voters) throws IOException {
        for (RaftGroupId id : homes.ids()) {
            if (GroupBeside.idOf(id).equals(ofFiles) && isClosed(id) && !homes.isTakenOver(id)) {
                FileGroupDirectories directories = directoriesOf(ofFiles);
                KnownServers.read(directories)
                        .orElse(KnownServers.NONE)
                        .with(voters)
                        .write(directories.membersFile());
                openFiles(homes.settingsOfRemoved(id));
                advance(id);
            }
        }
    }

    private boolean isClosed(RaftGroupId id) {
        return !contains(id) && !open.containsKey(id) && !beingDeleted.contains(id);
    }

    /** See {@link FileReplicationServer#deleteFiles}. */
    void deleteFiles(RaftGroupId id, Duration timeout) throws IOException, InterruptedException {
        new FileDeletion(id, this, table, homes).run(timeout);
    }

    /** Runs {@code deletion} without the lock, and keeps the files closed meanwhile. Returns false if they are open. */
    boolean whileClosed(RaftGroupId id, CheckedRunnable<IOException> deletion) throws IOException {
        synchronized (this) {
            if (!isClosed(id)) {
                return false;
            }
            beingDeleted.add(id);
        }
        try {
            deletion.run();
            return true;
        } finally {
            synchronized (this) {
                beingDeleted.remove(id);
                notifyAll();
            }
        }
    }

    private Optional<GroupBeside> besideOf(RaftGroupId id) {
        return table.beside(GroupBeside.idOf(id));
    }

    private FileGroupDirectories directoriesOf(RaftGroupId ofFiles) {
        return new FileGroupDirectories(ofFiles, table.shared.properties);
    }

    /** The application expects no events of a group that it has removed, although its files may still change. */
    private record EventsWhile(BooleanSupplier isWanted, FileEvents listener) implements FileEvents {
        private FileEvents target() {
            return isWanted.getAsBoolean() ? listener : NONE;
        }

        @Override
        public void onSwitched(List<FileEntry> published, List<FileEntry> removed) {
            target().onSwitched(published, removed);
        }

        @Override
        public void onPublished(FileEntry entry) {
            target().onPublished(entry);
        }

        @Override
        public void onReplaced(FileEntry before, FileEntry entry) {
            target().onReplaced(before, entry);
        }

        @Override
        public void onRemoved(FileEntry entry) {
            target().onRemoved(entry);
        }

        @Override
        public void onReadinessChanged(boolean ready) {
            target().onReadinessChanged(ready);
        }

        @Override
        public void onMissed(long count) {
            target().onMissed(count);
        }
    }
}
