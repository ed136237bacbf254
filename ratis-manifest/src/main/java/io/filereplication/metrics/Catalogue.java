package io.filereplication.metrics;

import static io.filereplication.metrics.Metric.counter;
import static io.filereplication.metrics.Metric.counters;
import static io.filereplication.metrics.Metric.durations;
import static io.filereplication.metrics.Metric.fraction;
import static io.filereplication.metrics.Metric.gauge;
import static io.filereplication.metrics.Metric.gauges;
import static io.filereplication.metrics.Metric.rate;

import io.filereplication.NodeId;
import io.filereplication.pull.PeerPullStats;
import io.filereplication.pull.PullNumber;
import io.filereplication.serve.PeerServeStats;
import io.filereplication.status.NodeHealth;
import io.filereplication.wire.ProofFailure;
import io.filereplication.wire.RefusalCode;
import java.util.Arrays;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.ToLongFunction;
import java.util.stream.Stream;

/** All metrics of a group, in display order. */
public final class Catalogue {
    private static final double MILLIS_PER_SECOND = 1e3;
    private static final List<String> PEER = List.of("peer");
    private static final List<RefusalCode> REFUSALS = List.of(RefusalCode.values());

    /** Metrics that show if the node is ready and healthy. */
    private static final List<Metric> READINESS = List.of(
            gauge(
                    "fully_caught_up",
                    "1 if this node is ready: it follows the log, its disks work, and it has the files that were missing at its start",
                    "Investigate if it stays 0 for longer than the transfer of the missing files takes",
                    r -> r.readiness().fullyCaughtUp() ? 1 : 0),
            health(
                    NodeHealth.STALE_SECONDS,
                    "How long this node has lacked a committed change, or has not followed the log",
                    "Page if it exceeds both the time that readers can wait and the transfer time of the largest file"),
            health(
                    NodeHealth.DISK_FAILING,
                    "1 while a disk of this node hangs or fails",
                    "Page if it is 1: the status has the error"),
            health("log_stalled_seconds", "How long log entries have waited without any being written", ""),
            health("apply_stalled_seconds", "How long committed entries have waited with none applied", ""),
            health("fetch_stalled_seconds", "How long files have been missing without any bytes arriving", ""),
            health(
                    "publish_stalled_seconds",
                    "How long complete files or deletes have waited without any taking effect",
                    ""),
            gauge(
                    "catch_up_completed",
                    "1 if a scan has finished since the process started",
                    "Investigate if it stays 0 for minutes after a start",
                    r -> r.readiness().catchUpCompleted() ? 1 : 0),
            gauge(
                    "caught_up_index",
                    "This node has every wanted file of the manifest up to this log index; -1 if unknown",
                    r -> r.readiness().caughtUpIndex()),
            gauge(
                    "problem",
                    "1 if this node removes no files because they belong to a different history from the manifest. For other problems, see `problems`",
                    "Page if it is 1: the Raft directory was lost, or the storage root belongs to another cluster. The status says which",
                    r -> r.readiness().problem() ? 1 : 0),
            gauges(
                    "problems",
                    List.of("code"),
                    "Problems in this node's status. A code without a problem has no series",
                    "Investigate if one lasts: the runbook has the steps for each code",
                    r -> byKind(
                            r.readiness().problems(), r.readiness().problems().keySet(), List.of())),
            gauge(
                    "network_unprotected",
                    "1 if the Raft port or another port of Ratis has no mutual TLS",
                    "Investigate if it is 1, and check that this is intended",
                    r -> r.networkUnprotected() ? 1 : 0));

