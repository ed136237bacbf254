package io.filereplication.store;

import static io.filereplication.store.StoreFixture.bytes;
import static io.filereplication.store.StoreFixture.entry;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.StorageException;
import io.filereplication.disk.CountingDisk;
import io.filereplication.disk.Disk;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.disk.Names;
import io.filereplication.store.PullStore.Result;
import io.filereplication.store.PullStore.Whole;
import io.filereplication.store.StoreParts.Action;
import io.filereplication.time.Scheduler;
import io.filereplication.time.ThreadScheduler;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.UnaryOperator;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Each test starts with more directories than the store fsyncs under its lock, each with the files a and b. */
final class ChangedDirectoriesTest {
    private static final int DIRECTORIES = ChangedDirectories.MAX_UNDER_LOCK + 1;
    private static final byte[] BYTES = bytes("bytes");

    private final StoreFixture fixture = new StoreFixture();
    private final List<Runnable> background = new ArrayList<>();
    /** Each action runs once, at a call such as "before sync d". */
    private final Map<String, Action<Exception>> actions = new HashMap<>();

    private final List<String> syncedUnderLock = new ArrayList<>();
    private final List<String> syncedWithoutLock = new ArrayList<>();

    private MemoryDisk disk = new MemoryDisk();
    private Store store;
    private long index;

    @BeforeEach
    void publishManyDirectories() throws StorageException {
        fixture.scheduler.executeWith(background::add);
        store = fixture.start(new ObservedDisk());
        for (String name : List.of("/a", "/b")) {
            publish(IntStream.range(0, DIRECTORIES)
                    .mapToObj(i -> "users/" + i + name)
                    .toArray(String[]::new));
        }
        disk.settle();
        syncedUnderLock.clear();
    }

    @Test
    void aCompactionWaitsForTheBackgroundAndThenFsyncsOnlyTheNewChanges() throws Exception {
        journal().renewSoon();
        publish("users/1/c");
        publish("users/1/d");
        assertThat(journals()).containsExactly("journal-1");
        assertThat(background).hasSize(1);

        runBackground();
        publish("users/2/c");

        assertThat(journals()).containsExactly("journal-2");
        assertThat(syncedWithoutLock).hasSize(DIRECTORIES + 2).doesNotHaveDuplicates();
        assertThat(syncedUnderLock).isEmpty();
    }

    @Test
    void aCompactionOfFewDirectoriesNeedsNoBackground() throws Exception {
        journal().renew();
        publish("users/1/c");
        journal().renewSoon();

        publish("users/1/d");

        assertThat(journals()).containsExactly("journal-3");
        assertThat(background).isEmpty();
    }

    @Test
    void eachCompactionIsPreparedAnewEvenIfAnotherHasOvertakenTheLastPreparation() throws Exception {
        journal().renewSoon();
        publish("users/1/c");
        journal().renew();
        runBackground();
        publish(IntStream.range(0, DIRECTORIES)
                .mapToObj(i -> "users/" + i + "/d")
                .toArray(String[]::new));
        journal().renewSoon();

        publish("users/1/e");

        assertThat(journals()).containsExactly("journal-2");
        assertThat(background).hasSize(1);
    }

    @Test
    void manyDirectoriesThatChangeDuringTheFsyncsGetAnotherPass() throws Exception {
        journal().directories.start(fixture.scheduler, 1);
        actions.put("after sync users/99", () -> publish("users/1/c", "users/2/c"));

        journal().directories.syncAhead();

        assertThat(syncedWithoutLock).endsWith("users/99", "", "users", "users/1", "users/2");
    }

    @Test
    void emptyingMakesEarlierDeletesDurableFirstAndWithoutTheLock() throws Exception {
        remove("users/1/a");
        List<byte[]> afterPowerLoss = new ArrayList<>();
        actions.put(
                "before sync " + Names.KEPT,
                () -> afterPowerLoss.add(disk.now().losePower().bytes("users/1/a")));

        store.emptyTrash("users/1/a", Duration.ZERO);

        assertThat(afterPowerLoss).singleElement().isNull();
        assertThat(syncedUnderLock).isEmpty();
    }

