package io.filereplication.pull;

import static io.filereplication.pull.OneNode.A;
import static io.filereplication.pull.OneNode.content;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.Sha256;
import io.filereplication.pull.PendingChanges.State;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * A reader sums rows between any two switches and must find each row exactly once. Meanwhile compactions overlap, paths
 * are rewritten, bytes are lost, the node restarts, and its filter excludes paths.
 */
class PendingChangesTest {
    private static final int HISTORIES = Integer.getInteger("changes.histories", 5_000);
    private static final int STEPS = 14;
    private static final FilePath LATEST = FilePath.of("latest");
    private static final List<FilePath> PATHS =
            List.of("a", "b", "c", "d", "a/x", "b/x").stream().map(FilePath::of).toList();

    private static FileEntry file(String path, String text, long index) {
        return FakeManifest.entry(FilePath.of(path), content(text), A, new Lsn(index, 0));
    }

    @Test
    void aFileThatALaterChangeDeletesBeforeItArrivesIsNeverPublished() {
        Set<FileEntry> localFiles = new HashSet<>();
        PendingChanges changes = new PendingChanges(file -> false, localFiles::contains);
        FileEntry c = file("c", "rows of a and b", 1);
        FileEntry d = file("d", "rows of c", 2);
        changes.changed(
                new State().delete(FilePath.of("a")).delete(FilePath.of("b")).put(c));
        changes.changed(new State().delete(c.path()).put(d));
        assertThat(changes.next()).isNull();
        assertThat(changes.awaits(c)).isTrue();

        localFiles.add(d);
        changes.arrived(d);
        State next = changes.next();
        assertThat(next).isNotNull();
        assertThat(next.files()).containsExactly(d);
        assertThat(changes.finished(next)).isEmpty();
        assertThat(changes.size()).isZero();
    }

    /** One file of the first change arrives late, while 999 later changes rewrite its other file. */
    @Test
    void allChangesThatWaitBehindAnIncompleteChangeAreMergedIntoOne() {
        Set<FileEntry> localFiles = new HashSet<>();
        PendingChanges changes = new PendingChanges(file -> false, localFiles::contains);
        State first = new State().put(file("slow", "rows", 1)).put(file("latest", "1", 1));
        changes.changed(first);
        FileEntry latest = file("latest", "1", 1);
        for (int i = 2; i <= 1_000; i++) {
            latest = file("latest", "" + i, i);
            changes.changed(new State().put(latest).delete(FilePath.of("old")));
        }
        localFiles.addAll(first.files());
        changes.arrived(first.files().get(0));
        assertThat(changes.next()).isSameAs(first);
        assertThat(changes.finished(first)).containsExactly(latest);
        assertThat(changes.next()).isNull();

        localFiles.add(latest);
        changes.arrived(latest);
        State last = changes.next();
        assertThat(last).isNotNull();
        assertThat(last.files()).containsExactly(latest);
        assertThat(changes.finished(last)).isEmpty();
        assertThat(changes.size()).isZero();
    }

    /**
     * Each iteration adds an independent change, and a second change that rewrites "latest" and overlaps the previous
     * iteration. The files of the independent changes arrive three iterations late.
     */
    @Test
    void aPathDoesNotStarveWhileNewIncompleteChangesKeepOverlappingWithItsChanges() {
        Set<FileEntry> localFiles = new HashSet<>();
        PendingChanges changes = new PendingChanges(file -> false, localFiles::contains);
        int late = 3;
        int shown = late;
        for (int i = late; i <= 100; i++) {
            changes.changed(new State().put(file("a" + i, "", i)).put(file("b" + i, "", i)));
            changes.changed(new State().put(file("latest", "" + i, i)).delete(FilePath.of("a" + (i - 1))));
            for (String path : List.of("a", "b")) {
                FileEntry file = file(path + (i - late), "", i - late);
                localFiles.add(file);
                changes.arrived(file);
            }
            localFiles.add(file("latest", "" + i, i));
            for (State next = changes.next(); next != null; next = changes.next()) {
                shown = next.paths().containsKey(LATEST) ? i : shown;
                changes.finished(next);
            }
            assertThat(i - shown).as("steps without a newer file").isLessThan(3 * late);
        }
    }

