package io.filereplication.plugin;

import io.filereplication.GroupId;
import io.filereplication.NodeId;
import io.filereplication.StorageException;
import io.filereplication.fetch.AuthenticatedFetcher;
import io.filereplication.fetch.FetchConfig;
import io.filereplication.fetch.PeerHealth;
import io.filereplication.ids.RaftIds;
import io.filereplication.log.Closer;
import io.filereplication.log.NodeLog;
import io.filereplication.membership.ManifestHistories;
import io.filereplication.membership.SnapshotMembers;
import io.filereplication.metrics.SnapshotMetrics;
import io.filereplication.metrics.SnapshotMetrics.Numbers;
import io.filereplication.rpc.GroupClient;
import io.filereplication.serve.FileServer;
import io.filereplication.shipping.LeaderCheck;
import io.filereplication.shipping.SnapshotParts;
import io.filereplication.snapshot.Histories;
import io.filereplication.snapshot.SnapshotDownload;
import io.filereplication.snapshot.SnapshotDownload.Parts;
import io.filereplication.snapshot.SnapshotStore;
import io.filereplication.store.SnapshotSource;
import io.filereplication.stream.DataStreamServing;
import io.filereplication.stream.DataStreamTransport;
import io.filereplication.time.Scheduler;
import io.filereplication.time.SharedThreads;
import io.filereplication.wire.Credentials;
import java.io.IOException;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.time.InstantSource;
import java.util.Optional;
import java.util.function.UnaryOperator;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftGroupMemberId;
import org.apache.ratis.server.RaftServer;
import org.jspecify.annotations.Nullable;

/**
 * Wires the snapshot transfer of one group. Subclasses supply the parts in which snapshot files and checkpoints differ.
 * Thread-safe.
 */
abstract class GroupTransfer {
    /** Parallel tasks of one group: the download, and the writing or hashing of a new snapshot. */
    private static final int MAX_WORKERS = SnapshotDownload.WORKERS + 1;

    final RaftGroupId group;
    private final SharedParts node;
    private final SharedThreads threads;
    private final DataStreamServing serving;
    private final @Nullable GroupParts replicated;
    private volatile @Nullable SnapshotDownload download;
    private volatile @Nullable FileServer files;

    /** {@code replicated} is null for a group without files. */
    GroupTransfer(
            SharedParts node,
            SharedThreads threads,
            DataStreamServing serving,
            RaftGroupId group,
            @Nullable GroupParts replicated) {
        this.node = node;
        this.threads = threads;
        this.serving = serving;
        this.group = group;
        this.replicated = replicated;
    }

    abstract SnapshotDownload newDownload(Parts parts, SnapshotMembers members);

    abstract SnapshotSource newSource(Parts parts, Histories histories, SnapshotDownload receiving) throws IOException;

    /** The number of snapshots of other members that this process has loaded. */
    abstract long installations();

    void onPartsClosed() {}

    Numbers numbers() {
        SnapshotDownload received = download;
        FileServer sent = files;
        if (received == null || sent == null) {
            return Numbers.NONE;
        }
        Numbers totals = new Numbers(0, received.receivedBytes(), sent.stats().bytes(), installations());
        return download().map(totals::during).orElse(totals);
    }

    /** The present download; empty if this node needs no snapshot. */
    Optional<SnapshotDownload.Progress> download() {
        SnapshotDownload present = download;
        return present == null || !present.isNeeded() ? Optional.empty() : Optional.of(present.progress());
    }

    /**
     * Opens the parts; see {@link SnapshotParts.Opener}. {@code channelOf} is the group from which the id in the
     * messages is derived.
     */
    SnapshotParts open(RaftServer server, Path directory, Path downloaded, GroupId channelOf) throws IOException {
        NodeId self = node.self;
        String name = self + "-" + group + "-snapshots";
        GroupId channel = channelOf.ofSnapshots();
        Closer closer = new Closer(name);
        boolean isOpen = false;
        try {
            Scheduler scheduler = closer.add(threads.newScheduler(name, MAX_WORKERS));
            NodeLog log = NodeLog.of(self, RaftIds.groupId(group), scheduler);
            SnapshotMembers members = new SnapshotMembers(
                    self, group, server, replicated == null ? UnaryOperator.identity() : replicated.members()::where);
            Histories histories = replicated == null
                    ? Histories.NONE
                    : new ManifestHistories(
                            self,
                            replicated.manifest,
                            closer.add(new GroupClient(
                                    self,
                                    group,
                                    members::otherPeers,
                                    node.memberConnections,
                                    node.polls,
                                    scheduler::executeSoon)),
                            replicated.kind());
            LeaderCheck leader = new LeaderCheck(histories, scheduler);
            SecureRandom random = new SecureRandom();
            Credentials credentials = new Credentials(node.secrets, node.clusterName, channelOf, self).ofSnapshots();
            SnapshotStore store = closer.add(SnapshotStore.open(directory, scheduler, InstantSource.system(), log));
            RaftGroupId channelId = RaftGroupId.valueOf(channel.value());
            FetchConfig fetching = node.settings.fetch();
            AuthenticatedFetcher fetcher = closer.add(new AuthenticatedFetcher(
                    credentials,
                    new DataStreamTransport(channelId, members, node.dataConnections),
                    fetching,
                    node.settings.buffers(),
                    node.incoming,
                    new PeerHealth(scheduler),
                    scheduler,
                    random));
            Parts parts = new Parts(store, fetcher, fetcher, leader, downloaded, scheduler, log);
            SnapshotDownload receiving = newDownload(parts, members);
            FileServer sending = closer.add(FileServer.ofSnapshots(
                    credentials, newSource(parts, histories, receiving), members, node.capacity, random));
            serving.add(channel, sending);
            closer.add(() -> serving.remove(channel));
            closer.add(this::onPartsClosed);
            download = receiving;
            files = sending;
            // The metrics of a group with files include those of its snapshots.
            if (replicated == null) {
                SnapshotMetrics metrics = closer.add(
                        new SnapshotMetrics(RaftGroupMemberId.valueOf(server.getId(), group), this::numbers));
                closer.add(node.metrics.add(metrics));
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
