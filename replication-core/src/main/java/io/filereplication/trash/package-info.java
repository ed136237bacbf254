/**
 * The deleted and replaced files that a user can still restore, in directories with a list each.
 *
 * <p><b>Place in the flow:</b> {@code store} brings a removed file here when no log entry can need it any more, and
 * takes it back for a restore. This package knows neither the log nor the published files. Read
 * {@link io.filereplication.trash.Trash} first.
 *
 * <p><b>Invariant:</b> a list is durable before its first file arrives, and is never changed.
 */
@io.filereplication.Internal
@org.jspecify.annotations.NullMarked
package io.filereplication.trash;
