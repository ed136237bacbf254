package io.filereplication.store;

import static io.filereplication.store.StoreFixture.bytes;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.StorageException;
import io.filereplication.disk.CountingDisk;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.disk.MemoryDisk.Loss;
import io.filereplication.disk.Names;
import io.filereplication.testing.Tier;
import java.nio.charset.StandardCharsets;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Deque;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * The process is killed, or the power fails, after each step of a switch, of the recovery at the next start, and of a
 * journal compaction. A second crash follows at each later step. After each crash, every path has the file that the
 * journal lists, no deleted file is back, and no promised or foreign file is lost.
 *
 * <p>Each process runs in three ways, one for each {@link Compaction}.
 */
final class SwitchCrashTest {
    /** Number of consecutive crashes. */
    private static final int CRASHES = 2;
    /** Sampling rate: only one in this many disk states after the second crash is checked. */
    private static final int ONE_IN = Integer.getInteger("crashes.one-in", 20);

    /**
     * A scenario: the initial files and a sequence of switches, each as a map from path to content. An empty content
     * deletes the path. Content that begins with {@code foreign} belongs to another program. Content that begins with
     * {@code put} is kept before the switch.
     */
    record Scenario(
            String name, Map<String, String> old, List<Map<String, String>> switches, Consumer<MemoryDisk> diskSetup) {
        Scenario(String name, Map<String, String> old, List<Map<String, String>> switches) {
            this(name, old, switches, disk -> {});
        }

        @Override
        public String toString() {
            return name;
        }
    }

    private static Map<String, String> of(String... pairs) {
        Map<String, String> map = new TreeMap<>();
        for (int i = 0; i < pairs.length; i += 2) {
            map.put(pairs[i], pairs[i + 1]);
        }
        return map;
    }

    static Stream<Scenario> scenarios() {
        return Stream.of(
                new Scenario("foreign file at the path", of("f", "foreign f"), List.of(of("f", "new f"), of("f", ""))),
                new Scenario("foreign file above the path", of("h", "foreign h"), List.of(of("h/x", "new x"))),
                new Scenario("foreign file below the path", of("i/z", "foreign z"), List.of(of("i", "new i"))),
                new Scenario("directory becomes file", of("g/x", "old x"), List.of(of("g/x", "", "g", "put g"))),
                new Scenario("file becomes directory", of("e", "old e"), List.of(of("e", "", "e/x", "new x"))),
                new Scenario("new directory", of(), List.of(of("n/x", "put x"), of("n/y", "new y"))),
                new Scenario("new siblings", of(), List.of(of("n/1/x", "put x", "n/2/y", "new y"))),
                new Scenario(
                        "two removals in one directory",
                        of("d/x", "old x", "d/y", "old y", "d/z", "old z"),
                        List.of(of("d/x", ""), of("d/y", ""))),
                new Scenario(
                        "remove, new file", of("b", "old b"), List.of(of("b", "", "c", "put c"), of("b", "new b"))),
                new Scenario(
                        "replace, remove",
                        of("a", "old a", "b", "old b"),
                        List.of(of("a", "new a", "b", ""), of("a", "put a"))),
                new Scenario(
                        "the same file again",
                        of("a", "old a"),
                        List.of(of("a", ""), of("a", "old a"), of("a", "new a"))),
                new Scenario(
                        "replace, remove, no links",
                        of("a", "old a"),
                        List.of(of("a", "new a"), of("a", "")),
                        MemoryDisk::refuseLinks),
                new Scenario(
                        "foreign file, no links",
                        of("f", "foreign f"),
                        List.of(of("f", "new f")),
                        MemoryDisk::refuseLinks),
                new Scenario("replace twice", of("a", "old a"), List.of(of("a", "new a"), of("a", "new a2"))));
    }

    /** Omits the second crash, and so is quick enough for PIT to repeat it for each mutant. */
    @ParameterizedTest
    @MethodSource("scenarios")
    void publishedFilesMatchTheJournalAfterASingleCrash(Scenario scenario) throws StorageException {
        Exploration exploration = new Exploration(scenario, Loss.IN_ANY_ORDER, 1);
        exploration.run();
        assertThat(exploration.faults).isEmpty();
        assertThat(exploration.crashes).hasSizeGreaterThan(20);
    }