    @Test
    void aChangeThatFailsToPublishDoesNotBlockIndependentChanges() {
        PendingChanges changes = new PendingChanges(file -> false, file -> true);
        State refused = new State().put(file("a", "1", 1)).put(file("link", "1", 1));
        changes.changed(refused);
        assertThat(changes.next()).isSameAs(refused);
        changes.failed(refused);
        State other = new State().put(file("b", "2", 2)).put(file("c", "2", 2));
        changes.changed(other);
        assertThat(changes.next()).isSameAs(other);
        changes.finished(other);
        assertThat(changes.next()).isNull();

        // The next change removes the cause.
        changes.changed(new State().delete(FilePath.of("link")));
        assertThat(changes.next()).isNull();
        changes.retry();
        State next = changes.next();
        assertThat(next).isNotNull();
        assertThat(next.files()).containsExactly(file("a", "1", 1));
        assertThat(changes.isUnfinished(refused)).isFalse();
    }

    @Test
    void aChangeDoesNotWaitForAFailedChangeEvenIfALaterChangeOverlapsBoth() {
        Set<FileEntry> localFiles = new HashSet<>();
        PendingChanges changes = new PendingChanges(file -> false, localFiles::contains);
        State refused = new State().put(file("a", "1", 1)).put(file("link", "1", 1));
        localFiles.addAll(refused.files());
        changes.changed(refused);
        changes.failed(changes.next());
        State slow = new State().put(file("b", "2", 2)).put(file("c", "2", 2));
        changes.changed(slow);
        changes.changed(new State().delete(FilePath.of("a")).delete(FilePath.of("b")));
        assertThat(changes.next()).isNull();

        localFiles.addAll(slow.files());
        changes.arrived(slow.files().get(0));
        assertThat(changes.next()).isSameAs(slow);
    }

    /**
     * A file that this node missed while it was down cannot be published. Meanwhile, an independent change arrives, and
     * a third change overlaps both.
     */
    @Test
    void abandoningAnAtomicCatchUpReturnsItsUnpublishedFilesOnce() {
        PendingChanges changes = new PendingChanges(file -> false, file -> true);
        changes.compare();
        State missed = new State().put(file("a", "1", 1)).put(file("link", "1", 1));
        changes.compared(changes.comparison(), missed);
        changes.failed(changes.next());
        State other = new State().put(file("b", "2", 2)).put(file("c", "2", 2));
        changes.changed(other);
        changes.changed(new State().delete(FilePath.of("a")).delete(FilePath.of("b")));
        assertThat(changes.next()).isSameAs(other);
        changes.finished(other);

        State rest = changes.giveUp(missed);
        assertThat(rest).isNotNull();
        assertThat(rest.files()).containsExactly(file("link", "1", 1));
        assertThat(changes.size()).isZero();
        assertThat(changes.giveUp(missed)).isNull();
    }

    /** A second snapshot is installed while the files are still compared with the first one. */
    @Test
    void theResultOfAScanAgainstAnOutdatedManifestIsIgnored() {
        PendingChanges changes = new PendingChanges(file -> false, file -> true);
        changes.compare();
        long older = changes.comparison();
        changes.compare();
        changes.compared(older, new State().delete(FilePath.of("a")));
        assertThat(changes.isComparing()).isTrue();
        changes.compared(changes.comparison(), new State().delete(FilePath.of("b")));
        assertThat(changes.next().removed()).containsExactly(FilePath.of("b"));
    }

    @Test
    @Tag("slow")
    void readersSeeEveryRowExactlyOnceDuringRandomCompactionsAndRestarts() {
        for (int seed = 0; seed < HISTORIES; seed++) {
            History history = new History(new Random(seed));
            history.run();
            assertThat(history.violations)
                    .as("history %d: %s", seed, history.trace)
                    .isEmpty();
        }
    }

