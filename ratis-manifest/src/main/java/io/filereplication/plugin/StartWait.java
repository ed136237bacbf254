package io.filereplication.plugin;

import io.filereplication.time.Deadline;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Makes a start wait for one file group, so that reads do not show less than before the restart. Ratis applies its log
 * in the background, and knows the commit of the last entries only after an election. No wait needs another server.
 */
final class StartWait {
    private static final Logger LOG = LoggerFactory.getLogger(StartWait.class);
    private static final Duration POLL = Duration.ofMillis(10);
    /** A disk may hang, and a listener of the manifest may be waiting for the code that follows the start. */
    private static final Duration STALL_TIMEOUT = Duration.ofSeconds(30);

    private final GroupParts group;
    /** The commit index when the log was first seen open. A running leader raises it all the time. */
    private @Nullable Long commitIndex;

    private long appliedIndex = -1;

    private StartWait(GroupParts group) {
        this.group = group;
    }

    /** Waits for all file groups among {@code groups}. Ignores an interrupt, and keeps it. */
    static void await(List<GroupParts> groups, BooleanSupplier isClosing) {
        List<StartWait> waits = new ArrayList<>();
        groups.stream().filter(group -> group.kind().isFileGroup()).forEach(group -> waits.add(new StartWait(group)));
        Deadline stall = new Deadline(System::nanoTime, STALL_TIMEOUT);
        while (!waits.isEmpty() && !isClosing.getAsBoolean()) {
            if (waits.removeIf(StartWait::isOver) || waits.stream().anyMatch(StartWait::makesProgress)) {
                stall = new Deadline(System::nanoTime, STALL_TIMEOUT);
            } else if (stall.isOver()) {
                waits.forEach(wait -> LOG.warn(
                        "{}: has applied no log entry for {} s, so the start no longer waits for its log",
                        wait.group,
                        STALL_TIMEOUT.toSeconds()));
                return;
            }
            var _ = waits.isEmpty() || OwnedServer.await(new CompletableFuture<>(), POLL);
        }
    }

    private boolean isOver() {
        RaftServer.Division division = group.context.opened();
        if (division == null) {
            return !group.beside().map(GroupBeside::startsAlone).orElse(false);
        }
        if (!division.getInfo().isAlive() || group.manifest.stopped() != null) {
            return true;
        }
        if (commitIndex == null) {
            commitIndex = division.getRaftLog().getLastCommittedIndex();
        }
        return division.getInfo().getLastAppliedIndex() >= commitIndex && !awaitsOwnElection(division);
    }

    private boolean awaitsOwnElection(RaftServer.Division division) {
        GroupRaft raft = group.raft;
        List<?> voters = division.getRaftConf().getAllPeers().stream()
                .map(RaftPeer::getId)
                .toList();
        if (raft.writer.opened().isDone() || !voters.equals(List.of(division.getId()))) {
            return false;
        }
        if (!raft.participation.wasOpened()) {
            return true; // its right to vote is not decided yet
        }
        // The first replay of a log can show a configuration in which this node was once the only voter.
        boolean mayBeOutdated = raft.participation.isReplaying()
                && !raft.participation.hasEmptyLog()
                && !division.getInfo().isLeader();
        boolean isStuck = raft.standstill().or(raft::anyUnstoredTerm).isPresent();
        return raft.mayVote() && !mayBeOutdated && !isStuck;
    }

    /** Loading a snapshot and a log counts as progress, because it reports none. */
    private boolean makesProgress() {
        long before = appliedIndex;
        appliedIndex = group.manifest.appliedIndex();
        boolean isLoading = group.stateMachine().getServer().isDone() && group.context.opened() == null;
        return appliedIndex > before || isLoading;
    }
}
