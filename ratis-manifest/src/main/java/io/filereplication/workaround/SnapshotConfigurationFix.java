package io.filereplication.workaround;

import java.util.function.Function;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;
import org.jspecify.annotations.Nullable;

/**
 * Works around a race of Ratis 3.3.0 that closes a follower's group while it installs a snapshot. After each request,
 * {@code SnapshotInstallationHandler} removes the configuration that the request names, and adds it again without a
 * lock. In between, a group that the server has found on its disk has no members. If the election timeout expires just
 * then, the follower concludes that it was removed.
 *
 * <p>The fix passes the request without its configuration if the follower has already applied, and thus stored, it.
 */
public final class SnapshotConfigurationFix extends SnapshotInterceptor {
    private final Function<RaftGroupId, RaftServer.@Nullable Division> divisions;

    /** {@code divisions} returns null for a group whose requests pass unchanged. */
    public SnapshotConfigurationFix(Function<RaftGroupId, RaftServer.@Nullable Division> divisions) {
        this.divisions = divisions;
    }

    @Override
    protected InstallSnapshotRequestProto onRequest(InstallSnapshotRequestProto request, InterceptedCall<?, ?> call) {
        RaftServer.Division division = divisions.apply(
                RaftGroupId.valueOf(request.getServerRequest().getRaftGroupId().getId()));
        long index = request.getLastRaftConfigurationLogEntryProto().getIndex();
        boolean isApplied = division != null
                && division.getInfo().getCurrentRole() != null // The division has started.
                && division.getRaftConf().getLogEntryIndex() == index
                && division.getInfo().getLastAppliedIndex() >= index;
        return isApplied
                ? request.toBuilder().clearLastRaftConfigurationLogEntryProto().build()
                : request;
    }
}
