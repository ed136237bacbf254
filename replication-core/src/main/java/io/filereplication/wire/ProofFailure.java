package io.filereplication.wire;

import java.util.EnumSet;
import java.util.List;

/**
 * The reason why a message failed authentication. Used for counters and the local log. The peer never learns the
 * reason. Later versions may add reasons, so a {@code switch} needs a default case.
 */
public enum ProofFailure {
    /** The bytes are not a message of the protocol, or are of a kind that is not allowed here. */
    MALFORMED,
    /** A hello names a key id that is not accepted. */
    UNKNOWN_KEY,
    /**
     * The tag of a hello is wrong: another secret, cluster, group or receiver, or a changed message. A node counts this
     * only while it is a member.
     */
    HELLO_TAG,
    /** A hello was replayed after its session had been used or had ended. */
    REPEATED_HELLO,
    /** A request names a session that does not exist here, or no longer exists. */
    UNKNOWN_SESSION,
    /** A request's session began with a secret that is no longer accepted. */
    WITHDRAWN_SECRET,
    /** The tag of a request is wrong. */
    REQUEST_TAG,
    /** The counter of a request was used before, or is too old to check. */
    REPEATED_COUNTER,
    /** The tag of a hello response is wrong. */
    HELLO_ANSWER_TAG,
    /** The tag of a response message is wrong. */
    ANSWER_TAG,
    /** A response message is authentic but misplaced: replayed, reordered, or from another request. */
    ANSWER_PLACE;

    private static final List<ProofFailure> OF_SERVERS = List.copyOf(EnumSet.range(MALFORMED, REPEATED_COUNTER));

    /** Returns the failures that a server can detect in the messages of clients. */
    public static List<ProofFailure> ofServers() {
        return OF_SERVERS;
    }
}
