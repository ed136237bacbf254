package io.filereplication.plugin;

import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import io.filereplication.StorageException;
import io.filereplication.client.AdminClient;
import io.filereplication.departure.MemberTrail;
import io.filereplication.departure.Referrals;
import io.filereplication.departure.Survey;
import io.filereplication.disk.DurableFiles;
import io.filereplication.ids.RaftIds;
import io.filereplication.log.Reasons;
import io.filereplication.manifest.RaftDirectory;
import io.filereplication.membership.GroupMembers;
import io.filereplication.setup.FileGroupDirectories;
import io.filereplication.setup.GroupRemoval;
import io.filereplication.setup.LocalServer;
import io.filereplication.setup.RaftDirectories;
import io.filereplication.stream.AddressBook;
import io.filereplication.time.Scheduler;
import io.filereplication.workaround.InitialPeers;
import java.io.File;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BooleanSupplier;
import java.util.function.UnaryOperator;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.LogInfoProto;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.GroupInfoReply;
import org.apache.ratis.protocol.GroupManagementRequest;
import org.apache.ratis.protocol.LeaderElectionManagementRequest;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.protocol.exceptions.GroupMismatchException;
import org.apache.ratis.rpc.CallId;
import org.apache.ratis.server.RaftConfiguration;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.util.LifeCycle;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Adds the file group beside a group of the application to the server. Once the file group has a log, the server finds
 * it on the disk at each start, and this class has nothing to do.
 *
 * <p>Until then, this node polls the voters of the application's group, and {@link #decide} chooses the initial
 * members. A silent voter may have the only log of the file group, so a bootstrap awaits it without a timeout. A node
 * that knows of such a log neither campaigns nor votes while its own log is empty, because it may have lost its disk.
 *
 * <p>A server that first started without peers has joined a running application, whose files may be on former members
 * only. So it begins no bootstrap, and waits until the file group invites it. So does a new server if at least half of
 * its initial voters have left. The wait also ends if all servers that the application's group ever had reply that they
 * have no log of the files.
 *
 * <p>Thread-safe. One worker polls. Other threads only read or set single fields.
 */
final class GroupBeside {
    private static final Logger LOG = LoggerFactory.getLogger(GroupBeside.class);
    private static final Duration START_INTERVAL = Duration.ofMillis(100);
    private static final Duration INTERVAL = Duration.ofSeconds(1);
    /** A shorter wait is part of every first start, and is not logged. */
    private static final Duration USUAL_WAIT = Duration.ofSeconds(10);

    /** The first two entries of a log are the members and a writer session. */
    private static final long FIRST_CHANGE_INDEX = 2;

    private static final String CONFIGURATION = "current/raft-meta.conf";
    /**
     * In the group's Raft directory: this node has seen a member with committed entries, which may be gone by its next
     * start.
     */
    private static final String ESTABLISHED = "established";

    /** Beside the group's Raft directory: the server may have joined a running application. */
    private static final String JOINED = ".joined";

    private final RaftGroupId ofApplication;
    private final RaftGroupId id;
    private final GroupContext context;
    private final SharedParts node;
    private final LocalServer local;
    private final AdminClient admin;
    private final UnaryOperator<RaftPeer> where;
    /** True once Ratis has initialized the state machine, which it cannot do twice. */
    private final BooleanSupplier wasServed;

    private final Scheduler time;
    private final GroupRemoval removal;
    private final GroupTracker tracker;
    /** The members that this server knew when it last had the application's group. */
    private final List<RaftPeer> formerMembers;

    private volatile Optional<Problem> problem = Optional.empty();
    /** True while the elections of this node are paused. Only {@link #step} uses this field. */
    private volatile boolean isPaused;

    private final AtomicReference<Addition> addition = new AtomicReference<>(Addition.ALLOWED);
    private volatile boolean isEstablished;
    private volatile boolean isInvited;
    private volatile boolean isBootstrapAllowed;
    /** True from the first start of the application's group until its initial peers are known. */
    private volatile boolean isFirstStart;
    /** The initial voters of the application's group. Empty unless this is its first start. */
    private volatile List<RaftPeer> firstVoters = List.of();

