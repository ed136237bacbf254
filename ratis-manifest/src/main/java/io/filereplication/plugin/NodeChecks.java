package io.filereplication.plugin;

import static io.filereplication.plugin.FileReplicationConfigKeys.INSECURE_NETWORK_KEY;

import io.filereplication.setup.RaftDirectories;
import io.filereplication.setup.ServerPorts;
import io.filereplication.shipping.OwnTransfer;
import io.filereplication.tls.SecretTls;
import io.filereplication.workaround.AppendEntriesFix;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.datastream.SupportedDataStreamType;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServerConfigKeys;

/**
 * Checks that run before anything is started. Each error names the value and the way out. Without these checks, half of the
 * mistakes would fail late, in another thread, or by ending the JVM, as Ratis does when its gRPC port is taken.
 */
final class NodeChecks {
    private NodeChecks() {}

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
        if (ServerPorts.isOnGrpc(properties, parameters)) {
            return true;
        }
        if (RaftDirectories.of(properties).stream().noneMatch(NodeChecks::hasGroups)) {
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

    /**
     * Lets members only tell each other that a snapshot is needed, instead of sending it through Raft.
     *
     * @throws IllegalArgumentException if members do not talk over gRPC
     */
    static void shipsSnapshots(RaftProperties properties, Parameters parameters) {
        if (!ServerPorts.isOnGrpc(properties, parameters)) {
            String reason = "shipSnapshots() works only with GRPC or another type whose factory is a GrpcFactory";
            throw notGrpc(properties, reason, "do not call shipSnapshots()");
        }
        OwnTransfer.switchOffRatis(properties);
    }

    private static boolean hasGroups(Path raftDirectory) {
        String[] groups = raftDirectory.toFile().list();
        return groups != null && groups.length > 0;
    }

    /**
     * Returns true if a port beyond loopback would be unprotected without TLS from the secret. The HMAC does not encrypt, and does not
     * protect Raft's own messages.
     *
     * @param listening see {@link ServerPorts#listening}
     * @throws IllegalArgumentException if the node has TLS settings of its own that leave such a port unprotected
     */
    static boolean needsSecretTls(RaftPeer listening, RaftProperties properties, Parameters parameters) {
        List<String> exposed =
                isNetworkTrusted(properties) ? List.of() : ServerPorts.exposed(listening, properties, parameters);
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
        if (!ServerPorts.isOnGrpc(properties, parameters)) {
            String insecure = "set " + INSECURE_NETWORK_KEY + " and use no TLS if the network is trusted";
            throw notGrpc(properties, "TLS from the secret works only with GRPC", insecure);
        }
        if (TlsFiles.configurations(parameters).anyMatch(conf -> !SecretTls.made(conf))) {
            throw new IllegalArgumentException(
                    "The Parameters have a TlsConf, and TLS from the secret would replace it: remove the TlsConf, or do not call tlsFromSecret()");
        }
    }

    /** Returns true if the settings say that the network is trusted. Does not log the setting again. */
    static boolean isNetworkTrusted(RaftProperties properties) {
        return FileReplicationConfigKeys.insecureNetwork(properties, effective -> {});
    }
}
