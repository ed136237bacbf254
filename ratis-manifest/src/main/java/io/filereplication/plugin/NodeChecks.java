package io.filereplication.plugin;

import static io.filereplication.plugin.FileReplicationConfigKeys.INSECURE_NETWORK_KEY;

import io.filereplication.manifest.RaftDirectory;
import io.filereplication.shipping.OwnTransfer;
import io.filereplication.tls.SecretTls;
import io.filereplication.workaround.AppendEntriesFix;
import java.io.File;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.NetworkInterface;
import java.net.ServerSocket;
import java.net.UnknownHostException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.datastream.SupportedDataStreamType;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.grpc.GrpcConfigKeys.Admin;
import org.apache.ratis.grpc.GrpcConfigKeys.Client;
import org.apache.ratis.grpc.GrpcFactory;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.security.TlsConf;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.thirdparty.io.netty.util.NetUtil;
import org.apache.ratis.util.ExitUtils;
import org.apache.ratis.util.NetUtils;
import org.jspecify.annotations.Nullable;

/**
 * Checks that run before anything is started. Each error names the value and the way out. Without these checks, half of the
 * mistakes would fail late, in another thread, or by ending the JVM, as Ratis does when its gRPC port is taken.
 */
final class NodeChecks {
    private NodeChecks() {}

    /** Checks that the files and the Raft log are not inside one another, because each side removes files that it does not know. */
    static void apart(Path storageRoot, Path raftDirectory) {
        Path storage = storageRoot.toAbsolutePath().normalize();
        Path raft = raftDirectory.toAbsolutePath().normalize();
        if (storage.startsWith(raft) || raft.startsWith(storage)) {
            throw new IllegalArgumentException("The storage root " + storage + " and the Raft directory " + raft
                    + " must not be inside one another: give each a directory of its own");
        }
    }

    /** Checks that the properties do not name another Raft directory than {@code raft}, which this node will use. */
    static void raftDirectory(RaftProperties properties, Path raft) {
        String named = properties.get(RaftServerConfigKeys.STORAGE_DIR_KEY);
        Path own = raft.toAbsolutePath().normalize();
        Predicate<Path> isOwn =
                directory -> directory.toAbsolutePath().normalize().equals(own);
        if (named != null
                && !named.isEmpty()
                && !raftDirectories(properties).stream().allMatch(isOwn)) {
            throw new IllegalArgumentException(
                    RaftServerConfigKeys.STORAGE_DIR_KEY + " is " + named
                            + ", but this node's Raft directory is " + raft
                            + ": leave the setting out, and name the directory with node.raft of a stand-alone node, or with setRaftDirectory");
        }
    }

    /** The directories in which the server keeps its log. */
    static List<Path> raftDirectories(RaftProperties properties) {
        return RaftServerConfigKeys.storageDir(properties).stream()
                .map(File::toPath)
                .toList();
    }

    /** The directories of which one may have the log of {@code group}. */
    static List<Path> raftDirectories(RaftProperties properties, RaftGroupId group) {
        return raftDirectories(properties).stream()
                .map(directory -> directory.resolve(group.getUuid().toString()))
                .toList();
    }

    /** Checks that no other state machine has a group in the Raft directory of a node. Ratis would open the log of each group there. */
    static void hasNoForeignGroup(Path raft, RaftGroupId own, RaftProperties properties) throws IOException {
        for (Path other : RaftDirectory.list(raft, "????????-????-????-????-????????????")) {
            Optional<String> foreign = other.endsWith(own.getUuid().toString())
                    ? Optional.empty()
                    : RaftDirectory.examine(other, properties).foreign();
            if (foreign.isPresent()) {
                throw new IllegalArgumentException(
                        foreign.get() + ". Nothing was changed. Give this node a Raft directory"
                                + " of its own (node.raft, setRaftDirectory), or add the plugin to that program with addGroupBeside");
            }
        }
    }

    /** Checks that keys can be derived. Otherwise each handshake would fail in a thread of Netty. */
    static void bouncyCastle() {
        try {
            // A relocation by a shading tool also changes this string.
            Class.forName("org.bouncycastle.crypto.generators.HKDFBytesGenerator");
        } catch (ClassNotFoundException | LinkageError | SecurityException e) {
            throw new IllegalStateException(
                    "File replication needs Bouncy Castle, also without TLS (" + e
                            + "): put bcprov-jdk18on on the class path. Beside bc-fips, shade it together with this library",
                    e);
        }
    }

