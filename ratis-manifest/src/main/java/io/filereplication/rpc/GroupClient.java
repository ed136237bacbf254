package io.filereplication.rpc;

import io.filereplication.NodeId;
import io.filereplication.ids.RaftIds;
import io.filereplication.log.Reasons;
import io.filereplication.status.MemberTransport;
import io.filereplication.time.Backoff;
import io.filereplication.time.Ticker;
import io.filereplication.time.Timeouts;
import io.filereplication.tls.TlsProbe;
import io.filereplication.write.Writer;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.net.UnknownHostException;
import java.time.Duration;
import java.util.Collection;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BiFunction;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import java.util.function.Supplier;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientAsynchronousProtocol;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftClientRequest;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.protocol.exceptions.ServerNotReadyException;
import org.apache.ratis.protocol.exceptions.StateMachineException;
import org.apache.ratis.rpc.CallId;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.util.JavaUtils;
import org.jspecify.annotations.Nullable;

/**
 * Sends requests to the current members of the group: log entries to the leader, queries to a given member.
 *
 * <p>Does not use Ratis's own search for the leader, which waits for a timeout at a leader that is gone, and then for
 * the connection to close.
 *
 * <p>Thread-safe.
 */
public final class GroupClient implements MemberTransport, AutoCloseable {
    /** A proposal is repeated for this long under one call id, so that a slow leader appends it once. */
    private static final Duration PROPOSAL_TIMEOUT = Duration.ofSeconds(10);
    /** Pauses between the requests of a proposal to one leader. A new leader ends the pause. */
    private static final Backoff RETRIES = new Backoff(Duration.ofMillis(10), Duration.ofMillis(100));

    private static final long LEADER_POLL_MILLIS = 10;
    /** A longer election is often one of many after a restart, whose processor time quick polls would take. */
    private static final Duration QUICK_POLLS = Duration.ofSeconds(2);
    /** Longer than most commits, which then cause no poll. */
    private static final long REPLY_POLL_MILLIS = 50;

    private static final long ANY_INDEX = -1;

    private final NodeId self;
    private final RaftGroupId group;
    private final Supplier<Collection<RaftPeer>> members;
    private final ClientId id = ClientId.randomId();
    private final BiFunction<RaftPeer, RaftClientRequest, CompletableFuture<RaftClientReply>> sender;
    private final MemberPolls polls;
    /** Says how the TLS at an address differs from this node's. Blocks. */
    private final Function<String, Optional<String>> tlsDifference;

    private final Executor worker;
    private final Ticker time;

    private volatile boolean isClosed;

    /**
     * Creates a client of {@code group} on the node {@code self}.
     *
     * @param members returns the current voters and listeners
     * @param worker calls this node's server, and explains failures. Each task may block for seconds
     */
    public GroupClient(
            NodeId self,
            RaftGroupId group,
            Supplier<Collection<RaftPeer>> members,
            MemberConnections connections,
            MemberPolls polls,
            Executor worker) {
        this(self, group, members, connections::send, polls, connections::tlsDifference, worker, System::nanoTime);
    }

    GroupClient(
            NodeId self,
            RaftGroupId group,
            Supplier<Collection<RaftPeer>> members,
            BiFunction<RaftPeer, RaftClientRequest, CompletableFuture<RaftClientReply>> sender,
            MemberPolls polls,
            Function<String, Optional<String>> tlsDifference,
            Executor worker,
            Ticker time) {
        this.self = self;
        this.group = group;
        this.members = members;
        this.sender = sender;
        this.polls = polls;
        this.tlsDifference = tlsDifference;
        this.worker = worker;
        this.time = time;
    }

