package io.filereplication.shipping;

import io.filereplication.workaround.InterceptedCall;
import io.filereplication.workaround.SnapshotInterceptor;
import java.util.function.Function;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto.NotificationProto;
import org.apache.ratis.protocol.RaftGroupId;
import org.jspecify.annotations.Nullable;

/**
 * Lets a leader's notification collect the checkpoint that the application has installed. Runs behind
 * {@link SnapshotGate}, which passes all notifications at that time. Ratis rejects one that names an earlier first
 * entry than the notification that began the installation.
 */
public final class InstalledCheckpointGate extends SnapshotInterceptor {
    private final Function<RaftGroupId, @Nullable OnDemandGroup> groups;

    /** {@code groups} returns null for a group without checkpoints on demand. */
    public InstalledCheckpointGate(Function<RaftGroupId, @Nullable OnDemandGroup> groups) {
        this.groups = groups;
    }

    @Override
    protected InstallSnapshotRequestProto onRequest(InstallSnapshotRequestProto request, InterceptedCall<?, ?> call) {
        OnDemandGroup group = groups.apply(
                RaftGroupId.valueOf(request.getServerRequest().getRaftGroupId().getId()));
        NotificationProto notification =
                group == null || !request.hasNotification() ? null : group.collectingNotification();
        return notification == null
                ? request
                : request.toBuilder().setNotification(notification).build();
    }
}