    /** Metrics of the group's members, and of this node's process. */
    private static final List<Metric> MEMBERS = List.of(
            gauge("leader", "1 if this node is the leader", r -> r.members().isLeader() ? 1 : 0),
            gauge(
                    "has_leader",
                    "1 if this node leads or follows a leader",
                    "Page if it is 0 on every node: writes have stopped",
                    r -> r.members().hasLeader() ? 1 : 0),
            gauge(
                    "writes_failing",
                    "1 if the writes or linearizable reads of this node have failed for 10 to 20 s",
                    "Page if it is 1: the status has the cause",
                    r -> r.members().writesFail() ? 1 : 0),
            gauge("voters", "Voters of the group", r -> r.members().voters()),
            gauge(
                    "voters_responding",
                    "Voters that have responded to this node within 25 s, including this node",
                    "Page if one more failure would leave no majority",
                    r -> r.members().votersResponding()),
            gauges(
                    "member_responding",
                    PEER,
                    "1 for each other member that has responded to this node within 25 s, and has the same history",
                    "Investigate if it is 0 on every node: the member is down",
                    r -> byPeer(r.members().responding(), responds -> responds ? 1 : 0)),
            gauge(
                    "members_differ",
                    "1 if the file group and the application's group have different members",
                    "Investigate if it stays 1, and do not switch off any server meanwhile: the status has the cause",
                    r -> r.members().differ() ? 1 : 0),
            gauge(
                    "disk_free_bytes",
                    "Free space on the disk of the files",
                    "Investigate if it is less than a tenth of the disk",
                    r -> r.host().freeBytes()),
            gauge("disk_bytes", "Size of the disk of the files", r -> r.host().diskBytes()),
            gauge(
                    "trash_files",
                    "Deleted and replaced files that this node can restore",
                    r -> r.host().trashFiles()),
            gauge(
                    "trash_bytes",
                    "Size of the files in the trash",
                    "Investigate if the disk is low: emptying the trash frees this much",
                    r -> r.host().trashBytes()),
            gauge(
                    "trash_max_bytes",
                    "Limit of the trash's size; 0 if the trash is off",
                    r -> r.host().trashMaxBytes()),
            fraction(
                    "trash_oldest_age_seconds",
                    "Time since the oldest file in the trash was deleted or replaced; 0 if there is none",
                    "Investigate if files leave the trash early: deletes can be undone only this far back",
                    r -> r.host().trashOldestAgeMillis() / MILLIS_PER_SECOND),
            counter(
                    "trash_early_files",
                    "Files that left the trash early, because the trash or the disk was full",
                    "Investigate if it grows: these files cannot be restored on this node",
                    r -> r.host().trashEarlyFiles()),
            gauges(
                    "build_info",
                    List.of("version"),
                    "Always 1; the label has the release of this node",
                    "",
                    r -> Map.of(List.of(r.host().version()), 1L)));

    /** {@link PullNumber} has the names and descriptions. Times are converted to seconds here. */
    private static final List<Metric> PULL_NUMBERS =
            Arrays.stream(PullNumber.values()).map(Catalogue::metric).toList();

    private static final List<Metric> PULL = List.of(
            rate(
                    "pulled_per_second",
                    "Files of other nodes published here per second",
                    r -> r.pull().get(PullNumber.PULLED)),
            rate(
                    "pulled_bytes_per_second",
                    "Bytes received from peers per second",
                    r -> r.pull().get(PullNumber.PULLED_BYTES)),
            counters(
                    "pull_rejected",
                    List.of("kind"),
                    "Forged or out-of-order messages, by kind",
                    "Page if it grows: somebody between the nodes changes, repeats or forges messages",
                    r -> byKind(r.rejections(), r.rejections().keySet(), List.of())),
            durations(
                    "registered_to_published_seconds",
                    "Time from when this node learns of another node's new file until the file is published here",
                    "Page if high quantiles are too long for readers that depend on fresh files",
                    r -> r.pulling().registeredToPublished()),
            durations(
                    "queue_wait_seconds",
                    "Time that a pull waited for a worker",
                    "",
                    r -> r.pulling().queueWait()),
            durations(
                    "fetch_seconds",
                    "Duration of one fetch from a peer, including failures",
                    "",
                    r -> r.pulling().fetch()),
            durations(
                    "verify_seconds",
                    "Time to hash bytes that were already here",
                    "",
                    r -> r.pulling().verify()),
            durations(
                    "publish_seconds",
                    "Time for fsync and rename of a verified file",
                    "Investigate if it grows: the disk is slow or busy",
                    r -> r.pulling().publish()),
            counters(
                    "pull_peer_files",
                    PEER,
                    "Complete files received from each member",
                    "",
                    r -> byPeer(r.pull().peers(), PeerPullStats::files)),
            counters(
                    "pull_peer_bytes",
                    PEER,
                    "Verified bytes received from each member",
                    "",
                    r -> byPeer(r.pull().peers(), PeerPullStats::bytes)),
            counters(
                    "pull_peer_failures",
                    List.of("peer", "reason"),
                    "Files that each member failed to send, by reason",
                    "Investigate if checksum_mismatch, authentication or unsupported_version is above 0 for a member",
                    Catalogue::failures));

