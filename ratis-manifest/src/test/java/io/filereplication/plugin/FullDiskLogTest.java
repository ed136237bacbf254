package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assumptions.assumeThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FilePath;
import io.filereplication.testing.CapturedLog;
import java.nio.file.Files;
import java.time.Duration;
import org.apache.ratis.protocol.RaftGroup;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;

@Tag("root")
@Timeout(180)
@EnabledOnOs(OS.LINUX)
class FullDiskLogTest {
    private static final Duration TIMEOUT = Duration.ofMinutes(1);

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(TIMEOUT);

    @Test
    void aMemberWhoseDiskIsTooFullToFetchLogsThat() throws Exception {
        EmbeddedMember n1 = cluster.member("n1");
        EmbeddedMember n2 = cluster.member("n2");
        EmbeddedMember small = cluster.member("n3");
        RaftGroup group = cluster.group(n1, n2, small);
        String disk = Files.createDirectory(small.files()).toString();
        assumeThat(FullDiskStartTest.run("mount", "-t", "tmpfs", "-o", "size=4m,mode=700", "tmpfs", disk))
                .as("only root can mount a tmpfs")
                .isTrue();
        try (CapturedLog log = new CapturedLog()) {
            FileReplicationNode writer = cluster.start(n1.nodeBuilder(group));
            cluster.start(n2.nodeBuilder(group));
            cluster.start(small.nodeBuilder(group));
            await().atMost(TIMEOUT).until(writer.group()::fullyCaughtUp);

            writer.files().put(FilePath.of("large"), cluster.source("a".repeat(5 << 20)), Attributes.NONE);

            await().atMost(TIMEOUT)
                    .untilAsserted(() -> assertThat(log.warnings())
                            .anySatisfy(line -> assertThat(line).contains("n3", "[disk_full]")));
        } finally {
            cluster.stopAll();
            assertThat(FullDiskStartTest.run("umount", "--lazy", disk)).isTrue();
        }
    }
}
