package io.filereplication.benchmark;

import java.io.File;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileVisitResult;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.SimpleFileVisitor;
import java.nio.file.attribute.BasicFileAttributes;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * The temporary directories of a benchmark, in memory and on disk, and the processes that use them. {@link #close}
 * kills the processes and deletes the directories. If the benchmark is interrupted, a shutdown hook does the same.
 *
 * <p>Thread-safe.
 */
final class Workspace implements AutoCloseable {
    static final Path TMPFS = Path.of("/dev/shm");
    private static final long KILL_SECONDS = 10;

    private final Path memory;
    private final Path disk;
    private final Set<Process> processes = ConcurrentHashMap.newKeySet();
    private final Thread hook = new Thread(this::cleanUp, "benchmark-clean-up");

    private Workspace(Path memory, Path disk) {
        this.memory = memory;
        this.disk = disk;
    }

    /** @param onDisk parent of the temporary directory on disk */
    static Workspace create(Path onDisk) throws IOException {
        Files.createDirectories(onDisk);
        Path fast = Files.isWritable(TMPFS) ? TMPFS : onDisk;
        Workspace workspace = new Workspace(
                Files.createTempDirectory(fast, "file-replication-benchmark-"),
                Files.createTempDirectory(onDisk, "file-replication-benchmark-"));
        Runtime.getRuntime().addShutdownHook(workspace.hook);
        return workspace;
    }

    /** Creates a directory on tmpfs if the machine has one. */
    Path inMemory(String name) throws IOException {
        return Files.createTempDirectory(memory, name);
    }

    /** Creates a directory on disk. */
    Path onDisk(String name) throws IOException {
        return Files.createTempDirectory(disk, name);
    }

    /** Starts a process, which {@link #close} ends. */
    Process start(ProcessBuilder builder) throws IOException {
        Process process = builder.start();
        processes.add(process);
        return process;
    }

    /** The command that runs {@code main} with this process's JDK and class path. */
    static List<String> java(List<String> options, Class<?> main, List<String> arguments) {
        List<String> command = new ArrayList<>();
        command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
        command.add("-XX:-UsePerfData");
        command.addAll(options);
        command.add("-cp");
        List<String> classPath = new ArrayList<>();
        for (String element : System.getProperty("java.class.path").split(File.pathSeparator, -1)) {
            classPath.add(Path.of(element).toAbsolutePath().toString());
        }
        command.add(String.join(File.pathSeparator, classPath));
        command.add(main.getName());
        command.addAll(arguments);
        return command;
    }

    /** Measures rows whose names end with {@code suffix}. */
    @FunctionalInterface
    interface Rows {
        void run(String suffix) throws Exception;
    }

    /**
     * Measures the rows with nodes of this build, and then with those of {@code -Dbenchmark.released.jar} if it is set.
     */
    static void forEachBuild(Rows rows) throws Exception {
        rows.run("");
        Optional<Path> released = releasedJar();
        if (released.isPresent()) {
            withJar(released.get(), () -> {
                rows.run("_released");
                return rows;
            });
        }
    }

    /** The command-line jar that {@code -Dbenchmark.released.jar} names. */
    static Optional<Path> releasedJar() {
        String jar = System.getProperty("benchmark.released.jar", "");
        if (!jar.isEmpty() && !Files.isRegularFile(Path.of(jar))) {
            throw new IllegalArgumentException(
                    "There is no jar " + jar + ": give benchmark.released.jar an absolute path");
        }
        return jar.isEmpty() ? Optional.empty() : Optional.of(Path.of(jar));
    }

    /** The nodes that {@code start} starts take the product's classes from {@code jar}. */
    static <T> T withJar(Path jar, Callable<T> start) throws Exception {
        // The nodes inherit this property.
        String classPath =
                System.setProperty("java.class.path", jar + File.pathSeparator + System.getProperty("java.class.path"));
        try {
            return start.call();
        } finally {
            System.setProperty("java.class.path", classPath);
        }
    }

    /** Runs a command and returns its output. Fails if the command fails or takes too long. */
    String run(List<String> command, @Nullable Path directory, Duration timeout)
            throws IOException, InterruptedException {
        Path output = Files.createTempFile(disk, "output", ".txt");
        ProcessBuilder builder = new ProcessBuilder(command)
                .redirectOutput(output.toFile())
                .redirectError(ProcessBuilder.Redirect.INHERIT);
        if (directory != null) {
            builder.directory(directory.toFile());
        }
        Process process = start(builder);
        boolean ended = process.waitFor(timeout.toMillis(), TimeUnit.MILLISECONDS);
        if (!ended) {
            process.destroyForcibly();
        }
        processes.remove(process);
        String printed = Files.readString(output, StandardCharsets.UTF_8);
        if (!ended || process.exitValue() != 0) {
            throw new IOException("'" + String.join(" ", command) + "' "
                    + (ended ? "ended with " + process.exitValue() : "took longer than " + timeout) + ": " + printed);
        }
        return printed;
    }

    /** Ends a process of this workspace and waits for its exit. */
    void end(Process process) throws InterruptedException {
        process.destroy();
        if (!process.waitFor(KILL_SECONDS, TimeUnit.SECONDS)) {
            process.destroyForcibly().waitFor(KILL_SECONDS, TimeUnit.SECONDS);
        }
        processes.remove(process);
    }

    static void delete(Path directory) throws IOException {
        if (!Files.exists(directory)) {
            return;
        }
        Files.walkFileTree(directory, new SimpleFileVisitor<>() {
            @Override
            public FileVisitResult visitFile(Path file, BasicFileAttributes attributes) throws IOException {
                Files.deleteIfExists(file);
                return FileVisitResult.CONTINUE;
            }

            @Override
            public FileVisitResult visitFileFailed(Path file, IOException failure) throws IOException {
                if (failure instanceof NoSuchFileException) {
                    // A process was still deleting its own files.
                    return FileVisitResult.CONTINUE;
                }
                throw failure;
            }

            @Override
            public FileVisitResult postVisitDirectory(Path visited, @Nullable IOException failure) throws IOException {
                if (failure != null) {
                    throw failure;
                }
                Files.deleteIfExists(visited);
                return FileVisitResult.CONTINUE;
            }
        });
    }

    private void cleanUp() {
        try {
            for (Process process : processes) {
                process.destroyForcibly().waitFor(KILL_SECONDS, TimeUnit.SECONDS);
            }
            delete(memory);
            delete(disk);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } catch (IOException e) {
            System.err.println("Not everything of " + memory + " and " + disk + " was deleted: " + e);
        }
    }

    @Override
    public void close() {
        Runtime.getRuntime().removeShutdownHook(hook);
        cleanUp();
    }
}
