package io.filereplication.pull;

import static io.filereplication.pull.OneNode.A;
import static io.filereplication.pull.OneNode.PATH;
import static io.filereplication.pull.OneNode.content;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.StorageException;
import io.filereplication.store.FileSource.Opening;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * A published file stays when the filter stops matching it. A change of voters counts such a copy while the store calls
 * it published, so the puller must check it like a wanted file.
 */
class ExcludedCopiesTest {
    private static final byte[] BYTES = content("bytes");
    private static final Attributes COLD = Attributes.of(Map.of("tier", "cold"));
    private static final int QUEUE_SIZE = 4;

    private OneNode node = new OneNode(ExcludedCopiesTest::nothingCold).started();
    private FileEntry excluded;

    @BeforeEach
    void publishAndExclude() {
        node.fetcher.has(A, BYTES);
        excluded = excludedCopy(PATH);
    }

    @AfterEach
    void close() {
        node.close();
    }

    private static PullerConfig.Builder nothingCold(PullerConfig.Builder settings) {
        return settings.queueSize(QUEUE_SIZE).filter((path, attributes) -> !attributes.equals(COLD));
    }

    private FileEntry excludedCopy(FilePath path) {
        node.manifest.register(path, BYTES, A);
        node.run();
        FileEntry entry = node.manifest.registerAgain(path, COLD);
        node.run();
        node.assertHere(entry);
        node.fetcher.asked.clear();
        return entry;
    }

    private void scan() {
        node.puller.runCatchUp();
        node.run();
    }

    private boolean counts(FileEntry entry) {
        return node.files.files().isPublished(entry);
    }

    private Opening open(FileEntry entry) throws StorageException {
        Opening opening = node.files.files().open(entry.path(), entry.sha256(), entry.sizeBytes());
        if (opening instanceof Opening.Opened opened) {
            opened.file().close();
        }
        return opening;
    }

    private void assertNothingIsMissing() {
        node.advance(Duration.ofMinutes(1));
        assertThat(node.fetcher.asked).isEmpty();
        assertThat(node.puller.caughtUpIndex()).isEqualTo(node.manifest.appliedIndex());
        assertThat(node.puller.fullyCaughtUp()).isTrue();
    }

    @Test
    void aCopyWithANewInodeIsHashedOnceForThePeersThatRequestIt() throws Exception {
        node.files.disk.moveToAnotherDisk();
        assertThat(open(excluded)).isInstanceOf(Opening.NotReady.class);
        node.files.hook = method -> {
            if (method.equals("verify") && node.files.verified.isEmpty()) {
                assertThat(node.puller.verifySoon(excluded)).isTrue();
            }
        };

        assertThat(node.puller.verifySoon(excluded)).as("the reply is BUSY").isTrue();
        node.run();

        assertThat(open(excluded)).isInstanceOf(Opening.Opened.class);
        assertThat(node.files.verified).containsExactly(excluded.version());
        assertNothingIsMissing();
    }

    @Test
    void anExcludedFileWithoutACopyIsNotVerified() {
        node.puller.pause();
        FilePath other = FilePath.of("other");
        node.manifest.register(other, BYTES, A);

        assertThat(node.puller.verifySoon(node.manifest.registerAgain(other, COLD)))
                .isFalse();
    }

    /** A voter could otherwise leave with the last copies, right after it has moved to a larger disk. */
    @Test
    void copiesWithNewInodesStillCountWhileAScanHasThemHashed() throws Exception {
        List<FileEntry> all = new ArrayList<>(List.of(excluded));
        for (int i = 0; i < 3 * QUEUE_SIZE; i++) {
            all.add(excludedCopy(FilePath.of("cold/" + i)));
        }
        node.files.disk.moveToAnotherDisk();
        List<FileEntry> uncounted = new ArrayList<>();
        node.files.hook = method -> all.stream().filter(file -> !counts(file)).forEach(uncounted::add);

        scan();

        assertThat(uncounted).isEmpty();
        for (FileEntry entry : all) {
            assertThat(open(entry)).isInstanceOf(Opening.Opened.class);
        }
        assertNothingIsMissing();
    }

    @Test
    void aCopyThatWasDeletedByHandDoesNotCountAfterARestart() {
        node.advance(Duration.ofMinutes(2));
        node.files.disk.remove(PATH);

        node = node.restarted(ExcludedCopiesTest::nothingCold).started();

        assertThat(counts(excluded)).isFalse();
        assertThat(node.files.files().mayBePublished(excluded)).isFalse();
        assertNothingIsMissing();
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "other"})
    void aCopyThatWasOverwrittenDoesNotCountAfterAScan(String text) throws Exception {
        node.advance(Duration.ofMinutes(2));
        node.files.write(PATH, content(text));

        scan();

        assertThat(counts(excluded)).isFalse();
        assertThat(open(excluded)).isInstanceOf(Opening.NotHere.class);
        assertThat(node.files.read(PATH)).isEqualTo(content(text));
        assertNothingIsMissing();
    }

    @Test
    void anIntactCopyCountsAgainAfterAPeerHasReportedItAsDamaged() throws Exception {
        node.advance(Duration.ofMinutes(2));
        node.files.files().doubt(PATH, excluded.sha256());

        node.puller.verifySoon(excluded);
        node.run();

        node.assertHere(excluded);
    }

    @Test
    void aDamagedCopyIsRemovedAfterAPeerHasReportedIt() throws Exception {
        node.files.rot(PATH);
        node.files.files().doubt(PATH, excluded.sha256());

        node.puller.verifySoon(excluded);
        node.run();

        node.assertNotHere(PATH);
        assertNothingIsMissing();
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void anUnreadableCopyIsReportedOnlyUntilItIsDeleted(boolean isByHand) {
        node.files.disk.moveToAnotherDisk();
        node.files.disk.failReads(PATH.value()::equals);
        scan();
        assertThat(node.puller.unreadableCopy()).contains(PATH);

        if (isByHand) {
            node.files.disk.remove(PATH);
        } else {
            node.manifest.delete(PATH);
        }
        scan();

        assertThat(node.puller.unreadableCopy()).isEmpty();
    }

    @Test
    void anUnreadableCopyStaysAndIsServedOnceItCanBeRead() throws Exception {
        node.files.disk.moveToAnotherDisk();
        node.files.disk.failReads(PATH.value()::equals);
        scan();
        assertThat(node.files.verified).contains(excluded.version());
        assertThat(counts(excluded)).isFalse();
        assertThat(node.files.files().mayBePublished(excluded)).isTrue();
        assertNothingIsMissing();
        assertThat(node.puller.unreadableCopy()).contains(PATH);

        node.files.disk.failReads(name -> false);
        scan();

        assertThat(node.puller.unreadableCopy()).isEmpty();
        node.assertHere(excluded);
        assertThat(open(excluded)).isInstanceOf(Opening.Opened.class);
    }
}
