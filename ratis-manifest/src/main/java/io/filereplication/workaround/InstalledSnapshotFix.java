package io.filereplication.workaround;

import java.io.IOException;
import java.util.Collections;
import java.util.Map;
import java.util.WeakHashMap;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.function.Supplier;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto;
import org.apache.ratis.proto.RaftProtos.RaftGroupIdProto;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.statemachine.SnapshotInfo;
import org.apache.ratis.statemachine.StateMachine;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Works around a bug of Ratis 3.3.0 that lets the members' states differ: a follower that installs a snapshot keeps the
 * entries of its log before the end of the snapshot, also those that were never committed. Later it may become the
 * leader, and send them to a member that lacks them. That member applies them.
 *
 * <pre>
 *   log of a former leader     1:0 1:1 1:2 1:3 1:4 1:5     (term:index; entries from 1:1 on were never committed)
 *   snapshot of the new one                2:3
 *   log with Ratis alone       1:0 1:1 1:2 1:3 2:4         sends 1:1, 1:2 and 1:3 to others
 *   log with this fix                          2:4
 * </pre>
 *
 * <p>The last entry of a snapshot is committed. If the log has another entry there, that one and all later ones were
 * never committed. The fix removes them and rejects the snapshot, which the leader then sends again. Ratis now sees a
 * log that ends before the snapshot, and removes all of it. If the log has the same entry there, it needs no snapshot:
 * the fix tells Ratis that this entry is committed, and Ratis tells the leader. Otherwise Ratis would close the group
 * on this server at the next entry.
 */
public final class InstalledSnapshotFix extends SnapshotInterceptor {
    private static final Logger LOG = LoggerFactory.getLogger(InstalledSnapshotFix.class);

    /** A state machine that downloads a snapshot before Ratis installs it. */
    public interface Downloading {
        /** Returns the last entry of the snapshot that is ready for installation, or null. */
        @Nullable
        TermIndex downloaded();
    }

    private final Supplier<@Nullable RaftServer> server;
    private final Function<RaftGroupId, @Nullable Downloading> unwrapped;
    /** The key is not the group's id, because a truncation never ends if its log is closed. */
    private final Map<RaftLog, CompletableFuture<Long>> truncations = Collections.synchronizedMap(new WeakHashMap<>());

    /**
     * Creates the fix for all groups of a server.
     *
     * @param server returns null until the server is known; until then, snapshots pass unchecked
     * @param unwrapped returns the download of a group whose state machine is not {@link Downloading} itself, or null
     */
    public InstalledSnapshotFix(
            Supplier<@Nullable RaftServer> server, Function<RaftGroupId, @Nullable Downloading> unwrapped) {
        this.unwrapped = unwrapped;
        this.server = server;
    }

    @Override
    protected InstallSnapshotRequestProto onRequest(InstallSnapshotRequestProto request, InterceptedCall<?, ?> call) {
        if (!isReadyFor(request)) {
            call.reject("Removes log entries that were never committed");
        }
        return request;
    }

    /** Returns true if Ratis can handle the request now. Never waits for the disk. */
    private boolean isReadyFor(InstallSnapshotRequestProto request) {
        RaftServer running = server.get();
        RaftGroupIdProto group = request.getServerRequest().getRaftGroupId();
        RaftLog log = AppendEntriesFix.log(running, group);
        if (running == null || log == null) {
            return true;
        }
        RaftGroupId id = RaftGroupId.valueOf(group.getId());
        CompletableFuture<Long> before = truncations.get(log);
        if (before != null && !before.isDone()) {
            return false;
        }
        TermIndex end = endOfSnapshot(request, running, id);
        TermIndex own = end == null ? null : log.getTermIndex(end.getIndex());
        if (end == null || own == null || end.getIndex() <= log.getLastCommittedIndex()) {
            return true;
        }
        if (own.equals(end)) {
            log.updateCommitIndex(end.getIndex(), end.getTerm(), false);
            return log.getLastCommittedIndex() >= end.getIndex();
        }
        // A failed log would only pretend to truncate, but EarlySnapshotFix rejects its requests.
        LOG.warn(
                "{}: group {} gets a snapshot up to {}, and removes its log from {} on, which was never committed",
                running.getId(),
                id,
                end,
                own);
        try {
            truncations.put(log, log.truncate(end.getIndex()));
        } catch (IllegalStateException e) {
            LOG.debug("Another thread writes to the log just now", e);
        }
        return false;
    }

    /**
     * A notification does not name the snapshot. If the state machine has installed one by itself, it is the newest
     * that it has.
     */
    private @Nullable TermIndex endOfSnapshot(
            InstallSnapshotRequestProto request, RaftServer running, RaftGroupId group) {
        if (request.hasSnapshotChunk()) {
            return TermIndex.valueOf(request.getSnapshotChunk().getTermIndex());
        }
        try {
            StateMachine machine = running.getDivision(group).getStateMachine();
            Downloading downloading = machine instanceof Downloading wrapper ? wrapper : unwrapped.apply(group);
            if (downloading != null) {
                return downloading.downloaded();
            }
            SnapshotInfo installed = machine.getLatestSnapshot();
            return installed == null ? null : installed.getTermIndex();
        } catch (IOException e) {
            LOG.debug("Group {} was just removed", group, e);
            return null;
        }
    }
}