    /**
     * The names are those of {@link io.filereplication.serve.ServeStats#toMap()} with the prefix {@code serve_}.
     * Reasons and kinds are labels.
     */
    private static final List<Metric> SERVE = List.of(
            gauge(
                    "serve_paused",
                    "1 if this node's application has paused serving",
                    "Investigate if nobody intended the pause: this node tells its peers that it is busy",
                    r -> r.serve().paused() ? 1 : 0),
            gauge(
                    "serve_transfers",
                    "Responses that are being sent",
                    "Investigate if it stays at file.replication.serve.transfers: this node rejects further requests as busy",
                    r -> r.serve().transfers()),
            gauge(
                    "serve_sessions_proven",
                    "Authenticated sessions of members",
                    r -> r.serve().provenSessions()),
            gauge(
                    "serve_sessions_unproven",
                    "New sessions that are not authenticated yet",
                    r -> r.serve().unprovenSessions()),
            counter(
                    "serve_requests",
                    "Requests of authenticated peers",
                    r -> r.serve().requests()),
            counter("serve_files", "Whole or partial files sent", r -> r.serve().files()),
            counter("serve_bytes", "File bytes sent", r -> r.serve().bytes()),
            rate(
                    "serve_bytes_per_second",
                    "File bytes sent per second",
                    r -> r.serve().bytes()),
            counter(
                    "serve_waits",
                    "Messages that asked a peer to wait",
                    r -> r.serve().waits()),
            counter(
                    "serve_stalled_readers",
                    "Responses aborted because the peer stopped reading",
                    "Investigate if it grows: a peer or its connection hangs",
                    r -> r.serve().stalledReaders()),
            counter(
                    "serve_hellos",
                    "Handshakes with a genuine hello, including those that opened no session",
                    r -> r.serve().hellos()),
            counter(
                    "serve_unanswered",
                    "Messages that got no response because too many handshakes or rejections were in progress",
                    "Investigate if it grows: somebody floods the data port, or a peer reads its responses too slowly",
                    r -> r.serve().unanswered()),
            counter(
                    "serve_unserved",
                    "Messages for groups that this node does not serve (yet); the number is the same in each group",
                    "Investigate if it grows for minutes: a peer asks for a group that is not here, or somebody attacks the port",
                    r -> r.serve().unserved()),
            counters(
                    "serve_auth_failure",
                    List.of("kind"),
                    "Messages that failed authentication, by kind",
                    "Page if it grows outside a rotation or a restart: a peer has a wrong secret, or somebody attacks the port",
                    r -> byKind(r.serve().authFailures(), ProofFailure.ofServers(), List.of())),
            counters(
                    "serve_refused",
                    List.of("reason"),
                    "Rejected files and requests of authenticated peers, by reason",
                    "Investigate if not_member grows: a node outside the group still asks for files",
                    r -> byKind(r.serve().refusals(), REFUSALS, List.of())),
            gauges(
                    "serve_peer_transfers",
                    PEER,
                    "Responses that are being sent to each peer",
                    "",
                    r -> byPeer(r.serve().peers(), PeerServeStats::transfers)),
            gauges(
                    "serve_peer_sessions",
                    PEER,
                    "Authenticated sessions of each peer",
                    "",
                    r -> byPeer(r.serve().peers(), PeerServeStats::sessions)),
            counters(
                    "serve_peer_requests",
                    PEER,
                    "Requests of each peer",
                    "",
                    r -> byPeer(r.serve().peers(), PeerServeStats::requests)),
            counters(
                    "serve_peer_files",
                    PEER,
                    "Whole or partial files sent to each peer",
                    "",
                    r -> byPeer(r.serve().peers(), PeerServeStats::files)),
            counters(
                    "serve_peer_bytes",
                    PEER,
                    "File bytes sent to each peer",
                    "",
                    r -> byPeer(r.serve().peers(), PeerServeStats::bytes)),
            counters(
                    "serve_peer_refused",
                    List.of("peer", "reason"),
                    "Rejected files and requests of each peer, by reason",
                    "",
                    Catalogue::refusalsByPeer));

