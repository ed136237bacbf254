package io.filereplication.commands;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.StorageException;
import io.filereplication.cluster.Commands;
import io.filereplication.disk.LocalDisk;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A refused second opening in the same process must not release the lock on a storage root. */
@Tag("slow")
class StorageLockIT {
    @TempDir
    Path home;

    @Test
    void anotherProcessIsRefusedAlsoAfterASecondOpeningInTheFirst() throws Exception {
        try (Commands commands = new Commands(home)) {
            Path root = Files.createDirectories(commands.directory("n1").resolve("files"));
            Path otherName = Files.createSymbolicLink(home.resolve("other-name"), root);
            try (LocalDisk first = LocalDisk.open(root)) {
                assertThat(first).isNotNull();
                for (Path again : new Path[] {root, otherName}) {
                    assertThatThrownBy(() -> LocalDisk.open(again))
                            .isInstanceOf(StorageException.class)
                            .hasMessageContaining("in use");
                }

                commands.start("n1", "--peer", commands.peer("n1"));

                assertThat(commands.awaitExit("n1")).isNotZero();
                assertThat(commands.directory("n1").resolve("log")).content().contains("in use by another process");
            }
            LocalDisk.open(root).close();
        }
    }
}
