/**
 * Makes, checks and prunes backups, and brings files back from a backup or from the trash: {@code backup} and
 * {@code restore}.
 */
@org.jspecify.annotations.NullMarked
package io.filereplication.cli.backup;
