package io.filereplication.beside;

import io.filereplication.membership.GroupMembers;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.jspecify.annotations.Nullable;

/**
 * Decides how the file group starts on a server: with the log that is here, empty beside other members, or by a
 * bootstrap. The server first needs the history of the application's group, which it gets in one of these ways:
 *
 * <ol>
 *   <li>Its own record is about this group, because the group has kept its log here, or replays that log and adds this
 *       server again, or its {@link KnownMembers} remember the removal of this server.
 *   <li>The file group has this server as a voter, or the application's group knows it as a former member, and no
 *       member knows another history.
 *   <li>A member of the group knows the history, or else a former member does, and the {@link Witnesses} lead to it.
 *   <li>A majority of the founders reports that the group was deleted on exactly these voters. Its files then
 *       {@linkplain GroupReturn return}.
 *   <li>Nobody has files, so the voters bootstrap a new history. A silent voter may have the only log, so a bootstrap
 *       awaits it without a timeout. A server that has joined needs the replies of all former members too.
 * </ol>
 *
 * <p>A log of another history is moved away, and never deleted.
 */
final class GroupArrival {
    private static final String CALL_ADD = "Unless the files follow that group, call changeMembers().add there";
    private static final String CALL_ALLOW = ". If there never were files, call allowBootstrap() on one voter";
    private static final String UNTIL_NAMED = "until a member names their history: start the servers that are down";
    /** After a recovery, members without a log may still expect the former history. */
    private static final Comparator<Referral> BY_AUTHORITY = Comparator.comparing(
                    (Referral reply) -> reply.source() == Referral.Source.RECORD)
            .thenComparing(reply -> reply.files() != null && reply.files().isCommitted())
            .thenComparing(Referral::servesFiles)
            .thenComparing(Referral::hasLog);

    private final Facts facts;
    private final RaftPeerId self;
    private final GroupRecord record;
    private final LocalGroup.Stored stored;
    private final GroupMembers members;
    private final KnownMembers group;
    private final Survey survey;
    private final GroupReturn groupReturn;

    private GroupArrival(Facts facts) {
        this.facts = facts;
        this.self = facts.self();
        this.record = facts.record();
        this.stored = facts.local().stored();
        this.members = facts.ownMembers();
        this.group = KnownMembers.of(facts);
        this.survey = group.survey();
        this.groupReturn = new GroupReturn(facts, group);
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
        if (facts.survey() != null) {
            GroupArrival arrival = new GroupArrival(facts);
            return arrival.identify().orElseGet(arrival::withoutNews);
        }
        return new Step.Wait(Step.Pace.URGENTLY);
    }

    /** Returns true if this server has stored that it bootstraps, but the members may have changed since. */
    static boolean hasAbandonedBootstrap(Facts facts) {
        return facts.survey() == null
                && facts.record().ownsFiles()
                && facts.record().history() == null
                && facts.local().stored() == LocalGroup.Stored.NOTHING;
    }

    /** The step that gives a server without a log of its group the history that other servers know. Needs a survey. */
    static Optional<Step> identify(Facts facts) {
        return facts.hasLogOfGroup() ? Optional.empty() : new GroupArrival(facts).identify();
    }

    /** Brings the record up to date after the group has left, so that its referral counts again. Needs a survey. */
    static Optional<Step> updateAfterRemoval(Facts facts) {
        GroupArrival arrival = new GroupArrival(facts);
        GroupRecord.Origin origin = facts.record().origin();
        if (origin.mayBeOutdated() && origin.returns()) {
            return Optional.of(arrival.groupReturn.decide()).filter(Step.Store.class::isInstance);
        }
        return origin.isUndecided() && arrival.isKnownAsFormerMember()
                ? Optional.of(arrival.acceptRecord())
                : Optional.empty();
    }

