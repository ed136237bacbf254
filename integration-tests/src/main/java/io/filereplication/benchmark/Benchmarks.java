package io.filereplication.benchmark;

import io.filereplication.benchmark.IngestSettings.Network;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;

/** The main class: {@code Benchmarks NAME}. {@code -Dbenchmark.quick=true} makes the benchmark smaller. */
public final class Benchmarks {
    private static final List<String> NAMES = List.of(
            "manifest",
            "transfer",
            "disk",
            "tls",
            "small-files",
            "sync",
            "trees",
            "ingest",
            "ingest-links",
            "latency",
            "views",
            "links",
            "distance",
            "footprint",
            "groups",
            "s3",
            "s3-links",
            "release",
            "release-rates",
            "snapshots",
            "large-manifest");

    private Benchmarks() {}

    public static void main(String[] args) throws Exception {
        String wanted = args.length == 1 ? args[0] : "";
        List<String> names = wanted.equals("all") ? NAMES : List.of(wanted);
        if (!NAMES.containsAll(names)) {
            System.err.println("Name one benchmark with -Dbenchmark=NAME: " + String.join(", ", NAMES) + " or all");
            System.exit(2);
        }
        boolean quick = Boolean.getBoolean("benchmark.quick");
        Path target = Path.of("target").toAbsolutePath();
        for (String name : names) {
            try (Workspace workspace = Workspace.create(target)) {
                if (List.of("s3", "groups").contains(name)
                        && !OwnNetwork.isInside()
                        && ShapedNetwork.isAvailable(workspace)) {
                    if (OwnNetwork.run(name, workspace) != 0) {
                        throw new IOException("The benchmark " + name + " has failed");
                    }
                    continue;
                }
                Report report = new Report(name, Instant.now(), BenchmarkMachine.here(), System.out);
                try {
                    run(name, workspace, report, quick);
                } finally {
                    // A late failure must not discard the finished rows.
                    report.end();
                    System.out.println(report.write(target.resolve("benchmarks")));
                }
            }
        }
        // Does not wait for threads that Ratis has left behind.
        System.exit(0);
    }

    private static void run(String name, Workspace workspace, Report report, boolean quick) throws Exception {
        switch (name) {
            case "manifest" -> new ManifestBenchmark(workspace, report, quick).run();
            case "transfer" -> new TransferBenchmark(workspace, report, quick).inMemory();
            case "disk" -> new TransferBenchmark(workspace, report, quick).onDisk();
            case "tls" -> new TlsBenchmark(workspace, report, quick).run();
            case "sync" -> new SyncBenchmark(workspace, report, quick).run();
            case "trees" -> new TreesBenchmark(workspace, report, quick).run();
            case "small-files" -> new SmallFilesBenchmark(workspace, report, quick).run();
            case "ingest" -> IngestBenchmark.run(workspace, report, List.of(Network.LOOPBACK), quick);
            case "ingest-links" -> IngestBenchmark.run(workspace, report, List.of(Network.NEAR, Network.FAR), quick);
            case "latency" -> new LatencyBenchmark(workspace, report, quick).run();
            case "views" -> new ViewsBenchmark(workspace, report, quick).run();
            case "links" -> new LinksBenchmark(workspace, report, LinksSettings.fromProperties(quick)).run();
            case "distance" -> new DistanceBenchmark(workspace, report, quick).run();
            case "footprint" -> new FootprintBenchmark(workspace, report, quick).run();
            case "groups" -> new GroupsBenchmark(workspace, report, quick).run();
            case "s3" -> new S3Benchmark(workspace, report, S3BenchmarkSettings.fromProperties(quick)).run();
            case "s3-links" -> new S3LinksBenchmark(workspace, report, quick).run();
            case "release-rates" -> new RatesBenchmark(workspace, report, quick).run();
            case "release" -> new ReleaseBenchmark(workspace, report, quick).run();
            case "snapshots" -> new SnapshotsBenchmark(workspace, report, quick).run();
            case "large-manifest" -> new LargeManifestBenchmark(workspace, report, quick).run();
            default -> throw new IllegalArgumentException(name);
        }
    }
}
