package io.filereplication.benchmark;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.benchmark.IngestGroup.Load;
import io.filereplication.plugin.FileReplicationConfigKeys;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/**
 * Checks the manual's sizing table: direct memory, open files, the heap for files and for the log, and the size of a
 * snapshot. Other tests check the remaining rows:
 *
 * <ul>
 *   <li>disk for files: {@code SpaceReservationsTest} and {@code TrashTest}
 *   <li>disk for the log, and the number of snapshots: {@code BackgroundSnapshotTest} and {@code LongLogTest}
 *   <li>network: {@code ForwardingTest}, {@code FailingRelaysTest} and {@code SitesTest}
 * </ul>
 */
@Tag("long")
class SizingIT {
    private static final Path MANUAL = Path.of("..", "docs", "operations.md");
    private static final Path DERIVATION = Path.of("..", "docs", "internals", "edge-cases.md");
    /** The journal's share of the heap for each file, which a manifest alone lacks. */
    private static final int JOURNAL_BYTES = 70;

    private static final int MIB = 1 << 20;
    private static final int WRITERS = 4;
    private static final int SMALL_FILES = 150;
    private static final long MAX_WRITER_BYTES = 96_000_000;

    /** Without dead space, a collection leaves only the live objects. */
    private static final List<String> EXACT_HEAP = List.of(
            "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:MarkSweepDeadRatio=0", "-XX:-UseTLAB", "-Xmx200m");

    @Test
    void steadyWritingNeedsNoGarbageCollection(@TempDir Path directory) throws Exception {
        long allowedBytes = directBytesOfManual();
        try (Workspace workspace = Workspace.create(directory)) {
            IngestGroup group = startWithDirectMemory(workspace, directory, allowedBytes);
            assertWithin(allowedBytes, group.write(new Load(20 * MIB, WRITERS), WRITERS, false));
            assertWithin(allowedBytes, group.write(new Load(3 * MIB, WRITERS), WRITERS, true));
            long descriptors = group.descriptors();

            assertWithin(allowedBytes, group.write(new Load(20_000, WRITERS), SMALL_FILES, true));

            assertThat(group.descriptors())
                    .isLessThan(descriptors + SMALL_FILES / 2)
                    .isLessThan(4_096);
        }
    }

    @Test
    @Timeout(value = 5, unit = TimeUnit.MINUTES)
    void manyLargePutsFitIntoASmallContainer(@TempDir Path directory) throws Exception {
        try (Workspace workspace = Workspace.create(directory)) {
            IngestGroup group = startWithDirectMemory(workspace, directory, 128 * MIB);

            assertWithin(128 * MIB, group.write(new Load(24 * MIB, 24), 24, true));

            assertThat(group.logs())
                    .allSatisfy(log -> assertThat(log)
                            .containsOnlyOnce("128 MiB of direct memory")
                            .doesNotContain("OutOfMemoryError", "MaxDirectMemorySize"));
        }
    }

    @Test
    void theTotalOfDirectMemoryFollowsFromTheFormula() throws Exception {
        assertThat((long) numberBefore(" MiB in total") * MIB).isEqualTo(directBytesOfManual());
    }

    @Test
    void aRegisteredFileNeedsTheStatedHeapAndSnapshotBytes(@TempDir Path directory) throws Exception {
        int files = 40_000;
        Path snapshot = directory.resolve("snapshot");
        try (Workspace workspace = Workspace.create(directory)) {
            double heapBytes = Double.parseDouble(probe(workspace, "heap", Integer.toString(files)));
            double s3HeapBytes = Double.parseDouble(probe(workspace, "heap-s3", Integer.toString(files)));
            probe(workspace, "save", Integer.toString(files), snapshot.toString());

            assertThat(heapBytes + JOURNAL_BYTES).isLessThanOrEqualTo(numberBefore(" bytes for each registered file"));
            assertThat(s3HeapBytes + JOURNAL_BYTES)
                    .isLessThanOrEqualTo(
                            numberBefore(" bytes for each registered file") + numberBefore(" bytes more with an ETag"));
            assertThat(Files.size(snapshot) / files).isLessThanOrEqualTo(numberBefore(" bytes per file, plus the log"));
        }
    }

