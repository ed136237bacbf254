package io.filereplication.fetch;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FileEntry;
import io.filereplication.NodeId;
import io.filereplication.log.NodeLog;
import io.filereplication.loopback.MemoryTransport.Sent;
import io.filereplication.loopback.SampleFiles;
import io.filereplication.loopback.ServingNode;
import io.filereplication.serve.ServeConfig;
import io.filereplication.wire.ClientSession;
import io.filereplication.wire.Credentials;
import io.filereplication.wire.MessageKind;
import io.filereplication.wire.ServerSessions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import java.util.Set;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Tests the fetch of one file from three peers in parallel. */
final class StripedFetchTest extends FetchFixture {
    private final byte[] content = SampleFiles.content(1, 20 * MIB + 5);
    private final FileEntry entry = peer.hold("large", 1, content);
    private final ServingNode second = addPeer("n3");
    private final ServingNode third = addPeer("n4");
    private NodeId answering = PEER;

    @Test
    void everyPeerSendsAPartAndNoByteComesTwice() throws Exception {
        assertFetchCompletes(striped(0));

        assertThat(List.of(sentBy(peer), sentBy(second), sentBy(third))).allMatch(bytes -> bytes >= 2 * MIB);
        assertThat(sentBy(peer) + sentBy(second) + sentBy(third)).isEqualTo(content.length);
    }

    @Test
    @Tag("slow")
    void eachChunkIsAttributedToThePeerThatSentIt() throws Exception {
        Stripes stripes = Objects.requireNonNull(Stripes.of(PEER, List.of(second.id, third.id), content.length));
        Map<NodeId, Long> counted = new HashMap<>();
        ResumableFile file = new ResumableFile(item(entry, content, 0).destination());

        FetchItem item = file.item(bytes -> counted.merge(stripes.sender(), bytes, Long::sum), () -> false);

        assertThat(fetch(item.with(stripes))).isInstanceOf(FetchOutcome.Received.class);
        assertThat(counted).isEqualTo(Map.of(PEER, sentBy(peer), second.id, sentBy(second), third.id, sentBy(third)));
    }

    @Test
    @Tag("slow")
    void theBytesInFlightNeverExceedTheRequestWindow() throws Exception {
        FetchItem item = striped(0);
        List<Long> ahead = new ArrayList<>();
        network.onAnswer(packets -> {
            ahead.add(sentBy(peer) + sentBy(second) + sentBy(third) - item.offset());
            return packets;
        });

        assertFetchCompletes(item);
        assertThat(ahead).allMatch(bytes -> bytes <= 12 * MIB);
    }

    @Test
    @Tag("slow")
    void othersSendTheRangesOfPeersThatAreDeadOrLackTheFile() throws Exception {
        network.disconnect(PEER);
        second.files.doubt(entry);

        assertFetchCompletes(striped(3 * MIB));
        assertThat(sentBy(third)).isEqualTo(content.length - 3 * MIB);
        assertThat(health.condition(PEER)).isEqualTo(PeerHealth.Condition.UNREACHABLE);
    }

    @Test
    @Tag("slow")
    void aParallelFetchFallsBackToOnePeerIfTheOthersLackTheFile() throws Exception {
        FetchItem item = item(peer.hold("rare", 2, content), content, 0)
                .with(Stripes.of(PEER, List.of(second.id, third.id), content.length));
        List<Long> ahead = new ArrayList<>();
        network.onAnswer(packets -> {
            ahead.add(sentBy(peer) - item.offset());
            return packets;
        });

        assertFetchCompletes(item);
        assertThat(ahead).allMatch(bytes -> bytes <= 8 * MIB);
        assertThat(sentBy(peer)).isEqualTo(content.length);
    }

    @Test
    @Tag("slow")
    void othersSendTheRangesOfAPeerThatStalls() throws Exception {
        changeFramesOf(
                second, frame -> new Sent(frame.bytes(), Duration.ofHours(1).toNanos()));
        long startNanos = scheduler.nanoTime();

        assertFetchCompletes(striped(0));
        assertThat(Duration.ofNanos(scheduler.nanoTime() - startNanos)).isLessThan(Duration.ofSeconds(1));
    }

