package io.filereplication.operator;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Attributes;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.Problem;
import io.filereplication.StorageException;
import io.filereplication.cluster.Member;
import io.filereplication.cluster.TestCluster;
import io.filereplication.log.Closer;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.TransferLeadershipRequest;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

/** Small files use up the inodes of the only voter. The disk is an ext4, because tmpfs counts hard links as inodes. */
@EnabledOnOs(value = OS.LINUX, disabledReason = "needs a loop device")
@Tag("root")
@Timeout(300)
class FullInodesIT {
    private static final int INODES = 160;

    @TempDir
    Path directory;

    private final Closer opened = new Closer("test");
    private SmallDisk disk;
    private TestCluster cluster;
    private Member member;
    private int puts;

    @BeforeEach
    void start() throws Exception {
        disk = opened.add(SmallDisk.ext4(directory.resolve("n1"), INODES));
        cluster = opened.add(new TestCluster(directory, 1, TestCluster.withoutTls(), Member::new));
        member = cluster.start().leader();
        put("first");
    }

    @AfterEach
    void stop() {
        opened.close();
    }

    @Test
    void anElectionASnapshotAndADeleteWorkAfterTheFilesHaveTakenAllOtherInodes() throws Exception {
        List<FilePath> paths = new ArrayList<>();
        for (int i = 0; i < INODES && tryPut("small/" + i); i++) {
            paths.add(FilePath.of("small/" + i));
        }
        cluster.await("disk_full", this::reportsFullDisk);

        elect();
        assertThat(cluster.snapshot(member, true)).isPositive();
        assertThat(tryPut("rejected")).isFalse();
        for (FilePath path : paths) {
            files().delete(path);
        }

        cluster.await("the trash gives way without a put", () -> !reportsFullDisk());
        cluster.await("a put", () -> tryPut("accepted"));
        assertThat(member.node().group().raftProblem()).isEmpty();
    }

    @Test
    void theTrashGivesWayBeforeAPutTakesTheLastInode() throws Exception {
        long least = INODES;
        for (int i = 0; i < 2 * INODES; i++) {
            cluster.await("a put", () -> tryPut("rewritten"));
            least = i < INODES ? least : Math.min(least, disk.freeInodes());
        }

        assertThat(least).isPositive();
    }

    @Test
    void anIdleNodeReleasesItsReserveIfItCannotStoreItsTerm() throws Exception {
        Path others = Files.createDirectory(member.directory().resolve("others"));
        try {
            for (int i = 0; i < INODES; i++) {
                Files.createFile(others.resolve("file-" + i));
            }
        } catch (IOException expected) {
            // Another program has taken the last inode.
        }

        elect();

        files().delete(FilePath.of("first"));
        cluster.await("disk_full", this::reportsFullDisk);
    }

    private FileReplication files() {
        return member.node().files();
    }

    private void put(String path) throws Exception {
        Path source = Files.writeString(directory.resolve("source"), "content " + puts++);
        files().put(FilePath.of(path), source, Attributes.NONE);
    }

    private boolean tryPut(String path) throws Exception {
        try {
            put(path);
            return true;
        } catch (StorageException e) {
            assertThat(e.kind()).isEqualTo(StorageException.Kind.NO_ROOM);
            return false;
        }
    }

    private boolean reportsFullDisk() {
        return member.node().group().members().here().problemDetails().stream()
                .anyMatch(problem -> problem.code() == Problem.Code.DISK_FULL
                        && problem.sentence().contains("inodes"));
    }

    /** A new term needs a new {@code raft-meta} and a new log segment. */
    private void elect() throws IOException {
        long term = term();
        var stepDown = new TransferLeadershipRequest(
                ClientId.randomId(), member.peer().getId(), cluster.id(), 1, null, TestCluster.TIMEOUT.toMillis());
        assertThat(member.server().transferLeadership(stepDown).isSuccess()).isTrue();
        cluster.await("a new term", () -> term() > term && member.leads(cluster.id()));
    }

    private long term() {
        return member.division(cluster.id()).getInfo().getCurrentTerm();
    }
}
