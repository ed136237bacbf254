package io.filereplication.setup;

import io.filereplication.disk.DurableFiles;
import io.filereplication.disk.Trees;
import io.filereplication.manifest.LogHistory;
import io.filereplication.manifest.RaftDirectory;
import io.filereplication.workaround.ConfigurationFileFix;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.channels.OverlappingFileLockException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Stream;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.proto.RaftProtos.RaftConfigurationProto;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.util.ProtoUtils;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The entries of one file group in Ratis's storage directories. Their names all begin with the group's UUID. Ratis
 * opens only the directory without a suffix. Each method blocks.
 */
public record FileGroupDirectories(RaftGroupId id, RaftProperties properties) {
    private static final Logger LOG = LoggerFactory.getLogger(FileGroupDirectories.class);
    /** Follows the name of a log or a storage root that belongs to an earlier group with the same id. */
    public static final String EARLIER = "-earlier-";

    private static final int NAME_BASED = 3;
    /** Each of these files shows that Ratis has applied a configuration. */
    private static final List<String> CONFIGURATIONS =
            List.of(ConfigurationFileFix.FILE, ConfigurationFileFix.DAMAGED_FILE);
    /** In the group's directory: this node has seen a member with committed entries, which may be gone later. */
    private static final String ESTABLISHED = "established";

    /**
     * The id of the file group beside {@code ofApplication}. Stored directories have this name, so the function must
     * never change.
     */
    public static RaftGroupId idBeside(RaftGroupId ofApplication) {
        return RaftGroupId.valueOf(UUID.nameUUIDFromBytes(
                ("files beside " + ofApplication.getUuid()).getBytes(StandardCharsets.US_ASCII)));
    }

    /** Returns true if Ratis has created the directory of any group with this id. */
    public static boolean hasRun(RaftGroupId group, RaftProperties properties) {
        return has("current", group, properties);
    }

    /** Returns true if Ratis has stored a configuration of any group with this id. */
    public static boolean hasMembers(RaftGroupId group, RaftProperties properties) {
        return CONFIGURATIONS.stream().anyMatch(file -> has(file, group, properties));
    }

    private static boolean has(String entry, RaftGroupId group, RaftProperties properties) {
        return RaftDirectories.of(properties, group).stream()
                .anyMatch(directory -> Files.exists(directory.resolve(entry)));
    }

    /** Returns false if {@code id} is not a name-based UUID, like that of each file group beside another group. */
    public static boolean mayBeBeside(RaftGroupId id) {
        return id.getUuid().version() == NAME_BASED;
    }

    /** Renames the group's directory, so that Ratis does not open it. The directory keeps its log and its vote. */
    public void setAside() throws IOException {
        for (Path directory : places()) {
            if (Files.exists(directory)) {
                requireUnlocked(directory);
                DurableFiles.LOCAL.move(directory, RaftDirectory.removed(directory));
            }
        }
    }

    private static void requireUnlocked(Path directory) throws IOException {
        boolean isLocked;
        try (FileChannel lock = FileChannel.open(directory.resolve("in_use.lock"), StandardOpenOption.WRITE)) {
            isLocked = lock.tryLock() == null;
        } catch (OverlappingFileLockException e) {
            isLocked = true;
        } catch (NoSuchFileException e) {
            isLocked = false;
        }
        if (isLocked) {
            throw new IOException(directory + " is in use: stop the other server that has this storage directory");
        }
    }

    public boolean isSetAside() {
        return places().stream().map(RaftDirectory::removed).anyMatch(Files::isDirectory);
    }

    /** Reverts {@link #setAside}. Call this before the group is opened. */
    public void bringBack() throws IOException {
        List<Path> directories = places();
        for (Path directory : directories) {
            Path aside = RaftDirectory.removed(directory);
            if (!Files.isDirectory(aside)) {
                continue;
            }
            if (directories.stream().anyMatch(each -> Files.exists(each) || Files.exists(RaftDirectory.hidden(each)))) {
                // An older release has created the group again, and may have voted since.
                Path outdated = retire(aside);
                LOG.warn("File group {} was created again after its removal. Its former directory is {}", id, outdated);
            } else {
                DurableFiles.LOCAL.move(aside, directory);
                LOG.info("File group {} had been removed from this server, and is back in {}", id, directory);
            }
        }
    }

    /** Gives a directory a name under which no release opens it again. */
    private static Path retire(Path directory) throws IOException {
        Path outdated = directory.resolveSibling(directory.getFileName() + "-" + UUID.randomUUID());
        DurableFiles.LOCAL.move(directory, outdated);
        return outdated;
    }

    /**
     * Renames the group's Raft directory if it has no log entry yet. Ratis would start such a group without members,
     * and it could never elect a leader. The directory may have a vote, so it must not be deleted. Call this before the
     * server is built.
     */
    public void hideIfEmpty() throws IOException {
        for (Path directory : places()) {
            if (Files.isDirectory(directory)
                    && !hasMembers(id, properties)
                    && RaftDirectory.examine(directory, properties).isEmpty()) {
                DurableFiles.LOCAL.move(directory, RaftDirectory.hidden(directory));
            }
        }
    }

    /** Reverts {@link #hideIfEmpty}. */
    public void unhide() throws IOException {
        for (Path directory : places()) {
            Path hidden = RaftDirectory.hidden(directory);
            if (Files.isDirectory(hidden) && !Files.exists(directory)) {
                DurableFiles.LOCAL.move(hidden, directory);
            }
        }
    }

    /** Creates a missing directory. Ratis chooses none of several disks, and on one, no log can be missing alone. */
    public void createBeside(RaftGroupId group) throws IOException {
        if (places().stream().noneMatch(Files::exists)) {
            List<Path> others = RaftDirectories.of(properties, group);
            Path other = others.stream().filter(Files::exists).findFirst().orElse(others.get(0));
            Files.createDirectory(other.resolveSibling(id.getUuid().toString()));
        }
    }

