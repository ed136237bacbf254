package io.filereplication.upgrade;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.DeletedFile;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.GroupId;
import io.filereplication.OpenFile;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.beside.RecordFormat;
import io.filereplication.cli.Said;
import io.filereplication.config.NodeKeys;
import io.filereplication.disk.Names;
import io.filereplication.failover.sqlite.SqliteDatabase;
import io.filereplication.manifest.LogOwner;
import io.filereplication.manifest.Manifest;
import io.filereplication.manifest.RaftDirectory;
import io.filereplication.node.RunningNode;
import io.filereplication.node.config.ProcessSettings;
import io.filereplication.s3.Call;
import io.filereplication.setup.FileGroupDirectories;
import io.filereplication.testing.FreePorts;
import io.filereplication.testing.Tier;
import io.filereplication.workaround.ConfigurationFileFix;
import io.filereplication.workaround.LogSegments;
import java.io.ByteArrayInputStream;
import java.io.StringReader;
import java.net.BindException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.FileTime;
import java.nio.file.attribute.PosixFilePermissions;
import java.sql.ResultSet;
import java.sql.Statement;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.raftlog.segmented.LogSegmentPath;
import org.apache.ratis.thirdparty.com.google.gson.JsonObject;
import org.apache.ratis.util.SizeInBytes;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * Opens the directories of three nodes that a released build wrote and that lost their power. Every file is whole on
 * every node, deleted files and backups can be restored, an upload can be completed, and the group goes on.
 * {@code write-stored-data.sh} and {@code write-stored-application.sh} wrote them and say what they contain.
 */
@EnabledOnOs(OS.LINUX) // 127.0.41.1 and GNU tar
@Tag("slow")
class StoredDataTest {
    private static final Duration TIMEOUT = Duration.ofMinutes(2);
    private static final Path RELEASED = Path.of("src", "test", "resources", "released");
    /** The addresses in the stored Raft log. */
    private static final String PEERS = "n1=127.0.41.1:22301:22302,n2=127.0.41.2:22301:22302,n3=127.0.41.3:22301:22302";

    /** 0.1.0 had no backups, and its nodes made no ids. */
    private static final String FIRST_BUILD = "41f6ac2";

    /** The archives before 0.3.0 have no S3 objects, no list of replaced files, and no backup of a prefix. */
    private static final Pattern BEFORE_S3 = Pattern.compile("nodes-0\\.[12]\\.");

    private static final Pattern BEFORE_REMOVED_GROUPS = Pattern.compile("application-0\\.[45]\\.");

    private static final Pattern BEFORE_STORED_MEMBERS = Pattern.compile("application-0\\.([45]\\.|6\\.0-145e5e72)");

    private static final Pattern BEFORE_MOVED_GROUPS = Pattern.compile("application-0\\.[456]\\.");

    private static final Pattern BEFORE_STORED_HISTORIES = Pattern.compile("application-0\\.[4567]\\.");

    /** These archives have no witnesses, and no marker of a first replay. */
    private static final Pattern BEFORE_FIRST_REPLAY = Pattern.compile("[a-z]+-0\\.([1-7]\\.|8\\.0-1e9679e0)");

    private static final Pattern BEFORE_OWNERS = Pattern.compile("nodes-0\\.[1-8]\\.");

    /** These archives have no log format 2, no checksums, and no records of removals. */
    private static final Pattern BEFORE_2_0 = Pattern.compile("[a-z]+-0\\.");

    /** These archives have no attributes in the records of removals, and no digest in the name of a foreign file. */
    private static final Pattern BEFORE_3_0 = Pattern.compile("[a-z]+-[02]\\.");

    /** These archives have no SQLite database, and no members with the term of a snapshot's sender. */
    private static final Pattern BEFORE_3_1 = Pattern.compile("[a-z]+-([02]|3\\.0)\\.");

    /** The state of the completed upload, that of the unfinished one, and its part. */
    private static final int HIDDEN_FILES = 3;

    /** 0.3.0 also kept the old path of a moved file. The trash does not, because the new path has the file. */
    private static final String MOVED_AWAY = "copy.bin";

    private static final List<String> NODES = List.of("n1", "n2", "n3");

    @TempDir
    Path home;

    private final InetSocketAddress s3 = new InetSocketAddress(InetAddress.getLoopbackAddress(), FreePorts.next());

    private ServerSocket reservation;

    /**
     * Another build on this machine needs the same addresses. A listening socket excludes it, whichever user runs it,
     * and ends with its process.
     */
    @BeforeEach
    void reserveTheStoredAddresses() {
        await("no other build uses 127.0.41.1:22300")
                .atMost(Duration.ofMinutes(10))
                .pollDelay(Duration.ZERO)
                .pollInSameThread()
                .ignoreException(BindException.class)
                .untilAsserted(() -> reservation = new ServerSocket(22300, 1, InetAddress.getByName("127.0.41.1")));
    }

    @AfterEach
    void releaseTheStoredAddresses() throws Exception {
        if (reservation != null) {
            reservation.close();
        }
    }

    static List<Path> nodes() throws Exception {
        return archives("nodes-");
    }

    static List<Path> applications() throws Exception {
        return archives("application-");
    }

    /** The first tier opens only the oldest archive and the newest one. */
    private static List<Path> archives(String prefix) throws Exception {
        try (Stream<Path> files = Files.list(RELEASED)) {
            List<Path> all = files.filter(file -> file.getFileName().toString().startsWith(prefix))
                    .sorted()
                    .toList();
            return Tier.choose(List.of(all.getFirst(), all.getLast()), all);
        }
    }

