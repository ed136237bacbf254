package io.filereplication.pull;

import static io.filereplication.pull.OneNode.A;
import static io.filereplication.pull.OneNode.B;
import static io.filereplication.pull.OneNode.PATH;
import static io.filereplication.pull.OneNode.SELF;
import static io.filereplication.pull.OneNode.content;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Attributes;
import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.fetch.FetchException;
import io.filereplication.store.PendingFile;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Tests the puller's guarantees about retries, unreadable files, a full scheduler, and filters. */
class PullerPromisesTest {
    private static final byte[] CONTENT = content("some content");
    private static final byte[] BULK = new byte[(1 << 20) + 1];

    private final OneNode node = new OneNode();

    @AfterEach
    void leavesNothingOpen() {
        node.close();
    }

    private PullFailure failure() {
        List<PullFailure> failures = node.puller.failures(2);
        assertThat(failures).hasSize(1);
        return failures.get(0);
    }

    @Test
    void aFailedPullIsRetriedWithDelaysThatGrowUpToTheMaximum() {
        node.fetcher.always(A, ScriptedFetcher.fails(() -> new FetchException(FetchException.Kind.UNREACHABLE, "x")));
        node.fetcher.always(B, ScriptedFetcher.fails(() -> new FetchException(FetchException.Kind.UNREACHABLE, "x")));
        node.started();
        node.manifest.register(PATH, CONTENT, A);
        node.run();
        Duration longest = Duration.ZERO;
        for (int i = 1; i < 20; i++) {
            Duration pause = failure().untilNextTry();
            assertThat(failure().attempts()).isEqualTo(i);
            assertThat(pause).isBetween(Duration.ofMillis(1), Duration.ofMinutes(10));
            longest = pause.compareTo(longest) > 0 ? pause : longest;
            node.advance(pause);
        }
        assertThat(longest).isGreaterThanOrEqualTo(Duration.ofMinutes(5));
        assertThat(node.count("failed")).isEqualTo(1);
    }

    @Test
    void retryDelaysAfterBusyRepliesNeverExceedTheMaximumBackoff() {
        node.fetcher.always(A, ScriptedFetcher.fails(() -> new FetchException(FetchException.Kind.BUSY, "x")));
        node.fetcher.always(B, ScriptedFetcher.fails(() -> new FetchException(FetchException.Kind.BUSY, "x")));
        node.started();
        node.manifest.register(PATH, CONTENT, A);
        node.run();
        for (int i = 0; i < 20; i++) {
            assertThat(failure().attempts()).isZero();
            assertThat(failure().untilNextTry()).isBetween(Duration.ofMillis(250), Duration.ofSeconds(30));
            node.advance(failure().untilNextTry());
        }
    }

    @Test
    void aPullThatSucceedsOnRetryIsNotListedAsFailed() {
        node.fetcher.once(A, ScriptedFetcher.fails(() -> new FetchException(FetchException.Kind.UNREACHABLE, "x")));
        node.fetcher.once(B, ScriptedFetcher.fails(() -> new FetchException(FetchException.Kind.UNREACHABLE, "x")));
        node.fetcher.has(A, CONTENT);
        node.started();
        node.manifest.register(PATH, CONTENT, A);
        node.advance(Duration.ofSeconds(1));
        assertThat(node.puller.failures(1)).isEmpty();
        assertThat(node.count("failed")).isZero();
    }

    @Test
    void aFileThatEveryMemberLacksIsListedAsUnavailableUntilOneHasIt() {
        node.started();
        FileEntry entry = node.manifest.register(PATH, CONTENT, A);
        node.run();
        assertThat(node.puller.unavailable(10)).containsExactly(entry.version());
        assertThat(node.count("unavailable")).isEqualTo(1);
        node.fetcher.has(B, CONTENT);
        node.advance(Duration.ofSeconds(1));
        node.assertHere(entry);
        assertThat(node.puller.unavailable(10)).isEmpty();
    }

    @Test
    void aFileIsNotListedAsUnavailableWhileAPeerIsUnreachable() {
        node.fetcher.always(B, ScriptedFetcher.fails(() -> new FetchException(FetchException.Kind.UNREACHABLE, "x")));
        node.started();
        node.manifest.register(PATH, CONTENT, A);
        node.advance(Duration.ofMinutes(5));
        assertThat(node.puller.unavailable(10)).isEmpty();
    }

