package io.filereplication.membership;

/**
 * The part that a node may take in its group.
 *
 * @param reason for an operator, with the way out and without a full stop; empty if there is nothing to report
 */
public record Standing(Kind kind, String reason) {
    static final Standing VOTING = new Standing(Kind.VOTING, "");

    /** Only a {@code VOTING} node grants or gets votes. */
    public enum Kind {
        /** The log is as long as it ever was. */
        VOTING,
        /** The log is empty, and the members have not yet shown that it always was. Accepts no entries. */
        WAITING,
        /** The log is empty, and the group exists without this node. Accepts the entries of a leader that adds it. */
        ABSENT,
        /** The Raft directory is older than it was, or may be. Accepts entries, and votes again when it has caught up. */
        RECOVERING,
        /** The node cannot tell which votes and entries it has promised. It needs an empty Raft directory and a new id. */
        LOST
    }

    /** Returns true if the node stays out of the group until somebody changes its settings or the members. */
    public boolean isRejected() {
        return kind == Kind.LOST || (kind == Kind.ABSENT && !reason.isEmpty());
    }

    public boolean is(Kind other) {
        return kind == other;
    }

    /** The way out for a node that is {@code LOST}. */
    static String newId(Object self) {
        return "start this node with --join and without an id, and it takes its place under a new id. To"
                + " decide yourself, run 'member remove " + self + "' on a member, and add a node with another id";
    }
}
