/**
 * The manifest: the map from path to file entry. The Raft log decides its content, and every node keeps it in memory.
 *
 * <p><b>Place in the flow:</b> between Raft's log and everything else.
 * {@link io.filereplication.manifest.ManifestStateMachine} passes committed entries and snapshots to a
 * {@link io.filereplication.manifest.Manifest}, which notifies its listeners, such as the puller, of the changes. The
 * manifest does not depend on Ratis's servers, so an application can embed it in its own state machine.
 *
 * <p><b>Invariant:</b> the manifest at a log index depends only on the log up to that index. Apply reads no clock, no
 * random number, no disk and no name of this node. An entry that this build does not understand is never skipped.
 */
@io.filereplication.Internal(
        except = {
            Manifest.class,
            ApplyOutcome.class,
            LogEntries.class,
            ManifestSnapshot.class,
            ManifestStatistics.class,
            StoppedBefore.class,
            TornLogEntries.class,
            CorruptSnapshotException.class,
            InvalidProposalException.class,
            ManifestStoppedException.class,
            UnsupportedSnapshotException.class
        })
@org.jspecify.annotations.NullMarked
package io.filereplication.manifest;
