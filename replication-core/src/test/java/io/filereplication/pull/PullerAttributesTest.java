package io.filereplication.pull;

import static io.filereplication.pull.OneNode.A;
import static io.filereplication.pull.OneNode.PATH;
import static io.filereplication.pull.OneNode.content;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.Lsn;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** The trash has the last attributes of a file, from the log or from a snapshot. */
class PullerAttributesTest {
    private static final byte[] BYTES = content("bytes");
    private static final Attributes HOT = Attributes.of(Map.of("tier", "hot"));

    private final OneNode node = new OneNode().started();
    private FileEntry first;

    @BeforeEach
    void publish() {
        node.fetcher.has(A, BYTES);
        first = node.manifest.register(PATH, BYTES, A);
        node.run();
        node.assertHere(first);
        node.scheduler.neverRunOnCaller();
    }

    @AfterEach
    void close() {
        node.close();
    }

    private void assertInTrashWith(Attributes attributes) {
        node.run();
        assertThat(node.files.files().deleted(""))
                .extracting(file -> file.entry().attributes())
                .containsExactly(attributes);
    }

    private void replace() {
        node.fetcher.has(A, content("other"));
        node.manifest.register(PATH, content("other"), A);
    }

    private void installWith(Attributes attributes) {
        Lsn at = new Lsn(node.manifest.appliedIndex() + 1, 0);
        FileEntry entry = new FileEntry(
                PATH, first.sha256(), first.sizeBytes(), A, first.createdAt(), attributes, first.contentLsn(), at);
        node.manifest.install(at.index(), List.of(entry));
    }

    @Test
    void theTrashHasAttributesThatWereSetJustBeforeTheDelete() {
        node.manifest.registerAgain(PATH, HOT);
        node.manifest.delete(PATH);
        assertInTrashWith(HOT);
    }

    @Test
    void theTrashHasTheAttributesThatAReplacedFileGotFromASnapshot() {
        installWith(HOT);
        node.run();
        replace();
        assertInTrashWith(HOT);
    }

    @Test
    void theTrashHasTheAttributesFromASnapshotEvenIfTheDeletePrecedesTheScan() {
        installWith(HOT);
        node.manifest.delete(PATH);
        assertInTrashWith(HOT);
    }

    @Test
    void theTrashHasTheLatestAttributesAfterARapidDeletePutAndReplace() {
        node.manifest.registerAgain(PATH, HOT);
        node.run();
        node.manifest.delete(PATH);
        node.manifest.register(PATH, BYTES, A);
        replace();
        assertInTrashWith(Attributes.NONE);
    }
}