    /** Keeps the addition of the file group to the server apart from its removal. */
    private enum Addition {
        ALLOWED,
        RUNNING,
        STOPPED
    }

    /** The reply of a voter of the application's group about the file group. */
    sealed interface Reply {
        /** The voter does not serve the file group, or knows no members of it. */
        record Absent() implements Reply {}

        /** The voter does not serve the file group, and nothing listens at its data stream address. */
        record WithoutPlugin() implements Reply {}

        /** The voter has initial members, but knows no committed entry, and has no change in its log. */
        record Bootstrapping(List<RaftPeer> members) implements Reply {}

        /**
         * The voter has entries that are or may be committed. {@code members} is empty if only a marker tells of it.
         */
        record Established(List<RaftPeer> members) implements Reply {}

        record Silent(String reason) implements Reply {}
    }

    sealed interface Decision {
        /** Takes part in a bootstrap. */
        record Start(List<RaftPeer> members) implements Decision {}

        /** Waits for the log of an established group, and stays out of elections until then. */
        record Follow(List<RaftPeer> members) implements Decision {}

        record Wait(String reason) implements Decision {}
    }

    /**
     * Call this before the server has the application's group. {@code where} returns a peer with the addresses that
     * this node uses for it.
     */
    GroupBeside(
            RaftGroupId ofApplication, GroupContext context, UnaryOperator<RaftPeer> where, BooleanSupplier wasServed)
            throws StorageException {
        this.where = where;
        this.wasServed = wasServed;
        this.ofApplication = ofApplication;
        this.id = context.settings().group();
        this.context = context;
        this.node = context.node();
        this.local = context.server();
        this.admin = node.admin;
        MemberTrail trail = context.own(openTrail(context, where));
        this.formerMembers = trail.servers();
        this.tracker = new GroupTracker(ofApplication, context, trail, where);
        this.time = context.newScheduler("beside", 1);
        this.removal = new GroupRemoval(ofApplication, id, local, node.properties, context.log());
        isFirstStart = !hasMembers(ofApplication);
        if (isFirstStart) {
            trail.onNewLog();
            // Created in advance, because a leader may store its members here before this class sees the initial ones.
            Path marker = joinedMarkers().get(0);
            try {
                Files.createDirectories(marker.toAbsolutePath().getParent());
                DurableFiles.LOCAL.create(marker);
            } catch (IOException e) {
                throw GroupRaft.unusable(marker, e);
            }
        }
    }

    private static MemberTrail openTrail(GroupContext context, UnaryOperator<RaftPeer> where) throws StorageException {
        var directories = new FileGroupDirectories(context.settings().group(), context.node().properties);
        try {
            return new MemberTrail(directories, where, context.log());
        } catch (IOException e) {
            throw GroupRaft.unusable(directories.membersFile(), e);
        }
    }

    /** Returns true if Ratis has stored a configuration of the group. */
    private boolean hasMembers(RaftGroupId group) {
        return RaftDirectories.of(node.properties, group).stream()
                .anyMatch(directory -> Files.exists(directory.resolve(CONFIGURATION)));
    }

    private List<Path> joinedMarkers() {
        return RaftDirectories.of(node.properties, id).stream()
                .map(directory -> directory.resolveSibling(directory.getFileName() + JOINED))
                .toList();
    }

