package io.filereplication.benchmark;

import static io.filereplication.benchmark.BenchmarkProperties.number;
import static io.filereplication.benchmark.BenchmarkProperties.numbers;
import static io.filereplication.benchmark.BenchmarkProperties.property;
import static io.filereplication.benchmark.BenchmarkProperties.selected;

import java.util.List;
import java.util.Set;

/**
 * The selection and sizes of {@link LinksBenchmark}, from the system properties {@code links.rows},
 * {@code links.nodes}, {@code links.mbit} and {@code links.mb}.
 *
 * @param nodes the sizes of the groups
 * @param mbit the rate of each link in each direction
 * @param bytes the size of the file, and of the tree
 */
record LinksSettings(Set<Row> rows, List<Integer> nodes, int mbit, long bytes) {
    private static final int MIN_NODES = 3;
    private static final int MAX_NODES = 25;
    private static final int MAX_MBIT = 10_000;
    private static final int MIN_MB = 4;
    private static final int MAX_MB = 2_000;

    enum Row {
        FILE,
        JOIN,
        STREAM,
        COMMITS,
        TREE,
        SHARDS,
        SLOW,
        KILL,
        SYNCTHING
    }

    /** @throws IllegalArgumentException if a property has a bad value */
    static LinksSettings fromProperties(boolean quick) {
        Set<Row> rows = selected("links.rows", Row.class);
        List<Integer> nodes = numbers("links.nodes", quick ? "5" : "3,5,7", MIN_NODES, MAX_NODES);
        int mbit = number("links.mbit", property("links.mbit", "100"), 1, MAX_MBIT);
        int megabytes = number("links.mb", property("links.mb", quick ? "40" : "200"), MIN_MB, MAX_MB);
        return new LinksSettings(rows, nodes, mbit, megabytes * 1_000_000L);
    }
}
