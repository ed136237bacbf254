package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.manifest.Manifest;
import io.filereplication.testing.FreePorts;
import io.filereplication.wire.ClusterSecrets;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** A node closes its store before its server, which applies entries meanwhile, and then writes a snapshot. */
@Tag("slow")
@Timeout(180)
class StopDuringDeletesTest {
    private static final byte[] SECRET = "a secret of more than thirty-two bytes".getBytes(StandardCharsets.UTF_8);
    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final FilePath PATH = FilePath.of("blocked/a");

    @TempDir
    Path directory;

    private final RaftPeer writing = peer("n1", 1);
    private final RaftPeer stopping = peer("n2", 0);
    private final RaftGroup group = RaftGroup.valueOf(RaftGroupId.randomId(), writing, stopping);

    private static RaftPeer peer(String id, int priority) {
        return RaftPeer.newBuilder()
                .setId(id)
                .setAddress("127.0.0.1:" + FreePorts.next())
                .setDataStreamAddress("127.0.0.1:" + FreePorts.next())
                .setPriority(priority)
                .build();
    }

    private Path rootOf(RaftPeer peer) {
        return directory.resolve(peer.getId() + "/files");
    }

    private FileReplicationNode start(RaftPeer peer) throws IOException {
        FileReplicationNode node = FileReplicationNode.newBuilder()
                .setPeer(peer)
                .setGroup(group)
                .setStorageRoot(rootOf(peer))
                .setRaftDirectory(directory.resolve(peer.getId() + "/raft"))
                .setSecrets(ClusterSecrets.of("test", SECRET))
                .build();
        node.start();
        return node;
    }

    /** Only the log entry shows that the file is lost, so no snapshot may cover that entry. */
    @Test
    void anUnpublishedFileThatIsDeletedAfterTheStoreHasClosedIsInTheTrashAfterARestart() throws Exception {
        Files.createSymbolicLink(Files.createDirectories(rootOf(stopping)).resolve("blocked"), Path.of("nowhere"));
        try (FileReplicationNode writer = start(writing)) {
            FileEntry entry;
            try (FileReplicationNode follower = start(stopping)) {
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

            try (FileReplicationNode restarted = start(stopping)) {
                assertThat(restarted.files().awaitCurrent()).succeedsWithin(TIMEOUT);

                assertThat(restarted.files().deleted(""))
                        .extracting(DeletedFile::entry)
                        .containsExactly(entry);
            }
        }
    }
}
