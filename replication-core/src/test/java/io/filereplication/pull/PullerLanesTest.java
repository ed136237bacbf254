package io.filereplication.pull;

import static io.filereplication.pull.OneNode.A;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.NodeId;
import io.filereplication.StorageException;
import io.filereplication.fetch.FetchItem;
import io.filereplication.fetch.FetchOutcome;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Small files do not wait for large files, and large files do not wait for small ones. */
class PullerLanesTest {
    private static final int WORKERS = 2;
    private static final int BULK = (1 << 20) + 1;
    private static final Duration LONG = Duration.ofMinutes(1);

    private final OneNode node = new OneNode(settings -> settings.workers(WORKERS));
    private final Map<FileEntry, byte[]> contents = new HashMap<>();
    private final List<FileEntry> bulk = new ArrayList<>();
    private final List<FileEntry> small = new ArrayList<>();
    private int concurrentFetches;
    private int maxConcurrentFetches;

    @AfterEach
    void leavesNothingOpen() {
        node.close();
    }

    private FileEntry register(List<FileEntry> kind, int bytes) {
        byte[] content = new byte[bytes];
        Arrays.fill(content, (byte) (contents.size() + 1));
        FilePath path = FilePath.of("f" + contents.size());
        FileEntry entry = FakeManifest.entry(path, content, A, new Lsn(node.manifest.appliedIndex() + 1, 0));
        contents.put(entry, content);
        kind.add(node.manifest.register(path, content, A));
        return entry;
    }

    /** Makes each fetch of these files take {@code LONG}. Other fetches continue meanwhile. */
    private void delayFetchesOf(List<FileEntry> kind) {
        node.fetcher.always(A, item -> {
            concurrentFetches++;
            maxConcurrentFetches = Math.max(maxConcurrentFetches, concurrentFetches);
            if (kind.contains(item.entry())) {
                node.scheduler.sleep(LONG);
            }
            concurrentFetches--;
            return send(item);
        });
    }

    private FetchOutcome send(FetchItem item) throws StorageException {
        byte[] content = contents.getOrDefault(item.entry(), new byte[0]);
        item.hasher().update(ByteBuffer.wrap(content));
        item.append(ByteBuffer.wrap(content));
        return new FetchOutcome.Received(content.length);
    }

    private void after(long nanos, Runnable check) {
        node.scheduler.schedule(Duration.ofNanos(nanos), check);
    }

    @Test
    void smallFilesAreFetchedInLargerBatchesDuringCatchUpThanWhenNewlyRegistered() {
        delayFetchesOf(List.of());
        for (int i = 0; i < 12; i++) {
            register(small, 600_000);
        }
        node.started();
        assertThat(node.fetcher.batchSizes).containsExactly(12);

        for (int i = 0; i < 12; i++) {
            register(small, 600_000);
        }
        node.run();
        assertThat(node.fetcher.batchSizes).containsExactly(12, 4, 4, 4);
    }

    @Test
    void aSmallFileIsPulledWhileEveryWorkerIsBusyWithLargeFiles() {
        node.started();
        delayFetchesOf(bulk);
        for (int i = 0; i < 2 * WORKERS; i++) {
            register(bulk, BULK);
        }
        register(small, 1);
        boolean[] wasChecked = {false};
        after(LONG.toNanos() / 2, () -> {
            small.forEach(node::assertHere);
            bulk.forEach(entry -> node.assertNotHere(entry.path()));
            register(small, 2);
            wasChecked[0] = true;
        });
        after(LONG.toNanos() * 3 / 4, () -> small.forEach(node::assertHere));
        node.run();
        node.advance(LONG.multipliedBy(5));
        assertThat(wasChecked[0]).isTrue();
        bulk.forEach(node::assertHere);
    }

    @Test
    void aLargeFileIsPulledWhileEveryWorkerIsBusyWithSmallFiles() {
        node.started();
        delayFetchesOf(small);
        node.puller.pause();
        for (int i = 0; i < 40; i++) {
            register(small, 1);
        }
        node.puller.resume();
        after(LONG.toNanos() / 2, () -> register(bulk, BULK));
        after(LONG.toNanos() * 3 / 4, () -> bulk.forEach(node::assertHere));
        node.run();
        node.advance(LONG.multipliedBy(50));
        small.forEach(node::assertHere);
        bulk.forEach(node::assertHere);
    }

    /** Small and large files have separate queues. */
    @Test
    void aSmallFileIsQueuedEvenIfTheQueueForLargeFilesIsFull() {
        OneNode limitedNode = new OneNode(settings -> settings.workers(WORKERS).queueSize(4));
        try {
            limitedNode.started();
            limitedNode.puller.pause();
            for (int i = 0; i < 20; i++) {
                limitedNode.manifest.register(FilePath.of("bulk" + i), new byte[BULK + i], A);
            }
            long deferred = limitedNode.count("deferred");
            limitedNode.manifest.register(FilePath.of("small"), new byte[1], A);
            assertThat(deferred).isEqualTo(16);
            assertThat(limitedNode.count("deferred")).isEqualTo(deferred);
        } finally {
            limitedNode.close();
        }
    }

