package io.filereplication.client;

import io.filereplication.NodeId;
import io.filereplication.ids.RaftIds;
import io.filereplication.log.Reasons;
import io.filereplication.status.MemberTransport;
import io.filereplication.time.Backoff;
import io.filereplication.time.Ticker;
import io.filereplication.tls.TlsProbe;
import io.filereplication.write.Writer;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.net.UnknownHostException;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientAsynchronousProtocol;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftClientRequest;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.protocol.exceptions.AlreadyClosedException;
import org.apache.ratis.protocol.exceptions.RaftException;
import org.apache.ratis.protocol.exceptions.ServerNotReadyException;
import org.apache.ratis.protocol.exceptions.StateMachineException;
import org.apache.ratis.protocol.exceptions.TimeoutIOException;
import org.apache.ratis.rpc.CallId;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.thirdparty.io.grpc.Status;
import org.apache.ratis.util.IOUtils;
import org.apache.ratis.util.JavaUtils;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Sends requests to the current members of the group: log entries to the leader, queries to a given member.
 *
 * <p>Creates a new {@link RaftClient} when members or their addresses have changed. Uses only its connections: Ratis's own search for the
 * leader waits for a timeout at a leader that is gone, and then for the connection to close.
 *
 * <p>The connection to a member is replaced once when it breaks, however many requests fail with it. After timeouts it is replaced at growing
 * intervals, because a TLS handshake on a starved machine takes longer than a request may.
 *
 * <p>Thread-safe. Holds no lock while a client is created, used or closed.
 */
