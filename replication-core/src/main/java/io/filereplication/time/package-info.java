/**
 * Interfaces for clocks, threads and waiting, so that a simulation can control all three.
 *
 * <p><b>Place in the flow:</b> below everything that waits or runs later.
 *
 * <p><b>Invariant:</b> the core reads clocks, starts threads, sleeps and waits for tasks only through
 * {@link io.filereplication.time.Scheduler}.
 */
@io.filereplication.Internal
@org.jspecify.annotations.NullMarked
package io.filereplication.time;