    /**
     * Deletes the marker if the application's group has its first start with peers. Call this before a check can reject
     * that start.
     */
    void checkInitialPeers(RaftServer server) {
        RaftServer.Division own = isFirstStart ? LocalServer.division(server, ofApplication) : null;
        if (own == null) {
            return;
        }
        RaftConfiguration configuration = own.getRaftConf();
        firstVoters = (configuration.getLogEntryIndex() < 0 ? configuration.getCurrentPeers() : InitialPeers.of(own))
                .stream().filter(peer -> !RaftIds.isListener(peer)).toList();
        // A deleted group that returns may have left its files on other servers.
        boolean isFounder = !firstVoters.isEmpty() && firstVoters.containsAll(formerMembers);
        if (isFounder && !joinedMarkers().get(0).toFile().delete()) {
            context.log().warn(LOG, "cannot delete {}", joinedMarkers().get(0));
        }
        isFirstStart = false;
    }

    /**
     * The id of the file group beside {@code ofApplication}. Stored directories have this name, so the function must
     * never change.
     */
    static RaftGroupId idOf(RaftGroupId ofApplication) {
        return RaftGroupId.valueOf(UUID.nameUUIDFromBytes(
                ("files beside " + ofApplication.getUuid()).getBytes(StandardCharsets.US_ASCII)));
    }

    /**
     * Renames the group's Raft directory if it has no log entry yet. Ratis would start such a group without members,
     * and it could never elect a leader. The directory may have a vote, so it must not be deleted. Call this before the
     * server is built.
     */
    static void hideIfEmpty(RaftGroupId id, RaftProperties properties) throws IOException {
        for (Path directory : RaftDirectories.of(properties, id)) {
            if (Files.isDirectory(directory)
                    && !Files.exists(directory.resolve(CONFIGURATION))
                    && RaftDirectory.examine(directory, properties).isEmpty()) {
                DurableFiles.LOCAL.move(directory, RaftDirectory.hidden(directory));
            }
        }
    }

    /**
     * Reverts {@link #hideIfEmpty}. Versions after Ratis 3.3.0 store a group's bootstrap members, and reject other ones
     * (RATIS-2661). So of Ratis's files, only the vote and the empty log stay.
     */
    static void unhide(RaftGroupId id, RaftProperties properties) throws IOException {
        for (Path directory : RaftDirectories.of(properties, id)) {
            Path hidden = RaftDirectory.hidden(directory);
            if (Files.isDirectory(hidden) && !Files.exists(directory)) {
                for (File file : Objects.requireNonNullElse(
                        hidden.resolve("current").toFile().listFiles(File::isFile), new File[0])) {
                    if (!file.getName().matches("raft-meta|log_.*")) {
                        Files.delete(file.toPath());
                    }
                }
                DurableFiles.LOCAL.move(hidden, directory);
            }
        }
    }

    /** The reason why this node is not in the file group, with the way out. */
    Optional<Problem> problem() {
        return removal.problem().or(() -> problem);
    }

    GroupRemoval removal() {
        return removal;
    }

    /** Returns true if this process has found the file group on another member, and had no log of its own. */
    boolean isEstablished() {
        return isEstablished;
    }

    /** Returns true if this server is a member of the application's group, or waits to be added to it. */
    boolean isWantedHere() {
        RaftServer.Division own = local.division(ofApplication);
        if (own == null || !own.getInfo().isAlive()) {
            return false;
        }
        GroupMembers members = GroupMembers.of(own.getRaftConf());
        // A joining server first has no members, and then replays those from before its addition.
        return members.voters().isEmpty()
                || members.find(own.getId()) != null
                || own.getInfo().getLeaderId() != null;
    }

    GroupTracker tracker() {
        return tracker;
    }

    /** Prevents any later addition of the file group. Returns false, and has no effect, while the server starts it. */
    boolean tryStop() {
        return addition.compareAndExchange(Addition.ALLOWED, Addition.STOPPED) != Addition.RUNNING;
    }

    /** Call this when a member of the file group wants to add this node. */
    void onInvited() {
        isInvited = true;
    }

    /** See {@link ReplicatedGroup#allowBootstrap}. */
    void allowBootstrap() {
        isBootstrapAllowed = true;
    }

