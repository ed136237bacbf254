package io.filereplication.status;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FilePath;
import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import io.filereplication.disk.Disk.Space;
import io.filereplication.pull.PullerStats;
import java.io.IOException;
import java.lang.reflect.Proxy;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.ratis.server.RaftServer;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The probe of real directories. The test moves them away, as an unmount does. */
final class DiskProbeTest {
    @TempDir
    Path directory;

    private Path root;
    private Path raft;
    private NodeHealth health;
    private DiskProbe probe;
    private long index;

    @BeforeEach
    void firstStart() throws IOException {
        root = directory.resolve("files");
        raft = Files.createDirectory(directory.resolve("raft"));
        assertThat(start()).isEmpty();
    }

    /** Stands for the division, its log and its storage. */
    private <T> T ratis(Class<T> type) {
        return type.cast(Proxy.newProxyInstance(
                type.getClassLoader(), new Class<?>[] {type}, (proxy, method, arguments) -> switch (method.getName()) {
                    case "getFlushIndex" -> index;
                    case "getRoot" -> raft.toFile();
                    default -> ratis(method.getReturnType());
                }));
    }

    /** Starts a new process, and returns its warning. */
    private Optional<Code> start() throws IOException {
        Files.createDirectories(root.resolve(FilePath.RESERVED_SEGMENT));
        health = new NodeHealth(() -> true, () -> Duration.ZERO, () -> 0);
        probe = new DiskProbe(root, () -> ratis(RaftServer.Division.class), health, hasWritten -> true);
        probe.probe();
        return probe.problem().map(Problem::code);
    }

    /** Returns the problem after ten seconds, in each of which the log has got so many entries. */
    private Optional<RaftHealth.Problem> run(int entries) {
        for (int second = 0; second < 10; second++) {
            index += entries;
            health.update(new NodeHealth.Sample(
                    index,
                    List.of(),
                    index,
                    index,
                    index,
                    new PullerStats(Map.of(), Map.of()),
                    0,
                    false,
                    Duration.ZERO));
            if (second % 5 == 0) {
                probe.probe();
            }
        }
        return health.diskProblem();
    }

    private Path idOfRoot() {
        return root.resolve(FilePath.RESERVED_SEGMENT).resolve("root-id");
    }

    /** A full XFS creates no file, although it has inodes and reports some free kilobytes. */
    @Test
    void theInodesAreBlamedOnlyIfTheDiskHasFreeBytes() {
        assertThat(DiskProbe.cannotCreateFile(root, new Space(200 << 10, 1 << 30)))
                .asString()
                .contains(" is full")
                .doesNotContain("inodes");
        assertThat(DiskProbe.cannotCreateFile(root, new Space(100 << 20, 1 << 30)))
                .asString()
                .contains("has run out of inodes");
    }

    @Test
    void anotherRootIsReportedAtEachStartUntilTheRightOneIsBack() throws IOException {
        Path volume = Files.move(root, directory.resolve("volume"));

        assertThat(start()).contains(Code.ROOT_REPLACED);
        assertThat(run(1)).as("the node stays ready").isEmpty();
        assertThat(probe.isRootConfirmed()).isFalse();
        assertThat(start()).contains(Code.ROOT_REPLACED);

        Files.move(root, directory.resolve("below"));
        Files.move(volume, root);
        assertThat(start()).isEmpty();
        assertThat(probe.isRootConfirmed()).isTrue();
    }

    @Test
    void anAcceptedRootStaysAccepted() throws IOException {
        Files.move(root, directory.resolve("lost"));
        assertThat(start()).isPresent();

        probe.acceptRoot();

        assertThat(probe.problem()).isEmpty();
        assertThat(probe.isRootConfirmed()).isTrue();
        assertThat(start()).isEmpty();
    }

    @Test
    void noRootIsConfirmedBeforeTheRaftDirectoryIsOpen() {
        probe = new DiskProbe(root, () -> null, health, hasWritten -> true);

        probe.probe();

        assertThat(probe.isRootConfirmed()).isFalse();
    }

    /** A new file would keep Ratis from deleting the directory, which the next start would then open as a group. */
    @Test
    void aGroupThatIsRemovedWhileTheRootIsProbedGetsNoNewFile() {
        AtomicReference<RaftServer.Division> running = new AtomicReference<>(ratis(RaftServer.Division.class));
        probe = new DiskProbe(root, running::get, health, hasWritten -> {
            running.set(null);
            assertThat(raft.resolve("root-id").toFile().delete()).isTrue();
            return true;
        });

        probe.probe();

        assertThat(raft).isEmptyDirectory();
    }

    /** For example after an upgrade, or under a new id. */
    @Test
    void aRaftDirectoryWithoutAnIdAdoptsTheRoot() throws IOException {
        Files.delete(raft.resolve("root-id"));
        Files.move(root, directory.resolve("lost"));

        assertThat(start()).isEmpty();
    }

    @Test
    void aRootThatIsExchangedUnderAnIdleNodeNeedsARestart() throws IOException {
        Files.move(root, directory.resolve("volume"));
        assertThat(run(0).orElseThrow().sentence()).contains("has vanished");
        assertThat(root).doesNotExist();
        assertThat(probe.isRootConfirmed()).isFalse();

        Files.createDirectories(root.resolve(FilePath.RESERVED_SEGMENT));

        assertThat(run(0).orElseThrow().needsRestart()).isTrue();
    }

    @Test
    void anIdleNodeWritesNothing() throws IOException {
        Files.setLastModifiedTime(idOfRoot(), FileTime.fromMillis(0));

        assertThat(run(0)).isEmpty();

        assertThat(Files.getLastModifiedTime(idOfRoot()).toMillis()).isZero();
    }

    @Test
    void aFailureNamesItsDirectoryAndEndsWithoutFurtherWork() throws IOException {
        Files.delete(raft.resolve("root-id"));
        Path obstacle = Files.createDirectory(raft.resolve("root-id"));

        RaftHealth.Problem problem = run(1).orElseThrow();
        assertThat(problem.sentence()).startsWith("The disk of " + raft + " fails: " + obstacle);
        assertThat(problem.needsRestart()).isFalse();

        Files.delete(obstacle);
        assertThat(run(0)).isEmpty();
    }

    @ParameterizedTest
    @CsvSource({
        "No space left on device, DISK_FULL, true",
        "Too many open files, DISK_FULL, true",
        "Input/output error, DISK_FAILS, false"
    })
    void anUnstoredTermEndsTheReadinessOnlyIfTheDiskFails(String error, Code code, boolean isFit) {
        Path file = raft.resolve("raft-meta");

        health.updateTerm(DiskProbe.unstoredTerm(file, new IOException(error)));

        Problem problem = health.fullDiskProblem()
                .or(() -> health.diskProblem().map(RaftHealth.Problem::details))
                .orElseThrow();
        assertThat(problem.code()).isEqualTo(code);
        assertThat(problem.sentence()).contains(file + ": " + error).doesNotContain("restart");
        assertThat(health.isFit()).isEqualTo(isFit);
    }

    @Test
    @EnabledOnOs(OS.LINUX)
    void aFullDiskIsNoFailure() throws IOException {
        Files.delete(idOfRoot());
        Files.createSymbolicLink(idOfRoot(), Path.of("/dev/full"));

        assertThat(run(1)).isEmpty();
        Files.delete(idOfRoot());
    }
}
