package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.time.Scheduler;
import java.time.Duration;
import java.util.Set;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;

/**
 * The replication of one file to this node: its current state, and the data that is kept across states, such as its
 * failures. {@link Pulls} has the transitions, and only the {@link Owner} uses a pull.
 */
final class Pull {
    sealed interface State {}

    /**
     * Waits in the {@link PullQueue} for a worker.
     *
     * @param turn lower numbers are served first
     * @param startsAt the first peer to try, if it is known: the requester of a hold, or the peer that a worker has
     *     resolved
     * @param hold the request, if the purpose is {@link Job.Purpose#HOLD}
     */
    record Queued(
            Job.Purpose purpose,
            long turn,
            long sinceNanos,
            @Nullable NodeId startsAt,
            @Nullable Hold hold) implements State {
        boolean canTakeTurnOf(Queued other) {
            return purpose == Job.Purpose.FETCH && other.purpose == purpose && other.turn < turn;
        }
    }

    /**
     * A worker is processing the file. {@code retriesOfAll} is the number of calls of {@link Pulls#retryAll} before the
     * worker started.
     */
    record Running(
            Job.Purpose purpose, Job.Item item, @Nullable Hold hold, long retriesOfAll) implements State {}

    /** A try has failed, and the timer will queue the pull again. */
    record AwaitsRetry(long dueNanos, Scheduler.Cancellable timer) implements State {}

    /** The states without fields. */
    enum Stage implements State {
        /** The kept file waits for the other files of its change. */
        AWAITS_CHANGE,
        /** The file is complete and durable, and waits to be renamed to its path. */
        AWAITS_SWITCH,
        /** The {@link PublishWorker} is renaming the file to its path. */
        PUBLISHING,
        /** The pull is being created. */
        NEW,
        /** The file is published, found here, held, superseded or deferred. */
        ENDED
    }

    /**
     * The file is known to be missing.
     *
     * @param foundByScan true if a scan found this version missing, or an older one that it replaced. Readiness waits
     *     for such files
     * @param isInherited true if the pull of an older version has ended without publishing it
     */
    record Missing(long sinceNanos, boolean foundByScan, boolean isInherited) {
        Missing after(Missing older) {
            return new Missing(older.sinceNanos - sinceNanos < 0 ? older.sinceNanos : sinceNanos, foundByScan, true);
        }
    }

    /**
     * The failed tries.
     *
     * @param attempts those that count against {@link PullerConfig#attempts()}
     * @param uncounted the tries since the last attempt that do not count. They only make the pauses longer
     * @param lacksSpace true if the last try found too little disk space
     * @param isBlocked true if failures to reach or to change the path have used up the attempts
     */
    record Failures(int attempts, int uncounted, @Nullable String reason, boolean lacksSpace, boolean isBlocked) {
        static final Failures NONE = new Failures(0, 0, null, false, false);

        Failures plusAttempt(String newReason) {
            return new Failures(attempts + 1, 0, newReason, false, isBlocked);
        }

        Failures plusUncounted(String newReason, boolean forSpace) {
            return new Failures(attempts, uncounted + 1, newReason, forSpace, isBlocked);
        }

        Failures blockedAfter(int maxAttempts) {
            return new Failures(attempts, uncounted, reason, lacksSpace, !lacksSpace && attempts >= maxAttempts);
        }

        Failures unblocked() {
            return new Failures(attempts, uncounted, reason, lacksSpace, false);
        }

        Failures withShortPauses(int maxAttempts) {
            return new Failures(Math.min(attempts, maxAttempts), 0, reason, lacksSpace, isBlocked);
        }
    }

    /**
     * The file to pull. This field and the next two change only when a file that is fetched for a hold request gets
     * registered.
     */
    FileEntry entry;

    Occasion occasion;
    long occasionNanos;

    State state = Stage.NEW;
    /** Set once the file is known to be missing. Null while the file only awaits verification, or is not registered. */
    @Nullable
    Missing missing;

    Job.Findings findings = Job.Findings.NONE;
    Failures failures = Failures.NONE;
    /** The peers whose response to a probe has ended a pause, and that have not failed a probe since. */
    final Set<NodeId> retriedFor = new TreeSet<>();

    Pull(FileEntry entry, Occasion occasion, long nowNanos) {
        this.entry = entry;
        this.occasion = occasion;
        this.occasionNanos = nowNanos;
    }

    static String nameOf(State state) {
        return state instanceof Stage ? state.toString() : state.getClass().getSimpleName();
    }

    FilePath path() {
        return entry.path();
    }

    boolean hasVersion() {
        return occasion != Occasion.HOLD;
    }

    boolean isOf(FileEntry version) {
        return hasVersion() && entry.version().equals(version.version());
    }

    boolean isFoundByScan() {
        return missing != null && missing.foundByScan();
    }

    /** Returns true if the pull waits for a worker that would fetch the file. */
    boolean awaitsFetch() {
        return state instanceof AwaitsRetry || (state instanceof Queued && !verifies());
    }

    /** Returns true if the file at the path is being hashed, or waits for that. */
    boolean verifies() {
        return (state instanceof Queued queued && queued.purpose() == Job.Purpose.VERIFY)
                || (state instanceof Running running && running.purpose() == Job.Purpose.VERIFY);
    }

    boolean isInFlight() {
        return state instanceof Running || state == Stage.AWAITS_SWITCH || state == Stage.PUBLISHING;
    }

    /**
     * Returns true if this pull should be finished even if a newer version replaces it: its fetch is running or has
     * received bytes. A file that needed no fetch qualifies only if an older version of its path was already skipped,
     * because finishing each version costs an extra switch.
     */
    boolean hasBegun() {
        boolean isFetched = findings.fromPeer() || (state instanceof Running && !verifies());
        return state != Stage.ENDED && (isFetched || (missing != null && missing.isInherited() && isInFlight()));
    }

    /** Returns true if no member has the file, or some lack it and the others have not sent it in all attempts. */
    boolean isHopeless(int maxAttempts) {
        return findings.isUnavailable() || (!findings.withoutFile().isEmpty() && failures.attempts() >= maxAttempts);
    }

    /** Returns true if the running attempt has had a sign that a copy exists. */
    boolean mayExist() {
        return state instanceof Running running && running.item().mayExist().get();
    }

    /** Returns true if the pull has used up its normal attempts, and waits for a retry. */
    boolean hasFailed(int maxAttempts) {
        return state instanceof AwaitsRetry && failures.attempts() >= maxAttempts;
    }

    /** Describes the failed tries; null if there was none. */
    @Nullable
    PullFailure failure(long nowNanos) {
        long wait = state instanceof AwaitsRetry awaits ? Math.max(0, awaits.dueNanos() - nowNanos) : 0;
        String reason = failures.reason();
        return missing == null || reason == null
                ? null
                : new PullFailure(entry.version(), failures.attempts(), reason, Duration.ofNanos(wait));
    }

    /** The request that waits for this pull; null if there is none. */
    @Nullable
    Hold hold() {
        if (state instanceof Running running) {
            return running.hold();
        }
        return state instanceof Queued queued ? queued.hold() : null;
    }
}