    static Stream<Scenario> scenariosOfThisTier() {
        Set<String> first = Set.of("foreign file at the path", "directory becomes file", "replace twice");
        return Tier.choose(scenarios().filter(scenario -> first.contains(scenario.name())), scenarios());
    }

    @ParameterizedTest
    @MethodSource("scenariosOfThisTier")
    @Tag("slow")
    void publishedFilesMatchTheJournalAfterACrashAtAnyStep(Scenario scenario) throws StorageException {
        for (Loss loss : Loss.values()) {
            Exploration exploration = new Exploration(scenario, loss, CRASHES);
            exploration.run();
            assertThat(exploration.faults).as(loss.toString()).isEmpty();
            assertThat(exploration.crashes).hasSizeGreaterThan(20);
        }
    }

    static Stream<Scenario> scenariosOfTwins() {
        return Stream.of(
                new Scenario(
                        "file, and back",
                        of("a", "old a"),
                        List.of(of("a", "", "A", "put A"), of("A", "", "a", "new a")),
                        MemoryDisk::ignoreCase),
                new Scenario(
                        "directory",
                        of("d/x", "old x"),
                        List.of(of("d/x", "", "D/x", "put x")),
                        MemoryDisk::ignoreCase),
                new Scenario(
                        "file becomes directory",
                        of("e", "old e"),
                        List.of(of("e", "", "E/x", "new x")),
                        MemoryDisk::ignoreCase));
    }

    /**
     * Simulates only power losses that preserve the order of operations. With reordering, the fake disk could end up
     * with both {@code a} and {@code A}, which a case-insensitive disk cannot.
     */
    @ParameterizedTest
    @MethodSource("scenariosOfTwins")
    @Tag("slow")
    void publishedFilesMatchTheJournalAfterACrashDuringACaseOnlyRename(Scenario scenario) throws StorageException {
        Exploration exploration = new Exploration(scenario, Loss.IN_ORDER, CRASHES);
        exploration.run();
        assertThat(exploration.faults).isEmpty();
        assertThat(exploration.crashes).hasSizeGreaterThan(20);
    }

    /** How a process compacts its journal. */
    private enum Compaction {
        NEVER,
        /** After its first switch. */
        UNDER_THE_LOCK,
        /**
         * After its last switch. The threshold is zero, and the directories are fsynced ahead before each change of a
         * path, in the middle of its switch.
         */
        AFTER_FSYNCS_AHEAD
    }

    /** A disk after a crash, and the contents that must not be lost. */
    private record Crash(MemoryDisk disk, Set<String> promised, int depth) {}

    /** Runs a background task before each change of a path. */
    private static final class DiskWithBackground extends CountingDisk {
        private final MemoryDisk disk;
        Runnable task = () -> {};

        DiskWithBackground(MemoryDisk disk) {
            super(disk);
            this.disk = disk;
        }

        @Override
        public @Nullable UnaryOperator<String> folding() {
            return disk.folding();
        }

        @Override
        public void link(String name, String other) throws StorageException {
            beforeChangeOf(other);
            super.link(name, other);
        }

        @Override
        public void rename(String name, String other) throws StorageException {
            beforeChangeOf(other);
            super.rename(name, other);
        }

        @Override
        public boolean delete(String name) throws StorageException {
            beforeChangeOf(name);
            return super.delete(name);
        }

        private void beforeChangeOf(String name) {
            if (!name.startsWith(Names.OWN)) {
                task.run();
            }
        }
    }

    private static final class Exploration implements MemoryDisk.Watcher {
        private final Scenario scenario;
        private final Loss loss;
        private final int maxCrashes;
        private final Set<String> crashes = new HashSet<>();
        private final Deque<Crash> unexplored = new ArrayDeque<>();
        private final Set<String> faults = new TreeSet<>();
        private Set<String> promised = new TreeSet<>();
        /** Number of crashes before the current process. */
        private int depth = -1;

