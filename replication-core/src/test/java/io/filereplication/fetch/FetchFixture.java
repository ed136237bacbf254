package io.filereplication.fetch;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FileEntry;
import io.filereplication.NodeId;
import io.filereplication.loopback.MemoryPartialFile;
import io.filereplication.loopback.MemoryTransport;
import io.filereplication.loopback.SampleFiles;
import io.filereplication.loopback.ServingNode;
import io.filereplication.serve.ServeConfig;
import io.filereplication.time.BandwidthLimits;
import io.filereplication.time.ManualScheduler;
import io.filereplication.wire.Credentials;
import java.util.List;
import java.util.Random;
import java.util.Set;
import org.junit.jupiter.api.AfterEach;

/** A fetcher and a server with a network in memory and a simulated clock. A test fails if it leaves anything open. */
abstract class FetchFixture {
    static final int MIB = 1 << 20;
    static final NodeId ME = NodeId.of("n1");
    static final NodeId PEER = NodeId.of("n2");

    final ManualScheduler scheduler = new ManualScheduler();
    final MemoryTransport network = new MemoryTransport(scheduler);
    final ServingNode peer = new ServingNode(PEER, Set.of(ME, PEER), ServeConfig.defaults(), scheduler);
    final BandwidthLimits<NodeId> incoming = new BandwidthLimits<>(scheduler);
    final PeerHealth health = new PeerHealth(scheduler);
    private int fetchers;
    final AuthenticatedFetcher fetcher = fetcher(ServingNode.credentials(ME));

    FetchFixture() {
        connect();
    }

    AuthenticatedFetcher fetcher(Credentials credentials) {
        return fetcher(credentials, BufferLimits.FULL);
    }

    AuthenticatedFetcher fetcher(Credentials credentials, BufferLimits buffers) {
        return new AuthenticatedFetcher(
                credentials,
                network,
                FetchConfig.defaults(),
                buffers,
                incoming,
                health,
                scheduler,
                new Random(++fetchers));
    }

    void connect() {
        network.connect(PEER, (request, out) -> peer.server().serve(request, out));
    }

    @AfterEach
    void nothingIsLeftOpen() {
        assertThat(network.unread())
                .as("packets and answers that were not closed")
                .isZero();
        assertThat(peer.files.openFiles()).as("files that were not closed").isZero();
        assertThat(peer.server().stats().transfers())
                .as("permits that were not returned")
                .isZero();
        assertThat(scheduler.pending()).as("tasks that were not cancelled").isZero();
    }

    static FetchItem item(FileEntry entry, byte[] content, int presentBytes) {
        return SampleFiles.item(
                entry,
                new MemoryPartialFile(entry, content, presentBytes),
                SampleFiles.hasher(content, presentBytes),
                () -> false);
    }

    FetchOutcome fetch(FetchItem item) throws InterruptedException {
        return fetcher.fetch(PEER, List.of(item)).get(0);
    }

    static byte[] partialBytes(FetchItem item) {
        return ((MemoryPartialFile) item.destination()).content();
    }

    static void assertFailed(FetchOutcome outcome, FetchException.Kind kind, long received) {
        assertThat(outcome).isInstanceOfSatisfying(FetchOutcome.Failed.class, failed -> {
            assertThat(failed.reason().kind()).isEqualTo(kind);
            assertThat(failed.receivedBytes()).isEqualTo(received);
        });
    }

    static void assertSilent(FetchOutcome outcome, long received) {
        assertFailed(outcome, FetchException.Kind.UNREACHABLE, received);
        assertThat(((FetchOutcome.Failed) outcome).reason()).isInstanceOf(SilentPeerException.class);
    }
}
