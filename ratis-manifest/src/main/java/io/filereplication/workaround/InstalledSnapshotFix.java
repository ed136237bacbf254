package io.filereplication.workaround;

import java.util.Collections;
import java.util.Map;
import java.util.WeakHashMap;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.stream.Stream;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.proto.RaftProtos.LogEntryProto.LogEntryBodyCase;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.raftlog.LogEntryHeader;
import org.apache.ratis.server.raftlog.LogProtoUtils;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.server.raftlog.RaftLogIOException;
import org.apache.ratis.statemachine.SnapshotInfo;
import org.apache.ratis.util.ProtoUtils;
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
 * on this server at the next entry. Entries can also arrive after the gate of a download has passed a notification. The
 * fix then rejects the notification, so that the gate decides again.
 *
 * <p>The fix also removes a configuration that was never committed, before {@link SnapshotConfigurationFix} stores the
 * leader's. If the server stopped with both, Ratis would start with the wrong one, or fail. Runs inside
 * {@link LateAppendFix}, so no entry arrives meanwhile.
 */
public final class InstalledSnapshotFix extends SnapshotInterceptor {
    private static final Logger LOG = LoggerFactory.getLogger(InstalledSnapshotFix.class);

    /** A state machine that downloads a snapshot before Ratis installs it. */
    public interface Downloading {
        /** Returns the last entry of the snapshot that is ready for installation, or null. */
        @Nullable
        TermIndex downloaded();
    }

    private final Function<RaftGroupId, RaftServer.@Nullable Division> divisions;
    private final Function<RaftGroupId, @Nullable Downloading> unwrapped;
    /** The key is not the group's id, because a truncation never ends if its log is closed. */
    private final Map<RaftLog, CompletableFuture<Long>> truncations = Collections.synchronizedMap(new WeakHashMap<>());

    /**
     * Creates the fix for all groups of a server.
     *
     * @param divisions returns null for a group whose requests pass unchanged
     * @param unwrapped returns the download of a group whose state machine is not {@link Downloading} itself, or null
     */
    public InstalledSnapshotFix(
            Function<RaftGroupId, RaftServer.@Nullable Division> divisions,
            Function<RaftGroupId, @Nullable Downloading> unwrapped) {
        this.divisions = divisions;
        this.unwrapped = unwrapped;
    }

    /** Never waits for a write. */
    @Override
    protected InstallSnapshotRequestProto onRequest(InstallSnapshotRequestProto request, InterceptedCall<?, ?> call) {
        RaftServer.Division division = divisions.apply(
                ProtoUtils.toRaftGroupId(request.getServerRequest().getRaftGroupId()));
        if (division == null || !AppendEntriesFix.hasOpenLog(division)) {
            return request;
        }
        RaftLog log = division.getRaftLog();
        Downloading downloading = request.hasSnapshotChunk() ? null : downloading(division);
        TermIndex end = downloading == null ? endOfSnapshot(request, division) : downloading.downloaded();
        if (isTruncating(log) || truncatesReplacedEntries(request, end, division)) {
            call.reject("Removes log entries that were never committed");
        } else if (end != null && hasEntries(log, end)) {
            log.updateCommitIndex(end.getIndex(), end.getTerm(), false);
            // Ratis compares only a chunk with the commit index, and would install the download.
            if (downloading != null || log.getLastCommittedIndex() < end.getIndex()) {
                call.reject("Has the entries of the snapshot already");
            }
        }
        return request;
    }

    private static boolean hasEntries(RaftLog log, TermIndex end) {
        return end.getIndex() <= log.getLastCommittedIndex() || log.contains(end);
    }

    private boolean isTruncating(RaftLog log) {
        CompletableFuture<Long> before = truncations.get(log);
        return before != null && !before.isDone();
    }

    /** Returns true if the request shows that the log has such entries. */
    private boolean truncatesReplacedEntries(
            InstallSnapshotRequestProto request, @Nullable TermIndex end, RaftServer.Division division) {
        RaftLog log = division.getRaftLog();
        TermIndex replaced = replacedConfiguration(request, division);
        if (replaced == null && end != null && !hasEntries(log, end)) {
            replaced = log.getTermIndex(end.getIndex());
        }
        if (replaced == null) {
            return false;
        }
        // A failed log would only pretend to truncate, but EarlySnapshotFix rejects its requests.
        LOG.warn(
                "{}: gets a snapshot, and removes its log from {} on, which was never committed",
                division.getMemberId(),
                replaced);
        try {
            truncations.put(log, log.truncate(replaced.getIndex()));
        } catch (IllegalStateException e) {
            LOG.debug("Another thread writes to the log just now", e);
        }
        return true;
    }

    /**
     * Returns the first configuration of this log that lies between the leader's newest one and the end of its
     * snapshot, or null. The leader has other entries there, and they are committed.
     */
    private static @Nullable TermIndex replacedConfiguration(
            InstallSnapshotRequestProto request, RaftServer.Division division) {
        RaftLog log = division.getRaftLog();
        LogEntryProto newest = request.getLastRaftConfigurationLogEntryProto();
        long firstUncommitted = Math.max(log.getStartIndex(), log.getLastCommittedIndex() + 1);
        long from = Math.max(newest.getIndex(), firstUncommitted);
        long afterSnapshot = request.hasSnapshotChunk()
                ? request.getSnapshotChunk().getTermIndex().getIndex() + 1
                : request.getNotification().getFirstAvailableTermIndex().getIndex();
        boolean isFormerLeader = request.getLeaderTerm() < division.getInfo().getCurrentTerm();
        if (isFormerLeader || !newest.hasConfigurationEntry() || from >= afterSnapshot) {
            return null;
        }
        return Stream.of(log.getEntries(from, afterSnapshot))
                .filter(entry -> entry.getLogEntryBodyCase() == LogEntryBodyCase.CONFIGURATIONENTRY)
                // This leader may have appended a configuration after it has built the request.
                .filter(entry -> entry.getTerm() < request.getLeaderTerm())
                .filter(entry -> entry.getIndex() > newest.getIndex() || hasOtherMembers(log, newest))
                .map(LogEntryHeader::getTermIndex)
                .findFirst()
                .orElse(null);
    }

    /** The terms cannot tell, because a leader that has just been deposed sends the term of its successor. */
    private static boolean hasOtherMembers(RaftLog log, LogEntryProto newest) {
        try {
            LogEntryProto own = log.get(newest.getIndex());
            return own != null
                    && !LogProtoUtils.toRaftConfiguration(own).equals(LogProtoUtils.toRaftConfiguration(newest));
        } catch (RaftLogIOException e) {
            LOG.debug("The snapshot will replace an entry that cannot be read", e);
            return false;
        }
    }

    private @Nullable Downloading downloading(RaftServer.Division division) {
        return division.getStateMachine() instanceof Downloading wrapper
                ? wrapper
                : unwrapped.apply(division.getMemberId().getGroupId());
    }

    /**
     * A notification does not name the snapshot. If the state machine has installed one by itself, it is the newest
     * that it has.
     */
    private static @Nullable TermIndex endOfSnapshot(
            InstallSnapshotRequestProto request, RaftServer.Division division) {
        if (request.hasSnapshotChunk()) {
            return TermIndex.valueOf(request.getSnapshotChunk().getTermIndex());
        }
        SnapshotInfo installed = division.getStateMachine().getLatestSnapshot();
        return installed == null ? null : installed.getTermIndex();
    }
}