        Exploration(Scenario scenario, Loss loss, int maxCrashes) {
            this.scenario = scenario;
            this.loss = loss;
            this.maxCrashes = maxCrashes;
        }

        void run() throws StorageException {
            addCrashState(firstDisk());
            while (!unexplored.isEmpty() && faults.isEmpty()) {
                Crash crash = unexplored.remove();
                depth = crash.depth();
                if (depth == CRASHES && unexplored.size() % ONE_IN != 0) {
                    continue;
                }
                for (Compaction compaction : Compaction.values()) {
                    promised = new TreeSet<>(crash.promised());
                    runProcess(crash.disk().now(), compaction);
                }
            }
        }

        /**
         * Builds the initial disk: publishes the old files, stores the files of the puts in {@code kept/}, and makes
         * everything durable.
         */
        private MemoryDisk firstDisk() throws StorageException {
            MemoryDisk disk = new MemoryDisk();
            scenario.diskSetup().accept(disk);
            StoreFixture fixture = new StoreFixture();
            Store store = fixture.start(disk);
            for (Map.Entry<String, String> file : scenario.old().entrySet()) {
                promised.add(file.getValue());
                if (file.getValue().startsWith("foreign")) {
                    disk.place(FilePath.of(file.getKey()), bytes(file.getValue()));
                } else {
                    fixture.pull(store, file.getKey(), bytes(file.getValue()), 1);
                }
            }
            fixture.manifest.applyUpTo(1);
            for (Map<String, String> change : scenario.switches()) {
                for (Map.Entry<String, String> file : change.entrySet()) {
                    if (file.getValue().startsWith("put")) {
                        promised.add(file.getValue());
                        var _ = StoreFixture.put(store, file.getKey(), bytes(file.getValue()));
                    }
                }
            }
            store.parts.journal().renew();
            return disk.kill().settle();
        }

        private void addCrashState(MemoryDisk disk) {
            if (crashes.add(disk.fingerprint() + promised)) {
                unexplored.add(new Crash(disk, Set.copyOf(promised), depth + 1));
            }
        }

        @Override
        public void changed(MemoryDisk disk) {
            addCrashState(disk.now());
        }

        @Override
        public void syncs(MemoryDisk disk) {
            disk.powerLosses(loss).forEach(this::addCrashState);
        }

        /** Simulates one process, which opens the store and runs the remaining switches. */
        private void runProcess(MemoryDisk disk, Compaction compaction) throws StorageException {
            boolean crashesAgain = depth < maxCrashes;
            if (crashesAgain) {
                disk.watch(this);
            }
            StoreFixture fixture = new StoreFixture();
            DiskWithBackground background = new DiskWithBackground(disk);
            Store store = fixture.open(background);
            int done = (int) Math.max(0, store.parts.journal().appliedIndex() - 1);
            check(disk, store, done, "the start");
            // After the start, the node could promise any of these files to a peer, so later crashes must not lose
            // them.
            promised.addAll(contents(disk, false));
            registerUpTo(done, fixture);
            store.opened();
            int compactsAfter = compaction == Compaction.UNDER_THE_LOCK ? done + 1 : -1;
            if (compaction == Compaction.AFTER_FSYNCS_AHEAD) {
                ChangedDirectories directories = store.parts.journal().directories;
                directories.start(fixture.scheduler, 0);
                background.task = directories::syncAhead;
                compactsAfter = scenario.switches().size();
            }
            for (int next = done; next <= scenario.switches().size() && faults.isEmpty(); next++) {
                if (next == compactsAfter) {
                    store.collect();
                    promised.retainAll(contents(disk, true));
                    store.parts.journal().renew();
                    check(disk, store, next, "a new journal");
                }
                if (next < scenario.switches().size()) {
                    makeSwitch(next, fixture, store);
                    check(disk, store, next + 1, "switch " + next);
                }
            }
            if (crashesAgain) {
                syncs(disk);
            }
        }

