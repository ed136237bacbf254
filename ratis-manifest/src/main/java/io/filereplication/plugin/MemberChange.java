package io.filereplication.plugin;

import io.filereplication.NodeId;
import io.filereplication.Problem.Code;
import io.filereplication.ids.MemberName;
import io.filereplication.ids.RaftIds;
import io.filereplication.log.Hints;
import io.filereplication.log.ProblemException;
import io.filereplication.log.Reasons;
import io.filereplication.membership.FilteredCopies;
import io.filereplication.membership.GroupMembers;
import io.filereplication.membership.VoterReports;
import io.filereplication.plugin.MemberChangeException.Kind;
import io.filereplication.setup.PeerAddresses;
import io.filereplication.status.MemberAnswer;
import io.filereplication.status.NodeStatus;
import io.filereplication.stream.AddressBook;
import io.filereplication.time.Deadline;
import io.filereplication.time.Scheduler;
import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.protocol.exceptions.ReconfigurationInProgressException;
import org.jspecify.annotations.Nullable;

/**
 * Adds members to a group or removes them, one at a time, and keeps every registered file safe: after the loss of any
 * minority of the new voters, a copy remains. If filters allow a file fewer copies than that needs, the file keeps the
 * copies that it has.
 *
 * <pre>{@code
 * group.changeMembers().add(peer, Duration.ofMinutes(1));
 * group.changeMembers().remove(peer.getId(), Duration.ofMinutes(1));
 * }</pre>
 *
 * <p>A put relies on a quorum of the voters at its time. So a change has these steps:
 *
 * <ol>
 *   <li>If a voter leaves, notify it and the listeners, whose puts then need at least two copies. End the round. From
 *       then on, no put takes effect that relied on earlier voters, or only on the leaving one.
 *   <li>Wait until each file that was registered until then is on at least half as many remaining voters as the group
 *       will have.
 *   <li>Write a log entry, and wait until a quorum of the new voters has applied it. Ratis does not check this, and a
 *       configuration without a quorum can never be committed or undone. {@link #force} does not skip this step.
 *   <li>Submit the new configuration to Raft. If the voters have changed meanwhile, or a member has missed the notice,
 *       start again.
 * </ol>
 *
 * <p>Step 2 does not wait for a majority, because a new member would then have to join as a listener and fetch
 * everything first.
 *
 * <p>Step 2 does not wait for a file that every member has denied having. It does wait for a file that a silent member
 * may have, or whose holder cannot read it. If the change gives up a disk, a voter whose own disk fails is no copy.
 *
 * <p>A node that reports {@code root_replaced} may run without the volume of its files. Its denials excuse no file in a
 * change that gives up its disk. It is also no copy when a removal gives up another disk, although the automatic
 * replacement of a lost node counts it. Mount its volume, or call {@link ReplicatedGroup#acceptManifestAsync} there if
 * its disk is really new.
 *
 * <p>A voter that the status reports as {@code member_too_old} counts as silent. A node that does not understand the
 * group's log format is never added, even by force.
 *
 * <p>A file group that {@linkplain FileReplicationPlugin.Builder#followMembers(boolean) follows the application's
 * group} takes these steps by itself. It rejects a change that contradicts that group, unless the change is forced.
 *
 * <p>A voter whose filter excludes a file does not count as a copy. If the filters allow a file on fewer than half of
 * the voters, you need {@link #force} to remove a voter that has it, and a new voter is added only when all others are
 * caught up.
 *
 * <p><b>Threads:</b> works on every member, leader or not. {@link #add} and {@link #remove} block, so a
 * {@link io.filereplication.ManifestListener} must not call them. Not thread-safe: each thread begins its own change.
 *
 * <p><b>Durability:</b> when a call returns, the new members are committed in the Raft log.
 *
 * <p><b>Errors:</b> {@link MemberChangeException.Kind} says if the change may still happen. Each call can be repeated,
 * and succeeds if the members are already as requested.
 */
