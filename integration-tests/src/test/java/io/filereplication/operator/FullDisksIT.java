package io.filereplication.operator;

import static io.filereplication.operator.DiskTrial.Disks.ALL;
import static io.filereplication.operator.DiskTrial.Disks.ONE;
import static io.filereplication.operator.DiskTrial.Disks.TWO;
import static io.filereplication.operator.DiskTrial.Kind.APPLICATION;
import static io.filereplication.operator.DiskTrial.Kind.NODES;
import static io.filereplication.operator.DiskTrial.Moment.ELECTION;
import static io.filereplication.operator.DiskTrial.Moment.INSTALLATION;
import static io.filereplication.operator.DiskTrial.Moment.MEMBER_CHANGE;
import static io.filereplication.operator.DiskTrial.Moment.PURGE;
import static io.filereplication.operator.DiskTrial.Moment.SNAPSHOT;
import static io.filereplication.operator.DiskTrial.Moment.TRANSFER;
import static io.filereplication.operator.DiskTrial.Repair.RUNNING;
import static io.filereplication.operator.DiskTrial.Repair.STOPPED;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertAll;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.filereplication.cluster.Jvm;
import io.filereplication.operator.DiskTrial.Case;
import io.filereplication.operator.DiskTrial.Disks;
import io.filereplication.operator.DiskTrial.Fault;
import io.filereplication.operator.DiskTrial.Moment;
import io.filereplication.operator.DiskTrial.Repair;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;

/**
 * No group stops for good if disks are full, or fail, at a bad moment. {@link DiskTrial} has the steps of a case. The
 * cases mostly wait, so several run at once. {@code -Ddisks.cases=REGEX} selects them by the names that a failure
 * shows.
 */
@EnabledOnOs(value = OS.LINUX, disabledReason = "needs mounts and a preloaded library")
class FullDisksIT {
    /** With more clusters, their elections starve each other while other test classes share two processors. */
    private static final int PARALLEL_CASES = 4;

    private static final String SELECTION = "disks.cases";

    private static final List<Case> FIRST_TIER = List.of(
            new Case(NODES, ELECTION, ALL, RUNNING),
            new Case(NODES, ELECTION, ALL, STOPPED),
            new Case(APPLICATION, TRANSFER, ONE, RUNNING));

    private static final List<Case> BESIDE_AN_APPLICATION = List.of(
            new Case(APPLICATION, ELECTION, ONE, STOPPED),
            new Case(APPLICATION, ELECTION, ALL, RUNNING),
            new Case(APPLICATION, ELECTION, ALL, STOPPED),
            new Case(APPLICATION, TRANSFER, TWO, STOPPED),
            new Case(APPLICATION, MEMBER_CHANGE, ONE, RUNNING),
            new Case(APPLICATION, MEMBER_CHANGE, ALL, STOPPED),
            new Case(APPLICATION, SNAPSHOT, ALL, RUNNING),
            new Case(APPLICATION, INSTALLATION, ONE, RUNNING));

    private static final List<Case> WITH_IO_ERRORS = List.of(
            new Case(NODES, ELECTION, ALL, RUNNING),
            new Case(NODES, ELECTION, TWO, STOPPED),
            new Case(NODES, TRANSFER, ONE, RUNNING),
            new Case(NODES, MEMBER_CHANGE, TWO, RUNNING),
            new Case(NODES, SNAPSHOT, ALL, STOPPED),
            new Case(NODES, INSTALLATION, ONE, RUNNING),
            new Case(NODES, PURGE, ALL, RUNNING),
            new Case(APPLICATION, ELECTION, ALL, RUNNING));

    @TempDir
    Path directory;

    @Test
    @Tag("root")
    void aGroupOutlivesFullDisksDuringAnElection() throws Exception {
        runOnFullDisks(FIRST_TIER);
    }

    @Test
    @Tag("root")
    @Tag("long")
    void nodesOutliveFullDisksAtEachMoment() throws Exception {
        List<Case> cases = new ArrayList<>();
        for (Moment moment : Moment.values()) {
            for (Disks disks : Disks.values()) {
                for (Repair repair : Repair.values()) {
                    cases.add(new Case(NODES, moment, disks, repair));
                }
            }
        }
        cases.removeAll(FIRST_TIER);
        runOnFullDisks(cases);
    }

