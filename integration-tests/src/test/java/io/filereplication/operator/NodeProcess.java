package io.filereplication.operator;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.ManifestListener;
import io.filereplication.NodeId;
import io.filereplication.manifest.Manifest;
import io.filereplication.operator.Ledger.Commit;
import io.filereplication.operator.Ledger.Sample;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.s3.S3Endpoint;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.apache.ratis.server.raftlog.RaftLog;

/** One run of a node, with its S3 endpoint and its clients. Writes the node's changes and manifests into the ledger, on the thread that applies the log. */
final class NodeProcess implements ManifestListener {
    private static final Duration FLUSH_TIMEOUT = Duration.ofSeconds(30);

    private final String id;
    private final FileReplicationNode node;
    private final Manifest manifest;
    private final Supplier<Ledger> ledger;
    private final Workload workload;
    private final S3Endpoint endpoint;
    private final S3Client s3;
    private volatile Optional<Sample> lastSample = Optional.empty();

    /** Starts {@code node}. */
    NodeProcess(String id, FileReplicationNode node, Supplier<Ledger> ledger, Workload workload, Path s3Keys)
            throws IOException {
        this.id = id;
        this.node = node;
        this.manifest = node.group().manifest();
        this.ledger = ledger;
        this.workload = workload;
        manifest.addListener(this);
        manifest.watchSession(NodeId.of(id), () -> sample(manifest.appliedIndex()));
        node.start();
        InetSocketAddress anyPort = new InetSocketAddress(InetAddress.getLoopbackAddress(), 0);
        endpoint = S3Endpoint.newBuilder(node.files(), anyPort, s3Keys).start();
        s3 = workload.start(endpoint.address().getPort());
    }

    FileReplicationNode node() {
        return node;
    }

    S3Client s3() {
        return s3;
    }

    Workload workload() {
        return workload;
    }

    /** The manifest after this node's last change or {@code awaitCurrent}, or a later one. */
    Optional<Sample> lastSample() {
        return lastSample;
    }

    @Override
    public void changed(Lsn at, List<FileEntry> puts, List<FileEntry> deletes) {
        ledger.get().commits.add(new Commit(id, manifest.history(), at, List.copyOf(puts), List.copyOf(deletes)));
        sample(at.index());
    }

    @Override
    public void replaced() {
        sample(manifest.appliedIndex());
    }

    private void sample(long index) {
        UUID history = manifest.history();
        if (history == null) {
            return;
        }
        Map<FilePath, FileEntry> files = manifest.page(null, Manifest.MAX_PAGE).stream()
                .collect(Collectors.toUnmodifiableMap(FileEntry::path, entry -> entry));
        if (lastSample.filter(last -> !last.history().equals(history)).isPresent()) {
            ledger.get().violations.add(id + " took the manifest of another history at index " + index);
        }
        Sample sample = new Sample(id, history, index, files);
        ledger.get().samples.add(sample);
        lastSample = Optional.of(sample);
    }

    /** A leader may still count its own flush for an entry that it has sent. An image of the disk must not be older than that flush. */
    void awaitFlush() throws InterruptedException {
        try {
            RaftLog log = node.server().getDivision(node.group().id()).getRaftLog();
            boolean unused = Polling.until(FLUSH_TIMEOUT, () -> log.getFlushIndex() >= log.getNextIndex() - 1);
        } catch (IOException | IllegalStateException e) {
            // Ratis has closed the group, so nothing is written any more.
        }
    }

    @Override
    public String toString() {
        return id;
    }

    void close() throws InterruptedException {
        workload.end();
        endpoint.close();
        node.close();
        workload.awaitEnd();
    }
}
