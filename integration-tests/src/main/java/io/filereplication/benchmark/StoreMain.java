package io.filereplication.benchmark;

import io.filereplication.example.RocksStateMachine;
import io.filereplication.plugin.FileReplicationPlugin;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.SplittableRandom;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.datastream.SupportedDataStreamType;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.StateMachine;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.util.SizeInBytes;
import org.rocksdb.Checkpoint;
import org.rocksdb.CompressionType;
import org.rocksdb.EnvOptions;
import org.rocksdb.IngestExternalFileOptions;
import org.rocksdb.Options;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.SstFileWriter;

/**
 * A server with the example's store on RocksDB: {@code StoreMain DIRECTORY SHIPS SELF VOTER LISTENER}. A peer is
 * {@code id,raft-port,stream-port}. If {@code SHIPS} is true, the plugin sends the snapshots, otherwise Ratis does.
 *
 * <ul>
 *   <li>{@code leader}: true if this server leads
 *   <li>{@code write FIRST COUNT}: writes values of 1 MiB
 *   <li>{@code snapshot}: takes a snapshot, and returns its index
 *   <li>{@code applied}: the index of the last applied log entry
 *   <li>{@code nanos}: the time since the server was started
 *   <li>{@code has NUMBER}: true if the store has the right value with this number
 *   <li>{@code measure}, {@code heap}: see {@link LiveHeap}
 * </ul>
 */
final class StoreMain {
    private static final int VALUE_BYTES = 1 << 20;

    /** As in the files that RocksDB writes by default. */
    private static final int VALUES_PER_FILE = 64;

    private static final RaftGroupId GROUP = RaftGroupId.valueOf(new UUID(9, 9));
    private static final long SNAPSHOT_MILLIS = TimeUnit.MINUTES.toMillis(5);

    private StoreMain() {}

    public static void main(String[] args) throws Exception {
        PrintStream replies = System.out;
        System.setOut(System.err);
        Path directory = Path.of(args[0]);
        boolean ships = Boolean.parseBoolean(args[1]);
        List<RaftPeer> peers = List.of(
                NodeMain.peer(args[3]),
                RaftPeer.newBuilder(NodeMain.peer(args[4]))
                        .setStartupRole(RaftPeerRole.LISTENER)
                        .build());
        RaftPeer self = NodeMain.peer(args[2]);
        RaftGroup group = RaftGroup.valueOf(GROUP, peers);
        RaftProperties properties = properties(directory, args[2]);
        Parameters parameters = NodeMain.parameters();
        RocksStateMachine store = new RocksStateMachine();
        StateMachine.Registry registry = id -> store;
        FileReplicationPlugin plugin = null;
        if (ships) {
            plugin = FileReplicationPlugin.newBuilder()
                    .setServerId(self.getId())
                    .setProperties(properties)
                    .setParameters(parameters)
                    .setSecrets(NodeMain.SECRETS)
                    .tlsFromSecret()
                    .shipSnapshots()
                    .build();
            registry = plugin.registry(registry);
        }
        RaftServer server = RaftServer.newBuilder()
                .setServerId(self.getId())
                .setGroup(group)
                .setProperties(properties)
                .setParameters(parameters)
                .setStateMachineRegistry(registry)
                .setOption(RaftStorage.StartupOption.RECOVER)
                .build();
        long begun = System.nanoTime();
        server.start();
        if (plugin != null) {
            plugin.start(server);
        }
        try (LiveHeap heap = new LiveHeap();
                RaftClient client = RaftClient.newBuilder()
                        .setRaftGroup(RaftGroup.valueOf(GROUP, self))
                        .setProperties(properties)
                        .setParameters(parameters)
                        .build()) {
            ChildProcess.serve(replies, words -> switch (words.get(0)) {
                case "leader" ->
                    Boolean.toString(server.getDivision(GROUP).getInfo().isLeaderReady());
                case "write" -> write(client, Integer.parseInt(words.get(1)), Integer.parseInt(words.get(2)));
                case "snapshot" -> {
                    done(client.getSnapshotManagementApi(self.getId()).create(true, SNAPSHOT_MILLIS));
                    yield Long.toString(
                            Objects.requireNonNull(store.getLatestSnapshot()).getIndex());
                }
                case "applied" -> Long.toString(store.getLastAppliedTermIndex().getIndex());
                case "nanos" -> Long.toString(System.nanoTime() - begun);
                case "has" -> {
                    int number = Integer.parseInt(words.get(1));
                    Message found = store.query(Message.valueOf(key(number))).join();
                    yield Boolean.toString(found.getContent().equals(ByteString.copyFrom(value(number))));
                }
                case "measure" -> heap.measure();
                case "heap" -> Long.toString(heap.grown());
                default -> throw new IllegalArgumentException(words.get(0));
            });
        }
        System.exit(0);
    }

