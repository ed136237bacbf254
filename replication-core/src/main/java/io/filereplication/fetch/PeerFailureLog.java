package io.filereplication.fetch;

import io.filereplication.NodeId;
import io.filereplication.fetch.PeerHealth.Condition;
import io.filereplication.log.NodeLog;
import io.filereplication.time.Ticker;
import java.util.HashMap;
import java.util.Map;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Logs when a peer begins to fail and when it recovers, but not each failure in between. If a peer flaps, each kind
 * of failure is logged at most once per {@link NodeLog#SUMMARY_INTERVAL}. Thread-safe, bounded.
 */
final class PeerFailureLog {
    private static final Logger LOG = LoggerFactory.getLogger(PeerFailureLog.class);
    private static final int MAX_PEERS = 1_024;

    /** The last logged failure of a peer. {@code lasts} is true until the peer recovers. */
    private record Written(Condition condition, long atNanos, boolean lasts) {}

    private final NodeLog log;
    private final Ticker ticker;
    /** Guarded by this. */
    private final Map<NodeId, Written> written = new HashMap<>();

    PeerFailureLog(NodeLog log, Ticker ticker) {
        this.log = log;
        this.ticker = ticker;
    }

    void unreachable(NodeId peer, String why) {
        if (isNews(peer, Condition.UNREACHABLE)) {
            log.info(LOG, "cannot reach {}: {} (not logged again until the peer answers)", peer, why);
        }
    }

    void proofFailed(NodeId peer, String why) {
        if (isNews(peer, Condition.RESTING)) {
            log.warn(
                    LOG,
                    "authentication with {} failed and is retried once a minute. Check that both nodes have the same secret, cluster name and group. Reason: {}",
                    peer,
                    why);
        }
    }

    void responded(NodeId peer) {
        if (wasBad(peer)) {
            log.info(LOG, "{} answers again", peer);
        }
    }

    private synchronized boolean isNews(NodeId peer, Condition condition) {
        Written last = written.get(peer);
        long now = ticker.nanoTime();
        if (last == null ? written.size() >= MAX_PEERS : last.lasts && last.condition == condition) {
            return false;
        }
        // A peer that has restarted with a wrong secret was unreachable just before.
        boolean isWorse = last != null && last.condition == Condition.UNREACHABLE && condition == Condition.RESTING;
        if (last != null && !isWorse && now - last.atNanos < NodeLog.SUMMARY_INTERVAL.toNanos()) {
            return false; // if the failure lasts, it is logged later
        }
        written.put(peer, new Written(condition, now, true));
        return true;
    }

    private synchronized boolean wasBad(NodeId peer) {
        Written last = written.get(peer);
        if (last == null || !last.lasts) {
            return false;
        }
        written.put(peer, new Written(last.condition, last.atNanos, false));
        return true;
    }
}
