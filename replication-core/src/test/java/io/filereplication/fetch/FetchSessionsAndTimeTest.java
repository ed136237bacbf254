package io.filereplication.fetch;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.FileEntry;
import io.filereplication.PrefixHasher;
import io.filereplication.loopback.MemoryPartialFile;
import io.filereplication.loopback.MemoryTransport;
import io.filereplication.loopback.SampleFiles;
import io.filereplication.loopback.ServingNode;
import io.filereplication.serve.ServeConfig;
import io.filereplication.testing.CapturedLog;
import io.filereplication.time.ManualScheduler;
import io.filereplication.wire.ClientHandshake;
import io.filereplication.wire.ClusterSecrets;
import io.filereplication.wire.Credentials;
import io.filereplication.wire.ServerSessions;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.OptionalLong;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Sessions, waiting, cancellation and limits of a fetch. */
@Tag("slow")
class FetchSessionsAndTimeTest extends FetchFixture {
    @Test
    void aSessionThatThePeerForgotIsOpenedAgain() throws InterruptedException {
        byte[] content = SampleFiles.content(1, 100);
        FileEntry entry = peer.hold("f", 5, content);
        fetch(item(entry, content, 0));
        peer.restart();

        assertThat(fetch(item(entry, content, 0))).isEqualTo(new FetchOutcome.Received(100));
        assertThat(network.sentRequests())
                .as("hello, request, refused, hello, request")
                .isEqualTo(5);
    }

    @Test
    void aFetchResumesWithoutLosingBytesAfterThePeerRestarts() throws InterruptedException {
        byte[] content = SampleFiles.content(1, 30 * MIB);
        FileEntry entry = peer.hold("f", 5, content);
        AtomicInteger chunks = new AtomicInteger();
        peer.files.onRead((path, position) -> {
            if (chunks.incrementAndGet() == 12) {
                peer.restart();
            }
        });

        FetchItem item = item(entry, content, 0);
        FetchOutcome outcome = fetch(item);

        // The restart ends the current answer. The next attempt fetches the rest.
        assertThat(outcome.receivedBytes()).isGreaterThanOrEqualTo(8 * MIB);
        FetchItem rest = SampleFiles.item(entry, item.destination(), item.hasher(), () -> false);
        assertThat(fetch(rest)).isEqualTo(new FetchOutcome.Received(30L * MIB - outcome.receivedBytes()));
        assertThat(partialBytes(rest)).isEqualTo(content);
        assertThat(network.doubted()).as("another node may have the address").isPositive();
    }

    @Test
    void aFailingHandshakeIsRetriedAtMostOnceASecond() throws InterruptedException {
        network.onRequest(bytes -> {
            bytes[bytes.length - 1] ^= 1;
            return bytes;
        });
        byte[] content = SampleFiles.content(1, 100);
        FileEntry entry = peer.hold("f", 5, content);
        for (int i = 0; i < 50; i++) {
            assertFailed(fetch(item(entry, content, 0)), FetchException.Kind.AUTHENTICATION, 0);
            scheduler.advance(Duration.ofMillis(100));
        }
        assertThat(network.sentRequests()).isLessThanOrEqualTo(6);
        assertThat(health.condition(PEER)).isEqualTo(PeerHealth.Condition.RESTING);
    }

    @Test
    void aWrongSecretIsAnAuthenticationFailure() throws InterruptedException {
        byte[] content = SampleFiles.content(1, 100);
        FileEntry entry = peer.hold("f", 5, content);
        Credentials wrong = new Credentials(
                ClusterSecrets.of("k1", SampleFiles.content(1, 32)), ServingNode.CLUSTER, ServingNode.GROUP, ME);

        FetchOutcome outcome =
                fetcher(wrong).fetch(PEER, List.of(item(entry, content, 0))).get(0);

        assertFailed(outcome, FetchException.Kind.AUTHENTICATION, 0);
        assertThat(peer.server().stats().unprovenSessions()).isZero();
        assertThat(network.doubted()).as("another node may have the address").isPositive();
    }

