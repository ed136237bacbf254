package io.filereplication.pull;

import static io.filereplication.pull.OneNode.A;
import static io.filereplication.pull.OneNode.content;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.StorageException;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.disk.Names;
import io.filereplication.store.PullStore;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Readers see each change of several paths as a whole or not at all. */
class PullerChangesTest {
    private static final FilePath MERGED = FilePath.of("merged");
    private static final FilePath INDEX = FilePath.of("index");
    private static final FilePath LATEST = FilePath.of("latest");
    private static final Duration LONG_ENOUGH = Duration.ofMinutes(30);
    private static final int SMALL_DISK = 8 << 20;

    private final OneNode node = new OneNode().started();

    @AfterEach
    void leavesNothingOpen() {
        node.close();
    }

    private static List<FileEntry> change(OneNode target, String text, List<FilePath> puts, FilePath... deletes) {
        target.fetcher.has(A, content(text));
        return target.manifest.change(puts.stream().map(FilePath::value).toList(), content(text), A, List.of(deletes));
    }

    private List<FileEntry> change(String text, List<FilePath> puts, FilePath... deletes) {
        List<FileEntry> entries = change(node, text, puts, deletes);
        node.run();
        return entries;
    }

    private void arrives(FilePath path) {
        node.fetcher.withheld.remove(path);
        node.advance(LONG_ENOUGH);
    }

    @Test
    void aChangeWhoseLastFileArrivesDuringARemovalIsPublishedWithoutAScan() {
        change("rows", List.of(INDEX, LATEST));
        List<FileEntry> again = new ArrayList<>();
        node.files.hook = method -> {
            if (method.equals("remove") && again.isEmpty()) {
                node.fetcher.withheld.add(MERGED);
                again.addAll(change("rows", List.of(MERGED, INDEX)));
                arrivesAtNextSync(MERGED);
            }
        };

        node.manifest.delete(INDEX);
        node.manifest.delete(LATEST);
        node.advance(Duration.ofSeconds(5));

        assertThat(again).hasSize(2).allSatisfy(node::assertHere);
        node.assertNotHere(LATEST);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void readersAndPutsWaitWhileAnEarlierChangeCanStillReplaceOrRemoveTheFile(boolean removes) {
        FilePath slow = FilePath.of("slow");
        change("first", List.of(LATEST));
        node.fetcher.withheld.addAll(List.of(INDEX, slow));
        if (removes) {
            change("second", List.of(INDEX), LATEST);
        } else {
            change("second", List.of(INDEX, LATEST));
        }
        FileEntry again = change("first", List.of(LATEST, slow)).get(0);

        List<CompletableFuture<FileEntry>> waits =
                List.of(node.puller.awaitLocal(LATEST, again.contentLsn()), node.puller.awaitPut(again));
        node.puller.runCatchUp();
        node.run();

        assertThat(waits).noneMatch(CompletableFuture::isDone);
        arrives(INDEX);
        assertThat(node.files.read(LATEST)).isEqualTo(removes ? null : content("second"));
        assertThat(waits).noneMatch(CompletableFuture::isDone);
        arrives(slow);
        assertThat(waits).allSatisfy(wait -> assertThat(wait).isCompletedWithValue(again));
        node.assertHere(again);
    }

    @Test
    void awaitLocalEndsWhenTheEarlierChangeIsSkipped() {
        FilePath slow = FilePath.of("slow");
        change("first", List.of(LATEST));
        node.fetcher.withheld.addAll(List.of(LATEST, slow));
        change("second", List.of(INDEX, LATEST));
        FileEntry again = change(node, "first", List.of(LATEST, slow)).get(0);
        CompletableFuture<FileEntry> local = node.puller.awaitLocal(LATEST, again.contentLsn());

        node.advance(LONG_ENOUGH);

        assertThat(local).isCompletedWithValue(again);
        node.assertHere(again);
        node.assertNotHere(slow);
    }

    @Test
    void awaitLocalDoesNotWaitForAChangeThatLeavesTheFileAsItIs() {
        change("first", List.of(LATEST));
        node.fetcher.withheld.add(INDEX);
        FileEntry again = change("first", List.of(LATEST, INDEX)).get(0);

        CompletableFuture<FileEntry> local = node.puller.awaitLocal(LATEST, again.contentLsn());
        node.run();

        assertThat(local).isCompletedWithValue(again);
    }

    @Test
    void aPutDoesNotWaitUntilALaterChangeIsApplied() {
        node.fetcher.has(A, content("single"));
        FileEntry single = node.manifest.register(MERGED, content("single"), A);

        meetsAChange("publish", Duration.ZERO, () -> node.assertHere(single));
    }

    /** During a mass delete, the manifest is nearly always applying a change. */
    @Test
    void aPutWaitsForOneSwitchOfAMassDelete() {
        List<FilePath> old =
                IntStream.range(0, 10).mapToObj(i -> FilePath.of("old/" + i)).toList();
        change("rows", old);
        node.switches.clear();

        node.files.put(MERGED, content("single"));
        node.manifest.register(MERGED, content("single"), OneNode.SELF);
        for (int i = 0; i < 8; i += 2) {
            change(node, "", List.of(), old.get(i), old.get(i + 1));
        }
        var _ = node.manifest.show(List.of(), content(""), A, old.subList(8, 10), new ArrayList<>());
        node.run();

        assertThat(node.switches.subList(0, 2)).contains("+[merged] -[]");
    }

    @Test
    void aFileOfTheChangeThatIsBeingAppliedIsNotPublishedAlone() {
        node.fetcher.has(A, content("rows"));
        List<FileEntry> entries = new ArrayList<>();
        Runnable announcement =
                node.manifest.show(List.of(INDEX.value(), LATEST.value()), content("rows"), A, List.of(), entries);

        node.puller.enqueue(entries.get(0));
        node.advance(Duration.ofMillis(30));
        assertThat(node.files.files().publish(entries.subList(0, 1)).files())
                .extracting(PullStore.Outcome::result)
                .containsExactly(PullStore.Result.MID_CHANGE);

        announcement.run();
        node.advance(Duration.ofMillis(1));
        assertThat(node.switches).containsExactly("+[index, latest] -[]");
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 30, 5_000})
    void aRemovalWaitsOnlyUntilAChangeOfOtherPathsIsApplied(int changeMillis) {
        change("single", List.of(MERGED));
        node.manifest.delete(MERGED);

        meetsAChange("remove", Duration.ofMillis(changeMillis), () -> node.assertStillThere(MERGED));

        node.assertNotHere(MERGED);
    }

