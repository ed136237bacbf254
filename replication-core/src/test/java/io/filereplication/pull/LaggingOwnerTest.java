package io.filereplication.pull;

import static io.filereplication.pull.OneNode.A;
import static io.filereplication.pull.OneNode.PATH;
import static io.filereplication.pull.OneNode.content;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/**
 * The apply thread never waits for the puller's event loop, the {@link Owner}, so the manifest may be ahead of the
 * puller's state. The puller's results must be correct nevertheless.
 */
class LaggingOwnerTest {
    private static final byte[] OLD = content("old");
    private static final byte[] NEW = content("new");

    private final OneNode node = new OneNode();

    @BeforeEach
    void ownerLags() {
        node.fetcher.has(A, OLD);
        node.fetcher.has(A, NEW);
        node.manifest.register(FilePath.of("first"), OLD, A);
        node.started().scheduler.neverRunOnCaller();
    }

    @AfterEach
    void close() {
        node.close();
    }

    @Test
    void theCaughtUpIndexStaysBelowARegistrationThatThePullerHasNotProcessed() {
        long before = node.manifest.appliedIndex();
        FileEntry entry = node.manifest.register(PATH, NEW, A);
        assertThat(node.puller.caughtUpIndex()).isEqualTo(before);

        node.run();
        assertThat(node.puller.caughtUpIndex()).isEqualTo(entry.lsn().index());
    }

    @Test
    void anInstalledSnapshotMakesTheNodeNotReadyAtOnce() {
        long before = node.manifest.appliedIndex();
        node.manifest.install(20, List.of(FakeManifest.entry(PATH, NEW, A, new Lsn(10, 0))));

        assertThat(node.puller.fullyCaughtUp()).isFalse();
        assertThat(node.puller.showsWholeChanges()).isFalse();
        assertThat(node.puller.caughtUpIndex()).isLessThanOrEqualTo(before);
        node.run();
        assertThat(node.puller.fullyCaughtUp()).isTrue();
    }

    @Test
    void aVersionThatIsReplacedBeforeThePullerProcessesItIsNeverFetched() {
        node.fetcher.asked.clear();
        node.manifest.register(PATH, OLD, A);
        FileEntry entry = node.manifest.register(PATH, NEW, A);
        node.run();

        node.assertHere(entry);
        assertThat(node.fetcher.asked).hasSize(1);
    }

    @Test
    void aChangeIsPublishedEvenIfOneOfItsFilesIsExcludedBeforeThePullerProcessesIt() {
        try (OneNode filteredNode =
                new OneNode(settings -> settings.filter((path, other) -> other.equals(Attributes.NONE)))) {
            filteredNode.fetcher.has(A, NEW);
            filteredNode.started().scheduler.neverRunOnCaller();
            List<FileEntry> change = filteredNode.manifest.change(List.of("a", "b"), NEW, A, List.of());
            filteredNode.manifest.registerAgain(FilePath.of("a"), Attributes.of(Map.of("tier", "cold")));
            filteredNode.run();

            filteredNode.assertHere(change.get(1));
            assertThat(filteredNode.puller.caughtUpIndex()).isEqualTo(filteredNode.manifest.appliedIndex());
        }
    }

    @Test
    void aPutCompletesEvenIfAnEarlierDeleteOfItsPathIsBeingProcessed() {
        node.manifest.register(PATH, OLD, A);
        node.run();
        node.manifest.delete(FilePath.of("first"));
        node.manifest.delete(PATH);
        FileEntry again = node.manifest.register(PATH, OLD, A);
        List<CompletableFuture<FileEntry>> puts = new ArrayList<>();
        node.before("delete first", () -> puts.add(node.puller.awaitPut(again)));
        node.run();

        assertThat(puts).singleElement().matches(CompletableFuture::isDone);
    }

    @Test
    void theCaughtUpIndexDoesNotAdvanceAfterClose() {
        long before = node.manifest.appliedIndex();
        node.manifest.register(PATH, NEW, A);
        node.puller.close();
        node.manifest.register(FilePath.of("later"), NEW, A);

        assertThat(node.puller.caughtUpIndex()).isEqualTo(before);
    }
}
