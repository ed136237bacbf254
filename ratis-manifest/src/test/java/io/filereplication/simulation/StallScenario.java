package io.filereplication.simulation;

import io.filereplication.CheckCounts;
import io.filereplication.FilePath;
import io.filereplication.PrefixDigests;
import io.filereplication.StorageException;
import io.filereplication.pull.Puller;
import io.filereplication.simulation.SimulatedDisk.Condition;
import io.filereplication.status.NodeHealth;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.function.BooleanSupplier;

/**
 * Faults under which everything still replies, one after another, each with the bounds that the manual states. A stuck
 * member must say so, and all others must stay ready and take writes. Ratis is a fake here, so the campaign tests the
 * hand-over and Ratis's connections.
 */
final class StallScenario {
    private static final long SECOND = 1_000_000_000L;
    private static final int NOT_READY_SECONDS = 30;
    private static final int WRITE_SECONDS = 10;
    /** A member can wait 10 s for a relay that was slow before, and 3 s for each forgotten connection along a chain. */
    private static final int WRITE_SECONDS_IN_FAULT = 20;

    private static final int RECOVERY_SECONDS = 10;
    private static final FilePath HOT = FilePath.of("hot");
    /** The time of one copy of the hot file, if it had the link for itself. */
    private static final int COPY_SECONDS = 5;
    /** The holds and the pulls of newer versions share the link. */
    private static final int HOT_SECONDS = 10 * COPY_SECONDS;

    private final World world;
    private final CheckCounts<Check, Excuse> counts;
    private final Kernel kernel;
    private final Faults faults;
    private final Ending ending;
    private boolean isMonitored = true;

    StallScenario(World world, Ending ending) {
        this.world = world;
        this.counts = world.counts();
        this.kernel = world.kernel();
        this.faults = world.faults();
        this.ending = ending;
    }

    void run() {
        faults.end();
        world.nodes().forEach(node -> node.picky(false));
        world.nodes().forEach(SimulatedNode::start);
        boolean isAtRest = ending.settle();
        world.nodes().forEach(this::monitor);
        List<Runnable> episodes = new ArrayList<>(List.of(
                () -> failDisk(Condition.HANGING, "hangs"),
                () -> failDisk(Condition.READ_ONLY, SimulatedDisk.READ_ONLY_ERROR),
                this::slowDisks,
                this::forgetConnections,
                this::hotFile));
        while (isAtRest && !episodes.isEmpty()) {
            episodes.remove(faults.below(episodes.size())).run();
            isAtRest = ending.settle();
        }
        isMonitored = false;
        ending.rest();
    }

    // The episodes.

    private void failDisk(Condition condition, String expected) {
        List<SimulatedNode> others = new ArrayList<>(world.nodes());
        SimulatedNode sick = others.remove(faults.below(others.size()));
        var _ = put(any(world.nodes()), anyPath(), anySize()); // the fault may strike in the middle of this put
        kernel.pause(faults.between(1, SECOND / 20));
        sick.condition(condition);
        long begun = kernel.now();
        long end = begun + faults.between(NOT_READY_SECONDS + 5, 80) * SECOND;
        while (kernel.now() < end) {
            write(any(others), WRITE_SECONDS_IN_FAULT, others);
            if (kernel.now() - begun > NOT_READY_SECONDS * SECOND) {
                String problem =
                        life(sick).health().diskProblem().map(Object::toString).orElse("");
                require(
                        Check.STUCK_MEMBER_SAYS_SO,
                        sick,
                        !isReady(sick) && problem.contains(expected),
                        "its disk is " + condition + ", and it does not say so");
            }
        }
        sick.condition(Condition.HEALTHY);
        require(
                Check.MEMBER_RECOVERS_WITH_DISK,
                sick,
                await(RECOVERY_SECONDS, others, () -> isReady(sick)),
                "it does not recover with its disk");
    }

    private void slowDisks() {
        world.nodes().forEach(node -> node.condition(Condition.SLOW));
        long end = kernel.now() + 60 * SECOND;
        while (kernel.now() < end) {
            write(any(world.nodes()), 3 * WRITE_SECONDS, world.nodes());
        }
        world.nodes().forEach(node -> node.condition(Condition.HEALTHY));
    }

    private void forgetConnections() {
        world.nodes().forEach(node -> write(node, WRITE_SECONDS, world.nodes()));
        var _ = await(faults.below(120) + 10, world.nodes(), () -> false);
        world.network().forgetConnections();
        world.nodes().forEach(node -> write(node, WRITE_SECONDS_IN_FAULT, world.nodes()));
    }

