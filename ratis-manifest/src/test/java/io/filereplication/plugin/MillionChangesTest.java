package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FileChange;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.AnnotatedElementContext;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.io.TempDirFactory;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** A process with 128 MiB of heap takes a million small changes. */
@Timeout(value = 21, unit = TimeUnit.MINUTES)
@Tag("long")
class MillionChangesTest {
    private static final int CHANGES = 1_000_000;
    /** Concurrent changes share a log entry. With more writers, even a log that is never purged would fit. */
    private static final int WRITERS = 16;

    private static final String JVM_OPTIONS = """
            -Xmx128m -XX:+ExitOnOutOfMemoryError -XX:+UseSerialGC -XX:-UsePerfData
            --enable-native-access=ALL-UNNAMED --sun-misc-unsafe-memory-access=allow
            """;

    enum Host {
        SERVER,
        NODE
    }

    /** On a disk, the fsyncs of the log would take most of the time. */
    static final class InMemory implements TempDirFactory {
        private static final Path MEMORY = Path.of("/dev/shm");

        @Override
        public Path createTempDirectory(AnnotatedElementContext element, ExtensionContext test) throws IOException {
            return Files.isWritable(MEMORY)
                    ? Files.createTempDirectory(MEMORY, "changes")
                    : Files.createTempDirectory("changes");
        }
    }

    @ParameterizedTest
    @EnumSource
    void theLogFitsIntoTheHeap(Host host, @TempDir(factory = InMemory.class) Path directory) throws Exception {
        Path output = directory.resolve("output");
        List<String> command = new ArrayList<>();
        command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
        command.addAll(List.of(JVM_OPTIONS.strip().split("\\s+", -1)));
        command.addAll(List.of("-Djava.io.tmpdir=" + directory, "-cp", System.getProperty("java.class.path")));
        command.addAll(List.of(Program.class.getName(), host.name()));
        Process process = new ProcessBuilder(command)
                .redirectErrorStream(true)
                .redirectOutput(output.toFile())
                .start();
        try {
            boolean hasEnded = process.waitFor(20, TimeUnit.MINUTES);

            assertThat(hasEnded).as(Files.readString(output)).isTrue();
            assertThat(process.exitValue()).as(Files.readString(output)).isZero();
            System.out.println(host + "\n" + Files.readString(output));
        } finally {
            process.destroyForcibly().waitFor();
        }
    }

    static final class Program {
        /** A full heap often only slows a process down, so the program fails before that. */
        private static final long MAX_LIVE_BYTES = 96 << 20;

        private Program() {}

        public static void main(String[] arguments) throws Exception {
            try (LocalCluster cluster = new LocalCluster();
                    ExecutorService writers = Executors.newFixedThreadPool(WRITERS)) {
                FileReplication files = start(cluster, Host.valueOf(arguments[0]));
                AtomicInteger begun = new AtomicInteger();
                for (Future<Void> writer :
                        writers.invokeAll(Collections.<Callable<Void>>nCopies(WRITERS, () -> write(files, begun)))) {
                    writer.get();
                }
            }
            System.exit(0);
        }

        private static FileReplication start(LocalCluster cluster, Host host) throws IOException {
            EmbeddedMember member = cluster.member("n1");
            RaftProperties properties = member.plainProperties();
            // Ratis keeps each reply for a minute, which at this rate would need more heap than the log.
            properties.set(RaftServerConfigKeys.RetryCache.EXPIRY_TIME_KEY, "1s");
            return switch (host) {
                case SERVER ->
                    cluster.start(member.builder(cluster.group(member)).setProperties(properties))
                            .files(cluster.id());
                case NODE ->
                    cluster.start(member.nodeBuilder(cluster.group(member)).setProperties(properties))
                            .files();
            };
        }

        private static Void write(FileReplication files, AtomicInteger begun) throws Exception {
            for (int number = begun.incrementAndGet(); number <= CHANGES; number = begun.incrementAndGet()) {
                try (FileChange change = files.change()) {
                    change.delete(FilePath.of("sessions/" + number)).commit();
                }
                if (number % 50_000 == 0) {
                    checkHeap(number);
                }
            }
            return null;
        }

        private static void checkHeap(int changes) {
            ManagementFactory.getMemoryMXBean().gc();
            long bytes =
                    ManagementFactory.getMemoryMXBean().getHeapMemoryUsage().getUsed();
            System.out.println((bytes >> 20) + " MiB of heap after " + changes + " changes");
            if (bytes > MAX_LIVE_BYTES) {
                Runtime.getRuntime().halt(1);
            }
        }
    }
}
