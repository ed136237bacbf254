package io.filereplication.shipping;

/** The reply to a leader that notifies a follower to install a snapshot. */
sealed interface GateDecision {
    /**
     * Ratis gets the notification, with this index as the first entry of the leader's log. It then calls the state
     * machine.
     */
    record Install(long first) implements GateDecision {}

    /** The follower's log goes on after this entry, so no snapshot is needed. */
    record Continue(long last) implements GateDecision {}

    /**
     * The leader must repeat its notification soon. {@code least} is the smallest index of a snapshot that would help;
     * -1 if none is needed now.
     */
    record Wait(long least) implements GateDecision {}

    /**
     * The state of a follower when a notification arrives.
     *
     * @param first first entry of the leader's log
     * @param durable last committed entry that is on this disk, in the log or in a snapshot, or -1
     * @param ready last entry of a downloaded snapshot, or -1
     * @param isInstalling true while the state machine loads a snapshot
     * @param isRepeated true if the leader has sent a notification before with the same first entry, and
     *     {@code durable} was the same
     */
    record Situation(long first, long durable, long ready, boolean isInstalling, boolean isRepeated) {}

    /** Decides what to reply. Depends on nothing else. */
    static GateDecision of(Situation now) {
        if (now.isInstalling()) {
            return new Wait(-1);
        }
        if (now.first() == 0 && now.durable() < 0) {
            return new Install(0); // A new member, and the leader has the complete log.
        }
        if (now.durable() >= now.first()) {
            return new Continue(now.durable());
        }
        if (now.ready() > now.durable() && now.ready() >= now.first() - 1) {
            return new Install(now.ready() + 1);
        }
        if (now.durable() == now.first() - 1) {
            // Usually the log goes on right here. If not, Ratis 3.3.0 repeats the notification forever (RATIS-2500),
            // and only a newer
            // snapshot helps.
            return now.isRepeated() ? new Wait(now.first()) : new Continue(now.durable());
        }
        return new Wait(now.first() - 1);
    }
}