    /** Checks that the Netty data stream is enabled. Files travel over it, and Ratis disables it by default. */
    static void dataStream(RaftProperties properties) {
        String type = properties.get(RaftConfigKeys.DataStream.TYPE_KEY);
        if (!SupportedDataStreamType.NETTY.name().equalsIgnoreCase(type)) {
            throw new IllegalArgumentException(
                    RaftConfigKeys.DataStream.TYPE_KEY + " is " + (type == null ? "not set" : "'" + type + "'")
                            + ", but files travel over the data stream: set it to " + SupportedDataStreamType.NETTY
                            + " in the properties of the server before the plugin is built");
        }
    }

    /**
     * Checks that followers confirm only log entries that they have. By default, a follower of Ratis 3.3.0 drops a request whose
     * first entry it is still writing, but confirms all entries of that request. The leader never sends them again, and counts
     * them as replicated.
     */
    static void confirmedEntries(RaftProperties properties) {
        if (RaftServerConfigKeys.Log.appendEntriesComposeEnabled(properties)) {
            throw new IllegalArgumentException(RaftServerConfigKeys.Log.APPEND_ENTRIES_COMPOSE_ENABLED_KEY
                    + " is true, which is Ratis's default, but then a follower may confirm log entries that it does not have:"
                    + " set it to false in the properties of the server before the plugin is built");
        }
    }

    /**
     * Switches off the settings with which Ratis says that log entries are on the disk when they are not. A node then
     * would confirm entries that a power loss takes. Does not reject them: earlier builds accepted them, and such a
     * cluster must start again.
     *
     * @return the settings that were on
     */
    static List<String> durableLog(RaftProperties properties) {
        List<String> unsafe = Stream.of(
                        RaftServerConfigKeys.Log.ASYNC_FLUSH_ENABLED_KEY,
                        RaftServerConfigKeys.Log.UNSAFE_FLUSH_ENABLED_KEY,
                        RaftServerConfigKeys.Log.USE_MEMORY_KEY)
                .filter(key -> properties.getBoolean(key, false))
                .toList();
        unsafe.forEach(key -> properties.setBoolean(key, false));
        return unsafe;
    }

    /**
     * Checks that members talk over gRPC. With Ratis's other transport, nothing corrects the errors of a follower (see
     * {@link AppendEntriesFix}). Earlier builds accepted it, so a server that has a Raft log may go on.
     *
     * @return false if the server goes on without the corrections
     */
    static boolean transport(RaftProperties properties, Parameters parameters) {
        if (isOnGrpc(properties, parameters)) {
            return true;
        }
        if (raftDirectories(properties).stream().noneMatch(NodeChecks::hasGroups)) {
            throw notGrpc(
                    properties, "then a follower may confirm log entries that it does not have", "set it to GRPC");
        }
        return false;
    }

    private static IllegalArgumentException notGrpc(RaftProperties properties, String reason, String alternative) {
        String key = RaftConfigKeys.Rpc.TYPE_KEY;
        return new IllegalArgumentException(key + " is '" + properties.get(key) + "', but " + reason
                + ": leave the setting out, or " + alternative);
    }

    /** Returns true if members talk over gRPC, also with an application's own RPC type. Only there can interceptors reply for Ratis. */
    static boolean isOnGrpc(RaftProperties properties, Parameters parameters) {
        return RaftConfigKeys.Rpc.type(properties, ignored -> {}).newFactory(parameters) instanceof GrpcFactory;
    }

    /**
     * Lets members only tell each other that a snapshot is needed, instead of sending it through Raft.
     *
     * @throws IllegalArgumentException if members do not talk over gRPC
     */
    static void shipsSnapshots(RaftProperties properties, Parameters parameters) {
        if (!isOnGrpc(properties, parameters)) {
            String reason = "shipSnapshots() works only with GRPC or another type whose factory is a GrpcFactory";
            throw notGrpc(properties, reason, "do not call shipSnapshots()");
        }
        OwnTransfer.switchOffRatis(properties);
    }

