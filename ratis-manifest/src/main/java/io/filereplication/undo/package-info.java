/**
 * Records which files the log has deleted, replaced, moved or given other attributes, and when this node applied each
 * change. {@code fr restore} chooses its versions by these records.
 *
 * <p><b>Place in the flow:</b> listens to the manifest, and knows neither the store nor the trash. Read
 * {@link io.filereplication.undo.RemovalRecords} first.
 *
 * <p><b>Invariant:</b> the records lack no change since their beginning. After a gap, they are deleted and begin again.
 */
@io.filereplication.Internal
@org.jspecify.annotations.NullMarked
package io.filereplication.undo;
