/**
 * Runs a storage engine that allows only one writer. {@code OneWriter} queues the writes and follows the leadership, a
 * {@code Tenure} has the engine from one token to its end, and {@code FailureStreak} decides when to try again and when
 * to hand over. The package reaches the group only through {@link io.filereplication.FileReplication}.
 *
 * <p><b>Invariant:</b> no caller gets a result of the engine before a change that expects this writer's token has been
 * committed after it.
 */
@org.jspecify.annotations.NullMarked
package io.filereplication.failover;
