package io.filereplication.store;

import static io.filereplication.store.StoreFixture.bytes;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assumptions.assumeThat;
import static org.junit.jupiter.api.Assertions.assertTimeoutPreemptively;

import io.filereplication.FileEntry;
import io.filereplication.StorageException;
import io.filereplication.disk.LocalDisk;
import io.filereplication.disk.Trees;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The path of a link or a view may lead to a mount that hangs, which must not stop the switches. */
final class LinkTargetTest {
    private static final Duration BOUND = Duration.ofSeconds(20);

    @TempDir
    Path temporary;

    private final StoreFixture fixture = new StoreFixture();
    private Store store;
    private FileEntry entry;

    @BeforeEach
    void start() throws Exception {
        store = fixture.start(LocalDisk.open(temporary.resolve("root")));
        entry = fixture.pull(store, "a", bytes("content"), 1);
    }

    @AfterEach
    void close() {
        store.close();
    }

    /** Returns a path whose resolution hangs until another thread has published a file. */
    private Path hanging(Path path) {
        InvocationHandler handler = (proxy, method, arguments) -> switch (method.getName()) {
            case "normalize" -> proxy;
            case "toAbsolutePath" -> {
                assertTimeoutPreemptively(BOUND, () -> fixture.pull(store, "b", bytes("meanwhile"), 2));
                yield path;
            }
            default -> method.invoke(path, arguments);
        };
        return (Path) Proxy.newProxyInstance(getClass().getClassLoader(), new Class<?>[] {Path.class}, handler);
    }

    @Test
    void filesArePublishedWhileTheTargetOfALinkHangs() throws Exception {
        assertThat(store.linkFile(entry, hanging(temporary.resolve("link")))).isTrue();

        assertThat(temporary.resolve("link")).hasContent("content");
        assertThat(temporary.resolve("root/b")).exists();
    }

    @Test
    void filesArePublishedWhileTheDirectoryOfAViewHangs() throws Exception {
        assertThat(store.link(List.of(entry), hanging(temporary.resolve("view")), new HashSet<>()))
                .isEmpty();

        assertThat(temporary.resolve("view/a")).hasContent("content");
        assertThat(temporary.resolve("root/b")).exists();
    }

    @Test
    void filesArePublishedWhileTheDirectoryOfAnEmptyViewHangs() throws Exception {
        assertThat(store.link(List.of(), hanging(temporary.resolve("view")), new HashSet<>()))
                .isEmpty();

        assertThat(temporary.resolve("view")).isEmptyDirectory();
        assertThat(temporary.resolve("root/b")).exists();
    }

    /** A mount may resolve a path from its cache, and hang only at the next step. */
    @Test
    void anotherFileSystemIsRejectedWithoutAnAttemptToLink() throws Exception {
        Path memory = Path.of("/dev/shm");
        assumeThat(Files.isWritable(memory) && !Files.getFileStore(memory).equals(Files.getFileStore(temporary)))
                .isTrue();
        Path other = Files.createTempDirectory(memory, "link");
        try {
            Path view = other.resolve("view");
            Set<String> created = new HashSet<>();
            assertThat(store.link(List.of(), view, created)).isEmpty();

            assertRejected(() -> store.link(List.of(entry), view, created));
            assertRejected(() -> store.linkFile(entry, other.resolve("link")));

            assertThat(other).isEmptyDirectory();
        } finally {
            Trees.delete(other);
        }
    }

    private static void assertRejected(ThrowingCallable call) {
        assertThatThrownBy(call)
                .isInstanceOfSatisfying(
                        StorageException.class,
                        failure -> assertThat(failure.kind()).isEqualTo(StorageException.Kind.NO_LINKS))
                .cause()
                .hasMessageEndingWith("is on another file system");
    }
}
