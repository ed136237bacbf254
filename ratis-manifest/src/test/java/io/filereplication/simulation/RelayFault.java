package io.filereplication.simulation;

import java.util.Objects;

/** The ways in which a member fails while others fetch from it. */
enum RelayFault {
    /** Its link has a tenth of the rate. */
    SLOW,
    /** An operator has paused its pulls. */
    PAUSED,
    /** Its process gets no processor time. */
    FROZEN,
    /** Its disk is full. */
    FULL,
    /** Its process is killed. */
    DEAD,
    /** It reaches nobody, and no connection is reset. */
    CUT_OFF,
    /** Its disk returns wrong bytes. */
    WRONG_BYTES,
    /** It fetches from the origin and serves only complete files, as builds without relays do. */
    OLD_BUILD,
    /** Its disk rejects every write. */
    READ_ONLY;

    private static final int SLOWDOWN = 10;

    /** Makes a running member fail in this way. {@code bytesPerSecond} is the rate of a healthy link. */
    void inject(SimulatedNode member, long bytesPerSecond) {
        World world = member.world();
        switch (this) {
            case SLOW -> world.network().links().limit(member.id(), bytesPerSecond / SLOWDOWN);
            case PAUSED -> Objects.requireNonNull(member.life()).pause();
            case FROZEN -> member.process().stop(true);
            case FULL -> member.full(true);
            case READ_ONLY -> member.condition(SimulatedDisk.Condition.READ_ONLY);
            case DEAD -> member.die();
            case CUT_OFF ->
                world.nodes().stream()
                        .filter(other -> other != member)
                        .forEach(other -> world.network().cut(member.id(), other.id(), true));
            case WRONG_BYTES -> member.misreads(true);
            case OLD_BUILD -> {} // the member was started without relays
        }
    }
}
