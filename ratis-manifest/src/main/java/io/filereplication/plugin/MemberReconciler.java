package io.filereplication.plugin;

import io.filereplication.NodeId;
import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import io.filereplication.ids.RaftIds;
import io.filereplication.log.Reasons;
import io.filereplication.membership.GroupMembers;
import io.filereplication.membership.LogIdentity;
import io.filereplication.plugin.MemberChangeException.Kind;
import io.filereplication.time.Deadline;
import io.filereplication.time.Scheduler;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftServer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Compares the members of a file group with those of the application's group, and reports the difference. If the file
 * group follows, its leader removes the difference, one {@link MemberChange} at a time. Each step is derived from the
 * two configurations, so a new leader continues without any state. No step is forced.
 *
 * <p>Thread-safe. One worker polls, and waits in a step.
 */
final class MemberReconciler {
    private static final Logger LOG = LoggerFactory.getLogger(MemberReconciler.class);
    private static final String CHANGE_YOURSELF = "Change the members of the file group (changeMembers)";
    private static final Duration INTERVAL = Duration.ofSeconds(1);
    /** Each attempt ends the round, which expires running puts. So a step waits for as long as it is wanted. */
    private static final Duration STEP_TIMEOUT = Duration.ofDays(1);

    private static final String STILL_MEMBER = "It is a member of the application's group: remove it there";

    private final GroupContext context;
    private final RaftGroupId ofApplication;
    private final GroupTracker tracker;
    private final boolean follows;
    private final CommittedMembers application;
    private final CommittedMembers files;
    private final UnaryOperator<RaftPeer> where;
    private final Supplier<MemberChange.Group> groups;
    private final Function<NodeId, CompletableFuture<?>> handOver;
    private final Scheduler time;
    /** Sends the requests of {@link #awaitRemoved}, which may outlast its timeout and this group. */
    private final Executor checks;
    /** The reason why this leader makes no progress, or an empty string. */
    private volatile String obstacle = "";
    /** Only the worker uses this field. */
    private volatile Optional<Problem> logged = Optional.empty();

    /**
     * @param where returns a peer with the addresses that this node uses for it
     * @param handOver transfers the leadership of the file group
     */
    MemberReconciler(
            GroupContext context,
            RaftGroupId ofApplication,
            GroupTracker tracker,
            boolean follows,
            UnaryOperator<RaftPeer> where,
            Supplier<MemberChange.Group> groups,
            Function<NodeId, CompletableFuture<?>> handOver) {
        this.context = context;
        this.ofApplication = ofApplication;
        this.tracker = tracker;
        this.follows = follows;
        this.application = new CommittedMembers(context, ofApplication, where);
        this.files = new CommittedMembers(context, context.settings().group(), where);
        this.where = where;
        this.groups = groups;
        this.handOver = handOver;
        this.time = context.newScheduler("following", 1);
        this.checks = context.node().applicationThreads.newExecutor(context.name() + "-removal", 1);
    }

    /** Call this once. Never blocks. */
    void start() {
        time.executeSoon(this::poll);
    }

    /** The reason why this server stays without the application's group, or else the difference. Reads only memory. */
    Optional<Problem> problem() {
        return tracker.problem(follows ? obstacle : CHANGE_YOURSELF).or(this::difference);
    }

    /**
     * The servers that may know the leader of the application's group, which may have left all members of the files.
     */
    private GroupMembers contacts() {
        List<RaftPeer> servers = new ArrayList<>(files.last().voters());
        tracker.lastSurvey().ifPresent(survey -> servers.addAll(survey.serving(ofApplication)));
        return new GroupMembers(servers, List.of());
    }

    private Optional<Problem> difference() {
        String detail = obstacle.isEmpty() ? "The leader of the file group is changing its members" : obstacle;
        return difference(application.newest(), files.last(), follows ? detail : CHANGE_YOURSELF);
    }

    static Optional<Problem> difference(GroupMembers wanted, GroupMembers present, String wayOut) {
        List<NodeId> missing = ids(wanted.lackingIn(present));
        List<NodeId> keep = ids(present.notIn(wanted));
        if (wanted.voters().isEmpty() || present.voters().isEmpty() || (missing.isEmpty() && keep.isEmpty())) {
            return Optional.empty();
        }
        String sentence = "The file group and the application's group have different members. "
                + (keep.isEmpty() ? "" : "Do not switch off " + LogIdentity.names(keep) + " yet. ")
                + (missing.isEmpty()
                        ? ""
                        : "The file group lacks " + LogIdentity.names(missing)
                                + ", or has a different role for them. ");
        return Optional.of(Code.MEMBERS_DIFFER
                .problem(sentence + wayOut)
                .with("keep", keep)
                .with("missing", missing));
    }

    private static List<NodeId> ids(List<RaftPeer> peers) {
        return peers.stream().map(RaftIds::nodeId).sorted().toList();
    }

    /**
     * The members that the file group follows; the last known ones while the application has no leader. Empty if it
     * does not follow. Blocks.
     */
    Optional<GroupMembers> followed() throws InterruptedException {
        GroupMembers members = follows ? application.request(contacts()).orElseGet(application::last) : null;
        return Optional.ofNullable(members).filter(known -> !known.voters().isEmpty());
    }