    @Test
    @Tag("root")
    @Tag("long")
    void anApplicationOutlivesFullDisks() throws Exception {
        runOnFullDisks(BESIDE_AN_APPLICATION);
    }

    @Test
    @Tag("long")
    void aGroupOutlivesIoErrors() throws Exception {
        Path library = directory.resolve("faults.so");
        String source = Path.of(Objects.requireNonNull(getClass().getResource("faults.c"))
                        .toURI())
                .toString();
        assumeTrue(succeeds(new ProcessBuilder("env", "gcc", "--version")), "needs gcc");
        assertThat(succeeds(new ProcessBuilder("gcc", "-shared", "-fPIC", "-o", library.toString(), source, "-ldl")))
                .as(this::output)
                .isTrue();
        ProcessBuilder cases = new ProcessBuilder(Jvm.command(
                // The usual heap suits one member. With twelve, its collections outlast the election timeout.
                "-Xms1g",
                "-Xmn256m",
                "-D" + SELECTION + "=" + selection(),
                IoErrors.class.getName(),
                directory.resolve("campaign").toString()));
        cases.environment().put("LD_PRELOAD", library.toString());

        assertThat(succeeds(cases)).as(this::output).isTrue();
    }

    private boolean succeeds(ProcessBuilder command) throws IOException, InterruptedException {
        Process process = command.redirectErrorStream(true)
                .redirectOutput(directory.resolve("output").toFile())
                .start();
        try {
            return process.waitFor(15, TimeUnit.MINUTES) && process.exitValue() == 0;
        } finally {
            process.destroyForcibly().waitFor();
        }
    }

    private String output() {
        try {
            return Files.readString(directory.resolve("output"));
        } catch (IOException e) {
            return e.toString();
        }
    }

    private void runOnFullDisks(List<Case> cases) throws Exception {
        SmallDisk.tmpfs(directory.resolve("trial")).close(); // skips the test without root
        run(cases, directory, FullDisks::new);
    }

    private static String selection() {
        return System.getProperty(SELECTION, ".*");
    }

    private static void run(List<Case> cases, Path directory, Supplier<Fault> faults) {
        ExecutorService threads = Executors.newFixedThreadPool(PARALLEL_CASES);
        List<Executable> results = new ArrayList<>();
        for (Case each : cases) {
            if (each.toString().matches(selection())) {
                Future<?> result = threads.submit(() -> {
                    DiskTrial.run(each, directory, faults.get());
                    return each;
                });
                results.add(result::get);
            }
        }
        threads.shutdown();
        assertAll(results);
    }

    private static final class FullDisks implements Fault {
        private final Map<Path, SmallDisk> disks = new HashMap<>();

        @Override
        public void prepare(Path directory) throws IOException, InterruptedException {
            disks.put(directory, SmallDisk.tmpfs(directory));
        }

        @Override
        public void begin(Path directory) {
            Objects.requireNonNull(disks.get(directory)).fill();
        }

        @Override
        public void end() throws IOException {
            for (SmallDisk disk : disks.values()) {
                disk.free();
            }
        }

        @Override
        public void close() {
            assertAll(disks.values().stream().<Executable>map(disk -> disk::close));
        }
    }

    /** Runs in a JVM of its own, which has preloaded {@code faults.c}. */
    static final class IoErrors implements Fault {
        private final FaultLibrary library = new FaultLibrary();

        public static void main(String[] arguments) {
            try {
                run(WITH_IO_ERRORS, Path.of(arguments[0]), IoErrors::new);
            } catch (AssertionError e) {
                e.printStackTrace();
                System.exit(1);
            }
            System.exit(0);
        }

        @Override
        public void prepare(Path directory) throws IOException {
            Files.createDirectories(directory);
        }

        @Override
        public void begin(Path directory) throws IOException {
            library.failWrites(directory);
        }

        @Override
        public void end() throws IOException {
            library.close();
        }

        @Override
        public void close() {}
    }
}
