package io.filereplication.store;

import static io.filereplication.store.StoreFixture.bytes;
import static io.filereplication.store.StoreFixture.entry;
import static io.filereplication.store.StoreFixture.publish;
import static io.filereplication.store.StoreFixture.put;
import static io.filereplication.store.StoreFixture.receive;
import static io.filereplication.store.StoreFixture.served;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.StorageException;
import io.filereplication.disk.Disk;
import io.filereplication.disk.LocalDisk;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.disk.SimulatedCrash;
import io.filereplication.store.FileSource.Opening;
import io.filereplication.store.PullStore.Outcome;
import io.filereplication.store.PullStore.Result;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Many threads use one store at the same time. Files that were reported as durable must survive a power loss. */
@Timeout(60)
final class StoreThreadsTest {
    private static final int THREADS = 4;
    private static final int FILES = 25;

    private final StoreFixture fixture = new StoreFixture();
    private final ExecutorService threads = Executors.newFixedThreadPool(THREADS);

    @AfterEach
    void endThreads() throws InterruptedException {
        threads.shutdownNow();
        assertThat(threads.awaitTermination(10, TimeUnit.SECONDS)).isTrue();
    }

    private void runOnAllThreads(Task task) throws Exception {
        List<Callable<Void>> work = new ArrayList<>();
        for (int thread = 0; thread < THREADS; thread++) {
            int number = thread;
            work.add(() -> {
                task.run(number);
                return null;
            });
        }
        for (Future<Void> done : threads.invokeAll(work)) {
            done.get();
        }
    }

    private interface Task {
        void run(int thread) throws Exception;
    }

    /**
     * Publishes, puts and deletes files of this thread until it is done or the simulated machine crashes. All threads
     * share the directories.
     */
    private void work(Store store, int thread, Queue<FileEntry> published)
            throws StorageException, InterruptedException {
        try {
            for (int i = 0; i < FILES; i++) {
                byte[] content = bytes(10 + i, 100 * thread + i);
                FileEntry entry = entry("d" + i % 3 + "/" + thread + "-" + i, content, 1 + thread * FILES + i);
                fixture.manifest.register(entry);
                if (i % 3 == 0) {
                    PendingFile file = put(store, entry.path().value(), content);
                    assertThat(publish(store, entry, content).result()).isEqualTo(Result.PUBLISHED);
                    file.close();
                } else {
                    assertThat(publish(store, entry, content).result()).isEqualTo(Result.PUBLISHED);
                }
                published.add(entry);
                if (i % 5 == 4) {
                    FilePath gone = FilePath.of("d" + (i - 1) % 3 + "/" + thread + "-" + (i - 1));
                    published.removeIf(file -> file.path().equals(gone));
                    fixture.manifest.delete(gone, 1_000);
                    store.remove(List.of(gone));
                    store.collect();
                }
            }
        } catch (SimulatedCrash e) {
            // The simulated machine has stopped.
            return;
        }
    }

    /** A file is durable before the store reports it as published, with any number of threads. */
    @ParameterizedTest
    @ValueSource(longs = {40, 150, 333, 700, 100_000})
    void filesPublishedByConcurrentThreadsSurviveAPowerLoss(long step) throws Exception {
        MemoryDisk disk = new MemoryDisk();
        Store store = fixture.start(disk);
        disk.crashAtStep(step);
        Queue<FileEntry> published = new ConcurrentLinkedQueue<>();
        runOnAllThreads(thread -> work(store, thread, published));

        Store next = fixture.open(disk.losePower());
        for (FileEntry entry : published) {
            assertThat(served(next, entry)).hasSize((int) entry.sizeBytes());
        }
        next.close();
    }

    @Test
    void filesPublishedConcurrentlyOnARealDiskSurviveARestart(@TempDir Path root) throws Exception {
        Store store = fixture.start(LocalDisk.open(root));
        Queue<FileEntry> published = new ConcurrentLinkedQueue<>();
        runOnAllThreads(thread -> work(store, thread, published));
        store.close();

        Store next = fixture.start(LocalDisk.open(root));
        assertThat(published).hasSize(THREADS * (FILES - FILES / 5));
        for (FileEntry entry : published) {
            assertThat(next.lookUp(entry)).isEqualTo(PullStore.Presence.HERE);
            assertThat(served(next, entry)).hasSize((int) entry.sizeBytes());
        }
        assertThat(next.page(null, 1_000)).hasSize(published.size());
        next.close();
    }

    /** The origin reads a small file for its hold request while another thread keeps the file. */
    @Test
    void aPutCanBeOpenedBetweenItsRenameAndItsRecord() throws Exception {
        AtomicReference<Runnable> afterRename = new AtomicReference<>(() -> {});
        Store store = fixture.start(afterEachRename(
                new MemoryDisk(), () -> afterRename.getAndSet(() -> {}).run()));
        try (PutFile put = store.beginPut(FilePath.of("a"), 10)) {
            put.write(ByteBuffer.wrap(bytes(10, 1)));
            PendingFile file = put.finish();
            FutureTask<Opening> opening = new FutureTask<>(() -> store.open(file.path(), file.sha256(), 10));
            afterRename.set(() -> {
                Thread reader = Thread.ofPlatform().start(opening);
                await().forever().until(() -> opening.isDone() || reader.getState() == Thread.State.WAITING);
            });

            file.sync();

            assertThat(opening.get())
                    .isInstanceOfSatisfying(
                            Opening.Opened.class, opened -> opened.file().close());
            file.close();
        }
        store.close();
    }

    private static Disk afterEachRename(Disk disk, Runnable action) {
        return (Disk) Proxy.newProxyInstance(
                Disk.class.getClassLoader(), new Class<?>[] {Disk.class}, (_, method, arguments) -> {
                    try {
                        Object result = method.invoke(disk, arguments);
                        if (method.getName().equals("rename")) {
                            action.run();
                        }
                        return result;
                    } catch (InvocationTargetException e) {
                        throw e.getCause();
                    }
                });
    }

    /** Closing the node interrupts its threads. The bytes are kept for the next start. */
    @Test
    void anInterruptedPublishChangesNoPathAndCanBeRetried() throws Exception {
        MemoryDisk disk = new MemoryDisk();
        Store store = fixture.start(disk);
        FileEntry entry = entry("a", bytes(10, 1), 1);
        fixture.manifest.register(entry);
        assertThat(store.keep(List.of(receive(store, entry, bytes(10, 1))))).containsExactly(Optional.empty());
        Thread.currentThread().interrupt();
        List<Outcome> outcomes = store.publish(List.of(entry)).files();
        assertThat(Thread.interrupted()).isTrue();
        assertThat(outcomes).extracting(Outcome::result).containsExactly(Result.NOT_BEGUN);
        assertThat(disk.published()).isEmpty();
        assertThat(publish(store, entry, bytes(10, 1)).result()).isEqualTo(Result.PUBLISHED);
        store.close();
        disk.assertNothingOpen();
    }
}
