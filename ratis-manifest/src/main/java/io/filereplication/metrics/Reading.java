package io.filereplication.metrics;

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
 * @param networkUnprotected true if this node listens beyond loopback without mutual TLS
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
        boolean networkUnprotected) {
    /** Creates a reading of a group whose snapshots Ratis transfers. */
    public Reading(
            PullerStats pull,
            PullLatencies.Counts pulling,
            Map<ProofFailure, Long> rejections,
            Readiness readiness,
            ManifestStatistics manifest,
            Snapshots snapshots,
            ServeStats serve,
            ClientNumbers client,
            boolean networkUnprotected) {
        this(
                pull,
                pulling,
                rejections,
                readiness,
                manifest,
                snapshots,
                SnapshotMetrics.Numbers.NONE,
                serve,
                client,
                networkUnprotected);
    }

    /**
     * The readiness of this node, as reported by the puller.
     *
     * @param problem true if the node removes no files, because they belong to another history than the manifest
     */
    public record Readiness(boolean fullyCaughtUp, boolean catchUpCompleted, long caughtUpIndex, boolean problem) {}

    /**
     * Statistics of the manifest's snapshots.
     *
     * @param newestIndex index of the newest snapshot on disk, or -1
     * @param installedIndex index of the last snapshot that the leader sent, or -1
     * @param failures number of snapshots that could not be written
     */
    public record Snapshots(long newestIndex, long installedIndex, long failures) {}
}
