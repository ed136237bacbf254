package io.filereplication.view;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication.View;
import io.filereplication.FollowedViews;
import io.filereplication.FollowedViews.Lease;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.client.OneNodesFiles;
import io.filereplication.disk.CopiedViews;
import io.filereplication.disk.Trees;
import io.filereplication.log.NodeLog;
import io.filereplication.manifest.Change;
import io.filereplication.store.LocalFiles;
import io.filereplication.time.Callbacks;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.nio.channels.Channels;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Followed views of a real store and manifest. Everything runs on the test's thread, and the views have copies of the
 * simulated files.
 */
class IncrementalViewsTest {
    private static final Duration SETTLED = Duration.ofSeconds(5);

    @TempDir
    Path directory;

    private OneNodesFiles node;
    private FollowedViews views;
    /** The paths that were linked from the store. */
    private final List<String> linked = new ArrayList<>();

    @BeforeEach
    void start() throws Exception {
        node = new OneNodesFiles((path, attributes) -> !path.value().contains("cold"));
        node.startPulling();
        node.storage.viewWatcher = linked::addAll;
        ViewFollowers followers = new ViewFollowers(
                new Callbacks(node.time::execute),
                node.time,
                empty -> node.local.link(List.of(), empty, new HashSet<>()),
                () -> CompletableFuture.completedFuture(node.log.manifest.appliedIndex()),
                NodeLog.of(OneNodesFiles.SELF, null, node.time));
        node.log.manifest.addListener(followers);
        node.local.watchPublished(followers::published);
        change(List.of(), Map.of("db/old/a", "a", "db/old/b", "b", "other", "x"));
        views = followers.follow(
                "db/",
                directory,
                new IncrementalViews(node.log.manifest, node.puller::wants, node.files.beginView("db/"), "db/"));
        node.time.advance(SETTLED);
        linked.clear();
    }

    @AfterEach
    void close() {
        views.close();
        assertThat(directory).isEmptyDirectory();
    }

    private void change(List<String> deletes, Map<String, String> puts) throws Exception {
        try (FileChange change = node.files.change()) {
            deletes.forEach(path -> change.delete(FilePath.of(path)));
            for (Map.Entry<String, String> put : puts.entrySet()) {
                change.put(
                        FilePath.of(put.getKey()),
                        Channels.newChannel(
                                new ByteArrayInputStream(put.getValue().getBytes(StandardCharsets.UTF_8))),
                        Attributes.NONE);
            }
            var _ = change.commitAsync();
            node.time.advance(SETTLED);
        }
    }

    private void put(String path, String text) throws Exception {
        change(List.of(), Map.of(path, text));
    }

    /** Another node makes this change. Nobody can supply the bytes. */
    private void changeElsewhere(List<String> deletes, List<String> puts) {
        node.log.write(
                NodeId.of("n2"),
                new Change(
                        node.log.leader.round(),
                        deletes.stream()
                                .map(path -> new Change.Delete(FilePath.of(path), null))
                                .toList(),
                        puts.stream()
                                .map(path -> new Change.Put(
                                        FilePath.of(path),
                                        sha256(path.getBytes(StandardCharsets.UTF_8)),
                                        path.length(),
                                        Instant.EPOCH,
                                        Attributes.NONE,
                                        null))
                                .toList(),
                        ByteString.EMPTY));
    }

    private static Sha256 sha256(byte[] bytes) {
        return Sha256.of(Sha256.newDigest().digest(bytes));
    }

    private static void assertShows(Path view, List<FileEntry> files) {
        Map<String, Sha256> expected = new TreeMap<>();
        files.forEach(file -> expected.put(file.path().value(), file.sha256()));
        Map<String, Sha256> found = new TreeMap<>();
        CopiedViews.read(view).forEach((path, bytes) -> found.put(path, sha256(bytes)));
        assertThat(found).as("%s", view).isEqualTo(expected);
    }