    @Test
    @Timeout(value = 5, unit = TimeUnit.MINUTES)
    void aLongLogNeedsOnlyTheStatedCache(@TempDir Path directory) throws Exception {
        try (Workspace workspace = Workspace.create(directory)) {
            ChildProcess node = new ChildProcess(
                    workspace,
                    EXACT_HEAP,
                    HistoryMain.class,
                    List.of(workspace.onDisk("node").toString()),
                    directory.resolve("log"));

            long grownBytes = Long.parseLong(node.send("heap 45")); // logs 41 MB

            System.out.println("Growth of the heap: " + grownBytes);
            assertThat(grownBytes).isLessThan((long) numberBefore(" MiB of cache") * MIB);
        }
    }

    @Test
    void aLogEntryNeedsTheStatedHeap(@TempDir Path directory) throws Exception {
        try (Workspace workspace = Workspace.create(directory)) {
            List<String> arguments = List.of(workspace.onDisk("raft").toString());
            int bytes = Integer.parseInt(workspace
                    .run(Workspace.java(EXACT_HEAP, LogHeapMain.class, arguments), null, IngestGroup.TIMEOUT)
                    .strip());

            System.out.println("Heap for each log entry: " + bytes);
            int stated = numberBefore(" bytes for each log entry");
            assertThat(bytes).isBetween(stated / 2, stated);
        }
    }

    private static IngestGroup startWithDirectMemory(Workspace workspace, Path directory, long allowedBytes)
            throws Exception {
        // With this young generation, no collection hides a leak. The number of processors sizes Netty's pools.
        List<String> options = List.of(
                "-XX:TieredStopAtLevel=1",
                "-XX:+UseSerialGC",
                "-Xmx1g",
                "-Xmn600m",
                "-XX:MetaspaceSize=256m",
                "-XX:+DisableExplicitGC",
                "-XX:MaxDirectMemorySize=" + allowedBytes,
                "-XX:ActiveProcessorCount=" + Integer.getInteger("sizing.processors", 2),
                "-Djava.io.tmpdir=" + directory);
        IngestGroup group = new IngestGroup(workspace, IngestGroup.Kind.PLUGIN, options, Hosts.LOOPBACK, 3);
        group.awaitReady();
        return group;
    }

    private static String probe(Workspace workspace, String... arguments) throws Exception {
        return workspace.run(
                Workspace.java(EXACT_HEAP, ManifestProbe.class, List.of(arguments)), null, IngestGroup.TIMEOUT);
    }

    private static void assertWithin(long allowedBytes, IngestGroup.Turn turn) {
        System.out.println("Peaks of direct memory: " + turn.directBytes());
        assertThat(turn.directBytes()).allMatch(bytes -> bytes <= allowedBytes);
        assertThat(turn.directBytes().get(0)).as("the writing server").isBetween((long) MIB, MAX_WRITER_BYTES);
    }

    /** For the default settings, and an application's group with its file group. */
    private static long directBytesOfManual() throws IOException {
        long mib = numberBefore(" MiB for each node")
                + numberBefore(" MiB for each of `file.replication.pull.workers`")
                        * FileReplicationConfigKeys.Pull.WORKERS_DEFAULT
                + numberBefore(" MiB for each of `file.replication.serve.transfers`")
                        * FileReplicationConfigKeys.Serve.TRANSFERS_DEFAULT
                + numberBefore(" MiB for each Raft group") * 2L
                + numberBefore(" MiB on ext4");
        return mib * MIB + numberBefore(" KiB for each thread") * 1_024L * WRITERS;
    }

    private static int numberBefore(String words) throws IOException {
        String text = from("## Sizing", MANUAL) + from("## Direct memory", DERIVATION);
        Matcher number = Pattern.compile("(\\d+)" + Pattern.quote(words)).matcher(text);
        assertThat(number.find()).as("a number before '%s'", words).isTrue();
        return Integer.parseInt(number.group(1));
    }

    private static String from(String heading, Path page) throws IOException {
        String text = Files.readString(page);
        return text.substring(text.indexOf(heading));
    }
}
