package io.filereplication.fetch;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FileToHold;
import io.filereplication.HoldAnswer;
import io.filereplication.NodeId;
import io.filereplication.log.NodeLog;
import io.filereplication.loopback.MemoryTransport;
import io.filereplication.loopback.SampleFiles;
import io.filereplication.loopback.ServingNode;
import io.filereplication.serve.ServeConfig;
import io.filereplication.wire.Protocol;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Small new files travel inside their hold request, and are received like a fetch. */
class InlineFilesTest extends FetchFixture {
    private static final int KIB = 1 << 10;
    private static final byte[] CONTENT = SampleFiles.content(1, 4 * KIB);

    private final ServingNode origin = new ServingNode(ME, Set.of(ME, PEER), ServeConfig.defaults(), scheduler);
    private final WriteQuorum.Peers peers = origin.server().withInlineFiles(this::send, fetcher::inlineCapacity);
    private int index;
    private int busyResponses;

    @BeforeEach
    void openSession() throws Exception {
        fetcher.prove(PEER);
    }

    private List<HoldAnswer> send(NodeId member, List<FileToHold> files) throws FetchException, InterruptedException {
        List<HoldAnswer> responses = fetcher.hold(member, files);
        return busyResponses-- > 0 ? Collections.nCopies(files.size(), HoldAnswer.BUSY) : responses;
    }

    private FileToHold newFile(byte[] content) {
        FileEntry entry = origin.hold("file-" + ++index, index, content);
        return new FileToHold(entry.path(), entry.sha256(), entry.sizeBytes(), Attributes.NONE);
    }

    /** Sends one request with new files, and returns the number of those that have arrived inline. */
    private long put(int count, int sizeBytes) throws Exception {
        List<FileToHold> files = new ArrayList<>();
        for (int i = 0; i < count; i++) {
            files.add(newFile(SampleFiles.content(1, sizeBytes)));
        }
        peer.held.clear();
        peers.hold(PEER, files, Set.copyOf(files));
        assertThat(peer.held).hasSize(count);
        return peer.held.stream().filter(file -> file.inline() != null).count();
    }

    private void openWindow() throws Exception {
        for (int count = 1; count <= 64; count *= 2) {
            assertThat(put(count, 8 * KIB)).isEqualTo(count);
        }
    }

    @Test
    void anInlineFileArrivesWithItsRequestAndCountsAsServed() throws Exception {
        put(1, CONTENT.length);

        assertThat(peer.held.get(0).inline()).isEqualTo(ByteBuffer.wrap(CONTENT));
        assertThat(origin.server().stats().bytes()).isEqualTo(CONTENT.length);
        assertThat(origin.files.openFiles()).isZero();
    }

    @Test
    void aLargerFileABatchForTheChainAndAnOversizedRequestAreFetched() throws Exception {
        openWindow();

        assertThat(put(1, 128 * KIB)).isOne();
        assertThat(put(1, 128 * KIB + 1)).isZero();
        assertThat(put(2, 65 * KIB)).isZero();
        assertThat(put(126, 8 * KIB)).isEqualTo(126);
        assertThat(put(Protocol.MAX_HELD_FILES, 8 * KIB)).isZero();
    }

    @Test
    void aMemberThatHoldsFilesWithoutReceivingThemDoesNotEnlargeItsWindow() throws Exception {
        assertThat(put(1, 64 * KIB)).isZero();
        assertThat(put(1, 64 * KIB)).isZero();
    }

    @Test
    void aMemberThatDoesNotHoldFilesGetsNoBytesUntilItDoes() throws Exception {
        busyResponses = 2;

        assertThat(List.of(put(1, KIB), put(8, KIB), put(1, KIB), put(1, KIB))).containsExactly(1L, 0L, 0L, 1L);
    }

    @Test
    void aMemberFetchesEightTimesTheInlineBytesThatItHasNotHeld() throws Exception {
        busyResponses = 1;

        assertThat(List.of(put(1, KIB), put(7, KIB), put(1, KIB), put(1, KIB))).containsExactly(1L, 0L, 0L, 1L);
    }

