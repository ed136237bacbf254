package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Attributes;
import io.filereplication.FilePath;
import io.filereplication.testing.FreePorts;
import io.filereplication.wire.ClusterSecrets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.util.SizeInBytes;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** The Raft configuration keeps the old addresses of a member that has moved. Only the settings have the new ones. */
@Tag("long")
class MovedMemberTest {
    private final RaftGroupId group = RaftGroupId.randomId();

    @TempDir
    Path directory;

    @Test
    @Timeout(value = 90, unit = TimeUnit.SECONDS)
    void aSnapshotIsFetchedAtTheNewAddress() throws Exception {
        RaftPeer before = peer("n1");
        Path source = Files.writeString(directory.resolve("source"), "content");
        try (FileReplicationNode first = node(before, before).build()) {
            first.start();
            for (int i = 0; first.server().getDivision(group).getRaftLog().getStartIndex() <= 0; i++) {
                first.files().put(FilePath.of("file-" + i), source, Attributes.NONE);
            }
        }
        RaftPeer moved = peer("n1");
        RaftPeer joining = peer("n2");

        try (FileReplicationNode first = node(moved, moved).build();
                FileReplicationNode second = node(joining)
                        .setAddresses(List.of(moved, joining))
                        .setJoining(true)
                        .build()) {
            first.start();
            second.start();
            second.files()
                    .awaitLocal(FilePath.of("file-0"), Duration.ofSeconds(60))
                    .join();

            assertThat(second.prometheusMetrics()).containsPattern("snapshot_installations_total\\S* 1\n");

            // Ratis also closes a server by itself, after a long pause.
            second.server().close();

            assertThat(second.prometheusMetrics())
                    .as("a counter never goes back")
                    .containsPattern("snapshot_installations_total\\S* 1\n");
        }
    }

    private static RaftPeer peer(String id) {
        return RaftPeer.newBuilder()
                .setId(id)
                .setAddress("127.0.0.1:" + FreePorts.next())
                .setDataStreamAddress("127.0.0.1:" + FreePorts.next())
                .build();
    }

    private FileReplicationNode.Builder node(RaftPeer self, RaftPeer... listed) {
        RaftProperties properties = new RaftProperties();
        RaftServerConfigKeys.Snapshot.setAutoTriggerThreshold(properties, 20);
        RaftServerConfigKeys.Log.setSegmentSizeMax(properties, SizeInBytes.valueOf("1KB"));
        RaftServerConfigKeys.Log.setPurgeGap(properties, 1);
        RaftServerConfigKeys.Log.setPurgePreservationLogNum(properties, 1);
        Path home = directory.resolve(self.getId().toString());
        return FileReplicationNode.newBuilder()
                .setPeer(self)
                .setGroup(RaftGroup.valueOf(group, List.of(listed)))
                .setProperties(properties)
                .setStorageRoot(home.resolve("files"))
                .setRaftDirectory(home.resolve("raft"))
                .setSecrets(ClusterSecrets.of("test", new byte[32]));
    }
}
