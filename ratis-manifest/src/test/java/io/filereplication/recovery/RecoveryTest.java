package io.filereplication.recovery;

import static io.filereplication.plugin.EmbeddedMember.newPeer;
import static io.filereplication.plugin.LocalCluster.copyTree;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.GroupId;
import io.filereplication.ReplicationFilter;
import io.filereplication.Sha256;
import io.filereplication.disk.Names;
import io.filereplication.ids.MemberName;
import io.filereplication.manifest.LogEntries;
import io.filereplication.manifest.Manifest;
import io.filereplication.manifest.RaftDirectory;
import io.filereplication.plugin.EmbeddedMember;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.plugin.LocalCluster;
import io.filereplication.plugin.RecoveryReport;
import io.filereplication.wire.ClusterSecrets;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CancellationException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.util.FileUtils;
import org.apache.ratis.util.SizeInBytes;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Recovers copies of the directories of one real group of three. */
@Tag("slow")
class RecoveryTest {
    private static final Duration LIMIT = Duration.ofMinutes(2);
    private static final SizeInBytes MAX_ENTRY = SizeInBytes.valueOf("4MB");
    private static final RaftGroupId GROUP = RaftGroupId.randomId();
    private static final GroupId ID = new GroupId(GROUP.getUuid());

    /** Has the stopped nodes, and in {@code early} the Raft directory of n1 before the last changes. */
    @TempDir
    static Path original;

    private static List<FileEntry> acknowledged;

    @TempDir
    Path home;

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(LIMIT);

    private final List<RaftPeer> peers = peers();

    private static List<RaftPeer> peers() {
        return List.of(newPeer("n1"), newPeer("n2"), newPeer("n3"));
    }

    @BeforeAll
    static void runGroup() throws Exception {
        List<RaftPeer> peers = peers();
        try (FileReplicationNode n1 = settings(original, peers, 1).build();
                FileReplicationNode n2 = settings(original, peers, 2).build();
                FileReplicationNode n3 = settings(original, peers, 3).build()) {
            n1.start();
            n2.start();
            n3.start();
            for (String path : List.of("deleted", "replaced", "stays")) {
                put(n1, path, "first " + path);
            }
            long index = n1.server().getDivision(GROUP).getInfo().getLastAppliedIndex();
            await().atMost(LIMIT)
                    .until(() -> n1.server().getDivision(GROUP).getRaftLog().getFlushIndex() >= index);
            copyTree(logOf(original).resolve("current"), original.resolve("early/current"));
            n1.files().deleteAsync(FilePath.of("deleted")).get(LIMIT.toSeconds(), TimeUnit.SECONDS);
            put(n1, "replaced", "second");
            put(n1, "new/file", "new");
            for (String node : List.of("n1", "n2", "n3")) {
                Path files = original.resolve(node + "/files");
                await().atMost(LIMIT)
                        .until(() -> Files.exists(files.resolve("new/file"))
                                && !Files.exists(files.resolve("deleted"))
                                && Files.exists(files.resolve("stays")));
            }
        }
        acknowledged = manifestIn(logOf(original)).page(null, 10);
        assertThat(acknowledged)
                .extracting(entry -> entry.path().value())
                .containsExactly("new/file", "replaced", "stays");
    }

    @BeforeEach
    void copyGroup() throws IOException {
        copyTree(original, home);
    }

