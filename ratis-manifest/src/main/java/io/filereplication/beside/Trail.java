package io.filereplication.beside;

import java.util.Collection;
import java.util.Collections;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Collectors;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.jspecify.annotations.Nullable;

/**
 * The servers that this server has seen in either group since it last was a settled member of both.
 *
 * @param index the log index of the oldest configuration of the application's group whose members still matter
 * @param former the servers that are known only from what may be an earlier group with the same id
 * @param lastVoters the last known voters of the application's group; null if release 0.7.0 or older has stored this
 * @param changes the fingerprints of the last changes of members that have led to those voters, by log index
 * @param witnesses the servers whose records this server trusts
 * @param removals the removals of voters, including those in the logs from before a return
 */
record Trail(
        long index,
        Map<RaftPeerId, Address> addresses,
        Set<RaftPeerId> former,
        @Nullable Set<RaftPeerId> lastVoters,
        NavigableMap<Long, Integer> changes,
        Witnesses witnesses,
        Set<Removal> removals) {
    static final Trail EMPTY =
            new Trail(-1, Map.of(), Set.of(), Set.of(), Collections.emptyNavigableMap(), Witnesses.NONE, Set.of());

    /** Unlike {@link RaftPeer#equals}, this record compares the addresses. A missing address is empty. */
    record Address(String raft, String admin) {
        static Address of(RaftPeer server) {
            return new Address(
                    Objects.requireNonNullElse(server.getAddress(), ""),
                    Objects.requireNonNullElse(server.getAdminAddress(), ""));
        }
    }

    /**
     * Identifies the configuration of the application's group that has begun to remove a voter.
     *
     * @param beginning the fingerprint of that log's first configuration, because another log can have the same change
     *     at the same index
     */
    record Removal(RaftPeerId server, long index, int fingerprint, int beginning) {
        /** A snapshot covers the first configuration, or an older build has stored the removal. */
        static final int ANY_BEGINNING = 0;

        /** A snapshot covers that configuration. */
        static Removal hidden(RaftPeerId server) {
            return new Removal(server, -1, 0, ANY_BEGINNING);
        }

        boolean isAmong(Collection<Removal> others) {
            return others.stream().anyMatch(this::mayBe);
        }

        private boolean mayBe(Removal other) {
            return server.equals(other.server)
                    && index == other.index
                    && fingerprint == other.fingerprint
                    && (beginning == other.beginning || beginning == ANY_BEGINNING || other.beginning == ANY_BEGINNING);
        }
    }

    static Set<RaftPeerId> ids(Collection<RaftPeer> servers) {
        return servers.stream().map(RaftPeer::getId).collect(Collectors.toSet());
    }

    List<RaftPeer> servers() {
        return addresses.entrySet().stream()
                .map(server -> RaftPeer.newBuilder()
                        .setId(server.getKey())
                        .setAddress(server.getValue().raft())
                        .setAdminAddress(server.getValue().admin())
                        .build())
                .toList();
    }

    /** The servers without the {@link #former} ones. */
    List<RaftPeerId> current() {
        return addresses.keySet().stream().filter(id -> !former.contains(id)).toList();
    }

    Trail with(Collection<RaftPeer> servers) {
        Map<RaftPeerId, Address> more = new LinkedHashMap<>(addresses);
        Set<RaftPeerId> fewer = new HashSet<>(former);
        for (RaftPeer server : servers) {
            more.put(server.getId(), Address.of(server));
            fewer.remove(server.getId());
        }
        return new Trail(index, more, fewer, lastVoters, changes, witnesses, removals);
    }

    /** Like {@link #with}, but keeps the known addresses, which are more reliable than those from other servers. */
    Trail withNew(Collection<RaftPeer> servers) {
        return with(servers.stream()
                .filter(server -> !addresses.containsKey(server.getId()))
                .toList());
    }

    /** Adds the unknown ones as {@link #former} servers, which each survey includes, but whose files do not count. */
    Trail withUncertain(Collection<RaftPeer> servers) {
        Map<RaftPeerId, Address> more = withNew(servers).addresses;
        Set<RaftPeerId> uncertain = new HashSet<>(more.keySet());
        current().forEach(uncertain::remove);
        return new Trail(index, more, uncertain, lastVoters, changes, witnesses, removals);
    }

    /** Makes each of these servers a witness. */
    Trail trusting(Collection<RaftPeer> servers) {
        return new Trail(index, addresses, former, lastVoters, changes, witnesses.withEach(ids(servers)), removals);
    }

    /** Adds everything that a log of the application's group shows. */
    Trail with(ApplicationLog log, RaftPeerId self) {
        Trail seen = with(log.peersOf(self, index)).withEvidence(log.witnessesSince(index), log.removalsSince(index));
        return log.configurations().isEmpty()
                ? seen
                : seen.withHiddenRemovals(log).endingWith(log);
    }

    private Trail withHiddenRemovals(ApplicationLog log) {
        return withEvidence(
                Set.of(),
                current().stream()
                        .filter(server -> log.isCaughtUp() && !log.mentions(server) && !hasRemovalOf(server))
                        .map(Removal::hidden)
                        .collect(Collectors.toSet()));
    }

    /** Adds an older trail of the same group. Its servers are among the addresses of this one. */
    Trail continuing(Trail older) {
        Set<RaftPeerId> fewer = new HashSet<>(former);
        older.current().forEach(fewer::remove);
        return new Trail(index, addresses, fewer, lastVoters, changes, witnesses, removals)
                .withEvidence(older.witnesses.sets(), older.removals);
    }

    /** Adds a newer trail of the same group. */
    Trail followedBy(Trail newer) {
        return new Trail(
                        index,
                        addresses,
                        former,
                        lastVoters,
                        changes.isEmpty() || newer.changes.containsKey(0L) ? newer.changes : changes,
                        witnesses,
                        removals)
                .with(newer.servers())
                .withEvidence(newer.witnesses.sets(), newer.removals);
    }

    private Trail withEvidence(Set<Set<RaftPeerId>> moreWitnesses, Set<Removal> moreRemovals) {
        Set<Removal> all = new HashSet<>(removals);
        moreRemovals.stream().filter(removal -> !removal.isAmong(removals)).forEach(all::add);
        return new Trail(index, addresses, former, lastVoters, changes, witnesses.with(moreWitnesses), all);
    }

    Trail withoutRemovals() {
        return new Trail(index, addresses, former, lastVoters, changes, witnesses, Set.of());
    }

    /** Returns true if this trail has the last change in which {@code older} has seen {@code self} as a voter. */
    boolean repeatsEndOf(Trail older, RaftPeerId self) {
        return sharesRemovalOf(self, older) || (older.hasLastVoter(self) && hasLastChangeOf(older));
    }

    /** Returns true if this trail has that change, and agrees with {@code other} at all indexes that both have. */
    boolean hasLastChangeOf(Trail other) {
        return !other.changes.isEmpty()
                && changes.containsKey(other.changes.lastKey())
                && other.changes.entrySet().stream()
                        .filter(change -> changes.containsKey(change.getKey()))
                        .allMatch(changes.entrySet()::contains);
    }

    List<Removal> removalsOf(RaftPeerId server) {
        return removals.stream()
                .filter(removal -> removal.server().equals(server))
                .toList();
    }

    boolean hasRemovalOf(RaftPeerId server) {
        return !removalsOf(server).isEmpty();
    }

    /** Release 0.7.0 has stored no removals, but its trail ends before the upgrade. */
    boolean showsFormerMember(RaftPeerId server) {
        return hasRemovalOf(server) || (lastVoters == null && current().contains(server));
    }

    boolean sharesRemovalOf(RaftPeerId server, Trail other) {
        return removalsOf(server).stream().anyMatch(removal -> removal.isAmong(other.removals));
    }

    /** The later changes in this trail that remove only {@code server} from the {@code older} voters. */
    List<Removal> removalsAfter(Trail older, RaftPeerId server) {
        if (older.lastVoters == null) {
            return List.of();
        }
        Set<RaftPeerId> remaining = new HashSet<>(older.lastVoters);
        remaining.remove(server);
        int fingerprint = ApplicationLog.Configuration.fingerprintOf(remaining, older.lastVoters);
        return removalsOf(server).stream()
                .filter(removal ->
                        removal.fingerprint() == fingerprint && older.changes.ceilingKey(removal.index()) == null)
                .toList();
    }

    /**
     * Returns true if one of the {@link #removalsAfter} is from a log with the same beginning. A log without changes
     * does not count, because a new group can list the same founders, and remove one that it has never reached.
     */
    boolean hasMissedEndOf(Trail older, RaftPeerId server) {
        return older.changes.size() > 1
                && removalsAfter(older, server).stream()
                        .anyMatch(removal -> Objects.equals(removal.beginning(), older.changes.get(0L)));
    }

    boolean hasLastVoter(RaftPeerId server) {
        return lastVoters != null && lastVoters.contains(server);
    }

    private Trail endingWith(ApplicationLog log) {
        return new Trail(
                index, addresses, former, ids(log.lastVoters()), log.changesAfter(changes), witnesses, removals);
    }

    /** Returns false after {@link #withoutLastVoters}. */
    boolean mayReturn() {
        return lastVoters == null || !lastVoters.isEmpty();
    }

    Trail withoutLastVoters() {
        return new Trail(index, addresses, former, Set.of(), changes, witnesses, removals);
    }

    /**
     * Forgets the servers, because only those since the configuration at {@code from} still matter.
     *
     * @param needed the servers that are still only in the file group, whose removals may still have to restore their
     *     records
     */
    Trail since(long from, Set<RaftPeerId> needed) {
        Set<Removal> kept = removals.stream()
                .filter(removal -> needed.contains(removal.server()))
                .collect(Collectors.toSet());
        return new Trail(from, Map.of(), Set.of(), Set.of(), changes, Witnesses.NONE, kept);
    }

    /** The stored index means nothing in a new log of the application's group. */
    Trail inNewLog() {
        return new Trail(-1, addresses, former, lastVoters, changes, witnesses, removals);
    }

    /** Makes all servers former ones. */
    Trail ofEarlierGroup() {
        return new Trail(
                -1,
                addresses,
                Set.copyOf(addresses.keySet()),
                Set.of(),
                Collections.emptyNavigableMap(),
                Witnesses.NONE,
                Set.of());
    }

    /** The former servers belong to this group after all. */
    Trail withFormer() {
        return new Trail(index, addresses, Set.of(), lastVoters, changes, witnesses.withEach(former), removals);
    }

    Trail withoutFormer() {
        Map<RaftPeerId, Address> fewer = new LinkedHashMap<>(addresses);
        fewer.keySet().removeAll(former);
        return new Trail(index, fewer, Set.of(), lastVoters, changes, witnesses, removals);
    }

    /** Returns false if the first change is unknown, or if the group has only later got exactly these members. */
    boolean mayBeginWith(Set<RaftPeerId> voters) {
        // The fingerprint of a group that begins with listeners includes those.
        int fingerprint = ApplicationLog.Configuration.fingerprintOf(voters, voters);
        Integer first = changes.get(0L);
        return first != null && (first == fingerprint || !changes.containsValue(fingerprint));
    }

    /**
     * Returns true if a group that begins with these voters is the deleted group on its last members. Release 0.7.0 has
     * stored no last voters, so any of the servers that it knew count as such.
     */
    boolean endsWith(Set<RaftPeerId> voters) {
        return !voters.isEmpty()
                && (lastVoters == null ? addresses.keySet().containsAll(voters) : lastVoters.equals(voters));
    }
}
