package io.filereplication.beside;

import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Predicate;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.jspecify.annotations.Nullable;

/**
 * Separates the present and former members of the application's group from the servers of earlier groups with its id.
 *
 * <p>A server that was removed and is added again may not see that in its new log, which can begin at a snapshot or at
 * a return. It then {@link GroupRecord#doubted doubts} its record. That record counts again if the group remembers the
 * same removal. Each server also applies this rule to the replies of the others, so nobody bootstraps too early.
 */
final class KnownMembers {
    private final Facts facts;
    private final GroupRecord own;
    private final Set<RaftPeerId> members;
    /** The part of this server's knowledge that is certainly about the group. */
    private final Trail trail;

    private final Survey survey;

    private KnownMembers(Facts facts, Survey all) {
        GroupRecord.Origin origin = facts.record().origin();
        this.facts = facts;
        this.own = facts.record();
        this.members = Trail.ids(facts.livingMembers().all());
        this.trail = origin.mayBeOutdated() ? trailOfLog(facts) : facts.record().trail();

        Set<RaftPeerId> first = new HashSet<>(members);
        first.addAll(Trail.ids(facts.fromLog()));
        if (!origin.mayBeOutdated()) {
            first.addAll(trail.current());
        } else if (origin.returns()) {
            first.addAll(origin.founders());
        }
        this.survey = all.around(
                first,
                facts.record().ownsFiles()
                        ? Set.of()
                        : Trail.ids(facts.ownMembers().all()));
    }

    private static Trail trailOfLog(Facts facts) {
        ApplicationLog log = facts.local().log();
        return log == null ? Trail.EMPTY : Trail.EMPTY.with(log, facts.self());
    }

    /** Needs a survey. */
    static KnownMembers of(Facts facts) {
        return of(facts, Objects.requireNonNull(facts.survey()));
    }

    /** A record that counts again can lead to further servers, and restore further records. */
    private static KnownMembers of(Facts facts, Survey all) {
        KnownMembers known = new KnownMembers(facts, all);
        Map<RaftPeer, Referral> replies = new LinkedHashMap<>(all.replies());
        replies.replaceAll((server, reply) -> reply.with(known.restore(server.getId(), reply.record())));
        return replies.equals(all.replies()) ? known : of(facts, new Survey(replies, all.silent()));
    }

    /** The replies of the members. They may include those of a server that the group has listed but never reached. */
    Survey survey() {
        return survey;
    }

    /** Returns true if a matching reply comes from a server that has certainly had this group. */
    boolean testify(Predicate<Referral> statement) {
        Set<RaftPeerId> running = Trail.ids(survey.only(members).servers(Referral::runsApplication));
        return trail.witnesses().withEach(running).includeOneOf(survey.leadingTo(Trail.ids(survey.servers(statement))));
    }

    /** Returns true if a founder knows that this history is older than the group. */
    boolean disown(@Nullable UUID history) {
        if (history == null) {
            return false;
        }
        List<Referral> founders = survey.replies().entrySet().stream()
                .filter(reply ->
                        reply.getValue().record().disowns(reply.getKey().getId(), history))
                .map(Map.Entry::getValue)
                .filter(this::hasSameBeginning)
                .toList();
        return own.disowns(facts.self(), history) || testify(founders::contains);
    }

    /** A founder of a later group with this id disowns the history too. */
    private boolean hasSameBeginning(Referral reply) {
        return reply.runsApplication()
                || Objects.equals(
                        trail.changes().get(0L),
                        reply.record().trail().changes().get(0L));
    }

    /** Returns the server's record with one doubted record less, or unchanged if the group remembers none. */
    GroupRecord restore(RaftPeerId server, GroupRecord record) {
        if (record.origin().mayBeOutdated()) {
            return record;
        }
        return record.doubted().stream()
                .filter(doubted ->
                        rememberRemoval(server, doubted.trail()) || rememberEnd(server, doubted.trail(), record))
                .filter(doubted -> !doubted.hasOwnedFiles() || !disown(doubted.history()))
                .findFirst()
                .map(record::restoring)
                .orElse(record);
    }

