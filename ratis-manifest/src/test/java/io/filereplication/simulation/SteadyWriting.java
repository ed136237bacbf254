package io.filereplication.simulation;

import io.filereplication.FilePath;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.TreeSet;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Writers on node 1 put one file after another, and every member is behind a link of 100 Mbit/s. {@link Checks} watches
 * as in every simulation.
 */
final class SteadyWriting {
    static final long BYTES_PER_SECOND = 12_000_000;

    private static final long SECOND = 1_000_000_000L;
    private static final long TIMEOUT_NANOS = 600 * SECOND;
    private static final int SWITCH_PERMILLE = 100;

    /** The group and its load. All members vote. */
    record Load(int voters, int kib, int writers, Duration roundTrip) {
        Load(int voters, int kib, int writers) {
            this(voters, kib, writers, Duration.ZERO);
        }
    }

    /** The {@code member}, counted from 1, fails after {@code healthyPuts} puts, which are not measured. */
    record Failure(RelayFault fault, int member, int healthyPuts) {}

    /**
     * The result of the measured puts.
     *
     * @param seconds the latency of each put, in ascending order
     * @param copies the bytes that node 1 has sent, divided by the bytes of the files
     * @param linkShare the bytes of the files, divided by those that a link can carry until the last acknowledgement
     */
    record Outcome(List<Double> seconds, double copies, double linkShare) {
        double maxSeconds() {
            return seconds.get(seconds.size() - 1);
        }

        /** The mean latency without the {@code omitted} slowest puts. */
        double meanSeconds(int omitted) {
            return seconds.stream()
                    .limit(seconds.size() - omitted)
                    .mapToDouble(each -> each)
                    .average()
                    .orElseThrow();
        }
    }

    private final Load load;
    private final Kernel kernel;
    private final World world;
    private final SimulatedNode origin;
    private final List<FilePath> paths = new ArrayList<>();
    private @Nullable Outcome outcome;

    private SteadyWriting(long seed, Load load, boolean relays, CarrierPool pool) {
        Variant nodes = new Variant() {
            @Override
            public boolean hasSmallLimits() {
                return false;
            }

            @Override
            public boolean relays(SimulatedNode node) {
                return relays;
            }
        };
        this.load = load;
        this.kernel = new Kernel(seed, SWITCH_PERMILLE, pool, Trace.silent());
        // In a world with an even seed, a put waits for a majority.
        this.world = new World(kernel, 2 * seed, load.voters(), nodes, Wanted.EVERYTHING);
        this.origin = world.nodes().get(0);
    }

    /** Measures {@code puts} puts. If {@code relays} is false, every member fetches from the writer. */
    static Outcome run(long seed, Load load, int puts, boolean relays, @Nullable Failure failure) {
        try (CarrierPool pool = new CarrierPool("steady")) {
            SteadyWriting run = new SteadyWriting(seed, load, relays, pool);
            try (Rotation rotation = run.world.rotation()) {
                run.kernel.run(() -> run.measure(puts, failure));
            }
            if (run.outcome == null || !run.world.violations().isEmpty()) {
                throw new AssertionError(load + ", " + failure + ", seed " + seed + ": " + run.world.violations());
            }
            return run.outcome;
        }
    }

    private void measure(int puts, @Nullable Failure failure) {
        start();
        if (failure != null) {
            put(failure.healthyPuts());
            failure.fault().inject(world.nodes().get(failure.member() - 1), BYTES_PER_SECOND);
        }
        Links links = world.network().links();
        long sentBefore = links.sentBytes(origin.id());
        long startNanos = kernel.now();
        List<Double> latencies = put(puts);
        double seconds = secondsSince(startNanos);
        if (failure == null) {
            await("all files on all members", () -> world.nodes().stream().allMatch(this::hasAllFiles));
        }
        world.checks().everyNode();
        double bytes = puts * load.kib() * 1024.0;
        outcome = new Outcome(
                latencies, (links.sentBytes(origin.id()) - sentBefore) / bytes, bytes / seconds / BYTES_PER_SECOND);
    }

    private void start() {
        world.faults().end();
        world.network().links().delay(load.roundTrip().dividedBy(2));
        world.log().setMembers(new TreeSet<>(world.ids()));
        for (SimulatedNode node : world.nodes()) {
            world.network().links().limit(node.id(), BYTES_PER_SECOND);
            node.start();
        }
        await(
                "the start",
                () -> world.nodes().stream()
                        .map(SimulatedNode::life)
                        .allMatch(life -> life != null && life.apply().isOpen() && life.knowsMembers()));
        kernel.pause(SECOND);
    }

    /** Returns the latencies of the puts in seconds, in ascending order. */
    private List<Double> put(int count) {
        int end = paths.size() + count;
        List<Double> latencies = new ArrayList<>();
        for (int writer = 0; writer < load.writers(); writer++) {
            kernel.spawn(origin.process(), "put", () -> {
                while (paths.size() < end) {
                    latencies.add(putOne());
                }
            });
        }
        await("the puts", () -> latencies.size() == count);
        return latencies.stream().sorted().toList();
    }

    private double putOne() {
        FilePath path = FilePath.of("file-" + paths.size());
        paths.add(path);
        long startNanos = kernel.now();
        byte[] content = world.book().newContent(load.kib() * 1024, 0);
        if (!Objects.requireNonNull(origin.life()).calls().put(path, content)) {
            world.checks().violated(origin, "the put of " + path + " has failed");
        }
        return secondsSince(startNanos);
    }

    private boolean hasAllFiles(SimulatedNode node) {
        return paths.stream().allMatch(path -> world.checks().shown(node, path) != null);
    }

    private void await(String event, BooleanSupplier condition) {
        long startNanos = kernel.now();
        while (!condition.getAsBoolean()) {
            if (kernel.now() - startNanos > TIMEOUT_NANOS) {
                world.checks().violated(origin, "timed out waiting for " + event);
                return;
            }
            kernel.pause(SECOND / 50);
        }
    }

    private double secondsSince(long startNanos) {
        return (double) (kernel.now() - startNanos) / SECOND;
    }
}
