package io.filereplication.upgrade;

import io.filereplication.plugin.FileReplicationNode;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

/**
 * An ordinary service with a node that gets its settings through {@code configure}, and no {@code node.id}.
 * {@link MixedApplicationIT} compiles this source against a released jar, so it may use only that release's API.
 */
final class ReleasedNodeApplication {
    private ReleasedNodeApplication() {}

    /** Takes the arguments of {@link ReleasedApplication}. */
    public static void main(String[] arguments) throws Exception {
        Path directory = Path.of(arguments[0]);
        Map<String, String> settings = Map.of(
                "node.peers",
                String.join(",", List.of(arguments).subList(1, arguments.length)),
                "node.machine",
                directory.getFileName().toString(),
                "node.join",
                "true",
                "file.replication.insecure.network",
                "true",
                "node.secrets",
                directory.resolveSibling("secret").toString(),
                "raft.server.snapshot.auto.trigger.threshold",
                "200");
        ReleasedWorkload workload = new ReleasedWorkload(directory);
        FileReplicationNode node = FileReplicationNode.newBuilder()
                .configure(directory, settings)
                .setEvents(workload)
                .build();
        node.start();
        workload.start(node.files(), () -> node.group().fullyCaughtUp(), node);
    }
}
