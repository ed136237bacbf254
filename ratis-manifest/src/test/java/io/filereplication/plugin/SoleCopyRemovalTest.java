package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assumptions.assumeThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileVersion;
import io.filereplication.testing.Modes;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftPeer;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;

/**
 * The holder of a file's only copy is removed without force: at once if that copy is gone, and not if it may be intact.
 */
@Tag("slow")
final class SoleCopyRemovalTest {
    private static final Duration BOUND = Duration.ofMinutes(2);
    private static final FilePath FILE = FilePath.of("only/copy");
    private static final int SIZE = 2 << 20;

    @AutoClose
    private final LocalCluster cluster = new LocalCluster();

    private EmbeddedMember leaving;
    private FileReplicationNode holder;
    private FileReplicationNode staying;
    private Path copy;

    @BeforeEach
    void putOneCopy() throws Exception {
        leaving = cluster.member("n1");
        EmbeddedMember other = cluster.member("n2");
        RaftGroup group = cluster.group(leaving, other);
        holder = cluster.start(leaving.nodeBuilder(group).setCopies(1));
        staying = cluster.start(other.nodeBuilder(group));
        await().atMost(BOUND)
                .until(() -> holder.group().fullyCaughtUp() && staying.group().fullyCaughtUp());
        staying.group().pausePulling();
        holder.files().put(FILE, cluster.source("x".repeat(SIZE)), Attributes.NONE);
        assertThat(holder.files().awaitLocal(FILE, BOUND)).succeedsWithin(BOUND);
        copy = leaving.files().resolve(FILE.value());
    }

    private void removeHolder(Duration timeout) throws Exception {
        staying.group().resumePulling();
        assertThat(staying.group().changeMembers().remove(leaving.id(), timeout))
                .map(RaftPeer::getId)
                .containsExactly(staying.server().getId());
    }

    @Test
    void aCopyThatWasDeletedByHandBlocksNothing() throws Exception {
        Files.delete(copy);

        removeHolder(BOUND);

        assertThat(staying.files().get(FILE)).isNotNull();
    }

    @Test
    void theCountOfCopiesOmitsALostFileOnlyOnRequest() throws Exception {
        Files.delete(copy);
        staying.group().resumePulling();
        long index = holder.group().members().here().appliedIndex();
        RatisGroup group = staying.group().parts().newRatisGroup();

        await().atMost(BOUND).untilAsserted(() -> {
            assertThat(group.paths(index, null, true)).isEmpty();
            assertThat(group.paths(index, null, false)).containsExactly(FILE);
        });

        long earlier = staying.files().get(FILE).contentLsn().index() - 1;
        assertThat(group.paths(earlier, null, false)).isEmpty();
        assertThat(group.paths(index, FILE, false)).isEmpty();
    }

    @Test
    void aVoterWaitsForItsOwnCopy() throws Exception {
        CompletableFuture<FileEntry> copies =
                staying.files().awaitCopies(holder.files().get(FILE), 2, BOUND);
        assertThat(copies).isNotDone();

        staying.group().resumePulling();

        assertThat(copies).succeedsWithin(BOUND);
    }

    @Test
    void aDamagedCopyBlocksNothing() throws Exception {
        var modified = Files.getLastModifiedTime(copy);
        byte[] rotten = new byte[SIZE];
        Arrays.fill(rotten, (byte) 'y');
        Files.write(Modes.writable(copy), rotten);
        Files.setLastModifiedTime(copy, modified);

        removeHolder(BOUND);

        assertThat(staying.files().get(FILE)).isNotNull();
    }

    /** The put changes no entry, and the other voter misses its offer. A second lost file silences the second guard. */
    @Test
    void aLostFileThatIsPutAgainDoesNotLeaveWithItsHolder() throws Exception {
        FilePath other = FilePath.of("other");
        holder.files().put(other, cluster.source("other"), Attributes.NONE);
        assertThat(holder.files().awaitLocal(other, BOUND)).succeedsWithin(BOUND);
        Files.delete(leaving.files().resolve(other.value()));
        Files.delete(copy);
        staying.group().resumePulling();
        long index = holder.group().members().here().appliedIndex();
        await().atMost(BOUND).until(() -> staying.group().members().here().hasEveryFileUpTo(index));
        staying.group().pausePulling();

        holder.files().put(FILE, cluster.source("x".repeat(SIZE)), Attributes.NONE);

        assertThatThrownBy(() -> staying.group().changeMembers().remove(leaving.id(), Duration.ofSeconds(3)))
                .isInstanceOf(MemberChangeException.class);
        removeHolder(BOUND);
        assertThat(staying.files().awaitLocal(FILE, BOUND)).succeedsWithin(BOUND);
    }

    @Test
    @EnabledOnOs(OS.LINUX)
    void aCopyThatStaysUnreadableIsNamedAndBlocksUntilItsFileIsDeleted() throws Exception {
        Files.setPosixFilePermissions(copy, Set.of());
        assumeThat(Files.isReadable(copy)).as("root reads any file").isFalse();
        staying.group().resumePulling();
        await().atMost(BOUND)
                .until(() -> !staying.group().members().here().failures().isEmpty());

        assertThatThrownBy(() -> removeHolder(Duration.ofSeconds(3)))
                .isInstanceOf(MemberChangeException.class)
                .hasMessageContainingAll("only/copy", "n1: busy", "restore or delete the file");
        assertThat(staying.group().unavailable(1)).map(FileVersion::path).isEmpty();

        staying.files().delete(FILE);
        removeHolder(BOUND);
    }
}
