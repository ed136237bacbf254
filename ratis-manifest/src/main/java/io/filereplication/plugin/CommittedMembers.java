package io.filereplication.plugin;

import io.filereplication.client.AdminClient;
import io.filereplication.ids.RaftIds;
import io.filereplication.membership.GroupMembers;
import io.filereplication.time.Backoff;
import io.filereplication.time.Deadline;
import io.filereplication.time.Scheduler;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.ratis.protocol.GroupInfoReply;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftConfiguration;
import org.apache.ratis.server.RaftServer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Tracks the newest committed configuration of a group that is not joint. A leader sends nothing to a member that it
 * has removed, so this server's own configuration counts only while it follows a leader. Thread-safe.
 */
final class CommittedMembers {
    private static final Logger LOG = LoggerFactory.getLogger(CommittedMembers.class);
    /** A longer election timeout replaces this limit, so that a follower with rare heartbeats sends no requests. */
    private static final long MAX_LEADER_SILENCE_MILLIS = 3_000;

    /** A search for the leader takes processor time that a starved group needs for its election. */
    private static final Backoff WITHOUT_LEADER = new Backoff(Duration.ofSeconds(1), Duration.ofSeconds(8));

    private static final Duration COMMIT_TIMEOUT = Duration.ofSeconds(3);
    private static final Duration COMMIT_INTERVAL = Duration.ofMillis(100);

    private final GroupContext context;
    private final AdminClient admin;
    private final RaftGroupId group;
    private final UnaryOperator<RaftPeer> where;
    private volatile @Nullable Found found;
    /** The members according to the last server that replied without being the leader. */
    private volatile GroupMembers reported = GroupMembers.of((RaftConfiguration) null);
    /** Looking it up blocks while the server adds the group, and the thread that adds it may read the status. */
    private volatile RaftServer.@Nullable Division division;

    private volatile Duration pause = Duration.ZERO;
    private volatile long searchedNanos;

    /** {@code own} is this server's configuration at that time. */
    private record Found(
            GroupMembers members,
            @Nullable RaftPeerId leader,
            @Nullable RaftConfiguration own) {}

    /** {@code where} returns a peer with the addresses that this node uses for it. */
    CommittedMembers(GroupContext context, RaftGroupId group, UnaryOperator<RaftPeer> where) {
        this.context = context;
        this.admin = context.node().admin;
        this.group = group;
        this.where = where;
    }

    /**
     * The members that were found last, and until then those of this server's configuration, or of another's if this
     * server is new. Never blocks.
     */
    GroupMembers last() {
        Found last = found;
        GroupMembers known = last == null ? GroupMembers.of(own()) : last.members();
        return known.voters().isEmpty() ? reported : known;
    }

    /** Like {@link #last}, but shows a change as soon as this server's log has it. */
    @SuppressWarnings("ReferenceEquality") // Each change makes a new object.
    GroupMembers newest() {
        Found last = found;
        RaftConfiguration own = own();
        return last == null || (own != null && own != last.own()) ? GroupMembers.of(own) : last.members();
    }

    private @Nullable RaftConfiguration own() {
        RaftServer.Division served = division;
        return served == null ? null : served.getRaftConf();
    }

    private RaftServer.@Nullable Division lookUp() {
        RaftServer.Division served = context.server().division(group);
        division = served;
        return served;
    }

    /**
     * Updates {@link #last}, without a request if possible, and less often while no leader is found. See
     * {@link #request}.
     */
    void refresh(GroupMembers others) throws InterruptedException {
        RaftServer.Division served = lookUp();
        RaftConfiguration own = own();
        if (served != null && own != null && isSettled(served, own)) {
            found = new Found(GroupMembers.of(own), served.getInfo().getLeaderId(), own);
            pause = Duration.ZERO;
        } else if (pause.isZero() || context.scheduler().nanoTime() - searchedNanos >= pause.toNanos()) {
            pause = request(others).isPresent() ? Duration.ZERO : WITHOUT_LEADER.after(pause);
            searchedNanos = context.scheduler().nanoTime();
        }
    }

