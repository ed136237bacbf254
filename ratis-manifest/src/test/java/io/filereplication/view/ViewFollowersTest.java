package io.filereplication.view;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication.View;
import io.filereplication.FollowedViews;
import io.filereplication.FollowedViews.Lease;
import io.filereplication.Lsn;
import io.filereplication.NodeId;
import io.filereplication.Problem;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.client.InMemoryFileReplication;
import io.filereplication.log.NodeLog;
import io.filereplication.time.Callbacks;
import io.filereplication.time.ManualScheduler;
import java.io.File;
import java.io.IOException;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Followed views when the node, the disk or the application misbehaves. Time and threads are simulated. */
class ViewFollowersTest {
    private static final NodeId SELF = NodeId.of("n1");
    private static final Duration LONG = Duration.ofMinutes(5);

    @TempDir
    Path directory;

    private final ManualScheduler time = new ManualScheduler();
    private final ViewFollowers followers = new ViewFollowers(
            new Callbacks(time::execute), time, ViewFollowersTest::create, this::barrier, NodeLog.of(SELF, null, time));

    private FollowedViews views;
    /** The log index of the last change with the prefix. */
    private long index = 1;
    /** The log index of a view that waits for its files; 0 if there is none. */
    private long begun;

    private @Nullable StorageException failure;
    private int passes;
    private boolean hasQuorum = true;
    private Duration passDuration = Duration.ZERO;

    private CompletableFuture<Long> barrier() {
        return hasQuorum ? CompletableFuture.completedFuture(index) : new CompletableFuture<>();
    }

    private static void create(Path path) throws StorageException {
        try {
            Files.createDirectory(path);
        } catch (IOException e) {
            throw new StorageException("Cannot create " + path, e);
        }
    }

    private FollowedViews follow() throws StorageException {
        return followers.follow("sales/", directory, new Passes());
    }

    private final class Passes implements ViewFollowers.Source {
        @Override
        public @Nullable View make(ViewFollowers.NextView next, @Nullable View before)
                throws StorageException, IOException {
            passes++;
            time.skip(passDuration);
            long shown = begun == 0 ? index : begun;
            if (failure != null) {
                begun = shown;
                throw failure;
            }
            begun = 0;
            if (before != null && shown == before.logIndex()) {
                return null;
            }
            create(next.directory());
            return new View(shown, List.of(), 0);
        }

        @Override
        public void note(ViewFollowers.@Nullable Edit edit) {}

        @Override
        public boolean isBehind() {
            return false;
        }

        @Override
        public Path reuse(Path unused) {
            return unused;
        }

        @Override
        public void close() {}
    }

    @BeforeEach
    void start() throws StorageException {
        views = follow();
    }

    @AfterEach
    void close() {
        views.close();
    }

    private void announce(String path) {
        Lsn at = new Lsn(index, 0);
        FileEntry entry =
                new FileEntry(FilePath.of(path), Sha256.OF_EMPTY, 0, SELF, Instant.EPOCH, Attributes.NONE, at, at);
        followers.changed(at, List.of(entry), List.of());
    }

    private void change() {
        index++;
        announce("sales/a");
        time.advance(Duration.ofSeconds(2));
    }

    private long shown() throws Exception {
        try (Lease lease = views.acquire(Duration.ZERO)) {
            return lease.view().logIndex();
        }
    }

    private long current() throws Exception {
        try (Lease lease = views.acquireCurrent(Duration.ZERO)) {
            return lease.view().logIndex();
        }
    }

    private long viewsOnDisk() throws IOException {
        try (Stream<Path> all = Files.walk(directory)) {
            return all.filter(path -> path.getFileName().toString().startsWith("view-"))
                    .count();
        }
    }

    @Test
    void theStampOfAPrefixChangesOnlyWithItsFiles() {
        List<Long> stamps = new ArrayList<>(List.of(followers.stamp("sales/", 100)));
        announce("stock/a");
        followers.published(FilePath.of("stock/a"));
        assertThat(stamps).containsExactly(100L).contains(followers.stamp("sales/", 102));

        List<Runnable> changes = List.of(
                () -> announce("sales/a"), () -> followers.published(FilePath.of("sales/a")), followers::replaced);
        for (Runnable change : changes) {
            change.run();
            stamps.add(followers.stamp("sales/", 102));
        }

        assertThat(stamps).doesNotHaveDuplicates();
    }