public final class MemberChange {
    private static final Duration PAUSE = Duration.ofMillis(300);
    /** The longest time between two requests to a leader that is busy with a change. */
    private static final Duration MAX_BUSY_PAUSE = Duration.ofSeconds(30);
    /** An older log entry does not prove that the members that applied it still follow the log. */
    private static final Duration MAX_PROOF_AGE = Duration.ofSeconds(5);
    /**
     * Members get this long to confirm a log entry, even after the timeout. Otherwise the failure would blame healthy
     * members.
     */
    private static final Duration MIN_PROOF_WAIT = Duration.ofSeconds(2);

    /** Much shorter than the lifetime of a notice. */
    private static final Duration NOTICE_INTERVAL = Duration.ofSeconds(5);

    private final Group group;
    private final Scheduler time;
    private boolean isForced;
    /** True if a joining node has requested the change. It can neither force it nor allow more time. */
    private boolean isAutomatic;

    private Consumer<String> waiting = reason -> {};

    MemberChange(Group group, Scheduler time) {
        this.group = group;
        this.time = time;
    }

    /** The group whose members change. */
    interface Group extends FilteredCopies.Source {
        /** The current members; without voters if this node is in no group. */
        GroupMembers members();

        /** The members of the application's group, if this group follows them and they are known. */
        Optional<GroupMembers> followed() throws InterruptedException;

        /** The members that have this name. */
        List<RaftPeer> named(MemberName name);

        /** The members that may have files: all except those whose address a node with a new disk has taken. */
        Set<NodeId> withDisks();

        /** Returns true if this node knows a leader. Without a quorum there is none. */
        boolean hasLeader();

        /**
         * Checks that {@code joining} can join. Raft's change would wait for a node that cannot, and block all other
         * changes.
         *
         * @throws MemberChangeException if the node can never join as it is
         * @throws IOException if the node does not reply. The message has its address and the cause
         */
        void check(RaftPeer joining) throws IOException, InterruptedException;

        /**
         * Ends the current round of the manifest. Returns a log index that this node has applied and that includes the
         * end of the round.
         */
        long endRound() throws IOException, InterruptedException;

        /**
         * Sends a {@link io.filereplication.status.RemovalNotice}. Completes within seconds, with its id if
         * {@code member} confirms it.
         */
        CompletableFuture<OptionalLong> announceRemoval(NodeId member);

        /**
         * Writes a log entry that changes nothing. Returns a log index that this node has applied and that includes the
         * entry.
         */
        long writeEntry() throws IOException, InterruptedException;

        /** Returns the voters that have not applied this log index and confirmed it to the leader, with the reasons. */
        Map<NodeId, String> notFollowing(long index) throws InterruptedException;

        /** Requests the status of each voter. Blocks for some seconds at most. */
        Map<NodeId, MemberAnswer<NodeStatus>> statuses() throws InterruptedException;

        /** Submits the configuration {@code next} to Raft. Fails if the current members are not {@code present}. */
        void set(GroupMembers present, GroupMembers next) throws IOException, InterruptedException;
    }

    /**
     * Does not wait until enough of the remaining voters have every file. Only for members that are lost: files that
     * nobody else has are lost with them. A quorum of the new voters must still follow the log.
     */
    public MemberChange force() {
        isForced = true;
        return this;
    }

    /**
     * Calls {@code listener} with the reason, such as {@code waiting for the leader}, several times a second while the
     * change waits. An exception of the listener ends the wait, and the caller gets it.
     */
    public MemberChange whileWaiting(Consumer<String> listener) {
        waiting = Objects.requireNonNull(listener, "listener");
        return this;
    }

    /**
     * Makes a running node a member. The node must serve the group and be in no other history of it: start it with the
     * group's id and without members. Waits up to {@code timeout} for the node, the leader and the files.
     *
     * <p>If the startup role of {@code joining} is {@code LISTENER}, the node becomes a listener: it gets every file,
     * but does not vote or count as a holder. The node must have been started with that role. No file relies on a
     * listener, so the change waits for none. To change the role of a member, remove it and add it again.
     *
     * @param joining the node's id and the addresses at which the members reach it. Without a data stream address, they
     *     request it from the node
     * @return the voters
     * @throws MemberChangeException if the node is not a member with this role, or nobody knows yet
     * @throws IllegalArgumentException if {@code joining} has no Raft address, or an invalid address
     */
    public List<RaftPeer> add(RaftPeer joining, Duration timeout) throws MemberChangeException, InterruptedException {
        return add(joining, members -> members.with(joining), Optional::empty, timeout);
    }

