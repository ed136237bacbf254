package io.filereplication.serve;

import io.filereplication.wire.RefusalCode;
import java.util.Map;

/**
 * Counters of one peer, as seen by the server.
 *
 * @param transfers responses being sent now
 * @param sessions current proven sessions
 * @param requests authenticated requests since the start
 * @param files complete or partial files sent
 * @param bytes file bytes sent
 * @param refusals rejections of files and of entire requests, by reason
 */
public record PeerServeStats(
        int transfers, int sessions, long requests, long files, long bytes, Map<RefusalCode, Long> refusals) {
    public PeerServeStats {
        refusals = Map.copyOf(refusals);
    }
}