    @Test
    void theSurvivorWritesAloneAndFormerMembersJoinOnlyWithoutTheirLogs() throws Exception {
        RecoveryReport report = n1().recover();
        assertThat(report.members()).containsExactly("n1", "n2", "n3");
        assertThat(report.oldLog().orElseThrow().resolve("current/raft-meta")).exists();
        Manifest recovered = manifestIn(logOf(home));
        assertThat(recovered.sessions()).isEmpty();
        assertThat(String.valueOf(recovered.history())).isNotEqualTo(report.history());
        assertThat(recovered.page(null, 10)).isEqualTo(acknowledged);
        assertThat(logOf(home).resolve(".filereplication")).doesNotExist();

        FileReplicationNode n1 = cluster.start(n1().setJoining(true));
        FileReplicationNode n2 = cluster.start(settings(home, peers, 2));
        FileReplicationNode n3 = cluster.start(settings(home, peers, 3));
        put(n2, "of the former group", "x");
        put(n1, "after", "after");
        n1.files().deleteAsync(FilePath.of("stays")).get(LIMIT.toSeconds(), TimeUnit.SECONDS);
        // A node that distrusts its files removes none.
        await().atMost(LIMIT).until(() -> !Files.exists(home.resolve("n1/files/stays")));
        assertThatThrownBy(() -> n1().recover()).hasMessageContaining("stop the node first");
        assertThat(home.resolve("n1/files/of the former group")).doesNotExist();
        assertThat(home.resolve("n2/files/after")).doesNotExist();

        n2.close();
        n3.close();
        Object inode = Files.getAttribute(home.resolve("n2/files/new/file"), "unix:ino");
        FileUtils.deleteFully(home.resolve("n2/raft"));
        cluster.start(settings(home, peers, 2)
                .setGroup(RaftGroup.valueOf(GROUP))
                .setAddresses(peers)
                .setJoining(true));
        await().atMost(LIMIT).until(() -> Files.exists(home.resolve("n2/files/after")));
        assertThat(Files.getAttribute(home.resolve("n2/files/new/file"), "unix:ino"))
                .isEqualTo(inode);
    }

    @Test
    void aPreviewNamesMissingFilesAndChangesNothing() throws IOException {
        for (FileEntry entry : acknowledged) {
            Files.deleteIfExists(kept(Names.of(entry))); // a new file may still have its second name
        }
        Files.delete(home.resolve("n1/files/stays"));
        Files.move(home.resolve("n1/files/new/file"), kept(Names.of(acknowledged.get(0))));
        Files.createFile(logOf(home).resolve("current/log_inprogress_999"));
        Map<Path, String> before = contents();

        RecoveryReport report = n1().previewRecovery();

        assertThat(report.files()).isEqualTo(3);
        assertThat(report.missing()).containsExactly(FilePath.of("stays"));
        assertThat(report.oldLog()).isEmpty();
        assertThat(report.toString()).contains(report.history(), "index " + report.lastIndex(), "3 files, 1 missing");
        assertThat(contents()).isEqualTo(before);
    }

    @ParameterizedTest
    @ValueSource(strings = {"sm", "segments", "raft-meta", "everything", "older copy", "snapshot", "torn", "journal"})
    void aDamagedDirectoryLosesNoPublishedFile(String damage) throws IOException {
        Path log = logOf(home);
        switch (damage) {
            case "sm" -> FileUtils.deleteFully(log.resolve("sm"));
            case "segments" -> delete(log.resolve("current"), "log_*");
            case "raft-meta" -> delete(log.resolve("current"), "raft-meta*");
            case "everything" -> FileUtils.deleteFully(log);
            case "journal" -> delete(home.resolve("n1/files").resolve(Names.OWN), "journal-*");
            case "older copy" -> {
                FileUtils.deleteFully(log);
                copyTree(home.resolve("early"), log);
            }
            case "snapshot" -> Files.writeString(log.resolve("sm/snapshot.99_999"), "FRMANIF\ndamaged");
            default -> {
                FileUtils.deleteFully(log.resolve("sm"));
                List<Path> segments = RaftDirectory.list(log.resolve("current"), "log_*");
                for (Path segment : segments) {
                    String bytes = Files.readString(segment, StandardCharsets.ISO_8859_1);
                    if (bytes.contains("new/file")) {
                        Files.writeString(
                                segment, bytes.substring(0, bytes.indexOf("new/file")), StandardCharsets.ISO_8859_1);
                    }
                }
            }
        }

        RecoveryReport report = n1().recover();

        assertThat(manifestIn(log).page(null, 10)).isEqualTo(acknowledged);
        assertThat(report.missing()).isEmpty();
        if (List.of("everything", "older copy", "snapshot", "torn").contains(damage)) {
            assertThat(report.warnings()).anyMatch(warning -> warning.contains("Prefer a member"));
        }
    }

