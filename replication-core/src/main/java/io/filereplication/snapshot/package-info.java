/**
 * Downloads the snapshots of any Ratis state machine from other members.
 * {@link io.filereplication.snapshot.SnapshotDownload} decides which snapshot to fetch and from whom.
 *
 * <p><b>Place in the flow:</b> {@link io.filereplication.snapshot.SnapshotStore} has the files on this node's disk, and
 * {@code fetch} gets the missing ones.
 *
 * <p><b>Invariant:</b> a snapshot counts as ready only when all its files are verified, durable, and in their place.
 */
@io.filereplication.Internal(except = SnapshotDownload.Progress.class)
@org.jspecify.annotations.NullMarked
package io.filereplication.snapshot;
