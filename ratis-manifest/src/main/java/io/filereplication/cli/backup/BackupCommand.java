package io.filereplication.cli.backup;

import io.filereplication.FilePath;
import io.filereplication.cli.console.Paths;
import io.filereplication.cli.console.Progress;
import io.filereplication.cli.console.Streams;
import io.filereplication.cli.read.ViewTotals;
import io.filereplication.cli.session.ControlCommand;
import io.filereplication.node.backup.Backups;
import io.filereplication.node.control.Amounts;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ControlClient;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.Json;
import io.filereplication.node.control.proto.ControlProtocol.BackupProto;
import io.filereplication.node.control.proto.ControlProtocol.DoneProto;
import io.filereplication.node.control.proto.ControlProtocol.RequestProto;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "backup",
        description = {
            "Writes all files of one log index, with their attributes and times, into a new directory below DIRECTORY, such as "
                    + "2026-12-24T18-59-53Z. 'fr restore --from' brings them back.",
            "On the same mount as the node's files, a backup consists of hard links and needs no space. On another mount, only the files that the"
                    + " previous backup lacks are copied, and an interrupted backup is continued. Every file is hashed. The files of a backup are read-only.",
            "--list, --check and --prune write no backup, and need no node.",
            "--list and --check exit with 8 if they find damage.",
            "The node writes the backup, so it must see DIRECTORY at the same path, and only its user can"
                    + " read the result. Without --local, a backup needs a leader, and fails while a file is"
                    + " unavailable. If '--list --json' shows no log_index, the backup may mix several states of the"
                    + " group.",
            "A backup lists its files in .filereplication/files, and its name ends with .unfinished until"
                    + " it is complete. It may have 100,000,000 files, and DIRECTORY may have 100,000 backups."
        })
public final class BackupCommand extends ControlCommand {
    /** The subcommands that users know from other programs, with the options that do the same. */
    private static final Map<String, String> GUESSES = Map.of(
            "list", "--list",
            "ls", "--list",
            "snapshots", "--list",
            "check", "--check",
            "verify", "--check",
            "prune", "--prune --keep N",
            "forget", "--prune --keep N");

    @Parameters(
            index = "0",
            paramLabel = "DIRECTORY",
            description = "The directory that contains the backups. The node's user must be able to write to it.")
    private Path directory = Path.of("");

    /** Always a mistake. They are parsed to name the option that the user means. */
    @Parameters(index = "1..*", hidden = true)
    private List<String> surplus = new ArrayList<>();

    @Option(
            names = "--wait",
            paramLabel = "DURATION",
            defaultValue = "60s",
            description = "How long to wait until the node has all files; default: ${DEFAULT-VALUE}.")
    private Duration wait = Duration.ofSeconds(60);

    @Option(
            names = "--local",
            description =
                    "Works without a quorum, so the backup may be out of date. If the node still lacks files after --wait,"
                            + " or has had no leader since it started, the backup contains the files that the node has.")
    private boolean local;

    @Option(
            names = "--prefix",
            paramLabel = "PREFIX",
            description =
                    "Saves only the files whose paths begin with PREFIX, such as 'sales/'. With --prune, deletes only backups of this prefix; '' selects the full backups.")
    private @Nullable String givenPrefix;

    @Option(
            names = "--keep",
            paramLabel = "N",
            description =
                    "After the backup, deletes all but the newest N backups of the same cluster and prefix. The newest intact backup that has files always stays.")
    private @Nullable Integer keep;

    @Option(names = "--prune", description = "Only deletes old backups, and keeps N of each cluster and prefix.")
    private boolean prune;

    @Option(names = "--dry-run", description = "With --prune, only lists the backups that would be deleted.")
    private boolean dryRun;

    @Option(names = "--list", description = "Lists the backups in DIRECTORY, oldest first.")
    private boolean list;

    @Option(names = "--check", description = "Hashes every file of the backup DIRECTORY, or of all backups in it.")
    private boolean check;

    public BackupCommand(Streams streams) {
        super(streams);
    }

    @Override
    public Integer call() throws CommandFailure, IOException, InterruptedException {
        requireOneTask();
        Path backups = directory.toAbsolutePath().normalize();
        StoredBackups stored = new StoredBackups(backups, this);
        if (list) {
            return stored.list();
        }
        if (check) {
            return stored.check();
        }
        if (keep != null && "".equals(givenPrefix)) {
            streams.notice("--prefix is empty, perhaps because a variable is unset: "
                    + (prune ? "--prune" : "this is a backup of all files, and --keep")
                    + " prunes the backups of all files");
        }
        Path written = prune ? null : write(backups);
        return keep == null ? ExitCode.OK.number() : stored.prune(keep, givenPrefix, written, dryRun);
    }