    @SuppressWarnings("ReferenceEquality") // The book has one array for each content.
    private void hotFile() {
        List<SimulatedNode> others = new ArrayList<>(world.nodes());
        SimulatedNode slow = others.remove(faults.below(others.size()));
        int size = faults.below(8) == 0 ? PrefixDigests.CHUNK_BYTES + 1_000 : 1_000 + faults.below(2_000);
        life(slow).limit(OptionalLong.of(size / COPY_SECONDS));
        byte[] shown = world.checks().shown(slow, HOT);
        long shownAt = kernel.now();
        long absentAt = kernel.now();
        for (long end = kernel.now() + 2 * HOT_SECONDS * SECOND; kernel.now() < end; ) {
            var _ = put(any(others), HOT, size);
            kernel.pause(faults.between(SECOND, 3 * SECOND));
            requireReady(world.nodes());
            if (world.checks().shown(slow, HOT) != shown) {
                shown = world.checks().shown(slow, HOT);
                shownAt = kernel.now();
            }
            long stale = (kernel.now() - shownAt) / SECOND;
            long reported = life(slow).health().statistics().get(NodeHealth.STALE_SECONDS);
            require(Check.HOT_FILE_ADVANCES, slow, stale <= HOT_SECONDS, "the hot file starves");
            absentAt = world.log().head().entries().containsKey(HOT) ? absentAt : kernel.now();
            long registered = (kernel.now() - absentAt) / SECOND;
            require(
                    Check.HOT_FILE_AGE_IS_REPORTED,
                    slow,
                    reported >= stale - 5
                            || counts.excuses(Excuse.HOT_FILE_WAS_NOT_COMMITTED, reported >= registered - 5),
                    "it understates the age of the hot file");
        }
    }

    // Writes and checks.

    /** Returns a test for the acknowledgement. */
    private BooleanSupplier put(SimulatedNode node, FilePath path, int size) {
        byte[] content = world.book().newContent(size);
        boolean[] isAcknowledged = {false};
        kernel.spawn(
                node.process(),
                "put",
                () -> isAcknowledged[0] = life(node).calls().put(path, content));
        return () -> isAcknowledged[0];
    }

    private void write(SimulatedNode node, int seconds, List<SimulatedNode> healthy) {
        BooleanSupplier isAcknowledged = put(node, anyPath(), anySize());
        boolean isInTime = await(WRITE_SECONDS, healthy, isAcknowledged)
                || counts.excuses(Excuse.PUT_WAITED_FOR_FAULT, await(seconds - WRITE_SECONDS, healthy, isAcknowledged));
        require(Check.PUT_IS_ACKNOWLEDGED_IN_TIME, node, isInTime, "a put is not acknowledged in " + seconds + " s");
        kernel.pause(faults.between(1, 3 * SECOND));
    }

    private boolean await(int seconds, List<SimulatedNode> healthy, BooleanSupplier condition) {
        for (int i = 0; i < 2 * seconds && !condition.getAsBoolean(); i++) {
            kernel.pause(SECOND / 2);
            requireReady(healthy);
        }
        return condition.getAsBoolean();
    }

    private void requireReady(List<SimulatedNode> healthy) {
        world.checks().everyNode();
        healthy.forEach(
                node -> require(Check.HEALTHY_MEMBER_STAYS_READY, node, isReady(node), "it is healthy, but not ready"));
    }

    private void require(Check check, SimulatedNode node, boolean condition, String complaint) {
        if (counts.fails(check, !condition)) {
            world.checks().violated(node, complaint);
        }
    }

    private static boolean isReady(SimulatedNode node) {
        return life(node).puller().fullyCaughtUp();
    }

    private static Life life(SimulatedNode node) {
        return Objects.requireNonNull(node.life());
    }

    private SimulatedNode any(List<SimulatedNode> nodes) {
        return nodes.get(faults.below(nodes.size()));
    }

    private FilePath anyPath() {
        return FilePath.of("file-" + faults.below(5));
    }

    private int anySize() {
        return (faults.below(30) == 0 ? PrefixDigests.CHUNK_BYTES : 0) + 10 + faults.below(3_000);
    }

    /** Feeds the real {@link NodeHealth}, as the monitor of a group does. */
    private void monitor(SimulatedNode node) {
        Life life = life(node);
        NodeHealth health = life.health();
        Puller puller = life.puller();
        kernel.spawn(node.process(), "monitor", () -> {
            while (isMonitored) {
                long committed = world.log().lastIndex();
                health.update(new NodeHealth.Sample(
                        committed,
                        List.of(),
                        committed,
                        life.manifest().appliedIndex(),
                        puller.caughtUpIndex(),
                        puller.stats(),
                        puller.switching(),
                        life.files().isPutting(),
                        Duration.ZERO));
                puller.followsLog(health.isFit());
                kernel.pause(SECOND);
            }
        });
        kernel.spawn(node.process(), "probe", () -> {
            while (isMonitored) {
                probe(node, health);
                kernel.pause(NodeHealth.PROBE_INTERVAL.toNanos());
            }
        });
    }

    private static void probe(SimulatedNode node, NodeHealth health) {
        boolean writes = health.takeWork() && node.world().variant().probesWithWrites();
        health.probing(Path.of("files"));
        try {
            if (writes) {
                new SimulatedDisk(node).probe();
            }
            health.probed(null);
        } catch (StorageException e) {
            health.probed(NodeHealth.diskFails(String.valueOf(e.getMessage()), false));
        }
    }
}
