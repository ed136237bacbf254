package io.filereplication.fetch;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.NodeId;
import io.filereplication.loopback.MemoryTransport.Sent;
import io.filereplication.loopback.SampleFiles;
import io.filereplication.loopback.ServingNode;
import io.filereplication.wire.ProofFailure;
import io.filereplication.wire.Protocol;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * An attacker changes the packets of a file with three chunks: acknowledgement with the first chunk, second chunk,
 * third chunk, trailer. No wrong byte is ever stored, and the next honest fetch succeeds.
 */
@Tag("slow")
class FetchAdversaryTest extends AttackFixture {
    /**
     * Checks that the fetch fails with {@code reason}. The attack is counted as {@code kind}, or not at all if
     * {@code kind} is null.
     */
    private void assertAttackFailsFetch(
            UnaryOperator<List<Sent>> attack, FetchException.Kind reason, int received, @Nullable ProofFailure kind)
            throws InterruptedException {
        State state = state();
        Map<ProofFailure, Long> counted = fetcher.rejections();
        int rejected = network.rejected();
        network.onAnswer(packets -> packets.size() < 2 ? packets : attack.apply(new ArrayList<>(packets)));
        FetchItem item = item(entry, content, 0);
        assertFailed(fetch(item), reason, received);
        assertThat(partialBytes(item)).hasSize(received).isEqualTo(Arrays.copyOf(content, received));
        assertThat(network.unread()).as("packets that were not released").isZero();
        assertThat(fetcher.rejections()).isEqualTo(oneMore(counted, kind));
        assertThat(network.rejected()).as("closed connections").isEqualTo(rejected + (kind == null ? 0 : 1));
        assertFetchSucceedsAndStateEquals(state);
    }

    @ParameterizedTest(name = "{0}")
    @CsvSource({
        "session, 8",
        "counter, 24",
        "sequence number, 39",
        "offset, 40",
        "length, 48",
        "prefix digest, 52",
        "tag, 84",
        "end of the tag, 115"
    })
    void aTamperedChunkHeaderFailsAuthenticationWithoutMarkingThePeersCopyCorrupt(String field, int at)
            throws InterruptedException {
        assertAttackFailsFetch(flip(1, at), FetchException.Kind.AUTHENTICATION, MIB, ProofFailure.ANSWER_TAG);
        assertThat(health.hasBadCopy(PEER, entry.path())).isFalse();
    }

    @ParameterizedTest(name = "{0}")
    @CsvSource({"session, 8", "counter, 24", "offset, 40", "length, 48", "prefix digest, 56", "tag, 88"})
    void aTamperedAcknowledgementFailsAuthentication(String field, int at) throws InterruptedException {
        assertAttackFailsFetch(flip(0, at), FetchException.Kind.AUTHENTICATION, 0, ProofFailure.ANSWER_TAG);
    }

    /** After the third chunk, the digest proves the whole file, so the fetch succeeds without the trailer. */
    @ParameterizedTest(name = "{0}")
    @CsvSource({"kind, -75", "sequence number, -41", "bytes, -40", "tag, -1"})
    void aFetchSucceedsIfOnlyTheTrailerAfterTheLastChunkIsTamperedWith(String field, int fromEnd)
            throws InterruptedException {
        State state = state();
        network.onAnswer(packets ->
                packets.size() < 2 ? packets : flip(packets.size() - 1, fromEnd).apply(packets));
        FetchItem item = item(entry, content, 0);
        assertThat(fetch(item)).isEqualTo(new FetchOutcome.Received(3 * MIB));
        assertThat(partialBytes(item)).isEqualTo(content);
        assertThat(fetcher.rejections().values()).as("the trailer is not read").containsOnly(0L);
        assertFetchSucceedsAndStateEquals(state);
    }

    /** The file needs two requests. A changed trailer of the first answer ends the fetch. */
    @ParameterizedTest(name = "{0}")
    @CsvSource({"kind, -75", "sequence number, -41", "bytes, -40", "tag, -1"})
    void aTamperedTrailerBetweenTwoRangesFailsTheFetch(String field, int fromEnd) throws InterruptedException {
        content = SampleFiles.content(2, 5 * MIB);
        anHonestFetchSucceeds();
        assertAttackFailsFetch(
                packets -> packets.size() < 5
                        ? packets
                        : flip(packets.size() - 1, fromEnd).apply(packets),
                // An unknown kind makes the message malformed. Any other change makes it forged.
                field.equals("kind") ? FetchException.Kind.UNREACHABLE : FetchException.Kind.AUTHENTICATION,
                4 * MIB,
                field.equals("kind") ? ProofFailure.MALFORMED : ProofFailure.ANSWER_TAG);
        assertThat(health.hasBadCopy(PEER, entry.path())).isFalse();
    }

    @Test
    void aChunkWithAnInflatedLengthFieldIsRejected() throws InterruptedException {
        assertAttackFailsFetch(
                packets -> {
                    ByteBuffer header = ByteBuffer.wrap(packets.get(1).bytes());
                    header.putInt(48, header.getInt(48) + 1);
                    return packets;
                },
                FetchException.Kind.AUTHENTICATION,
                MIB,
                ProofFailure.ANSWER_TAG);
    }