    /** Call this once, when the plugin was started with its server. Never blocks. */
    void start() {
        context.log().info(LOG, "has the files beside {}", ofApplication);
        if (!wasServed.getAsBoolean()) {
            // Without this problem, the missing group would be reported as removed until the first poll has ended.
            problem = Optional.of(Code.AWAITING_GROUP.problem("The files beside " + ofApplication + " are starting"));
        }
        tracker.start();
        long startNanos = time.nanoTime();
        time.executeSoon(() -> poll(startNanos, ""));
    }

    private void poll(long startNanos, String logged) {
        if (removal.problem().isPresent()) {
            return;
        }
        try {
            problem = step().map(Code.AWAITING_GROUP::problem);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return;
        } catch (IOException | RuntimeException e) {
            if (addition.get() == Addition.STOPPED || Thread.currentThread().isInterrupted()) {
                LOG.debug("{} was closed while it started", context.log(), e);
                return;
            }
            // The state machine cannot be initialized twice.
            problem = Optional.of(Code.RAFT_STOPPED.problem("The server cannot add the file group: " + Reasons.ofRoot(e)
                    + ". Remove the cause, and restart this node"));
            context.log().error(LOG, "{}", problem.get(), e);
            return;
        }
        if (problem.isEmpty()) {
            return;
        }
        boolean isUnusual = time.nanoTime() - startNanos > USUAL_WAIT.toNanos();
        String reason = isUnusual ? problem.get().toString() : logged;
        if (!reason.equals(logged)) {
            context.log().warn(LOG, "{}", reason);
        }
        time.executeAfter(isUnusual ? INTERVAL : START_INTERVAL, () -> poll(startNanos, reason));
    }

    /** Adds the group to the server if its members can be decided. Returns the reason to poll again. */
    private Optional<String> step() throws IOException, InterruptedException {
        RaftServer server = local.started();
        if (server == null || server.getLifeCycleState() != LifeCycle.State.RUNNING) {
            return Optional.of("The Raft server does not run");
        }
        checkInitialPeers(server);
        RaftServer.Division own = local.division(ofApplication);
        // One thread of Ratis starts all groups, and the application's start may read the status of the files.
        boolean hasStarted = own != null && own.getInfo().getCurrentRole() != null;
        boolean isNeeded = hasStarted || tracker.duty() instanceof GroupTracker.Duty.Needed;
        if (local.hasStandIn(id) || (context.division() == null && wasServed.getAsBoolean())) {
            return Optional.of("The server is removing the file group");
        } else if (context.division() == null && isNeeded && hasMembers(id)) {
            // The log was set aside. The files may need this server even if the application's group does not.
            add(server, List.of());
        } else if (context.division() == null) {
            Decision decision = decide(server.getId());
            if (decision instanceof Decision.Wait wait) {
                return Optional.of("The files beside " + ofApplication + " wait " + wait.reason());
            }
            if (decision instanceof Decision.Follow follow) {
                follow(server, follow.members());
            } else {
                add(server, ((Decision.Start) decision).members());
            }
        }
        RaftServer.Division division = context.division();
        if (division == null || division.getRaftConf().getCurrentPeers().isEmpty()) {
            return Optional.of("The files beside " + ofApplication
                    + " wait until this node is added. Keep that group's former members running. Unless the files follow that group, call"
                    + " plugin.group(id).changeMembers().add(peer, timeout) on a member that has them");
        }
        if (isPaused) {
            if (division.getRaftConf().getLogEntryIndex() < 0) {
                return Optional.of("The files beside " + ofApplication
                        + " wait for the log of their leader. If the members that have them are down, start those."
                        + " If a majority has lost them, recover a member that has them");
            }
            requireSuccess(server.leaderElectionManagement(LeaderElectionManagementRequest.newResume(
                    ClientId.randomId(), server.getId(), id, CallId.getAndIncrement())));
            isPaused = false;
        }
        return Optional.empty();
    }

