package io.filereplication.plugin;

import io.filereplication.GroupId;
import io.filereplication.time.Ticker;
import java.time.Duration;
import java.util.HashSet;
import java.util.Set;

/**
 * The time in which a server starts its groups, and keeps silent connections. When servers with many groups start
 * together, requests time out for lack of processor time, and new connections would only take more of it.
 *
 * <p>The period ends when all groups have started. A dead connection may prevent that, so the period also ends after
 * two seconds for each remaining group, and two minutes after the server's start at the latest.
 *
 * <p>Thread-safe. Never blocks.
 */
final class StartPeriod {
    /** Less than a request's timeout, so that a server with one group reacts to the first timeout. */
    private static final Duration TIME_PER_GROUP = Duration.ofSeconds(2);

    private static final Duration MAX_LENGTH = Duration.ofMinutes(2);

    private final Ticker time;
    private final long createdNanos;
    private final Set<GroupId> remaining = new HashSet<>();
    /** Each request reads this, without the lock. */
    private volatile long lengthNanos;

    StartPeriod(Ticker time) {
        this.time = time;
        this.createdNanos = time.nanoTime();
    }

    synchronized void add(GroupId group) {
        if (remaining.add(group)) {
            lengthNanos = Math.min(lengthNanos + TIME_PER_GROUP.toNanos(), MAX_LENGTH.toNanos());
        }
    }

    /** Call this when the group has started or is closed. Idempotent. */
    synchronized void remove(GroupId group) {
        if (remaining.remove(group)) {
            lengthNanos = Math.min(lengthNanos, ageNanos() + TIME_PER_GROUP.toNanos() * remaining.size());
        }
    }

    boolean isActive() {
        return ageNanos() < lengthNanos;
    }

    private long ageNanos() {
        return time.nanoTime() - createdNanos;
    }
}
