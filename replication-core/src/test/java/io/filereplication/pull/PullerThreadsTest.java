package io.filereplication.pull;

import static io.filereplication.pull.OneNode.A;
import static io.filereplication.pull.OneNode.PATH;
import static io.filereplication.pull.OneNode.SELF;
import static io.filereplication.pull.OneNode.content;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.FileEntry;
import io.filereplication.FileEvents;
import io.filereplication.FilePath;
import io.filereplication.GroupId;
import io.filereplication.NodeId;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.fetch.FetchException;
import io.filereplication.fetch.FetchItem;
import io.filereplication.fetch.FetchOutcome;
import io.filereplication.fetch.Fetcher;
import io.filereplication.store.LocalFiles;
import io.filereplication.store.Store;
import io.filereplication.store.StoreHost;
import io.filereplication.testing.WatchedStore;
import io.filereplication.time.ThreadScheduler;
import java.lang.management.ManagementFactory;
import java.lang.management.ThreadInfo;
import java.time.Duration;
import java.time.InstantSource;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** A puller on real threads. The other tests run on one thread with a simulated clock. */
@Timeout(60)
class PullerThreadsTest {
    /** A peer that never answers. The fetch ends when it is interrupted or cancelled. */
    private static final class StuckFetcher implements Fetcher {
        final CountDownLatch asked = new CountDownLatch(1);
        final CountDownLatch ended = new CountDownLatch(1);

        @Override
        public List<FetchOutcome> fetch(NodeId peer, List<FetchItem> items) throws InterruptedException {
            asked.countDown();
            try {
                new CountDownLatch(1).await();
                throw new AssertionError("a latch that nobody counts down");
            } finally {
                ended.countDown();
            }
        }

        @Override
        public void reportMismatch(NodeId peer, FileEntry entry) {}

        @Override
        public void close() {}
    }

    /** A peer that answers when the test permits. */
    private static final class SlowFetcher implements Fetcher {
        final CountDownLatch asked = new CountDownLatch(1);
        final CountDownLatch mayAnswer = new CountDownLatch(1);

        @Override
        public List<FetchOutcome> fetch(NodeId peer, List<FetchItem> items) throws InterruptedException {
            asked.countDown();
            mayAnswer.await();
            return items.stream()
                    .<FetchOutcome>map(item ->
                            new FetchOutcome.Failed(new FetchException(FetchException.Kind.UNREACHABLE, "too slow"), 0))
                    .toList();
        }

        @Override
        public void reportMismatch(NodeId peer, FileEntry entry) {}

        @Override
        public void close() {}
    }

    /** A peer that can send any file whose content is all zeros. */
    private static class ZerosFetcher implements Fetcher {
        @Override
        public List<FetchOutcome> fetch(NodeId peer, List<FetchItem> items) throws InterruptedException {
            ScriptedFetcher ofThisThread = new ScriptedFetcher();
            items.forEach(
                    item -> ofThisThread.has(peer, new byte[(int) item.entry().sizeBytes()]));
            return ofThisThread.fetch(peer, items);
        }

        @Override
        public void reportMismatch(NodeId peer, FileEntry entry) {}

        @Override
        public void close() {}
    }

    private final ThreadScheduler scheduler = new ThreadScheduler("puller-threads", 8);
    private final FakeManifest manifest = new FakeManifest();
    private final StuckFetcher fetcher = new StuckFetcher();
    private final CountDownLatch ready = new CountDownLatch(1);
    private final Puller puller = new Puller(
            PullerConfig.defaults().selfNodeId(SELF).build(),
            manifest,
            files(manifest),
            onlyA(fetcher),
            host(new FileEvents() {
                @Override
                public void onReadinessChanged(boolean isReady) {
                    ready.countDown();
                }
            }));

    private static PullerPeers onlyA(Fetcher from) {
        return new PullerPeers(from, (origin, path) -> List.of(A), () -> Set.of(SELF, A));
    }

    private PullerHost host(FileEvents events) {
        return new PullerHost(
                CompletableFuture.completedFuture(null),
                () -> false,
                events,
                Runnable::run,
                scheduler,
                InstantSource.system(),
                new Random(3));
    }

    private LocalFiles files(FakeManifest registered) {
        return new WatchedStore(new MemoryDisk(), registered, entry -> true, scheduler, InstantSource.system()).files();
    }

    @AfterEach
    void close() {
        puller.close();
        scheduler.close();
    }

    /** Closing the puller ends a fetch at once, and never delays the apply thread. */
    @Test
    void closingEndsAStuckFetchAtOnceWithoutBlockingTheApplyThread() throws InterruptedException {
        manifest.listener(puller);
        puller.start();
        ready.await();
        manifest.register(PATH, content("x"), A);
        fetcher.asked.await();
        Thread apply = new Thread(() -> {
            for (int i = 0; i < 20_000; i++) {
                manifest.register(PATH, content("x" + i), A);
                manifest.delete(PATH);
            }
        });
        apply.start();
        puller.close();
        assertThat(fetcher.ended.getCount()).isZero();
        apply.join();
    }

