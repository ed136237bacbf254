/**
 * The test cluster. {@link io.filereplication.cluster.TestCluster} has the members, which run in this process or
 * forked, and {@link io.filereplication.cluster.Commands} runs {@code fr} on them.
 *
 * <p>They use only loopback addresses and free ports. {@code close()} ends everything that was started.
 */
@NullMarked
package io.filereplication.cluster;

import org.jspecify.annotations.NullMarked;
