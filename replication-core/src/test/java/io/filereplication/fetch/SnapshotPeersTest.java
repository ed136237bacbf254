package io.filereplication.fetch;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.FileEntry;
import io.filereplication.Sha256;
import io.filereplication.SnapshotId;
import io.filereplication.SnapshotOffer;
import io.filereplication.loopback.SampleFiles;
import io.filereplication.loopback.ServedSnapshots;
import io.filereplication.loopback.ServingNode;
import io.filereplication.serve.FileServer;
import io.filereplication.wire.Credentials;
import io.filereplication.wire.MessageKind;
import io.filereplication.wire.ServerSessions;
import io.filereplication.wire.Unproven;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;

/** The fetcher asks peers for their snapshots, and fetches the files. */
class SnapshotPeersTest extends FetchFixture {
    private static final SnapshotId NEEDED = new SnapshotId(3, 120);
    private static final SnapshotOffer OFFER = new SnapshotOffer(new SnapshotId(3, 200), Sha256.OF_EMPTY, 10, 20);

    private final ServedSnapshots snapshots = new ServedSnapshots();

    private void connectToSnapshots() {
        FileServer server = FileServer.ofSnapshots(
                ServingNode.credentials(PEER).ofSnapshots(),
                snapshots,
                () -> peer.members,
                peer.capacity,
                new Random(1));
        network.connect(PEER, server::serve);
    }

    private static void assertFails(FetchException.Kind kind, AuthenticatedFetcher asking) {
        assertThatThrownBy(() -> asking.snapshots(PEER, NEEDED))
                .isInstanceOfSatisfying(
                        FetchException.class, e -> assertThat(e.kind()).isEqualTo(kind));
    }

    @Test
    void listsTheSnapshotsOfAPeerAndFetchesTheirFiles() throws Exception {
        connectToSnapshots();
        snapshots.offers.add(OFFER);
        byte[] content = SampleFiles.content(1, 3 * MIB + 5);
        FileEntry file = snapshots.put("000012.sst", content);
        try (AuthenticatedFetcher fetching = fetcher(ServingNode.credentials(ME).ofSnapshots())) {
            assertThat(fetching.snapshots(PEER, NEEDED)).containsExactly(OFFER);
            assertThat(snapshots.questions).containsExactly(new ServedSnapshots.Question(ME, NEEDED));

            FetchItem item = item(file, content, MIB);
            assertThat(fetching.fetch(PEER, List.of(item))).containsExactly(new FetchOutcome.Received(2 * MIB + 5));
            assertThat(partialBytes(item)).isEqualTo(content);
        }
    }

    /**
     * Snapshot sessions authenticate with an id that is derived from the group's id. Log lines show the group's own id.
     */
    @Test
    void snapshotSessionsAuthenticateWithADerivedGroupIdButLogTheOriginalId() throws Exception {
        connectToSnapshots();
        Credentials derived =
                new Credentials(ServingNode.secrets(), ServingNode.CLUSTER, ServingNode.GROUP.ofSnapshots(), ME);
        try (AuthenticatedFetcher other = fetcher(derived);
                AuthenticatedFetcher named = fetcher(ServingNode.credentials(ME).ofSnapshots())) {
            assertThat(other.snapshots(PEER, null)).isEmpty();
            assertThat(named).hasToString("n1@group-00000000A1B2: fetcher");
        }
    }

    /** The credentials for the files of a group are not valid for its snapshots. */
    @Test
    void aSnapshotRequestWithTheCredentialsForFilesFailsAuthentication() {
        connectToSnapshots();
        assertFails(FetchException.Kind.AUTHENTICATION, fetcher);
        assertThat(snapshots.questions).isEmpty();
    }

    @Test
    void aFileServerRejectsASnapshotRequestAndStillServesFiles() throws Exception {
        byte[] content = SampleFiles.content(1, 10);
        FileEntry file = peer.hold("f", 5, content);
        assertThatThrownBy(() -> fetcher.snapshots(PEER, NEEDED))
                .isInstanceOf(FetchException.class)
                .hasMessage("n2 refused to name its snapshots: MALFORMED");
        assertThat(fetch(item(file, content, 0))).isEqualTo(new FetchOutcome.Received(10));
        assertThat(network.sentRequests()).as("a hello and two requests").isEqualTo(3);
    }

    /** An older release does not know this request type, and responds as it does to an unauthenticated sender. */
    @Test
    void anOldServerStillServesFilesAfterAnUnsupportedSnapshotRequest() throws Exception {
        byte[] content = SampleFiles.content(1, 10);
        FileEntry file = peer.hold("f", 5, content);
        network.connect(PEER, (request, out) -> {
            if (ServerSessions.kindOf(request) == MessageKind.SNAPSHOTS) {
                out.send(Unproven.message());
            } else {
                peer.server().serve(request, out);
            }
        });
        assertFails(FetchException.Kind.AUTHENTICATION, fetcher);
        assertThat(fetch(item(file, content, 0))).isEqualTo(new FetchOutcome.Received(10));
    }

    /** An older release serves no snapshots, and closes the response without sending a message. */
    @Test
    void aSnapshotRequestToANodeWithoutSnapshotSupportFailsAsUnreachable() {
        network.connect(PEER, (request, out) -> {});
        assertFails(FetchException.Kind.UNREACHABLE, fetcher);
        assertThat(health.condition(PEER)).isEqualTo(PeerHealth.Condition.UNREACHABLE);
    }
}
