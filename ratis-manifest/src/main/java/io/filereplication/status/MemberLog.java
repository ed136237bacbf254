package io.filereplication.status;

import io.filereplication.NodeId;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * A member's description of its Raft log.
 *
 * @param id the member
 * @param hasEntries true if the log has entries
 * @param history the id of the log's history; empty if the log has none yet; null if the member does not know
 * @param nextHistory the history that the log has if its last entries are committed; empty if it has a history
 * @param members the voters and listeners in the member's Raft configuration
 * @param hasLeader true if the member knows a leader
 * @param hasRequester true if the requester has written to this log. A member that does not know yet reports true, and no
 *     leader. Older builds report false
 * @param requesterIndex an index that the requester's log is known to have had, or -1
 * @param abstains true if the member may have lost log entries or cannot write its log, and must not get votes
 * @param commits the first and the last committed entry of each recent term; empty from older builds
 * @param listeners the subset of {@code members} without a vote; empty from builds up to 0.2.0
 */
public record MemberLog(
        NodeId id,
        boolean hasEntries,
        @Nullable String history,
        String nextHistory,
        Set<NodeId> members,
        boolean hasLeader,
        boolean hasRequester,
        long requesterIndex,
        boolean abstains,
        List<Commit> commits,
        Set<NodeId> listeners) {
    /**
     * A committed entry.
     *
     * @param fingerprint for the first entry of a term, a checksum of the term's first change or session; otherwise, or if unknown, 0
     */
    public record Commit(long term, long index, int fingerprint) {}

    /** Maximum size of {@link #commits}. */
    public static final int MAX_COMMITS = 64;

    public MemberLog {
        Objects.requireNonNull(id, "id");
        Objects.requireNonNull(nextHistory, "nextHistory");
        members = Set.copyOf(members);
        commits = List.copyOf(commits);
        listeners = Set.copyOf(listeners);
    }

    /** The log of a member that cannot describe it. */
    public static MemberLog unknown(NodeId member) {
        return new MemberLog(member, false, null, "", Set.of(), false, false, -1, false, List.of(), Set.of());
    }

    /** Returns true if the member's configuration gives {@code node} a vote, or may do so. */
    public boolean hasVoter(NodeId node) {
        return members.contains(node) && !listeners.contains(node);
    }

    /** Returns true if this log can belong to {@code own}, the committed history of another log. */
    public boolean fits(String own) {
        return history == null || history.equals(own) || nextHistory.equals(own);
    }

    /** Returns true if this log has committed entries of a history other than {@code own}. */
    public boolean hasOther(String own) {
        return history != null && !history.isEmpty() && !history.equals(own);
    }
}