    static List<Path> nodesWithOwners() throws Exception {
        return except(BEFORE_OWNERS, nodes());
    }

    static List<Path> applicationsWithMovedGroups() throws Exception {
        return except(BEFORE_MOVED_GROUPS, applications());
    }

    static List<Path> applicationsWithStoredHistories() throws Exception {
        return except(BEFORE_STORED_HISTORIES, applications());
    }

    static List<Path> applicationsWithAFirstReplay() throws Exception {
        return except(BEFORE_FIRST_REPLAY, applications());
    }

    static List<Path> nodesSince2() throws Exception {
        return except(BEFORE_2_0, nodes());
    }

    static List<Path> applicationsSince2() throws Exception {
        return except(BEFORE_2_0, applications());
    }

    static List<Path> nodesSince3() throws Exception {
        return except(BEFORE_3_0, nodes());
    }

    static List<Path> applicationsSince31() throws Exception {
        return except(BEFORE_3_1, applications());
    }

    private static List<Path> except(Pattern older, List<Path> archives) {
        return archives.stream()
                .filter(archive ->
                        !older.matcher(archive.getFileName().toString()).lookingAt())
                .toList();
    }

    @ParameterizedTest
    @MethodSource("applicationsWithMovedGroups")
    void theFilesOfGroupsThatHaveLeftReturnOrCanBeDeleted(Path archive) throws Exception {
        unpack(archive);
        try (StoredApplication n1 = new StoredApplication(home, "n1");
                StoredApplication n2 = new StoredApplication(home, "n2");
                StoredApplication n3 = new StoredApplication(home, "n3")) {
            RaftGroupId stays = StoredApplication.MOVED.get(0);
            n3.deleteFiles(stays);
            assertThat(rootOf("n3", stays)).doesNotExist();
            assertHasFurtherFile(n2, "n2", stays);

            RaftGroupId returns = StoredApplication.MOVED.get(1);
            assertHasFurtherFile(n2, "n2", returns);
            n2.move(returns, n3);
            n2.deleteFiles(returns);
            assertThat(rootOf("n3", returns).resolve("new.txt")).hasContent("new");
            assertHasFurtherFile(n3, "n3", returns);

            n1.addGroup(StoredApplication.DELETED_ON_BOTH, List.of("n1", "n3"));
            n3.addGroup(StoredApplication.DELETED_ON_BOTH, List.of("n1", "n3"));
            assertHasFurtherFile(n1, "n1", StoredApplication.DELETED_ON_BOTH);
            assertHasFurtherFile(n3, "n3", StoredApplication.DELETED_ON_BOTH);

            n2.deleteFiles(StoredApplication.DELETED);
            assertThat(rootOf("n2", StoredApplication.DELETED)).doesNotExist();

            n1.move(StoredApplication.REUSED, n3);
            n1.deleteFiles(StoredApplication.REUSED);
            assertHasFurtherFile(n3, "n3", StoredApplication.REUSED);
            assertThat(n3.files(StoredApplication.REUSED).get(FilePath.of("earlier.txt")))
                    .isNull();
            assertThat(rootOf("n3", StoredApplication.REUSED).resolve("earlier.txt"))
                    .doesNotExist();
        }
    }

    /** A server would hide a record that it cannot read, because it then takes the members from the log. */
    @ParameterizedTest
    @MethodSource("applicationsWithStoredHistories")
    void theStoredMembersKeepEveryKeyWhenTheyAreReadAndWritten(Path archive) throws Exception {
        unpack(archive);
        List<String> keys = new ArrayList<>();
        for (String node : NODES) {
            Path raft = home.resolve(node).resolve("raft");
            RaftProperties properties = new RaftProperties();
            properties.set("raft.server.storage.dir", raft.toString());
            for (Path file : RaftDirectory.list(raft, "*.members")) {
                RaftGroupId id = RaftGroupId.valueOf(
                        UUID.fromString(file.getFileName().toString().replace(".members", "")));
                FileGroupDirectories directories = new FileGroupDirectories(id, properties);
                Properties stored = load(file);

                RecordFormat.write(RecordFormat.read(directories), directories, id);

                assertThat(load(file)).as("%s", home.relativize(file)).containsAllEntriesOf(stored);
                keys.addAll(stored.stringPropertyNames());
            }
        }
        assertThat(keys).contains("history", "confirmed", "left", "last.n2").anyMatch(key -> key.startsWith("change."));
        if (hasFirstReplay(archive)) {
            assertThat(keys).contains("witnesses", "witness.0.n3").anyMatch(key -> key.startsWith("removal."));
        }
    }

    /** A node would hide an owner that it cannot read, because it then stores itself as the owner. */
    @ParameterizedTest
    @MethodSource("nodesWithOwners")
    void theOwnerOfALogHasItsNameAndItsGeneratedId(Path archive) throws Exception {
        unpack(archive);
        Path log = RaftDirectory.list(home.resolve("n3/raft"), "*-*").get(0);

        assertThat(LogOwner.stored(log)).asString().matches("n3 \\(id n3-[a-z0-9]{5}\\)");
    }

