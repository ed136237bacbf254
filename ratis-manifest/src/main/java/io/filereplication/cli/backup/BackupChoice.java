package io.filereplication.cli.backup;

import io.filereplication.node.backup.Backup;
import io.filereplication.node.backup.Backups;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * The backup that {@code restore --from} takes: the named one, or the newest one in the named directory that covers the
 * paths. If the newest one is doubtful and there is another, the user must choose.
 *
 * @param ofOtherClusters the directory's backups of other clusters than that of {@code backup}, the oldest first
 */
record BackupChoice(Backup backup, List<Backup> ofOtherClusters) {
    /** @param paths files and directories; none for all files, which only a backup without a prefix covers */
    static BackupChoice of(Path from, Collection<String> paths, Instant now) throws CommandFailure, IOException {
        Backup named = Backups.single(from);
        if (named != null) {
            return new BackupChoice(named, List.of());
        }
        TreeMap<Path, CommandFailure> unreadable = new TreeMap<>();
        List<Backup> all = Backups.all(from, unreadable::put);
        List<Backup> covering = all.stream()
                .filter(backup -> paths.isEmpty()
                        ? backup.prefix().isEmpty()
                        : paths.stream().allMatch(path -> path.startsWith(backup.prefix())))
                .toList();
        Backup newest = newest(covering, backup -> true);
        for (Map.Entry<Path, CommandFailure> each : unreadable.descendingMap().entrySet()) {
            boolean mayCover = !paths.isEmpty() || !Backups.isOfPrefix(each.getKey());
            if (mayCover && (newest == null || each.getKey().compareTo(newest.directory()) > 0)) {
                throw each.getValue();
            }
        }
        if (newest == null) {
            throw all.isEmpty() ? StoredBackups.none(from) : onlyPrefixes(from, all.get(all.size() - 1));
        }
        Predicate<Backup> isPlausible = backup -> backup.files() > 0 && !backup.isFromFuture(now);
        Backup other = newest(covering, isPlausible);
        if (other == null) {
            other = newest(covering, backup -> backup.files() > 0);
        }
        if (other != null && !other.equals(newest)) {
            throw ExitCode.USAGE.because("The newest backup, " + newest.directory() + ", is "
                    + (newest.files() == 0 ? "empty" : "from the future") + ", and " + other.directory()
                    + " has "
                    + StoredBackups.describe(other, now) + ". Nothing was done: name one of them with --from");
        }
        return new BackupChoice(
                newest,
                covering.stream()
                        .filter(backup -> backup.files() > 0
                                && !backup.history().isEmpty()
                                && !newest.history().isEmpty()
                                && !backup.history().equals(newest.history()))
                        .toList());
    }

    /** Fails if the choice has passed over a backup of the cluster that is restored, which has this history. */
    void requireNoOwnBackupLoses(String history, Instant now) throws CommandFailure {
        Backup own = newest(ofOtherClusters, other -> other.history().equals(history));
        if (own != null) {
            throw ExitCode.USAGE.because("The newest backup, " + backup.directory() + ", is of another cluster, and "
                    + own.directory() + " is of this one: " + StoredBackups.describe(own, now)
                    + ". Nothing was done: name one of them with --from");
        }
    }

    private static @Nullable Backup newest(List<Backup> backups, Predicate<Backup> condition) {
        return backups.stream()
                .filter(condition)
                .reduce((older, newer) -> newer)
                .orElse(null);
    }

    private static CommandFailure onlyPrefixes(Path from, Backup newest) {
        return ExitCode.USAGE.because(
                from + " has only backups of a prefix, such as '" + newest.prefix() + "' in " + newest.directory()
                        + ". Nothing was done: name one of them with --from, or give only paths below its prefix");
    }
}
