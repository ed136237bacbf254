package io.filereplication.write;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.manifest.Outcome;
import java.util.Map;

/**
 * The result of a change.
 *
 * @param at log position of the change's first operation; deletes come before puts
 * @param present the entry of each of its paths directly after the change, or in the snapshot with which this node has
 *     skipped the change. Unregistered paths are missing
 * @param isRedundant true if the change was done, but left all its paths as they were. False if this node has skipped
 *     the change, because a snapshot does not tell
 */
public record ChangeResult(Outcome outcome, Lsn at, Map<FilePath, FileEntry> present, boolean isRedundant) {}
