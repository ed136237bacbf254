package io.filereplication.example;

import static java.nio.file.StandardOpenOption.APPEND;
import static java.nio.file.StandardOpenOption.CREATE;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FileEvents;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.FollowedViews;
import io.filereplication.OpenFile;
import io.filereplication.plugin.FileReplicationPlugin;
import io.filereplication.plugin.GroupSettings;
import io.filereplication.plugin.ReplicatedGroup;
import io.filereplication.wire.ClusterSecrets;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.channels.Channels;
import java.nio.channels.ReadableByteChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.GroupManagementRequest;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.retry.RetryPolicies;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.StateMachine;
import org.apache.ratis.util.TimeDuration;

/**
 * A server of an application with two groups of its own and a file group beside each, which writes until it is stopped.
 * {@link MixedApplicationIT} compiles this source against a released jar, so it may use only the API of 0.4.0.
 *
 * <p>Each success appends a line to the file {@value #REPORT} in the server's directory. The first word is its kind:
 *
 * <pre>
 *   put PATH BYTES     the path must have this much of {@link #content} from now on;
 *                      stream, replace, move and further say the same
 *   delete PATH        the path must not exist
 *   count VALUE        the result of an increment
 *   read, view, event  the server has read its own put while it was ready, has leased a view, has had a callback
 * </pre>
 */
final class ReleasedApplication {
    static final String REPORT = "report";
    static final RaftGroupId GROUP = RaftGroupId.valueOf(new UUID(76, 1));
    /** The files of two groups share the connections between two servers. */
    static final RaftGroupId FURTHER = RaftGroupId.valueOf(new UUID(76, 2));

    private static final String FURTHER_ROOT = "groups/" + FURTHER.getUuid() + "/files/";
    private static final Duration TIMEOUT = Duration.ofMinutes(1);
    private static final int SMALL_BYTES = 100;
    /** Large enough to be forwarded and relayed. */
    private static final int LARGE_BYTES = 2_500_000;

    final Path directory;
    final RaftPeer self;
    final RaftGroup members;
    final RaftProperties properties = new RaftProperties();
    final ClusterSecrets secrets;
    final Map<RaftGroupId, StateMachine> counters =
            Map.of(GROUP, new CounterStateMachine(), FURTHER, new CounterStateMachine());