    /** Only a current member gets bytes. A node that is about to join gets <em>busy</em> and keeps its session. */
    @Test
    void aNonMemberGetsABusyReplyAndNoBytes() throws InterruptedException {
        byte[] content = SampleFiles.content(1, 100);
        FileEntry entry = peer.hold("f", 5, content);
        peer.members.remove(ME);
        assertFailed(fetch(item(entry, content, 0)), FetchException.Kind.BUSY, 0);
        assertThat(health.condition(PEER)).isEqualTo(PeerHealth.Condition.BUSY);

        peer.members.add(ME);
        assertThat(fetch(item(entry, content, 0))).isEqualTo(new FetchOutcome.Received(100));
    }

    /** The peer sends a wait message every second, so that a slow disk does not look like a broken connection. */
    @Test
    void aFetchDoesNotTimeOutWhileThePeerReadsFromASlowDisk() throws InterruptedException {
        byte[] content = SampleFiles.content(1, 3 * MIB);
        FileEntry entry = peer.hold("f", 5, content);
        peer.files.onRead((path, position) -> scheduler.advance(Duration.ofSeconds(20)));

        assertThat(fetch(item(entry, content, 0))).isEqualTo(new FetchOutcome.Received(3 * MIB));
        assertThat(peer.server().stats().waits()).isGreaterThan(50);
    }

    @Test
    void aFetchFailsIfALivePeerSendsNoDataForAMinute() throws InterruptedException {
        byte[] content = SampleFiles.content(1, 3 * MIB);
        FileEntry entry = peer.hold("f", 5, content);
        peer.files.onRead((path, position) -> scheduler.advance(Duration.ofSeconds(position == MIB ? 70 : 0)));

        assertFailed(fetch(item(entry, content, 0)), FetchException.Kind.UNREACHABLE, MIB);
    }

    @Test
    void noticesASilentConnectionWithinThreeSeconds() throws InterruptedException {
        byte[] content = SampleFiles.content(1, 3 * MIB);
        FileEntry entry = peer.hold("f", 5, content);
        network.onAnswer(packets -> packets.size() < 3
                ? packets
                : List.of(
                        packets.get(0),
                        new MemoryTransport.Sent(
                                packets.get(1).bytes(), Duration.ofMinutes(5).toNanos())));
        long startNanos = scheduler.nanoTime();

        assertFailed(fetch(item(entry, content, 0)), FetchException.Kind.UNREACHABLE, MIB);
        assertThat(scheduler.nanoTime() - startNanos)
                .isLessThanOrEqualTo(Duration.ofMillis(3_100).toNanos());
        assertThat(health.condition(PEER)).isEqualTo(PeerHealth.Condition.UNREACHABLE);
    }

    @Test
    void waitsFifteenSecondsForAnAcknowledgement() throws InterruptedException {
        byte[] content = SampleFiles.content(1, 10);
        FileEntry entry = peer.hold("f", 5, content);
        network.onAnswer(packets -> List.of(new MemoryTransport.Sent(
                packets.get(0).bytes(), Duration.ofSeconds(14).toNanos())));
        assertThat(fetch(item(entry, content, 0))).isEqualTo(new FetchOutcome.Received(10));

        network.onAnswer(packets -> List.of(new MemoryTransport.Sent(
                packets.get(0).bytes(), Duration.ofSeconds(16).toNanos())));
        assertFailed(fetch(item(entry, content, 0)), FetchException.Kind.UNREACHABLE, 0);
    }

    @Test
    void aPeerWithoutAnAddressIsUnreachable() throws InterruptedException {
        byte[] content = SampleFiles.content(1, 10);
        FileEntry entry = peer.hold("f", 5, content);
        network.disconnect(PEER);
        assertFailed(fetch(item(entry, content, 0)), FetchException.Kind.UNREACHABLE, 0);

        connect();
        scheduler.advance(Duration.ofSeconds(1));
        assertThat(fetch(item(entry, content, 0))).isEqualTo(new FetchOutcome.Received(10));
        assertThat(health.condition(PEER)).isEqualTo(PeerHealth.Condition.WELL);
    }

    @Test
    void aCancelledFetchEndsAtTheNextFrame() throws InterruptedException {
        byte[] content = SampleFiles.content(1, 20 * MIB);
        FileEntry entry = peer.hold("f", 5, content);
        AtomicBoolean cancelled = new AtomicBoolean();
        MemoryPartialFile destination = new MemoryPartialFile(entry, content, 0);
        PrefixHasher hasher = new PrefixHasher();
        FetchItem item = SampleFiles.item(entry, destination, hasher, () -> {
            cancelled.compareAndSet(false, destination.length() >= 2 * MIB);
            return cancelled.get();
        });

        assertFailed(fetch(item), FetchException.Kind.CANCELLED, 2 * MIB);
        assertThat(health.condition(PEER)).isEqualTo(PeerHealth.Condition.WELL);
    }

