package io.filereplication.plugin;

import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import io.filereplication.beside.Following;
import io.filereplication.beside.GroupOwner;
import io.filereplication.beside.LocalGroup;
import io.filereplication.beside.Step;
import io.filereplication.beside.Summary;
import io.filereplication.ids.RaftIds;
import io.filereplication.log.MemoryShortages;
import io.filereplication.log.Reasons;
import io.filereplication.membership.GroupMembers;
import io.filereplication.plugin.MemberChangeException.Kind;
import io.filereplication.setup.FileGroupDirectories;
import io.filereplication.setup.GroupRemoval;
import io.filereplication.status.MemberLog;
import io.filereplication.stream.AddressBook;
import io.filereplication.time.Deadline;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.GroupManagementRequest;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.rpc.CallId;
import org.apache.ratis.server.RaftServer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The part of an open file group that concerns the application's group beside it. It adds the file group to the server
 * when {@link GroupOwner} says so, and passes the owner's findings to the other parts and to the API.
 *
 * <p>Thread-safe. Only {@link #start}, {@link #followed} and {@link #awaitRemoved} block.
 */
final class GroupBeside {
    private static final Logger LOG = LoggerFactory.getLogger(GroupBeside.class);
    private static final Duration INTERVAL = Duration.ofMillis(300);
    /** Bounds a call that waits for one survey, in which each silent server costs a few seconds. */
    private static final Duration SURVEY_TIMEOUT = Duration.ofSeconds(30);

    final HostedGroup hosted;
    private final GroupOwner owner;
    private final RaftGroupId id;
    private final GroupContext context;
    private final FileGroupDirectories directories;
    /** True once Ratis has initialized the state machine, which it cannot do twice. */
    private final BooleanSupplier wasServed;

    private final GroupRemoval removal;
    private volatile Optional<Problem> failure = Optional.empty();
    private volatile boolean isEstablished;

    GroupBeside(HostedGroup hosted, GroupContext context, BooleanSupplier wasServed) {
        this.hosted = hosted;
        this.owner = hosted.owner();
        this.id = context.settings().group();
        this.context = context;
        this.directories = new FileGroupDirectories(id, context.node().properties);
        this.wasServed = wasServed;
        this.removal = new GroupRemoval(hosted.id(), id, context.server(), context.node().properties, context.log());
    }

    /** The id of the file group beside {@code ofApplication}. */
    static RaftGroupId idOf(RaftGroupId ofApplication) {
        return FileGroupDirectories.idBeside(ofApplication);
    }

    GroupRemoval removal() {
        return removal;
    }

    // The owner's steps.

    /** {@code division} is that of the file group. */
    LocalGroup.Parts state(RaftServer.@Nullable Division division) {
        if (removal.problem().isPresent() || failure.isPresent()) {
            return LocalGroup.Parts.BROKEN;
        }
        boolean isBeingRemoved = context.server().hasStandIn(id) || (division == null && wasServed.getAsBoolean());
        return isBeingRemoved ? LocalGroup.Parts.REMOVING : LocalGroup.Parts.OPEN;
    }

    /** Returns true while this voter stays out of the elections because it has no entry of the other members' log. */
    boolean isPaused(RaftServer.Division files) {
        return isEstablished
                && files.getRaftConf().getLogEntryIndex() < 0
                && files.getRaftConf().getPeer(files.getId()) != null;
    }

    /** See {@link LocalGroup#start}. */
    void start(Step.Start start) throws IOException {
        RaftServer server = Objects.requireNonNull(context.server().started());
        isEstablished = start.isEstablished();
        directories.bringBack();
        directories.unhide();
        directories.createBeside(hosted.id());
        try {
            RaftGroup group = RaftGroup.valueOf(id, withAddresses(start.members()));
            RaftClientReply reply = server.groupManagement(GroupManagementRequest.newAdd(
                    ClientId.randomId(), server.getId(), CallId.getAndIncrement(), group, false));
            if (!reply.isSuccess()) {
                throw new IOException(reply.getException());
            }
            if (start.isEstablished()) {
                directories.markEstablished();
            }
        } catch (IOException | RuntimeException e) {
            if (!Thread.currentThread().isInterrupted()) {
                // The state machine cannot be initialized twice.
                failure = Optional.of(Code.RAFT_STOPPED.problem("The server cannot add the file group: "
                        + Reasons.ofRoot(e) + ". Remove the cause, and restart this node"));
                context.log().error(LOG, "{}", failure.get(), e);
                MemoryShortages.report(e);
            }
        }
    }

    /** A configuration that is older than the plugin has no data stream addresses. */
    private List<RaftPeer> withAddresses(List<RaftPeer> members) {
        AddressBook addresses = AddressBook.in(context.node().parameters);
        return members.stream()
                .map(member -> {
                    RaftPeer named = hosted.where(member);
                    String address = addresses.addressOf(named);
                    return RaftPeer.newBuilder(named)
                            .setDataStreamAddress(address == null ? member.getDataStreamAddress() : address)
                            .build();
                })
                .toList();
    }

    // Queries of the other parts, which read only memory.

    private Summary summary() {
        return owner.summary(hosted.id());
    }

    /** The reason why this node is not in the file group, with the way out. */
    Optional<Problem> problem() {
        return removal.problem().or(() -> failure).or(summary()::waitProblem).or(this::starting);
    }

    /** Without this problem, the missing group would be reported as removed until the owner's first step. */
    private Optional<Problem> starting() {
        return context.server().started() == null || wasServed.getAsBoolean()
                ? Optional.empty()
                : Optional.of(Code.AWAITING_GROUP.problem("The files beside " + hosted.id() + " are starting"));
    }

    /** Returns true if the server will get the file group from its own disk, without a reply of another server. */
    boolean startsAlone() {
        return !owner.isClosed()
                && failure.isEmpty()
                && removal.problem().isEmpty()
                && summary().startsAlone();
    }

    /** Present while the two groups have different members. */
    Optional<Problem> membersProblem() {
        return summary().membersProblem(hosted.newestConfiguration());
    }

    /** The other problems that concern the application's group. */
    List<Supplier<Optional<Problem>>> problemSources() {
        return List.of(() -> summary().applicationProblem(), hosted::earlierFilesProblem);
    }

    /** Returns true if this process has found the file group on another member, and had no log of its own. */
    boolean isEstablished() {
        return isEstablished;
    }

    /** See {@link Summary#acceptsLog}. */
    boolean acceptsLogOf(MemberLog peer, boolean isEmpty) {
        String history = peer.history();
        RaftServer.Division division = context.opened();
        return history == null
                || summary()
                        .acceptsLog(
                                RaftIds.peerId(peer.id()),
                                history.isEmpty() ? peer.nextHistory() : history,
                                GroupMembers.of(division == null ? null : division.getRaftConf()),
                                isEmpty);
    }

    /** Returns true if this server is a member of the application's group, or waits to be added to it. */
    boolean isWantedHere() {
        RaftServer.Division own = context.server().division(hosted.id());
        if (own == null || !own.getInfo().isAlive()) {
            return false;
        }
        GroupMembers members = GroupMembers.of(own.getRaftConf());
        // A joining server first has no members, and then replays those from before its addition.
        return members.voters().isEmpty()
                || members.find(own.getId()) != null
                || own.getInfo().getLeaderId() != null;
    }

    // Requests of other servers and of the application.

    /** Call this when a member of the file group wants to add this node. */
    void onInvited() {
        owner.onInvited(hosted.id());
    }

    /** See {@link ReplicatedGroup#allowBootstrap}. */
    void allowBootstrap() {
        owner.allowBootstrap(hosted.id());
    }

    /** The members that the file group follows; the last known ones without a leader. Empty if it does not follow. */
    Optional<GroupMembers> followed() throws InterruptedException {
        if (!hosted.followsMembers()) {
            return Optional.empty();
        }
        GroupMembers members = await(owner.wantedMembers(hosted), SURVEY_TIMEOUT)
                .orElseGet(() -> summary().wanted(hosted.newestConfiguration()));
        return Optional.of(members).filter(known -> !known.voters().isEmpty());
    }

    /** See {@link ReplicatedGroup#awaitRemoved}. */
    void awaitRemoved(RaftPeerId server, Duration timeout) throws MemberChangeException, InterruptedException {
        Deadline deadline = new Deadline(System::nanoTime, timeout);
        Optional<String> reason = Optional.of(
                summary().wanted(hosted.newestConfiguration()).find(server) != null
                        ? Following.STILL_MEMBER
                        : "The members have not replied in time");
        while (true) {
            reason = await(owner.reasonToKeep(hosted, server), timeout.isZero() ? SURVEY_TIMEOUT : deadline.left())
                    .orElse(reason);
            if (reason.isEmpty()) {
                return;
            }
            if (isClosed()) {
                throw new MemberChangeException(
                        Kind.NOT_READY,
                        "Node " + context.self() + " is closed, so it cannot tell if " + server
                                + " must keep running: call awaitRemoved on another server");
            }
            if (deadline.isOver()) {
                throw new MemberChangeException(Kind.TIMED_OUT, server + " must keep running. " + reason.get());
            }
            TimeUnit.NANOSECONDS.sleep(
                    Math.min(INTERVAL.toNanos(), deadline.left().toNanos()));
        }
    }

    /** Returns nothing after the timeout, if the owner fails, or once the server is closed. */
    private <T> Optional<T> await(CompletableFuture<T> result, Duration timeout) throws InterruptedException {
        Deadline deadline = new Deadline(System::nanoTime, timeout);
        do {
            try {
                return Optional.of(
                        result.get(Math.min(INTERVAL.toNanos(), deadline.left().toNanos()), TimeUnit.NANOSECONDS));
            } catch (TimeoutException e) {
                LOG.trace("{}: the survey is still running", context.log());
            } catch (ExecutionException e) {
                LOG.debug("{}: the survey has failed", context.log(), e);
                break;
            }
        } while (!deadline.isOver() && !isClosed());
        return Optional.empty();
    }

    private boolean isClosed() {
        RaftServer local = context.server().started();
        return owner.isClosed() || (local != null && local.getLifeCycleState().isClosingOrClosed());
    }
}