    /** Reads only the disk of n1, because a running node could get these entries from another member. */
    @ParameterizedTest
    @MethodSource("nodesSince2")
    void renewalsAndFencesAreReadFromTheSnapshotAndTheOpenSegment(Path archive) throws Exception {
        unpack(archive);
        Path log = RaftDirectory.list(home.resolve("n1/raft"), "*-*").get(0);
        Manifest manifest = new Manifest(GroupId.of(log.getFileName().toString()));
        Path snapshot = Collections.max(
                RaftDirectory.list(log.resolve("sm"), "snapshot.*[0-9]"),
                Comparator.comparing(file -> Long.valueOf(file.toString().replaceAll(".*_", ""))));

        manifest.loadSnapshot(new ByteArrayInputStream(Files.readAllBytes(snapshot)));

        assertThat(manifest.enabledFormat()).isEqualTo(2);
        assertThat(isRenewed(asRegistered(manifest, "renewed/in-snapshot"))).isTrue();
        FileEntry first = manifest.get(FilePath.of("renewed/in-segment"));
        assertThat(isRenewed(first)).isFalse();
        assertThat(manifest.get(FilePath.of("fenced.txt"))).isNull();

        replay(log, manifest);

        FileEntry renewed = asRegistered(manifest, "renewed/in-segment");
        assertThat(isRenewed(renewed)).isTrue();
        assertThat(renewed.createdAt()).isAfter(first.createdAt());
        assertThat(asRegistered(manifest, "fenced.txt").lsn()).isGreaterThan(renewed.lsn());
        assertThat(isRenewed(asRegistered(manifest, "token"))).isFalse();
        assertThat(manifest.get(FilePath.of("no-token"))).isNull();
    }

    /** A running group would hide an entry that it ignores, because a new group enables the format again. */
    @ParameterizedTest
    @MethodSource("applicationsSince2")
    void aStoredLogEntryEnablesFormat2(Path archive) throws Exception {
        unpack(archive);
        RaftGroupId files = FileGroupDirectories.idBeside(StoredApplication.GROUP.getGroupId());
        Manifest manifest = new Manifest(files);

        replay(home.resolve("n1/raft/" + files.getUuid()), manifest);

        assertThat(manifest.enabledFormat()).isEqualTo(2);
        assertThat(isRenewed(manifest.get(FilePath.of("large.bin")))).isTrue();
    }

    private static void replay(Path log, Manifest manifest) throws Exception {
        List<LogSegmentPath> segments = RaftDirectory.list(log.resolve("current"), "log_*").stream()
                .map(LogSegmentPath::matchLogSegment)
                .sorted(Comparator.comparing(LogSegmentPath::getStartEnd))
                .toList();
        for (LogSegmentPath segment : segments) {
            LogSegments.read(segment, SizeInBytes.valueOf("4MB"), entry -> {
                if (entry.hasStateMachineLogEntry() && entry.getIndex() > manifest.appliedIndex()) {
                    manifest.advanceTo(entry.getIndex() - 1);
                    manifest.apply(
                            entry.getIndex(), entry.getStateMachineLogEntry().getLogData());
                }
            });
        }
        assertThat(manifest.stopped()).isNull();
    }

    /** Returns the entry, after checking that it has the time and the log positions that the released build listed. */
    private FileEntry asRegistered(Manifest manifest, String path) throws Exception {
        FileEntry entry = manifest.get(FilePath.of(path));
        assertThat(entry).as(path).isNotNull();
        assertThat(Said.json(Files.readString(home.resolve("registered.json"))))
                .filteredOn(old -> old.get("path").getAsString().equals(path))
                .singleElement()
                .satisfies(old -> {
                    assertThat(entry.createdAt())
                            .isEqualTo(old.get("created_at").getAsString());
                    assertThat(entry.lsn()).hasToString(old.get("lsn").getAsString());
                    assertThat(entry.contentLsn())
                            .hasToString(old.get("version").getAsString());
                });
        return entry;
    }

    private static boolean isRenewed(FileEntry entry) {
        return entry.lsn().isAfter(entry.contentLsn());
    }

    /** Records that a node begins anew reach back only to its start, so they could tell neither of these times. */
    @ParameterizedTest
    @MethodSource("applicationsSince2")
    void theStoredRemovalsTellTheVersionsOfAnEarlierTime(Path archive) throws Exception {
        unpack(archive);
        FilePath replaced = FilePath.of("replaced.txt");
        try (StoredApplication n1 = new StoredApplication(home, "n1");
                StoredApplication n2 = new StoredApplication(home, "n2");
                StoredApplication n3 = new StoredApplication(home, "n3")) {
            List<StoredApplication> all = List.of(n1, n2, n3);
            StoredApplication.awaitLocal(all, "many/9");
            FileEntry old = n1.files().versions("replaced.txt").get(0).entry();
            FileEntry present = n1.files().get(replaced);

            boolean hasAttributes =
                    !BEFORE_3_0.matcher(archive.getFileName().toString()).lookingAt();
            FilePath relabeled = FilePath.of("many/1");
            assertThat(n1.files().get(relabeled).attributes()).isEqualTo(Attributes.NONE);

            restoreAsOf(old.createdAt(), hasAttributes, "replaced.txt", "deleted.txt");
            assertThat(n1.files().get(replaced)).isEqualTo(present);
            assertThat(n1.files().get(FilePath.of("deleted.txt"))).isNull();

            restoreAsOf(present.createdAt(), hasAttributes, "replaced.txt", "deleted.txt");
            n1.files().awaitLocal(replaced, TIMEOUT).get();
            n1.files().awaitLocal(FilePath.of("deleted.txt"), TIMEOUT).get();
            assertThat(home.resolve("n1/files/replaced.txt")).hasContent("the old version");
            assertThat(home.resolve("n1/files/deleted.txt")).hasContent("a deleted file");

            if (hasAttributes) {
                restoreAsOf(present.createdAt(), hasAttributes, relabeled.value());
                assertThat(n1.files().get(relabeled).attributes()).isEqualTo(StoredApplication.HOT);
            }
        }
    }

