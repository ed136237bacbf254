package io.filereplication.durability;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.fail;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static org.junit.jupiter.api.DynamicTest.dynamicTest;

import com.tngtech.archunit.core.domain.JavaAccess;
import com.tngtech.archunit.core.domain.JavaClass;
import com.tngtech.archunit.core.domain.JavaCodeUnitAccess;
import com.tngtech.archunit.core.domain.JavaMethodReference;
import com.tngtech.archunit.core.domain.JavaStaticInitializer;
import com.tngtech.archunit.core.importer.ClassFileImporter;
import io.filereplication.disk.Disk;
import io.filereplication.disk.DurableFiles;
import io.filereplication.manifest.Manifest;
import java.io.File;
import java.io.FileDescriptor;
import java.io.IOException;
import java.lang.reflect.Method;
import java.net.URL;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.ratis.util.AtomicFileOutputStream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

/**
 * Each sync reaches the operating system, and comes before the step that depends on it. One child process runs all
 * {@link Scenarios} with the real classes, and compares their system calls with the expected ones.
 */
@Tag("slow")
@EnabledOnOs(OS.LINUX)
class DurabilityTest {
    private static final long TIMEOUT_MINUTES = 5;
    private static final Path JAVA_HOME = Path.of(System.getProperty("java.home"));
    private static final Set<String> DURABLE_METHODS =
            Stream.of(DurableFiles.class.getMethods()).map(Method::getName).collect(Collectors.toSet());

    @TempDir
    static Path results;

    @BeforeAll
    static void runScenarios() throws Exception {
        assumeTrue(
                Stream.of(System.getenv("PATH").split(File.pathSeparator, -1))
                        .anyMatch(directory -> Files.isExecutable(Path.of(directory, "gcc"))),
                "needs gcc");
        String source = Path.of(Objects.requireNonNull(Trace.class.getResource("trace.c"))
                        .toURI())
                .toString();
        String library = results.resolve("trace.so").toString();
        String headers = "-I" + JAVA_HOME.resolve("include");
        run(new ProcessBuilder("gcc", "-shared", "-fPIC", headers, headers + "/linux", "-o", library, source, "-ldl"));

        ProcessBuilder java = new ProcessBuilder(
                JAVA_HOME.resolve("bin/java").toString(),
                "-XX:TieredStopAtLevel=1",
                "-XX:+UseSerialGC",
                "-XX:-UsePerfData",
                "-cp",
                System.getProperty("java.class.path"),
                Scenarios.class.getName(),
                library,
                results.toString());
        java.environment().put("LD_PRELOAD", library);
        run(java);
    }

    private static void run(ProcessBuilder command) throws IOException, InterruptedException {
        Path output = results.resolve("output");
        Process process = command.redirectErrorStream(true)
                .redirectOutput(output.toFile())
                .start();
        try {
            boolean succeeds = process.waitFor(TIMEOUT_MINUTES, TimeUnit.MINUTES) && process.exitValue() == 0;
            assertThat(succeeds).as("%s", Files.readString(output)).isTrue();
        } finally {
            process.destroyForcibly().waitFor(TIMEOUT_MINUTES, TimeUnit.MINUTES);
        }
    }

    @TestFactory
    Stream<DynamicTest> eachSyncComesBeforeTheStepThatDependsOnIt() {
        return Scenarios.all().stream()
                .map(scenario -> dynamicTest(Scenarios.nameOf(scenario), () -> {
                    if (!Files.exists(Scenarios.placesOf(scenario, results))) {
                        fail(Files.readString(Scenarios.failureOf(scenario, results)));
                    }
                }));
    }

    @Test
    void eachPlaceThatSyncsHasAScenario() throws IOException {
        Set<String> checked = new HashSet<>();
        for (Method scenario : Scenarios.all()) {
            Path places = Scenarios.placesOf(scenario, results);
            checked.addAll(Files.exists(places) ? Files.readAllLines(places) : List.of());
        }
        List<URL> product = Stream.of(DurableFiles.class, Manifest.class)
                .map(type -> type.getProtectionDomain().getCodeSource().getLocation())
                .toList();

        List<String> places = new ClassFileImporter()
                .importUrls(product).stream()
                        .flatMap(type -> type.getAccessesFromSelf().stream())
                        .filter(access -> syncs(access) && !definesAConstant(access))
                        // Only fakes use the default methods of Disk.
                        .filter(access -> !access.getOriginOwner().isEquivalentTo(Disk.class))
                        .map(access -> Trace.place(access.getOriginOwner().getName(), access.getLineNumber()))
                        .toList();

        assertThat(places)
                .anyMatch(place -> place.contains(".LocalDisk:"))
                .anyMatch(place -> place.contains(".Installation:"));
        assertThat(places.stream().filter(place -> !checked.contains(place)))
                .as("places whose sync no passing scenario expects; add one to a class that Scenarios lists")
                .isEmpty();
    }

    private static boolean syncs(JavaAccess<?> access) {
        JavaClass owner = access.getTargetOwner();
        String name = access.getName();
        boolean isOfDisk = owner.isAssignableTo(Disk.class) || owner.isAssignableTo(Disk.Writer.class);
        return (owner.isAssignableTo(DurableFiles.class) && DURABLE_METHODS.contains(name))
                || (isOfDisk
                        && (name.equals("sync") || name.equals("syncBytes"))
                        && access instanceof JavaCodeUnitAccess)
                || (owner.getPackageName().startsWith("java.nio") && name.equals("force"))
                || (owner.isEquivalentTo(FileDescriptor.class) && name.equals("sync"))
                || (owner.isEquivalentTo(StandardOpenOption.class) && name.endsWith("SYNC"))
                || owner.isEquivalentTo(AtomicFileOutputStream.class);
    }

    /** A constant such as {@code DiskSync.FSYNC} is on no stack. Its users are the places. */
    private static boolean definesAConstant(JavaAccess<?> access) {
        return access instanceof JavaMethodReference && access.getOrigin() instanceof JavaStaticInitializer;
    }
}
