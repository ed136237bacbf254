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

    /** All numbers by their documented names, in the documented order; unmodifiable. */
    public Map<String, Long> toMap() {
        Map<String, Long> map = new LinkedHashMap<>();
        numbers.forEach((number, value) -> map.put(number.documentedName(), value));
        return Collections.unmodifiableMap(map);
    }
}
