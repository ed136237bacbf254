package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assumptions.assumeThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FilePath;
import io.filereplication.pull.PullNumber;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.util.Map;
import java.util.Set;
import org.apache.ratis.protocol.RaftGroup;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;

/** The last copy of a file is on a voter whose filter no longer matches it, and no other voter wants the file. */
@Tag("slow")
@EnabledOnOs(OS.LINUX)
final class ExcludedCopyRemovalTest {
    private static final Duration BOUND = Duration.ofMinutes(2);
    private static final FilePath FILE = FilePath.of("a");
    private static final Attributes COLD = Attributes.of(Map.of("tier", "cold"));

    @AutoClose
    private final LocalCluster cluster = new LocalCluster();

    @Test
    void anUnreadableCopyKeepsItsHolderUntilItIsGone() throws Exception {
        EmbeddedMember n1 = cluster.member("n1");
        EmbeddedMember n2 = cluster.member("n2");
        EmbeddedMember n3 = cluster.member("n3");
        RaftGroup group = cluster.group(n1, n2, n3);
        FileReplicationNode holder =
                cluster.start(n1.nodeBuilder(group).setFilter((path, attributes) -> !attributes.equals(COLD)));
        FileReplicationNode other = cluster.start(n2.nodeBuilder(group).setFilter((path, attributes) -> false));
        FileReplicationNode origin = cluster.start(n3.nodeBuilder(group));
        cluster.put(origin.group(), FILE.value());
        assertThat(holder.files().awaitLocal(FILE, BOUND)).succeedsWithin(BOUND);
        try (FileChange change = origin.files().change()) {
            change.copies(1).put(FILE, cluster.source(FILE.value()), COLD).commit();
        }
        other.group().changeMembers().remove(n3.id(), BOUND);
        cluster.stop(n3);

        Path copy = n1.files().resolve(FILE.value());
        Files.setLastModifiedTime(copy, FileTime.fromMillis(0));
        Files.setPosixFilePermissions(copy, Set.of());
        assumeThat(Files.isReadable(copy)).as("root reads any file").isFalse();
        holder.group().runCatchUp();
        await().atMost(BOUND).until(() -> holder.group().members().here(FILE).held() == null);
        assertThat(holder.group().pullStats().get(PullNumber.STORAGE_FAILURE)).isPositive();

        assertThatThrownBy(() -> other.group().changeMembers().remove(n1.id(), Duration.ofSeconds(3)))
                .isInstanceOf(MemberChangeException.class)
                .hasMessageContaining("must be on 1 of the remaining voters, but is on 0");

        Files.delete(copy);
        holder.group().runCatchUp();
        assertThat(other.group().changeMembers().remove(n1.id(), BOUND)).hasSize(1);
    }
}
