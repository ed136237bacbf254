package io.filereplication.fetch;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FileEntry;
import io.filereplication.NodeId;
import io.filereplication.PrefixHasher;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.Arrival;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.disk.PartialFile;
import io.filereplication.loopback.SampleFiles;
import io.filereplication.serve.AnswerChannel;
import io.filereplication.store.FileSource;
import io.filereplication.store.PromiseResult.Declined;
import io.filereplication.store.PullStore;
import io.filereplication.store.PullStore.Evidence;
import io.filereplication.store.PutFile;
import io.filereplication.testing.MapManifest;
import io.filereplication.testing.WatchedStore;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Fetches from a peer with a real store that is still receiving the file. */
final class RelayTest extends FetchFixture {
    private final byte[] content = SampleFiles.content(1, 10 * MIB + 5);
    private final FileEntry entry = SampleFiles.entry("large", 1, NodeId.of("origin"), content);
    private final WatchedStore store =
            new WatchedStore(new MemoryDisk(), new MapManifest(), any -> true, scheduler, () -> Instant.EPOCH);
    private final PrefixHasher hasher = new PrefixHasher();
    private final PartialFile partial;
    private final Arrival arrival;
    private boolean isDownstream = true;

    RelayTest() throws StorageException {
        partial = store.files().receive(entry);
        arrival = Objects.requireNonNull(partial.relay(requester -> isDownstream));
    }

    @BeforeEach
    void serveTheStore() {
        peer.serve(store.files());
    }

    @AfterEach
    void closeTheStore() {
        partial.close();
        store.close();
        scheduler.close();
    }

    @Test
    void aRelayForwardsChunksAsTheyArrive() throws Exception {
        for (int chunk = 1; chunk <= 11; chunk++) {
            scheduler.schedule(Duration.ofSeconds(5L * chunk), () -> arrives(1));
        }
        FetchItem item = item(entry, content, 0);

        assertThat(fetch(item)).isEqualTo(new FetchOutcome.Received(content.length));
        assertThat(partialBytes(item)).isEqualTo(content);
        assertThat(peer.server().stats().waits()).isPositive();
    }

    @Test
    void aRelayAnnouncesOnlyItsNewestChunkAsRelayed() throws Exception {
        List<Boolean> chunks = new ArrayList<>();
        network.connect(
                PEER,
                (request, out) -> peer.server().serve(request, new AnswerChannel() {
                    private boolean isRelayed;

                    @Override
                    public void nextIsRelayed() {
                        isRelayed = true;
                    }

                    @Override
                    public void send(ByteBuffer message) throws IOException {
                        if (message.remaining() >= MIB) {
                            chunks.add(isRelayed);
                        }
                        isRelayed = false;
                        out.send(message);
                    }
                }));
        arrives(3);
        scheduler.schedule(Duration.ofMillis(100), () -> arrives(1));

        assertThat(fetch(item(entry, content, 0).upTo(() -> 4L * MIB))).isEqualTo(new FetchOutcome.Received(4L * MIB));
        assertThat(chunks).containsExactly(false, false, true, true);
    }

    @Test
    void aChunkOfAnUploadIsFetchedOverTheBulkConnection() throws Exception {
        try (PutFile put = store.files().beginPut(entry.path(), 0)) {
            List<Sha256> ids = new ArrayList<>();
            put.offer((id, bytes) -> ids.add(id));
            put.write(ByteBuffer.wrap(content, 0, MIB + 1));
            FileEntry upload = new FileEntry(
                    entry.path(),
                    ids.get(0),
                    Arrival.UNKNOWN_SIZE,
                    entry.originNodeId(),
                    entry.createdAt(),
                    entry.attributes(),
                    entry.contentLsn(),
                    entry.lsn());
            try (PartialFile prefetched = new WatchedStore(
                            new MemoryDisk(), new MapManifest(), any -> true, scheduler, () -> Instant.EPOCH)
                    .files()
                    .prefetch(upload)) {
                FetchItem item = SampleFiles.item(upload, prefetched, new PrefixHasher(), () -> false)
                        .upTo(() -> MIB);

                assertThat(fetch(item)).isEqualTo(new FetchOutcome.Received(MIB));
                assertThat(network.sentRequests(Lane.BULK)).isOne();
            }
        }
    }

