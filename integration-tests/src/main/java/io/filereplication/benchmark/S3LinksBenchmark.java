package io.filereplication.benchmark;

import static io.filereplication.benchmark.BenchmarkProperties.number;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/** The benchmark {@code s3-links}: large S3 uploads to three nodes. Each node and the client has a link of its own. */
final class S3LinksBenchmark {
    private static final int NODES = 3;
    private static final int BURST_KIB = 256;
    private static final int MIB = 1 << 20;
    private static final int MAX_WARM_UP_MIB = 40;

    /**
     * @param partMib 0 for one PUT
     * @param nodes the number of nodes that get the parts in turn
     * @param goal the share of the client's link
     */
    private record Row(String name, int partMib, int connections, int nodes, double goal) {}

    private static final List<Row> ROWS = List.of(
            new Row("put", 0, 1, 1, 0.9),
            new Row("parts_5m_4", 5, 4, 1, 0.8),
            new Row("parts_5m_4_spread", 5, 4, NODES, 0.8),
            new Row("parts_8m_10", 8, 10, 1, 0.7));

    /** @param copies the bytes that the busiest member has received, over the size of the object */
    private record Upload(double share, double completeSeconds, double copies) {}

    private final Workspace workspace;
    private final Report report;
    private final int mbit;
    private final int mib;
    private final int turns;

    S3LinksBenchmark(Workspace workspace, Report report, boolean quick) {
        this.workspace = workspace;
        this.report = report;
        this.mbit = number("links.mbit", 100, 10_000);
        this.mib = number("s3.mib", quick ? 16 : 240, 5_120);
        this.turns = number("s3.turns", quick ? 1 : 3, 100);
    }

    void run() throws Exception {
        if (!ShapedNetwork.isAvailable(workspace)) {
            return;
        }
        Path directory = workspace.onDisk("s3-links");
        try (ShapedNetwork network = new ShapedNetwork(workspace, BURST_KIB)) {
            for (int host = 0; host <= NODES; host++) {
                network.addHost(mbit);
            }
            try (NodeGroup nodes = NodeGroup.start(workspace, directory, NODES, network)) {
                measure(network, nodes, directory);
            }
        }
    }

    private void measure(ShapedNetwork network, NodeGroup nodes, Path directory) throws Exception {
        List<ChildNode> all = Stream.concat(Stream.of(nodes.leader()), nodes.others().stream())
                .toList();
        List<String> hosts =
                all.stream().map(node -> network.address(nodes.numberOf(node))).toList();
        List<String> command = new ArrayList<>(network.launcher(NODES));
        command.addAll(Workspace.java(List.of(), S3LinksMain.class, hosts));
        ChildProcess client = new ChildProcess(workspace, command, directory.resolve("client.log"));
        try {
            Path keys = Path.of(client.send("keys " + directory.resolve("s3-keys")));
            for (int i = 0; i < NODES; i++) {
                all.get(i).serveS3(hosts.get(i), S3LinksMain.PORT, keys);
            }
            var _ = client.send("bucket");
            awaitMembers(nodes); // the bucket's marker
            for (Row row : ROWS.subList(0, 2)) {
                Upload unusedWarmUp = upload(network, nodes, client, row, Math.min(mib, MAX_WARM_UP_MIB));
            }
            for (Row row : ROWS) {
                Runs<Upload> runs = Runs.of(turns, turns, () -> upload(network, nodes, client, row, mib));
                report.addMeasured(row.name() + "_share", "of the link", ">= " + row.goal(), runs, Upload::share);
                if (row.partMib() > 0) {
                    report.addMeasured(row.name() + "_complete", "s", "<= 1", runs, Upload::completeSeconds);
                }
                report.addMeasured(row.name() + "_received", "copies", "<= 1.15", runs, Upload::copies);
            }
        } finally {
            client.end();
        }
    }

    private Upload upload(ShapedNetwork network, NodeGroup nodes, ChildProcess client, Row row, int sizeMib)
            throws IOException {
        long bytes = (long) sizeMib * MIB;
        long[] before = new long[NODES];
        for (int host = 0; host < NODES; host++) {
            before[host] = network.receivedBytes(host);
        }
        String[] seconds = client.send(
                        "upload " + bytes + " " + row.partMib() * MIB + " " + row.connections() + " " + row.nodes())
                .split(" ", -1);
        awaitMembers(nodes);
        long received = 0;
        for (int host = 0; host < NODES; host++) {
            received = Math.max(received, network.receivedBytes(host) - before[host]);
        }
        return new Upload(
                ShapedNetwork.secondsFor(bytes, mbit) / Double.parseDouble(seconds[0]),
                Double.parseDouble(seconds[1]),
                (double) received / bytes);
    }

    private static void awaitMembers(NodeGroup nodes) throws IOException {
        for (ChildNode member : nodes.others()) {
            var _ = member.publishedNanos(1);
        }
    }
}
