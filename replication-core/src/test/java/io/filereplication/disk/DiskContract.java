package io.filereplication.disk;

import static io.filereplication.store.StoreFixture.bytes;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.filereplication.StorageException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.Map;
import java.util.Objects;
import org.assertj.core.api.SoftAssertions;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Contract of {@link Disk}. The real disk and the fake of the other tests must both pass these tests. */
abstract class DiskContract {
    private static final int MAX_WRITES = 100_000;

    /** Returns an empty disk. */
    abstract Disk disk() throws Exception;

    /** Makes everything below a directory of {@code disk} unreachable, until the result is closed. */
    abstract AutoCloseable denyAccess(Disk disk, String directory) throws Exception;

    static void write(Disk disk, String name, String content) throws StorageException {
        try (Disk.Writer out = disk.write(name)) {
            out.truncate(0);
            out.write(ByteBuffer.wrap(bytes(content)), 0);
        }
        disk.sync(name);
    }

    static String read(Disk disk, String name) throws StorageException {
        try (Disk.Reader in = Objects.requireNonNull(disk.read(name))) {
            ByteBuffer buffer = ByteBuffer.allocate((int) in.stamp().sizeBytes() + 1);
            while (in.read(buffer, buffer.position()) > 0) {
                // Read until the end of the file.
            }
            return new String(buffer.array(), 0, buffer.position(), StandardCharsets.UTF_8);
        }
    }

    @Test
    void writesReadsAndTruncates() throws Exception {
        try (Disk disk = disk()) {
            try (Disk.Writer out = disk.write("a")) {
                out.write(ByteBuffer.wrap(bytes("hello")), 0);
                out.write(ByteBuffer.wrap(bytes("y")), 4);
                assertThat(out.length()).isEqualTo(5);
                assertThat(out.read(ByteBuffer.allocate(9), 5)).isEqualTo(-1);
                out.truncate(4);
                out.write(ByteBuffer.wrap(bytes("!")), out.length());
                assertThat(out.sync())
                        .isEqualTo(Objects.requireNonNull(disk.stat("a")).stamp());
            }
            assertThat(read(disk, "a")).isEqualTo("hell!");
            assertThat(disk.read("none")).isNull();
            assertThat(disk.list("")).contains("a");
        }
    }

    @Test
    void aRenamedFileKeepsItsStampAndAReaderItsFile() throws Exception {
        try (Disk disk = disk()) {
            write(disk, "a", "one");
            write(disk, "b", "two");
            Disk.Seen seen = Objects.requireNonNull(disk.stat("b"));
            try (Disk.Reader in = Objects.requireNonNull(disk.read("a"))) {
                disk.rename("b", "a");
                assertThat(disk.stat("a")).isEqualTo(seen);
                assertThat(disk.stat("b")).isNull();
                ByteBuffer buffer = ByteBuffer.allocate(3);
                in.read(buffer, 0);
                assertThat(buffer.array()).isEqualTo(bytes("one"));
            }
            assertThat(read(disk, "a")).isEqualTo("two");
        }
    }

    @Test
    void aLinkedFileHasTwoNames() throws Exception {
        try (Disk disk = disk()) {
            write(disk, "a", "one");
            assertThat(disk.hasSecondName("a")).isFalse();
            disk.link("a", "b");
            assertThat(disk.stat("a")).isEqualTo(disk.stat("b"));
            assertThat(disk.hasSecondName("a")).isTrue();
            disk.rename("a", "b");
            assertThat(disk.stat("a"))
                    .as("rename between two names of one file has no effect")
                    .isNotNull();
            assertThatThrownBy(() -> disk.link("a", "b")).isInstanceOf(StorageException.class);
            assertThat(disk.delete("a")).isTrue();
            assertThat(read(disk, "b")).isEqualTo("one");
        }
    }