    @Test
    void aSurvivorWithoutALogReportsTheIndexOfItsFiles() throws IOException {
        RecoveryReport withLog = n1().previewRecovery();
        FileUtils.deleteFully(logOf(home));

        RecoveryReport report = n1().previewRecovery();

        assertThat(report.history()).isEqualTo(withLog.history());
        assertThat(report.lastIndex()).isEqualTo(-1);
        assertThat(report.filesIndex()).isBetween(acknowledged.get(0).lsn().index(), withLog.lastIndex());
        assertThat(report.warnings()).anyMatch(warning -> warning.contains("up to index " + report.filesIndex()));
    }

    @Test
    void aRecoveryAfterAnEmptyBootstrapLeavesTheAcceptanceToTheOperator() throws Exception {
        List<FileReplicationNode> empty = new ArrayList<>();
        for (int number = 1; number <= 3; number++) {
            FileUtils.deleteFully(home.resolve("n" + number + "/raft"));
            empty.add(cluster.start(settings(home, peers, number)));
        }
        put(empty.get(0), "replaced", "of the empty group");
        await().atMost(LIMIT)
                .until(() -> !empty.get(0).files().deleted("replaced").isEmpty());
        for (FileReplicationNode node : empty) {
            node.close();
        }
        assertThat(n1().previewRecovery().filesIndex()).as("of another history").isEqualTo(-1);
        FileUtils.deleteFully(logOf(home));

        assertThat(n1().recover().warnings()).anyMatch(warning -> warning.contains("until the manifest is accepted"));

        FileReplicationNode n1 = cluster.start(n1());
        n1.files().awaitCurrent().get(LIMIT.toSeconds(), TimeUnit.SECONDS);
        assertThat(n1.files().deleted("replaced")).map(DeletedFile::entry).contains(acknowledged.get(1));
    }

    @Test
    void entriesAfterTheCommitIndexTakeEffect() throws IOException {
        FileUtils.deleteFully(logOf(home).resolve("sm"));
        FileUtils.deleteFully(home.resolve("n1/files").resolve(Names.OWN));
        for (Path segment : RaftDirectory.list(logOf(home).resolve("current"), "log_*")) {
            String bytes = Files.readString(segment, StandardCharsets.ISO_8859_1);
            for (int end = bytes.indexOf("new/file"); end > 0 && !has("new/file", segment, bytes, end); ) {
                end++;
            }
        }

        RecoveryReport report = n1().recover();

        assertThat(report.commitIndex()).isLessThan(acknowledged.get(0).lsn().index());
        assertThat(manifestIn(logOf(home)).page(null, 10)).isEqualTo(acknowledged);
    }

    /** Cuts the segment at {@code end}, and returns true if the log still registers {@code path}. */
    private boolean has(String path, Path segment, String bytes, int end) throws IOException {
        Files.writeString(segment, bytes.substring(0, end), StandardCharsets.ISO_8859_1);
        return manifestIn(logOf(home)).get(FilePath.of(path)) != null;
    }

    @Test
    void aKeptFileWithoutALogEntryIsSaved() throws IOException {
        String name = Names.of(FilePath.of("held"), acknowledged.get(0).sha256());
        Files.writeString(kept(name), "new");

        assertThat(n1().recover().warnings()).anyMatch(warning -> warning.contains("without a log entry"));

        assertThat(home.resolve("n1/files").resolve(Survivor.UNCLAIMED).resolve(name))
                .hasContent("new");
    }

