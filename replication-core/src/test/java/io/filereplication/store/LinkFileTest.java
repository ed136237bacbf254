package io.filereplication.store;

import static io.filereplication.store.StoreFixture.bytes;
import static io.filereplication.store.StoreFixture.entry;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assumptions.assumeThat;

import io.filereplication.FileEntry;
import io.filereplication.StorageException;
import io.filereplication.disk.CountingDisk;
import io.filereplication.disk.Disk;
import io.filereplication.disk.LocalDisk;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Links single files of a real disk to the outside of the storage root. */
final class LinkFileTest {
    private static final byte[] CONTENT = bytes("content");

    @TempDir
    Path temporary;

    private final StoreFixture fixture = new StoreFixture();
    private Path root;
    private Path link;
    private Store store;
    /** Runs once, after the store has opened a file. */
    private Step afterOpen = () -> {};

    private interface Step {
        void run() throws Exception;
    }

    @BeforeEach
    void start() throws StorageException {
        root = temporary.resolve("root");
        link = temporary.resolve("link");
        store = fixture.start(new CountingDisk(LocalDisk.open(root)) {
            @Override
            public Disk.Reader read(String name) throws StorageException {
                Disk.Reader in = super.read(name);
                Step step = afterOpen;
                afterOpen = () -> {};
                try {
                    step.run();
                } catch (Exception e) {
                    throw new AssertionError(e);
                }
                return in;
            }
        });
    }

    @AfterEach
    void close() {
        store.close();
    }

    private FileEntry keep() throws StorageException {
        FileEntry entry = entry("a", CONTENT, 1);
        fixture.manifest.register(entry);
        store.keep(List.of(StoreFixture.receive(store, entry, CONTENT)));
        return entry;
    }

    @Test
    void aFileIsLinkedBeforeItHasItsPathAndIsPublishedAsUsual() throws Exception {
        FileEntry entry = keep();

        assertThat(store.linkFile(entry, link)).isTrue();

        assertThat(root.resolve("a")).doesNotExist();
        assertThat(link).hasBinaryContent(CONTENT);
        store.publish(List.of(entry));
        assertThat(Files.isSameFile(link, root.resolve("a"))).isTrue();
    }

    @Test
    void aFileThatIsPublishedDuringTheCallIsLinked() throws Exception {
        FileEntry entry = keep();
        afterOpen = () -> store.publish(List.of(entry));

        assertThat(store.linkFile(entry, link)).isTrue();

        assertThat(Files.isSameFile(link, root.resolve("a"))).isTrue();
    }

    @Test
    void aFileThatIsReplacedDuringTheCallIsLinkedWithItsOwnContent() throws Exception {
        FileEntry entry = fixture.pull(store, "a", CONTENT, 1);
        afterOpen = () -> fixture.pull(store, "a", bytes("another"), 2);

        assertThat(store.linkFile(entry, link)).isTrue();

        assertThat(link).hasBinaryContent(CONTENT);
        assertThat(root.resolve("a")).hasContent("another");
    }

    @Test
    void theBytesOfAnotherProgramAreNotLinked() throws Exception {
        FileEntry entry = fixture.pull(store, "a", CONTENT, 1);
        Path foreign = Files.writeString(temporary.resolve("foreign"), "foreign");
        afterOpen = () -> Files.move(foreign, root.resolve("a"), StandardCopyOption.ATOMIC_MOVE);

        assertThat(store.linkFile(entry, link)).isFalse();

        assertThat(link).doesNotExist();
    }

    @Test
    void noLinkIsCreatedInsideTheStorageRoot() throws Exception {
        FileEntry entry = fixture.pull(store, "d/a", CONTENT, 1);
        Path alias = Files.createSymbolicLink(temporary.resolve("alias"), root.resolve("d"));
        Path dangling = Files.createSymbolicLink(temporary.resolve("dangling"), root.resolve("b"));

        for (Path target : List.of(root.resolve("b"), alias.resolve("b"), alias.resolve("../b"))) {
            assertThatThrownBy(() -> store.linkFile(entry, target))
                    .isInstanceOf(StorageException.class)
                    .hasMessageContaining("inside the storage root");
        }
        assertThatThrownBy(() -> store.linkFile(entry, dangling)).hasMessageContaining("exists already");
        assertThat(root.resolve("b")).doesNotExist();
        assertThat(root.resolve("d/b")).doesNotExist();
    }

    @Test
    void aTargetOnAnotherFileSystemIsRejected() throws Exception {
        Path memory = Path.of("/dev/shm");
        assumeThat(Files.isWritable(memory) && !Files.getFileStore(memory).equals(Files.getFileStore(root)))
                .isTrue();
        FileEntry entry = fixture.pull(store, "a", CONTENT, 1);
        Path other = Files.createTempDirectory(memory, "link");
        try {
            assertThatThrownBy(() -> store.linkFile(entry, other.resolve("a")))
                    .isInstanceOfSatisfying(
                            StorageException.class,
                            failure -> assertThat(failure.kind()).isEqualTo(StorageException.Kind.NO_LINKS))
                    .hasMessageContaining("the same mount");
        } finally {
            Files.delete(other);
        }
    }
}
