package io.filereplication.plugin;

import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.ids.MemberName;
import io.filereplication.ids.RaftIds;
import io.filereplication.membership.GroupMembers;
import io.filereplication.membership.VoterReports;
import io.filereplication.status.NodeStatus;
import io.filereplication.time.Scheduler;
import java.io.IOException;
import java.time.Duration;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.apache.ratis.protocol.RaftPeer;
import org.jspecify.annotations.Nullable;

/** Lets the simulation run the real {@link MemberChange}. The group always has a leader, and no filters. */
public abstract class GroupOfIds implements MemberChange.Group {
    protected abstract Set<NodeId> ids();

    protected abstract boolean votes(NodeId member);

    /** Commits the new configuration. */
    protected abstract void commit(Set<NodeId> present, Set<NodeId> next) throws IOException;

    /** The status of the node that makes the change. */
    protected abstract NodeStatus ownStatus();

    public static RaftPeer peer(NodeId id) {
        return RaftPeer.newBuilder()
                .setId(RaftIds.peerId(id))
                .setAddress(id + ".invalid:1")
                .build();
    }

    public final MemberChange change(Scheduler time) {
        return new MemberChange(this, time);
    }

    /** Opens {@link MemberChange#addInPlace} to the simulation. */
    public static List<RaftPeer> addInPlace(
            MemberChange change,
            RaftPeer joining,
            List<RaftPeer> replaced,
            Supplier<Optional<String>> returned,
            Duration timeout)
            throws MemberChangeException, InterruptedException {
        return change.addInPlace(joining, replaced, returned, timeout);
    }

    @Override
    public Map<NodeId, String> notFollowing(long index) throws InterruptedException {
        return VoterReports.objections(
                statuses(), member -> RatisGroup.whyNotFollowing(member, ownStatus(), member.appliedIndex(), index));
    }

    @Override
    public List<RaftPeer> named(MemberName name) {
        return List.of();
    }

    @Override
    public Optional<GroupMembers> followed() throws InterruptedException {
        return Optional.empty();
    }

    @Override
    public final GroupMembers members() {
        return new GroupMembers(peers(true), peers(false));
    }

    private List<RaftPeer> peers(boolean areVoters) {
        return ids().stream()
                .filter(id -> votes(id) == areVoters)
                .map(GroupOfIds::peer)
                .toList();
    }

    @Override
    public final void set(GroupMembers present, GroupMembers next) throws IOException {
        commit(idsOf(present), idsOf(next));
    }

    private static Set<NodeId> idsOf(GroupMembers members) {
        return members.all().stream().map(RaftIds::nodeId).collect(Collectors.toCollection(TreeSet::new));
    }

    @Override
    public final boolean hasLeader() {
        return true;
    }

    @Override
    public final boolean wantsAll(NodeId member) {
        return true;
    }

    @Override
    public final List<FilePath> paths(long index, @Nullable FilePath after, boolean omitsLost) {
        throw new AssertionError("No member has a filter");
    }

    @Override
    public final BitSet excluded(NodeId member, List<FilePath> paths, boolean isLeaving) {
        throw new AssertionError("No member has a filter");
    }
}
