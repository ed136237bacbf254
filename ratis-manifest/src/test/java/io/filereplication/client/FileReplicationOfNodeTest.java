package io.filereplication.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.FollowedViews;
import io.filereplication.Problem;
import io.filereplication.StorageException;
import io.filereplication.disk.CopiedViews;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.status.Members;
import io.filereplication.testing.FreePorts;
import io.filereplication.testing.Modes;
import io.filereplication.wire.ClusterSecrets;
import java.io.ByteArrayInputStream;
import java.io.EOFException;
import java.io.InputStream;
import java.nio.channels.Channels;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The files of a real node. {@link InMemoryFileReplicationTest} expects the same of files in memory. */
@Tag("slow")
class FileReplicationOfNodeTest extends FileReplicationContract {
    @TempDir
    static Path directory;

    private static final int CHANGES = 20;
    private static final Heard HEARD = new Heard();
    private static FileReplicationNode node;

    @BeforeAll
    static void start() throws Exception {
        RaftPeer self = RaftPeer.newBuilder()
                .setId("n1")
                .setAddress("127.0.0.1:" + FreePorts.next())
                .setDataStreamAddress("127.0.0.1:" + FreePorts.next())
                .build();
        node = FileReplicationNode.newBuilder()
                .setPeer(self)
                .setGroup(RaftGroup.valueOf(RaftGroupId.randomId(), self))
                .setStorageRoot(directory.resolve("files"))
                .setRaftDirectory(directory.resolve("raft"))
                .setSecrets(ClusterSecrets.of(
                        "k", "a secret of more than thirty-two bytes".getBytes(StandardCharsets.UTF_8)))
                .setEvents(HEARD)
                .build();
        node.start();
        await().atMost(LONG).until(() -> node.group().fullyCaughtUp());
    }

    @AfterAll
    static void close() {
        node.close();
    }

    @Override
    FileReplication files() {
        return node.files();
    }

    @Override
    Heard heard() {
        return HEARD;
    }

    @Test
    void viewsAreNotFollowedInsideTheStorageRoot() {
        Path inside = directory.resolve("files/no/views");

        assertThatThrownBy(() -> files().follow("", inside))
                .isInstanceOf(StorageException.class)
                .hasMessageContaining("inside the storage root");
        assertThat(inside.getParent()).doesNotExist();
    }

    @Test
    void aTruncatedFileFailsItsStreamInsteadOfEndingIt() throws Exception {
        FileEntry entry = put("truncated/a", "the truncated file");
        try (InputStream in = files().openCurrent(entry.path(), LONG).newInputStream()) {
            Files.writeString(Modes.writable(directory.resolve("files/truncated/a")), "the");

            assertThatThrownBy(in::readAllBytes)
                    .isInstanceOf(EOFException.class)
                    .hasMessageContaining("truncated/a");
        } finally {
            files().delete(entry.path());
        }
    }

    @Test
    void leakedLeasesAreAProblemAndCountAsStaleness() throws Exception {
        Members members = node.group().members();
        List<FollowedViews.Lease> leaked = new ArrayList<>();
        try (FollowedViews views = files().follow("leaked/", outside.resolve("views"))) {
            for (int i = 0; i < FollowedViews.MAX_VIEWS; i++) {
                leaked.add(views.acquireCurrent(LONG));
                put("leaked/a", "text " + i);
            }
            await().atMost(LONG.multipliedBy(4)).until(() -> members.here().statistic("stale_seconds") >= 10);
            assertThat(members.here().problemDetails()).anySatisfy(problem -> {
                assertThat(problem.code()).isEqualTo(Problem.Code.VIEWS_STALLED);
                assertThat(problem.facts()).containsEntry("prefix", "leaked/");
                assertThat(problem.sentence()).endsWith("close each lease after reading");
            });

            leaked.forEach(FollowedViews.Lease::close);
            views.acquireCurrent(LONG).close();
            assertThat(members.here().problemDetails())
                    .extracting(Problem::code)
                    .doesNotContain(Problem.Code.VIEWS_STALLED);
            soon().until(() -> members.here().statistic("stale_seconds") == 0);
        }
    }

