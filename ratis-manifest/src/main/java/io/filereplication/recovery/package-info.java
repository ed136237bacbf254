/**
 * Turns a stopped member into a group of one under a new history, after the quorum was lost for good. {@code Survivor}
 * locks the node's directories, {@code StoredLog} reads the Raft directory, {@code RecoveredManifest} adds what the
 * journal knows, and {@code LogReplacement} writes the result. Only existing formats are written.
 *
 * <p>Changing only the configuration would let former members elect a leader of the same log. Registering the files in
 * a new log would lose their versions.
 *
 * <p><b>Invariant:</b> a node starts either with its old log or with the new one, and the old log is never deleted.
 */
@io.filereplication.Internal
@org.jspecify.annotations.NullMarked
package io.filereplication.recovery;
