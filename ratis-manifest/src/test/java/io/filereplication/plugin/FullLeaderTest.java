package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assumptions.assumeThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FilePath;
import io.filereplication.StorageException;
import io.filereplication.testing.CapturedLog;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.UUID;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.TransferLeadershipRequest;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;

/** The token of a writer fits on the disk of one voter, and its checkpoint does not. */
@Tag("root")
@Timeout(400)
@EnabledOnOs(OS.LINUX)
class FullLeaderTest {
    private static final Duration TIMEOUT = Duration.ofMinutes(2);
    private static final Duration WRITE_INTERVAL = Duration.ofMillis(500);

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(TIMEOUT);

    @Test
    void aLeaderThatStoresTheTokenButNotTheCheckpointHandsOver() throws Exception {
        EmbeddedMember small = cluster.member("n1");
        EmbeddedMember n2 = cluster.member("n2");
        EmbeddedMember n3 = cluster.member("n3");
        RaftGroup group = cluster.group(small, n2, n3);
        Path checkpoint = Files.write(cluster.directory().resolve("checkpoint"), new byte[5 << 20]);
        String disk = Files.createDirectory(small.files()).toString();
        assumeThat(FullDiskStartTest.run("mount", "-t", "tmpfs", "-o", "size=4m,mode=700", "tmpfs", disk))
                .as("only root can mount a tmpfs")
                .isTrue();
        try (CapturedLog log = new CapturedLog()) {
            FileReplicationNode full = cluster.start(small.nodeBuilder(group));
            cluster.start(n2.nodeBuilder(group));
            cluster.start(n3.nodeBuilder(group));

            await().atMost(TIMEOUT)
                    .pollInterval(WRITE_INTERVAL)
                    .ignoreExceptions()
                    .until(() -> {
                        if (log.lines().stream()
                                .anyMatch(line -> line.endsWith("because this node cannot store its files"))) {
                            return true;
                        }
                        transferTo(small);
                        putToken(full);
                        try {
                            full.files().put(FilePath.of("db/state"), checkpoint, Attributes.NONE);
                        } catch (StorageException _) {
                            // The disk is too small.
                        }
                        return false;
                    });
            assertThat(full.files().get(FilePath.of("token"))).isNotNull();
            assertThat(full.group().members().here().problems())
                    .contains("Writes fail: the files do not fit on this disk: free some space");

            await().atMost(TIMEOUT)
                    .pollInterval(WRITE_INTERVAL)
                    .ignoreExceptions()
                    .untilAsserted(() -> {
                        FileReplicationNode writer = leader();
                        putToken(writer);
                        writer.files().put(FilePath.of("db/state"), checkpoint, Attributes.NONE);
                    });
        } finally {
            cluster.stopAll();
            assertThat(FullDiskStartTest.run("umount", "--lazy", disk)).isTrue();
        }
    }

    private void putToken(FileReplicationNode node) throws Exception {
        node.files().put(FilePath.of("token"), cluster.source(UUID.randomUUID().toString()), Attributes.NONE);
    }

    private FileReplicationNode leader() {
        return cluster.nodes().stream()
                .filter(node -> node.group().isLeader())
                .findAny()
                .orElseThrow();
    }

    private void transferTo(EmbeddedMember member) throws Exception {
        FileReplicationNode leader = leader();
        if (leader != cluster.node(member)) {
            var request = new TransferLeadershipRequest(
                    ClientId.randomId(), leader.server().getId(), cluster.id(), 1, member.id(), 5_000);
            leader.server().transferLeadership(request);
        }
    }
}