    private String prefix() {
        return givenPrefix == null ? "" : givenPrefix;
    }

    private void requireOneTask() throws CommandFailure {
        long tasks = Stream.of(list, check, prune).filter(isGiven -> isGiven).count();
        String mistake = null;
        if (!surplus.isEmpty()) {
            String meant = GUESSES.getOrDefault(directory.toString(), GUESSES.get(surplus.get(0)));
            mistake = meant != null
                    ? "'fr backup' has no subcommands: write 'fr backup DIRECTORY " + meant + "'"
                    : "'" + Paths.printable(surplus.get(0))
                            + "' is one argument too many: name only the directory of all backups."
                            + " --prefix chooses files, and 'fr restore --from' restores them";
        } else if (tasks > 1) {
            mistake = "Give only one of --list, --check and --prune";
        } else if (tasks == 1 && (local || (!prune && !prefix().isEmpty()))) {
            mistake = local
                    ? "--local is for a new backup: leave it out"
                    : "--prefix is for a new backup and for --prune: leave it out";
        } else if (keep != null && (list || check)) {
            mistake = "--keep deletes backups, which --list and --check never do: leave it out";
        } else if (keep != null && keep < 1) {
            mistake = "--keep is " + keep + ": give at least 1";
        } else if (prune && keep == null) {
            mistake = "--prune needs the number of backups to keep: add --keep N";
        } else if (dryRun && !prune) {
            mistake = "--dry-run is for pruning: add --prune --keep N";
        } else if (prefix().getBytes(StandardCharsets.UTF_8).length > FilePath.MAX_BYTES) {
            mistake = "--prefix is longer than the " + FilePath.MAX_BYTES + " bytes of a path: give a shorter one";
        }
        if (mistake != null) {
            throw ExitCode.USAGE.because(mistake);
        }
    }

    /** Backups are named by the second, so one that follows another at once waits for the next second. */
    private String freeName(Path backups) throws InterruptedException {
        Instant now = Instant.now();
        if (Files.exists(backups.resolve(Backups.name(now, prefix())))) {
            Instant next = now.truncatedTo(ChronoUnit.SECONDS).plusSeconds(1);
            Thread.sleep(Duration.between(now, next).toMillis());
            return Backups.name(next, prefix());
        }
        return Backups.name(now, prefix());
    }

    private Path write(Path backups) throws CommandFailure, InterruptedException {
        if (Backups.single(backups) != null) {
            throw ExitCode.USAGE.because(
                    backups + " is a backup itself: name the directory of all backups, or add --check");
        }
        String meant = GUESSES.get(directory.toString());
        if (meant != null) {
            // No failure, because a script may use such a name.
            streams.notice("'" + directory + "' is taken for the directory of a new backup, " + backups
                    + ". You may mean 'fr backup DIRECTORY " + meant + "'. If not, write ./" + directory);
        }
        String name = freeName(backups);
        Map<String, Long> totals;
        try (ControlClient client = node.connectToWrite(backups);
                Progress progress = output.progress(streams)) {
            DoneProto done = client.run(
                    RequestProto.newBuilder()
                            .setBackup(BackupProto.newBuilder()
                                    .setDirectory(backups.toString())
                                    .setName(name)
                                    .setPrefix(prefix())
                                    .setLocal(local)
                                    .setWaitMillis(wait.toMillis())),
                    reply -> progress.show(reply, streams));
            totals = done.getTotalsMap();
        }
        long files = totals.getOrDefault("files", 0L);
        long bytes = totals.getOrDefault("bytes", 0L);
        long copied = totals.getOrDefault("copied_bytes", 0L);
        ViewTotals view = ViewTotals.of(totals);
        if (local) {
            streams.notice("This backup may be behind: it has this node's state, which no quorum has confirmed."
                    + (view.hasIndex()
                            ? ""
                            : " It has the node's published files, which may come from different log indexes."));
        }
        Json json = Json.of("directory", backups.resolve(name).toString())
                .put("files", files)
                .put("bytes", bytes)
                .put("copied_bytes", copied)
                .put("prefix", prefix());
        view.addTo(json).put("may_be_behind", local);
        reportChange(
                json,
                backups.resolve(name) + " has " + Amounts.files(files) + " of " + Amounts.size(bytes) + ", "
                        + Amounts.size(copied) + " of them copied" + view.text());
        streams.requireWritten();
        return backups.resolve(name);
    }
}