    /**
     * Like {@link #add}, and removes the {@code replaced} members in the same step. They are silent, so no new file
     * relies on them. If they were removed afterwards, a quorum would need one more voter until then. A group of three
     * would not survive that the new member is lost, too. A count of the copies that advances outlasts the timeout.
     *
     * @param returned describes a replaced member that replies again, which ends the change. Such a member may have
     *     acknowledged puts, and has not lost its disk
     */
    List<RaftPeer> addInPlace(
            RaftPeer joining, List<RaftPeer> replaced, Supplier<Optional<String>> returned, Duration timeout)
            throws MemberChangeException, InterruptedException {
        isAutomatic = true;
        return add(joining, members -> members.withInPlace(joining, replaced), returned, timeout);
    }

    private List<RaftPeer> add(
            RaftPeer joining, UnaryOperator<GroupMembers> wanted, Supplier<Optional<String>> returned, Duration timeout)
            throws MemberChangeException, InterruptedException {
        // The data stream address is optional.
        PeerAddresses.requireComplete(
                AddressBook.hasAddress(joining)
                        ? joining
                        : RaftPeer.newBuilder(joining)
                                .setDataStreamAddress(joining.getAddress())
                                .build());
        String name = joining.getId() + " at " + joining.getAddress();
        Deadline deadline = new Deadline(time, timeout);
        GroupMembers now = members();
        rejectIfFollowing(
                followed -> !(RaftIds.isListener(joining) ? followed.listeners() : followed.voters()).contains(joining),
                joining.getId());
        RaftPeer known = now.find(joining.getId());
        if (known != null
                && (!known.getAddress().equals(joining.getAddress())
                        || (AddressBook.hasAddress(known)
                                && AddressBook.hasAddress(joining)
                                && !known.getDataStreamAddress().equals(joining.getDataStreamAddress())))) {
            throw new MemberChangeException(
                    Kind.INVALID,
                    joining.getId() + " is already a member, at " + known.getAddress() + " and "
                            + known.getDataStreamAddress()
                            + ". If the member has lost its log, add it under a new id. If it has moved, give every node its new"
                            + " address (node.peers)");
        }
        if (known != null && now.listeners().contains(known) != RaftIds.isListener(joining)) {
            throw new MemberChangeException(
                    Kind.INVALID,
                    joining.getId() + " is already a " + (RaftIds.isListener(joining) ? "voter" : "listener")
                            + ". To change its role, remove it, and start it with the other role (node.role)");
        }
        if (wanted.apply(now).voters().isEmpty()) {
            throw new MemberChangeException(
                    Kind.INVALID,
                    "The listener " + name + " would replace the last voter: give it another address and name");
        }
        return new Attempt(name + " was not made a member", deadline, returned).change(wanted);
    }

    /**
     * Removes a member, running or not. Never use its id again. Waits up to {@code timeout} for the leader and the
     * files.
     *
     * @param member the exact id. A machine that has lost its disk keeps its name {@code n3}, but has an id such as
     *     {@code n3-k4xwz}. The call rejects the name, because a repeated call must never remove a successor
     * @return the remaining voters
     * @throws MemberChangeException if the node is still a member, or nobody knows yet
     */
    public List<RaftPeer> remove(RaftPeerId member, Duration timeout)
            throws MemberChangeException, InterruptedException {
        Deadline deadline = new Deadline(time, timeout);
        rejectName(member);
        if (members().without(member).voters().isEmpty()) {
            throw new MemberChangeException(Kind.INVALID, member + " is the last voter: add another member first");
        }
        rejectIfFollowing(followed -> followed.find(member) != null, member);
        return new Attempt(member + " was not removed", deadline, Optional::empty)
                .change(members -> members.without(member));
    }

