package io.filereplication.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.filereplication.FileEntry;
import io.filereplication.FileReplication;
import io.filereplication.FollowedViews;
import io.filereplication.StorageException;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.testing.FreePorts;
import io.filereplication.wire.ClusterSecrets;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The files of a real node. {@link InMemoryFileReplicationTest} expects the same of files in memory. */
class FileReplicationOfNodeTest extends FileReplicationContract {
    @TempDir
    static Path directory;

    private static final Heard HEARD = new Heard();
    private static FileReplicationNode node;

    @BeforeAll
    static void start() throws Exception {
        RaftPeer self = RaftPeer.newBuilder()
                .setId("n1")
                .setAddress("127.0.0.1:" + FreePorts.next())
                .setDataStreamAddress("127.0.0.1:" + FreePorts.next())
                .build();
        node = FileReplicationNode.newBuilder()
                .setPeer(self)
                .setGroup(RaftGroup.valueOf(RaftGroupId.randomId(), self))
                .setStorageRoot(directory.resolve("files"))
                .setRaftDirectory(directory.resolve("raft"))
                .setSecrets(ClusterSecrets.of(
                        "k", "a secret of more than thirty-two bytes".getBytes(StandardCharsets.UTF_8)))
                .setEvents(HEARD)
                .build();
        node.start();
        await().atMost(LONG).until(() -> node.group().fullyCaughtUp());
    }

    @AfterAll
    static void close() {
        node.close();
    }

    @Override
    FileReplication files() {
        return node.files();
    }

    @Override
    Heard heard() {
        return HEARD;
    }

    @Test
    void viewsAreNotFollowedInsideTheStorageRoot() {
        Path inside = directory.resolve("files/no/views");

        assertThatThrownBy(() -> files().follow("", inside))
                .isInstanceOf(StorageException.class)
                .hasMessageContaining("inside the storage root");
        assertThat(inside.getParent()).doesNotExist();
    }

    @Test
    void aRepairedFileGetsANewView() throws Exception {
        FileEntry entry = put("repaired/a", "good");
        try (FollowedViews views = files().follow("repaired/", outside.resolve("views"))) {
            awaitView(views, "repaired/a", "good");
            Files.writeString(directory.resolve("files/repaired/a"), "rot!");
            assertThat(files().verify(entry, 0)).isEqualTo(FileReplication.Verified.DAMAGED);

            assertThat(put("repaired/a", "good")).isEqualTo(entry);

            awaitView(views, "repaired/a", "good");
        }
    }
}
