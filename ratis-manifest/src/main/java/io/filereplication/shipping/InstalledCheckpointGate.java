package io.filereplication.shipping;

import java.util.function.Function;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto.NotificationProto;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.thirdparty.io.grpc.ForwardingServerCallListener.SimpleForwardingServerCallListener;
import org.apache.ratis.thirdparty.io.grpc.Metadata;
import org.apache.ratis.thirdparty.io.grpc.ServerCall;
import org.apache.ratis.thirdparty.io.grpc.ServerCallHandler;
import org.apache.ratis.thirdparty.io.grpc.ServerInterceptor;
import org.jspecify.annotations.Nullable;

/**
 * Lets a leader's notification collect the checkpoint that the application has installed. Runs behind {@link SnapshotGate}, which passes
 * all notifications at that time. Ratis rejects one that names an earlier first entry than the notification that began the installation.
 */
public final class InstalledCheckpointGate implements ServerInterceptor {
    private final Function<RaftGroupId, @Nullable OnDemandGroup> groups;

    /** {@code groups} returns null for a group without checkpoints on demand. */
    public InstalledCheckpointGate(Function<RaftGroupId, @Nullable OnDemandGroup> groups) {
        this.groups = groups;
    }

    @Override
    public <Q, R> ServerCall.Listener<Q> interceptCall(
            ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> handler) {
        return new SimpleForwardingServerCallListener<>(handler.startCall(call, headers)) {
            @Override
            @SuppressWarnings("unchecked") // The message keeps its type.
            public void onMessage(Q message) {
                super.onMessage(
                        message instanceof InstallSnapshotRequestProto request && request.hasNotification()
                                ? (Q) collecting(request)
                                : message);
            }
        };
    }

    private InstallSnapshotRequestProto collecting(InstallSnapshotRequestProto request) {
        OnDemandGroup group = groups.apply(
                RaftGroupId.valueOf(request.getServerRequest().getRaftGroupId().getId()));
        NotificationProto notification = group == null ? null : group.collectingNotification();
        return notification == null
                ? request
                : request.toBuilder().setNotification(notification).build();
    }
}