    private void rejectName(RaftPeerId member) throws MemberChangeException {
        for (RaftPeer named : group.named(new MemberName(member.toString()))) {
            if (!named.getId().equals(member)) {
                throw new MemberChangeException(
                        Kind.INVALID,
                        member + " is not a member, but the name of the member " + named.getId() + " at "
                                + named.getAddress() + ". Nothing was removed. To remove that member, give its id, "
                                + named.getId());
            }
        }
    }

    /** Makes the change of {@code member} that the application's group has made. */
    void follow(RaftPeerId member, UnaryOperator<GroupMembers> wanted, Duration timeout)
            throws MemberChangeException, InterruptedException {
        new Attempt(member + " was not changed", new Deadline(time, timeout), Optional::empty).change(wanted);
    }

    private void rejectIfFollowing(Predicate<GroupMembers> isContradicted, RaftPeerId member)
            throws MemberChangeException, InterruptedException {
        if (!isForced && group.followed().filter(isContradicted).isPresent()) {
            throw new MemberChangeException(
                    Kind.INVALID,
                    "The files follow the members of the application's group, and would undo this change of " + member
                            + ". Nothing was changed. Make the change in that group (setConfiguration). A program that"
                            + " changes the file group itself calls followMembers(false) on the builder of each member");
        }
    }

    private GroupMembers members() throws MemberChangeException {
        GroupMembers members = group.members();
        if (members.voters().isEmpty()) {
            throw new MemberChangeException(
                    Kind.NOT_READY, "This node is in no group yet: ask a member. Nothing was changed");
        }
        return members;
    }

    private void pause(String reason) throws InterruptedException {
        waiting.accept(reason);
        time.sleep(PAUSE);
    }

    private static String describe(List<NodeId> members, Map<NodeId, String> reasons) {
        return members.stream()
                .map(member -> member + ": " + reasons.get(member))
                .collect(Collectors.joining("; "));
    }

    /** The {@code reason} appears in the status while the change waits, and the error adds the {@code wayOut}. */
    private record Obstacle(String reason, String wayOut) {}

    /** Offers force at most once, only if no repair of a voter helps, and with what it would lose. */
    private static Obstacle explain(String reason, VoterReports reports, List<NodeId> behind, List<NodeId> leaving) {
        String repair = ". Fix the problem that the voter reports, and try again";
        if (!reports.unconfirmedLeaving().isEmpty()) {
            String unconfirmed = names(reports.unconfirmedLeaving(), " and ");
            return new Obstacle(
                    reason + ". The storage root of " + unconfirmed + " is not confirmed, or was not when it denied"
                            + " files, so they may be on a volume that was not mounted. Start " + unconfirmed
                            + " with that volume, or accept its root there (" + Hints.ACCEPT_MANIFEST
                            + ") if the disk is really new. Then start a scan on the other voters " + Hints.CATCH_UP,
                    reports.needsRepair(behind) ? repair : ". If that node is lost, " + force(leaving));
        }
        Optional<String> file = reports.failedFile(behind);
        if (file.isPresent()) {
            return new Obstacle(reason + ". " + file.get() + adviceForFile(leaving), "");
        }
        return new Obstacle(
                reason,
                reports.needsRepair(behind)
                        ? repair
                        : ". Allow more time " + Hints.MORE_TIME + " if files are still missing, or " + force(leaving));
    }

    /** Says what to do about a file that no member sends. */
    private static String adviceForFile(List<NodeId> leaving) {
        String holders = names(leaving, " and ");
        String ifUnreadable = ". A member that stays busy may be unable to read its copy: repair its disk, or restore"
                + " or delete the file";
        return leaving.isEmpty()
                ? ifUnreadable
                : ifUnreadable + ". If only " + holders + " had it, start " + holders
                        + " again while the members list its old address (node.peers), or " + force(leaving);
    }

    private static String force(List<NodeId> leaving) {
        String holders = names(leaving, " and ");
        return leaving.isEmpty()
                ? "force the change " + Hints.FORCE
                        + ", after which the loss of a minority of the voters can lose files"
                : "remove " + holders + " by force " + Hints.FORCE_REMOVAL + ", which loses each file that only "
                        + holders + " has";
    }

