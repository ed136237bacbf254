package io.filereplication.benchmark;

import io.filereplication.benchmark.Alternatives.Tool;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/**
 * Transfers trees of files from the leader to two other nodes, one after the other, and with other tools. The
 * <i>warm</i> node has received many files before. The <i>fresh</i> node is a new process in each run.
 *
 * <p>Both are paused while a tree is registered. A measurement therefore starts with all files known and none
 * transferred, as for the other tools. It ends when the last file is verified, fsynced and at its path. Each run has
 * new content, because a node does not fetch bytes that it has under another path.
 */
final class TreeTransfer implements AutoCloseable {
    private static final long REMOVAL_TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(120);
    /**
     * Trees of so many files stay on a disk until the end. After their deletion, ext4 would create files slowly for
     * minutes, and a node would keep them all in the directory that each new file passes.
     */
    private static final int MANY_FILES = 10_000;

    /** No further run of a tree begins after this time, which limits a benchmark's duration on a slow machine. */
    private static final Duration LAST_BEGIN = Duration.ofSeconds(75);

    private static final Map<String, String> GOALS = Map.ofEntries(
            Map.entry("file_1g_vs_rsync", ">= 0.9"),
            Map.entry("file_1g_vs_curl_openssl", ">= 1.4"),
            Map.entry("files_4x1g_vs_rsync", ">= 1.05"),
            Map.entry("first_gib_after_start_vs_rsync", ">= 0.7"),
            Map.entry("file_1g_disk_vs_rsync_fsync", ">= 1.4"),
            Map.entry("files_4x1g_disk_vs_rsync_fsync", ">= 1.4"),
            Map.entry("mix_disk_vs_rsync_fsync", ">= 1.5"),
            Map.entry("mix_disk_vs_rclone", ">= 1.0"),
            Map.entry("first_gib_disk_after_start_vs_rsync_fsync", ">= 1.2"),
            Map.entry("small_20k_disk_vs_rsyncs_fsync", ">= 1.3"),
            Map.entry("small_20k_vs_rsync", ">= 1.0"),
            Map.entry("small_20k_disk_vs_rsync_fsync", ">= 2.0"));

    private final boolean isOnDisk;
    private final Path directory;
    private final NodeGroup nodes;
    private final Alternatives others;
    private final long idleDirectBytes;
    private int trees;

    /** Starts the nodes, and the servers of the other tools. */
    TreeTransfer(Workspace workspace, boolean isOnDisk) throws IOException, InterruptedException {
        this.isOnDisk = isOnDisk;
        this.directory = isOnDisk ? workspace.onDisk("transfer") : workspace.inMemory("transfer");
        this.nodes = NodeGroup.start(workspace, directory, 3);
        this.others = new Alternatives(workspace, directory, nodes.leader().files(), isOnDisk);
        this.idleDirectBytes = warm().memoryPeaks().direct();
    }

    /** One run. The peaks are those during the transfer to the warm node. */
    record Times(
            Taken warm, Taken fresh, Map<Tool, Taken> tools, MemoryPeaks.Peaks receiver, MemoryPeaks.Peaks server) {
        Taken of(Tool tool) {
            return tools.getOrDefault(tool, Taken.NOTHING);
        }
    }

    private ChildNode warm() {
        return nodes.others().get(0);
    }

    private ChildNode fresh() {
        return nodes.others().get(1);
    }

    /** The direct memory that a node needs for Raft, without any transfer. */
    long idleDirectBytes() {
        return idleDirectBytes;
    }

    /**
     * Lets the leader and the warm node compile their code. On two processors, the compilers would slow down a measured
     * transfer.
     */
    void warmUp(FileTree tree, int times) throws IOException, InterruptedException {
        for (int i = 0; i < times; i++) {
            String name = register(tree);
            long unused = warm().resumeNanos();
            unused = warm().publishedNanos(tree.files());
            if (stays(tree)) {
                unused = fresh().resumeNanos();
                unused = fresh().publishedNanos(tree.files());
            } else {
                unregister(name);
            }
        }
    }

    /** Measures up to {@code runs} times, and reports the ratio to each tool as {@code NAME_vs_TOOL}. */
    Runs<Times> measure(Report report, String name, FileTree tree, List<Tool> tools, int runs) throws Exception {
        Runs<Times> times = Runs.within(LAST_BEGIN, runs, runs + 1, () -> once(tree, tools));
        for (Tool tool : tools) {
            String row = name + "_vs_" + others.nameOf(tool);
            report.addMeasured(
                    row,
                    "ratio",
                    GOALS.getOrDefault(row, ""),
                    times,
                    t -> t.of(tool).over(t.warm()));
        }
        String fresh = name.replace("file_1g", "first_gib") + "_after_start_vs_" + others.nameOf(Tool.RSYNC);
        report.addMeasured(
                fresh,
                "ratio",
                GOALS.getOrDefault(fresh, ""),
                times,
                t -> t.of(Tool.RSYNC).over(t.fresh()));
        return times;
    }

    private Times once(FileTree tree, List<Tool> tools) throws IOException, InterruptedException {
        nodes.restart(fresh());
        String name = register(tree);
        Map<Tool, Taken> byTool = new EnumMap<>(Tool.class);
        for (Tool tool : tools) {
            Path target = Files.createTempDirectory(directory, "copy");
            byTool.put(tool, Taken.of(tree.bytes(), () -> others.seconds(tool, name, tree, target)));
            delete(target, tree);
        }
        MemoryPeaks.Peaks unused = warm().memoryPeaks();
        unused = nodes.leader().memoryPeaks();
        Taken warm = pull(warm(), tree);
        MemoryPeaks.Peaks receiver = warm().memoryPeaks();
        MemoryPeaks.Peaks server = nodes.leader().memoryPeaks();
        Taken fresh = pull(fresh(), tree);
        if (!stays(tree)) {
            unregister(name);
        }
        return new Times(warm, fresh, byTool, receiver, server);
    }

    private String register(FileTree tree) throws IOException {
        for (ChildNode node : nodes.others()) {
            node.pause();
            node.forgetPublished();
        }
        String name = "tree-" + trees++;
        tree.write(nodes.leader().files().resolve(name));
        nodes.leader().register(name);
        return name;
    }

    private static Taken pull(ChildNode node, FileTree tree) throws IOException, InterruptedException {
        return Taken.of(tree.bytes(), () -> {
            long begun = node.resumeNanos();
            return (node.publishedNanos(tree.files()) - begun) / 1e9;
        });
    }

    private boolean stays(FileTree tree) {
        return isOnDisk && tree.files() >= MANY_FILES;
    }

    private void delete(Path copy, FileTree tree) throws IOException {
        if (!stays(tree)) {
            Workspace.delete(copy);
        }
    }

    /** Deletes the tree from the manifest, and waits until its paths are gone on all nodes. */
    private void unregister(String name) throws IOException, InterruptedException {
        nodes.leader().delete(name);
        long until = System.nanoTime() + REMOVAL_TIMEOUT_NANOS;
        for (ChildNode node : List.of(nodes.leader(), warm(), fresh())) {
            while (Files.exists(node.files().resolve(name))) {
                if (System.nanoTime() > until) {
                    throw new IOException("Deleted files are still in " + node.files());
                }
                TimeUnit.MILLISECONDS.sleep(50);
            }
        }
    }

    @Override
    public void close() throws IOException, InterruptedException {
        others.close();
        nodes.close();
        Workspace.delete(directory);
    }
}
