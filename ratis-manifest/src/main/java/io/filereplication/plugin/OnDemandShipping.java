package io.filereplication.plugin;

import io.filereplication.Checkpoints;
import io.filereplication.GroupId;
import io.filereplication.NodeId;
import io.filereplication.StorageException;
import io.filereplication.client.GroupClient;
import io.filereplication.fetch.AuthenticatedFetcher;
import io.filereplication.fetch.FetchConfig;
import io.filereplication.fetch.PeerHealth;
import io.filereplication.ids.RaftIds;
import io.filereplication.log.Closer;
import io.filereplication.log.NodeLog;
import io.filereplication.membership.SnapshotMembers;
import io.filereplication.metrics.SnapshotMetrics;
import io.filereplication.metrics.SnapshotMetrics.Numbers;
import io.filereplication.serve.FileServer;
import io.filereplication.shipping.Histories;
import io.filereplication.shipping.InstalledCheckpointGate;
import io.filereplication.shipping.LeaderCheck;
import io.filereplication.shipping.OnDemandGroup;
import io.filereplication.shipping.ShippedStateMachine;
import io.filereplication.shipping.SnapshotGate;
import io.filereplication.shipping.SnapshotParts;
import io.filereplication.snapshot.SnapshotDownload;
import io.filereplication.snapshot.SnapshotStore;
import io.filereplication.stream.DataStreamServing;
import io.filereplication.stream.DataStreamTransport;
import io.filereplication.time.Scheduler;
import io.filereplication.time.SharedThreads;
import io.filereplication.wire.Credentials;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.time.InstantSource;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftGroupMemberId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.StateMachine;
import org.apache.ratis.thirdparty.io.grpc.ServerInterceptor;
import org.jspecify.annotations.Nullable;

/** Opens and closes the groups of a server whose state machines write {@link Checkpoints} on demand. Thread-safe. */
final class OnDemandShipping {
    /** Parallel tasks of one group: the download, and a checkpoint. */
    private static final int MAX_WORKERS = SnapshotDownload.WORKERS + 1;

    private final SharedParts node;
    private final SharedThreads threads;
    private final DataStreamServing serving;
    private final Map<RaftGroupId, Group> groups = new ConcurrentHashMap<>();

    OnDemandShipping(SharedParts node, DataStreamServing serving) {
        this.node = node;
        this.threads = new SharedThreads(node.self() + "-checkpoints");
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
        Group group = new Group(server, id, storage, own, checkpoints, replicated);
        boolean isOpen = false;
        try {
            if (groups.putIfAbsent(id, group) != null) {
                throw new IllegalStateException(
                        "The snapshots of group " + id
                                + " are open already: call openSnapshots once in initialize(), and close the result in close()");
            }
            group.shipped.open();
            isOpen = true;
            return new OnDemandSnapshots(group.shipped, group);
        } finally {
            if (!isOpen) {
                Closer.closeQuietly(group);
            }
        }
    }

    /** The state of a group's snapshots; null for a group that is not open. */
    SnapshotShipping.@Nullable State state(RaftGroupId id) {
        return groups.get(id);
    }

    /** The object that downloads a group's checkpoints; null if the group is not open, or if Ratis must get the notifications. */
    @Nullable
    ShippedStateMachine machine(RaftGroupId id) {
        OnDemandGroup group = group(id);
        return group == null || group.collectingNotification() != null ? null : group.machine();
    }

    private @Nullable OnDemandGroup group(RaftGroupId id) {
        Group group = groups.get(id);
        return group == null ? null : group.shipped;
    }

    /** The interceptors that reply to leaders. The last one gets a request first. */
    List<ServerInterceptor> gates() {
        return List.of(
                new InstalledCheckpointGate(this::group),
                new SnapshotGate(this::machine, SnapshotShipping.replyPause(node.properties())));
    }

    private final class Group implements SnapshotShipping.State, Closeable {
        private final RaftGroupId group;
        private final Checkpoints checkpoints;
        private final @Nullable GroupParts replicated;
        private final OnDemandGroup shipped;
        private volatile @Nullable SnapshotDownload download;
        private volatile @Nullable FileServer files;

