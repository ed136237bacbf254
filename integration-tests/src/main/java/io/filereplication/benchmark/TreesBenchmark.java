package io.filereplication.benchmark;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.SplittableRandom;
import java.util.function.ToDoubleFunction;

/**
 * The benchmark {@code trees}: {@code fr sync} and {@code fr get -r} in turns with {@code rsync -a --fsync}, on a disk
 * and with one new node that has the default settings. No tree is deleted before the end.
 */
final class TreesBenchmark {
    private static final int LARGE_FILES = 8;

    private final Workspace workspace;
    private final Report report;
    private final boolean quick;
    private final Path home;
    private int trees;

    /** The sizes of the files are spread evenly over the powers of two, from 128 bytes to {@code maxBytes}. */
    private enum Shape {
        DEEP(5_000, 500, 8, 64 << 10, "dir-%d/", "file-%d.txt"),
        WIDE(3_000, 20, 2, 256 << 10, "Day=%d/", "Part-%05d-C000.snappy.parquet");

        final int files;
        final int directories;
        final int levels;
        final int maxBytes;
        final String directoryName;
        final String fileName;

        Shape(int files, int directories, int levels, int maxBytes, String directoryName, String fileName) {
            this.files = files;
            this.directories = directories;
            this.levels = levels;
            this.maxBytes = maxBytes;
            this.directoryName = directoryName;
            this.fileName = fileName;
        }
    }

    /** @param start the time of an {@code fr ls} that has almost nothing to list */
    private record Seconds(double start, double sync, double rsync, double get) {}

    TreesBenchmark(Workspace workspace, Report report, boolean quick) throws IOException {
        this.workspace = workspace;
        this.report = report;
        this.quick = quick;
        this.home = workspace.onDisk("trees");
    }

    void run() throws Exception {
        Shape shape = Shape.valueOf(System.getProperty("trees.shape", "deep").toUpperCase(Locale.ROOT));
        report.describe("trees.shape=" + shape.name().toLowerCase(Locale.ROOT) + " (deep or wide)");
        boolean hasRsync = Alternatives.isInstalled("rsync");
        InstalledNode node = new InstalledNode(workspace, home);
        int rounds = quick ? 1 : 3;

        // The node compiles its code during its first tree.
        Runs.Run<Seconds> copy = () -> turn(node, write(shape), hasRsync);
        addAgainstRsync("first", Runs.of(1, 1, copy));
        addAgainstRsync("new", Runs.of(quick ? 1 : 2, 2, copy));

        String tree = "tree-" + trees;
        // The second get hashes the files that the first one has written.
        node.seconds(get(node, tree));
        Runs<Seconds> unchanged = Runs.of(rounds, rounds + 2, () -> turn(node, tree, hasRsync));
        addAgainstRsync("unchanged", unchanged);
        report.addMeasured("start_seconds", "s", unchanged, Seconds::start);
        addRatio("sync_unchanged_without_start", unchanged, s -> s.sync() - s.start());
        addRatio("get_unchanged_without_start", unchanged, s -> s.get() - s.start());

        FileTree.of(LARGE_FILES, quick ? 4 << 20 : 64 << 20).write(home.resolve("large"));
        for (List<String> command : List.of(sync(node, "large"), get(node, "large"), get(node, "large"))) {
            workspace.run(command, home, Duration.ofMinutes(2));
        }
        Runs<Seconds> large = Runs.of(rounds, rounds + 2, () -> turn(node, "large", false));
        report.addMeasured("sync_large_unchanged_minus_ls", "s", large, s -> s.sync() - s.start());
        report.addMeasured("get_large_unchanged_minus_ls", "s", "<= 0.2", large, s -> s.get() - s.start());
        node.stop();
    }

    private Seconds turn(InstalledNode node, String tree, boolean withRsync) throws IOException, InterruptedException {
        return new Seconds(
                node.seconds(node.fr("ls", "large/")),
                node.seconds(sync(node, tree)),
                withRsync ? node.seconds(List.of("rsync", "-a", "--fsync", tree + "/", tree + "-rsync")) : Double.NaN,
                node.seconds(get(node, tree)));
    }

    private static List<String> sync(InstalledNode node, String tree) {
        return node.fr("sync", tree, tree + "/", "--cache=cache", "-q");
    }

    private static List<String> get(InstalledNode node, String tree) {
        return node.fr("get", "-r", tree + "/", tree + "-get", "--cache=cache", "-q");
    }

    private void addAgainstRsync(String row, Runs<Seconds> runs) {
        report.addMeasured("rsync_" + row + "_seconds", "s", runs, Seconds::rsync);
        report.addMeasured("sync_" + row + "_seconds", "s", runs, Seconds::sync);
        report.addMeasured("get_" + row + "_seconds", "s", runs, Seconds::get);
        addRatio("sync_" + row, runs, Seconds::sync);
        addRatio("get_" + row, runs, Seconds::get);
    }

    private void addRatio(String row, Runs<Seconds> runs, ToDoubleFunction<Seconds> ours) {
        report.addMeasured(row + "_vs_rsync", "ratio", runs, s -> s.rsync() / ours.applyAsDouble(s));
    }

    /** Writes a tree with the same names and sizes each time, but with new content. Returns its name. */
    private String write(Shape shape) throws IOException {
        String tree = "tree-" + ++trees;
        SplittableRandom layout = new SplittableRandom(1);
        List<String> directories = new ArrayList<>(List.of(""));
        while (directories.size() < shape.directories) {
            String parent = directories.get(layout.nextInt(directories.size()));
            if (parent.chars().filter(c -> c == '/').count() < shape.levels) {
                directories.add(parent + String.format(Locale.ROOT, shape.directoryName, directories.size()));
            }
        }
        SplittableRandom content = new SplittableRandom();
        for (int number = 0; number < shape.files / (quick ? 10 : 1); number++) {
            Path directory = home.resolve(tree, directories.get(layout.nextInt(directories.size())));
            byte[] bytes = new byte[(int) (128 * Math.pow(shape.maxBytes / 128.0, layout.nextDouble()))];
            content.nextBytes(bytes);
            String name = String.format(Locale.ROOT, shape.fileName, number);
            Path file = Files.write(Files.createDirectories(directory).resolve(name), bytes);
            // The first read updates the access time, which would slow down only the first tool.
            var _ = Files.readAllBytes(file);
        }
        return tree;
    }
}
