package io.filereplication.simulation;

import io.filereplication.PrefixDigests;
import io.filereplication.simulation.Spread.Failure;
import io.filereplication.simulation.Spread.Outcome;
import io.filereplication.simulation.Spread.Phase;
import io.filereplication.simulation.Spread.Plan;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Locale;
import java.util.SplittableRandom;

/**
 * A {@link Spread} in which one of five members fails. Consecutive seeds go through the faults and phases, and each
 * draws the member and the chunk. Besides {@link Checks}, the failure must not delay the other members for long. The
 * main method takes the properties of {@link SimulationMain}.
 */
final class FailingRelays {
    /** A read-only disk has a test of its own, with a tighter bound. */
    private static final List<RelayFault> FAULTS = List.copyOf(EnumSet.complementOf(EnumSet.of(RelayFault.READ_ONLY)));
    /** So many consecutive seeds have each fault in each phase. */
    static final int SEEDS_FOR_ALL_FAULTS = FAULTS.size() * Phase.values().length;

    private static final int MEMBERS = 5;
    private static final int CHUNKS = 12;
    /** Every other pass through the faults spreads a tree. */
    private static final int TREE_FILES = 100;
    /** The slow member still gets a chunk within the silence limit, and needs 25 s for the file. */
    private static final long BYTES_PER_SECOND = 40_000_000 / 8;

    private static final double MAX_SECONDS = 15;

    private FailingRelays() {}

    static Plan plan(long seed) {
        SplittableRandom random = new SplittableRandom(seed);
        int kind = Math.floorMod(seed, SEEDS_FOR_ALL_FAULTS);
        Failure failure = new Failure(
                FAULTS.get(kind / Phase.values().length),
                List.of(Phase.values()).get(kind % Phase.values().length),
                random.nextInt(2, MEMBERS), // the last member relays to nobody
                random.nextInt(CHUNKS));
        int bytes = CHUNKS * PrefixDigests.CHUNK_BYTES - random.nextInt(PrefixDigests.CHUNK_BYTES);
        return new Plan(
                seed,
                MEMBERS,
                MEMBERS,
                seed / SEEDS_FOR_ALL_FAULTS % 2 == 0 ? 1 : TREE_FILES,
                bytes,
                BYTES_PER_SECOND,
                random.nextInt(4) > 0,
                failure);
    }

    /** The violations of {@link Checks}, and the delays that are too long. */
    static List<String> violations(Outcome outcome) {
        List<String> violations = new ArrayList<>(outcome.violations());
        if (outcome.everywhere() > MAX_SECONDS) {
            violations.add("the healthy members needed " + outcome.everywhere() + " s");
        }
        if (outcome.catchUp() > MAX_SECONDS) {
            violations.add("the new member needed " + outcome.catchUp() + " s");
        }
        return violations;
    }

    public static void main(String[] arguments) {
        Simulation.prepare();
        long first = Long.getLong("simulation.first", 1);
        long seeds = Long.getLong("simulation.seeds", 500);
        long violating = 0;
        try (CarrierPool pool = new CarrierPool("relays")) {
            for (long seed = first; seed < first + seeds; seed++) {
                Plan plan = plan(seed);
                Trace trace =
                        Boolean.getBoolean("simulation.told") ? Trace.toldTo(System.out::println) : Trace.silent();
                Outcome outcome = Spread.run(plan, pool, trace);
                System.out.printf(
                        Locale.ROOT,
                        "seed %d, %s, %s: put %.1f s, everywhere %.1f s, new member %.1f s, origin sends %.2f copies%n",
                        seed,
                        plan.waitsForMajority() ? "majority" : "one copy",
                        plan.failure(),
                        outcome.put(),
                        outcome.everywhere(),
                        outcome.catchUp(),
                        outcome.originCopies());
                List<String> violations = violations(outcome);
                violations.forEach(violation -> System.out.println("  VIOLATION " + violation));
                violating += violations.isEmpty() ? 0 : 1;
            }
        }
        System.out.println(seeds + " seeds, " + violating + " with violations");
        System.exit(violating == 0 ? 0 : 1);
    }
}
