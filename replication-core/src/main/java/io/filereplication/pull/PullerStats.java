package io.filereplication.pull;

import io.filereplication.NodeId;
import java.util.Arrays;
import java.util.Collections;
import java.util.EnumMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;

/**
 * The statistics of a puller. The values are read one by one, so they are not an atomic snapshot.
 *
 * @param numbers all numbers. Unmodifiable
 * @param peers the numbers of each current member, sorted by name. Unmodifiable
 */
public record PullerStats(Map<PullNumber, Long> numbers, Map<NodeId, PeerPullStats> peers) {
    public PullerStats {
        Map<PullNumber, Long> all = new EnumMap<>(PullNumber.class);
        for (PullNumber number : PullNumber.values()) {
            all.put(number, numbers.getOrDefault(number, 0L));
        }
        numbers = Collections.unmodifiableMap(all);
        peers = Collections.unmodifiableMap(new TreeMap<>(peers));
    }

    public long get(PullNumber number) {
        return numbers.getOrDefault(number, 0L);
    }

    /** The names in {@link #toMap()}, in its order. */
    public static Set<String> names() {
        return Arrays.stream(PullNumber.values())
                .map(PullNumber::documentedName)
                .collect(Collectors.toCollection(LinkedHashSet::new));
    }

    /**
     * Returns all numbers as an unmodifiable map. {@link PullNumber#meaning()} explains each. The keys are, in this
     * order:
     *
     * <pre>{@code
     * missing, unavailable, missing_bytes, oldest_missing_age_ms, without_room, blocked, paused, queue_depth,
     * in_flight, publishing, enqueued, skipped_self, skipped_local, skipped_duplicate, skipped_unwanted, superseded,
     * pulled, published_local, pulled_bytes, failed, deferred, checksum_mismatch, peer_lookup_failure,
     * file_not_on_peer, unreachable, bad_offset_server, auth_failure, storage_failure, resumed, resumed_bytes,
     * rerouted, catch_up_started_at, catch_up_completed_at, catch_up_scans, catch_up_entries_scanned,
     * catch_up_enqueued, catch_up_skipped, catch_up_in_flight, catch_up_failed, catch_up_deferred, available_index
     * }</pre>
     */
    public Map<String, Long> toMap() {
        Map<String, Long> map = new LinkedHashMap<>();
        numbers.forEach((number, value) -> map.put(number.documentedName(), value));
        return Collections.unmodifiableMap(map);
    }
}
