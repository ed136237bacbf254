package io.filereplication.benchmark;

import io.filereplication.cluster.Commands;
import io.filereplication.testing.FreePorts;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;

/**
 * The benchmark {@code sync}: the first {@code fr sync} of a tree against a catch-up, and later ones against
 * {@code rsync -a}. Uses the archive, as users do.
 */
final class SyncBenchmark {
    private static final Duration TIMEOUT = Duration.ofMinutes(7);
    private static final Path ARCHIVES = Path.of("../ratis-manifest/target");

    private final Workspace workspace;
    private final Report report;
    private final boolean quick;

    SyncBenchmark(Workspace workspace, Report report, boolean quick) {
        this.workspace = workspace;
        this.report = report;
        this.quick = quick;
    }

    private record Seconds(double sync, double rsync) {}

    void run() throws Exception {
        // An unchanged tree is compared in the kernel's caches, so a disk would only slow down the first sync.
        Path home = workspace.inMemory("sync");
        FileTree tree = FileTree.of(quick ? 2_000 : 100_000, 4_096);
        tree.write(home.resolve("source"));
        String fr = install(workspace.onDisk("fr"));
        // The path of a socket must be short.
        String socket = "--socket=" + home.resolve("socket");
        String peer = "n1=127.0.0.1:" + FreePorts.next() + ":" + FreePorts.next();
        workspace.run(List.of(fr, "secret", "generate", "secret"), home, TIMEOUT);
        Process node = workspace.start(new ProcessBuilder(
                        fr, "node", "--id=n1", "--peer", peer, "--http=off", Commands.TRUSTED_NETWORK, socket)
                .directory(home.toFile())
                .redirectErrorStream(true)
                .redirectOutput(home.resolve("log").toFile()));
        String awaitNode = "until \"$0\" status --check \"$1\" 2> /dev/null; do sleep 1; done";
        workspace.run(List.of("sh", "-c", awaitNode, fr, socket), home, Duration.ofMinutes(2));

        List<String> sync = List.of(fr, "sync", "source", "copy/", "--delete", "--cache=cache", "-q", socket);
        List<String> rsync = List.of("rsync", "-a", "--delete", "source/", "copy/");
        boolean hasRsync = Alternatives.isInstalled("rsync");
        Runs.Run<Seconds> both = () -> new Seconds(seconds(sync, home), hasRsync ? seconds(rsync, home) : Double.NaN);
        Seconds first = both.measure();
        Runs<Seconds> runs = Runs.of(quick ? 1 : 7, quick ? 1 : 12, both);
        report.add(Result.once("sync_first_files_per_second", "files/s", "", tree.files() / first.sync()));
        report.addMeasured("sync_unchanged_seconds", "s", runs, Seconds::sync);
        report.addMeasured("sync_unchanged_over_rsync", "ratio", "<= 2", runs, s -> s.sync() / s.rsync());
        workspace.end(node);
        double catchUp = SmallFilesBenchmark.catchUpSeconds(workspace, tree);
        report.add(Result.once("catch_up_files_per_second", "files/s", "", tree.files() / catchUp));
        report.add(Result.once("sync_first_over_catch_up", "ratio", ">= 0.7", catchUp / first.sync()));
    }

    /** Returns the path of {@code fr}. */
    private String install(Path home) throws IOException, InterruptedException {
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
            workspace.run(
                    List.of("tar", "-xzf", newest.toAbsolutePath().toString(), "--strip-components=1"), home, TIMEOUT);
        }
        return home.resolve("bin/fr").toString();
    }

    private double seconds(List<String> command, Path home) throws IOException, InterruptedException {
        return Taken.of(0, () -> {
                    long begun = System.nanoTime();
                    workspace.run(command, home, TIMEOUT);
                    return (System.nanoTime() - begun) / 1e9;
                })
                .seconds();
    }
}