    @Test
    void onlyTheFirstRequestForANewFileMayCarryItsBytes() {
        List<Set<FileToHold>> offered = new ArrayList<>();
        WriteQuorum.Peers busyOnce = new WriteQuorum.Peers() {
            @Override
            public List<HoldAnswer> hold(NodeId member, List<FileToHold> files) {
                return Collections.nCopies(
                        files.size(),
                        offered.size() == 1
                                ? HoldAnswer.BUSY
                                : HoldAnswer.held(origin.manifest.round(), CONTENT.length));
            }

            @Override
            public List<HoldAnswer> hold(NodeId member, List<FileToHold> files, Set<FileToHold> unsent) {
                offered.add(unsent);
                return hold(member, files);
            }
        };
        WriteQuorum quorum = new WriteQuorum(
                ME,
                () -> origin.members,
                origin.manifest,
                busyOnce,
                health,
                scheduler,
                Duration.ofMinutes(1),
                true,
                new WriteQuorum.Conditions(new CompletableFuture<>(), Duration.ZERO, () -> false, () -> false),
                NodeLog.of(ME, ServingNode.GROUP, scheduler));
        FileToHold fresh = newFile(CONTENT);
        FileToHold moved = newFile(CONTENT);
        Need need = new Need(0, false);
        need.addNew(fresh);
        need.add(moved, true);

        var _ = quorum.hold(List.of(need));
        scheduler.advance(Duration.ofSeconds(1));

        assertThat(need.held()).isCompleted();
        assertThat(offered).hasSizeGreaterThan(1).flatMap(files -> files).containsExactly(fresh);
    }

    @Test
    void aPeerThatIsSilentAfterALargeRequestCountsAsUnreachableUntilItResponds() throws Exception {
        openWindow();
        network.onAnswer(
                packets -> List.of(new MemoryTransport.Sent(packets.get(0).bytes(), Long.MAX_VALUE)));

        assertThatThrownBy(() -> put(1, 64 * KIB))
                .isInstanceOfSatisfying(
                        FetchException.class, e -> assertThat(e.kind()).isEqualTo(FetchException.Kind.BUSY));
        assertThat(health.condition(PEER)).isEqualTo(PeerHealth.Condition.UNREACHABLE);

        network.onAnswer(packets -> packets);
        assertThat(put(1, 64 * KIB)).isZero();
        assertThat(health.condition(PEER)).isEqualTo(PeerHealth.Condition.WELL);
    }

    @Test
    void aPausedServerSendsNoInlineBytes() throws Exception {
        origin.server().pause();

        assertThat(put(1, KIB)).isZero();
    }

    @Test
    void inlineBytesCountAgainstTheOutgoingLimit() throws Exception {
        origin.outgoing.limitNode(OptionalLong.of(KIB));

        assertThat(put(1, 4 * KIB)).isOne();
        scheduler.advance(Duration.ofSeconds(3));
        assertThat(put(1, 4 * KIB)).isZero();
        scheduler.advance(Duration.ofSeconds(2));
        assertThat(put(1, 4 * KIB)).isOne();
    }

    /** The fake voter drops all bytes. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void droppedInlineBytesCountAgainstTheIncomingLimit(boolean isPaused) {
        peer.incoming.limitNode(OptionalLong.of(KIB));
        if (isPaused) {
            peer.server().pause();
        }

        assertThat(catchThrowable(() -> put(1, 4 * KIB)) != null).isEqualTo(isPaused);

        scheduler.advance(Duration.ofMillis(3_900));
        assertThat(peer.incoming.take(ME, 0)).isPositive();
        scheduler.advance(Duration.ofMillis(200));
        assertThat(peer.incoming.take(ME, 0)).isZero();
    }

    @Test
    void aRequestWhoseInlineBytesWereChangedOnTheWayHasNoEffect() {
        network.onRequest(bytes -> {
            if (bytes.length > CONTENT.length) {
                bytes[bytes.length / 2] ^= 1;
            }
            return bytes;
        });

        assertThatThrownBy(() -> put(1, CONTENT.length)).isInstanceOf(FetchException.class);
        assertThat(peer.held).isEmpty();
    }

    private FetchItem inlineItem(byte[] inline) {
        return item(SampleFiles.entry("a", 1, PEER, CONTENT), CONTENT, 0).withInline(ByteBuffer.wrap(inline));
    }

    @Test
    void inlineBytesNeedNoRequestAndWaitOnlyForTheBytesThatWereChargedBefore() throws Exception {
        incoming.limitNode(OptionalLong.of(KIB));
        incoming.charge(PEER, 2 * KIB);
        int requests = network.sentRequests();
        long startNanos = scheduler.nanoTime();

        for (FetchItem item : List.of(inlineItem(CONTENT), inlineItem(CONTENT))) {
            assertThat(fetch(item)).isEqualTo(new FetchOutcome.Received(CONTENT.length));
            assertThat(partialBytes(item)).isEqualTo(CONTENT);
        }

        assertThat(network.sentRequests()).isEqualTo(requests);
        assertThat(Duration.ofNanos(scheduler.nanoTime() - startNanos))
                .isBetween(Duration.ofMillis(1_900), Duration.ofMillis(2_100));
    }

    @Test
    void inlineBytesWithAnotherDigestAreNotWritten() throws Exception {
        FetchItem item = inlineItem(new byte[CONTENT.length]);

        assertFailed(fetch(item), FetchException.Kind.CHECKSUM_MISMATCH, 0);
        assertThat(partialBytes(item)).isEmpty();
    }
}
