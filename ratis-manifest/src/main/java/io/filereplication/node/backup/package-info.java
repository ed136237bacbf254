/**
 * Writes, reads, checks and prunes backups. A backup is a directory with the files of one log index, and the list of
 * their entries.
 *
 * <p><b>Invariant:</b> a directory has the name of a backup only while it is complete and durable, and each of its
 * files was hashed before it got that name.
 */
@org.jspecify.annotations.NullMarked
package io.filereplication.node.backup;
