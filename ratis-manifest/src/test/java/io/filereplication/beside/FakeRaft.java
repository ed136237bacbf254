package io.filereplication.beside;

import io.filereplication.membership.GroupMembers;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.RaftPeer;
import org.jspecify.annotations.Nullable;

/**
 * The members of one Raft group id on all servers, with elections, replication in parts, and joint configurations. It
 * copies the habits of Ratis that matter here: a removed member may never learn of that, and one that does closes.
 */
final class FakeRaft {
    private static final long ELECTION_MILLIS = 1_000;
    private static final long STAGING_MILLIS = 10_000;

    /** The running members. */
    final Map<RaftPeer, Member> members = new LinkedHashMap<>();

    private final SplittableRandom random;
    private final VirtualTime time;
    private final Predicate<RaftPeer> mayClose;

    /** @param old the voters before a change that is under way, or none */
    record Members(GroupMembers now, List<RaftPeer> old, List<RaftPeer> all) {
        Members(GroupMembers now, List<RaftPeer> old) {
            this(
                    now,
                    old,
                    Stream.concat(now.all().stream(), old.stream()).distinct().toList());
        }

        boolean isQuorum(Predicate<RaftPeer> agrees) {
            return isMajority(now.voters(), agrees) && (old.isEmpty() || isMajority(old, agrees));
        }

        private static boolean isMajority(List<RaftPeer> voters, Predicate<RaftPeer> agrees) {
            return 2 * voters.stream().filter(agrees).count() > voters.size();
        }
    }

    /** A log entry with the state after it. Entries are compared by identity. */
    static final class Entry {
        final @Nullable Entry previous;
        final long term;
        final long index;
        final Members members;
        final long membersIndex;
        final ApplicationLog.Configuration configuration;
        final @Nullable UUID history;
        final Set<Integer> files;

        Entry(
                @Nullable Entry previous,
                long term,
                @Nullable Members members,
                @Nullable UUID history,
                Set<Integer> files) {
            this.previous = previous;
            this.term = term;
            this.index = previous == null ? 0 : previous.index + 1;
            this.members = members != null ? members : Objects.requireNonNull(previous).members;
            this.membersIndex = members != null ? index : previous.membersIndex;
            this.configuration = members != null
                    ? new ApplicationLog.Configuration(index, members.now().voters(), members.all())
                    : previous.configuration;
            this.history = history;
            this.files = files;
        }

        Entry at(long wanted) {
            Entry entry = this;
            while (entry.index > wanted) {
                entry = Objects.requireNonNull(entry.previous);
            }
            return entry;
        }

        boolean contains(Entry other) {
            return at(other.index) == other;
        }
    }

    /** The Raft directory of one member. */
    static final class Log {
        long term;

        @Nullable
        Entry last;

        @Nullable
        Entry committed;
        /** The entries before this index are in a snapshot. */
        long start;

        private boolean hasReachedLeader;
        /** The commit index of the first leader. {@code FirstReplay} rejects each candidate with a shorter log. */
        private long target = -1;

        /**
         * Such a log does not elect its own server. Ratis ensures that until a restart, and {@code FirstReplay} always
         * does for the files.
         */
        boolean isReplaying() {
            return last != null && last.term < term && !hasReachedLeader;
        }

        @Nullable
        UUID history() {
            return committed == null ? null : committed.history;
        }

        Set<Integer> files() {
            return committed == null ? Set.of() : committed.files;
        }
    }

    final class Member {
        final RaftPeer self;
        final Log log;
        final GroupMembers initial;
        /** Decides if a leader may give its history to a log without one. */
        Predicate<Member> acceptsFirst = any -> true;
        /** True if the member neither campaigns nor votes while its log is empty. */
        boolean abstains;

        boolean isPaused;
        boolean isClosed;
        RaftPeerRole role = RaftPeerRole.FOLLOWER;

        @Nullable
        Member leader;

        private final boolean hadMembers;
        private long heardMillis = time.millis();
        private @Nullable GroupMembers staged;
        private long stagedMillis;
        /** Ratis remembers the configurations that it has loaded or received. */
        private long knownFrom;

        private Member(RaftPeer self, Log log, GroupMembers initial) {
            this.self = self;
            this.log = log;
            this.initial = initial;
            this.hadMembers = log.committed != null;
            this.knownFrom = log.start;
        }

        Members members() {
            return log.last == null ? new Members(initial, List.of()) : log.last.members;
        }

        boolean leads() {
            return role == RaftPeerRole.LEADER && !isClosed;
        }

