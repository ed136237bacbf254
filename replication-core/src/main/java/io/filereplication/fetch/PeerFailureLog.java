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
 * Logs when a peer begins to fail and when it recovers, but not each failure in between. If a peer flaps, each kind of
 * failure is logged at most once per {@link NodeLog#SUMMARY_INTERVAL}. Thread-safe, bounded.
 */
final class PeerFailureLog {
    private static final Logger LOG = LoggerFactory.getLogger(PeerFailureLog.class);
    private static final int MAX_PEERS = 1_024;

    /** The last logged failure of a peer. {@code isOngoing} is true until the peer recovers. */
    private record LoggedFailure(Condition condition, long atNanos, boolean isOngoing) {}

    private final NodeLog log;
    private final Ticker ticker;
    /** Guarded by this. */
    private final Map<NodeId, LoggedFailure> lastLogged = new HashMap<>();

    PeerFailureLog(NodeLog log, Ticker ticker) {
        this.log = log;
        this.ticker = ticker;
    }

    void unreachable(NodeId peer, String reason) {
        if (shouldLog(peer, Condition.UNREACHABLE)) {
            log.info(LOG, "cannot reach {}: {} (not logged again until the peer answers)", peer, reason);
        }
    }

    void proofFailed(NodeId peer, String reason) {
        if (shouldLog(peer, Condition.RESTING)) {
            log.warn(
                    LOG,
                    "authentication with {} failed and is retried once a minute. Unless a new node has its address, check that both nodes have the same secret, cluster name and group. Reason: {}",
                    peer,
                    reason);
        }
    }

    void responded(NodeId peer) {
        if (markRecovered(peer)) {
            log.info(LOG, "{} answers again", peer);
        }
    }

    private synchronized boolean shouldLog(NodeId peer, Condition condition) {
        LoggedFailure last = lastLogged.get(peer);
        long now = ticker.nanoTime();
        if (last == null ? lastLogged.size() >= MAX_PEERS : last.isOngoing && last.condition == condition) {
            return false;
        }
        // An authentication failure right after an outage is logged at once: the peer may have restarted with a wrong
        // secret.
        boolean isWorse = last != null && last.condition == Condition.UNREACHABLE && condition == Condition.RESTING;
        if (last != null && !isWorse && now - last.atNanos < NodeLog.SUMMARY_INTERVAL.toNanos()) {
            return false; // if the failure lasts, it is logged later
        }
        lastLogged.put(peer, new LoggedFailure(condition, now, true));
        return true;
    }

    private synchronized boolean markRecovered(NodeId peer) {
        LoggedFailure last = lastLogged.get(peer);
        if (last == null || !last.isOngoing) {
            return false;
        }
        lastLogged.put(peer, new LoggedFailure(last.condition, last.atNanos, false));
        return true;
    }
}
