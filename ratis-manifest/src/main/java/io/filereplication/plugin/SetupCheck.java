package io.filereplication.plugin;

import static io.filereplication.plugin.LocalServer.division;

import io.filereplication.FilePath;
import io.filereplication.client.ServiceAddresses;
import io.filereplication.disk.DurableFiles;
import io.filereplication.ids.RaftIds;
import io.filereplication.setup.PeerAddresses;
import io.filereplication.setup.RaftDirectories;
import io.filereplication.setup.ServerPorts;
import io.filereplication.shipping.OwnTransfer;
import io.filereplication.stream.AddressBook;
import io.filereplication.workaround.InitialPeers;
import java.io.File;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.grpc.server.GrpcServices;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.RaftServerConfigKeys.Log.Appender;
import org.apache.ratis.server.api.DataStreamApi;
import org.apache.ratis.statemachine.StateMachine;
import org.apache.ratis.thirdparty.io.netty.util.NetUtil;
import org.apache.ratis.util.NetUtils;
import org.apache.ratis.util.SizeInBytes;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Compares a server that the application has built with the plugin that it was meant for. A server with one of these mistakes works
 * until a member needs a file or a snapshot, which may be weeks later. Each message names the line to add.
 *
 * <p>A <i>mistake</i> certainly prevents transfers. It fails the first start of a group with the plugin. A group that has run before, or
 * has one member, only logs an error, because a deployed program must start again. A <i>doubt</i> may be intended, such as a forwarded
 * port, and is logged as a warning. A rejected start does not count as a run: it leaves the file {@value #REJECTED} beside the
 * directories that the server has created by then.
 *
 * <p>Thread-safe.
 */
final class SetupCheck {
    private static final Logger LOG = LoggerFactory.getLogger(SetupCheck.class);

    private static final String REJECTED = "setup-rejected";

    /** The settings that the plugin relies on, with Ratis's defaults. */
    private static final Map<String, Boolean> SHARED_SETTINGS = Map.of(
            Appender.INSTALL_SNAPSHOT_ENABLED_KEY, true,
            RaftServerConfigKeys.Log.APPEND_ENTRIES_COMPOSE_ENABLED_KEY, true,
            RaftServerConfigKeys.Log.ASYNC_FLUSH_ENABLED_KEY, false,
            RaftServerConfigKeys.Log.UNSAFE_FLUSH_ENABLED_KEY, false,
            RaftServerConfigKeys.Log.USE_MEMORY_KEY, false);

    private static final String SAME_PROPERTIES =
            "pass the same RaftProperties to setProperties of the plugin and of the"
                    + " server, and do not copy them before the plugin is built";
    private static final String USE_REGISTRY = "call setStateMachineRegistry(plugin.registry(id -> yours)) or"
            + " setStateMachine(plugin.wrap(groupId, yours)) on the RaftServer.Builder";
    private static final String NAME_ADDRESSES =
            "call setDataStreamAddress on each RaftPeer of the group that you pass to"
                    + " the server, or pass such peers to setDataStreamAddresses of the plugin's builder";

    private final RaftPeerId self;
    private final RaftProperties properties;
    private final Parameters parameters;
    private final AddressBook addresses;
    private final boolean shipsSnapshots;
    private final GroupTable fileGroups;
    private final Predicate<RaftGroupId> isOnDemand;

    /** The names of the groups' Raft directories before the server was built, except those with a rejected start. */
    private final Set<String> stored = new HashSet<>();
    /** The part of {@link #stored} in which the plugin has kept snapshots. */
    private final Set<String> shippedBefore = new HashSet<>();
    /** The state machines that the plugin's registry has returned before the start. */
    private final Map<RaftGroupId, Registered> registered = new ConcurrentHashMap<>();

    /** {@code own} is null for a group that the application does not have any more. */
    private record Registered(@Nullable StateMachine own, StateMachine returned) {
        /** Returns false if the server got the application's state machine instead of the wrapper. */
        boolean isUsedBy(RaftServer.Division division) {
            return own == returned || division.getStateMachine() != own;
        }
    }

    private volatile DataStreamApi.@Nullable Resolver resolver;
    private volatile GrpcServices.@Nullable Customizer customizer;
    private volatile boolean isCustomized;
    private volatile boolean hasRegistry;
    private volatile @Nullable RaftServer accepted;

    /** Lists the Raft directories, so call this before the server is built. {@code properties} is the plugin's copy. */
    SetupCheck(
            RaftPeerId self,
            RaftProperties properties,
            Parameters parameters,
            AddressBook addresses,
            boolean shipsSnapshots,
            GroupTable fileGroups,
            Predicate<RaftGroupId> isOnDemand) {
        this.self = self;
        this.properties = properties;
        this.parameters = parameters;
        this.addresses = addresses;
        this.shipsSnapshots = shipsSnapshots;
        this.fileGroups = fileGroups;
        this.isOnDemand = isOnDemand;
        for (Path directory : RaftDirectories.of(properties)) {
            for (File group : Objects.requireNonNullElse(directory.toFile().listFiles(), new File[0])) {
                if (new File(group, REJECTED).exists()) {
                    continue;
                }
                stored.add(group.getName());
                String[] ours = group.list((parent, name) -> name.startsWith(FilePath.RESERVED_SEGMENT));
                if (ours != null && ours.length > 0) {
                    shippedBefore.add(group.getName());
                }
            }
        }
    }

    /** Puts the plugin's objects into the parameters, and notes when a server uses them. */
    void install(DataStreamApi.Resolver serving, GrpcServices.Customizer interceptors) {
        GrpcServices.Customizer noting = (builder, types) -> {
            isCustomized = true;
            return interceptors.customize(builder, types);
        };
        resolver = serving;
        customizer = noting;
        RaftServerConfigKeys.DataStream.setServerApiResolver(parameters, serving);
        GrpcConfigKeys.Server.setServicesCustomizer(parameters, noting);
    }

    void onRegistryCreated() {
        hasRegistry = true;
    }

    /** Notes that the registry returns a state machine for {@code own}. Checks a group that comes after the start, and only logs. */
    void onRegistered(RaftGroupId group, @Nullable StateMachine own, StateMachine returned) {
        RaftServer server = accepted;
        if (server == null) {
            registered.put(group, new Registered(own, returned));
            return;
        }
        // The server has the group only after the registry has returned.
        Executor ownThread = check -> {
            Thread checker = new Thread(check, server.getId() + "-" + group + "-check");
            checker.setDaemon(true);
            checker.start();
        };
        CompletableFuture.delayedExecutor(1, TimeUnit.SECONDS, ownThread).execute(() -> {
            Findings findings = new Findings();
            checkGroup(server, group, new Registered(own, returned), findings);
            findings.log();
        });
    }

    /**
     * Checks the server and its groups, and adds the addresses of the groups that the application has passed to the address book. Does
     * nothing after a server has passed.
     *
     * @throws IllegalArgumentException with all mistakes, if a new group has one
     */
    void check(RaftServer server) {
        if (accepted != null) {
            return;
        }
        for (RaftGroupId own : fileGroups.withFilesBeside()) {
            GroupParts files = fileGroups.find(GroupBeside.idOf(own));
            if (files != null) {
                files.raft.beside().ifPresent(beside -> beside.checkInitialPeers(server));
            }
        }
        if (server.getDataStreamServerRpc().getInetSocketAddress() == null) {
            for (RaftGroupId group : server.getGroupIds()) {
                setRejected(group, !stored.contains(group.getUuid().toString()));
            }
            throw new IllegalArgumentException("The server has no data stream, because its "
                    + RaftConfigKeys.DataStream.TYPE_KEY + " is not the plugin's: " + SAME_PROPERTIES);
        }
        Findings findings = new Findings();
        checkServer(server, findings);
        boolean hasServerMistake = !findings.mistakes.isEmpty();
        boolean rejects = false;
        // The server calls the registry in the background.
        server.getGroupIds().forEach(group -> division(server, group));
        List<RaftGroupId> newGroups = new ArrayList<>();
        for (RaftGroupId group : server.getGroupIds()) {
            Findings ofGroup = new Findings();
            if (checkGroup(server, group, registered.get(group), ofGroup)) {
                newGroups.add(group);
                rejects |= hasServerMistake || !ofGroup.mistakes.isEmpty();
            }
            rejects |= hasOtherStateMachine(server, group);
            findings.addAll(ofGroup);
        }
        for (RaftGroupId own : fileGroups.withFilesBeside()) {
            rejects |= checkBeside(server, own, hasServerMistake, findings);
        }
        if (rejects) {
            newGroups.forEach(group -> setRejected(group, true));
            throw new IllegalArgumentException(String.join(". ", findings.mistakes));
        }
        server.getGroupIds().forEach(group -> setRejected(group, false));
        findings.log();
        accepted = server;
        registered.clear();
    }

    /** Creates or deletes the marker of a rejected start. Does nothing unless the server has created the group's directory. */
    private void setRejected(RaftGroupId group, boolean isRejected) {
        for (Path directory : RaftDirectories.of(properties, group)) {
            Path marker = directory.resolve(REJECTED);
            try {
                if (!isRejected) {
                    Files.deleteIfExists(marker);
                } else if (Files.isDirectory(directory)) {
                    DurableFiles.LOCAL.create(marker);
                }
            } catch (IOException e) {
                LOG.warn("{}: cannot {} {}: {}", self, isRejected ? "create" : "delete", marker, e.toString());
            }
        }
    }

    private final class Findings {
        final Set<String> mistakes = new LinkedHashSet<>();
        final Set<String> doubts = new LinkedHashSet<>();

        void add(boolean isCertain, String message) {
            (isCertain ? mistakes : doubts).add(message);
        }

        void addAll(Findings more) {
            mistakes.addAll(more.mistakes);
            doubts.addAll(more.doubts);
        }

        void log() {
            mistakes.forEach(message -> LOG.error("{}: {}", self, message));
            doubts.forEach(message -> LOG.warn("{}: {}", self, message));
        }
    }

    private void checkServer(RaftServer server, Findings findings) {
        if (!server.getId().equals(self)) {
            findings.mistakes.add("The plugin has the id " + self + ", but the server has " + server.getId()
                    + ", so no member accepts its requests: call setServerId with the same id on both builders");
        }
        checkParameters(findings);
        SHARED_SETTINGS.forEach((key, byDefault) -> {
            boolean ofServer = server.getProperties().getBoolean(key, byDefault);
            if (ofServer != properties.getBoolean(key, byDefault)) {
                findings.doubts.add(key + " is " + ofServer + " in the server, but " + !ofServer + " in the plugin: "
                        + SAME_PROPERTIES);
            }
        });
        if (!shipsSnapshots && !fileGroups.withFilesBeside().isEmpty()) {
            String stuck = ", so a member that is behind a purged log of the file group cannot catch up: ";
            SizeInBytes message = GrpcConfigKeys.messageSizeMax(properties, ignored -> {});
            if (!Appender.installSnapshotEnabled(server.getProperties())) {
                findings.doubts.add(
                        Appender.INSTALL_SNAPSHOT_ENABLED_KEY + " is false" + stuck
                                + "call shipSnapshots() on the plugin's builder, which leaves your own transfer in charge of your group");
            } else if (Appender.snapshotChunkSizeMax(properties).getSize() >= message.getSize()) {
                findings.doubts.add(Appender.SNAPSHOT_CHUNK_SIZE_MAX_KEY + " does not fit into a message of " + message
                        + stuck + "lower it, or raise " + GrpcConfigKeys.MESSAGE_SIZE_MAX_KEY);
            }
        }
        if (shipsSnapshots && !hasRegistry && !server.getGroupIds().iterator().hasNext()) {
            findings.doubts.add("The plugin's registry is not in use, so no group gets a snapshot: " + USE_REGISTRY);
        }
    }

    private void checkParameters(Findings findings) {
        if (!isCustomized && ServerPorts.isOnGrpc(properties, parameters)) {
            if (GrpcConfigKeys.Server.servicesCustomizer(parameters) == customizer) {
                findings.mistakes.add("The server does not use the plugin's Parameters, so it serves no files: call"
                        + " setParameters(parameters) on the RaftServer.Builder with the object that the plugin got, and build"
                        + " the plugin first");
            } else {
                // Files travel without the interceptors, but snapshots do not.
                findings.add(
                        shipsSnapshots,
                        "The plugin's gRPC customizer was replaced, so its workarounds and its snapshot transfer are off: call"
                                + " GrpcConfigKeys.Server.setServicesCustomizer before the plugin is built");
            }
        }
        if (RaftServerConfigKeys.DataStream.serverApiResolver(parameters) != resolver) {
            findings.doubts.add(
                    "The plugin's data stream resolver was replaced. Unless yours calls it, this server serves no"
                            + " files: call RaftServerConfigKeys.DataStream.setServerApiResolver before the plugin is built");
        }
        boolean servesTls = NettyConfigKeys.DataStream.Server.tlsConf(parameters) != null;
        if (servesTls != (NettyConfigKeys.DataStream.Client.tlsConf(parameters) != null)) {
            findings.mistakes.add("Only the " + (servesTls ? "server" : "client")
                    + " of the data stream has TLS, so members with these settings cannot connect to each other: call"
                    + " NettyConfigKeys.DataStream." + (servesTls ? "Client" : "Server")
                    + ".setTlsConf(parameters, conf)");
        }
    }

    /** Returns true if the server has given a file group to another state machine. Such a group has never worked. */
    private boolean hasOtherStateMachine(RaftServer server, RaftGroupId id) {
        GroupParts files = fileGroups.find(id);
        RaftServer.Division division = division(server, id);
        return files != null
                && files.hasStateMachine()
                && division != null
                && !registered.containsKey(id)
                && !files.stateMachine().getServer().isDone()
                && !files.stateMachine().equals(division.getStateMachine());
    }

    /** Checks the application's group, whose members a new file group will get. Returns true if a mistake must fail the start. */
    private boolean checkBeside(RaftServer server, RaftGroupId own, boolean hasServerMistake, Findings findings) {
        RaftServer.Division division = division(server, own);
        if (division == null ? !hasRegistry : !registered.containsKey(own)) {
            findings.mistakes.add(
                    "The server does not use the plugin's registry for all groups, so it may give the files beside "
                            + own
                            + " to your state machine: call setStateMachineRegistry(plugin.registry(id -> yours)) on the"
                            + " RaftServer.Builder");
            return true;
        }
        if (division == null) {
            return false;
        }
        addresses.addDefaults(InitialPeers.of(division));
        GroupParts files = fileGroups.find(GroupBeside.idOf(own));
        if (files == null
                || division(server, GroupBeside.idOf(own)) != null
                || division.getGroup().getPeers().size() == 1) {
            return false;
        }
        Findings ofGroup = new Findings();
        checkAddresses(server, division.getGroup(), files, ofGroup);
        findings.addAll(ofGroup);
        return hasServerMistake || !ofGroup.mistakes.isEmpty();
    }

    /** Returns true if a mistake must fail the start: the group needs the plugin, has other members, and has never run with it. */
    private boolean checkGroup(RaftServer server, RaftGroupId id, @Nullable Registered machine, Findings findings) {
        GroupParts files = fileGroups.find(id);
        RaftServer.Division division = division(server, id);
        if (division == null || (files == null && !shipsSnapshots) || (machine != null && machine.own() == null)) {
            return false;
        }
        addresses.addDefaults(InitialPeers.of(division));
        RaftGroup group = division.getGroup();
        boolean isRegistered = machine != null && machine.isUsedBy(division);
        boolean needsManifest = files != null && files.hasStateMachine();
        boolean isWrapped = machine != null && isRegistered && machine.own() != machine.returned();
        boolean hasCheckpoints = isOnDemand.test(id);
        boolean hasOwnTransfer =
                !isWrapped && OwnTransfer.isInCharge(division.getStateMachine(), server.getProperties());
        boolean needsWrapper = shipsSnapshots && !hasCheckpoints && !hasOwnTransfer;
        if (!isRegistered && (needsManifest || needsWrapper)) {
            // An application may leave some of its groups out on purpose.
            findings.add(
                    needsManifest || machine != null || registered.isEmpty(),
                    "The state machine of group " + id + " is not from the plugin, so its members get no "
                            + (needsManifest ? "files: " : "snapshots: ") + USE_REGISTRY
                            + (needsManifest
                                    ? ". If that is your own group, call addGroupBeside instead of addGroup"
                                    : ""));
        }
        if (group.getPeers().size() > 1) {
            checkAddresses(server, group, files, findings);
        }
        // The directories of a server with another storage setting were not listed, so its groups may be old.
        boolean isNew = RaftDirectories.of(server.getProperties()).equals(RaftDirectories.of(properties))
                && !(files == null && (isWrapped || hasCheckpoints) ? shippedBefore : stored)
                        .contains(id.getUuid().toString());
        return isNew && group.getPeers().size() != 1 && (files != null || needsWrapper || hasCheckpoints);
    }

    /** The addresses in the settings of {@code files} take precedence over those in the group's configuration. */
    private void checkAddresses(RaftServer server, RaftGroup group, @Nullable GroupParts files, Findings findings) {
        Map<String, RaftPeerId> owners = new HashMap<>();
        List<RaftPeerId> othersWithout = new ArrayList<>();
        for (RaftPeer configured : group.getPeers()) {
            RaftPeerId id = configured.getId();
            RaftPeer member = files == null ? configured : files.raft.members.where(configured);
            String address = addresses.addressOf(member);
            boolean isSelf = id.equals(server.getId());
            if (isSelf && files != null) {
                checkService("Client", GrpcConfigKeys.Client.PORT_KEY, member.getClientAddress(), true, findings);
                boolean needsAdmin = files.raft.beside().isPresent(); // otherwise only for a change of members
                checkService("Admin", GrpcConfigKeys.Admin.PORT_KEY, member.getAdminAddress(), needsAdmin, findings);
            }
            if (address == null && ServerPorts.isOnGrpc(properties, parameters)) {
                continue; // the members request it, see PeerDiscovery
            }
            if (address == null && isSelf) {
                findings.mistakes.add("Peer " + id + " has no data stream address in group " + group.getGroupId()
                        + ", so no member can fetch files from it: " + NAME_ADDRESSES);
            } else if (address == null) {
                othersWithout.add(id);
            } else {
                RaftPeerId other = owners.put(address, id);
                if (other != null) {
                    findings.doubts.add("Peers " + other + " and " + id + " have the same data stream address "
                            + address + ": give each the host and the port of its own server");
                }
                try {
                    PeerAddresses.requireDataStream(id, address);
                    if (isSelf) {
                        checkOwnAddress(server, member, address, findings);
                    }
                } catch (IllegalArgumentException e) {
                    findings.add(isSelf, String.valueOf(e.getMessage()));
                }
            }
        }
        if (!othersWithout.isEmpty()) {
            findings.add(
                    othersWithout.size() == group.getPeers().size() - 1,
                    "This server knows no data stream address of " + othersWithout + " in group " + group.getGroupId()
                            + ", and cannot fetch files from there: " + NAME_ADDRESSES);
        }
    }

    /** Checks that a service with a port of its own has a {@code published} address. Otherwise Ratis's client calls the Raft address. */
    private void checkService(String name, String key, @Nullable String published, boolean isNeeded, Findings to) {
        int port = properties.getInt(key, 0);
        if (ServiceAddresses.isOwnPort(port, GrpcConfigKeys.Server.port(properties))
                && (published == null || published.isEmpty())) {
            String message = key + " is " + port + ", but peer " + self + " has no such address, so no member can call"
                    + " it: call set" + name + "Address on each RaftPeer. If the group has run before, also pass these"
                    + " peers to GroupSettings.withAddresses";
            to.add(isNeeded, message);
        }
    }

    /** Checks that connections to the {@code published} data stream address of {@code member} reach {@code server}. */
    private static void checkOwnAddress(RaftServer server, RaftPeer member, String published, Findings findings) {
        InetSocketAddress wanted = NetUtils.createSocketAddr(published);
        InetSocketAddress raft = NetUtils.createSocketAddr(member.getAddress());
        InetSocketAddress actual = server.getDataStreamServerRpc().getInetSocketAddress();
        String mismatch = "The members fetch the files of peer " + member.getId() + " at " + published
                + ", but its server listens at " + NetUtil.toSocketAddressString(actual) + ": set ";
        if (wanted.equals(raft)) {
            findings.mistakes.add("The data stream address " + published + " of peer " + member.getId()
                    + " is its Raft address: call setDataStreamAddress with the port " + actual.getPort());
        } else if (wanted.getPort() != actual.getPort()) {
            String message = mismatch + NettyConfigKeys.DataStream.PORT_KEY + " to " + wanted.getPort()
                    + " in the properties of the server";
            // If Raft's port is forwarded, as in a container, then this port probably is too.
            boolean isRaftForwarded = raft.getPort()
                    != server.getServerRpc().getInetSocketAddress().getPort();
            if (NettyConfigKeys.DataStream.port(server.getProperties()) == 0
                    || (!isRaftForwarded && isVacant(wanted))) {
                findings.mistakes.add(message);
            } else if (!isRaftForwarded) {
                findings.doubts.add(message + ", unless the port is forwarded");
            }
        } else if (!actual.getAddress().isAnyLocalAddress() && !wanted.equals(actual) && isVacant(wanted)) {
            findings.doubts.add(mismatch + NettyConfigKeys.DataStream.HOST_KEY + " to " + wanted.getHostString()
                    + ", unless the members resolve that name to another address");
        }
        if (isLocalOnly(wanted) && !raft.isUnresolved() && !isLocalOnly(raft)) {
            findings.doubts.add("Members on other machines cannot use the data stream address " + published
                    + " of peer " + member.getId() + ": call setDataStreamAddress with the host "
                    + RaftIds.host(member.getAddress()));
        }
    }

    private static boolean isLocalOnly(InetSocketAddress address) {
        InetAddress host = address.getAddress();
        return host != null && (host.isLoopbackAddress() || host.isAnyLocalAddress());
    }

    /** Returns true if the address belongs to this machine, and neither a server nor a proxy listens there. Sends nothing. */
    private static boolean isVacant(InetSocketAddress address) {
        try (Socket probe = new Socket()) {
            probe.setReuseAddress(true);
            probe.bind(address);
            return true;
        } catch (IOException e) {
            return false;
        }
    }
}