    private Decision decide(RaftPeerId self) throws IOException, InterruptedException {
        RaftServer.Division own = local.division(ofApplication);
        if (own == null) {
            return joinIfListed(
                    self,
                    tracker.duty() instanceof GroupTracker.Duty.Beside
                            ? "until the server has that group: give its id to addGroupBeside"
                            : "on other servers, because that group has left this one");
        }
        RaftConfiguration configuration = own.getRaftConf();
        if (!isCurrent(own, configuration)) {
            return joinIfListed(self, "until that group has a leader, and this node is its member");
        }
        AddressBook addresses = AddressBook.in(node.parameters);
        List<RaftPeer> members = new ArrayList<>();
        for (RaftPeer member : GroupMembers.of(configuration).all()) {
            // A configuration that is older than the plugin has no data stream addresses.
            RaftPeer named = where.apply(member);
            String address = addresses.addressOf(named);
            members.add(RaftPeer.newBuilder(named)
                    .setDataStreamAddress(address == null ? member.getDataStreamAddress() : address)
                    .build());
        }
        if (!firstVoters.isEmpty()
                && 2 * firstVoters.stream().filter(members::contains).count() <= firstVoters.size()) {
            DurableFiles.LOCAL.create(joinedMarkers().get(0));
            firstVoters = List.of();
        }
        Map<RaftPeerId, Reply> replies = new LinkedHashMap<>();
        for (RaftPeer member : members) {
            if (!member.getId().equals(self) && !RaftIds.isListener(member)) {
                replies.put(member.getId(), request(member));
            }
        }
        if (hasSeenEstablished()) {
            replies.put(self, new Reply.Established(List.of()));
        }
        Decision decision = decide(self, members, replies);
        if (isInvited && !(decision instanceof Decision.Follow)) {
            return awaitAddition(self, members);
        }
        boolean begins = decision instanceof Decision.Start
                && replies.values().stream().noneMatch(Reply.Bootstrapping.class::isInstance);
        if (!begins || isBootstrapAllowed) {
            return decision;
        }
        Optional<String> obstacle = tracker.lastSurvey().flatMap(survey -> obstacleToBootstrap(own, survey));
        if (obstacle.isEmpty()) {
            obstacle = obstacleToBootstrap(own, tracker.survey());
        }
        if (obstacle.isPresent()) {
            return joinIfListed(self, obstacle.get());
        }
        // If this node has left meanwhile, its successor may bootstrap too.
        boolean isUnchanged =
                own.getInfo().isAlive() && own.getRaftConf().getLogEntryIndex() == configuration.getLogEntryIndex();
        return isUnchanged ? decision : new Decision.Wait("until that group has changed its members");
    }

    private boolean hasSeenEstablished() {
        return RaftDirectories.of(node.properties, id).stream()
                .anyMatch(directory ->
                        Files.exists(RaftDirectory.hidden(directory).resolve(ESTABLISHED)));
    }

    /** No voter serves the files, but they may be on a former member, or set aside. */
    private Optional<String> obstacleToBootstrap(RaftServer.Division own, Survey survey) {
        List<RaftPeer> having =
                survey.servers(reply -> reply.hasLog() || reply.groups().contains(id));
        boolean neverHadFiles = having.isEmpty()
                && survey.isComplete()
                && !GroupTracker.founders(own).isEmpty();
        boolean hasJoined = joinedMarkers().stream().anyMatch(Files::exists);
        if (neverHadFiles || (having.isEmpty() && !hasJoined)) {
            return Optional.empty();
        }
        return Optional.of("until they add this node"
                + (hasJoined ? ", which first started without peers, or with peers that have left. " : ". ")
                + (having.isEmpty() ? "No voter of that group has them" : "They are on " + Survey.names(having))
                + ", so keep that group's former members running. Unless the files follow that group, call changeMembers().add there"
                + (having.isEmpty() ? ". If there never were files, call allowBootstrap() on one voter" : ""));
    }

