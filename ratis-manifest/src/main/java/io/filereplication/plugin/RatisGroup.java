package io.filereplication.plugin;

import io.filereplication.NodeId;
import io.filereplication.plugin.MemberChange.Members;
import io.filereplication.plugin.MemberChangeException.Kind;
import io.filereplication.pull.PullNumber;
import io.filereplication.status.MemberAnswer;
import io.filereplication.status.NodeStatus;
import java.io.IOException;
import java.net.Socket;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.client.RaftClientConfigKeys;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.grpc.GrpcUtil;
import org.apache.ratis.proto.RaftProtos.RaftPeerProto;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.GroupInfoReply;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.SetConfigurationRequest;
import org.apache.ratis.protocol.exceptions.GroupMismatchException;
import org.apache.ratis.protocol.exceptions.TimeoutIOException;
import org.apache.ratis.retry.RetryPolicies;
import org.apache.ratis.thirdparty.io.grpc.StatusRuntimeException;
import org.apache.ratis.util.NetUtils;
import org.apache.ratis.util.TimeDuration;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The Raft group of {@link MemberChange}: asks the leader for new members, and each member for its files. Not thread-safe. */
final class RatisGroup implements MemberChange.Group {
    private static final Logger LOG = LoggerFactory.getLogger(RatisGroup.class);
    /** Maximum wait for one answer. If a request times out, the leader continues the change, and the next request finds it done. */
    private static final TimeDuration ANSWER_LIMIT = TimeDuration.valueOf(3, TimeUnit.SECONDS);

    private static final Duration MEMBER_TIMEOUT = Duration.ofSeconds(2);

    private final RaftGroupId id;
    private final GroupParts here;
    private final RaftProperties properties;
    private final Parameters parameters;
    /** Made for the first request, and reused for the next ones, because it learns who leads. */
    private @Nullable RaftClient client;

    RatisGroup(RaftGroupId id, GroupParts here, RaftProperties properties, Parameters parameters) {
        this.id = id;
        this.here = here;
        this.properties = new RaftProperties(properties);
        this.parameters = parameters;
        RaftClientConfigKeys.Rpc.setRequestTimeout(this.properties, ANSWER_LIMIT);
    }

    @Override
    public Members members() {
        return new Members(here.peers(RaftPeerRole.FOLLOWER), here.peers(RaftPeerRole.LISTENER));
    }

    @Override
    public boolean hasLeader() {
        return here.members().here().leader() != null;
    }

    @Override
    public void check(RaftPeer joining) throws IOException {
        String silent = joining.getAddress();
        // A new client each time: it resolves the name again, and its pauses do not grow after failures.
        try (RaftClient asking = connect(List.of(joining))) {
            refuseUnlessItCanJoin(joining, info(asking, joining));
            silent = joining.getDataStreamAddress();
            try (Socket stream = new Socket()) {
                stream.connect(NetUtils.createSocketAddr(silent), ANSWER_LIMIT.toIntExact(TimeUnit.MILLISECONDS));
            }
        } catch (MemberChangeException e) {
            throw e;
        } catch (GroupMismatchException e) {
            throw new MemberChangeException(
                    Kind.NOT_READY,
                    joining.getId() + " at " + joining.getAddress()
                            + " does not serve this group: start it with the same group as the members (node.group). Nothing was"
                            + " changed",
                    e);
        } catch (IOException e) {
            throw new IOException(silent + ": " + why(e), e);
        }
    }

    private GroupInfoReply info(RaftClient asking, RaftPeer joining) throws IOException {
        try {
            return asking.getGroupManagementApi(joining.getId()).info(id);
        } catch (StatusRuntimeException e) {
            // Ratis 3.3.0 translates the failures of all other questions to a server, but not of this one.
            throw GrpcUtil.unwrapException(e);
        }
    }

