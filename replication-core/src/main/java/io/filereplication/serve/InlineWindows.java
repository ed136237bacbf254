package io.filereplication.serve;

import io.filereplication.NodeId;
import io.filereplication.wire.Protocol;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;

/**
 * Limits the inline bytes that are in flight to each peer, like TCP's congestion window. A client cannot see the
 * progress of its request, so a request that is too large for the link would look like a dead peer. The windows also
 * bound the memory of these requests on both sides.
 *
 * <p>All groups of a server share the windows, because they share the connections. Thread-safe.
 */
final class InlineWindows {
    /** Twice the bytes of a request that took at most this long still arrive within the shortest silence limit. */
    private static final Duration QUICK = Duration.ofSeconds(1);

    /** Keeps the wasted bytes at about a tenth of a peer's traffic, even if the peer never uses inline bytes. */
    private static final int FETCHED_PER_WASTED_BYTE = 8;

    private static final int MAX_PEERS = 1_024;

    private final Map<NodeId, Window> windows = new HashMap<>();

    private static final class Window {
        long sizeBytes = Protocol.INLINE_BYTES_OF_ANY_LINK;
        long inFlightBytes;
        long bytesToSkip;
    }

    /** Returns true if the bytes fit into the window. The caller must then {@link #release} them. */
    synchronized boolean tryAcquire(NodeId peer, int bytes) {
        Window window = of(peer);
        if (window.bytesToSkip > 0) {
            window.bytesToSkip = Math.max(0, window.bytesToSkip - bytes);
            return false;
        }
        boolean fits = window.inFlightBytes + bytes <= window.sizeBytes;
        if (fits) {
            window.inFlightBytes += bytes;
        }
        return fits;
    }

    synchronized void release(NodeId peer, int bytes) {
        of(peer).inFlightBytes -= bytes;
    }

    /** Records that the peer has received and stored these bytes during one request, inline or by a fetch. */
    synchronized void onHeld(NodeId peer, long bytes, Duration elapsed) {
        Window window = of(peer);
        long proven = elapsed.compareTo(QUICK) <= 0 ? Math.max(window.sizeBytes, 2 * bytes) : 0;
        window.sizeBytes = Math.max(Protocol.INLINE_BYTES_OF_ANY_LINK, Math.min(proven, Protocol.MAX_REQUEST_BYTES));
    }

    /** Closes the window until the peer holds a file again. It may be down, paused or full, or have a filter. */
    synchronized void onNotHeld(NodeId peer) {
        of(peer).sizeBytes = 0;
    }

    /**
     * Lets the peer fetch its next files, because it may have dropped these inline bytes. A voter that is slower than
     * the quorum does so regularly: the log entry overtakes the request, and starts a fetch of the same file.
     */
    synchronized void onWasted(NodeId peer, long bytes) {
        of(peer).bytesToSkip += FETCHED_PER_WASTED_BYTE * bytes;
    }

    private Window of(NodeId peer) {
        if (windows.size() >= MAX_PEERS) {
            windows.values().removeIf(window -> window.inFlightBytes == 0);
        }
        return windows.computeIfAbsent(peer, unknown -> new Window());
    }
}