    private void restoreAsOf(Instant time, boolean hasAttributes, String... paths) {
        List<String> arguments = new ArrayList<>(List.of("--replace", "--as-of", time.toString()));
        arguments.addAll(List.of(paths));
        assertThat(on("n1", "restore", arguments).succeeds().err().lines())
                .filteredOn(line -> line.contains("cannot undo changes of attributes"))
                .hasSize(hasAttributes ? 0 : 1);
    }

    /** The copy has the registered bytes, as if the released build had ended before it compared them. */
    @ParameterizedTest
    @MethodSource("nodesSince3")
    void aForeignFileIsDeletedOnlyIfItHasTheDigestInItsName(Path archive) throws Exception {
        unpack(archive);
        Path different = RaftDirectory.list(home.resolve("n3/files/.filereplication/kept"), "foreign-*")
                .getFirst();
        Path equal = Files.writeString(Path.of(different + "0"), "the registered file");
        try (RunningNode _ = start("n1", false);
                RunningNode _ = start("n2", false);
                RunningNode _ = startWithItsStoredId(archive)) {
            await("the equal file is deleted").atMost(TIMEOUT).until(() -> Files.notExists(equal));
        }
        assertThat(different).hasContent("as long as that one");
    }

    /** A running node would hide this, because it writes the list again. */
    @ParameterizedTest
    @MethodSource("nodesSince3")
    void aDamagedListOfMembersShowsThatTheGroupHasHadMembers(Path archive) throws Exception {
        unpack(archive);
        Path log = RaftDirectory.list(home.resolve("n2/raft"), "*-*").getFirst();
        RaftGroupId group =
                RaftGroupId.valueOf(UUID.fromString(log.getFileName().toString()));
        RaftProperties properties = new RaftProperties();
        properties.set("raft.server.storage.dir", log.getParent().toString());

        Files.delete(log.resolve("current/raft-meta.conf"));

        assertThat(FileGroupDirectories.hasMembers(group, properties)).isTrue();
    }

    /** A node would hide checksums that it cannot read, because it writes them again when it hashes the file. */
    @ParameterizedTest
    @MethodSource("applicationsSince2")
    void theStoredChecksumsVerifyAReadAndAreNotWrittenAgain(Path archive) throws Exception {
        unpack(archive);
        FilePath path = FilePath.of("large.bin");
        Path file = home.resolve("n1/files/large.bin");
        Path checksums = RaftDirectory.list(home.resolve("n1/files/.filereplication/checksums"), "*")
                .get(0);
        FileTime stored = Files.getLastModifiedTime(checksums);
        try (StoredApplication n1 = new StoredApplication(home, "n1");
                StoredApplication n2 = new StoredApplication(home, "n2");
                StoredApplication n3 = new StoredApplication(home, "n3")) {
            StoredApplication.awaitLocal(List.of(n1, n2, n3), "large.bin");
            json("n1", "verify");
            try (OpenFile open = n1.files().open(path)) {
                ByteBuffer bytes = ByteBuffer.allocate(StoredApplication.LARGE.length());
                assertThat(open.read(bytes, 0)).isEqualTo(bytes.capacity());
                assertThat(Files.getLastModifiedTime(checksums)).isEqualTo(stored);

                Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-------"));
                Files.writeString(file, "damage", StandardOpenOption.WRITE);

                assertThatExceptionOfType(StorageException.class)
                        .isThrownBy(() -> open.read(bytes.clear(), 0))
                        .withMessageContaining("is damaged");
            }
        }
    }

    @ParameterizedTest
    @MethodSource("applicationsSince31")
    void aSqliteDatabaseAndItsBackupHaveTheirRowsAndAcceptWrites(Path archive) throws Exception {
        unpack(archive);
        String items = "SELECT item FROM orders ORDER BY rowid";
        try (StoredApplication n1 = new StoredApplication(home, "n1");
                SqliteDatabase database = n1.openDatabase(home)) {
            StoredApplication.migrate(database, 2, "DELETE FROM orders"); // The stored version keeps this from running.
            assertThat(column(database, items)).containsExactly("tea", "coffee", "cocoa");
            assertThat(column(database, "SELECT DISTINCT note FROM orders")).containsExactly("none");

            StoredApplication.order(database, "milk");
            assertThat(column(database, items)).containsExactly("tea", "coffee", "cocoa", "milk");

            database.restore(RaftDirectory.list(home.resolve("backups"), "2*").getFirst());
            StoredApplication.order(database, "juice");
            assertThat(column(database, items)).containsExactly("tea", "coffee", "juice");
            assertThat(column(database, "PRAGMA user_version")).containsExactly("1");
        }
    }

    private static List<String> column(SqliteDatabase database, String query) throws Exception {
        return database.query(connection -> {
            List<String> values = new ArrayList<>();
            try (Statement statement = connection.createStatement();
                    ResultSet rows = statement.executeQuery(query)) {
                while (rows.next()) {
                    values.add(rows.getString(1));
                }
            }
            return values;
        });
    }

