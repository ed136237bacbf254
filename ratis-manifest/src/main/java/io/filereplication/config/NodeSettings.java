package io.filereplication.config;

import io.filereplication.ids.MemberName;
import io.filereplication.ids.RaftIds;
import io.filereplication.setup.TlsFiles;
import io.filereplication.tls.SecretTls;
import io.filereplication.wire.ClusterSecrets;
import java.io.File;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.AccessDeniedException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.grpc.GrpcTlsConfig;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.util.SizeInBytes;
import org.jspecify.annotations.Nullable;

/**
 * The settings of a node. They come from properties whose names begin with {@code node.}. All other properties are for
 * Ratis and for {@code FileReplicationConfigKeys}.
 *
 * @param self this node, with its role and the addresses at which other members reach it
 * @param name this node's entry in the list of members
 * @param peers the members with their addresses, this node included
 * @param group the group with its initial members, or without members if the node waits until a member adds it
 * @param groupName the name from which the id of the group is derived
 * @param joins true if the node may join a group that exists already
 * @param hasId true if the settings have the node's id. Otherwise the node may take a new one
 * @param files directory for the replicated files
 * @param readers who may read the replicated files; null: an existing directory keeps its mode, and a new one is for
 *     its owner only
 * @param raft directory for Ratis's log
 * @param secrets file with the cluster's secrets, or null for the environment variable
 * @param cluster distinguishes clusters with the same secret
 * @param socket path of the socket for commands
 * @param keyFiles the keys of TLS and of the endpoints, which the readers must not get
 * @param secretTls true if the settings ask for TLS from the secret. Without any setting of TLS, a node uses it too
 * @param properties settings of Ratis and of file replication
 * @param parameters contains the TLS configuration, if there is one
 */
