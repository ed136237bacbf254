package io.filereplication.serve;

import io.filereplication.NodeId;
import io.filereplication.time.BandwidthLimits;
import io.filereplication.time.Scheduler;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.LongAdder;
import org.jspecify.annotations.Nullable;

/**
 * The limits that the file servers of all groups on one node share: permits for transfers, for rejections and for
 * responses to unauthenticated senders, as well as buffers and bandwidth. A node with ten groups therefore uses the
 * threads and the memory of one.
 *
 * <p>With permits for each group, the transfers of ten groups could take all threads and block handshakes.
 *
 * <p>Thread-safe and non-blocking.
 */
public final class ServeCapacity {
    /**
     * Maximum number of concurrent responses to hellos that opened a session. The same limit applies separately to
     * uniform rejections.
     */
    public static final int MAX_UNPROVEN_ANSWERS = 4;
    /**
     * Maximum number of concurrent responses to hellos that opened no session. These responses have their own permits,
     * because an attacker can replay a recorded hello any number of times.
     */
    public static final int MAX_SESSIONLESS_ANSWERS = 2;
    /**
     * Timeout after which a response to an unauthenticated sender releases its permit. The response is one short
     * message that was already passed to the transport, so an honest peer still receives it if it is sent later.
     */
    public static final Duration UNPROVEN_LIMIT = Duration.ofSeconds(3);
    /**
     * Maximum number of concurrent rejections of entire requests from senders that know the secret but are not known
     * members.
     */
    public static final int MAX_STRANGERS_REFUSALS = 4;
    /** The same limit for one node name. Anybody who knows the secret can claim any name. */
    public static final int MAX_STRANGERS_REFUSALS_PER_NAME = 2;

    /** Maximum number of concurrent hold requests. */
    public static final int MAX_HOLDS = 12;
    /** The same limit for one member. */
    public static final int MAX_HOLDS_PER_PEER = 4;

    /** The socket's buffer still holds bytes for this long after a slow send has returned. */
    private static final Duration SLOW_SEND_MEMORY = Duration.ofSeconds(30);

    final BandwidthLimits<NodeId> incoming;
    final BandwidthLimits<NodeId> outgoing;
    final Scheduler scheduler;
    final TransferBuffers buffers = new TransferBuffers();
    final InlineWindows inlineWindows = new InlineWindows();
    /** Permits for rejections sent to members, and for snapshot lists, which are equally short. */
    final Permits refusals;
    /**
     * Permits for rejections sent to non-members. They are separate, so that non-members cannot exhaust the permits of
     * members.
     */
    final Permits strangersRefusals = new Permits(MAX_STRANGERS_REFUSALS, MAX_STRANGERS_REFUSALS_PER_NAME);
    /**
     * Permits for hold requests. They are separate from transfers, because two nodes may fetch from each other to hold
     * files.
     */
    final Permits holds = new Permits(MAX_HOLDS, MAX_HOLDS_PER_PEER);
    /**
     * Permits for the hold requests that wait for a large file. Each member has only one for all groups, so that its
     * small puts keep the other {@link #holds}.
     */
    final Permits waitingHolds = new Permits(MAX_HOLDS / 3, 1);
    /** Permits for responses to hellos that opened a session. */
    final Semaphore helloAnswers = new Semaphore(MAX_UNPROVEN_ANSWERS);
    /**
     * Permits for responses to hellos that opened no session: a repeated hello, a full session table, or no common
     * version.
     */
    final Semaphore sessionlessAnswers = new Semaphore(MAX_SESSIONLESS_ANSWERS);
    /** Permits for uniform rejections, and for closing the responses of groups that are not served. */
    final Semaphore unprovenAnswers = new Semaphore(MAX_UNPROVEN_ANSWERS);

    private final Permits transfers;
    /** Extra permits, so that small requests never wait for large transfers. */
    private final Permits smallTransfers;

    private final LongAdder unserved = new LongAdder();
    /** Until this time, the node counts as sending slowly. */
    private volatile long slowUntilNanos;

