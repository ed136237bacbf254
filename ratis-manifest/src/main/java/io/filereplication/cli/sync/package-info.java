/**
 * Brings local files into the cluster: {@code put} and {@code sync}.
 *
 * <p>{@link io.filereplication.cli.sync.Comparison} reads the source beside the registered files, both in path order,
 * and decides the step for each path. {@code restore --from} uses it too, with a backup as the source.
 */
@org.jspecify.annotations.NullMarked
package io.filereplication.cli.sync;
