package io.filereplication.cli.backup;

import io.filereplication.FileEntry;
import io.filereplication.cli.change.Consent;
import io.filereplication.cli.session.Spool;
import io.filereplication.node.control.Amounts;
import io.filereplication.node.control.CommandFailure;
import java.io.IOException;
import java.util.Comparator;
import org.jspecify.annotations.Nullable;

/**
 * Warns, and asks on a terminal, if a restore puts files beside a file that {@linkplain FileLife#mayHaveReplaced may
 * have replaced} them. That file either stays in their directory, or is restored with them. Every kind of restore
 * passes its plan through this class. Used once.
 */
final class CompactionWarning implements AutoCloseable {
    private static final int MAX_EXAMPLES = 20;
    private static final Comparator<FileLife> BY_INDEX = Comparator.comparingLong(FileLife::logIndex);
    private static final Comparator<FileLife> BY_VERSION =
            DirectoryLister.ORDER.thenComparingLong(FileLife::createdMillis);

    private final RestoreCommand command;
    private final Spool<FileLife> restored = Spool.sorted(FileLife.CODEC, BY_INDEX);
    private final Spool<FileLife> ignored = Spool.sorted(FileLife.CODEC, BY_VERSION);
    private @Nullable FileLife nextIgnored;
    private long findings;

    CompactionWarning(RestoreCommand command) {
        this.command = command;
    }

    void addRestored(FileLife file) throws IOException {
        restored.add(file);
    }

    /** Excludes a registered version, because the restore removes it or the backup has it too. */
    void ignore(FileEntry entry) throws IOException {
        ignore(FileLife.registered(entry));
    }

    void ignore(FileLife version) throws IOException {
        ignored.add(version);
    }

    /** Fails if there is a warning, and a person does not agree. {@code wayOut} is the warning's last line. */
    void check(String wayOut, Consent consent) throws CommandFailure, IOException {
        searchRestoredFiles();
        searchDirectories();
        if (findings == 0) {
            return;
        }
        if (isAbridged()) {
            command.streams.notice("  and " + (findings - MAX_EXAMPLES) + " more, which --dry-run lists");
        }
        command.streams.notice(wayOut);
        if (!command.dryRun) {
            consent.ask(
                    restored.size() == 1 ? "Restore the file?" : "Restore all " + restored.size() + " files?",
                    command.streams);
        }
    }

    private void searchRestoredFiles() throws CommandFailure, IOException {
        Search search = new Search();
        restored.read().forEach(file -> {
            search.addCandidate(file);
            search.addInput(file);
        });
        report(search);
    }

    private void searchDirectories() throws CommandFailure, IOException {
        try (Spool<FileLife> files = Spool.sorted(
                FileLife.CODEC, Comparator.comparing(FileLife::directory).thenComparing(BY_INDEX))) {
            addFilesAfterRestore(files);
            Spool.Cursor<FileLife> sorted = files.read();
            FileLife file = sorted.next();
            while (file != null) {
                String directory = file.directory();
                Search search = new Search();
                for (; file != null && file.directory().equals(directory); file = sorted.next()) {
                    if (file.isRegistered()) {
                        search.addCandidate(file);
                    } else {
                        search.addInput(file);
                    }
                }
                report(search);
            }
        }
    }

    private void addFilesAfterRestore(Spool<FileLife> files) throws CommandFailure, IOException {
        try (DirectoryLister directories = new DirectoryLister()) {
            restored.read().forEach(file -> {
                files.add(file);
                directories.add(file.directory());
            });
            Spool.Cursor<FileLife> versions = ignored.read();
            nextIgnored = versions.next();
            directories.forEachFile(command, file -> {
                while (nextIgnored != null && BY_VERSION.compare(nextIgnored, file) < 0) {
                    nextIgnored = versions.next();
                }
                if (nextIgnored == null || BY_VERSION.compare(nextIgnored, file) != 0) {
                    files.add(file);
                }
            });
        }
    }

    private void report(Search search) {
        Finding finding = search.largest;
        if (finding == null) {
            return;
        }
        if (findings++ == 0) {
            command.streams.notice(
                    "Warning: this restore may combine a merged file with its inputs, which would duplicate their data:");
        }
        if (!isAbridged()) {
            FileLife merged = finding.merged();
            command.streams.notice("  " + merged.path() + " (" + Amounts.size(merged.sizeBytes()) + ") "
                    + (merged.isRegistered() ? "stays" : "is restored too")
                    + ", and may have replaced older files such as "
                    + finding.input().path());
        }
    }

    private boolean isAbridged() {
        return findings > MAX_EXAMPLES && !command.dryRun;
    }

    @Override
    public void close() throws IOException {
        try (ignored) {
            restored.close();
        }
    }

    private record Finding(FileLife merged, FileLife input) {}

    /**
     * Receives files in the order of the log, and finds the largest candidate that may have replaced an input. It is
     * enough to compare a candidate with one input: the first to be removed among those with a lower log index.
     */
    private static final class Search {
        private long logIndex = Long.MIN_VALUE;
        private @Nullable FileLife firstRemoved;
        private @Nullable FileLife firstRemovedBelowIndex;
        private @Nullable Finding largest;

        void addInput(FileLife file) {
            advanceTo(file);
            if (firstRemoved == null || file.removedMillis() < firstRemoved.removedMillis()) {
                firstRemoved = file;
            }
        }

        void addCandidate(FileLife file) {
            advanceTo(file);
            if (firstRemovedBelowIndex != null
                    && file.mayHaveReplaced(firstRemovedBelowIndex)
                    && (largest == null || file.sizeBytes() > largest.merged().sizeBytes())) {
                largest = new Finding(file, firstRemovedBelowIndex);
            }
        }

        private void advanceTo(FileLife file) {
            if (file.logIndex() > logIndex) {
                logIndex = file.logIndex();
                firstRemovedBelowIndex = firstRemoved;
            }
        }
    }
}
