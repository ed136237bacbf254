package io.filereplication.serve;

import io.filereplication.NodeId;
import java.util.HashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** A non-blocking semaphore with a total limit and a limit per peer. Thread-safe. */
final class Permits {
    private final int max;
    private final int maxPerPeer;
    private final Map<NodeId, Integer> byPeer = new HashMap<>();
    private int taken;

    Permits(int max, int maxPerPeer) {
        this.max = max;
        this.maxPerPeer = maxPerPeer;
    }

    /** Returns a permit for {@code peer}, or null if none is free. The caller must close it. */
    synchronized @Nullable Permit enter(NodeId peer) {
        int ofPeer = byPeer.getOrDefault(peer, 0);
        if (taken >= max || ofPeer >= maxPerPeer) {
            return null;
        }
        taken++;
        byPeer.put(peer, ofPeer + 1);
        return new Permit(peer);
    }

    synchronized int taken() {
        return taken;
    }

    private synchronized void leave(NodeId peer) {
        taken--;
        byPeer.computeIfPresent(peer, (key, count) -> count == 1 ? null : count - 1);
    }

    /** One permit. Closing it returns the permit. Close it once. */
    final class Permit implements AutoCloseable {
        private final NodeId peer;

        private Permit(NodeId peer) {
            this.peer = peer;
        }

        @Override
        public void close() {
            leave(peer);
        }
    }
}
