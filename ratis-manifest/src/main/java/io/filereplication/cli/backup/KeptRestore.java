package io.filereplication.cli.backup;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.cli.change.Commit;
import io.filereplication.cli.change.Operation;
import io.filereplication.cli.change.Parts;
import io.filereplication.cli.console.Paths;
import io.filereplication.cli.console.Progress;
import io.filereplication.cli.console.Streams;
import io.filereplication.cli.session.RegisteredFiles;
import io.filereplication.manifest.Change;
import io.filereplication.node.control.Amounts;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.PathOutcome;
import io.filereplication.node.control.proto.ControlProtocol.RequestProto;
import io.filereplication.node.control.proto.ControlProtocol.VersionsProto;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.Comparator;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.LongSummaryStatistics;
import java.util.Set;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;

/** Executes {@code restore PATH}: chooses among the deleted and replaced versions that the node keeps, and registers them again. Used once. */
final class KeptRestore {
    /** Deletes that are further apart are separate events, such as a compaction and a mistake. Undoing both would show rows twice. */
    private static final Duration ONE_EVENT = Duration.ofMinutes(10);

    private final RestoreCommand command;
    private final Streams streams;
    private final RestoredPaths paths;
    private final Instant now;
    /** Paths whose last version this node still shows, so that it is not among the kept ones. */
    private final Set<FilePath> outdated = new HashSet<>();
    /** The times at which the chosen files of directories lost their paths, in milliseconds. */
    private final LongSummaryStatistics times = new LongSummaryStatistics();

    private final Set<String> unrestored;
    private long replacedStay;

    KeptRestore(RestoreCommand command, RestoredPaths paths, Instant now) throws CommandFailure {
        this.command = command;
        this.streams = command.streams;
        this.paths = paths;
        this.now = now;
        this.unrestored = new LinkedHashSet<>(paths.named);
        if (paths.named.size() > Change.MAX_OPERATIONS) {
            throw ExitCode.USAGE.because(paths.named.size() + " paths are more than the limit of "
                    + Change.MAX_OPERATIONS + ": name their directory, with a '/' at its end");
        }
        if (command.version != null && (paths.named.size() > 1 || hasDirectory())) {
            throw ExitCode.USAGE.because("--from-version selects a version of one file: name only that file");
        }
    }

    private boolean hasDirectory() {
        return paths.named.stream().anyMatch(RestoredPaths::isDirectory);
    }

    int run(Commit commit) throws CommandFailure, IOException {
        try (Parts parts = Parts.inSafeOrder()) {
            if (!choose(parts)) {
                return runOnOlderNode(commit);
            }
            requireOneEvent();
            requireUnregistered();
            int code = command.dryRun ? Commit.preview(parts, command) : commit.runAll(parts, command);
            report();
            return unrestored.isEmpty() && outdated.isEmpty() ? code : ExitCode.NOT_FOUND.number();
        }
    }

    private int runOnOlderNode(Commit commit) throws CommandFailure, IOException {
        if (hasDirectory() || command.version != null || command.since != null || command.dryRun) {
            throw ExitCode.USAGE.because(
                    "The node has an older release, which restores only deleted files: name each file, and give no options");
        }
        for (String path : paths.named) {
            commit.add(Operation.restoreDeleted(Paths.file(path), command.replace));
        }
        return commit.run(command);
    }

    /** Returns false if the node has an older build. */
    private boolean choose(Parts parts) throws CommandFailure, IOException {
        VersionsProto.Builder request = VersionsProto.newBuilder().addAllRestored(paths.outermost());
        KeptVersions versions = new KeptVersions(ofPath -> choose(ofPath, parts));
        var done = command.node.runIfKnown(RequestProto.newBuilder().setVersions(request), reply -> {
            if (reply.hasFinding()) {
                outdated.add(Operation.path(reply.getFinding().getPath()));
            } else if (reply.hasDeleted()) {
                versions.accept(reply);
            } else {
                Progress.NONE.show(reply, streams);
            }
        });
        versions.end();
        return done != null;
    }

