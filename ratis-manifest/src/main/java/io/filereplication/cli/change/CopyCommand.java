package io.filereplication.cli.change;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.InvalidFilePathException;
import io.filereplication.cli.console.Paths;
import io.filereplication.cli.console.Streams;
import io.filereplication.cli.session.ControlCommand;
import io.filereplication.cli.session.Registered;
import io.filereplication.cli.session.RegisteredFiles;
import io.filereplication.cli.session.RegisteredFiles.Name;
import io.filereplication.cli.session.Spool;
import io.filereplication.cli.session.proto.Spooled.CopyStepProto;
import io.filereplication.manifest.ManifestCodec;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import io.filereplication.write.S3Files;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code cp} and {@code mv}. Both plan and check all files before the first change. */
public abstract class CopyCommand extends ControlCommand {
    private static final String TARGETS =
            "A file goes into TARGET if TARGET ends with '/' or is a directory, or if there are several sources."
                    + " With -r, the contents of a directory go below TARGET, so a/x becomes TARGET/x. '.' is the top directory.";

    /**
     * Begins the name of a parked marker. A move of several changes first renames {@code a/_SUCCESS} to
     * {@code a/.fr-moving._SUCCESS}, and moves that to {@code b/_SUCCESS} last. So neither directory claims to be
     * complete meanwhile, and an interrupted move loses no marker.
     */
    private static final String PARKED = ".fr-moving.";

    private final String command;
    private final boolean isMove;
    private final Map<FilePath, Name> sources = new LinkedHashMap<>();

    @Parameters(
            arity = "1..*",
            paramLabel = "SOURCE... TARGET",
            hideParamSyntax = true,
            description = "Paths in the cluster.")
    private List<String> paths = new ArrayList<>();

    @Option(
            names = {"-r", "--recursive"},
            description = "Also accepts directories, and includes all files below them.")
    private boolean recursive;

    @Option(
            names = {"-f", "--force"},
            description = "Replaces files that are already registered at the new paths.")
    private boolean force;

    @Mixin
    private final Commit commit = new Commit();

    private CopyCommand(Streams streams, String command, boolean isMove) {
        super(streams);
        this.command = command;
        this.isMove = isMove;
    }

    @Command(
            name = "cp",
            description = {
                "Copies files within the cluster, with their attributes. Up to 10,000 files form one atomic change.",
                TARGETS
            })
    public static final class Cp extends CopyCommand {
        public Cp(Streams streams) {
            super(streams, "cp", false);
        }
    }

    @Command(
            name = "mv",
            description = {
                "Moves files within the cluster. Up to 5,000 files form one atomic change. During a larger move, each file is at either its old or its new path.",
                "Files keep their attributes and times. Until a larger move ends, markers such as _SUCCESS are"
                        + " named .fr-moving._SUCCESS.",
                "If the command is interrupted, run it again without the sources that are gone. If a source is missing,"
                        + " nothing is moved and the exit code is 3, unless its name ends with '/'.",
                TARGETS
            })
    public static final class Mv extends CopyCommand {
        public Mv(Streams streams) {
            super(streams, "mv", true);
        }
    }

    /** A file and its new path. */
    private record Step(FileEntry from, FilePath to) {
        static final Spool.Codec<Step, CopyStepProto> CODEC = new Spool.Codec<>(
                CopyStepProto.parser(),
                step -> CopyStepProto.newBuilder()
                        .setFrom(ManifestCodec.message(step.from))
                        .setTo(ChangeStep.bytes(step.to))
                        .build(),
                message -> new Step(ManifestCodec.entry(message.getFrom()), ChangeStep.path(message.getTo())),
                step -> 100L + step.to.utf8Length() + Registered.heapBytes(step.from));
    }

    @Override
    public Integer call() throws CommandFailure, IOException {
        if (paths.size() < 2) {
            throw ExitCode.USAGE.because("Give a SOURCE and a TARGET. See --help");
        }
        for (String source : paths.subList(0, paths.size() - 1)) {
            addSource(source);
        }
        for (FilePath source : sources.keySet()) {
            Name above = sourceAbove(source.parent());
            if (above != null) {
                throw ExitCode.USAGE.because(source + " is a part of " + above + ": name only one of them");
            }
        }
        Name target = target(paths.get(paths.size() - 1));
        try (ChangeSplitter splitter = ChangeSplitter.inSafeOrder();
                ChangeSplitter parking = ChangeSplitter.inGivenOrder()) {
            plan(target, splitter, parking);
            if (splitter.size() == 0 && !output.quiet) {
                streams.notice("There is nothing to " + (isMove ? "move" : "copy"));
            }
            if (splitter.isOneChange() || parking.size() == 0) {
                return commit.runAll(splitter, this);
            }
            commit.checkLoss(splitter.changes(), this);
            commit.runAll(parking, this, entry -> {}, finding -> {});
        }
        return moveAfterParking(target);
    }