public record NodeSettings(
        RaftPeer self,
        MemberName name,
        List<RaftPeer> peers,
        RaftGroup group,
        String groupName,
        boolean joins,
        boolean hasId,
        Path files,
        @Nullable Readers readers,
        Path raft,
        @Nullable Path secrets,
        String cluster,
        Path socket,
        List<Path> keyFiles,
        boolean secretTls,
        RaftProperties properties,
        Parameters parameters) {
    /** The value of {@link NodeKeys#SECRETS} that selects the environment variable. */
    public static final String ENVIRONMENT = "environment";
    /** The shell command that the error about a missing secret recommends. */
    public static final String NEW_SECRET = "(umask 077; echo \"k1:$(head -c 32 /dev/urandom | base64)\" > FILE)";

    private static final String ELECTION_TIMEOUT_MIN = "1s";
    private static final String ELECTION_TIMEOUT_MAX = "2s";
    private static final String PREFIX = "node.";
    /** The separator of members. It must follow a port, because ids can contain the same characters. */
    private static final Pattern BETWEEN_PEERS =
            Pattern.compile("(?<=:\\d{1,5}[" + SettingText.QUOTES + "]?)[,;" + SettingText.BLANKS + "]+");

    private static final Pattern BLANK = Pattern.compile("[" + SettingText.BLANKS + "]");

    /**
     * Reads the settings from {@code values}. Relative paths are below {@code directory}. Ignores the keys of the HTTP
     * and S3 endpoints.
     *
     * @param otherKeyFiles the private files of those endpoints
     * @param warnings receives a message for each suspicious value that is accepted for compatibility with earlier
     *     builds
     * @throws SettingException if a setting is missing or wrong
     * @throws IOException if the stored id cannot be read
     */
    public static NodeSettings of(
            Path directory,
            Map<String, String> values,
            KnownSettings known,
            List<Path> otherKeyFiles,
            Consumer<String> warnings)
            throws IOException {
        RaftProperties properties = properties(values, known, warnings);
        String listen = NodeKeys.value(values, NodeKeys.LISTEN);
        if (!listen.isBlank()) {
            listen(listen, properties);
        }
        Path home = directory.toAbsolutePath().normalize();
        List<RaftPeer> peers = peers(values, warnings);
        String groupName = name(values, NodeKeys.GROUP, warnings);
        RaftGroupId group = groupId(groupName);
        Path raft = path(home, values, NodeKeys.RAFT, warnings);
        Path log = raft.resolve(group.getUuid().toString());
        String id = NodeKeys.value(values, NodeKeys.ID);
        boolean hasId = !id.isBlank();
        RaftPeerRole role = role(NodeKeys.value(values, NodeKeys.ROLE));
        RaftPeer entry = hasId ? entryOfId(id, peers) : entryOfMachine(NodeKeys.value(values, NodeKeys.MACHINE), peers);
        String generated = hasId ? null : Identity.stored(log);
        RaftPeer self = RaftPeer.newBuilder(entry)
                .setId(generated == null ? entry.getId() : RaftIds.peerId(PeerText.id(generated)))
                .setStartupRole(role)
                .build();
        boolean joins = joins(NodeKeys.value(values, NodeKeys.JOIN), log, warnings);
        // A node with a new id is not listed. A node that lists only itself would bootstrap a group of one.
        // A listener cannot bootstrap a group.
        boolean waits = role == RaftPeerRole.LISTENER || !peers.contains(self) || (joins && peers.size() == 1);
        String secrets = NodeKeys.value(values, NodeKeys.SECRETS);
        List<Path> keyFiles = new ArrayList<>(otherKeyFiles);
        if (!NodeKeys.value(values, NodeKeys.TLS_KEY).isBlank()) {
            keyFiles.add(path(home, values, NodeKeys.TLS_KEY, repeated -> {}));
        }
        return new NodeSettings(
                self,
                MemberName.of(entry),
                with(self, peers),
                waits ? RaftGroup.valueOf(group) : RaftGroup.valueOf(group, peers),
                groupName,
                joins,
                hasId,
                path(home, values, NodeKeys.FILES, warnings),
                Readers.of(NodeKeys.value(values, NodeKeys.READERS)),
                raft,
                SettingText.plain(secrets).equals(ENVIRONMENT) ? null : path(home, values, NodeKeys.SECRETS, warnings),
                name(values, NodeKeys.CLUSTER, warnings),
                path(home, values, NodeKeys.SOCKET, warnings),
                keyFiles,
                secretTls(values),
                properties,
                tls(home, values, warnings));
    }

    /** Throws {@link SettingException} if {@code values} has a key of an endpoint that only {@code fr node} opens. */
    public static void requireNoEndpoints(Map<String, String> values) {
        for (String key : values.keySet()) {
            if (key.equals(NodeKeys.HTTP)) {
                throw new SettingException(
                        key + " is only for a stand-alone node, because the library has no HTTP server:"
                                + " leave it out, and serve raftProblem(), fullyCaughtUp() and prometheusMetrics() yourself");
            }
            if (key.startsWith(NodeKeys.S3) && NodeKeys.KNOWN.contains(key)) {
                throw new SettingException(
                        key + " is only for a stand-alone node, because an embedded node opens no S3 endpoint:"
                                + " leave it out, and start one with S3Endpoint.newBuilder(node.files(), address, keys)");
            }
        }
    }

    /** Returns this node's id, or its name if the id was generated for another machine. */
    public String idAfterRecovery() {
        String id = self.getId().toString();
        return name.fits(id) ? id : name.value();
    }

    /** Reads the secrets. Throws {@link SettingException} if they are missing or unusable. */
    public ClusterSecrets readSecrets() {
        try {
            return secrets == null ? ClusterSecrets.fromEnvironment() : ClusterSecrets.fromFile(secrets);
        } catch (NoSuchFileException e) {
            throw new SettingException(
                    "There is no secrets file " + secrets + ": copy it from another member, make the first one with "
                            + NEW_SECRET + ", or set " + NodeKeys.SECRETS + " to another file",
                    e);
        } catch (AccessDeniedException e) {
            throw new SettingException(
                    "This user may not read the secrets file " + secrets + " (" + NodeKeys.SECRETS
                            + "): run the node as its owner, or change the owner",
                    e);
        } catch (IOException e) {
            throw new SettingException(NodeKeys.SECRETS + " is refused: " + e.getMessage(), e);
        }
    }

    /** Creates the missing directories, and admits the {@link #readers} to the files. */
    public void prepareDirectories() throws IOException {
        for (Path directory : new Path[] {socket.getParent(), files, raft}) {
            if (directory != null && !Files.exists(directory)) {
                create(directory);
            }
        }
        if (readers != null) {
            readers.admitTo(files, parameters, privateFiles());
        }
    }

    /** Only the owner may read the directory, because its files may be private. */
    private static void create(Path directory) throws IOException {
        try {
            Files.createDirectories(
                    directory, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
        } catch (AccessDeniedException e) {
            throw e;
        } catch (FileSystemException e) {
            throw new SettingException(
                    "The directory " + directory + " cannot be made"
                            + (e.getReason() == null ? "" : " (" + e.getReason() + ")")
                            + ": make it, or name another place in the settings",
                    e);
        }
    }

    /** The secrets, the keys, and the directory of the control socket. */
    private List<Path> privateFiles() {
        Stream<Path> own = Stream.of(secrets, socket.getParent()).filter(Objects::nonNull);
        return Stream.concat(own, keyFiles.stream()).toList();
    }

    /** Returns the settings of Ratis and of file replication. */
    private static RaftProperties properties(
            Map<String, String> values, KnownSettings known, Consumer<String> warnings) {
        RaftProperties properties = new RaftProperties();
        for (Map.Entry<String, String> value : values.entrySet()) {
            String key = value.getKey();
            if (!known.has(key)) {
                throw new SettingException(
                        "There is no setting " + key + ": " + known.candidates(key, value.getValue()));
            }
            if (!key.startsWith(PREFIX)) {
                properties.set(key, ofRatis(key, value.getValue(), known, warnings));
            }
        }
        // Ratis's default of 150 to 300 ms is shorter than a pause of a busy machine, and each election stops the
        // group.
        properties.setIfUnset(RaftServerConfigKeys.Rpc.TIMEOUT_MIN_KEY, ELECTION_TIMEOUT_MIN);
        properties.setIfUnset(RaftServerConfigKeys.Rpc.TIMEOUT_MAX_KEY, ELECTION_TIMEOUT_MAX);
        return properties;
    }

    /** Returns the value in the form that Ratis and file replication read. */
    private static String ofRatis(String key, String text, KnownSettings known, Consumer<String> warnings) {
        if (known.isIgnored(key)) {
            warnings.accept("Ratis has no setting " + key + " and ignores it: check its name");
        }
        Object preset = known.preset(key);
        if (!(preset instanceof Boolean)) {
            return preset instanceof SizeInBytes ? SettingText.size(text) : SettingText.plain(text);
        }
        Boolean flag = SettingText.flag(text);
        if (known.isOfReplication(key)) {
            return flag == null ? SettingText.plain(text) : flag.toString();
        }
        if (!text.strip().equalsIgnoreCase(String.valueOf(flag))) {
            // The value stays as typed: existing clusters run with Ratis's default, and the intended value could
            // prevent their start.
            warnings.accept(key + " is '" + text + "', so Ratis uses its default: write true or false");
        }
        return text;
    }

    /** Returns a name exactly as typed. The name must be equal on all nodes, and earlier builds do not trim it. */
    private static String name(Map<String, String> values, String key, Consumer<String> warnings) {
        String name = NodeKeys.value(values, key);
        if (!name.equals(SettingText.plain(name)) || name.contains(" #")) {
            warnings.accept(key + " is <" + name + ">, and each character between < and > belongs to the name:"
                    + " write it in the same way on every node");
        }
        return name;
    }

    public static Path path(Path home, Map<String, String> values, String key, Consumer<String> warnings) {
        return SettingText.path(home, key, NodeKeys.value(values, key), warnings);
    }

    private static RaftPeerRole role(String text) {
        return switch (SettingText.plain(text).toLowerCase(Locale.ROOT)) {
            case "", "voter" -> RaftPeerRole.FOLLOWER;
            case "listener" -> RaftPeerRole.LISTENER;
            default -> throw new SettingException(NodeKeys.ROLE + " is '" + text + "': write voter or listener");
        };
    }

    /** Returns true if the node joins an existing group. {@code started} exists if the node has been started before. */
    private static boolean joins(String text, Path started, Consumer<String> warnings) {
        Boolean joins = text.isBlank() ? Boolean.FALSE : SettingText.flag(text);
        if (joins != null) {
            return joins;
        }
        String message = NodeKeys.JOIN + " is '" + text + "': write true or false";
        if (!Files.exists(started)) {
            throw new SettingException(message);
        }
        warnings.accept(message);
        return false;
    }

    /**
     * Returns {@code peers} with {@code self}, which may have a new id, in place of the member that had its address.
     */
    public static List<RaftPeer> with(RaftPeer self, List<RaftPeer> peers) {
        if (peers.contains(self)) {
            return peers;
        }
        return Stream.concat(
                        peers.stream().filter(peer -> !peer.getAddress().equals(self.getAddress())), Stream.of(self))
                .sorted(Comparator.comparing(peer -> peer.getId().toString()))
                .toList();
    }

    /** Finds this node in the list by the name of the machine. */
    private static RaftPeer entryOfMachine(String machine, List<RaftPeer> peers) {
        Set<String> names = Identity.names(SettingText.plain(machine));
        RaftPeer listed = Identity.find(peers, names);
        if (listed == null) {
            throw new SettingException("This node cannot find itself in " + NodeKeys.PEERS
                    + ", where exactly one member must have the name of this machine, '" + String.join(", ", names)
                    + "', as its host or id: set " + NodeKeys.MACHINE + " to one of "
                    + peers.stream().map(RaftPeer::getId).toList() + ", or add this machine to the list");
        }
        return PeerText.requireTwoPorts(listed);
    }

    private static RaftPeer entryOfId(String typed, List<RaftPeer> peers) {
        String plain = SettingText.plain(typed);
        for (String id : List.of(PeerText.id(typed).value(), PeerText.id(plain).value())) {
            for (RaftPeer peer : peers) {
                if (peer.getId().toString().equals(id)) {
                    return PeerText.requireTwoPorts(peer);
                }
            }
        }
        throw new SettingException("The members do not include this node '" + plain + "': add " + plain
                + "=HOST:RAFT_PORT:DATA_PORT to " + NodeKeys.PEERS);
    }

    /** Returns the members of all lines. */
    private static List<RaftPeer> peers(Map<String, String> values, Consumer<String> warnings) {
        Map<String, RaftPeer> peers = new TreeMap<>();
        for (String line : NodeKeys.value(values, NodeKeys.PEERS).split("\n", -1)) {
            Map<String, RaftPeer> ofLine = peers(line);
            ofLine.forEach((id, peer) -> {
                RaftPeer before = peers.put(id, peer);
                if (before != null && !isAt(before, peer)) {
                    warnings.accept(NodeKeys.PEERS + " has two addresses of " + id + ", and the last line counts: "
                            + peer.getAddress() + ", not " + before.getAddress());
                }
            });
            PeerText.requireFew(peers.size());
        }
        if (peers.isEmpty()) {
            throw new SettingException("A node needs the group's members: set " + NodeKeys.PEERS + " in the settings");
        }
        for (String id : peers.keySet()) {
            if (BLANK.matcher(id).find()) {
                warnings.accept(NodeKeys.PEERS + " has the id <" + id + ">, which contains a space. In YAML, indent all"
                        + " members equally. Spring reads a no-break space in a properties file as '\u00c2 ', which becomes a part of the next id: type the"
                        + " list again with plain spaces. If the group already has this id, it must stay as it is");
            }
        }
        return new ArrayList<>(peers.values());
    }

    private static Map<String, RaftPeer> peers(String line) {
        Map<String, RaftPeer> peers = new TreeMap<>();
        for (String each : BETWEEN_PEERS.split(line, -1)) {
            if (each.isBlank()) {
                continue;
            }
            RaftPeer peer = PeerText.parse(each);
            RaftPeer before = peers.put(peer.getId().toString(), peer);
            PeerText.requireFew(peers.size());
            if (before != null && !isAt(before, peer)) {
                throw new SettingException("Member " + peer.getId() + " is listed twice: give each member its own id");
            }
        }
        return peers;
    }

    private static boolean isAt(RaftPeer one, RaftPeer other) {
        return one.getAddress().equals(other.getAddress())
                && one.getDataStreamAddress().equals(other.getDataStreamAddress());
    }

    /** Sets Ratis's settings for the listen addresses. */
    private static void listen(String text, RaftProperties properties) {
        PeerText.Address address = PeerText.address(NodeKeys.LISTEN + " '" + text + "'", text);
        listen(text, properties, GrpcConfigKeys.Server.HOST_KEY, address.host());
        listen(text, properties, NettyConfigKeys.DataStream.HOST_KEY, address.host());
        Integer raftPort = address.raftPort();
        Integer streamPort = address.streamPort();
        if (raftPort != null && streamPort != null) {
            listen(text, properties, GrpcConfigKeys.Server.PORT_KEY, raftPort.toString());
            listen(text, properties, NettyConfigKeys.DataStream.PORT_KEY, streamPort.toString());
        } else if (raftPort != null) {
            throw new SettingException(
                    NodeKeys.LISTEN + " is '" + text + "', with one port: write HOST, or HOST:RAFT_PORT:DATA_PORT");
        }
    }

    private static void listen(String text, RaftProperties properties, String key, String value) {
        String other = properties.get(key);
        if (other != null && !other.equals(value)) {
            throw new SettingException(
                    NodeKeys.LISTEN + " is '" + text + "', but " + key + " is '" + other + "': set only one of them");
        }
        properties.set(key, value);
    }

    /** Converts a group's name to Ratis's UUID. A name that is not a UUID gives the same UUID on every node. */
    public static RaftGroupId groupId(String name) {
        try {
            return RaftGroupId.valueOf(UUID.fromString(name));
        } catch (IllegalArgumentException notAnUuid) {
            return RaftGroupId.valueOf(UUID.nameUUIDFromBytes(name.getBytes(StandardCharsets.UTF_8)));
        }
    }

    private static boolean secretTls(Map<String, String> values) {
        String text = NodeKeys.value(values, NodeKeys.TLS);
        if (text.isBlank()) {
            return false;
        }
        if (!SettingText.plain(text).equalsIgnoreCase("secret")) {
            throw new SettingException(NodeKeys.TLS + " is '" + text
                    + "': write secret, or leave it out. For no TLS, set " + SecretTls.INSECURE_NETWORK_KEY);
        }
        if (hasTlsFiles(values)) {
            throw new SettingException(
                    NodeKeys.TLS + " is secret, which needs no files: leave out either this setting, or "
                            + NodeKeys.TLS_KEY + ", " + NodeKeys.TLS_CERTIFICATE + " and " + NodeKeys.TLS_TRUST);
        }
        return true;
    }

    private static boolean hasTlsFiles(Map<String, String> values) {
        return Stream.of(NodeKeys.TLS_KEY, NodeKeys.TLS_CERTIFICATE, NodeKeys.TLS_TRUST)
                .anyMatch(key -> !NodeKeys.value(values, key).isBlank());
    }

    private static Parameters tls(Path home, Map<String, String> values, Consumer<String> warnings) {
        Parameters parameters = new Parameters();
        if (!hasTlsFiles(values)) {
            return parameters;
        }
        File key = file(home, values, NodeKeys.TLS_KEY, warnings);
        File certificate = file(home, values, NodeKeys.TLS_CERTIFICATE, warnings);
        File trust = file(home, values, NodeKeys.TLS_TRUST, warnings);
        GrpcTlsConfig.Builder builder = GrpcTlsConfig.newBuilder()
                .setName(NodeKeys.value(values, NodeKeys.ID))
                .setTrustCertificates(TlsFiles.trusted(trust))
                .setMutualTls(true);
        TlsFiles.setKeyPair(builder, key, certificate, warnings);
        GrpcTlsConfig conf = builder.build();
        GrpcConfigKeys.TLS.setConf(parameters, conf);
        NettyConfigKeys.DataStream.Server.setTlsConf(parameters, conf);
        NettyConfigKeys.DataStream.Client.setTlsConf(parameters, conf);
        return parameters;
    }

    private static File file(Path home, Map<String, String> values, String key, Consumer<String> warnings) {
        String text = NodeKeys.value(values, key);
        if (text.isBlank()) {
            throw new SettingException(
                    "TLS needs a key, a certificate and trusted certificates, each as a PEM file: also set " + key);
        }
        File file = SettingText.path(home, key, text, warnings).toFile();
        if (!file.canRead() || file.isDirectory()) {
            throw new SettingException(key + " is " + file + ", which cannot be read: name another file");
        }
        return file;
    }
}