    @Test
    @Tag("slow")
    void consecutiveRequestsToOnePeerAreSentTenMillisecondsApart() throws Exception {
        List<Long> requestNanos = new ArrayList<>();
        network.connect(second.id, (request, out) -> {
            if (ServerSessions.kindOf(request) != MessageKind.HELLO) {
                requestNanos.add(scheduler.nanoTime());
            }
            second.server().serve(request, out);
        });
        network.onAnswer(packets -> packets.stream()
                .map(packet -> new Sent(
                        packet.bytes(),
                        packet.bytes().length > MIB ? Duration.ofMillis(50).toNanos() : 0))
                .toList());

        assertFetchCompletes(item(entry, content, 0).with(Stripes.of(PEER, List.of(second.id), content.length)));
        assertThat(Duration.ofNanos(requestNanos.get(1) - requestNanos.get(0))).isEqualTo(Duration.ofMillis(10));
    }

    @Test
    @Tag("slow")
    void handshakesWithSilentPeersTimeOutInParallel() throws Exception {
        silenceAllButTheFirstPeer();
        long startNanos = scheduler.nanoTime();

        assertFetchCompletes(striped(0));
        assertThat(Duration.ofNanos(scheduler.nanoTime() - startNanos))
                .isLessThan(FetchConfig.defaults().silenceLimit().plusSeconds(1));
        assertThat(List.of(second.id, third.id))
                .allMatch(id -> health.condition(id) == PeerHealth.Condition.UNREACHABLE);
    }

    @Test
    @Tag("slow")
    void aCancelledFetchAbortsItsHandshakesAndMarksNoPeerAsFailed() throws Exception {
        silenceAllButTheFirstPeer();
        FetchItem plain = item(entry, content, 0);
        FetchItem item = SampleFiles.item(entry, plain.destination(), plain.hasher(), () -> plain.offset() > 0)
                .with(Stripes.of(PEER, List.of(second.id, third.id), content.length));

        assertFailed(fetch(item), FetchException.Kind.CANCELLED, MIB);
        assertThat(network.unread()).isZero();
        assertThat(health.condition(second.id)).isEqualTo(PeerHealth.Condition.WELL);
    }

    @Test
    @Tag("slow")
    void aSecondWorkerCompletesAHandshakeThatTheFirstWorkerHasStoppedPolling() throws Exception {
        network.onAnswer(packets -> List.of(new Sent(packets.get(0).bytes(), 1_000_000)));
        PeerSessions sessions = newSessions();
        assertThat(sessions.poll(PEER, new CancellableWait(scheduler, () -> false), Duration.ZERO))
                .isNull();

        ClientSession session =
                sessions.session(PEER, new CancellableWait(scheduler, () -> false).atMost(PEER, Duration.ofSeconds(1)));

        assertThat(sessions.poll(PEER, new CancellableWait(scheduler, () -> false), Duration.ZERO))
                .isSameAs(session);
        assertThat(network.sentRequests()).isOne();
    }

    @Test
    @Tag("slow")
    void aNonBlockingSessionRenewalDoesNotDelayOtherWorkers() throws Exception {
        PeerSessions sessions = newSessions();
        CancellableWait waiting = new CancellableWait(scheduler, () -> false);
        ClientSession old = sessions.session(PEER, waiting);
        scheduler.advance(FetchConfig.defaults().sessionAge());
        network.onAnswer(packets -> List.of(new Sent(packets.get(0).bytes(), 5_000_000_000L)));
        assertThat(sessions.poll(PEER, waiting, Duration.ZERO)).isNull();

        assertThat(sessions.session(PEER, waiting)).isSameAs(old);

        sessions.abandon(PEER);
    }

    private PeerSessions newSessions() {
        Credentials credentials = ServingNode.credentials(ME);
        return new PeerSessions(
                credentials,
                network,
                FetchConfig.defaults(),
                health,
                new Random(1),
                NodeLog.of(ME, credentials.group(), scheduler));
    }

