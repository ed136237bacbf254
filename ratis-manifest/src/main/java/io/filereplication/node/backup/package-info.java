/**
 * Writes and reads backups: a directory with the files of one log index, and the list of their entries.
 *
 * <p><b>Invariant:</b> a backup gets its name only when it is complete and durable.
 */
@NullMarked
package io.filereplication.node.backup;

import org.jspecify.annotations.NullMarked;
