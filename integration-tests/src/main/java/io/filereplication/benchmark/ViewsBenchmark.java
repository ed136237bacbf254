package io.filereplication.benchmark;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;

/**
 * The benchmark {@code views}: one of three nodes follows a prefix, and puts small files there. The prefix has 100,000
 * files, or a tenth of them. If {@code -Dbenchmark.released.jar} names the command-line jar of a release, each row is
 * measured for that build too.
 */
final class ViewsBenchmark {
    private static final int FILES_PER_DIRECTORY = 50;
    private static final int WATCHED_FILES = 1_000;
    private static final int MAX_PUTS = 300;

    private final Workspace workspace;
    private final Report report;
    private final boolean quick;
    private final int files;
    private int puts;

    ViewsBenchmark(Workspace workspace, Report report, boolean quick) {
        this.workspace = workspace;
        this.report = report;
        this.quick = quick;
        this.files = quick ? 10_000 : 100_000;
    }

    /**
     * The processor time of the following node for each put, the medians of both delays, and the share of the files
     * that were linked again.
     */
    private record Sample(double cpuMillis, double putMillis, double viewMillis, double relinked) {}

    private record Turn(Sample small, Sample large) {}

    void run() throws Exception {
        report.add(Result.once("view_files", "files", "", files));
        Workspace.forEachBuild(this::run);
    }

    private void run(String suffix) throws Exception {
        Path directory = workspace.inMemory("views");
        try (NodeGroup nodes = NodeGroup.start(workspace, directory, 3)) {
            ChildNode node = nodes.leader();
            fill(nodes, "small", files / 10);
            fill(nodes, "large", files);
            Path source = directory.resolve("source");
            FileTree.write(source, 4_096);
            for (int i = 0; i < (quick ? 2 : 5); i++) {
                var _ = sample(node, "small", files / 10, source);
            }
            Runs<Turn> runs = Runs.of(
                    3,
                    3,
                    () -> new Turn(sample(node, "small", files / 10, source), sample(node, "large", files, source)));
            report.addMeasured(
                    "view_relinked_percent" + suffix,
                    "%",
                    suffix.isEmpty() ? "<= 0" : "",
                    runs,
                    t -> 100 * t.large().relinked());
            report.addMeasured(
                    "view_put_cpu_large_over_small" + suffix,
                    "ratio",
                    suffix.isEmpty() ? "<= 1.3" : "",
                    runs,
                    t -> t.large().cpuMillis() / t.small().cpuMillis());
            report.addMeasured(
                    "view_over_put_p50" + suffix,
                    "ratio",
                    suffix.isEmpty() ? "<= 3" : "",
                    runs,
                    t -> t.large().viewMillis() / t.large().putMillis());
            report.addMeasured(
                    "view_put_cpu_small_ms" + suffix, "ms", runs, t -> t.small().cpuMillis());
            report.addMeasured(
                    "view_put_cpu_large_ms" + suffix, "ms", runs, t -> t.large().cpuMillis());
            report.addMeasured(
                    "view_put_ms_p50" + suffix, "ms", runs, t -> t.large().putMillis());
            report.addMeasured(
                    "view_ms_p50" + suffix, "ms", runs, t -> t.large().viewMillis());
        }
        Workspace.delete(directory);
    }

    private static String name(String prefix, int number) {
        return prefix + "/d-" + number / FILES_PER_DIRECTORY + "/file-" + number;
    }

    private static void fill(NodeGroup nodes, String prefix, int count) throws IOException {
        for (int i = 0; i < count; i++) {
            Path file = nodes.leader().files().resolve(name(prefix, i));
            Files.createDirectories(file.resolveSibling("."));
            Files.writeString(file, name(prefix, i));
        }
        nodes.leader().register(prefix);
        for (ChildNode other : nodes.others()) {
            var _ = other.publishedNanos(count);
        }
    }

    private Sample sample(ChildNode node, String prefix, int count, Path source) throws Exception {
        node.follow(prefix, source.resolveSibling("followed"));
        TimeUnit.SECONDS.sleep(1);
        List<Object> changedBefore = changeTimes(node, prefix, count);
        Duration cpuBefore = cpu(node);
        List<ChildNode.Viewed> times = new ArrayList<>();
        long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(quick ? 10 : 30);
        while (times.size() < MAX_PUTS && System.nanoTime() - end < 0) {
            times.add(node.viewed(prefix + "/new/file-" + puts++, source));
            TimeUnit.MILLISECONDS.sleep(10);
        }
        double cpuMillis = (double) cpu(node).minus(cpuBefore).toMillis() / times.size();
        List<Object> changed = changeTimes(node, prefix, count);
        long relinked = IntStream.range(0, changed.size())
                .filter(i -> !changed.get(i).equals(changedBefore.get(i)))
                .count();
        return new Sample(
                cpuMillis,
                Result.quantile(
                                times.stream()
                                        .mapToLong(ChildNode.Viewed::putNanos)
                                        .toArray(),
                                0.5)
                        / 1e6,
                Result.quantile(
                                times.stream()
                                        .mapToLong(ChildNode.Viewed::viewNanos)
                                        .toArray(),
                                0.5)
                        / 1e6,
                (double) relinked / changed.size());
    }

    private static Duration cpu(ChildNode node) {
        return ProcessHandle.of(node.pid())
                .orElseThrow()
                .info()
                .totalCpuDuration()
                .orElseThrow();
    }

    /** Each new or deleted link of a file changes its ctime. */
    private static List<Object> changeTimes(ChildNode node, String prefix, int count) throws IOException {
        List<Object> times = new ArrayList<>();
        for (int i = 0; i < count; i += Math.max(1, count / WATCHED_FILES)) {
            times.add(Files.getAttribute(node.files().resolve(name(prefix, i)), "unix:ctime"));
        }
        return times;
    }
}
