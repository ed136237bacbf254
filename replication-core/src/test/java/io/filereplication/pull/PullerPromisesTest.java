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

/** Promises of the puller about retries, unreadable files, a full scheduler, and filters. */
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
    void whatHasFailedIsTriedAgainWithPausesThatGrowUpToTheirCeiling() {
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
    void busyPeersMakeThePausesLongerButNeverLongerThanTheCeiling() {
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
    void aPullThatIsResumedAfterFailuresCountsThemNoMore() {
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
    void whatEveryMemberHasAnsweredNotFoundForIsNamedUntilSomebodyHasIt() {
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
    void aPeerThatCannotBeReachedMayStillHaveTheFile() {
        node.fetcher.always(B, ScriptedFetcher.fails(() -> new FetchException(FetchException.Kind.UNREACHABLE, "x")));
        node.started();
        node.manifest.register(PATH, CONTENT, A);
        node.advance(Duration.ofMinutes(5));
        assertThat(node.puller.unavailable(10)).isEmpty();
    }

    /** Peers answer <em>busy</em> while they verify their own copies. The local file may be good and is read again. */
    @Test
    void aFileThatCouldNotBeReadIsLookedAtAgainAlsoWhilePeersAreBusy() {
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
    void noPullIsForgottenWhenAWorkerFindsNoRoomInTheScheduler() {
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
    void noLaneStopsForEverWhenItFindsNoRoomInTheScheduler() {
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
    void nobodyWaitsForEverForAFileWhenTheSchedulerHasNoRoomOnce() {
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
    void aFilterThatFailsWantsEverything() {
        try (OneNode picky = new OneNode(settings -> settings.filter((path, attributes) -> {
            throw new IllegalStateException("expected by the test");
        }))) {
            picky.started();
            picky.fetcher.has(A, CONTENT);
            FileEntry entry = picky.manifest.register(PATH, CONTENT, A);
            picky.run();
            picky.assertHere(entry);
        }
    }

    @Test
    void newAttributesBeginAndEndAPullButRemoveNoPublishedFile() {
        Attributes hot = Attributes.of(Map.of("tier", "hot"));
        try (OneNode picky = new OneNode(settings -> settings.filter((path, attributes) -> attributes.equals(hot)))) {
            picky.started();
            picky.manifest.register(PATH, CONTENT, A);
            picky.manifest.registerAgain(PATH, hot);
            picky.run();
            assertThat(picky.puller.failures(1)).hasSize(1);

            picky.manifest.registerAgain(PATH, Attributes.NONE);
            assertThat(picky.puller.failures(1)).isEmpty();

            picky.fetcher.has(A, CONTENT);
            FileEntry entry = picky.manifest.registerAgain(PATH, hot);
            picky.run();
            picky.assertHere(entry);

            picky.manifest.registerAgain(PATH, Attributes.NONE);
            picky.run();
            picky.assertHere(entry);
        }
    }

    @Test
    void aPutOfWhatOthersHaveRegisteredAndIsNotWantedHereLeavesNothingBehind() {
        try (OneNode picky = new OneNode(settings -> settings.filter((path, attributes) -> false))) {
            picky.started();
            PendingFile lost = picky.files.put(PATH, CONTENT);
            FileEntry theirs = picky.manifest.register(PATH, CONTENT, A);
            FileEntry own = picky.manifest.register(FilePath.of("own"), CONTENT, SELF);
            PendingFile won = picky.files.put(own.path(), CONTENT);
            picky.run();
            assertThat(picky.puller.wants(theirs)).isFalse();
            assertThat(picky.puller.wants(own)).isTrue();
            picky.assertNotHere(PATH);
            picky.assertHere(own);
            assertThat(picky.files.kept()).hasSize(2);
            lost.close();
            won.close();
            assertThat(picky.files.kept()).as("until the link is durable").hasSize(1);
            picky.advance(Duration.ofMinutes(1));
            assertThat(picky.files.kept()).isEmpty();
            picky.assertHere(own);
        }
    }

    /** The new file is unwanted here, so no new file would ever replace the outdated copy. */
    @Test
    void anOwnFileThatOthersReplaceByAnUnwantedOneIsRemovedAndCanBeRestored() {
        try (OneNode picky = new OneNode(settings -> settings.filter((path, attributes) -> false))) {
            FileEntry own = FakeManifest.entry(PATH, CONTENT, SELF, new Lsn(0, 0));
            picky.files.has(own, CONTENT);
            picky.manifest.install(0, List.of(own));
            picky.started();
            picky.advance(Duration.ofMinutes(1));
            picky.assertHere(own);
            picky.manifest.register(PATH, content("theirs"), A);
            picky.run();
            picky.assertNotHere(PATH);
            assertThat(picky.files.files().deleted(""))
                    .extracting(DeletedFile::entry)
                    .containsExactly(own);
            assertThat(picky.heard).contains("removed " + own.version());
            assertThat(picky.fetcher.asked).isEmpty();
        }
    }

    @Test
    void aScanFindsAnOwnFileThatWasReplacedByAnUnwantedOneWhileNobodyListened() {
        try (OneNode picky = new OneNode(settings -> settings.filter((path, attributes) -> false))) {
            FileEntry own = FakeManifest.entry(PATH, CONTENT, SELF, new Lsn(0, 0));
            FileEntry theirs = FakeManifest.entry(PATH, content("theirs"), A, new Lsn(3, 0));
            picky.files.has(own, CONTENT);
            picky.manifest.install(3, List.of(theirs));
            picky.puller.start();
            picky.advance(Duration.ofMinutes(1));
            picky.assertStillThere(PATH);
            picky.openSession();
            picky.assertNotHere(PATH);
        }
    }

    @Test
    void anOwnFileStaysWhenOthersRegisterItsContentAnewOrItIsPutAgain() {
        try (OneNode picky = new OneNode(settings -> settings.filter((path, attributes) -> false))) {
            FileEntry own = FakeManifest.entry(PATH, CONTENT, SELF, new Lsn(0, 0));
            FileEntry sameAgain = FakeManifest.entry(PATH, CONTENT, A, new Lsn(3, 0));
            picky.files.has(own, CONTENT);
            picky.manifest.install(3, List.of(sameAgain));
            picky.started();
            picky.advance(Duration.ofMinutes(1));
            picky.assertStillThere(PATH);

            picky.manifest.register(PATH, content("theirs"), A);
            picky.files.put(PATH, content("mine again"));
            FileEntry mine = picky.manifest.register(PATH, content("mine again"), SELF);
            picky.advance(Duration.ofMinutes(1));
            picky.assertHere(mine);
            assertThat(picky.removed).isEmpty();
        }
    }
}
