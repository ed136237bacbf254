package io.filereplication.metrics;

import io.filereplication.NodeId;
import io.filereplication.Problem;
import io.filereplication.manifest.ManifestStatistics;
import io.filereplication.pull.PullerStats;
import io.filereplication.serve.ServeStats;
import io.filereplication.wire.ProofFailure;
import java.util.Map;

/**
 * The statistics of all components of a group at one moment.
 *
 * @param pulling durations of the steps of pulls
 * @param rejections forged or misplaced messages of peers, by kind
 * @param shipping statistics of the snapshots that are transferred as files
 * @param networkUnprotected true if a port of Ratis has no mutual TLS
 */
public record Reading(
        PullerStats pull,
        PullLatencies.Counts pulling,
        Map<ProofFailure, Long> rejections,
        Readiness readiness,
        ManifestStatistics manifest,
        Snapshots snapshots,
        SnapshotMetrics.Numbers shipping,
        ServeStats serve,
        ClientNumbers client,
        boolean networkUnprotected,
        Members members,
        Host host) {
    /**
     * The group as this node sees it.
     *
     * @param votersResponding includes this node, if it is a voter
     * @param responding for each other member, true if it has replied lately
     * @param writesFail true while the writes of this node fail
     * @param differ true while the members differ from those of the application's group
     */
    public record Members(
            boolean isLeader,
            boolean hasLeader,
            int voters,
            int votersResponding,
            Map<NodeId, Boolean> responding,
            boolean writesFail,
            boolean differ) {}

    /**
     * The build of this node, the disk of its files, and its trash. Both sizes of the disk are 0 until they are known.
     */
    public record Host(
            String version,
            long freeBytes,
            long diskBytes,
            long trashFiles,
            long trashBytes,
            long trashMaxBytes,
            long trashOldestAgeMillis,
            long trashEarlyFiles) {}

    /**
     * The readiness of this node, as reported by the puller.
     *
     * @param problem true if the node removes no files, because they belong to a different history from the manifest
     * @param problems the number of problems for each code that the status has
     * @param health the metrics of the node's progress, by name
     */
    public record Readiness(
            boolean fullyCaughtUp,
            boolean catchUpCompleted,
            long caughtUpIndex,
            boolean problem,
            Map<Problem.Code, Long> problems,
            Map<String, Long> health) {}

    /**
     * Statistics of the manifest's snapshots.
     *
     * @param newestIndex index of the newest snapshot on disk, or -1
     * @param installedIndex index of the last snapshot that the leader sent, or -1
     * @param failures number of snapshots that could not be written
     */
    public record Snapshots(long newestIndex, long installedIndex, long failures) {}
}