    @Test
    void aNewerFormatAndWrongDirectoriesAreRejected() throws IOException {
        byte[] snapshot = Files.readAllBytes(
                RaftDirectory.list(logOf(home).resolve("sm"), "snapshot.*[0-9]").get(0));
        int format = "FRMANIF\n".length();
        int end = snapshot.length - Sha256.BYTES;
        ByteBuffer.wrap(snapshot).putInt(format, LogEntries.FORMAT + 1);
        ByteBuffer.wrap(snapshot).put(end, Sha256.newDigest().digest(Arrays.copyOf(snapshot, end)));
        Files.write(logOf(home).resolve("sm/snapshot.99_999"), snapshot);
        Path empty = Files.createDirectory(home.resolve("empty"));
        Map<Path, String> before = contents();

        assertThatThrownBy(() -> n1().recover()).hasMessageContaining("recover with a newer build");
        assertThatThrownBy(() -> n1().setRaftDirectory(home.resolve("typo")).recover())
                .hasMessageContaining("typo does not exist");
        assertThatThrownBy(
                        () -> n1().setRaftDirectory(empty).setStorageRoot(empty).recover())
                .hasMessageContaining("nothing to recover");
        assertThatThrownBy(() ->
                        n1().setGroup(RaftGroup.valueOf(RaftGroupId.randomId())).recover())
                .hasMessageContaining("belongs to group");
        assertThat(contents()).isEqualTo(before);
    }

    /** A loop of links gives an error even to root. */
    @ParameterizedTest
    @ValueSource(strings = {"", ".filereplication", ".filereplication/kept"})
    void aStorageRootThatCannotBeReadIsRejected(String name) throws IOException {
        Path unreadable = home.resolve("n1/files").resolve(name);
        Files.move(unreadable, home.resolve("away"));
        Files.createSymbolicLink(unreadable, unreadable);

        assertThatThrownBy(() -> n1().recover())
                .isInstanceOf(IOException.class)
                .hasMessageContaining(unreadable.toString())
                .hasMessageNotContaining("create an empty one");
        assertThat(RaftDirectory.list(logOf(home), "before-recovery-*")).isEmpty();
    }

    @Test
    void aCrashAtAnyStepLeavesTheOldOrTheNewState() throws IOException {
        RecoveryReport old = n1().previewRecovery();
        List<Integer> members = new ArrayList<>();
        for (int steps = 1; crashesAfter(steps); steps++) {
            n1().build().close();

            RecoveryReport now = n1().previewRecovery();
            boolean isOld = now.history().equals(old.history());
            assertThat(now.members()).isEqualTo(isOld ? old.members() : List.of("n1"));
            assertThat(now.warnings()).as("after step %d", steps).isEqualTo(old.warnings());
            assertThat(manifestIn(logOf(home)).page(null, 10)).isEqualTo(acknowledged);
            assertThat(logOf(home).resolve("current/raft-meta")).exists();
            if (!isOld) {
                Path aside =
                        RaftDirectory.list(logOf(home), "before-recovery-*").get(0);
                assertThat(manifestIn(aside).appliedIndex()).isEqualTo(old.lastIndex());
            }
            members.add(now.members().size());
            FileUtils.deleteFully(home.resolve("n1"));
            copyTree(original.resolve("n1"), home.resolve("n1"));
        }
        assertThat(members).startsWith(3).endsWith(1);
    }

    /** The staged log has the files of its time. Completing the recovery would delete all later ones. */
    @Test
    void anAbandonedRecoveryIsNotCompletedAfterTheLossOfRaftMeta() throws IOException {
        RecoveryReport old = n1().previewRecovery();
        Path staged = logOf(home).resolve("current/recovery");
        for (int steps = 1; !Files.exists(staged.resolve("raft-meta")); steps++) {
            assertThat(crashesAfter(steps)).isTrue();
        }
        assertThat(n1().previewRecovery().history()).isEqualTo(old.history());
        assertThat(staged).as("a preview changes nothing").exists();
        n1().build().close();

        Files.delete(logOf(home).resolve("current/raft-meta"));
        n1().build().close();

        assertThat(n1().previewRecovery().history()).isEqualTo(old.history());
    }

    @Test
    void aRepeatedRecoveryCompletesTheInterruptedOneAndNamesTheOldLog() throws IOException {
        long lastIndex = n1().previewRecovery().lastIndex();
        for (int steps = 1; crashesAfter(steps) && !isRecovered(); steps++) {
            Path oldLog = n1().recover().oldLog().orElseThrow();

            assertThat(RaftDirectory.list(logOf(home), "before-recovery-*")).containsExactly(oldLog);
            assertThat(manifestIn(oldLog).appliedIndex()).isEqualTo(lastIndex);
            FileUtils.deleteFully(home.resolve("n1"));
            copyTree(original.resolve("n1"), home.resolve("n1"));
        }
    }