    /** Begins to apply a change just before this step of the store, and returns one millisecond after its end. */
    private void meetsAChange(String step, Duration applying, Runnable meanwhile) {
        node.fetcher.withheld.addAll(List.of(INDEX, LATEST));
        List<Runnable> announcements = new ArrayList<>();
        node.files.hook = method -> {
            if (method.equals(step)) {
                announcements.add(node.manifest.show(
                        List.of(INDEX.value(), LATEST.value()), content("rows"), A, List.of(), new ArrayList<>()));
            }
        };
        node.advance(applying);
        meanwhile.run();
        node.files.hook = method -> {};
        assertThat(announcements).as("tries during the change").hasSize(1);
        announcements.get(0).run();
        node.advance(Duration.ofMillis(1));
    }

    /** Lets the file arrive in the middle of a switch. */
    private void arrivesAtNextSync(FilePath path) {
        node.files.disk.watch(new MemoryDisk.Watcher() {
            @Override
            public void changed(MemoryDisk disk) {}

            @Override
            public void syncs(MemoryDisk disk) {
                disk.watch(null);
                node.fetcher.withheld.remove(path);
                node.advance(Duration.ofSeconds(2));
            }
        });
    }

    @Test
    void aFileReportedAsCorruptDuringItsPublicationIsRepairedWithoutAScan() throws Exception {
        change("old", List.of(LATEST));
        List<FileEntry> entries = change(node, "rows", List.of(MERGED, INDEX), LATEST);
        FileEntry damaged = entries.get(1);
        FutureTask<Boolean> corruptionReport = new FutureTask<>(() -> {
            node.files.files().doubt(damaged.path(), damaged.sha256());
            return true;
        });
        node.before("delete latest", () -> {
            node.files.disk.rot(Names.inKept(Names.of(damaged)), 0);
            Thread peer = new Thread(corruptionReport);
            peer.start();
            await().atMost(1, TimeUnit.MINUTES).until(() -> peer.getState() == Thread.State.WAITING);
        });
        node.advance(Duration.ofSeconds(5));
        corruptionReport.get(1, TimeUnit.MINUTES);

        assertThat(node.files.read(INDEX)).isEqualTo(content("rows"));
        // The corruption report may get the lock only after the repair, and so mark the repaired file. The file server
        // calls verifySoon after each report, so the test does too.
        assertThat(node.puller.verifySoon(damaged)).isTrue();
        node.run();
        entries.forEach(node::assertHere);
        node.assertNotHere(LATEST);
    }

