package io.filereplication.membership;

import io.filereplication.NodeId;
import io.filereplication.disk.DurableFiles;
import io.filereplication.ids.RaftIds;
import io.filereplication.manifest.LogEntries;
import io.filereplication.manifest.LogHistory;
import io.filereplication.manifest.Manifest;
import io.filereplication.manifest.Session;
import io.filereplication.status.MemberLog;
import io.filereplication.status.MemberLog.Commit;
import io.filereplication.workaround.ConfigurationFileFix;
import io.filereplication.workaround.LastEntry;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.server.DivisionInfo;
import org.apache.ratis.server.RaftConfiguration;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.server.storage.RaftStorageMetadata;
import org.apache.ratis.statemachine.SnapshotInfo;
import org.apache.ratis.util.function.CheckedSupplier;
import org.jspecify.annotations.Nullable;

/** Reads this node's open Raft log and its configuration. Thread-safe. */
final class LocalLog {
    private final NodeId self;
    final RaftServer.Division division;
    private final RaftLog log;
    private final Manifest manifest;
    /** Caches a positive result of {@link #hadApplicationData}, which may read the disk. */
    private volatile boolean hadData;

    private LocalLog(NodeId self, RaftServer.Division division, Manifest manifest) {
        this.self = self;
        this.division = division;
        this.log = division.getRaftLog();
        this.manifest = manifest;
    }

    /** Returns null until Ratis has opened the log and read {@code raft-meta}, and after it has closed the log. */
    static @Nullable LocalLog of(NodeId self, RaftServer.@Nullable Division division, Manifest manifest) {
        // Ratis assigns the first role only after it has opened the log and read raft-meta.
        return division == null || !hasRole(division) || !division.getRaftLog().isOpened()
                ? null
                : new LocalLog(self, division, manifest);
    }

    private static boolean hasRole(RaftServer.Division division) {
        return division.getInfo().getCurrentRole() != null;
    }

    /** Returns true while neither an entry nor a snapshot is on the disk. */
    boolean isEmpty() {
        return flushedIndex() < 0;
    }

    /** Returns the Raft directory, or null once Ratis has closed the group and may delete that directory. */
    @Nullable
    Path directory() {
        return division.getInfo().isAlive()
                ? division.getRaftStorage().getStorageDir().getRoot().toPath()
                : null;
    }

    /** The index of the last entry on the disk, in the log or in the snapshot. */
    long flushedIndex() {
        return Math.max(log.getFlushIndex(), log.getSnapshotIndex());
    }

    /** The history of the committed entries, or null if there is none yet. */
    @Nullable
    UUID history() {
        UUID applied = manifest.history();
        return applied != null
                ? applied
                : unlessClosed(() -> LogHistory.upTo(log.getLastCommittedIndex(), manifest, log));
    }

    /**
     * Returns the history id that the log will have once all its entries are committed, or null if no entry sets one.
     */
    @Nullable
    UUID expectedHistory() {
        return unlessClosed(() -> LogHistory.upTo(log.getNextIndex() - 1, manifest, log));
    }

    /** Returns null if Ratis closes the log before or during the read, as it does when a group is removed. */
    private <T, E extends Exception> @Nullable T unlessClosed(CheckedSupplier<@Nullable T, E> read) throws E {
        try {
            return read.get();
        } catch (IllegalStateException | IllegalArgumentException e) {
            if (log.isOpened()) {
                throw e;
            }
            return null;
        }
    }

    /**
     * Returns true if the log may contain entries of the application's state machine. Entries that this node has
     * appended in its current term as leader are ignored. A purged entry is assumed to be the application's.
     */
    boolean hadApplicationData() {
        try {
            long end = log.getNextIndex(); // read before the role, because this node may be elected meanwhile
            long ownTerm = division.getInfo().isLeader() ? division.getInfo().getCurrentTerm() : -1;
            for (long index = 0; !hadData && index < end; index++) {
                LogEntryProto entry = log.get(index);
                if (entry != null
                        && (entry.getTerm() == ownTerm
                                || LogEntries.isEntry(
                                        entry.getStateMachineLogEntry().getLogData()))) {
                    break;
                }
                hadData = entry == null || entry.hasStateMachineLogEntry();
            }
            return hadData;
        } catch (IOException | IllegalStateException | IllegalArgumentException e) {
            return true; // The log is damaged or closed.
        }
    }

