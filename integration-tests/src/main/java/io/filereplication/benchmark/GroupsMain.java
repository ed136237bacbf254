package io.filereplication.benchmark;

import io.filereplication.Attributes;
import io.filereplication.FilePath;
import io.filereplication.plugin.FileReplicationPlugin;
import io.filereplication.plugin.GroupSettings;
import io.filereplication.wire.ClusterSecrets;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.datastream.SupportedDataStreamType;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.GroupManagementRequest;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.jspecify.annotations.Nullable;

/**
 * A Ratis server with many groups: {@code GroupsMain DIRECTORY bare|files SELF PEER...}. The commands are {@code add
 * GROUP}, {@code use GROUP}, {@code sockets}, and {@code cpu}, which returns nanoseconds. It needs Linux, and must also
 * run with the last release.
 */
final class GroupsMain {
    /** The second size opens the connections for large files. */
    private static final List<Integer> FILE_BYTES = List.of(100, 1_100_000);

    private final Path directory;
    private final List<RaftPeer> peers;
    private final @Nullable FileReplicationPlugin plugin;
    private final RaftServer server;

    private GroupsMain(Path directory, boolean hasFiles, RaftPeer self, List<RaftPeer> peers) throws Exception {
        this.directory = directory;
        this.peers = peers;
        RaftProperties properties = NodeMain.serverProperties(directory, self);
        Parameters parameters = new Parameters();
        RaftServerConfigKeys.Log.setAppendEntriesComposeEnabled(properties, false);
        properties.set(RaftServerConfigKeys.Log.PREALLOCATED_SIZE_KEY, "64KB");
        properties.set(RaftServerConfigKeys.Rpc.TIMEOUT_MIN_KEY, "1s"); // as in a node
        properties.set(RaftServerConfigKeys.Rpc.TIMEOUT_MAX_KEY, "2s");
        RaftConfigKeys.DataStream.setType(properties, SupportedDataStreamType.NETTY);
        plugin = !hasFiles
                ? null
                : FileReplicationPlugin.newBuilder()
                        .setServerId(self.getId())
                        .setProperties(properties)
                        .setParameters(parameters)
                        .setSecrets(ClusterSecrets.of("benchmark", new byte[32]))
                        .build();
        server = RaftServer.newBuilder()
                .setServerId(self.getId())
                .setProperties(properties)
                .setParameters(parameters)
                .setStateMachineRegistry(plugin == null ? id -> new BaseStateMachine() : plugin.registry())
                .build();
        server.start();
        if (plugin != null) {
            plugin.start(server);
        }
    }

    public static void main(String[] args) throws Exception {
        PrintStream replies = System.out;
        System.setOut(System.err);
        List<RaftPeer> peers = Stream.of(args).skip(3).map(NodeMain::peer).toList();
        GroupsMain main = new GroupsMain(Path.of(args[0]), args[1].equals("files"), NodeMain.peer(args[2]), peers);
        ChildProcess.serve(replies, words -> switch (words.get(0)) {
            case "add" -> main.add(id(words.get(1)));
            case "use" -> main.use(id(words.get(1)));
            case "sockets" -> Integer.toString(sockets());
            case "cpu" ->
                Long.toString(ProcessHandle.current()
                        .info()
                        .totalCpuDuration()
                        .orElseThrow()
                        .toNanos());
            default -> throw new IllegalArgumentException(words.get(0));
        });
        System.exit(0);
    }

    private static RaftGroupId id(String number) {
        return RaftGroupId.valueOf(new UUID(9, Long.parseLong(number)));
    }

    private String add(RaftGroupId id) throws Exception {
        if (plugin != null) {
            plugin.addGroup(GroupSettings.of(id, directory.resolve(id.toString())));
        }
        var request = GroupManagementRequest.newAdd(
                ClientId.randomId(), server.getId(), 0, RaftGroup.valueOf(id, peers), true);
        return Boolean.toString(server.groupManagement(request).isSuccess());
    }

    private String use(RaftGroupId id) throws Exception {
        if (plugin != null) {
            plugin.group(id).files().awaitCurrent().get(2, TimeUnit.MINUTES);
            for (int size : FILE_BYTES) {
                byte[] bytes = new byte[size];
                new Random().nextBytes(bytes);
                Path source = Files.write(directory.resolve("source"), bytes);
                plugin.group(id).files().put(FilePath.of(server.getId() + "/" + size), source, Attributes.NONE);
            }
        }
        return "ok";
    }

    private static int sockets() throws IOException {
        int sockets = 0;
        try (DirectoryStream<Path> descriptors = Files.newDirectoryStream(Path.of("/proc/self/fd"))) {
            for (Path descriptor : descriptors) {
                sockets += isSocket(descriptor) ? 1 : 0;
            }
        }
        return sockets;
    }

    private static boolean isSocket(Path descriptor) throws IOException {
        try {
            return Files.readSymbolicLink(descriptor).toString().startsWith("socket:");
        } catch (NoSuchFileException closed) {
            return false;
        }
    }
}