    /**
     * Creates the shared capacity with all permits free.
     *
     * @param incoming bandwidth limit for the inline bytes of hold requests, shared with the fetchers
     * @param outgoing bandwidth limit for outgoing bytes
     * @param scheduler runs the timeouts of responses; its creator closes it after the servers
     */
    public ServeCapacity(
            ServeConfig config,
            BandwidthLimits<NodeId> incoming,
            BandwidthLimits<NodeId> outgoing,
            Scheduler scheduler) {
        this.incoming = Objects.requireNonNull(incoming, "incoming");
        this.outgoing = Objects.requireNonNull(outgoing, "outgoing");
        this.scheduler = Objects.requireNonNull(scheduler, "scheduler");
        this.slowUntilNanos = scheduler.nanoTime();
        this.transfers = new Permits(config.maxTransfers(), config.maxTransfersPerPeer());
        this.smallTransfers = new Permits(config.maxSmallTransfers(), Math.max(1, config.maxSmallTransfers() / 2));
        this.refusals = new Permits(config.maxRefusals(), config.maxRefusalsPerPeer());
    }

    /** Returns a permit for one transfer to {@code peer}, or null if none is free. The caller must close it. */
    Permits.@Nullable Permit enterTransfer(NodeId peer, boolean small) {
        Permits.Permit permit = transfers.enter(peer);
        return permit == null && small ? smallTransfers.enter(peer) : permit;
    }

    /**
     * Counts a message for a group that this node does not serve, and closes its response. Writes nothing if too many
     * responses to unauthenticated senders are being written. Blocks at most for {@link #UNPROVEN_LIMIT}.
     *
     * @param end closes the response; receives an empty message
     */
    public void endUnserved(AnswerChannel end) throws IOException {
        unserved.increment();
        if (unprovenAnswers.tryAcquire()) {
            try {
                new WatchedChannel(end, scheduler).sendWatched(ByteBuffer.allocate(0), UNPROVEN_LIMIT, () -> {});
            } finally {
                unprovenAnswers.release();
            }
        }
    }

    /** Leaves the buffers to the other nodes of this process, and to later ones. Call this when the node closes. */
    public void releaseBuffers() {
        buffers.close();
    }

    /** Records that the bytes of a message have been leaving for seconds. */
    void onSlowSend() {
        slowUntilNanos = scheduler.nanoTime() + SLOW_SEND_MEMORY.toNanos();
    }

    /** Returns true if a recent message to any peer has taken several seconds. */
    public boolean sendsSlowly() {
        return scheduler.nanoTime() - slowUntilNanos < 0;
    }

    /** Number of messages for groups that this node does not serve. */
    public long unserved() {
        return unserved.sum();
    }

    /**
     * Returns the number of threads that must call the servers: one for each permit, so that no response waits for a
     * thread.
     */
    public static int threads(ServeConfig config) {
        return config.maxTransfers()
                + config.maxSmallTransfers()
                + config.maxRefusals()
                + MAX_HOLDS
                + MAX_STRANGERS_REFUSALS
                + MAX_SESSIONLESS_ANSWERS
                + 2 * MAX_UNPROVEN_ANSWERS;
    }

    /** The current usage of all groups together. */
    public Usage usage() {
        return new Usage(
                transfers.taken() + smallTransfers.taken(),
                MAX_UNPROVEN_ANSWERS - helloAnswers.availablePermits(),
                MAX_SESSIONLESS_ANSWERS - sessionlessAnswers.availablePermits(),
                MAX_UNPROVEN_ANSWERS - unprovenAnswers.availablePermits(),
                refusals.taken() + strangersRefusals.taken(),
                buffers.taken(),
                buffers.idle());
    }

    /**
     * The current usage of the shared capacity.
     *
     * @param transfers responses with file bytes being sent
     * @param helloAnswers responses being written to hellos that opened a session
     * @param sessionlessAnswers responses being written to hellos that opened no session
     * @param unprovenAnswers uniform rejections, and empty responses for unserved groups, being written
     * @param refusals rejections of entire requests being written, to members and others
     * @param buffers buffers in use
     * @param idleBuffers free buffers that wait for reuse
     */
    public record Usage(
            int transfers,
            int helloAnswers,
            int sessionlessAnswers,
            int unprovenAnswers,
            int refusals,
            int buffers,
            int idleBuffers) {}
}