    @Test
    void publishingAChangeAndRemovingAFileAreReportedAsWorkInProgress() {
        List<Long> seen = new ArrayList<>();
        node.files.hook = method -> {
            if (method.equals("change") || method.equals("remove")) {
                seen.add(node.puller.switching());
            }
        };

        change("rows", List.of(INDEX, LATEST));
        node.manifest.delete(INDEX);
        node.run();

        assertThat(seen).hasSize(2).doesNotContain(0L);
        assertThat(node.puller.switching()).isZero();
    }

    @Test
    void theOldFilesStayUntilAllNewFilesOfTheChangeAreComplete() {
        FileEntry one = change("rows 1", List.of(FilePath.of("1"))).get(0);
        FileEntry two = change("rows 2", List.of(FilePath.of("2"))).get(0);
        node.fetcher.withheld.add(INDEX);

        List<FileEntry> merged = change("rows 1 and 2", List.of(MERGED, INDEX), one.path(), two.path());
        node.assertHere(one);
        node.assertHere(two);
        node.assertNotHere(MERGED);
        assertThat(node.puller.unavailable(10)).containsExactly(merged.get(1).version());

        node.events.clear();
        arrives(INDEX);
        merged.forEach(node::assertHere);
        assertThat(node.switches).containsExactly("+[1] -[]", "+[2] -[]", "+[index, merged] -[1, 2]");
        assertThat(node.events)
                .containsExactly(
                        "removed " + one.version(),
                        "removed " + two.version(),
                        "published " + merged.get(0).version(),
                        "published " + merged.get(1).version());
    }

    @Test
    void aPathThatEveryChangeRewritesDoesNotStarve() {
        node.fetcher.withheld.addAll(List.of(MERGED, INDEX));
        FileEntry first = change("first", List.of(MERGED, LATEST)).get(1);
        FileEntry second = change("second", List.of(INDEX, LATEST)).get(1);
        node.assertNotHere(LATEST);

        arrives(MERGED);
        node.assertHere(first);
        node.assertNotHere(INDEX);
        arrives(INDEX);
        node.assertHere(second);
    }

    @Test
    void aFileThatALaterChangeDeletesBeforeItArrivesIsNeverPublished() {
        FileEntry one = change("rows", List.of(FilePath.of("1"))).get(0);
        node.fetcher.withheld.add(MERGED);
        change("merged", List.of(MERGED), one.path());
        node.assertHere(one);

        FileEntry again = change("merged again", List.of(INDEX), MERGED).get(0);
        node.assertHere(again);
        node.assertNotHere(one.path());
        assertThat(node.events).noneMatch(event -> event.contains(MERGED.value()));
    }

    @Test
    void aFileIsNoLongerListedAsUnavailableOnceItIsDeletedOrReplaced() {
        node.fetcher.withheld.addAll(List.of(MERGED, INDEX));
        change("lost", List.of(MERGED, INDEX));
        node.advance(Duration.ofHours(1));
        assertThat(node.puller.unavailable(10)).hasSize(2);

        node.fetcher.withheld.remove(INDEX);
        change("again", List.of(INDEX), MERGED);

        assertThat(node.puller.unavailable(10)).isEmpty();
    }

