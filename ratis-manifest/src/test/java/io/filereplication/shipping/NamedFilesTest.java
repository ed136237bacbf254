package io.filereplication.shipping;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.StorageException;
import io.filereplication.snapshot.SnapshotStore.OwnFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.storage.FileInfo;
import org.apache.ratis.statemachine.SnapshotInfo;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.NullAndEmptySource;

class NamedFilesTest {
    @TempDir
    Path root;

    private Path write(String name) throws IOException {
        Path file = root.resolve("sm").resolve(name);
        Files.createDirectories(file.getParent());
        return Files.writeString(file, name);
    }

    private List<OwnFile> find(Path named) throws StorageException {
        return find(List.of(new FileInfo(named, null)));
    }

    private List<OwnFile> find(List<FileInfo> files) throws StorageException {
        SnapshotInfo info = new SnapshotInfo() {
            @Override
            public TermIndex getTermIndex() {
                return TermIndex.valueOf(3, 120);
            }

            @Override
            public List<FileInfo> getFiles() {
                return files;
            }
        };
        return NamedFiles.of(info, root.resolve("sm"));
    }

    @ParameterizedTest
    @CsvSource({
        "a/state, a/state",
        "sm/a/state, a/state",
        "state, 3_120/state",
        "state, snapshot.3_120_1700000000/state",
        "state, checkpoint-0000120/state"
    })
    void aRelativeNameIsFound(String named, String place) throws Exception {
        write("3_1200/state");
        write("120_500/state");
        Path file = write(place);

        assertThat(find(Path.of(named))).containsExactly(new OwnFile(place, file, null));
    }

    /** Ratis makes such names if its storage directory is relative. */
    @Test
    void aNameMayBeRelativeToTheWorkingDirectory() throws Exception {
        Path file = write("a/state");

        assertThat(find(Path.of("").toAbsolutePath().relativize(file)))
                .containsExactly(new OwnFile("a/state", file, null));
    }

    @Test
    void anAmbiguousNameIsRejected() throws Exception {
        write("state");
        write("3_120/state");

        assertThatThrownBy(() -> find(Path.of("state"))).hasMessageContainingAll("are in each of", "absolute paths");
    }

    @Test
    void aFileOfAnotherSnapshotIsNotTaken() throws Exception {
        write("3_150/state");

        assertThatThrownBy(() -> find(Path.of("state"))).hasMessageContaining("are neither in");
    }

    @Test
    void aFileOutsideTheDirectoryIsRejected() {
        assertThatThrownBy(() -> find(root.resolve("state"))).hasMessageContaining("getSnapshotDir()");
    }

    @ParameterizedTest
    @NullAndEmptySource
    void aSnapshotWithoutFilesIsRejected(List<FileInfo> files) {
        assertThatThrownBy(() -> find(files)).hasMessageContaining("names no files");
    }
}
