package io.filereplication.beside;

import io.filereplication.membership.GroupMembers;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.apache.ratis.protocol.RaftPeer;

/**
 * Decides how the file group starts on a server: with the log that is here, empty beside other members, or by a
 * bootstrap. A log of another history is moved away, and never deleted. Four classes answer these questions, in order:
 *
 * <ol>
 *   <li>{@link HistorySearch}: does another server know the history of the application's group?
 *   <li>{@link GroupReturn}: is this a deleted group whose files return?
 *   <li>{@link RecordMatch}: is this server's own record about this group?
 *   <li>{@link Bootstrap}: may the voters begin a new history?
 * </ol>
 */
record GroupArrival(Facts facts, GroupRecord record, LocalGroup.Stored stored, KnownMembers group, Survey survey) {
    private static final String UNTIL_NAMED = "until a member names their history: start the servers that are down";

    private GroupArrival(Facts facts, KnownMembers group) {
        this(facts, facts.record(), facts.local().stored(), group, group.survey());
    }

    /** The step of a server that has opened the parts, but lacks the file group. */
    static Step next(Facts facts) {
        if (Replica.STARTING.equals(facts.local().application())) {
            // One thread of Ratis starts all groups, and the application's start may read the status of the files.
            return new Step.Wait(Step.Pace.NEVER, "until that group has started");
        }
        if (facts.hasLogOfGroup()) {
            return new Step.Start(List.of(), false);
        }
        if (facts.survey() == null) {
            return new Step.Wait(Step.Pace.URGENTLY);
        }
        KnownMembers group = KnownMembers.of(facts);
        HistorySearch search = new HistorySearch(facts, group);
        Step step = search.next().orElseGet(() -> new GroupArrival(facts, group).withoutNews(search));
        // The record is stored first, so that other servers see the intent before this one surveys the members again.
        return step instanceof Step.Start && !facts.record().ownsFiles() ? search.adopt(null) : step;
    }

    /** Returns true if this server has stored that it bootstraps, but the members may have changed since. */
    static boolean hasAbandonedBootstrap(Facts facts) {
        return facts.survey() == null
                && facts.record().ownsFiles()
                && facts.record().history() == null
                && facts.local().stored() == LocalGroup.Stored.NOTHING;
    }

    /** The step of a server that serves the file group, but has no committed entry yet. */
    static Step beforeFirstCommit(Facts facts, Replica files) {
        Optional<Step> news =
                facts.survey() == null ? Optional.empty() : new HistorySearch(facts, KnownMembers.of(facts)).next();
        if (news.isPresent()) {
            return news.get();
        }
        Step.Pace pace = facts.isLeaving() ? Step.Pace.SOON : Step.Pace.ROUTINELY;
        if (files.members().voters().isEmpty()) {
            return new Step.Wait(
                    pace,
                    "until this node is added. Keep that group's former members running. Unless the files follow that"
                            + " group, call plugin.group(id).changeMembers().add(peer, timeout) on a member that has"
                            + " them");
        }
        return new Step.Wait(
                pace,
                facts.local().isPaused()
                        ? "for the log of their leader. If the members that have them are down, start those. If a"
                                + " majority has lost them, recover a member that has them"
                        : null);
    }

    /** The step if no other server has changed this server's view of the history. */
    private Step withoutNews(HistorySearch search) {
        if (record.origin().mayBeOutdated()) {
            return new RecordMatch(facts, group).next();
        }
        if (!record.ownsFiles() || record.history() == null) {
            return withoutHistory();
        }
        if (!search.isGone(record.history())) {
            return join(reply -> reply.history() == null
                    ? hasUnnamedFiles(reply)
                    : reply.history().equals(record.history()));
        }
        if (record.origin().returns()) {
            return new Step.Retire(); // deleteFiles has deleted the logs
        }
        return stored == LocalGroup.Stored.NOTHING ? new Step.Store(record.withoutFiles()) : join(reply -> false);
    }

