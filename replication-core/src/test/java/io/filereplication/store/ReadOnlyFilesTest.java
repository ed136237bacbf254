package io.filereplication.store;

import static io.filereplication.store.StoreFixture.bytes;
import static io.filereplication.store.StoreFixture.entry;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.StorageException;
import io.filereplication.disk.LocalDisk;
import io.filereplication.disk.Names;
import io.filereplication.testing.Modes;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Views, links, backups and the trash share the inode of a published file, so nobody may write to it. */
final class ReadOnlyFilesTest {
    private static final byte[] CONTENT = bytes("content");

    @TempDir
    Path temporary;

    private final StoreFixture fixture = new StoreFixture();
    private Path root;
    private Store store;

    @BeforeEach
    void start() throws StorageException {
        root = temporary.resolve("data/root");
        store = fixture.start(LocalDisk.open(root));
    }

    @AfterEach
    void close() {
        store.close();
    }

    @Test
    void onlyANewRootIsPrivate() throws Exception {
        assertThat(Modes.of(root)).isEqualTo("rwx------");
        assertThat(Modes.of(temporary.resolve("data")))
                .isEqualTo(Modes.of(Files.createDirectory(temporary.resolve("usual"))));

        store.close();
        Modes.set(root, "rwxr-xr-x");
        start();
        assertThat(Modes.of(root)).isEqualTo("rwxr-xr-x");
    }

    @Test
    void aFetchedFileLosesOnlyItsWriteBits() throws Exception {
        fixture.pull(store, "d/a", CONTENT, 1);

        String usual = Modes.of(Files.createFile(temporary.resolve("usual")));
        assertThat(Modes.of(root.resolve("d/a"))).isEqualTo(usual.replace('w', '-'));
    }

    @Test
    void aFileThatIsPutIsReadOnlyBeforeItHasItsPath() throws Exception {
        FileEntry entry = entry("a", CONTENT, 1);
        try (var _ = StoreFixture.put(store, "a", CONTENT)) {
            assertThat(store.link(List.of(entry), temporary.resolve("view"), new HashSet<>()))
                    .isEmpty();
        }

        assertThat(Modes.of(temporary.resolve("view/a"))).doesNotContain("w");
    }

    @Test
    void aRegisteredFileIsReadOnlyUnderAllItsLinks() throws Exception {
        Path own = Modes.set(Files.write(temporary.resolve("own"), CONTENT), "rw-rw-r--");
        Files.createLink(root.resolve("a"), own);

        store.keepPlaced(FilePath.of("a")).close();

        assertThat(Modes.of(own)).isEqualTo("r--r--r--");
    }

    @Test
    void aScrubMakesAnOlderFileReadOnlyAndDoesNotCountItAsChanged() throws Exception {
        FileEntry entry = fixture.pull(store, "a", CONTENT, 1);
        Path file = Modes.set(root.resolve("a"), "rw-rw----");
        PublishedFile before = store.published(entry.path());

        assertThat(store.verify(entry, 0)).isEqualTo(PullStore.Presence.HERE);

        assertThat(Modes.of(file)).isEqualTo("r--r-----");
        assertThat(store.published(entry.path())).isSameAs(before);
        assertThat(store.lookUp(entry)).isEqualTo(PullStore.Presence.HERE);
    }

    @Test
    void anOlderKeptFileIsReadOnlyWhenItIsPublished() throws Exception {
        FileEntry entry = entry("a", CONTENT, 1);
        fixture.manifest.register(entry);
        store.close();
        Path kept = Files.write(root.resolve(Names.inKept(Names.of(entry))), CONTENT);
        Path link = Files.createLink(temporary.resolve("link"), kept);
        start();

        StoreFixture.publish(store, entry, CONTENT);

        assertThat(Files.isSameFile(link, root.resolve("a"))).isTrue();
        assertThat(Modes.of(link)).doesNotContain("w");
    }

    @Test
    void theFileOfAnotherProgramKeepsItsMode() throws Exception {
        Path own = Modes.set(Files.writeString(temporary.resolve("own"), "CONTENT"), "rw-r--r--");
        Files.createLink(root.resolve("a"), own);

        assertThat(store.verify(entry("a", CONTENT, 1), 0)).isEqualTo(PullStore.Presence.ABSENT);
        fixture.pull(store, "a", CONTENT, 1);

        assertThat(root.resolve("a")).hasBinaryContent(CONTENT);
        assertThat(Modes.of(own)).isEqualTo("rw-r--r--");
    }
}