    /**
     * Returns the group's log. A proposal goes to {@code leader}, and moves on as soon as that changes.
     *
     * @param leader returns the leader that this node's server follows, or null. Must not block
     * @param ownServer returns this node's server, or null. As the leader, it gets the proposals without a connection
     */
    public Writer.Log log(
            Supplier<@Nullable RaftPeerId> leader, Supplier<@Nullable RaftClientAsynchronousProtocol> ownServer) {
        return new Writer.Log() {
            @Override
            public ByteString propose(ByteString entry) throws IOException {
                try {
                    return GroupClient.this.propose(entry, leader, ownServer.get());
                } catch (InterruptedException e) {
                    Thread.currentThread().interrupt();
                    throw new InterruptedIOException("A proposal to group " + group + " was interrupted");
                }
            }

            @Override
            public boolean hasLeader() {
                return leader.get() != null;
            }
        };
    }

    private ByteString propose(
            ByteString entry, Supplier<@Nullable RaftPeerId> leader, @Nullable RaftClientAsynchronousProtocol ownServer)
            throws IOException, InterruptedException {
        long callId = CallId.getAndIncrement();
        long begun = time.nanoTime();
        Duration pause = Duration.ZERO;
        while (true) {
            Collection<RaftPeer> peers = peers();
            RaftPeerId target = leader.get();
            RaftPeer peer = find(peers, target);
            BooleanSupplier isReplaced = () -> !Objects.equals(target, leader.get());
            IOException failure;
            try {
                if (peer == null) {
                    throw new IOException("Group " + group + " has no leader");
                }
                RaftClientRequest request = request(peer, callId, entry, RaftClientRequest.writeRequestType());
                RaftClientReply reply = await(
                        ownServer != null && RaftIds.peerId(self).equals(target)
                                ? submit(request, ownServer)
                                : sender.apply(peer, request),
                        isReplaced);
                if (reply.isSuccess()) {
                    // An application's state machine may reply with null.
                    return Objects.requireNonNullElse(reply.getMessage(), Message.EMPTY)
                            .getContent();
                }
                failure = reply.getException();
            } catch (IOException e) {
                failure = e;
            }
            if (failure instanceof StateMachineException || time.nanoTime() - begun >= PROPOSAL_TIMEOUT.toNanos()) {
                throw failure;
            }
            pause = RETRIES.after(pause);
            long step = time.nanoTime() - begun < QUICK_POLLS.toNanos() ? LEADER_POLL_MILLIS : pause.toMillis();
            for (long left = pause.toMillis(); left > 0 && !isReplaced.getAsBoolean(); left -= step) {
                TimeUnit.MILLISECONDS.sleep(step);
            }
            pause = isReplaced.getAsBoolean() ? Duration.ZERO : pause;
        }
    }

    /** On a worker, because Ratis may wait for its lock, and ignores interrupts meanwhile. */
    private CompletableFuture<RaftClientReply> submit(
            RaftClientRequest request, RaftClientAsynchronousProtocol server) {
        CompletableFuture<RaftClientReply> reply = CompletableFuture.completedFuture(request)
                .thenComposeAsync(
                        same -> JavaUtils.callAsUnchecked(
                                () -> server.submitClientRequestAsync(same), CompletionException::new),
                        worker);
        return Timeouts.failAfter(PROPOSAL_TIMEOUT, reply);
    }

    /** Polls, because an application's own state machine does not pass on Ratis's event of a new leader. */
    private RaftClientReply await(CompletableFuture<RaftClientReply> reply, BooleanSupplier isReplaced)
            throws IOException, InterruptedException {
        while (true) {
            try {
                return reply.get(REPLY_POLL_MILLIS, TimeUnit.MILLISECONDS);
            } catch (ExecutionException e) {
                throw Reasons.asIoException(e);
            } catch (TimeoutException e) {
                if (isReplaced.getAsBoolean() || isClosed) {
                    throw new IOException("The leader of group " + group + " has changed before it replied", e);
                }
            }
        }
    }

    @Override
    public Set<NodeId> others() {
        return MemberTransport.of(self, members, this::send).others();
    }