    @Test
    void aProbeTransfersNoBytesAndSucceedsAfterARestartOfThePeerOrWithoutTheFile() throws InterruptedException {
        FileEntry entry = peer.hold("f", 5, SampleFiles.content(1, 3 * MIB));
        assertThat(fetcher.responds(PEER, entry)).isTrue();
        assertThat(peer.server().stats().bytes()).isZero();

        network.disconnect(PEER);
        assertThat(fetcher.responds(PEER, entry)).isFalse();

        peer.restart();
        connect();
        assertThat(fetcher.responds(PEER, SampleFiles.entry("absent", 6, PEER, SampleFiles.content(2, 10))))
                .isTrue();
    }

    @Test
    void aProbeOfASilentPeerFailsWithinThreeSeconds() throws InterruptedException {
        FileEntry entry = peer.hold("f", 5, SampleFiles.content(1, 10));
        assertThat(fetcher.responds(PEER, entry)).isTrue();
        network.onAnswer(packets -> List.of(new MemoryTransport.Sent(
                packets.get(0).bytes(), Duration.ofSeconds(14).toNanos())));
        long startNanos = scheduler.nanoTime();

        assertThat(fetcher.responds(PEER, entry)).isFalse();
        assertThat(scheduler.nanoTime() - startNanos)
                .isLessThanOrEqualTo(Duration.ofMillis(3_100).toNanos());
    }

    @Test
    void aCancelledFetchEndsAtOnceEvenIfThePeerIsSilent() throws InterruptedException {
        byte[] content = SampleFiles.content(1, 10);
        FileEntry entry = peer.hold("f", 5, content);
        network.onAnswer(packets -> List.of(new MemoryTransport.Sent(
                packets.get(0).bytes(), Duration.ofSeconds(14).toNanos())));
        long startNanos = scheduler.nanoTime();
        FetchItem item = SampleFiles.item(
                entry,
                new MemoryPartialFile(entry, content, 0),
                new PrefixHasher(),
                () -> scheduler.nanoTime() - startNanos >= Duration.ofSeconds(5).toNanos());

        assertFailed(fetch(item), FetchException.Kind.CANCELLED, 0);
        assertThat(scheduler.nanoTime() - startNanos)
                .isLessThanOrEqualTo(Duration.ofMillis(5_100).toNanos());
    }

    /** Closing the fetcher does not wait for the timeout of a socket. */
    @Test
    void closingEndsAFetchInFlight() throws InterruptedException {
        byte[] content = SampleFiles.content(1, 20 * MIB);
        FileEntry entry = peer.hold("f", 5, content);
        peer.files.onRead((path, position) -> {
            if (position == 3 * MIB) {
                fetcher.close();
            }
        });
        assertThat(fetch(item(entry, content, 0)))
                .isInstanceOfSatisfying(
                        FetchOutcome.Failed.class,
                        failed -> assertThat(failed.reason())
                                .isInstanceOfSatisfying(
                                        FetchException.class,
                                        e -> assertThat(e.kind()).isEqualTo(FetchException.Kind.CANCELLED)));
        assertFailed(fetch(item(entry, content, 0)), FetchException.Kind.CANCELLED, 0);
    }

    @Test
    void atMostTwoRangeRequestsAreInFlight() throws InterruptedException {
        byte[] content = SampleFiles.content(1, 40 * MIB);
        FileEntry entry = peer.hold("f", 5, content);
        MemoryPartialFile destination = new MemoryPartialFile(entry, content, 0);
        List<Long> queued = new ArrayList<>();
        FetchItem item = SampleFiles.item(entry, destination, new PrefixHasher(), () -> {
            queued.add(peer.server().stats().bytes() - destination.length());
            return false;
        });

        assertThat(fetch(item)).isEqualTo(new FetchOutcome.Received(40 * MIB));
        assertThat(queued).allMatch(bytes -> bytes <= 8 * MIB).anyMatch(bytes -> bytes > 4 * MIB);
    }