    /** Each step rewrites two paths, but only every second step receives a file. */
    @Test
    void pathsThatAreRewrittenFasterThanTheirFilesArriveDoNotStarve() {
        FilePath index = FilePath.of("index");
        History history = new History(new Random(0));
        Map<FilePath, Integer> served = new HashMap<>();
        int moved = 0;
        for (int step = 0; step < 200; step++) {
            history.register(new State().put(history.content(LATEST, Set.of())).put(history.content(index, Set.of())));
            FileEntry before = history.published.get(LATEST);
            if (step % 2 == 1) {
                history.fetching.clear();
                history.fetch();
                FilePath longest = history.fetching.keySet().stream()
                        .min(Comparator.comparing(path -> served.getOrDefault(path, -1)))
                        .orElseThrow();
                served.put(longest, step);
                history.arrive(longest);
                history.publish();
            }
            moved = Objects.equals(before, history.published.get(LATEST)) ? moved : step;
            assertThat(step - moved).as("steps without a newer file").isLessThan(10);
        }
        assertThat(history.violations).isEmpty();
    }

    private static boolean overlap(FilePath one, FilePath other) {
        return one.equals(other) || one.isAbove(other) || other.isAbove(one);
    }

    private static final class History {
        final Random random;
        final Map<Sha256, Set<Integer>> rows = new HashMap<>();
        final List<Map<FilePath, FileEntry>> states = new ArrayList<>(List.of(Map.of()));
        final List<State> log = new ArrayList<>(List.of(new State()));
        final Map<FilePath, FileEntry> published = new TreeMap<>();
        final Set<FileEntry> localFiles = new HashSet<>();
        final Set<FileEntry> gone = new HashSet<>();
        final Map<FilePath, FileEntry> fetching = new TreeMap<>();
        final PendingChanges changes = new PendingChanges(file -> false, localFiles::contains);
        /** Paths that the filter of this node excludes. Changes that share such a path still depend on each other. */
        final Set<FilePath> unwanted;

        final Set<Integer> deleted = new HashSet<>();
        final Set<String> violations = new TreeSet<>();
        final List<String> trace = new ArrayList<>();
        /** The changes that the node missed before its last start. */
        State difference = new State();
        /** The last log entry that was registered before this start. */
        int missed;

        Map<FilePath, Integer> shown = new HashMap<>();
        Set<Integer> expectedRows = new HashSet<>();
        int row;
        int contents;

        History(Random random) {
            this.random = random;
            this.unwanted = choose(List.of(Set.of(), Set.of(), Set.of(PATHS.get(3)), Set.of(LATEST)));
        }

        Map<FilePath, FileEntry> manifest() {
            return states.get(states.size() - 1);
        }

        <T> T choose(Collection<T> options) {
            return List.copyOf(options).get(random.nextInt(options.size()));
        }

        void run() {
            State first = new State();
            for (int i = 0; i < 3; i++) {
                first.put(content(PATHS.get(i), Set.of(++row)));
            }
            localFiles.addAll(first.files());
            register(first);
            publish();
            for (int i = 0; i < STEPS; i++) {
                switch (random.nextInt(8)) {
                    case 0, 1 -> {
                        State change = change();
                        if (random.nextInt(3) == 0) {
                            localFiles.addAll(change.files());
                        }
                        register(change);
                    }
                    case 2, 3, 4 -> {
                        if (!fetching.isEmpty()) {
                            arrive(choose(fetching.keySet()));
                        }
                    }
                    case 5 -> dropReplacedBytes();
                    case 6 -> restart();
                    default -> {
                        if (!manifest().isEmpty()) {
                            gone.add(choose(manifest().values()));
                        }
                    }
                }
                fetch();
                publish();
            }
            settle();
        }

        FileEntry content(FilePath path, Set<Integer> fileRows) {
            FileEntry entry = FakeManifest.entry(
                    path, OneNode.content("content " + ++contents), A, new Lsn(states.size(), contents));
            rows.put(entry.sha256(), fileRows);
            return entry;
        }

        Set<Integer> rowsOf(Collection<FileEntry> files) {
            Set<Integer> all = new TreeSet<>();
            files.forEach(file -> all.addAll(rows.getOrDefault(file.sha256(), Set.of())));
            return all;
        }

