package io.filereplication.plugin;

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
import io.filereplication.shipping.LeaderCheck;
import io.filereplication.shipping.OwnTransfer;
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
import java.io.IOException;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.time.Duration;
import java.time.InstantSource;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftGroupMemberId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.statemachine.StateMachine;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Brings the snapshots of all state machines of a server to its other members. Thread-safe. */
final class SnapshotShipping {
    private static final Logger LOG = LoggerFactory.getLogger(SnapshotShipping.class);

    /** Parallel tasks of one group: the download, and the hashing of new snapshots. */
    private static final int MAX_WORKERS = SnapshotDownload.WORKERS + 1;

    private final SharedParts node;
    private final RaftProperties applications;
    private final SharedThreads threads;
    private final DataStreamServing serving;
    private final Consumer<RaftServer> onServer;
    private final Map<RaftGroupId, Group> groups = new ConcurrentHashMap<>();

    /**
     * Creates an object without groups.
     *
     * @param applications the application's own properties, which it may change until it builds the server
     * @param onServer is called when the server opens a group
     */
    SnapshotShipping(
            SharedParts node, RaftProperties applications, DataStreamServing serving, Consumer<RaftServer> onServer) {
        this.node = node;
        this.applications = applications;
        this.threads = new SharedThreads(node.self() + "-snapshots");
        this.serving = serving;
        this.onServer = onServer;
    }

    /**
     * Returns a state machine for Ratis that ships the snapshots of {@code own}, or {@code own} itself if it has a transfer of its own.
     * {@code replicated} is null for a group without files.
     */
    StateMachine ship(RaftGroupId id, StateMachine own, @Nullable GroupParts replicated) {
        if (OwnTransfer.isInCharge(own, applications)) {
            LOG.warn(
                    "{}: shipSnapshots() leaves the snapshots of {} to {}, because the application has set {} to false and"
                            + " implements notifyInstallSnapshotFromLeader. If the files of getLatestSnapshot() are the complete"
                            + " state, leave that setting out, and the plugin transfers them",
                    node.self(),
                    id,
                    own.getClass().getName(),
                    RaftServerConfigKeys.Log.Appender.INSTALL_SNAPSHOT_ENABLED_KEY);
            return own;
        }
        Group group = new Group(id, own, replicated);
        groups.put(id, group);
        return group.machine;
    }

    /** The state of a group's snapshots; null for a group that the server does not have. */
    @Nullable
    State state(RaftGroupId id) {
        return groups.get(id);
    }

    private @Nullable ShippedStateMachine machine(RaftGroupId id) {
        Group group = groups.get(id);
        return group == null ? null : group.machine;
    }

    /** The interceptor that replies to leaders. */
    SnapshotGate gate() {
        return new SnapshotGate(this::machine, replyPause(node.properties()));
    }

    /** The delay of a reply to a leader that would repeat its request at once. The leader sends no heartbeat meanwhile. */
    static Duration replyPause(RaftProperties properties) {
        long heartbeatMillis = RaftServerConfigKeys.Rpc.timeoutMin(properties).toLong(TimeUnit.MILLISECONDS) / 2;
        return Duration.ofMillis(Math.max(1, Math.min(500, heartbeatMillis / 2)));
    }

    /** How the snapshots of a group travel at the moment. */
    interface State {
        /** The state of a group whose snapshots Ratis transfers. */
        State NOT_SHIPPED = new State() {
            @Override
            public Numbers numbers() {
                return Numbers.NONE;
            }

            @Override
            public Optional<SnapshotDownload.Progress> download() {
                return Optional.empty();
            }
        };

        Numbers numbers();

        /** The present download; empty if this node needs no snapshot. */
        Optional<SnapshotDownload.Progress> download();
    }

    /** One group, from the moment when Ratis requests its state machine until Ratis closes it. */
    private final class Group implements State {
        private final RaftGroupId group;
        private final @Nullable GroupParts replicated;
        private final ShippedStateMachine machine;
        private volatile @Nullable SnapshotDownload download;
        private volatile @Nullable FileServer files;

        Group(RaftGroupId group, StateMachine own, @Nullable GroupParts replicated) {
            this.group = group;
            this.replicated = replicated;
            this.machine = new ShippedStateMachine(
                    own, group, this::open, RaftServerConfigKeys.Snapshot.autoTriggerThreshold(node.properties()));
        }

        @Override
        public Numbers numbers() {
            SnapshotDownload received = download;
            FileServer sent = files;
            if (received == null || sent == null) {
                return Numbers.NONE;
            }
            Numbers totals =
                    new Numbers(0, received.receivedBytes(), sent.stats().bytes(), machine.installations());
            return download().map(totals::during).orElse(totals);
        }

        @Override
        public Optional<SnapshotDownload.Progress> download() {
            SnapshotDownload present = download;
            return present == null || !present.isNeeded() ? Optional.empty() : Optional.of(present.progress());
        }

        private SnapshotParts open(RaftServer server, Path directory, Path downloaded) throws IOException {
            onServer.accept(server);
            NodeId self = node.self();
            String name = self + "-" + group + "-snapshots";
            GroupId id = RaftIds.groupId(group);
            Closer closer = new Closer(name);
            boolean isOpen = false;
            try {
                Scheduler scheduler = closer.add(threads.newScheduler(name, MAX_WORKERS));
                NodeLog log = NodeLog.of(self, id, scheduler);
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
                                !replicated.hasStateMachine());
                LeaderCheck leader = new LeaderCheck(histories, scheduler);
                SecureRandom random = new SecureRandom();
                Credentials credentials = new Credentials(node.secrets(), node.clusterName(), id, self).ofSnapshots();
                SnapshotStore store = closer.add(SnapshotStore.open(directory, scheduler, InstantSource.system(), log));
                AuthenticatedFetcher fetcher = closer.add(new AuthenticatedFetcher(
                        credentials,
                        new DataStreamTransport(
                                name,
                                RaftGroupId.valueOf(id.ofSnapshots().value()),
                                members,
                                node.properties(),
                                node.parameters()),
                        FetchConfig.defaults(),
                        node.incoming(),
                        new PeerHealth(scheduler),
                        scheduler,
                        random));
                SnapshotDownload receiving = new SnapshotDownload(
                        store, fetcher, fetcher, leader, members::others, downloaded, scheduler, log);
                FileServer sending = closer.add(FileServer.ofSnapshots(
                        credentials, store.ofHistory(histories::own), members, node.capacity(), random));
                serving.add(id.ofSnapshots(), sending);
                closer.add(() -> serving.remove(id.ofSnapshots()));
                closer.add(() -> groups.remove(group, this));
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
                throw new IOException("Cannot ship snapshots of group " + group + ": " + e.getMessage(), e);
            } finally {
                if (!isOpen) {
                    closer.close();
                }
            }
        }
    }
}
