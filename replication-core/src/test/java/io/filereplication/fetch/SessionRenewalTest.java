package io.filereplication.fetch;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.FileEntry;
import io.filereplication.FileToHold;
import io.filereplication.NodeId;
import io.filereplication.PrefixHasher;
import io.filereplication.loopback.MemoryPartialFile;
import io.filereplication.loopback.MemoryTransport.Sent;
import io.filereplication.loopback.SampleFiles;
import io.filereplication.loopback.ServingNode;
import io.filereplication.serve.FileServer;
import io.filereplication.testing.CapturedLog;
import io.filereplication.wire.ClientHandshake;
import io.filereplication.wire.Credentials;
import io.filereplication.wire.ProofFailure;
import io.filereplication.wire.RotatedSecrets;
import io.filereplication.wire.ServerSessions;
import io.filereplication.wire.Unproven;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * When a client renews or ends its session. An attacker who suppresses answers to hellos does not stop a node that has
 * a session.
 */
class SessionRenewalTest extends FetchFixture {
    private static final Duration A_LONG_TIME = Duration.ofMinutes(5);
    private static final Duration SESSION_AGE = FetchConfig.defaults().sessionAge();
    /** The type code of a handshake response; see docs/internals/protocol.md. */
    private static final int HELLO_ANSWER = 2;

    private static final FetchOutcome RECEIVED = new FetchOutcome.Received(100);

    private final byte[] content = SampleFiles.content(1, 100);
    private final FileEntry entry = peer.hold("f", 5, content);

    @BeforeEach
    void aSessionIsOpened() throws InterruptedException {
        assertThat(fetch()).isEqualTo(RECEIVED);
        assertThat(hellos()).isEqualTo(1);
    }

    @AfterEach
    void noCounterWasUsedTwice() {
        assertThat(peer.server().stats().toMap()).containsEntry("auth_failure_repeated_counter", 0L);
    }

    private FetchOutcome fetch() throws InterruptedException {
        return fetch(item(entry, content, 0));
    }

    private long hellos() {
        return peer.server().stats().hellos();
    }

    private int sessions() {
        return peer.server().stats().provenSessions();
    }

    private void delayResponses(Predicate<byte[]> packets) {
        network.onAnswer(all -> all.stream()
                .map(sent -> packets.test(sent.bytes()) ? new Sent(sent.bytes(), A_LONG_TIME.toNanos()) : sent)
                .toList());
    }

    private static boolean isHelloAnswer(byte[] packet) {
        return packet[5] == HELLO_ANSWER;
    }

    private static boolean isUniformRefusal(byte[] packet) {
        return Unproven.is(ByteBuffer.wrap(packet));
    }

    @Test
    void aSessionIsRenewedWhenItIsOldEnough() throws InterruptedException {
        scheduler.advance(SESSION_AGE.minusSeconds(1));
        assertThat(fetch()).isEqualTo(RECEIVED);
        assertThat(hellos()).isEqualTo(1);
        scheduler.advance(Duration.ofSeconds(1));
        assertThat(fetch()).isEqualTo(RECEIVED);
        assertThat(fetch()).isEqualTo(RECEIVED);
        assertThat(hellos()).isEqualTo(2);
        assertThat(sessions()).isEqualTo(2);
    }

    /** The test uses hold requests, because a node that is the origin of all files sends no other requests. */
    @Test
    void aStoppedPeerIsLoggedAsUnreachableAndNotAsAFailedRenewal() throws Exception {
        List<FileToHold> files =
                List.of(new FileToHold(entry.path(), entry.sha256(), entry.sizeBytes(), entry.attributes()));
        scheduler.advance(SESSION_AGE);
        try (CapturedLog log = new CapturedLog()) {
            network.disconnect(PEER);
            assertThatThrownBy(() -> fetcher.hold(PEER, files)).isInstanceOf(FetchException.class);
            network.connect(PEER, peer.server()::serve);
            fetcher.hold(PEER, files);

            assertThat(log.lines())
                    .satisfiesExactly(
                            line -> assertThat(line).contains("INFO", "cannot reach " + PEER),
                            line -> assertThat(line).contains("INFO", PEER + " answers again"));
        }
    }