    /** The position of the small files in the order of paths does not matter. */
    @Test
    void aScanPullsSmallFilesWhileTheQueueForLargeFilesIsFull() {
        OneNode limitedNode = new OneNode(settings -> settings.workers(WORKERS).queueSize(4));
        try {
            limitedNode.fetcher.always(A, item -> {
                if (item.entry().sizeBytes() > 1) {
                    limitedNode.scheduler.sleep(LONG);
                }
                byte[] content = new byte[(int) item.entry().sizeBytes()];
                item.hasher().update(ByteBuffer.wrap(content));
                item.append(ByteBuffer.wrap(content));
                return new FetchOutcome.Received(content.length);
            });
            List<FileEntry> smallOnes = new ArrayList<>();
            for (int i = 0; i < 20; i++) {
                limitedNode.manifest.register(FilePath.of("a" + i), new byte[BULK], A);
                smallOnes.add(limitedNode.manifest.register(FilePath.of("b" + i), new byte[1], A));
            }
            limitedNode.started();
            limitedNode.scheduler.schedule(LONG.dividedBy(2), () -> smallOnes.forEach(limitedNode::assertHere));
            limitedNode.advance(LONG.multipliedBy(12));
            assertThat(limitedNode.puller.stats().get(PullNumber.MISSING)).isZero();
        } finally {
            limitedNode.close();
        }
    }

    @Test
    void largeFilesAloneUseNoMoreThanTheConfiguredNumberOfWorkers() {
        node.started();
        delayFetchesOf(bulk);
        for (int i = 0; i < 5 * WORKERS; i++) {
            register(bulk, BULK);
        }
        node.run();
        node.advance(LONG.multipliedBy(20));
        bulk.forEach(node::assertHere);
        assertThat(maxConcurrentFetches).isEqualTo(WORKERS);
    }

    @Test
    void smallAndLargeFilesTogetherUseOneWorkerMoreThanConfigured() {
        node.started();
        List<FileEntry> all = new ArrayList<>();
        delayFetchesOf(all);
        for (int i = 0; i < 5 * WORKERS; i++) {
            all.add(register(bulk, BULK));
            all.add(register(small, 1));
        }
        node.run();
        node.advance(LONG.multipliedBy(60));
        small.forEach(node::assertHere);
        bulk.forEach(node::assertHere);
        assertThat(maxConcurrentFetches).isEqualTo(WORKERS + 1);
    }

    /**
     * The files have different preferred peers, as when their origin is down. Once a batch has been split by peer, its
     * files must not be mixed and split again.
     */
    @Test
    void groupingFilesByPeerLooksUpThePeersOfEachFileAtMostTwice() {
        List<NodeId> peers = List.of(A, OneNode.B, NodeId.of("c"), NodeId.of("d"), NodeId.of("e"));
        Map<FilePath, Integer> lookups = new HashMap<>();
        node.resolver = path -> {
            lookups.merge(path, 1, Integer::sum);
            return List.of(peers.get(Math.floorMod(path.hashCode(), peers.size())));
        };
        for (NodeId peer : peers) {
            node.fetcher.always(peer, this::send);
        }
        for (int i = 0; i < 200; i++) {
            register(small, 10);
        }
        node.started();
        small.forEach(node::assertHere);
        assertThat(lookups.values()).hasSize(small.size()).allMatch(times -> times <= 2);
        assertThat(node.fetcher.batchSizes).as("requests").hasSizeLessThanOrEqualTo(small.size() / 5);
    }

    @Test
    void aFileThatAReaderWaitsForIsPulledFirstEvenIfItWasDeferred() {
        try (OneNode full = new OneNode(settings -> settings.workers(1).queueSize(2)).started()) {
            List<FileEntry> entries = new ArrayList<>();
            for (int i = 0; i < 4; i++) {
                byte[] content = OneNode.content("file " + i);
                full.fetcher.has(A, content);
                entries.add(full.manifest.register(FilePath.of("f" + i), content, A));
            }

            full.puller.hurry(entries.get(1));
            full.puller.hurry(entries.get(3));
            full.run();

            assertThat(full.fetcher.asked.stream().map(ScriptedFetcher.Asked::entry))
                    .startsWith(entries.get(3), entries.get(1), entries.get(0));
        }
    }

    @Test
    void aHiddenFileIsPulledDespiteTheFilterAndCausesNoEvent() {
        try (OneNode filteredNode = new OneNode(settings -> settings.filter((path, attributes) -> false)).started()) {
            byte[] content = OneNode.content("part");
            filteredNode.fetcher.has(A, content);
            filteredNode.events.clear();

            FileEntry entry = filteredNode.manifest.register(FilePath.of(FilePath.HIDDEN_PREFIX + "part"), content, A);
            filteredNode.run();

            filteredNode.assertHere(entry);
            assertThat(filteredNode.events).isEmpty();
        }
    }
}
