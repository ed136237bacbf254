/**
 * The benchmarks. Where an alternative such as rsync exists, the same run measures both.
 *
 * <p>{@link io.filereplication.benchmark.Benchmarks} is the main class. A benchmark starts processes, measures, and
 * adds {@link io.filereplication.benchmark.Result}s to a {@link io.filereplication.benchmark.Report}.
 *
 * <p>A benchmark ends its processes and deletes its files. It uses only loopback addresses and free ports, or network
 * namespaces of its own. If other processes used more than a tenth of the machine during a run on loopback, the run is
 * repeated.
 */
@NullMarked
package io.filereplication.benchmark;

import org.jspecify.annotations.NullMarked;
