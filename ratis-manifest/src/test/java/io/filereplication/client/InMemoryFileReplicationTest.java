package io.filereplication.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;

import com.google.common.jimfs.Configuration;
import com.google.common.jimfs.Jimfs;
import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FileEvents;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.FollowedViews;
import io.filereplication.StorageException;
import io.filereplication.TooFewCopiesException;
import io.filereplication.manifest.Manifest;
import java.nio.file.FileSystem;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Files in memory behave like those of a node. */
class InMemoryFileReplicationTest extends FileReplicationContract {
    private final InMemoryFileReplication files = new InMemoryFileReplication();
    private final Heard heard = new Heard();

    @BeforeEach
    void listen() {
        files.setEvents(heard);
    }

    @Override
    Heard heard() {
        return heard;
    }

    @Override
    FileReplication files() {
        return files;
    }

    @Test
    void eachGivenFailureEndsOneCommitWithoutAnEffect() throws Exception {
        FileEntry kept = put("failing/kept", "kept");
        TooFewCopiesException few = new TooFewCopiesException(kept.path(), 2, 1, Map.of());
        StorageException full = new StorageException(StorageException.Kind.NO_ROOM, "full");
        files.failNextCommit(few);
        files.failNextCommit(full);

        assertThatThrownBy(() -> put("failing/new", "new")).isSameAs(few);
        assertThatThrownBy(files.deleteAsync(kept.path())::join).cause().isSameAs(full);

        assertThat(files.list("failing/", null, 10)).containsExactly(kept);
        assertThat(files.delete(kept.path())).isTrue();
    }

    @Test
    void aListingMayBeLongerThanAPageOfTheManifest() throws Exception {
        FileEntry source = put("many/source", "");
        try (FileChange change = files.change()) {
            for (int i = 0; i < Manifest.MAX_PAGE; i++) {
                change.copy(source, FilePath.of("many/" + i), Attributes.NONE);
            }
            change.commit();
        }

        assertThat(files.list("many/", null, 100_000).size()).isEqualTo(Manifest.MAX_PAGE + 1);
        assertThat(files.list("many/", "/", "", 100_000).size()).isEqualTo(Manifest.MAX_PAGE + 1);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aDeleteEndsAlthoughAWriteOvertakesEachAttempt(boolean isDeletedFirst) throws Exception {
        FilePath hot = FilePath.of("hot");
        AtomicInteger reads = new AtomicInteger();
        FileReplication contended = new InMemoryFileReplication() {
            @Override
            public FileEntry get(FilePath path) {
                FileEntry read = super.get(path);
                int count = reads.incrementAndGet();
                assertThat(count).isLessThan(10);
                assertDoesNotThrow(() -> isDeletedFirst && count == 4
                        ? change().delete(hot).commit()
                        : put(hot, Files.writeString(outside.resolve("hot"), "" + count), Attributes.NONE));
                return read;
            }
        };
        contended.put(hot, Files.createFile(outside.resolve("hot")), Attributes.NONE);

        assertThat(contended.delete(hot)).isEqualTo(!isDeletedFirst);
        assertThat(contended.list("", null, 1)).isEmpty();
    }

    /** This file system has no POSIX attributes and no file channels of directories, and has the names of Windows. */
    private static FileSystem windows() {
        return Jimfs.newFileSystem(Configuration.windows());
    }

    @Test
    void putsAndViewsWorkOnWindows() throws Exception {
        try (FileSystem windows = windows()) {
            Path followed = windows.getPath("C:\\work\\followed");
            files.put(FilePath.of("d/e/x"), Files.writeString(windows.getPath("source"), "one"), Attributes.NONE);
            files.view("", windows.getPath("view"), Duration.ZERO);
            assertThat(Files.readString(windows.getPath("view\\d\\e\\x"))).isEqualTo("one");

            try (FollowedViews views = files.follow("", followed)) {
                put("d/e/x", "two");
                try (FollowedViews.Lease lease = views.acquire(Duration.ZERO)) {
                    assertThat(Files.readString(lease.directory().resolve("d/e/x")))
                            .isEqualTo("two");
                }
            }
            assertThat(followed).isEmptyDirectory();
        }
    }

    @ParameterizedTest
    @CsvSource({
        "A, a, another spelling",
        "D/x, d/y, another spelling",
        "x, 'C:/outside', could not be made",
        "x, 'why?', could not be made"
    })
    void aViewFailsIfWindowsCannotHaveItsNames(String one, String other, String message) throws Exception {
        put(one, "one");
        put(other, "other");
        try (FileSystem windows = windows()) {
            assertThatThrownBy(() -> files.view("", windows.getPath("view"), Duration.ZERO))
                    .isInstanceOf(StorageException.class)
                    .hasMessageContaining(message);
            assertThat(windows.getPath("C:\\outside")).doesNotExist();
        }
    }

    @Test
    void eventsAndViewsAreThereWhenACommitReturns() throws Exception {
        try (FollowedViews views = files.follow("", outside.resolve("views"))) {
            List<String> seen = new ArrayList<>();
            views.onNewView(() -> seen.add("view"));
            put("x", "text");

            assertThat(heard.below("x")).containsExactly("published x", "switched +[x] -[]");
            assertThat(seen).hasSize(2);
            try (FollowedViews.Lease lease = views.acquire(Duration.ZERO)) {
                assertThat(lease.directory().resolve("x")).hasContent("text");
            }
        }
        assertThatThrownBy(() -> files.setEvents(FileEvents.NONE)).isInstanceOf(IllegalStateException.class);
    }
}
