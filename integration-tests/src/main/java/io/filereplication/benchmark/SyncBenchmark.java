package io.filereplication.benchmark;

import io.filereplication.cluster.Commands;
import java.nio.file.Path;
import java.util.List;

/**
 * The benchmark {@code sync}: the first {@code fr sync} of a tree against a catch-up, and later ones against
 * {@code rsync -a}. Uses the archive, as users do.
 */
final class SyncBenchmark {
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
        InstalledNode node = new InstalledNode(workspace, home, Commands.TRUSTED_NETWORK);

        List<String> sync = node.fr("sync", "source", "copy/", "--delete", "--cache=cache", "-q");
        List<String> rsync = List.of("rsync", "-a", "--delete", "source/", "copy/");
        boolean hasRsync = Alternatives.isInstalled("rsync");
        Runs.Run<Seconds> both = () -> new Seconds(node.seconds(sync), hasRsync ? node.seconds(rsync) : Double.NaN);
        Seconds first = both.measure();
        Runs<Seconds> runs = Runs.of(quick ? 1 : 7, quick ? 1 : 12, both);
        report.add(Result.once("sync_first_files_per_second", "files/s", "", tree.files() / first.sync()));
        report.addMeasured("sync_unchanged_seconds", "s", runs, Seconds::sync);
        report.addMeasured("sync_unchanged_over_rsync", "ratio", "<= 2", runs, s -> s.sync() / s.rsync());
        node.stop();
        double catchUp = SmallFilesBenchmark.catchUpSeconds(workspace, tree);
        report.add(Result.once("catch_up_files_per_second", "files/s", "", tree.files() / catchUp));
        report.add(Result.once("sync_first_over_catch_up", "ratio", ">= 0.7", catchUp / first.sync()));
    }
}