    /** The last entry in the log or in the snapshot. */
    TermIndex lastEntry() {
        return LastEntry.of(division);
    }

    /** Like {@link #lastEntry}, but ignores the entries that this node has appended in its current term as leader. */
    long lastIndexBeforeOwnTerm() {
        TermIndex last = lastEntry(); // read before the role, because this node may be elected meanwhile
        long ownTerm = division.getInfo().isLeader() ? division.getInfo().getCurrentTerm() : -1;
        long index = last.getIndex();
        while (index >= 0 && contains(TermIndex.valueOf(ownTerm, index))) {
            index--;
        }
        return index;
    }

    boolean contains(TermIndex entry) {
        return log.contains(entry);
    }

    long commitIndex() {
        return log.getLastCommittedIndex();
    }

    /**
     * Reads the applied index from the state machine, because {@link DivisionInfo} throws for a moment during startup.
     */
    long appliedIndex() {
        TermIndex applied = division.getStateMachine().getLastAppliedTermIndex();
        return applied == null ? RaftLog.INVALID_LOG_INDEX : applied.getIndex();
    }

    long configurationIndex() {
        return division.getRaftConf().getLogEntryIndex();
    }

    /** Voters and listeners of the newest configuration. */
    Set<NodeId> members() {
        RaftConfiguration configuration = division.getRaftConf();
        return Stream.of(RaftPeerRole.FOLLOWER, RaftPeerRole.LISTENER)
                .flatMap(role -> configuration.getCurrentPeers(role).stream())
                .map(RaftIds::nodeId)
                .collect(Collectors.toSet());
    }

    /**
     * Returns the sorted members to which this log is replicated. During a membership change, this includes the members
     * of the old configuration.
     */
    Set<NodeId> receivers() {
        return RaftMembership.membersOf(division.getRaftConf());
    }

    /** Returns true if this node can elect itself. */
    boolean isOnlyVoter() {
        RaftConfiguration configuration = division.getRaftConf();
        return !configuration.getAllPeers().isEmpty() && !hasOtherVoters(configuration);
    }

    /**
     * Returns true if this node could elect itself, although the current term is another node's. Only meaningful during
     * the {@link FirstReplay}.
     */
    boolean hasOutdatedSoleVote() throws IOException {
        RaftConfiguration configuration = division.getRaftConf();
        // Ratis also elects an only voter that is adding a second one ("single mode").
        boolean isAddingSecondVoter = configuration.getAllPeers().size() == 2
                && configuration.getCurrentPeers().size() == 2
                && configuration.getPreviousPeers().stream()
                        .map(RaftIds::nodeId)
                        .toList()
                        .equals(List.of(self));
        RaftStorageMetadata metadata =
                division.getRaftStorage().getMetadataFile().getMetadata();
        return !division.getId().equals(metadata.getVotedFor())
                && (isAddingSecondVoter || (isOnlyVoter() && !hasFlushedCurrentTerm()));
    }

    /** Returns true if the disk has the newest configuration, and an entry or a snapshot of the current term. */
    boolean hasFlushedCurrentTerm() {
        SnapshotInfo snapshot = division.getStateMachine().getLatestSnapshot();
        TermIndex flushed = unlessClosed(() -> log.getTermIndex(log.getFlushIndex()));
        return Stream.of(flushed, snapshot == null ? null : snapshot.getTermIndex())
                .anyMatch(entry -> entry != null
                        && entry.getTerm() == division.getInfo().getCurrentTerm()
                        && entry.getIndex() >= configurationIndex());
    }

    private boolean hasOtherVoters(RaftConfiguration configuration) {
        return configuration.getAllPeers().stream()
                .anyMatch(peer -> !peer.getId().equals(division.getId()));
    }

