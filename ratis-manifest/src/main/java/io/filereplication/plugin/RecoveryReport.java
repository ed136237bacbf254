package io.filereplication.plugin;

import io.filereplication.FilePath;
import io.filereplication.recovery.Survivor;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/**
 * The state of a stopped member before a recovery; see {@link FileReplicationNode.Builder#recover()}. Among survivors
 * of one history, recover the one with the highest {@link #lastTerm()}, and then the highest {@link #lastIndex()}. If
 * the {@link #filesIndex()} of another survivor is above both indexes of that one, recover the survivor with the
 * highest {@code filesIndex} instead. Immutable.
 */
public final class RecoveryReport {
    /** Maximum number of paths in {@link #missing()}. */
    private static final int MAX_MISSING = 1_000;

    private final Survivor.Findings found;

    RecoveryReport(Survivor.Findings found) {
        this.found = found;
    }

    /** The id of the history that the recovery ends. Terms and indexes of different histories cannot be compared. */
    public String history() {
        return found.history();
    }

    /** The term of the last usable log entry; 0 without a log. */
    public long lastTerm() {
        return found.lastTerm();
    }

    /** The index of the last usable log entry; -1 without a log. */
    public long lastIndex() {
        return found.lastIndex();
    }

    /**
     * The last index that this node knows to be committed. Later entries may have been acknowledged, so they take
     * effect too.
     */
    public long commitIndex() {
        return found.commitIndex();
    }

    /**
     * The log index that this node's files have reached. It is above {@link #lastIndex()} if the log is lost or
     * damaged. It is -1 if it is unknown, or if the files belong to a different history from the log.
     */
    public long filesIndex() {
        return found.filesIndex();
    }

    /** The ids of the former members, sorted. Empty if the log is lost. */
    public List<String> members() {
        return found.members();
    }

    /** The number of files in the recovered manifest. */
    public long files() {
        return found.files();
    }

    /** The size of all files in the recovered manifest. */
    public long bytes() {
        return found.bytes();
    }

    /**
     * The number of files whose bytes this node lacks. They stay registered, and are fetched when a node that has them
     * joins.
     */
    public long missingFiles() {
        return found.missing().size();
    }

    /** The first 1,000 of the {@link #missingFiles()}, in path order. */
    public List<FilePath> missing() {
        return found.missing().stream().limit(MAX_MISSING).toList();
    }

    /** Sentences for an operator about damage and its consequences. */
    public List<String> warnings() {
        return List.copyOf(found.warnings());
    }

    /** The directory that has the old log now. Empty for a preview. */
    public Optional<Path> oldLog() {
        return Optional.ofNullable(found.oldLog());
    }

    @Override
    public String toString() {
        return "history " + history() + " at term " + lastTerm() + ", index " + lastIndex() + ": " + files()
                + " files, " + missingFiles() + " missing; warnings: " + warnings();
    }
}
