package io.filereplication.pull;

import static io.filereplication.pull.OneNode.A;
import static io.filereplication.pull.OneNode.content;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.PrefixDigests;
import java.time.Duration;
import java.util.List;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The old path of a moved file may have its last copy, as on the survivor of a recovery. */
class PullerMovesTest {
    private static final FilePath OLD = FilePath.of("in/file");
    private static final FilePath NEW = FilePath.of("done/file");
    private static final byte[] SMALL = content("precious");
    /** Longer than the wait for a change, and than the delays of the collector. */
    private static final Duration LONG = Duration.ofMinutes(30);

    private OneNode node = new OneNode().started();

    @AfterEach
    void close() {
        node.close();
    }

    private void publishLastCopy(byte[] bytes) {
        node.fetcher.has(A, bytes);
        FileEntry entry = node.manifest.register(OLD, bytes, A);
        node.advance(LONG);
        node.assertHere(entry);
        node.fetcher.lose(A, bytes);
    }

    private FileEntry move(FilePath from, FilePath to, byte[] bytes) {
        return node.manifest
                .change(List.of(to.value()), bytes, A, List.of(from))
                .get(0);
    }

    private void restartPaused() {
        node = node.restarted(UnaryOperator.identity());
        node.puller.pause();
        node.started();
    }

    private void assertNoBytesAreLeftOver() {
        node.advance(LONG);
        node.assertNotHere(OLD);
        assertThat(node.files.kept()).isEmpty();
        assertThat(node.files.partial()).isEmpty();
    }

    @Test
    void aSmallFileThatNoPeerSendsMovesInOneSwitch() {
        publishLastCopy(SMALL);

        FileEntry moved = move(OLD, NEW, SMALL);
        node.run();

        node.assertHere(moved);
        assertThat(node.switches).endsWith("+[done/file] -[in/file]");
        assertNoBytesAreLeftOver();
        assertThat(node.files.files().deleted("")).isEmpty();
    }

    @Test
    void aSmallFileThatWasMovedTwiceComesFromItsFirstPathAfterARestart() {
        publishLastCopy(SMALL);
        node.puller.pause();
        FilePath between = FilePath.of("working/file");
        move(OLD, between, SMALL);
        FileEntry moved = move(between, NEW, SMALL);

        node = node.restarted(UnaryOperator.identity()).started();

        node.assertHere(moved);
        assertNoBytesAreLeftOver();
    }

    @ParameterizedTest
    @ValueSource(ints = {8, PrefixDigests.CHUNK_BYTES, PrefixDigests.CHUNK_BYTES + 1})
    void theBytesOutlastTheirOldPathAndARestartWhileTheNewPathIsMissing(int sizeBytes) {
        byte[] bytes = content("x".repeat(sizeBytes));
        publishLastCopy(bytes);
        node.puller.pause();
        FileEntry moved = move(OLD, NEW, bytes);
        restartPaused();
        node.advance(LONG);
        node.assertNotHere(OLD);
        restartPaused();
        node.advance(LONG);

        node.puller.resume();
        node.run();

        node.assertHere(moved);
        assertNoBytesAreLeftOver();
    }

    @Test
    void theBytesSurviveAReadErrorOfAnyDuration() {
        publishLastCopy(SMALL);
        node.puller.pause();
        FileEntry moved = move(OLD, NEW, SMALL);
        restartPaused();
        node.files.disk.failReads(name -> name.equals(OLD.value()) || name.contains("/kept/"));
        node.puller.resume();
        node.advance(LONG);
        node.assertNotHere(NEW);

        node.files.disk.failReads(name -> false);
        node.advance(LONG);

        node.assertHere(moved);
    }

    @Test
    void theBytesAreReleasedWhenTheMissingNewPathIsDeleted() {
        publishLastCopy(SMALL);
        node.puller.pause();
        move(OLD, NEW, SMALL);
        restartPaused();
        node.advance(LONG);
        assertThat(node.files.kept()).hasSize(1);

        node.manifest.delete(NEW);

        assertNoBytesAreLeftOver();
    }

    @Test
    void aMovedFileIsFetchedIfItsOldPathIsDamaged() {
        publishLastCopy(SMALL);
        node.files.rot(OLD);
        node.fetcher.has(A, SMALL);

        FileEntry moved = move(OLD, NEW, SMALL);
        node.run();

        node.assertHere(moved);
        assertNoBytesAreLeftOver();
    }
}
