package io.filereplication.plugin;

import io.filereplication.FilePath;
import io.filereplication.GroupId;
import io.filereplication.disk.DurableFiles;
import io.filereplication.disk.RootDeletion;
import io.filereplication.disk.Trees;
import io.filereplication.ids.RaftIds;
import io.filereplication.log.Reasons;
import io.filereplication.manifest.RaftDirectory;
import io.filereplication.membership.LogWitness;
import io.filereplication.plugin.ControlDirectory.Description;
import io.filereplication.setup.FileGroupDirectories;
import io.filereplication.store.StoredJournal;
import java.io.IOException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.UnaryOperator;
import org.apache.ratis.protocol.RaftGroupId;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The directory of {@link FileReplicationServer.Builder#setFiles}, and the settings of each group in it. All ids are
 * those of the application's groups. Each method blocks.
 *
 * @param first the group that the server is built with
 * @param options the application's function of {@code configureGroups}
 */
record GroupHomes(Path home, @Nullable RaftGroupId first, UnaryOperator<GroupSettings> options) {
    private static final Logger LOG = LoggerFactory.getLogger(GroupHomes.class);
    private static final String MARKER = "group-";
    private static final String ANY_UUID = "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx".replace("x", "[0-9a-f]");

    /** A group keeps its directory, even if a later start does not name the same group in {@code setGroup}. */
    Path directoryOf(RaftGroupId id) {
        Path further = home.resolve("groups").resolve(id.getUuid().toString());
        return !Files.exists(further) && (id.equals(first) || Files.exists(markerOf(id))) ? home : further;
    }

    private Path markerOf(RaftGroupId id) {
        return home.resolve(MARKER + id.getUuid());
    }

    /** Adds the group to {@link #ids}, and returns its directory. */
    Path register(RaftGroupId id) throws IOException {
        Path directory = directoryOf(id);
        if (!Files.isDirectory(directory)) {
            Files.createDirectories(directory);
        }
        if (directory.equals(home) && !Files.exists(markerOf(id))) {
            DurableFiles.LOCAL.create(markerOf(id));
        }
        return directory;
    }

    /** The groups that have or had files on this server. */
    Set<RaftGroupId> ids() throws IOException {
        List<Path> entries = RaftDirectory.list(home, MARKER + ANY_UUID);
        entries.addAll(RaftDirectory.list(home.resolve("groups"), ANY_UUID));
        Set<RaftGroupId> ids = new LinkedHashSet<>();
        for (Path entry : entries) {
            ids.add(RaftGroupId.valueOf(
                    UUID.fromString(String.valueOf(entry.getFileName()).replace(MARKER, ""))));
        }
        return ids;
    }

    GroupSettings settingsOf(RaftGroupId id) {
        GroupSettings settings = options.apply(GroupSettings.of(id, defaultRootOf(id)));
        if (!settings.group().equals(id)) {
            throw new IllegalArgumentException("configureGroups has returned settings of " + settings.group() + " for "
                    + id + ": derive them from the settings that the function gets");
        }
        return settings;
    }

    /** The application's function may need the group's state machine, which a removed group no longer has. */
    GroupSettings settingsOfRemoved(RaftGroupId id) throws IOException {
        try {
            return settingsOf(id);
        } catch (RuntimeException e) {
            LOG.debug("configureGroups has no settings for the removed {}", id, e);
            return GroupSettings.of(id, lastRootOf(id).orElse(defaultRootOf(id)));
        }
    }

    private Path defaultRootOf(RaftGroupId id) {
        return directoryOf(id).resolve("files");
    }

    private Optional<Path> lastRootOf(RaftGroupId id) throws IOException {
        return ControlDirectory.read(directoryOf(id))
                .filter(found -> isOf(id, found))
                .map(Description::storageRoot);
    }

    /** Returns true if a later start has given this group's directory to another group in {@code setGroup}. */
    boolean isTakenOver(RaftGroupId id) throws IOException {
        return ControlDirectory.read(directoryOf(id))
                .filter(found -> !isOf(id, found))
                .isPresent();
    }

    /** Returns true if a file group has used the removed group's storage root with a log. */
    boolean hadFileGroup(RaftGroupId id) throws IOException {
        Path root = lastRootOf(id).orElse(settingsOfRemoved(id).storageRoot());
        return LogWitness.hasPosition(root)
                && StoredJournal.groupOf(root).equals(Optional.of(RaftIds.groupId(GroupBeside.idOf(id))));
    }

    private static boolean isOf(RaftGroupId id, Description description) {
        return description.group().equals(id) || description.group().equals(GroupBeside.idOf(id));
    }

    /**
     * Returns a removed group's storage root, or nothing if it has none any more.
     *
     * @param inUse the storage roots of open groups, and all other paths that must stay
     * @throws IOException if the storage root contains something that must stay, or belongs to another group
     */
    Optional<Path> deletableRootOf(GroupSettings settings, Collection<Path> inUse) throws IOException {
        RaftGroupId id = settings.group();
        Path named = lastRootOf(id).orElse(settings.storageRoot());
        if (isTakenOver(id) || !Files.isDirectory(named.resolve(FilePath.RESERVED_SEGMENT))) {
            return Optional.empty();
        }
        requireOnlyOwn(named, id, inUse);
        Set<GroupId> own = Set.of(RaftIds.groupId(id), RaftIds.groupId(GroupBeside.idOf(id)));
        Optional<GroupId> other = StoredJournal.groupOf(named).filter(group -> !own.contains(group));
        if (other.isPresent()) {
            throw new IOException("The storage root " + named + " of " + id + " belongs to another group, "
                    + other.get() + ". Nothing was deleted. Mount the removed group's own volume there, and try again");
        }
        return Optional.of(named);
    }

    /** Throws if the storage root of a group contains something that must stay. See {@link #deletableRootOf}. */
    void requireOnlyOwn(Path named, RaftGroupId id, Collection<Path> inUse) throws IOException {
        List<Path> staying = new ArrayList<>(inUse);
        staying.addAll(List.of(home, home.resolve("secret")));
        for (RaftGroupId other : ids()) {
            if (!other.equals(id) && !isTakenOver(other)) {
                staying.add(lastRootOf(other).orElse(defaultRootOf(other)));
            }
        }
        Path root = named.toRealPath();
        for (Path path : staying) {
            if (Files.exists(path) && leadsThrough(path, root)) {
                throw new IOException("The storage root " + root + " of " + id + " contains " + path
                        + ", which must stay. Nothing was deleted. Unless another group uses the same root, delete the"
                        + " group's files and " + FilePath.RESERVED_SEGMENT + " there yourself, and try again");
            }
        }
    }

    /** Returns true if an existing path ends inside the real path {@code root}, or uses a link there. */
    private static boolean leadsThrough(Path path, Path root) throws IOException {
        for (Path step = path.toAbsolutePath(); step != null; step = step.getParent()) {
            if (step.toRealPath().startsWith(root)) {
                return true;
            }
        }
        return false;
    }

    /** Gives a storage root a name of its own beside the old one. A link to the root stays valid. */
    static void keepAsEarlier(Path root, @Nullable UUID history) throws IOException {
        Path real = root.toRealPath();
        Path earlier = FileGroupDirectories.earlierName(real, history);
        try {
            DurableFiles.LOCAL.move(real, earlier);
        } catch (FileSystemException e) {
            throw new IOException(
                    "The storage root " + real + " has the files of an earlier group with this id, and cannot be"
                            + " renamed (" + Reasons.of(e) + "). Stop this server, and move its content away",
                    e);
        }
        Trees.createPrivate(real);
    }

    /** The directories that {@link #keepAsEarlier} has made of this storage root. */
    static List<Path> earlierRoots(Path root) throws IOException {
        Path real = root.toRealPath();
        String prefix = real.getFileName() + FileGroupDirectories.EARLIER;
        return RaftDirectory.list(real.resolve("..").normalize(), "*" + FileGroupDirectories.EARLIER + "*").stream()
                .filter(each -> String.valueOf(each.getFileName()).startsWith(prefix))
                .toList();
    }

    static void deleteRoot(Path root) throws IOException {
        try (RootDeletion deletion = RootDeletion.begin(root)) {
            deletion.deleteContent();
        }
        deleteIfPossible(root);
    }

    /** Deletes the group's markers, and its directory if that is empty then. */
    void unregister(RaftGroupId id) throws IOException {
        Path directory = directoryOf(id);
        if (!isTakenOver(id)) {
            ControlDirectory.delete(directory);
        }
        Files.deleteIfExists(markerOf(id));
        if (!directory.equals(home)) {
            deleteIfPossible(directory);
        }
    }

    /** A mount point or a link stays, and so does a directory with files of the application. */
    private static void deleteIfPossible(Path directory) {
        if (Files.isSymbolicLink(directory) || !directory.toFile().delete()) {
            LOG.debug("{} stays", directory);
        }
    }
}
