package io.filereplication.benchmark;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.ToDoubleFunction;

/**
 * The runs of one measurement. A run is repeated if other processes used more than {@link #QUIET} of the machine, up to
 * a maximum number of runs. If no run was quiet, all runs count, and {@link #foreignCpu} shows the noise.
 */
final class Runs<T> {
    /** Maximum share of the machine that other processes may use during a valid run. */
    static final double QUIET = 0.1;

    private final List<T> values = new ArrayList<>();
    private double foreignCpu;

    private Runs() {}

    @FunctionalInterface
    interface Run<T> {
        T measure() throws Exception;
    }

    /** Measures until there are {@code wanted} quiet runs, but at most {@code atMost} times. */
    static <T> Runs<T> of(int wanted, int atMost, Run<T> run) throws Exception {
        return within(Duration.ofHours(1), wanted, atMost, run);
    }

    /** Like {@link #of}, but begins no run after {@code limit}. */
    static <T> Runs<T> within(Duration limit, int wanted, int atMost, Run<T> run) throws Exception {
        long end = System.nanoTime() + limit.toNanos();
        Runs<T> quiet = new Runs<>();
        Runs<T> noisy = new Runs<>();
        for (int i = 0; i < atMost && quiet.values.size() < wanted && System.nanoTime() - end < 0; i++) {
            CpuUse before = CpuUse.now();
            T value = run.measure();
            double foreign = CpuUse.now().foreignSince(before);
            (foreign <= QUIET ? quiet : noisy).add(value, foreign);
        }
        return quiet.values.isEmpty() ? noisy : quiet;
    }

    private void add(T value, double foreign) {
        values.add(value);
        foreignCpu = Math.max(foreignCpu, foreign);
    }

    /** Share of the machine that other processes used in the noisiest valid run. */
    double foreignCpu() {
        return foreignCpu;
    }

    List<T> values() {
        return List.copyOf(values);
    }

    /** One number from each valid run. */
    List<Double> each(ToDoubleFunction<T> figure) {
        return values.stream().map(figure::applyAsDouble).toList();
    }
}