    private static boolean hasGroups(Path raftDirectory) {
        String[] groups = raftDirectory.toFile().list();
        return groups != null && groups.length > 0;
    }

    /** Checks that every peer has both addresses, and that other members can find them. */
    static void peers(RaftGroup group) {
        group.getPeers().forEach(NodeChecks::peer);
        if (group.getPeers().size() > 1) {
            group.getPeers().forEach(peer -> hasPort("data stream address", peer.getId(), peer.getDataStreamAddress()));
        }
    }

    /** Checks that the peer has both addresses. A member without others may have any port for its data stream. */
    static void peer(RaftPeer peer) {
        address("address", peer.getId(), peer.getAddress());
        address("data stream address", peer.getId(), peer.getDataStreamAddress());
        hasPort("address", peer.getId(), peer.getAddress());
    }

    private static void address(String what, RaftPeerId peer, @Nullable String address) {
        if (address == null || address.isEmpty()) {
            throw new IllegalArgumentException(
                    "Peer " + peer + " has no " + what + ": set it in its RaftPeer.Builder as host:port");
        }
        try {
            NetUtils.createSocketAddr(address);
        } catch (IllegalArgumentException e) {
            throw new IllegalArgumentException(
                    "The " + what + " '" + address + "' of peer " + peer
                            + (address.contains("_")
                                    ? " has a host name with '_', which is not valid: give the host another name or alias, or use its IP address"
                                    : " is not host:port"),
                    e);
        }
    }

    private static void hasPort(String what, RaftPeerId peer, String address) {
        if (NetUtils.createSocketAddr(address).getPort() == 0) {
            throw new IllegalArgumentException("The " + what + " '" + address + "' of peer " + peer
                    + " has port 0, and no member can find a port that is chosen at the start: name a fixed port");
        }
    }

    /**
     * Returns {@code peer} with the addresses that a server with these properties listens on: those of {@code raft.grpc.server.*}
     * and {@code raft.netty.dataStream.*}, or else the peer's own.
     */
    static RaftPeer listening(RaftPeer peer, RaftProperties properties) {
        String raftHost = GrpcConfigKeys.Server.host(properties);
        String streamHost = NettyConfigKeys.DataStream.host(properties);
        return RaftPeer.newBuilder(peer)
                .setAddress(listening(peer.getAddress(), raftHost, GrpcConfigKeys.Server.port(properties)))
                .setDataStreamAddress(
                        listening(peer.getDataStreamAddress(), streamHost, NettyConfigKeys.DataStream.port(properties)))
                .build();
    }

    private static String listening(String otherwise, @Nullable String host, int port) {
        InetSocketAddress address = NetUtils.createSocketAddr(otherwise);
        String listened = host == null || host.isEmpty() ? address.getHostString() : host;
        return listenAddress(listened, port > 0 ? port : address.getPort());
    }

    /**
     * Returns true if a port beyond loopback would be unprotected without TLS from the secret. The HMAC does not encrypt, and does not
     * protect Raft's own messages.
     *
     * @param listening see {@link #listening}
     * @throws IllegalArgumentException if the node has TLS settings of its own that leave such a port unprotected
     */
    static boolean needsSecretTls(RaftPeer listening, RaftProperties properties, Parameters parameters) {
        List<String> exposed = isNetworkTrusted(properties) ? List.of() : exposed(listening, properties, parameters);
        if (!exposed.isEmpty() && TlsFiles.configurations(parameters).findAny().isPresent()) {
            throw new IllegalArgumentException("Node " + listening.getId() + " would listen at " + exposed.get(0)
                    + " without mutual TLS: set a mutual TlsConf for gRPC and for the data stream in the Parameters, or none"
                    + " for TLS from the secret, or set " + INSECURE_NETWORK_KEY
                    + " if the network is trusted");
        }
        return !exposed.isEmpty();
    }

    /** Checks that TLS from the secret would protect every port, and would replace no TLS of the application. */
    static void secretTls(RaftProperties properties, Parameters parameters) {
        if (!isOnGrpc(properties, parameters)) {
            String insecure = "set " + INSECURE_NETWORK_KEY + " and use no TLS if the network is trusted";
            throw notGrpc(properties, "TLS from the secret works only with GRPC", insecure);
        }
        if (TlsFiles.configurations(parameters).anyMatch(conf -> !SecretTls.made(conf))) {
            throw new IllegalArgumentException(
                    "The Parameters have a TlsConf, and TLS from the secret would replace it: remove the TlsConf, or do not call tlsFromSecret()");
        }
    }