    @Test
    void anIdleFollowerDoesNothing() {
        time.advance(LONG);
        announce("stock/a");
        time.advance(LONG);

        assertThat(passes).isOne();
        assertThat(time.timers()).isZero();
    }

    @Test
    void manyChangesShareOneView() throws Exception {
        time.runReady();
        for (int i = 0; i < 100; i++) {
            index++;
            announce("sales/a");
            time.runReady();
        }
        time.advance(LONG);

        assertThat(shown()).isEqualTo(index);
        assertThat(passes).isEqualTo(2);
        assertThat(viewsOnDisk()).isOne();
    }

    @Test
    void anInstalledSnapshotGetsAView() throws Exception {
        time.advance(LONG);
        index = 90;
        followers.replaced();
        time.advance(LONG);

        assertThat(shown()).isEqualTo(90);
    }

    @Test
    void withoutAViewTheReaderLearnsTheObstacle() {
        failure = new StorageException(StorageException.Kind.BUSY, "This node has not reached a leader");
        time.advance(Duration.ofSeconds(1));

        assertThatThrownBy(() -> views.acquire(Duration.ofMillis(1)))
                .hasMessage("There is no view of 'sales/' yet. This node has not reached a leader")
                .isInstanceOfSatisfying(
                        StorageException.class, e -> assertThat(e.kind()).isEqualTo(StorageException.Kind.BUSY));

        failure = new StorageException(StorageException.Kind.NO_LINKS, "Another file system");
        time.advance(Duration.ofSeconds(2));
        assertThatThrownBy(() -> views.acquire(Duration.ofSeconds(20))).hasMessageContaining("Another file system");

        followers.nodeClosed();
        assertThatThrownBy(() -> views.acquire(Duration.ofSeconds(20))).hasMessageContaining("the node was closed");
    }

    @Test
    void theLastViewServesDuringAFailureAndTheNewestOneFollows() throws Exception {
        time.advance(LONG);
        failure = new StorageException(StorageException.Kind.NO_ROOM, "The disk is full");
        change();
        change();
        time.advance(Duration.ofSeconds(100));
        assertThat(shown()).isOne();
        assertThat(passes).isBetween(50, 130);

        failure = null;
        time.advance(LONG);

        assertThat(shown()).isEqualTo(3);
        assertThat(time.timers()).isZero();
    }

    @Test
    void anEmptyViewDoesNotHideThatNoFileCanBeLinked() throws Exception {
        time.advance(LONG);
        failure = new StorageException(StorageException.Kind.NO_LINKS, "Another file system");
        change();

        assertThatThrownBy(this::shown)
                .isInstanceOfSatisfying(
                        StorageException.class, e -> assertThat(e.kind()).isEqualTo(StorageException.Kind.NO_LINKS));

        failure = null;
        time.advance(LONG);
        assertThat(shown()).isEqualTo(index);
    }

    @Test
    void applyDoesNotWaitForAnApplicationThatSynchronizesOnItsViews() {
        FutureTask<Void> apply = new FutureTask<>(() -> announce("sales/a"), null);
        FollowedViews held = views;
        synchronized (held) {
            new Thread(apply).start();

            assertThat(apply).succeedsWithin(Duration.ofSeconds(30));
        }
    }

    @Test
    void theLastViewOutlivesTheNode() throws Exception {
        time.advance(LONG);
        Lease old = views.acquire(Duration.ZERO);
        change();
        followers.nodeClosed();
        change();
        time.close();

        old.close();
        assertThat(old.directory()).doesNotExist();
        assertThat(shown()).isEqualTo(2);
        views.close();
        assertThat(directory).isEmptyDirectory();
    }

    @Test
    void aFollowerOfAClosedNodeMakesNoView() throws Exception {
        followers.nodeClosed();
        try (FollowedViews late = follow()) {
            assertThatThrownBy(() -> late.acquire(Duration.ZERO)).hasMessageEndingWith("the node was closed");
            time.advance(LONG);

            assertThat(passes).isZero();
        }
    }

    @Test
    void closingALeaseTwiceDoesNotReleaseAnotherReader() throws Exception {
        time.advance(LONG);
        Lease one = views.acquire(Duration.ZERO);
        try (Lease two = views.acquire(Duration.ZERO)) {
            one.close();
            one.close();
            change();

            assertThat(two.directory()).exists();
        }
    }

