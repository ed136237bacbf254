package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.manifest.Manifest;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import org.apache.ratis.protocol.RaftGroup;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** A node closes its store before its server, which applies entries meanwhile, and then writes a snapshot. */
@Tag("slow")
@Timeout(180)
class StopDuringDeletesTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final FilePath PATH = FilePath.of("blocked/a");

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(TIMEOUT);

    private final Path directory = cluster.directory();
    private final EmbeddedMember writing = cluster.member("n1").with(peer -> peer.setPriority(1));
    private final EmbeddedMember stopping = cluster.member("n2");
    private final RaftGroup group = cluster.group(writing, stopping);

    /** Only the log entry shows that the file is lost, so no snapshot may cover that entry. */
    @Test
    void anUnpublishedFileThatIsDeletedAfterTheStoreHasClosedIsInTheTrashAfterARestart() throws Exception {
        Files.createSymbolicLink(Files.createDirectories(stopping.files()).resolve("blocked"), Path.of("nowhere"));
        try (FileReplicationNode writer = cluster.start(writing.nodeBuilder(group))) {
            FileEntry entry;
            try (FileReplicationNode follower = cluster.start(stopping.nodeBuilder(group))) {
                await().atMost(TIMEOUT)
                        .until(() -> writer.group().fullyCaughtUp()
                                && follower.group().fullyCaughtUp());
                entry = writer.files().put(PATH, Files.writeString(directory.resolve("a"), "a"), Attributes.NONE);
                Manifest manifest = follower.group().parts().manifest;
                await().atMost(TIMEOUT).until(() -> manifest.get(PATH) != null);

                follower.plugin().close();
                writer.files().delete(PATH);
                await().atMost(TIMEOUT).until(() -> manifest.get(PATH) == null);
            }

            try (FileReplicationNode restarted = cluster.start(stopping.nodeBuilder(group))) {
                assertThat(restarted.files().awaitCurrent()).succeedsWithin(TIMEOUT);

                assertThat(restarted.files().deleted(""))
                        .extracting(DeletedFile::entry)
                        .containsExactly(entry);
            }
        }
    }
}
