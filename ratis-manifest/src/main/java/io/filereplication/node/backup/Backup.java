package io.filereplication.node.backup;

import io.filereplication.FileEntry;
import io.filereplication.node.control.CommandFailure;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import org.jspecify.annotations.Nullable;

/**
 * A directory with the files of one log index under their paths, and the {@link BackupList} of their entries. The
 * record has the first line of that list.
 *
 * <p>The files are plain, so any tool can read them, and the next backup can share them through hard links. Files that
 * are named by their digest would be useless without this program.
 *
 * @param prefix the backup has only paths that begin with it; empty for all
 * @param logIndex negative in the backups of older builds, and in a local backup that is not the manifest at one index
 * @param excluded the number of files that the node has left out; negative in the backups of older builds
 * @param history identifies the cluster; empty if unknown
 */
public record Backup(
        Path directory, String prefix, long files, long bytes, long logIndex, long excluded, String history) {
    /** The clocks of two machines may differ by this much before a backup counts as one from the future. */
    private static final Duration CLOCK_TOLERANCE = Duration.ofMinutes(5);

    /**
     * The time in the name. Null for a copy with another name. File times are not used, because a copy may have lost
     * them.
     */
    public @Nullable Instant time() {
        return Backups.time(directory);
    }

    public boolean isFromFuture(Instant now) {
        Instant time = time();
        return time != null && time.isAfter(now.plus(CLOCK_TOLERANCE));
    }

    /** Returns true if the backup is known to have every file that was registered below its prefix. */
    public boolean hasEveryFile() {
        return excluded == 0 && logIndex >= 0;
    }

    /**
     * Returns true if {@code path} begins with {@code prefix} but has another name, as {@code shop-archive/a} for
     * {@code shop}.
     */
    public static boolean isBeside(String prefix, String path) {
        return !prefix.isEmpty() && !prefix.endsWith("/") && !(path + "/").startsWith(prefix + "/");
    }

    public Path file(FileEntry entry) {
        return directory.resolve(entry.path().value());
    }

    /** Begins to read the entries. The caller closes the result. */
    public BackupList entries() throws IOException, CommandFailure {
        return BackupList.open(directory);
    }
}
