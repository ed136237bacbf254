package io.filereplication.workaround;

import java.io.IOException;
import java.util.function.Supplier;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Works around a bug of Ratis 3.3.0 that stops a follower when a leader that is being removed notifies it to install a
 * snapshot. {@code SnapshotInstallationHandler} marks the installation as in progress, searches the leader among the
 * new peers of the notification's configuration, throws, and never resets the mark. The follower then rejects all
 * entries. If the new configuration needs that follower for a quorum, the group commits nothing more.
 *
 * <p>The fix passes the notification without its configuration. The follower still needs the configuration, because its
 * log entry may be inside the snapshot. So Ratis first gets a copy of the notification with an invalid term: it rejects
 * that copy before it sets the mark, logs a warning, and then adopts and stores the configuration, as it does after
 * every notification.
 */
public final class LeavingLeaderFix extends SnapshotInterceptor {
    private static final Logger LOG = LoggerFactory.getLogger(LeavingLeaderFix.class);
    private static final long INVALID_TERM = -1;

    private final Supplier<@Nullable RaftServer> server;

    /**
     * {@code server} returns null until the server is known; until then, the notifications of a leaving leader fail.
     */
    public LeavingLeaderFix(Supplier<@Nullable RaftServer> server) {
        this.server = server;
    }

    @Override
    protected InstallSnapshotRequestProto onRequest(InstallSnapshotRequestProto request, InterceptedCall<?, ?> call) {
        if (!isFromLeavingLeader(request)) {
            return request;
        }
        if (!deliverConfiguration(request)) {
            call.reject("Cannot adopt the leader's configuration yet");
        }
        return request.toBuilder().clearLastRaftConfigurationLogEntryProto().build();
    }

    private static boolean isFromLeavingLeader(InstallSnapshotRequestProto request) {
        ByteString leader = request.getServerRequest().getRequestorId();
        return request.hasNotification()
                && request.hasLastRaftConfigurationLogEntryProto()
                && request.getLastRaftConfigurationLogEntryProto().getConfigurationEntry().getPeersList().stream()
                        .noneMatch(peer -> peer.getId().equals(leader));
    }

    /**
     * Returns true if Ratis has adopted the configuration, or must not adopt it because the sender is a former leader.
     */
    private boolean deliverConfiguration(InstallSnapshotRequestProto request) {
        RaftServer running = server.get();
        if (running == null) {
            return false;
        }
        RaftGroupId group =
                RaftGroupId.valueOf(request.getServerRequest().getRaftGroupId().getId());
        try {
            RaftServer.Division division = running.getDivision(group);
            if (request.getLeaderTerm() < division.getInfo().getCurrentTerm()) {
                return true;
            }
            running.installSnapshot(
                    request.toBuilder().setLeaderTerm(INVALID_TERM).build());
            return division.getRaftConf().getLogEntryIndex()
                    == request.getLastRaftConfigurationLogEntryProto().getIndex();
        } catch (IOException e) {
            LOG.debug("{}: group {} is starting or was removed", running.getId(), group, e);
            return false;
        }
    }
}