    private static void refuseUnlessItCanJoin(RaftPeer joining, GroupInfoReply answer) throws MemberChangeException {
        String self = answer.getRoleInfoProto().getSelf().getId().toStringUtf8();
        if (!self.equals(joining.getId().toString())) {
            throw new MemberChangeException(
                    Kind.INVALID,
                    "The node at " + joining.getAddress() + " is " + self + ", not " + joining.getId()
                            + ": correct the id or the address. Nothing was changed",
                    null);
        }
        List<RaftPeerProto> others = answer.getConf().stream()
                .flatMap(configuration -> configuration.getPeersList().stream())
                .filter(peer -> !peer.getId().toStringUtf8().equals(self))
                .toList();
        boolean leadsItself = others.isEmpty()
                && answer.getConf().stream().anyMatch(configuration -> configuration.getPeersCount() > 0);
        if (leadsItself) {
            throw new MemberChangeException(
                    Kind.NOT_READY,
                    self + " at " + joining.getAddress()
                            + " has a group of its own: start it without members (--join) and with an empty Raft directory. Nothing"
                            + " was changed",
                    null);
        }
    }

    @Override
    public long endRound() throws IOException, InterruptedException {
        return here.files().endRound();
    }

    @Override
    public Map<NodeId, String> lacking(long index) throws InterruptedException {
        Map<NodeId, String> lacking = new TreeMap<>();
        try {
            here.members().nodes(MEMBER_TIMEOUT).get().forEach((member, answer) -> {
                if (here.histories().isOther(member)) {
                    lacking.put(member, "it belongs to another history of the group");
                } else if (answer instanceof MemberAnswer.Silent<NodeStatus> silent) {
                    lacking.put(member, "it does not answer (" + silent.reason() + ")");
                } else if (answer instanceof MemberAnswer.Answered<NodeStatus> answered
                        && !answered.said().hasEveryFileUpTo(index)) {
                    lacking.put(
                            member,
                            answered.said().statistic(PullNumber.MISSING.documentedName())
                                    + " files are missing there, or it is behind");
                }
            });
        } catch (ExecutionException e) {
            throw new IllegalStateException("This never fails", e);
        }
        return lacking;
    }

    @Override
    public void set(Members present, Members next) throws IOException {
        RaftClient asking = client == null ? connect(present.voters()) : client;
        client = asking;
        try {
            asking.admin()
                    .setConfiguration(SetConfigurationRequest.Arguments.newBuilder()
                            .setMode(SetConfigurationRequest.Mode.COMPARE_AND_SET)
                            .setServersInCurrentConf(present.voters())
                            .setListenersInCurrentConf(present.listeners())
                            .setServersInNewConf(next.voters())
                            .setListenersInNewConf(next.listeners())
                            .build());
        } catch (IOException e) {
            writeEntry();
            throw e;
        }
    }

    /**
     * Writes a log entry that changes nothing. If a follower's answer is lost, Ratis 3.3.0 learns the follower's position only
     * from the answer to the next entry. In an idle group, a change of members would wait forever.
     */
    private void writeEntry() {
        var unused = here.files().awaitCurrent();
    }

    /** Creates a client that does not retry. */
    private RaftClient connect(Collection<RaftPeer> servers) {
        return RaftClient.newBuilder()
                .setRaftGroup(RaftGroup.valueOf(id, servers))
                .setProperties(properties)
                .setParameters(parameters)
                .setRetryPolicy(RetryPolicies.noRetry())
                .build();
    }

    /** Returns the root cause. Ratis wraps it in a message about its number of attempts. */
    private static String why(IOException failure) {
        Throwable root = failure;
        while (root.getCause() != null && root.getCause() != root) {
            root = root.getCause();
        }
        if (root instanceof TimeoutIOException || root instanceof TimeoutException) {
            // Ratis's message describes its request.
            return "no answer within " + ANSWER_LIMIT;
        }
        // Netty begins with the name of its function.
        return String.valueOf(root.getMessage()).replaceFirst("^\\w+\\(\\.\\.\\) failed with error\\(-\\d+\\): ", "");
    }

    @Override
    public void close() {
        RaftClient last = client;
        client = null;
        try {
            if (last != null) {
                last.close();
            }
        } catch (IOException e) {
            LOG.warn("{}: the Raft client {} did not close cleanly", here, last.getId(), e);
        }
    }
}
