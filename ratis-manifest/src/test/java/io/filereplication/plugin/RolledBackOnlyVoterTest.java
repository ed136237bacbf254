package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.FilePath;
import io.filereplication.disk.Trees;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** No leader can complete the log of an only voter, and its own start appends entries with the lost indexes. */
@Tag("slow")
class RolledBackOnlyVoterTest {
    private static final Duration LIMIT = Duration.ofMinutes(1);

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(LIMIT);

    private final EmbeddedMember member = cluster.member("n1");

    /** Returns when the first scan has compared the files with the manifest. */
    private ReplicatedGroup start() throws Exception {
        ReplicatedGroup group =
                cluster.start(member.nodeBuilder(cluster.group(member))).group();
        await().atMost(LIMIT).until(group::fullyCaughtUp);
        return group;
    }

    @Test
    void aLogThatLacksOneChangeIsReportedAndDeletesNothingUntilItIsAccepted() throws Exception {
        cluster.put(start(), "old");
        cluster.stop(member);
        ReplicatedGroup intact = start();
        assertThat(intact.members().here().problems()).noneMatch(problem -> problem.contains("lost or restored"));
        // A put ends the entries of the start, so that the copy lacks only the next one.
        cluster.put(intact, "last");
        Path copy = cluster.directory().resolve("copy");
        LocalCluster.copyTree(member.raft(), copy);
        cluster.put(intact, "new");
        cluster.awaitFile(member, "new");
        cluster.stop(member);
        Trees.delete(member.raft());
        Files.move(copy, member.raft());

        ReplicatedGroup restored = start();

        assertThat(restored.files().get(FilePath.of("new"))).isNull();
        assertThat(member.files().resolve("new")).hasContent("new");
        cluster.awaitProblem(cluster.node(member), "the Raft directory was lost or restored");
        assertThat(restored.acceptManifestAsync()).succeedsWithin(LIMIT);
        await().atMost(LIMIT).until(() -> !Files.exists(member.files().resolve("new")));
    }
}
