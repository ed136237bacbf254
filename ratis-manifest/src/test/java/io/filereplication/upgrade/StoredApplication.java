package io.filereplication.upgrade;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.failover.sqlite.Sql;
import io.filereplication.failover.sqlite.SqliteDatabase;
import io.filereplication.plugin.FileReplicationServer;
import io.filereplication.plugin.ReplicatedGroup;
import io.filereplication.wire.ClusterSecrets;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.channels.Channels;
import java.nio.channels.ReadableByteChannel;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.sql.Statement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.GroupManagementRequest;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.retry.RetryPolicies;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.storage.FileInfo;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.TransactionContext;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.statemachine.impl.SimpleStateMachineStorage;
import org.apache.ratis.statemachine.impl.SingleFileSnapshotInfo;
import org.apache.ratis.util.CodeInjectionForTesting;
import org.apache.ratis.util.TimeDuration;

/**
 * One of three servers of an application that keeps a list of notes in its own Raft group, and has a file group beside
 * it. {@code write-stored-application.sh} runs this source with a released jar, so it may use only that release's API.
 * {@link StoredDataTest} runs it with the present build. Release 0.4.0 wrote the same directories with the plugin, and
 * had no further group.
 */
final class StoredApplication implements AutoCloseable {
    static final List<String> IDS = List.of("n1", "n2", "n3");
    static final RaftGroup GROUP = RaftGroup.valueOf(
            RaftGroupId.valueOf(new UUID(41, 1)),
            IDS.stream()
                    .map(id -> RaftPeer.newBuilder()
                            .setId(id)
                            .setAddress(host(id) + ":22301")
                            .setDataStreamAddress(host(id) + ":22302")
                            .build())
                    .toList());
    /** A further group, which only n1 has. Since 3.1.0, its files include the {@link #openDatabase database}. */
    static final RaftGroupId FURTHER = RaftGroupId.valueOf(new UUID(41, 2));
    /** Since 0.6.0: n2 has deleted this group with its directory, but still has the file group's log. */
    static final RaftGroupId DELETED = RaftGroupId.valueOf(new UUID(41, 3));
    /** Since 0.6.0: n3 has this group, but has removed its file group, whose directory was set aside. */
    static final RaftGroupId WITHOUT_FILE_GROUP = RaftGroupId.valueOf(new UUID(41, 4));
    /** Since 0.7.0: n2 has deleted this group, but keeps serving its files, because n1 needs it for a quorum. */
    static final RaftGroupId STILL_SERVED = RaftGroupId.valueOf(new UUID(41, 5));
    /** Since 0.7.0: these groups of one have moved from n3 to n2. n3 has set their logs aside. */
    static final List<RaftGroupId> MOVED =
            List.of(RaftGroupId.valueOf(new UUID(41, 6)), RaftGroupId.valueOf(new UUID(41, 7)));
    /** Since 0.7.0: both members, n1 and n3, have deleted this group, and have set its log aside. */
    static final RaftGroupId DELETED_ON_BOTH = RaftGroupId.valueOf(new UUID(41, 8));
    /** Since 0.7.0: n3 has deleted a group of this id with {@code earlier.txt}. n1 has a new group of the same id. */
    static final RaftGroupId REUSED = RaftGroupId.valueOf(new UUID(41, 9));
    /** Since 0.8.0: like {@link #REUSED}, but the new group has moved to n3, which has renamed the earlier files. */
    static final RaftGroupId WITH_EARLIER_FILES = RaftGroupId.valueOf(new UUID(41, 10));
    /** Since cd939362: a group of all three servers that only n1 has got. None of the others is a certain witness. */
    static final RaftGroupId UNREACHED = RaftGroupId.valueOf(new UUID(41, 11));
    /** Since cd939362: n2 has joined this group of n1, and has received only the first entries of the files' log. */
    static final RaftGroupId REPLAYING = RaftGroupId.valueOf(new UUID(41, 12));
    /** Since 3.1.0: n2 is joining this group of n1. It has got a snapshot of the files, but no log entry. */
    static final RaftGroupId FROM_SNAPSHOT = RaftGroupId.valueOf(new UUID(41, 13));

    static final String LARGE = "a large file\n".repeat(200_000);
    static final Attributes HOT = Attributes.of(Map.of("tier", "hot"));

    private static final Duration TIMEOUT = Duration.ofMinutes(2);