    @Test
    void forgottenLeasesDoNotFillTheDisk() throws Exception {
        time.advance(LONG);
        List<Lease> leases = new ArrayList<>();
        for (int i = 0; i < FollowedViews.MAX_VIEWS + 5; i++) {
            leases.add(views.acquire(Duration.ZERO));
            change();
        }
        assertThat(viewsOnDisk()).isEqualTo(FollowedViews.MAX_VIEWS);
        assertThat(followers.lag()).isEqualTo(Duration.ofSeconds(12));
        assertThat(followers.problem()).map(Problem::code).contains(Problem.Code.VIEWS_STALLED);
        assertThatThrownBy(this::current).hasMessageContaining("close each lease");

        leases.forEach(Lease::close);
        time.advance(LONG);
        assertThat(followers.lag()).isZero();
        assertThat(followers.problem()).isEmpty();
        assertThat(shown()).isEqualTo(index);
        assertThat(viewsOnDisk()).isOne();
    }

    @Test
    void theLimitOfViewsIsNoProblemWhileTheNewestOneIsCurrent() throws Exception {
        time.advance(LONG);
        List<Lease> leases = new ArrayList<>();
        for (int i = 1; i < FollowedViews.MAX_VIEWS; i++) {
            leases.add(views.acquire(Duration.ZERO));
            change();
        }
        followers.published(FilePath.of("sales/a"));
        time.advance(LONG);

        assertThat(followers.problem()).isEmpty();
        leases.forEach(Lease::close);
    }

    @Test
    void aViewThatHasWaitedForItsFilesIsNotTakenForCurrent() throws Exception {
        time.advance(LONG);
        failure = new StorageException(StorageException.Kind.BUSY, "This node does not have sales/a");
        change();
        change();
        assertThatThrownBy(this::current)
                .hasMessage("There is no current view of 'sales/'. This node does not have sales/a");
        time.advance(LONG);
        assertThat(followers.lag()).isEqualTo(LONG.plusSeconds(4));
        assertThat(followers.problem()).isEmpty();

        failure = null;
        views.onNewView(() -> failure = begun == 0 ? new StorageException(StorageException.Kind.BUSY, "Nor b") : null);
        time.advance(LONG);
        assertThat(shown()).isEqualTo(2);
        assertThatThrownBy(this::current).hasMessageEndingWith("Nor b");

        failure = null;
        time.advance(LONG);
        assertThat(current()).isEqualTo(3);
    }

    @Test
    void aCurrentViewNeedsAQuorumAndARunningNode() throws Exception {
        time.advance(LONG);
        assertThat(current()).isOne();

        hasQuorum = false;
        assertThatThrownBy(this::current)
                .hasMessageContaining("has not reached a quorum")
                .isInstanceOfSatisfying(
                        StorageException.class, e -> assertThat(e.kind()).isEqualTo(StorageException.Kind.BUSY));

        followers.nodeClosed();
        assertThatThrownBy(this::current).hasMessageEndingWith("The node was closed");
    }

    /** Calls {@code acquireCurrent} on another thread, and returns when that thread waits. */
    private FutureTask<Lease> waitingReader() {
        FutureTask<Lease> reader = new FutureTask<>(() -> views.acquireCurrent(LONG));
        Thread thread = new Thread(reader);
        thread.start();
        await().atMost(LONG).until(() -> thread.getState() == Thread.State.TIMED_WAITING);
        return reader;
    }

    /** Makes a change, and runs its pass, which takes this long. */
    private void slowChange(Duration duration) {
        passDuration = duration;
        index++;
        announce("sales/a");
        time.runReady();
    }

    @ParameterizedTest
    @CsvSource({"2, 6", "600, 10"})
    void withoutAReaderTheRestIsThreeTimesThePassUpToALimit(int passSeconds, int restSeconds) throws Exception {
        time.advance(LONG);
        slowChange(Duration.ofSeconds(passSeconds));
        slowChange(Duration.ZERO);

        time.advance(Duration.ofSeconds(restSeconds));
        assertThat(shown()).isEqualTo(index - 1);
        time.advance(Duration.ofMillis(1));
        assertThat(shown()).isEqualTo(index);
    }

