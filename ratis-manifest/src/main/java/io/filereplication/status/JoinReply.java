package io.filereplication.status;

/**
 * A member's reply to a join request.
 *
 * @param state a phrase for operators, such as {@code waiting for the leader}; empty if the member cannot add nodes
 * @param isWorking true while the member handles the request. If false, send the request again, to any member
 */
public record JoinReply(String state, boolean isWorking) {
    /** The reply of an application's server, which does not handle join requests. */
    public static final JoinReply NONE = new JoinReply("", false);
}
