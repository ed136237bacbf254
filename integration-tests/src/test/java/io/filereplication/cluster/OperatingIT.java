package io.filereplication.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.OpenFile;
import io.filereplication.plugin.ReplicatedGroup;
import io.filereplication.pull.PullNumber;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Operations on a running node: pause, bandwidth limits, drain, snapshots. All tests share one cluster. */
@Tag("long")
class OperatingIT {
    private static final int MIB = 1 << 20;
    private static final FilePath FILE = FilePath.of("file");
    private static final Random RANDOM = new Random(3);

    @TempDir
    static Path directory;

    private static TestCluster cluster;
    private final byte[] content = new byte[8 * MIB];

    @BeforeAll
    static void startCluster() throws Exception {
        cluster = new TestCluster(directory, 2).start();
        cluster.awaitCaughtUp(1);
        cluster.awaitCaughtUp(2);
    }

    @AfterAll
    static void closeCluster() {
        cluster.close();
    }

    /** A node would not pull the content of an earlier test again. */
    @BeforeEach
    void chooseContent() {
        RANDOM.nextBytes(content);
    }

    @AfterEach
    void resumeAndDeleteAllFiles() throws Exception {
        for (Member member : cluster.members()) {
            member.node().group().resumePulling();
            member.node().group().resumeServing();
        }
        FileReplication files = cluster.node(1).files();
        files.awaitCurrent().join();
        for (FileEntry file : cluster.node(1).group().manifest().page(null, 100)) {
            files.delete(file.path());
        }
        cluster.assertConverged(Map.of());
    }

    @Test
    void aNodeWhosePullingIsPausedGetsNothingUntilItIsResumed() throws Exception {
        ReplicatedGroup paused = cluster.node(2).group();
        long failed = paused.pullStats().get(PullNumber.FAILED);
        paused.pausePulling();
        cluster.put(1, "file", content);
        await().atMost(TestCluster.TIMEOUT).until(() -> paused.manifest().get(FILE) != null);
        assertThat(paused.drain(TestCluster.TIMEOUT)).isTrue();
        assertThat(cluster.filesOnDisk(2)).isEmpty();
        assertThat(paused.pullStats().get(PullNumber.PAUSED)).isOne();

        paused.resumePulling();
        paused.resumeServing();

        cluster.assertConverged(Map.of("file", content));
        assertThat(paused.pullStats().get(PullNumber.FAILED)).isEqualTo(failed);
    }

    @Test
    void aNodeWhoseServingIsPausedIsBusyUntilItIsResumed() throws Exception {
        ReplicatedGroup origin = cluster.node(1).group();
        long refused = origin.serveStats().refused();
        origin.pauseServing();
        cluster.put(1, "file", content);
        await().atMost(TestCluster.TIMEOUT).until(() -> origin.serveStats().refused() > refused);
        assertThat(cluster.filesOnDisk(2)).isEmpty();

        origin.resumeServing();

        cluster.assertConverged(Map.of("file", content));
    }

    /** At the first limit, the file would take hours. */
    @Test
    void bandwidthIsChangedWhileAFileIsOnItsWay() throws Exception {
        cluster.node(2).limitIncoming(OptionalLong.of(1_000), OptionalLong.empty());
        cluster.node(1).limitOutgoing(OptionalLong.empty(), OptionalLong.of(1_000));
        cluster.put(1, "file", content);
        await().atMost(TestCluster.TIMEOUT)
                .until(() -> cluster.node(2).group().pullStats().get(PullNumber.IN_FLIGHT) == 1);
        assertThat(cluster.filesOnDisk(2)).isEmpty();

        cluster.node(2).limitIncoming(OptionalLong.empty(), OptionalLong.empty());
        cluster.node(1).limitOutgoing(OptionalLong.empty(), OptionalLong.empty());

        cluster.assertConverged(Map.of("file", content));
    }

    @Test
    void aDrainedNodeHasNothingUnderWay() throws Exception {
        for (int i = 0; i < 20; i++) {
            cluster.put(1 + i % 2, "many/" + i, new byte[] {1, 2, (byte) i});
        }
        for (int node : new int[] {1, 2}) {
            ReplicatedGroup group = cluster.node(node).group();
            assertThat(group.drain(TestCluster.TIMEOUT)).isTrue();
            assertThat(group.pullStats().get(PullNumber.IN_FLIGHT)).isZero();
            assertThat(group.serveStats().transfers()).isZero();
        }
    }

    @Test
    void anOpenFileShowsItsVersionWhateverBecomesOfItsPath() throws Exception {
        cluster.put(1, "file", content);
        cluster.assertConverged(Map.of("file", content));
        try (OpenFile replaced = cluster.node(2).files().open(FILE)) {
            byte[] newer = {7, 7};
            cluster.put(1, "file", newer);
            cluster.assertConverged(Map.of("file", newer));
            assertThat(read(replaced)).isEqualTo(content);
            try (OpenFile removed = cluster.node(2).files().open(FILE)) {
                cluster.node(1).files().deleteAsync(FILE).join();
                await().atMost(TestCluster.TIMEOUT)
                        .until(() -> !Files.exists(cluster.storageRoot(2).resolve("file")));
                assertThat(read(removed)).isEqualTo(newer);
            }
        }
    }

    @Test
    void aSnapshotThatAnOperatorAskedForExistsWhenTheAnswerComes() throws Exception {
        Path snapshots = cluster.member(1)
                .raftDirectory()
                .resolve(cluster.group().getGroupId().getUuid().toString())
                .resolve("sm");
        for (int i = 0; i < 3; i++) {
            long put = cluster.put(1, "file", new byte[] {(byte) i})
                    .version()
                    .contentLsn()
                    .index();
            long index = cluster.snapshot(cluster.member(1), false);
            assertThat(index).isGreaterThanOrEqualTo(put);
            // Lists names only: the node renames and deletes files meanwhile.
            try (Stream<Path> files = Files.list(snapshots)) {
                assertThat(files).anyMatch(file -> file.toString().matches(".*/sm/snapshot\\.\\d+_" + index));
            }
        }
    }

    private static byte[] read(OpenFile file) throws Exception {
        ByteBuffer bytes = ByteBuffer.allocate((int) file.sizeBytes() + 1);
        int read = 0;
        while (read >= 0) {
            read = file.read(bytes, bytes.position());
        }
        byte[] whole = new byte[bytes.position()];
        bytes.flip().get(whole);
        return whole;
    }
}
