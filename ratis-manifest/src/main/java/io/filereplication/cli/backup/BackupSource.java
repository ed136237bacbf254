package io.filereplication.cli.backup;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.cli.console.Paths;
import io.filereplication.cli.console.Progress;
import io.filereplication.cli.session.ControlCommand;
import io.filereplication.cli.session.Registered;
import io.filereplication.cli.session.RegisteredFiles;
import io.filereplication.cli.session.RegisteredFiles.Name;
import io.filereplication.cli.session.Spool;
import io.filereplication.cli.sync.Comparison;
import io.filereplication.cli.sync.Comparison.Action;
import io.filereplication.cli.sync.Comparison.Step;
import io.filereplication.node.backup.Backup;
import io.filereplication.node.backup.BackupList;
import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ExitCode;
import io.filereplication.write.S3Files;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.Deque;
import org.jspecify.annotations.Nullable;

/**
 * The chosen files of a backup as the source of a {@link Comparison}, each with the path that it gets. Not thread-safe.
 */
final class BackupSource implements Comparison.Source<FileEntry> {
    private static final int PAGE = 1_000;

    private final Backup backup;
    private final RestoredPaths paths;
    /** A path of the backup begins with {@code oldStart}, and its restored path with {@code newStart} instead. */
    private final String oldStart;

    private final String newStart;
    private final boolean isOneFile;
    private long read;

    /** @param to the new name of the one named path, or the new directory of all files; null for the same paths */
    BackupSource(Backup backup, RestoredPaths paths, @Nullable String to) throws CommandFailure {
        this.backup = backup;
        this.paths = paths;
        if (to != null && paths.named().size() > 1) {
            throw ExitCode.USAGE.because("--to renames only one PATH: restore the paths one at a time");
        }
        oldStart = to == null || paths.named().isEmpty()
                ? ""
                : paths.named().iterator().next();
        isOneFile = !oldStart.isEmpty() && !RestoredPaths.isDirectory(oldStart);
        newStart = to == null ? "" : newStart(to);
    }

    private String newStart(String to) throws CommandFailure {
        String directory = Name.of(to).prefix();
        if (!isOneFile) {
            return directory;
        }
        return to.equals(directory) ? directory + oldStart.substring(oldStart.lastIndexOf('/') + 1) : to;
    }

    /**
     * Compares the backup with the files on the node of {@code command}. Fails if the list is damaged, or lacks a named
     * path. {@code siblings} receives the backup's other files in the directories of the named files.
     */
    void compareWithNode(ControlCommand command, Spool.Sink<FileEntry> siblings, Spool.Sink<Step<FileEntry>> steps)
            throws CommandFailure, IOException {
        try (BackupList list = backup.entries();
                Progress progress = command.output.progress(command.streams)) {
            new Comparison<>(this, steps).run(() -> nextChosen(list, siblings, progress), new Pages(command));
        }
    }

    private @Nullable FileEntry nextChosen(BackupList list, Spool.Sink<FileEntry> siblings, Progress progress)
            throws CommandFailure, IOException {
        for (FileEntry entry = list.next(); entry != null; entry = list.next()) {
            progress.show("comparing", read++, backup.files(), false);
            if (paths.match(entry.path())) {
                return renamed(entry);
            }
            if (paths.sharesDirectory(entry.path())) {
                siblings.accept(entry);
            }
        }
        requireAllMatched();
        return null;
    }

    private FileEntry renamed(FileEntry entry) throws CommandFailure {
        if (newStart.isEmpty()) {
            return entry;
        }
        return new FileEntry(
                Paths.file(newStart + entry.path().value().substring(oldStart.length())),
                entry.sha256(),
                entry.sizeBytes(),
                entry.originNodeId(),
                entry.createdAt(),
                entry.attributes(),
                entry.contentLsn(),
                entry.lsn());
    }

    private void requireAllMatched() throws CommandFailure {
        if (!paths.unmatched().isEmpty()) {
            String path = paths.unmatched().iterator().next();
            boolean isDirectory = paths.lacksSlash(path);
            throw ExitCode.NOT_FOUND.because(
                    "The backup " + backup.directory() + " has no " + (isDirectory ? "file " : "") + path
                            + ". Nothing was done" + (isDirectory ? ": write " + path + "/ for the directory" : ""));
        }
    }

    @Override
    public FilePath path(FileEntry wanted) {
        return wanted.path();
    }

    @Override
    public Step<FileEntry> compare(FileEntry wanted, @Nullable Registered registered, long position) {
        FileEntry present = registered == null ? null : registered.entry();
        Action action = Action.NEW;
        if (present != null) {
            boolean isSame = present.hasContentOf(wanted) && S3Files.hasAttributes(present, wanted.attributes());
            action = isSame ? Action.UNCHANGED : Action.CHANGED;
        }
        return new Step<>(action, position, wanted.path(), wanted, present, wanted.sha256());
    }

    /**
     * Without {@code --delete}, the restore only names these files, and the node rejects a file that they are in the
     * way of.
     */
    @Override
    public @Nullable Action absent(FilePath path) {
        return inBackup(path).startsWith(backup.prefix()) ? Action.DELETED : null;
    }

    /** Returns the path in the backup that is restored to {@code path}. */
    String inBackup(FilePath path) {
        return oldStart + path.value().substring(newStart.length());
    }

    /**
     * The registered files at the restored paths, in path order. Each page has its own connection, because the node
     * ends an idle one.
     */
    private final class Pages implements Comparison.Listing<Registered> {
        /** A path of one file, or the beginning of several. */
        private record Range(String start, boolean isFile) {}

        private final ControlCommand command;
        private final Deque<Range> ranges = new ArrayDeque<>();
        private final Deque<FileEntry> page = new ArrayDeque<>();
        private @Nullable FilePath after;

        Pages(ControlCommand command) {
            this.command = command;
            if (paths.named().isEmpty()) {
                ranges.add(new Range(newStart + backup.prefix(), false));
            } else if (!newStart.isEmpty()) {
                ranges.add(new Range(newStart, isOneFile));
            } else {
                paths.outermost().forEach(path -> ranges.add(new Range(path, !RestoredPaths.isDirectory(path))));
            }
        }

        @Override
        public @Nullable Registered next() throws CommandFailure, IOException {
            while (page.isEmpty() && !ranges.isEmpty()) {
                Range range = ranges.getFirst();
                try (RegisteredFiles files = command.registeredFiles()) {
                    files.list(range.start(), after, range.isFile() ? 1 : PAGE, page::addAll);
                }
                page.removeIf(entry -> range.isFile() && !entry.path().value().equals(range.start()));
                after = page.size() == PAGE ? page.getLast().path() : null;
                if (after == null) {
                    ranges.removeFirst();
                }
            }
            return page.isEmpty() ? null : new Registered(page.removeFirst(), false);
        }
    }
}
