package io.filereplication.membership;

import io.filereplication.NodeId;
import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import io.filereplication.ids.MemberName;
import io.filereplication.ids.RaftIds;
import io.filereplication.log.NodeLog;
import io.filereplication.manifest.LogHistory;
import io.filereplication.manifest.LogOwner;
import io.filereplication.manifest.RaftDirectory;
import io.filereplication.status.DiskProbe;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.proto.RaftProtos.RaftConfigurationProto;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.thirdparty.com.google.protobuf.InvalidProtocolBufferException;
import org.apache.ratis.util.ProtoUtils;
import org.jspecify.annotations.Nullable;

/**
 * Compares a node with the {@link LogOwner} of the log that it is about to open. A log of an earlier release has no
 * stored owner, so this class infers one from the other files.
 *
 * @param enrollment null in an application's own server
 * @param listed the members in the node's settings
 */
public record OwnerCheck(
        NodeId self,
        @Nullable Enrollment enrollment,
        Collection<RaftPeer> listed,
        Path storageRoot,
        RaftProperties properties,
        NodeLog log) {
    /** Returns the reason why this node must not take part with {@code directory}, with the ways out. Blocks. */
    public Optional<Problem> obstacle(Path directory) throws IOException {
        if (!Files.isDirectory(directory)) {
            return Optional.empty();
        }
        LogOwner stored = LogOwner.stored(directory);
        if (stored != null
                && !isSelf(stored)
                && RaftDirectory.examine(directory, properties).isEmpty()) {
            LogOwner.release(directory);
            stored = null;
        }
        LogOwner owner = stored != null ? stored : infer(directory);
        return owner == null || isSelf(owner) ? Optional.empty() : Optional.of(problem(directory, owner));
    }

    private MemberName name() {
        return enrollment == null ? new MemberName(self.value()) : enrollment.name();
    }

    private boolean hasGeneratedId() {
        return !name().value().equals(self.value());
    }

    /** The settings may name one member by its first name or by a generated id, and may change between these. */
    private boolean isSelf(LogOwner owner) {
        if (!owner.id().equals(self)) {
            return false;
        }
        if (!hasGeneratedId() || owner.name().equals(name())) {
            return true;
        }
        RaftPeer former = RaftPeer.newBuilder().setId(owner.name().value()).build();
        List<RaftPeer> others = listed.stream()
                .filter(peer -> !RaftIds.nodeId(peer).equals(self))
                .toList();
        return !name().among(List.of(former), others).isEmpty();
    }

    /** Returns the owner that the files of earlier releases show, or null. */
    private @Nullable LogOwner infer(Path directory) throws IOException {
        if (enrollment != null && hasGeneratedId()) {
            // Earlier releases kept the id if the name changed. The address shows that the machine is the same.
            RaftPeer member = member(directory, self.value());
            boolean isHere = member != null
                    && Objects.equals(member.getAddress(), enrollment.self().getAddress());
            return isHere ? null : LogOwner.of(self);
        }
        // The storage root may be that of a former node, and a recovery may have given the log to another one.
        LogPosition position =
                DiskProbe.haveSameRootId(storageRoot, directory) ? LogWitness.read(storageRoot, log) : null;
        if (position != null) {
            boolean isOfOther = !position.node().equals(self)
                    && !RaftDirectory.examine(directory, properties).isEmpty()
                    && position.mayBeOf(LogHistory.inDirectory(directory, properties));
            return isOfOther ? LogOwner.of(position.node()) : null;
        }
        // A node with an id in its settings ignores the generated one, which may be left from an earlier log.
        Path generated = directory.resolve(RaftDirectory.GENERATED_ID);
        RaftPeer member = Files.exists(generated)
                ? member(directory, Files.readString(generated).strip())
                : null;
        return member == null ? null : LogOwner.of(RaftIds.nodeId(member));
    }

    /** Looks up a member in the last configuration that was applied from the log. */
    private static @Nullable RaftPeer member(Path directory, String id) throws IOException {
        RaftConfigurationProto members;
        try {
            members = LogEntryProto.parseFrom(Files.readAllBytes(directory.resolve("current/raft-meta.conf")))
                    .getConfigurationEntry();
        } catch (NoSuchFileException | InvalidProtocolBufferException e) {
            return null;
        }
        return Stream.concat(members.getPeersList().stream(), members.getListenersList().stream())
                .filter(peer -> peer.getId().toStringUtf8().equals(id))
                .map(ProtoUtils::toRaftPeer)
                .findFirst()
                .orElse(null);
    }

    private Problem problem(Path directory, LogOwner owner) {
        String waysOut = enrollment == null
                ? "The files stay out of their group on this server. If the server's id is wrong, correct it."
                        + " If the directory is a copy, or the new id is intended, stop the server, move the"
                        + " directory away, and start the server again"
                : "Nothing was changed. If this machine is that member, restore its name in the settings."
                        + " If the directory is a copy, move it away, and treat " + name()
                        + " as a node that has lost its log. To rename the member, remove " + owner.id()
                        + " from the group, move the directory away, and let " + name() + " join. If " + owner.id()
                        + " is the only voter, keep the directory instead, and recover this node with its new settings:"
                        + " see 'Recover from the permanent loss of the quorum' in the runbook";
        return Code.LOG_LOST
                .problem("The Raft directory " + directory + " belongs to " + owner + ", but this node is " + name()
                        + ", and must not vote with the log of another member. " + waysOut)
                .with("node", name());
    }
}
