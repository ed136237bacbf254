package io.filereplication.write;

import io.filereplication.NodeId;
import io.filereplication.manifest.LogEntries;
import io.filereplication.manifest.Session;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;

/**
 * The client side of the exactly-once session protocol: decides which entry to send, and reads its result from the
 * manifest. No threads, no I/O, no clock. Not thread-safe.
 *
 * <p>The process first opens a session that names the session it replaces. Then it sends one entry at a time, and
 * repeats the same bytes until the manifest shows the entry's sequence number. If another process owns the session,
 * this process was replaced and writes nothing more. Replacing the session disables the old process's entries at once.
 * Waiting for them to expire would need a clock, and a bound that Ratis does not give.
 *
 * <pre>
 *   Open(n1, process 7f, replaces epoch 0)      log index 11: the session has epoch 12
 *   Changes(n1, epoch 12, sequence 1, [put a])  DONE
 *   Changes(n1, epoch 12, sequence 1, [put a])  no effect: repeated
 *   Open(n1, process 3c, replaces epoch 12)     log index 20: n1 was started again
 *   Changes(n1, epoch 12, sequence 2, [put b])  no effect: the old process was replaced
 * </pre>
 */
final class WriterSession {
    /** The change of the session since the last {@link #reload}. */
    enum News {
        NONE,
        /** The session is open. Everything that was committed before this process began is applied here. */
        OPENED,
        /** The entry in flight was applied. {@link #outcomes()} has the result. */
        DECIDED,
        /**
         * The manifest evicted the session in favour of other nodes' sessions. The session alone cannot tell if the
         * entry in flight was applied before. A new session opens, or is open already.
         */
        LOST,
        /** A newer process of this node owns the session. */
        REPLACED
    }

    private final NodeId node;
    private final UUID process;
    /** Epoch of the session that the manifest shows now. */
    private long shownEpoch = Session.NONE;
    /** Epoch of this process's own session; {@link Session#NONE} while it is not open. */
    private long epoch = Session.NONE;

    private long sequence;
    private boolean everOpen;
    private boolean hadEarlierProcess;
    private boolean replaced;
    private @Nullable ByteString opening;
    private @Nullable ByteString inFlight;
    private ByteString outcomes = ByteString.EMPTY;

    /** Creates a session. {@code process} is 128 random bits, new at each start. */
    WriterSession(NodeId node, UUID process) {
        this.node = node;
        this.process = process;
    }

    boolean isOpen() {
        return epoch != Session.NONE;
    }

    boolean isReplaced() {
        return replaced;
    }

    boolean hadEarlierProcess() {
        return hadEarlierProcess;
    }

    /** Returns true while an entry waits for its result. */
    boolean isBusy() {
        return inFlight != null;
    }

    /** Returns the entry to send now, or null. Returns the same object until something has changed. */
    @Nullable
    ByteString toSend() {
        if (replaced || isOpen()) {
            return replaced ? null : inFlight;
        }
        if (opening == null) {
            opening = LogEntries.open(node, process, shownEpoch);
        }
        return opening;
    }

    /** Puts the next entry in flight. The session must be open and not busy. */
    void write(List<LogEntries.Encoded> changes, long endsRound, int enablesFormat) {
        if (!isOpen() || isBusy()) {
            throw new IllegalStateException("An entry is in flight, or the session is not open");
        }
        inFlight = LogEntries.changes(node, epoch, sequence + 1, changes, endsRound, enablesFormat);
    }

    /**
     * Call this when the log will never accept the entry in flight. An earlier copy of the entry may still reach the
     * log. So an empty entry with the same sequence number is sent, and the log applies only the first of the two.
     */
    void reject() {
        if (isOpen() && isBusy()) {
            inFlight = LogEntries.changes(node, epoch, sequence + 1, List.of(), 0, 0);
        }
    }

    /** Outcomes of the last decided entry; empty if the entry was rejected. */
    ByteString outcomes() {
        return outcomes;
    }

    /** Updates this object from {@code shown}, this node's session in its own manifest. */
    News reload(@Nullable Session shown) {
        if (replaced) {
            return News.NONE;
        }
        long now = shown == null ? Session.NONE : shown.epoch();
        if (now != shownEpoch) {
            shownEpoch = now;
            opening = null;
        }
        if (shown == null || !shown.process().equals(process)) {
            return reloadForeign(shown);
        }
        if (epoch != shown.epoch()) {
            boolean wasOpen = isOpen();
            epoch = shown.epoch();
            sequence = shown.sequence();
            inFlight = null;
            everOpen = true;
            return wasOpen ? News.LOST : News.OPENED;
        }
        if (inFlight != null && shown.sequence() == sequence + 1) {
            sequence++;
            inFlight = null;
            outcomes = Objects.requireNonNull(shown.outcomes());
            return News.DECIDED;
        }
        return News.NONE;
    }

    private News reloadForeign(@Nullable Session shown) {
        boolean wasOpen = isOpen();
        epoch = Session.NONE;
        inFlight = null;
        if (everOpen && shown != null) {
            replaced = true;
            return News.REPLACED;
        }
        if (!everOpen) {
            hadEarlierProcess = shown != null;
        }
        return wasOpen ? News.LOST : News.NONE;
    }
}
