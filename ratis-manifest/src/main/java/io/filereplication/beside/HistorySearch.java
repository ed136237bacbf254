package io.filereplication.beside;

import io.filereplication.membership.GroupMembers;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.apache.ratis.protocol.RaftPeer;
import org.jspecify.annotations.Nullable;

/**
 * Finds the history of the application's group for a server that has no log of it. A member may know that history, or
 * else a former member to which the {@link Witnesses} lead.
 */
record HistorySearch(Facts facts, GroupRecord record, GroupMembers members, KnownMembers group, Survey survey) {
    /** After a recovery, members without a log may still expect the former history. */
    private static final Comparator<Referral> BY_AUTHORITY = Comparator.comparing(
                    (Referral reply) -> reply.source() == Referral.Source.RECORD)
            .thenComparing(reply -> reply.files() != null && reply.files().isCommitted())
            .thenComparing(Referral::servesFiles)
            .thenComparing(Referral::hasLog);

    HistorySearch(Facts facts, KnownMembers group) {
        this(facts, facts.record(), facts.ownMembers(), group, group.survey());
    }

    /** Returns nothing if the replies add nothing to the record. */
    Optional<Step> next() {
        if (record.origin().mayBeOutdated()
                && record.history() == null
                && facts.local().stored() == LocalGroup.Stored.LOG) {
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
                .or(() -> expected.filter(found ->
                        found.equals(record.history()) || !new GroupReturn(facts, group).awaitsSilentFounder()));
        GroupRecord restored = group.restore(facts.self(), record);
        if (!restored.equals(record) && (known.isEmpty() || record.history() == null)) {
            return Optional.of(new Step.Store(restored));
        }
        return known.filter(found -> !record.ownsFiles() || !found.equals(record.history()))
                .map(this::adopt);
    }

    private boolean isUnknownToMembers() {
        List<RaftPeer> knowing = survey.servers(reply -> reply.runsApplication() && reply.history() != null);
        return !knowing.isEmpty() && knowing.stream().noneMatch(group::refersBack);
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
                || facts.isFounder()
                || group.founderAmong(members.voters()).isPresent()) {
            return Optional.empty();
        }
        List<Referral> former = survey.replies().entrySet().stream()
                .filter(reply -> !mayBeMember(reply.getKey())
                        && (group.refersBack(reply.getKey()) || hasReturnedAlone(reply.getKey(), reply.getValue())))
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

    /** The only founder may have been killed before it stored anything of this log. */
    private boolean hasReturnedAlone(RaftPeer server, Referral reply) {
        return facts.firstVoters().equals(List.of(server))
                && Set.of(server.getId()).equals(reply.record().trail().lastVoters());
    }

    /** Returns true if every server has replied that it has no log of this history. */
    boolean isGone(@Nullable UUID history) {
        boolean isHere = facts.local().stored() == LocalGroup.Stored.LOG && Objects.equals(history, record.history());
        return !isHere
                && survey.silent().isEmpty()
                && survey.stream()
                        .filter(reply -> reply.hasLog() || reply.servesFiles())
                        .map(reply -> reply.record().history())
                        .noneMatch(other -> other == null || other.equals(history));
    }

    /** Stores the history of the group, or null for a new one. A log of another history is moved away first. */
    Step adopt(@Nullable UUID found) {
        boolean hasRemains = record.history() != null || facts.local().stored() != LocalGroup.Stored.NOTHING;
        boolean isSame = found != null && found.equals(record.history());
        return hasRemains && !isSame && !record.ownsFiles() ? new Step.Retire() : new Step.Store(record.owning(found));
    }
}
