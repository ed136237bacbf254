package io.filereplication.plugin;

import io.filereplication.FileReplication;
import io.filereplication.config.NodeSettings;
import io.filereplication.setup.RatisVersion;
import io.filereplication.wire.ClusterSecrets;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.storage.RaftStorage.StartupOption;
import org.apache.ratis.statemachine.StateMachine;
import org.jspecify.annotations.Nullable;

/**
 * The Ratis server of an application, with replicated files beside each of its groups:
 *
 * <pre>{@code
 * FileReplicationServer server = FileReplicationServer.newBuilder() // instead of RaftServer.newBuilder()
 *         .setServerId(id).setGroup(group).setProperties(properties).setStateMachine(stateMachine)
 *         .setFiles(Path.of("data"), 6002)
 *         .configurePlugin(options -> options.tlsFromSecret())
 *         .build();
 * server.start();
 * FileReplication files = server.files(group.getGroupId());
 * }</pre>
 *
 * <p>A group that is added to the running server gets files too. If you remove a group, the server keeps serving its
 * files until the file group has removed this server, or until all last known members reply that they lack your group.
 * The files and their manifest then stay on the disk until you call {@link #deleteFiles}. They return if you add the
 * group to its last members again. Any other group with the same id begins without files. A server that still has the
 * earlier ones renames their storage root and their log, and reports {@code earlier_files}. Mount the storage roots
 * before you add a group again, because it begins empty without them.
 *
 * <p>The files of a new group wait for all its voters. A majority must not bootstrap alone: if one of those servers
 * then lost its disk, it could bootstrap a second history with the absent voter.
 *
 * <p>Thread-safe.
 */
public final class FileReplicationServer implements AutoCloseable {
    private final OwnedServer owned;
    private final RaftServer ofApplication;

    private FileReplicationServer(OwnedServer owned) {
        this.owned = owned;
        this.ofApplication = ApplicationServer.of(owned);
    }

    /** Throws {@link IllegalStateException} if the class path has a version of Ratis that is too old. */
    public static Builder newBuilder() {
        RatisVersion.requireNotOlder();
        return new Builder();
    }

    /**
     * Starts the Ratis server and the replication. If the start fails, this server is closed. Idempotent.
     *
     * <p>Waits for each file group that has a log on this server, as {@link FileReplicationNode#start} does. Does not
     * wait for the application's groups, nor for a file group that is new here or needs other servers to open.
     *
     * @throws IOException if a port is taken, or a group cannot be loaded
     * @throws IllegalArgumentException if the setup has a mistake; see {@link FileReplicationPlugin#start}
     * @throws IllegalStateException after {@link #close()}
     */
    public void start() throws IOException {
        owned.start();
    }

    /** The files beside one of the application's groups. Short for {@code group(id).files()}. */
    public FileReplication files(RaftGroupId id) {
        return group(id).files();
    }

    /**
     * Everything about the files beside one of the application's groups: readiness, status, statistics. Call this
     * method again after this server has left the group and joined it again, because the earlier object may be closed.
     * That also happens shortly after the addition of a group, if the server has files of an earlier one with that id.
     *
     * @throws IllegalArgumentException if the server has no such group and no longer serves its files, or if
     *     {@link Builder#chooseGroups} has excluded it
     */
    public ReplicatedGroup group(RaftGroupId id) {
        return owned.plugin.group(id);
    }

