package io.filereplication.fetch;

import io.filereplication.NodeId;
import io.filereplication.PrefixDigests;
import java.time.Duration;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.OptionalDouble;
import org.jspecify.annotations.Nullable;

/**
 * Divides one file among peers that have all of it. Each range goes to the peer that would deliver it first, so each peer's share follows
 * its speed, and a very slow peer gets none. Used by one thread.
 */
public final class Stripes {
    private static final long CHUNK = PrefixDigests.CHUNK_BYTES;
    private static final long SECOND = Duration.ofSeconds(1).toNanos();
    private static final long FIRST_PAUSE = 4 * SECOND;
    private static final long MAX_PAUSE = 64 * SECOND;
    private static final int MAX_PEERS = 64;
    private static final int SPARE_CHUNKS = 8;
    /** A smaller rest of a file is one request. */
    private static final long MIN_BYTES = RangePlan.MAX_REQUEST_BYTES;
    /** A range is taken back when an idle peer could have sent it this many times, but not before {@link #MIN_OVERDUE}. */
    private static final int OVERDUE_FACTOR = 4;

    private static final long MIN_OVERDUE = SECOND / 2;
    /** With each range that an idle peer does not get, it is assumed to be a little faster. So it is tried again some time. */
    private static final double FORGIVENESS = 0.995;

    private static final class Share {
        /** 0 until the first range has arrived. */
        double nanosPerByte;

        long owedBytes;
        /** When the peer could begin with its oldest range. */
        long sinceNanos;
    }

    private final Map<NodeId, Share> shares = new LinkedHashMap<>();
    /** When each peer that is left out gets another try, and its last pause. */
    private final Map<NodeId, Long> returns = new LinkedHashMap<>();

    private final Map<NodeId, Long> pauses = new HashMap<>();
    private final NodeId first;
    private NodeId sender;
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

    /** Returns the stripes for a fetch of {@code missingBytes} from {@code first}, or null if other peers would not help. */
    public static @Nullable Stripes of(NodeId first, List<NodeId> others, long missingBytes) {
        boolean hasOthers = others.stream().anyMatch(peer -> !peer.equals(first));
        return hasOthers && missingBytes > MIN_BYTES ? new Stripes(first, others) : null;
    }

    /** The peer that sent the latest chunk, good or bad. */
    public NodeId sender() {
        return sender;
    }

    void sends(NodeId peer) {
        sender = peer;
    }

    /** Returns true if all peers but the first are left out for good. */
    boolean hasOnlyFirst() {
        return returns.isEmpty() && shares.size() == 1 && shares.containsKey(first);
    }

    /** Sets the window of a run. A wide one has at least a chunk for each peer, and some for uneven arrivals. */
    void setWindow(boolean isWide) {
        windowBytes = isWide
                ? Math.max(3L * RangePlan.MAX_REQUEST_BYTES, (shares.size() + SPARE_CHUNKS) * CHUNK)
                : 2L * RangePlan.MAX_REQUEST_BYTES;
    }

    /** All requested ranges lie within this many bytes after the end of the partial file. */
    long windowBytes() {
        return windowBytes;
    }

    /** The size of a range: if possible, each peer has two in the window, so that its link never idles. */
    long rangeBytes() {
        long chunks = windowBytes / CHUNK / (2L * Math.max(1, shares.size()));
        return Math.min(RangePlan.MAX_REQUEST_BYTES, Math.max(1, chunks) * CHUNK);
    }

    /** Returns the peer for the next range; null if none is left. */
    @Nullable
    NodeId assign(long bytes, long now) {
        for (NodeId peer : List.copyOf(returns.keySet())) {
            if (!shares.isEmpty() && now - returns.getOrDefault(peer, now) >= 0) {
                returns.remove(peer);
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
            // The time that a peer has spent on its oldest range counts for it. Once the range is late, the time
            // counts against it.
            long spent = share.owedBytes > 0 && fastest.isPresent() ? now - share.sinceNanos : 0;
            double nanos = share.owedBytes * nanosPerByte + Math.abs(bytes * nanosPerByte - spent);
            if (nanos < earliest) {
                earliest = nanos;
                best = each;
            }
            share.nanosPerByte *= share.owedBytes == 0 ? FORGIVENESS : 1;
        }
        if (best == null) {
            return null;
        }
        Share chosen = best.getValue();
        chosen.sinceNanos = chosen.owedBytes == 0 ? now : chosen.sinceNanos;
        chosen.owedBytes += bytes;
        return best.getKey();
    }

    /** Records that a request is sent to an idle peer. Its speed is measured from now, so a handshake does not count. */
    void begins(NodeId peer, long now) {
        Objects.requireNonNull(shares.get(peer)).sinceNanos = now;
    }

    /** Records that a complete range has arrived from {@code peer}. */
    void arrived(NodeId peer, long bytes, long now) {
        Share share = Objects.requireNonNull(shares.get(peer));
        double measured = (double) Math.max(1, now - share.sinceNanos) / bytes;
        // A mean over several ranges, because two ranges of one peer share its link and often end together.
        share.nanosPerByte = share.nanosPerByte == 0 ? measured : (3 * share.nanosPerByte + measured) / 4;
        share.owedBytes -= bytes;
        share.sinceNanos = now;
    }

    /** Returns true if the file waits so long for a range of {@code peer} that others should send all its ranges. */
    boolean takeBack(NodeId peer, long bytes, long now) {
        Share late = Objects.requireNonNull(shares.get(peer));
        long waited = now - late.sinceNanos;
        boolean isOverdue = waited >= MIN_OVERDUE
                && shares.values().stream()
                        .anyMatch(other -> other.owedBytes == 0
                                && other.nanosPerByte > 0
                                && waited >= OVERDUE_FACTOR * other.nanosPerByte * bytes);
        if (isOverdue) {
            late.nanosPerByte = Math.max(late.nanosPerByte, (double) OVERDUE_FACTOR * waited / bytes);
            late.owedBytes = 0;
        }
        return isOverdue;
    }

    /** How long a peer that has failed is left out. The pause grows with each failure. */
    enum Absence {
        /** The peer is busy, or has restarted. */
        BRIEF,
        /** The peer was silent, which an overloaded machine is too. Each try of a hung peer delays the file. */
        LONG,
        FINAL;

        static Absence after(FetchException failure) {
            if (failure instanceof SilentPeerException) {
                return LONG;
            }
            return failure.kind() == FetchException.Kind.BUSY ? BRIEF : FINAL;
        }
    }

    void leaveOut(NodeId peer, Absence absence, long now) {
        shares.remove(peer);
        if (absence != Absence.FINAL) {
            long least = absence == Absence.BRIEF ? SECOND / 4 : FIRST_PAUSE;
            returns.put(
                    peer, now + pauses.merge(peer, least, (last, min) -> Math.max(min, Math.min(2 * last, MAX_PAUSE))));
        }
    }
}
