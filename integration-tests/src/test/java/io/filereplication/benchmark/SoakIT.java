package io.filereplication.benchmark;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.benchmark.SoakMain.Shape;
import io.filereplication.benchmark.Usage.Resource;
import io.filereplication.testing.FreePorts;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;

/**
 * Checks that a member needs no more resources after 10 N operations than after N. Two of three members run a
 * {@link SoakWorkload}, and the third one is down during the second half.
 *
 * <p>A log grows between two purges, and small changes need many minutes to cause one. So before each measurement,
 * large entries lengthen the log until the members have purged all earlier entries by their own rules.
 *
 * <p>The second measurement is repeated while it shows growth, because deleted files and idle threads stay for a while,
 * but a leak stays for ever.
 */
@Tag("long")
@EnabledOnOs(OS.LINUX)
@Timeout(value = 30, unit = TimeUnit.MINUTES, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class SoakIT {
    private static final int N = Integer.getInteger("soak.operations", 2_400);
    /** Each of these entries has half a MiB. A purge needs two snapshots, and 64 MiB of log cause one. */
    private static final int MAX_LARGE_ENTRIES = 512;
    /** A purge may wait a minute for a silent member. */
    private static final Duration SILENCE = Duration.ofSeconds(65);

    /** Replaced files stay in {@code kept/} for a minute or two, and idle threads for a minute. */
    private static final Duration SETTLING = Duration.ofMinutes(3);

    private static final long MIB = 1 << 20;

    /**
     * Without dead space, a collection leaves only the live objects. The number of processors sizes the pools of
     * threads and buffers.
     */
    private static final List<String> OPTIONS = List.of(
            "-XX:TieredStopAtLevel=1",
            "-XX:+UseSerialGC",
            "-XX:MarkSweepDeadRatio=0",
            "-XX:ActiveProcessorCount=2",
            "-Xms128m",
            "-Xmx512m",
            "-XX:MaxDirectMemorySize=128m",
            "-XX:+ExitOnOutOfMemoryError",
            "--enable-native-access=ALL-UNNAMED",
            "--sun-misc-unsafe-memory-access=allow");

    /** The classes in the caches of names and paths, and in the lists of recent terms. These fill slowly. */
    private static final Pattern CACHED =
            Pattern.compile(".*\\.(FilePath|Sha256|Names\\$Named|RecentPaths\\$Slot|MemberLog\\$Commit)");
    /** The slots of {@code Names}, and of the two {@code RecentPaths}. */
    private static final int CACHE_SLOTS = 4_096 + 2 * 1_024;

    private final List<String> peers = Stream.of("n1", "n2", "n3")
            .map(id -> id + "," + FreePorts.next() + "," + FreePorts.next())
            .toList();

    @TempDir(cleanup = CleanupMode.ON_SUCCESS)
    private Path logs;

    @AutoClose
    private Workspace workspace;

    @AutoClose("shutdownNow")
    private final ExecutorService threads = Executors.newCachedThreadPool();

    private final List<ChildProcess> writers = new ArrayList<>();
    private long operations;

    @BeforeEach
    void createWorkspace() throws IOException {
        workspace = Workspace.create(logs);
    }

    @Test
    void nothingGrowsInANode() throws Exception {
        soak(Shape.NODE);
    }

    @Test
    void nothingGrowsInAServerWithTheDefaultsOfRatis() throws Exception {
        soak(Shape.SERVER);
    }

    private void soak(Shape shape) throws Exception {
        writers.add(start(shape, 0, createHome()));
        writers.add(start(shape, 1, createHome()));
        Path thirdHome = createHome();
        ChildProcess third = start(shape, 2, thirdHome);

        runUntil(N);
        purgeLogs();
        Map<ChildProcess, Usage> early = new HashMap<>();
        for (ChildProcess writer : writers) {
            early.put(writer, measure(writer));
        }

        runUntil(5L * N);
        third.kill();
        long killedNanos = System.nanoTime();
        runUntil(10L * N);
        if (shape == Shape.SERVER) {
            await().atMost(SILENCE.multipliedBy(2)).until(() -> System.nanoTime() - killedNanos > SILENCE.toNanos());
        }
        purgeLogs();
        for (ChildProcess writer : writers) {
            assertNoGrowth(writer, early.get(writer));
        }

        String files = writers.getFirst().send("files");
        assertThat(files).contains("n1/hot", "n2/db/CURRENT").doesNotContain("MISSING", "DAMAGED");
        assertThat(start(shape, 2, thirdHome).send("files")).isEqualTo(files);
    }

    /** The directory is in memory if that has room, because the fsyncs of a disk would take most of the time. */
    private Path createHome() throws IOException {
        Path memory = workspace.inMemory("member");
        Path home = Files.getFileStore(memory).getTotalSpace() > 4_096 * MIB ? memory : workspace.onDisk("member");
        Files.createDirectory(home.resolve("tmp"));
        Path secret = Files.createFile(
                home.resolve("secret"),
                PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------")));
        Files.writeString(secret, "k1:" + Base64.getEncoder().encodeToString(new byte[32]));
        return home;
    }

    private ChildProcess start(Shape shape, int member, Path home) throws Exception {
        List<String> options = new ArrayList<>(OPTIONS);
        options.add("-Djava.io.tmpdir=" + home.resolve("tmp"));
        List<String> arguments = new ArrayList<>(List.of(shape.name(), home.toString(), peers.get(member)));
        arguments.addAll(peers);
        Path log = Files.createTempFile(logs, "n" + (member + 1) + "-", ".log");
        Callable<ChildProcess> start = () -> new ChildProcess(workspace, options, SoakMain.class, arguments, log);
        Path released = Workspace.releasedJar().orElse(null);
        return released == null ? start.call() : Workspace.withJar(released, start);
    }

    private void runUntil(long total) throws Exception {
        while (operations < total) {
            List<Future<String>> cycles = writers.stream()
                    .map(writer -> threads.submit(() -> writer.send("cycle")))
                    .toList();
            for (Future<String> cycle : cycles) {
                cycle.get();
                operations += SoakWorkload.OPERATIONS_PER_CYCLE;
            }
        }
    }

    /** Lengthens the log until each writer has purged its present entries. Gives up if a log only grows. */
    private void purgeLogs() throws IOException {
        long end = Long.parseLong(writers.getFirst().send("next-index"));
        int entries = 0;
        for (ChildProcess writer : writers) {
            while (entries < MAX_LARGE_ENTRIES && Long.parseLong(writer.send("first-index")) < end) {
                writers.getFirst().send("lengthen-log");
                entries++;
            }
        }
    }

    private void assertNoGrowth(ChildProcess writer, Usage early) {
        await().pollInSameThread()
                .pollDelay(Duration.ZERO)
                .pollInterval(Duration.ofSeconds(10))
                .atMost(SETTLING)
                .untilAsserted(() -> {
                    List<String> growth = growth(early, measure(writer));
                    String classes = writer.send("classes").replace('\t', '\n');
                    assertThat(growth)
                            .withFailMessage("These have grown: %s. The largest classes are:%n%s%n", growth, classes)
                            .isEmpty();
                });
    }

    private static List<String> growth(Usage early, Usage late) {
        List<String> grown = new ArrayList<>();
        for (Resource resource : late.resources()) {
            if (late.of(resource) > early.of(resource) + tolerance(resource)) {
                grown.add("%s from %,d to %,d".formatted(resource, early.of(resource), late.of(resource)));
            }
        }
        return grown;
    }

    /** The amount by which two measurements can differ without a leak. It does not depend on N. */
    private static long tolerance(Resource resource) {
        return switch (resource.kind()) {
            case HEAP_ARRAY_BYTES -> 16 * MIB; // Ratis caches between one and seven segments
            case HEAP_OTHER_BYTES -> 2 * MIB;
            case OBJECTS -> CACHED.matcher(resource.subject()).matches() ? CACHE_SLOTS : 200;
            case DIRECT_BYTES -> 16 * MIB; // Netty allocates chunks of 4 MiB
            case DESCRIPTORS, THREADS -> 25;
            case INODES -> inodeTolerance(resource.subject());
            case DISK_BYTES -> diskTolerance(resource.subject());
        };
    }

    private static long inodeTolerance(String directory) {
        return switch (directory) {
            case "raft/file-group/current" -> 250; // each election begins a segment
            case "files/.filereplication/trash" -> SoakMain.TRASH_BYTES / 4_096 + 100;
            case "files/.filereplication/digests", "files/.filereplication/checksums" -> 10;
            default -> 100;
        };
    }

    private static long diskTolerance(String directory) {
        return switch (directory) {
            case "raft/file-group/current" -> 72 * MIB; // the log between two snapshots, and some segments
            case "files/.filereplication/journal" -> 17 * MIB; // is compacted after 16 MiB
            case "files/.filereplication/removals" -> MIB + MIB / 4; // their limit for a small trash
            case "files/.filereplication/trash" -> SoakMain.TRASH_BYTES + MIB;
            case "files/.filereplication/kept", "files/.filereplication/partial" -> 4 * MIB; // until the next scan
            case "files" -> 3 * MIB; // the last checkpoint of each writer may have a large file
            case "views" -> 16 * MIB; // a few spare views, which can still link to large files
            default -> MIB / 4;
        };
    }

    private Usage measure(ChildProcess writer) throws IOException {
        Usage usage = Usage.parse(writer.send("measure"));
        System.out.printf("n%d after %,d operations:%n", writers.indexOf(writer) + 1, operations);
        for (Resource resource : usage.resources()) {
            if (resource.kind() != Usage.Kind.OBJECTS || usage.of(resource) > 100) {
                System.out.printf("%,15d %s%n", usage.of(resource), resource);
            }
        }
        return usage;
    }
}
