package io.filereplication.operator;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Sha256;
import io.filereplication.operator.Ledger.Call;
import io.filereplication.operator.Ledger.Outcome;
import io.filereplication.operator.Ledger.Sample;
import io.filereplication.operator.Ledger.View;
import io.filereplication.operator.Ledger.Write;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Compares manifests, views and backups with the {@link Timeline}. A node that replays an earlier round shows nothing
 * to compare.
 */
final class ManifestCheck {
    private static final int MAX_DIFFERENCES = 5;

    private ManifestCheck() {}

    /** Manifests are equal at equal indexes. So a change that one node applied is lost on no other. */
    static void samples(Timeline timeline, Collection<Sample> samples) {
        for (Sample sample : samples) {
            if (sample.index() >= timeline.begin().index()) {
                requireEqual(
                        "The manifest of " + sample.node() + " at index " + sample.index(),
                        sample.files(),
                        timeline.at(sample.index()));
            }
        }
    }

    static void views(Timeline timeline, Collection<View> views) {
        for (View view : views) {
            if (view.index() >= timeline.begin().index()) {
                requireEqual(
                        "The " + view.name() + " at index " + view.index(),
                        view.files(),
                        digests(
                                timeline.at(view.index()),
                                view.wanted().and(file -> !file.path().isHidden())));
            }
        }
    }

    /**
     * Returns the acknowledged puts of permanent files that the last manifest lacks. This needs no timeline, so the
     * logs may have diverged.
     */
    static List<Call> lost(Collection<Call> calls, Map<FilePath, FileEntry> last) {
        return calls.stream()
                .filter(call -> call.outcome() == Outcome.DONE
                        && call.request() instanceof Write write
                        && write.puts().keySet().stream()
                                .anyMatch(path -> Workload.isPermanent(path) && !last.containsKey(path)))
                .toList();
    }

    static Map<FilePath, Sha256> digests(Map<FilePath, FileEntry> manifest, Predicate<FileEntry> wanted) {
        return manifest.values().stream().filter(wanted).collect(Collectors.toMap(FileEntry::path, FileEntry::sha256));
    }

    static <T> void requireEqual(String subject, Map<FilePath, T> found, Map<FilePath, T> expected) {
        if (!found.equals(expected)) {
            throw new Violation(subject + " is wrong: " + differences(found, expected));
        }
    }

    static <T> String differences(Map<FilePath, T> found, Map<FilePath, T> expected) {
        return Stream.concat(found.keySet().stream(), expected.keySet().stream())
                .distinct()
                .sorted()
                .filter(path -> !Objects.equals(found.get(path), expected.get(path)))
                .limit(MAX_DIFFERENCES)
                .map(path -> path + " is " + Objects.toString(found.get(path), "absent") + ", not "
                        + Objects.toString(expected.get(path), "absent"))
                .collect(Collectors.joining("; "));
    }
}