        /** Returns a random change. Only a delete loses rows, and no change duplicates rows. */
        State change() {
            Map<FilePath, FileEntry> now = manifest();
            State change = new State();
            List<FilePath> files = PATHS.stream().filter(now::containsKey).toList();
            List<FilePath> free = PATHS.stream()
                    .filter(path -> now.keySet().stream().noneMatch(other -> overlap(path, other)))
                    .toList();
            FilePath one = files.isEmpty() ? null : choose(files);
            List<FilePath> others =
                    files.stream().filter(path -> !path.equals(one)).toList();
            FilePath two = others.isEmpty() ? null : choose(others);
            switch (random.nextInt(6)) {
                case 0 -> {
                    if (one != null && two != null && !free.isEmpty()) {
                        change.delete(one)
                                .delete(two)
                                .put(content(choose(free), rowsOf(List.of(now.get(one), now.get(two)))));
                    }
                }
                case 1 -> {
                    if (one != null && two != null) {
                        change.delete(one).put(content(two, rowsOf(List.of(now.get(one), now.get(two)))));
                    }
                }
                case 2 -> {
                    FilePath other = one == null
                            ? null
                            : FilePath.of(
                                    one.value().endsWith("/x") ? one.value().substring(0, 1) : one.value() + "/x");
                    if (one != null
                            && PATHS.contains(other)
                            && now.keySet().stream().noneMatch(path -> !path.equals(one) && overlap(path, other))) {
                        change.delete(one).put(content(other, rowsOf(List.of(now.get(one)))));
                    }
                }
                case 3 -> {
                    if (one != null && two != null) {
                        Set<Integer> all = rowsOf(List.of(now.get(one), now.get(two)));
                        Set<Integer> even = new TreeSet<>(all);
                        even.removeIf(each -> each % 2 != 0);
                        Set<Integer> odd = new TreeSet<>(all);
                        odd.removeAll(even);
                        change.put(content(one, even)).put(content(two, odd));
                    }
                }
                case 4 -> {
                    if (one != null) {
                        change.delete(one);
                    }
                }
                default -> {
                    if (!free.isEmpty()) {
                        change.put(content(free.get(0), Set.of(++row)));
                    }
                }
            }
            if (random.nextBoolean()) {
                change.put(content(LATEST, Set.of()));
            }
            return change;
        }

        void register(State change) {
            changes.changed(apply(change));
        }

        /** Restarts the node, which may have missed a change, and compares its files with the manifest. */
        void restart() {
            fetching.clear();
            changes.compare();
            if (random.nextBoolean()) {
                apply(change());
            }
            difference = new State();
            published.keySet().stream()
                    .filter(path -> !manifest().containsKey(path))
                    .forEach(difference::delete);
            manifest().values().stream()
                    .filter(file -> !published.containsValue(file))
                    .forEach(difference::put);
            if (random.nextBoolean()) {
                register(change());
            }
            changes.compared(changes.comparison(), difference);
            trace.add("start " + difference);
            missed = log.size() - 1;
            shown.clear();
        }

        private State apply(State registered) {
            State change = new State();
            registered.paths().forEach((path, file) -> {
                if (file.isPresent() && !unwanted.contains(path)) {
                    change.put(file.get());
                } else {
                    change.delete(path);
                }
            });
            Map<FilePath, FileEntry> next = new TreeMap<>(manifest());
            change.paths()
                    .forEach((path, file) -> file.ifPresentOrElse(put -> next.put(path, put), () -> next.remove(path)));
            Set<Integer> before = rowsOf(manifest().values());
            Set<Integer> after = rowsOf(next.values());
            before.removeAll(after);
            deleted.addAll(before);
            expectedRows.retainAll(after);
            states.add(next);
            log.add(change);
            gone.removeAll(next.values());
            trace.add("change " + change);
            return change;
        }

        void arrive(FilePath path) {
            FileEntry file = fetching.remove(path);
            localFiles.add(file);
            trace.add("arrived " + file);
            changes.arrived(file);
        }

