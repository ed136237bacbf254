package io.filereplication.benchmark;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/** The benchmark {@code tree}: one node registers files that lie below its storage root already. */
final class TreeBenchmark {
    private final Workspace workspace;
    private final Report report;
    private final boolean quick;

    TreeBenchmark(Workspace workspace, Report report, boolean quick) {
        this.workspace = workspace;
        this.report = report;
        this.quick = quick;
    }

    /** The seconds for the first tree of a new process, and for its second tree. */
    private record Seconds(double first, double second) {}

    void run() throws Exception {
        FileTree many = FileTree.of(quick ? 20_000 : 100_000, 4_096);
        Runs<Seconds> runs = measure(workspace.inMemory("tree"), many, many);
        report.addMeasured(
                "register_tree_files_per_second", "files/s", ">= 10000", runs, s -> many.files() / s.first());
        report.addMeasured("register_tree_warm_files_per_second", "files/s", runs, s -> many.files() / s.second());

        FileTree small = FileTree.of(many.files() / 5, 4_096);
        FileTree large = FileTree.of(quick ? 4 : 16, 128 << 20);
        runs = measure(workspace.onDisk("tree"), small, large);
        report.addMeasured("register_tree_disk_files_per_second", "files/s", runs, s -> small.files() / s.first());
        report.addMeasured("register_tree_disk_mb_per_s", "MB/s", runs, s -> large.bytes() / 1e6 / s.second());
    }

    private Runs<Seconds> measure(Path directory, FileTree first, FileTree second) throws Exception {
        first.write(directory.resolve("first"));
        second.write(directory.resolve("second"));
        Runs<Seconds> runs = Runs.of(quick ? 1 : 3, quick ? 1 : 4, () -> {
            try (NodeGroup nodes = NodeGroup.start(workspace, Files.createTempDirectory(directory, "run"), 1)) {
                return new Seconds(
                        register(nodes.leader(), directory, "first"), register(nodes.leader(), directory, "second"));
            }
        });
        Workspace.delete(directory);
        return runs;
    }

    private static double register(ChildNode node, Path sources, String name) throws IOException, InterruptedException {
        FileTree.link(sources.resolve(name), node.files().resolve(name));
        return Taken.of(0, () -> {
                    long begun = System.nanoTime();
                    node.register(name);
                    return (System.nanoTime() - begun) / 1e9;
                })
                .seconds();
    }
}
