package io.filereplication.plugin;

import io.filereplication.FileEvents;
import io.filereplication.FileReplication;
import io.filereplication.Internal;
import io.filereplication.NodeId;
import io.filereplication.PeerResolver;
import io.filereplication.Problem;
import io.filereplication.ReplicationFilter;
import io.filereplication.ids.RaftIds;
import io.filereplication.membership.Enrollment;
import io.filereplication.membership.Participation;
import io.filereplication.membership.Standing;
import io.filereplication.metrics.GroupMetrics;
import io.filereplication.metrics.PrometheusText;
import io.filereplication.recovery.Survivor;
import io.filereplication.serve.ServeCapacity;
import io.filereplication.setup.PeerAddresses;
import io.filereplication.setup.RaftDirectories;
import io.filereplication.setup.RatisVersion;
import io.filereplication.setup.ServerPorts;
import io.filereplication.time.BandwidthLimits;
import io.filereplication.wire.ClusterSecrets;
import io.filereplication.workaround.JvmExit;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.UnaryOperator;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.thirdparty.io.netty.channel.epoll.Epoll;
import org.apache.ratis.util.NetUtils;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A complete node: a Ratis server with one group, and file replication in it.
 *
 * <p>{@link Builder#build()} checks all settings and opens the storage. {@link #start()} listens and begins to work. If
 * either fails, nothing stays running. Thread-safe: if two threads start or close the node at once, the second waits
 * for the first.
 */
public final class FileReplicationNode implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(FileReplicationNode.class);

    /** This node, with the addresses that it listens on. */
    private final RaftPeer listening;

    private final Collection<RaftPeer> addresses;
    private final OwnedServer owned;
    private final FileReplicationPlugin plugin;
    /** The plugin's only group. Its information stays available after the node is closed. */
    private final ReplicatedGroup replicated;

    private final Participation participation;
    private final GroupRaft raft;
    private final GroupMetrics metrics;

    private FileReplicationNode(
            RaftPeer listening, Collection<RaftPeer> addresses, RaftGroupId group, OwnedServer owned) {
        this.listening = listening;
        this.addresses = addresses;
        this.owned = owned;
        this.plugin = owned.plugin;
        this.replicated = plugin.group(group);
        GroupParts parts = replicated.parts();
        this.participation = parts.participation();
        this.raft = parts.raft;
        this.metrics = parts.status.metrics;
    }

    /** Throws {@link IllegalStateException} if the class path has a version of Ratis that is too old. */
    public static Builder newBuilder() {
        RatisVersion.check();
        return new Builder();
    }

    /**
     * Starts the server, serving and pulling. If the start fails, the node is closed. Idempotent.
     *
     * <p>Before a bootstrap, the node queries the other listed members, after this method has returned. If one of them
     * already has the group without this node, then this node takes part in nothing, and {@link #refusal} says why.
     * Members that do not reply delay the decision by 30 s. If a member has the group with this node, but no leader,
     * the decision waits for a leader.
     *
     * <p>A node whose Raft directory is older than it was does not vote until a leader has brought it up to date. Its
     * status says so.
     *
     * @throws IllegalStateException after {@link #close()}, or after a failed start
     */
    public void start() throws IOException {
        owned.start(this::beforeStart, this::afterStart);
    }

    private void beforeStart() throws IOException {
        ServerPorts.requireFree("address", listening.getAddress());
        // Ratis keeps the first address that it learns of a member, so these must come before the addresses in its log.
        server().getServerRpc().addRaftPeers(addresses);
        JvmExit.disable();
    }

    private void afterStart() throws IOException {
        raft.beginJoining();
        LOG.info(
                "{}: replicates files; listens at {} for Raft and at {} for files",
                this,
                listening.getAddress(),
                listening.getDataStreamAddress());
    }

    /**
     * The reason why this node takes part in nothing, with the way out. Another start with the same settings does not
     * help. Empty if the node takes part in the group, also after the group has added it, or has not decided yet.
     */
    public Optional<String> refusal() {
        return refused().map(Refusal::sentence);
    }

    /**
     * Why a node takes part in nothing.
     *
     * @param sentence the reason, with the way out
     * @param canJoin true if only the group does not know the node yet. Then the node can join: build it again without
     *     members in its group, and with {@link Builder#setJoining}. False: the node has lost its log or a part of it,
     *     and needs a new id and an empty Raft directory
     * @param details the reason with its code and facts
     */
    public record Refusal(String sentence, boolean canJoin, Problem details) {
        /** A refusal without a code. */
        public Refusal(String sentence, boolean canJoin) {
            this(sentence, canJoin, Problem.Code.UNKNOWN.problem(sentence));
        }
    }

    /** Like {@link #refusal}, for programs. */
    public Optional<Refusal> refused() {
        Standing standing = participation.standing();
        return Optional.ofNullable(standing.isRejected() ? standing.problem() : null)
                .map(why -> new Refusal(why.sentence(), standing.is(Standing.Kind.ABSENT), why));
    }

    /** Everything about the group of this node: files, readiness, statistics, pausing. */
    public ReplicatedGroup group() {
        return replicated;
    }

    /** The group's files, as seen from this node. Short for {@code group().files()}. */
    public FileReplication files() {
        return replicated.files();
    }

    /** The resources that serving uses now. */
    @Internal
    public ServeCapacity.Usage serveUsage() {
        return plugin.serveUsage();
    }

    /** See {@link FileReplicationPlugin#limitIncoming}. */
    public void limitIncoming(OptionalLong all, OptionalLong eachPeer) {
        plugin.limitIncoming(all, eachPeer);
    }

    /** See {@link FileReplicationPlugin#limitOutgoing}. */
    public void limitOutgoing(OptionalLong all, OptionalLong eachPeer) {
        plugin.limitOutgoing(all, eachPeer);
    }

    /** The metrics in Prometheus's text format 0.0.4. They are also in Ratis's registries. Never blocks. */
    public String prometheusMetrics() {
        return PrometheusText.of(List.of(metrics));
    }

    /**
     * Bandwidth limits for receiving from peers.
     *
     * @deprecated an implementation type. Use {@link #limitIncoming}
     */
    @Deprecated
    @Internal
    public BandwidthLimits<NodeId> incoming() {
        return plugin.incoming();
    }

    /**
     * Bandwidth limits for sending to peers.
     *
     * @deprecated an implementation type. Use {@link #limitOutgoing}
     */
    @Deprecated
    @Internal
    public BandwidthLimits<NodeId> outgoing() {
        return plugin.outgoing();
    }

    /**
     * The ids of the secrets that this node uses now, the primary first. A step of a rotation is complete on this node
     * when the new ids appear here.
     */
    public List<String> secretIds() {
        return plugin.secretIds();
    }

    FileReplicationPlugin plugin() {
        return plugin;
    }

    /** The underlying Ratis server. */
    public RaftServer server() {
        return owned.server;
    }

    /**
     * Stops serving and pulling, closes the storage, and stops the server. Idempotent, and safe before
     * {@link #start()}. A callback of {@link FileEvents} may call this method, which neither interrupts callbacks nor
     * waits for them.
     */
    @Override
    public void close() {
        owned.close();
    }

    /** The prefix of log lines. */
    @Override
    public String toString() {
        return owned.toString();
    }

    /** Collects and checks settings. Not thread-safe. */
    public static final class Builder {
        private @Nullable RaftPeer peer;
        private @Nullable RaftGroup group;
        private @Nullable Collection<RaftPeer> addresses;
        private @Nullable Path storageRoot;
        private @Nullable Path raftDirectory;
        private @Nullable ClusterSecrets secrets;
        private String clusterName = "";
        private RaftProperties properties = new RaftProperties();
        private Parameters parameters = new Parameters();
        private ReplicationFilter filter = ReplicationFilter.ALL;
        private int copies;
        private FileEvents events = FileEvents.NONE;
        private UnaryOperator<PeerResolver> resolver = UnaryOperator.identity();
        private Duration bootstrapTimeout = Enrollment.DEFAULT_TIMEOUT;
        private boolean joins;
        private boolean hasSecretTls;

        private Builder() {}

        /**
         * Sets this node's id and the addresses at which other members reach it: {@code address} for Raft and
         * {@code dataStreamAddress} for files. The node also listens there, unless {@code raft.grpc.server.host} and
         * {@code .port}, or {@code raft.netty.dataStream.host} and {@code .port}, name other addresses.
         *
         * <p>With the startup role {@code LISTENER}, the node joins as a listener: it gets every file, but does not
         * vote or count as a holder. Give it a group without members. A member keeps its role until it is removed.
         */
        public Builder setPeer(RaftPeer self) {
            peer = Objects.requireNonNull(self, "peer");
            return this;
        }

        /**
         * Sets the group and its first members. A node that joins an existing group gets the group without peers. Add
         * it with {@link MemberChange#add} when it runs, or use {@link #setJoining}.
         */
        public Builder setGroup(RaftGroup members) {
            group = Objects.requireNonNull(members, "group");
            return this;
        }

        /**
         * Sets the addresses at which this node reaches the members. The default is the addresses in the given group.
         * These addresses take precedence over those in the group's configuration, which date from the last change of
         * members. The next change of members stores the new addresses. So if members have moved, start each node with
         * the new addresses, and the group works again.
         */
        public Builder setAddresses(Collection<RaftPeer> members) {
            addresses = List.copyOf(members);
            return this;
        }

        /**
         * Sets the directory for the files. It is created if it does not exist, and must not be inside the Raft
         * directory.
         */
        public Builder setStorageRoot(Path directory) {
            storageRoot = Objects.requireNonNull(directory, "storageRoot");
            return this;
        }

        /** Sets the directory for the Raft log and snapshots. */
        public Builder setRaftDirectory(Path directory) {
            raftDirectory = Objects.requireNonNull(directory, "raftDirectory");
            return this;
        }

        /** The secret that all members share. */
        public Builder setSecrets(ClusterSecrets shared) {
            secrets = Objects.requireNonNull(shared, "secrets");
            return this;
        }

        /**
         * Protects both ports with mutual TLS from the secret, as {@link FileReplicationPlugin.Builder#tlsFromSecret}
         * describes. A node that listens beyond loopback does so without this call, unless it has a {@code TlsConf} or
         * {@code file.replication.insecure.network}. Your own {@code RaftClient} needs
         * {@link FileReplicationPlugin#tlsParameters}.
         */
        public Builder tlsFromSecret() {
            hasSecretTls = true;
            return this;
        }

        /** Sets a name that distinguishes clusters with the same secret. Empty by default. */
        public Builder setClusterName(String name) {
            clusterName = Objects.requireNonNull(name, "clusterName");
            return this;
        }

        /** Sets the settings of Ratis and of {@link FileReplicationConfigKeys}. {@link #build()} copies them. */
        public Builder setProperties(RaftProperties settings) {
            properties = Objects.requireNonNull(settings, "properties");
            return this;
        }

        /**
         * Sets objects for Ratis, such as a {@code TlsConf}. The node does not change them, so several nodes can share
         * them.
         */
        public Builder setParameters(@Nullable Parameters objects) {
            parameters = Objects.requireNonNullElseGet(objects, Parameters::new);
            return this;
        }

        /** Sets the filter that selects the files for this node. Default: all files. */
        public Builder setFilter(ReplicationFilter wanted) {
            filter = Objects.requireNonNull(wanted, "filter");
            return this;
        }

        /** Sets the default number of voters that hold a file before it is registered. Default: a majority. */
        public Builder setCopies(int least) {
            copies = least;
            return this;
        }

        /** Sets the listener for changes of this node's files. */
        public Builder setEvents(FileEvents listener) {
            events = Objects.requireNonNull(listener, "events");
            return this;
        }

        /**
         * Sets from which peers a file is fetched, and in which order. {@code made} gets the default resolver, which
         * tries the origin first.
         */
        public Builder setResolver(UnaryOperator<PeerResolver> made) {
            resolver = Objects.requireNonNull(made, "resolver");
            return this;
        }

        /**
         * Lets this node join a group that exists already. If {@link #setGroup} has no members, the node sends join
         * requests to those of {@link #setAddresses}, which add it if it proves the secret. If {@link #setGroup} has
         * members, they bootstrap the group only after each of them has replied that it has no group yet. A node that
         * was removed joins again at its next start. Default: an operator or a program adds the node.
         */
        public Builder setJoining(boolean joining) {
            joins = joining;
            return this;
        }

        /** Sets how long the bootstrap waits for members that do not reply. */
        Builder setBootstrapTimeout(Duration limit) {
            bootstrapTimeout = limit;
            return this;
        }

        /**
         * Checks the settings, opens the storage and builds the server. Only the data stream port is open afterwards,
         * because Ratis binds it while the server is built.
         *
         * @throws IllegalArgumentException if a part is missing or a setting is invalid; the message names it
         * @throws IOException if the storage or a port cannot be used
         */
        public FileReplicationNode build() throws IOException {
            RaftPeer self = FileReplicationPlugin.Builder.given("this node's peer: setPeer", peer);
            RaftGroup members = FileReplicationPlugin.Builder.given("a group: setGroup", group);
            Path storage = FileReplicationPlugin.Builder.given("a directory for files: setStorageRoot", storageRoot);
            Path raft = FileReplicationPlugin.Builder.given("a directory for Raft: setRaftDirectory", raftDirectory);
            PeerAddresses.requireComplete(self);
            PeerAddresses.requireComplete(members);
            Collection<RaftPeer> known = addresses == null ? members.getPeers() : addresses;
            known.forEach(PeerAddresses::requireComplete);
            RaftPeer listening = ServerPorts.listening(self, properties);
            PeerAddresses.requireKnownHosts(listening);
            boolean isTrusted = FileReplicationConfigKeys.insecureNetwork(properties, ignored -> {});
            boolean usesSecretTls =
                    hasSecretTls || ServerPorts.needsSecretTls(listening, properties, parameters, isTrusted);
            RaftProperties settings = serverProperties(listening, raft);
            ServerPorts.requireFree(listening, settings, parameters);
            RaftDirectories.requireNoForeignGroup(raft, members.getGroupId(), settings);
            Enrollment enrollment = new Enrollment(self, members, joins, bootstrapTimeout, raft.resolve("joining"));
            FileReplicationPlugin.Builder builder = FileReplicationPlugin.newBuilder()
                    .setClusterName(clusterName)
                    .setEnrollment(enrollment)
                    .addGroup(GroupSettings.of(members.getGroupId(), storage)
                            .withFilter(filter)
                            .withCopies(copies)
                            .withEvents(events)
                            .withResolver(resolver)
                            .withAddresses(known));
            if (ServerPorts.isOnGrpc(settings, parameters)) {
                builder.shipSnapshots();
            }
            if (usesSecretTls) {
                builder.tlsFromSecret();
            }
            if (secrets != null) {
                builder.setSecrets(secrets);
            }
            RaftServer.Builder server = RaftServer.newBuilder()
                    .setGroup(enrollment.groupOfServer())
                    .setOption(RaftStorage.StartupOption.RECOVER);
            RaftGroupId id = members.getGroupId();
            String name = self.getId() + "@" + id;
            OwnedServer owned =
                    new OwnedServer(name, self.getId(), settings, parameters, builder, server, /* groups= */ null);
            return new FileReplicationNode(listening, known, id, owned);
        }

        /** Reports what {@link #recover()} would begin with, and changes nothing. Has the same requirements. */
        public RecoveryReport previewRecovery() throws IOException {
            return recover(false);
        }

        /**
         * Makes this stopped node the only member of its group, after the quorum was lost for good. The group keeps the
         * manifest of this node under a new history, so former members can join only without their logs. Changes that
         * this node never received are lost. Recover one member only, then {@link #build()} it with the same settings.
         *
         * <p>Needs the peer, the group and both directories, and opens no port. Durable on return. After a crash, the
         * node starts with either the old or the new log. The old log is moved aside, not deleted.
         *
         * <p>To recover a file group of your own server, create a builder only for this call. Give it {@link #setPeer},
         * {@link #setGroup} with the file group's id, {@link #setStorageRoot}, {@link #setRaftDirectory} with the
         * server's storage directory, and {@link #setFilter} if you have a filter. Then start your server as before.
         *
         * @throws IOException if the node is running, has nothing to recover, or needs a newer build
         */
        public RecoveryReport recover() throws IOException {
            return recover(true);
        }

        private RecoveryReport recover(boolean force) throws IOException {
            try (Survivor survivor = survivor()) {
                return new RecoveryReport(
                        survivor.recover(filter, RaftServerConfigKeys.Log.Appender.bufferByteLimit(properties), force));
            }
        }

        private Survivor survivor() {
            RaftGroup members = FileReplicationPlugin.Builder.given("a group: setGroup", group);
            return new Survivor(
                    FileReplicationPlugin.Builder.given("this node's peer: setPeer", peer),
                    RaftIds.groupId(members.getGroupId()),
                    FileReplicationPlugin.Builder.given("a directory for files: setStorageRoot", storageRoot),
                    FileReplicationPlugin.Builder.given("a directory for Raft: setRaftDirectory", raftDirectory));
        }

        /** Returns the user's properties, plus defaults that a node needs. */
        private RaftProperties serverProperties(RaftPeer listening, Path raft) {
            RaftProperties settings = OwnedServer.ownProperties(properties);
            RaftDirectories.requireOnly(settings, raft);
            RaftServerConfigKeys.setStorageDir(settings, List.of(raft.toFile()));
            InetSocketAddress address = NetUtils.createSocketAddr(listening.getAddress());
            GrpcConfigKeys.Server.setHost(settings, address.getHostString());
            GrpcConfigKeys.Server.setPort(settings, address.getPort());
            InetSocketAddress stream = NetUtils.createSocketAddr(listening.getDataStreamAddress());
            NettyConfigKeys.DataStream.setHost(settings, stream.getHostString());
            NettyConfigKeys.DataStream.setPort(settings, stream.getPort());
            FileReplicationConfigKeys.applyRecommended(settings);
            // A leader of Ratis 3.3.0 spins between two heartbeats to an unreachable member, until that counts as slow.
            // Idle members then count as slow too, which could mislead an application's state machine.
            settings.setIfUnset(RaftServerConfigKeys.Rpc.SLOWNESS_TIMEOUT_KEY, "100ms");
            if (!Epoll.isAvailable()) {
                // As with noexec on the temporary directory. Ratis would fall back too, but with a stack trace in the
                // log.
                settings.setIfUnset(GrpcConfigKeys.USE_EPOLL_KEY, "false");
                settings.setIfUnset(NettyConfigKeys.DataStream.Server.USE_EPOLL_KEY, "false");
                settings.setIfUnset(NettyConfigKeys.DataStream.Client.USE_EPOLL_KEY, "false");
            }
            return settings;
        }
    }
}
