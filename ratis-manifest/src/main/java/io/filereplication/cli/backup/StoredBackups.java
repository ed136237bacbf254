package io.filereplication.cli.backup;

import io.filereplication.FileEntry;
import io.filereplication.cli.console.Paths;
import io.filereplication.cli.console.Progress;
import io.filereplication.cli.console.Streams;
import io.filereplication.cli.session.ControlCommand;
import io.filereplication.log.Reasons;
import io.filereplication.node.backup.Backup;
import io.filereplication.node.backup.BackupCheck;
import io.filereplication.node.backup.Backups;
import io.filereplication.node.backup.Pruning;
import io.filereplication.node.control.Amounts;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.Json;
import java.io.IOException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Objects;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Lists, checks and prunes the backups in a directory, without a node. Only pruning writes there. Each method returns
 * the exit code.
 */
final class StoredBackups {
    private static final int MIN_AGE_IN_DAYS = 2;
    private static final int CLUSTER_CHARS = 8;

    private final Path directory;
    private final Streams streams;
    private final ControlCommand command;
    private boolean hasFault;
    private long hashedBytes;

    StoredBackups(Path directory, ControlCommand command) {
        this.directory = directory;
        this.streams = command.streams;
        this.command = command;
    }

    /** For example "3 files of 1.5 MiB below 'sales/', 2h 5m old". */
    static String describe(Backup backup, Instant now) {
        return Amounts.files(backup.files()) + " of " + Amounts.size(backup.bytes())
                + (backup.prefix().isEmpty() ? "" : " below '" + Paths.printable(backup.prefix()) + "'")
                + (backup.excluded() > 0 ? ", without " + backup.excluded() + " that the node left out" : "")
                + ", " + age(backup, now);
    }

    private static String age(Backup backup, Instant now) {
        Instant time = backup.time();
        if (time == null) {
            return "of unknown age";
        }
        if (backup.isFromFuture(now)) {
            return "from the future";
        }
        Duration age = Duration.between(time, now);
        return (age.toDays() >= MIN_AGE_IN_DAYS ? age.toDays() + " days" : Amounts.millis(Math.max(0, age.toMillis())))
                + " old";
    }

    static CommandFailure none(Path directory) {
        return ExitCode.USAGE.because("There is no backup in " + directory + ": name another directory");
    }

    private List<Backup> find() throws CommandFailure, IOException {
        Backup single = Backups.single(directory);
        if (single != null) {
            return List.of(single);
        }
        for (Path unfinished : Backups.named(directory, Backups.State.UNFINISHED)) {
            streams.notice(unfinished + " is being written, or was interrupted: the next backup continues it");
        }
        return Backups.all(directory, (backup, failure) -> fault(failure));
    }

    private void fault(CommandFailure failure) {
        hasFault = true;
        streams.notice(failure.getMessage());
    }

    int list() throws CommandFailure, IOException {
        if (!Files.isDirectory(directory)) {
            throw none(directory);
        }
        Instant now = Instant.now();
        List<Backup> all = find();
        if (all.isEmpty() && !hasFault) {
            streams.notice("There is no backup in " + directory);
        }
        boolean hasSeveralClusters =
                all.stream().map(Backup::history).distinct().count() > 1;
        for (Backup backup : all) {
            String cluster = backup.history().isEmpty()
                    ? "unknown"
                    : Paths.printable(("%." + CLUSTER_CHARS + "s").formatted(backup.history()));
            command.report(
                    json(backup),
                    backup.directory().getFileName() + "  " + describe(backup, now)
                            + (hasSeveralClusters ? ", cluster " + cluster : ""));
        }
        return end();
    }

    int check() throws CommandFailure, IOException {
        List<Backup> all = find();
        if (all.isEmpty() && !hasFault) {
            throw none(directory);
        }
        try (Progress progress = command.output.progress(streams)) {
            BackupCheck check =
                    checker(progress, all.stream().mapToLong(Backup::bytes).sum());
            for (Backup backup : all) {
                check(backup, check);
            }
        }
        return end();
    }

    private void check(Backup backup, BackupCheck check) throws IOException {
        Json json = json(backup);
        String result;
        try {
            long faults = check.check(backup, (entry, found) -> print(backup, entry, found));
            hasFault |= faults > 0;
            json.put("intact", faults == 0).put("faulty_files", faults);
            result = faults == 0
                    ? " is intact: " + describe(backup, Instant.now())
                    : " is damaged: " + faults + " of " + Amounts.files(backup.files()) + " cannot be restored";
        } catch (CommandFailure e) {
            fault(e);
            json.put("intact", false);
            result = " is damaged: its list cannot be used";
        }
        command.report(json, backup.directory() + result);
    }

    private void print(Backup backup, FileEntry entry, BackupCheck.Found found) {
        Json json = Json.of("directory", backup.directory().toString())
                .put("path", entry.path().value())
                .put("outcome", found.toString());
        command.report(json, entry.path() + " is " + found + " in " + backup.directory());
    }

    private BackupCheck checker(Progress progress, long totalBytes) {
        return new BackupCheck(bytes -> {
            hashedBytes += bytes;
            progress.show("checking", hashedBytes, totalBytes, true);
        });
    }

    /** See {@link Pruning} for the arguments. */
    int prune(int keep, @Nullable String prefix, @Nullable Path written, boolean isDryRun)
            throws CommandFailure, IOException {
        if (Backups.single(directory) != null) {
            throw ExitCode.USAGE.because(directory + " is a backup itself: name the directory of all backups");
        }
        if (Backups.named(directory, Backups.State.COMPLETE).isEmpty()) {
            throw none(directory);
        }
        Consumer<Backup> report = isDryRun
                ? backup -> command.report(json(backup).put("pruned", false), backup.directory() + " would be pruned")
                : backup -> command.reportChange(json(backup).put("pruned", true), backup.directory() + " is pruned");
        try (Progress progress = command.output.progress(streams)) {
            hasFault = !new Pruning(directory, keep, prefix, checker(progress, 0), report, streams::notice)
                    .run(Instant.now(), written, isDryRun);
        } catch (FileSystemException e) {
            throw ExitCode.FAILED.because(
                    "The backups in " + directory + " cannot be pruned: " + Reasons.of(e)
                            + ". Make the directory writable for this user, and run the command again",
                    e);
        }
        return end();
    }

    private static Json json(Backup backup) {
        return Json.of("directory", backup.directory().toString())
                .put("time", Objects.toString(backup.time(), null))
                .put("files", backup.files())
                .put("bytes", backup.bytes())
                .put("prefix", backup.prefix())
                .putIf(backup.logIndex() >= 0, "log_index", backup.logIndex())
                .putIf(backup.excluded() >= 0, "excluded", backup.excluded())
                .put("history", backup.history());
    }

    private int end() throws CommandFailure {
        streams.requireWritten();
        return (hasFault ? ExitCode.NOT_WELL : ExitCode.OK).number();
    }
}
