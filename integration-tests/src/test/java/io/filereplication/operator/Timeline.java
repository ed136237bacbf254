package io.filereplication.operator;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.operator.Ledger.Commit;
import io.filereplication.operator.Ledger.Sample;
import java.util.Collection;
import java.util.HashMap;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;

/**
 * The manifest after each change of a round: the sample at its beginning, and the commits that the nodes applied since.
 */
final class Timeline {
    private final NavigableMap<Lsn, Commit> commits = new TreeMap<>();
    private final NavigableMap<Lsn, Map<FilePath, FileEntry>> states = new TreeMap<>();

    /** Throws if two nodes applied different changes at one position, or if there is a second history. */
    Timeline(Sample first, Collection<Commit> applied) {
        Lsn begin = endOf(first.index());
        for (Commit commit : applied) {
            if (!commit.history().equals(first.history())) {
                throw new Violation("There is a second history: " + commit);
            }
            Commit other = commit.at().isAfter(begin) ? commits.putIfAbsent(commit.at(), commit) : null;
            if (other != null
                    && !(other.puts().equals(commit.puts()) && other.deletes().equals(commit.deletes()))) {
                throw new Violation("The logs differ: " + other + " and " + commit);
            }
        }
        Map<FilePath, FileEntry> state = new HashMap<>(first.files());
        states.put(begin, Map.copyOf(state));
        for (Commit commit : commits.values()) {
            commit.deletes().forEach(entry -> state.remove(entry.path()));
            commit.puts().forEach(entry -> state.put(entry.path(), entry));
            states.put(commit.at(), Map.copyOf(state));
        }
    }

    private static Lsn endOf(long index) {
        return new Lsn(index, Integer.MAX_VALUE);
    }

    Lsn begin() {
        return states.firstKey();
    }

    Collection<Commit> commits() {
        return commits.values();
    }

    /** The manifest after the log entry at {@code index}, which is not before {@link #begin}. */
    Map<FilePath, FileEntry> at(long index) {
        return states.floorEntry(endOf(index)).getValue();
    }

    Map<FilePath, FileEntry> before(Commit commit) {
        return states.lowerEntry(commit.at()).getValue();
    }

    /** The manifests from {@code position} on, in log order. */
    NavigableMap<Lsn, Map<FilePath, FileEntry>> from(Lsn position) {
        return states.tailMap(position, true);
    }
}