    /** Checks that the newest view is the present manifest, and that no spare has another file. */
    private View assertCurrent() throws Exception {
        List<FileEntry> all = node.log.manifest.list("db/").entries();
        List<FileEntry> wanted = all.stream().filter(node.puller::wants).toList();
        try (Lease lease = views.acquire(Duration.ZERO)) {
            assertThat(lease.view().files()).isEqualTo(wanted);
            assertThat(lease.view().excluded()).isEqualTo(all.size() - wanted.size());
            assertShows(lease.directory(), wanted);
            trees("spare-").forEach(spare -> assertShows(spare, wanted));
            return lease.view();
        }
    }

    private Path newest() throws Exception {
        try (Lease lease = views.acquire(Duration.ZERO)) {
            return lease.directory();
        }
    }

    private List<Path> trees(String kind) throws IOException {
        try (Stream<Path> all = Files.walk(directory, 2)) {
            return all.filter(each -> each.getFileName().toString().startsWith(kind))
                    .toList();
        }
    }

    private List<Object> inodes(String name) throws IOException {
        List<Object> inodes = new ArrayList<>();
        for (Path tree :
                Stream.concat(trees("view-").stream(), trees("spare-").stream()).toList()) {
            inodes.add(Files.readAttributes(tree.resolve(name), BasicFileAttributes.class)
                    .fileKey());
        }
        return inodes;
    }

    private void place(String path, String text) {
        node.storage.place(FilePath.of(path), text.getBytes(StandardCharsets.UTF_8));
    }

    @Test
    @Tag("slow")
    void aViewStaysWholeWhenTheNodeIsSoFarBehindThatItsDirectoryShowsAPartOfAChange() throws Exception {
        List<FileEntry> before = assertCurrent().files();

        changeElsewhere(List.of("db/old/a"), List.of("db/merged"));
        for (int change = 0; change < 8; change++) {
            String parent = "many/" + change + "/";
            changeElsewhere(
                    List.of(),
                    IntStream.range(0, 10_000).mapToObj(i -> parent + i).toList());
        }
        node.time.runAll();

        assertThat(node.local.published(FilePath.of("db/old/a"))).isNull();
        assertThat(node.puller.fullyCaughtUp()).isTrue();
        assertShows(newest(), before);
    }

    @Test
    void anEmptyViewIsServedAndReplacedAfterAnotherProgramHasDeletedIt() throws Exception {
        change(List.of("db/old/a", "db/old/b"), Map.of());
        Trees.walk(directory, file -> {}, below -> {
            var _ = below.toFile().delete(); // only if it is empty
        });

        try (Lease lease = views.acquire(Duration.ZERO)) {
            assertThat(lease.directory().resolve("db")).isEmptyDirectory();
        }
        put("db/c", "c");
        assertThat(assertCurrent().files()).hasSize(1);
    }

    @Test
    void aViewWaitsForTheRegistrationOfFilesThatWereRenamedOverRegisteredOnes(@TempDir Path other) throws Exception {
        node.time.advance(Duration.ofMinutes(3)); // the old files lose their second names
        Path view = other.resolve("view");
        try (PendingView pending = node.files.beginView("db/");
                FileChange change = node.files.change()) {
            place("db/old/a", "A");
            assertThat(pending.poll(view)).isNull();
            assertThat(pending.obstacle()).contains("db/old/a", "is not registered yet");
            place("db/old/b", "longer");
            assertThat(pending.poll(view)).isNull();
            assertThat(node.log.manifest.list("db/").entries())
                    .as("no repair is due")
                    .allMatch(node.local::isPublished);

            var _ = change.register(FilePath.of("db/old/a"), Attributes.NONE)
                    .register(FilePath.of("db/old/b"), Attributes.NONE)
                    .commitAsync();
            node.time.advance(SETTLED);

            assertThat(pending.poll(view)).isNotNull();
            assertThat(view.resolve("db/old/a")).hasContent("A");
            assertThat(view.resolve("db/old/b")).hasContent("longer");
            assertCurrent();
        }
    }

    @Test
    void aViewIsDeletedIfAProgramReplacesAFileWhileItIsLinked(@TempDir Path other) throws Exception {
        node.storage.viewWatcher = paths -> {
            if (!paths.isEmpty()) { // the first call only creates the directory
                place("db/old/a", "A");
            }
        };
        try (PendingView pending = node.files.beginView("db/")) {
            assertThat(pending.poll(other.resolve("view"))).isNull();
        }
        assertThat(other).isEmptyDirectory();
    }

