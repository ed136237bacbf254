package io.filereplication.benchmark;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;

/**
 * The rows of the benchmark {@code latency} that measure the longest small put beside a large operation, at N and 10 N
 * files. {@link PauseCommands} is the node's side.
 */
final class PauseBenchmark {
    /** The size of a change of {@code fr rm -r}. */
    private static final int DELETES_PER_CHANGE = 10_000;

    private static final int PUTS_PER_CHANGE = 1_000;
    private static final int FEW_DIRECTORIES = 100;
    private static final long TIMEOUT_NANOS = TimeUnit.MINUTES.toNanos(10);

    private final Workspace workspace;
    private final Report report;
    private final int runs;
    private final int deletedFiles;
    private final int userFiles;
    private final int changeFiles;

    PauseBenchmark(Workspace workspace, Report report, boolean quick) {
        this.workspace = workspace;
        this.report = report;
        this.runs = BenchmarkProperties.number("latency.runs", quick ? 1 : 3, 100);
        this.deletedFiles = quick ? 10_000 : 20_000;
        this.userFiles = quick ? 1_000 : 10_000;
        this.changeFiles = quick ? 100 : 400;
    }

    private record Sizes<T>(T small, T large) {}

    @FunctionalInterface
    private interface Operation {
        void run() throws Exception;
    }

    private static double longestPutMillis(ChildNode node, Operation operation) throws Exception {
        node.pauses("begin");
        operation.run();
        return node.pausesNumber("end") / 1e6;
    }

    /** The goal applies only to this build, whose rows have no suffix. */
    private static String goal(String goal, String suffix) {
        return suffix.isEmpty() ? goal : "";
    }

    // A mass delete on three nodes in memory.

    private record Delete(double putMillis, double unready) {}

    void massDelete(String suffix) throws Exception {
        Runs<Sizes<Delete>> all = Runs.of(runs, runs, this::deleteBothSizes);
        report.add(Result.once("delete_n" + suffix, "files", "", deletedFiles));
        report.addMeasured(
                "put_beside_delete_n_ms" + suffix, "ms", all, r -> r.small().putMillis());
        report.addMeasured(
                "put_beside_delete_10n_ms" + suffix, "ms", all, r -> r.large().putMillis());
        report.addMeasured(
                "put_beside_delete_10n_over_n" + suffix,
                "ratio",
                goal("<= 2", suffix),
                all,
                r -> r.large().putMillis() / r.small().putMillis());
        report.addMeasured(
                "delete_unready" + suffix,
                "times",
                goal("<= 0", suffix),
                all,
                r -> r.small().unready() + r.large().unready());
    }

    private Sizes<Delete> deleteBothSizes() throws Exception {
        Path directory = workspace.inMemory("delete");
        try (NodeGroup nodes = NodeGroup.start(workspace, directory, 3)) {
            fill(nodes, "warm", deletedFiles);
            fill(nodes, "small", deletedFiles);
            fill(nodes, "large", 10 * deletedFiles);
            var _ = delete(nodes, "warm");
            return new Sizes<>(delete(nodes, "small"), delete(nodes, "large"));
        } finally {
            Workspace.delete(directory);
        }
    }

    private static void fill(NodeGroup nodes, String prefix, int files) throws IOException {
        nodes.leader().pauses("fill", prefix + "/%d/%d", files, files / PUTS_PER_CHANGE, PUTS_PER_CHANGE);
        for (ChildNode other : nodes.others()) {
            var _ = other.publishedNanos(files);
        }
    }

    private static Delete delete(NodeGroup nodes, String prefix) throws Exception {
        List<ChildNode> all = new ArrayList<>(nodes.others());
        all.add(nodes.leader());
        long unreadyBefore = timesUnready(all);
        double putMillis = longestPutMillis(nodes.leader(), () -> {
            nodes.leader().delete(prefix, DELETES_PER_CHANGE);
            for (ChildNode node : all) {
                awaitRemoval(node.files().resolve(prefix));
            }
        });
        return new Delete(putMillis, (double) (timesUnready(all) - unreadyBefore));
    }