    private static String names(List<NodeId> members, String separator) {
        return members.stream().map(NodeId::toString).collect(Collectors.joining(separator));
    }

    /** Writes a log entry, and returns its index. */
    @FunctionalInterface
    private interface Write {
        long run() throws IOException, InterruptedException;
    }

    /** One call of {@link #add} or {@link #remove}. */
    private final class Attempt {
        /** The beginning of the message if the deadline passes. */
        private final String notDone;

        private final Deadline deadline;
        /** See {@link #addInPlace}. */
        private final Supplier<Optional<String>> returned;
        /** True if a leader may have received a request. */
        private boolean isSent;
        /** True if the deadline has ended a count of the copies. */
        private boolean isCountCutShort;
        /** The voters under which this attempt has ended the round. Each further end would expire the running puts. */
        private List<RaftPeer> votersOfRound = List.of();
        /** Grows with each consecutive request that finds the leader busy with a change. */
        private Duration busyPause = Duration.ZERO;

        /** The id of the last notice that each member has confirmed. */
        private final Map<NodeId, Long> notices = new HashMap<>();

        private Deadline renewal = new Deadline(time, NOTICE_INTERVAL);

        Attempt(String notDone, Deadline deadline, Supplier<Optional<String>> returned) {
            this.notDone = notDone;
            this.deadline = deadline;
            this.returned = returned;
        }

        /** Changes the members until they are as wanted, and returns the voters. Every request has its own checks. */
        List<RaftPeer> change(UnaryOperator<GroupMembers> wanted) throws MemberChangeException, InterruptedException {
            while (true) {
                GroupMembers now = members();
                GroupMembers next = wanted.apply(now);
                // Ratis itself waits until a new member has the log. So a new voter that responds counts for the
                // quorum.
                for (RaftPeer member : next.lackingIn(now)) {
                    awaitResponse(member);
                }
                if (!next.voters().equals(now.voters()) && !awaitSafety(now, next)) {
                    continue;
                }
                requireSilence();
                try {
                    // A log format may have been enabled meanwhile. Also, Ratis does not wait for a listener that
                    // becomes a voter, and its last response may be old.
                    for (RaftPeer member : next.lackingIn(now)) {
                        group.check(member);
                    }
                    // The request itself can end the leader's term.
                    isSent |= group.hasLeader();
                    group.set(now, next);
                    return next.voters();
                } catch (MemberChangeException e) {
                    throw failure(e.kind(), Reasons.of(e), "", e.getCause());
                } catch (IOException e) {
                    isSent |= group.hasLeader();
                    if (deadline.isOver()) {
                        throw notConfirmed(now, e);
                    }
                    pauseAfter(e, now);
                }
            }
        }

        private void requireSilence() throws MemberChangeException {
            Optional<String> member = returned.get();
            if (member.isPresent()) {
                throw failure(Kind.NOT_READY, member.get(), "", null);
            }
        }

        /**
         * A leader stays busy for as long as a new member waits for its snapshot, and logs a stack trace for each
         * request meanwhile. So the pause grows, but ends as soon as the members change.
         */
        private void pauseAfter(IOException failure, GroupMembers now)
                throws MemberChangeException, InterruptedException {
            if (!(failure instanceof ReconfigurationInProgressException)) {
                busyPause = Duration.ZERO;
            } else if (busyPause.compareTo(MAX_BUSY_PAUSE) < 0) {
                busyPause = busyPause.plus(PAUSE);
            }
            Deadline retry = new Deadline(time, busyPause);
            do {
                pause("waiting for the leader");
            } while (!retry.isOver()
                    && !deadline.isOver()
                    && group.hasLeader()
                    && members().isSame(now));
        }

        /**
         * Returns false if the checks must be repeated. The quorum is checked after the files, so that its proof is
         * fresh.
         */
        private boolean awaitSafety(GroupMembers now, GroupMembers next)
                throws MemberChangeException, InterruptedException {
            if (isForced) {
                return awaitQuorum(now, next);
            }
            confirmNotices(now, next);
            if (!awaitFiles(now, next) || !awaitQuorum(now, next)) {
                return false;
            }
            confirmNotices(now, next);
            return now.voters().equals(votersOfRound);
        }

