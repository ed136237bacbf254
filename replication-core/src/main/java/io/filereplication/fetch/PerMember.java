package io.filereplication.fetch;

import io.filereplication.Membership;
import io.filereplication.NodeId;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Supplier;

/**
 * One value for each peer, created at its first use. Each new value also evicts those of former members, which bounds
 * the map. Not thread-safe.
 */
final class PerMember<T> {
    private final Membership membership;
    private final Supplier<T> initial;
    private final Map<NodeId, T> values = new HashMap<>();

    PerMember(Membership membership, Supplier<T> initial) {
        this.membership = membership;
        this.initial = initial;
    }

    T of(NodeId peer) {
        if (!values.containsKey(peer)) {
            values.keySet().retainAll(membership.members());
        }
        return values.computeIfAbsent(peer, unknown -> initial.get());
    }
}
