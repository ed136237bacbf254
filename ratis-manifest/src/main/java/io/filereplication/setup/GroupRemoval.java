package io.filereplication.setup;

import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import io.filereplication.disk.DurableFiles;
import io.filereplication.log.NodeLog;
import io.filereplication.manifest.RaftDirectory;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.GroupManagementRequest;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.rpc.CallId;
import org.apache.ratis.server.RaftServer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps the manifest if somebody removes a file group while the application's group exists. Some programs remove every
 * group that they do not know, with its directory, and on all servers at once.
 *
 * <p>Ratis notifies the state machine after it has closed the group, and before it deletes the directory. This class
 * renames the directory at that moment, and back when the group is opened again. The directory keeps its log and its
 * vote, so the other members see only a member that was down. Thread-safe.
 */
public final class GroupRemoval {
    private static final Logger LOG = LoggerFactory.getLogger(GroupRemoval.class);

    private final RaftGroupId ofApplication;
    private final RaftGroupId id;
    private final LocalServer local;
    private final RaftProperties properties;
    private final NodeLog log;
    private volatile Optional<Problem> problem = Optional.empty();
    /** The thread in {@link #removeFromServer}. Ratis notifies on the caller's thread, and does not name the request. */
    private volatile @Nullable Thread ownRemover;

    public GroupRemoval(
            RaftGroupId ofApplication, RaftGroupId id, LocalServer local, RaftProperties properties, NodeLog log) {
        this.ofApplication = ofApplication;
        this.id = id;
        this.local = local;
        this.properties = properties;
        this.log = log;
    }

    /** Gives the directory of a removed file group its name back. Call this before the group is opened. */
    public static void bringBack(RaftGroupId id, RaftProperties properties) throws IOException {
        List<Path> directories = RaftDirectories.of(properties, id);
        for (Path directory : directories) {
            Path aside = RaftDirectory.removed(directory);
            if (!Files.isDirectory(aside)) {
                continue;
            }
            if (directories.stream().anyMatch(each -> Files.exists(each) || Files.exists(RaftDirectory.hidden(each)))) {
                // An older release has created the group again, and may have voted since.
                Path outdated = aside.resolveSibling(aside.getFileName() + "-" + UUID.randomUUID());
                DurableFiles.LOCAL.move(aside, outdated);
                LOG.warn("File group {} was created again after its removal. Its former directory is {}", id, outdated);
            } else {
                DurableFiles.LOCAL.move(aside, directory);
                LOG.info("File group {} had been removed from this server, and is back in {}", id, directory);
            }
        }
    }

    /** Present after an unwanted removal. */
    public Optional<Problem> problem() {
        return problem;
    }

    /** Removes the file group because the application's group has left, and keeps its directory. Blocks. */
    public void removeFromServer() {
        RaftServer server = local.get();
        if (server == null) {
            return;
        }
        ownRemover = Thread.currentThread();
        try {
            // This call closes a running group before it returns. It fails if the file group has not started yet.
            var unused = server.groupManagementAsync(GroupManagementRequest.newRemove(
                    ClientId.randomId(), server.getId(), CallId.getAndIncrement(), id, false, false));
        } finally {
            ownRemover = null;
        }
    }

    /** Returns true if the removal that Ratis is reporting takes the files away from an existing group. */
    public boolean isUnwanted() {
        // A group that has a directory either runs, or returns at the next start.
        return !Thread.currentThread().equals(ownRemover)
                && directories(ofApplication).stream().anyMatch(Files::exists);
    }

    /**
     * Reports the removal, and moves the directory out of Ratis's reach.
     *
     * @throws UncheckedIOException if the directory cannot be moved. Ratis then fails the request and deletes nothing
     */
    public void moveAside() {
        Problem removed =
                Code.FILE_GROUP_REMOVED.problem("The file group " + id + " was removed from this server, although "
                        + ofApplication
                        + " still exists. Its manifest is kept: restart this server. If your program removes the"
                        + " groups that it does not know, give it FileReplicationServer.asRaftServer()");
        problem = Optional.of(removed);
        log.error(LOG, "{}", removed);
        for (Path directory : directories(id)) {
            try {
                if (Files.exists(directory)) {
                    DurableFiles.LOCAL.move(directory, RaftDirectory.removed(directory));
                }
            } catch (IOException e) {
                throw new UncheckedIOException(
                        directory + " has the manifest of " + ofApplication + ", and must stay", e);
            }
        }
    }

    private List<Path> directories(RaftGroupId group) {
        return RaftDirectories.of(properties, group);
    }
}
