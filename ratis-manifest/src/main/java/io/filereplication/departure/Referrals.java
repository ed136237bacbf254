package io.filereplication.departure;

import io.filereplication.client.AdminClient;
import io.filereplication.setup.FileGroupDirectories;
import java.io.IOException;
import java.nio.file.Files;
import java.util.List;
import java.util.UUID;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.GroupInfoReplyProto;
import org.apache.ratis.proto.RaftProtos.GroupInfoRequestProto;
import org.apache.ratis.proto.RaftProtos.GroupListReplyProto;
import org.apache.ratis.proto.RaftProtos.GroupManagementRequestProto;
import org.apache.ratis.proto.RaftProtos.RaftClientReplyProto;
import org.apache.ratis.proto.RaftProtos.RaftGroupIdProto;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.proto.RaftProtos.RaftRpcReplyProto;
import org.apache.ratis.proto.RaftProtos.RaftRpcRequestProto;
import org.apache.ratis.proto.RaftProtos.SetConfigurationRequestProto;
import org.apache.ratis.proto.grpc.AdminProtocolServiceGrpc;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.thirdparty.io.grpc.ForwardingServerCall.SimpleForwardingServerCall;
import org.apache.ratis.thirdparty.io.grpc.ForwardingServerCallListener.SimpleForwardingServerCallListener;
import org.apache.ratis.thirdparty.io.grpc.Metadata;
import org.apache.ratis.thirdparty.io.grpc.ServerCall;
import org.apache.ratis.thirdparty.io.grpc.ServerCallHandler;
import org.apache.ratis.thirdparty.io.grpc.ServerInterceptor;
import org.apache.ratis.thirdparty.io.grpc.Status;
import org.apache.ratis.util.ProtoUtils;

/**
 * Both ends of two exchanges about a file group that may have left the receiver. A <i>referral</i> names the receiver's
 * {@link KnownServers}, and a <i>recall</i> makes it serve the group again. Both use Ratis's administrative requests
 * with an id that is derived from the file group's, so older releases and servers without the plugin reply without
 * harm. docs/internals/protocol.md has the messages.
 *
 * @param storesApplication gets the id of a file group; see {@link Reply}. May wait for the disk
 * @param onRecalled gets the id of a file group of which this server has a trace, and the voters of the application's
 *     group. Must not block
 * @param beforeRemoval gets the id of a group that a client is about to remove from this server. May wait for the disk
 */