    @Test
    void createsAndDeletesDirectories() throws Exception {
        try (Disk disk = disk()) {
            disk.makeDirectory("d");
            disk.makeDirectory("d");
            disk.makeDirectory("d/e");
            write(disk, "d/e/a", "one");
            disk.sync("d/e");
            disk.sync("");
            assertThat(Objects.requireNonNull(disk.stat("d")).kind()).isEqualTo(Disk.Kind.DIRECTORY);
            assertThat(disk.stat("d/e/a/below")).isNull();
            assertThat(disk.delete("d/e")).isFalse();
            assertThat(disk.delete("d/e/a")).isTrue();
            assertThat(disk.delete("d/e")).isTrue();
            assertThat(disk.delete("d/e")).isFalse();
            assertThat(disk.list("d")).isEmpty();
            assertThat(disk.list("none")).isEmpty();
            write(disk, "f", "file");
            assertThatThrownBy(() -> disk.makeDirectory("f")).isInstanceOf(StorageException.class);
            assertThatThrownBy(() -> disk.write("none/a")).isInstanceOf(StorageException.class);
        }
    }

    /** The stamp of a file changes with each write, even if the length stays the same. */
    @Test
    void aModificationChangesTheStamp() throws Exception {
        try (Disk disk = disk()) {
            write(disk, "a", "one");
            Disk.Seen before = Objects.requireNonNull(disk.stat("a"));
            Disk.Seen after = before;
            // The clock of a file system can stand still for some milliseconds.
            for (int i = 0; i < MAX_WRITES && after.equals(before); i++) {
                write(disk, "a", "two");
                after = Objects.requireNonNull(disk.stat("a"));
            }
            assertThat(after).isNotEqualTo(before);
        }
    }

    /** Another process may own the root after the close. A holder would take {@code NO_LINKS} for a promised copy. */
    @Test
    void rejectsCallsAfterItWasClosed(@TempDir Path outside) throws Exception {
        Disk disk = disk();
        write(disk, "a", "one");
        try (Disk.Writer out = disk.write("a")) {
            disk.close();
            disk.close();
            assertEachFails(
                    () -> disk.stat("a"),
                    () -> disk.read("a"),
                    () -> disk.write("a"),
                    () -> disk.write("new"),
                    () -> disk.link("a", "linked"),
                    () -> disk.rename("a", "renamed"),
                    () -> disk.delete("a"),
                    () -> disk.makeDirectory("d"),
                    () -> disk.sync("a"),
                    () -> disk.syncBytes("a"),
                    () -> disk.requireChangeable("a?", new HashSet<>()),
                    () -> disk.admitReaders("a"),
                    () -> disk.show(Map.of("a", "a"), outside.resolve("view"), new HashSet<>()),
                    () -> out.write(ByteBuffer.wrap(bytes("two")), 0),
                    () -> out.append(ByteBuffer.wrap(bytes("t")), ByteBuffer.wrap(bytes("wo"))),
                    () -> out.truncate(0),
                    out::sync);
        }
        assertThat(outside).isEmptyDirectory();
    }

    /** Even a name that does not exist is not reported as absent, because the disk cannot know that. */
    @Test
    void eachQueryFailsBelowADirectoryThatCannotBeEntered() throws Exception {
        try (Disk disk = disk()) {
            disk.makeDirectory("d");
            disk.makeDirectory("d/e");
            write(disk, "d/e/a", "one");
            write(disk, "b", "two");
            AutoCloseable denial = denyAccess(disk, "d");
            try (denial) {
                assertEachFails(
                        () -> disk.stat("d/e/a"),
                        () -> disk.stat("d/none"),
                        () -> disk.read("d/e/a"),
                        () -> disk.hasSecondName("d/e/a"),
                        () -> disk.link("d/e/a", "linked"),
                        () -> disk.link("b", "d/linked"),
                        () -> disk.delete("d/e/a"),
                        () -> disk.sync("d/e"));
                assertThatThrownBy(() -> disk.list("d")).isInstanceOf(StorageException.class);
                assertThatThrownBy(() -> disk.list("d/e")).isInstanceOf(StorageException.class);
                assertThat(disk.isLastName("d/e/a")).isFalse();
            }
            assertThat(read(disk, "d/e/a")).isEqualTo("one");
        }
    }

    private static void assertEachFails(ThrowingCallable... calls) {
        SoftAssertions.assertSoftly(softly -> {
            for (int i = 0; i < calls.length; i++) {
                softly.assertThat(catchThrowable(calls[i]) instanceof StorageException e ? e.kind() : null)
                        .as("call %d", i + 1)
                        .isEqualTo(StorageException.Kind.FAILED);
            }
        });
    }
}
