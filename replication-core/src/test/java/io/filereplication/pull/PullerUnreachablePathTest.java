package io.filereplication.pull;

import static io.filereplication.pull.OneNode.A;
import static io.filereplication.pull.OneNode.PATH;
import static io.filereplication.pull.OneNode.content;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import java.time.Duration;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** The directory of a published file gives errors for a while. */
final class PullerUnreachablePathTest {
    private static final Duration LONG_ENOUGH = Duration.ofMinutes(30);

    @AutoClose
    private final OneNode node = new OneNode().started();

    private FileEntry first;

    @BeforeEach
    void publishTheFileAndBreakItsDirectory() {
        first = register(PATH, "first");
        node.files.disk.failBelow("db");
    }

    private FileEntry register(FilePath path, String text) {
        node.fetcher.has(A, content(text));
        FileEntry entry = node.manifest.register(path, content(text), A);
        node.run();
        return entry;
    }

    private void assertBlocked() {
        node.advance(LONG_ENOUGH);
        assertThat(node.count("blocked")).isEqualTo(1);
        assertThat(node.count("unavailable")).isZero();
        assertThat(node.puller.failures(9)).singleElement().asString().contains("cannot enter db");
    }

    @Test
    void aNewerVersionIsKeptAndReportedAsBlockedUntilItCanBePublished() {
        FileEntry second = register(PATH, "second");

        assertBlocked();
        assertThat(node.files.files().isKept(second)).isTrue();
        node.assertHere(register(FilePath.of("healthy"), "other"));

        node.files.disk.failBelow(null);
        node.advance(LONG_ENOUGH);
        node.assertHere(second);
        assertThat(node.count("blocked")).isZero();
    }

    @Test
    void aPublishedFileIsReportedAsBlockedUntilItCanBeReached() {
        node.fetcher.withheld.add(PATH);
        node.puller.runCatchUp();

        assertBlocked();

        node.files.disk.failBelow(null);
        node.advance(LONG_ENOUGH);
        node.assertHere(first);
        assertThat(node.count("blocked")).isZero();
    }

    @Test
    void aPathIsNoLongerBlockedIfItsFileTurnsOutToBeGone() {
        node.fetcher.withheld.add(PATH);
        node.puller.runCatchUp();
        assertBlocked();

        node.files.disk.remove(PATH);
        node.files.disk.failBelow(null);
        node.advance(LONG_ENOUGH);

        assertThat(node.count("missing")).isEqualTo(1);
        assertThat(node.count("blocked")).isZero();
    }
}
