/** Makes, checks and prunes backups, and brings files back from a backup or from the trash: {@code backup} and {@code restore}. */
@NullMarked
package io.filereplication.cli.backup;

import org.jspecify.annotations.NullMarked;
