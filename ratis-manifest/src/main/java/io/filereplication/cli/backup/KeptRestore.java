package io.filereplication.cli.backup;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.cli.change.ChangeSplitter;
import io.filereplication.cli.change.ChangeStep;
import io.filereplication.cli.change.Commit;
import io.filereplication.cli.console.ArgumentCheck;
import io.filereplication.cli.console.Paths;
import io.filereplication.cli.console.Progress;
import io.filereplication.cli.console.Streams;
import io.filereplication.cli.session.RegisteredFiles;
import io.filereplication.manifest.Change;
import io.filereplication.node.control.Amounts;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.PathOutcome;
import io.filereplication.node.control.proto.ControlProtocol.DeletedProto;
import io.filereplication.node.control.proto.ControlProtocol.DoneProto;
import io.filereplication.node.control.proto.ControlProtocol.RequestProto;
import io.filereplication.node.control.proto.ControlProtocol.VersionsProto;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;

/**
 * Executes {@code restore PATH}: chooses among the deleted and replaced versions that the node keeps, and registers
 * them again. Used once.
 */
final class KeptRestore {
    /** Removals that are further apart are undone together only if the user says how far to go back. */
    private static final Duration MAX_UNBOUNDED_SPAN = Duration.ofMinutes(10);

    private final RestoreCommand command;
    private final Streams streams;
    private final RestoredPaths paths;
    private final CompactionWarning warning;
    private final Instant now;
    /** Paths whose last version this node still shows, so that it is not among the kept ones. */
    private final Set<FilePath> outdated = new HashSet<>();

    private final Set<String> unrestored;
    private long replacedStay;

    KeptRestore(RestoreCommand command, RestoredPaths paths, CompactionWarning warning, Instant now)
            throws CommandFailure {
        this.command = command;
        this.streams = command.streams;
        this.paths = paths;
        this.warning = warning;
        this.now = now;
        this.unrestored = new LinkedHashSet<>(paths.named());
        if (paths.named().size() > Change.MAX_OPERATIONS) {
            throw ExitCode.USAGE.because(paths.named().size() + " paths are more than the limit of "
                    + Change.MAX_OPERATIONS + ": name their directory, with a '/' at its end");
        }
        if (command.version != null && (paths.named().size() > 1 || hasDirectory())) {
            throw ExitCode.USAGE.because("--from-version selects a version of one file: name only that file");
        }
    }

    private boolean hasDirectory() {
        return paths.named().stream().anyMatch(RestoredPaths::isDirectory);
    }

    int run(Commit commit) throws CommandFailure, IOException {
        try (ChangeSplitter splitter = ChangeSplitter.inSafeOrder();
                RemovalTimeline removals = new RemovalTimeline()) {
            DoneProto listed = choose(splitter, removals);
            if (listed == null) {
                return runOnOlderNode(removals, commit);
            }
            requireUnregistered();
            checkRemovals(removals, listed, commit);
            int code = command.dryRun ? Commit.preview(splitter, command) : commit.runAll(splitter, command);
            report();
            if (!unrestored.isEmpty() || !outdated.isEmpty()) {
                return ExitCode.NOT_FOUND.number();
            }
            return code == ExitCode.OK.number() ? listed.getCode() : code;
        }
    }

    private int runOnOlderNode(RemovalTimeline removals, Commit commit) throws CommandFailure, IOException {
        if (hasDirectory() || command.selectsVersions() || command.dryRun) {
            throw ExitCode.USAGE.because(
                    "The node has an older release, which restores only deleted files: name each file, and give no options");
        }
        for (String path : paths.named()) {
            commit.add(ChangeStep.restoreDeleted(Paths.file(path), command.replace));
            KeptVersions versions = new KeptVersions(ofPath -> {
                KeptVersions.Version last = ofPath.get(ofPath.size() - 1);
                if (last.entry().path().value().equals(path)) {
                    removals.add(last);
                }
            });
            command.node.run(
                    RequestProto.newBuilder()
                            .setDeleted(DeletedProto.newBuilder().setPrefix(path)),
                    versions);
            versions.end();
        }
        checkRemovals(removals, DoneProto.getDefaultInstance(), commit);
        return commit.run(command);
    }

