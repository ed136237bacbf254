package io.filereplication.stream;

import io.filereplication.time.Ticker;
import java.time.Duration;

/**
 * Keeps the queue of a relay's link short. A relay gives a whole chunk to its socket just before it replies to the
 * origin and to the leader. On a slow link, these replies would wait behind the chunk, and so would the put. Sending
 * the chunk at the rate of the link takes no longer, but leaves the waiting bytes in the socket.
 *
 * <p>The pacer times one chunk without a limit, and then limits the next ones to that rate. The rate at which they
 * arrive would not do, because the link to the next member may be faster than the origin's. In doubt, the pacer takes
 * the higher rate, which only brings the queue back.
 *
 * <p>One instance serves one connection, on its event loop. It holds no bytes, and never blocks.
 */
final class RelayPacer {
    /** An idle link may let a smaller message pass at once, so its time says nothing about the rate. */
    static final int MIN_MESSAGE_BYTES = 128 << 10;

    static final int UNLIMITED = Integer.MAX_VALUE;
    /** After this time, a limit ends and the next chunk is timed. */
    static final Duration PERIOD = Duration.ofSeconds(2);

    private static final Duration POLL = Duration.ofMillis(2);
    /** The queue of a faster link costs little, and its timings show the processors as much as the link. */
    private static final int MAX_RATE = 32_000_000;
    /** For a more distant peer, a chunk's time also depends on TCP's window. Linux before 4.6 reports zero. */
    private static final Duration MAX_ROUND_TRIP = Duration.ofMillis(2);
    /** On a link of any rate, TCP's slow start may need almost this many round trips for a chunk. */
    private static final int MIN_ROUND_TRIPS = 8;
    /** A longer wait for the next acknowledgement shows a paused peer or a lost packet, and not the link. */
    private static final int MAX_SILENT_POLLS = 50;
    /** The peer may delay its acknowledgement of the last few packets, so they are not timed. */
    private static final int TAIL_BYTES = 16 << 10;

    private final Socket socket;
    private boolean isTimingDue = true;
    /** 0 until the first timing has ended. */
    private int previousRate;

    private int allowedRate = UNLIMITED;

    /** The sending side of a TCP connection. All rates are in bytes per second. */
    interface Socket extends Ticker {
        void schedule(Duration delay, Runnable task);

        Progress progress();

        void limit(int rate);
    }

    record Progress(long acknowledgedBytes, long unsentBytes, Duration minRoundTrip) {}

    RelayPacer(Socket socket) {
        this.socket = socket;
    }

    /** Sets the limit for a message of at least {@link #MIN_MESSAGE_BYTES}, and for the bytes that wait before it. */
    void beforeSend(int bytes, boolean isRelayed) {
        Progress before = socket.progress();
        Duration roundTrip = before.minRoundTrip();
        if (isRelayed && isTimingDue && !roundTrip.isZero() && roundTrip.compareTo(MAX_ROUND_TRIP) <= 0) {
            isTimingDue = false;
            time(bytes - TAIL_BYTES, before, socket.nanoTime(), 0);
        }
        // A connection that has fallen behind by a whole message gets all that the link can give.
        socket.limit(isRelayed && before.unsentBytes() < bytes ? allowedRate : UNLIMITED);
    }

    /** Counts the time up to the last poll that found bytes missing, so that a late poll cannot lower the rate. */
    private void time(int bytes, Progress before, long startNanos, int silentPolls) {
        long nanos = socket.nanoTime() - startNanos;
        long earlierBytes = socket.progress().acknowledgedBytes();
        socket.schedule(POLL, () -> {
            long acknowledgedBytes = socket.progress().acknowledgedBytes();
            if (acknowledgedBytes - before.acknowledgedBytes() >= bytes) {
                double rate = bytes * 1e9 / nanos;
                long slowStartNanos = MIN_ROUND_TRIPS * before.minRoundTrip().toNanos();
                onTimed(rate > MAX_RATE || nanos < slowStartNanos ? UNLIMITED : (int) rate);
            } else if (nanos < PERIOD.toNanos() && silentPolls < MAX_SILENT_POLLS) {
                time(bytes, before, startNanos, acknowledgedBytes == earlierBytes ? silentPolls + 1 : 0);
            } else {
                onTimed(UNLIMITED); // the peer may have stopped reading
            }
        });
    }

    /** Takes the higher of two timings, because one chunk may have shared the link or lost a packet. */
    private void onTimed(int rate) {
        boolean isFirst = previousRate == 0;
        allowedRate = isFirst ? UNLIMITED : Math.max(rate, previousRate);
        previousRate = rate;
        socket.schedule(isFirst ? Duration.ZERO : PERIOD, () -> {
            isTimingDue = true;
            allowedRate = UNLIMITED;
            socket.limit(UNLIMITED);
        });
    }
}