    /** Checks that the hosts of {@link #listening} can be resolved. */
    static void hostsAreKnown(RaftPeer listening) {
        for (String address : List.of(listening.getAddress(), listening.getDataStreamAddress())) {
            if (NetUtils.createSocketAddr(address).isUnresolved()) {
                String what = address.equals(listening.getAddress()) ? "address " : "data port ";
                String wayOut = " is unknown: use a host name that all members can resolve, or the IP address";
                throw new IllegalArgumentException(
                        "The host of this node's " + what + address + wayOut, new UnknownHostException(address));
            }
        }
    }

    /** Returns true if the settings say that the network is trusted. Does not log the setting again. */
    static boolean isNetworkTrusted(RaftProperties properties) {
        return FileReplicationConfigKeys.insecureNetwork(properties, effective -> {});
    }

    /** Returns the addresses beyond loopback on which the node listens without mutual TLS. */
    static List<String> exposed(RaftPeer listening, RaftProperties properties, Parameters parameters) {
        return ports(listening, properties, parameters).stream()
                .filter(port -> !isLoopback(port.address()))
                .filter(port -> port.tls() == null || !port.tls().isMutualTls())
                .map(Port::address)
                .toList();
    }

    /** A port that a server listens on. */
    private record Port(
            String what, String address, @Nullable TlsConf tls) {}

    private static List<Port> ports(RaftPeer listening, RaftProperties properties, Parameters parameters) {
        TlsConf grpc = GrpcConfigKeys.TLS.conf(parameters);
        List<Port> ports = new ArrayList<>();
        ports.add(new Port("address", listening.getAddress(), either(GrpcConfigKeys.Server.tlsConf(parameters), grpc)));
        ports.add(new Port(
                "data port", listening.getDataStreamAddress(), NettyConfigKeys.DataStream.Server.tlsConf(parameters)));
        int raftPort = NetUtils.createSocketAddr(listening.getAddress()).getPort();
        if (isOwnPort(Admin.port(properties), raftPort)) {
            String address = listenAddress(Admin.host(properties), Admin.port(properties));
            ports.add(new Port("admin address", address, either(Admin.tlsConf(parameters), grpc)));
        }
        if (isOwnPort(Client.port(properties), raftPort)) {
            String address = listenAddress(Client.host(properties), Client.port(properties));
            ports.add(new Port("client address", address, either(Client.tlsConf(parameters), grpc)));
        }
        return ports;
    }

    /** Returns true if Ratis opens {@code port} for its admin or client service. Otherwise that service shares the Raft port and its TLS. */
    static boolean isOwnPort(int port, int raftPort) {
        return port > 0 && port != raftPort;
    }

    /** Returns a read-only view for clients of other members. Ratis's client would use the TLS of a service also at the Raft port. */
    static Parameters forClients(RaftProperties properties, Parameters ofServer) {
        int raftPort = GrpcConfigKeys.Server.port(properties);
        Map<String, Integer> ports = Map.of(
                Admin.TLS_CONF_PARAMETER, Admin.port(properties), Client.TLS_CONF_PARAMETER, Client.port(properties));
        return new Parameters() {
            @Override
            public <T> T get(String key, Class<T> type) {
                boolean isShared = ports.containsKey(key) && !isOwnPort(ports.get(key), raftPort);
                return ofServer.get(isShared ? GrpcConfigKeys.Server.TLS_CONF_PARAMETER : key, type);
            }
        };
    }

    private static @Nullable TlsConf either(@Nullable TlsConf ofPort, @Nullable TlsConf otherwise) {
        return ofPort != null ? ofPort : otherwise;
    }

    /** Joins the host and the port of Ratis's settings. There, an IPv6 address may lack its brackets, and no host means every interface. */
    private static String listenAddress(@Nullable String host, int port) {
        return NetUtil.toSocketAddressString(host == null || host.isEmpty() ? "0.0.0.0" : host, port);
    }