    /** A copy that waits for the rest of its change is in doubt, and is verified again. */
    @Test
    void aSuspectFileThatWaitsForTheRestOfItsChangeIsVerifiedAndPublished() throws StorageException {
        node.fetcher.withheld.add(INDEX);
        List<FileEntry> files = change("new", List.of(MERGED, INDEX));
        node.files.files().doubt(MERGED, files.get(0).sha256());
        node.puller.verifySoon(files.get(0));

        arrives(INDEX);
        files.forEach(node::assertHere);
    }

    /** An operator frees disk space while a change waits for its last file. */
    @Test
    void aChangeIsNotPartlyPublishedIfOneOfItsFetchedFilesVanishesFromDisk() throws StorageException {
        FileEntry old = change("rows", List.of(FilePath.of("1"))).get(0);
        node.fetcher.withheld.add(INDEX);
        List<FileEntry> files = change("merged", List.of(MERGED, INDEX), old.path());
        node.files.disk.delete(".filereplication/kept/" + node.files.kept().get(0));
        node.fetcher.withheld.add(MERGED);

        arrives(INDEX);
        node.assertHere(old);
        node.assertNotHere(INDEX);

        arrives(MERGED);
        files.forEach(node::assertHere);
        node.assertNotHere(old.path());
    }

    @Test
    void anUnexpectedExceptionLosesNoChangeAndDelaysNoOtherFile() {
        node.files.hook = step -> {
            if (step.equals("change")) {
                throw new IllegalStateException("expected by the test");
            }
        };
        List<FileEntry> files = change("new", List.of(MERGED, INDEX));
        node.assertHere(change("alone", List.of(LATEST)).get(0));

        node.files.hook = step -> {};
        node.advance(Duration.ofSeconds(2));
        files.forEach(node::assertHere);
    }

    private void block(String prefix) {
        node.files.disk.block(name -> name.startsWith(prefix));
    }

    /** A symbolic link below the storage root is one way to block a path. */
    @Test
    void anUnwritablePathBlocksOnlyTheChangeThatContainsIt() {
        block("link/");
        List<FileEntry> blocked = change("1", List.of(FilePath.of("link/a"), FilePath.of("b")));
        List<FileEntry> others = change("2", List.of(MERGED, INDEX));
        others.forEach(node::assertHere);
        node.assertNotHere(FilePath.of("b"));

        node.advance(LONG_ENOUGH);
        node.assertNotHere(FilePath.of("b"));
        assertThat(node.puller.fullyCaughtUp()).isFalse();
        assertThat(node.puller.showsWholeChanges()).isTrue();
        assertThat(node.count("blocked")).isEqualTo(1);
        assertThat(node.puller.failures(10)).singleElement().satisfies(failure -> {
            assertThat(failure.version().path()).isEqualTo(FilePath.of("link/a"));
            assertThat(failure.lastReason()).contains("A link blocks link/a");
        });

        block("nothing");
        node.advance(Duration.ofSeconds(2));
        blocked.forEach(node::assertHere);
        assertThat(node.puller.fullyCaughtUp()).isTrue();
        assertThat(node.count("blocked")).isZero();
    }

    @Test
    void aChangeIsPublishedWhenALaterChangeDeletesItsBlockedPath() {
        block("link/");
        FileEntry other =
                change("1", List.of(FilePath.of("b"), FilePath.of("link/a"))).get(0);
        node.advance(LONG_ENOUGH);
        node.assertNotHere(other.path());

        change("2", List.of(LATEST), FilePath.of("link/a"));
        node.advance(Duration.ofSeconds(2));
        node.assertHere(other);
        node.assertStillThere(LATEST);
        assertThat(node.puller.fullyCaughtUp()).isTrue();
    }

    /** A removal fails, for example, if the directory has no write permission. */
    @Test
    void aChangeIsNotPartlyPublishedIfItCannotRemoveAFile() {
        FileEntry old = change("1", List.of(FilePath.of("locked/a"))).get(0);
        block("locked/");
        FileEntry merged = change("2", List.of(MERGED), old.path()).get(0);
        node.advance(LONG_ENOUGH);
        node.assertHere(old);
        node.assertNotHere(MERGED);
        assertThat(node.puller.fullyCaughtUp()).isFalse();

        block("nothing");
        node.advance(Duration.ofSeconds(2));
        node.assertHere(merged);
        node.assertNotHere(old.path());
        assertThat(node.puller.fullyCaughtUp()).isTrue();
    }