    @ParameterizedTest
    @MethodSource("applicationsSince31")
    void aServerThatHasItsMembersFromASnapshotFinishesItsJoin(Path archive) throws Exception {
        unpack(archive);
        RaftGroupId group = StoredApplication.FROM_SNAPSHOT;
        Path members = home.resolve(
                "n2/raft/" + FileGroupDirectories.idBeside(group).getUuid() + "/" + ConfigurationFileFix.FILE);
        LogEntryProto stored = LogEntryProto.parseFrom(Files.readAllBytes(members));
        assertThat(stored.getTerm()).as("the sender's term").isPositive();
        assertThat(stored.getConfigurationEntry().getPeersCount()).isOne();

        try (StoredApplication n1 = new StoredApplication(home, "n1");
                StoredApplication n2 = new StoredApplication(home, "n2")) {
            n1.putFurtherFile(group);

            assertHasFurtherFile(n2, "n2", group);
            n2.files(group).awaitLocal(FilePath.of("many/0"), TIMEOUT).get();
            assertThat(rootOf("n2", group).resolve("many/0")).hasContent("file 0");
        }
    }

    private static boolean hasFirstReplay(Path archive) {
        return !BEFORE_FIRST_REPLAY.matcher(archive.getFileName().toString()).lookingAt();
    }

    @ParameterizedTest
    @MethodSource("applicationsWithAFirstReplay")
    void anInterruptedReplayEndsAndAGroupReachesItsOtherFounders(Path archive) throws Exception {
        unpack(archive);
        try (StoredApplication n2 = new StoredApplication(home, "n2")) {
            Path marker = n2.inRaftDirectory(StoredApplication.REPLAYING, "/current/replaying");
            assertThat(marker).content().matches("[1-9][0-9]*");
            try (StoredApplication n1 = new StoredApplication(home, "n1");
                    StoredApplication n3 = new StoredApplication(home, "n3")) {
                assertHasFurtherFile(n2, "n2", StoredApplication.REPLAYING);
                await("the replay has ended").atMost(TIMEOUT).until(() -> Files.notExists(marker));

                n2.addGroup(StoredApplication.UNREACHED, NODES);
                n3.addGroup(StoredApplication.UNREACHED, NODES);
                n1.putFurtherFile(StoredApplication.UNREACHED);
                assertHasFurtherFile(n3, "n3", StoredApplication.UNREACHED);
            }
        }
    }

    @ParameterizedTest
    @MethodSource("applicationsWithStoredHistories")
    void theFilesOfAnEarlierGroupAreReportedButNeitherServedNorDeleted(Path archive) throws Exception {
        unpack(archive);
        RaftGroupId renamed = StoredApplication.WITH_EARLIER_FILES;
        Path earlierRoot = earlierDirectoryIn(rootOf("n3", renamed).getParent());
        Path earlierLog = earlierDirectoryIn(home.resolve("n3/raft"));
        try (StoredApplication n1 = new StoredApplication(home, "n1");
                StoredApplication n2 = new StoredApplication(home, "n2");
                StoredApplication n3 = new StoredApplication(home, "n3")) {
            assertHasFurtherFile(n3, "n3", renamed);
            assertThat(n3.files(renamed).get(FilePath.of("earlier.txt"))).isNull();
            await().atMost(TIMEOUT)
                    .untilAsserted(() -> assertThat(n3.problems(renamed))
                            .anyMatch(problem ->
                                    problem.contains(earlierRoot.getFileName().toString())));

            n3.deleteGroup(renamed);
            n3.deleteFiles(renamed);
            assertThat(rootOf("n3", renamed)).doesNotExist();
            assertThat(earlierRoot.resolve("earlier.txt")).hasContent("a file of the earlier group");
            assertThat(earlierLog.resolve("current")).isNotEmptyDirectory();

            // Only the stored last voters, n1 and n3, show that this is a new group.
            RaftGroupId reused = StoredApplication.DELETED_ON_BOTH;
            n1.addGroup(reused);
            Path source = Files.writeString(home.resolve("source"), "new");
            await("a put succeeds after the server has closed the earlier files")
                    .atMost(TIMEOUT)
                    .ignoreExceptions()
                    .untilAsserted(() -> n1.files(reused).put(FilePath.of("new.txt"), source, Attributes.NONE));
            assertThat(n1.files(reused).get(FilePath.of("further.txt"))).isNull();
            assertThat(earlierDirectoryIn(rootOf("n1", reused).getParent()).resolve("further.txt"))
                    .hasContent("a further file");
            assertHasFurtherFile(n2, "n2", StoredApplication.MOVED.get(0));
        }
    }

    private static Path earlierDirectoryIn(Path parent) throws Exception {
        List<Path> found = RaftDirectory.list(parent, "*-earlier-*");
        assertThat(found).hasSize(1);
        return found.get(0);
    }

    private static Properties load(Path file) throws Exception {
        Properties properties = new Properties();
        properties.load(new StringReader(Files.readString(file)));
        return properties;
    }

    private Path rootOf(String node, RaftGroupId group) {
        return home.resolve(node + "/groups/" + group.getUuid() + "/files");
    }