    /** Metrics of the manifest and its snapshots. */
    private static final List<Metric> MANIFEST = List.of(
            gauge("manifest_entries", "Registered files", "", r -> r.manifest().count()),
            gauge(
                    "manifest_bytes",
                    "Total size of the registered files",
                    "",
                    r -> r.manifest().bytes()),
            gauge(
                    "manifest_applied_index",
                    "Index of the last log entry that the manifest has applied, or -1",
                    r -> r.manifest().appliedIndex()),
            gauge(
                    "manifest_stopped",
                    "1 if this node stopped applying the log because an entry needs a newer release",
                    "Page if it is 1: upgrade this node. It serves its files meanwhile, and continues after the upgrade",
                    r -> r.manifest().stopped() != null ? 1 : 0),
            gauge(
                    "manifest_format",
                    "Newest enabled format of log entries",
                    r -> r.manifest().enabledFormat()),
            counter(
                    "manifest_log_entries",
                    "Log entries applied one by one",
                    r -> r.manifest().entriesApplied()),
            counter(
                    "manifest_changes",
                    "Changes that took effect",
                    r -> r.manifest().changesDone()),
            rate(
                    "manifest_changes_per_second",
                    "Changes that took effect per second",
                    r -> r.manifest().changesDone()),
            counter(
                    "manifest_changes_refused",
                    "Changes rejected because they conflict or are invalid",
                    r -> r.manifest().changesRefused()),
            counter(
                    "manifest_changes_expired",
                    "Changes that reached the log after their round had ended; they are retried",
                    r -> r.manifest().changesExpired()),
            counter(
                    "manifest_entries_without_effect",
                    "Late or repeated log entries, which changed nothing",
                    r -> r.manifest().entriesWithoutEffect()),
            counter(
                    "manifest_unreadable_entries",
                    "Malformed log entries, which changed nothing",
                    "Investigate each one: another program writes to the log of this group",
                    r -> r.manifest().unreadableEntries()),
            counter(
                    "manifest_listener_failures",
                    "Exceptions thrown by listeners of the manifest",
                    "Investigate each one: the log has the exception",
                    r -> r.manifest().listenerFailures()),
            counter(
                    "manifest_replacements",
                    "How often a snapshot replaced the manifest while this node was running",
                    r -> r.manifest().replacements()),
            gauge(
                    "snapshot_index",
                    "Log index of the newest snapshot on disk, or -1",
                    r -> r.snapshots().newestIndex()),
            gauge(
                    "snapshot_installed_index",
                    "Log index of the last snapshot received from the leader, or -1",
                    r -> r.snapshots().installedIndex()),
            gauge(
                    "snapshot_loaded_index",
                    "Log index of the last loaded snapshot, or -1",
                    r -> r.manifest().loadedSnapshotIndex()),
            counter(
                    "snapshot_failures",
                    "Snapshots that could not be written",
                    "Page if it grows: the log is not purged any more and fills its disk",
                    r -> r.snapshots().failures()));