@SuppressWarnings("ReferenceEquality") // Compares clients by identity.
public final class GroupClient implements MemberTransport, AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(GroupClient.class);
    /** A proposal is repeated for this long under one call id, so that a slow leader appends it once. */
    private static final Duration PROPOSAL_TIMEOUT = Duration.ofSeconds(10);
    /** Pauses between the requests of a proposal to one leader. A new leader ends the pause. */
    private static final Backoff RETRIES = new Backoff(Duration.ofMillis(10), Duration.ofMillis(100));

    private static final long LEADER_POLL_MILLIS = 10;
    /** Longer than most commits, which then cause no poll. */
    private static final long REPLY_POLL_MILLIS = 50;
    /** A timeout replaces a connection that has had no reply for this long. Grows with each replacement, until a reply comes. */
    private static final Backoff SILENCE = new Backoff(Duration.ofSeconds(3), Duration.ofSeconds(12));

    private static final long ANY_INDEX = -1;

    private final NodeId self;
    private final RaftGroupId group;
    private final Supplier<Collection<RaftPeer>> members;
    private final Factory factory;
    /** Says how the TLS at an address differs from this node's. Blocks. */
    private final Function<String, Optional<String>> tlsDifference;

    private final Executor worker;
    private final Ticker time;

    private @Nullable Connected current;
    private boolean closed;

    private record Connected(RaftClient client, Set<String> members, Map<RaftPeerId, Connection> connections) {}

    /** Creates Ratis clients. */
    @FunctionalInterface
    interface Factory {
        RaftClient connect(Collection<RaftPeer> peers);
    }

    /**
     * Creates a client of {@code group} on the node {@code self}.
     *
     * @param members returns the current voters and listeners
     * @param worker waits for the replies to proposals, and closes clients and connections. Each task may block for seconds
     */
    public GroupClient(
            NodeId self,
            RaftGroupId group,
            Supplier<Collection<RaftPeer>> members,
            RaftProperties properties,
            Parameters parameters,
            Executor worker) {
        this(
                self,
                group,
                members,
                peers -> RaftClient.newBuilder()
                        .setRaftGroup(RaftGroup.valueOf(group, peers))
                        .setProperties(properties)
                        .setParameters(parameters)
                        .build(),
                new TlsProbe(parameters, System::nanoTime)::difference,
                worker,
                System::nanoTime);
    }

    GroupClient(
            NodeId self,
            RaftGroupId group,
            Supplier<Collection<RaftPeer>> members,
            Factory factory,
            Function<String, Optional<String>> tlsDifference,
            Executor worker,
            Ticker time) {
        this.self = self;
        this.group = group;
        this.members = members;
        this.factory = factory;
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
        return entry -> {
            try {
                return propose(entry, leader, ownServer.get());
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                throw new InterruptedIOException("A proposal to group " + group + " was interrupted");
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
            Connected connected = connected();
            RaftPeerId target = leader.get();
            Connection connection =
                    target == null ? null : connected.connections().get(target);
            BooleanSupplier isReplaced = () -> !Objects.equals(target, leader.get());
            IOException failure;
            try {
                if (connection == null) {
                    throw new IOException("Group " + group + " has no leader");
                }
                RaftClientRequest request = connection.request(callId, entry, RaftClientRequest.writeRequestType());
                RaftClientReply reply = await(
                        ownServer != null && RaftIds.peerId(self).equals(target)
                                ? submit(request, ownServer)
                                : connection.write(request),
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
            for (long left = pause.toMillis(); left > 0 && !isReplaced.getAsBoolean(); left -= LEADER_POLL_MILLIS) {
                TimeUnit.MILLISECONDS.sleep(LEADER_POLL_MILLIS);
            }
            pause = isReplaced.getAsBoolean() ? Duration.ZERO : pause;
        }
    }

    /** On a worker, because Ratis may wait for its lock, and ignores interrupts meanwhile. */
    private CompletableFuture<RaftClientReply> submit(
            RaftClientRequest request, RaftClientAsynchronousProtocol server) {
        return CompletableFuture.completedFuture(request)
                .thenComposeAsync(
                        same -> JavaUtils.callAsUnchecked(
                                () -> server.submitClientRequestAsync(same), CompletionException::new),
                        worker)
                .orTimeout(PROPOSAL_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS);
    }

    /** Polls, because an application's own state machine does not pass on Ratis's event of a new leader. */
    private RaftClientReply await(CompletableFuture<RaftClientReply> reply, BooleanSupplier isReplaced)
            throws IOException, InterruptedException {
        while (true) {
            try {
                return reply.get(REPLY_POLL_MILLIS, TimeUnit.MILLISECONDS);
            } catch (ExecutionException e) {
                throw IOUtils.toIOException(e);
            } catch (TimeoutException e) {
                if (isReplaced.getAsBoolean() || isClosed()) {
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
                // If a connection broke while it was idle, the next request fails. So it is sent again on a new
                // connection.
                .exceptionallyCompose(failure -> Reasons.unwrap(failure) instanceof AlreadyClosedException
                        ? sendStaleRead(member, query)
                        : CompletableFuture.failedFuture(failure))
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

    /** Describes the failure for operators. */
    private CompletableFuture<IOException> explain(NodeId member, Throwable failure) {
        IOException unreachable = new IOException("it cannot be reached: " + reasonOf(failure), failure);
        if (!TlsProbe.mayExplain(failure) || isClosed()) {
            return CompletableFuture.completedFuture(unreachable);
        }
        return CompletableFuture.supplyAsync(
                () -> members.get().stream()
                        .filter(peer -> RaftIds.nodeId(peer).equals(member))
                        .findAny()
                        .flatMap(peer -> tlsDifference.apply(peer.getAddress()))
                        .<IOException>map(difference -> new MismatchException(difference, failure))
                        .orElse(unreachable),
                worker);
    }

    private synchronized boolean isClosed() {
        return closed;
    }

    private static String reasonOf(Throwable failure) {
        Throwable root = Reasons.root(failure);
        if (root instanceof AlreadyClosedException) {
            return "the connection was closed";
        }
        if (root instanceof ServerNotReadyException) {
            return "it is starting or stopping";
        }
        if (root instanceof UnknownHostException) {
            // The exception's message can be only the name. The name of a stopped container does not resolve.
            return "its host name does not resolve";
        }
        return Reasons.of(root);
    }

    private CompletableFuture<RaftClientReply> sendStaleRead(NodeId member, ByteString query) {
        try {
            Connection connection = connected().connections().get(RaftIds.peerId(member));
            if (connection == null) {
                throw new IOException(member + " is not a member of group " + group);
            }
            return connection.read(query);
        } catch (IOException | RuntimeException e) {
            return CompletableFuture.failedFuture(e);
        }
    }

    /** The connection of one client to one member. */
    private final class Connection {
        private final RaftClient client;
        private final RaftPeerId member;

        // Guarded by this object.
        /** Counts the finished replacements. A request of an earlier generation says nothing about the present one. */
        private long generation;

        private CompletableFuture<Void> replacement = CompletableFuture.completedFuture(null);
        private Duration silence = SILENCE.after(Duration.ZERO);
        private long silentSinceNanos = time.nanoTime();

        Connection(RaftClient client, RaftPeerId member) {
            this.client = client;
            this.member = member;
        }

        /** Uses the blocking call, which has a stream of its own: the reply of a former leader ends all requests of a shared stream. */
        CompletableFuture<RaftClientReply> write(RaftClientRequest request) {
            long sentIn = generation();
            CompletableFuture<RaftClientReply> reply = new CompletableFuture<>();
            worker.execute(() -> {
                try {
                    reply.complete(replied(client.getClientRpc().sendRequest(request)));
                } catch (IOException | RuntimeException e) {
                    if (!(e instanceof RaftException) || e instanceof AlreadyClosedException) {
                        var unused = failed(sentIn, e);
                    }
                    reply.completeExceptionally(e);
                }
            });
            return reply;
        }

        CompletableFuture<RaftClientReply> read(ByteString query) {
            long sentIn = generation();
            return client.getClientRpc()
                    .sendRequestAsyncUnordered(
                            request(CallId.getAndIncrement(), query, RaftClientRequest.staleReadRequestType(ANY_INDEX)))
                    .thenApply(this::replied)
                    .exceptionallyCompose(failure ->
                            failed(sentIn, failure).thenCompose(replaced -> CompletableFuture.failedFuture(failure)));
        }

        private RaftClientRequest request(long callId, ByteString content, RaftClientRequest.Type type) {
            return RaftClientRequest.newBuilder()
                    .setClientId(client.getId())
                    .setServerId(member)
                    .setGroupId(group)
                    .setCallId(callId)
                    .setMessage(Message.valueOf(content))
                    .setType(type)
                    .build();
        }

        private synchronized long generation() {
            return generation;
        }

        private synchronized RaftClientReply replied(RaftClientReply reply) {
            silence = SILENCE.after(Duration.ZERO);
            silentSinceNanos = time.nanoTime();
            return reply;
        }

        /** Replaces the connection if that is due. Completes when a retry would no longer get the broken stream. */
        private CompletableFuture<Void> failed(long sentIn, Throwable failure) {
            boolean isTimeout = isTimeout(failure);
            CompletableFuture<Void> replaced;
            boolean isDue;
            synchronized (this) {
                long now = time.nanoTime();
                isDue = sentIn == generation
                        && replacement.isDone()
                        && (!isTimeout || now - silentSinceNanos >= silence.toNanos());
                if (isDue) {
                    replacement = new CompletableFuture<>();
                    silence = isTimeout ? SILENCE.after(silence) : silence;
                    silentSinceNanos = now;
                }
                replaced = replacement;
            }
            if (isDue) {
                worker.execute(() -> replace(failure, replaced));
            }
            return isTimeout ? CompletableFuture.completedFuture(null) : replaced;
        }

        /** Ratis uses the new connection at once, but then waits up to 5 s for the old one to close. */
        private void replace(Throwable failure, CompletableFuture<Void> replaced) {
            try {
                client.getClientRpc().handleException(member, failure, true);
            } finally {
                synchronized (this) {
                    generation++;
                }
                replaced.complete(null);
            }
        }

        private static boolean isTimeout(Throwable failure) {
            return Reasons.unwrap(failure) instanceof TimeoutIOException
                    || Status.fromThrowable(failure).getCode() == Status.Code.DEADLINE_EXCEEDED;
        }
    }

    /**
     * Returns the client for the current members. If two threads create a client at the same time, one client is closed, but never the one
     * with the newer members.
     */
    private Connected connected() throws IOException {
        while (true) {
            Connected before;
            synchronized (this) {
                if (closed) {
                    throw new IOException("The client of group " + group + " is closed");
                }
                before = current;
            }
            // Called without the lock: a server may block callers while it adds a group.
            Collection<RaftPeer> peers = members.get();
            if (peers.isEmpty()) {
                throw new IOException("The members of group " + group + " are not known yet");
            }
            Set<String> wanted = peers.stream()
                    .map(peer -> peer.getId() + "@" + peer.getAddress())
                    .collect(Collectors.toSet());
            if (before != null && before.members().equals(wanted)) {
                return before;
            }
            RaftClient client = factory.connect(peers);
            Map<RaftPeerId, Connection> connections = new HashMap<>();
            peers.forEach(peer -> connections.put(peer.getId(), new Connection(client, peer.getId())));
            Connected made = new Connected(client, wanted, connections);
            boolean isFirst;
            synchronized (this) {
                isFirst = !closed && current == before;
                if (isFirst) {
                    current = made;
                }
            }
            if (!isFirst) {
                close(client);
                continue;
            }
            if (before != null) {
                close(before.client());
            }
            return made;
        }
    }

    /** Closes {@code client} on a worker, because closing waits for requests and the caller may be one of them. */
    private void close(RaftClient client) {
        worker.execute(() -> closeNow(client));
    }

    private void closeNow(RaftClient client) {
        try {
            client.close();
        } catch (IOException e) {
            LOG.warn("{}: the Raft client {} did not close cleanly", group, client.getId(), e);
        }
    }

    @Override
    public void close() {
        Connected last;
        synchronized (this) {
            closed = true;
            last = current;
            current = null;
        }
        if (last != null) {
            closeNow(last.client());
        }
    }
}
