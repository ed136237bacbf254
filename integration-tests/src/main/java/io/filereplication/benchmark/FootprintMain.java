package io.filereplication.benchmark;

import io.filereplication.FilePath;
import io.filereplication.plugin.FileReplicationNode;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BooleanSupplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.DivisionInfo;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.util.NetUtils;

/**
 * A service that has only a node with TLS, or only a bare Ratis server: {@code FootprintMain DIRECTORY node|ratis SELF
 * PEER...}. It replies to any line once the node has put a file, or the server knows its leader.
 */
final class FootprintMain {
    private static final int FILE_BYTES = 2 << 20;
    private static final long MAX_START_SECONDS = 120;

    private FootprintMain() {}

    public static void main(String[] args) {
        PrintStream replies = System.out;
        System.setOut(System.err);
        List<RaftPeer> peers = Stream.of(args).skip(3).map(NodeMain::peer).toList();
        try {
            if (args[1].equals("node")) {
                startNode(Path.of(args[0]), NodeMain.peer(args[2]), peers);
            } else {
                startRatis(Path.of(args[0]), NodeMain.peer(args[2]), peers);
            }
            ChildProcess.serve(replies, words -> "ready");
        } catch (Exception e) {
            e.printStackTrace(System.err);
            System.exit(1); // Ratis's threads would keep the process alive, and the benchmark waiting.
        }
        System.exit(0);
    }

    private static void startNode(Path directory, RaftPeer self, List<RaftPeer> peers) throws Exception {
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
        Path source = Files.write(directory.resolve("source"), new byte[FILE_BYTES]);
        node.files().put(FilePath.of(name), source);
    }

    private static String member(RaftPeer peer) {
        int dataPort = NetUtils.createSocketAddr(peer.getDataStreamAddress()).getPort();
        return peer.getId() + "=" + peer.getAddress() + ":" + dataPort;
    }

    private static void startRatis(Path directory, RaftPeer self, List<RaftPeer> peers) throws Exception {
        RaftProperties properties = NodeMain.serverProperties(directory, self);
        // A node's election timeout, which also sets the rate of heartbeats.
        properties.set(RaftServerConfigKeys.Rpc.TIMEOUT_MIN_KEY, "1s");
        properties.set(RaftServerConfigKeys.Rpc.TIMEOUT_MAX_KEY, "2s");
        RaftServer server = RaftServer.newBuilder()
                .setServerId(self.getId())
                .setGroup(RaftGroup.valueOf(NodeMain.GROUP, peers))
                .setProperties(properties)
                .setStateMachine(new BaseStateMachine())
                .build();
        server.start();
        DivisionInfo division = server.getDivision(NodeMain.GROUP).getInfo();
        await(() -> division.getLeaderId() != null);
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