        /** This node and all members delete replaced bytes. */
        void dropReplacedBytes() {
            for (Map<FilePath, FileEntry> state : states) {
                state.values().stream()
                        .filter(file -> !manifest().containsValue(file))
                        .forEach(gone::add);
            }
            localFiles.removeIf(file -> !published.containsValue(file)
                    && !changes.awaits(file)
                    && !manifest().containsValue(file));
        }

        void fetch() {
            List<FileEntry> wanted = new ArrayList<>();
            for (Map<FilePath, FileEntry> state : states) {
                state.values().stream().filter(changes::awaits).forEach(wanted::add);
            }
            wanted.addAll(manifest().values());
            for (FileEntry file : wanted) {
                if (!localFiles.contains(file) && !gone.contains(file)) {
                    fetching.putIfAbsent(file.path(), file);
                }
            }
        }

        void publish() {
            for (State state = changes.next(); state != null; state = changes.next()) {
                trace.add("publish " + state);
                state.paths().keySet().forEach(published::remove);
                state.files().forEach(file -> published.put(file.path(), file));
                changes.finished(state);
                observe();
            }
            observe();
        }

        void observe() {
            List<Integer> seen = new ArrayList<>();
            published.values().forEach(file -> seen.addAll(rows.getOrDefault(file.sha256(), Set.of())));
            for (FilePath path : published.keySet()) {
                if (published.keySet().stream().anyMatch(path::isAbove)) {
                    violations.add("a file is in the way");
                }
            }
            if (!seen.containsAll(expectedRows)) {
                violations.add("a row is missing");
            }
            // The node does not know which missed paths belonged to which change, so it cannot see a dependency through
            // an excluded path. Duplicate rows are allowed in that case.
            boolean isCatchingUp = changes.isUnfinished(difference);
            if (new HashSet<>(seen).size() < seen.size() && (!isCatchingUp || unwanted.isEmpty())) {
                violations.add("a row is there twice");
            }
            expectedRows.addAll(seen);
            expectedRows.retainAll(rowsOf(manifest().values()));
            expectedRows.removeAll(deleted);
            if (!isCatchingUp) {
                checkAtomicity();
            }
        }

        /**
         * Checks that each change is visible as a whole or not at all, and that no path returns to an older version.
         */
        void checkAtomicity() {
            Map<FilePath, Integer> next = new LinkedHashMap<>();
            for (State change : log) {
                change.paths()
                        .keySet()
                        .forEach(path -> next.put(path, firstMatchingIndex(path, shown.getOrDefault(path, missed))));
            }
            boolean moved = true;
            while (moved) {
                moved = false;
                for (int at = missed + 1; at < log.size(); at++) {
                    int index = at;
                    Set<FilePath> paths = log.get(at).paths().keySet();
                    if (paths.stream().anyMatch(path -> next.getOrDefault(path, 0) >= index)) {
                        for (FilePath path : paths) {
                            if (next.getOrDefault(path, 0) < at) {
                                next.put(path, firstMatchingIndex(path, at));
                                moved = true;
                            }
                        }
                    }
                }
            }
            shown = next;
        }

        /** Returns the first log entry from {@code minIndex} on after which the manifest matched the published file. */
        int firstMatchingIndex(FilePath path, int minIndex) {
            @Nullable FileEntry file = published.get(path);
            for (int at = minIndex; at < states.size(); at++) {
                FileEntry then = states.get(at).get(path);
                if (file == null ? then == null : file.equals(then)) {
                    return at;
                }
            }
            violations.add("half a change is shown");
            return states.size();
        }

        /** Makes all registered bytes available again. The node must then reach the state of the manifest. */
        void settle() {
            gone.removeAll(manifest().values());
            for (int i = 0; i < 60 && !published.equals(manifest()); i++) {
                fetch();
                List.copyOf(fetching.keySet()).forEach(this::arrive);
                publish();
            }
            if (!published.equals(manifest())) {
                violations.add("the node does not reach the state of the manifest");
            }
        }
    }
}