    /** See {@link ReplicatedGroup#awaitRemoved}. */
    void awaitRemoved(RaftPeerId server, Duration timeout) throws MemberChangeException, InterruptedException {
        Deadline deadline = new Deadline(time, timeout);
        String reason =
                application.newest().find(server) != null ? STILL_MEMBER : "The members have not replied in time";
        while (true) {
            FutureTask<Optional<String>> check = new FutureTask<>(() -> reasonToKeep(server));
            checks.execute(check);
            try {
                Optional<String> found = timeout.isZero()
                        ? check.get()
                        : check.get(deadline.left().toNanos(), TimeUnit.NANOSECONDS);
                if (found.isEmpty()) {
                    return;
                }
                reason = found.get();
            } catch (TimeoutException e) {
                LOG.debug("{}: the last check of {} is still running", context.log(), server);
            } catch (ExecutionException e) {
                throw new IllegalStateException("Cannot check if " + server + " was removed: " + Reasons.of(e), e);
            } finally {
                check.cancel(false);
            }
            RaftServer local = context.server().started();
            if (local != null && local.getLifeCycleState().isClosingOrClosed()) {
                throw new MemberChangeException(
                        Kind.NOT_READY,
                        "Node " + context.self() + " is closed, so it cannot tell if " + server
                                + " must keep running: call awaitRemoved on another server");
            }
            if (deadline.isOver()) {
                throw new MemberChangeException(Kind.TIMED_OUT, server + " must keep running. " + reason);
            }
            time.sleep(Collections.min(List.of(INTERVAL.dividedBy(3), deadline.left())));
        }
    }

    /** Blocks for seconds for each member that is frozen. */
    private Optional<String> reasonToKeep(RaftPeerId server) throws InterruptedException {
        application.refresh(contacts());
        Optional<GroupMembers> present = files.request(application.newest());
        if (application.newest().find(server) != null) {
            return Optional.of(STILL_MEMBER);
        }
        if (present.isEmpty()) {
            return Optional.of("No leader of the file group confirms its members: start the servers that are down");
        }
        return present.get().find(server) == null
                ? Optional.empty()
                : Optional.of(difference().map(Problem::sentence).orElse("It is a member of the file group"));
    }

    private void poll() {
        try {
            if (context.division() != null) {
                refresh();
                obstacle = follows && context.isLeader() && difference().isPresent() ? step() : "";
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } finally {
            time.executeAgain(INTERVAL, this::poll);
        }
    }

    private void refresh() throws InterruptedException {
        application.refresh(contacts());
        files.refresh(application.newest());
        Optional<Problem> now = difference();
        if (!now.equals(logged)) {
            now.ifPresent(problem -> context.log().failure(LOG, "{}", problem));
            logged = now;
        }
    }

    /** Makes the next change. Returns the reasons why members cannot be changed, or an empty string. */
    private String step() throws InterruptedException {
        GroupMembers wanted = application.request(contacts()).orElse(null);
        if (wanted == null) {
            return "No leader of the application's group confirms its members: start the servers that are down";
        }
        List<String> reasons = new ArrayList<>();
        try (MemberChange.Group group = groups.get()) {
            GroupMembers present = group.members();
            for (RaftPeer peer : plan(wanted, present, RaftIds.peerId(context.self()))) {
                try {
                    change(group, wanted, present, where.apply(peer));
                    return "";
                } catch (IOException | IllegalArgumentException | CompletionException e) {
                    reasons.add("The file group cannot follow the change of " + peer.getId() + ": " + Reasons.of(e));
                }
            }
        } catch (CancellationException superseded) {
            return "";
        }
        return String.join(". ", reasons);
    }

    /**
     * Returns the members whose change may come next, in order. No voter goes while another one is missing. The leader
     * goes last, because that costs an election.
     */
    static List<RaftPeer> plan(GroupMembers wanted, GroupMembers present, RaftPeerId leader) {
        boolean lacksVoter = !present.voters().containsAll(wanted.voters());
        return Stream.concat(wanted.lackingIn(present).stream(), present.notIn(wanted).stream())
                .filter(peer -> !lacksVoter || !present.voters().contains(peer))
                .sorted(Comparator.comparing(peer -> peer.getId().equals(leader)))
                .toList();
    }

    /** Gives {@code peer} the role that it has in {@code wanted}, or removes it. */
    private void change(MemberChange.Group group, GroupMembers wanted, GroupMembers present, RaftPeer peer)
            throws IOException, InterruptedException {
        boolean leaves = wanted.find(peer.getId()) == null;
        if (!leaves && RaftIds.nodeId(peer).equals(context.self())) {
            // Ratis would let a leader that becomes a listener go on leading.
            RaftPeer successor = Collections.max(
                    wanted.voters(),
                    Comparator.comparing(voter ->
                            Objects.requireNonNull(present.find(voter.getId())).getPriority()));
            handOver.apply(RaftIds.nodeId(successor)).join();
            return;
        }
        if (!leaves) {
            group.check(peer); // so that a server that cannot join does not hold up the next one
        }
        new MemberChange(group, time)
                .whileWaiting(reason -> onWaiting(wanted, present, "The change of " + peer.getId() + " is " + reason))
                .follow(
                        peer.getId(),
                        members -> leaves
                                ? members.without(peer.getId())
                                : members.without(peer.getId()).withInPlace(peer),
                        STEP_TIMEOUT);
        context.log().info(LOG, "{} {}, as the application's group did", leaves ? "removed" : "added", peer.getId());
    }

    /** Ends the step if this node no longer leads, or if one of the groups has changed. */
    private void onWaiting(GroupMembers wanted, GroupMembers present, String reason) {
        obstacle = reason;
        try {
            refresh();
            if (!application.last().isSame(wanted)) {
                // This server may only be behind in the application's log, and each new step would end a round.
                var unused = application.request(contacts());
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        if (!context.isLeader()
                || !application.last().isSame(wanted)
                || !files.last().isSame(present)) {
            throw new CancellationException();
        }
    }
}