        boolean hasCommittedMembers() {
            return log.last != null
                    && log.committed != null
                    && log.committed.index >= log.last.membersIndex
                    && members().old().isEmpty();
        }

        /** Returns true if this member leads, and no change of members is under way. */
        boolean isStable() {
            return leads() && staged == null && hasCommittedMembers() && log.committed == log.last;
        }

        Replica replica() {
            boolean isCurrent = leader != null
                    && log.last != null
                    && log.last.term == log.term
                    && members().old().isEmpty()
                    && members().all().contains(self);
            Replica.Phase phase = isCurrent ? Replica.Phase.CURRENT : Replica.Phase.RUNNING;
            if (isClosed || (isCurrent && hasCommittedMembers())) {
                phase = isClosed ? Replica.Phase.CLOSED : Replica.Phase.SETTLED;
            }
            return new Replica(phase, members().now(), log.last == null ? -1 : log.last.membersIndex, role, false);
        }

        Referral.View view() {
            return isClosed
                    ? Referral.View.UNKNOWN
                    : new Referral.View(members().now(), isStable(), members().old(), log.committed != null);
        }

        ApplicationLog applicationLog(boolean isNew) {
            Deque<ApplicationLog.Configuration> configurations = new ArrayDeque<>();
            for (Entry entry = log.last; entry != null; entry = entry.at(entry.membersIndex).previous) {
                configurations.addFirst(entry.configuration);
                if (entry.membersIndex <= knownFrom) {
                    break;
                }
            }
            boolean isCaughtUp = Replica.hasReached(replica(), Replica.Phase.CURRENT)
                    && (leader.log.committed == null || leader.log.committed.index <= log.last.index);
            return new ApplicationLog(
                    isNew, hadMembers ? Replica.STARTING.members() : initial, List.copyOf(configurations), isCaughtUp);
        }

        /** Begins a change of members. The new ones first get the log. */
        void change(GroupMembers next) {
            staged = next;
            stagedMillis = time.millis();
        }

        void append(@Nullable Members next, @Nullable UUID history, Set<Integer> files) {
            log.last = new Entry(log.last, log.term, next, history, files);
            log.hasReachedLeader = true;
        }

        private void append(Members next) {
            append(next, log.last == null ? null : log.last.history, log.last == null ? Set.of() : log.last.files);
        }

        /** Members of different histories reject each other. */
        private boolean accepts(Member sender) {
            UUID own = log.history();
            UUID other = sender.log.last == null ? null : sender.log.last.history;
            return !isClosed && (own != null ? own.equals(other) : acceptsFirst.test(sender));
        }

        private boolean grantsVote(Member candidate) {
            Entry other = candidate.log.last;
            boolean isUpToDate = log.last == null
                    || (other != null
                            && (other.term != log.last.term
                                    ? other.term > log.last.term
                                    : other.index >= log.last.index));
            return isUpToDate
                    && (other == null || other.index >= log.target)
                    && accepts(candidate)
                    && (candidate == this || leader == null)
                    && !(abstains && log.last == null)
                    && (candidate == this || members().all().contains(candidate.self));
        }

        private void campaign() {
            Members voters = members();
            if (!voters.all().contains(self) && hasCommittedMembers() && mayClose.test(self)) {
                role = RaftPeerRole.CANDIDATE;
                isClosed = true;
                return;
            }
            List<Member> granting = voters.all().stream()
                    .map(members::get)
                    .filter(voter -> voter != null && voter.grantsVote(this))
                    .toList();
            if (!(log.isReplaying() && voters.isQuorum(self::equals))
                    && !voters.now().listeners().contains(self)
                    && (voters.all().contains(self) || !hasCommittedMembers())
                    && grantsVote(this)
                    && voters.isQuorum(voter -> granting.contains(members.get(voter)))) {
                long term =
                        1 + granting.stream().mapToLong(voter -> voter.log.term).reduce(log.term, Math::max);
                granting.forEach(voter -> voter.log.term = term);
                log.term = term;
                role = RaftPeerRole.LEADER;
                leader = this;
                heardMillis = time.millis();
                append(voters);
            }
        }