    @Test
    void afterARenewalTimesOutTheOldSessionIsUsedAndTheRenewalIsRetriedLater() throws InterruptedException {
        scheduler.advance(SESSION_AGE);
        delayResponses(SessionRenewalTest::isHelloAnswer);
        long startNanos = scheduler.nanoTime();
        for (int i = 0; i < 5; i++) {
            assertThat(fetch()).isEqualTo(RECEIVED);
        }
        assertThat(hellos()).as("one renewal").isEqualTo(2);
        assertThat(sessions()).isEqualTo(1);
        assertThat(health.condition(PEER)).isEqualTo(PeerHealth.Condition.WELL);

        scheduler.advance(PeerSessions.RENEWAL_PAUSE.minusNanos(scheduler.nanoTime() - startNanos));
        network.onAnswer(UnaryOperator.identity());
        assertThat(fetch()).isEqualTo(RECEIVED);
        assertThat(hellos()).isEqualTo(3);
        assertThat(sessions()).as("the old session and the new one").isEqualTo(2);
    }

    @Test
    void theClientDropsASessionThatItCannotRenewBeforeTheServerExpiresIt() throws InterruptedException {
        delayResponses(SessionRenewalTest::isHelloAnswer);
        for (Duration age = Duration.ZERO; age.compareTo(PeerSessions.MAX_AGE) < 0; age = age.plusMinutes(5)) {
            assertThat(fetch()).as("at %s", age).isEqualTo(RECEIVED);
            scheduler.advance(Duration.ofMinutes(5));
        }
        assertSilent(fetch(), 0);
        assertThat(peer.server().stats().authFailures()).isEmpty();
    }

    @Test
    void theOldSessionStaysInUseIfThePeerIsAtItsSessionLimit() throws Exception {
        scheduler.advance(SESSION_AGE);
        for (int i = 0; i < ServerSessions.MAX_UNPROVEN_PER_NODE; i++) {
            Random random = new Random(1_000 + i);
            ByteBuffer hello = new ClientHandshake(ServingNode.credentials(ME), PEER, random).hello();
            peer.server().serve(hello, message -> {});
        }
        long before = hellos();
        assertThat(fetch()).isEqualTo(RECEIVED);
        assertThat(hellos()).as("one refused hello").isEqualTo(before + 1);
        assertThat(sessions()).isEqualTo(1);

        scheduler.advance(PeerSessions.RENEWAL_PAUSE);
        assertThat(fetch()).isEqualTo(RECEIVED);
        assertThat(sessions()).isEqualTo(2);
    }

