package io.filereplication.example;

import static org.assertj.core.api.Assertions.assertThat;

import com.tngtech.archunit.core.importer.ClassFileImporter;
import io.filereplication.Attributes;
import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.cluster.TestCluster;
import io.filereplication.plugin.ReplicatedGroup;
import io.filereplication.testing.ApiList;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs {@link Mirror}, which opens a puller with its own fetcher and resolver. */
@Tag("slow")
class OwnPullerIT {
    @TempDir
    Path directory;

    @Test
    void theMirrorUsesOnlyTheApiAndFollowsAGroup() throws Exception {
        assertThat(new ClassFileImporter()
                        .importClass(Mirror.class).getDirectDependenciesFromSelf().stream()
                                .map(use -> use.getTargetClass().getName().replaceFirst("\\$.*", ""))
                                .filter(name -> name.startsWith("io.filereplication.")))
                .isNotEmpty()
                .isSubsetOf(ApiList.names());

        byte[] large = new byte[2_500_000];
        new Random(1).nextBytes(large);
        Path mirror = directory.resolve("mirror");
        try (TestCluster cluster = new TestCluster(directory.resolve("cluster"), 1).start()) {
            Map<NodeId, Path> mounts = new LinkedHashMap<>();
            mounts.put(NodeId.of("absent"), directory.resolve("absent"));
            mounts.put(NodeId.of(cluster.member(1).id()), cluster.storageRoot(1));
            ReplicatedGroup group = cluster.node(1).group();
            put(group, "before", large);

            try (Mirror running = Mirror.start(group, mounts, mirror)) {
                put(group, "a/after", new byte[] {1});
                cluster.await(
                        "both files",
                        () -> Files.exists(mirror.resolve("before")) && Files.exists(mirror.resolve("a/after")));
                assertThat(Files.readAllBytes(mirror.resolve("before"))).isEqualTo(large);
            }

            group.files().delete(FilePath.of("before"));
            try (Mirror restarted = Mirror.start(group, mounts, mirror)) {
                cluster.await("the delete", () -> Files.notExists(mirror.resolve("before")));
                assertThat(mirror.resolve("a/after")).hasBinaryContent(new byte[] {1});
            }
        }
    }

    private void put(ReplicatedGroup group, String path, byte[] content) throws Exception {
        group.files().put(FilePath.of(path), Files.write(directory.resolve("source"), content), Attributes.NONE);
    }
}