    @Test
    void aFetchObeysTheIncomingBandwidthLimit() throws InterruptedException {
        byte[] content = SampleFiles.content(1, 10 * MIB);
        FileEntry entry = peer.hold("f", 5, content);
        incoming.limitEachPeer(OptionalLong.of(MIB));
        long startNanos = scheduler.nanoTime();

        assertThat(fetch(item(entry, content, 0))).isEqualTo(new FetchOutcome.Received(10 * MIB));
        assertThat(Duration.ofNanos(scheduler.nanoTime() - startNanos))
                .isBetween(Duration.ofSeconds(8), Duration.ofSeconds(11));
    }

    @Test
    void bytesReceivedBeforeACancellationCountAgainstTheBandwidthLimit() throws InterruptedException {
        byte[] content = SampleFiles.content(1, 3 * MIB);
        FileEntry entry = peer.hold("f", 5, content);
        incoming.limitEachPeer(OptionalLong.of(MIB));
        long startNanos = scheduler.nanoTime();
        FetchItem item = SampleFiles.item(
                entry,
                new MemoryPartialFile(entry, content, 0),
                new PrefixHasher(),
                () -> scheduler.nanoTime() - startNanos > Duration.ofMillis(300).toNanos());

        assertFailed(fetch(item), FetchException.Kind.CANCELLED, 2 * MIB);
        scheduler.advance(Duration.ofSeconds(1));
        assertThat(incoming.take(PEER, 1))
                .as("delay because of the second chunk")
                .isPositive();
        scheduler.advance(Duration.ofSeconds(1));
        assertThat(incoming.take(PEER, 1)).isZero();
    }

    @Test
    void aThrottledServerSendsWaitMessagesSoThatTheFetchDoesNotTimeOut() throws InterruptedException {
        byte[] content = SampleFiles.content(1, 3 * MIB);
        FileEntry entry = peer.hold("f", 5, content);
        peer.outgoing.limitNode(OptionalLong.of(MIB / 10));

        assertThat(fetch(item(entry, content, 0))).isEqualTo(new FetchOutcome.Received(3 * MIB));
        assertThat(peer.server().stats().waits()).isGreaterThan(15);
    }

    @Test
    void anInterruptEndsAFetch() {
        byte[] content = SampleFiles.content(1, 10 * MIB);
        FileEntry entry = peer.hold("f", 5, content);
        incoming.limitEachPeer(OptionalLong.of(1));
        Thread.currentThread().interrupt();

        assertThatThrownBy(() -> fetch(item(entry, content, 0))).isInstanceOf(InterruptedException.class);
    }

    @Test
    void aFetchOfSeveralRangesSucceedsIfTheServerAllowsOnlyOneTransferAtATime() throws InterruptedException {
        byte[] content = SampleFiles.content(1, 20 * MIB);
        FileEntry entry = peer.hold("f", 5, content);
        ServeConfig oneTransfer = new ServeConfig(1, 1, 1);
        ServingNode limitedPeer = new ServingNode(PEER, Set.of(ME, PEER), oneTransfer, scheduler);
        limitedPeer.manifest.register(entry);
        limitedPeer.files.put(entry, content);
        network.connect(PEER, (request, out) -> limitedPeer.server().serve(request, out));

        assertThat(fetch(item(entry, content, 0))).isEqualTo(new FetchOutcome.Received(20 * MIB));
    }

    @Test
    void manyWorkersShareOneSession() throws Exception {
        byte[] content = SampleFiles.content(1, 2 * MIB);
        FileEntry entry = peer.hold("f", 5, content);
        // Open the session first, because threads cannot wait for each other while the clock is simulated.
        fetch(item(entry, content, 0));
        List<FutureTask<Boolean>> workers = new ArrayList<>();
        for (int i = 0; i < 6; i++) {
            workers.add(new FutureTask<>(() -> {
                for (int round = 0; round < 10; round++) {
                    FetchItem item = item(entry, content, 0);
                    if (!fetch(item).equals(new FetchOutcome.Received(2 * MIB))
                            || !Arrays.equals(partialBytes(item), content)) {
                        return false;
                    }
                }
                return true;
            }));
        }
        List<Thread> threads = workers.stream().map(Thread::new).toList();
        threads.forEach(Thread::start);
        for (Thread thread : threads) {
            thread.join();
        }
        for (FutureTask<Boolean> worker : workers) {
            assertThat(worker.get()).isTrue();
        }
        assertThat(peer.server().stats().hellos()).isEqualTo(1);
        assertThat(peer.server().stats().provenSessions()).isEqualTo(1);
    }

