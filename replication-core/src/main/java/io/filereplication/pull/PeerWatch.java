package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.NodeId;
import io.filereplication.fetch.Fetcher;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Consumer;

/**
 * Probes the peers that the waiting pulls could not reach, and retries those pulls as soon as a peer responds. Raft's
 * events cannot replace the probes, because a restarted peer replies to Raft before it serves files.
 *
 * <p>A peer may respond to each probe and still fail each fetch, so it ends a pull's pause only once per outage. Only
 * the {@link Owner} uses this class.
 */
final class PeerWatch {
    private static final Duration INTERVAL = Duration.ofSeconds(1);

    private final Owner owner;
    private final Fetcher fetcher;
    private final Collection<Pull> waiting;
    private final Consumer<Pull> retry;
    /** True while a round of probes is scheduled or running. */
    private boolean isWatching;

    /** {@code waiting} is a live view of the pulls that wait for a retry. */
    PeerWatch(PullParts parts, Collection<Pull> waiting, Consumer<Pull> retry) {
        this.owner = parts.owner();
        this.fetcher = parts.peers().fetcher();
        this.waiting = waiting;
        this.retry = retry;
    }

    /** Call this when {@code pull} begins to wait for a retry. */
    void onWaiting(Pull pull) {
        if (!isWatching && !pull.findings.unreachable().isEmpty()) {
            isWatching = true;
            owner.after(INTERVAL, this::startRound);
        }
    }

    private void startRound() {
        Map<NodeId, FileEntry> probes = new TreeMap<>();
        for (Pull pull : waiting) {
            pull.findings.unreachable().forEach(peer -> probes.putIfAbsent(peer, pull.entry));
        }
        isWatching = !probes.isEmpty();
        if (isWatching) {
            owner.work(() -> probe(probes));
        }
    }

    /** On a worker. One probe runs at a time, so that many silent peers cannot occupy the workers of the pulls. */
    private void probe(Map<NodeId, FileEntry> probes) throws InterruptedException {
        try {
            for (Map.Entry<NodeId, FileEntry> probe : probes.entrySet()) {
                boolean responds = fetcher.responds(probe.getKey(), probe.getValue());
                owner.post(() -> onProbed(probe.getKey(), responds));
            }
        } finally {
            owner.post(() -> owner.after(INTERVAL, this::startRound));
        }
    }

    private void onProbed(NodeId peer, boolean responds) {
        for (Pull pull : List.copyOf(waiting)) {
            if (!responds) {
                pull.retriedFor.remove(peer);
            } else if (pull.findings.unreachable().contains(peer) && pull.retriedFor.add(peer)) {
                retry.accept(pull);
            }
        }
    }
}
