package io.filereplication.manifest;

import io.filereplication.NodeId;
import java.util.HashMap;
import java.util.Map;

/**
 * Interns {@link NodeId}s, so that all entries of one origin share an object. Interns at most {@value #MAX_SHARED}
 * different origins. Not thread-safe.
 */
final class Origins {
    private static final int MAX_SHARED = 10_000;

    private final Map<String, NodeId> known = new HashMap<>();

    /**
     * Returns the node id with the name {@code value}. Throws {@link IllegalArgumentException} if the name is invalid.
     */
    NodeId intern(String value) {
        NodeId found = known.get(value);
        if (found != null) {
            return found;
        }
        NodeId fresh = NodeId.of(value);
        if (known.size() < MAX_SHARED) {
            known.put(fresh.value(), fresh);
        }
        return fresh;
    }
}
