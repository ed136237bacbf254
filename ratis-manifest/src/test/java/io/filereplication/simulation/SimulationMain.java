package io.filereplication.simulation;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicLong;

/**
 * A range of seeds from the command line (the Maven profile {@code simulation}): {@code simulation.first},
 * {@code simulation.seeds}, {@code simulation.kernels}; {@code simulation.told} tells a seed step by step,
 * {@code simulation.hashes} prints the trace of each seed as a number, and {@link #WORKLOADS} has the other properties.
 * Each failing seed prints one line at once, and the range goes on.
 */
final class SimulationMain {
    /** So many seeds meet every kind of fault in every state of a pull. */
    private static final long ENOUGH_FOR_ALL_FAULTS = 500;

    private static final long PROGRESS_SEEDS = 100;

    /** The workloads besides the default one, by the property that selects them. */
    private static final Map<String, Variant> WORKLOADS = Map.of(
            "simulation.moves", Variant.MOVES,
            "simulation.uploads", Variant.UPLOADS,
            "simulation.compactions", Compactions.VARIANT,
            "simulation.callers", Variant.CALLERS,
            "simulation.stalls", Variant.STALLS,
            "simulation.placements", Placements.VARIANT,
            "simulation.removals", VoterRemovals.VARIANT,
            "simulation.membership", MemberChanges.VARIANT,
            "simulation.denials", MemberChanges.DENIER_LEAVES);

    private static final Variant VARIANT = WORKLOADS.keySet().stream()
            .sorted()
            .filter(Boolean::getBoolean)
            .findFirst()
            .map(WORKLOADS::get)
            .orElse(Variant.NONE);

    private SimulationMain() {}

    public static void main(String[] arguments) {
        Simulation.prepare();
        long first = Long.getLong("simulation.first", 1);
        long seeds = Long.getLong("simulation.seeds", 500);
        int kernels =
                Integer.getInteger("simulation.kernels", Runtime.getRuntime().availableProcessors());
        if (Boolean.getBoolean("simulation.told") || Boolean.getBoolean("simulation.hashes")) {
            oneByOne(first, seeds);
        }
        AtomicLong ended = new AtomicLong();
        SeedRange.Result result = new SeedRange(first, seeds, () -> VARIANT)
                .observe(outcome -> printProgress(outcome, ended.incrementAndGet()))
                .run(kernels);
        System.out.println(result.table());
        System.out.println(result.counts());
        result.reports().forEach(System.out::println);
        System.out.println(result.summary());
        List<String> unseen = seeds < ENOUGH_FOR_ALL_FAULTS
                        || !List.of(Variant.NONE, Variant.MOVES).contains(VARIANT)
                ? List.of()
                : result.table().unseen();
        if (!unseen.isEmpty()) {
            System.out.println("No seed has reached these kinds of faults and states of pulls: " + unseen);
        }
        System.exit(result.violatingSeeds() == 0 && unseen.isEmpty() ? 0 : 1);
    }

    /** Returns the option that selects {@code variant}, after a space. Empty for the default workload. */
    static String optionOf(Variant variant) {
        return WORKLOADS.entrySet().stream()
                .filter(workload -> workload.getValue().equals(variant))
                .map(workload -> " -D" + workload.getKey() + "=true")
                .findAny()
                .orElse("");
    }

    private static void printProgress(Simulation.Outcome outcome, long ended) {
        if (!outcome.violations().isEmpty()) {
            String first = outcome.violations().get(0).lines().findFirst().orElse("");
            System.out.println("FAILED seed " + outcome.seed() + ": " + first);
        }
        if (ended % PROGRESS_SEEDS == 0) {
            Duration used = ProcessHandle.current().info().totalCpuDuration().orElse(Duration.ZERO);
            System.out.println(ended + " seeds, " + used.toSeconds() + " s of processor time");
        }
    }

    private static void oneByOne(long first, long seeds) {
        try (CarrierPool pool = new CarrierPool("told")) {
            for (long seed = first; seed < first + seeds; seed++) {
                boolean told = Boolean.getBoolean("simulation.told");
                Trace trace = told ? Trace.toldTo(System.out::println) : Trace.silent();
                Simulation.Outcome outcome = Simulation.run(seed, VARIANT, pool, trace);
                System.out.printf(
                        "seed %d: trace %016x, %d steps, %d handovers, %d virtual seconds, %d faults, %d violations%n",
                        seed,
                        outcome.trace(),
                        outcome.steps(),
                        outcome.handovers(),
                        outcome.virtualNanos() / 1_000_000_000,
                        outcome.faults().total(),
                        outcome.violations().size());
            }
        }
    }
}
