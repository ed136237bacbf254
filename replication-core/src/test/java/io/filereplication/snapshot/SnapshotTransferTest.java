package io.filereplication.snapshot;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.NodeId;
import io.filereplication.SnapshotId;
import io.filereplication.fetch.AuthenticatedFetcher;
import io.filereplication.fetch.FetchConfig;
import io.filereplication.fetch.PeerHealth;
import io.filereplication.log.NodeLog;
import io.filereplication.loopback.MemoryTransport;
import io.filereplication.loopback.SampleFiles;
import io.filereplication.loopback.ServingNode;
import io.filereplication.loopback.SteppedScheduler;
import io.filereplication.serve.FileServer;
import io.filereplication.serve.ServeConfig;
import io.filereplication.snapshot.SnapshotStore.OwnFile;
import io.filereplication.time.BandwidthLimits;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A snapshot travels from disk to disk, over the protocol. */
final class SnapshotTransferTest {
    private static final NodeId ME = NodeId.of("n1");
    private static final NodeId PEER = NodeId.of("n2");
    private static final SnapshotId ID = new SnapshotId(3, 120);

    private final SteppedScheduler scheduler = new SteppedScheduler();

    @TempDir
    Path directory;

    private SnapshotStore open(NodeId node) throws Exception {
        return SnapshotStore.open(
                directory.resolve(node.value()),
                scheduler,
                () -> Instant.parse("2100-01-01T00:00:00Z"),
                NodeLog.of(node, ServingNode.GROUP, scheduler));
    }

    @Test
    void theFilesArriveAndTheSourceKeepsThemMeanwhile() throws Exception {
        ServingNode node = new ServingNode(PEER, Set.of(ME, PEER), ServeConfig.defaults(), scheduler);
        MemoryTransport network = new MemoryTransport(scheduler);
        List<byte[]> contents =
                List.of(SampleFiles.content(1, 20_000_000), SampleFiles.content(2, 1 << 20), SampleFiles.content(3, 0));
        Path target = directory.resolve(ME.value()).resolve("downloaded");
        try (SnapshotStore source = open(PEER);
                SnapshotStore store = open(ME);
                FileServer server = FileServer.ofSnapshots(
                        ServingNode.credentials(PEER).ofSnapshots(),
                        source,
                        () -> node.members,
                        node.capacity,
                        new Random(1));
                AuthenticatedFetcher fetcher = new AuthenticatedFetcher(
                        ServingNode.credentials(ME).ofSnapshots(),
                        network,
                        FetchConfig.defaults(),
                        new BandwidthLimits<>(scheduler),
                        new PeerHealth(scheduler),
                        scheduler,
                        new Random(2))) {
            network.connect(PEER, server::serve);
            List<OwnFile> own = new ArrayList<>();
            for (byte[] content : contents) {
                Path file = directory.resolve(PEER.value()).resolve("f" + own.size());
                own.add(new OwnFile("db/" + own.size(), Files.write(file, content), null));
            }
            source.add(ID, own);
            SnapshotDownload download = new SnapshotDownload(
                    store,
                    fetcher,
                    fetcher,
                    (member, offers) -> OfferFilter.Result.accept(offers),
                    () -> List.of(PEER),
                    target,
                    scheduler,
                    NodeLog.of(ME, ServingNode.GROUP, scheduler));
            download.need(100);
            scheduler.advance(Duration.ofSeconds(1));

            assertThat(download.ready()).isEqualTo(ID);
            assertThat(source.leastNeeded()).isEqualTo(120);
            for (int i = 0; i < contents.size(); i++) {
                assertThat(Files.readAllBytes(target.resolve("db").resolve("" + i)))
                        .isEqualTo(contents.get(i));
            }
        }
        assertThat(network.unread()).isZero();
    }
}
