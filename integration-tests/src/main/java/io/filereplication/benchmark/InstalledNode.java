package io.filereplication.benchmark;

import io.filereplication.testing.FreePorts;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/** A single {@code fr node} from the archive, as users run it, and the commands that work in its directory. */
final class InstalledNode {
    private static final Duration TIMEOUT = Duration.ofMinutes(7);
    private static final Path ARCHIVES = Path.of("../ratis-manifest/target");

    private final Workspace workspace;
    private final Path home;
    private final String fr;
    private final String socket;
    private final Process process;

    /** Installs the archive, starts a node in {@code home}, and waits until the node is ready. */
    InstalledNode(Workspace workspace, Path home, String... options) throws IOException, InterruptedException {
        this.workspace = workspace;
        this.home = home;
        fr = install(workspace);
        // The path of a socket must be short.
        socket = "--socket=" + workspace.inMemory("node").resolve("socket");
        String peer = "n1=127.0.0.1:" + FreePorts.next() + ":" + FreePorts.next();
        workspace.run(List.of(fr, "secret", "generate", "secret"), home, TIMEOUT);
        List<String> node = fr("node", "--id=n1", "--peer", peer, "--http=off");
        node.addAll(List.of(options));
        process = workspace.start(new ProcessBuilder(node)
                .directory(home.toFile())
                .redirectErrorStream(true)
                .redirectOutput(home.resolve("log").toFile()));
        String awaitNode = "until \"$0\" status --check \"$1\" 2> /dev/null; do sleep 1; done";
        workspace.run(List.of("sh", "-c", awaitNode, fr, socket), home, Duration.ofMinutes(2));
    }

    /** Returns the path of {@code fr}. */
    private static String install(Workspace workspace) throws IOException, InterruptedException {
        Path installation = workspace.onDisk("fr");
        try (DirectoryStream<Path> archives = Files.newDirectoryStream(ARCHIVES, "file-replication-*.tar.gz")) {
            Path newest = null;
            for (Path each : archives) {
                if (newest == null
                        || each.toFile().lastModified() > newest.toFile().lastModified()) {
                    newest = each;
                }
            }
            if (newest == null) {
                throw new IOException("There is no archive in " + ARCHIVES + ": run 'mvn package' first");
            }
            List<String> tar = List.of("tar", "-xzf", newest.toAbsolutePath().toString(), "--strip-components=1");
            workspace.run(tar, installation, TIMEOUT);
        }
        return installation.resolve("bin/fr").toString();
    }

    /** Returns the command line of {@code fr} with these arguments, for this node. */
    List<String> fr(String... arguments) {
        List<String> command = new ArrayList<>(List.of(fr));
        command.addAll(List.of(arguments));
        command.add(socket);
        return command;
    }

    /** Runs any command in the node's directory once the node is idle, and returns its duration. */
    double seconds(List<String> command) throws IOException, InterruptedException {
        return Taken.of(0, () -> {
                    long begun = System.nanoTime();
                    workspace.run(command, home, TIMEOUT);
                    return (System.nanoTime() - begun) / 1e9;
                })
                .seconds();
    }

    void stop() throws InterruptedException {
        workspace.end(process);
    }
}
