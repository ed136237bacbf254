package io.filereplication.node.command;

import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.proto.ControlProtocol.DoneProto;
import io.filereplication.node.control.proto.ControlProtocol.JoinProto;
import io.filereplication.node.control.proto.ControlProtocol.LeaveProto;
import io.filereplication.plugin.MemberChange;
import io.filereplication.plugin.MemberChangeException;
import io.filereplication.plugin.ReplicatedGroup;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;

/** Adds or removes one member of the group. */
record MembershipRequest(ReplicatedGroup group, Conversation conversation) {

    /** Adds a node that was started with {@code --join}. The node is a member when this method returns. */
    DoneProto add(JoinProto request, RaftPeerRole role) throws IOException, InterruptedException {
        RaftPeer joining = RaftPeer.newBuilder()
                .setId(request.getId())
                .setStartupRole(role)
                .setAddress(request.getAddress())
                .setDataStreamAddress(request.getDataStreamAddress())
                .build();
        return execute(change -> change.add(joining, Duration.ofMillis(request.getWaitMillis())), request.getForce());
    }

    DoneProto remove(LeaveProto request) throws IOException, InterruptedException {
        RaftPeerId leaving = RaftPeerId.valueOf(request.getId());
        List<String> members = group.members().here().members().stream()
                .map(member -> member.id().value())
                .toList();
        DoneProto done = execute(
                change -> change.remove(leaving, Duration.ofMillis(request.getWaitMillis())), request.getForce());
        if (members.contains(request.getId())) {
            return done.toBuilder().putTotals("removed", 1).build();
        }
        conversation.notice(leaving + " is not a member. The members are " + String.join(", ", members));
        return done.toBuilder().putTotals("removed", 0).build();
    }

    /** Returns the voters after the change. */
    @FunctionalInterface
    private interface Action {
        List<RaftPeer> on(MemberChange change) throws MemberChangeException, InterruptedException;
    }

    private DoneProto execute(Action action, boolean isForced) throws IOException, InterruptedException {
        MemberChange change = group.changeMembers().whileWaiting(reason -> {
            try {
                conversation.progress(reason, 0, 0, false);
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        });
        try {
            List<RaftPeer> voters = action.on(isForced ? change.force() : change);
            return Conversation.done(ExitCode.OK, Map.of("members", (long) voters.size()));
        } catch (UncheckedIOException e) {
            throw Objects.requireNonNull(e.getCause());
        }
    }
}