    /**
     * Deletes the files of a group that you have removed from this server: the storage root with its trash and its
     * unregistered files, and the log and the markers of the file group. The secret and the other groups stay. Does
     * nothing if the group has no files here. After a failure or a crash, repeat the call.
     *
     * <p>The files of a group that has moved are deleted only after its present members have had all of them. The
     * server stores that proof when it gets it, and then needs no other server, unless the group returns or recalls it.
     * Without the proof, this method waits until all last known members reply that they lack the group and its
     * directory. The directories of {@code earlier_files} always stay.
     *
     * <p>If this server has seen the group move away, a last known member counts as silent unless the server at its
     * address confirms that id. A server cannot do so if it lacks the plugin, or if its release is too old.
     *
     * <p><b>A server that has lost its disk must get a new id, or this call can delete the only copy.</b> With its old
     * id and address, that server replies like one that has deleted the group.
     *
     * <p>This server cannot trace a group that has left it under release 0.6.0 or older, or whose manifest is inside
     * your state machine. If such a group has moved, first check that its present members have all files.
     *
     * @param timeout limits the wait, but neither the requests of one attempt nor the deletion
     * @throws MemberChangeException of the kind {@code INVALID} if the server still has your group or its directory, or
     *     if Ratis's storage directories have neither the log nor the last members of these files, for example because
     *     a volume is not mounted. Of the kind {@code TIMED_OUT} if the files may still need this server. Nothing was
     *     deleted
     * @throws IOException if the storage root belongs to another group, is in use, or contains the secret, another
     *     group or a mounted volume. Nothing was deleted then. Also if a file cannot be deleted
     * @throws IllegalStateException before {@link #start()} or after {@link #close()}
     */
    public void deleteFiles(RaftGroupId id, Duration timeout) throws IOException, InterruptedException {
        Objects.requireNonNull(owned.application).deleteFiles(id, timeout, false);
    }

    /**
     * Like {@link #deleteFiles}, for a group that was deleted while a member is permanently lost. Servers that do not
     * reply, or whose address another server has taken, are ignored, so <b>this call loses files if the group still
     * lives on such a server</b>. It also deletes files whose group has moved on with another history, and files whose
     * log and last members are missing, although they may be the only copy. It still fails while this server has the
     * group, or while a server that replies needs the files, and it makes the same checks of the storage root.
     */
    public void forceDeleteFiles(RaftGroupId id, Duration timeout) throws IOException, InterruptedException {
        Objects.requireNonNull(owned.application).deleteFiles(id, timeout, true);
    }

    /** The plugin, for metrics and bandwidth limits. This object starts and closes it. */
    public FileReplicationPlugin plugin() {
        return owned.plugin;
    }

    /**
     * Returns this server for code that expects a {@link RaftServer}. Prefer it to {@link #server()}. Its {@code start}
     * and {@code close} are those of this object. {@code getGroupIds}, {@code getGroups} and {@code getGroupList} show
     * only the groups that have a state machine of the application. All other calls go to {@link #server()}. Always
     * returns the same object.
     *
     * <p>If you set {@link FileReplicationConfigKeys#REMOVE_TIMEOUT_KEY}, the blocking {@code groupManagement} waits
     * after it has removed a group that no longer listed this server, for as long as the files are moving away. The
     * wait holds no lock of the server, and does not change Ratis's reply. It also ends after the timeout, at an
     * interrupt, at {@link #close()}, and when the group is added again. The default is 0, because some programs hold a
     * lock during that call.
     *
     * <p>Ratis itself passes {@link #server()} to state machines, and lists the file groups to remote clients.
     */
    public RaftServer asRaftServer() {
        return ofApplication;
    }

    /**
     * The underlying Ratis server. Use {@link #asRaftServer()} instead, unless you need to list the file groups too. Do
     * not start or close the result, because this object does that.
     */
    public RaftServer server() {
        return owned.server;
    }

    /**
     * Hands over each file group that this server leads, stops the replication, and closes the Ratis server.
     * Idempotent.
     *
     * <p>If you have removed groups that have moved to other servers, this method first waits until their files have
     * followed, for at most 20 s in all ({@link FileReplicationConfigKeys#CLOSE_TIMEOUT_KEY}). An interrupt does not
     * end that wait, and stays set. If the files have not followed, this method deletes nothing and logs an error.
     * Those files then lack a quorum until this server is started again. Before you close a server with many files for
     * ever, call {@link ReplicatedGroup#awaitRemoved}.
     *
     * <p>Like Ratis, this method then waits until the application's state machines have written their last snapshots
     * and are closed. It waits at most 30 s longer for the rest of the server. The wait for the state machines also
     * ends after 30 s if the thread is interrupted, if a state machine makes the call, or if another call is closing
     * the server.
     *
     * <p>Waits at most 30 s for a running {@link #start()}, which then closes the server when it ends. A shutdown hook
     * does not wait for it.
     */
    @Override
    public void close() {
        owned.close();
    }

    @Override
    public String toString() {
        return owned.toString();
    }

