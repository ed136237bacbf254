package io.filereplication.cluster;

import io.filereplication.disk.Trees;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** The command lines of the JVMs that tests start. */
public final class Jvm {
    /**
     * Options that save processor time in a short process: no C2 compiler, less work for C1, no parallel collector,
     * fewer page faults, and no full collection while classes are loaded. Direct memory is limited, and a shortage
     * causes no collection.
     */
    public static final String OPTIONS = "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:+IgnoreUnrecognizedVMOptions"
            + " -XX:+UseTransparentHugePages -XX:MetaspaceSize=256m -Xmn16m -XX:CompileThresholdScaling=6 -XX:-UsePerfData"
            + " -Dorg.apache.ratis.thirdparty.io.netty.allocator.numDirectArenas=1 -Dorg.apache.ratis.thirdparty.io.netty.allocator.numHeapArenas=1"
            + " -XX:+DisableExplicitGC -XX:MaxDirectMemorySize=512m"
            + " -Djava.io.tmpdir=" + temporaryDirectory();

    private Jvm() {}

    /**
     * A process that is killed at the wrong moment leaves a native library of Netty, or a link to its socket. This
     * process deletes them when it ends.
     */
    private static Path temporaryDirectory() {
        try {
            Path directory = Files.createTempDirectory("fr");
            Files.setAttribute(directory, "unix:mode", 01777); // some tests start processes of another user
            Runtime.getRuntime().addShutdownHook(new Thread(() -> {
                try {
                    Trees.delete(directory);
                } catch (IOException e) {
                    throw new UncheckedIOException(e);
                }
            }));
            return directory;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** The program {@code java} of this process. */
    public static Path java() {
        return Path.of(System.getProperty("java.home"), "bin", "java");
    }

    /**
     * The command with {@link #OPTIONS}, this process's class path, and then {@code arguments}. The caller may add
     * more.
     */
    public static List<String> command(String... arguments) {
        List<String> command = new ArrayList<>(List.of(java().toString()));
        command.addAll(List.of(OPTIONS.split(" ", -1)));
        command.addAll(List.of("-cp", System.getProperty("java.class.path")));
        command.addAll(List.of(arguments));
        return command;
    }
}
