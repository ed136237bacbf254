package io.filereplication.pull;

import io.filereplication.FilePath;
import io.filereplication.FileVersion;
import java.time.Duration;
import java.util.Collection;
import java.util.Comparator;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** Reads the states of a puller's pulls. The simulation reports which faults occurred in which state. */
public final class PullProbe {
    /** The states of a {@link Pull} in which the simulation must inject faults. */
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

    private final Puller puller;

    public PullProbe(Puller puller) {
        this.puller = puller;
    }

    /**
     * Returns all pulls. They are consistent, because the simulation runs one task at a time and never suspends one
     * inside an event.
     */
    private List<Pull> all() {
        return puller.owner.read(() -> puller.pulls.all().toList());
    }

    /** Returns the states of the pulls of {@code paths}. */
    public Set<State> statesOf(Collection<FilePath> paths) {
        Set<State> states = EnumSet.noneOf(State.class);
        all().stream().filter(pull -> paths.contains(pull.path())).forEach(pull -> states.add(of(pull)));
        return states;
    }

    /** Returns the states of all pulls that no hold request waits for. */
    public Set<State> states() {
        Set<State> states = EnumSet.noneOf(State.class);
        all().stream().filter(pull -> pull.hold() == null).forEach(pull -> states.add(of(pull)));
        return states;
    }

    /**
     * Returns the number of pulls, except those that wait for the rest of their change, because no setting limits the
     * size of a change.
     */
    public int size() {
        return (int)
                all().stream().filter(pull -> of(pull) != State.AWAITS_CHANGE).count();
    }

    /** The number of newly registered files that the queue takes beyond its size. */
    public int newFileAllowance() {
        return puller.parts.peers().routes() == null ? 0 : puller.parts.config().newFileAllowance();
    }

    /**
     * Returns the small or large file that waits longest for a worker while no worker pulls a file of this kind.
     * Returns null if there is no such file or if pulls are paused.
     */
    public @Nullable FileVersion neglected(boolean small) {
        List<Pull> ofKind = all().stream()
                .filter(pull -> PullQueue.isSmall(pull.entry) == small)
                .toList();
        if (puller.pulls.isStopped()
                || ofKind.stream().anyMatch(pull -> pull.isInFlight() && of(pull) != State.VERIFYING)) {
            return null;
        }
        return ofKind.stream()
                .filter(pull -> of(pull) == State.QUEUED && pull.hold() == null)
                .min(Comparator.comparingLong(pull -> ((Pull.Queued) pull.state).turn()))
                .map(pull -> pull.entry.version())
                .orElse(null);
    }

    private State of(Pull pull) {
        if (pull.state instanceof Pull.Queued queued) {
            return queued.purpose() == Job.Purpose.VERIFY ? State.UNVERIFIED : State.QUEUED;
        }
        if (pull.state instanceof Pull.Running running) {
            return running.purpose() == Job.Purpose.VERIFY ? State.VERIFYING : State.FETCHING;
        }
        if (pull.state instanceof Pull.AwaitsRetry) {
            return pull.hasFailed(puller.parts.config().attempts()) ? State.FAILED : State.AWAITS_RETRY;
        }
        return pull.state == Pull.Stage.AWAITS_CHANGE ? State.AWAITS_CHANGE : State.PUBLISHING;
    }
}
