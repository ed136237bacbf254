package io.filereplication.benchmark;

import static io.filereplication.benchmark.BenchmarkProperties.number;
import static io.filereplication.benchmark.BenchmarkProperties.selected;

import java.time.Duration;
import java.util.Set;

/**
 * The selection and sizes of {@link S3Benchmark}, from the system properties {@code s3.*}.
 *
 * @param turns how often each store runs
 * @param time the length of a measurement with many requests
 * @param warmUp the time of small puts before our warm measurement; other stores get at most a minute. Other rows warm
 *     up for a part of it
 * @param keys the number of small objects that are listed and read
 * @param largeBytes the size of a large object
 * @param hugeBytes the size of the object for a node with a small heap
 */
record S3BenchmarkSettings(
        Set<Store> stores,
        Set<Row> rows,
        int turns,
        Duration time,
        Duration warmUp,
        int keys,
        long largeBytes,
        long hugeBytes) {
    enum Store {
        FR,
        MINIO,
        GARAGE,
        SEAWEEDFS
    }

    enum Row {
        PUT,
        GET,
        LIST,
        LARGE,
        RANGES,
        PARTS,
        HEAP
    }

    /** @throws IllegalArgumentException if a property has a bad value */
    static S3BenchmarkSettings fromProperties(boolean quick) {
        return new S3BenchmarkSettings(
                selected("s3.stores", Store.class),
                selected("s3.rows", Row.class),
                number("s3.turns", 1, 100),
                Duration.ofSeconds(number("s3.seconds", quick ? 1 : 4, 3_600)),
                Duration.ofSeconds(number("s3.warmup", quick ? 1 : 60, 3_600)),
                number("s3.keys", quick ? 100 : 3_000, 1_000_000),
                (long) number("s3.mib", quick ? 12 : 1_024, 5_120) << 20,
                number("s3.heap.mb", quick ? 50 : 10_000, 50_000) * 1_000_000L);
    }
}
