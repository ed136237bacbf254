/**
 * The puller replicates each registered file to this node's disk and publishes it. It retries until that succeeds.
 *
 * <p><b>Place in the flow:</b> the puller listens to the manifest, gets bytes from {@code fetch} and passes them to {@code store}. {@link
 * io.filereplication.pull.Puller} is the entry point. It creates the parts, and no part refers back to it. A file moves in one direction,
 * as a {@code Pull}:
 *
 * <pre>
 *   Reconciler -> PullQueue -> PullWorker -> PublishQueue
 *   queues        waits        fetches       publishes
 * </pre>
 *
 * <p>{@code PendingChanges} decides which files appear together. {@code CatchUpScan} decides when a {@code ScanPass} compares the manifest
 * with the disk. {@code Removals} and {@code Scrub} work in the background. {@code Readiness} tracks whether this node has caught up.
 * {@code EarlyFetch} makes this node a holder. {@code PinnedFiles} fetches and keeps the versions of a view.
 *
 * <p><b>Threads:</b> the apply thread, the timer and callbacks only change memory and request work. All I/O runs in tasks of the {@link
 * io.filereplication.time.Scheduler}. Only {@code PullQueue} calls other parts under its lock. No lock is held across I/O or a callback of
 * the application.
 *
 * <p><b>Invariant:</b> the manifest is the truth, and the disk is a cache of it. A scan rediscovers everything that was dropped from
 * memory. The manifest is checked again before a single file is published or removed. For paths that change together, {@code
 * PendingChanges} decides.
 */
@NullMarked
package io.filereplication.pull;

import org.jspecify.annotations.NullMarked;