    private final RaftProperties properties = new RaftProperties();
    private final Notes notes = new Notes();
    private final FileReplicationServer server;

    /** Starts the server {@code id}, whose directory is below {@code home}. */
    StoredApplication(Path home, String id) throws Exception {
        this(home, id, Map.of());
    }

    private StoredApplication(Path home, String id, Map<String, String> settings) throws Exception {
        settings.forEach(properties::set);
        properties.set(
                "raft.server.storage.dir", home.resolve(id).resolve("raft").toString());
        properties.set("raft.grpc.server.host", host(id));
        properties.set("raft.grpc.server.port", "22301");
        properties.set("file.replication.insecure.network", "true");
        properties.set("raft.server.rpc.timeout.min", "1s");
        properties.set("raft.server.rpc.timeout.max", "2s");
        properties.set("raft.server.log.preallocated.size", "64KB");
        properties.set("raft.server.snapshot.auto.trigger.enabled", "true");
        properties.set("raft.server.snapshot.auto.trigger.threshold", "8");
        properties.set("raft.server.snapshot.retention.file.num", "2");
        // Otherwise the stored trash would expire after a day.
        properties.set("file.replication.trash.time", "36500day");
        server = FileReplicationServer.newBuilder()
                .setServerId(RaftPeerId.valueOf(id))
                .setGroup(GROUP)
                .setProperties(properties)
                .setStateMachineRegistry(group -> group.equals(GROUP.getGroupId()) ? notes : new BaseStateMachine())
                .setFiles(home.resolve(id), 22302)
                .configurePlugin(plugin -> plugin.setSecrets(
                        ClusterSecrets.of("stored", "a secret that only this test has!".getBytes(UTF_8))))
                .build();
        server.start();
    }

    private static String host(String id) {
        return "127.0.41." + id.substring(1);
    }

