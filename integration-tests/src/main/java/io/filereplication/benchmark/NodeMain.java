package io.filereplication.benchmark;

import io.filereplication.plugin.FileReplicationConfigKeys;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.plugin.FileReplicationPlugin;
import io.filereplication.wire.ClusterSecrets;
import java.io.PrintStream;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.util.NetUtils;
import org.apache.ratis.util.TimeDuration;

/**
 * The main class of a node process: {@code NodeMain DIRECTORY SELF PEER...}. A peer is
 * {@code id,raft-port,stream-port}, with {@code ,host} behind it unless it is on loopback. Without peers, the node
 * waits until the group adds it. It runs {@link NodeCommands} until standard input ends.
 */
final class NodeMain {
    static final RaftGroupId GROUP = RaftGroupId.valueOf(new UUID(7, 7));

    /** Unless this environment variable is set, the node uses TLS from the secret. */
    static final String NO_TLS = "BENCHMARK_NO_TLS";

    static final ClusterSecrets SECRETS = ClusterSecrets.of("benchmark", new byte[32]);

    /** This environment variable has the node's site. */
    static final String SITE = "BENCHMARK_SITE";

    private static final String LOOPBACK = "127.0.0.1";

    private NodeMain() {}

    public static void main(String[] args) throws Exception {
        PrintStream replies = System.out;
        System.setOut(System.err);
        Path directory = Path.of(args[0]);
        List<RaftPeer> founders = new ArrayList<>();
        for (String founder : List.of(args).subList(2, args.length)) {
            founders.add(peer(founder));
        }
        RaftPeer self = peer(args[1]);
        RaftProperties properties = properties();
        properties.set(FileReplicationConfigKeys.SITE_KEY, System.getenv().getOrDefault(SITE, ""));
        FileReplicationNode.Builder builder = FileReplicationNode.newBuilder();
        if (self.getAddress().startsWith(LOOPBACK)) {
            builder.setCopies(1); // the others then pull the file, and pulling is measured
        } else {
            // Five or more nodes that start on the same processors need longer for their first votes.
            RaftServerConfigKeys.Rpc.setFirstElectionTimeoutMin(properties, TimeDuration.valueOf(2, TimeUnit.SECONDS));
            RaftServerConfigKeys.Rpc.setFirstElectionTimeoutMax(properties, TimeDuration.valueOf(6, TimeUnit.SECONDS));
        }
        if (hasTls()) {
            builder.tlsFromSecret();
        }
        PublishedFiles published = new PublishedFiles();
        try (MemoryPeaks memory = new MemoryPeaks();
                FileReplicationNode node = builder.setPeer(self)
                        .setGroup(RaftGroup.valueOf(GROUP, founders))
                        .setStorageRoot(directory.resolve("files"))
                        .setRaftDirectory(directory.resolve("raft"))
                        .setSecrets(SECRETS)
                        .setProperties(properties)
                        .setEvents(published)
                        .build()) {
            NodeCommands commands = new NodeCommands(node, published, memory);
            node.start();
            ChildProcess.serve(replies, commands::handle);
        }
        System.exit(0);
    }

    private static boolean hasTls() {
        return System.getenv(NO_TLS) == null;
    }

    /** Gives a client of the nodes, or a Ratis server that they are compared with, the same TLS as the nodes. */
    static Parameters parameters() {
        return hasTls() ? FileReplicationPlugin.tlsParameters(SECRETS, "") : new Parameters();
    }

    static RaftPeer peer(String text) {
        String[] parts = text.split(",", -1);
        String host = parts.length > 3 ? parts[3] : LOOPBACK;
        return RaftPeer.newBuilder()
                .setId(parts[0])
                .setAddress(host + ":" + parts[1])
                .setDataStreamAddress(host + ":" + parts[2])
                .build();
    }

    /** The directory and the addresses of a Ratis server that a benchmark builds itself. */
    static RaftProperties serverProperties(Path directory, RaftPeer self) {
        RaftProperties properties = new RaftProperties();
        FileReplicationConfigKeys.setInsecureNetwork(properties, true);
        RaftServerConfigKeys.setStorageDir(
                properties, List.of(directory.resolve("raft").toFile()));
        String host = self.getAddress().split(":", -1)[0];
        GrpcConfigKeys.Server.setHost(properties, host);
        GrpcConfigKeys.Server.setPort(
                properties, NetUtils.createSocketAddr(self.getAddress()).getPort());
        NettyConfigKeys.DataStream.setHost(properties, host);
        NettyConfigKeys.DataStream.setPort(
                properties,
                NetUtils.createSocketAddr(self.getDataStreamAddress()).getPort());
        return properties;
    }

    /** Common settings of nodes and of the bare Ratis servers that they are compared with. */
    static RaftProperties properties() {
        RaftProperties properties = new RaftProperties();
        FileReplicationConfigKeys.setInsecureNetwork(properties, true);
        RaftServerConfigKeys.Log.setAppendEntriesComposeEnabled(properties, false); // as in every node
        // Long election timeouts, because all processes share the processors.
        RaftServerConfigKeys.Rpc.setTimeoutMin(properties, TimeDuration.valueOf(2, TimeUnit.SECONDS));
        RaftServerConfigKeys.Rpc.setTimeoutMax(properties, TimeDuration.valueOf(4, TimeUnit.SECONDS));
        RaftServerConfigKeys.Rpc.setFirstElectionTimeoutMin(
                properties, TimeDuration.valueOf(300, TimeUnit.MILLISECONDS));
        RaftServerConfigKeys.Rpc.setFirstElectionTimeoutMax(
                properties, TimeDuration.valueOf(900, TimeUnit.MILLISECONDS));
        return properties;
    }
}
