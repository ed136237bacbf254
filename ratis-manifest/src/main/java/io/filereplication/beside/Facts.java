package io.filereplication.beside;

import io.filereplication.membership.GroupMembers;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.jspecify.annotations.Nullable;

/**
 * Everything from which a server derives its next step for one group.
 *
 * @param id that of the application's group
 * @param survey null until one has ended that began after the last change of either group on this server
 * @param earlier the survey before that one, under the same condition
 * @param committedFiles the last members of the file group that this server has known to be committed, or null
 */
record Facts(
        RaftPeerId self,
        RaftGroupId id,
        LocalGroup.Kind kind,
        boolean followsMembers,
        LocalGroup.Inspection local,
        GroupRecord record,
        @Nullable Survey survey,
        @Nullable Survey earlier,
        @Nullable GroupMembers committedFiles,
        Set<Request> requests) {

    /** The requests of the application and of other servers. */
    enum Request {
        /** A member of the file group wants to add this server. */
        INVITATION,
        BOOTSTRAP,
        DELETION,
        /** With {@link #DELETION}: servers that do not reply are lost for ever. */
        FORCE
    }

    /** Returns true if the application's group has left this server, and the files should follow it. */
    boolean isLeaving() {
        return kind != LocalGroup.Kind.FIXED && local.application() == null;
    }

    /** Returns true if this server has a log of the file group, and knows that it is not of an earlier group. */
    boolean hasLogOfGroup() {
        return record.ownsFiles() && local.stored() == LocalGroup.Stored.LOG;
    }

    boolean isMember() {
        return Replica.hasReached(local.application(), Replica.Phase.CURRENT);
    }

    /** Returns true if the group has begun with this server, and still has most of its first voters. */
    boolean isFounder() {
        Set<RaftPeerId> founders = record.origin().founders();
        ApplicationLog log = local.log();
        return !record.origin().hasJoined()
                && !founders.isEmpty()
                && (log == null || log.configurations().isEmpty() || founders.equals(Trail.ids(log.firstVoters())));
    }

    /** The members of the application's group in this server's own copy; none without one. */
    GroupMembers ownMembers() {
        return Objects.requireNonNullElse(local.application(), Replica.STARTING).members();
    }

    /** Like {@link #ownMembers}, but a server that has none takes those that a leader confirms. */
    GroupMembers livingMembers() {
        return ownMembers().all().isEmpty() ? applicationAtLeader().orElseGet(this::ownMembers) : ownMembers();
    }

    /** See {@link ApplicationLog#firstVoters}. */
    List<RaftPeer> firstVoters() {
        ApplicationLog log = local.log();
        return log == null ? List.of() : log.firstVoters();
    }

    /** The log of the application's group, if the files follow it, and no snapshot hides a former member. */
    Optional<ApplicationLog> wholeLog() {
        boolean follows = kind == LocalGroup.Kind.MANAGED && followsMembers;
        return Optional.ofNullable(follows && !firstVoters().isEmpty() ? local.log() : null);
    }

    /** Returns true if the other server's group with this id is known to be a different one. */
    boolean isForeign(Referral reply) {
        return reply.isOfAnotherGroup(record.history());
    }

    /** The members of the application's group, if its leader confirms them. */
    Optional<GroupMembers> applicationAtLeader() {
        return atLeader(local.application(), Referral::application, reply -> !record.ownsFiles() || !isForeign(reply));
    }

    /**
     * The members of the file group, if a leader of this server's history confirms them. A server without a history has
     * no file, but a bootstrap may need its vote, so it accepts only a leader with the history of the application's
     * group.
     */
    Optional<GroupMembers> filesAtLeader() {
        UUID own = record.history();
        return atLeader(
                local.files(),
                Referral::files,
                reply -> own == null ? mayBeOfApplication(reply.history()) : own.equals(reply.history()));
    }

    private boolean mayBeOfApplication(@Nullable UUID history) {
        return history == null
                || Objects.requireNonNull(survey).stream()
                        .anyMatch(reply -> reply.runsApplication() && history.equals(reply.history()));
    }

    private Optional<GroupMembers> atLeader(
            @Nullable Replica here, Function<Referral, Referral.@Nullable View> group, Predicate<Referral> counts) {
        if (here != null && here.phase() == Replica.Phase.SETTLED && Replica.leads(here)) {
            return Optional.of(here.members());
        }
        return survey == null ? Optional.empty() : survey.committed(group, counts);
    }

    /**
     * The servers with which a survey begins. Those from a configuration come first, because they have all addresses.
     */
    List<RaftPeer> contacts() {
        List<RaftPeer> servers = new ArrayList<>(ownMembers().all());
        servers.addAll(fromLog());
        servers.addAll(record.trail().servers());
        return servers;
    }

    /** Before the file group starts here, any server that the application's group has had may have the files. */
    List<RaftPeer> fromLog() {
        ApplicationLog log = local.log();
        if (log == null || local.application() == null || hasLogOfGroup()) {
            return List.of();
        }
        return Stream.concat(log.peersOf(self, -1).stream(), log.firstVoters().stream())
                .toList();
    }
}
