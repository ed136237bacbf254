package io.filereplication.beside;

import io.filereplication.membership.GroupMembers;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Predicate;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;

/**
 * Decides if a record that may be outdated is about the group that the server has now. It is if the file group has this
 * server as a voter, if the group knows it as a former member, or if the new log replays its earlier membership.
 */
record RecordMatch(
        Facts facts, RaftPeerId self, GroupRecord record, KnownMembers group, Survey survey, GroupReturn groupReturn) {
    RecordMatch(Facts facts, KnownMembers group) {
        this(facts, facts.self(), facts.record(), group, group.survey(), new GroupReturn(facts, group));
    }

    /** Call this while the record may be outdated. */
    Step next() {
        if (record.origin().returns()) {
            return groupReturn.decide();
        }
        return isKnownAsFormerMember() ? acceptRecord() : compareMembership();
    }

    /** Brings the record up to date after the group has left, so that its referral counts again. */
    Optional<Step> afterRemoval() {
        if (record.origin().mayBeOutdated() && record.origin().returns()) {
            return Optional.of(groupReturn.decide()).filter(Step.Store.class::isInstance);
        }
        return record.origin().isUndecided() && isKnownAsFormerMember()
                ? Optional.of(acceptRecord())
                : Optional.empty();
    }

    private boolean isDisowned() {
        return record.hasOwnedFiles() && group.disown(record.history());
    }

    private Step acceptRecord() {
        return new Step.Store(record.with(record.origin().upToDate()));
    }

    /**
     * The log of an aborted addition never shows which group it belongs to, and the application may keep it. But if the
     * records of the living group lead to a server that has not joined yet, that server was a member before.
     */
    private boolean isKnownAsFormerMember() {
        GroupMembers confirmed = facts.applicationAtLeader().orElseGet(facts::ownMembers);
        Set<RaftPeerId> living = Trail.ids(confirmed.all());
        if (!facts.ownMembers().all().isEmpty()
                || living.contains(self)
                || isDisowned()
                || survey.only(living).stream().anyMatch(facts::isForeign)) {
            return false;
        }
        // As in HistorySearch, other former members count only if no founder is left.
        Survey sources = group.founderAmong(confirmed.voters()).isPresent() ? survey.only(living) : survey;
        Survey upToDate = sources.only(Trail.ids(sources.servers(Referral::hasUpToDateRecord)));
        if (!upToDate.reachedFrom(living, living).contains(self)) {
            return false;
        }
        return (record.history() == null && facts.local().stored() != LocalGroup.Stored.LOG)
                || upToDate.only(living).only(upToDate.leadingTo(holdersOfOwnHistory())).stream()
                        .anyMatch(Referral::runsApplication);
    }

    private Set<RaftPeerId> holdersOfOwnHistory() {
        UUID own = record.history();
        Set<RaftPeerId> holders = new HashSet<>(Set.of(self));
        holders.addAll(Trail.ids(survey.servers(reply -> own != null && own.equals(reply.history()))));
        return holders;
    }

    /**
     * Histories cannot be compared if this log or those of the members have none yet. But no bootstrap includes a voter
     * whose record may be outdated, so a file group that has this voter is the one of its record, and may need its
     * vote.
     */
    private Step compareMembership() {
        // A log with a history may have files, so a server that may still be in an earlier group is no witness for it.
        Survey sources = record.history() == null
                        && record.hasOwnedFiles()
                        && facts.local().stored() != LocalGroup.Stored.NOTHING
                ? survey
                : survey.only(Trail.ids(facts.ownMembers().all()));
        Predicate<Referral> counts =
                reply -> record.history() == null || (reply.runsApplication() && reply.hasUpToDateRecord());
        Map<RaftPeer, Referral.View> files = viewsOfFiles(sources, counts);
        ApplicationLog log = facts.local().log();
        boolean isCaughtUp = log != null && log.isCaughtUp();
        boolean isBootstrapping = Referral.bootstrapsOf(
                        survey.stream().filter(Referral::runsApplication).filter(counts))
                .anyMatch(initial -> Trail.ids(initial.voters()).contains(self));
        if (isBootstrapping || (isCaughtUp && files.values().stream().anyMatch(view -> view.hasVoter(self)))) {
            return acceptRecord();
        }
        Optional<Set<RaftPeerId>> returning = groupReturn.foundersThatAwaitThisServer();
        if (returning.isPresent()) {
            return new Step.Store(record.with(record.origin().returningTo(returning.get())));
        }
        if (!isCaughtUp) {
            return Step.Wait.urgently(GroupArrival.untilMember(facts));
        }
        Set<RaftPeer> awaited = new HashSet<>(sources.silent().keySet());
        awaited.addAll(sources.servers(RecordMatch::isAboutToOpenLog));
        awaited.removeAll(files.keySet());
        if (record.history() != null) {
            // A server that the files are still adding has only the start of their log, with outdated voters.
            files.entrySet()
                    .removeIf(view -> !view.getValue().needs(view.getKey().getId()));
        }
        if (files.isEmpty() && record.history() == null && group.rememberRemoval(self, record.trail())) {
            return acceptRecord(); // No files are at stake, so this server does not wait for one that may be lost.
        }
        if (files.isEmpty() && !awaited.isEmpty()) {
            return Step.Wait.urgently("until " + Survey.names(List.copyOf(awaited))
                    + " can name their members: start the servers that are down");
        }
        if (files.isEmpty() && log != null && continuesIn(log)) {
            return acceptRecord();
        }
        // The others need the new trail at once. Without it, they cannot restore the doubted record, and may bootstrap.
        return new Step.Store(record.ofEarlierGroup(self).updated(self, log, false));
    }

    /** The file groups of the servers that match, and know any voters. */
    private static Map<RaftPeer, Referral.View> viewsOfFiles(Survey sources, Predicate<Referral> counts) {
        Map<RaftPeer, Referral.View> views = new HashMap<>();
        sources.replies().forEach((server, reply) -> {
            Referral.View files = reply.files();
            if (files != null
                    && !files.members().voters().isEmpty()
                    && reply.record().ownsFiles()
                    && counts.test(reply)) {
                views.put(server, files);
            }
        });
        return views;
    }

    /** The group's files may still be on a former member. One that has seen more of this log has the right history. */
    private boolean continuesIn(ApplicationLog log) {
        if (record.needsWitness()) {
            return false;
        }
        if (!log.hasAddedAgain(self)) {
            return record.isContinuedByPending(self) && !isDisowned();
        }
        boolean hasMissedReturn = survey.stream()
                .map(reply -> reply.record().origin())
                .anyMatch(origin -> (origin.returns() || origin.hadReturned())
                        && record.trail().endsWith(origin.founders()));
        return log.mayContinue(record.trail().changes(), self)
                && !isDisowned()
                && (hasMissedReturn || log.hadReached(self, record.trail().changes(), holdersOfOwnHistory()))
                && survey.stream()
                        .filter(facts::isForeign)
                        .noneMatch(reply -> log.matchesMoreOf(
                                reply.record().trail().changes(), record.trail().changes()));
    }

    private static boolean isAboutToOpenLog(Referral reply) {
        return reply.runsApplication()
                && reply.hasLog()
                && reply.record().hasOwnedFiles()
                && !reply.record().origin().isUndecided();
    }
}