    /** Sends the query to {@code member} only, as a stale read, which needs no leader. */
    @Override
    public CompletableFuture<ByteString> send(NodeId member, ByteString query) {
        return sendStaleRead(member, query)
                .exceptionallyCompose(failure -> explain(member, failure).thenApply(explained -> {
                    throw new CompletionException(explained);
                }))
                .thenApply(reply -> {
                    if (!reply.isSuccess()) {
                        throw new CompletionException(reply.getException());
                    }
                    return reply.getMessage().getContent();
                });
    }

    @Override
    public CompletableFuture<ByteString> poll(NodeId member, ByteString query) {
        RaftPeer peer = isClosed ? null : find(members.get(), RaftIds.peerId(member));
        if (peer == null) {
            return send(member, query);
        }
        return polls.poll(group, peer, query)
                // A server that is down or silent gets no second request.
                .exceptionallyCompose(failure -> TlsProbe.mayExplain(failure)
                        ? CompletableFuture.completedFuture(Optional.empty())
                        : CompletableFuture.failedFuture(failure))
                .thenCompose(
                        reply -> reply.map(CompletableFuture::completedFuture).orElseGet(() -> send(member, query)));
    }

    /** Describes the failure for operators. */
    private CompletableFuture<IOException> explain(NodeId member, Throwable failure) {
        IOException unreachable = new IOException("it cannot be reached: " + reasonOf(failure), failure);
        if (!TlsProbe.mayExplain(failure) || isClosed) {
            return CompletableFuture.completedFuture(unreachable);
        }
        return CompletableFuture.supplyAsync(
                () -> Optional.ofNullable(find(members.get(), RaftIds.peerId(member)))
                        .flatMap(peer -> tlsDifference.apply(peer.getAddress()))
                        .<IOException>map(difference -> new MismatchException(difference, failure))
                        .orElse(unreachable),
                worker);
    }

    private static String reasonOf(Throwable failure) {
        Throwable root = Reasons.root(failure);
        if (root instanceof ServerNotReadyException) {
            return "it is starting or stopping";
        }
        if (root instanceof UnknownHostException) {
            // The exception's message can be only the name. The name of a stopped container does not resolve.
            return "its host name does not resolve (" + Reasons.of(root) + ")";
        }
        return Reasons.of(root);
    }

    private CompletableFuture<RaftClientReply> sendStaleRead(NodeId member, ByteString query) {
        try {
            RaftPeer peer = find(peers(), RaftIds.peerId(member));
            if (peer == null) {
                throw new IOException(member + " is not a member of group " + group);
            }
            return sender.apply(
                    peer,
                    request(peer, CallId.getAndIncrement(), query, RaftClientRequest.staleReadRequestType(ANY_INDEX)));
        } catch (IOException | RuntimeException e) {
            return CompletableFuture.failedFuture(e);
        }
    }

    private RaftClientRequest request(RaftPeer peer, long callId, ByteString content, RaftClientRequest.Type type) {
        return RaftClientRequest.newBuilder()
                .setClientId(id)
                .setServerId(peer.getId())
                .setGroupId(group)
                .setCallId(callId)
                .setMessage(Message.valueOf(content))
                .setType(type)
                .build();
    }

    private Collection<RaftPeer> peers() throws IOException {
        if (isClosed) {
            throw new IOException("The client of group " + group + " is closed");
        }
        Collection<RaftPeer> peers = members.get();
        if (peers.isEmpty()) {
            throw new IOException("The members of group " + group + " are not known yet");
        }
        return peers;
    }

    private static @Nullable RaftPeer find(Collection<RaftPeer> peers, @Nullable RaftPeerId id) {
        return peers.stream().filter(peer -> peer.getId().equals(id)).findAny().orElse(null);
    }

    /** Ends the proposals of this group. The connections stay open for the other groups. */
    @Override
    public void close() {
        isClosed = true;
    }
}