    @Test
    void directoriesThatChangeWhileTheTrashIsEmptiedAreFsyncedWithoutTheLockToo() throws Exception {
        actions.put(
                "before sync " + Names.KEPT,
                () -> publish(IntStream.range(0, DIRECTORIES)
                        .mapToObj(i -> "users/" + i + "/c")
                        .toArray(String[]::new)));

        store.emptyTrash("users/1/a", Duration.ZERO);

        assertThat(syncedWithoutLock).hasSize(2 * (DIRECTORIES + 2));
        assertThat(syncedUnderLock).isEmpty();
    }

    @Test
    void aDirectoryStaysIfASwitchChangesItBeforeItsFsyncReturns() throws Exception {
        actions.put("after sync users/1", () -> remove("users/1/a"));

        journal().directories.syncAhead();

        assertThatADeleteOutlastsACompaction("users/1/a");
    }

    @Test
    void aDirectoryStaysIfItsFsyncBeginsBeforeItsSwitchEnds() throws Exception {
        actions.put("before delete users/1/a", journal().directories::syncAhead);

        remove("users/1/a");

        assertThatADeleteOutlastsACompaction("users/1/a");
    }

    @Test
    void aDirectoryThatASwitchRemovesAfterTheStatIsNoFailure() throws Exception {
        actions.put("before sync users/1", () -> remove("users/1/a", "users/1/b"));

        journal().directories.syncAhead();

        assertThatADeleteOutlastsACompaction("users/1/a");
    }

    @Test
    void aFailedFsyncInTheBackgroundFailsTheCompactionButNoSwitch() throws Exception {
        journal().renewSoon();
        remove("users/1/a");
        disk.failWhen(StorageException.Kind.FAILED, "sync users/1"::equals);
        runBackground();
        disk.failWhen(StorageException.Kind.FAILED, step -> false);

        publish("users/2/c");
        publish("users/2/d");

        assertThat(journals()).containsExactly("journal-1");
        assertThat(background).as("the next attempt waits for more records").isEmpty();
        assertThatADeleteOutlastsACompaction("users/1/a");
    }

    @Test
    void aFailedFsyncFailsTheEmptyingBeforeAFileIsDeleted() throws Exception {
        remove("users/1/a");
        disk.failWhen(StorageException.Kind.FAILED, "sync users/1"::equals);

        assertThatThrownBy(() -> store.emptyTrash("", Duration.ZERO)).hasMessage("Injected: sync users/1");

        assertThat(store.deleted("")).hasSize(1);
    }

    @Test
    void anUnreadableDirectoryStaysAndDoesNotStopTheCompaction() throws Exception {
        journal().renewSoon();
        remove("users/1/a");
        disk.failWhen(StorageException.Kind.FAILED, step -> step.endsWith(" users/1"));
        runBackground();
        publish("users/2/c");
        assertThat(journals()).containsExactly("journal-2");

        disk.failWhen(StorageException.Kind.FAILED, step -> false);

        assertThatADeleteOutlastsACompaction("users/1/a");
    }

    @Test
    void aStartDoesNotForgetTheDirectoriesInWhichItRepeatsASwitch() throws Exception {
        remove("users/1/a");
        disk = disk.losePower();
        store = fixture.start(new ObservedDisk());

        journal().directories.syncAhead();

        assertThatADeleteOutlastsACompaction("users/1/a");
    }

