package io.filereplication.fetch;

import io.filereplication.NodeId;
import io.filereplication.PrefixDigests;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.OptionalDouble;
import org.jspecify.annotations.Nullable;

/**
 * Divides one file among peers that have all of it. Each range goes to the peer that would deliver it first, so each
 * peer's share follows its speed, and a very slow peer gets none. Used by one thread.
 */
public final class Stripes {
    private static final long CHUNK = PrefixDigests.CHUNK_BYTES;
    private static final int MAX_PEERS = 64;
    private static final int SPARE_CHUNKS = 8;
    /**
     * A late range is reassigned when an idle peer could have sent it this many times, but not before
     * {@link #MIN_OVERDUE}.
     */
    private static final int OVERDUE_FACTOR = 4;

    private static final long MIN_OVERDUE = Duration.ofMillis(500).toNanos();
    /**
     * At each assignment, the estimated time per byte of every idle peer is multiplied by this factor, so that a slow
     * peer is eventually tried again.
     */
    private static final double IDLE_DECAY = 0.995;

    private static final class Share {
        /** The time per byte that this fetch gets of the peer's link; 0 until its first range has arrived. */
        double nanosPerByte;

        long outstandingBytes;
        /** The time from which the peer could work on its oldest outstanding range. */
        long sinceNanos;
    }

    private final Map<NodeId, Share> shares = new LinkedHashMap<>();
    /** The peers that are left out until their pause is over. */
    private final Map<NodeId, PeerRecord> paused = new LinkedHashMap<>();

    private final NodeId first;
    private NodeId sender;
    private int requestBytes;
    private long windowBytes;

    private Stripes(NodeId first, List<NodeId> others) {
        this.first = first;
        sender = first;
        shares.put(first, new Share());
        others.stream()
                .filter(peer -> !peer.equals(first))
                .limit(MAX_PEERS - 1)
                .forEach(peer -> shares.putIfAbsent(peer, new Share()));
    }

    /**
     * Returns the stripes for a fetch of {@code missingBytes} from {@code first}, or null if other peers would not
     * help, for example because one request fetches the bytes.
     */
    public static @Nullable Stripes of(NodeId first, List<NodeId> others, long missingBytes) {
        boolean hasOthers = others.stream().anyMatch(peer -> !peer.equals(first));
        return hasOthers && missingBytes > BufferLimits.FULL.requestBytes() ? new Stripes(first, others) : null;
    }

    /** The peer that sent the latest chunk, good or bad. */
    public NodeId sender() {
        return sender;
    }

    void sends(NodeId peer) {
        sender = peer;
    }

    /** Returns true if all peers except the first are permanently excluded. */
    boolean hasOnlyFirst() {
        return paused.isEmpty() && shares.size() == 1 && shares.containsKey(first);
    }

    /**
     * Sets how many bytes may be requested ahead. A wide window has at least one chunk for each peer, plus spare chunks
     * because ranges arrive unevenly.
     */
    void setWindow(boolean isWide, int requestBytes) {
        this.requestBytes = requestBytes;
        windowBytes = isWide ? Math.max(3L * requestBytes, (shares.size() + SPARE_CHUNKS) * CHUNK) : 2L * requestBytes;
    }

    /** All requested ranges lie within this many bytes after the end of the partial file. */
    long windowBytes() {
        return windowBytes;
    }

    /** The size of a range: if possible, each peer has two in the window, so that its link never idles. */
    long rangeBytes() {
        long chunks = windowBytes / CHUNK / (2L * Math.max(1, shares.size()));
        return Math.min(requestBytes, Math.max(1, chunks) * CHUNK);
    }

    /** Returns the peer for the next range; null if none is left. */
    @Nullable
    NodeId assign(long bytes, long now) {
        for (NodeId peer : List.copyOf(paused.keySet())) {
            if (!shares.isEmpty() && !Objects.requireNonNull(paused.get(peer)).isPaused()) {
                paused.remove(peer);
                shares.put(peer, new Share());
            }
        }
        OptionalDouble fastest = shares.values().stream()
                .mapToDouble(share -> share.nanosPerByte)
                .filter(measured -> measured > 0)
                .min();
        Map.Entry<NodeId, Share> best = null;
        double earliest = Double.MAX_VALUE;
        for (Map.Entry<NodeId, Share> each : shares.entrySet()) {
            Share share = each.getValue();
            double nanosPerByte = share.nanosPerByte > 0 ? share.nanosPerByte : fastest.orElse(1);
            // Estimates when the peer would finish. The time already spent on its oldest range lowers the estimate,
            // until that range is overdue; from then on it raises the estimate.
            long spent = share.outstandingBytes > 0 && fastest.isPresent() ? now - share.sinceNanos : 0;
            double nanos = share.outstandingBytes * nanosPerByte + Math.abs(bytes * nanosPerByte - spent);
            if (nanos < earliest) {
                earliest = nanos;
                best = each;
            }
            share.nanosPerByte *= share.outstandingBytes == 0 ? IDLE_DECAY : 1;
        }
        if (best == null) {
            return null;
        }
        Share chosen = best.getValue();
        chosen.sinceNanos = chosen.outstandingBytes == 0 ? now : chosen.sinceNanos;
        chosen.outstandingBytes += bytes;
        return best.getKey();
    }

    /**
     * Records that a request is sent to an idle peer. Its speed is measured from now, so a handshake does not count.
     */
    void begins(NodeId peer, long now) {
        Objects.requireNonNull(shares.get(peer)).sinceNanos = now;
    }

    /** Records that a complete range has arrived from {@code peer}. */
    void arrived(NodeId peer, long bytes, long now) {
        Share share = Objects.requireNonNull(shares.get(peer));
        double measured = (double) Math.max(1, now - share.sinceNanos) / bytes;
        // A mean over several ranges, because two ranges of one peer share its link and often end together.
        share.nanosPerByte = share.nanosPerByte == 0 ? measured : (3 * share.nanosPerByte + measured) / 4;
        share.outstandingBytes -= bytes;
        share.sinceNanos = now;
    }

    /**
     * Returns true if a range of {@code peer} is overdue, so that the caller must reassign all its ranges. The peer's
     * speed estimate is then lowered.
     */
    boolean takeBack(NodeId peer, long bytes, long now) {
        Share late = Objects.requireNonNull(shares.get(peer));
        long waited = now - late.sinceNanos;
        boolean isOverdue = waited >= MIN_OVERDUE
                && shares.values().stream()
                        .anyMatch(other -> other.outstandingBytes == 0
                                && other.nanosPerByte > 0
                                && waited >= OVERDUE_FACTOR * other.nanosPerByte * bytes);
        if (isOverdue) {
            late.nanosPerByte = Math.max(late.nanosPerByte, (double) OVERDUE_FACTOR * waited / bytes);
            late.outstandingBytes = 0;
        }
        return isOverdue;
    }

    /** Leaves {@code peer} out of the rest of this fetch. */
    void leaveOut(NodeId peer) {
        shares.remove(peer);
    }

    /** Raises the penalty of a peer that was left out, and uses the peer again after its pause. */
    void retryAfterPause(NodeId peer, PeerRecord record, int minPenalty) {
        record.pause(minPenalty);
        paused.put(peer, record);
    }
}
