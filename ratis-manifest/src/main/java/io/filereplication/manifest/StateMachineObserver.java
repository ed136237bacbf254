package io.filereplication.manifest;

import io.filereplication.NodeId;
import java.time.Duration;
import java.util.Set;

/**
 * Receives the events of a {@link ManifestStateMachine} that are not entries of the manifest. Internal: not for
 * applications. Ratis's threads call these methods, sometimes under locks, so an implementation must return at once.
 * The exceptions of events are logged and ignored.
 */
public interface StateMachineObserver {
    /** Ignores all events. */
    StateMachineObserver NONE = new StateMachineObserver() {};

    /** The state machine has loaded the data on disk, and Ratis opens the log next. May wait for the disk. */
    default void initialized(long appliedIndex) {}

    /**
     * The group's members have changed: voters and listeners of the current configuration, and of the previous one
     * during a change. Called under the server's lock.
     */
    default void configurationChanged(long index, Set<NodeId> members) {}

    /**
     * Returns the time for which {@code member} has not responded to this node, or zero if that is unknown. Called
     * before a purge, on the thread that applies the log.
     */
    default Duration silence(NodeId member) {
        return Duration.ZERO;
    }

    /**
     * Ratis could not write its log, and will not try again before a restart. Called on the thread that writes the log.
     */
    default void logFailed(Throwable cause) {}

    /**
     * The group is being removed from this server. This method may wait for the disk, and its exception keeps Ratis
     * from deleting the group's directory.
     */
    default void groupRemoved() {}
}