    /**
     * Has the methods of {@link RaftServer.Builder}, and {@link #setFiles}. As in Ratis, null leaves an argument of
     * those methods unset. Not thread-safe.
     */
    public static final class Builder {
        private final RaftServer.Builder server = RaftServer.newBuilder().setOption(StartupOption.RECOVER);
        private @Nullable RaftPeerId id;
        private @Nullable RaftGroupId first;
        private @Nullable StateMachine stateMachine;
        private StateMachine.@Nullable Registry registry;
        private @Nullable RaftProperties properties;
        private Parameters parameters = new Parameters();
        private @Nullable Path directory;
        private int port;
        private boolean followsMembers = true;
        private Consumer<FileReplicationPlugin.Builder> pluginOptions = plugin -> {};
        private UnaryOperator<GroupSettings> groupOptions = UnaryOperator.identity();
        private Predicate<RaftGroupId> getsFiles = group -> true;

        private Builder() {}

        /** The server's peer id. Required. */
        public Builder setServerId(@Nullable RaftPeerId serverId) {
            id = serverId;
            return this;
        }

        /**
         * The application's group. A voter that will be added to a running group gets the group without peers. A new
         * listener gets a group that lists only itself, with the startup role {@code LISTENER}.
         */
        public Builder setGroup(@Nullable RaftGroup members) {
            server.setGroup(members);
            first = members == null || members.getGroupId().equals(RaftGroupId.emptyGroupId())
                    ? null
                    : members.getGroupId();
            return this;
        }

        /**
         * The state machine of the group in {@link #setGroup}. Without such a group, it is for the group that is added
         * later.
         */
        public Builder setStateMachine(@Nullable StateMachine own) {
            stateMachine = own;
            registry = null;
            return this;
        }

        /**
         * The state machines of several groups. The registry never gets the id of a file group, and may return null to
         * reject a group.
         */
        public Builder setStateMachineRegistry(StateMachine.@Nullable Registry own) {
            registry = own;
            return this;
        }

        /**
         * The option for the application's group. The default is {@code RECOVER}, which also creates the group if the
         * server has one storage directory. With several, pass {@code FORMAT} at the first start only: a group that is
         * missing may be on a disk that is not mounted.
         */
        public Builder setOption(@Nullable StartupOption startup) {
            server.setOption(Objects.requireNonNullElse(startup, StartupOption.RECOVER));
            return this;
        }

        /** The parent of Ratis's threads. */
        public Builder setThreadGroup(@Nullable ThreadGroup threads) {
            server.setThreadGroup(threads);
            return this;
        }

        /**
         * The settings of Ratis and of {@link FileReplicationConfigKeys}. Required. The server gets a copy, with the
         * settings that files need.
         */
        public Builder setProperties(@Nullable RaftProperties settings) {
            properties = settings;
            return this;
        }

        /** Objects for Ratis, such as a {@code TlsConf}. The server does not change them. */
        public Builder setParameters(@Nullable Parameters objects) {
            parameters = Objects.requireNonNullElseGet(objects, Parameters::new);
            return this;
        }

        /**
         * Sets the directory of the files, and the port at which the other members fetch them. Required.
         *
         * <pre>
         *   secret            the secret that all members share; you create it
         *   files/            the files beside the group in setGroup
         *   group-UUID        an empty file that names that group
         *   control.socket    for the commands of fr; see ReplicatedGroup.openControlSocket
         *   groups/UUID/      files/ and control.socket of each further group
         * </pre>
         *
         * <p>The port listens at {@code raft.netty.dataStream.host}, or else where Ratis's gRPC server does.
         *
         * @throws IllegalArgumentException if the port is not between 1 and 65535
         */
        public Builder setFiles(Path home, int dataPort) {
            if (dataPort < 1 || dataPort > 65_535) {
                throw new IllegalArgumentException("The data port is " + dataPort + ": choose one from 1 to 65535");
            }
            directory = Objects.requireNonNull(home, "directory");
            port = dataPort;
            return this;
        }

        /**
         * By default, the files {@linkplain FileReplicationPlugin.Builder#followMembers(boolean) follow the members} of
         * the application's group. With false, the application calls {@link ReplicatedGroup#changeMembers} itself.
         */
        public Builder followMembers(boolean follows) {
            followsMembers = follows;
            return this;
        }

