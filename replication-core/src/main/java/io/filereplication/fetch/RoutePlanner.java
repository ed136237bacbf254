package io.filereplication.fetch;

import io.filereplication.FileEntry;
import io.filereplication.NodeId;
import java.util.List;

/**
 * Chooses the sources of each fetch, so that the load spreads over the links of all members. The first strategy that
 * applies to a file gives it its {@link Route}:
 *
 * <ol>
 *   <li>A node that catches up starts at the least busy member, and takes the {@link Stripes} of a large file from all.
 *   <li>The few small files of a hold request come from the nearest relay if the {@link HoldRouter} finds that the
 *       origin's link is the limit, and otherwise from the origin.
 *   <li>A new large file, or a batch of small ones, comes from the nearest relay of its {@link Chain}. A relay that
 *       loses one of the {@link Races} is left out.
 *   <li>Any other file comes from the resolver's peers in their order, or from its origin if it is not registered yet.
 *       The other strategies fall back to these peers too.
 * </ol>
 *
 * <p>Thread-safe. Never blocks.
 */
public interface RoutePlanner {
    /** Has only the last strategy, for an application that supplies its own resolver. */
    RoutePlanner RESOLVER_ONLY =
            files -> files.stream().<Route>map(file -> file::candidates).toList();

    /** The reason for a fetch. */
    enum Purpose {
        CATCH_UP,
        /** One of the few small files that a hold request has started at once. */
        HOLD_AT_ONCE,
        QUEUED_HOLD,
        NEW_ENTRY
    }

    /** A file to fetch. {@code candidates} are the peers of the last strategy. */
    record Wanted(FileEntry entry, Purpose purpose, long queuedNanos, List<NodeId> candidates) {}

    /** Returns a route for each file of one worker's job. Release those of a catch-up when the job has ended. */
    List<Route> plan(List<Wanted> files);

    /** Returns true if small files of this total size, beginning with {@code first}, would arrive in about a second. */
    default boolean arrivesQuickly(FileEntry first, long bytes) {
        return false;
    }
}