public record Referrals(
        RaftProperties properties,
        Predicate<RaftGroupId> storesApplication,
        BiConsumer<RaftGroupId, List<RaftPeer>> onRecalled,
        Consumer<RaftGroupId> beforeRemoval)
        implements ServerInterceptor {

    /**
     * The reply of one server.
     *
     * @param groups the groups that the server serves
     * @param hasTrace true if the server has stored something of the file group. Always false up to release 0.6.0
     * @param hasLog true if it has committed entries of the file group, even if it does not serve them
     * @param storesApplication true if it has the directory of the application's group, which Ratis opens at each start
     */
    public record Reply(
            List<RaftGroupId> groups,
            boolean hasTrace,
            boolean hasLog,
            boolean storesApplication,
            List<RaftPeer> known) {}

    /** Requests a referral. Blocks. */
    public static Reply request(AdminClient admin, RaftGroupId ofFiles, RaftPeer server) throws IOException {
        RaftGroupId referral = referralId(ofFiles);
        List<RaftGroupId> groups = admin.list(referral, server);
        if (!groups.contains(referral)) {
            return new Reply(groups, false, false, false, List.of());
        }
        GroupInfoReplyProto info = admin.rawInfo(referral, server);
        return new Reply(
                groups,
                true,
                info.getIsRaftStorageHealthy(),
                info.getRole().getRole() == RaftPeerRole.FOLLOWER,
                ProtoUtils.toRaftPeers(info.getGroup().getPeersList()));
    }

    /**
     * Tells a server with a trace that the file group needs it again. Blocks.
     *
     * @param voters those of the application's group, which the server does not know if it ran an earlier release
     */
    public static void recall(AdminClient admin, RaftGroupId ofFiles, RaftPeer server, List<RaftPeer> voters)
            throws IOException {
        admin.setConfiguration(recallId(ofFiles), server, voters);
    }

    /** This function is its own inverse, and so is {@link #recallId}. */
    private static RaftGroupId referralId(RaftGroupId group) {
        UUID id = group.getUuid();
        return RaftGroupId.valueOf(new UUID(~id.getMostSignificantBits(), id.getLeastSignificantBits()));
    }

    private static RaftGroupId recallId(RaftGroupId group) {
        UUID id = group.getUuid();
        return RaftGroupId.valueOf(new UUID(id.getMostSignificantBits(), ~id.getLeastSignificantBits()));
    }

    @Override
    public <Q, R> ServerCall.Listener<Q> interceptCall(
            ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> handler) {
        if (!AdminProtocolServiceGrpc.SERVICE_NAME.equals(
                call.getMethodDescriptor().getServiceName())) {
            return handler.startCall(call, headers);
        }
        ServerCall<Q, R> replies = new SimpleForwardingServerCall<>(call) {
            @Override
            @SuppressWarnings("unchecked") // The reply keeps its type.
            public void sendMessage(R reply) {
                super.sendMessage(reply instanceof GroupListReplyProto list ? (R) withReferralId(list) : reply);
            }
        };
        return new Requests<>(call, handler.startCall(replies, headers));
    }

    private GroupListReplyProto withReferralId(GroupListReplyProto list) {
        RaftGroupIdProto requested = list.getRpcReply().getRaftGroupId();
        return hasTrace(referralId(ProtoUtils.toRaftGroupId(requested)))
                ? list.toBuilder().addGroupId(requested).build()
                : list;
    }

    /** The id of a file group is a name-based UUID, so almost no other request reaches the disk. */
    private boolean hasTrace(RaftGroupId ofFiles) {
        FileGroupDirectories directories = new FileGroupDirectories(ofFiles, properties);
        return FileGroupDirectories.mayBeBeside(ofFiles)
                && (Files.exists(directories.membersFile()) || directories.hasLog());
    }

    private GroupInfoReplyProto referral(RaftRpcRequestProto request) throws IOException {
        FileGroupDirectories directories = new FileGroupDirectories(referralId(groupOf(request)), properties);
        List<RaftPeer> known =
                KnownServers.read(directories).orElse(KnownServers.NONE).servers();
        GroupInfoReplyProto.Builder reply =
                GroupInfoReplyProto.newBuilder().setIsRaftStorageHealthy(directories.hasLog());
        if (storesApplication.test(directories.id())) {
            reply.getRoleBuilder().setRole(RaftPeerRole.FOLLOWER);
        }
        reply.getGroupBuilder().setGroupId(request.getRaftGroupId()).addAllPeers(ProtoUtils.toRaftPeerProtos(known));
        return reply.setRpcReply(successOf(request)).build();
    }

    private static RaftRpcReplyProto successOf(RaftRpcRequestProto request) {
        return RaftRpcReplyProto.newBuilder()
                .setRequestorId(request.getRequestorId())
                .setReplyId(request.getReplyId())
                .setRaftGroupId(request.getRaftGroupId())
                .setCallId(request.getCallId())
                .setSuccess(true)
                .build();
    }

    private static RaftGroupId groupOf(RaftRpcRequestProto request) {
        return ProtoUtils.toRaftGroupId(request.getRaftGroupId());
    }

    /** The events of one call. gRPC calls the methods one after another. */
    private final class Requests<Q, R> extends SimpleForwardingServerCallListener<Q> {
        private final ServerCall<Q, R> call;
        private boolean hasReplied;

        Requests(ServerCall<Q, R> call, ServerCall.Listener<Q> ratis) {
            super(ratis);
            this.call = call;
        }

        @Override
        public void onMessage(Q request) {
            if (request instanceof GroupInfoRequestProto info && hasTrace(referralId(groupOf(info.getRpcRequest())))) {
                sendReferral(info.getRpcRequest());
                return;
            }
            if (request instanceof SetConfigurationRequestProto recall
                    && hasTrace(recallId(groupOf(recall.getRpcRequest())))) {
                acceptRecall(recall);
                return;
            }
            if (request instanceof GroupManagementRequestProto change && change.hasGroupRemove()) {
                beforeRemoval.accept(
                        ProtoUtils.toRaftGroupId(change.getGroupRemove().getGroupId()));
            }
            super.onMessage(request);
        }

        private void sendReferral(RaftRpcRequestProto request) {
            try {
                reply(referral(request));
            } catch (IOException e) {
                close(Status.INTERNAL.withDescription("it cannot read its last known members"));
            }
        }

        private void acceptRecall(SetConfigurationRequestProto recall) {
            List<RaftPeer> voters = recall.getPeersList().stream()
                    .limit(Survey.MAX_SERVERS)
                    .map(ProtoUtils::toRaftPeer)
                    .toList();
            onRecalled.accept(recallId(groupOf(recall.getRpcRequest())), voters);
            reply(RaftClientReplyProto.newBuilder()
                    .setRpcReply(successOf(recall.getRpcRequest()))
                    .build());
        }

        @SuppressWarnings("unchecked") // The caller knows the type of the reply from that of the request.
        private void reply(Object message) {
            call.sendHeaders(new Metadata());
            call.sendMessage((R) message);
            close(Status.OK);
        }

        private void close(Status status) {
            hasReplied = true;
            call.close(status, new Metadata());
        }

        @Override
        public void onHalfClose() {
            if (!hasReplied) {
                super.onHalfClose();
            }
        }
    }
}
