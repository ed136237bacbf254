/**
 * Runs a storage engine that allows only one writer. {@code OneWriter} puts each {@code Call} into a {@code CallQueue},
 * and the thread of {@code WriterLoop} follows the leadership and commits the calls in batches. A {@code Tenure} has
 * the engine from one token to its end, and {@code KnownFiles} tells it which files are published already. The
 * {@code Watchdog} reports problems and gives up a call that hangs, and {@code FailureStreak} decides when to try again
 * and when to hand over. {@code Commands} takes a command to the queue of the leader. The package reaches the group
 * only through {@link io.filereplication.FileReplication}.
 *
 * <p><b>Invariant:</b> no caller gets a result of the engine before a change that expects this writer's token has been
 * committed after it, and has made the registered files equal to a checkpoint. No change is committed with a write
 * whose caller was told that it had no effect.
 */
@org.jspecify.annotations.NullMarked
package io.filereplication.failover;