    /** Returns the node's last reply, or null if the node is too old to list versions. */
    private @Nullable DoneProto choose(ChangeSplitter splitter, RemovalTimeline removals)
            throws CommandFailure, IOException {
        VersionsProto.Builder request = VersionsProto.newBuilder().addAllRestored(paths.outermost());
        KeptVersions versions = new KeptVersions(ofPath -> choose(ofPath, splitter, removals));
        var done = command.node.runIfKnown(RequestProto.newBuilder().setVersions(request), reply -> {
            if (reply.hasFinding()) {
                outdated.add(ChangeStep.path(reply.getFinding().getPath()));
            } else if (reply.hasDeleted()) {
                versions.accept(reply);
            } else {
                Progress.NONE.show(reply, streams);
            }
        });
        versions.end();
        return done;
    }

    private void choose(List<KeptVersions.Version> ofPath, ChangeSplitter splitter, RemovalTimeline removals)
            throws CommandFailure, IOException {
        FilePath path = ofPath.get(0).entry().path();
        KeptVersions.Version chosen = ofPath.stream()
                .filter(this::isWanted)
                .max(Comparator.comparing(KeptVersions.Version::at)
                        .thenComparing(version -> version.entry().contentLsn()))
                .orElse(null);
        if (!paths.match(path) || chosen == null || outdated.contains(path)) {
            return;
        }
        boolean isNamed = paths.named().contains(path.value());
        FileEntry present = chosen.present();
        if (present != null && !command.replace) {
            if (isNamed) {
                throw registered(present, "add --replace");
            }
            replacedStay++;
            return;
        }
        removals.add(chosen);
        if (present != null) {
            warning.ignore(present);
        }
        for (FilePath above = path.parent(); above != null; above = above.parent()) {
            unrestored.remove(above.value() + "/");
        }
        unrestored.remove(path.value());
        if (command.dryRun) {
            command.printPlan(path, present == null ? "restored" : "replaced");
        }
        splitter.add(ChangeStep.restoreKept(chosen.entry(), present));
    }

    private boolean isWanted(KeptVersions.Version version) {
        return (command.version == null
                        || version.entry().contentLsn().toString().equals(command.version))
                && (command.since == null || !version.at().isBefore(now.minus(command.since)))
                && (command.removedFrom == null || !version.at().isBefore(command.removedFrom))
                && (command.removedUntil == null || !version.at().isAfter(command.removedUntil));
    }

    private void checkRemovals(RemovalTimeline removals, DoneProto listed, Commit commit)
            throws CommandFailure, IOException {
        RemovalTimeline.Span span = removals.span(listed, path -> !paths.named().contains(path.value()));
        if (span != null && command.since == null && command.removedFrom == null) {
            requireShort(span, commit);
        }
        String wayOut = "'fr restore --list' shows each removal, and marks those that look like a compaction";
        if (span != null && !span.first().equals(span.last())) {
            wayOut += ". " + howToUndo(span.last(), commit);
        }
        removals.forEach(listed, item -> warning.addRestored(item.file()));
        warning.check(wayOut, commit.consent);
    }

    private void requireShort(RemovalTimeline.Span span, Commit commit) throws CommandFailure {
        if (span.first().from().plus(MAX_UNBOUNDED_SPAN).isBefore(span.last().until())) {
            throw ExitCode.REFUSED.because("These " + span.files() + " files were deleted or replaced between "
                    + age(span.first().from()) + " and " + age(span.last().until())
                    + " ago, and some of these changes may have been intended. Nothing was done: see 'fr restore --list', and say how far"
                    + " to go back with --removed-from or --since. " + howToUndo(span.last(), commit));
        }
    }

    private String age(Instant time) {
        return Amounts.millis(Math.max(0, Duration.between(time, now).toMillis()));
    }

    /** The command names the node, because each member records its own times. */
    private String howToUndo(RemovalTimeline.Removal last, Commit commit) {
        List<String> words = new ArrayList<>(command.node.arguments());
        words.addAll(commit.arguments());
        if (command.replace) {
            words.add("--replace");
        }
        if (paths.named().stream().anyMatch(path -> path.startsWith("-"))) {
            words.add("--");
        }
        words.addAll(paths.named());
        return "To undo only the last removal (" + Amounts.files(last.files())
                + "), check that it is not a compaction, and use this command instead: fr restore " + last.bounds()
                + " " + ArgumentCheck.forShell(words);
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
                        + ": 'fr restore --list' shows the versions that it keeps");
            } else if (paths.lacksSlash(path)) {
                streams.notice(path + " was a directory: write " + path + "/ to restore its files");
            } else if (!command.output.json && (command.removedFrom != null || command.removedUntil != null)) {
                streams.notice("This node has nothing to restore for " + path + " within these bounds."
                        + " Each member records its own times: take them from 'fr restore --list' on this node");
            } else {
                Commit.print(ByteString.copyFromUtf8(path), PathOutcome.NOT_KEPT, command);
            }
        }
    }
}
