package io.filereplication.example;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.ChangeRefusedException;
import io.filereplication.FileChange;
import io.filereplication.FilePath;
import io.filereplication.plugin.FileReplicationPlugin;
import io.filereplication.testing.FreePorts;
import io.filereplication.wire.ClusterSecrets;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.util.SizeInBytes;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/**
 * The application's own state machine holds the manifest: one log entry changes the files and the application's state.
 */
@Timeout(value = 180, unit = TimeUnit.SECONDS)
@Tag("slow")
class FilesInsideIT {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    @TempDir
    Path directory;

    private final RaftPeer one = peer("n1");
    private final RaftPeer two = peer("n2");
    private final RaftPeer three = peer("n3");
    private final RaftProperties settings = new RaftProperties();
    private RaftGroup group = RaftGroup.valueOf(RaftGroupId.randomId(), one, two);
    private final ClusterSecrets secrets = ClusterSecrets.of("k1", new byte[32]);

    private static RaftPeer peer(String id) {
        return RaftPeer.newBuilder()
                .setId(id)
                .setAddress("127.0.0.1:" + FreePorts.next())
                .setDataStreamAddress("127.0.0.1:" + FreePorts.next())
                .build();
    }

    private FilesInsideServer start(RaftPeer peer) throws Exception {
        return new FilesInsideServer(peer, group, directory.resolve(peer.getId().toString()), secrets, settings, true);
    }

    @Test
    void oneEntryChangesTheFilesAndTheApplicationOnEveryNode() throws Exception {
        FilePath parts = FilePath.of("sales/1.csv");
        FilePath merged = FilePath.of("sales/all.csv");
        Path source = Files.writeString(directory.resolve("source"), "a\nb\nc\n");
        try (FilesInsideServer first = start(one);
                FilesInsideServer second = start(two)) {
            try (FileChange change = first.files().change()) {
                change.put(parts, source, Attributes.NONE).attach("3".getBytes(StandardCharsets.UTF_8));
                change.commit();
            }
            try (FileChange change = first.files().change()) {
                change.put(merged, source, Attributes.NONE).delete(parts).attach("1".getBytes(StandardCharsets.UTF_8));
                change.commit();
            }
            try (FileChange refused = second.files().change()) {
                refused.delete(merged).expect(merged, null).attach("100".getBytes(StandardCharsets.UTF_8));
                assertThatThrownBy(refused::commit).isInstanceOf(ChangeRefusedException.class);
            }

            second.files().awaitLocal(merged, TIMEOUT).get();
            assertThat(directory.resolve("n2/files/sales/all.csv")).hasSameBinaryContentAs(source);
            assertThat(first.stateMachine().rows()).isEqualTo(4);
            assertThat(second.stateMachine().rows()).isEqualTo(4);
            assertThat(second.stateMachine()
                            .queryStale(Message.EMPTY, 0)
                            .get()
                            .getContent()
                            .toStringUtf8())
                    .isEqualTo("4");
        }

        try (FilesInsideServer again = start(one);
                FilesInsideServer other = start(two)) {
            await().atMost(TIMEOUT)
                    .until(() -> again.stateMachine().rows() == 4
                            && other.stateMachine().rows() == 4);
            assertThat(again.files().get(merged)).isNotNull();
        }
    }

    /** The member that was away gets the count and the files from the leader's snapshot, and continues with the log. */
    @Test
    void aSnapshotOfTheLeaderBringsTheFilesAndTheApplicationsState() throws Exception {
        group = RaftGroup.valueOf(group.getGroupId(), one, two, three);
        // Small segments, because Ratis can purge only closed ones.
        RaftServerConfigKeys.Log.setSegmentSizeMax(settings, SizeInBytes.valueOf("1KB"));
        RaftServerConfigKeys.Log.setPurgeGap(settings, 1);
        Path source = Files.writeString(directory.resolve("source"), "a\nb\n");
        try (FilesInsideServer first = start(one);
                FilesInsideServer second = start(two)) {
            start(three).close();
            for (int i = 0; i < 20; i++) {
                put(first, "part/" + i, source);
            }
            try (RaftClient client = RaftClient.newBuilder()
                    .setParameters(FileReplicationPlugin.tlsParameters(secrets, ""))
                    .setRaftGroup(group)
                    .setProperties(settings)
                    .build()) {
                for (RaftPeer peer : List.of(one, two)) {
                    assertThat(client.getSnapshotManagementApi(peer.getId())
                                    .create(true, TIMEOUT.toMillis())
                                    .isSuccess())
                            .isTrue();
                }
            }

            try (FilesInsideServer third = start(three)) {
                third.files().awaitLocal(FilePath.of("part/19"), TIMEOUT).get();
                put(second, "later", source);
                third.files().awaitLocal(FilePath.of("later"), TIMEOUT).get();
                // The application counts the rows after the manifest has the file.
                await().atMost(TIMEOUT)
                        .untilAsserted(
                                () -> assertThat(third.stateMachine().rows()).isEqualTo(42));
                assertThat(third.stateMachine().getLatestSnapshot())
                        .as("the snapshot that the leader has installed")
                        .isNotNull();
                assertThat(third.stateMachine().files().page(null, 100))
                        .isEqualTo(second.stateMachine().files().page(null, 100));
            }
        }
    }

    private static void put(FilesInsideServer server, String path, Path source) throws Exception {
        try (FileChange change = server.files().change()) {
            change.put(FilePath.of(path), source, Attributes.NONE).attach("2".getBytes(StandardCharsets.UTF_8));
            change.commit();
        }
    }
}
