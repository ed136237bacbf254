package io.filereplication.pull;

import static io.filereplication.pull.OneNode.A;
import static io.filereplication.pull.OneNode.B;
import static io.filereplication.pull.OneNode.PATH;
import static io.filereplication.pull.OneNode.content;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.fetch.FetchException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Actions of an operator on a running puller. */
class PullerOperatingTest {
    private static final byte[] CONTENT = content("some content");

    private final OneNode node = new OneNode();

    @AfterEach
    void leavesNothingOpen() {
        node.close();
    }

    @Test
    void whilePausedNoPullBeginsAndNothingCountsAsAnAttempt() {
        node.started();
        node.fetcher.has(A, CONTENT);
        node.puller.pause();
        FileEntry entry = node.manifest.register(PATH, CONTENT, A);
        node.advance(Duration.ofHours(1));
        assertThat(node.fetcher.asked).isEmpty();
        assertThat(node.puller.failures(10)).isEmpty();
        assertThat(node.count("failed")).isZero();
        assertThat(node.count("missing")).isEqualTo(1);
        assertThat(node.puller.stats().get(PullNumber.PAUSED)).isOne();
        assertThat(node.puller.caughtUpIndex()).isLessThan(entry.contentLsn().index());
        assertThat(node.puller.fullyCaughtUp())
                .as("a new file does not close readiness")
                .isTrue();

        node.puller.resume();
        node.run();
        node.assertHere(entry);
        assertThat(node.puller.stats().get(PullNumber.PAUSED)).isZero();
    }

    @Test
    void pausingBeforeTheFirstScanKeepsTheNodeFromBeingCaughtUp() {
        node.fetcher.has(A, CONTENT);
        node.manifest.register(PATH, CONTENT, A);
        node.puller.pause();
        node.started();
        node.advance(Duration.ofHours(1));
        assertThat(node.puller.fullyCaughtUp()).isFalse();
        node.puller.resume();
        node.run();
        assertThat(node.puller.fullyCaughtUp()).isTrue();
    }

    @Test
    void aRetryThatBecomesDueWhilePausedRunsAfterResume() {
        node.started();
        node.fetcher.once(A, ScriptedFetcher.fails(() -> new FetchException(FetchException.Kind.UNREACHABLE, "x")));
        node.fetcher.once(B, ScriptedFetcher.fails(() -> new FetchException(FetchException.Kind.UNREACHABLE, "x")));
        node.fetcher.has(A, CONTENT);
        FileEntry entry = node.manifest.register(PATH, CONTENT, A);
        node.run();
        node.puller.pause();
        node.advance(Duration.ofMinutes(5));
        assertThat(node.fetcher.asked).hasSize(2);
        node.puller.resume();
        node.run();
        node.assertHere(entry);
    }

    @Test
    void deletesAreCarriedOutWhilePullingIsPaused() {
        FileEntry entry = node.manifest.register(PATH, CONTENT, A);
        node.files.has(entry, CONTENT);
        node.started();
        node.puller.pause();
        node.manifest.delete(PATH);
        node.run();
        node.assertNotHere(PATH);
    }

    @Test
    void aFetchThatIsRunningWhenThePullerIsPausedIsStillPublished() {
        node.started();
        node.fetcher.has(A, CONTENT);
        node.fetcher.hook = node.puller::pause;
        FileEntry entry = node.manifest.register(PATH, CONTENT, A);
        node.run();
        node.assertHere(entry);
    }

    @Test
    void drainingAnIdlePullerPausesIt() throws InterruptedException {
        node.started();
        assertThat(node.puller.drain(Duration.ZERO)).isTrue();
        assertThat(node.puller.stats().get(PullNumber.PAUSED)).isOne();
    }

    @Test
    void drainingAClosedPullerSucceedsAtOnce() throws InterruptedException {
        node.started();
        node.puller.close();
        assertThat(node.puller.drain(Duration.ZERO)).isTrue();
    }

