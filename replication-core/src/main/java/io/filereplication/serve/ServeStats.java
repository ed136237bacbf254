package io.filereplication.serve;

import io.filereplication.NodeId;
import io.filereplication.wire.ProofFailure;
import io.filereplication.wire.RefusalCode;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.Locale;
import java.util.Map;

/**
 * Counters and current state of one group's server. Each number is read separately, so the numbers are not an atomic
 * snapshot.
 *
 * @param paused true if the server rejects every request as {@code busy}
 * @param transfers responses being sent now
 * @param requests authenticated requests
 * @param files complete or partial files sent
 * @param bytes file bytes sent
 * @param waits wait messages sent
 * @param stalledReaders responses aborted because the peer did not read them
 * @param hellos authentic hellos, with or without a new session
 * @param unanswered messages that got no response because too many hello responses or rejections were being written
 * @param unserved messages for groups that this node does not serve (yet); counted for the node, so equal in each group
 * @param authFailures messages that failed authentication, by kind; they got the uniform rejection or no response
 * @param refusals rejections of files and of entire requests, by reason
 * @param peers counters of each authenticated member
 * @param provenSessions sessions of authenticated members; a removed member's session counts until its next request
 * @param unprovenSessions sessions that wait for the first request of a member
 */
public record ServeStats(
        boolean paused,
        int transfers,
        long requests,
        long files,
        long bytes,
        long waits,
        long stalledReaders,
        long hellos,
        long unanswered,
        long unserved,
        Map<ProofFailure, Long> authFailures,
        Map<RefusalCode, Long> refusals,
        Map<NodeId, PeerServeStats> peers,
        int provenSessions,
        int unprovenSessions) {
    public ServeStats {
        authFailures = Map.copyOf(authFailures);
        refusals = Map.copyOf(refusals);
        peers = Map.copyOf(peers);
    }

    /** Number of messages that failed authentication, of every kind. */
    public long authFailure() {
        return sum(authFailures);
    }

    /** Number of rejections, for every reason. */
    public long refused() {
        return sum(refusals);
    }

    /**
     * Returns all numbers except those of single peers, as an unmodifiable map. Kinds and reasons that never occurred
     * have the value 0. The keys are, in this order:
     *
     * <pre>{@code
     * paused, transfers, sessions_proven, sessions_unproven, requests, files, bytes, waits, stalled_readers, hellos,
     * unanswered, unserved, refused, refused_file_not_here, refused_busy, refused_bad_offset, refused_version,
     * refused_not_member, refused_invalid_path, refused_malformed, refused_not_on_unconfirmed_root,
     * auth_failure, auth_failure_malformed,
     * auth_failure_unknown_key, auth_failure_hello_tag, auth_failure_repeated_hello, auth_failure_unknown_session,
     * auth_failure_withdrawn_secret, auth_failure_request_tag, auth_failure_repeated_counter
     * }</pre>
     */
    public Map<String, Long> toMap() {
        Map<String, Long> map = new LinkedHashMap<>();
        map.put("paused", paused ? 1L : 0L);
        map.put("transfers", (long) transfers);
        map.put("sessions_proven", (long) provenSessions);
        map.put("sessions_unproven", (long) unprovenSessions);
        map.put("requests", requests);
        map.put("files", files);
        map.put("bytes", bytes);
        map.put("waits", waits);
        map.put("stalled_readers", stalledReaders);
        map.put("hellos", hellos);
        map.put("unanswered", unanswered);
        map.put("unserved", unserved);
        map.put("refused", refused());
        for (RefusalCode code : RefusalCode.values()) {
            map.put("refused_" + name(code), refusals.getOrDefault(code, 0L));
        }
        map.put("auth_failure", authFailure());
        for (ProofFailure failure : ProofFailure.ofServers()) {
            map.put("auth_failure_" + name(failure), authFailures.getOrDefault(failure, 0L));
        }
        return Collections.unmodifiableMap(map);
    }

    private static String name(Enum<?> constant) {
        return constant.name().toLowerCase(Locale.ROOT);
    }

    private static long sum(Map<?, Long> counts) {
        return counts.values().stream().mapToLong(Long::longValue).sum();
    }
}