    /** Metrics of the log entries that this node proposes. */
    private static final List<Metric> CLIENT = List.of(
            counter(
                    "client_proposals",
                    "Log entries that this node has proposed",
                    r -> r.client().proposals()),
            counter(
                    "client_proposal_failures",
                    "Proposals that were rejected or got no reply; they are sent again",
                    "Page if it grows for minutes: this node cannot reach a leader of the group",
                    r -> r.client().failures()),
            gauge(
                    "client_proposals_in_flight",
                    "Proposals that are waiting for a reply",
                    r -> r.client().inFlight()),
            durations(
                    "client_proposal_seconds",
                    "Time from a proposal to its reply, including failures",
                    "",
                    r -> r.client().latency()));

    private static final List<Metric> SHIPPING = SnapshotMetrics.DEFINITIONS.stream()
            .map(each -> each.isCounter()
                    ? Metric.counter(each.name(), each.meaning(), each.act(), seen -> each.value(seen.shipping()))
                    : Metric.gauge(each.name(), each.meaning(), each.act(), seen -> each.value(seen.shipping())))
            .toList();

    private static final List<Metric> S3 = List.of(new Metric.Numbers(
            new Metric.Description(
                    "s3_requests",
                    Metric.Kind.COUNTER,
                    List.of("operation", "status"),
                    "Requests of the S3 endpoint, by operation and HTTP status",
                    "Investigate if the status 500 or 503 grows: the client's error says why"),
            Observation::s3Requests));

    private static final List<Metric> ALL = Stream.of(
                    READINESS, MEMBERS, PULL_NUMBERS, PULL, SERVE, MANIFEST, SHIPPING, CLIENT, S3)
            .flatMap(List::stream)
            .toList();

    private Catalogue() {}

    private static Metric health(String name, String meaning, String act) {
        return gauge(name, meaning, act, r -> r.readiness().health().getOrDefault(name, 0L));
    }

    /** All metrics. Their names are unique. */
    public static List<Metric> all() {
        return ALL;
    }

    private static Metric metric(PullNumber number) {
        String name = number.documentedName();
        String inSeconds = name.replaceFirst("_at$", "_timestamp_seconds").replaceFirst("_ms$", "_seconds");
        if (!inSeconds.equals(name)) {
            return fraction(
                    inSeconds, number.meaning(), number.act(), r -> r.pull().get(number) / MILLIS_PER_SECOND);
        }
        return number.onlyGrows()
                ? counter(name, number.meaning(), number.act(), r -> r.pull().get(number))
                : gauge(name, number.meaning(), number.act(), r -> r.pull().get(number));
    }

    private static <T> Map<List<String>, Number> byPeer(Map<NodeId, T> peers, ToLongFunction<T> value) {
        Map<List<String>, Number> numbers = new HashMap<>();
        peers.forEach((peer, stats) -> numbers.put(List.of(peer.value()), value.applyAsLong(stats)));
        return numbers;
    }

    private static Map<List<String>, Number> failures(Reading reading) {
        Map<List<String>, Number> numbers = new HashMap<>();
        reading.pull()
                .peers()
                .forEach((peer, stats) -> stats.failures()
                        .forEach((kind, count) -> numbers.put(List.of(peer.value(), kind.documentedName()), count)));
        return numbers;
    }

    private static Map<List<String>, Number> refusalsByPeer(Reading reading) {
        Map<List<String>, Number> numbers = new HashMap<>();
        reading.serve()
                .peers()
                .forEach((peer, stats) -> numbers.putAll(byKind(stats.refusals(), REFUSALS, List.of(peer.value()))));
        return numbers;
    }

    /** Includes kinds with the value 0, so that the first occurrence is visible as growth. */
    private static <K extends Enum<K>> Map<List<String>, Number> byKind(
            Map<K, Long> counts, Collection<K> kinds, List<String> labelsBefore) {
        Map<List<String>, Number> numbers = new HashMap<>();
        for (K kind : kinds) {
            Stream<String> label = Stream.of(kind.name().toLowerCase(Locale.ROOT));
            numbers.put(Stream.concat(labelsBefore.stream(), label).toList(), counts.getOrDefault(kind, 0L));
        }
        return numbers;
    }
}