        private void registerUpTo(int done, StoreFixture fixture) {
            Map<String, String> registered = new LinkedHashMap<>(scenario.old());
            registered.values().removeIf(content -> content.startsWith("foreign"));
            Map<String, Integer> since = new LinkedHashMap<>();
            for (int i = 0; i < done; i++) {
                int index = i + 2;
                scenario.switches().get(i).forEach((path, content) -> {
                    registered.put(path, content);
                    since.put(path, index);
                });
            }
            fixture.manifest.clear();
            registered.forEach((path, content) -> {
                if (!content.isEmpty()) {
                    fixture.manifest.register(StoreFixture.entry(path, bytes(content), since.getOrDefault(path, 1)));
                }
            });
            fixture.manifest.applyUpTo(done + 1L);
        }

        private void makeSwitch(int number, StoreFixture fixture, Store store) throws StorageException {
            registerUpTo(number + 1, fixture);
            List<PullStore.Whole> files = new ArrayList<>();
            List<FilePath> removed = new ArrayList<>();
            for (Map.Entry<String, String> change :
                    scenario.switches().get(number).entrySet()) {
                if (change.getValue().isEmpty()) {
                    removed.add(FilePath.of(change.getKey()));
                } else {
                    FileEntry entry = fixture.manifest.get(FilePath.of(change.getKey()));
                    files.add(StoreFixture.receive(store, entry, bytes(change.getValue())));
                }
            }
            List<FileEntry> entries =
                    files.stream().map(file -> file.file().entry()).toList();
            assertThat(store.keep(files)).allMatch(Optional::isEmpty);
            assertThat(store.change(entries, removed, () -> true).files())
                    .allMatch(outcome -> outcome.result() == PullStore.Result.PUBLISHED);
        }

        /** Returns the contents of all files, with or without partial ones. */
        private static Set<String> contents(MemoryDisk disk, boolean partial) throws StorageException {
            Set<String> found = new TreeSet<>();
            disk.published().values().forEach(bytes -> found.add(new String(bytes, StandardCharsets.UTF_8)));
            for (String directory : partial ? List.of(Names.KEPT, Names.PARTIAL) : List.of(Names.KEPT)) {
                for (String name : disk.list(directory)) {
                    byte[] bytes = disk.bytes(directory + "/" + name);
                    if (bytes != null) {
                        found.add(new String(bytes, StandardCharsets.UTF_8));
                    }
                }
            }
            return found;
        }

        private void check(MemoryDisk disk, Store store, int done, String when) throws StorageException {
            Map<FilePath, byte[]> files = disk.published();
            if (done > 0 && store.parts.journal().appliedIndex() < done + 1L) {
                faults.add(when + ": a record is lost");
            }
            for (PublishedFile file : store.page(null, 100)) {
                byte[] contentOnDisk = files.get(file.path());
                if (contentOnDisk == null) {
                    faults.add(when + ": " + file.path() + " is empty");
                } else if (!StoreFixture.digests(contentOnDisk)
                        .whole()
                        .equals(file.entry().sha256())) {
                    faults.add(when + ": " + file.path() + " has a wrong file");
                } else if (store.lookUp(file.entry()) != PullStore.Presence.HERE) {
                    faults.add(when + ": " + file.path() + " has to be hashed");
                }
            }
            files.forEach((path, content) -> {
                boolean isForeign = new String(content, StandardCharsets.UTF_8).startsWith("foreign");
                if (store.published(path) == null && !isForeign) {
                    faults.add(when + ": the removed file " + path + " is back");
                }
            });
            Set<String> lost = new TreeSet<>(promised);
            lost.removeAll(contents(disk, false));
            lost.forEach(content -> faults.add(when + ": '" + content + "' is lost"));
            for (String name : disk.list(Names.PARTIAL)) {
                if (disk.hasSecondName(Names.PARTIAL + "/" + name)) {
                    faults.add(when + ": a published file would be written to");
                }
            }
            if (!faults.isEmpty()) {
                faults.add(Arrays.toString(disk.steps().toArray()));
            }
        }
    }
}