    @ParameterizedTest
    @MethodSource("applications")
    void aFileGroupBesideAnApplicationOpensWholeAndBothGoOn(Path archive) throws Exception {
        unpack(archive);
        try (StoredApplication n1 = new StoredApplication(home, "n1");
                StoredApplication n2 = new StoredApplication(home, "n2");
                StoredApplication n3 = new StoredApplication(home, "n3")) {
            List<StoredApplication> all = List.of(n1, n2, n3);
            List<String> notes = new ArrayList<>();
            Map<String, String> files =
                    new HashMap<>(Map.of("large.bin", StoredApplication.LARGE, "replaced.txt", "the new version"));
            for (int i = 0; i < 10; i++) {
                notes.add("note " + i);
                files.put("many/" + i, "file " + i);
            }
            assertAllHave(all, notes, files);
            for (StoredApplication each : all) {
                assertThat(each.group().pullStats().toMap()).containsEntry("pulled", 0L);
                assertThat(each.files().versions(""))
                        .extracting(old -> old.entry().path().toString())
                        .containsExactlyInAnyOrder("deleted.txt", "replaced.txt");
            }
            if (!archive.getFileName().toString().startsWith("application-0.4.")) {
                assertHasFurtherFile(n1, "n1", StoredApplication.FURTHER);
            }
            if (!BEFORE_REMOVED_GROUPS.matcher(archive.getFileName().toString()).lookingAt()) {
                assertHasFurtherFile(n3, "n3", StoredApplication.WITHOUT_FILE_GROUP);
                n2.addGroup(StoredApplication.DELETED);
                assertHasFurtherFile(n2, "n2", StoredApplication.DELETED);
            }
            if (!BEFORE_STORED_MEMBERS.matcher(archive.getFileName().toString()).lookingAt()) {
                assertHasFurtherFile(n1, "n1", StoredApplication.STILL_SERVED);
            }

            try (FileChange change = n2.files().change()) {
                for (DeletedFile old : n2.files().versions("")) {
                    change.restore(old)
                            .expect(
                                    old.entry().path(),
                                    n2.files().get(old.entry().path()));
                }
                change.commit();
            }
            n3.put("new.txt", "a new file", Attributes.NONE);
            assertThat(n1.files().delete(FilePath.of("many/0"))).isTrue();
            n1.note("a new note");

            notes.add("a new note");
            files.putAll(Map.of(
                    "deleted.txt", "a deleted file", "replaced.txt", "the old version", "new.txt", "a new file"));
            files.remove("many/0");
            assertAllHave(all, notes, files);
            assertThat(List.of("large.bin", "deleted.txt"))
                    .allMatch(path ->
                            n3.files().get(FilePath.of(path)).attributes().equals(StoredApplication.HOT));
        }
    }

    /** Checks that the group has its stored file in the manifest and on the disk, and accepts a put. */
    private void assertHasFurtherFile(StoredApplication server, String node, RaftGroupId group) throws Exception {
        server.files(group).awaitLocal(FilePath.of("further.txt"), TIMEOUT).get();
        assertThat(rootOf(node, group).resolve("further.txt")).hasContent("a further file");
        server.files(group)
                .put(FilePath.of("new.txt"), Files.writeString(home.resolve("source"), "new"), Attributes.NONE);
    }

    private void assertAllHave(List<StoredApplication> all, List<String> notes, Map<String, String> files) {
        await().atMost(TIMEOUT).untilAsserted(() -> {
            for (int i = 0; i < all.size(); i++) {
                StoredApplication each = all.get(i);
                assertThat(each.notes()).isEqualTo(notes);
                assertThat(each.group().fullyCaughtUp()).isTrue();
                assertThat(each.files().list("", null, 100))
                        .extracting(entry -> entry.path().toString())
                        .containsExactlyInAnyOrderElementsOf(files.keySet());
                Path root = home.resolve(NODES.get(i)).resolve("files");
                files.forEach((path, content) ->
                        assertThat(root.resolve(path)).hasBinaryContent(content.getBytes(ISO_8859_1)));
            }
        });
    }

    @ParameterizedTest
    @MethodSource("nodes")
    void whatAReleasedBuildStoredOpensWholeAndGoesOn(Path archive) throws Exception {
        unpack(archive);
        boolean isFirstBuild = archive.getFileName().toString().contains(FIRST_BUILD);
        boolean hasS3 = !BEFORE_S3.matcher(archive.getFileName().toString()).lookingAt();
        try (RunningNode n1 = start("n1", false);
                RunningNode n2 = start("n2", hasS3);
                RunningNode n3 = isFirstBuild ? start("n3", false) : startWithItsStoredId(archive)) {
            List<JsonObject> deleted = Said.json(Files.readString(home.resolve("deleted.json"))).stream()
                    .filter(file -> !file.get("path").getAsString().equals(MOVED_AWAY))
                    .toList();
            theDeletedFilesMoveToTheTrash(deleted);
            on("n2", "restore", paths(deleted)).succeeds();
            awaitAllFiles();

            List<JsonObject> registered = Said.json(Files.readString(home.resolve("registered.json")));
            for (String node : NODES) {
                List<JsonObject> listed = json(node, "ls");
                assertThat(listed).hasSize(registered.size() + deleted.size());
                assertThat(registered)
                        .allSatisfy(old -> assertThat(listed)
                                .anyMatch(now -> now.entrySet().containsAll(old.entrySet())));
                assertThat(contents(listed)).containsAll(contents(deleted));
                List<JsonObject> verified = json(node, "verify");
                assertThat(verified.get(verified.size() - 1).get("whole").getAsInt())
                        .isEqualTo(listed.size() + (hasS3 ? HIDDEN_FILES : 0));
            }
            assertThat(home.resolve("n3/files/stranger.txt")).hasContent("not registered");
            try (Stream<Path> kept = Files.list(home.resolve("n2/files/.filereplication/kept"))) {
                assertThat(kept.filter(file -> file.getFileName().toString().startsWith("foreign-")))
                        .singleElement()
                        .satisfies(file -> assertThat(file).hasContent("somebody else wrote this"));
            }
            await("the prefetch of a put that never ended is deleted")
                    .atMost(TIMEOUT)
                    .untilAsserted(() -> assertThat(home.resolve("n2/files/.filereplication/partial"))
                            .isEmptyDirectory());
            assertThat(statistic("n3", "resumed_bytes"))
                    .as("the half received file continues")
                    .isPositive();
            assertThat(statistic("n1", "pulled"))
                    .as("n1 had every file but the restored ones and new/n2")
                    .isLessThanOrEqualTo(deleted.size() + 1);

            for (String node : NODES) {
                put(node, "written by " + node);
            }
            awaitAllFiles();
            for (String node : NODES) {
                assertThat(home.resolve(node).resolve("files/new/n3")).hasContent("written by n3");
            }
            if (!isFirstBuild) {
                assertThat(json("n1", "ls", "new/n3").get(0).get("origin").getAsString())
                        .matches("n3-[a-z0-9]{5}");
                isRestored("data/", home.resolve("backups"));
            }
            if (hasS3) {
                theReplacedVersionsAreRestored();
                theBackupOfAPrefixIsRestored();
                isRestored("sales/", home.resolve("backups"));
                theObjectsAreRead();
                theUploadIsCompleted();
            }
            if (hasFirstReplay(archive)) {
                theWaitingNodeIsAdded();
            }
        }
    }

