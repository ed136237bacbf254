package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.filereplication.FilePath;
import io.filereplication.disk.LocalDisk;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** {@code deleteFiles} finds something else than the removed group's files at its storage root. */
@Tag("slow")
class WrongVolumeTest {
    private static final Duration BOUND = Duration.ofMinutes(2);

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(BOUND);

    private final EmbeddedMember n1 = cluster.member("n1");
    private FileReplicationServer server;

    @BeforeEach
    void removeAGroupWithAFile() throws Exception {
        server = cluster.start(n1.builder(cluster.group(n1)));
        cluster.put(server, "own");
        assertThat(server.files(cluster.id()).awaitLocal(FilePath.of("own"), BOUND))
                .succeedsWithin(BOUND);
        LocalCluster.deleteGroup(server.asRaftServer(), cluster.id());
        await().atMost(BOUND)
                .ignoreExceptions()
                .untilAsserted(() -> LocalDisk.open(n1.files()).close());
    }

    @Test
    void theRootOfAnotherGroupStays() throws Exception {
        EmbeddedMember other = cluster.member("other");
        FileReplicationNode node =
                cluster.start(other.nodeBuilder(RaftGroup.valueOf(RaftGroupId.randomId(), other.peer())));
        cluster.putNow(node, "foreign");
        assertThat(node.files().awaitLocal(FilePath.of("foreign"), BOUND)).succeedsWithin(BOUND);
        Path volume = Files.move(n1.files(), cluster.directory().resolve("volume"));
        Files.createSymbolicLink(n1.files(), other.files());

        assertRejected("belongs to another group");
        cluster.stop(other);
        assertRejected("belongs to another group");

        assertThat(other.files().resolve("foreign")).hasContent("foreign");
        Files.delete(n1.files());
        Files.move(volume, n1.files());
        assertDeleted();
    }

    @Test
    void aRootThatIsInUseStays() throws Exception {
        try (var _ = LocalDisk.open(n1.files())) {
            assertRejected("is in use");
        }

        assertThat(n1.files().resolve("own")).hasContent("own");
        assertDeleted();
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    @Tag("root")
    @EnabledOnOs(OS.LINUX)
    void aVolumeBelowTheRootStays(boolean isBindMount) throws Exception {
        Path below = Files.createDirectories(n1.files().resolve("a/mount point"));
        Path source = Files.createDirectory(cluster.directory().resolve("source directory"));
        assumeTrue(
                isBindMount
                        ? run("mount", "--bind", source.toString(), below.toString())
                        : run("mount", "-t", "tmpfs", "-o", "size=1m", "tmpfs", below.toString()),
                "only root can mount");
        try {
            Path foreign = Files.writeString(below.resolve("foreign"), "foreign");

            assertRejected("is mounted at " + below.toRealPath());

            assertThat(foreign).hasContent("foreign");
            assertThat(n1.files().resolve("own")).hasContent("own");
        } finally {
            assertThat(run("umount", "--lazy", below.toString())).isTrue();
        }
        assertDeleted();
    }

    private static boolean run(String... command) throws IOException, InterruptedException {
        Process process = new ProcessBuilder(command).start();
        return process.waitFor(BOUND.toSeconds(), TimeUnit.SECONDS) && process.exitValue() == 0;
    }

    private void assertRejected(String reason) {
        assertThatIOException()
                .isThrownBy(() -> server.deleteFiles(cluster.id(), BOUND))
                .withMessageContainingAll(reason, "Nothing was deleted");
        assertThatIOException()
                .isThrownBy(() -> server.forceDeleteFiles(cluster.id(), BOUND))
                .withMessageContainingAll(reason, "Nothing was deleted");
        assertThat(n1.raft().resolve(GroupBeside.idOf(cluster.id()).getUuid() + ".removed"))
                .isDirectory();
    }

    private void assertDeleted() throws Exception {
        server.deleteFiles(cluster.id(), BOUND);
        assertThat(n1.files()).doesNotExist();
    }
}
