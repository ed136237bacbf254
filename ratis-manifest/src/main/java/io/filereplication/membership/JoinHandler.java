package io.filereplication.membership;

import io.filereplication.ids.RaftIds;
import io.filereplication.log.NodeLog;
import io.filereplication.log.Reasons;
import io.filereplication.status.JoinReply;
import io.filereplication.time.Scheduler;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.function.Consumer;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Handles join requests. If a member had the same address, the new node replaces it, because a node that lost its disk
 * comes back at its address under a new id:
 *
 * <pre>
 *   voters n1, n2, n3          n3 has lost its disk, and n3-k4x requests to join, from n3's address
 *   voters n1, n2, n3-k4x      {@link #GONE} later, if n3-k4x is still there
 * </pre>
 *
 * <p>{@code MemberChange} performs each membership change, and ensures that every file keeps enough copies.
 *
 * <p>Thread-safe. Never blocks its callers. One change runs at a time, on a worker.
 */
public final class JoinHandler {
    private static final Logger LOG = LoggerFactory.getLogger(JoinHandler.class);

    /**
     * The time to wait before a member is replaced by a new node at the same address. The old member may still return,
     * for example if its disk was mounted late. The delay also keeps out a node that restarts repeatedly with an empty
     * disk.
     */
    public static final Duration GONE = Duration.ofSeconds(30);

    /** Tests replace {@link #GONE} with a {@link Duration} under this key in the server's {@code Parameters}. */
    public static final String GONE_PARAMETER = JoinHandler.class.getName() + ".gone";

    /** Timeout of one membership change. After it, the joining node repeats its request, possibly to another member. */
    private static final Duration TIMEOUT = Duration.ofMinutes(1);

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

        /**
         * Verifies that the joining node knows the shared secret. Otherwise throws an exception that names the node and
         * the reason.
         */
        void prove(RaftPeer joining) throws IOException, InterruptedException;

        /**
         * Makes the node a member with its startup role, in place of the members at its address, and returns the
         * voters. {@code waiting} gets the progress.
         */
        List<RaftPeer> addInPlace(RaftPeer joining, Duration timeout, Consumer<String> waiting)
                throws IOException, InterruptedException;
    }

    /** {@code time} must provide a worker thread that may be blocked for minutes. */
    public JoinHandler(Group group, Duration gone, Scheduler time, NodeLog log) {
        this.gone = gone;
        this.group = group;
        this.time = time;
        this.log = log;
    }

    /** Starts to add {@code requester} unless another node is being added, and returns the state of the request. */
    public synchronized JoinReply handle(RaftPeer requester) {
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
            time.executeSoon(() -> add(requester));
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

    private void add(RaftPeer requester) {
        String result = "it failed, see its log";
        boolean hasSucceeded = false;
        try {
            group.prove(requester);
            List<RaftPeerId> replacedMembers = membersAtSameAddress(requester);
            if (!replacedMembers.isEmpty()) {
                progress("it waits " + gone.toSeconds() + " s, and then removes " + replacedMembers
                        + ", which had this address");
                time.sleep(gone);
            }
            List<RaftPeer> voters = group.addInPlace(requester, TIMEOUT, this::progress);
            log.info(
                    LOG,
                    "added {}{} at {}, which asked for it{}; voters: {}",
                    RaftIds.isListener(requester) ? "the listener " : "",
                    requester.getId(),
                    requester.getAddress(),
                    replacedMembers.isEmpty() ? "" : ", in place of " + replacedMembers,
                    voters.stream().map(RaftPeer::getId).toList());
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

    private List<RaftPeerId> membersAtSameAddress(RaftPeer requester) {
        return group.members().stream()
                .filter(member -> member.getAddress().equals(requester.getAddress()))
                .map(RaftPeer::getId)
                .filter(id -> !id.equals(requester.getId()))
                .toList();
    }
}
