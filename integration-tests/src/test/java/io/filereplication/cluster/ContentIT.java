package io.filereplication.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.disk.Names;
import io.filereplication.pull.PullNumber;
import java.io.ByteArrayInputStream;
import java.io.File;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Three real nodes fetch a large content once, whatever paths it gets. */
@Tag("long")
class ContentIT {
    private static final byte[] LARGE = new byte[(1 << 20) + 17];

    static {
        new Random(7).nextBytes(LARGE);
    }

    @TempDir
    Path directory;

    private final Map<String, byte[]> expected = new TreeMap<>();
    private TestCluster cluster;

    @Test
    void aContentIsSentOnce() throws Exception {
        try (TestCluster three = new TestCluster(directory, 3).holdingMajority()) {
            cluster = three;
            cluster.start();
            put(1, "a", LARGE);
            cluster.assertConverged(expected);
            List<Object> inodes = inodes("a");
            List<Long> pulled = List.of(pulled(1), pulled(2), pulled(3));

            move(2, "a", "b");
            cluster.assertConverged(expected);
            assertThat(inodes("b")).isEqualTo(inodes);

            try (FileChange change = cluster.node(3).files().change()) {
                change.copy(entry(3, "b"), FilePath.of("copy"), Attributes.NONE).commit();
                expected.put("copy", LARGE);
            }
            put(2, "put again", LARGE);
            put(2, "a", LARGE);
            cluster.assertConverged(expected);
            assertThat(cluster.node(2).files().delete(FilePath.of("a"))).isTrue();
            expected.remove("a");
            cluster.assertConverged(expected);
            try (FileChange change = cluster.node(1).files().change()) {
                change.restore(cluster.node(1).files().deleted("a").get(0)).commit();
                expected.put("a", LARGE);
            }
            cluster.assertConverged(expected);
            assertThat(inodes("a", "b", "copy", "put again")).doesNotHaveDuplicates();
            assertThat(List.of(pulled(1), pulled(2), pulled(3))).isEqualTo(pulled);

            cluster.stop(3);
            move(1, "b", "c");
            buildsAConcatenation();
            for (int i = 0; i < 60; i++) {
                // Fills several log segments, so that Ratis can purge some.
                put(1, "many/" + i, new byte[0]);
            }
            cluster.purge(1);
            cluster.purge(2);
            cluster.start(3);
            cluster.assertConverged(expected);
            assertThat(cluster.installedSnapshot(3)).isPositive();
            assertThat(inodes("c")).isEqualTo(inodes);

            aListenerBuildsAConcatenation();
        }
    }

    @Test
    void eachNodeConcatenatesPartsThatArriveOutOfOrderOrTwice() throws Exception {
        try (TestCluster three = new TestCluster(directory, 3).holdingMajority()) {
            cluster = three;
            cluster.start();
            int partBytes = LARGE.length / 3;
            Map<Integer, FileEntry> parts = new TreeMap<>();
            int turn = 0;
            for (int number : List.of(3, 1, 1, 2)) {
                var bytes = new ByteArrayInputStream(LARGE, (number - 1) * partBytes, partBytes);
                FilePath path = FilePath.of(Names.S3_PARTS + "upload/0000" + number);
                parts.put(
                        number,
                        cluster.node(1 + turn++ % 3).files().put(path, Channels.newChannel(bytes), Attributes.NONE));
            }
            for (int node = 1; node <= 3; node++) {
                File partial = cluster.storageRoot(node)
                        .resolve(FilePath.RESERVED_SEGMENT + "/partial")
                        .toFile();
                await().atMost(Duration.ofMinutes(2))
                        .until(() -> Stream.of(partial.listFiles()).anyMatch(file -> file.length() == LARGE.length));
            }
            long before = pulled(1) + pulled(2) + pulled(3);

            try (FileChange change = cluster.node(2).files().change()) {
                change.concatenate(FilePath.of("object"), List.copyOf(parts.values()), Attributes.NONE);
                parts.values().forEach(part -> change.delete(part.path()));
                change.commit();
            }

            cluster.assertConverged(Map.of("object", LARGE));
            assertThat(pulled(1) + pulled(2) + pulled(3) - before).isLessThan(partBytes);
        }
    }

    /** Node 2 is needed for the quorum, so it has the recipe before it is asked for the file. */
    private void buildsAConcatenation() throws Exception {
        long before = pulled(2);
        try (FileChange change = cluster.node(1).files().change()) {
            change.concatenate(FilePath.of("both"), List.of(entry(1, "a"), entry(1, "copy")), Attributes.NONE)
                    .commit();
        }
        expected.put(
                "both",
                ByteBuffer.allocate(2 * LARGE.length).put(LARGE).put(LARGE).array());
        cluster.assertConverged(expected);
        assertThat(pulled(2) - before).isLessThan(1_000);
    }

    private void aListenerBuildsAConcatenation() throws Exception {
        int listener = cluster.joinAsListener();
        cluster.assertConverged(expected);
        await().until(() -> cluster.node(1).group().peers(RaftPeerRole.LISTENER).size() == 1);
        cluster.awaitCaughtUp(listener);
        Path kept = cluster.storageRoot(listener).resolve(FilePath.RESERVED_SEGMENT + "/kept");
        long before = pulled(listener);
        try (FileChange change = cluster.node(1).files().change()) {
            change.concatenate(FilePath.of("three"), List.of(entry(1, "a"), entry(1, "both")), Attributes.NONE);
            // A large file would take longer to concatenate than the recipe takes to arrive.
            await().until(() -> kept.toFile().list().length > 0);
            change.commit();
        }
        expected.put(
                "three",
                ByteBuffer.allocate(3 * LARGE.length)
                        .put(LARGE)
                        .put(LARGE)
                        .put(LARGE)
                        .array());
        cluster.assertConverged(expected);
        assertThat(pulled(listener) - before).isLessThan(1_000);
    }

    private void put(int node, String path, byte[] content) throws Exception {
        cluster.node(node)
                .files()
                .put(FilePath.of(path), Channels.newChannel(new ByteArrayInputStream(content)), Attributes.NONE);
        expected.put(path, content);
    }

    private void move(int node, String from, String to) throws Exception {
        try (FileChange change = cluster.node(node).files().change()) {
            change.move(entry(node, from), FilePath.of(to)).commit();
        }
        expected.put(to, expected.remove(from));
    }

    private FileEntry entry(int node, String path) {
        return cluster.node(node).files().get(FilePath.of(path));
    }

    private long pulled(int node) {
        return cluster.node(node).group().pullStats().get(PullNumber.PULLED_BYTES);
    }

    private List<Object> inodes(String... paths) throws IOException {
        List<Object> inodes = new ArrayList<>();
        for (int node = 1; node <= 3; node++) {
            for (String path : paths) {
                inodes.add(Files.getAttribute(cluster.storageRoot(node).resolve(path), "unix:ino"));
            }
        }
        return inodes;
    }
}