    @Test
    void aForgedWaitMessageIsRejected() throws InterruptedException {
        assertAttackFailsFetch(
                packets -> {
                    byte[] wait = Arrays.copyOf(packets.get(1).bytes(), 72);
                    wait[5] = 7;
                    packets.add(1, new Sent(wait, 0));
                    return packets;
                },
                FetchException.Kind.AUTHENTICATION,
                MIB,
                ProofFailure.ANSWER_TAG);
    }

    @Test
    void aForgedRejectionInTheMiddleOfAResponseFailsAuthentication() throws InterruptedException {
        assertAttackFailsFetch(
                packets -> {
                    byte[] refusal = Arrays.copyOf(packets.get(1).bytes(), 74);
                    refusal[5] = 5;
                    packets.add(1, new Sent(refusal, 0));
                    return packets;
                },
                FetchException.Kind.AUTHENTICATION,
                MIB,
                ProofFailure.ANSWER_TAG);
    }

    @Test
    void anUnauthenticatedRejectionInTheMiddleOfAResponseCountsAsMalformed() throws InterruptedException {
        assertAttackFailsFetch(
                packets -> {
                    packets.add(1, new Sent(new byte[] {0x46, 0x52, 0x45, 0x50, 1, 9, 0, 0}, 0));
                    return packets;
                },
                FetchException.Kind.UNREACHABLE,
                MIB,
                ProofFailure.MALFORMED);
    }

    @Test
    void randomBytesInTheMiddleOfAResponseAreRejected() throws InterruptedException {
        assertAttackFailsFetch(
                packets -> {
                    packets.add(1, new Sent(SampleFiles.content(7, 5_000), 0));
                    return packets;
                },
                FetchException.Kind.UNREACHABLE,
                MIB,
                ProofFailure.MALFORMED);
    }

    /** The chunk was sent to another node, by the same server and for the same file. */
    @Test
    void aChunkReplayedFromAnotherSessionIsRejected() throws InterruptedException {
        List<Sent> recorded = new ArrayList<>();
        network.onAnswer(packets -> {
            recorded.addAll(packets.size() < 2 ? List.of() : packets);
            return packets;
        });
        NodeId third = NodeId.of("n3");
        peer.members.add(third);
        AuthenticatedFetcher otherFetcher = fetcher(ServingNode.credentials(third));
        assertThat(otherFetcher.fetch(PEER, List.of(item(entry, content, 0))))
                .containsExactly(new FetchOutcome.Received(3 * MIB));
        assertAttackFailsFetch(
                packets -> {
                    packets.set(1, recorded.get(1));
                    return packets;
                },
                FetchException.Kind.AUTHENTICATION,
                MIB,
                ProofFailure.ANSWER_TAG);
        assertThat(peer.server().stats().provenSessions())
                .as("one session for each node")
                .isEqualTo(2);
    }

    @Test
    void aFlippedBitInTheFileDataIsAChecksumMismatch() throws InterruptedException {
        assertAttackFailsFetch(flip(1, 116), FetchException.Kind.CHECKSUM_MISMATCH, MIB, null);
        assertAttackFailsFetch(flip(1, -1), FetchException.Kind.CHECKSUM_MISMATCH, MIB, null);
    }

    /**
     * Every flipped bit in the answer for a small file is noticed. The file is already complete when the trailer
     * arrives, but a changed trailer is still counted.
     */
    @Test
    void everyFlippedBitInTheResponseForASmallFileIsDetected() throws InterruptedException {
        content = SampleFiles.content(3, 100);
        anHonestFetchSucceeds();
        State state = state();
        int data = 120 + Protocol.FRAME_HEADER_BYTES;
        int trailer = data + content.length;
        for (int bit = 0; bit < (trailer + 80) * 8; bit++) {
            int at = bit / 8;
            int flipped = bit;
            long rejected = fetcher.rejections().values().stream()
                    .mapToLong(Long::longValue)
                    .sum();
            network.onAnswer(packets -> flipBit(packets, flipped));
            FetchItem item = item(entry, content, 0);
            FetchOutcome outcome = fetch(item);
            boolean isData = at >= data && at < trailer;
            if (at >= trailer) {
                assertThat(outcome).isEqualTo(new FetchOutcome.Received(content.length));
            } else {
                assertThat(partialBytes(item)).as("bit %s", bit).isEmpty();
                assertThat(outcome).as("bit %s", bit).isInstanceOfSatisfying(FetchOutcome.Failed.class, failed -> {
                    if (isData) {
                        assertThat(failed.reason())
                                .isInstanceOfSatisfying(
                                        FetchException.class,
                                        e -> assertThat(e.kind()).isEqualTo(FetchException.Kind.CHECKSUM_MISMATCH));
                    } else {
                        assertThat(failed.reason())
                                .isInstanceOfSatisfying(
                                        FetchException.class,
                                        e -> assertThat(e.kind())
                                                .isIn(
                                                        FetchException.Kind.AUTHENTICATION,
                                                        FetchException.Kind.UNREACHABLE));
                    }
                });
            }
            assertThat(fetcher.rejections().values().stream()
                            .mapToLong(Long::longValue)
                            .sum())
                    .as("bit %s", bit)
                    .isEqualTo(rejected + (isData ? 0 : 1));
            network.onAnswer(UnaryOperator.identity());
            assertThat(fetch(item(entry, content, 0))).isEqualTo(new FetchOutcome.Received(content.length));
        }
        assertFetchSucceedsAndStateEquals(state);
    }

