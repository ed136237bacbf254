/**
 * The write path: puts and deletes files from any node, also while the leader changes.
 *
 * <p><b>Place in the flow:</b> before the log. {@code LocalCommit} is the state machine of one change: read it first.
 * {@code LocalFileChange} copies its bytes, {@code Combiner} lets small changes share their steps, and
 * {@link io.filereplication.write.Writer} writes them into log entries.
 *
 * <p><b>Invariant:</b> a change takes effect once or not at all. Within a timeout, the caller learns that the change
 * took effect, was rejected, or has no known outcome yet.
 */
@io.filereplication.Internal
@org.jspecify.annotations.NullMarked
package io.filereplication.write;
