package io.filereplication.membership;

import io.filereplication.ids.MemberName;
import io.filereplication.ids.RaftIds;
import io.filereplication.log.NodeLog;
import io.filereplication.log.Reasons;
import io.filereplication.status.JoinReply;
import io.filereplication.status.JoinRequest;
import io.filereplication.time.Deadline;
import io.filereplication.time.Scheduler;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Handles join requests. A node that has lost its disk comes back under a new id. It replaces the member that had its
 * address, and the member that has its name:
 *
 * <pre>
 *   voters n1, n2, n3            n3 has lost its disk, and n3-k4xwz requests to join
 *   voters n1, n2, n3-k4xwz      {@link #GONE} later, if n3-k4xwz is still there and n3 has not replied
 * </pre>
 *
 * <p>{@code MemberChange} performs each membership change, and ensures that every file keeps enough copies.
 *
 * <p>Thread-safe. Never blocks its callers. One change runs at a time, on a worker.
 */
public final class JoinHandler {
    private static final Logger LOG = LoggerFactory.getLogger(JoinHandler.class);

    /**
     * The time to wait before a member is replaced by a new node. The old member may still return, for example if its
     * disk was mounted late. The delay also keeps out a node that restarts repeatedly with an empty disk.
     */
    public static final Duration GONE = Duration.ofSeconds(30);

    /** Tests replace {@link #GONE} with a {@link Duration} under this key in the server's {@code Parameters}. */
    public static final String GONE_PARAMETER = JoinHandler.class.getName() + ".gone";

    /** Timeout of one membership change. After it, the joining node repeats its request, possibly to another member. */
    private static final Duration TIMEOUT = Duration.ofMinutes(1);

    private static final Duration POLL = Duration.ofSeconds(1);

    private final Group group;
    private final Duration gone;
    private final Scheduler time;
    private final NodeLog log;
    /** The node that is being added. Guarded by this object, like the next fields. */
    private @Nullable RaftPeerId joining;

    private String state = "";
    private boolean isWorking;
    private boolean isAdded;

    /** The group that nodes join. */
    public interface Group {
        /** The voters and listeners; none if this node is in no group yet. */
        List<RaftPeer> members();

        /** The members that have this name. */
        List<RaftPeer> named(MemberName name);

        /** Returns the member's address if it replies there, and not another node. Blocks for some seconds at most. */
        Optional<String> runningAt(RaftPeer member);

        /**
         * Verifies that the joining node knows the shared secret. Otherwise throws an exception that names the node and
         * the reason.
         */
        void prove(JoinRequest request) throws IOException, InterruptedException;

        /**
         * Makes the node a member with its startup role, in place of the {@code replaced} members, and returns the
         * voters. {@code waiting} gets the progress. Fails as soon as {@code returned} names one of these members.
         */
        List<RaftPeer> addInPlace(
                RaftPeer joining,
                List<RaftPeer> replaced,
                Supplier<Optional<String>> returned,
                Duration timeout,
                Consumer<String> waiting)
                throws IOException, InterruptedException;
    }

    /** {@code time} must provide a worker thread that may be blocked for minutes. */
    public JoinHandler(Group group, Duration gone, Scheduler time, NodeLog log) {
        this.gone = gone;
        this.group = group;
        this.time = time;
        this.log = log;
    }

    /** Starts to add the requester unless another node is being added, and returns the state of the request. */
    public synchronized JoinReply handle(JoinRequest request) {
        RaftPeer requester = request.peer();
        if (group.members().isEmpty()) {
            return new JoinReply(
                    "it is in no group yet. Only voters can bootstrap a group: start them, and list them (node.peers)",
                    false);
        }
        if (!requester.getId().equals(joining)) {
            if (isWorking) {
                return new JoinReply("it adds " + joining + " first", true);
            }
            joining = requester.getId();
            state = "it begins";
            isWorking = true;
            time.executeSoon(() -> add(request));
        }
        // Report success as "still working", so that the added node logs no warning before it sees the new
        // configuration in its log.
        JoinReply reply = new JoinReply(state, isWorking || isAdded);
        if (!isWorking) {
            // This reply delivers the final result, so the node's next request starts a new attempt.
            joining = null;
        }
        return reply;
    }

    private synchronized void progress(String newState) {
        state = newState;
    }

    private synchronized void end(String result, boolean hasSucceeded) {
        state = result;
        isWorking = false;
        isAdded = hasSucceeded;
    }

    private void add(JoinRequest request) {
        RaftPeer requester = request.peer();
        String result = "it failed, see its log";
        boolean hasSucceeded = false;
        try {
            group.prove(request);
            List<RaftPeer> replaced = predecessors(request);
            if (!replaced.isEmpty()) {
                awaitSilence(replaced);
            }
            List<RaftPeer> voters =
                    group.addInPlace(requester, replaced, () -> running(replaced), TIMEOUT, this::progress);
            log.info(
                    LOG,
                    "added {}{} at {}, which asked for it{}; voters: {}",
                    RaftIds.isListener(requester) ? "the listener " : "",
                    requester.getId(),
                    requester.getAddress(),
                    replaced.isEmpty() ? "" : ", in place of " + ids(replaced),
                    ids(voters));
            result = "it is a member";
            hasSucceeded = true;
        } catch (IOException | IllegalArgumentException e) {
            result = Reasons.of(e);
            log.failure(LOG, "did not add {}, which asked for it: {}", requester.getId(), result);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } finally {
            end(result, hasSucceeded);
        }
    }

    private List<RaftPeer> predecessors(JoinRequest request) {
        RaftPeer requester = request.peer();
        MemberName name = request.replaces();
        return Stream.concat(
                        GroupMembers.atAddressOf(requester, group.members()).stream(),
                        name == null ? Stream.empty() : group.named(name).stream())
                .filter(member -> !member.equals(requester))
                .distinct()
                .toList();
    }

    /** Throws {@link IOException} if one of the {@code replaced} members replies within {@link #GONE}. */
    private void awaitSilence(List<RaftPeer> replaced) throws IOException, InterruptedException {
        Deadline silence = new Deadline(time, gone);
        while (true) {
            Optional<String> running = running(replaced);
            if (running.isPresent()) {
                throw new IOException(running.get());
            }
            if (silence.isOver()) {
                return;
            }
            progress("it replaces " + ids(replaced) + " after " + gone.toSeconds() + " s without a reply from there");
            time.sleep(POLL);
        }
    }

    /** Describes one of the {@code replaced} members that replies now, if there is one. */
    private Optional<String> running(List<RaftPeer> replaced) {
        return replaced.stream()
                .flatMap(member -> group
                        .runningAt(member)
                        .map(address -> member.getId() + " has the same name, and still runs at " + address
                                + ". Stop it if this node replaces it. Otherwise empty this node's Raft directory, and give"
                                + " this node another name (node.peers)")
                        .stream())
                .findFirst();
    }

    private static List<RaftPeerId> ids(List<RaftPeer> peers) {
        return peers.stream().map(RaftPeer::getId).toList();
    }
}