    private static List<Sent> flipBit(List<Sent> packets, int bit) {
        int at = bit / 8;
        for (Sent packet : packets) {
            if (at < packet.bytes().length) {
                packet.bytes()[at] ^= (byte) (1 << bit % 8);
                return packets;
            }
            at -= packet.bytes().length;
        }
        throw new AssertionError("The answer ends before bit " + bit);
    }

    @Test
    void aDroppedChunkIsDetectedWhenTheNextChunkArrives() throws InterruptedException {
        assertAttackFailsFetch(
                packets -> {
                    packets.remove(1);
                    return packets;
                },
                FetchException.Kind.AUTHENTICATION,
                MIB,
                ProofFailure.ANSWER_PLACE);
    }

    @Test
    void aRepeatedChunkIsRejected() throws InterruptedException {
        assertAttackFailsFetch(
                packets -> {
                    packets.add(1, packets.get(1));
                    return packets;
                },
                FetchException.Kind.AUTHENTICATION,
                2 * MIB,
                ProofFailure.ANSWER_PLACE);
    }

    @Test
    void reorderedChunksAreRejected() throws InterruptedException {
        assertAttackFailsFetch(
                packets -> {
                    packets.add(1, packets.remove(2));
                    return packets;
                },
                FetchException.Kind.AUTHENTICATION,
                MIB,
                ProofFailure.ANSWER_PLACE);
    }

    @Test
    void aTruncatedChunkIsRejected() throws InterruptedException {
        assertAttackFailsFetch(
                packets -> {
                    Sent whole = packets.get(1);
                    packets.set(1, new Sent(Arrays.copyOf(whole.bytes(), whole.bytes().length - 1), 0));
                    return packets;
                },
                FetchException.Kind.UNREACHABLE,
                MIB,
                ProofFailure.MALFORMED);
    }

    @Test
    void aTruncatedResponseFailsTheFetchAndKeepsTheVerifiedChunks() throws InterruptedException {
        assertAttackFailsFetch(packets -> packets.subList(0, 2), FetchException.Kind.UNREACHABLE, 2 * MIB, null);
    }

    @Test
    void anEmptyResponseFailsTheFetchButKeepsTheSession() throws InterruptedException {
        State state = state();
        network.onAnswer(packets -> packets.size() < 2 ? packets : List.of());
        assertFailed(fetch(item(entry, content, 0)), FetchException.Kind.UNREACHABLE, 0);
        assertThat(fetcher.rejections().values()).containsOnly(0L);
        assertFetchSucceedsAndStateEquals(state);
    }

    @Test
    void aChunkReplayedFromAnEarlierResponseIsRejected() throws InterruptedException {
        List<Sent> recorded = new ArrayList<>();
        network.onAnswer(packets -> {
            recorded.addAll(packets);
            return packets;
        });
        fetch(item(entry, content, 0));
        assertAttackFailsFetch(
                packets -> {
                    packets.set(1, recorded.get(1));
                    return packets;
                },
                FetchException.Kind.AUTHENTICATION,
                MIB,
                ProofFailure.ANSWER_PLACE);
    }

    /** A forged refusal costs only a new handshake. Two of them in a row end the fetch. */
    @Test
    void aForgedRejectionMakesTheClientRepeatTheHandshake() throws InterruptedException {
        State state = state();
        long hellos = peer.server().stats().hellos();
        int[] answers = {0};
        network.onAnswer(packets -> answers[0]++ == 0 ? refusal() : packets);
        assertThat(fetch(item(entry, content, 0))).isEqualTo(new FetchOutcome.Received(3 * MIB));
        assertThat(peer.server().stats().hellos()).isEqualTo(hellos + 1);

        network.onAnswer(packets -> packets.size() < 2 ? packets : refusal());
        FetchItem item = item(entry, content, 0);
        assertFailed(fetch(item), FetchException.Kind.AUTHENTICATION, 0);
        assertThat(partialBytes(item)).isEmpty();
        assertThat(peer.server().stats().hellos()).as("two more hellos at most").isEqualTo(hellos + 3);
        assertThat(fetcher.rejections().values())
                .as("a restarted peer sends the same refusal")
                .containsOnly(0L);
        assertStateEqualsAfterSessionsExpire(state);
    }

    private static List<Sent> refusal() {
        return List.of(new Sent(new byte[] {0x46, 0x52, 0x45, 0x50, 1, 9, 0, 0}, 0));
    }
}
