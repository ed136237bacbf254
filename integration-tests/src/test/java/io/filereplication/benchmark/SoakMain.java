package io.filereplication.benchmark;

import static org.awaitility.Awaitility.await;

import io.filereplication.FileEntry;
import io.filereplication.FileReplication;
import io.filereplication.plugin.FileReplicationConfigKeys;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.plugin.FileReplicationServer;
import io.filereplication.plugin.ReplicatedGroup;
import io.filereplication.setup.FileGroupDirectories;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.util.NetUtils;
import org.jspecify.annotations.Nullable;

/**
 * A member of {@link SoakIT}, built as in the README: {@code SoakMain SHAPE DIRECTORY SELF PEER...}. The directory has
 * the secret, and the peers are those of {@link NodeMain}.
 */
final class SoakMain {
    static final long TRASH_BYTES = 2 << 20;

    /** These limits would otherwise take longer to reach than the test runs. All other settings are defaults. */
    private static final Map<String, String> SHORTENED = Map.of(
            RaftServerConfigKeys.RetryCache.EXPIRY_TIME_KEY,
            "1s",
            FileReplicationConfigKeys.Trash.SIZE_KEY,
            Long.toString(TRASH_BYTES));

    private static final Duration TIMEOUT = Duration.ofMinutes(3);

    /** The start of a relative path that names its directory in the measurements. */
    private static final Pattern SUBJECT =
            Pattern.compile("files/\\.filereplication/[a-z]+|raft/[^/]+/(\\.filereplication/)?[a-z]+|[a-z]+");

    /** The two ways to embed the library. */
    enum Shape {
        NODE,
        SERVER
    }

    private final Path home;
    private final String id;
    private final ReplicatedGroup group;
    private final RaftServer.Division division;
    private @Nullable SoakWorkload workload;

    private SoakMain(Path home, String id, ReplicatedGroup group, RaftServer server) throws IOException {
        this.home = home;
        this.id = id;
        this.group = group;
        await().atMost(TIMEOUT).until(group::fullyCaughtUp);
        boolean isBeside = group.id().equals(NodeMain.GROUP);
        this.division = server.getDivision(isBeside ? FileGroupDirectories.idBeside(group.id()) : group.id());
    }

    public static void main(String[] args) throws Exception {
        PrintStream replies = System.out;
        System.setOut(System.err);
        Path home = Path.of(args[1]);
        RaftPeer self = NodeMain.peer(args[2]);
        List<RaftPeer> peers = List.of(args).subList(3, args.length).stream()
                .map(NodeMain::peer)
                .toList();
        SoakMain member = switch (Shape.valueOf(args[0])) {
            case NODE -> startNode(home, self, peers);
            case SERVER -> startServer(home, self, peers);
        };
        ChildProcess.serve(replies, member::handle);
        System.exit(0);
    }

    private static SoakMain startNode(Path home, RaftPeer self, List<RaftPeer> peers) throws IOException {
        Map<String, String> settings = new HashMap<>(SHORTENED);
        settings.put("node.id", self.getId().toString());
        settings.put(
                "node.peers",
                peers.stream()
                        .map(peer -> peer.getId() + "=" + peer.getAddress() + ":" + port(peer.getDataStreamAddress()))
                        .collect(Collectors.joining(",")));
        FileReplicationNode node =
                FileReplicationNode.newBuilder().configure(home, settings).build();
        node.start();
        return new SoakMain(home, self.getId().toString(), node.group(), node.server());
    }

    private static SoakMain startServer(Path home, RaftPeer self, List<RaftPeer> peers) throws IOException {
        RaftProperties properties = new RaftProperties();
        SHORTENED.forEach(properties::set);
        RaftServerConfigKeys.setStorageDir(
                properties, List.of(home.resolve("raft").toFile()));
        GrpcConfigKeys.Server.setHost(properties, "127.0.0.1");
        GrpcConfigKeys.Server.setPort(properties, port(self.getAddress()));
        FileReplicationServer server = FileReplicationServer.newBuilder()
                .setServerId(self.getId())
                .setGroup(RaftGroup.valueOf(NodeMain.GROUP, peers))
                .setProperties(properties)
                .setStateMachine(new BaseStateMachine())
                .setFiles(home, port(self.getDataStreamAddress()))
                .configurePlugin(options -> options.tlsFromSecret())
                .build();
        server.start();
        return new SoakMain(home, self.getId().toString(), server.group(NodeMain.GROUP), server.server());
    }

    private static int port(String address) {
        return NetUtils.createSocketAddr(address).getPort();
    }

    private String handle(List<String> words) throws Exception {
        RaftLog log = division.getRaftLog();
        return switch (words.getFirst()) {
            case "cycle" -> {
                workload().runCycle();
                yield "ok";
            }
            case "lengthen-log" -> {
                workload().lengthenLog();
                yield "ok";
            }
            case "first-index" -> Long.toString(log.getStartIndex());
            case "next-index" -> Long.toString(log.getNextIndex());
            case "measure" -> measure().toString();
            case "classes" -> Usage.classHistogram().lines().limit(22).collect(Collectors.joining("\t"));
            case "files" -> verifiedFiles();
            default -> throw new IllegalArgumentException("Unknown command " + words);
        };
    }

    private SoakWorkload workload() throws Exception {
        if (workload == null) {
            workload = new SoakWorkload(group.files(), id + "/", home);
        }
        return workload;
    }

    private Usage measure() throws Exception {
        Usage usage = Usage.ofProcess();
        // The application's own log grows with each election, unless its state machine takes snapshots.
        Path ownGroup = home.resolve("raft").resolve(NodeMain.GROUP.getUuid().toString());
        usage.addTree(home, ownGroup, this::subjectOf);
        return usage;
    }

    private String subjectOf(Path path) {
        String fileGroup = division.getGroup().getGroupId().getUuid().toString();
        Matcher start = SUBJECT.matcher(path.toString().replace(fileGroup, "file-group"));
        return start.lookingAt() ? start.group() : ".";
    }

    /** Returns the registered files, once this member has verified its copies. */
    private String verifiedFiles() throws Exception {
        FileReplication files = group.files();
        files.awaitCurrent().get();
        List<String> verified = new ArrayList<>();
        for (FileEntry entry : files.list("", null, 1_000)) {
            files.awaitLocal(entry.path(), TIMEOUT).get();
            verified.add(entry.path() + " " + entry.sha256() + " " + files.verify(entry, 0));
        }
        return verified.toString();
    }
}