        /**
         * Chooses the groups that get files. By default, all do. Each file group costs about as much as a group of the
         * application, including a second write buffer of Ratis in direct memory.
         *
         * <p>The choice only prevents new file groups: a group that has files on this server keeps them. All members of
         * a group must choose alike. Otherwise the status of the others names the member that has excluded the group.
         * Ratis's thread calls {@code choice} whenever the server gets a group, after your registry.
         */
        public Builder chooseGroups(Predicate<RaftGroupId> choice) {
            getsFiles = Objects.requireNonNull(choice, "choice");
            return this;
        }

        /**
         * Sets options of the plugin: {@code configurePlugin(plugin -> plugin.shipSnapshots().tlsFromSecret())}.
         * {@code setSecrets} replaces the file {@code secret}. The id, the properties and the parameters come from this
         * builder. Calls add up.
         */
        public Builder configurePlugin(Consumer<FileReplicationPlugin.Builder> options) {
            pluginOptions = pluginOptions.andThen(options);
            return this;
        }

        /**
         * Changes the default settings of each group's files: {@code configureGroups(settings ->
         * settings.withEvents(listener))}. The function gets the id of the application's group, after the registry has
         * made its state machine. Calls add up.
         *
         * <p>The function also gets the id of a removed group whose files the server must serve or delete. If it throws
         * then, the server uses the group's last storage root, and the defaults for all other settings.
         */
        public Builder configureGroups(UnaryOperator<GroupSettings> options) {
            groupOptions = groupOptions.andThen(options)::apply;
            return this;
        }

        /**
         * Checks the settings, opens the storage and the control sockets, and builds the Ratis server, which binds the
         * data port.
         *
         * @throws IllegalArgumentException if a part is missing, a setting is invalid, or
         *     {@linkplain FileReplicationPlugin.Builder#build a port lacks TLS}; the message names it
         * @throws IOException if the secret or the storage cannot be used
         */
        public FileReplicationServer build() throws IOException {
            RaftPeerId self = FileReplicationPlugin.Builder.given("the server's id: setServerId", id);
            Path home = FileReplicationPlugin.Builder.given("a directory and a port: setFiles", directory);
            StateMachine.Registry machines = registry != null ? registry : onlyFor(first);
            RaftProperties settings = serverProperties();
            FileReplicationPlugin.Builder builder = FileReplicationPlugin.newBuilder();
            pluginOptions.accept(builder.followMembers(followsMembers));
            if (!builder.hasSecrets()) {
                builder.setSecrets(secrets(home.resolve("secret")));
            }
            return new FileReplicationServer(new OwnedServer(
                    self.toString(),
                    self,
                    home,
                    settings,
                    parameters,
                    builder,
                    server,
                    plugin -> new ApplicationGroups(
                                    plugin.groups(), new GroupHomes(home, first, groupOptions), machines, getsFiles)
                            .start()));
        }

        /** Ratis would also give the state machine each group that it finds on the disk. */
        @SuppressWarnings("NullAway") // Ratis's interface is not annotated.
        private StateMachine.Registry onlyFor(@Nullable RaftGroupId first) {
            StateMachine own = FileReplicationPlugin.Builder.given("your state machine: setStateMachine", stateMachine);
            return groupId -> first == null || first.equals(groupId) ? own : null;
        }

        private RaftProperties serverProperties() {
            RaftProperties settings = OwnedServer.ownProperties(
                    FileReplicationPlugin.Builder.given("the server's properties: setProperties", properties));
            int configured = NettyConfigKeys.DataStream.port(settings);
            if (configured != 0 && configured != port) {
                throw new IllegalArgumentException(NettyConfigKeys.DataStream.PORT_KEY + " is " + configured
                        + ", but setFiles has the port " + port + ": a server has one data stream, so use one port");
            }
            NettyConfigKeys.DataStream.setPort(settings, port);
            String host = GrpcConfigKeys.Server.host(settings);
            if (host != null) {
                settings.setIfUnset(NettyConfigKeys.DataStream.HOST_KEY, host);
            }
            return settings;
        }

        private static ClusterSecrets secrets(Path file) throws IOException {
            try {
                return ClusterSecrets.fromFile(file);
            } catch (NoSuchFileException e) {
                throw new IOException(
                        "There is no secret " + file.toAbsolutePath() + ": copy it from another member, or make the"
                                + " first one with " + NodeSettings.NEW_SECRET,
                        e);
            }
        }
    }
}
