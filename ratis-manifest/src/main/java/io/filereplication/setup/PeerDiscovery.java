package io.filereplication.setup;

import io.filereplication.ids.RaftIds;
import io.filereplication.rpc.AdminClient;
import io.filereplication.stream.AddressBook;
import io.filereplication.workaround.InterceptedCall;
import java.io.IOException;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.apache.ratis.proto.RaftProtos.GroupInfoReplyProto;
import org.apache.ratis.proto.RaftProtos.GroupListRequestProto;
import org.apache.ratis.proto.RaftProtos.RaftPeerProto;
import org.apache.ratis.proto.grpc.AdminProtocolServiceGrpc;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.thirdparty.io.grpc.Metadata;
import org.apache.ratis.thirdparty.io.grpc.ServerCall;
import org.apache.ratis.thirdparty.io.grpc.ServerCallHandler;
import org.apache.ratis.thirdparty.io.grpc.ServerInterceptor;
import org.apache.ratis.util.ProtoUtils;

/**
 * Both ends of two exchanges between servers that need not share a group yet. They use Ratis's administrative requests,
 * because a server without the plugin replies to those without harm and without a stack trace.
 *
 * <ul>
 *   <li>Ratis's group info describes the server as the group's configuration does. This interceptor adds the data
 *       stream address.
 *   <li>A request for the list of groups has a group id that Ratis ignores. The id of a file group with all bits
 *       inverted invites the server into that group.
 * </ul>
 *
 * @param onInvited gets the id of the inviting group, or an id of no group after an ordinary request. Must not block
 */
public record PeerDiscovery(LocalServer local, AddressBook addresses, Consumer<RaftGroupId> onInvited)
        implements ServerInterceptor {

    /** Requests the data stream address of {@code peer} at its Raft address. Blocks. */
    public static String requestAddress(AdminClient admin, RaftPeer peer) throws IOException {
        IOException failure = new IOException("it serves no group");
        for (RaftGroupId group : admin.list(peer)) {
            try {
                RaftPeerProto self = admin.rawInfo(group, peer).getRole().getSelf();
                return reachable(self.getDataStreamAddress(), peer, admin::canResolve);
            } catch (IOException e) {
                // Ratis closes a group that has removed the server, whose other groups go on.
                failure = new IOException(AdminClient.rootCause(e), e);
            }
        }
        throw failure;
    }

    /**
     * A server that listens on all interfaces, or at a name that is unknown here, is reached at the host of its Raft
     * address.
     */
    static String reachable(String reported, RaftPeer peer, Predicate<String> canResolve) throws IOException {
        if (reported.isEmpty()) {
            throw new IOException("it is still starting, or runs without the plugin."
                    + " If this lasts, start it with the plugin, or pass its address to setDataStreamAddresses of"
                    + " the plugin's builder");
        }
        String host = RaftIds.host(reported);
        return host.matches("[\\[\\]0:.]*") || !canResolve.test(reported)
                ? RaftIds.host(peer.getAddress()) + reported.substring(host.length())
                : reported;
    }

    /** Tells {@code peer} that the file group exists, and is about to add it. Blocks. */
    public static void invite(AdminClient admin, RaftGroupId group, RaftPeer peer) throws IOException {
        var _ = admin.list(inverted(group), peer);
    }

    private static RaftGroupId inverted(RaftGroupId group) {
        UUID id = group.getUuid();
        return RaftGroupId.valueOf(new UUID(~id.getMostSignificantBits(), ~id.getLeastSignificantBits()));
    }

    @Override
    public <Q, R> ServerCall.Listener<Q> interceptCall(
            ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> handler) {
        if (!AdminProtocolServiceGrpc.SERVICE_NAME.equals(
                call.getMethodDescriptor().getServiceName())) {
            return handler.startCall(call, headers);
        }
        var replies = InterceptedCall.correctReplies(call, GroupInfoReplyProto.class, this::withAddress);
        return new InterceptedCall<>(replies, headers, handler, (request, intercepted) -> {
            if (request instanceof GroupListRequestProto list) {
                onInvited.accept(
                        inverted(ProtoUtils.toRaftGroupId(list.getRpcRequest().getRaftGroupId())));
            }
            return request;
        });
    }

    private GroupInfoReplyProto withAddress(GroupInfoReplyProto info) {
        RaftServer server = local.get();
        if (server == null || !info.getRole().hasSelf()) {
            return info;
        }
        RaftPeer.Builder self =
                RaftPeer.newBuilder(ProtoUtils.toRaftPeer(info.getRole().getSelf()));
        if (info.getRole().getSelf().equals(server.getPeer().getRaftPeerProto())) {
            // The server is no member yet, so this address is Ratis's guess and not from the application.
            self.setDataStreamAddress("");
        }
        String named = addresses.addressOf(self.build());
        String address = named != null ? named : ServerPorts.listening(server).getDataStreamAddress();
        GroupInfoReplyProto.Builder reply = info.toBuilder();
        reply.getRoleBuilder().getSelfBuilder().setDataStreamAddress(address);
        return reply.build();
    }
}
