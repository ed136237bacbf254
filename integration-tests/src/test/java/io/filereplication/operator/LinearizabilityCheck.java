package io.filereplication.operator;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.operator.Ledger.Call;
import io.filereplication.operator.Ledger.Change;
import io.filereplication.operator.Ledger.Commit;
import io.filereplication.operator.Ledger.ObjectRead;
import io.filereplication.operator.Ledger.ObjectWrite;
import io.filereplication.operator.Ledger.Outcome;
import io.filereplication.operator.Ledger.Read;
import io.filereplication.operator.Ledger.Write;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Predicate;

/**
 * Checks that each call took effect at one moment between its begin and its end. No search is needed, because the log
 * orders the changes.
 *
 * <p>The <i>floor</i> of a call is the latest log position of the calls that ended before it began. A change must come
 * after its floor. A read or a conflict gets the earliest position from its floor on that explains its result, because
 * a later position would only raise the floor of other calls.
 */
final class LinearizabilityCheck {
    private final Timeline timeline;
    /** The floor from each time on. */
    private final NavigableMap<Long, Lsn> floors = new TreeMap<>();

    private final Set<Lsn> acknowledged = new HashSet<>();

    private LinearizabilityCheck(Timeline timeline) {
        this.timeline = timeline;
        floors.put(Long.MIN_VALUE, timeline.begin());
    }

    static void calls(Timeline timeline, Collection<Call> calls) {
        LinearizabilityCheck check = new LinearizabilityCheck(timeline);
        calls.stream().sorted(Comparator.comparingLong(Call::end)).forEach(check::place);
    }

    private void place(Call call) {
        Lsn floor = floors.lowerEntry(call.begin()).getValue();
        Lsn position = call.request() instanceof Write write
                ? position(call, write, floor)
                : earliest(call, floor, state -> shows(state, call.request()));
        if (position.isAfter(floors.lastEntry().getValue())) {
            floors.put(call.end(), position);
        }
    }

    /** Returns the floor if the call tells its client nothing about the state. */
    private Lsn position(Call call, Write change, Lsn floor) {
        // Several clients may try to delete one version, so a commit without a put proves nothing against a client that
        // failed.
        List<Commit> commits = change.puts().isEmpty() && call.outcome() != Outcome.DONE
                ? List.of()
                : timeline.commits().stream()
                        .filter(commit -> isOf(commit, change))
                        .toList();
        boolean mayCommit = call.outcome() == Outcome.DONE || call.outcome() == Outcome.UNKNOWN;
        if (commits.size() > (mayCommit ? 1 : 0)) {
            throw new Violation("A change took effect too often: " + call + " as " + commits);
        }
        for (Commit commit : commits) {
            if (!commit.at().isAfter(floor)) {
                throw new Violation("A change at " + commit.at() + " began after a call at " + floor + ": " + call);
            }
            if (!isExpected(timeline.before(commit), change)) {
                throw new Violation("A change at " + commit.at() + " took effect against its condition: " + call);
            }
        }
        return switch (call.outcome()) {
            case DONE -> {
                if (commits.isEmpty() || !acknowledged.add(commits.get(0).at())) {
                    throw new Violation("An acknowledged change is not in the log: " + call);
                }
                yield commits.get(0).at();
            }
            case CONFLICT -> earliest(call, floor, state -> !isExpected(state, change));
            case REJECTED, UNKNOWN -> floor;
        };
    }

    private Lsn earliest(Call call, Lsn floor, Predicate<Map<FilePath, FileEntry>> explains) {
        return timeline.from(floor).entrySet().stream()
                .filter(state -> explains.test(state.getValue()))
                .map(Map.Entry::getKey)
                .findFirst()
                .orElseThrow(() -> new Violation("No manifest from " + floor + " on explains " + call));
    }

    private static boolean shows(Map<FilePath, FileEntry> state, Ledger.Request request) {
        if (request instanceof ObjectRead read) {
            return ManifestCheck.digests(state, file -> file.path().startsWith(read.prefix()))
                    .equals(read.found());
        }
        Read read = (Read) request;
        return has(state, read.path(), read.found());
    }

    private static boolean isOf(Commit commit, Write change) {
        if (change.puts().isEmpty()) {
            return commit.puts().isEmpty() && areDeletedBy(commit.deletes(), change);
        }
        return commit.puts().size() == change.puts().size()
                && commit.puts().stream()
                        .allMatch(entry -> entry.sha256().equals(change.puts().get(entry.path())));
    }

    private static boolean areDeletedBy(List<FileEntry> deletes, Write delete) {
        if (delete instanceof Change change) {
            return deletes.equals(change.deletes().stream()
                    .flatMap(path -> change.expected().get(path).stream())
                    .toList());
        }
        return deletes.size() == 1 && isExpected(Map.of(deletes.get(0).path(), deletes.get(0)), delete);
    }

    private static boolean isExpected(Map<FilePath, FileEntry> state, Write write) {
        if (write instanceof ObjectWrite object) {
            return object.condition().stream()
                    .allMatch(condition -> Optional.ofNullable(state.get(object.path()))
                            .map(FileEntry::sha256)
                            .equals(condition.content()));
        }
        return ((Change) write)
                .expected().entrySet().stream().allMatch(path -> has(state, path.getKey(), path.getValue()));
    }

    private static boolean has(Map<FilePath, FileEntry> state, FilePath path, Optional<FileEntry> entry) {
        return Optional.ofNullable(state.get(path)).equals(entry);
    }
}
