package io.filereplication.membership;

import io.filereplication.NodeId;
import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import io.filereplication.disk.Disk.Space;
import io.filereplication.disk.SpaceReservations;
import io.filereplication.status.LocalStatus;
import io.filereplication.status.NodeStatus;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;

/** Decides from the statuses of the voters that have replied which of them can store files. */
record VoterDisks(Map<NodeId, NodeStatus> statuses) {
    private static final Set<Code> OBSTACLES = Set.of(Code.DISK_FULL, Code.DISK_FAILS, Code.PULLING_PAUSED);

    /** Returns true if the voter is known to have space for a change of this size, and a disk that accepts it. */
    boolean canStore(NodeId voter, long bytes) {
        NodeStatus status = statuses.get(voter);
        return status != null
                && status.problemDetails().stream().noneMatch(VoterDisks::rejectsEachFile)
                && availableBytes(voter) >= Math.max(1, bytes);
    }

    /** Smaller files still arrive on a voter that has no space for a missing one. */
    private static boolean rejectsEachFile(Problem problem) {
        return OBSTACLES.contains(problem.code()) && !LocalStatus.isMissingFileWithoutSpace(problem);
    }

    /** Returns true if a missing file finds no space on the voter. As the leader, it would hand over again. */
    boolean lacksSpaceForMissingFile(NodeId voter) {
        NodeStatus status = statuses.get(voter);
        return status != null && status.problemDetails().stream().anyMatch(LocalStatus::isMissingFileWithoutSpace);
    }

    /** The bytes that new files can use, including those of the trash. 0 for a voter that has not replied. */
    long availableBytes(NodeId voter) {
        NodeStatus status = statuses.get(voter);
        if (status == null) {
            return 0;
        }
        var space = new Space(status.process().freeBytes(), status.process().diskBytes());
        return space.freeBytes() + status.trash().bytes() - SpaceReservations.minFreeBytes(space);
    }

    /** Returns true if the voter is known to lack space, or has recently given up the leadership for its disk. */
    boolean isFull(NodeId voter) {
        NodeStatus status = statuses.get(voter);
        boolean isKnown = status != null && status.process().diskBytes() > 0;
        return isKnown
                && (!canStore(voter, 1)
                        || lacksSpaceForMissingFile(voter)
                        || formerLeaders().contains(voter));
    }

    /** The voters that have recently given up the leadership for their disks. */
    Set<NodeId> formerLeaders() {
        return statuses.values().stream()
                .filter(status -> status.statistics().containsKey(Succession.HANDED_OVER))
                .map(NodeStatus::id)
                .collect(Collectors.toSet());
    }

    /** Returns true if the voter is ready, and has the files up to this log index. */
    boolean isCaughtUp(NodeId voter, long index) {
        NodeStatus status = statuses.get(voter);
        return status != null && status.fullyCaughtUp() && status.hasEveryFileUpTo(index);
    }
}