    /** Plans again, because the markers have new paths and versions. */
    private int moveAfterParking(@Nullable Name target) throws CommandFailure, IOException {
        try (ChangeSplitter splitter = ChangeSplitter.inSafeOrder();
                ChangeSplitter unused = ChangeSplitter.inGivenOrder()) {
            plan(target, splitter, unused);
            return commit.runAll(splitter, this);
        } catch (CommandFailure e) {
            ExitCode code = e.code() == ExitCode.UNKNOWN ? ExitCode.UNKNOWN : ExitCode.FAILED;
            throw code.because(
                    e.getMessage() + ". Markers such as _SUCCESS are named " + PARKED
                            + "_SUCCESS until the same command is run again",
                    e);
        }
    }

    /** @param parking gets the moves that park the markers of the source directories */
    private void plan(@Nullable Name target, ChangeSplitter splitter, ChangeSplitter parking)
            throws CommandFailure, IOException {
        try (RegisteredFiles files = registeredFiles();
                Spool<Step> steps = Spool.sorted(Step.CODEC, Comparator.comparing(Step::to))) {
            files.awaitCurrent();
            boolean hasFiles = target == null || files.hasFilesBelow(target.path());
            boolean isInto = target == null || target.isDirectory() || hasFiles || paths.size() > 2;
            for (Name source : sources.values()) {
                plan(source, target, isInto, files, steps, parking);
            }
            check(steps, hasFiles, target, files, splitter);
            if (recursive) {
                planFolders(target == null ? "" : target.prefix(), files, splitter);
            }
        }
    }

    /**
     * Takes the folders of S3 along. A folder that the target already has, or that can be in no bucket, is not created.
     */
    private void planFolders(String directory, RegisteredFiles files, ChangeSplitter splitter)
            throws CommandFailure, IOException {
        Set<String> planned = new HashSet<>();
        for (Name source : sources.values()) {
            for (FileEntry marker :
                    source.prefix().equals(directory) ? List.<FileEntry>of() : files.folders(source.prefix())) {
                String folder = directory
                        + S3Files.folder(marker.path())
                                .substring(source.prefix().length());
                FilePath to = folder.isEmpty() || folder.startsWith(".") ? null : Paths.file(S3Files.marker(folder));
                if (to != null) {
                    requireOutside(S3Files.folder(marker.path()), Paths.file(folder.substring(0, folder.length() - 1)));
                }
                if (to != null && planned.add(folder) && files.file(to) == null) {
                    splitter.add(
                            isMove
                                    ? ChangeStep.move(marker, to)
                                    : ChangeStep.copy(
                                            marker, to, marker.attributes().asMap()));
                } else if (isMove) {
                    splitter.add(ChangeStep.delete(marker.path()));
                }
            }
        }
    }

    private void addSource(String typed) throws CommandFailure {
        if (RegisteredFiles.isTop(typed)) {
            throw ExitCode.USAGE.because(
                    "'" + typed + "' would mean every file, so the target would be inside the source: name a path");
        }
        Name source = Name.of(typed);
        if (source.isDirectory() && !recursive) {
            throw ExitCode.USAGE.because(RegisteredFiles.needsRecursion(source, command));
        }
        sources.put(source.path(), source);
    }

    /** Returns null for the top directory. */
    private static @Nullable Name target(String typed) throws CommandFailure {
        if (RegisteredFiles.isTop(typed) && !typed.startsWith(".")) {
            throw ExitCode.USAGE.because("The target is '" + typed
                    + "', perhaps because a variable is empty: name a path, or '.' for the top directory");
        }
        return RegisteredFiles.isTop(typed) ? null : Name.of(typed);
    }

    /** Returns the source that is {@code path} or contains it, or null. */
    private @Nullable Name sourceAbove(@Nullable FilePath path) {
        for (FilePath each = path; each != null; each = each.parent()) {
            if (sources.containsKey(each)) {
                return sources.get(each);
            }
        }
        return null;
    }

