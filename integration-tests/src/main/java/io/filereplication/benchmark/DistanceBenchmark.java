package io.filereplication.benchmark;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/**
 * The benchmark {@code distance}: how often the bytes of a put cross the link between two sites. The sites alternate in
 * the order of the ids, and the first node puts. The figure is a count, so the link has no delay.
 */
final class DistanceBenchmark {
    /** The voters need a few probes to agree on the order. */
    private static final int SETTLING_SECONDS = 8;

    private static final Hosts TWO_SITES = new Hosts() {
        @Override
        public String peer(int number) {
            return LOOPBACK.peer(number);
        }

        @Override
        public List<String> launcher(int number) {
            return List.of("env", NodeMain.SITE + "=" + site(number));
        }
    };

    private final Workspace workspace;
    private final Report report;
    private final long fileBytes;

    DistanceBenchmark(Workspace workspace, Report report, boolean quick) {
        this.workspace = workspace;
        this.report = report;
        this.fileBytes = quick ? 4_000_000 : 32_000_000;
    }

    private static String site(int number) {
        return number % 2 == 0 ? "near" : "far";
    }

    void run() throws Exception {
        Workspace.forEachBuild(this::run);
    }

    private void run(String suffix) throws Exception {
        for (int size : List.of(3, 5)) {
            Path directory = workspace.inMemory("distance");
            try (NodeGroup group = NodeGroup.start(workspace, directory, size, TWO_SITES)) {
                List<ChildNode> nodes = Stream.concat(Stream.of(group.leader()), group.others().stream())
                        .sorted((one, other) -> group.numberOf(one) - group.numberOf(other))
                        .toList();
                var _ = crossings(nodes, directory.resolve("warm-up"));
                TimeUnit.SECONDS.sleep(SETTLING_SECONDS);
                List<Double> crossings = new ArrayList<>();
                for (int i = 0; i < 5; i++) {
                    crossings.add(crossings(nodes, directory.resolve("file-" + i)));
                }
                report.add(Result.of(
                        "far_link_crossings_" + size + "_nodes" + suffix,
                        "copies",
                        suffix.isEmpty() ? "<= 1" : "",
                        crossings));
            }
            Workspace.delete(directory);
        }
    }

    private double crossings(List<ChildNode> nodes, Path source) throws IOException {
        FileTree.write(source, fileBytes);
        long before = crossedBytes(nodes);
        var _ = nodes.get(0).submit(source.getFileName().toString(), source, nodes.size() / 2 + 1);
        for (ChildNode node : nodes) {
            long unusedNanos = node.publishedNanos(1);
        }
        Workspace.delete(source);
        return (double) (crossedBytes(nodes) - before) / fileBytes;
    }

    /** Counts at the senders, because the receivers do not count the bytes of a race. */
    private static long crossedBytes(List<ChildNode> nodes) throws IOException {
        long bytes = 0;
        for (int from = 0; from < nodes.size(); from++) {
            for (int to = 0; to < nodes.size(); to++) {
                bytes += site(from).equals(site(to)) ? 0 : nodes.get(from).sentBytes(nodes.get(to));
            }
        }
        return bytes;
    }
}
