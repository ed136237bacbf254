package io.filereplication.beside;

import io.filereplication.ids.RaftIds;
import io.filereplication.membership.GroupMembers;
import io.filereplication.workaround.ConfigurationHistory;
import io.filereplication.workaround.InitialPeers;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.ratis.proto.RaftProtos.CommitInfoProto;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftConfiguration;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.util.LifeCycle;

/**
 * The configurations of an application's group, as this server's log has them.
 *
 * <p>A Raft log has no identity. If no member knows the history, a server can only compare the changes of members with
 * those in its record. Two groups that made the same changes at the same indexes cannot be told apart.
 *
 * @param isNew true if the group had no Raft directory when it was added to this process
 * @param initial the members with which the application has added the group; none if this server joins, or had stored
 *     members then
 * @param configurations the oldest first. Those before a snapshot are missing
 * @param isCaughtUp true if this server is a current member, and has all entries that are known to be committed
 */
public record ApplicationLog(
        boolean isNew, GroupMembers initial, List<Configuration> configurations, boolean isCaughtUp) {
    /** Limits the size of a record. */
    private static final int MAX_CHANGES = 32;

    /** Ratis can get its first entry after the configurations were read. */
    public ApplicationLog {
        isCaughtUp = isCaughtUp && !configurations.isEmpty();
    }

    private enum Match {
        SAME,
        DIFFERENT,
        UNKNOWN
    }

    /**
     * One configuration in the log.
     *
     * @param servers the voters and listeners, including the old ones during a change
     * @param fingerprint is stored, so it must stay the same in all releases
     */
    public record Configuration(long index, List<RaftPeer> voters, List<RaftPeer> servers, int fingerprint) {
        public Configuration(long index, List<RaftPeer> voters, List<RaftPeer> servers) {
            this(index, voters, servers, fingerprintOf(Trail.ids(voters), Trail.ids(servers)));
        }

        static int fingerprintOf(Set<RaftPeerId> voters, Set<RaftPeerId> servers) {
            return (sorted(voters) + " of " + sorted(servers)).hashCode();
        }

        boolean has(RaftPeerId server) {
            return servers.stream().anyMatch(peer -> peer.getId().equals(server));
        }

        private static String sorted(Set<RaftPeerId> ids) {
            return ids.stream().map(RaftPeerId::toString).sorted().collect(Collectors.joining(","));
        }
    }

    /**
     * Reads only memory, and works after the group is closed.
     *
     * @param hadMembers true if Ratis had stored a configuration when the group was added
     * @param where returns a peer with the addresses that this node uses for it
     */
    public static ApplicationLog of(
            RaftServer.Division division, boolean isNew, boolean hadMembers, UnaryOperator<RaftPeer> where) {
        RaftConfiguration newest = division.getRaftConf();
        Map<Long, Configuration> byIndex = new TreeMap<>();
        for (RaftConfiguration each : ConfigurationHistory.of(division)) {
            byIndex.put(each.getLogEntryIndex(), configurationOf(each, where));
        }
        byIndex.put(newest.getLogEntryIndex(), configurationOf(newest, where));
        byIndex.remove(RaftLog.INVALID_LOG_INDEX);
        List<RaftPeer> initial = List.of();
        if (!hadMembers) {
            initial = newest.getLogEntryIndex() < 0 ? GroupMembers.of(newest).all() : InitialPeers.of(division);
        }
        Map<Boolean, List<RaftPeer>> byRole =
                initial.stream().map(where).collect(Collectors.partitioningBy(RaftIds::isListener));
        return new ApplicationLog(
                isNew,
                new GroupMembers(byRole.getOrDefault(false, List.of()), byRole.getOrDefault(true, List.of())),
                List.copyOf(byIndex.values()),
                isCaughtUp(division, newest));
    }

    private static Configuration configurationOf(RaftConfiguration configuration, UnaryOperator<RaftPeer> where) {
        return new Configuration(
                configuration.getLogEntryIndex(),
                List.copyOf(configuration.getCurrentPeers()),
                Stream.of(RaftPeerRole.FOLLOWER, RaftPeerRole.LISTENER)
                        .flatMap(role -> configuration.getAllPeers(role).stream())
                        .map(where)
                        .toList());
    }

    /** A server that joins again replays the configurations of its earlier membership, which look current. */
    private static boolean isCaughtUp(RaftServer.Division division, RaftConfiguration newest) {
        if (!division.getInfo().isAlive() || !Replica.isCurrent(division, newest)) {
            return false;
        }
        Collection<CommitInfoProto> commits = division.getCommitInfos();
        // A snapshot brings no commit indexes. The state alone proves nothing, because a listener can stay in it.
        boolean mayBeBehind = commits.size() <= 1 && division.getInfo().getLifeCycleState() == LifeCycle.State.STARTING;
        return !mayBeBehind
                && commits.stream()
                        .allMatch(member ->
                                member.getCommitIndex() < division.getRaftLog().getNextIndex());
    }

    /** The first voters of the group. Empty if this server does not have the beginning of the log. */
    List<RaftPeer> firstVoters() {
        return configurations.isEmpty() || configurations.get(0).index() != 0
                ? List.of()
                : configurations.get(0).voters();
    }

    /**
     * The first voters, if the group may have begun with {@code self}, and else none. The initial members alone do not
     * show that, because a program may also give them to a server that joins.
     */
    Set<RaftPeerId> foundersWith(RaftPeerId self) {
        if (!configurations.isEmpty() && (!configurations.get(0).has(self) || hasAddedAgain(self))) {
            return Set.of();
        }
        // A restart loses the initial members.
        boolean mayHaveHadPeers = !isNew || !initial.voters().isEmpty();
        return Trail.ids(mayHaveHadPeers && !firstVoters().isEmpty() ? firstVoters() : initial.voters());
    }

    /** The voters of the newest configuration in the log. */
    List<RaftPeer> lastVoters() {
        return configurations.isEmpty() ? List.of() : newest().voters();
    }

    /** The servers that were members together with {@code self} since {@code index}, and the newest members. */
    List<RaftPeer> peersOf(RaftPeerId self, long index) {
        List<RaftPeer> peers = new ArrayList<>(configurations.isEmpty() ? initial.all() : List.of());
        for (int i = 0; i < configurations.size(); i++) {
            Configuration each = configurations.get(i);
            if (i == configurations.size() - 1 || (each.index() >= index && each.has(self))) {
                peers.addAll(each.servers());
            }
        }
        return peers;
    }

    /** The sets of {@link Witnesses} since {@code index}. Ratis adds a server only after it has got the log. */
    Set<Set<RaftPeerId>> witnessesSince(long index) {
        if (configurations.isEmpty()) {
            return Set.of(Trail.ids(initial.voters()));
        }
        Set<Set<RaftPeerId>> sets = new HashSet<>();
        Configuration before = configurations.get(0);
        for (Configuration each : configurations) {
            if (each.index() >= index) {
                sets.add(Trail.ids(each.voters()));
                for (RaftPeer server : each.servers()) {
                    if (!before.servers().contains(server)) {
                        sets.add(Set.of(server.getId()));
                    }
                }
            }
            before = each;
        }
        return Collections.unmodifiableSet(sets);
    }

    /** The removals of voters after the configuration at {@code index}. */
    Set<Trail.Removal> removalsSince(long index) {
        int beginning = changes().getOrDefault(0L, Trail.Removal.ANY_BEGINNING);
        Set<Trail.Removal> removals = new HashSet<>();
        for (int i = configurations.size() - 1; i > 0 && configurations.get(i).index() > index; i--) {
            Configuration each = configurations.get(i);
            for (RaftPeer voter : configurations.get(i - 1).voters()) {
                if (!each.voters().contains(voter)) {
                    removals.add(new Trail.Removal(voter.getId(), each.index(), each.fingerprint(), beginning));
                }
            }
        }
        return removals;
    }

    boolean hasHadVoters(List<RaftPeer> voters) {
        return configurations.stream().anyMatch(each -> Trail.ids(each.voters()).equals(Trail.ids(voters)));
    }

    boolean mentions(RaftPeerId server) {
        return configurations.stream().anyMatch(each -> each.has(server));
    }

    /** Returns true if {@code self} has been a member since the group began. */
    boolean hasAlwaysHad(RaftPeerId self) {
        return !firstVoters().isEmpty() && configurations.stream().allMatch(each -> each.has(self));
    }

    /** Returns true if the server has restarted, so that a snapshot may cover configurations that it has received. */
    boolean mayHideMembership() {
        return !isNew && !configurations.isEmpty() && firstVoters().isEmpty();
    }

    /** Returns true if {@code self} was a member, was removed, and was added again. */
    boolean hasAddedAgain(RaftPeerId self) {
        return configurations.stream()
                .dropWhile(each -> !each.has(self))
                .dropWhile(each -> each.has(self))
                .anyMatch(each -> each.has(self));
    }

    /** The fingerprints of the changes of members, by log index. An election only repeats the last one. */
    private NavigableMap<Long, Integer> changes() {
        NavigableMap<Long, Integer> changes = new TreeMap<>();
        for (Configuration each : configurations) {
            if (changes.isEmpty() || changes.lastEntry().getValue() != each.fingerprint()) {
                changes.put(each.index(), each.fingerprint());
            }
        }
        return changes;
    }

    /** The newest {@link #changes}. Those before a snapshot come from {@code known}, if this log continues them. */
    NavigableMap<Long, Integer> changesAfter(NavigableMap<Long, Integer> known) {
        NavigableMap<Long, Integer> changes = changes();
        Map.Entry<Long, Integer> start = known.floorEntry(changes.firstKey());
        if (start != null && start.getValue().equals(changes.firstEntry().getValue())) {
            changes.pollFirstEntry();
            changes.putAll(known.headMap(start.getKey(), true));
        }
        while (changes.size() > MAX_CHANGES) {
            changes.pollFirstEntry();
        }
        return changes;
    }

    /** Compares this log with the {@link #changes} of an earlier one, at the indexes that both cover. */
    private Match match(NavigableMap<Long, Integer> earlier) {
        if (configurations.isEmpty() || earlier.isEmpty()) {
            return Match.UNKNOWN;
        }
        NavigableMap<Long, Integer> own = changes();
        long first = Math.max(own.firstKey(), earlier.firstKey());
        long last = Math.min(newest().index(), earlier.lastKey());
        if (first > last) {
            return Match.UNKNOWN;
        }
        return own.subMap(first, false, last, true).equals(earlier.subMap(first, false, last, true))
                        && valueAt(first, own) == valueAt(first, earlier)
                ? Match.SAME
                : Match.DIFFERENT;
    }

    private static int valueAt(long index, NavigableMap<Long, Integer> changes) {
        return Objects.requireNonNull(changes.floorEntry(index)).getValue();
    }

    /**
     * Returns true if this log only repeats a part of an earlier one, which has led to the removal of {@code self}. A
     * server that is added again gets those entries first, and has no others if the addition is aborted.
     */
    boolean isReplayOf(NavigableMap<Long, Integer> earlier, RaftPeerId self) {
        if (isCaughtUp || match(earlier) != Match.SAME) {
            return false;
        }
        // Ratis may tell a removed member only of the joint configuration.
        boolean endsWithRemoval = changes().lastKey().equals(earlier.lastKey())
                && !Trail.ids(lastVoters()).contains(self);
        return newest().index() < earlier.lastKey() || endsWithRemoval;
    }

    /** Returns true if this log adds {@code self} again, and does not contradict the {@code earlier} changes. */
    boolean mayContinue(NavigableMap<Long, Integer> earlier, RaftPeerId self) {
        // The last earlier change may not have been committed, and the next leader then has it at another index.
        return hasAddedAgain(self)
                && (match(earlier) != Match.DIFFERENT
                        || match(earlier.headMap(earlier.lastKey(), false)) == Match.SAME);
    }

    /**
     * Returns false if this group may only have listed {@code self} before it has added that server again.
     *
     * @param holders that server, and the others that are known to have the same files
     */
    boolean hadReached(RaftPeerId self, NavigableMap<Long, Integer> earlier, Set<RaftPeerId> holders) {
        return match(earlier) == Match.SAME
                || new Witnesses(beforeAdditionOf(self).witnessesSince(-1)).includeOneOf(holders);
    }

    /** This log without the last addition of {@code self}, and without the configurations after that. */
    private ApplicationLog beforeAdditionOf(RaftPeerId self) {
        int end = configurations.size() - 1;
        while (end > 0
                && (configurations.get(end - 1).has(self)
                        || !configurations.get(end).has(self))) {
            end--;
        }
        return new ApplicationLog(isNew, initial, configurations.subList(0, Math.max(end, 0)), false);
    }

    /** Returns true if the {@code other} changes match this log, and go beyond both its first entry and {@code own}. */
    boolean matchesMoreOf(NavigableMap<Long, Integer> other, NavigableMap<Long, Integer> own) {
        return match(other) == Match.SAME && other.lastKey() > (own.isEmpty() ? 0 : own.lastKey());
    }

    private Configuration newest() {
        return configurations.get(configurations.size() - 1);
    }

    /**
     * Returns true if the only membership of {@code self} ends with the voters that it knew before it had this log, or
     * if it is a founder that has missed its removal. A log that has begun with the founders as peers may be that of a
     * new group, so more than its first entry must match.
     */
    boolean replaysRemovalOf(RaftPeerId self, Trail known) {
        boolean hasMissedRemoval = isNew
                && Trail.ids(firstVoters()).contains(self)
                && known.hasLastVoter(self)
                && match(known.changes()) == Match.SAME;
        return (!beginsWithInitial() || matchesMoreOf(known.changes(), Trail.EMPTY.changes()))
                && match(known.changes()) != Match.DIFFERENT
                && !hasAddedAgain(self)
                && configurations.stream()
                        .dropWhile(each -> !each.has(self))
                        .dropWhile(each -> each.has(self))
                        .limit(1)
                        .anyMatch(each ->
                                hasMissedRemoval || Trail.ids(each.voters()).equals(known.lastVoters()));
    }

    /**
     * Returns false if this log may end before the change that makes {@code self} a member. After a restart, the log of
     * a founder looks like the start of a replay. It then counts as a founder's, because a witness can identify the
     * files of a continuing group again, whereas nobody would notice the files of an earlier one.
     */
    boolean showsAdditionOf(RaftPeerId self) {
        boolean mayBeEarlier = isNew && !isCaughtUp && !beginsWithInitial() && hasAlwaysHad(self);
        return (beginsWithInitial() && Trail.ids(initial.voters()).contains(self)) || (!mayBeEarlier && mentions(self));
    }

    /** Returns false if this server has joined, with or without peers. */
    private boolean beginsWithInitial() {
        return !initial.voters().isEmpty()
                && (configurations.isEmpty() || Trail.ids(firstVoters()).equals(Trail.ids(initial.voters())));
    }
}