    @Test
    void aViewShowsTheRegisteredBytesIfAProgramReplacesAFileBeforeItIsLinked(@TempDir Path other) throws Exception {
        node.storage.viewWatcher = paths -> place("db/old/a", "A");
        try (PendingView pending = node.files.beginView("db/")) {
            assertThat(pending.poll(other.resolve("view"))).isNotNull();
        }
        assertThat(other.resolve("view/db/old/a")).hasContent("a");
    }

    @Test
    void aViewShowsAFileThatWasReplacedByEqualBytes(@TempDir Path other) throws Exception {
        node.time.advance(Duration.ofMinutes(3));
        place("db/old/a", "a");
        try (PendingView pending = node.files.beginView("db/")) {
            assertThat(pending.poll(other.resolve("view"))).isNotNull();
        }
        assertThat(other.resolve("view/db/old/a")).hasContent("a");
    }

    @Test
    void aPutLinksOnlyItsFileIntoADirectoryThatGetsANewName() throws Exception {
        List<Object> before = inodes("db/old");
        List<Path> names = new ArrayList<>(List.of(newest()));
        for (int i = 0; i < 3; i++) {
            put("db/new/" + i, "text");
            assertCurrent();
            names.add(newest());
        }

        assertThat(linked).containsExactly("db/new/0", "db/new/1", "db/new/2");
        assertThat(inodes("db/old")).hasSize(2).containsExactlyInAnyOrderElementsOf(before);
        assertThat(names).doesNotHaveDuplicates();
    }

    @Test
    void noDirectoryHasTheNameOfAViewWhileItIsModified() throws Exception {
        Path before = newest();
        List<List<String>> named = new ArrayList<>();
        node.storage.viewWatcher = paths ->
                named.add(Stream.of(before.getParent().toFile().list())
                        .filter(name -> name.startsWith("view"))
                        .toList());

        change(List.of("db/old/a"), Map.of("db/new", "text"));

        assertThat(named).containsExactly(List.of(before.getFileName().toString()));
    }

    /** The few names make files become directories and back, and bring old contents back. */
    @Test
    void leasedViewsStayAsTheyAreWhileOthersAreReused() throws Exception {
        List<String> paths =
                List.of("db/a", "db/a/b", "db/a/b/c", "db/a/d", "db/a.e", "db/f/cold", "db/f/g", "db/old/a");
        Random random = new Random(75);
        List<Lease> leases = new ArrayList<>();
        for (int step = 0; step < 80; step++) {
            String path = paths.get(random.nextInt(paths.size()));
            List<String> deletes = paths.stream()
                    .filter(other -> other.startsWith(path + "/")
                            || path.startsWith(other + "/")
                            || (!other.equals(path) && random.nextInt(8) == 0))
                    .toList();
            if (path.contains("cold")) {
                changeElsewhere(deletes, List.of(path));
                node.time.advance(SETTLED);
            } else {
                change(deletes, Map.of(path, "text " + random.nextInt(3)));
            }
            assertCurrent();
            leases.add(views.acquire(Duration.ZERO));
            while (!leases.isEmpty() && random.nextInt(10) < leases.size()) {
                Lease lease = leases.remove(random.nextInt(leases.size()));
                assertShows(lease.directory(), lease.view().files());
                lease.close();
            }
        }
        leases.forEach(Lease::close);
        node.time.advance(SETTLED);

        assertThat(trees("view-")).hasSize(1);
        assertThat(trees("spare-")).hasSize(IncrementalViews.MAX_SPARES);
    }

    @Test
    void aChangeIsNotShownUntilAllItsFilesAreHere() throws Exception {
        View before = assertCurrent();
        changeElsewhere(List.of("db/old/a"), List.of("db/late"));
        put("db/after", "text");
        assertShows(newest(), before.files());

        put("db/late", "db/late");
        node.time.advance(SETTLED);
        assertThat(assertCurrent().files()).hasSize(3);
    }

