package io.filereplication.operator;

import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.UUID;

/**
 * Checks that a node which says that it waits for the existing group helps to bootstrap no other one. A bootstrap needs
 * at least two nodes, so a new history needs two that never said so. This holds whatever the damage is.
 */
final class BootstrapCheck {
    private final Set<UUID> known = new HashSet<>();
    /** The history of each run of a node; null while its log is empty. */
    private final Map<Object, UUID> histories = new HashMap<>();

    private final Set<Object> waiting = new HashSet<>();

    BootstrapCheck(UUID first) {
        known.add(first);
    }

    /** Accepts a history that the operator has begun. */
    void allow(UUID history) {
        known.add(history);
    }

    boolean isKnown(UUID history) {
        return known.contains(history);
    }

    /** Notes the state of one run of a node. {@code history} may be null. */
    void saw(Object run, UUID history, boolean isWaiting) {
        histories.put(run, history);
        if (isWaiting) {
            waiting.add(run);
        }
        if (history == null || known.contains(history)) {
            return;
        }
        long founders = histories.entrySet().stream()
                .filter(node -> !waiting.contains(node.getKey()))
                .filter(node -> node.getValue() == null || node.getValue().equals(history))
                .count();
        if (founders < 2) {
            throw new Violation(run + " has a second history, although " + waiting + " waited for the first");
        }
        known.add(history);
    }
}