    /** n4 has an empty log with the marker of a first replay. */
    private void theWaitingNodeIsAdded() throws Exception {
        String peer = "n4=127.0.41.4:22301:22302";
        Path marker = RaftDirectory.list(home.resolve("n4/raft"), "*-*").get(0).resolve("current/replaying");
        assertThat(marker).isEmptyFile();
        Map<String, String> settings = Map.of(
                NodeKeys.MACHINE,
                "n4",
                NodeKeys.JOIN,
                "true",
                NodeKeys.PEERS,
                peer,
                NodeKeys.HTTP,
                ProcessSettings.OFF);
        RunningNode n4 = RunningNode.start(ProcessSettings.of(home.resolve("n4"), settings));
        try (n4) {
            Said.run("", List.of("member", "add", "--dir", home.resolve("n1").toString(), peer))
                    .succeeds();

            json("n4", "catch-up", "--wait", TIMEOUT.toSeconds() + "s");
            assertThat(home.resolve("n4/files/last.txt")).hasContent("the last entry");
            await("the replay has ended").atMost(TIMEOUT).until(() -> Files.notExists(marker));
        }
    }

    /** Emptying a part of the trash ends the round at once, for which the files of the older build wait. */
    private void theDeletedFilesMoveToTheTrash(List<JsonObject> deleted) {
        put("n2", "ends the round");
        json("n2", "rm", "new/n2");
        Said.run("", List.of("trash", "empty", "--dir", home.resolve("n2").toString(), "new/n2"))
                .succeeds();
        await("the deleted files have left kept/").atMost(TIMEOUT).until(() -> {
            try (Stream<Path> kept = Files.list(home.resolve("n2/files/.filereplication/kept"))) {
                return kept.noneMatch(file -> deleted.stream()
                        .anyMatch(old -> file.getFileName()
                                .toString()
                                .equals(Names.of(
                                        FilePath.of(old.get("path").getAsString()),
                                        Sha256.parse(old.get("sha256").getAsString())))));
            }
        });
        assertThat(contents(json("n2", "restore", "--list"))).isEqualTo(contents(deleted));
    }

    private void isRestored(String prefix, Path backup) {
        List<JsonObject> before = json("n1", "ls", prefix);
        on("n1", "rm", paths(before)).succeeds();

        json("n1", "restore", "--from", backup.toString(), prefix);

        assertThat(contents(json("n1", "ls", prefix))).isNotEmpty().isEqualTo(contents(before));
    }

    private void theReplacedVersionsAreRestored() throws Exception {
        List<JsonObject> replaced = Said.json(Files.readString(home.resolve("replaced.json")));
        assertThat(replaced).isNotEmpty();
        for (JsonObject old : replaced) {
            json(
                    "n1",
                    "restore",
                    "--replace",
                    "--from-version",
                    old.get("version").getAsString(),
                    "replaced.txt");

            assertThat(contents(json("n1", "ls", "replaced.txt"))).isEqualTo(contents(List.of(old)));
        }
    }

    private void theBackupOfAPrefixIsRestored() {
        List<JsonObject> backups =
                json("n1", "backup", "--check", home.resolve("backups").toString());
        assertThat(backups)
                .extracting(backup -> backup.get("prefix").getAsString())
                .containsExactly("", "many/");

        isRestored("many/", Path.of(backups.get(1).get("directory").getAsString()));
    }

    private void theObjectsAreRead() throws Exception {
        assertThat(s3("GET", "/", "").all("Name")).contains("sales", "unused");
        assertThat(s3("GET", "/sales?list-type=2", "").all("Key"))
                .containsExactly("completed.csv", "folder/", "object.csv");
        assertObject("/sales/object.csv", "an object", Call.hash("MD5", "an object"));
        assertMultipartObject("/sales/completed.csv", "the end");
    }

