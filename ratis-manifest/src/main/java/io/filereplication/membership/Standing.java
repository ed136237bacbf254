package io.filereplication.membership;

import io.filereplication.NodeId;
import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import io.filereplication.log.Hints;
import org.jspecify.annotations.Nullable;

/**
 * Describes whether a node may vote and accept log entries in its group.
 *
 * @param problem null if there is nothing to report
 */
public record Standing(Kind kind, @Nullable Problem problem) {
    static final Standing VOTING = new Standing(Kind.VOTING, null);

    /** Only a {@code VOTING} node grants or gets votes. */
    public enum Kind {
        /** The node has no sign of lost log entries, and takes part in elections. */
        VOTING,
        /**
         * The log is empty, and the members have not yet confirmed that this node is new. The node accepts no entries.
         */
        WAITING,
        /** The log is empty, and the group exists without this node. Accepts the entries of a leader that adds it. */
        ABSENT,
        /**
         * The Raft directory was or may have been rolled back. The node accepts entries, and votes again when it has
         * caught up.
         */
        RECOVERING,
        /**
         * The node no longer knows which votes it has granted and which entries it has acknowledged. It needs an empty
         * Raft directory and a new id.
         */
        LOST
    }

    /** Returns true if the node stays out of the group until somebody changes its settings or the members. */
    public boolean isRejected() {
        return kind == Kind.LOST || (kind == Kind.ABSENT && problem != null);
    }

    public boolean is(Kind other) {
        return kind == other;
    }

    /** Returns the problem's message, or an empty string if there is no problem. */
    String reason() {
        return problem == null ? "" : problem.sentence();
    }

    /** Returns the instructions that tell an operator how to replace a {@code LOST} node. */
    static String newId(NodeId self) {
        return "remove " + self + " from the group " + Hints.REMOVE_MEMBER + ", and let this node join under a new id "
                + Hints.JOIN;
    }

    /** The standing of {@code self} after it has lost its log or a part of it. */
    static Standing lost(Code code, NodeId self, String sentence) {
        return new Standing(Kind.LOST, code.problem(sentence).with("node", self));
    }
}
