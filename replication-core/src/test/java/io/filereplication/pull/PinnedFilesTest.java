package io.filereplication.pull;

import static io.filereplication.pull.OneNode.A;
import static io.filereplication.pull.OneNode.PATH;
import static io.filereplication.pull.OneNode.content;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FileEntry;
import io.filereplication.StorageException;
import io.filereplication.disk.Names;
import io.filereplication.store.FileSource.Opening;
import io.filereplication.store.PendingFile;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** The files that a view has pinned are fetched and kept, even if the log replaces or deletes them. */
class PinnedFilesTest {
    private final OneNode node = new OneNode().started();
    private int versions;

    @AfterEach
    void leavesNothingOpen() {
        node.close();
    }

    private FileEntry rewrite() {
        byte[] bytes = content("version " + ++versions);
        node.fetcher.has(A, bytes);
        return node.manifest.register(PATH, bytes, A);
    }

    @Test
    void aPinnedVersionIsFetchedEvenIfItsPathIsRewrittenDuringEveryFetch() {
        FileEntry first = rewrite();
        rewrite(); // before the fetch begins, so that only the pin needs the first version
        try (PinnedFiles pinned = node.puller.pin(List.of(first))) {
            node.fetcher.hook = () -> {
                if (versions < 20) {
                    rewrite();
                }
            };
            assertThat(pinned.firstMissing()).isEqualTo(first);
            assertThat(pinned.fetchMissing()).isTrue();
            node.run();

            assertThat(pinned.firstMissing()).isNull();
            assertThat(node.events).doesNotContain("published " + first.version());
        }
    }

    @Test
    void aVersionThatWasDeletedBeforeItWasPinnedIsFetchedAndNotPublished() {
        FileEntry first = rewrite();
        node.manifest.delete(PATH);
        try (PinnedFiles pinned = node.puller.pin(List.of(first))) {
            assertThat(pinned.firstMissing()).isEqualTo(first);
            assertThat(pinned.fetchMissing()).isTrue();
            node.run();

            assertThat(pinned.firstMissing()).isNull();
            node.assertNotHere(PATH);
        }
    }

    /** Begins a registration in place, during which a view fetches the {@code old} version. */
    private PendingFile placeBesideAViewOf(FileEntry old) throws Exception {
        node.run();
        node.files.write(PATH, content("placed"));
        PendingFile placed = node.files.files().keepPlaced(PATH);
        try (PinnedFiles pinned = node.puller.pin(List.of(old))) {
            assertThat(pinned.firstMissing()).isEqualTo(old);
            assertThat(pinned.fetchMissing()).isTrue();
            node.advance(Duration.ofSeconds(5));
            assertThat(pinned.firstMissing()).isNull();
        }
        return placed;
    }

    @Test
    void fetchingAnOldVersionForAViewDoesNotOverwriteAFileBeingRegisteredInPlace() throws Exception {
        try (var _ = placeBesideAViewOf(rewrite())) {
            assertThat(node.files.read(PATH)).isEqualTo(content("placed"));
            node.fetcher.has(A, content("placed"));
            List<FileEntry> placed =
                    node.manifest.change(List.of(PATH.value(), "second"), content("placed"), OneNode.SELF, List.of());
            node.run();
            placed.forEach(node::assertHere);
        }
        assertThat(node.files.disk.list(Names.KEPT)).noneMatch(name -> name.startsWith(Names.FOREIGN));
        assertThat(node.count("missing")).isZero();
    }

    @Test
    void theRepairOfAnOverwrittenFileIsDelayedSoThatTheApplicationCanRegisterIt() throws Exception {
        FileEntry old = rewrite();
        node.run();
        node.files.write(PATH, content("placed"));

        assertThat(node.puller.verifySoon(old))
                .isTrue(); // a request from a lagging peer for the old version causes this call
        node.advance(Duration.ofSeconds(9));
        assertThat(node.files.read(PATH)).isEqualTo(content("placed"));
        assertThat(node.files.files().open(PATH, old.sha256(), old.sizeBytes()))
                .as("readers do not wait for the path")
                .isInstanceOfSatisfying(
                        Opening.Opened.class, opened -> opened.file().close());

        node.advance(Duration.ofMinutes(1));
        node.assertHere(old);
    }

    @Test
    void aPathIsRepairedAfterItsRegistrationInPlaceWasAbandoned() throws Exception {
        FileEntry old = rewrite();
        placeBesideAViewOf(old).close();
        node.advance(Duration.ofMinutes(1));

        node.assertHere(old);
    }

    @Test
    void aNodeWithoutPeersStopsTryingToFetchAPinnedVersionThatWasReplaced() {
        node.resolver = path -> List.of();
        try (PinnedFiles pinned = node.puller.pin(List.of(rewrite()))) {
            rewrite();
            assertThat(pinned.fetchMissing()).isTrue();
            node.advance(Duration.ofMinutes(1));

            assertThat(pinned.fetchMissing()).isFalse();
        }
    }

    @Test
    void aPinnedVersionOutlastsAnInstalledSnapshot() {
        FileEntry first = rewrite();
        try (PinnedFiles pinned = node.puller.pin(List.of(first))) {
            node.manifest.install(100, List.of());
            node.advance(Duration.ofMinutes(5));

            assertThat(pinned.firstMissing()).isNull();
            node.assertNotHere(PATH);
        }
    }

    @Test
    void aReplacedFileIsCollectedOnlyAfterItsViewHasEnded() throws StorageException {
        FileEntry first = rewrite();
        node.run();
        try (PinnedFiles pinned = node.puller.pin(List.of(first))) {
            rewrite();
            node.run();
            node.manifest.round(node.manifest.round() + 1);
            node.advance(Duration.ofHours(25));
            node.files.files().collect();

            assertThat(pinned.firstMissing()).isNull();
        }
        node.files.files().collect();
        assertThat(node.files.files().isKept(first)).isFalse();
    }

    @Test
    void thePullOfAPinnedVersionIsDroppedIfItWasReplacedAndNoPeerHasIt() {
        FileEntry first = rewrite();
        node.fetcher.lose(A, content("version 1"));
        try (PinnedFiles pinned = node.puller.pin(List.of(first))) {
            node.run();
            assertThat(pinned.fetchMissing()).as("still registered").isTrue();
            rewrite();
            node.run();

            assertThat(pinned.firstMissing()).isEqualTo(first);
            assertThat(pinned.fetchMissing()).isFalse();
        }
        assertThat(node.count("missing")).isZero();
        assertThat(node.puller.caughtUpIndex()).isEqualTo(node.manifest.appliedIndex());
    }
}
