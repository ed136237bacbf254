package io.filereplication.plugin;

import static io.filereplication.setup.ServedStateMachine.isInherited;

import io.filereplication.Checkpoints;
import io.filereplication.ids.RaftIds;
import io.filereplication.log.Closer;
import io.filereplication.log.NodeLog;
import io.filereplication.membership.SnapshotMembers;
import io.filereplication.shipping.InstalledCheckpointGate;
import io.filereplication.shipping.OnDemandGroup;
import io.filereplication.shipping.ShippedGroup;
import io.filereplication.shipping.SnapshotGate;
import io.filereplication.shipping.SnapshotParts;
import io.filereplication.snapshot.Histories;
import io.filereplication.snapshot.SnapshotDownload;
import io.filereplication.snapshot.SnapshotDownload.Parts;
import io.filereplication.store.SnapshotSource;
import io.filereplication.stream.DataStreamServing;
import io.filereplication.time.Scheduler;
import io.filereplication.time.SharedThreads;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.ratis.proto.RaftProtos.RoleInfoProto;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.StateMachine;
import org.apache.ratis.thirdparty.io.grpc.ServerInterceptor;
import org.jspecify.annotations.Nullable;

/** Opens and closes the groups of a server whose state machines write {@link Checkpoints} on demand. Thread-safe. */
final class OnDemandShipping {
    private final SharedParts node;
    private final SharedThreads threads;
    private final DataStreamServing serving;
    private final Map<RaftGroupId, Group> groups = new ConcurrentHashMap<>();

    OnDemandShipping(SharedParts node, DataStreamServing serving) {
        this.node = node;
        this.threads = new SharedThreads(node.self + "-checkpoints", node.workerFailure::recordIfOutOfMemory);
        this.serving = serving;
    }

    /** See {@link FileReplicationPlugin#openSnapshots}. {@code replicated} is null for a group without files. */
    OnDemandSnapshots open(
            RaftServer server,
            RaftGroupId id,
            RaftStorage storage,
            StateMachine own,
            Checkpoints checkpoints,
            @Nullable GroupParts replicated)
            throws IOException {
        checkMethods(own);
        Group group = new Group(server, id, storage, own, checkpoints, replicated);
        try {
            if (groups.putIfAbsent(id, group) != null) {
                throw new IllegalStateException(
                        "The snapshots of group " + id
                                + " are open already: call openSnapshots once in initialize(), and close the result in close()");
            }
            group.onDemand.open();
            return new OnDemandSnapshots(group.onDemand, group);
        } catch (Throwable e) {
            Closer.closeQuietly(group);
            throw e;
        }
    }

    /**
     * Without these methods, the first member that needs a snapshot would wait for ever, or stop with a bare exception
     * of Ratis.
     */
    private static void checkMethods(StateMachine own) {
        String name = own.getClass().getName();
        if (isInherited(own.followerEvent(), "notifyInstallSnapshotFromLeader", RoleInfoProto.class, TermIndex.class)) {
            throw new IllegalStateException(
                    name + " would never install a checkpoint: override notifyInstallSnapshotFromLeader,"
                            + " and return snapshots.install(firstTermIndexInLog)");
        }
        if (isInherited(own, "pause") && isInherited(own, "getLifeCycleState")) {
            throw new IllegalStateException(
                    "Ratis would close " + name + " after its first installation: override pause() to"
                            + " go to PAUSED, and reinitialize() to go back to RUNNING");
        }
    }

    /** Closes the groups that the application has left open. */
    void close() {
        groups.values().forEach(Closer::closeQuietly);
    }

    /** The state of a group's snapshots; null for a group that is not open. */
    @Nullable
    GroupTransfer state(RaftGroupId id) {
        return groups.get(id);
    }

    /**
     * The object that downloads a group's checkpoints; null if the group is not open, or if Ratis must get the
     * notifications.
     */
    @Nullable
    ShippedGroup shipped(RaftGroupId id) {
        OnDemandGroup group = group(id);
        return group == null || group.collectingNotification() != null ? null : group.shipped();
    }

    private @Nullable OnDemandGroup group(RaftGroupId id) {
        Group group = groups.get(id);
        return group == null ? null : group.onDemand;
    }

    /** The interceptors that reply to leaders. The last one gets a request first. */
    List<ServerInterceptor> gates() {
        return List.of(
                new InstalledCheckpointGate(this::group),
                new SnapshotGate(this::shipped, SnapshotGate.replyPause(node.properties)));
    }

    private final class Group extends GroupTransfer implements Closeable {
        private final Checkpoints checkpoints;
        private final OnDemandGroup onDemand;

        Group(
                RaftServer server,
                RaftGroupId group,
                RaftStorage storage,
                StateMachine own,
                Checkpoints checkpoints,
                @Nullable GroupParts replicated) {
            super(node, threads, serving, group, replicated);
            this.checkpoints = checkpoints;
            Scheduler installer = threads.newScheduler(node.self + "-" + group + "-installation", 1);
            NodeLog log = NodeLog.of(node.self, RaftIds.groupId(group), installer);
            this.onDemand =
                    new OnDemandGroup(own, checkpoints, server, group, storage, this::openParts, installer, log);
        }

        private SnapshotParts openParts(RaftServer server, Path directory, Path downloaded) throws IOException {
            // An id of their own, so that a state machine that expects the files of a snapshot never gets a checkpoint.
            return open(server, directory, downloaded, RaftIds.groupId(group).ofSnapshots());
        }

        @Override
        SnapshotDownload newDownload(Parts parts, SnapshotMembers members) {
            return SnapshotDownload.onDemand(
                    parts, () -> onDemand.leaderLast(members.others()), checkpoints::localDirectories);
        }

        @Override
        SnapshotSource newSource(Parts parts, Histories histories, SnapshotDownload receiving) throws IOException {
            return onDemand.newSource(parts.store(), histories, receiving, parts.target(), parts.scheduler());
        }

        @Override
        long installations() {
            return onDemand.shipped().installations();
        }

        @Override
        public void close() {
            try {
                onDemand.close();
            } finally {
                groups.remove(group, this);
            }
        }
    }
}