    /** Only the worker that renews the session waits for the new one. */
    @Test
    void otherWorkersUseTheOldSessionDuringItsRenewal() throws InterruptedException {
        scheduler.advance(SESSION_AGE);
        List<FetchOutcome> meanwhile = new ArrayList<>();
        network.onRequest(hello -> {
            network.onRequest(UnaryOperator.identity());
            try {
                meanwhile.add(fetch());
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
            assertThat(hellos()).isEqualTo(1);
            return hello;
        });

        assertThat(fetch()).isEqualTo(RECEIVED);

        assertThat(meanwhile).containsExactly(RECEIVED);
        assertThat(hellos()).isEqualTo(2);
        assertThat(sessions()).isEqualTo(2);
    }

    @Test
    void aSessionThatThePeerRejectsDuringItsRenewalIsNotUsedAgain() throws InterruptedException {
        scheduler.advance(SESSION_AGE);
        delayResponses(SessionRenewalTest::isHelloAnswer);
        List<FetchOutcome> meanwhile = new ArrayList<>();
        AtomicInteger polls = new AtomicInteger();
        FetchItem impatient = SampleFiles.item(
                entry,
                new MemoryPartialFile(entry, content, 0),
                new PrefixHasher(),
                () -> polls.incrementAndGet() > 20);
        network.onRequest(hello -> {
            network.onRequest(UnaryOperator.identity());
            peer.restart();
            try {
                meanwhile.add(fetch(impatient));
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
            return hello;
        });

        assertSilent(fetch(), 0);

        assertFailed(meanwhile.get(0), FetchException.Kind.CANCELLED, 0);
        assertThat(peer.server().stats().authFailures()).containsOnly(Map.entry(ProofFailure.UNKNOWN_SESSION, 1L));
        network.onAnswer(UnaryOperator.identity());
        assertThat(fetch()).isEqualTo(RECEIVED);
        assertThat(hellos()).isEqualTo(2);
    }

    @Test
    void aSessionSurvivesABrokenConnection() throws InterruptedException {
        network.onAnswer(packets -> List.of()); // the connection ends without an answer
        assertFailed(fetch(), FetchException.Kind.UNREACHABLE, 0);
        network.onAnswer(UnaryOperator.identity());
        network.disconnect(PEER);
        assertFailed(fetch(), FetchException.Kind.UNREACHABLE, 0);
        fetcher.reportMismatch(PEER, entry);
        connect();

        assertThat(fetch()).isEqualTo(RECEIVED);
        assertThat(hellos()).isEqualTo(1);
    }

    /**
     * An attacker can exhaust the server's rate limit for rejections, so that a client with an unknown session gets no
     * response. Handshakes have a separate limit, so the client can open a new session.
     */
    @Test
    void aSessionIsReplacedAfterARequestGetsNoResponse() throws InterruptedException {
        delayResponses(SessionRenewalTest::isUniformRefusal);
        peer.restart();
        assertSilent(fetch(), 0);
        assertThat(fetch()).isEqualTo(RECEIVED);
        assertThat(hellos()).isEqualTo(1);

        peer.restart();
        fetcher.reportMismatch(PEER, entry);
        assertThat(peer.reverified).isEmpty();
        fetcher.reportMismatch(PEER, entry);
        assertThat(peer.reverified).containsExactly(entry);
    }

    /**
     * If hellos get no answer either, the session may still be valid. The client uses it again when the peer answers.
     */
    @Test
    void aSessionIsKeptIfBothRequestsAndHandshakesTimeOut() throws InterruptedException {
        delayResponses(packet -> true);
        assertSilent(fetch(), 0);
        assertSilent(fetch(), 0);
        assertThat(hellos()).isEqualTo(2);

        network.onAnswer(UnaryOperator.identity());
        assertThat(fetch()).isEqualTo(RECEIVED);
        assertThat(hellos()).as("no new hello").isEqualTo(2);
        assertThat(sessions()).isEqualTo(1);

        scheduler.advance(PeerSessions.RENEWAL_PAUSE);
        assertThat(fetch()).isEqualTo(RECEIVED);
        assertThat(sessions()).isEqualTo(2);
    }

    @Test
    void aSessionIsKeptIfAResponseStallsMidway() throws InterruptedException {
        byte[] large = SampleFiles.content(2, 3 * MIB);
        FileEntry other = peer.hold("large", 6, large);
        network.onAnswer(
                packets -> List.of(packets.get(0), new Sent(packets.get(1).bytes(), A_LONG_TIME.toNanos())));
        assertSilent(fetch(item(other, large, 0)), MIB);
        network.onAnswer(UnaryOperator.identity());

        assertThat(fetch()).isEqualTo(RECEIVED);
        assertThat(hellos()).isEqualTo(1);
    }

    /** A session is replaced before its secret is removed, so that the removal causes no failure. */
    @Test
    void aSessionOfThePreviousPrimarySecretIsNotUsedEvenIfItsRenewalTimesOut(@TempDir Path directory)
            throws InterruptedException {
        RotatedSecrets clientSecrets = new RotatedSecrets(directory.resolve("mine"), scheduler::nanoTime);
        RotatedSecrets serverSecrets = new RotatedSecrets(directory.resolve("theirs"), scheduler::nanoTime);
        clientSecrets.write(List.of("k1", "k2"));
        serverSecrets.write(List.of("k1", "k2"));
        try (FileServer server = new FileServer(
                credentials(serverSecrets, PEER),
                peer.manifest,
                peer.files,
                () -> peer.members,
                bad -> true,
                (requester, files, awaitsLargeFiles) -> List.of(),
                peer.capacity,
                new Random(5))) {
            network.connect(PEER, server::serve);
            AuthenticatedFetcher rotating = fetcher(credentials(clientSecrets, ME));
            assertThat(rotating.fetch(PEER, List.of(item(entry, content, 0)))).containsExactly(RECEIVED);

            clientSecrets.write(List.of("k2", "k1"));
            scheduler.advance(Duration.ofSeconds(2));
            delayResponses(SessionRenewalTest::isHelloAnswer);
            assertSilent(rotating.fetch(PEER, List.of(item(entry, content, 0))).get(0), 0);
            network.onAnswer(UnaryOperator.identity());
            assertThat(rotating.fetch(PEER, List.of(item(entry, content, 0)))).containsExactly(RECEIVED);

            serverSecrets.write(List.of("k2"));
            scheduler.advance(Duration.ofSeconds(2));
            assertThat(rotating.fetch(PEER, List.of(item(entry, content, 0)))).containsExactly(RECEIVED);
            assertThat(server.stats().authFailures()).isEmpty();
            assertThat(server.stats().hellos()).isEqualTo(3);
        }
    }

    private static Credentials credentials(RotatedSecrets secrets, NodeId self) {
        return new Credentials(secrets.open(), ServingNode.CLUSTER, ServingNode.GROUP, self);
    }
}
