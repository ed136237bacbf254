package io.filereplication.pull;

import io.filereplication.Membership;
import io.filereplication.NodeId;
import java.util.Set;
import java.util.function.BooleanSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Notices that the members or their addresses have changed, so that waiting pulls are retried at once. A worker reads
 * the members, because that may wait for a lock of Ratis. Only the {@link Owner} uses this class, except for
 * {@link #read}.
 */
final class MemberWatch {
    private static final Logger LOG = LoggerFactory.getLogger(MemberWatch.class);

    private enum Check {
        NONE,
        /** A timer will request a poll. */
        SCHEDULED,
        /** Read the members, and retry the waiting pulls if the members have changed. */
        POLL,
        /** A change was reported: read the members, and retry the waiting pulls even if the members are the same. */
        CHANGE
    }

    private final PullParts parts;
    private final Membership membership;
    private final Runnable onOtherMembers;
    private final BooleanSupplier arePullsWaiting;
    private final Owner.Slot slot;

    private Check next = Check.NONE;
    private Set<NodeId> known = Set.of();

    MemberWatch(PullParts parts, Runnable onOtherMembers, BooleanSupplier arePullsWaiting) {
        this.parts = parts;
        this.membership = parts.peers().membership();
        this.onOtherMembers = onOtherMembers;
        this.arePullsWaiting = arePullsWaiting;
        this.slot = parts.owner().newSlot();
    }

    /** The current members; empty if they are unknown. Never on the owner. */
    Set<NodeId> read() {
        try {
            return Set.copyOf(membership.members());
        } catch (RuntimeException e) {
            parts.log().error(LOG, "cannot read the list of members", e);
            return Set.of();
        }
    }

    void onChanged() {
        next = Check.CHANGE;
    }

    /**
     * Schedules a poll of the members, after a pull has found no peer. Polling is needed because a node that joins
     * through a snapshot may learn its peers without an event.
     */
    void pollSoon() {
        if (next == Check.NONE && arePullsWaiting.getAsBoolean()) {
            next = Check.SCHEDULED;
            parts.owner()
                    .after(parts.config().initialBackoff(), () -> next = next == Check.SCHEDULED ? Check.POLL : next);
        }
    }

    void startWork() {
        if ((next == Check.POLL || next == Check.CHANGE) && !slot.isBusy()) {
            boolean hasChanged = next == Check.CHANGE;
            next = Check.NONE;
            slot.start(() -> {
                Set<NodeId> members = read();
                parts.owner().post(() -> onRead(members, hasChanged));
            });
        }
    }

    private void onRead(Set<NodeId> members, boolean hasChanged) {
        if (hasChanged || !members.equals(known)) {
            known = members;
            parts.counters().forgetAllBut(members);
            onOtherMembers.run();
        } else {
            pollSoon();
        }
    }
}
