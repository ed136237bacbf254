package io.filereplication.fetch;

import io.filereplication.FileToHold;
import io.filereplication.NodeId;
import io.filereplication.fetch.Need.Wanted;
import java.time.Duration;

/**
 * The request to one member to hold one file. Such requests share messages, and are repeated until the file has its
 * quorum. Guarded by the lock of the {@link WriteQuorum}.
 */
final class HoldRequest {
    /** A request that is <em>pending</em> is queued here, or in flight. */
    enum Phase {
        /** Pending for the first time. */
        FIRST,
        /** A timer repeats the request. */
        PAUSED,
        /** Pending after a pause. */
        REPEATED,
        HELD,
        /** The member will never hold the file. */
        REJECTED,
        /** Pending as a reminder, whose response is no sign of progress. */
        REMINDING,
        /** Waits for the next reminder. */
        REMINDED;

        boolean isPending() {
            return this == FIRST || this == REPEATED || this == REMINDING;
        }

        boolean isReminder() {
            return this == REMINDING || this == REMINDED;
        }
    }

    final Wanted wanted;
    final NodeId member;
    Phase phase = Phase.FIRST;
    Duration pause = Duration.ZERO;
    /** The largest number of bytes that the member has reported; -1 until it begins to fetch the file. */
    long received = -1;
    /** How often {@link #received} was lowered, because the member has started again. */
    int restarts;

    long progressNanos;
    /** True if the file waits behind others, here or on the member. Only a response of the member changes this. */
    boolean isQueued = true;
    /** How often the member has started to fetch the file since it last received a new byte of it. */
    int idleTurns;
    /** True if the file was offered to another voter in place of this one. */
    boolean isReplaced;

    HoldRequest(Wanted wanted, NodeId member, long now) {
        this.wanted = wanted;
        this.member = member;
        this.progressNanos = now;
    }

    FileToHold file() {
        return isHeld() || wanted.verified.contains(member) ? wanted.file.withTrust(true) : wanted.file;
    }

    boolean isHeld() {
        return wanted.holders.contains(member);
    }

    boolean isOver() {
        return phase.isReminder() ? wanted.isSuperseded || wanted.need.held.isDone() : wanted.isOver();
    }

    /**
     * The bytes that count against the limits of a message. The polls of large files share a message, because a put
     * would otherwise wait one round trip for each shard of another change.
     */
    long messageBytes() {
        long size = wanted.file.sizeBytes();
        return phase.isReminder() || (phase != Phase.FIRST && Chain.isRelayed(size)) ? 0 : size;
    }

    /** Bulk work gains nothing from one round trip less, and the tag over inline bytes costs processor time. */
    boolean mayCarryBytes() {
        return phase == Phase.FIRST && wanted.isNew && !wanted.need.isBulk;
    }

    /** Also true for a voter that the quorum of the file did not need, because it goes on fetching the file. */
    boolean needsReminder() {
        return switch (phase) {
            case HELD, REMINDED -> true;
            case PAUSED, REPEATED -> wanted.isOver();
            case FIRST, REJECTED, REMINDING -> false;
        };
    }
}