    @Test
    void drainingWaitsForARunningFetch() throws Exception {
        SlowFetcher slow = new SlowFetcher();
        FakeManifest testManifest = new FakeManifest();
        CountDownLatch caughtUp = new CountDownLatch(1);
        FileEvents events = new FileEvents() {
            @Override
            public void onReadinessChanged(boolean isReady) {
                caughtUp.countDown();
            }
        };
        try (Puller other = new Puller(
                PullerConfig.defaults().selfNodeId(SELF).build(),
                testManifest,
                files(testManifest),
                onlyA(slow),
                host(events))) {
            testManifest.listener(other);
            other.start();
            caughtUp.await();
            testManifest.register(PATH, content("x"), A);
            slow.asked.await();
            assertThat(other.drain(Duration.ofMillis(20))).isFalse();
            slow.mayAnswer.countDown();
            assertThat(other.drain(Duration.ofSeconds(50))).isTrue();
            assertThat(other.stats().get(PullNumber.IN_FLIGHT)).isZero();
            assertThat(other.stats().get(PullNumber.MISSING)).isEqualTo(1);
        }
    }

    @Test
    void batchesThatWaitForTheDiskAreSyncedTogether() throws Exception {
        int batches = 4;
        Set<Thread> fetched = ConcurrentHashMap.newKeySet();
        CountDownLatch allBegun = new CountDownLatch(batches);
        Fetcher lockstepFetcher = new ZerosFetcher() {
            @Override
            public List<FetchOutcome> fetch(NodeId peer, List<FetchItem> items) throws InterruptedException {
                allBegun.countDown();
                allBegun.await();
                List<FetchOutcome> outcomes = super.fetch(peer, items);
                fetched.add(Thread.currentThread());
                return outcomes;
            }
        };
        FakeManifest testManifest = new FakeManifest();
        WatchedStore store =
                new WatchedStore(new MemoryDisk(), testManifest, entry -> true, scheduler, InstantSource.system());
        AtomicInteger keeps = new AtomicInteger();
        store.hook = method -> {
            Thread self = Thread.currentThread();
            if (method.equals("keep") && keeps.incrementAndGet() == 1) {
                await().atMost(Duration.ofSeconds(30))
                        .until(() -> fetched.size() == batches
                                && fetched.stream()
                                        .allMatch(worker -> worker.equals(self) || awaitsLockOf(self, worker)));
            }
        };
        try (Puller busy = new Puller(
                PullerConfig.defaults().selfNodeId(SELF).workers(batches).build(),
                testManifest,
                store.files(),
                onlyA(lockstepFetcher),
                host(FileEvents.NONE))) {
            testManifest.listener(busy);
            busy.start();
            await().atMost(Duration.ofSeconds(30)).until(busy::fullyCaughtUp);
            busy.pause();
            for (int i = 1; i <= 16 * batches; i++) {
                testManifest.register(FilePath.of("f" + i), new byte[i], A);
            }
            busy.resume();
            for (FileEntry entry : testManifest.all()) {
                busy.awaitLocal(entry.path(), entry.contentLsn()).get();
            }
        }
        assertThat(keeps.get()).isBetween(1, 2);
    }

    private static boolean awaitsLockOf(Thread owner, Thread worker) {
        ThreadInfo info = ManagementFactory.getThreadMXBean().getThreadInfo(worker.threadId());
        return info != null && info.getLockOwnerId() == owner.threadId();
    }

    /**
     * Workers report their results while the apply thread concurrently replaces the files, alone or in multi-file
     * changes.
     */
    @Test
    void allPullsFinishWhenFilesAreReplacedDuringTheirFetch() throws Exception {
        FakeManifest testManifest = new FakeManifest();
        AtomicReference<Puller> pullerReference = new AtomicReference<>();
        LocalFiles files = Store.open(
                new MemoryDisk(),
                new StoreHost(
                        new GroupId(new UUID(1, 2)),
                        SELF,
                        testManifest,
                        StoreHost.Wanted.by(pullerReference::get),
                        round -> new CompletableFuture<>(),
                        scheduler,
                        InstantSource.system()),
                1);
        try (files;
                Puller busy = new Puller(
                        PullerConfig.defaults()
                                .selfNodeId(SELF)
                                .initialBackoff(Duration.ofMillis(1))
                                .build(),
                        testManifest,
                        files,
                        onlyA(new ZerosFetcher()),
                        host(FileEvents.NONE))) {
            pullerReference.set(busy);
            testManifest.listener(busy);
            busy.start();
            Random random = new Random(5);
            for (int size = 1; size <= 2_000; size++) {
                String path = "a" + random.nextInt(20);
                List<String> paths = random.nextInt(4) == 0 ? List.of(path, "b" + random.nextInt(5)) : List.of(path);
                FileEntry last =
                        testManifest.change(paths, new byte[size], A, List.of()).get(0);
                if (size % 50 == 0) {
                    busy.awaitLocal(last.path(), last.contentLsn()).get();
                }
            }
            for (FileEntry entry : testManifest.all()) {
                busy.awaitLocal(entry.path(), entry.contentLsn()).get();
            }
            await().atMost(Duration.ofSeconds(30))
                    .until(() ->
                            busy.owner.read(() -> busy.pulls.all().findAny().isEmpty() && busy.pulls.isAtRest())
                                    && busy.caughtUpIndex() == testManifest.appliedIndex());
        }
    }
}