    private static long timesUnready(List<ChildNode> nodes) throws IOException {
        long times = 0;
        for (ChildNode node : nodes) {
            times += node.pausesNumber("unready");
        }
        return times;
    }

    private static void awaitRemoval(Path directory) throws IOException, InterruptedException {
        long begun = System.nanoTime();
        while (Files.exists(directory)) {
            if (System.nanoTime() - begun > TIMEOUT_NANOS) {
                throw new IOException(directory + " was not removed");
            }
            TimeUnit.MILLISECONDS.sleep(50);
        }
    }

    // Many directories on one node with a disk, where an fsync takes time.

    /** The longest put beside each operation, in milliseconds. */
    private record Pauses(double emptyTrash, double compaction, double change) {}

    /** The same number of files in few directories, and with a directory for each user. */
    private record Shapes(Pauses few, Pauses many) {}

    void manyDirectories(String suffix) throws Exception {
        Runs<Sizes<Shapes>> all = Runs.of(runs, runs, () -> new Sizes<>(shapes(1), shapes(10)));
        report.add(Result.once("directories_n" + suffix, "files", "", userFiles));
        report.add(Result.once("change_n" + suffix, "files", "", changeFiles));
        for (boolean isLarge : List.of(false, true)) {
            String size = isLarge ? "_10n" : "_n";
            Function<Sizes<Shapes>, Shapes> shapes = isLarge ? Sizes::large : Sizes::small;
            String goal = goal("<= 2", suffix);
            addShapes("empty_trash" + size, suffix, goal, all, shapes, Pauses::emptyTrash);
            addShapes("compaction" + size, suffix, goal, all, shapes, Pauses::compaction);
            addShapes("change" + size, suffix, "", all, shapes, Pauses::change);
        }
    }

    private <T> void addShapes(
            String row,
            String suffix,
            String goal,
            Runs<T> all,
            Function<T, Shapes> shapes,
            Function<Pauses, Double> millis) {
        Function<T, Double> few = shapes.andThen(Shapes::few).andThen(millis);
        Function<T, Double> many = shapes.andThen(Shapes::many).andThen(millis);
        String name = "put_beside_" + row;
        report.addMeasured(name + "_few_ms" + suffix, "ms", all, few::apply);
        report.addMeasured(name + "_many_ms" + suffix, "ms", all, many::apply);
        report.addMeasured(name + "_many_over_few" + suffix, "ratio", goal, all, r -> many.apply(r) / few.apply(r));
    }

    private Shapes shapes(int factor) throws Exception {
        int files = factor * userFiles;
        int changed = factor * changeFiles;
        return new Shapes(pauses(files, FEW_DIRECTORIES, changed, 1), pauses(files, files, changed, changed));
    }

    /** Leaves its files to the end of the benchmark, because ext4 creates files slowly after many deletes. */
    private Pauses pauses(int files, int directories, int changed, int newDirectories) throws Exception {
        try (NodeGroup nodes = NodeGroup.start(workspace, workspace.onDisk("directories"), 1)) {
            ChildNode node = nodes.leader();
            node.pauses("fill", "users/%d/avatar-%d", files, directories, PUTS_PER_CHANGE);
            double emptyTrash = longestPutMillis(node, () -> node.pauses("empty", "users/0/avatar-0"));
            // The emptying has compacted the journal, so each directory must change again.
            node.pauses("fill", "users/%d/photo-%d", files, directories, PUTS_PER_CHANGE);
            double compaction = longestPutMillis(node, () -> node.pauses("compact", node.files()));
            double change =
                    longestPutMillis(node, () -> node.pauses("fill", "new/%d/%d", changed, newDirectories, changed));
            return new Pauses(emptyTrash, compaction, change);
        }
    }
}