        /**
         * A member with a new notice may have put a single copy until now, so the round must end again. A silent member
         * may be lost, and is skipped.
         */
        private void confirmNotices(GroupMembers now, GroupMembers next) {
            sendNotices(now, next).forEach((member, reply) -> {
                OptionalLong id = reply.join();
                if (id.isPresent() && !Objects.equals(notices.put(member, id.getAsLong()), id.getAsLong())) {
                    votersOfRound = List.of();
                }
            });
        }

        private void renewNotices(GroupMembers now, GroupMembers next) {
            if (renewal.isOver()) {
                var _ = sendNotices(now, next);
            }
        }

        /** A remaining voter needs no notice, because it keeps the files that it puts. */
        private Map<NodeId, CompletableFuture<OptionalLong>> sendNotices(GroupMembers now, GroupMembers next) {
            renewal = new Deadline(time, NOTICE_INTERVAL);
            List<RaftPeer> leaving = now.votersNotIn(next);
            return leaving.isEmpty()
                    ? Map.of()
                    : Stream.concat(leaving.stream(), now.listeners().stream())
                            .map(RaftIds::nodeId)
                            .collect(Collectors.toMap(member -> member, group::announceRemoval));
        }

        private void awaitResponse(RaftPeer joining) throws MemberChangeException, InterruptedException {
            while (true) {
                try {
                    group.check(joining);
                    return;
                } catch (MemberChangeException e) {
                    throw failure(e.kind(), Reasons.of(e), "", e.getCause());
                } catch (IOException e) {
                    if (deadline.isOver()) {
                        String reason = joining.getId() + " does not answer at " + Reasons.of(e)
                                + ". Start it without members " + Hints.JOIN + ", or correct the address";
                        throw failure(
                                Kind.NOT_READY, reason, "", new ProblemException(Code.NOT_A_MEMBER.problem(reason), e));
                    }
                }
                pause("waiting for " + joining.getId());
            }
        }

        /** Returns false if the voters have changed meanwhile. */
        private boolean awaitFiles(GroupMembers now, GroupMembers next)
                throws MemberChangeException, InterruptedException {
            long index = write(now.voters().equals(votersOfRound) ? group::writeEntry : group::endRound, now);
            votersOfRound = now.voters();
            Obstacle last = null;
            while (members().voters().equals(now.voters())) {
                requireSilence();
                renewNotices(now, next);
                Optional<Obstacle> obstacle = missingCopies(now, next, index);
                if (obstacle.isEmpty()) {
                    return true;
                }
                if (last == null || !isCountCutShort) {
                    last = obstacle.get();
                }
                if (deadline.isOver()) {
                    // A missing quorum is the more useful reason, because force does not help there.
                    awaitQuorum(now, next);
                    throw failure(
                            Kind.TIMED_OUT,
                            notDone + ": " + last.reason(),
                            last.wayOut(),
                            new ProblemException(Code.COPIES_MISSING.problem(last.reason()), null));
                }
                pause("waiting for files, because " + last.reason());
            }
            return false;
        }

        private Optional<Obstacle> missingCopies(GroupMembers now, GroupMembers next, long index)
                throws InterruptedException {
            List<NodeId> staying = next.votersAlsoIn(now);
            if (now.voters().size() == 1 && staying.size() == 1) {
                // The only voter has nobody to fetch from. After a recovery, the joining node may bring its missing
                // files.
                return Optional.empty();
            }
            List<NodeId> leaving =
                    now.votersNotIn(next).stream().map(RaftIds::nodeId).toList();
            List<NodeId> givenUp =
                    leaving.stream().filter(group.withDisks()::contains).toList();
            var change = new VoterReports.Change(givenUp, isAutomatic);
            VoterReports reports = VoterReports.of(group.statuses(), index, change, group);
            Map<NodeId, String> lacking = reports.lacking();
            List<NodeId> behind = staying.stream().filter(lacking::containsKey).toList();
            int having = staying.size() - behind.size();
            Optional<String> shortfall = having < next.neededCopies()
                    ? Optional.of("every file must be on " + next.neededCopies()
                            + " of the remaining voters, but is on " + having)
                    : new FilteredCopies(group, now, next, reports).obstacle(index, () -> mayCountOn(now, next));
            return shortfall
                    .map(reason -> behind.isEmpty() ? reason : reason + ". " + describe(behind, lacking))
                    .map(reason -> explain(reason, reports, behind, leaving));
        }

