package io.filereplication.benchmark;

import java.io.IOException;
import java.nio.file.Files;
import java.util.concurrent.TimeUnit;

/**
 * The benchmark {@code tls}: the same transfers in a group with TLS from the secret and in one without, in turns. The
 * files are in memory and the nodes on loopback, so that no disk and no link hides the cost of the encryption.
 */
final class TlsBenchmark {
    private static final long MEBIBYTE = 1L << 20;
    private static final long REMOVAL_TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(120);
    private static final String GOAL = ">= 0.8";

    private final Workspace workspace;
    private final Report report;
    private final boolean quick;
    private int trees;

    private record Pair(Taken plain, Taken tls) {}

    TlsBenchmark(Workspace workspace, Report report, boolean quick) {
        this.workspace = workspace;
        this.report = report;
        this.quick = quick;
    }

    void run() throws Exception {
        long bytes = (quick ? 32 : 1024) * MEBIBYTE;
        try (NodeGroup plain =
                        NodeGroup.start(workspace, workspace.inMemory("plain"), 2, Hosts.withoutTls(Hosts.LOOPBACK));
                NodeGroup tls = NodeGroup.start(workspace, workspace.inMemory("tls"), 2)) {
            // Lets the nodes compile their code.
            for (int i = 0; i < (quick ? 1 : 8); i++) {
                Pair unused = transfer(FileTree.of(1, bytes / 4), plain, tls);
                unused = transfer(FileTree.of(quick ? 50 : 2_500, 1_024), plain, tls);
            }
            measure("file_1g", FileTree.of(1, bytes), plain, tls);
            measure("small_20k", FileTree.of(quick ? 200 : 20_000, 1_024), plain, tls);
        }
    }

    private void measure(String name, FileTree tree, NodeGroup plain, NodeGroup tls) throws Exception {
        Runs<Pair> runs = Runs.of(quick ? 1 : 3, quick ? 1 : 4, () -> transfer(tree, plain, tls));
        report.addMeasured(
                name + "_tls_vs_plain",
                "ratio",
                GOAL,
                runs,
                pair -> pair.plain().over(pair.tls()));
        report.addMeasured(
                name + "_tls_mb_per_s",
                "MB/s",
                runs,
                pair -> tree.bytes() / 1e6 / pair.tls().seconds());
    }

    private Pair transfer(FileTree tree, NodeGroup plain, NodeGroup tls) throws IOException, InterruptedException {
        return new Pair(transfer(tree, plain), transfer(tree, tls));
    }

    /**
     * Measures from the moment at which the receiver knows all files until the last one is at its path. Deletes them
     * afterwards.
     */
    private Taken transfer(FileTree tree, NodeGroup nodes) throws IOException, InterruptedException {
        ChildNode receiver = nodes.other();
        receiver.pause();
        receiver.forgetPublished();
        String name = "tree-" + trees++;
        tree.write(nodes.leader().files().resolve(name));
        nodes.leader().register(name);
        Taken taken = Taken.of(tree.bytes(), () -> {
            long begun = receiver.resumeNanos();
            return (receiver.publishedNanos(tree.files()) - begun) / 1e9;
        });
        nodes.leader().delete(name);
        long until = System.nanoTime() + REMOVAL_TIMEOUT_NANOS;
        while (Files.exists(receiver.files().resolve(name))
                || Files.exists(nodes.leader().files().resolve(name))) {
            if (System.nanoTime() - until > 0) {
                throw new IOException("Deleted files are still in " + receiver.files());
            }
            TimeUnit.MILLISECONDS.sleep(50);
        }
        return taken;
    }
}
