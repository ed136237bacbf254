package io.filereplication.plugin;

import io.filereplication.StorageException;
import io.filereplication.disk.DurableFiles;
import io.filereplication.setup.LocalServer;
import io.filereplication.time.Scheduler;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.UnaryOperator;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.statemachine.StateMachine;
import org.jspecify.annotations.Nullable;

/**
 * Gives each group of a {@link FileReplicationServer} its files, for as long as the server has the group. The call of the registry shows
 * that a group is added. Ratis reports a removal only to the application's state machine, so this class polls for removals.
 *
 * <p>Thread-safe. The lock is held while storage is opened or closed, so that a group which is removed and added again keeps that order.
 */
final class ApplicationGroups implements StateMachine.Registry {
    private static final Duration INTERVAL = Duration.ofSeconds(1);

    private final GroupTable table;
    private final LocalServer local;
    private final Scheduler scheduler;
    private final Path home;
    private final @Nullable RaftGroupId first;
    private final StateMachine.Registry registry;
    private final UnaryOperator<GroupSettings> options;
    /** The application's groups that have files. Changed only under the lock. */
    private final Set<RaftGroupId> withFiles = ConcurrentHashMap.newKeySet();
    /** The registry's replies for the stored groups, until the server requests them. */
    private final Map<RaftGroupId, @Nullable StateMachine> prepared = new HashMap<>();

    /** {@code first} is the group that the server is built with. */
    ApplicationGroups(
            FileReplicationPlugin plugin,
            Path home,
            @Nullable RaftGroupId first,
            StateMachine.Registry registry,
            UnaryOperator<GroupSettings> options) {
        this.table = plugin.groups();
        this.local = table.server;
        this.scheduler = table.scheduler;
        this.home = home;
        this.first = first;
        this.registry = registry;
        this.options = options;
    }

    /** Opens the files of the groups that the server will start with, because Ratis may load a file group before the application's group. */
    synchronized ApplicationGroups start() throws IOException {
        if (first != null) {
            prepared.put(first, open(first));
        }
        for (RaftGroupId id : table.storedIds()) {
            if (!prepared.containsKey(id) && table.find(id) == null && !table.isFormerFileGroup(id)) {
                prepared.put(id, open(id));
            }
        }
        scheduler.executeAfter(INTERVAL, this::stopRemoved);
        return this;
    }

    /** Returns true if the application has supplied the state machine of this group. Never blocks. */
    boolean contains(RaftGroupId id) {
        return withFiles.contains(id);
    }

    @Override
    @SuppressWarnings("NullAway") // Ratis's interface is not annotated.
    public synchronized StateMachine apply(RaftGroupId id) {
        try {
            return prepared.containsKey(id) ? prepared.remove(id) : open(id);
        } catch (IOException e) {
            throw new UncheckedIOException(e.getMessage(), e);
        }
    }

    private @Nullable StateMachine open(RaftGroupId id) throws IOException {
        StateMachine own = registry.apply(id);
        if (own == null) {
            return null;
        }
        // The group was removed and added again between two polls. Its manifest may be in the former state machine.
        stop(id);
        // A group keeps its directory, also if a later start does not name the same group in setGroup.
        Path further = home.resolve("groups").resolve(id.getUuid().toString());
        Path ofHome = home.resolve("group-" + id.getUuid());
        boolean hasHome = !Files.exists(further) && (id.equals(first) || Files.exists(ofHome));
        Path directory = hasHome ? home : further;
        GroupSettings settings = options.apply(GroupSettings.of(id, directory.resolve("files")));
        if (!settings.group().equals(id)) {
            throw new IllegalArgumentException("configureGroups has returned settings of " + settings.group() + " for "
                    + id + ": derive them from the settings that the function gets");
        }
        try {
            if (settings.manifest() == null) {
                table.addBeside(settings);
            } else {
                table.add(settings, null);
            }
        } catch (StorageException e) {
            throw new IOException(e.getMessage(), e);
        }
        withFiles.add(id);
        if (hasHome && !Files.exists(ofHome)) {
            Files.createDirectories(home);
            DurableFiles.LOCAL.create(ofHome);
        }
        table.require(id).openControlSocket(directory);
        return own;
    }

    /** Stops the files of each group that the server has removed. Repeats until the plugin is closed. */
    private synchronized void stopRemoved() {
        scheduler.executeAfter(INTERVAL, this::stopRemoved);
        RaftServer server = local.started();
        if (server != null) {
            Set<RaftGroupId> removed = new HashSet<>(withFiles);
            server.getGroupIds().forEach(removed::remove);
            // If a starting group is removed, Ratis 3.3.0 forgets it, but keeps its directory locked.
            removed.removeIf(this::isFileGroupStarting);
            removed.forEach(this::stop);
        }
    }

    private boolean isFileGroupStarting(RaftGroupId id) {
        return table.beside(GroupBeside.idOf(id)).map(GroupBeside::isAdding).orElse(false);
    }

    private void stop(RaftGroupId id) {
        if (!withFiles.remove(id)) {
            return;
        }
        table.removeBeside(id);
        table.remove(id);
    }
}