    @Test
    void aWorkerWaitsForARunningHandshakeInsteadOfStartingAnother() throws InterruptedException {
        byte[] content = SampleFiles.content(1, 100);
        FileEntry entry = peer.hold("f", 5, content);
        List<FetchOutcome> waiting = new ArrayList<>();
        network.onRequest(hello -> {
            network.onRequest(UnaryOperator.identity());
            AtomicInteger polls = new AtomicInteger();
            FetchItem other = SampleFiles.item(
                    entry,
                    new MemoryPartialFile(entry, content, 0),
                    new PrefixHasher(),
                    () -> polls.incrementAndGet() > 20);
            try {
                waiting.add(fetch(other));
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
            assertThat(network.sentRequests()).as("only one hello").isEqualTo(1);
            return hello;
        });

        assertThat(fetch(item(entry, content, 0))).isEqualTo(new FetchOutcome.Received(100));
        assertFailed(waiting.get(0), FetchException.Kind.CANCELLED, 0);
        assertThat(peer.server().stats().hellos()).isEqualTo(1);
    }

    /** Nodes never compare their clocks, so a wrong clock stops nothing. */
    @Test
    void aFetchSucceedsBetweenNodesWhoseClocksDifferByADay() throws InterruptedException {
        ManualScheduler tomorrow = new ManualScheduler();
        tomorrow.advance(Duration.ofDays(1));
        for (ManualScheduler peerClock : List.of(tomorrow, new ManualScheduler())) {
            ServingNode other = new ServingNode(PEER, Set.of(ME, PEER), ServeConfig.defaults(), peerClock);
            network.connect(PEER, (request, out) -> other.server().serve(request, out));
            for (int i = 0; i < 3; i++) {
                byte[] content = SampleFiles.content(i, 3 * MIB);
                FileEntry entry = other.hold("f" + i, 5 + i, content);
                assertThat(fetch(item(entry, content, 0))).isEqualTo(new FetchOutcome.Received(3 * MIB));
            }
            assertThat(other.server().stats().authFailures()).isEmpty();
            scheduler.advance(Duration.ofDays(1));
        }
    }

    @Test
    void aPeerAtItsSessionLimitRepliesBusyAndALaterFetchSucceeds() throws InterruptedException {
        byte[] content = SampleFiles.content(1, 100);
        FileEntry entry = peer.hold("f", 5, content);
        for (int i = 0; i < ServerSessions.MAX_UNPROVEN_PER_NODE; i++) {
            openUnfinishedHandshake(i);
        }
        assertFailed(fetch(item(entry, content, 0)), FetchException.Kind.BUSY, 0);
        assertThat(health.condition(PEER)).isEqualTo(PeerHealth.Condition.BUSY);

        scheduler.advance(Duration.ofSeconds(6));
        assertThat(fetch(item(entry, content, 0))).isEqualTo(new FetchOutcome.Received(100));
    }

    private void openUnfinishedHandshake(int seed) {
        ClientHandshake handshake = new ClientHandshake(ServingNode.credentials(ME), PEER, new Random(1_000 + seed));
        try {
            peer.server().serve(handshake.hello(), message -> {});
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Test
    void smallAndBulkResponsesUseSeparateConnections() throws InterruptedException {
        byte[] large = SampleFiles.content(1, 9 * MIB);
        byte[] small = SampleFiles.content(2, MIB);
        FileEntry bulk = peer.hold("bulk", 5, large);
        FileEntry little = peer.hold("little", 6, small);

        fetch(item(little, small, 0));
        fetcher.reportMismatch(PEER, little);
        assertThat(network.sentRequests(Lane.SMALL)).as("hello, file, report").isEqualTo(3);
        assertThat(network.sentRequests(Lane.BULK)).isZero();

        fetch(item(bulk, large, 0));
        assertThat(network.sentRequests(Lane.BULK)).as("two requests of 4 MiB").isEqualTo(2);
        assertThat(network.sentRequests(Lane.SMALL))
                .as("one more request for the rest")
                .isEqualTo(4);
    }

    @Test
    void aFileBesideSeveralMuchLargerOnesHasItsOwnConnection() throws InterruptedException {
        byte[] content = SampleFiles.content(1, 2 * MIB);
        FileEntry medium = peer.hold("medium", 5, content);
        FileEntry shard = peer.hold("shard", 6, new byte[32 * MIB]);
        List<Integer> overtaking = new ArrayList<>();
        Runnable fetchMedium = () -> {
            assertThat(fetchUninterrupted(item(medium, content, 0))).isEqualTo(new FetchOutcome.Received(2 * MIB));
            overtaking.add(network.sentRequests(Lane.OVERTAKING));
        };

        whileFetching(shard, () -> {
            fetchMedium.run();
            whileFetching(shard, fetchMedium);
        });
        fetchMedium.run();

        assertThat(overtaking).as("beside one, two and no large files").containsExactly(0, 1, 1);
    }

    /** Runs {@code action} after the first chunk of {@code entry}, and then cancels that fetch. */
    private void whileFetching(FileEntry entry, Runnable action) {
        AtomicBoolean hasRun = new AtomicBoolean();
        fetchUninterrupted(new ResumableFile(new MemoryPartialFile(entry, new byte[0], 0))
                .item(
                        bytes -> {
                            if (!hasRun.getAndSet(true)) {
                                action.run();
                            }
                        },
                        hasRun::get));
    }

    private FetchOutcome fetchUninterrupted(FetchItem item) {
        try {
            return fetch(item);
        } catch (InterruptedException e) {
            throw new AssertionError(e);
        }
    }

    @Test
    void aPeerRestartLogsNoWarningButAWrongSecretAfterwardsDoes() throws Exception {
        byte[] content = SampleFiles.content(1, 10);
        FileEntry entry = peer.hold("f", 5, content);
        fetch(item(entry, content, 0));
        try (CapturedLog log = new CapturedLog()) {
            peer.restart();
            fetch(item(entry, content, 0));
            assertThat(log.warnings()).isEmpty();

            ClusterSecrets wrong = ClusterSecrets.of("k1", SampleFiles.content(2, 32));
            fetcher(new Credentials(wrong, ServingNode.CLUSTER, ServingNode.GROUP, ME))
                    .fetch(PEER, List.of(item(entry, content, 0)));
            assertThat(log.warnings()).anyMatch(line -> line.contains("refused an unauthenticated message"));
        }
    }

    /** Log messages about failures contain neither the secret nor data derived from it. */
    @Test
    void nothingSecretIsLogged() throws Exception {
        byte[] secret = "a-secret-that-can-be-recognized-in-a-log".getBytes(StandardCharsets.UTF_8);
        Credentials wrong =
                new Credentials(ClusterSecrets.of("k1", secret), ServingNode.CLUSTER, ServingNode.GROUP, ME);
        byte[] content = SampleFiles.content(1, 2 * MIB);
        FileEntry entry = peer.hold("f", 5, content);
        peer.files.putRotten(entry, content, SampleFiles.content(2, MIB));
        List<byte[]> wire = new ArrayList<>();
        network.onRequest(bytes -> {
            wire.add(bytes.clone());
            return bytes;
        });
        PrintStream before = System.err;
        ByteArrayOutputStream logged = new ByteArrayOutputStream();
        System.setErr(new PrintStream(logged, true, StandardCharsets.UTF_8));
        try {
            fetcher(wrong).fetch(PEER, List.of(item(entry, content, 0)));
            fetch(item(entry, content, 0));
            fetcher.reportMismatch(PEER, entry);
            peer.restart();
            fetcher.reportMismatch(PEER, entry);
        } finally {
            System.setErr(before);
        }
        String log = logged.toString(StandardCharsets.UTF_8);
        assertThat(log).contains("refused an unauthenticated message").contains("will be verified again");
        assertThat(log).doesNotContain(new String(secret, StandardCharsets.UTF_8));
        for (byte[] message : wire) {
            byte[] tag = Arrays.copyOfRange(message, message.length - 32, message.length);
            assertThat(log).doesNotContainIgnoringCase(HexFormat.of().formatHex(tag, 0, 8));
        }
    }
}
