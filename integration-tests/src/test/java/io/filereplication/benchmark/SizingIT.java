package io.filereplication.benchmark;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.benchmark.IngestGroup.Load;
import io.filereplication.plugin.FileReplicationConfigKeys;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Holds three embedded servers to the direct memory and the open files of the manual's sizing table. */
@Tag("slow")
class SizingIT {
    private static final int MIB = 1 << 20;
    private static final int WRITERS = 4;
    private static final int SMALL_FILES = 150;
    private static final long MAX_WRITER_BYTES = 96_000_000;

    @Test
    void steadyWritingNeedsNoGarbageCollection(@TempDir Path directory) throws Exception {
        long allowedBytes = directBytesOfManual();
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
        try (Workspace workspace = Workspace.create(directory)) {
            IngestGroup group = new IngestGroup(workspace, IngestGroup.Kind.PLUGIN, options);
            assertWithin(allowedBytes, group.write(new Load(20 * MIB, WRITERS, WRITERS), false));
            assertWithin(allowedBytes, group.write(new Load(3 * MIB, WRITERS, WRITERS), true));
            long descriptors = group.descriptors();

            assertWithin(allowedBytes, group.write(new Load(20_000, SMALL_FILES, WRITERS), true));

            assertThat(group.descriptors())
                    .isLessThan(descriptors + SMALL_FILES / 2)
                    .isLessThan(4_096);
        }
    }

    private static void assertWithin(long allowedBytes, IngestGroup.Turn turn) {
        System.out.println("Peaks of direct memory: " + turn.directBytes());
        assertThat(turn.directBytes()).allMatch(bytes -> bytes <= allowedBytes);
        assertThat(turn.directBytes().get(0)).as("the writing server").isBetween((long) MIB, MAX_WRITER_BYTES);
    }

    /** For the default settings, and an application's group with its file group. */
    private static long directBytesOfManual() throws IOException {
        String manual = Files.readString(Path.of("..", "docs", "operations.md"));
        return bytes(manual, ", plus")
                + bytes(manual, " for each of `file.replication.pull.workers`")
                        * FileReplicationConfigKeys.Pull.WORKERS_DEFAULT
                + bytes(manual, " for each of `file.replication.serve.transfers`")
                        * FileReplicationConfigKeys.Serve.TRANSFERS_DEFAULT
                + bytes(manual, " for each Raft group") * 2
                + bytes(manual, " for each thread") * WRITERS
                + bytes(manual, " on ext4");
    }

    private static long bytes(String manual, String followedBy) {
        Matcher size = Pattern.compile("\\| direct memory \\|.*? ?(\\d+) (KiB|MiB)" + Pattern.quote(followedBy))
                .matcher(manual);
        assertThat(size.find()).as("a size before '%s'", followedBy).isTrue();
        return Long.parseLong(size.group(1)) * (size.group(2).equals("MiB") ? MIB : 1_024);
    }
}
