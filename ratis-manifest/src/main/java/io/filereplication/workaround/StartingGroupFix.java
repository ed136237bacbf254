package io.filereplication.workaround;

import java.io.IOException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.util.ProtoUtils;
import org.jspecify.annotations.Nullable;

/**
 * Works around a race of Ratis that fails the addition of a group to a running server. A leader's request to install a
 * snapshot makes a starting group a follower, and the start then throws. The group's directory stays locked, so each
 * further attempt fails too.
 *
 * <p>The fix rejects such requests until the group has started, as Ratis does for log entries. It also rejects those
 * for a missing group, which could be added before Ratis sees the request.
 */
public final class StartingGroupFix extends SnapshotInterceptor {
    private final Supplier<@Nullable RaftServer> server;
    private final BooleanSupplier isServerExpected;

    /**
     * {@code server} returns null until the server is known. Until then, requests are rejected only while
     * {@code isServerExpected}, because a program may wait for its snapshot before it names the server.
     */
    public StartingGroupFix(Supplier<@Nullable RaftServer> server, BooleanSupplier isServerExpected) {
        this.server = server;
        this.isServerExpected = isServerExpected;
    }

    @Override
    protected InstallSnapshotRequestProto onRequest(InstallSnapshotRequestProto request, InterceptedCall<?, ?> call) {
        RaftServer known = server.get();
        RaftGroupId group = ProtoUtils.toRaftGroupId(request.getServerRequest().getRaftGroupId());
        if (known == null) {
            if (isServerExpected.getAsBoolean()) {
                call.reject(group + " accepts no snapshot while a state machine is being initialized");
            }
        } else if (!known.getLifeCycleState().isClosingOrClosed() && !hasStarted(known, group)) {
            call.reject(group + " is missing or still starting on " + known.getId());
        }
        return request;
    }

    /** The public state cannot tell, because a group without members stays {@code STARTING} until it gets entries. */
    private static boolean hasStarted(RaftServer server, RaftGroupId group) {
        RaftServer.Division division;
        try {
            division = server.getDivision(group);
        } catch (IOException e) {
            return false;
        }
        AtomicBoolean isComplete = new AtomicBoolean();
        boolean isKnown = PrivateAccess.GROUP_START.use(
                division, ratis -> isComplete.set(((AtomicBoolean) ratis.call(division, "startComplete")).get()));
        return !isKnown || isComplete.get();
    }
}
