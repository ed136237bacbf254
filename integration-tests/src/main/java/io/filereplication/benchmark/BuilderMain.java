package io.filereplication.benchmark;

import io.filereplication.plugin.FileReplicationServer;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.UUID;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.GroupManagementRequest;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.util.NetUtils;
import org.jspecify.annotations.Nullable;

/**
 * An application's server with many groups, from Ratis's builder or from ours: {@code BuilderMain DIRECTORY bare|files
 * SELF PEER...}. The commands are {@code add GROUP}, {@code leaderless GROUPS}, {@code unready GROUPS} and
 * {@code threads}. It must also run with the last release.
 */
final class BuilderMain {
    private final List<RaftPeer> peers;
    private final @Nullable FileReplicationServer files;
    private final RaftServer server;

    private BuilderMain(Path directory, boolean hasFiles, RaftPeer self, List<RaftPeer> peers) throws Exception {
        this.peers = peers;
        RaftProperties properties = properties(directory, self);
        if (hasFiles) {
            Path data = Files.createDirectories(directory.resolve("data"));
            Files.setPosixFilePermissions(
                    Files.writeString(data.resolve("secret"), "5a".repeat(32)),
                    PosixFilePermissions.fromString("rw-------"));
            files = FileReplicationServer.newBuilder()
                    .setServerId(self.getId())
                    .setProperties(properties)
                    .setStateMachineRegistry(id -> new BaseStateMachine())
                    .setFiles(
                            data,
                            NetUtils.createSocketAddr(self.getDataStreamAddress())
                                    .getPort())
                    .build();
            server = files.asRaftServer();
        } else {
            files = null;
            server = RaftServer.newBuilder()
                    .setServerId(self.getId())
                    .setProperties(properties)
                    .setOption(RaftStorage.StartupOption.RECOVER)
                    .setStateMachineRegistry(id -> new BaseStateMachine())
                    .build();
        }
        server.start();
    }

    /** Long timeouts and small buffers, as in a program with many groups. */
    private static RaftProperties properties(Path directory, RaftPeer self) {
        RaftProperties properties = NodeMain.serverProperties(directory, self);
        properties.set(RaftServerConfigKeys.Rpc.TIMEOUT_MIN_KEY, "5s");
        properties.set(RaftServerConfigKeys.Rpc.TIMEOUT_MAX_KEY, "10s");
        properties.set(RaftServerConfigKeys.Rpc.REQUEST_TIMEOUT_KEY, "20s");
        properties.set(RaftServerConfigKeys.Log.Appender.BUFFER_BYTE_LIMIT_KEY, "120KB");
        properties.set(RaftServerConfigKeys.Log.WRITE_BUFFER_SIZE_KEY, "128KB");
        properties.set(RaftServerConfigKeys.Log.PREALLOCATED_SIZE_KEY, "64KB");
        RaftServerConfigKeys.Log.setAppendEntriesComposeEnabled(properties, false);
        return properties;
    }

    public static void main(String[] args) throws Exception {
        PrintStream replies = System.out;
        System.setOut(System.err);
        // An application's groups name no data port.
        List<RaftPeer> peers = Stream.of(args)
                .skip(3)
                .map(peer -> RaftPeer.newBuilder(NodeMain.peer(peer))
                        .setDataStreamAddress("")
                        .build())
                .toList();
        BuilderMain main = new BuilderMain(Path.of(args[0]), args[1].equals("files"), NodeMain.peer(args[2]), peers);
        ChildProcess.serve(
                replies,
                words -> Long.toString(
                        switch (words.get(0)) {
                            case "add" -> main.add(Integer.parseInt(words.get(1)));
                            case "leaderless" -> main.leaderless(Integer.parseInt(words.get(1)));
                            case "unready" -> main.unready(Integer.parseInt(words.get(1)));
                            case "threads" -> threads();
                            default -> throw new IllegalArgumentException(words.get(0));
                        }));
        System.exit(0);
    }

    private static RaftGroupId id(int number) {
        return RaftGroupId.valueOf(new UUID(9, number + 1L));
    }

    private long add(int number) throws IOException {
        RaftGroup group = RaftGroup.valueOf(id(number), peers);
        var reply = server.groupManagement(
                GroupManagementRequest.newAdd(ClientId.randomId(), server.getId(), number, group, true));
        if (!reply.isSuccess()) {
            throw reply.getException();
        }
        return number;
    }

    private long leaderless(int groups) throws IOException {
        long leaderless = 0;
        for (int number = 0; number < groups; number++) {
            leaderless += server.getDivision(id(number)).getInfo().getLeaderId() == null ? 1 : 0;
        }
        return leaderless;
    }

    private long unready(int groups) throws IOException {
        FileReplicationServer own = files;
        return own == null
                ? leaderless(groups)
                : IntStream.range(0, groups)
                        .filter(number -> !own.group(id(number)).fullyCaughtUp())
                        .count();
    }

    /** Omits Ratis's and gRPC's pools for requests, which need a minute to shrink after a restart. */
    private static long threads() {
        return Thread.getAllStackTraces().keySet().stream()
                .map(Thread::getName)
                .filter(name -> !name.matches(".*-(client|server)-thread.*|grpc-default-executor.*"))
                .count();
    }
}