    @Test
    void aSnapshotLinksOnlyItsDifferences() throws Exception {
        node.log.isBehind = true;
        changeElsewhere(List.of("db/old/a"), List.of("db/cold", "db/new"));
        node.storage.place(FilePath.of("db/new"), "db/new".getBytes(StandardCharsets.UTF_8));
        node.log.installSnapshot();
        node.log.isBehind = false;
        node.time.advance(SETTLED);

        assertThat(assertCurrent().excluded()).isOne();
        assertThat(linked).containsExactly("db/new");
    }

    @Test
    @Tag("slow")
    void moreEditsThanTheQueueHoldsAreNotLost() throws Exception {
        for (int from = 0; from <= IncrementalViews.MAX_EDITS; from += 5_000) {
            changeElsewhere(
                    List.of(),
                    IntStream.range(from, from + 5_000)
                            .mapToObj(i -> "db/cold/" + i)
                            .toList());
        }
        changeElsewhere(List.of("db/old/a"), List.of());
        node.time.advance(SETTLED);

        assertThat(assertCurrent().files()).hasSize(1);
    }

    @Test
    void aFullDiskLeavesTheLastViewAndNothingElse() throws Exception {
        View before = assertCurrent();
        node.storage.viewWatcher = paths -> {
            if (!paths.isEmpty()) {
                throw new StorageException(StorageException.Kind.NO_ROOM, "The disk is full");
            }
        };
        change(List.of("db/old/a"), Map.of("db/new", "text"));
        assertShows(newest(), before.files());
        assertThat(trees("view-")).hasSize(1);
        assertThat(trees("spare-")).isEmpty();

        node.storage.viewWatcher = linked::addAll;
        node.time.advance(SETTLED);
        assertCurrent();
    }

    @Test
    void aDeletedSpareOrViewIsReplaced() throws Exception {
        Trees.delete(trees("spare-").get(0));
        change(List.of("db/old/a"), Map.of());
        assertCurrent();

        Trees.delete(newest());
        put("db/new", "text");
        put("db/newer", "text");
        assertCurrent();
    }

    /** No switch reports this repair. */
    @Test
    void aFileThatAnOperatorHasReplacedByAGoodCopyIsLinkedAgain() throws Exception {
        FilePath path = FilePath.of("db/old/a");
        node.storage.remove(path);
        node.storage.place(path, "a".getBytes(StandardCharsets.UTF_8));
        node.collect();

        assertThat(linked).containsExactly("db/old/a");
        assertCurrent();
    }

    @Test
    void aFullViewIsLinkedInSlicesAndKeepsItsIndexMeanwhile(@TempDir Path elsewhere) throws Exception {
        for (int i = 0; i < PendingView.SLICE_FILES; i++) {
            node.storage.place(FilePath.of("many/" + i), new byte[] {(byte) i});
        }
        var _ = node.files.registerTreeAsync("many/", Attributes.NONE);
        node.time.advance(SETTLED);
        List<Integer> slices = new ArrayList<>();
        node.storage.viewWatcher = paths -> slices.add(paths.size());
        InvocationHandler deletesAfterEachSlice = (proxy, method, arguments) -> {
            Object result = method.invoke(node.local, arguments);
            if (method.getName().equals("link")) {
                changeElsewhere(List.of("other"), List.of());
                node.time.runReady();
            }
            return result;
        };
        LocalFiles store = (LocalFiles) Proxy.newProxyInstance(
                getClass().getClassLoader(), new Class<?>[] {LocalFiles.class}, deletesAfterEachSlice);

        OfflineIndex offline = new OfflineIndex(node.log.manifest, store, node.puller::wants, () -> false);
        try (PendingView pending = new PendingView(node.log.manifest, store, node.puller, offline, "")) {
            assertShows(
                    elsewhere.resolve("view"),
                    pending.poll(elsewhere.resolve("view")).files());
        }
        assertThat(slices).containsExactly(0, PendingView.SLICE_FILES, 3); // the first call creates the directory
        assertThat(node.published(FilePath.of("other"))).isNull();
        assertThat(elsewhere.resolve("view/other")).hasContent("x");
    }
}