    /** Peers answer <em>busy</em> while they verify their own copies. The local file may be good and is read again. */
    @Test
    void anUnreadableLocalFileIsReadAgainEvenWhilePeersAreBusy() {
        node.fetcher.always(A, ScriptedFetcher.fails(() -> new FetchException(FetchException.Kind.BUSY, "x")));
        node.fetcher.always(B, ScriptedFetcher.fails(() -> new FetchException(FetchException.Kind.BUSY, "x")));
        node.files.write(PATH, CONTENT);
        node.files.disk.failReads(PATH.value()::equals);
        FileEntry entry = node.manifest.register(PATH, CONTENT, A);
        node.started();
        node.advance(Duration.ofSeconds(5));
        assertThat(node.fetcher.asked).isNotEmpty();
        assertThat(node.count("missing")).isEqualTo(1);
        node.files.disk.failReads(name -> false);
        node.advance(Duration.ofMinutes(2));
        node.assertHere(entry);
    }

    /** The content of an unreadable file is unknown, so the file is missing until it has been verified. */
    @Test
    void aPublishedFileThatCannotBeReadIsPulledFromAPeer() {
        FileEntry entry = node.manifest.register(PATH, CONTENT, A);
        node.files.has(entry, CONTENT);
        node.started();
        node.files.disk.failReads(PATH.value()::equals);
        node.fetcher.has(B, CONTENT);

        assertThat(node.puller.verifySoon(entry)).isTrue();
        node.run();
        assertThat(node.puller.stats().get(PullNumber.MISSING)).isEqualTo(1);

        node.advance(Duration.ofSeconds(5));
        assertThat(node.fetcher.askedPeers()).contains(B);
        node.assertHere(entry);
        assertThat(node.puller.stats().get(PullNumber.MISSING)).isZero();
    }

    /** The scheduler can refuse any task. No running or waiting pull is lost. */
    @Test
    void noPullIsLostWhenTheSchedulerRejectsATask() {
        for (int accepted = 0; accepted < 12; accepted++) {
            try (OneNode one = new OneNode(settings -> settings)) {
                one.started();
                one.fetcher.has(A, CONTENT);
                one.fetcher.has(A, BULK);
                one.puller.pause();
                List<FileEntry> entries = new ArrayList<>();
                for (int i = 0; i < 4; i++) {
                    entries.add(one.manifest.register(FilePath.of("small" + i), CONTENT, A));
                    entries.add(one.manifest.register(FilePath.of("bulk" + i), BULK, A));
                }
                one.run();
                one.scheduler.refuseAfter(accepted);
                one.puller.resume();
                one.advance(Duration.ofSeconds(2));
                entries.forEach(one::assertHere);
            }
        }
    }

    @Test
    void removalsAndScansContinueAfterTheSchedulerRejectsATask() {
        for (int accepted = 0; accepted < 12; accepted++) {
            try (OneNode one = new OneNode(settings -> settings)) {
                one.started();
                one.fetcher.has(A, CONTENT);
                FileEntry entry = one.manifest.register(PATH, CONTENT, A);
                one.run();
                one.scheduler.refuseAfter(accepted);
                one.manifest.delete(PATH);
                one.puller.runCatchUp();
                one.advance(Duration.ofSeconds(10));
                one.assertNotHere(PATH);
                assertThat(one.count("catch_up_scans")).as("after %s", entry).isEqualTo(2);
            }
        }
    }

    @Test
    void awaitLocalCompletesEvenIfTheSchedulerRejectsATask() {
        for (int accepted = 0; accepted < 12; accepted++) {
            try (OneNode one = new OneNode(settings -> settings)) {
                one.started();
                one.fetcher.has(A, CONTENT);
                CompletableFuture<FileEntry> here = one.puller.awaitLocal(PATH, new Lsn(0, 0));
                FileEntry entry = one.manifest.register(PATH, CONTENT, A);
                one.scheduler.refuseAfter(accepted);
                one.advance(Duration.ofSeconds(2));

                assertThat(here).as("after %s", accepted).isCompletedWithValue(entry);
            }
        }
    }

    @Test
    void aFileIsPulledIfTheFilterThrows() {
        try (OneNode filteredNode = new OneNode(settings -> settings.filter((path, attributes) -> {
            throw new IllegalStateException("expected by the test");
        }))) {
            filteredNode.started();
            filteredNode.fetcher.has(A, CONTENT);
            FileEntry entry = filteredNode.manifest.register(PATH, CONTENT, A);
            filteredNode.run();
            filteredNode.assertHere(entry);
        }
    }

    @Test
    void anAttributeUpdateCanStartOrCancelAPullButNeverRemovesAPublishedFile() {
        Attributes hot = Attributes.of(Map.of("tier", "hot"));
        try (OneNode filteredNode =
                new OneNode(settings -> settings.filter((path, attributes) -> attributes.equals(hot)))) {
            filteredNode.started();
            filteredNode.manifest.register(PATH, CONTENT, A);
            filteredNode.manifest.registerAgain(PATH, hot);
            filteredNode.run();
            assertThat(filteredNode.puller.failures(1)).hasSize(1);

            filteredNode.manifest.registerAgain(PATH, Attributes.NONE);
            assertThat(filteredNode.puller.failures(1)).isEmpty();

            filteredNode.fetcher.has(A, CONTENT);
            FileEntry entry = filteredNode.manifest.registerAgain(PATH, hot);
            filteredNode.run();
            filteredNode.assertHere(entry);

            filteredNode.manifest.registerAgain(PATH, Attributes.NONE);
            filteredNode.run();
            filteredNode.assertHere(entry);
        }
    }

