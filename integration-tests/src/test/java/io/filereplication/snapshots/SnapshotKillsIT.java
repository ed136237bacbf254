package io.filereplication.snapshots;

import static io.filereplication.snapshots.SnapshotCluster.SLOWLY;
import static io.filereplication.snapshots.SnapshotCluster.SLOW_BYTES;
import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A member in a process of its own is killed at each step of an installation. */
@Timeout(value = 240, unit = TimeUnit.SECONDS)
@Tag("long")
class SnapshotKillsIT {
    @TempDir
    Path directory;

    /**
     * The process ends without clean-up: before the state machine's directories are exchanged, between and after the
     * two renames, and when the new files are loaded. Ratis 3.3.0 deletes its old log later, and cannot go on with the
     * rest of that.
     */
    @ParameterizedTest
    @ValueSource(strings = {"download", "pause", "between", "reinitialize", "reinitialized", "apply"})
    void aMemberThatIsKilledDuringAnInstallationGoesOn(String step) throws Exception {
        try (SnapshotCluster cluster =
                new SnapshotCluster(directory).startWith(3, member -> member.controls.changingBytes = SLOW_BYTES)) {
            cluster.writer().write(20);
            SnapshotMember killed = cluster.followerThatNeedsASnapshot();
            if (step.equals("download")) {
                killed.limitDownloads(SLOWLY);
            }
            Process process =
                    killed.startProcess(cluster.group(), step.equals("between") ? "pause" : step, Long.MAX_VALUE);
            try {
                cluster.await("the process runs", () -> MemberProcess.hasStarted(process));
                cluster.writer().beginWriting(20);
                if (step.equals("download")) {
                    cluster.await("the download begins", killed::isDownloading);
                } else {
                    cluster.await("killed at its step", () -> !process.isAlive());
                    assertThat(process.exitValue()).isEqualTo(MemberProcess.REACHED);
                }
            } finally {
                process.destroyForcibly().waitFor(10, TimeUnit.SECONDS);
            }
            if (step.equals("between")) {
                Path group = killed.directory().resolve(cluster.id().getUuid().toString());
                Files.move(group.resolve("sm"), group.resolve(".filereplication/replaced"));
            }
            killed.limitDownloads(OptionalLong.empty());
            killed.start(cluster.group());
            cluster.writer().endWriting();
            cluster.assertNothingLost();
            cluster.restart(killed);
            cluster.writer().write(SnapshotCluster.SNAPSHOT_EVERY);
            cluster.assertNothingLost();
        }
    }
}