    /** A file group that began with this node may need its vote, whatever the application's group has done since. */
    private Decision joinIfListed(RaftPeerId self, String reasonToWait) {
        Map<RaftPeerId, Reply> replies = new LinkedHashMap<>();
        if (hasSeenEstablished()) {
            replies.put(self, new Reply.Established(List.of()));
        }
        tracker.lastSurvey().ifPresent(survey -> {
            survey.silent().forEach((server, reason) -> replies.put(server.getId(), new Reply.Silent(reason)));
            survey.servers(Referrals.Reply::hasLog)
                    .forEach(server -> replies.put(server.getId(), new Reply.Established(List.of())));
            for (RaftPeer server : survey.serving(id)) {
                Reply reply = request(where.apply(server));
                if (reply instanceof Reply.Established || !replies.containsKey(server.getId())) {
                    replies.put(server.getId(), reply);
                }
            }
        });
        Decision decision = decide(self, List.of(), replies);
        boolean isListed = decision instanceof Decision.Start
                || (decision instanceof Decision.Follow follow
                        && !follow.members().isEmpty());
        return isListed ? decision : new Decision.Wait(reasonToWait);
    }

    /**
     * Returns true if the server is a member, its log has reached the present leader's term, and no change of members
     * is under way.
     */
    static boolean isCurrent(RaftServer.Division division, RaftConfiguration configuration) {
        if (division.getInfo().getLeaderId() == null
                || configuration.getPeer(division.getId(), RaftPeerRole.FOLLOWER, RaftPeerRole.LISTENER) == null
                || !configuration.getPreviousPeers().isEmpty()) {
            return false;
        }
        try {
            TermIndex last = division.getRaftLog().getLastEntryTermIndex();
            TermIndex reached = last != null ? last : division.getStateMachine().getLastAppliedTermIndex();
            return reached != null && reached.getTerm() == division.getInfo().getCurrentTerm();
        } catch (IllegalStateException | IllegalArgumentException e) {
            LOG.debug("The log of {} is closed", division.getMemberId(), e);
            return false;
        }
    }

    /**
     * Chooses the members with which this node starts the file group.
     *
     * @param members those of the application's group, with this node
     * @param replies those of its other voters
     */
    static Decision decide(RaftPeerId self, List<RaftPeer> members, Map<RaftPeerId, Reply> replies) {
        List<List<RaftPeer>> established = replies.values().stream()
                .filter(Reply.Established.class::isInstance)
                .map(reply -> ((Reply.Established) reply).members())
                .toList();
        for (List<RaftPeer> known : established) {
            // Ratis closes a group without members if its leader pauses between the first heartbeat and the first
            // entry.
            if (known.stream().anyMatch(peer -> peer.getId().equals(self))) {
                return new Decision.Follow(known);
            }
        }
        if (established.stream().anyMatch(known -> !known.isEmpty())) {
            return awaitAddition(self, members);
        }
        if (!established.isEmpty()) {
            return new Decision.Wait(
                    "for a voter that has them: start it, even if it is among that group's former members. Unless the files follow"
                            + " that group, call changeMembers().add there if this node is new");
        }
        // This applies even if a voter is bootstrapping: it may have missed the first leader.
        for (Map.Entry<RaftPeerId, Reply> reply : replies.entrySet()) {
            if (reply.getValue() instanceof Reply.Silent silent) {
                return new Decision.Wait("for a reply of " + reply.getKey() + ", which may have them already ("
                        + silent.reason() + "): start that member. If it runs, check its admin address and its TLS."
                        + " Remove it from that group only if it is permanently lost");
            }
        }
        for (Map.Entry<RaftPeerId, Reply> reply : replies.entrySet()) {
            if (reply.getValue() instanceof Reply.Bootstrapping first) {
                return first.members().stream().anyMatch(peer -> peer.getId().equals(self))
                        ? new Decision.Start(first.members())
                        : new Decision.Wait("for a leader, because " + reply.getKey()
                                + " has bootstrapped their group with former members: start those with the plugin, or restart "
                                + reply.getKey());
            }
        }
        // Each failed election would put a stack trace into the log of the members without the plugin.
        List<RaftPeerId> without = replies.keySet().stream()
                .filter(voter -> replies.get(voter) instanceof Reply.WithoutPlugin)
                .toList();
        long voters = members.stream().filter(peer -> !RaftIds.isListener(peer)).count();
        return 2L * without.size() < voters
                ? new Decision.Start(members)
                : new Decision.Wait("until a majority of the voters has the plugin. Nothing listens at the data stream"
                        + " addresses of " + without);
    }

