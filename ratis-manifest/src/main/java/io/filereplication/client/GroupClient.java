package io.filereplication.client;

import io.filereplication.NodeId;
import io.filereplication.ids.RaftIds;
import io.filereplication.log.Reasons;
import io.filereplication.status.MemberTransport;
import io.filereplication.tls.TlsProbe;
import java.io.IOException;
import java.net.UnknownHostException;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftClientRequest;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.protocol.exceptions.AlreadyClosedException;
import org.apache.ratis.protocol.exceptions.GroupMismatchException;
import org.apache.ratis.protocol.exceptions.ServerNotReadyException;
import org.apache.ratis.retry.RetryPolicies;
import org.apache.ratis.retry.RetryPolicy;
import org.apache.ratis.rpc.CallId;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.util.TimeDuration;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Sends requests to the current members of the group: log entries to the leader, queries to a given member.
 *
 * <p>Creates a new {@link RaftClient} when members or their addresses have changed, and after a failure that leaves the client unusable.
 * Ratis 3.3.0 remembers the last leader of a group for a minute, for all clients of a process. So a client that replaces a failed one
 * starts with another member.
 *
 * <p>Thread-safe. Holds no lock while a client is created, used or closed.
 */
@SuppressWarnings("ReferenceEquality") // Compares clients by identity.
public final class GroupClient implements Writer.Log, MemberTransport, AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(GroupClient.class);
    /** Few retries, only to find the leader. The caller retries failed requests. */
    private static final RetryPolicy FEW =
            RetryPolicies.retryUpToMaximumCountWithFixedSleep(20, TimeDuration.valueOf(50, TimeUnit.MILLISECONDS));

    private static final long ANY_INDEX = -1;
    private static final long TRANSFER_TIMEOUT_MILLIS = 3_000;

    private final NodeId self;
    private final RaftGroupId group;
    private final Supplier<Collection<RaftPeer>> members;
    private final Factory factory;
    /** Says how the TLS at an address differs from this node's. Blocks. */
    private final Function<String, Optional<String>> tlsDifference;

    private final Executor worker;

    private @Nullable Connected current;
    private int failed;
    private boolean closed;

    private record Connected(RaftClient client, Set<String> members) {}

    /** Creates Ratis clients. */
    @FunctionalInterface
    interface Factory {
        /** Creates a client that tries {@code first} as the leader; null: the leader that Ratis remembers. */
        RaftClient connect(Collection<RaftPeer> peers, @Nullable RaftPeerId first);
    }

    /**
     * Creates a client of {@code group} on the node {@code self}.
     *
     * @param members returns the current voters and listeners
     * @param worker closes clients and broken connections, which may block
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
                (peers, first) -> RaftClient.newBuilder()
                        .setRaftGroup(RaftGroup.valueOf(group, peers))
                        .setLeaderId(first)
                        .setProperties(properties)
                        .setParameters(parameters)
                        .setRetryPolicy(FEW)
                        .build(),
                new TlsProbe(parameters, System::nanoTime)::difference,
                worker);
    }

    GroupClient(
            NodeId self,
            RaftGroupId group,
            Supplier<Collection<RaftPeer>> members,
            Factory factory,
            Function<String, Optional<String>> tlsDifference,
            Executor worker) {
        this.self = self;
        this.group = group;
        this.members = members;
        this.factory = factory;
        this.tlsDifference = tlsDifference;
        this.worker = worker;
    }

    @Override
    public ByteString propose(ByteString entry) throws IOException {
        RaftClient client = client();
        try {
            RaftClientReply reply = client.io().send(Message.valueOf(entry));
            if (!reply.isSuccess()) {
                throw reply.getException();
            }
            return reply.getMessage().getContent();
        } catch (IOException e) {
            for (Throwable cause = e; cause != null; cause = cause.getCause()) {
                if (cause instanceof AlreadyClosedException || cause instanceof GroupMismatchException) {
                    giveUp(client);
                }
            }
            throw e;
        }
    }

    /** Transfers the leadership to {@code successor}, a voter. Blocks. */
    public void handOver(NodeId successor) throws IOException {
        RaftClientReply reply = client().admin().transferLeadership(RaftIds.peerId(successor), TRANSFER_TIMEOUT_MILLIS);
        if (!reply.isSuccess()) {
            throw reply.getException();
        }
    }

    @Override
    public Set<NodeId> others() {
        Set<NodeId> others = new TreeSet<>();
        members.get().forEach(peer -> others.add(RaftIds.nodeId(peer)));
        others.remove(self);
        return others;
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
        RaftClient client;
        try {
            client = client();
        } catch (IOException e) {
            return CompletableFuture.failedFuture(e);
        }
        RaftClientRequest request = RaftClientRequest.newBuilder()
                .setClientId(client.getId())
                .setServerId(RaftIds.peerId(member))
                .setGroupId(group)
                .setCallId(CallId.getAndIncrement())
                .setMessage(Message.valueOf(query))
                .setType(RaftClientRequest.staleReadRequestType(ANY_INDEX))
                .build();
        return client.getClientRpc()
                .sendRequestAsyncUnordered(request)
                .exceptionallyComposeAsync(
                        failure -> {
                            // The stream of a failed call stays broken until the client drops it.
                            client.getClientRpc().handleException(request.getServerId(), failure, true);
                            return CompletableFuture.failedFuture(failure);
                        },
                        worker);
    }

    /**
     * Returns the client for the current members. If two threads create a client at the same time, one client is closed, but never the one
     * with the newer members.
     */
    private RaftClient client() throws IOException {
        while (true) {
            Connected before;
            int failures;
            synchronized (this) {
                checkOpen();
                before = current;
                failures = failed;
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
                return before.client();
            }
            RaftClient made = factory.connect(peers, failures == 0 ? null : member(peers, failures));
            boolean isFirst;
            synchronized (this) {
                isFirst = !closed && current == before;
                if (isFirst) {
                    current = new Connected(made, wanted);
                }
            }
            if (!isFirst) {
                close(made);
                continue;
            }
            if (before != null) {
                close(before.client());
            }
            return made;
        }
    }

    private static RaftPeerId member(Collection<RaftPeer> peers, int number) {
        List<RaftPeerId> ids = peers.stream()
                .map(RaftPeer::getId)
                .sorted(Comparator.comparing(RaftPeerId::toString))
                .toList();
        return ids.get(number % ids.size());
    }

    private void checkOpen() throws IOException {
        if (closed) {
            throw new IOException("The client of group " + group + " is closed");
        }
    }

    private void giveUp(RaftClient broken) {
        synchronized (this) {
            Connected now = current;
            if (now == null || now.client() != broken) {
                return;
            }
            current = null;
            failed++;
        }
        close(broken);
    }

    /** Closes {@code client} on a worker, because closing waits for requests and the caller may be one of them. */
    private void close(RaftClient client) {
        worker.execute(() -> {
            try {
                client.close();
            } catch (IOException e) {
                LOG.warn("{}: the Raft client {} did not close cleanly", group, client.getId(), e);
            }
        });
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
            try {
                last.client().close();
            } catch (IOException e) {
                LOG.warn(
                        "{}: the Raft client {} did not close cleanly",
                        group,
                        last.client().getId(),
                        e);
            }
        }
    }
}