    /**
     * The arguments are the server's directory, whose name is its id, and {@code ID=HOST:RAFT_PORT:DATA_PORT} of each
     * member.
     */
    ReleasedApplication(String[] arguments) throws IOException {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> halt(error));
        directory = Path.of(arguments[0]);
        members = RaftGroup.valueOf(
                GROUP,
                Stream.of(arguments)
                        .skip(1)
                        .map(peer -> peer.split("[=:]", -1))
                        .map(parts -> RaftPeer.newBuilder()
                                .setId(parts[0])
                                .setAddress(parts[1] + ":" + parts[2])
                                .setDataStreamAddress(parts[1] + ":" + parts[3])
                                .build())
                        .toList());
        self = members.getPeer(RaftPeerId.valueOf(directory.getFileName().toString()));
        secrets = ClusterSecrets.fromFile(directory.resolveSibling("secret"));
        properties.set("raft.server.storage.dir", directory.resolve("raft").toString());
        properties.set("raft.grpc.server.host", "127.0.0.1");
        properties.setInt("raft.grpc.server.port", port(self.getAddress()));
        properties.set("raft.server.rpc.timeout.min", "2s");
        properties.set("raft.server.rpc.timeout.max", "4s");
        properties.set("raft.client.rpc.request.timeout", "10s"); // for a busy machine
        properties.set("raft.server.rpc.slowness.timeout", "100ms");
        properties.set("raft.server.snapshot.auto.trigger.enabled", "true");
        properties.set("raft.server.snapshot.auto.trigger.threshold", "200");
        properties.set("raft.server.snapshot.retention.file.num", "2");
    }

    static int port(String address) {
        return Integer.parseInt(address.substring(address.indexOf(':') + 1));
    }

    public static void main(String[] arguments) throws Exception {
        new ReleasedApplication(arguments).startWithPlugin();
    }

    private void startWithPlugin() throws Exception {
        properties.set("raft.datastream.type", "NETTY");
        properties.set("raft.netty.dataStream.host", "127.0.0.1");
        properties.setInt("raft.netty.dataStream.port", port(self.getDataStreamAddress()));
        RaftServerConfigKeys.Log.setAppendEntriesComposeEnabled(properties, false);
        Parameters parameters = new Parameters();
        FileReplicationPlugin plugin = FileReplicationPlugin.newBuilder()
                .setServerId(self.getId())
                .setProperties(properties)
                .setParameters(parameters)
                .setSecrets(secrets)
                .tlsFromSecret()
                .addGroupBeside(withEvents(GroupSettings.of(GROUP, directory.resolve("files"))))
                .addGroupBeside(GroupSettings.of(FURTHER, directory.resolve(FURTHER_ROOT)))
                .build();
        RaftServer server = RaftServer.newBuilder()
                .setServerId(self.getId())
                .setGroup(members)
                .setProperties(properties)
                .setParameters(parameters)
                .setStateMachineRegistry(plugin.registry(counters::get))
                .setOption(RaftStorage.StartupOption.RECOVER)
                .build();
        server.start();
        plugin.start(server);
        addFurtherGroup(server);
        work(plugin, () -> {
            plugin.close();
            server.close();
        });
    }

    void addFurtherGroup(RaftServer server) throws IOException {
        if (Files.notExists(directory.resolve("raft/" + FURTHER.getUuid()))) {
            server.groupManagement(GroupManagementRequest.newAdd(
                    ClientId.randomId(), self.getId(), 1, RaftGroup.valueOf(FURTHER, members.getPeers()), true));
        }
    }

    GroupSettings withEvents(GroupSettings settings) {
        return settings.withEvents(new FileEvents() {
            @Override
            public void onSwitched(List<FileEntry> published, List<FileEntry> removed) {
                report("event");
            }
        });
    }

    /** Starts the writers. SIGTERM closes {@code server} while they continue. */
    void work(FileReplicationPlugin plugin, AutoCloseable server) throws Exception {
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            try {
                server.close();
            } catch (Exception e) {
                halt(e);
            }
        }));
        ReplicatedGroup group = plugin.group(GROUP);
        FileReplication files = group.files();
        FollowedViews views = files.follow("put/", directory.resolve("views"));
        RaftClient client = RaftClient.newBuilder()
                .setRaftGroup(members)
                .setProperties(properties)
                .setParameters(FileReplicationPlugin.tlsParameters(secrets, ""))
                .setRetryPolicy(RetryPolicies.retryForeverWithSleep(TimeDuration.ONE_SECOND))
                .build();
        repeat(2, () -> {
            Message reply = client.io().send(Message.valueOf("count")).getMessage();
            return "count " + Long.parseLong(reply.getContent().toStringUtf8());
        });
        repeat(2, () -> present("put", put(files, newPath("put"), SMALL_BYTES)));
        repeat(4, () -> {
            FilePath path = put(plugin.group(FURTHER).files(), newPath("further"), SMALL_BYTES)
                    .path();
            return "further ../" + FURTHER_ROOT + path + " " + SMALL_BYTES;
        });
        repeat(8, () -> present("stream", put(files, newPath("stream"), LARGE_BYTES)));
        repeat(2, () -> {
            FilePath path = put(files, newPath("delete"), SMALL_BYTES).path();
            files.delete(path);
            return "delete " + path;
        });
        repeat(4, () -> {
            FilePath path = put(files, newPath("replace"), SMALL_BYTES).path();
            return present("replace", put(files, path, SMALL_BYTES + 1));
        });
        repeat(4, () -> {
            FilePath from = newPath("draft");
            FilePath to = newPath("move");
            FileEntry draft = files.put(from, source(to, SMALL_BYTES), Attributes.NONE);
            try (FileChange change = files.change()) {
                change.move(draft, to).commit();
            }
            report("delete " + from);
            return "move " + to + " " + SMALL_BYTES;
        });
        repeat(4, () -> {
            FilePath path = put(files, newPath("read"), SMALL_BYTES).path();
            files.awaitCurrent().get();
            try (OpenFile open = files.open(files.awaitLocal(path, TIMEOUT).get())) {
                return open.sizeBytes() == SMALL_BYTES && group.fullyCaughtUp() ? "read" : "behind";
            }
        });
        repeat(4, () -> {
            try (FollowedViews.Lease lease = views.acquire(TIMEOUT)) {
                return Files.isDirectory(lease.directory().resolve("put")) ? "view" : "behind";
            }
        });
    }

    /**
     * The pause leaves processor time to a server that starts. A call may fail while a server stops, but an error ends
     * the process.
     */
    private void repeat(int pauseSeconds, Callable<String> call) {
        ScheduledExecutorService thread = Executors.newSingleThreadScheduledExecutor();
        Runnable attempt = () -> {
            try {
                report(call.call());
            } catch (Exception e) {
                report("failure " + e.toString().replace('\n', ' '));
            } catch (Error e) {
                halt(e);
            }
        };
        var unused = thread.scheduleWithFixedDelay(attempt, 0, pauseSeconds, TimeUnit.SECONDS);
    }

    private static FilePath newPath(String kind) {
        return FilePath.of(kind + "/" + UUID.randomUUID());
    }

    private static FileEntry put(FileReplication files, FilePath path, int bytes) throws Exception {
        return files.put(path, source(path, bytes), Attributes.NONE);
    }

    private static ReadableByteChannel source(FilePath path, int bytes) {
        return Channels.newChannel(new ByteArrayInputStream(content(path.toString(), bytes)));
    }

    static byte[] content(String path, int bytes) {
        byte[] content = new byte[bytes];
        new SplittableRandom(Path.of(path).getFileName().toString().hashCode()).nextBytes(content);
        return content;
    }

    private static String present(String kind, FileEntry entry) {
        return kind + " " + entry.path() + " " + entry.sizeBytes();
    }

    private synchronized void report(String line) {
        try {
            Files.writeString(directory.resolve(REPORT), line + "\n", CREATE, APPEND);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static void halt(Throwable cause) {
        cause.printStackTrace();
        Runtime.getRuntime().halt(1);
    }
}