    private static Decision awaitAddition(RaftPeerId self, List<RaftPeer> members) {
        // Ratis takes the role of a listener from this list.
        return new Decision.Follow(members.stream()
                .filter(peer -> peer.getId().equals(self) && RaftIds.isListener(peer))
                .toList());
    }

    private Reply request(RaftPeer voter) {
        GroupInfoReply info;
        try {
            info = admin.info(id, voter);
        } catch (GroupMismatchException e) {
            return hasDataStream(voter) ? new Reply.Absent() : new Reply.WithoutPlugin();
        } catch (IOException | RuntimeException e) {
            return new Reply.Silent(AdminClient.rootCause(e));
        }
        GroupMembers members = GroupMembers.of(info);
        if (mayHaveCommits(info.getLogInfoProto())) {
            return new Reply.Established(members.all());
        }
        return members.voters().isEmpty() ? new Reply.Absent() : new Reply.Bootstrapping(members.all());
    }

    /** After a restart, a voter may not know which of its entries are committed. */
    static boolean mayHaveCommits(LogInfoProto log) {
        return log.hasCommitted() || log.hasLastSnapshot() || log.getLastEntry().getIndex() >= FIRST_CHANGE_INDEX;
    }

    private boolean hasDataStream(RaftPeer voter) {
        try {
            AdminClient.probe(node.dataStreamAddress(voter));
            return true;
        } catch (IOException | IllegalArgumentException e) {
            LOG.debug("{} has no data stream", voter, e);
            return false;
        }
    }

    private void add(RaftServer server, List<RaftPeer> members) throws IOException {
        if (!addition.compareAndSet(Addition.ALLOWED, Addition.RUNNING)) {
            throw new IOException("The file group is being closed");
        }
        try {
            unhide(id, node.properties);
            if (RaftDirectories.of(node.properties, id).stream().noneMatch(Files::exists)) {
                // Ratis chooses none of several storage directories. On one disk, neither log can be missing alone.
                List<Path> places = RaftDirectories.of(node.properties, ofApplication);
                Path own = places.stream().filter(Files::exists).findFirst().orElse(places.get(0));
                Files.createDirectory(own.resolveSibling(id.getUuid().toString()));
            }
            requireSuccess(server.groupManagement(GroupManagementRequest.newAdd(
                    ClientId.randomId(),
                    server.getId(),
                    CallId.getAndIncrement(),
                    RaftGroup.valueOf(id, members),
                    false)));
        } finally {
            addition.set(Addition.ALLOWED);
        }
    }

    private void follow(RaftServer server, List<RaftPeer> members) throws IOException {
        isEstablished = true;
        add(server, members);
        RaftServer.Division division = server.getDivision(id);
        if (division.getRaftConf().getPeer(server.getId()) != null) {
            // The only voter needs no vote to begin a second history.
            requireSuccess(server.leaderElectionManagement(LeaderElectionManagementRequest.newPause(
                    ClientId.randomId(), server.getId(), id, CallId.getAndIncrement())));
            isPaused = true;
        }
        DurableFiles.LOCAL.create(
                division.getRaftStorage().getStorageDir().getRoot().toPath().resolve(ESTABLISHED));
    }

    private static void requireSuccess(RaftClientReply reply) throws IOException {
        if (!reply.isSuccess()) {
            throw new IOException(reply.getException());
        }
    }
}