    @Test
    void aLocalPutIsDiscardedIfAnotherNodeRegisteredTheFileAndTheFilterExcludesIt() {
        try (OneNode filteredNode = new OneNode(settings -> settings.filter((path, attributes) -> false))) {
            filteredNode.started();
            PendingFile lost = filteredNode.files.put(PATH, CONTENT);
            FileEntry remoteEntry = filteredNode.manifest.register(PATH, CONTENT, A);
            FileEntry own = filteredNode.manifest.register(FilePath.of("own"), CONTENT, SELF);
            PendingFile won = filteredNode.files.put(own.path(), CONTENT);
            filteredNode.run();
            assertThat(filteredNode.puller.wants(remoteEntry)).isFalse();
            assertThat(filteredNode.puller.wants(own)).isTrue();
            filteredNode.assertNotHere(PATH);
            filteredNode.assertHere(own);
            assertThat(filteredNode.files.kept()).hasSize(2);
            lost.close();
            won.close();
            assertThat(filteredNode.files.kept())
                    .as("until the link is durable")
                    .hasSize(1);
            filteredNode.advance(Duration.ofMinutes(1));
            assertThat(filteredNode.files.kept()).isEmpty();
            filteredNode.assertHere(own);
        }
    }

    /** The new file is unwanted here, so no new file would ever replace the outdated copy. */
    @Test
    void aLocallyPutFileMovesToTheTrashWhenAnExcludedVersionReplacesIt() {
        try (OneNode filteredNode = new OneNode(settings -> settings.filter((path, attributes) -> false))) {
            FileEntry own = FakeManifest.entry(PATH, CONTENT, SELF, new Lsn(0, 0));
            filteredNode.files.has(own, CONTENT);
            filteredNode.manifest.install(0, List.of(own));
            filteredNode.started();
            filteredNode.advance(Duration.ofMinutes(1));
            filteredNode.assertHere(own);
            filteredNode.manifest.register(PATH, content("theirs"), A);
            filteredNode.run();
            filteredNode.assertNotHere(PATH);
            assertThat(filteredNode.files.files().deleted(""))
                    .extracting(DeletedFile::entry)
                    .containsExactly(own);
            assertThat(filteredNode.events).contains("removed " + own.version());
            assertThat(filteredNode.fetcher.asked).isEmpty();
        }
    }

    @Test
    void aScanRemovesALocallyPutFileThatAnExcludedVersionReplacedDuringDowntime() {
        try (OneNode filteredNode = new OneNode(settings -> settings.filter((path, attributes) -> false))) {
            FileEntry own = FakeManifest.entry(PATH, CONTENT, SELF, new Lsn(0, 0));
            FileEntry remoteEntry = FakeManifest.entry(PATH, content("theirs"), A, new Lsn(3, 0));
            filteredNode.files.has(own, CONTENT);
            filteredNode.manifest.install(3, List.of(remoteEntry));
            filteredNode.puller.start();
            filteredNode.advance(Duration.ofMinutes(1));
            filteredNode.assertStillThere(PATH);
            filteredNode.openSession();
            filteredNode.assertNotHere(PATH);
        }
    }

    @Test
    void aLocallyPutFileStaysDespiteTheFilterIfItIsRegisteredUnchangedOrPutAgain() {
        try (OneNode filteredNode = new OneNode(settings -> settings.filter((path, attributes) -> false))) {
            FileEntry own = FakeManifest.entry(PATH, CONTENT, SELF, new Lsn(0, 0));
            FileEntry sameAgain = FakeManifest.entry(PATH, CONTENT, A, new Lsn(3, 0));
            filteredNode.files.has(own, CONTENT);
            filteredNode.manifest.install(3, List.of(sameAgain));
            filteredNode.started();
            filteredNode.advance(Duration.ofMinutes(1));
            filteredNode.assertStillThere(PATH);

            filteredNode.manifest.register(PATH, content("theirs"), A);
            filteredNode.files.put(PATH, content("mine again"));
            FileEntry mine = filteredNode.manifest.register(PATH, content("mine again"), SELF);
            filteredNode.advance(Duration.ofMinutes(1));
            filteredNode.assertHere(mine);
            assertThat(filteredNode.removed).isEmpty();
        }
    }
}
