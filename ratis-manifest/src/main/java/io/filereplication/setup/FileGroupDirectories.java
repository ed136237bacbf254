package io.filereplication.setup;

import io.filereplication.disk.DurableFiles;
import io.filereplication.disk.Trees;
import io.filereplication.manifest.RaftDirectory;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.channels.OverlappingFileLockException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Stream;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.proto.RaftProtos.RaftConfigurationProto;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.util.ProtoUtils;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The entries of one file group in Ratis's storage directories. Their names all begin with the group's UUID. Ratis
 * opens only the directory without a suffix. Each method blocks.
 */
public record FileGroupDirectories(RaftGroupId id, RaftProperties properties) {
    private static final Logger LOG = LoggerFactory.getLogger(FileGroupDirectories.class);
    private static final int NAME_BASED = 3;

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
                .map(directory -> directory.resolve("current/raft-meta.conf"))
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

    /** Deletes the log and the markers of a closed group. A crash leaves no partial log that could return. */
    public void delete() throws IOException {
        setAside();
        for (Path directory : places()) {
            if (Files.exists(RaftDirectory.removed(directory))) {
                var unused = retire(RaftDirectory.removed(directory));
            }
        }
        for (Path storage : RaftDirectories.of(properties)) {
            for (Path entry : RaftDirectory.list(storage, id.getUuid() + ".*")) {
                Trees.delete(entry);
                DurableFiles.LOCAL.sync(storage);
            }
        }
    }

    private List<Path> places() {
        return RaftDirectories.of(properties, id);
    }
}