    private void choose(List<KeptVersions.Version> ofPath, Parts parts) throws CommandFailure, IOException {
        FilePath path = ofPath.get(0).entry().path();
        KeptVersions.Version chosen = ofPath.stream()
                .filter(this::isWanted)
                .max(Comparator.comparing(KeptVersions.Version::at)
                        .thenComparing(version -> version.entry().contentLsn()))
                .orElse(null);
        if (!paths.match(path) || chosen == null || outdated.contains(path)) {
            return;
        }
        boolean isNamed = paths.named.contains(path.value());
        FileEntry present = chosen.present();
        if (present != null && !command.replace) {
            if (isNamed) {
                throw registered(present, "add --replace");
            }
            replacedStay++;
            return;
        }
        if (!isNamed) {
            times.accept(chosen.at().toEpochMilli());
        }
        for (FilePath above = path.parent(); above != null; above = above.parent()) {
            unrestored.remove(above.value() + "/");
        }
        unrestored.remove(path.value());
        if (command.dryRun) {
            command.printPlan(path, present == null ? "restored" : "replaced");
        }
        parts.add(Operation.restoreKept(chosen.entry(), present));
    }

    private boolean isWanted(KeptVersions.Version version) {
        return (command.version == null
                        || version.entry().contentLsn().toString().equals(command.version))
                && (command.since == null || !version.at().isBefore(now.minus(command.since)));
    }

    private void requireOneEvent() throws CommandFailure {
        if (command.since == null && times.getCount() > 1 && times.getMax() - times.getMin() > ONE_EVENT.toMillis()) {
            throw ExitCode.REFUSED.because("These " + times.getCount() + " files were deleted or replaced between "
                    + Amounts.millis(Math.max(0, now.toEpochMilli() - times.getMin())) + " and "
                    + Amounts.millis(Math.max(0, now.toEpochMilli() - times.getMax()))
                    + " ago, and some of these changes may have been intended. Nothing was done: see 'restore --list', and say how far"
                    + " to go back, for example with --since 30m");
        }
    }

    private void requireUnregistered() throws CommandFailure, IOException {
        for (String path : unrestored) {
            if (RestoredPaths.isDirectory(path) || command.version != null || outdated.contains(Paths.file(path))) {
                continue;
            }
            try (RegisteredFiles files = command.registeredFiles()) {
                files.list(path, null, 1, page -> {
                    if (page.get(0).path().value().equals(path)) {
                        throw registered(
                                page.get(0), "this node keeps no earlier version, so try another node or a backup");
                    }
                });
            }
        }
    }

    private static CommandFailure registered(FileEntry present, String wayOut) {
        return ExitCode.REFUSED.because(present.path() + " is registered at log position " + present.lsn()
                + ". Nothing was done: " + wayOut + ", or leave out this path");
    }

    private void report() throws CommandFailure {
        for (FilePath path : outdated) {
            streams.notice(path
                    + " is not restored, because this node has not finished its last change: try again later,"
                    + " or on another node");
            unrestored.remove(path.value());
        }
        if (replacedStay > 0) {
            streams.notice(Amounts.files(replacedStay)
                    + " with an earlier version " + (replacedStay == 1 ? "stays as it is" : "stay as they are")
                    + ": --replace restores that version");
        }
        for (String path : unrestored) {
            if (command.version != null) {
                streams.notice("This node keeps no version " + command.version + " of " + path
                        + ": 'restore --list' shows the versions that it keeps");
            } else if (paths.lacksSlash(path)) {
                streams.notice(path + " was a directory: write " + path + "/ to restore its files");
            } else {
                Commit.print(ByteString.copyFromUtf8(path), PathOutcome.NOT_KEPT, command);
            }
        }
    }
}
