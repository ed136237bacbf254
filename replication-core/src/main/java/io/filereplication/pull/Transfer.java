package io.filereplication.pull;

import io.filereplication.FilePath;
import io.filereplication.NodeId;
import java.util.List;

/**
 * A file of more than 1 MiB that this node is receiving. The file may not be registered yet.
 *
 * @param receivedBytes the verified bytes that are here
 * @param sources the members that have sent bytes in the current fetch, sorted by name
 */
public record Transfer(FilePath path, long sizeBytes, long receivedBytes, List<NodeId> sources) {
    public Transfer {
        sources = List.copyOf(sources);
    }
}
