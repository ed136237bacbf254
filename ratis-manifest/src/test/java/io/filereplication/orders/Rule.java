package io.filereplication.orders;

/** The rules that the search checks. Only the last one depends on time. */
enum Rule {
    /** A term has at most one leader. */
    ONE_LEADER,
    /** A member votes for at most one candidate in a term, even across a restart. */
    ONE_VOTE,
    /** A member does not both confirm an entry to a leader, and vote for a successor that lacks the entry. */
    VOTE_RESPECTS_CONFIRMATION,
    /** All members apply the same entry at an index, and have the same state there, also after a snapshot. */
    SAME_STATE,
    /** A leader has all entries that were committed up to its term, and sends no others in their place. */
    LEADER_HAS_COMMITTED,
    /** A member keeps the committed entries that it has confirmed. */
    FOLLOWER_KEEPS_COMMITTED,
    /** A member does not return to members that a committed entry of its log has replaced. */
    CURRENT_MEMBERS,
    /** An acknowledged write is in the log, and an acknowledged put is in each later current read. */
    ACKNOWLEDGED_STAYS,
    /** The group does not close on a server that it lists, unless that server is being removed. */
    MEMBER_STAYS_OPEN,
    /** The files of a member's log have no gap, with which its server would not start. */
    LOG_HAS_NO_GAP,
    /** In a healthy network, all members apply a new entry, and finally have all files. */
    PROGRESS
}
