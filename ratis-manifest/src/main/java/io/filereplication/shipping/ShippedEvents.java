package io.filereplication.shipping;

import org.apache.ratis.grpc.metrics.GrpcServerMetrics;
import org.apache.ratis.metrics.MetricRegistries;
import org.apache.ratis.metrics.MetricRegistryInfo;
import org.apache.ratis.metrics.RatisMetricRegistry;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotResult;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.proto.RaftProtos.RaftConfigurationProto;
import org.apache.ratis.proto.RaftProtos.RoleInfoProto;
import org.apache.ratis.protocol.RaftGroupMemberId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.statemachine.StateMachine;

/**
 * Passes the events of Ratis on to the application's state machine. Also counts installations, and reports the removal
 * of the group.
 */
record ShippedEvents(StateMachine own, RaftGroupMemberId self, Runnable onRemoved) implements StateMachine.EventApi {

    @Override
    public void notifySnapshotInstalled(InstallSnapshotResult result, long snapshotIndex, RaftPeer peer) {
        if (result == InstallSnapshotResult.SUCCESS && !peer.getId().equals(self.getPeerId())) {
            countOnLeader();
        }
        own.event().notifySnapshotInstalled(result, snapshotIndex, peer);
    }

    /** Ratis counts only the snapshots that it has streamed itself, and dashboards show that number. */
    private void countOnLeader() {
        for (RatisMetricRegistry registry : MetricRegistries.global().getMetricRegistries()) {
            MetricRegistryInfo info = registry.getMetricRegistryInfo();
            if (info.getPrefix().equals(self.toString())
                    && info.getApplicationName().equals("ratis_grpc")
                    && info.getMetricsComponentName().equals("log_appender")) {
                registry.counter(GrpcServerMetrics.RATIS_GRPC_INSTALL_SNAPSHOT_COUNT)
                        .inc();
            }
        }
    }

    @Override
    public void notifyGroupRemove() {
        onRemoved.run();
        own.event().notifyGroupRemove();
    }

    @Override
    public void notifyLeaderChanged(RaftGroupMemberId member, RaftPeerId leader) {
        own.event().notifyLeaderChanged(member, leader);
    }

    @Override
    public void notifyTermIndexUpdated(long term, long index) {
        own.event().notifyTermIndexUpdated(term, index);
    }

    @Override
    public void notifyConfigurationChanged(long term, long index, RaftConfigurationProto configuration) {
        own.event().notifyConfigurationChanged(term, index, configuration);
    }

    @Override
    public void notifyLogFailed(Throwable cause, LogEntryProto entry) {
        own.event().notifyLogFailed(cause, entry);
    }

    @Override
    @SuppressWarnings("deprecation") // An application may still implement this method.
    public void notifyServerShutdown(RoleInfoProto role) {
        own.event().notifyServerShutdown(role);
    }

    @Override
    public void notifyServerShutdown(RoleInfoProto role, boolean allServer) {
        own.event().notifyServerShutdown(role, allServer);
    }
}