    @Test
    void aFileThatIsStillArrivingCannotBeOpenedOrCountedForAQuorum() throws Exception {
        arrives(11);

        assertThat(store.files().open(entry.path(), entry.sha256(), entry.sizeBytes()))
                .isInstanceOf(FileSource.Opening.NotHere.class);
        assertThat(store.files().promise(List.of(entry), Evidence.REGISTERED_OR_PROMISED))
                .containsExactly(Declined.NO_VERIFIED_COPY);
    }

    @Test
    void aRelayForwardsResumedBytesOnlyAfterTheNextChunksDigestHasVerifiedThem() throws Exception {
        write(3);
        assertFailed(fetch(item(entry, content, 0)), FetchException.Kind.FILE_NOT_ON_PEER, 0);

        arrives(1);
        assertFailed(fetch(item(entry, content, 0)), FetchException.Kind.FILE_NOT_ON_PEER, 4 * MIB);
    }

    @Test
    void aRelayEndsItsResponseAtOnceWhenItStopsReceivingTheFile() throws Exception {
        arrives(2);
        scheduler.schedule(Duration.ofMillis(100), partial::close);
        long begun = scheduler.nanoTime();

        assertFailed(fetch(item(entry, content, 0)), FetchException.Kind.FILE_NOT_ON_PEER, 2 * MIB);
        assertThat(Duration.ofNanos(scheduler.nanoTime() - begun)).isLessThan(Duration.ofSeconds(1));
    }

    @Test
    void aRelayEndsItsResponseWhenItsPartialFileIsTruncatedAndRewritten() throws Exception {
        arrives(2);
        scheduler.schedule(Duration.ofMillis(100), () -> {
            try {
                partial.truncate(0);
                byte[] other = SampleFiles.content(2, 4 * MIB);
                partial.append(ByteBuffer.wrap(other));
                arrival.verified(SampleFiles.hasher(other, other.length));
            } catch (StorageException e) {
                throw new AssertionError(e);
            }
        });

        assertFailed(fetch(item(entry, content, 0)), FetchException.Kind.FILE_NOT_ON_PEER, 2 * MIB);
    }

    @Test
    void aRelayDoesNotServeAnIncompleteFileToAMemberBeforeItInTheChain() throws Exception {
        arrives(2);
        isDownstream = false;

        assertFailed(fetch(item(entry, content, 0)), FetchException.Kind.FILE_NOT_ON_PEER, 0);
    }

    @Test
    void aRelayEndsItsResponseWhenTheRequesterNoLongerFollowsItInTheChain() throws Exception {
        arrives(2);
        scheduler.schedule(Duration.ofMillis(100), () -> isDownstream = false);
        long begun = scheduler.nanoTime();

        assertFailed(fetch(item(entry, content, 0)), FetchException.Kind.FILE_NOT_ON_PEER, 2 * MIB);
        assertThat(Duration.ofNanos(scheduler.nanoTime() - begun)).isLessThan(Duration.ofSeconds(2));
    }

    @Test
    void aRelayRepliesAtOnceToAProbeOrToARequestFarBeyondItsReceivedBytes() throws Exception {
        arrives(1);
        long begun = scheduler.nanoTime();

        assertThat(fetcher.sends(PEER, entry, MIB, 0, () -> false)).isTrue();
        assertThat(fetcher.sends(PEER, entry, 0, MIB, () -> false)).isTrue();
        assertThat(fetcher.sends(PEER, entry, 2 * MIB, 0, () -> false)).isFalse();
        assertFailed(fetch(item(entry, content, 10 * MIB)), FetchException.Kind.FILE_NOT_ON_PEER, 0);
        assertThat(scheduler.nanoTime()).isEqualTo(begun);
    }

    @Test
    void aRelayThatSentBadBytesStopsRelayingAndDoesNotTrustItsCopy() throws Exception {
        arrives(2);
        fetcher.reportMismatch(PEER, entry);
        arrives(9);

        assertFailed(fetch(item(entry, content, 0)), FetchException.Kind.FILE_NOT_ON_PEER, 0);
        assertThat(store.files()
                        .keep(List.of(new PullStore.Whole(partial, hasher.digests())))
                        .get(0))
                .isPresent();
        assertThat(store.files().isKept(entry)).isFalse();
    }

    private void arrives(int chunks) {
        write(chunks);
        arrival.verified(hasher);
    }

    private void write(int chunks) {
        int from = (int) hasher.position();
        ByteBuffer bytes = ByteBuffer.wrap(content, from, Math.min(chunks * MIB, content.length - from));
        hasher.update(bytes.duplicate());
        try {
            partial.append(bytes);
        } catch (StorageException e) {
            throw new AssertionError(e);
        }
    }
}
