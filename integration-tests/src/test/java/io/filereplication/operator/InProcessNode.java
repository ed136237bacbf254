package io.filereplication.operator;

import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.s3.S3Endpoint;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.time.Duration;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import org.apache.ratis.server.raftlog.RaftLog;

/** One run of a stand-alone node in the campaign's JVM, with its S3 endpoint. */
final class InProcessNode extends NodeProcess {
    private static final Duration FLUSH_TIMEOUT = Duration.ofSeconds(30);

    private final FileReplicationNode node;
    private final ManifestRecorder recorder;
    private final S3Endpoint endpoint;

    /** Starts {@code node} and its clients. */
    InProcessNode(Machine machine, FileReplicationNode node, Workload.Shared shared, Path s3Keys, long seed)
            throws IOException {
        super(machine.name(), shared);
        this.node = node;
        recorder = new ManifestRecorder(this::id, node.group()::manifest, this::saw);
        recorder.start();
        node.start();
        InetSocketAddress anyPort = new InetSocketAddress(InetAddress.getLoopbackAddress(), 0);
        endpoint = S3Endpoint.newBuilder(node.files(), anyPort, s3Keys).start();
        startClients(endpoint.address().getPort(), machine.scratch(), machine.wanted(this::id), seed);
    }

    /** The present id. It changes when the node finds that it has lost its log. */
    String id() {
        return node.server().getId().toString();
    }

    FileReplicationNode node() {
        return node;
    }

    @Override
    <T> CompletableFuture<T> call(Task<T> task) {
        recorder.watchSession();
        try {
            return task.start(node.group());
        } catch (Exception e) {
            return CompletableFuture.failedFuture(e);
        }
    }

    @Override
    UUID history() {
        return node.group().manifest().history();
    }

    /**
     * A leader may still count its own flush for an entry that it has sent. An image of the disk must not be older than
     * that flush.
     */
    void awaitFlush() throws InterruptedException {
        try {
            RaftLog log = node.server().getDivision(node.group().id()).getRaftLog();
            var _ = Polling.until(FLUSH_TIMEOUT, () -> log.getFlushIndex() >= log.getNextIndex() - 1);
        } catch (IOException | IllegalStateException e) {
            // Ratis has closed the group, so nothing is written any more.
        }
    }

    void close() throws InterruptedException {
        workload().end();
        endpoint.close();
        node.close();
        workload().awaitEnd();
    }
}