    /** Each change rewrites one file, and moves the other one to a name that was a directory before, or the reverse. */
    @Test
    void concurrentReadersSeeWholeChangesThatStay() throws Exception {
        ExecutorService threads = Executors.newCachedThreadPool();
        try (FollowedViews views = files().follow("busy/", outside.resolve("views"))) {
            List<Callable<Void>> tasks = new ArrayList<>();
            for (String writer : List.of("busy/1/", "busy/2/")) {
                FileEntry first = put(writer + "first", "moved");
                tasks.add(() -> write(writer, first));
                tasks.add(() -> read(views, writer));
            }
            for (Future<Void> task : threads.invokeAll(tasks, LONG.toSeconds(), TimeUnit.SECONDS)) {
                task.get();
            }
        } finally {
            threads.shutdownNow();
        }
    }

    private Void write(String prefix, FileEntry first) throws Exception {
        FileEntry moved = first;
        for (int i = 0; i < CHANGES; i++) {
            FilePath target = FilePath.of(prefix + (i % 2 == 0 ? "x" : "x/y"));
            try (FileChange change = files().change()) {
                change.move(moved, target);
                change.put(
                        FilePath.of(prefix + "count"),
                        Channels.newChannel(new ByteArrayInputStream(new byte[] {(byte) i})),
                        Attributes.NONE);
                change.commit();
            }
            moved = files().get(target);
        }
        return null;
    }

    private static Void read(FollowedViews views, String prefix) throws Exception {
        for (int count = -1; count < CHANGES - 1; ) {
            try (FollowedViews.Lease lease = views.acquire(LONG)) {
                Map<String, byte[]> files = CopiedViews.read(lease.directory());
                assertThat(files.keySet())
                        .containsExactlyInAnyOrderElementsOf(lease.view().files().stream()
                                .map(file -> file.path().value())
                                .toList());
                if (files.containsKey(prefix + "count")) {
                    count = files.get(prefix + "count")[0];
                    assertThat(files).containsKey(prefix + (count % 2 == 0 ? "x" : "x/y"));
                }
                assertThat(CopiedViews.read(lease.directory())).containsExactlyEntriesOf(files);
            }
        }
        return null;
    }

    @Test
    void aNewDirectoryOfViewsGetsTheAccessOfTheRoot() throws Exception {
        put("access/a", "private");
        Path root = directory.resolve("files");
        Path existing = Files.createDirectory(outside.resolve("existing"));
        String usual = Modes.of(existing);
        assertThat(Modes.of(root)).isEqualTo("rwx------");

        for (String access : List.of("rwxr-x--x", "rwx------")) {
            Modes.set(root, access);
            Path view = outside.resolve(access);
            Path followed = outside.resolve("above" + access + "/followed");
            files().view("access/", view, LONG);
            try (FollowedViews views = files().follow("access/", followed);
                    FollowedViews.Lease lease = views.acquireCurrent(LONG)) {
                assertThat(List.of(Modes.of(view), Modes.of(followed))).containsOnly(access);
                for (Path other : List.of(view.resolve("access"), followed.getParent(), lease.directory())) {
                    assertThat(Modes.of(other)).as("%s", other).isEqualTo(usual);
                }
            }
        }
        files().follow("access/", existing).close();
        assertThat(Modes.of(existing)).isEqualTo(usual);
    }

    @Test
    void aRepairedFileGetsANewView() throws Exception {
        FileEntry entry = put("repaired/a", "good");
        try (FollowedViews views = files().follow("repaired/", outside.resolve("views"))) {
            awaitView(views, "repaired/a", "good");
            Files.writeString(Modes.writable(directory.resolve("files/repaired/a")), "rot!");
            assertThat(files().verify(entry, 0)).isEqualTo(FileReplication.Verified.DAMAGED);

            // A put would renew the entry, and so cause a new view by itself.
            try (FileChange change = files().change();
                    var copy = Files.newByteChannel(Files.writeString(outside.resolve("copy"), "good"))) {
                assertThat(change.restore(entry, copy).commit()).containsExactly(entry);
            }

            awaitView(views, "repaired/a", "good");
        }
    }
}
