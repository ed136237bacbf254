package io.filereplication.workaround;

import java.util.Collections;
import java.util.Map;
import java.util.WeakHashMap;
import java.util.function.Function;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.util.ProtoUtils;
import org.jspecify.annotations.Nullable;

/**
 * Keeps a late snapshot request from bringing back former members. Each request carries the leader's configuration, and
 * {@code SnapshotInstallationHandler} adopts and stores it, even if it has rejected the request or has a newer one. The
 * follower can then be elected by members that were removed.
 *
 * <p>The fix passes the request without its configuration unless that is news. Runs inside {@link LateAppendFix}, so
 * neither the term nor the members change meanwhile.
 */
public final class SnapshotConfigurationFix extends SnapshotInterceptor {
    private final Function<RaftGroupId, RaftServer.@Nullable Division> divisions;
    /** The leader's term and the configuration's index of the last request that has passed unchanged. */
    private final Map<RaftServer.Division, TermIndex> passed = Collections.synchronizedMap(new WeakHashMap<>());

    /** {@code divisions} returns null for a group whose requests pass unchanged. */
    public SnapshotConfigurationFix(Function<RaftGroupId, RaftServer.@Nullable Division> divisions) {
        this.divisions = divisions;
    }

    @Override
    protected InstallSnapshotRequestProto onRequest(InstallSnapshotRequestProto request, InterceptedCall<?, ?> call) {
        RaftServer.Division division = divisions.apply(
                ProtoUtils.toRaftGroupId(request.getServerRequest().getRaftGroupId()));
        if (division == null || division.getInfo().getCurrentRole() == null) {
            return request; // The division has not started.
        }
        TermIndex offered = TermIndex.valueOf(
                request.getLeaderTerm(),
                request.getLastRaftConfigurationLogEntryProto().getIndex());
        if (!isNews(offered, division)) {
            return request.toBuilder().clearLastRaftConfigurationLogEntryProto().build();
        }
        passed.put(division, offered);
        return request;
    }

    private boolean isNews(TermIndex offered, RaftServer.Division division) {
        if (offered.getTerm() < division.getInfo().getCurrentTerm()) {
            return false; // The sender is a former leader.
        }
        TermIndex before = passed.get(division);
        if (before != null && before.getTerm() == offered.getTerm() && before.getIndex() > offered.getIndex()) {
            return false; // A later request of this leader has overtaken this one.
        }
        long own = division.getRaftConf().getLogEntryIndex();
        if (own < offered.getIndex()) {
            return true;
        }
        if (own <= division.getInfo().getLastAppliedIndex()) {
            return false; // This server's configuration is committed and stored.
        }
        // A later configuration of another leader was never committed, or this leader would have it too.
        return own == offered.getIndex()
                || !AppendEntriesFix.hasOpenLog(division)
                || !division.getRaftLog().contains(TermIndex.valueOf(offered.getTerm(), own));
    }
}