    @Test
    void aReaderThatNeedsTwoPassesWaitsForOneSecondOfRest() throws Exception {
        time.advance(LONG);
        failure = new StorageException(StorageException.Kind.BUSY, "This node does not have sales/a");
        slowChange(Duration.ofSeconds(30));
        failure = null;
        slowChange(Duration.ofSeconds(30));
        FutureTask<Lease> reader = waitingReader();

        time.advance(Duration.ofMillis(1_000 + 30_000 + 1));
        assertThat(shown()).isEqualTo(index);
        reader.get(1, TimeUnit.MINUTES).close();

        time.advance(LONG);
        slowChange(Duration.ofSeconds(2));
        change();
        assertThat(shown()).as("the follower rests again").isEqualTo(index - 1);
    }

    @Test
    void closingEndsTheWaitForAQuorum() {
        hasQuorum = false;
        FutureTask<Lease> reader = waitingReader();
        views.close();

        assertThatThrownBy(() -> reader.get(1, TimeUnit.MINUTES)).hasCauseInstanceOf(IllegalStateException.class);
    }

    @Test
    void viewsAreMadeWhileACallbackBlocksAndOneCallFollows() {
        List<Long> told = new ArrayList<>();
        views.onNewView(() -> {
            told.add(index);
            if (told.size() == 1) {
                change();
                change();
                throw new IllegalStateException("a bug of the application");
            }
        });
        time.advance(LONG);
        assertThat(told).containsExactly(1L, 3L);

        index++;
        announce("sales/a");
        assertThat(time.runOne()).as("the pass, but not its callback").isTrue();
        views.close();
        time.advance(LONG);
        assertThat(told).hasSize(2);
    }

    private Path leftover(String name) throws IOException {
        Path left = directory.resolve(name);
        Files.writeString(Files.createDirectories(left.resolve("view-3/sales")).resolve("a"), "rows");
        Files.writeString(Files.createDirectories(left.resolve("spare-2/sales")).resolve("a"), "half reused");
        Files.createFile(left.resolve("lock"));
        return left;
    }

    @Test
    void onlyTheViewsOfKilledProcessesAreDeleted(@TempDir Path elsewhere) throws Exception {
        time.advance(LONG);
        Path killed = leftover("followed-" + UUID.randomUUID());
        Path precious = Files.writeString(elsewhere.resolve("precious"), "rows");
        Files.createSymbolicLink(killed.resolve("view-3/link"), elsewhere);
        Path annotated = leftover("followed-" + UUID.randomUUID());
        Path note = Files.writeString(annotated.resolve("note"), "of an operator");
        Path foreign = leftover("followed-by-hand");
        Path unmarked = leftover("followed-" + UUID.randomUUID());
        Files.delete(unmarked.resolve("lock"));
        Path alive = leftover("followed-" + UUID.randomUUID());

        try (FileChannel lock = FileChannel.open(alive.resolve("lock"), StandardOpenOption.WRITE);
                Lease lease = views.acquire(Duration.ZERO)) {
            assertThat(lock.tryLock()).isNotNull();
            follow().close();
            assertThat(lease.directory()).exists();
        }

        assertThat(killed).doesNotExist();
        assertThat(annotated.resolve("view-3")).doesNotExist();
        assertThat(List.of(precious, note)).allMatch(Files::exists);
        assertThat(List.of(foreign, unmarked, alive)).allMatch(left -> Files.exists(left.resolve("view-3/sales/a")));
    }

    /** For example two web applications in one server. The kernel lists the locks that other processes see. */
    @Test
    @EnabledOnOs(OS.LINUX)
    void aSecondCopyOfTheLibraryInThisProcessReleasesNoLock() throws Exception {
        time.advance(LONG);
        List<URL> classPath = new ArrayList<>();
        for (String entry : System.getProperty("java.class.path").split(File.pathSeparator, -1)) {
            classPath.add(Path.of(entry).toUri().toURL());
        }
        try (Lease lease = views.acquire(Duration.ZERO);
                URLClassLoader loader =
                        new URLClassLoader(classPath.toArray(URL[]::new), ClassLoader.getPlatformClassLoader())) {
            Class<?> copy = loader.loadClass(InMemoryFileReplication.class.getName());
            Object files = copy.getConstructor().newInstance();
            ((AutoCloseable) copy.getMethod("follow", String.class, Path.class).invoke(files, "", directory)).close();

            Object inode = Files.getAttribute(lease.directory().resolveSibling("lock"), "unix:ino");
            assertThat(Files.readAllLines(Path.of("/proc/locks")))
                    .anyMatch(line -> line.contains("WRITE") && line.contains(":" + inode + " "));
        }
    }
}
