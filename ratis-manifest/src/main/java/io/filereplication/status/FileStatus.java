package io.filereplication.status;

import io.filereplication.Lsn;
import io.filereplication.NodeId;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * The state of one file on one node.
 *
 * @param id the node
 * @param appliedIndex index of the last log entry that its manifest has applied, or -1
 * @param registered the content that its manifest has, or null
 * @param held the content of which the node has a copy, or null. The registered content counts only if the copy is
 *     verified
 */
public record FileStatus(
        NodeId id,
        long appliedIndex,
        @Nullable Lsn registered,
        @Nullable Lsn held) {
    public FileStatus {
        Objects.requireNonNull(id, "id");
    }

    /**
     * Returns true if this content is registered on the node and the node has a verified copy. A copy alone is not
     * enough: it may come from an older log, in which the same position had other content.
     */
    public boolean holds(Lsn contentLsn) {
        return contentLsn.equals(held) && contentLsn.equals(registered);
    }
}
