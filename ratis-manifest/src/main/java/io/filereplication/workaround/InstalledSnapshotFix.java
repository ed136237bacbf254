package io.filereplication.workaround;

import java.util.Collections;
import java.util.Map;
import java.util.WeakHashMap;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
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
 * on this server at the next entry. The log can also reach the end of a downloaded snapshot after {@code SnapshotGate}
 * has passed the leader's notification. The fix then rejects the notification, and the gate checks the next one.
 *
 * <p>If the snapshot covers the leader's configuration, and the log has another entry at that index, the fix truncates
 * the log there, before {@link SnapshotConfigurationFix} stores the leader's members. Otherwise a server that stops
 * during the transfer could start with members that were never committed. No entry can be lost, because the quorum that
 * has committed the end of the snapshot does not include this server.
 *
 * <p>Runs inside {@link LateAppendFix}, so no entry arrives meanwhile.
 */
public final class InstalledSnapshotFix extends SnapshotInterceptor {
    private static final Logger LOG = LoggerFactory.getLogger(InstalledSnapshotFix.class);
    private static final String TRUNCATES = "Removes log entries that were never committed";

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
        if (isTruncating(log)) {
            call.reject(TRUNCATES);
            return request;
        }
        if (end == null) {
            return request;
        }
        if (end.getIndex() <= log.getLastCommittedIndex() || log.contains(end)) {
            log.updateCommitIndex(end.getIndex(), end.getTerm(), false);
            // Ratis compares only a chunk with the commit index, and would install the download.
            if (downloading != null || log.getLastCommittedIndex() < end.getIndex()) {
                call.reject("Has the entries of the snapshot already");
            }
            return request;
        }
        // The state machine's own snapshot says nothing about this sender, who may have been deposed.
        boolean hasSenderCommittedEnd = request.hasSnapshotChunk() || downloading != null;
        TermIndex replaced = hasSenderCommittedEnd ? rivalOfConfiguration(request, end, log) : null;
        if (replaced == null) {
            replaced = log.getTermIndex(end.getIndex());
        }
        if (replaced != null) {
            truncate(division, replaced);
            call.reject(TRUNCATES);
        }
        return request;
    }

    private boolean isTruncating(RaftLog log) {
        CompletableFuture<Long> before = truncations.get(log);
        return before != null && !before.isDone();
    }

    /** A failed log would only pretend to truncate, but {@link EarlySnapshotFix} rejects its requests. */
    private void truncate(RaftServer.Division division, TermIndex first) {
        RaftLog log = division.getRaftLog();
        LOG.warn(
                "{}: gets a snapshot, and removes its log from {} on, which was never committed",
                division.getMemberId(),
                first);
        try {
            truncations.put(log, log.truncate(first.getIndex()));
        } catch (IllegalStateException e) {
            LOG.debug("Another thread writes to the log just now", e);
        }
    }

    /**
     * Returns the entry that this log has in place of a configuration that the snapshot covers, or null. Compares the
     * voters, because Ratis sends the configuration without its term.
     */
    private static @Nullable TermIndex rivalOfConfiguration(
            InstallSnapshotRequestProto request, TermIndex end, RaftLog log) {
        LogEntryProto sent = request.getLastRaftConfigurationLogEntryProto();
        if (!sent.hasConfigurationEntry()
                || sent.getIndex() > end.getIndex()
                || sent.getIndex() <= log.getLastCommittedIndex()) {
            return null;
        }
        try {
            LogEntryProto own = log.get(sent.getIndex());
            // An entry that precedes the end of the snapshot in the same term is committed.
            if (own == null || own.getTerm() == end.getTerm()) {
                return null;
            }
            return hasSameVoters(own, sent) ? null : TermIndex.valueOf(own);
        } catch (RaftLogIOException e) {
            LOG.debug("The snapshot will replace an entry that cannot be read", e);
            return null;
        }
    }

    private static boolean hasSameVoters(LogEntryProto own, LogEntryProto sent) {
        return own.hasConfigurationEntry()
                && LogProtoUtils.toRaftConfiguration(own).equals(LogProtoUtils.toRaftConfiguration(sent));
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
