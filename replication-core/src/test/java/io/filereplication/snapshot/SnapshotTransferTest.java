package io.filereplication.snapshot;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.SnapshotId;
import io.filereplication.fetch.AuthenticatedFetcher;
import io.filereplication.fetch.BufferLimits;
import io.filereplication.fetch.FetchConfig;
import io.filereplication.fetch.PeerHealth;
import io.filereplication.log.NodeLog;
import io.filereplication.loopback.MemoryTransport;
import io.filereplication.loopback.SampleFiles;
import io.filereplication.loopback.ServingNode;
import io.filereplication.serve.AnswerChannel;
import io.filereplication.serve.FileServer;
import io.filereplication.serve.ServeConfig;
import io.filereplication.snapshot.SnapshotStore.OwnFile;
import io.filereplication.time.BandwidthLimits;
import io.filereplication.time.ManualScheduler;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.Set;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A snapshot travels from disk to disk, over the protocol. */
final class SnapshotTransferTest {
    private static final int MIB = 1 << 20;
    private static final NodeId ME = NodeId.of("n1");
    private static final SnapshotId ID = new SnapshotId(3, 120);

    private final ManualScheduler scheduler = new ManualScheduler();
    private final MemoryTransport network = new MemoryTransport(scheduler);
    private final byte[] large = SampleFiles.content(1, 20_000_000);
    private final List<Member> members = new ArrayList<>();

    @TempDir
    Path directory;

    /** A member that offers a snapshot. */
    private final class Member {
        final NodeId id = NodeId.of("n" + (members.size() + 2));
        final SnapshotStore store = open(id);
        final FileServer server;
        /** The connection breaks when the member has sent this many chunks. */
        int chunksLeft = Integer.MAX_VALUE;

        boolean corruptsChunks;

        Member(byte[]... contents) throws Exception {
            ServingNode node = new ServingNode(id, Set.of(ME, id), ServeConfig.defaults(), scheduler);
            server = FileServer.ofSnapshots(
                    ServingNode.credentials(id).ofSnapshots(),
                    store,
                    () -> node.members,
                    node.capacity,
                    new Random(members.size()));
            List<OwnFile> own = new ArrayList<>();
            for (byte[] content : contents) {
                Path file = directory.resolve(id.value()).resolve("f" + own.size());
                own.add(new OwnFile("db/" + own.size(), Files.write(file, content), null));
            }
            store.add(ID, own);
            network.connect(id, (request, out) -> server.serve(request, packet -> send(packet, out)));
            members.add(this);
        }

        private void send(ByteBuffer packet, AnswerChannel out) throws IOException {
            boolean hasChunk = packet.remaining() > MIB;
            if (hasChunk && chunksLeft-- <= 0) {
                throw new IOException("expected by the test");
            }
            byte[] bytes = new byte[packet.remaining()];
            packet.get(bytes);
            if (hasChunk && corruptsChunks) {
                bytes[bytes.length - 1] ^= 1;
            }
            out.send(ByteBuffer.wrap(bytes));
        }

        long sentBytes() {
            return server.stats().bytes();
        }
    }

    @AfterEach
    void nothingIsLeftOpen() {
        for (Member member : members) {
            member.server.close();
            member.store.close();
        }
        assertThat(network.unread()).isZero();
    }

    @Test
    void theFilesArriveAndTheSourceKeepsThemMeanwhile() throws Exception {
        byte[][] contents = {large, SampleFiles.content(2, MIB), SampleFiles.content(3, 0)};
        Member source = new Member(contents);

        assertDownloads(contents);
        assertThat(source.store.leastNeeded()).isEqualTo(120);
    }

    @Test
    void allMembersWithTheSnapshotShareALargeFile() throws Exception {
        List<Member> sources = List.of(new Member(large), new Member(large), new Member(large));

        assertDownloads(large);
        assertThat(sources).allMatch(member -> member.sentBytes() >= 2 * MIB);
        assertThat(sources.stream().mapToLong(Member::sentBytes).sum()).isLessThan(large.length + 1_000L);
    }

    /** A database writes other files on each member, also for the same log entry. */
    @Test
    void aMemberWithOtherFilesForTheSameEntrySendsNoRange() throws Exception {
        new Member(large);
        new Member(large);
        Member other = new Member(SampleFiles.content(2, large.length + MIB));

        assertDownloads(large);
        assertThat(other.sentBytes()).isLessThan(1_000);
    }

    @Test
    void theOthersSendTheRangesOfAMemberThatDies() throws Exception {
        Member dying = new Member(large);
        dying.chunksLeft = 1;
        List<Member> others = List.of(new Member(large), new Member(large));

        assertDownloads(large);
        assertThat(others).allMatch(member -> member.sentBytes() >= 2 * MIB);
        assertThat(others.stream().mapToLong(Member::sentBytes).sum()).isLessThanOrEqualTo(large.length + 1_000L);
    }

    @Test
    void corruptRangesAreBlamedOnTheirSenderAndTheFirstMemberSendsTheFile() throws Exception {
        Member good = new Member(large);
        Member bad = new Member(large);
        bad.corruptsChunks = true;

        PeerHealth health = assertDownloads(large);
        FilePath label = new SnapshotFile(
                        "db/0", SampleFiles.hasher(large, large.length).digestSoFar(), large.length, null)
                .entry()
                .path();
        assertThat(health.hasBadCopy(bad.id, label)).isTrue();
        assertThat(health.hasBadCopy(good.id, label)).isFalse();
    }

    private SnapshotStore open(NodeId node) throws Exception {
        return SnapshotStore.open(
                directory.resolve(node.value()),
                scheduler,
                () -> Instant.parse("2100-01-01T00:00:00Z"),
                NodeLog.of(node, ServingNode.GROUP, scheduler));
    }

    /**
     * Downloads the snapshot in less time than the pause before a second attempt. Returns the findings about the
     * members.
     */
    private PeerHealth assertDownloads(byte[]... contents) throws Exception {
        Path target = directory.resolve(ME.value()).resolve("downloaded");
        PeerHealth health = new PeerHealth(scheduler);
        try (SnapshotStore store = open(ME);
                AuthenticatedFetcher fetcher = new AuthenticatedFetcher(
                        ServingNode.credentials(ME).ofSnapshots(),
                        network,
                        FetchConfig.defaults(),
                        BufferLimits.FULL,
                        new BandwidthLimits<>(scheduler),
                        health,
                        scheduler,
                        new Random(-1))) {
            SnapshotDownload download = new SnapshotDownload(
                    new SnapshotDownload.Parts(
                            store,
                            fetcher,
                            fetcher,
                            (member, offers) -> OfferFilter.Result.accept(offers),
                            target,
                            scheduler,
                            NodeLog.of(ME, ServingNode.GROUP, scheduler)),
                    () -> members.stream().map(member -> member.id).toList());
            download.need(100);
            scheduler.advance(Duration.ofMillis(100));

            assertThat(download.ready()).isEqualTo(ID);
            for (int i = 0; i < contents.length; i++) {
                assertThat(Files.readAllBytes(target.resolve("db").resolve("" + i)))
                        .isEqualTo(contents[i]);
            }
        }
        return health;
    }
}
