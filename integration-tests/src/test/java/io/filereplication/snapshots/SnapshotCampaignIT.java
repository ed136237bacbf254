package io.filereplication.snapshots;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.snapshots.SnapshotMember.Store;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.OptionalLong;
import java.util.Random;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * Members go away until they need a snapshot, are killed while they install it, and the leader changes meanwhile. After
 * each round, all members have every acknowledged write and no other one. docs/internals/campaigns.md has the command
 * for many rounds.
 */
@Tag("long")
class SnapshotCampaignIT {
    /** This property also selects the long form of the tests. */
    static final String ROUNDS_PROPERTY = "snapshots.rounds";

    private static final boolean IS_LONG = System.getProperty(ROUNDS_PROPERTY) != null;
    private static final int ROUNDS = Integer.getInteger(ROUNDS_PROPERTY, 4);
    /**
     * Each build runs the same four rounds, with three kills. SQLite has one round, with a kill after its database was
     * replaced.
     */
    private static final long SEED =
            Long.getLong("snapshots.seed", ROUNDS == 4 ? 3_499_944_281_359L : System.nanoTime());

    private static final List<String> STEPS = List.of("pause", "reinitialize", "reinitialized", "apply");
    private static final int LONGEST_LIFE_MILLIS = 1_500;

    @TempDir
    Path directory;

    private final Random random = new Random(SEED);
    private SnapshotMember lastAway;
    private boolean isBrief;

    static List<Store> stores() {
        return IS_LONG && System.getProperty("snapshots.store") == null
                ? List.of(Store.values())
                : SnapshotCluster.bothWays();
    }

    @ParameterizedTest
    @MethodSource("stores")
    @Timeout(value = 4, unit = TimeUnit.HOURS)
    void nothingIsLostAndNobodyIsStuck(Store store) throws Exception {
        isBrief = !IS_LONG && store == Store.SQLITE;
        int rounds = isBrief ? 1 : ROUNDS;
        System.out.println("Repeat these " + rounds + " rounds with -Dsnapshots.seed=" + SEED);
        try (SnapshotCluster cluster = new SnapshotCluster(directory, store).startWith(3)) {
            cluster.writer().write(20);
            for (int round = 1; round <= rounds; round++) {
                long begun = System.nanoTime();
                String events = "round " + round + " of seed " + SEED;
                try {
                    events += ": " + round(cluster);
                    cluster.assertNothingLost();
                    // No lease stops the purges for ever.
                    cluster.members().forEach(member -> member.controls.changingBytes = 1);
                    cluster.writeUntilPurged(cluster.leader().logEnd(cluster.id()), cluster.leader());
                } catch (AssertionError | IllegalStateException e) {
                    throw new AssertionError("In " + events, e);
                }
                System.out.println(events + "; " + TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - begun) + " ms");
            }
        }
    }

    /** Returns what happened. */
    private String round(SnapshotCluster cluster) throws Exception {
        SnapshotMember away = anyOf(cluster.members());
        if (away == lastAway) {
            // The last purge may have come before the end of its lease, which would now last for 30 s.
            cluster.writeUntilPurged(cluster.leader().logEnd(cluster.id()), cluster.leader());
        }
        lastAway = away;
        for (SnapshotMember member : cluster.members()) {
            member.controls.changingBytes = 1 << (10 + random.nextInt(12));
        }

        StringBuilder events = new StringBuilder(away.peer().getId() + " goes away");
        long end = away.logEnd(cluster.id());
        away.stop();
        cluster.writeUntilPurged(end, cluster.leader());
        int pauseMillis = random.nextInt(30);
        away.limitDownloads(
                random.nextBoolean() ? OptionalLong.empty() : OptionalLong.of(1 << (18 + random.nextInt(4))));
        for (int kills = isBrief ? 1 : random.nextInt(5) - 2; kills > 0; kills--) {
            events.append(", is killed at ").append(killedAtSomeStep(cluster, away, pauseMillis));
        }
        cluster.writer().beginWriting(pauseMillis);
        away.start(cluster.group());
        if (random.nextBoolean()) {
            SnapshotMember next = anyOf(cluster.followers());
            if (next != away) {
                cluster.transferLeadership(next);
                events.append(", ").append(next.peer().getId()).append(" leads");
            }
        }
        if (random.nextInt(3) == 0) {
            SnapshotMember restarted = anyOf(cluster.members());
            cluster.restart(restarted);
            events.append(", ").append(restarted.peer().getId()).append(" restarts");
        }
        away.limitDownloads(OptionalLong.empty());
        cluster.writer().endWriting();
        return events.toString();
    }

    private <T> T anyOf(List<T> all) {
        return all.get(random.nextInt(all.size()));
    }

    /** Runs the member in a process of its own, until it reaches a step or for a random time. */
    private String killedAtSomeStep(SnapshotCluster cluster, SnapshotMember member, int pauseMillis)
            throws IOException, InterruptedException {
        // The example on RocksDB reports no steps.
        String step = random.nextBoolean() && member.store != Store.ROCKS
                ? anyOf(STEPS)
                : Integer.toString(random.nextInt(LONGEST_LIFE_MILLIS));
        if (isBrief) {
            step = "reinitialize";
        }
        Process process =
                member.startProcess(cluster.group(), step, cluster.writer().acknowledged());
        try {
            cluster.await("the process runs", () -> MemberProcess.hasStarted(process));
            cluster.writer().beginWriting(pauseMillis);
            cluster.await("the process ends", () -> !process.isAlive());
        } finally {
            process.destroyForcibly().waitFor(10, TimeUnit.SECONDS);
        }
        cluster.writer().endWriting();
        // It may need no second installation, and then catches up without the step.
        assertThat(process.exitValue()).isIn(MemberProcess.REACHED, MemberProcess.CAUGHT_UP);
        return process.exitValue() == MemberProcess.REACHED ? step : "a new entry";
    }
}