    /** n1 began the upload and got its first part. */
    private void theUploadIsCompleted() throws Exception {
        Call.Response uploads = s3("GET", "/sales?uploads", "");
        assertThat(uploads.all("Key")).containsExactly("unfinished.csv");
        String upload = "/sales/unfinished.csv?uploadId=" + uploads.first("UploadId");
        String first = s3("GET", upload, "").first("ETag");

        String second =
                s3("PUT", upload + "&partNumber=2", "a new end").headers().get("etag");
        String part = "<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>";
        s3(
                "POST",
                upload,
                "<CompleteMultipartUpload>" + part.formatted(1, first) + part.formatted(2, second)
                        + "</CompleteMultipartUpload>");

        assertMultipartObject("/sales/unfinished.csv", "a new end");
    }

    private void assertMultipartObject(String target, String secondPart) throws Exception {
        String firstPart = "a part\n".repeat(1 << 20).substring(0, 5 << 20);
        byte[] digests = HexFormat.of().parseHex(Call.hash("MD5", firstPart) + Call.hash("MD5", secondPart));
        assertObject(target, firstPart + secondPart, Call.hash("MD5", new String(digests, ISO_8859_1)) + "-2");
    }

    private void assertObject(String target, String content, String etag) throws Exception {
        Call.Response object = s3("GET", target, "");
        assertThat(object.body().equals(content))
                .as("%s has its content", target)
                .isTrue();
        assertThat(object.headers())
                .containsEntry("etag", '"' + etag + '"')
                .containsEntry("content-type", "text/csv")
                .containsEntry("x-amz-meta-owner", "tests");
    }

    /** Sends a request to n2 with the stored key. */
    private Call.Response s3(String method, String target, String body) throws Exception {
        Properties key = load(home.resolve("n2/s3-keys"));
        Call.Response response = new Call(s3, Instant.now(), method, target)
                .key(key.getProperty("aws_access_key_id"), key.getProperty("aws_secret_access_key"))
                .body(body)
                .send();
        assertThat(response.outcome()).as("%s %s", method, target).isEqualTo("200");
        return response;
    }

    /** A member is well when it has applied the log. It may still pull the newest files then. */
    private void awaitAllFiles() {
        await("all members are well")
                .atMost(TIMEOUT)
                .untilAsserted(() -> on("n1", "status", List.of("--check")).succeeds());
        NODES.forEach(node -> json(node, "catch-up", "--wait", TIMEOUT.toSeconds() + "s"));
    }

    private long statistic(String node, String name) {
        JsonObject status = json(node, "status", "--local").get(0);
        JsonObject member = status.getAsJsonArray("members").get(0).getAsJsonObject();
        return member.getAsJsonObject("statistics").get(name).getAsLong();
    }

    /** The fields that a restored file keeps. */
    private static List<String> contents(List<JsonObject> entries) {
        return entries.stream()
                .map(entry -> entry.get("path") + " " + entry.get("sha256") + " " + entry.get("attributes"))
                .toList();
    }

    /** Keeps the files' times and the holes of the log segments. The inodes are new. */
    private void unpack(Path archive) throws Exception {
        Process tar = new ProcessBuilder(
                        "tar",
                        "--extract",
                        "--no-same-owner",
                        "--file",
                        archive.toAbsolutePath().toString())
                .directory(home.toFile())
                .inheritIO()
                .start();
        assertThat(tar.waitFor(TIMEOUT.toSeconds(), TimeUnit.SECONDS)).isTrue();
        assertThat(tar.exitValue()).isZero();
    }

    private RunningNode start(String id, boolean servesS3) throws Exception {
        String address = servesS3 ? "127.0.0.1:" + s3.getPort() : "";
        return RunningNode.start(ProcessSettings.of(
                home.resolve(id),
                Map.of(
                        NodeKeys.ID,
                        id,
                        NodeKeys.PEERS,
                        PEERS,
                        NodeKeys.HTTP,
                        ProcessSettings.OFF,
                        NodeKeys.S3,
                        address)));
    }

    /** n3 has no id in its settings. If its log has no owner yet, its entry in the list may have a new name. */
    private RunningNode startWithItsStoredId(Path archive) throws Exception {
        String name = nodesWithOwners().contains(archive) ? "n3" : "renamed";
        return RunningNode.start(ProcessSettings.of(
                home.resolve("n3"),
                Map.of(
                        NodeKeys.MACHINE,
                        name,
                        NodeKeys.JOIN,
                        "true",
                        NodeKeys.PEERS,
                        PEERS.replace("n3=", name + "="),
                        NodeKeys.HTTP,
                        ProcessSettings.OFF)));
    }

    private static List<String> paths(List<JsonObject> entries) {
        return entries.stream().map(entry -> entry.get("path").getAsString()).toList();
    }

    private Said on(String node, String command, List<String> arguments) {
        return Said.run("", command(node, command, arguments));
    }

    private List<JsonObject> json(String node, String command, String... arguments) {
        List<String> all = new ArrayList<>(List.of(arguments));
        all.add("--json");
        return on(node, command, all).succeeds().json();
    }

    private void put(String node, String text) {
        Said.run(text, command(node, "put", List.of("-", "new/" + node))).succeeds();
    }

    private List<String> command(String node, String command, List<String> arguments) {
        List<String> all =
                new ArrayList<>(List.of(command, "--dir", home.resolve(node).toString()));
        all.addAll(arguments);
        return all;
    }
}
