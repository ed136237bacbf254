package io.filereplication.pull;

import static io.filereplication.pull.OneNode.A;
import static io.filereplication.pull.OneNode.content;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;

/** The log is more paths ahead of the disk than {@link PendingChanges} may hold. */
class PullerBacklogTest {
    private static final int CHANGE_PATHS = 10_000;
    /** The last of these changes finds too many paths waiting. */
    private static final int CHANGES = ScanPass.MAX_CHANGING / CHANGE_PATHS + 2;

    private static final byte[] ROWS = content("rows");
    private static final Duration SETTLED = Duration.ofSeconds(20);

    @AutoClose
    private final OneNode node = new OneNode().started();

    private List<FileEntry> publish(Stream<String> paths) {
        node.fetcher.has(A, ROWS);
        List<FileEntry> entries = node.manifest.change(paths.toList(), ROWS, A, List.of());
        node.run();
        return entries;
    }

    /** Returns one file for each change of {@link #deleteFasterThanTheDisk}. */
    private List<FileEntry> publishOldFiles() {
        return publish(IntStream.range(0, CHANGES).mapToObj(change -> "old/" + change));
    }

    private static Stream<String> paths(int change) {
        return IntStream.range(1, CHANGE_PATHS).mapToObj(i -> "many/" + change + "/" + i);
    }

    /** Each change deletes one of {@code files}. To save time, its other paths exist only in the manifest. */
    private void deleteFasterThanTheDisk(List<FileEntry> files) {
        for (int change = 0; change < files.size(); change++) {
            List<FilePath> deleted =
                    new ArrayList<>(paths(change).map(FilePath::of).toList());
            deleted.forEach(path -> node.manifest.register(FakeManifest.entry(path, ROWS, A, new Lsn(0, 0))));
            deleted.add(files.get(change).path());
            node.manifest.change(List.of(), ROWS, A, deleted);
        }
    }

    @Test
    void aMassDeleteLeavesTheNodeReadyAndItsFilesReachTheTrash() {
        List<FileEntry> old = publishOldFiles();
        List<Boolean> seenAsWhole = new ArrayList<>();
        node.files
                .files()
                .watchSwitches(
                        effect -> effect.removed().forEach(file -> seenAsWhole.add(node.puller.showsWholeChanges())));

        deleteFasterThanTheDisk(old);
        assertThat(node.puller.fullyCaughtUp()).isTrue();
        node.advance(SETTLED);

        assertThat(node.events).doesNotContain("ready false");
        old.forEach(file -> node.assertNotHere(file.path()));
        assertThat(node.files.files().deleted("").map(DeletedFile::entry)).containsExactlyInAnyOrderElementsOf(old);
        assertThat(seenAsWhole).hasSameSizeAs(old).containsOnly(false);
        assertThat(node.puller.showsWholeChanges()).isTrue();
    }

    @Test
    void aPutDoesNotWaitForAScanDuringAMassDelete() {
        deleteFasterThanTheDisk(publishOldFiles());
        FileEntry single = node.manifest.register(FilePath.of("single"), ROWS, A);
        List<Integer> removedBefore = new ArrayList<>();
        node.files.files().watchSwitches(effect -> {
            if (effect.published().contains(single)) {
                removedBefore.add(node.removed.size());
            }
        });

        node.advance(SETTLED);

        assertThat(removedBefore)
                .singleElement()
                .satisfies(count -> assertThat(count).isLessThan(CHANGES / 2));
    }

    @Test
    void aCallerIsSlowedOnlyWhileItsDeleteWaitsInALargeBacklog() {
        List<FileEntry> old = publishOldFiles();
        deleteFasterThanTheDisk(old.subList(0, 2));
        assertThat(node.puller.awaitBacklog(old.get(1).path())).isDone();
        node.run();

        deleteFasterThanTheDisk(old.subList(2, 5));
        assertThat(node.puller.awaitBacklog(FilePath.of("other"))).isDone();
        CompletableFuture<Void> slowed = node.puller.awaitBacklog(old.get(4).path());
        assertThat(slowed).isNotDone();

        node.advance(Duration.ofMillis(20));
        assertThat(slowed).isCompleted();
    }

    @Test
    void aCallerIsSlowedForFiveSecondsIfTheDiskRemovesNothing() {
        List<FileEntry> old = publishOldFiles();
        node.files.disk.block(name -> name.startsWith("old/"));
        deleteFasterThanTheDisk(old.subList(0, 3));

        CompletableFuture<Void> slowed = node.puller.awaitBacklog(old.get(2).path());
        node.advance(Duration.ofMillis(4_900));
        assertThat(slowed).isNotDone();

        node.advance(Duration.ofMillis(200));
        assertThat(slowed).isCompleted();
    }

    @Test
    void aChangeWithNewFilesStaysAtomicDuringAMassDelete() {
        List<FileEntry> old = publishOldFiles();
        FileEntry input = publish(Stream.of("input")).get(0);
        node.fetcher.has(A, content("merged"));
        node.fetcher.withheld.add(FilePath.of("merged"));
        FileEntry merged = node.manifest
                .change(List.of("merged"), content("merged"), A, List.of(input.path()))
                .get(0);

        deleteFasterThanTheDisk(old);
        node.advance(ScanPass.CATCH_UP_CHANGE_TIMEOUT.multipliedBy(2));
        node.assertHere(input);

        node.fetcher.withheld.clear();
        node.puller.runCatchUp();
        node.run();
        node.assertHere(merged);
        assertThat(node.switches).endsWith("+[merged] -[input]");
    }

    @Test
    void aPausedNodeStaysReadyAndForgetsItsChangesWhenTooManyFilesAreMissing() {
        node.puller.pause();

        for (int change = 0; change < CHANGES; change++) {
            node.manifest.change(paths(change).toList(), ROWS, A, List.of());
        }
        node.run();

        assertThat(node.puller.fullyCaughtUp()).isTrue();
        assertThat(node.puller.showsWholeChanges()).isFalse();
        assertThat(node.puller.parts.changes().size()).isLessThan(CHANGE_PATHS);
    }

    @Test
    void aChangeThatIsGivenUpWithinItsOwnLogEntryDoesNotCountAsWhole() {
        List<FileEntry> old = publishOldFiles();
        node.puller.pause();
        deleteFasterThanTheDisk(old.subList(0, 3));
        List<String> many =
                IntStream.range(0, 4 * CHANGE_PATHS).mapToObj(i -> "new/" + i).toList();
        List<FileEntry> first = new ArrayList<>();
        var _ = node.manifest.show(many, ROWS, A, List.of(), first);
        Runnable second = node.manifest.show(List.of("x", "y"), ROWS, A, List.of(), new ArrayList<>());

        node.puller.changed(first.get(0).lsn(), first, List.of());
        second.run();
        node.advance(SETTLED);

        assertThat(node.puller.showsWholeChanges()).isFalse();
    }
}