    /** Returns true if {@code own} is committed, and this server is its member and follows a leader. */
    static boolean isSettled(RaftServer.Division division, RaftConfiguration own) {
        return division.getInfo().isAlive()
                && GroupBeside.isCurrent(division, own)
                && division.getRaftLog().getLastCommittedIndex() >= own.getLogEntryIndex()
                && division.getInfo()
                                .getRoleInfoProto()
                                .getFollowerInfo()
                                .getLeaderInfo()
                                .getLastRpcElapsedTimeMs()
                        < Math.max(
                                MAX_LEADER_SILENCE_MILLIS, division.properties().minRpcTimeoutMs());
    }

    /**
     * Requests the members from the group's leader. Returns nothing if no leader is found, or a change is under way.
     * Blocks.
     *
     * @param others servers that may know the leader, if the members that this server knows are gone
     */
    Optional<GroupMembers> request(GroupMembers others) throws InterruptedException {
        RaftServer.Division served = lookUp();
        boolean leads =
                served != null && served.getInfo().isAlive() && served.getInfo().isLeader();
        RaftConfiguration own = own();
        Found last = found;
        List<RaftPeer> candidates = Stream.of(newest(), last(), others)
                .flatMap(members -> members.voters().stream())
                .distinct()
                .sorted(Comparator.comparing(
                        peer -> last == null || !peer.getId().equals(last.leader())))
                .collect(Collectors.toCollection(ArrayList::new));
        for (int i = 0; i < candidates.size(); i++) {
            RaftPeer candidate = where.apply(candidates.get(i));
            if (RaftIds.nodeId(candidate).equals(context.self()) && !leads) {
                continue; // Ratis would log a stack trace if it has closed the group
            }
            try {
                GroupInfoReply info = admin.info(group, candidate);
                GroupMembers members = GroupMembers.of(info);
                if (!info.getRoleInfoProto().hasLeaderInfo()) {
                    reported = members.voters().isEmpty() ? reported : members;
                    members.voters().stream()
                            .filter(peer -> !candidates.contains(peer))
                            .forEach(candidates::add);
                } else if (awaitCommit(candidate, info, admin, context.scheduler())) {
                    found = new Found(members, candidate.getId(), own);
                    return Optional.of(members);
                }
            } catch (IOException | RuntimeException e) {
                LOG.debug("{}: {} does not report the members of {}", context.log(), candidate, group, e);
            }
        }
        return Optional.empty();
    }

    /** Like {@link #request}, but finds the leader only if it is one of {@code servers}, and needs no open group. */
    static Optional<GroupMembers> confirmedBy(
            List<RaftPeer> servers, RaftGroupId group, AdminClient admin, Scheduler time) throws InterruptedException {
        for (RaftPeer server : servers) {
            try {
                GroupInfoReply info = admin.info(group, server);
                if (info.getRoleInfoProto().hasLeaderInfo() && awaitCommit(server, info, admin, time)) {
                    return Optional.of(GroupMembers.of(info));
                }
            } catch (IOException | RuntimeException e) {
                LOG.debug("{} does not report the members of {}", server, group, e);
            }
        }
        return Optional.empty();
    }

    /**
     * Returns false for a joint configuration. The reply has no index for its configuration, so the leader must commit
     * all entries that it had then, in the same term.
     */
    private static boolean awaitCommit(RaftPeer leader, GroupInfoReply first, AdminClient admin, Scheduler time)
            throws IOException, InterruptedException {
        if (first.getConf().orElseThrow().getOldPeersCount() > 0) {
            return false;
        }
        long term = first.getRoleInfoProto().getLeaderInfo().getTerm();
        long index = first.getLogInfoProto().getLastEntry().getIndex();
        Deadline deadline = new Deadline(time, COMMIT_TIMEOUT);
        GroupInfoReply info = first;
        while (info.getRoleInfoProto().getLeaderInfo().getTerm() == term && !deadline.isOver()) {
            if (info.getCommitInfos().stream().anyMatch(member -> member.getCommitIndex() >= index)) {
                return true;
            }
            time.sleep(COMMIT_INTERVAL);
            info = admin.info(first.getRaftGroupId(), leader);
        }
        return false;
    }
}