    public void markEstablished() throws IOException {
        for (Path directory : places()) {
            if (Files.exists(directory)) {
                DurableFiles.LOCAL.create(directory.resolve(ESTABLISHED));
            }
        }
    }

    /** Returns true if a directory without a log has the mark of {@link #markEstablished}. */
    public boolean hasSeenEstablished() {
        return places().stream()
                .anyMatch(directory ->
                        Files.exists(RaftDirectory.hidden(directory).resolve(ESTABLISHED)));
    }

    /** Returns true if the server may have joined a running application. */
    public boolean hasJoined() {
        return places().stream().map(FileGroupDirectories::joinedMarker).anyMatch(Files::exists);
    }

    public void setJoined(boolean hasJoined) throws IOException {
        if (hasJoined && !hasJoined()) {
            Path marker = joinedMarker(places().get(0));
            Files.createDirectories(marker.toAbsolutePath().getParent());
            DurableFiles.LOCAL.create(marker);
        } else if (!hasJoined) {
            for (Path directory : places()) {
                Files.deleteIfExists(joinedMarker(directory));
            }
        }
    }

    private static Path joinedMarker(Path directory) {
        return directory.resolveSibling(directory.getFileName() + ".joined");
    }

    /** Returns true if the group has a directory that is not hidden, even if it is set aside. */
    public boolean hasLogDirectory() {
        return isSetAside() || places().stream().anyMatch(Files::exists);
    }

    /** The history of the log that is set aside. Null if there is none, or if no entry has begun one. */
    public @Nullable UUID historyInLog() throws IOException {
        for (Path directory : places()) {
            Path aside = RaftDirectory.removed(directory);
            if (Files.isDirectory(aside)) {
                return LogHistory.inDirectory(aside, properties);
            }
        }
        return null;
    }

    /** Gives the closed group's directories a name that neither a release nor a deletion uses. Returns the new ones. */
    public List<Path> keepAsEarlier(@Nullable UUID history) throws IOException {
        setAside();
        List<Path> moved = new ArrayList<>();
        for (Path directory : places()) {
            for (Path old : List.of(RaftDirectory.hidden(directory), RaftDirectory.removed(directory))) {
                if (Files.exists(old)) {
                    Path earlier = earlierName(directory, history);
                    DurableFiles.LOCAL.move(old, earlier);
                    moved.add(earlier);
                }
            }
        }
        return moved;
    }

    /** A free name beside {@code directory} for its content from an earlier group. */
    public static Path earlierName(Path directory, @Nullable UUID history) {
        String name = directory.getFileName() + EARLIER + Objects.toString(history, "unknown");
        Path earlier = directory.resolveSibling(name);
        for (int copy = 2; Files.exists(earlier); copy++) {
            earlier = directory.resolveSibling(name + "-" + copy);
        }
        return earlier;
    }

    /** Returns true if the group has committed entries here, even if they are set aside. */
    public boolean hasLog() {
        return configurationFile().isPresent();
    }

    /** The members in the last configuration that this server has applied. */
    public List<RaftPeer> membersInLog() throws IOException {
        Optional<Path> file = configurationFile();
        if (file.isEmpty()) {
            return List.of();
        }
        RaftConfigurationProto members =
                LogEntryProto.parseFrom(Files.readAllBytes(file.get())).getConfigurationEntry();
        return Stream.of(members.getPeersList(), members.getOldPeersList(), members.getListenersList())
                .flatMap(List::stream)
                .map(ProtoUtils::toRaftPeer)
                .toList();
    }

    /** The first name is tried again, because another thread may rename the directory in either direction. */
    private Optional<Path> configurationFile() {
        return places().stream()
                .flatMap(directory -> Stream.of(directory, RaftDirectory.removed(directory), directory))
                .flatMap(directory -> CONFIGURATIONS.stream().map(directory::resolve))
                .filter(Files::exists)
                .findFirst();
    }

    /** The file with the last known members. It need not exist. */
    public Path membersFile() {
        return membersFileBeside(id);
    }

    /** Like {@link #membersFile}. A new file belongs on the disk of {@code group}, so that neither is missing alone. */
    public Path membersFileBeside(RaftGroupId group) {
        String name = id.getUuid() + ".members";
        List<Path> directories = RaftDirectories.of(properties, group);
        Stream<Path> withFile = directories.stream().filter(each -> Files.exists(each.resolveSibling(name)));
        Stream<Path> withGroup =
                directories.stream().filter(each -> Files.exists(each) || Files.exists(RaftDirectory.removed(each)));
        return Stream.concat(withFile, withGroup)
                .findFirst()
                .orElse(directories.get(0))
                .resolveSibling(name);
    }

    /** Deletes the log of a closed group. A crash leaves no partial log that could return. */
    public void deleteLog() throws IOException {
        setAside();
        for (Path directory : places()) {
            if (Files.exists(RaftDirectory.removed(directory))) {
                var _ = retire(RaftDirectory.removed(directory));
            }
        }
        delete(".{removed-*,without-log}");
    }

    /** Deletes all that is left after {@link #deleteLog}. */
    public void deleteMarkers() throws IOException {
        delete(".*");
    }

    private void delete(String suffixGlob) throws IOException {
        for (Path storage : RaftDirectories.of(properties)) {
            for (Path entry : RaftDirectory.list(storage, id.getUuid() + suffixGlob)) {
                Trees.delete(entry);
                DurableFiles.LOCAL.sync(storage);
            }
        }
    }

    private List<Path> places() {
        return RaftDirectories.of(properties, id);
    }
}