    /** Writes the directories of all servers below {@code arguments[0]}, and ends like a crash. */
    public static void main(String[] arguments) {
        try {
            write(Path.of(arguments[0]));
        } catch (Exception e) {
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
        Runtime.getRuntime().halt(0);
    }

    private static void write(Path home) throws Exception {
        List<StoredApplication> all = new ArrayList<>();
        for (String id : IDS) {
            // Each request has one log entry, so that a replay can be interrupted.
            all.add(new StoredApplication(home, id, Map.of("raft.server.log.appender.buffer.element-limit", "1")));
        }
        all.get(0).addGroupWithFile(FURTHER);
        all.get(1).addGroupWithFile(DELETED);
        all.get(1).deleteGroup(DELETED);
        all.get(2).deleteGroup(all.get(2).addGroupWithFile(WITHOUT_FILE_GROUP));
        all.get(0).addGroup(STILL_SERVED, List.of("n1", "n2"));
        all.get(1).addGroup(STILL_SERVED, List.of("n1", "n2"));
        all.get(0).putFurtherFile(STILL_SERVED);
        all.get(1)
                .files(STILL_SERVED)
                .awaitLocal(FilePath.of("further.txt"), TIMEOUT)
                .get();
        all.get(1).deleteGroup(STILL_SERVED);
        leaveGroups(all.get(0), all.get(1), all.get(2));
        all.get(0).put("large.bin", LARGE, HOT);
        all.get(0).put("many/1", "file 1", HOT); // since 3.0.0; the loop below removes the attribute
        all.get(1).put("replaced.txt", "the old version", Attributes.NONE);
        all.get(2).put("deleted.txt", "a deleted file", HOT);
        awaitLocal(all, "large.bin", "replaced.txt", "deleted.txt");
        all.get(0).renew("large.bin", LARGE, HOT);
        all.get(0).put("replaced.txt", "the new version", Attributes.NONE);
        all.get(1).files().delete(FilePath.of("deleted.txt"));
        for (int i = 0; i < 10; i++) {
            all.get(i % 3).note("note " + i);
            all.get(i % 3).put("many/" + i, "file " + i, Attributes.NONE);
            if (i == 5) {
                all.get(0).group().endRound(); // lets the old files move to the trash
            }
        }
        awaitLocal(all, "many/9");
        for (String id : IDS) {
            await("the trash of " + id, () -> trashed(home.resolve(id)) >= 2);
        }
        all.get(1).awaitSetAside(DELETED);

        all.get(0).addGroup(UNREACHED, IDS);
        Path record = all.get(0).inRaftDirectory(UNREACHED, ".members");
        await(
                "the witnesses",
                () -> Files.exists(record) && Files.readString(record).contains("witnesses=true"));
        all.get(0).writeDatabase(home);
        interruptReplays(all.get(0), all.get(1));
    }

    /** Leaves the database open, so that its private copies stay on the disk. */
    private void writeDatabase(Path home) throws Exception {
        SqliteDatabase database = openDatabase(home);
        // The ballast outweighs the later logs, which would otherwise cause a new base.
        migrate(database, 1, "CREATE TABLE orders (item TEXT); CREATE TABLE ballast AS SELECT zeroblob(200000)");
        order(database, "tea");
        order(database, "coffee");
        backUp(home.resolve("n1/groups/" + FURTHER.getUuid()), home.resolve("backups"));
        migrate(database, 2, "ALTER TABLE orders ADD COLUMN note TEXT DEFAULT 'none'");
        order(database, "cocoa");
    }

    SqliteDatabase openDatabase(Path home) throws Exception {
        return SqliteDatabase.open(files(FURTHER), "shop", home.resolve("n1/shop"));
    }

    static void migrate(SqliteDatabase database, int version, String script) throws Exception {
        database.migrate(version, TIMEOUT, source -> {
            try (Statement statement = source.getConnection().createStatement()) {
                statement.executeUpdate(script);
            }
        });
    }

    static void order(SqliteDatabase database, String item) throws Exception {
        var _ = database.submit(Sql.of("INSERT INTO orders (item) VALUES (?)", item));
    }

    private static void backUp(Path node, Path backups) throws Exception {
        Process fr = new ProcessBuilder(
                        Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                        "-cp",
                        System.getProperty("java.class.path"),
                        "io.filereplication.cli.Main",
                        "backup",
                        backups.toString(),
                        "--dir",
                        node.toString())
                .inheritIO()
                .start();
        if (!fr.waitFor(TIMEOUT) || fr.exitValue() != 0) {
            throw new IOException("The backup of " + node + " has failed");
        }
    }

    /** Returns the id of the file group. */
    private RaftGroupId addGroupWithSnapshot(RaftGroupId group) throws Exception {
        addGroup(group);
        for (int i = 0; i < 10; i++) {
            files(group).put(FilePath.of("many/" + i), source("file " + i), Attributes.NONE);
        }
        RaftGroupId files = server.group(group).id();
        await(
                "a snapshot",
                () -> server.server().getDivision(files).getStateMachine().getLatestSnapshot() != null);
        return files;
    }

    private static void interruptReplays(StoredApplication n1, StoredApplication n2) throws Exception {
        RaftGroupId withSnapshot = n1.addGroupWithSnapshot(FROM_SNAPSHOT);
        // Otherwise the new group would send a snapshot in place of the missing entries.
        n1.server.server().getProperties().set("raft.server.snapshot.auto.trigger.enabled", "false");
        RaftGroupId files = n1.addGroupWithFile(REPLAYING);
        CodeInjectionForTesting.put("RaftServerImpl.appendEntries", (self, leader, arguments) -> {
            var request = (AppendEntriesRequestProto) arguments[1];
            RaftGroupId group = RaftGroupId.valueOf(
                    request.getServerRequest().getRaftGroupId().getId());
            if (group.equals(files) && request.getEntriesList().stream().anyMatch(entry -> entry.getIndex() == 1)) {
                // Ratis itself rejects the entries after this gap.
                throw new IllegalStateException("This entry is dropped on purpose");
            }
            if (group.equals(withSnapshot) && request.getEntriesCount() > 0) {
                throw new IllegalStateException("The entries after the snapshot are dropped on purpose");
            }
            return true;
        });

        n2.addGroup(FROM_SNAPSHOT, List.of());
        n1.setVoters(RaftGroup.valueOf(FROM_SNAPSHOT, n1.peer()), n1.peer(), n2.peer());
        Path members = n2.inRaftDirectory(FROM_SNAPSHOT, "/current/raft-meta.conf");
        await(members.toString(), () -> Files.exists(members));
        await(
                "the installed snapshot",
                () -> n2.server.server().getDivision(withSnapshot).getInfo().getLastAppliedIndex() > 0);

        n2.addGroup(REPLAYING, List.of());
        n1.setVoters(RaftGroup.valueOf(REPLAYING, n1.peer()), n1.peer(), n2.peer());
        Path marker = n2.inRaftDirectory(REPLAYING, "/current/replaying");
        await("the index in " + marker, () -> Files.exists(marker) && Files.size(marker) > 0);
        await(
                "the first entry",
                () -> n2.server.server().getDivision(files).getRaftLog().getFlushIndex() >= 0);
    }

    private static void leaveGroups(StoredApplication n1, StoredApplication n2, StoredApplication n3) throws Exception {
        for (RaftGroupId group : MOVED) {
            n3.addGroupWithFile(group);
            n3.move(group, n2);
            n3.awaitSetAside(group);
        }

        n1.addGroup(DELETED_ON_BOTH, List.of("n1", "n3"));
        n3.addGroup(DELETED_ON_BOTH, List.of("n1", "n3"));
        n1.putFurtherFile(DELETED_ON_BOTH);
        n1.deleteGroup(DELETED_ON_BOTH);
        n3.deleteGroup(DELETED_ON_BOTH);
        n1.awaitSetAside(DELETED_ON_BOTH);
        n3.awaitSetAside(DELETED_ON_BOTH);

        for (RaftGroupId group : List.of(REUSED, WITH_EARLIER_FILES)) {
            n3.addGroup(group);
            n3.files(group).put(FilePath.of("earlier.txt"), source("a file of the earlier group"), Attributes.NONE);
            n3.deleteGroup(group);
            n3.awaitSetAside(group);
            n1.addGroupWithFile(group);
        }
        n1.move(WITH_EARLIER_FILES, n3);
        n1.deleteFiles(WITH_EARLIER_FILES);
    }

    private void awaitSetAside(RaftGroupId group) throws Exception {
        Path log = inRaftDirectory(group, ".removed");
        await(log.toString(), () -> Files.exists(log));
    }

    /** The path that consists of the id of the file group beside {@code group}, and this suffix. */
    Path inRaftDirectory(RaftGroupId group, String suffix) {
        UUID ofFiles = UUID.nameUUIDFromBytes(("files beside " + group.getUuid()).getBytes(UTF_8));
        return Path.of(properties.get("raft.server.storage.dir"), ofFiles + suffix);
    }

    private static void await(String subject, Callable<Boolean> condition) throws Exception {
        long end = System.nanoTime() + TIMEOUT.toNanos();
        while (!condition.call()) {
            if (System.nanoTime() - end > 0) {
                throw new IOException("Timed out waiting for " + subject);
            }
            TimeUnit.MILLISECONDS.sleep(100);
        }
    }

    /** Adds a group whose only member is this server. */
    void addGroup(RaftGroupId group) throws IOException {
        addGroup(group, List.of(server.server().getId().toString()));
    }

    void addGroup(RaftGroupId group, List<String> members) throws IOException {
        List<RaftPeer> peers =
                members.stream().map(RaftPeerId::valueOf).map(GROUP::getPeer).toList();
        RaftServer raft = server.server();
        raft.groupManagement(GroupManagementRequest.newAdd(
                ClientId.randomId(), raft.getId(), 1, RaftGroup.valueOf(group, peers), true));
    }

    /** Returns the id of the file group. */
    private RaftGroupId addGroupWithFile(RaftGroupId group) throws Exception {
        addGroup(group);
        putFurtherFile(group);
        return server.group(group).id();
    }

    void putFurtherFile(RaftGroupId group) throws Exception {
        files(group).put(FilePath.of("further.txt"), source("a further file"), Attributes.NONE);
        files(group).awaitLocal(FilePath.of("further.txt"), TIMEOUT).get();
    }

    void deleteGroup(RaftGroupId group) throws IOException {
        RaftServer raft = server.server();
        raft.groupManagement(
                GroupManagementRequest.newRemove(ClientId.randomId(), raft.getId(), 1, group, true, false));
    }

    /** Moves a group whose only member is this server. Does not wait for the files. */
    void move(RaftGroupId group, StoredApplication target) throws IOException {
        target.addGroup(group, List.of());
        RaftGroup both = RaftGroup.valueOf(group, peer(), target.peer());
        setVoters(both, peer(), target.peer());
        setVoters(both, target.peer());
        deleteGroup(group);
    }

    private void setVoters(RaftGroup group, RaftPeer... voters) throws IOException {
        try (RaftClient client = client(group)) {
            if (!client.admin().setConfiguration(voters).isSuccess()) {
                throw new IOException(group + " has not got the voters " + List.of(voters));
            }
        }
    }

    private RaftPeer peer() {
        return GROUP.getPeer(server.server().getId());
    }

    void deleteFiles(RaftGroupId group) throws Exception {
        server.deleteFiles(group, TIMEOUT);
    }

    private static long trashed(Path node) throws IOException {
        try (Stream<Path> files = Files.walk(node.resolve("files/.filereplication/trash"))) {
            return files.filter(file -> file.getFileName().toString().contains("-"))
                    .count();
        } catch (NoSuchFileException e) {
            return 0;
        }
    }

    static void awaitLocal(List<StoredApplication> all, String... paths) throws Exception {
        for (StoredApplication each : all) {
            for (String path : paths) {
                each.files().awaitLocal(FilePath.of(path), TIMEOUT).get();
            }
        }
    }

    ReplicatedGroup group() {
        return server.group(GROUP.getGroupId());
    }

    List<String> problems(RaftGroupId group) {
        return server.group(group).members().here().problems();
    }

    FileReplication files() {
        return group().files();
    }

    FileReplication files(RaftGroupId group) {
        return server.files(group);
    }

    void put(String path, String content, Attributes attributes) throws Exception {
        files().put(FilePath.of(path), source(content), attributes);
    }

    /** Since 2.0.0: a put of the same bytes is an entry of log format 2. */
    private void renew(String path, String content, Attributes attributes) throws Exception {
        FileEntry entry = files().put(FilePath.of(path), source(content), attributes);
        if (entry.lsn().equals(entry.contentLsn())) {
            throw new IOException(path + " was not renewed");
        }
    }

    private static ReadableByteChannel source(String content) {
        return Channels.newChannel(new ByteArrayInputStream(content.getBytes(UTF_8)));
    }

    /** Appends a note through the leader of the application's group. */
    void note(String text) throws IOException {
        try (RaftClient client = client(GROUP)) {
            if (!client.io().send(Message.valueOf(text)).isSuccess()) {
                throw new IOException("'" + text + "' was not appended");
            }
        }
    }

    private RaftClient client(RaftGroup group) {
        return RaftClient.newBuilder()
                .setRaftGroup(group)
                .setProperties(properties)
                .setRetryPolicy(RetryPolicies.retryUpToMaximumCountWithFixedSleep(
                        600, TimeDuration.valueOf(200, TimeUnit.MILLISECONDS)))
                .build();
    }

    /** The notes that this server has applied. */
    List<String> notes() {
        return List.copyOf(notes.all);
    }

    @Override
    public void close() {
        server.close();
    }

    /** Each log entry appends a note. A snapshot has one note in each line. */
    private static final class Notes extends BaseStateMachine {
        private final SimpleStateMachineStorage storage = new SimpleStateMachineStorage();
        private final List<String> all = new CopyOnWriteArrayList<>();

        @Override
        public void initialize(RaftServer server, RaftGroupId group, RaftStorage raftStorage) throws IOException {
            super.initialize(server, group, raftStorage);
            storage.init(raftStorage);
            SingleFileSnapshotInfo snapshot = storage.loadLatestSnapshot();
            if (snapshot != null) {
                all.addAll(Files.readAllLines(snapshot.getFile().getPath()));
                setLastAppliedTermIndex(snapshot.getTermIndex());
            }
        }

        @Override
        public SimpleStateMachineStorage getStateMachineStorage() {
            return storage;
        }

        @Override
        public CompletableFuture<Message> applyTransaction(TransactionContext transaction) {
            LogEntryProto entry = transaction.getLogEntry();
            all.add(entry.getStateMachineLogEntry().getLogData().toStringUtf8());
            updateLastAppliedTermIndex(entry.getTerm(), entry.getIndex());
            return CompletableFuture.completedFuture(Message.EMPTY);
        }

        @Override
        public long takeSnapshot() throws IOException {
            TermIndex last = getLastAppliedTermIndex();
            Path file = Files.write(
                    storage.getSnapshotFile(last.getTerm(), last.getIndex()).toPath(), all);
            storage.updateLatestSnapshot(new SingleFileSnapshotInfo(new FileInfo(file, null), last));
            return last.getIndex();
        }
    }
}
