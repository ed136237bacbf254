package io.filereplication.cli.change;

import io.filereplication.FileEntry;
import io.filereplication.cli.console.Streams;
import io.filereplication.cli.session.ControlCommand;
import io.filereplication.cli.session.RegisteredFiles;
import io.filereplication.cli.session.RegisteredFiles.Name;
import io.filereplication.cli.session.Spool;
import io.filereplication.cli.session.proto.Spooled.NameProto;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.PathOutcome;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "rm",
        description = {
            "Deletes files from the cluster in one atomic change. They go to the trash of each node, by default for a day: see 'fr restore' and 'fr trash empty'.",
            "If they do not all fit into the trash, the command warns, and asks for confirmation on a terminal.",
            "A directory or a list with more than 10,000 files is deleted in several changes."
        })
public final class RmCommand extends ControlCommand {
    private static final Spool.Codec<Name, NameProto> NAMES = new Spool.Codec<>(
            NameProto.parser(),
            name -> NameProto.newBuilder()
                    .setPath(ChangeStep.bytes(name.path()))
                    .setIsDirectory(name.isDirectory())
                    .build(),
            message -> new Name(ChangeStep.path(message.getPath()), message.getIsDirectory()),
            name -> 80L + name.path().utf8Length());

    @Parameters(arity = "0..*", paramLabel = "PATH", description = "Paths in the cluster.")
    private List<String> paths = new ArrayList<>();

    @Option(
            names = {"-r", "--recursive"},
            description = "Also deletes directories, with all files below them.")
    private boolean recursive;

    @Option(names = "--all", description = "With -r and without a path, deletes every file of the cluster.")
    private boolean all;

    @Option(
            names = "--files-from",
            paramLabel = "LIST",
            description = "A file with more paths, separated by line breaks or by NUL; '-' is the standard input.")
    private @Nullable String list;

    @Option(
            names = {"-f", "--force"},
            description = "Does not fail if a path is not registered.")
    private boolean force;

    private final Commit commit = new Commit();

    @Mixin
    final Consent consent = commit.consent;

    private int code = ExitCode.OK.number();

    public RmCommand(Streams streams) {
        super(streams);
    }

    @Override
    public Integer call() throws CommandFailure, IOException {
        boolean hasNames = !paths.isEmpty() || list != null;
        if (all ? hasNames || !recursive : !hasNames) {
            throw ExitCode.USAGE.because(
                    all
                            ? "--all deletes every file: write 'fr rm -r --all' without paths, or leave it out"
                            : "There is nothing to delete: give a PATH, or a list with --files-from");
        }
        // All names are checked before the first is deleted.
        try (Spool<Name> names = Spool.inOrder(NAMES);
                ChangeSplitter splitter = list == null ? ChangeSplitter.inSafeOrder() : ChangeSplitter.inGivenOrder()) {
            for (String path : paths) {
                names.add(name(path));
            }
            if (list != null) {
                NameList.each(list, streams, path -> names.add(name(path)));
            }
            if (recursive) {
                removeTrees(names.read(), splitter);
            } else {
                removeFiles(names.read(), splitter);
            }
        }
        return code;
    }

    private Name name(String typed) throws CommandFailure {
        if (RegisteredFiles.isTop(typed)) {
            throw ExitCode.USAGE.because(
                    "'" + typed + "' would mean every file, perhaps because a variable is empty. Nothing was done:"
                            + " name a path, or use 'fr rm -r --all'");
        }
        Name name = Name.of(typed);
        if (name.isDirectory() && !recursive) {
            throw ExitCode.USAGE.because(RegisteredFiles.needsRecursion(name, "rm"));
        }
        return name;
    }

    private void removeFiles(Spool.Cursor<Name> names, ChangeSplitter splitter) throws CommandFailure, IOException {
        names.forEach(name -> splitter.add(ChangeStep.delete(name.path())));
        if (list == null && !splitter.isOneChange()) {
            throw ExitCode.USAGE.because(splitter.size()
                    + " paths do not fit into one change. Nothing was done: give them with --files-from");
        }
        try (Spool<Name> absent = Spool.inOrder(NAMES)) {
            commit.runAll(splitter, this, entry -> {}, finding -> {
                boolean isRemoved = PathOutcome.of(finding) == PathOutcome.REMOVED;
                if (isRemoved || output.json) {
                    Commit.print(finding, this);
                }
                if (!isRemoved) {
                    absent.add(new Name(ChangeStep.path(finding.getPath()), false));
                }
            });
            if (absent.size() > 0) {
                explain(absent.read());
            }
        }
    }

    /** A directory is an error even with --force, because its files are still there. */
    private void explain(Spool.Cursor<Name> absent) throws CommandFailure, IOException {
        try (RegisteredFiles files = registeredFiles()) {
            for (Name name = absent.next(); name != null; name = absent.next()) {
                if (files.hasFilesBelow(name.path())) {
                    notRemoved(RegisteredFiles.needsRecursion(name, "rm"));
                } else if (!force) {
                    notRemoved("No file is registered as " + name + ": 'fr ls' lists the registered files");
                }
            }
        } catch (CommandFailure e) {
            // The exit code of this failure would say that nothing was changed.
            notRemoved(
                    "Some paths were not registered as files, and may be directories, which need -r. The others are removed");
        }
    }

    private void notRemoved(@Nullable String why) {
        streams.notice(why);
        code = ExitCode.NOT_FOUND.number();
    }

    private void removeTrees(Spool.Cursor<Name> names, ChangeSplitter splitter) throws CommandFailure, IOException {
        try (RegisteredFiles files = registeredFiles()) {
            files.awaitCurrent();
            if (all) {
                files.below("", entry -> splitter.add(ChangeStep.delete(entry.path())));
            }
            for (Name name = names.next(); name != null; name = names.next()) {
                if (files.file(name) != null) {
                    splitter.add(ChangeStep.delete(name.path()));
                    continue;
                }
                List<FileEntry> folders = files.folders(name.prefix());
                for (FileEntry marker : folders) {
                    splitter.add(ChangeStep.delete(marker.path()));
                }
                if (files.below(name.prefix(), entry -> splitter.add(ChangeStep.delete(entry.path()))) == 0
                        && folders.isEmpty()) {
                    foundNothing(name, files);
                }
            }
        }
        // A file that is absent by now was deleted by somebody else, or was named twice.
        commit.runAll(splitter, this, entry -> {}, finding -> {
            if (PathOutcome.of(finding) == PathOutcome.REMOVED) {
                Commit.print(finding, this);
            }
        });
    }

    private void foundNothing(Name name, RegisteredFiles files) throws CommandFailure {
        if (name.isDirectory() && files.file(name.path()) != null) {
            notRemoved(name.path() + " is a file: leave out the '/'");
        } else if (name.isDirectory() && !force) {
            streams.notice(name + " has no files");
        } else if (!force) {
            notRemoved(RegisteredFiles.notFound(name).getMessage());
        }
    }
}
