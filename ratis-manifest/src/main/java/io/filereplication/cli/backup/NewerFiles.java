package io.filereplication.cli.backup;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.cli.session.RegisteredFiles;
import io.filereplication.cli.session.Spool;
import io.filereplication.node.control.Amounts;
import io.filereplication.node.control.CommandFailure;
import java.io.IOException;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Names the files that {@code restore --as-of} leaves in a directory although they are newer than its time. Such a file
 * is either new, or has replaced a version that the node does not keep, and the node cannot tell which. Used once.
 */
final class NewerFiles implements AutoCloseable {
    private static final int MAX_NAMED = 20;

    private final RestoreCommand command;
    private final Spool<FileLife> ignored = Spool.sorted(FileLife.CODEC, Comparator.comparing(FileLife::path));
    private @Nullable FileLife nextIgnored;
    private long found;

    NewerFiles(RestoreCommand command) {
        this.command = command;
    }

    /** Excludes a registered file, because the node keeps an earlier version of it. */
    void ignore(FileEntry entry) throws IOException {
        ignored.add(FileLife.registered(entry));
    }

    /** @param directories in the order of their paths, and none inside another */
    void report(List<String> directories, Instant time) throws CommandFailure, IOException {
        Spool.Cursor<FileLife> sorted = ignored.read();
        nextIgnored = sorted.next();
        try (RegisteredFiles files = command.registeredFiles()) {
            for (String directory : directories) {
                files.list(directory, null, Long.MAX_VALUE, page -> {
                    for (FileEntry entry : page) {
                        if (isNewer(entry, time) && !isIgnored(entry.path(), sorted)) {
                            name(entry.path(), time);
                        }
                    }
                });
            }
        }
        if (found > 0) {
            command.streams.notice("This node keeps no earlier version of " + Amounts.files(found)
                    + " written since then, which --dry-run lists. If such a file is not new, try another node or a"
                    + " backup");
        }
    }

    private boolean isNewer(FileEntry entry, Instant time) {
        Instant until = command.removedUntil;
        return entry.createdAt().isAfter(time)
                && (until == null || !entry.createdAt().isAfter(until));
    }

    private boolean isIgnored(FilePath path, Spool.Cursor<FileLife> sorted) throws IOException {
        while (nextIgnored != null && nextIgnored.path().compareTo(path) < 0) {
            nextIgnored = sorted.next();
        }
        return nextIgnored != null && nextIgnored.path().equals(path);
    }

    private void name(FilePath path, Instant time) {
        if (++found <= MAX_NAMED || command.dryRun) {
            command.streams.notice(path + " is newer than " + time + ", and stays");
        }
    }

    @Override
    public void close() throws IOException {
        ignored.close();
    }
}