    private static boolean isLoopback(String address) {
        InetAddress resolved = NetUtils.createSocketAddr(address).getAddress();
        return resolved != null && resolved.isLoopbackAddress();
    }

    /**
     * Checks that a server with these properties does not open the same port twice. Ratis opens the ports of gRPC and of the data
     * stream independently, and ends the JVM if a gRPC port is taken.
     */
    static void portsDiffer(RaftProperties properties, Parameters parameters) {
        RaftPeer.Builder unset = RaftPeer.newBuilder().setId("self").setAddress("0.0.0.0:0");
        RaftPeer listening = listening(unset.setDataStreamAddress("0.0.0.0:0").build(), properties);
        List<Port> ports = ports(listening, properties, parameters);
        for (Port port : ports) {
            for (Port other : ports.subList(0, ports.indexOf(port))) {
                if (overlap(NetUtils.createSocketAddr(port.address()), NetUtils.createSocketAddr(other.address()))) {
                    throw new IllegalArgumentException("The " + other.what() + " " + other.address() + " and the "
                            + port.what() + " " + port.address()
                            + " are the same port: give each its own");
                }
            }
        }
    }

    /** Returns true if a server cannot listen at both addresses. Port 0 stands for any free port. */
    private static boolean overlap(InetSocketAddress one, InetSocketAddress other) {
        InetAddress host = one.getAddress();
        InetAddress otherHost = other.getAddress();
        return one.getPort() != 0
                && one.getPort() == other.getPort()
                && host != null
                && otherHost != null
                && (host.isAnyLocalAddress() || otherHost.isAnyLocalAddress() || host.equals(otherHost));
    }

    /**
     * Makes Ratis throw an exception where it would end the JVM. The only such place is a gRPC port that cannot be opened. This applies to
     * all Ratis servers of the JVM, because Ratis has one switch for them. {@link #portsAreFree} is not enough, because another process can
     * take the port after the check. The plugin does not call this for an application's own server, because the application may rely on the
     * exit.
     */
    static synchronized void keepJvmAlive() {
        // The first use of ExitUtils replaces the handler of uncaught exceptions by one that ends the JVM.
        Thread.UncaughtExceptionHandler ofApplication = Thread.getDefaultUncaughtExceptionHandler();
        ExitUtils.disableSystemExit();
        Thread.setDefaultUncaughtExceptionHandler(ofApplication);
    }

    /** Checks that other members can connect to the data stream {@code address} of a peer. */
    static void dataStreamAddress(RaftPeerId id, @Nullable String address) {
        address("data stream address", id, address);
        hasPort("data stream address", id, Objects.requireNonNull(address));
    }

    /**
     * Checks that all ports of the server are free. Call this before the server is built, because Ratis ends the JVM if a gRPC
     * port is taken.
     *
     * @param listening see {@link #listening}
     */
    static void portsAreFree(RaftPeer listening, RaftProperties properties, Parameters parameters) throws IOException {
        for (Port port : ports(listening, properties, parameters)) {
            portIsFree(port.what(), port.address());
        }
    }

    /** Checks that the port is free. */
    static void portIsFree(String what, String address) throws IOException {
        InetSocketAddress wanted = NetUtils.createSocketAddr(address);
        try (ServerSocket probe = new ServerSocket()) {
            probe.setReuseAddress(true);
            probe.bind(wanted);
        } catch (IOException e) {
            throw new IOException("Cannot listen at the " + what + " " + address + ": " + e.getMessage() + ". "
                    + (isOfThisMachine(wanted)
                            ? "Stop what uses the port, or choose another"
                            : "If other members reach this node through another machine or a container's host, set the "
                                    + "address to listen at: node.listen of a stand-alone node, "
                                    + GrpcConfigKeys.Server.HOST_KEY
                                    + " and "
                                    + NettyConfigKeys.DataStream.HOST_KEY + " of any other"));
        }
    }

    private static boolean isOfThisMachine(InetSocketAddress address) throws IOException {
        InetAddress host = address.getAddress();
        return host != null
                && (host.isLoopbackAddress()
                        || host.isAnyLocalAddress()
                        || NetworkInterface.getByInetAddress(host) != null);
    }
}
