package io.filereplication.manifest;

import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/**
 * A consistent view of the manifest at one log index, readable while later entries are applied. Needs no copy and no
 * lock.
 *
 * <p>A copy of the map would double the memory, and a persistent map would slow every write. Writing the snapshot on
 * the apply thread would stall that thread for about a second per million entries.
 */
record SnapshotCut(
        ManifestCursor entries,
        List<Session> sessions,
        long round,
        @Nullable UUID history,
        int enabledFormat,
        long count) {
    long index() {
        return entries.index();
    }
}
