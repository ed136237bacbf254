package io.filereplication.pull;

import io.filereplication.FilePath;
import io.filereplication.FileVersion;
import java.time.Duration;
import java.util.Collection;
import java.util.EnumSet;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** Reads the states of a puller's pulls. The simulation reports which faults occurred in which state. */
public final class PullProbe {
    /** The constants of {@link Pull.State}, and two rare cases of them that faults must meet, too. */
    public enum State {
        QUEUED,
        /** Queued to have the file at its path hashed. */
        UNVERIFIED,
        VERIFYING,
        FETCHING,
        PUBLISHING,
        AWAITS_CHANGE,
        AWAITS_RETRY,
        /** Awaits a retry after all normal attempts. */
        FAILED,
        ENDED
    }

    /** Longest time for which a node shows its old files after a start. */
    public static final Duration CATCH_UP_CHANGE_TIMEOUT = ScanPass.CATCH_UP_CHANGE_TIMEOUT;

    private final PullQueue queue;

    public PullProbe(Puller puller) {
        queue = puller.queue;
    }

    /** Returns the states of the pulls of {@code paths}. */
    public Set<State> statesOf(Collection<FilePath> paths) {
        Set<State> states = EnumSet.noneOf(State.class);
        for (Pull pull : queue.all()) {
            if (paths.contains(pull.path())) {
                states.add(of(pull));
            }
        }
        return states;
    }

    /** Returns the states of all pulls. */
    public Set<State> states() {
        Set<State> states = EnumSet.noneOf(State.class);
        queue.all().forEach(pull -> states.add(of(pull)));
        return states;
    }

    /** Returns the number of pulls in any state. */
    public int size() {
        return queue.all().size();
    }

    /**
     * Returns the small or large file that waits longest for a worker while no worker pulls a file of this kind. Returns null if there is
     * no such file or if pulls are paused.
     */
    public @Nullable FileVersion neglected(boolean small) {
        Pull oldest = null;
        for (Pull pull : queue.all()) {
            boolean isKind = PullQueue.isSmall(pull.entry) == small;
            if (isKind && isBeingPulled(pull.state())) {
                return null;
            }
            if (isKind && of(pull) == State.QUEUED && (oldest == null || pull.turn < oldest.turn)) {
                oldest = pull;
            }
        }
        return oldest == null || queue.isStopped() ? null : oldest.entry.version();
    }

    private static boolean isBeingPulled(Pull.State state) {
        return state.isInFlight() && state != Pull.State.VERIFYING;
    }

    private State of(Pull pull) {
        if (queue.isToVerify(pull)) {
            return State.UNVERIFIED;
        }
        return queue.hasFailed(pull) ? State.FAILED : State.valueOf(pull.state().name());
    }
}
