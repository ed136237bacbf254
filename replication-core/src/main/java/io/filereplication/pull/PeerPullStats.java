package io.filereplication.pull;

import io.filereplication.fetch.FetchException;
import java.util.Collections;
import java.util.EnumMap;
import java.util.Map;

/**
 * The bytes and files pulled from one peer since this process began, or since the peer became a member again.
 *
 * @param files complete files that the peer sent
 * @param bytes verified bytes that the peer sent, unfinished files included
 * @param failures how often the peer did not send a requested file, by kind. Contains every kind except cancellation.
 *     Unmodifiable
 */
public record PeerPullStats(long files, long bytes, Map<FetchException.Kind, Long> failures) {
    public PeerPullStats {
        Map<FetchException.Kind, Long> all = new EnumMap<>(FetchException.Kind.class);
        for (FetchException.Kind kind : FetchException.Kind.values()) {
            all.put(kind, failures.getOrDefault(kind, 0L));
        }
        all.remove(FetchException.Kind.CANCELLED);
        failures = Collections.unmodifiableMap(all);
    }
}
