package io.filereplication.snapshots;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.snapshots.SnapshotMember.Store;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import org.junit.jupiter.api.io.TempDir;

/**
 * Cases that exist only with checkpoints that are written on demand. The other tests of this package have those that
 * both ways share.
 */
@Timeout(value = 240, unit = TimeUnit.SECONDS)
@Tag("long")
class OnDemandIT {
    @TempDir
    Path directory;

    private SnapshotCluster start(int members) throws Exception {
        return new SnapshotCluster(directory, Store.SQLITE).startWith(members);
    }

    @Test
    @EnabledIfSystemProperty(named = SnapshotCampaignIT.ROUNDS_PROPERTY, matches = ".+")
    void oneCheckpointOfAFollowerServesTwoMembersAndIsDeletedAfterwards() throws Exception {
        try (SnapshotCluster cluster = start(5)) {
            List<SnapshotMember> away =
                    List.of(cluster.followerThatNeedsASnapshot(), cluster.followerThatNeedsASnapshot());
            AtomicInteger written = new AtomicInteger();
            for (SnapshotMember member : cluster.members()) {
                member.controls.changingBytes = SnapshotCluster.SLOW_BYTES;
                member.controls.steps = step -> written.addAndGet(step.equals("checkpoint") ? 1 : 0);
            }
            for (SnapshotMember member : away) {
                member.limitDownloads(OptionalLong.of(10_000));
                member.start(cluster.group());
                cluster.await(
                        "the download begins",
                        () -> member.download(cluster.id()).startsWith("receives"));
            }

            away.forEach(member -> member.limitDownloads(OptionalLong.empty()));

            cluster.assertNothingLost();
            assertThat(written).hasValue(1);
            for (SnapshotMember member : cluster.members()) {
                cluster.await("no file is left", () -> bytesOfCheckpoints(cluster, member) < 100);
            }
        }
    }

    private static long bytesOfCheckpoints(SnapshotCluster cluster, SnapshotMember member) {
        Path own = member.directory().resolve(cluster.id().getUuid() + "/.filereplication-checkpoints");
        try (Stream<Path> files = Files.walk(own)) {
            return files.filter(Files::isRegularFile)
                    .mapToLong(file -> file.toFile().length())
                    .sum();
        } catch (IOException | RuntimeException e) {
            throw new IllegalStateException("A directory has just gone", e);
        }
    }

    /** With Ratis 3.3.0 alone, the member would reject the new leader's entries for ever. */
    @Test
    void aLeaderWithTheCompleteLogTakesOverDuringTheInstallation() throws Exception {
        try (SnapshotCluster cluster = start(3)) {
            SnapshotMember next = cluster.followers().get(1);
            next.controls.skipsSnapshots = true;
            SnapshotMember away = cluster.followerThatNeedsASnapshot();
            CompletableFuture<Void> installing = new CompletableFuture<>();
            CompletableFuture<Void> mayContinue = new CompletableFuture<Void>().orTimeout(3, TimeUnit.MINUTES);
            away.controls.steps = step -> {
                if (step.equals("pause") && installing.complete(null)) {
                    mayContinue.join();
                }
            };
            away.start(cluster.group());
            cluster.await("the installation begins", installing::isDone);

            cluster.transferLeadership(next);
            cluster.writer().write(5);
            mayContinue.complete(null);

            cluster.assertNothingLost();
            assertThat(away.installed(cluster.id())).isEqualTo(1);
        }
    }

    @Test
    void aCheckpointWithAWrongTermAndAFailedInstallationAreRepeated() throws Exception {
        try (SnapshotCluster cluster = start(3)) {
            SnapshotMember away = cluster.followerThatNeedsASnapshot();
            AtomicInteger checkpoints = new AtomicInteger();
            AtomicInteger installations = new AtomicInteger();
            for (SnapshotMember member : cluster.members()) {
                member.controls.steps = step -> {
                    if (step.equals("checkpoint")) {
                        member.controls.namesWrongTerm = checkpoints.incrementAndGet() == 1;
                    } else if (step.equals("pause") && installations.incrementAndGet() == 1) {
                        throw new IOException("expected by the test");
                    }
                };
            }

            away.start(cluster.group());

            cluster.assertNothingLost();
            assertThat(checkpoints).hasValueGreaterThan(1);
            assertThat(installations).hasValue(2);
        }
    }

    @Test
    void anInstallationWithAnUnknownOutcomeStopsTheGroupUntilTheNextStart() throws Exception {
        try (SnapshotCluster cluster = start(3)) {
            SnapshotMember away = cluster.followerThatNeedsASnapshot();
            away.controls.steps = step -> {
                if (step.equals("pause")) {
                    throw new IllegalStateException("expected by the test");
                }
            };
            away.expectDeath();
            away.start(cluster.group());
            cluster.await(
                    "the group stops after a bug",
                    () -> !away.division(cluster.id()).getInfo().isAlive());

            away.stop();
            away.controls.steps = step -> {
                if (step.equals("reinitialize")) {
                    throw new IOException("expected by the test");
                }
            };
            away.expectDeath();
            away.start(cluster.group());
            cluster.await(
                    "the group stops",
                    () -> !away.division(cluster.id()).getInfo().isAlive());

            away.controls.steps = step -> {};
            cluster.restart(away);
            cluster.writer().write(5);

            cluster.assertNothingLost();
        }
    }

    /** The other state machine stands for a former version of the application, which is wrapped. */
    @Test
    @EnabledIfSystemProperty(named = SnapshotCampaignIT.ROUNDS_PROPERTY, matches = ".+")
    void aMemberThatExpectsSnapshotFilesGetsNoCheckpoint() throws Exception {
        try (SnapshotCluster cluster = start(3)) {
            SnapshotMember away = cluster.followerThatNeedsASnapshot();
            away.store = Store.NUMBERS;
            away.start(cluster.group());

            cluster.await(
                    "both members have rejected it",
                    () -> away.download(cluster.id()).matches(".*No member has offered.*=.*=.*"));

            assertThat(away.download(cluster.id())).doesNotContain("has no snapshot");
            assertThat(away.installed(cluster.id())).isZero();
        }
    }
}