    private void plan(
            Name source,
            @Nullable Name target,
            boolean isInto,
            RegisteredFiles files,
            Spool<Step> steps,
            ChangeSplitter parking)
            throws CommandFailure, IOException {
        String directory = target == null ? "" : target.prefix();
        FileEntry file = files.file(source.path());
        if (file != null && source.isDirectory()) {
            throw ExitCode.USAGE.because(source.path() + " is a file: leave out the '/'");
        }
        if (file != null) {
            add(file, isInto || target == null ? Paths.file(directory + source.lastSegment()) : target.path(), steps);
            return;
        }
        if (!source.isDirectory()
                && !files.hasFilesBelow(source.path())
                && files.folders(source.prefix()).isEmpty()) {
            throw ExitCode.NOT_FOUND.because("No file or directory is registered as " + source
                    + ". Nothing was done: see 'fr ls', and leave it out if an interrupted run has finished it");
        }
        if (!recursive) {
            throw ExitCode.USAGE.because(RegisteredFiles.needsRecursion(source, command));
        }
        int length = source.prefix().length();
        files.below(source.prefix(), entry -> {
            String path = entry.path().value();
            int slash = path.lastIndexOf('/') + 1;
            String name = path.substring(slash);
            if (isMove && name.startsWith(PARKED) && ChangeSplitter.isMarker(name.substring(PARKED.length()))) {
                name = name.substring(PARKED.length());
            } else if (isMove && ChangeSplitter.isMarker(name)) {
                park(entry, path.substring(0, slash) + PARKED + name, parking);
            }
            add(entry, Paths.file(directory + path.substring(length, slash) + name), steps);
        });
    }

    private static void park(FileEntry marker, String parked, ChangeSplitter parking) throws IOException {
        try {
            FilePath path = FilePath.of(parked);
            parking.add(ChangeStep.move(marker, path).expecting(path, null));
        } catch (InvalidFilePathException e) {
            // The longer name does not fit into a path, so this marker leaves last.
        }
    }

    private void add(FileEntry from, FilePath to, Spool<Step> steps) throws CommandFailure, IOException {
        if (!from.path().equals(to)) {
            requireOutside(from.path().value(), to);
            steps.add(new Step(from, to));
        }
    }

    /**
     * No new path may be in a source. Otherwise the order of the changes would matter, and a second run would take the
     * files again.
     */
    private void requireOutside(String from, FilePath to) throws CommandFailure {
        Name above = sourceAbove(to);
        if (above != null) {
            throw ExitCode.USAGE.because(from + " would become " + to + ", which is in the source " + above
                    + " itself. Nothing was done: use a temporary directory in between");
        }
    }

    /** @param hasFiles false if the manifest has no file below the target, which saves a request for each step */
    private void check(
            Spool<Step> steps, boolean hasFiles, @Nullable Name target, RegisteredFiles files, ChangeSplitter splitter)
            throws CommandFailure, IOException {
        FileEntry atTarget = target == null ? null : files.file(target.path());
        Spool.Cursor<Step> sorted = steps.read();
        Step last = null;
        for (Step step = sorted.next(); step != null; step = sorted.next()) {
            if (last != null && last.to().equals(step.to())) {
                throw ExitCode.USAGE.because(
                        last.from().path() + " and " + step.from().path() + " would both become " + step.to()
                                + ". Nothing was done: give them different targets");
            }
            if (atTarget != null && !atTarget.path().equals(step.to())) {
                throw ExitCode.REFUSED.because(atTarget.path()
                        + " is a file, not a directory. Nothing was done: delete it, or name another target");
            }
            add(step, hasFiles ? files.file(step.to()) : atTarget, splitter);
            last = step;
        }
    }

    /** An equal file at the new path is no obstacle, so an interrupted command can be run again. */
    private void add(Step step, @Nullable FileEntry present, ChangeSplitter splitter)
            throws CommandFailure, IOException {
        FileEntry from = step.from();
        boolean isEqual =
                present != null && present.hasContentOf(from) && S3Files.hasAttributes(present, from.attributes());
        if (present != null && !isEqual && !force) {
            throw ExitCode.REFUSED.because("Another file is registered as " + step.to()
                    + ". Nothing was done: replace it with --force, or name another target");
        }
        if (isMove) {
            splitter.add(ChangeStep.move(from, step.to()).expecting(step.to(), present));
        } else {
            splitter.add(
                    ChangeStep.copy(from, step.to(), from.attributes().asMap()).expecting(step.to(), present));
        }
    }
}
