package io.filereplication.simulation;

import io.filereplication.CheckCounts;
import java.lang.reflect.Method;
import java.util.List;
import java.util.Set;
import java.util.SplittableRandom;

/** One seed, from an empty cluster over the disturbance to rest. */
final class Simulation {
    private static final int LEAST_ACTIONS = 40;
    private static final int MAX_ACTIONS = 80;
    /** Ten times as many as a usual seed has. A loop whose turns take time would otherwise run for hours. */
    private static final long MAX_STEPS = 150_000;

    private static final long MAX_STEPS_OF_MEMBER_CHANGES = 500_000;

    private static final long TIMEOUT_SECONDS = 600;
    /** Enough for a healthy cluster, and half as long to simulate. */
    private static final long KNOWN_BUG_TIMEOUT_SECONDS = 300;

    /**
     * What came of it.
     *
     * @param trace the number that two runs of the same seed must agree on
     * @param steps how often somebody else could have gone on
     * @param returned the methods of the API that have returned to an application
     */
    record Outcome(
            long seed,
            long trace,
            long steps,
            long handovers,
            long virtualNanos,
            FaultTable faults,
            CheckCounts<Check, Excuse> counts,
            Set<Method> returned,
            List<String> violations) {}

    private Simulation() {}

    /** Prepares this process for simulations. Call it before anything is hashed. Idempotent. */
    static void prepare() {
        CachedSha256.install();
        LoggedErrors.listen();
    }

    static Outcome run(long seed, Variant variant, CarrierPool pool, Trace trace) {
        return run(seed, variant, pool, trace, Wanted.EVERYTHING);
    }

    /** The same, but it ends at the first violation that is {@code wanted}. */
    static Outcome run(long seed, Variant variant, CarrierPool pool, Trace trace, Wanted wanted) {
        SplittableRandom random = new SplittableRandom(seed);
        int[] switching = {20, 100, 300, 700};
        int switchPermille = switching[random.nextInt(switching.length)];
        int nodes = random.nextInt(4) == 0 ? 4 : 3;
        int actions = LEAST_ACTIONS + random.nextInt(MAX_ACTIONS - LEAST_ACTIONS);
        Kernel kernel = new Kernel(random.nextLong(), switchPermille, pool, trace);
        long worldSeed = random.nextLong();
        Variant chosen = variant.forSeed(random);
        kernel.limitSteps(chosen instanceof MemberChanges.Settings ? MAX_STEPS_OF_MEMBER_CHANGES : MAX_STEPS);
        World world = new World(kernel, worldSeed, chosen.nodes(nodes), chosen, wanted);
        long timeout = wanted.complaint() == null ? TIMEOUT_SECONDS : KNOWN_BUG_TIMEOUT_SECONDS;
        Disturbance disturbance = new Disturbance(world, actions);
        try (Rotation rotation = world.rotation()) {
            kernel.run(() -> {
                Ending ending = new Ending(world, wanted, timeout);
                if (chosen.hasStalls()) {
                    new StallScenario(world, ending).run();
                } else if (chosen instanceof Placements.Settings) {
                    new Placements(world, ending).run();
                } else if (chosen instanceof VoterRemovals.Settings) {
                    new VoterRemovals(world, ending).run();
                } else if (chosen instanceof MemberChanges.Settings settings) {
                    new MemberChanges(settings, world, disturbance, ending).run();
                } else if (!chosen.hasCallers()) {
                    disturbance.run();
                    ending.run();
                } else if (new Callers(world, disturbance, ending).run()) {
                    ending.run();
                }
            });
        }
        return new Outcome(
                seed,
                trace.hash(),
                kernel.steps(),
                kernel.handovers(),
                kernel.now(),
                world.faults().table(),
                world.counts(),
                world.returned(),
                world.violations());
    }
}
