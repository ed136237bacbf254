package io.filereplication.membership;

import io.filereplication.NodeId;
import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import org.jspecify.annotations.Nullable;

/**
 * The part that a node may take in its group.
 *
 * @param problem null if there is nothing to report
 */
public record Standing(Kind kind, @Nullable Problem problem) {
    static final Standing VOTING = new Standing(Kind.VOTING, null);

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
        return kind == Kind.LOST || (kind == Kind.ABSENT && problem != null);
    }

    public boolean is(Kind other) {
        return kind == other;
    }

    /** The problem's sentence, or an empty string. */
    String reason() {
        return problem == null ? "" : problem.sentence();
    }

    /** The way out for a node that is {@code LOST}. */
    static String newId(NodeId self) {
        return "remove " + self
                + " from the group (changeMembers().remove), and let this node join under a new id (setJoining)";
    }

    /** The standing of {@code self} after it has lost its log or a part of it. */
    static Standing lost(Code code, NodeId self, String sentence) {
        return new Standing(Kind.LOST, code.problem(sentence).with("node", self));
    }
}
