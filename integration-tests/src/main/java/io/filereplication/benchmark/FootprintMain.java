package io.filereplication.benchmark;

import io.filereplication.FilePath;
import io.filereplication.plugin.FileReplicationNode;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.KeyStore;
import java.security.PrivateKey;
import java.security.cert.X509Certificate;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BooleanSupplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.grpc.GrpcTlsConfig;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.DivisionInfo;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.util.NetUtils;

/**
 * A service that has only a node, or only a Ratis server: {@code FootprintMain DIRECTORY KIND KEY_STORE SELF PEER...}.
 * It replies to {@code ready} once its group has a leader, and to {@code put} once it has written a new file.
 */
final class FootprintMain {
    /** The alias of the floor's key, and the password of its store. */
    static final String KEY_NAME = "footprint";

    private static final int FILE_BYTES = 2 << 20;
    private static final long MAX_START_SECONDS = 120;

    enum Kind {
        /** A bare server without TLS and without a data stream, so it writes no files. */
        RATIS,
        /** A bare server with mutual TLS, which sends files through the data stream. */
        FLOOR,
        /** A node with TLS from the secret. */
        NODE
    }

    @FunctionalInterface
    private interface Service {
        void put(String name, Path source) throws Exception;
    }

    private FootprintMain() {}

    public static void main(String[] args) {
        PrintStream replies = System.out;
        System.setOut(System.err);
        Path directory = Path.of(args[0]);
        RaftPeer self = NodeMain.peer(args[3]);
        List<RaftPeer> peers = Stream.of(args).skip(4).map(NodeMain::peer).toList();
        try {
            Service service = switch (Kind.valueOf(args[1])) {
                case RATIS -> startRatis(directory, self, peers);
                case FLOOR -> startFloor(directory, self, peers, Path.of(args[2]));
                case NODE -> startNode(directory, self, peers);
            };
            ChildProcess.serve(replies, words -> {
                if (words.get(0).equals("put")) {
                    putNewFile(service, directory);
                }
                return "done";
            });
        } catch (Exception e) {
            e.printStackTrace(System.err);
            System.exit(1); // Ratis's threads would keep the process alive, and the benchmark waiting.
        }
        System.exit(0);
    }

    private static void putNewFile(Service service, Path directory) throws Exception {
        byte[] content = new byte[FILE_BYTES];
        ThreadLocalRandom.current().nextBytes(content);
        String name = "file" + ThreadLocalRandom.current().nextLong();
        service.put(name, Files.write(directory.resolve("source"), content));
    }

    private static Service startNode(Path directory, RaftPeer self, List<RaftPeer> peers) throws Exception {
        Path data = Files.createDirectory(directory.resolve("data"));
        Files.setPosixFilePermissions(
                Files.writeString(data.resolve("secret"), "5a".repeat(32)),
                PosixFilePermissions.fromString("rw-------"));
        String name = self.getId().toString();
        String members = peers.stream().map(FootprintMain::member).collect(Collectors.joining(","));
        Map<String, String> settings =
                Map.of("node.peers", members, "node.machine", name, "node.join", "true", "node.tls", "secret");
        FileReplicationNode node =
                FileReplicationNode.newBuilder().configure(data, settings).build();
        node.start();
        await(() -> node.group().fullyCaughtUp());
        return (path, source) -> node.files().put(FilePath.of(path), source);
    }

    private static String member(RaftPeer peer) {
        int dataPort = NetUtils.createSocketAddr(peer.getDataStreamAddress()).getPort();
        return peer.getId() + "=" + peer.getAddress() + ":" + dataPort;
    }

    private static Service startRatis(Path directory, RaftPeer self, List<RaftPeer> peers) throws Exception {
        RaftServer server = RaftServer.newBuilder()
                .setServerId(self.getId())
                .setGroup(RaftGroup.valueOf(NodeMain.GROUP, peers))
                .setProperties(ratisProperties(directory, self))
                .setStateMachine(new BaseStateMachine())
                .build();
        server.start();
        DivisionInfo division = server.getDivision(NodeMain.GROUP).getInfo();
        await(() -> division.getLeaderId() != null);
        return (name, source) -> {};
    }

    private static Service startFloor(Path directory, RaftPeer self, List<RaftPeer> peers, Path keyStore)
            throws Exception {
        KeyStore keys = KeyStore.getInstance(keyStore.toFile(), KEY_NAME.toCharArray());
        var certificate = (X509Certificate) keys.getCertificate(KEY_NAME);
        var key = (PrivateKey) keys.getKey(KEY_NAME, KEY_NAME.toCharArray());
        GrpcTlsConfig tls = new GrpcTlsConfig(key, certificate, certificate, true);
        Parameters parameters = new Parameters();
        GrpcConfigKeys.TLS.setConf(parameters, tls);
        NettyConfigKeys.DataStream.Server.setTlsConf(parameters, tls);
        NettyConfigKeys.DataStream.Client.setTlsConf(parameters, tls);
        RatisChain chain = new RatisChain(
                directory.resolve("files"), self, NodeMain.GROUP, peers, ratisProperties(directory, self), parameters);
        await(chain::hasAppliedAnEntry);
        return (name, source) -> chain.put(name, source, false);
    }

    private static RaftProperties ratisProperties(Path directory, RaftPeer self) {
        RaftProperties properties = NodeMain.serverProperties(directory, self);
        // A node's election timeout, which also sets the rate of heartbeats.
        properties.set(RaftServerConfigKeys.Rpc.TIMEOUT_MIN_KEY, "1s");
        properties.set(RaftServerConfigKeys.Rpc.TIMEOUT_MAX_KEY, "2s");
        return properties;
    }

    private static void await(BooleanSupplier isReady) throws InterruptedException, TimeoutException {
        long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(MAX_START_SECONDS);
        while (!isReady.getAsBoolean()) {
            if (System.nanoTime() - end > 0) {
                throw new TimeoutException("The member is not ready after " + MAX_START_SECONDS + " s");
            }
            TimeUnit.MILLISECONDS.sleep(100);
        }
    }
}
