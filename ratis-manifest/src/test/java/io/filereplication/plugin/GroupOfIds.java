package io.filereplication.plugin;

import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.ids.MemberName;
import io.filereplication.ids.RaftIds;
import io.filereplication.membership.GroupMembers;
import io.filereplication.time.Scheduler;
import java.util.BitSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import org.apache.ratis.protocol.RaftPeer;
import org.jspecify.annotations.Nullable;

/**
 * Lets the simulation run the real {@link MemberChange}. The group always has a leader, and no addresses or filters.
 */
public abstract class GroupOfIds implements MemberChange.Group {
    protected abstract Set<NodeId> ids();

    protected abstract boolean votes(NodeId member);

    /** Commits the new configuration. */
    protected abstract void commit(Set<NodeId> members);

    public final MemberChange change(Scheduler time) {
        return new MemberChange(this, time);
    }

    @Override
    public List<RaftPeer> named(MemberName name) {
        return List.of();
    }

    @Override
    public Set<NodeId> withDisks() {
        return ids();
    }

    @Override
    public final GroupMembers members() {
        return new GroupMembers(peers(true), peers(false));
    }

    private List<RaftPeer> peers(boolean areVoters) {
        return ids().stream()
                .filter(id -> votes(id) == areVoters)
                .map(id -> RaftPeer.newBuilder().setId(RaftIds.peerId(id)).build())
                .toList();
    }

    @Override
    public final void set(GroupMembers present, GroupMembers next) {
        commit(next.all().stream().map(RaftIds::nodeId).collect(Collectors.toSet()));
    }

    @Override
    public final boolean hasLeader() {
        return true;
    }

    @Override
    public final void check(RaftPeer joining) {}

    @Override
    public final boolean wantsAll(NodeId member) {
        return true;
    }

    @Override
    public final List<FilePath> paths(long index, @Nullable FilePath after, boolean omitsLost) {
        throw new AssertionError("No member has a filter");
    }

    @Override
    public final BitSet excluded(NodeId member, List<FilePath> paths) {
        throw new AssertionError("No member has a filter");
    }
}
