package io.filereplication.beside;

import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.jspecify.annotations.Nullable;

/**
 * Everything that a server remembers of one group, also after both Raft groups have left it. {@link RecordFormat} has
 * the stored form.
 *
 * <p>An id can be used again, so the files on a server's disk need not belong to the group that it has now. They belong
 * to it only if {@link #ownsFiles} is true, and Ratis gets their log only then.
 *
 * @param history that of this server's log, or of the log that it waits for; null if it is unknown
 * @param hasOwnedFiles true if that history was the group's when this record was last up to date
 * @param doubted the records of this server's last memberships, the oldest first, which may be about an earlier group.
 *     {@link KnownMembers} can restore them until the server has the group's files
 * @param pending the trail of the new log while the rest may be outdated, so that no snapshot hides its members
 */
public record GroupRecord(
        State state,
        Trail trail,
        @Nullable UUID history,
        boolean hasOwnedFiles,
        Origin origin,
        List<GroupRecord> doubted,
        Trail pending) {
    /** The record of a server that has stored nothing. */
    public static final GroupRecord NONE =
            new GroupRecord(State.UNUSED, Trail.EMPTY, null, false, Origin.UNKNOWN, List.of(), Trail.EMPTY);

    /** Limits the size of a record. */
    static final int MAX_DOUBTED = 8;

    /** This server's part in the file group. */
    public enum State {
        /** The server serves the files after each start, even without the application's group. */
        SERVING,
        /** The server serves them again only if the application adds its group, or if another server recalls it. */
        UNUSED,
        /** Like {@code UNUSED}, and the server has the proof that both groups work without it. */
        LEFT
    }

    /**
     * How the application's group has come to this server.
     *
     * @param mayBeOutdated true if the group has a new log here, and the rest of the record may be about an earlier
     *     group
     * @param hasJoined true if other servers may have had the files before this server had the group
     * @param founders the voters with which the group was added here, or else none or those of an earlier addition
     * @param returns true if those were the last voters of the deleted group, as far as this server knows
     * @param hadReturned true if that was so before the group was added here again. Other founders may still need it
     * @param firstVote the first one in an earlier log, if this server has not had its group's files since
     */
    record Origin(
            boolean mayBeOutdated,
            boolean hasJoined,
            Set<RaftPeerId> founders,
            boolean returns,
            boolean hadReturned,
            Vote firstVote) {
        static final Origin UNKNOWN = new Origin(false, false, Set.of(), false, false, Vote.NONE);
        static final Origin JOINED = new Origin(false, true, Set.of(), false, false, Vote.NONE);

        Origin returningTo(Set<RaftPeerId> voters) {
            return new Origin(true, true, voters, true, false, firstVote);
        }

        /** The former founders stay, because the new log may be that of the same group. */
        Origin inNewLog(Vote first) {
            return new Origin(true, true, founders, false, returns || hadReturned, first);
        }

        /** Returns true if the new log has not shown yet whether the group continues, returns, or is another one. */
        boolean isUndecided() {
            return mayBeOutdated && !returns;
        }

        boolean hasReturnedTo(Set<RaftPeerId> voters) {
            return (returns || hadReturned) && founders.equals(voters);
        }

        Origin with(boolean joined, Set<RaftPeerId> voters) {
            return new Origin(mayBeOutdated, joined, voters, returns, hadReturned, firstVote);
        }

        Origin upToDate() {
            return new Origin(false, hasJoined, founders, returns, hadReturned, firstVote);
        }

        Origin withoutReturn() {
            return new Origin(mayBeOutdated, hasJoined, founders, false, false, Vote.NONE);
        }
    }

    /**
     * A founder's opinion on whether the group that has begun on these servers is the deleted one.
     *
     * @param log the hash of that group's changes of members, which tells two votes of the same founders apart
     */
    record Vote(Set<RaftPeerId> founders, int log, boolean returns) {
        static final Vote NONE = new Vote(Set.of(), 0, false);

        boolean isForReturnTo(Set<RaftPeerId> voters) {
            return returns && founders.equals(voters);
        }

        Vote opposite() {
            return new Vote(founders, log, !returns);
        }
    }

    private Vote firstVote() {
        if (ownsFiles()) {
            return Vote.NONE;
        }
        boolean hasVoted = origin.returns() || (!origin.mayBeOutdated() && hasBegunAnew());
        return hasVoted && origin.firstVote().equals(Vote.NONE)
                ? new Vote(origin.founders(), trail.changes().hashCode(), origin.returns())
                : origin.firstVote();
    }

    /** Returns true if this server has seen its group begin, and has not taken that for a return. */
    boolean hasBegunAnew() {
        return !origin.founders().isEmpty()
                && trail.mayBeginWith(origin.founders())
                && !origin.returns()
                && !origin.hadReturned();
    }

    boolean ownsFiles() {
        return hasOwnedFiles && !origin.mayBeOutdated();
    }

    /** Returns true if a record that does not {@linkplain #ownsFiles own files} may have had an earlier group. */
    boolean hasPast() {
        return history != null || !trail.former().isEmpty() || !doubted.isEmpty();
    }

    /** Returns true if this server had a log of that history when it founded a new group. */
    boolean disowns(RaftPeerId self, UUID other) {
        Vote first = origin.firstVote();
        boolean hasFounded = (origin.founders().contains(self) && hasBegunAnew())
                || (first.founders().contains(self) && !first.returns());
        return other.equals(history) && !hasOwnedFiles && doubted.isEmpty() && hasFounded;
    }

    /** Returns true if the new log has shown this membership and its end, even if a snapshot covers both now. */
    boolean isContinuedByPending(RaftPeerId self) {
        return pending.hasRemovalOf(self) && pending.repeatsEndOf(trail, self);
    }

    /** Returns true if only a server that knows the history can bring these files into a group again. */
    boolean needsWitness() {
        return history != null && !trail.mayReturn();
    }

    GroupRecord in(State next) {
        return new GroupRecord(next, trail, history, hasOwnedFiles, origin, doubted, pending);
    }

    GroupRecord with(Trail next) {
        return new GroupRecord(state, next, history, hasOwnedFiles, origin, doubted, pending);
    }

    GroupRecord with(Origin next) {
        return new GroupRecord(state, trail, history, hasOwnedFiles, next, doubted, pending);
    }

    GroupRecord doubting(List<GroupRecord> next) {
        return new GroupRecord(state, trail, history, hasOwnedFiles, origin, next, pending);
    }

    GroupRecord withPending(Trail next) {
        return new GroupRecord(state, trail, history, hasOwnedFiles, origin, doubted, next);
    }

    GroupRecord withHistory(@Nullable UUID next) {
        return new GroupRecord(state, trail, next, hasOwnedFiles, origin, doubted, pending);
    }

    /** The application's group has the history {@code found}, or begins a new one if that is null. */
    GroupRecord owning(@Nullable UUID found) {
        boolean continues = found != null && found.equals(history);
        if (origin.mayBeOutdated() && !continues) {
            return new GroupRecord(state, Trail.EMPTY, found, true, Origin.JOINED, List.of(), pending);
        }
        return new GroupRecord(
                state,
                continues ? trail.withFormer() : trail.withoutFormer(),
                found,
                true,
                origin.upToDate(),
                List.of(),
                pending);
    }

    /** This server no longer has or expects a log. */
    GroupRecord withoutFiles() {
        return new GroupRecord(state, trail, null, false, origin, List.of(), pending);
    }

    /** The next group with this id does not get these files, even on their last members. */
    GroupRecord withoutReturn() {
        return with(trail.withoutLastVoters()).with(origin.withoutReturn());
    }

    /** Only a server that knows the history can bring these files into a group again. */
    GroupRecord withoutClaims() {
        return with(trail.withoutRemovals()).withoutReturn().doubting(List.of());
    }

    /**
     * The application adds its group without a log. The members are not known yet, and a leader may store its own here
     * before this server sees the initial ones. So the server counts as joined until then.
     *
     * @param mayBeAnother false if the application has fixed the files of the group
     */
    GroupRecord onNewLog(boolean mayBeAnother) {
        boolean isUsed = hasOwnedFiles || history != null || !trail.addresses().isEmpty();
        return with(trail.inNewLog())
                .withPending(Trail.EMPTY)
                .with(isUsed && mayBeAnother ? origin.inNewLog(firstVote()) : Origin.JOINED);
    }

    /**
     * Adds everything that this server's own copies of the two groups show, and where {@code survey} has found them.
     */
    GroupRecord updated(RaftPeerId self, LocalGroup.Inspection local, @Nullable Survey survey) {
        Replica own = local.application();
        Replica files = local.files();
        GroupRecord next = updated(self, local.log(), own == null);
        if (!next.ownsFiles()) {
            return next;
        }
        if (own != null
                && own.phase() == Replica.Phase.SETTLED
                && files != null
                && files.phase() == Replica.Phase.SETTLED
                && !next.replays(self, local.log())) {
            next = next.with(next.trail.since(
                            own.index(), Trail.ids(files.members().notIn(own.members()))))
                    .with(next.origin.withoutReturn())
                    .doubting(List.of())
                    .updated(self, local.log(), false);
        } else if (survey != null && history != null && state == State.SERVING) {
            // The servers that have led there may be switched off.
            List<RaftPeer> found = survey.servers(
                    reply -> history.equals(reply.history()) && (reply.runsApplication() || reply.servesFiles()));
            next = next.with(next.trail.withNew(found).trusting(found));
        }
        if (files == null) {
            return next;
        }
        List<RaftPeer> members = files.members().all();
        return next.with(next.trail.with(members).trusting(members))
                .withHistory(local.history() != null ? local.history() : history);
    }

    /** Adds everything that the log of the application's group shows. */
    GroupRecord updated(RaftPeerId self, @Nullable ApplicationLog log, boolean isRemoved) {
        if (log == null || replays(self, log)) {
            return this;
        }
        if (isRemoved && !hadCaughtUp() && !hasBecomeMember(self, log)) {
            // If this server was a member after all, deleteFiles must not take the group for a deleted one.
            return log.mayHideMembership() ? with(trail.withUncertain(log.peersOf(self, -1))) : this;
        }
        GroupRecord next = origin.isUndecided() ? comparedWithLog(self, log, isRemoved) : this;
        if (next.origin.mayBeOutdated() && !isRemoved) {
            return log.isCaughtUp() ? next.withPending(pending.with(log, self)) : next;
        }
        Trail seen = next.trail.followedBy(pending).with(log, self);
        // Two groups can make the same change at the same index. That change then counts only for the newer record.
        return next.with(seen)
                .withPending(Trail.EMPTY)
                .with(next.originIn(self, log))
                .doubting(next.doubted.stream()
                        .filter(older -> !seen.repeatsEndOf(older.trail, self))
                        .toList());
    }

    private boolean replays(RaftPeerId self, @Nullable ApplicationLog log) {
        return log != null && !hadCaughtUp() && log.isReplayOf(trail.changes(), self);
    }

    /** Returns true if the new log has shown this server as a current member, which a restart hides for a while. */
    private boolean hadCaughtUp() {
        return !pending.changes().isEmpty();
    }

    /** Returns false if the addition of this server may have been aborted, so that its log proves nothing. */
    private boolean hasBecomeMember(RaftPeerId self, ApplicationLog log) {
        if (origin.isUndecided()) {
            return !log.configurations().isEmpty() && log.showsAdditionOf(self) && !log.replaysRemovalOf(self, trail);
        }
        return !log.isNew() || log.showsAdditionOf(self);
    }

    /** Finds out if the rest of this record is about the group that has this log. */
    private GroupRecord comparedWithLog(RaftPeerId self, ApplicationLog log, boolean isRemoved) {
        // The start of a replay can look like a return, but a server that joins is never its own only peer.
        boolean isComplete = log.isCaughtUp() || isRemoved;
        Set<RaftPeerId> founders = log.foundersWith(self);
        if (trail.endsWith(founders)
                && (isComplete || Trail.ids(log.initial().voters()).equals(Set.of(self)))) {
            return with(origin.returningTo(founders));
        }
        if (!isComplete) {
            return this;
        }
        if (log.mayContinue(trail.changes(), self)) {
            if (!isRemoved) {
                return this; // A member asks the voters first.
            }
            Trail claimed = trail.mayReturn() ? trail : Trail.EMPTY;
            boolean continues = log.hadReached(self, claimed.changes(), Set.of(self))
                    || trail.endsWith(Trail.ids(log.firstVoters()));
            return continues && !needsWitness() ? with(origin.upToDate()) : ofEarlierGroup(self);
        }
        if (log.hasAlwaysHad(self) && Trail.ids(log.firstVoters()).contains(self)) {
            return withoutClaims().ofEarlierGroup(self); // A founder has no doubt.
        }
        if (isContinuedByPending(self) && !needsWitness() && !log.hasAddedAgain(self)) {
            return isRemoved ? with(origin.upToDate()) : this;
        }
        // A snapshot or a return can hide an earlier membership, so RecordMatch asks the other servers.
        return hasOwnedFiles && !log.hasAlwaysHad(self) && !isRemoved ? this : ofEarlierGroup(self);
    }

    /** Begins the record of another group. This one stays among the doubted ones if the group may remember it. */
    GroupRecord ofEarlierGroup(RaftPeerId self) {
        List<GroupRecord> more = new ArrayList<>(doubted);
        if (trail.hasLastVoter(self)) {
            // A removal that only the group remembers may end this membership, so it proves no older one.
            more.replaceAll(older -> older.with(older.trail.withoutLastVoters()));
        }
        boolean claimsFiles = hasOwnedFiles && history != null && trail.mayReturn();
        boolean mayLeadToFiles = !trail.removals().isEmpty();
        if ((claimsFiles || mayLeadToFiles || origin.hadReturned()) && more.size() < MAX_DOUBTED) {
            more.add(doubting(List.of()).withPending(Trail.EMPTY));
        }
        return new GroupRecord(state, trail.ofEarlierGroup(), history, false, Origin.JOINED, more, pending);
    }

    /** One of the doubted records is about this group after all. */
    GroupRecord restoring(GroupRecord older) {
        return new GroupRecord(
                state,
                trail.continuing(older.trail),
                history,
                hasOwnedFiles || older.hasOwnedFiles,
                origin.equals(Origin.JOINED) ? older.origin.upToDate() : origin,
                doubted.stream().filter(each -> !each.equals(older)).toList(),
                pending);
    }

    /** A founder may bootstrap the file group, unless at least half of the founders have left. */
    private Origin originIn(RaftPeerId self, ApplicationLog log) {
        boolean isFounder = origin.founders().isEmpty()
                && !log.initial().voters().isEmpty()
                && (hasPast() ? log.hasAlwaysHad(self) : !log.hasAddedAgain(self));
        Set<RaftPeerId> founders = isFounder ? Trail.ids(log.initial().voters()) : origin.founders();
        long staying = log.lastVoters().stream()
                .filter(voter -> founders.contains(voter.getId()))
                .count();
        boolean haveLeft = !founders.isEmpty() && log.isCaughtUp() && 2 * staying <= founders.size();
        boolean hasJoined = (origin.hasJoined() && !isFounder) || (haveLeft && !hasOwnedFiles);
        return origin.with(hasJoined, founders);
    }
}
