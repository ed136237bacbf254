package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.FileChange;
import io.filereplication.FilePath;
import java.io.File;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.util.SizeInBytes;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(value = 5, unit = TimeUnit.MINUTES)
@Tag("slow")
class SegmentSizeFixTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(90);
    private static final int MIB = 1 << 20;

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(TIMEOUT);

    private final RaftGroupId id = cluster.id();
    private final EmbeddedMember member = cluster.member("n1");

    @Test
    void onlyTheFileGroupGetsSmallSegments() throws Exception {
        FileReplicationServer server = cluster.start(member.builder(cluster.group(member)));
        server.files(id).awaitCurrent().get();
        RaftServer.Division files = server.server().getDivision(GroupBeside.idOf(id));

        // The first segments may be older than the fix. A preallocation counts too.
        await().atMost(TIMEOUT).pollInterval(Duration.ofMillis(200)).untilAsserted(() -> {
            logHalfAMebibyte(server);
            assertThat(segmentBytes(files, "log_\\d+-\\d+")).anyMatch(bytes -> bytes > MIB && bytes <= 2 * MIB);
            assertThat(segmentBytes(files, "log_inprogress_\\d+")).containsExactly(2L * MIB);
        });
        try (RaftClient client = cluster.newClient(member)) {
            for (int i = 0; i < 5; i++) {
                assertThat(client.io().send(Message.valueOf("x".repeat(MIB))).isSuccess())
                        .isTrue();
            }
        }

        assertThat(segmentBytes(server.server().getDivision(id), "log_.*")).anyMatch(bytes -> bytes > 3 * MIB);
        assertThat(RaftServerConfigKeys.Log.segmentSizeMax(server.server().getProperties()))
                .returns(SizeInBytes.valueOf("32MB").getSize(), SizeInBytes::getSize);
    }

    private void logHalfAMebibyte(FileReplicationServer server) throws Exception {
        try (FileChange change = server.files(id).change()) {
            for (int i = 0; i < 170; i++) {
                change.delete(FilePath.of(i + ("/" + "x".repeat(250)).repeat(12)));
            }
            change.commit();
        }
    }

    private static List<Long> segmentBytes(RaftServer.Division division, String names) {
        File directory = division.getRaftStorage().getStorageDir().getCurrentDir();
        return Stream.of(directory.listFiles())
                .filter(file -> file.getName().matches(names))
                .map(File::length)
                .toList();
    }
}