    private boolean isRecovered() throws IOException {
        return Files.exists(logOf(home).resolve("current/raft-meta"))
                && RaftDirectory.list(logOf(home).resolve("current"), "log_*").isEmpty();
    }

    @Test
    void aFailedWriteNamesTheDirectoryAndLeavesNothingBehind() throws IOException {
        RecoveryReport old = n1().previewRecovery();
        Path staged = logOf(home).resolve("current/recovery");
        Runnable blockNextFile = () ->
                assertThat(staged.resolve("raft-meta.conf").toFile().mkdir()).isTrue();
        try (Survivor survivor =
                new Survivor(peers.get(0), ID, home.resolve("n1/files"), home.resolve("n1/raft"), blockNextFile)) {
            assertThatThrownBy(
                            () -> survivor.recover(MemberName.of(peers.get(0)), ReplicationFilter.ALL, MAX_ENTRY, true))
                    .hasMessageContainingAll("Cannot recover " + logOf(home), "The old log is unchanged", "free space");
        }
        assertThat(staged).doesNotExist();
        assertThat(RaftDirectory.list(logOf(home), "before-recovery-*")).isEmpty();
        assertThat(n1().previewRecovery().history()).isEqualTo(old.history());
    }

    private boolean crashesAfter(int steps) throws IOException {
        AtomicInteger left = new AtomicInteger(steps);
        Runnable crash = () -> {
            if (left.decrementAndGet() == 0) {
                throw new CancellationException();
            }
        };
        try (Survivor survivor =
                new Survivor(peers.get(0), ID, home.resolve("n1/files"), home.resolve("n1/raft"), crash)) {
            survivor.recover(MemberName.of(peers.get(0)), ReplicationFilter.ALL, MAX_ENTRY, true);
            return false;
        } catch (CancellationException e) {
            return true;
        }
    }

    private FileReplicationNode.Builder n1() {
        return settings(home, peers, 1);
    }

    private static FileReplicationNode.Builder settings(Path home, List<RaftPeer> peers, int number) {
        return FileReplicationNode.newBuilder()
                .setPeer(peers.get(number - 1))
                .setGroup(RaftGroup.valueOf(GROUP, peers))
                .setStorageRoot(home.resolve("n" + number + "/files"))
                .setRaftDirectory(home.resolve("n" + number + "/raft"))
                .setProperties(EmbeddedMember.withoutTls())
                .setSecrets(ClusterSecrets.of(
                        "test", "a secret of more than thirty-two bytes".getBytes(StandardCharsets.UTF_8)));
    }

    private static void put(FileReplicationNode node, String path, String content) throws Exception {
        Path source = Files.writeString(Files.createTempFile(original, "source", null), content);
        node.files()
                .putAsync(FilePath.of(path), source, Attributes.of(Map.of("content", content)))
                .get(LIMIT.toSeconds(), TimeUnit.SECONDS);
    }

    private static Path logOf(Path home) {
        return home.resolve("n1/raft/" + GROUP.getUuid());
    }

    private Path kept(String name) {
        return home.resolve("n1/files").resolve(Names.inKept(name));
    }

    private static Manifest manifestIn(Path log) throws IOException {
        return StoredLog.read(log, ID, MAX_ENTRY).manifest();
    }

    private Map<Path, String> contents() throws IOException {
        Map<Path, String> contents = new TreeMap<>();
        try (Stream<Path> all = Files.walk(home)) {
            for (Path path : all.toList()) {
                contents.put(
                        path,
                        Files.isDirectory(path)
                                ? "directory"
                                : Files.getLastModifiedTime(path) + " " + Arrays.hashCode(Files.readAllBytes(path)));
            }
        }
        return contents;
    }

    private static void delete(Path directory, String glob) throws IOException {
        for (Path file : RaftDirectory.list(directory, glob)) {
            Files.delete(file);
        }
    }
}