    @Test
    @Tag("slow")
    void aCorruptChunkCountsOnlyAgainstThePeerThatSentIt() throws Exception {
        changeFramesOf(second, frame -> {
            frame.bytes()[frame.bytes().length - 1] ^= 1;
            return frame;
        });
        FetchItem item = striped(0);

        assertFailed(fetch(item), FetchException.Kind.CHECKSUM_MISMATCH, 2 * MIB);
        assertThat(item.sender(PEER)).isEqualTo(second.id);
        assertThat(health.hasBadCopy(second.id, entry.path())).isTrue();
        assertThat(health.hasBadCopy(PEER, entry.path())).isFalse();
    }

    @Test
    @Tag("slow")
    void aCorruptPartialFileDoesNotCountAgainstAnyPeer() throws Exception {
        FetchItem item = item(entry, SampleFiles.content(2, content.length), 2 * MIB)
                .with(Stripes.of(PEER, List.of(second.id, third.id), content.length));

        assertFailed(fetch(item), FetchException.Kind.BAD_OFFSET, 0);
        assertThat(List.of(PEER, second.id, third.id)).noneMatch(id -> health.hasBadCopy(id, entry.path()));
    }

    @Test
    @Tag("slow")
    void aPeerThatIsTwiceAsFastIsAssignedTwiceAsManyRanges() {
        Stripes stripes = Objects.requireNonNull(Stripes.of(PEER, List.of(second.id), 100 * MIB));
        assertThat(List.of(stripes.assign(MIB, 0), stripes.assign(MIB, 0))).containsExactly(PEER, second.id);
        stripes.arrived(PEER, MIB, 200_000_000);
        stripes.arrived(second.id, MIB, 100_000_000);

        Map<NodeId, Integer> ranges = new HashMap<>();
        for (int i = 0; i < 12; i++) {
            ranges.merge(stripes.assign(MIB, 200_000_000), 1, Integer::sum);
        }
        assertThat(ranges).isEqualTo(Map.of(PEER, 4, second.id, 8));
    }

    @Test
    @Tag("slow")
    void theNextRangeIsAssignedToThePeerThatIsExpectedToFinishFirst() {
        long rangeNanos = 100_000_000;
        Stripes stripes = Objects.requireNonNull(Stripes.of(PEER, List.of(second.id, third.id), 100 * MIB));
        assertThat(List.of(stripes.assign(MIB, 0), stripes.assign(MIB, 0), stripes.assign(MIB, 0)))
                .containsExactly(PEER, second.id, third.id);
        stripes.begins(PEER, 2 * rangeNanos);
        stripes.begins(third.id, 2 * rangeNanos);
        stripes.arrived(PEER, MIB, 3 * rangeNanos);
        assertThat(stripes.assign(MIB, 3 * rangeNanos)).isEqualTo(PEER);

        assertThat(stripes.assign(MIB, 3 * rangeNanos)).isEqualTo(third.id);
    }

    private void silenceAllButTheFirstPeer() {
        noteAnswersOfTheFirstPeer();
        network.onAnswer(packets -> answering.equals(PEER)
                ? packets
                : List.of(new Sent(new byte[0], Duration.ofHours(1).toNanos())));
    }

    private void noteAnswersOfTheFirstPeer() {
        network.connect(PEER, (request, out) -> {
            answering = PEER;
            peer.server().serve(request, out);
        });
    }

    private void changeFramesOf(ServingNode node, UnaryOperator<Sent> change) {
        noteAnswersOfTheFirstPeer();
        network.onAnswer(packets -> packets.stream()
                .map(packet -> answering.equals(node.id) && packet.bytes().length > MIB ? change.apply(packet) : packet)
                .toList());
    }

    private FetchItem striped(int presentBytes) {
        return item(entry, content, presentBytes).with(Stripes.of(PEER, List.of(second.id, third.id), content.length));
    }

    private void assertFetchCompletes(FetchItem item) throws InterruptedException {
        assertThat(fetch(item)).isInstanceOf(FetchOutcome.Received.class);
        assertThat(partialBytes(item)).isEqualTo(content);
    }

    private ServingNode addPeer(String name) {
        NodeId id = NodeId.of(name);
        ServingNode node = new ServingNode(id, Set.of(ME, id), ServeConfig.defaults(), scheduler);
        node.hold("large", 1, content);
        network.connect(id, (request, out) -> {
            answering = id;
            node.server().serve(request, out);
        });
        return node;
    }

    private static long sentBy(ServingNode node) {
        return node.server().stats().bytes();
    }
}