    @Test
    void aNodeIsNotReadyWhileTheOnlyPathOfAChangeIsBlocked() {
        block("link");
        FileEntry file = change("1", List.of(FilePath.of("link"))).get(0);
        node.advance(LONG_ENOUGH);
        assertThat(node.puller.fullyCaughtUp()).isFalse();
        assertThat(node.count("blocked")).isEqualTo(1);

        block("nothing");
        node.advance(LONG_ENOUGH);
        node.assertHere(file);
        assertThat(node.puller.fullyCaughtUp()).isTrue();
    }

    /**
     * After a start, all missed changes are treated as one. If a path is blocked, the other files are published after a
     * minute.
     */
    @Test
    void catchUpPublishesTheOtherFilesAfterATimeoutIfOnePathIsUnwritable() {
        FileEntry one = change("1", List.of(FilePath.of("1"))).get(0);
        try (OneNode restarted = node.restarted(settings -> settings)) {
            restarted.files.disk.block(name -> name.equals("index"));
            FileEntry merged =
                    change(restarted, "2", List.of(MERGED, INDEX), one.path()).get(0);
            restarted.started();
            change(restarted, "3", List.of(INDEX, LATEST));
            restarted.run();
            restarted.assertHere(one);
            restarted.advance(ScanPass.CATCH_UP_CHANGE_TIMEOUT);
            restarted.assertHere(merged);
            restarted.assertStillThere(LATEST);
            restarted.assertNotHere(INDEX);
            assertThat(restarted.puller.fullyCaughtUp()).isFalse();
        }
    }

    /** Restarts a node that missed the merge of two files and a new index. No peer can send the index yet. */
    private OneNode restartAfterMissedMerge(FileEntry one, FileEntry two) {
        OneNode restarted = node.restarted(settings -> settings);
        restarted.fetcher.withheld.add(INDEX);
        change(restarted, "rows 1 and 2", List.of(MERGED, INDEX), one.path(), two.path());
        return restarted;
    }

    @Test
    void afterARestartTheOldFilesStayUntilAllNewFilesAreComplete() {
        FileEntry one = change("rows 1", List.of(FilePath.of("1"))).get(0);
        FileEntry two = change("rows 2", List.of(FilePath.of("2"))).get(0);
        try (OneNode restarted = restartAfterMissedMerge(one, two).started()) {
            restarted.advance(ScanPass.CATCH_UP_CHANGE_TIMEOUT.dividedBy(2));
            restarted.assertHere(one);
            restarted.assertHere(two);
            restarted.assertNotHere(MERGED);
            assertThat(restarted.puller.fullyCaughtUp()).isFalse();
            assertThat(restarted.puller.showsWholeChanges()).isFalse();

            restarted.fetcher.withheld.clear();
            restarted.puller.runCatchUp();
            restarted.run();
            restarted.assertStillThere(MERGED);
            restarted.assertStillThere(INDEX);
            restarted.assertNotHere(one.path());
            restarted.assertNotHere(two.path());
            assertThat(restarted.puller.fullyCaughtUp()).isTrue();
            assertThat(restarted.puller.showsWholeChanges()).isTrue();
            assertThat(restarted.switches).containsExactly("+[index, merged] -[1, 2]");
        }
    }

    /**
     * A change is visible in the manifest before the puller is notified. Here, a scan sees only a part of the change,
     * and ends before the notification.
     */
    @Test
    void aChangeStaysAtomicEvenIfAScanSeesItHalfApplied() {
        FileEntry one = change("rows 1", List.of(FilePath.of("1"))).get(0);
        FileEntry two = change("rows 2", List.of(FilePath.of("2"))).get(0);
        try (OneNode restarted = node.restarted(settings -> settings)) {
            restarted.fetcher.has(A, content("rows 1 and 2"));
            List<FileEntry> merged = new ArrayList<>();
            List<Runnable> announcements = new ArrayList<>();
            restarted.manifest.onGet(path -> {
                if (path.equals(one.path()) && announcements.isEmpty()) {
                    announcements.add(restarted.manifest.show(
                            List.of(MERGED.value()),
                            content("rows 1 and 2"),
                            A,
                            List.of(one.path(), two.path()),
                            merged));
                }
            });
            restarted.started();
            restarted.assertHere(one);
            restarted.assertHere(two);
            restarted.assertNotHere(MERGED);

            announcements.forEach(Runnable::run);
            restarted.advance(LONG_ENOUGH);
            restarted.assertHere(merged.get(0));
            restarted.assertNotHere(one.path());
            restarted.assertNotHere(two.path());
        }
    }