    @Test
    void aPutStopsWaitingWhenItsFileIsDeletedExcludedOrAbsentFromASnapshot() {
        List<Consumer<FakeManifest>> endings = List.of(
                manifest -> manifest.delete(PATH),
                manifest -> manifest.registerAgain(PATH, Attributes.of(Map.of("tier", "cold"))),
                manifest -> manifest.install(100, List.of()));
        for (Consumer<FakeManifest> ending : endings) {
            try (OneNode filteredNode =
                    new OneNode(settings -> settings.filter((path, attributes) -> attributes.isEmpty())).started()) {
                filteredNode.puller.pause();
                FileEntry entry = filteredNode.manifest.register(PATH, CONTENT, A);
                CompletableFuture<FileEntry> put = filteredNode.puller.awaitPut(entry);
                CompletableFuture<FileEntry> reader = filteredNode.puller.awaitLocal(PATH, entry.contentLsn());
                filteredNode.run();
                assertThat(put).isNotDone();

                ending.accept(filteredNode.manifest);
                filteredNode.run();

                assertThat(put).isCompletedWithValue(entry);
                assertThat(reader).isNotDone();
            }
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void drainingTimesOutWhileAFetchOrAPublicationIsRunning(boolean isSwitching) {
        node.started();
        node.fetcher.has(A, CONTENT);
        boolean[] drained = {true};
        Runnable drain = () -> {
            try {
                drained[0] = node.puller.drain(Duration.ofSeconds(10));
            } catch (InterruptedException e) {
                throw new IllegalStateException(e);
            }
        };
        if (isSwitching) {
            node.files.hook = method -> {
                if (method.equals("publish")) {
                    drain.run();
                }
            };
        } else {
            node.fetcher.hook = drain;
        }
        FileEntry entry = node.manifest.register(PATH, CONTENT, A);
        node.run();
        assertThat(drained[0]).as("the running pull waits for this hook").isFalse();
        node.assertHere(entry);
        assertThat(node.puller.stats().get(PullNumber.PAUSED)).isOne();
    }

    @Test
    void aListedFailureHasTheFileTheReasonAndTheTimeUntilTheNextRetry() {
        node.started();
        node.fetcher.always(B, ScriptedFetcher.fails(() -> new FetchException(FetchException.Kind.UNREACHABLE, "x")));
        FileEntry entry = node.manifest.register(PATH, CONTENT, A);
        node.run();

        List<PullFailure> failures = node.puller.failures(10);
        assertThat(failures).hasSize(1);
        assertThat(failures.get(0).version()).isEqualTo(entry.version());
        assertThat(failures.get(0).attempts()).isEqualTo(1);
        assertThat(failures.get(0).lastReason())
                .isEqualTo("no peer sent the file (a: file_not_on_peer, b: unreachable)");
        assertThat(failures.get(0).untilNextTry()).isBetween(Duration.ofMillis(250), Duration.ofMillis(500));

        node.advance(Duration.ofMinutes(2));
        assertThat(node.puller.failures(10).get(0).attempts()).isGreaterThanOrEqualTo(3);
        assertThat(node.puller.failures(0)).isEmpty();
        node.fetcher.has(A, CONTENT);
        node.puller.topologyChanged();
        node.run();
        assertThat(node.puller.failures(10)).isEmpty();
    }

    @Test
    void failuresAreListedOldestFirstUpToTheRequestedLimit() {
        node.started();
        node.candidates.clear();
        for (int i = 0; i < 20; i++) {
            node.manifest.register(FilePath.of("f" + i), CONTENT, A);
            node.advance(Duration.ofSeconds(1));
        }
        assertThat(node.puller.failures(5))
                .extracting(failure -> failure.version().path().value())
                .containsExactly("f0", "f1", "f2", "f3", "f4");
    }

    @Test
    void aFileThatDoesNotFitOnTheDiskAppearsInTheStatisticsAndFailures() {
        try (OneNode small = new OneNode(settings -> settings, new MemoryDisk(8 << 20))) {
            small.started();
            small.fetcher.has(A, CONTENT);
            small.files.fill();
            small.manifest.register(PATH, CONTENT, A);
            small.run();
            assertThat(small.puller.stats().get(PullNumber.WITHOUT_ROOM)).isEqualTo(1);
            assertThat(small.puller.failures(1).get(0).lastReason())
                    .startsWith("No room for " + CONTENT.length + " bytes");
            small.files.makeRoom();
            small.advance(Duration.ofMinutes(1));
            assertThat(small.puller.stats().get(PullNumber.WITHOUT_ROOM)).isZero();
        }
    }
}
