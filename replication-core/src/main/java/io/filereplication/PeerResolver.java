package io.filereplication;

import java.util.List;

/**
 * Selects the peers from which a file may be fetched, best first. Called again for every attempt. Thread-safe, no I/O.
 *
 * <p>A node with its own resolver does not use the chain of relays, so give a resolver to all members or to none. If
 * the resolver throws an exception, the node logs it and continues.
 */
@FunctionalInterface
public interface PeerResolver {
    /**
     * Returns the peers to request {@code path} from, without this node; empty while the members are unknown.
     * {@code origin} is the node that put the file.
     */
    List<NodeId> candidates(NodeId origin, FilePath path);
}
