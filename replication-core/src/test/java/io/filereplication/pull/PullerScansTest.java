package io.filereplication.pull;

import static io.filereplication.pull.OneNode.A;
import static io.filereplication.pull.OneNode.content;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.disk.Names;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/**
 * When the puller starts a scan for entries that did not fit into its queues. The clock stands still unless a test
 * advances it.
 */
class PullerScansTest {
    private static final byte[] CONTENT = content("some content");
    /** The longest time between an overflow of the queue and the next scan. */
    private static final Duration PAUSE = Duration.ofSeconds(1);

    private final OneNode node =
            new OneNode(settings -> settings.queueSize(8).waitingSize(2).workers(1));
    private final List<FileEntry> registered = new ArrayList<>();

    @AfterEach
    void leavesNothingOpen() {
        node.close();
    }

    private void register(int files) {
        for (int i = 0; i < files; i++) {
            registered.add(node.manifest.register(FilePath.of("f" + registered.size()), CONTENT, A));
        }
    }

    private void startWithOneFile() {
        node.fetcher.has(A, CONTENT);
        node.started();
        register(1);
        node.run();
    }

    @Test
    void onlyFilesOfACatchUpBypassThePageCache() {
        FileEntry missed = node.manifest.register(FilePath.of("missed"), CONTENT, A);

        startWithOneFile();

        node.assertHere(registered.get(0));
        assertThat(node.files.disk.uncached()).containsExactly(Names.inPartial(Names.of(missed)));
    }

    @Test
    void eachBurstThatOverflowsTheQueueIsPulledWithinASecond() {
        node.fetcher.has(A, CONTENT);
        node.started();
        for (int burst = 0; burst < 10; burst++) {
            node.puller.pause();
            register(50);
            node.puller.resume();
            node.advance(PAUSE);
            registered.forEach(node::assertHere);
        }
        assertThat(node.count("deferred")).isEqualTo(10 * 42);
    }

    @Test
    void theScanAfterAQueueOverflowDoesNotStatPublishedFiles() {
        node.fetcher.has(A, CONTENT);
        node.started();
        register(100);
        node.advance(PAUSE);
        List<String> calls = new ArrayList<>();
        node.files.hook = calls::add;

        register(20);
        node.advance(PAUSE);

        registered.forEach(node::assertHere);
        assertThat(node.count("deferred")).isEqualTo(92 + 12);
        assertThat(calls).filteredOn("lookUp"::equals).hasSize(20);
    }

    @Test
    void aRequestedScanFindsAFileMissingFromDiskEvenIfMergedWithAnOverflowScan() {
        startWithOneFile();
        node.files.disk.remove(registered.get(0).path());

        register(20);
        node.puller.runCatchUp();
        node.advance(PAUSE);

        registered.forEach(node::assertHere);
    }

    @Test
    void aFileMissingFromDiskIsFetchedForAReaderEvenIfTheQueueWasFull() {
        startWithOneFile();
        node.files.disk.remove(registered.get(0).path());

        register(20);
        node.puller.verifySoon(registered.get(0));
        node.advance(PAUSE);

        registered.forEach(node::assertHere);
    }

    @Test
    void anOverflowScanDoesNotCancelTheVerificationOfAFileMissingFromDisk() {
        node.fetcher.has(A, CONTENT);
        node.started();
        register(2);
        node.run();
        register(20);
        node.run();
        node.files.disk.remove(registered.get(1).path());
        node.files.hook = method -> {
            if (method.equals("verify")) {
                node.files.hook = later -> {};
                node.puller.verifySoon(registered.get(1));
                node.advance(PAUSE); // the scan runs while the other file is hashed
            }
        };

        node.puller.verifySoon(registered.get(0));
        node.run();
        node.advance(PAUSE);

        registered.forEach(node::assertHere);
    }

    /** A scan is useless while the queue is full and pulls are paused. */
    @Test
    void queueOverflowsStartNoFurtherScanWhilePullingIsPaused() {
        node.fetcher.has(A, CONTENT);
        node.started();
        node.puller.pause();
        register(9);
        node.advance(PAUSE);
        long begun = node.puller.stats().get(PullNumber.CATCH_UP_STARTED_AT);
        for (int i = 0; i < 200; i++) {
            register(1);
            node.advance(PAUSE);
        }
        assertThat(node.puller.stats().get(PullNumber.CATCH_UP_STARTED_AT)).isEqualTo(begun);
        node.puller.resume();
        node.advance(PAUSE);
        registered.forEach(node::assertHere);
    }

    /** The postponed removal is repeated without a scan. */
    @Test
    void aPostponedRemovalIsRetriedWithoutAScan() {
        startWithOneFile();
        long scans = node.count("catch_up_scans");
        FilePath path = registered.get(0).path();
        node.manifest.unsettle();
        node.manifest.delete(path);
        node.advance(Duration.ofMinutes(2));
        assertThat(node.count("catch_up_scans")).isEqualTo(scans);
        node.assertStillThere(path);

        node.manifest.settle(true);
        node.advance(Duration.ofSeconds(1));
        node.assertNotHere(path);
        assertThat(node.count("catch_up_scans")).isEqualTo(scans);
    }

    @Test
    void filesThatOverflowTheQueueDuringAScanAreFoundByTheNextScan() {
        node.fetcher.has(A, CONTENT);
        node.fetcher.hook = () -> register(registered.size() < 500 ? 20 : 0);
        node.started();
        register(20);
        node.advance(Duration.ofMinutes(1));
        assertThat(registered).hasSizeGreaterThanOrEqualTo(500);
        registered.forEach(node::assertHere);
        assertThat(node.count("deferred")).isPositive();
        assertThat(node.puller.caughtUpIndex()).isEqualTo(node.manifest.appliedIndex());
    }

    /**
     * The scan after an installed snapshot starts as soon as the manifest is ready. Long pauses of failed files do not
     * delay this scan.
     */
    @Test
    void theScanAfterASnapshotStartsAsSoonAsTheManifestIsLoaded() {
        node.started();
        register(20);
        node.advance(Duration.ofMinutes(5));
        node.fetcher.has(A, CONTENT);
        FileEntry inSnapshot = FakeManifest.entry(FilePath.of("in/snapshot"), CONTENT, A, new Lsn(90, 0));
        node.manifest.install(100, List.of(inSnapshot));
        node.manifest.unsettle();
        node.advance(Duration.ofMillis(50));
        node.manifest.settle(true);
        node.advance(Duration.ofMillis(200));

        node.assertHere(inSnapshot);
    }

    @Test
    void scansBackOffWhileUnavailableFilesOverflowTheRetryList() {
        node.started();
        register(20);
        node.advance(Duration.ofMinutes(5));
        assertThat(node.count("catch_up_scans")).isLessThan(30);
        node.fetcher.has(A, CONTENT);
        node.advance(Duration.ofMinutes(30));
        registered.forEach(node::assertHere);
    }
}
