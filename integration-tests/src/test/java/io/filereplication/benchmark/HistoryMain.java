package io.filereplication.benchmark;

import io.filereplication.FileChange;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.testing.FreePorts;
import io.filereplication.wire.ClusterSecrets;
import java.io.PrintStream;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.IntStream;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftPeer;

/**
 * A single node with the default settings: {@code HistoryMain DIRECTORY}. The command {@code heap CHANGES} returns the
 * peak growth of the live heap.
 */
final class HistoryMain {
    private HistoryMain() {}

    public static void main(String[] args) throws Exception {
        PrintStream replies = System.out;
        System.setOut(System.err);
        RaftPeer self = NodeMain.peer("n1," + FreePorts.next() + "," + FreePorts.next());
        try (FileReplicationNode node = FileReplicationNode.newBuilder()
                .setPeer(self)
                .setGroup(RaftGroup.valueOf(NodeMain.GROUP, self))
                .setStorageRoot(Path.of(args[0], "files"))
                .setRaftDirectory(Path.of(args[0], "raft"))
                .setSecrets(ClusterSecrets.of("benchmark", new byte[32]))
                .build()) {
            node.start();
            ChildProcess.serve(replies, words -> Long.toString(growth(node.files(), Integer.parseInt(words.get(1)))));
        }
        System.exit(0);
    }

    /** Deletes of absent paths are the fastest way to a long log. */
    private static long growth(FileReplication files, int changes) throws Exception {
        List<FilePath> paths = IntStream.range(0, 1_000)
                .mapToObj(i -> FilePath.of(i + ("/" + "x".repeat(222)).repeat(4)))
                .toList();
        files.awaitCurrent().get();
        long before = LiveHeap.used();
        long peak = before;
        for (int i = 0; i < changes; i++) {
            try (FileChange change = files.change()) {
                paths.forEach(change::delete);
                change.commit();
            }
            peak = Math.max(peak, LiveHeap.used());
        }
        return peak - before;
    }
}