    /** Returns true if this node leads, and has applied the entries of earlier terms. */
    boolean isLeaderReady() {
        return division.getInfo().isLeaderReady();
    }

    /**
     * Returns true if this node knows a leader. Ratis never clears a listener's leader, so a listener counts as
     * leaderless after an election timeout without an RPC.
     */
    boolean hasLeader() {
        DivisionInfo info = division.getInfo();
        return info.getLeaderId() != null
                && !info.isCandidate() // A paused election does not clear the leader.
                && (!info.isListener()
                        || info.getRoleInfoProto()
                                        .getFollowerInfo()
                                        .getLeaderInfo()
                                        .getLastRpcElapsedTimeMs()
                                <= division.properties().maxRpcTimeoutMs());
    }

    /**
     * Returns the log's current position, whose commit summary extends the one in {@code before}. Returns null if the
     * log is empty or closed.
     */
    @Nullable
    LogPosition position(@Nullable LogPosition before) throws IOException {
        return unlessClosed(() -> readPosition(before));
    }

    /** Makes {@code raft-meta.conf} durable, because Ratis does not fsync its rename. Blocks. */
    void syncConfiguration() throws IOException {
        DurableFiles.LOCAL.sync(
                division.getRaftStorage().getStorageDir().getCurrentDir().toPath());
    }

    private @Nullable LogPosition readPosition(@Nullable LogPosition before) throws IOException {
        TermIndex last = log.getTermIndex(log.getFlushIndex());
        if (last == null) {
            return null;
        }
        RaftStorageMetadata metadata =
                division.getRaftStorage().getMetadataFile().getMetadata();
        RaftConfiguration configuration = division.getRaftConf();
        long index = configuration.getLogEntryIndex();
        long knownIndex = before == null ? RaftLog.INVALID_LOG_INDEX : before.configurationIndex();
        boolean isNewlyApplied = index != knownIndex && index <= appliedIndex() && log.getTermIndex(index) != null;
        return new LogPosition(
                self,
                history(),
                metadata.getTerm(),
                !metadata.getVotedFor().toString().isEmpty(),
                last,
                // Ratis writes raft-meta.conf while it applies the entry, but 3.3.0 ignores a failure.
                isNewlyApplied && ConfigurationFileFix.isStored(division, index) ? index : knownIndex,
                hasOtherVoters(configuration),
                RaftLog.INVALID_LOG_INDEX,
                Commits.withFingerprints(
                        Commits.extend(
                                before == null ? List.of() : before.commits(),
                                log.getStartIndex(),
                                log.getLastCommittedIndex(),
                                log::getTermIndex),
                        log));
    }

    /**
     * Returns the response to {@code requester}'s request about this log.
     *
     * @param isCurrent true if the manifest has every change that was committed before this process started
     */
    MemberLog describe(NodeId requester, boolean isCurrent, boolean abstains, List<Commit> commits) {
        UUID history = history();
        UUID next = history != null ? null : expectedHistory();
        // Check that the manifest is current before looking up the session. In the opposite order, a session that is
        // applied in between would be reported as absent.
        boolean knowsSessions = isCurrent || division.getInfo().isLeaderReady();
        Session session = manifest.session(requester);
        return MemberLog.newBuilder(self)
                // The next index needs the log's lock, which Ratis holds while its disk is behind.
                .hasEntries(!isEmpty() || log.getNextIndex() > 0)
                .history(history == null && manifest.stopped() != null ? null : Objects.toString(history, ""))
                .nextHistory(Objects.toString(next, ""))
                .members(members())
                .hasLeader(hasLeader() && (knowsSessions || session != null))
                .hasRequester(session != null || !knowsSessions)
                // If the requester has written in its session, its log contained the entry that opened the session.
                .requesterIndex(
                        session == null || session.sequence() == 0 ? RaftLog.INVALID_LOG_INDEX : session.epoch() - 1)
                .abstains(abstains)
                .commits(commits)
                .listeners(division.getRaftConf().getCurrentPeers(RaftPeerRole.LISTENER).stream()
                        .map(RaftIds::nodeId)
                        .collect(Collectors.toSet()))
                .build();
    }
}