        /** A joining node cannot allow more time, and its next attempt would start at the first path again. */
        private boolean mayCountOn(GroupMembers now, GroupMembers next) {
            waiting.accept("counting the copies of each file");
            renewNotices(now, next);
            isCountCutShort = !isAutomatic && deadline.isOver();
            return !isCountCutShort;
        }

        /** Returns false if the voters have changed meanwhile. */
        private boolean awaitQuorum(GroupMembers now, GroupMembers next)
                throws MemberChangeException, InterruptedException {
            int quorum = next.voters().size() / 2 + 1;
            long index = write(group::writeEntry, now);
            Deadline expiry = new Deadline(time, MAX_PROOF_AGE);
            Deadline grace = new Deadline(time, MIN_PROOF_WAIT);
            while (members().voters().equals(now.voters())) {
                Map<NodeId, String> reasons = group.notFollowing(index);
                List<NodeId> absent = next.votersAlsoIn(now).stream()
                        .filter(reasons::containsKey)
                        .toList();
                int following = next.voters().size() - absent.size();
                if (following >= quorum) {
                    return true;
                }
                if (deadline.isOver() && grace.isOver()) {
                    throw failure(
                            Kind.TIMED_OUT,
                            notDone + ": the group would stop, because it would need " + quorum + " of "
                                    + next.voters().size() + " voters, and only " + following
                                    + " of them can follow the log. "
                                    + describe(absent, reasons),
                            wayOut(now.votersNotIn(next), absent, reasons),
                            null);
                }
                pause("waiting for a quorum of the new voters");
                if (expiry.isOver() && !deadline.isOver()) {
                    index = write(group::writeEntry, now);
                    expiry = new Deadline(time, MAX_PROOF_AGE);
                    grace = new Deadline(time, MIN_PROOF_WAIT);
                }
            }
            return false;
        }

        private String wayOut(List<RaftPeer> leaving, List<NodeId> absent, Map<NodeId, String> reasons) {
            String names = names(absent, " or ");
            return leaving.stream()
                            .filter(voter -> !reasons.containsKey(RaftIds.nodeId(voter)))
                            .map(voter -> ". " + voter.getId() + " works: did you mean " + names + "? Otherwise repair")
                            .findFirst()
                            .orElse(". Repair")
                    + " or remove " + names + " first";
        }

        /** Writes as soon as there is a leader. */
        private long write(Write entry, GroupMembers now) throws MemberChangeException, InterruptedException {
            IOException last = null;
            while (true) {
                try {
                    if (group.hasLeader()) {
                        return entry.run();
                    }
                } catch (IOException e) {
                    last = e;
                }
                if (deadline.isOver()) {
                    throw notConfirmed(now, last);
                }
                pause("waiting for the leader");
            }
        }

        private MemberChangeException notConfirmed(GroupMembers now, @Nullable IOException cause) {
            String reason = group.hasLeader()
                    ? " in time: the leader has not confirmed the change"
                    : ": there is no leader. Start members until a majority of the "
                            + now.voters().size() + " voters runs, then try again";
            return failure(Kind.TIMED_OUT, notDone + reason, "", cause);
        }

        /** After a request to the leader the outcome is unknown, whatever fails later. */
        private MemberChangeException failure(Kind kind, String reason, String wayOut, @Nullable Throwable cause) {
            return isSent
                    ? new MemberChangeException(
                            Kind.UNKNOWN,
                            reason + ". The change may still happen: the status shows the members" + wayOut,
                            cause)
                    : new MemberChangeException(kind, reason + ". Nothing was changed" + wayOut, cause);
        }
    }
}
