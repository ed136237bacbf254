package io.filereplication.store;

import io.filereplication.FileEntry;
import io.filereplication.Sha256;
import java.time.Instant;
import java.util.Collection;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Predicate;

/**
 * Recognizes moves. The log has a move as a delete and a put, which keeps the content and the creation time. A copy or
 * a new file of the same content has a later creation time.
 *
 * <p>A move operation in the log would need a new log format, and would not help a node that installs a snapshot.
 */
public final class MoveDetector {
    private MoveDetector() {}

    private record Identity(Sha256 sha256, Instant createdAt) {
        Identity(FileEntry entry) {
            this(entry.sha256(), entry.createdAt());
        }
    }

    /**
     * Returns a predicate that tells if an entry of {@code old} was moved, which means that it reappears in
     * {@code arrived}. If more identical files were removed than added, the moves are ambiguous, and none of those
     * files counts as moved.
     */
    public static Predicate<FileEntry> among(Collection<FileEntry> old, Collection<FileEntry> arrived) {
        if (old.isEmpty() || arrived.isEmpty()) {
            return entry -> false;
        }
        Map<Identity, Integer> missing = new HashMap<>();
        old.forEach(entry -> missing.merge(new Identity(entry), 1, Integer::sum));
        arrived.forEach(entry -> missing.computeIfPresent(new Identity(entry), (identity, count) -> count - 1));
        return entry -> missing.getOrDefault(new Identity(entry), 1) <= 0;
    }
}
