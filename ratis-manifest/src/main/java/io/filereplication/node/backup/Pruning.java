package io.filereplication.node.backup;

import io.filereplication.FileEntry;
import io.filereplication.disk.DirectoryLock;
import io.filereplication.disk.DurableFiles;
import io.filereplication.disk.Trees;
import io.filereplication.node.backup.Backups.State;
import io.filereplication.node.control.CommandFailure;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Deletes all but the newest backups of each series. A series has one cluster and one prefix, so the backups of a new,
 * empty cluster or of a prefix never displace a backup of all files. A new backup prunes only its own series, because
 * other jobs may keep other numbers. The newest backup of a series that has files and is intact always stays.
 *
 * <p>A backup loses its name before its first file, so an interrupted pruning leaves no incomplete backup. Used once,
 * by one thread.
 */
public final class Pruning {

    /** A backup that lacks files does not replace one that has them all. */
    private record Series(String history, String prefix, boolean hasEveryFile) {
        static Series of(Backup backup) {
            return new Series(backup.history(), backup.prefix(), backup.hasEveryFile());
        }
    }

    private final Path backups;
    private final int keep;
    private final @Nullable String prefix;
    private final BackupCheck check;
    private final Consumer<Backup> onDeleted;
    private final Consumer<String> notices;
    private boolean hasFoundDamage;

    /**
     * @param keep at least 1
     * @param prefix only the series with exactly this prefix are pruned; null for all
     * @param notices hears of each backup that stays beyond the number, or is damaged
     */
    public Pruning(
            Path backups,
            int keep,
            @Nullable String prefix,
            BackupCheck check,
            Consumer<Backup> onDeleted,
            Consumer<String> notices) {
        if (keep < 1) {
            throw new IllegalArgumentException("Pruning cannot keep " + keep + " backups");
        }
        this.backups = backups;
        this.keep = keep;
        this.prefix = prefix;
        this.check = check;
        this.onDeleted = onDeleted;
        this.notices = notices;
    }

    /**
     * Prunes, and returns false if it has met a damaged backup.
     *
     * @param written the backup that was just written, or null. Only its series is pruned
     */
    @SuppressWarnings("try")
    public boolean run(Instant now, @Nullable Path written, boolean isDryRun) throws IOException, CommandFailure {
        if (isDryRun) {
            surplus(now, written).forEach(onDeleted);
            return !hasFoundDamage;
        }
        try (DirectoryLock lock = Backups.lock(backups)) {
            for (Path interrupted : Backups.named(backups, State.DELETING)) {
                Trees.delete(interrupted);
            }
            for (Backup backup : surplus(now, written)) {
                Path deleting = State.DELETING.of(backup.directory());
                DurableFiles.LOCAL.move(backup.directory(), deleting);
                Trees.delete(deleting);
                onDeleted.accept(backup);
            }
        }
        return !hasFoundDamage;
    }

    private List<Backup> surplus(Instant now, @Nullable Path written) throws IOException, CommandFailure {
        Map<Series, List<Backup>> all = new LinkedHashMap<>();
        List<Backup> found = Backups.all(backups, this::damaged);
        Optional<Series> own = found.stream()
                .filter(backup -> backup.directory().equals(written))
                .map(Series::of)
                .findAny();
        for (Backup backup : found) {
            if ((prefix != null && !prefix.equals(backup.prefix()))
                    || (written != null && !own.equals(Optional.of(Series.of(backup))))) {
                continue;
            }
            if (backup.isFromFuture(now)) {
                notices.accept(backup.directory()
                        + " stays and does not count, because it is from the future: check the clock");
            } else if (!Files.isSymbolicLink(backup.directory())) {
                all.computeIfAbsent(Series.of(backup), series -> new ArrayList<>())
                        .add(backup);
            }
        }
        List<Backup> surplus = new ArrayList<>();
        for (List<Backup> series : all.values()) {
            if (series.size() <= keep) {
                continue;
            }
            Backup good = newestGood(series, written);
            if (good == null && series.stream().anyMatch(backup -> backup.files() > 0)) {
                notices.accept(series.size() + " backups stay, because none of them has files and is intact");
                continue;
            }
            for (Backup backup : series.subList(0, series.size() - keep)) {
                if (backup.equals(good)) {
                    notices.accept(backup.directory() + " stays, because the newer backups are empty or damaged");
                } else if (!backup.directory().equals(written) && hasOnlyItsFiles(backup)) {
                    surplus.add(backup);
                }
            }
        }
        return surplus;
    }

    private @Nullable Backup newestGood(List<Backup> series, @Nullable Path written) throws IOException {
        for (int i = series.size() - 1; i >= 0; i--) {
            Backup backup = series.get(i);
            // A node with an older build writes no digest, and has not hashed the files.
            boolean isHashed = backup.directory().equals(written)
                    && isThere(backup.directory().resolve(BackupList.DIGEST));
            if (backup.files() > 0 && (isHashed || isIntact(backup))) {
                return backup;
            }
        }
        return null;
    }

    private boolean isIntact(Backup backup) throws IOException {
        try {
            long faults = check.check(backup, (entry, found) -> {});
            if (faults > 0) {
                hasFoundDamage = true;
                notices.accept(backup.directory() + " is damaged: 'fr backup --check' names the files");
            }
            return faults == 0;
        } catch (CommandFailure e) {
            damaged(backup.directory(), e);
            return false;
        }
    }

    /** Returns false if somebody has put other files into the backup, or if its list cannot tell. */
    private boolean hasOnlyItsFiles(Backup backup) throws IOException {
        long own = isThere(backup.directory().resolve(BackupList.DIGEST)) ? 2 : 1;
        try (BackupList list = backup.entries()) {
            for (FileEntry entry = list.next(); entry != null; entry = list.next()) {
                own += isThere(backup.file(entry)) ? 1 : 0;
            }
        } catch (CommandFailure e) {
            damaged(backup.directory(), e);
            return false;
        }
        AtomicLong all = new AtomicLong();
        Trees.walk(backup.directory(), file -> all.incrementAndGet(), directory -> {});
        if (all.get() != own) {
            notices.accept(
                    backup.directory()
                            + " stays, because it contains files that its list does not name: move them away, or delete it yourself");
        }
        return all.get() == own;
    }

    private static boolean isThere(Path file) {
        return Files.isRegularFile(file, LinkOption.NOFOLLOW_LINKS);
    }

    private void damaged(Path backup, CommandFailure failure) {
        hasFoundDamage = true;
        notices.accept(failure.getMessage() + ". " + backup.getFileName() + " is not pruned");
    }
}
