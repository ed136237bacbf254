package io.filereplication.workaround;

import io.filereplication.log.Reasons;
import java.io.IOException;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.WeakHashMap;
import java.util.function.Function;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.util.ProtoUtils;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Adopts the leader's configuration, which each snapshot request carries, in place of Ratis. Ratis then gets the
 * request without it, because {@code SnapshotInstallationHandler} has three bugs:
 *
 * <ul>
 *   <li>It adopts the configuration even if it has rejected the request or has a newer one. The follower can then be
 *       elected by members that were removed.
 *   <li>It stores the configuration through the temporary file of the apply thread, which then closes the group.
 *   <li>It throws if a leader that is being removed sends a notification, and rejects all entries from then on.
 * </ul>
 *
 * <p>Runs inside {@link LateAppendFix}, so neither the term nor the members change meanwhile.
 */
public final class SnapshotConfigurationFix extends SnapshotInterceptor {
    private static final Logger LOG = LoggerFactory.getLogger(SnapshotConfigurationFix.class);

    private final Function<RaftGroupId, RaftServer.@Nullable Division> divisions;
    /** The leader's term and the configuration's index of the last request that was news. */
    private final Map<RaftServer.Division, TermIndex> passed = Collections.synchronizedMap(new WeakHashMap<>());

    /** {@code divisions} returns null for a group that is not known yet. */
    public SnapshotConfigurationFix(Function<RaftGroupId, RaftServer.@Nullable Division> divisions) {
        this.divisions = divisions;
    }

    @Override
    protected InstallSnapshotRequestProto onRequest(InstallSnapshotRequestProto request, InterceptedCall<?, ?> call) {
        if (!request.hasLastRaftConfigurationLogEntryProto()) {
            return request;
        }
        RaftServer.Division division = runningReceiver(request);
        if (division == null) {
            return leaveToRatis(request, call);
        }
        LogEntryProto configuration = request.getLastRaftConfigurationLogEntryProto();
        TermIndex offered = TermIndex.valueOf(request.getLeaderTerm(), configuration.getIndex());
        if (isNews(offered, division)) {
            // The members must be on the disk before the snapshot can replace the log.
            if (!store(configuration, division)) {
                call.reject("Cannot store the leader's configuration");
                return request;
            }
            passed.put(division, offered);
            if (!adopt(configuration, division)) {
                return leaveToRatis(request, call);
            }
        }
        return request.toBuilder().clearLastRaftConfigurationLogEntryProto().build();
    }

    /** The apply thread runs until Ratis has installed the snapshot, and may have stored earlier members meanwhile. */
    @Override
    protected void afterRequest(InstallSnapshotRequestProto request) {
        RaftServer.Division division = runningReceiver(request);
        LogEntryProto configuration = request.getLastRaftConfigurationLogEntryProto();
        TermIndex offered = TermIndex.valueOf(request.getLeaderTerm(), configuration.getIndex());
        // Unlike isNews, this does not ask the state machine, which may be loading the snapshot.
        if (division != null
                && configuration.hasConfigurationEntry()
                && offered.equals(passed.get(division))
                && offered.getTerm() >= division.getInfo().getCurrentTerm()
                && offered.getIndex() == division.getRaftConf().getLogEntryIndex()) {
            var _ = store(configuration, division);
        }
    }

    private RaftServer.@Nullable Division runningReceiver(InstallSnapshotRequestProto request) {
        RaftServer.Division division = divisions.apply(
                ProtoUtils.toRaftGroupId(request.getServerRequest().getRaftGroupId()));
        return division != null && MetadataFix.isOpen(division) ? division : null;
    }

    private static boolean store(LogEntryProto entry, RaftServer.Division division) {
        try {
            ConfigurationFileFix.store(division, entry);
            return true;
        } catch (IOException e) {
            LOG.warn("{}: cannot store the members of a snapshot: {}", division.getMemberId(), Reasons.of(e));
            return false;
        }
    }

    /** Returns false if the private members of Ratis are not as expected. */
    private static boolean adopt(LogEntryProto entry, RaftServer.Division division) {
        boolean isAdopted = PrivateAccess.SNAPSHOT_CONFIGURATION.use(division, ratis -> {
            var _ = ratis.call(ratis.call(division, "getState"), "updateConfiguration", List.of(entry));
        });
        if (isAdopted) {
            division.getStateMachine()
                    .event()
                    .notifyConfigurationChanged(entry.getTerm(), entry.getIndex(), entry.getConfigurationEntry());
        }
        return isAdopted;
    }

    /** Passes the request unchanged, unless it is the notification of a leader that is being removed. */
    private static InstallSnapshotRequestProto leaveToRatis(
            InstallSnapshotRequestProto request, InterceptedCall<?, ?> call) {
        ByteString leader = request.getServerRequest().getRequestorId();
        if (request.hasNotification()
                && request.getLastRaftConfigurationLogEntryProto().getConfigurationEntry().getPeersList().stream()
                        .noneMatch(peer -> peer.getId().equals(leader))) {
            call.reject("Cannot adopt the leader's configuration yet");
        }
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
