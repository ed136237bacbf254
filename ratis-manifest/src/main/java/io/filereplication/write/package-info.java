/**
 * The write path: puts and deletes files from any node, also while the leader changes. Not for programs.
 *
 * <p><b>Place in the flow:</b> before the log. {@link io.filereplication.write.Writer} writes changes into log entries and reads their
 * results from this node's manifest.
 *
 * <p><b>Invariant:</b> a change takes effect once or not at all. Within a timeout, the caller learns that the change took effect, was
 * rejected, or has no known outcome yet.
 */
@NullMarked
package io.filereplication.write;

import org.jspecify.annotations.NullMarked;
