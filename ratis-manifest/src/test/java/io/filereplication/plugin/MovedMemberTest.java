package io.filereplication.plugin;

import static io.filereplication.plugin.EmbeddedMember.peersOf;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Attributes;
import io.filereplication.FilePath;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.util.SizeInBytes;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The Raft configuration keeps the old addresses of a member that has moved. Only the settings have the new ones. */
@Tag("long")
class MovedMemberTest {
    @AutoClose
    private final LocalCluster cluster = new LocalCluster();

    @Test
    @Timeout(value = 90, unit = TimeUnit.SECONDS)
    void aSnapshotIsFetchedAtTheNewAddress() throws Exception {
        EmbeddedMember before = cluster.member("n1");
        Path source = cluster.source("content");
        try (FileReplicationNode first = cluster.start(node(before, before))) {
            for (int i = 0;
                    first.server().getDivision(cluster.id()).getRaftLog().getStartIndex() <= 0;
                    i++) {
                first.files().put(FilePath.of("file-" + i), source, Attributes.NONE);
            }
        }
        EmbeddedMember moved = cluster.member("n1");
        EmbeddedMember joining = cluster.member("n2");

        cluster.start(node(moved, moved));
        FileReplicationNode second = cluster.start(
                node(joining).setAddresses(peersOf(moved, joining)).setJoining(true));
        second.files().awaitLocal(FilePath.of("file-0"), Duration.ofSeconds(60)).join();

        assertThat(second.prometheusMetrics()).containsPattern("snapshot_installations_total\\S* 1\n");

        // Ratis also closes a server by itself, after a long pause.
        second.server().close();

        assertThat(second.prometheusMetrics())
                .as("a counter never goes back")
                .containsPattern("snapshot_installations_total\\S* 1\n");
    }

    private FileReplicationNode.Builder node(EmbeddedMember self, EmbeddedMember... listed) throws IOException {
        RaftProperties properties = EmbeddedMember.withoutTls();
        RaftServerConfigKeys.Snapshot.setAutoTriggerThreshold(properties, 20);
        RaftServerConfigKeys.Log.setSegmentSizeMax(properties, SizeInBytes.valueOf("1KB"));
        RaftServerConfigKeys.Log.setPurgeGap(properties, 1);
        RaftServerConfigKeys.Log.setPurgePreservationLogNum(properties, 1);
        return self.nodeBuilder(cluster.group(listed)).setProperties(properties);
    }
}
