package io.filereplication.beside;

import static io.filereplication.beside.Referral.bootstrapsOf;

import io.filereplication.membership.GroupMembers;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;

/**
 * Decides if this server may begin a new history, because nobody has files. A silent voter may have the only log, so a
 * bootstrap awaits it without a timeout. A server that has joined needs the replies of all former members too.
 */
record Bootstrap(
        Facts facts, RaftPeerId self, GroupRecord record, GroupMembers members, KnownMembers group, Survey survey) {
    static final String CALL_ADD = "Unless the files follow that group, call changeMembers().add there";
    static final String CALL_ALLOW = ". To begin without files, call allowBootstrap() on one voter. That call abandons"
            + " any files on a former member, even on one that this server does not know";

    Bootstrap(Facts facts, KnownMembers group) {
        this(facts, facts.self(), facts.record(), facts.ownMembers(), group, group.survey());
    }

    /** The step of a member of the application's group. */
    Step next() {
        return obstacleAtVoters().map(Step.Wait::urgently).orElseGet(this::bootstrap);
    }

    /** A file group that began with this server may need its vote, whatever the application has done since. */
    Optional<Step> withoutMembership() {
        return bootstrapsOf(survey.stream()
                        .filter(reply -> !reply.record().origin().mayBeOutdated() && isOfThisGroup(reply)))
                .filter(initial ->
                        initial.find(self) != null && !mayHideLog(initial) && !mayHideLog(facts.livingMembers()))
                .findFirst()
                .map(initial -> new Step.Start(initial.all(), false));
    }

    /** Returns true if another voter has started a new file group that lists this server. */
    boolean hasBegunAtVoter() {
        return bootstrapsOf(survey.only(Trail.ids(otherVoters())).stream())
                .anyMatch(initial -> initial.find(self) != null);
    }

    /** Returns true if one of these servers is silent, or has yet to find out if its log is that of the group. */
    private boolean mayHideLog(GroupMembers servers) {
        Survey part = survey.only(Trail.ids(servers.all()));
        return !part.silent().isEmpty()
                || part.stream()
                        .anyMatch(reply -> reply.hasLog()
                                && reply.record().origin().mayBeOutdated()
                                && reply.record().origin().returns());
    }

    /** A single founder is no witness, but its bootstrap is this group's if it has begun with the same founders. */
    private boolean isOfThisGroup(Referral reply) {
        Set<RaftPeerId> founders =
                facts.firstVoters().isEmpty() ? record.origin().founders() : Trail.ids(facts.firstVoters());
        return reply.source() != Referral.Source.RECORD
                || group.testify(reply::equals)
                || (reply.record().history() == null
                        && !founders.isEmpty()
                        && founders.equals(reply.record().origin().founders()));
    }

    /** Each voter must show that it has no files. A bootstrapping one may only have missed the first leader. */
    private Optional<String> obstacleAtVoters() {
        for (RaftPeer voter : otherVoters()) {
            Referral reply = survey.replies().get(voter);
            if (reply == null) {
                return Optional.of("for a reply of " + voter.getId() + ", which may have them already ("
                        + survey.silent()
                                .getOrDefault(voter, new Survey.Silence("it is new", false))
                                .reason() + "): start that member. If it runs, check its admin address and"
                        + " its TLS. Remove it from that group only if it is permanently lost");
            }
            if (reply.source() == Referral.Source.DECLINED) {
                return Optional.of("because " + Following.declinedBy(List.of(voter)));
            }
            boolean hasFiles = (reply.record().ownsFiles() && reply.hasLog()) || reply.servesFiles();
            boolean isUndecided = reply.runsApplication()
                    ? reply.record().origin().mayBeOutdated()
                            || (hasFiles
                                    && bootstrapsOf(Stream.of(reply)).findAny().isEmpty())
                    : reply.hasTrace() || hasFiles;
            if (isUndecided) {
                return Optional.of("until " + voter.getId() + " has found out if its files belong to that group. Add"
                        + " that group there if it lacks it");
            }
        }
        return Optional.empty();
    }

    private Step bootstrap() {
        Optional<GroupMembers> begun = bootstrapsOf(otherVoters().stream().map(survey.replies()::get))
                .findFirst()
                .or(() -> bootstrapsOf(survey.stream().filter(this::isOfThisGroup))
                        .filter(initial -> initial.find(self) != null)
                        .findFirst());
        if (begun.isPresent()) {
            return begun.get().find(self) != null
                    ? new Step.Start(begun.get().all(), false)
                    : Step.Wait.urgently(
                            "for a leader, because a voter has bootstrapped their group with former members: start"
                                    + " those with the plugin, or restart that voter");
        }
        // Two bootstraps with different voters could both get a majority.
        List<RaftPeer> outdated = survey.only(Trail.ids(otherVoters()))
                .servers(reply -> reply.hasUpToDateRecord()
                        && isAboutToBootstrap(reply)
                        && !reply.record().trail().endsWith(Trail.ids(members.voters())));
        if (!outdated.isEmpty()) {
            return Step.Wait.urgently("until " + outdated.get(0).getId() + " has bootstrapped their group");
        }
        // Each failed election would put a stack trace into the log of the members without the plugin.
        List<RaftPeer> without = survey.servers(reply -> reply.source() == Referral.Source.NO_PLUGIN).stream()
                .filter(members.voters()::contains)
                .toList();
        if (2 * without.size() >= members.voters().size()) {
            return Step.Wait.urgently(
                    "until a majority of the voters has the plugin. Nothing listens at the data stream addresses"
                            + " of " + Survey.names(without));
        }
        if (record.ownsFiles() || facts.requests().contains(Facts.Request.BOOTSTRAP)) {
            return new Step.Start(members.all(), false);
        }
        return obstacleAtFormerMembers().map(Step.Wait::urgently).orElseGet(() -> new Step.Start(members.all(), false));
    }

    /** No voter has the files, but they may be on a former member, or about to begin on another server. */
    private Optional<String> obstacleAtFormerMembers() {
        if (Trail.ids(members.listeners()).contains(self)) {
            // A listener gets the voters as its peers even if it joins later, so it only looks like a founder.
            return Optional.of("until a voter has started them");
        }
        if (facts.isFounder()) {
            return Optional.empty();
        }
        Optional<RaftPeer> beginning = survey.servers(Bootstrap::isAboutToBootstrap).stream()
                .findFirst()
                .or(() -> record.origin().hasJoined() ? group.founderAmong(members.voters()) : Optional.empty());
        if (beginning.isPresent()) {
            return Optional.of("until " + beginning.get().getId() + " has bootstrapped their group");
        }
        List<RaftPeer> having = survey.replies().entrySet().stream()
                .filter(reply -> mayHaveFiles(reply.getKey(), reply.getValue()))
                .map(Map.Entry::getKey)
                .toList();
        List<RaftPeer> silent = silentFormerMembers();
        if (!silent.isEmpty()) {
            return Optional.of("for a reply of " + Survey.names(silent) + ", which may have them:"
                    + " start that group's former members" + CALL_ALLOW);
        }
        boolean isComplete = survey.silent().isEmpty()
                && survey.stream().allMatch(Referral::hasTrace)
                && !facts.firstVoters().isEmpty();
        if (having.isEmpty() && (isComplete || !record.origin().hasJoined())) {
            return Optional.empty();
        }
        boolean isCertain = group.testify(survey.only(Trail.ids(having)).replies()::containsValue);
        boolean awaitsWitness = !having.isEmpty() && !survey.silent().isEmpty();
        return Optional.of("until they add this node"
                + (record.origin().hasJoined()
                        ? ", which first started without peers, or with peers that have left"
                        : "")
                + (having.isEmpty()
                        ? ". No voter of that group has them"
                        : (isCertain ? ". They are on " : ". They may be on ") + Survey.names(having))
                + ", so keep that group's former members running. " + CALL_ADD
                + (isCertain || awaitsWitness ? "" : CALL_ALLOW));
    }

    /**
     * A server that has joined with all peers needs no proof that the group has no files, because the program may be
     * introducing the plugin. It still waits for the members that the group has seen leave, unless one lacks the
     * plugin.
     */
    private List<RaftPeer> silentFormerMembers() {
        if (record.origin().hasJoined()
                || record.origin().founders().isEmpty()
                || survey.stream().anyMatch(reply -> reply.source() == Referral.Source.NO_PLUGIN)) {
            return List.of();
        }
        return survey.silent().keySet().stream()
                .filter(server -> group.haveSeenLeave(server.getId()))
                .toList();
    }

    private static boolean isAboutToBootstrap(Referral reply) {
        GroupRecord other = reply.record();
        return other.state() == GroupRecord.State.SERVING
                && other.ownsFiles()
                && other.history() == null
                && !reply.hasLog()
                && !reply.servesFiles();
    }

    private boolean mayHaveFiles(RaftPeer server, Referral reply) {
        GroupRecord other = reply.record();
        if (other.origin().mayBeOutdated()) {
            return other.state() == GroupRecord.State.SERVING || reply.awaitsRecall();
        }
        boolean mayBeOfLaterGroup = reply.source() == Referral.Source.RECORD
                && !reply.hasApplication()
                && (record.origin().returns()
                        || survey.stream()
                                .anyMatch(each -> each.record().origin().returns()));
        return other.ownsFiles()
                && (reply.hasLog() || reply.servesFiles())
                && (!mayBeOfLaterGroup || group.refersBack(server));
    }

    private List<RaftPeer> otherVoters() {
        return members.without(self).voters();
    }
}