        Group(
                RaftServer server,
                RaftGroupId group,
                RaftStorage storage,
                StateMachine own,
                Checkpoints checkpoints,
                @Nullable GroupParts replicated) {
            this.group = group;
            this.checkpoints = checkpoints;
            this.replicated = replicated;
            Scheduler installer = threads.newScheduler(node.self() + "-" + group + "-installation", 1);
            NodeLog log = NodeLog.of(node.self(), RaftIds.groupId(group), installer);
            this.shipped = new OnDemandGroup(own, checkpoints, server, group, storage, this::openParts, installer, log);
        }

        @Override
        public Numbers numbers() {
            SnapshotDownload received = download;
            FileServer sent = files;
            if (received == null || sent == null) {
                return Numbers.NONE;
            }
            Numbers totals = new Numbers(
                    0,
                    received.receivedBytes(),
                    sent.stats().bytes(),
                    shipped.machine().installations());
            return download().map(totals::during).orElse(totals);
        }

        @Override
        public Optional<SnapshotDownload.Progress> download() {
            return Optional.ofNullable(download)
                    .filter(SnapshotDownload::isNeeded)
                    .map(SnapshotDownload::progress);
        }

        private SnapshotParts openParts(RaftServer server, Path directory, Path downloaded) throws IOException {
            NodeId self = node.self();
            String name = self + "-" + group + "-checkpoints";
            // An id of their own, so that a state machine that expects the files of a snapshot never gets those of a
            // checkpoint.
            Credentials credentials = new Credentials(
                            node.secrets(),
                            node.clusterName(),
                            RaftIds.groupId(group).ofSnapshots(),
                            self)
                    .ofSnapshots();
            GroupId channel = credentials.group().ofSnapshots();
            Closer closer = new Closer(name);
            boolean isOpen = false;
            try {
                Scheduler scheduler = closer.add(threads.newScheduler(name, MAX_WORKERS));
                NodeLog log = NodeLog.of(self, RaftIds.groupId(group), scheduler);
                SnapshotMembers members = new SnapshotMembers(
                        self,
                        group,
                        server,
                        replicated == null
                                ? List.of()
                                : List.copyOf(replicated.context().settings().addresses()));
                Histories histories = replicated == null
                        ? Histories.NONE
                        : new ManifestHistories(
                                self,
                                replicated.manifest(),
                                closer.add(new GroupClient(
                                        self,
                                        group,
                                        members::otherPeers,
                                        node.properties(),
                                        node.parameters(),
                                        scheduler::executeSoon)),
                                true);
                LeaderCheck leader = new LeaderCheck(histories, scheduler);
                SecureRandom random = new SecureRandom();
                SnapshotStore store = closer.add(SnapshotStore.open(directory, scheduler, InstantSource.system(), log));
                AuthenticatedFetcher fetcher = closer.add(new AuthenticatedFetcher(
                        credentials,
                        new DataStreamTransport(
                                name,
                                RaftGroupId.valueOf(channel.value()),
                                members,
                                node.properties(),
                                node.parameters()),
                        FetchConfig.defaults(),
                        node.incoming(),
                        new PeerHealth(scheduler),
                        scheduler,
                        random));
                SnapshotDownload receiving = SnapshotDownload.onDemand(
                        store,
                        fetcher,
                        fetcher,
                        leader,
                        () -> shipped.leaderLast(members.others()),
                        checkpoints::localDirectories,
                        downloaded,
                        scheduler,
                        log);
                FileServer sending = closer.add(FileServer.ofSnapshots(
                        credentials,
                        shipped.newSource(store, histories, receiving, downloaded, scheduler),
                        members,
                        node.capacity(),
                        random));
                serving.add(channel, sending);
                closer.add(() -> serving.remove(channel));
                download = receiving;
                files = sending;
                // The metrics of a group with files include those of its snapshots.
                if (replicated == null) {
                    closer.add(new SnapshotMetrics(RaftGroupMemberId.valueOf(server.getId(), group), this::numbers));
                }
                // Closed first, so that no task meets a closed store.
                closer.add(scheduler);
                isOpen = true;
                return new SnapshotParts(store, receiving, leader, scheduler, log, members::named, closer::close);
            } catch (StorageException e) {
                throw new IOException("Cannot ship checkpoints of group " + group + ": " + e.getMessage(), e);
            } finally {
                if (!isOpen) {
                    closer.close();
                }
            }
        }

        @Override
        public void close() throws IOException {
            try {
                shipped.close();
            } finally {
                groups.remove(group, this);
            }
        }
    }
}
