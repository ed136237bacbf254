/**
 * The puller replicates each registered file to this node's disk and publishes it. It retries until that succeeds.
 *
 * <p><b>Begin with {@code Pulls}</b>, the state machine that takes each file from its registration to its path.
 * {@code PullWorker} and {@code PullAttempt} get the bytes from {@code fetch} and pass them to {@code store}, and
 * {@code PublishWorker} has the store rename them.
 *
 * <pre>
 *   any thread       Puller, HoldResponder, PinnedFiles          post events
 *   the Owner        Pulls (Pull, PullQueue), RemovalQueue,      change state, and never block
 *                    ScanSchedule, CatchUpScan, Readiness
 *   workers          PullWorker (PullAttempt),                   get a value, do I/O, post a value back
 *                    PublishWorker, ScanPass, Scrub
 * </pre>
 *
 * <p>Only state that another thread needs at once lies outside the owner: {@code PendingChanges}, which decides which
 * files appear together, {@code Pins}, {@code LocalWaiters} and the counters.
 *
 * <p><b>Invariant:</b> the manifest is the truth, and the disk is a cache of it. A scan rediscovers everything that was
 * dropped from memory. The store checks the manifest again before it publishes or removes a single file. For paths that
 * change together, {@code PendingChanges} decides.
 */
@org.jspecify.annotations.NullMarked
package io.filereplication.pull;
