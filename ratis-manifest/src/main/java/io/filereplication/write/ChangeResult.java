package io.filereplication.write;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.manifest.Outcome;
import java.util.Map;
import java.util.Objects;

/**
 * The result of a change, with the manifest's entries directly after the change's log entry. Not for programs.
 *
 * @param at log position of the change's first operation; deletes come before puts
 * @param present the entry of each path in the change; unregistered paths are missing
 */
public record ChangeResult(Outcome outcome, Lsn at, Map<FilePath, FileEntry> present) {
    public ChangeResult {
        Objects.requireNonNull(outcome, "outcome");
        Objects.requireNonNull(at, "at");
        present = Map.copyOf(present);
    }
}