    @Test
    void afterAnInstalledSnapshotTheOldFilesStayUntilAllNewFilesAreComplete() {
        FileEntry one = change("rows", List.of(FilePath.of("1"))).get(0);
        FileEntry merged = FakeManifest.entry(MERGED, content("merged"), A, new Lsn(7, 0));
        FileEntry index = FakeManifest.entry(INDEX, content("index"), A, new Lsn(7, 1));
        node.fetcher.has(A, content("merged"));
        node.fetcher.has(A, content("index"));
        node.fetcher.withheld.add(INDEX);
        node.manifest.install(9, List.of(merged, index));
        node.run();
        node.assertHere(one);
        node.assertNotHere(MERGED);

        node.fetcher.withheld.clear();
        node.puller.runCatchUp();
        node.run();
        node.assertHere(merged);
        node.assertHere(index);
        node.assertNotHere(one.path());
        assertThat(node.switches).containsExactly("+[1] -[]", "+[index, merged] -[1]");
    }

    @Test
    void aChangeThatOnlyDeletesFilesCausesOneEvent() {
        change("rows", List.of(MERGED, INDEX, LATEST));
        node.switches.clear();

        change("", List.of(), MERGED, INDEX);
        change("", List.of(), LATEST);

        assertThat(node.switches).containsExactly("+[] -[index, merged]", "+[] -[latest]");
    }

    @Test
    void eventsOmitExcludedAndHiddenFiles() {
        FilePath hidden = FilePath.of(FilePath.HIDDEN_PREFIX + "part");
        try (OneNode filteredNode =
                new OneNode(settings -> settings.filter((path, attributes) -> !path.equals(INDEX))).started()) {
            change(filteredNode, "rows", List.of(MERGED, INDEX, LATEST, hidden));
            filteredNode.run();
            change(filteredNode, "", List.of(), INDEX, hidden);
            filteredNode.run();

            assertThat(filteredNode.switches).containsExactly("+[latest, merged] -[]");
        }
    }

    @Test
    void filesArePublishedOneByOneAfterTheAtomicCatchUpTimesOut() {
        FileEntry one = change("rows 1", List.of(FilePath.of("1"))).get(0);
        FileEntry two = change("rows 2", List.of(FilePath.of("2"))).get(0);
        try (OneNode restarted = restartAfterMissedMerge(one, two).started()) {
            restarted.advance(ScanPass.CATCH_UP_CHANGE_TIMEOUT);
            restarted.assertStillThere(MERGED);
            restarted.assertNotHere(INDEX);
            restarted.assertNotHere(one.path());
        }
    }

    @Test
    void oldFilesAreRemovedFirstIfTheDiskCannotHoldBothOldAndNewFiles() {
        try (OneNode full = new OneNode(settings -> settings, new MemoryDisk(SMALL_DISK)).started()) {
            String half = "x".repeat(SMALL_DISK / 2);
            change(full, half + "1", List.of(FilePath.of("1")));
            full.run();
            FileEntry merged =
                    change(full, half + "2", List.of(MERGED), FilePath.of("1")).get(0);
            full.run();
            full.assertStillThere(FilePath.of("1"));
            assertThat(full.puller.showsWholeChanges()).isTrue();

            full.fetcher.withheld.add(MERGED);
            full.advance(LONG_ENOUGH);
            full.assertNotHere(FilePath.of("1"));
            assertThat(full.puller.showsWholeChanges()).isFalse();

            full.fetcher.withheld.clear();
            full.advance(LONG_ENOUGH);
            full.assertHere(merged);
            assertThat(full.puller.showsWholeChanges()).isTrue();
            full.assertNotHere(FilePath.of("1"));
        }
    }
}
