package io.filereplication.benchmark;

import io.filereplication.manifest.Manifest;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.wire.ClusterSecrets;
import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintStream;
import java.lang.ref.Reference;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftPeer;

/**
 * The benchmark {@code large-manifest}: nodes with 3,000,000 registered files and a heap of 1,100 MiB. A member joins
 * with an empty disk, and another one with an older manifest. A node that runs out of memory ends, and the benchmark
 * fails.
 *
 * <p>The manifest is generated, and no node wants its files. Arrays take the heap that the journal would need for them.
 */
final class LargeManifestBenchmark {
    private static final List<String> OPTIONS = List.of("-Xmx1100m", "-XX:+ExitOnOutOfMemoryError");
    private static final int JOURNAL_BYTES_PER_FILE = 70;

    private final Workspace workspace;
    private final Report report;
    private final int files;
    private final Path directory;

    LargeManifestBenchmark(Workspace workspace, Report report, boolean quick) throws IOException {
        this.workspace = workspace;
        this.report = report;
        this.files = quick ? 100_000 : 3_000_000;
        this.directory = workspace.onDisk("manifest");
    }

    private record Joined(double seconds, long leaderHeap, long memberHeap) {}

    void run() throws Exception {
        // The simplest collector costs the least processor time.
        workspace.run(
                Workspace.java(
                        List.of("-XX:+UseSerialGC", "-Xms3g", "-Xmx3g"),
                        Generator.class,
                        List.of(directory.toString(), Integer.toString(files))),
                null,
                Duration.ofMinutes(5));
        List<String> peers = new ArrayList<>(List.of(ChildNode.newPeer(0)));
        ChildProcess leader = start("leader", peers.get(0));
        SnapshotsBenchmark.await("a leader", () -> Boolean.parseBoolean(leader.send("leader")));
        for (String name : List.of("empty", "older")) {
            String peer = ChildNode.newPeer(peers.size());
            peers.add(peer);
            ChildProcess member = start(name, peer);
            member.send("count"); // waits until the node has started
            Runs<Joined> runs = Runs.of(1, 1, () -> {
                long begun = System.nanoTime();
                leader.send("members " + String.join(" ", peers));
                SnapshotsBenchmark.await("the manifest", () -> Long.parseLong(member.send("count")) == files);
                return new Joined(
                        (System.nanoTime() - begun) / 1e9,
                        Long.parseLong(leader.send("heap")),
                        Long.parseLong(member.send("heap")));
            });
            report.addMeasured("join_3m_" + name + "_s", "s", "works", runs, Joined::seconds);
            report.addMeasured("join_3m_" + name + "_leader_heap_mb", "MB", "", runs, run -> run.leaderHeap() / 1e6);
            report.addMeasured("join_3m_" + name + "_member_heap_mb", "MB", "", runs, run -> run.memberHeap() / 1e6);
        }
    }

    /** Writes both snapshots: {@code DIRECTORY FILES}. */
    static final class Generator {
        private Generator() {}

        public static void main(String[] args) throws IOException {
            int files = Integer.parseInt(args[1]);
            Manifest manifest = new Manifest(ManifestEntries.GROUP);
            ManifestEntries entries = new ManifestEntries(manifest);
            int older = files - files / 20;
            entries.fill(0, older);
            save(manifest, Path.of(args[0], "older"));
            entries.fill(older, files);
            save(manifest, Path.of(args[0], "leader"));
        }
    }

    private static void save(Manifest manifest, Path home) throws IOException {
        Path snapshots = StoreMain.format(home.resolve("raft/" + NodeMain.GROUP.getUuid()));
        try (OutputStream out = Files.newOutputStream(snapshots.resolve("snapshot.1_" + manifest.appliedIndex()))) {
            manifest.writeSnapshot(out);
        }
    }

    private ChildProcess start(String name, String peer) throws IOException {
        return new ChildProcess(
                workspace,
                OPTIONS,
                LargeManifestBenchmark.class,
                List.of(directory.resolve(name).toString(), peer, Integer.toString(files)),
                directory.resolve(name + ".log"));
    }

    /** One node: {@code DIRECTORY SELF FILES}. Handles {@code count}, {@code heap}, and the {@link NodeCommands}. */
    public static void main(String[] args) throws Exception {
        PrintStream replies = System.out;
        System.setOut(System.err);
        Path home = Path.of(args[0]);
        RaftPeer self = NodeMain.peer(args[1]);
        byte[][] journal = new byte[Integer.parseInt(args[2]) / 100][100 * JOURNAL_BYTES_PER_FILE];
        try (MemoryPeaks memory = new MemoryPeaks();
                FileReplicationNode node = FileReplicationNode.newBuilder()
                        .setPeer(self)
                        .setGroup(
                                RaftGroup.valueOf(NodeMain.GROUP, home.endsWith("leader") ? List.of(self) : List.of()))
                        .setStorageRoot(home.resolve("files"))
                        .setRaftDirectory(home.resolve("raft"))
                        .setSecrets(ClusterSecrets.of("benchmark", new byte[32]))
                        .setProperties(NodeMain.properties())
                        .setFilter((path, attributes) -> false)
                        .build()) {
            NodeCommands commands = new NodeCommands(node, new PublishedFiles(), memory);
            node.start();
            ChildProcess.serve(replies, words -> switch (words.get(0)) {
                case "count" -> Long.toString(node.group().manifest().count());
                case "heap" -> Long.toString(LiveHeap.used());
                default -> commands.handle(words);
            });
        } finally {
            Reference.reachabilityFence(journal);
        }
        System.exit(0);
    }
}
