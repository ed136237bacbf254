package io.filereplication.beside;

import io.filereplication.membership.GroupMembers;
import io.filereplication.time.Backoff;
import java.time.Duration;
import java.util.List;
import org.apache.ratis.protocol.RaftPeer;
import org.jspecify.annotations.Nullable;

/** The next thing that a server does about one group. {@link NextStep} derives it from the {@link Facts}. */
public sealed interface Step {
    /** How often the server repeats its survey while nothing changes. */
    enum Pace {
        /** Both groups are healthy, so the server sends no request. */
        NEVER(false, 60_000, 60_000),
        /** Requests would only take processor time from elections, or explain why a member is silent. */
        RARELY(false, 8_000, 30_000),
        /** Most elections end during the first pause. */
        ROUTINELY(false, 2_000, 8_000),
        /** The files are on their way to or from this server. */
        SOON(true, 250, 8_000),
        /** Puts or a caller wait for the result. */
        URGENTLY(true, 100, 1_000);

        /** True if the first survey begins without a pause. */
        final boolean isImmediate;

        @SuppressWarnings("ImmutableEnumChecker") // A record of two durations.
        final Backoff pauses;

        Pace(boolean isImmediate, long firstMillis, long maxMillis) {
            this.isImmediate = isImmediate;
            this.pauses = new Backoff(Duration.ofMillis(firstMillis), Duration.ofMillis(maxMillis));
        }
    }

    /**
     * Changes nothing on this server, but repeats the survey. The recalls and the change follow once on each survey.
     *
     * @param reason says why the files do not start here; null if they run, or if the survey must show that
     * @param recalls the servers that have stopped serving the files, and are needed again
     * @param change null unless this server leads the file group, and that has the wrong members
     */
    record Wait(
            Pace pace,
            @Nullable String reason,
            List<RaftPeer> recalls,
            @Nullable Change change) implements Step {
        Wait(Pace pace, @Nullable String reason) {
            this(pace, reason, List.of(), null);
        }

        Wait(Pace pace) {
            this(pace, null);
        }

        static Step urgently(String reason) {
            return new Wait(Pace.URGENTLY, reason);
        }
    }

    /** The members of the application's group, and those of the file group that follows it. */
    record Change(GroupMembers wanted, GroupMembers present) {}

    /** A step that a worker takes, and that results in the record which counts from then on. */
    sealed interface Update extends Step {}

    record Store(GroupRecord record) implements Update {}

    /**
     * The application has deleted its new log before that showed which group it belongs to. The record counts again as
     * it was, and the server forgets the log, whose members may be those of another group.
     */
    record UndoArrival() implements Update {}

    /** Opens the parts, or closes them and opens them again. */
    record Open() implements Update {}

    /** Moves the log and the storage root of an earlier group out of the way. */
    record Retire() implements Update {}

    /**
     * Adds the file group to the server.
     *
     * @param members the initial ones, which Ratis ignores if there is a log
     * @param isEstablished true if other members have the log, so that this server stays out of elections until it has
     *     an entry
     */
    record Start(List<RaftPeer> members, boolean isEstablished) implements Step {}

    /** Stops serving the files, and deletes nothing. */
    record Release() implements Update {}

    record Delete() implements Step {}

    /** Ends an attempt to delete the files. {@code reason} is a clause. */
    record Keep(String reason) implements Step {}

    /** Nothing is left to do until the group is added again, or a caller or another server has a request. */
    record Rest() implements Step {}
}
