package io.filereplication.snapshots;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Stream;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

/** The example's store on stock Ratis servers, without the plugin. */
@Timeout(value = 180, unit = TimeUnit.SECONDS)
@EnabledOnOs(value = OS.LINUX, architectures = "amd64", disabledReason = "needs the library in RocksDB's jar")
@Tag("long")
class RocksStateMachineIT {
    @TempDir
    Path directory;

    private static void withoutPlugin(SnapshotMember member) {
        member.store = SnapshotMember.Store.ROCKS;
        member.ships = false;
    }

    @Test
    void aMemberThatWasAwayInstallsTheLeadersCheckpoint() throws Exception {
        try (SnapshotCluster cluster = new SnapshotCluster(directory)) {
            // Ratis streams a checkpoint while the leader takes new ones.
            RaftServerConfigKeys.Snapshot.setRetentionFileNum(cluster.properties, 3);
            cluster.startWith(3, RocksStateMachineIT::withoutPlugin);
            cluster.writer().write(20);
            SnapshotMember away = cluster.followerThatNeedsASnapshot();
            away.start(cluster.group());
            AtomicBoolean caughtUp = new AtomicBoolean();
            CompletableFuture<Void> reader = CompletableFuture.runAsync(() -> {
                while (!caughtUp.get()) {
                    assertThat(away.value(cluster.id(), "n1"))
                            .as("before and after")
                            .isEqualTo("1");
                }
            });
            try {
                cluster.assertNothingLost();
            } finally {
                caughtUp.set(true);
            }
            reader.get(10, TimeUnit.SECONDS);

            // Now it lives on the installed files and its own log, and later on its own checkpoints.
            cluster.restart(away);
            cluster.assertNothingLost();
            // One at a time. Otherwise the member falls behind the purges, and lives on the leader's checkpoints again.
            for (int i = 0; i < 50; i++) {
                cluster.writer().write(1);
                cluster.assertNothingLost();
            }
        }
    }

    @Test
    void eachStartLoadsTheNewestCheckpointAndAppliesTheRestOfTheLog() throws Exception {
        try (SnapshotCluster cluster = new SnapshotCluster(directory)) {
            RaftServerConfigKeys.Snapshot.setRetentionFileNum(cluster.properties, 2);
            cluster.startWith(1, RocksStateMachineIT::withoutPlugin);
            SnapshotMember member = cluster.leader();
            cluster.writer().write(3 * SnapshotCluster.SNAPSHOT_EVERY);
            for (String change : List.of("colour=red", "colour=a=b", "shape=round", "shape", "empty=")) {
                assertThat(cluster.writer()
                                .client()
                                .io()
                                .send(Message.valueOf(change))
                                .isSuccess())
                        .isTrue();
            }
            Path group = member.directory().resolve(cluster.id().getUuid().toString());
            member.stop();
            Files.createDirectories(group.resolve("sm/checkpoint-9-9999.tmp")); // as if RocksDB had been killed
            Files.writeString(group.resolve("db/CURRENT"), "damaged");

            member.start(cluster.group());
            cluster.assertNothingLost();
            assertThat(member.value(cluster.id(), "colour")).isEqualTo("a=b");
            assertThat(member.value(cluster.id(), "shape")).isEmpty();
            cluster.writer().write(SnapshotCluster.SNAPSHOT_EVERY);
            cluster.await("two checkpoints and nothing else", () -> {
                try (Stream<Path> kept = Files.list(group.resolve("sm"))) {
                    return kept.filter(path -> path.toString().matches(".*/checkpoint-\\d+-\\d+"))
                                    .count()
                            == 2;
                }
            });
        }
    }
}
