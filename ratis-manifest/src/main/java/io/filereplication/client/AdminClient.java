package io.filereplication.client;

import io.filereplication.log.Reasons;
import java.io.IOException;
import java.net.Socket;
import java.util.Collection;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.client.RaftClientConfigKeys;
import org.apache.ratis.client.api.GroupManagementApi;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.grpc.GrpcUtil;
import org.apache.ratis.protocol.GroupInfoReply;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.protocol.exceptions.GroupMismatchException;
import org.apache.ratis.protocol.exceptions.TimeoutIOException;
import org.apache.ratis.retry.RetryPolicies;
import org.apache.ratis.thirdparty.io.grpc.StatusRuntimeException;
import org.apache.ratis.util.NetUtils;
import org.apache.ratis.util.TimeDuration;
import org.jspecify.annotations.Nullable;

/** Sends Ratis's administrative requests to other servers, without retries. Keeps no connection. Thread-safe. */
public final class AdminClient {
    /** If a request to change the members times out, the leader continues, and the next request finds it done. */
    private static final TimeDuration REQUEST_TIMEOUT = TimeDuration.valueOf(3, TimeUnit.SECONDS);

    private final RaftProperties ofServer;
    private final Parameters parameters;

    public AdminClient(RaftProperties ofServer, Parameters parameters) {
        this.ofServer = ofServer;
        this.parameters = parameters;
    }

    /** Requests the state of a group on one server, which need not be a member. Blocks. */
    public GroupInfoReply info(RaftGroupId id, RaftPeer server) throws IOException {
        // A new client each time: it resolves the name again, and its pauses do not grow after failures.
        try (RaftClient raftClient = connect(id, List.of(server), null)) {
            GroupManagementApi groups = raftClient.getGroupManagementApi(server.getId());
            // The server would log a stack trace for each request about a group that it lacks.
            if (!groups.list().getGroupIds().contains(id)) {
                throw new GroupMismatchException(server.getId() + " does not serve " + id);
            }
            return groups.info(id);
        } catch (StatusRuntimeException e) {
            // Ratis 3.3.0 translates the failures of all other requests to a server, but not of this one.
            throw GrpcUtil.unwrapException(e);
        }
    }

    /** Creates a client that does not retry. */
    public RaftClient connect(RaftGroupId group, Collection<RaftPeer> servers, @Nullable RaftPeerId leader) {
        return new ServiceAddresses(properties())
                .newClient(parameters)
                .setLeaderId(leader)
                .setRaftGroup(RaftGroup.valueOf(group, servers))
                .setRetryPolicy(RetryPolicies.noRetry())
                .build();
    }

    /** Returns a copy of the server's properties, with the timeout of these requests. */
    public RaftProperties properties() {
        RaftProperties properties = new RaftProperties(ofServer);
        RaftClientConfigKeys.Rpc.setRequestTimeout(properties, REQUEST_TIMEOUT);
        return properties;
    }

    /** Returns if something listens at {@code address}. Sends nothing. */
    public static void probe(String address) throws IOException {
        try (Socket socket = new Socket()) {
            socket.connect(NetUtils.createSocketAddr(address), REQUEST_TIMEOUT.toIntExact(TimeUnit.MILLISECONDS));
        }
    }

    /** Returns the root cause. Ratis wraps it in a message about its number of attempts. */
    public static String rootCause(Exception failure) {
        Throwable root = Reasons.root(failure);
        // Ratis's message about a timeout describes its request.
        return root instanceof TimeoutIOException || root instanceof TimeoutException
                ? "no answer within " + REQUEST_TIMEOUT
                : Reasons.of(root);
    }
}