        /** Sends entries to all members, and commits those that a quorum has. */
        void replicate(boolean sendsAll) {
            Entry last = Objects.requireNonNull(log.last);
            Set<RaftPeer> receivers = new LinkedHashSet<>(members().all());
            receivers.addAll(staged == null ? List.of() : staged.all());
            if (log.committed != null && random.nextBoolean()) {
                receivers.addAll(log.committed.members.all());
            }
            Set<RaftPeer> replied = new HashSet<>(Set.of(self));
            for (RaftPeer peer : receivers) {
                Member follower = members.get(peer);
                if (follower != null && follower != this && follower.accepts(this)) {
                    if (follower.log.term > log.term) {
                        log.term = follower.log.term;
                        stepDown();
                        return;
                    }
                    follower.receive(this, sendsAll);
                    replied.add(peer);
                }
            }
            Predicate<RaftPeer> hasAll = peer -> replied.contains(peer) && members.get(peer).log.last == last;
            if (members().isQuorum(replied::contains)) {
                heardMillis = time.millis();
            }
            if (members().isQuorum(hasAll)) {
                log.committed = last;
                advanceChange(hasAll);
            }
        }

        private void receive(Member sender, boolean getsAll) {
            Entry newest = Objects.requireNonNull(sender.log.last);
            stepDown();
            leader = sender;
            heardMillis = time.millis();
            log.term = sender.log.term;
            if (log.last == null && sender.log.committed != null) {
                log.target = sender.log.committed.index;
            }
            long next = log.last != null && newest.contains(log.last) ? log.last.index + 1 : 0;
            if (next < sender.log.start) {
                log.start = sender.log.start;
                knownFrom = log.start;
            }
            long first = Math.max(Math.max(next, log.start), log.committed == null ? 0 : log.committed.index);
            log.last = newest.at(getsAll || random.nextInt(4) > 0 ? newest.index : first);
            log.hasReachedLeader |= log.last.term == log.term;
            if (sender.log.committed != null
                    && (log.committed == null || log.committed.index < sender.log.committed.index)) {
                log.committed = sender.log.committed.at(log.last.index);
            }
        }

        private void advanceChange(Predicate<RaftPeer> hasAll) {
            Members present = members();
            if (!present.old().isEmpty()) {
                append(new Members(present.now(), List.of()));
            } else if (!present.all().contains(self)) {
                isClosed = true;
            } else if (staged != null && staged.notIn(present.now()).stream().allMatch(hasAll)) {
                append(new Members(staged, present.now().voters()));
                staged = null;
            } else if (time.millis() - stagedMillis > STAGING_MILLIS) {
                staged = null;
            }
        }

        /** Lets another voter win the next election. */
        void handOver() {
            stepDown();
            heardMillis = time.millis() + ELECTION_MILLIS;
        }

        private void stepDown() {
            role = RaftPeerRole.FOLLOWER;
            leader = null;
            staged = null;
        }

        private void tick() {
            boolean isOverdue = time.millis() - heardMillis > ELECTION_MILLIS;
            if (isOverdue) {
                stepDown();
            }
            if (leads()) {
                replicate(false);
            } else if (leader == null
                    && !isPaused
                    && !awaitsLog()
                    && (isOverdue || log.last == null)
                    && random.nextInt(3) == 0) {
                campaign();
            }
        }

        /** Returns true while the elections of a voter are paused for its empty log. */
        boolean awaitsLog() {
            return abstains && log.last == null && initial.voters().contains(self);
        }
    }

    /** {@code mayClose} selects the servers that close the group if they replay a configuration without them. */
    FakeRaft(SplittableRandom random, VirtualTime time, Predicate<RaftPeer> mayClose) {
        this.mayClose = mayClose;
        this.random = random;
        this.time = time;
    }

    Member start(RaftPeer server, Log log, GroupMembers initial) {
        Member member = new Member(server, log, initial);
        members.put(server, member);
        return member;
    }

    void stop(RaftPeer server) {
        Member member = members.remove(server);
        if (member != null) {
            member.isClosed = true;
        }
    }

    /** Gives a member without a log the committed entries up to a random index, unless either server is down. */
    void sendPartOfLog(RaftPeer from, RaftPeer to) {
        Member sender = members.get(from);
        Member receiver = members.get(to);
        if (sender != null && receiver != null && sender.log.committed != null) {
            receiver.log.term = sender.log.term;
            receiver.log.start = sender.log.start;
            receiver.knownFrom = sender.log.start;
            receiver.heardMillis = time.millis();
            receiver.log.last =
                    sender.log.committed.at(random.nextLong(sender.log.start, sender.log.committed.index + 1));
            receiver.log.committed = receiver.log.last;
        }
    }

    void tick() {
        for (Member member : members.values()) {
            if (!member.isClosed) {
                member.tick();
            }
        }
    }
}
