package io.filereplication.plugin;

import io.filereplication.departure.KnownServers;
import io.filereplication.departure.Referrals;
import io.filereplication.departure.Survey;
import io.filereplication.ids.RaftIds;
import io.filereplication.membership.GroupMembers;
import io.filereplication.membership.RaftMembership;
import io.filereplication.plugin.MemberChangeException.Kind;
import io.filereplication.setup.FileGroupDirectories;
import io.filereplication.setup.RaftDirectories;
import io.filereplication.time.Deadline;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.UnaryOperator;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftServer;

/**
 * One call of {@link FileReplicationServer#deleteFiles}. A file group that was set aside too early can be recalled, but
 * a deleted one cannot. So this class takes its own survey, and is stricter than {@link GroupTracker}.
 */
final class FileDeletion {
    private static final Duration INTERVAL = Duration.ofMillis(500);

    private final RaftGroupId id;
    private final ApplicationGroups groups;
    private final GroupTable table;
    private final GroupHomes homes;
    private final SharedParts node;
    private final FileGroupDirectories directories;

    FileDeletion(RaftGroupId id, ApplicationGroups groups, GroupTable table, GroupHomes homes) {
        this.id = id;
        this.groups = groups;
        this.table = table;
        this.homes = homes;
        this.node = table.shared;
        this.directories = new FileGroupDirectories(GroupBeside.idOf(id), node.properties);
    }

    void run(Duration timeout) throws IOException, InterruptedException {
        Deadline deadline = new Deadline(table.scheduler, timeout);
        requireRemoved();
        if (!homes.ids().contains(id) && !directories.isSetAside() && !Files.exists(directories.membersFile())) {
            return;
        }
        GroupSettings settings = homes.settingsOfRemoved(id);
        UnaryOperator<RaftPeer> where = new RaftMembership(() -> null, settings.addresses())::where;
        while (true) {
            Optional<String> need = need(where);
            if (need.isEmpty() && groups.whileClosed(id, () -> delete(settings))) {
                return;
            }
            if (deadline.isOver()) {
                throw new MemberChangeException(
                        Kind.TIMED_OUT,
                        "The files of " + id + " may still need " + node.self + ", because "
                                + need.orElse("it still serves them") + ". Nothing was deleted. Try again later");
            }
            table.scheduler.sleep(INTERVAL);
            requireRemoved();
        }
    }

    private void requireRemoved() throws MemberChangeException {
        RaftServer server = table.server.started();
        if (server == null || server.getLifeCycleState().isClosingOrClosed()) {
            throw new IllegalStateException(
                    "Server " + node.self + " is not running: delete files between its start and its close");
        }
        for (Path directory : RaftDirectories.of(node.properties, id)) {
            if (Files.exists(directory)) {
                throw new MemberChangeException(
                        Kind.INVALID,
                        node.self + " still has " + id + " in " + directory
                                + ". Nothing was deleted. Remove that group first, with its directory");
            }
        }
    }

    /** Returns the reason why the files may need this server. */
    private Optional<String> need(UnaryOperator<RaftPeer> where) throws IOException, InterruptedException {
        RaftPeerId self = RaftIds.peerId(node.self);
        KnownServers known = KnownServers.read(directories).orElse(KnownServers.NONE);
        Survey survey = Survey.take(
                self, known.servers(), server -> Referrals.request(node.admin, directories.id(), where.apply(server)));
        if (survey.serving(id).isEmpty()) {
            // Even a server that the file group has removed may have the only referral to a silent member.
            List<RaftPeer> storing = survey.servers(Referrals.Reply::storesApplication);
            return storing.isEmpty()
                    ? survey.signOf(id)
                    : Optional.of("that group's directory is still on " + Survey.names(storing)
                            + ", so the group returns at the next start there");
        }
        Optional<GroupMembers> wanted = confirmed(id, survey, where);
        Optional<GroupMembers> present = confirmed(directories.id(), survey, where);
        // Until the two groups share a voter, they may find each other only through this server's referral.
        boolean hasMoved = wanted.isPresent()
                && present.isPresent()
                && wanted.get().find(self) == null
                && present.get().find(self) == null
                && !present.get().votersAlsoIn(wanted.get()).isEmpty();
        return hasMoved
                ? Optional.empty()
                : survey.signOf(id)
                        .map(sign ->
                                sign + ", and the leaders have not confirmed that both groups work without " + self);
    }

    private Optional<GroupMembers> confirmed(RaftGroupId group, Survey survey, UnaryOperator<RaftPeer> where)
            throws InterruptedException {
        List<RaftPeer> servers = survey.serving(group).stream().map(where).toList();
        return CommittedMembers.confirmedBy(servers, group, node.admin, table.scheduler);
    }

    /** The log goes first, so that no crash leaves a member that has promised files and lacks them. */
    private void delete(GroupSettings settings) throws IOException {
        List<Path> inUse = new ArrayList<>(table.storageRoots());
        inUse.addAll(RaftDirectories.of(node.properties));
        node.secrets.file().ifPresent(inUse::add);
        Optional<Path> root = homes.deletableRootOf(settings, inUse);
        directories.delete();
        if (root.isPresent()) {
            GroupHomes.deleteRoot(root.get());
        }
        homes.unregister(id);
    }
}