    /**
     * A server has not stored its removal if it was down then, or had an older release. Weaker signs then suffice, as
     * long as no server that replies knows of other files. If several returns or snapshots hide even those signs, the
     * server takes its own files for earlier ones, which is why such files are never deleted.
     *
     * @param record that server's present one
     */
    private boolean rememberEnd(RaftPeerId server, Trail claimed, GroupRecord record) {
        Trail present = record.trail();
        boolean hasStoredEnd = claimed.hasRemovalOf(server) && !claimed.hasLastVoter(server);
        if (hasStoredEnd || present.changes().isEmpty() || mayKnowFiles()) {
            return false;
        }
        boolean wasMember = rememberEarlierMembership(server, record);
        if (wasMember
                && anyRecord(each ->
                        each.trail().hasMissedEndOf(claimed, server) || hasReturnedWithout(server, claimed, each))) {
            return true;
        }
        long snapshot = present.changes().firstKey();
        if (snapshot == 0) {
            return false; // The server has the whole log, which would show its membership.
        }
        if (claimed.lastVoters() == null) {
            // Release 0.7.0 has stored no changes, and the group may never have reached a founder.
            return wasMember
                    && survey.silent().isEmpty()
                    && survey.only(members).stream().allMatch(Referral::hasUpToDateRecord)
                    && !anyRecord(each -> each.origin().founders().contains(server));
        }
        return claimed.changes().higherKey(snapshot) == null
                && anyRecord(each -> each.trail().hasLastChangeOf(claimed));
    }

    /** A member whose record may be outdated can have a better claim than a doubted one. */
    private boolean mayKnowFiles() {
        Predicate<GroupRecord> namesFiles = each -> each.hasOwnedFiles() && each.history() != null;
        Survey possibleMembers = members.isEmpty() ? survey : survey.only(members);
        return namesFiles.test(own)
                || anyRecord(namesFiles)
                || possibleMembers.stream()
                        .anyMatch(reply -> reply.runsApplication() && namesFiles.test(reply.record()));
    }

    /** Returns true if the group knows a removal of {@code server} that ends none of the memberships in its record. */
    private boolean rememberEarlierMembership(RaftPeerId server, GroupRecord record) {
        // One removal may be the end of its last membership, which it has missed.
        int missed = record.trail().hasLastVoter(server) && !members.contains(server) ? 1 : 0;
        Set<Trail.Removal> known = new HashSet<>(record.trail().removalsOf(server));
        record.doubted().forEach(older -> known.addAll(older.trail().removalsOf(server)));
        if (known.isEmpty() && missed == 0) {
            return anyRecord(each -> each.trail().showsFormerMember(server));
        }
        known.add(Trail.Removal.hidden(server));
        return anyRecord(each -> each.trail().removalsOf(server).stream()
                        .filter(removal -> !removal.isAmong(known))
                        .count()
                > missed);
    }

    private static boolean hasReturnedWithout(RaftPeerId server, Trail claimed, GroupRecord other) {
        GroupRecord.Origin origin = other.origin();
        return origin.returns()
                && !origin.founders().contains(server)
                && (claimed.endsWith(origin.founders())
                        || !other.trail().removalsAfter(claimed, server).isEmpty());
    }

    /** Returns true if another server was a member together with {@code server}, and knows of its removal. */
    boolean haveSeenLeave(RaftPeerId server) {
        return anyRecord(
                each -> each.trail().current().contains(server) && each.trail().hasRemovalOf(server));
    }

    /** Includes this server's own record. Only up-to-date records of this group count. */
    private boolean anyRecord(Predicate<GroupRecord> wanted) {
        return (!own.origin().mayBeOutdated() && wanted.test(own))
                || testify(reply -> reply.hasUpToDateRecord() && wanted.test(reply.record()));
    }

    /** Returns true if this group knows a removal of {@code server} that is in that server's {@code claimed} trail. */
    boolean rememberRemoval(RaftPeerId server, Trail claimed) {
        return trail.sharesRemovalOf(server, claimed)
                || testify(reply ->
                        reply.hasUpToDateRecord() && reply.record().trail().sharesRemovalOf(server, claimed));
    }

    /** A former member may have had a later group with this id since. */
    boolean refersBack(RaftPeer server) {
        return survey.reachedFrom(List.of(server.getId()), Set.of()).contains(facts.self());
    }

    /** Another voter that may bootstrap without the replies of former members. */
    Optional<RaftPeer> founderAmong(List<RaftPeer> voters) {
        return survey.servers(reply -> reply.runsApplication() && mayBeFounder(reply.record())).stream()
                .filter(voters::contains)
                .findFirst();
    }

    /**
     * The counterpart of {@link Facts#isFounder}. A server that has joined with all peers has stored them as founders.
     */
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
}