    /** Starts without a log, beside the servers whose replies match. */
    private Step join(Predicate<Referral> isOfGroup) {
        List<GroupMembers> known = survey.stream()
                .filter(isOfGroup)
                .flatMap(reply -> Stream.ofNullable(reply.files()))
                .map(Referral.View::members)
                .filter(each -> !each.voters().isEmpty())
                .toList();
        for (GroupMembers each : known) {
            // Ratis closes a group without members if its leader pauses between a heartbeat and the first entry.
            if (each.find(facts.self()) != null) {
                return new Step.Start(each.all(), true);
            }
        }
        if (mayGetEarlierLog()) {
            return Step.Wait.urgently(UNTIL_NAMED);
        }
        if (facts.isMember() && (!known.isEmpty() || facts.requests().contains(Facts.Request.INVITATION))) {
            return awaitAddition();
        }
        return Step.Wait.urgently(
                facts.isMember()
                        ? "for a voter that has them: start it, even if it is among that group's former members. "
                                + Bootstrap.CALL_ADD + " if this node is new"
                        : untilMember(facts));
    }

    /** An empty log without members or a history would also accept the leader of an earlier group. */
    private boolean mayGetEarlierLog() {
        return !record.ownsFiles() && record.hasPast();
    }

    private Step awaitAddition() {
        // Ratis takes the role of a listener from this list.
        return new Step.Start(
                facts.ownMembers().listeners().stream()
                        .filter(peer -> peer.getId().equals(facts.self()))
                        .toList(),
                true);
    }

    private Step withoutHistory() {
        if (new GroupReturn(facts, group).needsUnnamedLog()) {
            return new Step.Store(record.owning(null));
        }
        boolean hasSeenFiles = record.ownsFiles() && stored == LocalGroup.Stored.MARKER;
        if (hasSeenFiles || survey.stream().anyMatch(GroupArrival::hasUnnamedFiles)) {
            return stored == LocalGroup.Stored.LOG
                    ? Step.Wait.urgently(UNTIL_NAMED)
                    : join(GroupArrival::hasUnnamedFiles);
        }
        Bootstrap bootstrap = new Bootstrap(facts, group);
        if (!facts.isMember()) {
            return bootstrap.withoutMembership().orElseGet(this::awaitMembership);
        }
        // An invitation can also come from the leader of an earlier group.
        boolean isInvited = facts.requests().contains(Facts.Request.INVITATION) && !bootstrap.hasBegunAtVoter();
        if (isInvited && !facts.isFounder() && stored == LocalGroup.Stored.NOTHING) {
            boolean hasAllReplies = survey.silent().isEmpty();
            if (facts.wholeLog().map(this::mayMentionLeader).orElse(true)) {
                return mayGetEarlierLog() && !hasAllReplies ? Step.Wait.urgently(UNTIL_NAMED) : awaitAddition();
            }
            if (!hasAllReplies && !facts.requests().contains(Facts.Request.BOOTSTRAP)) {
                return Step.Wait.urgently(UNTIL_NAMED + ". If those are permanently lost, restart this server with"
                        + " followMembers(false), and call changeMembers().add on the server that has the files"
                        + Bootstrap.CALL_ALLOW);
            }
        }
        return bootstrap.next();
    }

    /**
     * Returns false if {@link Summary#acceptsLog} may reject the inviting leader, so that an empty log would stay
     * empty.
     */
    private boolean mayMentionLeader(ApplicationLog log) {
        Survey all = Objects.requireNonNull(facts.survey());
        Set<RaftPeer> unlikely = new HashSet<>(all.silent().keySet());
        facts.ownMembers().all().forEach(unlikely::remove);
        unlikely.addAll(all.servers(reply -> !reply.servesFiles()));
        return log.configurations().stream()
                .flatMap(each -> each.servers().stream())
                .anyMatch(server -> !server.getId().equals(facts.self()) && !unlikely.contains(server));
    }

    /** Other servers wait for one that has stored that it bootstraps, so it withdraws that first. */
    private Step awaitMembership() {
        return record.ownsFiles() ? new Step.Store(record.withoutFiles()) : Step.Wait.urgently(untilMember(facts));
    }

    /** A member names the history only after the first entries, and a damaged one never does. */
    private static boolean hasUnnamedFiles(Referral reply) {
        return reply.runsApplication()
                && reply.record().ownsFiles()
                && reply.files() != null
                && reply.files().mayHaveCommits();
    }

    static String untilMember(Facts facts) {
        if (facts.local().application() != null) {
            return "until that group has a leader, and this node is its member";
        }
        return facts.isLeaving()
                ? "on other servers, because that group has left this one"
                : "until the server has that group: give its id to addGroupBeside";
    }
}