    @Test
    void aStartFsyncsManyDirectoriesOnSeveralThreadsAndFailsIfOneOfThemFails() throws Exception {
        disk = disk.kill();
        CountDownLatch together = new CountDownLatch(2);
        Disk slow = new CountingDisk(disk) {
            @Override
            public void sync(String name) throws StorageException {
                if (name.startsWith("users/")) {
                    together.countDown();
                    assertThatCode(() -> assertThat(together.await(1, TimeUnit.MINUTES))
                                    .isTrue())
                            .doesNotThrowAnyException();
                }
                super.sync(name);
            }
        };
        disk.failWhen(StorageException.Kind.FAILED, "sync users/99"::equals);

        try (Scheduler threads = new ThreadScheduler("test", Scheduler.LOOP_THREADS)) {
            StoreHost host = new StoreHost(
                    StoreFixture.GROUP,
                    StoreFixture.SELF,
                    fixture.manifest,
                    entry -> true,
                    round -> new CompletableFuture<>(),
                    threads,
                    () -> fixture.now);

            assertThatThrownBy(() -> Store.open(slow, host, 1)).hasMessage("Injected: sync users/99");
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aCloseOrAnInterruptEndsTheFsyncs(boolean closes) {
        actions.put("after sync users", closes ? store::close : Thread.currentThread()::interrupt);

        journal().directories.syncAhead();

        assertThat(Thread.interrupted()).isEqualTo(!closes);
        assertThat(syncedWithoutLock).containsExactly("", "users");
    }

    @Test
    void newSiblingsShareOneFsyncOfTheirParentBeforeAFileIsPublished() throws Exception {
        assertThat(stepsToPublish("users/x/a", "users/y/a"))
                .containsExactly(
                        "mkdir users/x", "mkdir users/y", "sync users", "rename users/x/a", "rename users/y/a");
    }

    @Test
    void noSiblingIsPublishedWhileTheFsyncOfTheParentFails() throws Exception {
        disk.failWhen(StorageException.Kind.FAILED, "sync users"::equals);

        assertThat(tryToPublish("users/x/a", "users/y/a")).containsExactly(Result.FAILED, Result.FAILED);

        disk.failWhen(StorageException.Kind.FAILED, step -> false);
        assertThat(stepsToPublish("users/y/a")).containsExactly("sync users", "rename users/y/a");
    }

    @Test
    void aDiskThatFoldsNamesFsyncsAfterEachNewDirectory() throws Exception {
        disk.ignoreCase();

        assertThat(stepsToPublish("x/1/a", "y/a"))
                .containsExactly(
                        "mkdir x", "sync ", "mkdir x/1", "sync x", "rename x/1/a", "mkdir y", "sync ", "rename y/a");
    }

    private void assertThatADeleteOutlastsACompaction(String path) throws StorageException {
        assertThat(actions).as("actions that have not run").isEmpty();
        journal().renew();
        disk = disk.losePower();
        fixture.open(disk);
        assertThat(disk.bytes(path)).isNull();
    }

    private Journal journal() {
        return store.parts.journal();
    }

    private List<String> journals() throws StorageException {
        return disk.list(Names.OWN).stream()
                .filter(name -> name.startsWith("journal-"))
                .toList();
    }

    private void runBackground() {
        background.remove(0).run();
    }

    private void publish(String... paths) throws StorageException {
        assertThat(tryToPublish(paths)).containsOnly(Result.PUBLISHED);
    }

    private List<Result> tryToPublish(String... paths) throws StorageException {
        List<Whole> files = new ArrayList<>();
        for (String path : paths) {
            FileEntry entry = entry(path, BYTES, ++index);
            fixture.manifest.register(entry);
            files.add(StoreFixture.receive(store, entry, BYTES));
        }
        return StoreFixture.publish(store, files).stream()
                .map(PullStore.Outcome::result)
                .toList();
    }

    /** Returns the steps outside the store's own directory. */
    private List<String> stepsToPublish(String... paths) throws StorageException {
        int before = disk.steps().size();
        publish(paths);
        return disk.steps().stream()
                .skip(before)
                .map(step -> step.replaceFirst(" \\S+ (\\D\\S*)$", " $1"))
                .filter(step -> !step.contains(Names.OWN))
                .toList();
    }

    private void remove(String... names) throws Exception {
        List<FilePath> paths = List.of(names).stream().map(FilePath::of).toList();
        paths.forEach(path -> fixture.manifest.delete(path, ++index));
        assertThat(store.remove(paths)).allMatch(removal -> !removal.equals(PullStore.Removal.NOTHING));
    }

    /** Runs the actions, and records the fsyncs of published directories. */
    private final class ObservedDisk extends CountingDisk {
        ObservedDisk() {
            super(disk);
        }

        @Override
        public UnaryOperator<String> folding() {
            return disk.folding();
        }

        @Override
        public boolean delete(String name) throws StorageException {
            act("before delete " + name);
            return super.delete(name);
        }

        @Override
        public void sync(String name) throws StorageException {
            if (store != null && !name.startsWith(Names.OWN)) {
                boolean isLocked = ((ReentrantLock) store.parts.switching()).isLocked();
                (isLocked ? syncedUnderLock : syncedWithoutLock).add(name);
            }
            act("before sync " + name);
            super.sync(name);
            act("after sync " + name);
        }

        private void act(String call) {
            Action<Exception> action = actions.remove(call);
            try {
                if (action != null) {
                    action.run();
                }
            } catch (Exception e) {
                throw new AssertionError(call, e);
            }
        }
    }
}
