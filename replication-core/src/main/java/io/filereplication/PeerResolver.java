package io.filereplication;

import java.util.List;

/**
 * Selects the peers from which a file may be fetched, best first. Called again for every attempt. Thread-safe, no I/O.
 */
@FunctionalInterface
public interface PeerResolver {
    /**
     * Returns the peers to request {@code path} from, without this node; empty while the members are unknown.
     * {@code origin} is the node that put the file.
     */
    List<NodeId> candidates(NodeId origin, FilePath path);
}
