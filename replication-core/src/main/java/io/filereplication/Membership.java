package io.filereplication;

import java.util.Set;

/**
 * The members of the group: the voters and listeners of the current configuration. During a configuration change, the
 * members of the previous configuration count too. Includes this node if it is a member. Thread-safe, no I/O.
 */
@FunctionalInterface
@Internal
public interface Membership {
    /** The current members. Empty while the configuration is unknown. */
    Set<NodeId> members();

    /** The members that vote in the current configuration. */
    default Set<NodeId> voters() {
        return members();
    }
}