    private static RaftProperties properties(Path directory, String self) {
        RaftProperties properties = NodeMain.properties();
        String[] ports = self.split(",", -1);
        RaftServerConfigKeys.setStorageDir(
                properties, List.of(directory.resolve("raft").toFile()));
        RaftConfigKeys.DataStream.setType(properties, SupportedDataStreamType.NETTY);
        GrpcConfigKeys.Server.setPort(properties, Integer.parseInt(ports[1]));
        NettyConfigKeys.DataStream.setPort(properties, Integer.parseInt(ports[2]));
        // By default, a leader waits for up to 5 s before it finds out that the member has come back.
        RaftServerConfigKeys.Log.Appender.setRetryPolicy(properties, "1ms,10, 200ms,1000");
        // Snapshots are taken on command only, and the log is purged then.
        RaftServerConfigKeys.Snapshot.setTriggerWhenStopEnabled(properties, false);
        RaftServerConfigKeys.Log.setPurgeUptoSnapshotIndex(properties, true);
        RaftServerConfigKeys.Log.setPurgeGap(properties, 1);
        RaftServerConfigKeys.Log.setSegmentSizeMax(properties, SizeInBytes.valueOf("4MB"));
        return properties;
    }

    /** The group's Raft directory. */
    static Path raftDirectory(Path directory) {
        return directory.resolve("raft").resolve(GROUP.getUuid().toString());
    }

    /**
     * Creates the Raft directory of a group in term 1, because Ratis would empty an unformatted directory. Returns the
     * directory for snapshots.
     */
    static Path format(Path group) throws IOException {
        Files.writeString(
                Files.createDirectories(group.resolve("current")).resolve("raft-meta"), "term=1\nvotedFor=\n");
        return Files.createDirectories(group.resolve("sm"));
    }

    /**
     * Creates the snapshot at log index {@code count} with as many values, for a server that has never run. Much faster
     * than writes through Raft.
     */
    static void generate(Path directory, int count) throws IOException, RocksDBException {
        Path snapshots = format(raftDirectory(directory));
        Path generated = directory.resolve("generated");
        try (Options options =
                        new Options().setCreateIfMissing(true).setCompressionType(CompressionType.NO_COMPRESSION);
                EnvOptions environment = new EnvOptions();
                IngestExternalFileOptions move = new IngestExternalFileOptions().setMoveFiles(true);
                RocksDB database = RocksDB.open(options, generated.toString());
                Checkpoint checkpoint = Checkpoint.create(database)) {
            for (int first = 0; first < count; first += VALUES_PER_FILE) {
                String file = directory.resolve(first + ".sst").toString();
                try (SstFileWriter writer = new SstFileWriter(environment, options)) {
                    writer.open(file);
                    for (int i = first; i < Math.min(count, first + VALUES_PER_FILE); i++) {
                        writer.put(key(i).getBytes(StandardCharsets.UTF_8), value(i));
                    }
                    writer.finish();
                }
                database.ingestExternalFile(List.of(file), move);
            }
            checkpoint.createCheckpoint(
                    snapshots.resolve("checkpoint-1-" + count).toString());
        }
        Workspace.delete(generated);
    }

    /** Keys increase, so that RocksDB does not write older files again. */
    private static String key(int number) {
        return String.format(Locale.ROOT, "%09d", number);
    }

    private static byte[] value(int number) {
        byte[] value = new byte[VALUE_BYTES];
        new SplittableRandom(number).nextBytes(value);
        return value;
    }

    private static String write(RaftClient client, int first, int count) throws IOException {
        for (int i = first; i < first + count; i++) {
            done(client.io()
                    .send(Message.valueOf(
                            ByteString.copyFromUtf8(key(i) + "=").concat(ByteString.copyFrom(value(i))))));
        }
        return "ok";
    }

    private static void done(RaftClientReply reply) throws IOException {
        if (!reply.isSuccess()) {
            throw new IOException("Refused", reply.getException());
        }
    }
}
