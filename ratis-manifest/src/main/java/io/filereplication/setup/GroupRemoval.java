package io.filereplication.setup;

import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import io.filereplication.log.NodeLog;
import io.filereplication.workaround.CacheEvictionFix;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.util.Optional;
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
    private volatile boolean keepsLogAlways;
    /**
     * The thread in {@link #removeFromServer}. Ratis notifies on the caller's thread, and does not name the request.
     */
    private volatile @Nullable Thread ownRemover;

    public GroupRemoval(
            RaftGroupId ofApplication, RaftGroupId id, LocalServer local, RaftProperties properties, NodeLog log) {
        this.ofApplication = ofApplication;
        this.id = id;
        this.local = local;
        this.properties = properties;
        this.log = log;
    }

    /** Makes each removal by others an unwanted one, even after the application's group has left. */
    public void keepLogAlways() {
        keepsLogAlways = true;
    }

    /** Present after an unwanted removal. */
    public Optional<Problem> problem() {
        return problem;
    }

    /** Removes the file group, which must not be starting, and keeps its directory. Blocks. */
    public void removeFromServer() {
        RaftServer server = local.get();
        RaftServer.Division division = local.division(id);
        if (server == null || division == null) {
            return;
        }
        CacheEvictionFix.prepareClose(division);
        ownRemover = Thread.currentThread();
        try {
            // This call closes a running group before it returns.
            var _ = server.groupManagementAsync(GroupManagementRequest.newRemove(
                    ClientId.randomId(), server.getId(), CallId.getAndIncrement(), id, false, false));
        } finally {
            ownRemover = null;
        }
    }

    /** Returns true if the removal that Ratis is reporting takes the files away from an existing group. */
    public boolean isUnwanted() {
        return !Thread.currentThread().equals(ownRemover) && (keepsLogAlways || hasApplicationGroup());
    }

    /** A group that has a directory either runs, or returns at the next start. */
    private boolean hasApplicationGroup() {
        return RaftDirectories.of(properties, ofApplication).stream().anyMatch(Files::exists);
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
        if (hasApplicationGroup()) {
            log.error(LOG, "{}", removed);
        }
        try {
            new FileGroupDirectories(id, properties).setAside();
        } catch (IOException e) {
            throw new UncheckedIOException(
                    "The directory " + id.getUuid() + " has the manifest of " + ofApplication + ", and must stay", e);
        } finally {
            problem = Optional.of(removed);
        }
    }
}