    /** The step of a server that serves the file group, but has no committed entry yet. */
    static Step beforeFirstCommit(Facts facts, Replica files) {
        Optional<Step> news = facts.survey() == null ? Optional.empty() : new GroupArrival(facts).identify();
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

    // The history of the group.

    private Optional<Step> identify() {
        if (record.origin().mayBeOutdated() && record.history() == null && stored == LocalGroup.Stored.LOG) {
            return Optional.empty(); // No witness can tell if this log has the votes of the group's bootstrap.
        }
        if (facts.isLeaving() && record.ownsFiles() && record.history() != null) {
            return Optional.empty(); // Another history may be that of a later group with this id.
        }
        if (facts.isLeaving() && record.history() == null && isUnknownToMembers()) {
            return Optional.empty(); // This server would link the members of its group to a later one.
        }
        // A member without a log only expects a history, which a recovery on a former member may have replaced.
        Optional<UUID> expected = historyAt(Referral::runsApplication)
                .or(() -> Optional.ofNullable(record.history()).filter(own -> record.ownsFiles()));
        Optional<UUID> known = expected.filter(this::hasLogAtMember)
                .or(this::historyAtFormerMembers)
                .or(() ->
                        expected.filter(found -> found.equals(record.history()) || !groupReturn.awaitsSilentFounder()));
        GroupRecord restored = group.restore(self, record);
        if (!restored.equals(record) && (known.isEmpty() || record.history() == null)) {
            return Optional.of(new Step.Store(restored));
        }
        return known.filter(found -> !record.ownsFiles() || !found.equals(record.history()))
                .map(this::adopt);
    }

    private boolean isUnknownToMembers() {
        List<RaftPeer> knowing = survey.servers(reply -> reply.runsApplication() && reply.history() != null);
        return !knowing.isEmpty() && knowing.stream().noneMatch(this::refersBack);
    }

    /** A server whose record may be outdated is no witness of a history, but it keeps the log. */
    private boolean hasLogAtMember(UUID history) {
        return survey.stream()
                .filter(reply -> reply.history() != null || reply.runsApplication())
                .anyMatch(
                        reply -> reply.hasLog() && history.equals(reply.record().history()));
    }

    private Optional<UUID> historyAt(Predicate<Referral> counts) {
        return survey.stream()
                .filter(reply -> counts.test(reply) && reply.history() != null && !isGone(reply.history()))
                .max(BY_AUTHORITY)
                .map(Referral::history);
    }

    /**
     * A founder that the application has not reached yet still has its record of an earlier group. So only servers that
     * have left count, and only if no founder is left that would know of any files itself.
     */
    private Optional<UUID> historyAtFormerMembers() {
        if (record.origin().mayBeOutdated()
                || isFounder()
                || founderAmong(members.voters()).isPresent()) {
            return Optional.empty();
        }
        List<Referral> former = survey.replies().entrySet().stream()
                .filter(reply -> !mayBeMember(reply.getKey())
                        && (refersBack(reply.getKey()) || hasReturnedAlone(reply.getKey(), reply.getValue())))
                .map(Map.Entry::getValue)
                .toList();
        boolean expectsNone = !record.ownsFiles() || record.history() == null;
        return historyAt(reply -> former.contains(reply)
                && (expectsNone || reply.hasLog())
                && group.testify(each -> Objects.equals(each.history(), reply.history())));
    }

    /** Another member may know of an addition that is newer than both this log and the reply of the added server. */
    private boolean mayBeMember(RaftPeer server) {
        return members.all().contains(server)
                || survey.only(Trail.ids(members.all())).stream()
                        .flatMap(reply -> Stream.ofNullable(reply.application()))
                        .anyMatch(view -> view.members().all().contains(server));
    }

    private Set<RaftPeerId> holdersOfOwnHistory() {
        UUID own = record.history();
        Set<RaftPeerId> holders = new HashSet<>(Set.of(self));
        holders.addAll(Trail.ids(survey.servers(reply -> own != null && own.equals(reply.history()))));
        return holders;
    }

    /** The only founder may have been killed before it stored anything of this log. */
    private boolean hasReturnedAlone(RaftPeer server, Referral reply) {
        return facts.firstVoters().equals(List.of(server))
                && Set.of(server.getId()).equals(reply.record().trail().lastVoters());
    }

    /** A former member may have had a later group with this id since. */
    private boolean refersBack(RaftPeer server) {
        return survey.reachedFrom(List.of(server.getId()), Set.of()).contains(self);
    }

    /** Returns true if every server has replied that it has no log of this history. */
    private boolean isGone(@Nullable UUID history) {
        boolean isHere = stored == LocalGroup.Stored.LOG && Objects.equals(history, record.history());
        return !isHere
                && survey.silent().isEmpty()
                && survey.stream()
                        .filter(reply -> reply.hasLog() || reply.servesFiles())
                        .map(reply -> reply.record().history())
                        .noneMatch(other -> other == null || other.equals(history));
    }

    private Step adopt(@Nullable UUID found) {
        boolean hasRemains = record.history() != null || stored != LocalGroup.Stored.NOTHING;
        boolean isSame = found != null && found.equals(record.history());
        return hasRemains && !isSame && !record.ownsFiles() ? new Step.Retire() : new Step.Store(record.owning(found));
    }

    /** The step if no other server has changed this server's view of the history. */
    private Step withoutNews() {
        if (record.origin().mayBeOutdated()) {
            if (record.origin().returns()) {
                return groupReturn.decide();
            }
            return isKnownAsFormerMember() ? acceptRecord() : compareMembership();
        }
        if (!record.ownsFiles() || record.history() == null) {
            return withoutHistory();
        }
        if (!isGone(record.history())) {
            return join(reply -> reply.history() == null
                    ? hasUnnamedFiles(reply)
                    : reply.history().equals(record.history()));
        }
        if (record.origin().returns()) {
            return new Step.Retire(); // deleteFiles has deleted the logs
        }
        return stored == LocalGroup.Stored.NOTHING ? new Step.Store(record.withoutFiles()) : join(reply -> false);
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
        GroupMembers confirmed = facts.applicationAtLeader().orElse(members);
        Set<RaftPeerId> living = Trail.ids(confirmed.all());
        if (!members.all().isEmpty()
                || living.contains(self)
                || isDisowned()
                || survey.only(living).stream().anyMatch(facts::isForeign)) {
            return false;
        }
        // As in historyAtFormerMembers, other former members count only if no founder is left.
        Survey sources = founderAmong(confirmed.voters()).isPresent() ? survey.only(living) : survey;
        Survey upToDate = sources.only(Trail.ids(sources.servers(Referral::hasUpToDateRecord)));
        if (!upToDate.reachedFrom(living, living).contains(self)) {
            return false;
        }
        return (record.history() == null && stored != LocalGroup.Stored.LOG)
                || upToDate.only(living).only(upToDate.leadingTo(holdersOfOwnHistory())).stream()
                        .anyMatch(Referral::runsApplication);
    }

    /**
     * Histories cannot be compared if this log or those of the members have none yet. But no bootstrap includes a voter
     * whose record may be outdated, so a file group that has this voter is the one of its record, and may need its
     * vote.
     */
    private Step compareMembership() {
        // A log with a history may have files, so a server that may still be in an earlier group is no witness for it.
        Survey sources = record.history() == null && record.hasOwnedFiles() && stored != LocalGroup.Stored.NOTHING
                ? survey
                : survey.only(Trail.ids(members.all()));
        Predicate<Referral> counts =
                reply -> record.history() == null || (reply.runsApplication() && reply.hasUpToDateRecord());
        Map<RaftPeer, Referral.View> files = viewsOfFiles(sources, counts);
        ApplicationLog log = facts.local().log();
        boolean isCaughtUp = log != null && log.isCaughtUp();
        boolean isBootstrapping = bootstrapsOf(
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
            return waitFor(untilMember());
        }
        Set<RaftPeer> awaited = new HashSet<>(sources.silent().keySet());
        awaited.addAll(sources.servers(GroupArrival::isAboutToOpenLog));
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
            return waitFor("until " + Survey.names(List.copyOf(awaited))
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

    // Joining a file group that exists.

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
            if (each.find(self) != null) {
                return start(each.all(), true);
            }
        }
        if (mayGetEarlierLog()) {
            return waitFor(UNTIL_NAMED);
        }
        if (isMember() && (!known.isEmpty() || facts.requests().contains(Facts.Request.INVITATION))) {
            return awaitAddition();
        }
        return waitFor(
                isMember()
                        ? "for a voter that has them: start it, even if it is among that group's former members. "
                                + CALL_ADD + " if this node is new"
                        : untilMember());
    }

    /** An empty log without members or a history would also accept the leader of an earlier group. */
    private boolean mayGetEarlierLog() {
        return !record.ownsFiles() && record.hasPast();
    }

    private Step awaitAddition() {
        // Ratis takes the role of a listener from this list.
        return start(
                members.listeners().stream()
                        .filter(peer -> peer.getId().equals(self))
                        .toList(),
                true);
    }

    /** The record is stored first, so that other servers see the intent before this one surveys the members again. */
    private Step start(List<RaftPeer> initial, boolean isEstablished) {
        return record.ownsFiles() ? new Step.Start(initial, isEstablished) : adopt(null);
    }

    // Bootstrapping.

    private Step withoutHistory() {
        if (groupReturn.needsUnnamedLog()) {
            return new Step.Store(record.owning(null));
        }
        boolean hasSeenFiles = record.ownsFiles() && stored == LocalGroup.Stored.MARKER;
        if (hasSeenFiles || survey.stream().anyMatch(GroupArrival::hasUnnamedFiles)) {
            return stored == LocalGroup.Stored.LOG ? waitFor(UNTIL_NAMED) : join(GroupArrival::hasUnnamedFiles);
        }
        if (!isMember()) {
            // A file group that began with this server may need its vote, whatever the application has done since.
            return bootstrapsOf(survey.stream()
                            .filter(reply -> !reply.record().origin().mayBeOutdated() && isOfThisGroup(reply)))
                    .filter(initial ->
                            initial.find(self) != null && !mayHideLog(initial) && !mayHideLog(facts.livingMembers()))
                    .findFirst()
                    .map(initial -> start(initial.all(), false))
                    .orElseGet(this::awaitMembership);
        }
        // An invitation can also come from the leader of an earlier group.
        boolean isInvited = facts.requests().contains(Facts.Request.INVITATION)
                && bootstrapsOf(survey.only(Trail.ids(otherVoters())).stream())
                        .noneMatch(initial -> initial.find(self) != null);
        if (isInvited && !isFounder() && stored == LocalGroup.Stored.NOTHING) {
            boolean hasAllReplies = survey.silent().isEmpty();
            if (facts.wholeLog().map(this::mayMentionLeader).orElse(true)) {
                return mayGetEarlierLog() && !hasAllReplies ? waitFor(UNTIL_NAMED) : awaitAddition();
            }
            if (!hasAllReplies && !facts.requests().contains(Facts.Request.BOOTSTRAP)) {
                return waitFor(UNTIL_NAMED + ". If those are permanently lost, restart this server with"
                        + " followMembers(false), and call changeMembers().add on the server that has the files"
                        + CALL_ALLOW);
            }
        }
        return obstacleAtVoters().map(GroupArrival::waitFor).orElseGet(this::bootstrap);
    }

    /**
     * Returns false if {@link Summary#acceptsLog} may reject the inviting leader, so that an empty log would stay
     * empty.
     */
    private boolean mayMentionLeader(ApplicationLog log) {
        Survey all = Objects.requireNonNull(facts.survey());
        Set<RaftPeer> unlikely = new HashSet<>(all.silent().keySet());
        members.all().forEach(unlikely::remove);
        unlikely.addAll(all.servers(reply -> !reply.servesFiles()));
        return log.configurations().stream()
                .flatMap(each -> each.servers().stream())
                .anyMatch(server -> !server.getId().equals(self) && !unlikely.contains(server));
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

    /** Other servers wait for one that has stored that it bootstraps, so it withdraws that first. */
    private Step awaitMembership() {
        return record.ownsFiles() ? new Step.Store(record.withoutFiles()) : waitFor(untilMember());
    }

    /** A member names the history only after the first entries, and a damaged one never does. */
    private static boolean hasUnnamedFiles(Referral reply) {
        return reply.runsApplication()
                && reply.record().ownsFiles()
                && reply.files() != null
                && reply.files().mayHaveCommits();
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

    private static Stream<GroupMembers> bootstrapsOf(Stream<Referral> replies) {
        return replies.flatMap(reply -> Stream.ofNullable(reply.files()))
                .filter(files ->
                        !files.mayHaveCommits() && !files.members().voters().isEmpty())
                .map(Referral.View::members);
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
                    ? start(begun.get().all(), false)
                    : waitFor("for a leader, because a voter has bootstrapped their group with former members: start"
                            + " those with the plugin, or restart that voter");
        }
        // Two bootstraps with different voters could both get a majority.
        List<RaftPeer> outdated = survey.only(Trail.ids(otherVoters()))
                .servers(reply -> reply.hasUpToDateRecord()
                        && isAboutToBootstrap(reply)
                        && !reply.record().trail().endsWith(Trail.ids(members.voters())));
        if (!outdated.isEmpty()) {
            return waitFor("until " + outdated.get(0).getId() + " has bootstrapped their group");
        }
        // Each failed election would put a stack trace into the log of the members without the plugin.
        List<RaftPeer> without = survey.servers(reply -> reply.source() == Referral.Source.NO_PLUGIN).stream()
                .filter(members.voters()::contains)
                .toList();
        if (2 * without.size() >= members.voters().size()) {
            return waitFor("until a majority of the voters has the plugin. Nothing listens at the data stream addresses"
                    + " of " + Survey.names(without));
        }
        if (record.ownsFiles() || facts.requests().contains(Facts.Request.BOOTSTRAP)) {
            return start(members.all(), false);
        }
        return obstacleAtFormerMembers().map(GroupArrival::waitFor).orElseGet(() -> start(members.all(), false));
    }

    /** No voter has the files, but they may be on a former member, or about to begin on another server. */
    private Optional<String> obstacleAtFormerMembers() {
        if (Trail.ids(members.listeners()).contains(self)) {
            // A listener gets the voters as its peers even if it joins later, so it only looks like a founder.
            return Optional.of("until a voter has started them");
        }
        if (isFounder()) {
            return Optional.empty();
        }
        Optional<RaftPeer> beginning = survey.servers(GroupArrival::isAboutToBootstrap).stream()
                .findFirst()
                .or(() -> record.origin().hasJoined() ? founderAmong(members.voters()) : Optional.empty());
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
                && (!mayBeOfLaterGroup || refersBack(server));
    }

    /** Returns true if the group has begun with this server, and still has most of its first voters. */
    private boolean isFounder() {
        Set<RaftPeerId> founders = record.origin().founders();
        ApplicationLog log = facts.local().log();
        return !record.origin().hasJoined()
                && !founders.isEmpty()
                && (log == null || log.configurations().isEmpty() || founders.equals(Trail.ids(log.firstVoters())));
    }

    /** Another voter that may bootstrap without the replies of former members. */
    private Optional<RaftPeer> founderAmong(List<RaftPeer> voters) {
        return survey.servers(reply -> reply.runsApplication() && mayBeFounder(reply.record())).stream()
                .filter(voters::contains)
                .findFirst();
    }

    /** The counterpart of {@link #isFounder}. A server that has joined with all peers has stored them as founders. */
    private boolean mayBeFounder(GroupRecord other) {
        Set<RaftPeerId> founders = other.origin().founders();
        Map<Long, Integer> changes = other.trail().changes();
        return !other.origin().hasJoined()
                && !founders.isEmpty()
                && (changes.isEmpty() || changes.containsKey(0L))
                && (facts.firstVoters().isEmpty()
                        ? changes.isEmpty() || other.trail().mayBeginWith(founders)
                        : founders.equals(Trail.ids(facts.firstVoters())));
    }

    private List<RaftPeer> otherVoters() {
        return members.without(self).voters();
    }

    private boolean isMember() {
        return Replica.hasReached(facts.local().application(), Replica.Phase.CURRENT);
    }

    private String untilMember() {
        if (facts.local().application() != null) {
            return "until that group has a leader, and this node is its member";
        }
        return facts.isLeaving()
                ? "on other servers, because that group has left this one"
                : "until the server has that group: give its id to addGroupBeside";
    }

    private static Step waitFor(String reason) {
        return new Step.Wait(Step.Pace.URGENTLY, reason);
    }
}
