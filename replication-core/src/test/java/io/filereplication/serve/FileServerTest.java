package io.filereplication.serve;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FileToHold;
import io.filereplication.HoldAnswer;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.StorageException.Kind;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.loopback.SampleFiles;
import io.filereplication.loopback.ServingNode;
import io.filereplication.store.PendingFile;
import io.filereplication.testing.WatchedStore;
import io.filereplication.time.ManualScheduler;
import io.filereplication.wire.ClientHandshake;
import io.filereplication.wire.ClientSession;
import io.filereplication.wire.PacketReader;
import io.filereplication.wire.RefusalCode;
import io.filereplication.wire.ResponseMessage;
import io.filereplication.wire.Unproven;
import io.filereplication.wire.WantedRange;
import io.filereplication.wire.WireException;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedByInterruptException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class FileServerTest {
    private static final int MIB = 1 << 20;
    private static final NodeId CLIENT = NodeId.of("n1");
    private static final NodeId SERVER = NodeId.of("n2");
    private static final ServeConfig CONFIG = new ServeConfig(3, 2, 2);

    private final ManualScheduler scheduler = new ManualScheduler();
    private final ServingNode node =
            new ServingNode(SERVER, Set.of(CLIENT, SERVER, NodeId.of("n3")), CONFIG, scheduler);
    private final Random random = new Random(3);
    private final byte[] content = SampleFiles.content(1, 2 * MIB + 10);
    private final FileEntry entry = node.hold("a/b", 5, content);

    @AfterEach
    void nothingIsLeftOpen() {
        assertThat(node.files.openFiles()).isZero();
        assertThat(node.server().stats().transfers()).isZero();
        assertThat(node.capacity.usage().transfers()).isZero();
        assertThat(node.capacity.usage().refusals()).isZero();
        assertThat(node.capacity.usage().buffers()).isZero();
        assertThat(scheduler.pending()).isZero();
    }

    private List<ByteBuffer> serve(ByteBuffer request) throws IOException {
        List<ByteBuffer> packets = new ArrayList<>();
        node.server().serve(request, message -> {
            ByteBuffer copy = ByteBuffer.allocate(message.remaining());
            packets.add(copy.put(message).flip());
        });
        return packets;
    }

    private ClientSession connect(NodeId client) throws IOException, WireException {
        ClientHandshake handshake = new ClientHandshake(ServingNode.credentials(client), SERVER, random);
        return handshake.complete(serve(handshake.hello()).get(0));
    }

    private List<ResponseMessage> exchange(WantedRange... ranges) throws IOException, WireException {
        return exchange(connect(CLIENT), ranges);
    }

    private List<ResponseMessage> exchange(ClientSession session, WantedRange... ranges)
            throws IOException, WireException {
        ClientSession.Request request = session.request(List.of(ranges));
        List<ResponseMessage> answer = new ArrayList<>();
        for (ByteBuffer packet : serve(request.message())) {
            PacketReader messages = new PacketReader(List.of(packet));
            while (messages.hasNext()) {
                answer.add(request.response().next(messages));
            }
        }
        assertThat(request.response().isOver()).isTrue();
        return answer;
    }

    @Test
    void aHoldRequestGetsAResultForItsFile() throws Exception {
        FileToHold file =
                new FileToHold(entry.path(), entry.sha256(), entry.sizeBytes(), Attributes.of(Map.of("k", "v")));
        ClientSession.Request request = connect(CLIENT).hold(List.of(file));
        ByteBuffer packet = serve(request.message()).get(0);

        assertThat(request.response().next(new PacketReader(List.of(packet))))
                .isEqualTo(
                        new ResponseMessage.Held(List.of(HoldAnswer.held(node.manifest.round(), entry.sizeBytes()))));
        assertThat(request.response().isOver()).isTrue();
        assertThat(node.held).containsExactly(file);
    }

    @Test
    void aHoldRequestFromANonMemberIsRejected() throws Exception {
        FileToHold file = new FileToHold(entry.path(), entry.sha256(), entry.sizeBytes(), Attributes.NONE);
        ClientSession.Request request = connect(NodeId.of("stranger")).hold(List.of(file));
        ByteBuffer packet = serve(request.message()).get(0);

        assertThat(request.response().next(new PacketReader(List.of(packet))))
                .isEqualTo(new ResponseMessage.AllRejected(RefusalCode.NOT_MEMBER));
        assertThat(node.held).isEmpty();
    }

    private void assertRejected(RefusalCode code, WantedRange range) throws IOException, WireException {
        assertThat(exchange(range))
                .containsExactly(new ResponseMessage.Rejected(0, code), new ResponseMessage.Trailer());
    }

    private WantedRange range(long offset, long length) {
        return WantedRange.of(entry, offset, length);
    }

    @Test
    void sendsARangeInChunksWithTheirPrefixDigests() throws Exception {
        List<ResponseMessage> answer = exchange(range(MIB, MIB + 10));

        assertThat(answer).hasSize(4);
        assertThat(answer.get(0))
                .isEqualTo(new ResponseMessage.Acknowledged(
                        0, SampleFiles.digests(content).upTo(MIB)));
        ResponseMessage.Frame last = (ResponseMessage.Frame) answer.get(2);
        assertThat(last.offset()).isEqualTo(2 * MIB);
        assertThat(last.length()).isEqualTo(10);
        assertThat(last.prefixAtEnd()).isEqualTo(entry.sha256());
        assertThat(last.data()).containsExactly(ByteBuffer.wrap(content, 2 * MIB, 10));
        assertThat(node.server().stats().peers().get(CLIENT).bytes()).isEqualTo(MIB + 10L);
    }

    /** An empty file is acknowledged, because offset 0 is always valid. */
    @Test
    void acknowledgesAnEmptyFile() throws Exception {
        FileEntry empty = node.hold("empty", 6, new byte[0]);
        assertThat(exchange(WantedRange.of(empty, 0, 0)))
                .containsExactly(new ResponseMessage.Acknowledged(0, Sha256.OF_EMPTY), new ResponseMessage.Trailer());
    }

    @Test
    void anEmptyRangeChecksForAFileWithoutTransferringIt() throws Exception {
        assertThat(exchange(range(0, 0)))
                .containsExactly(new ResponseMessage.Acknowledged(0, Sha256.OF_EMPTY), new ResponseMessage.Trailer());
        node.files.remove(entry);
        assertRejected(RefusalCode.FILE_NOT_HERE, range(0, 0));
    }

    @Test
    void rejectsOffsetsAndEndsWithoutAPrefixDigest() throws Exception {
        assertRejected(RefusalCode.BAD_OFFSET, range(1, MIB));
        assertRejected(RefusalCode.BAD_OFFSET, range(0, 10));
        assertRejected(RefusalCode.BAD_OFFSET, range(0, 3 * MIB));
        assertRejected(RefusalCode.BAD_OFFSET, range(-MIB, MIB));
        assertRejected(RefusalCode.BAD_OFFSET, range(3 * MIB, 0));
        assertRejected(RefusalCode.BAD_OFFSET, range(Long.MIN_VALUE, MIB));
        assertThat(exchange(range(2 * MIB + 10, 0))).hasSize(2);
    }

    /** The server compares the request with its copy before it sends. */
    @Test
    void rejectsRequestsForContentThatItDoesNotHave() throws Exception {
        byte[] other = SampleFiles.content(2, content.length);
        assertRejected(RefusalCode.FILE_NOT_HERE, WantedRange.of(SampleFiles.entry("a/b", 5, SERVER, other), 0, MIB));
        assertRejected(
                RefusalCode.FILE_NOT_HERE, WantedRange.of(SampleFiles.entry("none", 5, SERVER, content), 0, MIB));
        WantedRange longer = new WantedRange(entry.path(), entry.sha256(), entry.sizeBytes() + MIB, 0, MIB, false);
        assertRejected(RefusalCode.FILE_NOT_HERE, longer);
    }

    /** Peers fetch files before their registration, and slow members fetch files that are already replaced. */
    @Test
    void sendsPublishedAndKeptFilesThatAreNotInTheManifest() throws Exception {
        byte[] small = SampleFiles.content(5, 100);
        FileEntry published = SampleFiles.entry("published", 6, SERVER, small);
        FileEntry put = SampleFiles.entry("put", 7, SERVER, small);
        try (WatchedStore store =
                new WatchedStore(new MemoryDisk(), node.manifest, any -> true, scheduler, () -> Instant.EPOCH)) {
            node.serve(store.files());
            assertRejected(RefusalCode.FILE_NOT_HERE, WantedRange.of(published, 0, 100));
            store.has(published, small);
            assertThat(node.manifest.get(published.path())).isNull();
            assertSent(published, small);
            node.manifest.applyUpTo(8);
            store.files().remove(List.of(published.path()));
            assertThat(store.read(published.path())).isNull();
            assertSent(published, small);

            assertRejected(RefusalCode.FILE_NOT_HERE, WantedRange.of(put, 0, 100));
            try (PendingFile kept = store.put(put.path(), small)) {
                assertThat(kept.sha256()).isEqualTo(put.sha256());
                assertSent(put, small);
            }
            assertRejected(RefusalCode.FILE_NOT_HERE, WantedRange.of(put, 0, 100));
        }
    }

    @Test
    void aDenialSaysThatTheRootIsNotConfirmed() throws Exception {
        WantedRange missing = WantedRange.of(SampleFiles.entry("missing", 6, SERVER, new byte[10]), 0, 10);
        node.server().confirmRootBy(() -> false);
        assertRejected(RefusalCode.NOT_ON_UNCONFIRMED_ROOT, missing);

        node.server().confirmRootBy(() -> true);
        assertRejected(RefusalCode.FILE_NOT_HERE, missing);
    }

    @Test
    void aFileThatCannotBeOpenedIsNotDenied() throws Exception {
        try (WatchedStore store =
                new WatchedStore(new MemoryDisk(), node.manifest, any -> true, scheduler, () -> Instant.EPOCH)) {
            node.serve(store.files());
            store.has(entry, content);
            store.failures.put("open", new StorageException("too many open files"));

            assertRejected(RefusalCode.BUSY, range(0, MIB));
        }
    }

    /** The promise of the earlier process still counts, and the manifest does not have the file's entry yet. */
    @Test
    void aKeptFileIsNotDeniedAfterARestart() throws Exception {
        byte[] small = SampleFiles.content(5, 100);
        FileEntry held = SampleFiles.entry("held", 6, SERVER, small);
        MemoryDisk afterCrash;
        try (WatchedStore store =
                        new WatchedStore(new MemoryDisk(), node.manifest, any -> true, scheduler, () -> Instant.EPOCH);
                PendingFile kept = store.put(held.path(), small)) {
            assertThat(kept.sha256()).isEqualTo(held.sha256());
            afterCrash = store.disk.now();
        }
        try (WatchedStore store =
                new WatchedStore(afterCrash, node.manifest, any -> true, scheduler, () -> Instant.EPOCH)) {
            node.serve(store.files());

            assertRejected(RefusalCode.BUSY, WantedRange.of(held, 0, 100));
        }
    }

    /** The peer has applied the file's entry, and this node has not. Its copy may be the only one. */
    @Test
    void aHolderThatIsBehindDoesNotDenyAKeptFileAfterAReadError() throws Exception {
        byte[] small = SampleFiles.content(5, 100);
        FileEntry held = SampleFiles.entry("held", 6, SERVER, small);
        try (WatchedStore store =
                        new WatchedStore(new MemoryDisk(), node.manifest, any -> true, scheduler, () -> Instant.EPOCH);
                PendingFile kept = store.put(held.path(), small)) {
            store.files().opened();
            store.files().doubt(held.path(), kept.sha256());
            node.serve(store.files());

            assertRejected(RefusalCode.BUSY, WantedRange.of(held, 0, 100));
        }
    }

    private void assertSent(FileEntry file, byte[] bytes) throws IOException, WireException {
        List<ResponseMessage> answer = exchange(WantedRange.of(file, 0, bytes.length));
        assertThat(answer).hasSize(3);
        assertThat(((ResponseMessage.Frame) answer.get(1)).data()).containsExactly(ByteBuffer.wrap(bytes));
    }

    @Test
    void anUnverifiedFileIsReportedAsBusyAndQueuedForVerification() throws Exception {
        node.files.doubt(entry);
        assertRejected(RefusalCode.BUSY, range(0, MIB));
        assertThat(node.reverified).containsExactly(entry);
    }

    /** Otherwise the client would repeat its request for ever. */
    @Test
    void anUnverifiedFileThatTheFilterExcludesIsReportedAsMissing() throws Exception {
        node.files.doubt(entry);
        node.wants = false;
        assertRejected(RefusalCode.FILE_NOT_HERE, range(0, MIB));
    }

    /** Otherwise members could keep this node's disk busy with reports. */
    @Test
    void aCopyIsHashedOnceAMinuteHoweverOftenItIsReportedAsBad() throws Exception {
        ClientSession session = connect(CLIENT);
        for (int i = 0; i < 3; i++) {
            assertThat(exchange(session, WantedRange.badCopy(entry))).hasSize(2);
        }
        assertThat(node.reverified).containsExactly(entry);

        scheduler.advance(Duration.ofMinutes(1));
        exchange(session, WantedRange.badCopy(entry));
        assertThat(node.reverified).containsExactly(entry, entry);
    }

    @Test
    void aTruncatedFileFailsDuringTheTransferAndIsQueuedForVerification() throws Exception {
        node.files.putRotten(entry, content, SampleFiles.content(1, MIB + 100));

        List<ResponseMessage> answer = exchange(range(0, 2 * MIB + 10));

        assertThat(answer).hasSize(4);
        assertThat(answer.get(2)).isEqualTo(new ResponseMessage.Rejected(0, RefusalCode.BUSY));
        assertThat(node.files.doubted()).containsExactly(entry.path());
        assertThat(node.reverified).containsExactly(entry);
    }

    @Test
    void aDiskErrorFailsOnlyTheAffectedFile() throws Exception {
        FileEntry next = node.hold("next", 6, SampleFiles.content(4, 100));
        node.files.onRead((path, position) -> {
            if (position == MIB) {
                throw new StorageException("a bad sector");
            }
        });
        List<ResponseMessage> answer = exchange(range(0, 2 * MIB), WantedRange.of(next, 0, 100));

        assertThat(answer.get(2)).isEqualTo(new ResponseMessage.Rejected(0, RefusalCode.BUSY));
        assertThat(answer.get(3)).isInstanceOf(ResponseMessage.Acknowledged.class);
        assertThat(answer).hasSize(6);
    }

    /** Ratis or the timer for stalled readers can interrupt the thread. The file that it reads is not corrupt. */
    @Test
    void anInterruptedReadEndsTheResponseWithoutMarkingTheFileAsSuspect() throws Exception {
        ClientSession session = connect(CLIENT);
        ByteBuffer request = session.request(List.of(range(0, 2 * MIB))).message();
        node.files.onRead((path, position) -> {
            throw new StorageException(Kind.INTERRUPTED, "interrupted", new ClosedByInterruptException());
        });

        assertThatThrownBy(() -> serve(request)).isInstanceOf(InterruptedIOException.class);

        assertThat(node.files.doubted()).isEmpty();
        assertThat(node.reverified).isEmpty();
    }

    /** Each request checks the membership. */
    @Test
    void checksMembershipOnEveryRequest() throws Exception {
        ClientSession session = connect(CLIENT);
        assertThat(exchange(session, range(0, 0))).hasSize(2);
        node.members.remove(CLIENT);
        assertThat(exchange(session, range(0, 0)))
                .containsExactly(new ResponseMessage.AllRejected(RefusalCode.NOT_MEMBER));
        node.members.clear();
        assertThat(exchange(session, range(0, 0))).containsExactly(new ResponseMessage.AllRejected(RefusalCode.BUSY));
        node.members.add(CLIENT);
        assertThat(exchange(session, range(0, 0))).hasSize(2);
        assertThat(node.server().stats().refusals())
                .containsEntry(RefusalCode.NOT_MEMBER, 1L)
                .containsEntry(RefusalCode.BUSY, 1L);
    }

    /** A stranger who knows the secret can claim any name. Only names and sessions of members are kept. */
    @Test
    void aNonMemberIsCountedOnlyInTheTotals() throws Exception {
        NodeId joining = NodeId.of("n4");
        ClientSession session = connect(joining);
        assertThat(exchange(session, range(0, 0)))
                .containsExactly(new ResponseMessage.AllRejected(RefusalCode.NOT_MEMBER));
        ServeStats before = node.server().stats();
        assertThat(before.requests()).isEqualTo(1);
        assertThat(before.refused()).isEqualTo(1);
        assertThat(before.peers()).isEmpty();
        assertThat(before.provenSessions()).isZero();
        assertThat(before.unprovenSessions()).isEqualTo(1);

        node.members.add(joining);
        assertThat(exchange(session, range(0, 0))).as("in the same session").hasSize(2);
        assertThat(node.server().stats().peers())
                .containsExactly(Map.entry(joining, new PeerServeStats(0, 1, 1, 1, 0, Map.of())));
        assertThat(node.server().stats().unprovenSessions()).isZero();
    }

    @Test
    void everyUnauthenticatedMessageGetsTheSameEightBytes() throws Exception {
        ClientSession session = connect(CLIENT);
        ByteBuffer request = session.request(List.of(range(0, MIB))).message();
        byte[] forged = new byte[request.remaining()];
        request.duplicate().get(forged);
        forged[40] ^= 1;
        serve(request.duplicate());
        List<ByteBuffer> messages = List.of(
                ByteBuffer.allocate(0),
                ByteBuffer.allocate(100),
                Unproven.message(),
                ByteBuffer.wrap(forged),
                request,
                ByteBuffer.wrap(new byte[] {0x46, 0x52, 0x45, 0x50, 1, 1, 1, 1, 9}));
        for (ByteBuffer message : messages) {
            assertThat(serve(message)).containsExactly(Unproven.message());
        }
        assertThat(node.server().stats().authFailure()).isEqualTo(messages.size());
        assertThat(node.server().stats().provenSessions()).isEqualTo(1);
        assertThat(exchange(session, range(0, 0))).hasSize(2);
    }

    @Test
    void atMostFourUnprovenResponsesAreWrittenAtATime() throws Exception {
        int[] depth = {0, 0};
        AnswerChannel[] nested = new AnswerChannel[1];
        nested[0] = message -> {
            depth[0]++;
            depth[1] = Math.max(depth[1], depth[0]);
            node.server().serve(ByteBuffer.allocate(3), nested[0]);
            depth[0]--;
        };
        node.server().serve(ByteBuffer.allocate(3), nested[0]);

        assertThat(depth[1]).isEqualTo(ServeCapacity.MAX_UNPROVEN_ANSWERS);
        assertThat(serve(ByteBuffer.allocate(3))).containsExactly(Unproven.message());
    }

    /** A stranger who knows the secret and reads nothing blocks few threads, and takes no permit from members. */
    @Test
    void concurrentRejectionsOfNonMembersAreLimitedInTotalAndPerNode() throws Exception {
        ClientSession member = connect(CLIENT);
        List<ClientSession> strangers =
                List.of(connect(NodeId.of("n7")), connect(NodeId.of("n8")), connect(NodeId.of("n9")));
        assertThat(exchange(member, range(0, MIB))).hasSize(3);
        ServeCapacity.Usage before = node.capacity.usage();
        List<String> written = new ArrayList<>();
        List<ServeCapacity.Usage> fullest = new ArrayList<>();
        List<List<ResponseMessage>> within = new ArrayList<>();

        jam(strangers, 0, written, () -> {
            fullest.add(node.capacity.usage());
            within.add(exchange(member, range(0, MIB)));
            within.add(exchange(connect(NodeId.of("n3")), range(0, 0)));
            node.server().pause();
            within.add(exchange(member, range(0, MIB)));
        });

        assertThat(written)
                .as("two refusals for each of two strangers, none for the third")
                .containsExactly("0", "0", "1", "1");
        assertThat(fullest.get(0).refusals()).isEqualTo(ServeCapacity.MAX_STRANGERS_REFUSALS);
        assertThat(within.get(0)).as("answer to a member meanwhile").hasSize(3);
        assertThat(within.get(1)).as("answer to a new session meanwhile").hasSize(2);
        assertThat(within.get(2))
                .as("refusal to a member meanwhile")
                .containsExactly(new ResponseMessage.AllRejected(RefusalCode.BUSY));
        assertThat(node.server().stats().unanswered()).isEqualTo(3);
        assertThat(node.server().stats().refusals())
                .containsOnly(Map.entry(RefusalCode.NOT_MEMBER, 7L), Map.entry(RefusalCode.BUSY, 1L));
        assertThat(node.capacity.usage()).isEqualTo(before);
        assertThat(exchange(strangers.get(2), range(0, 0)))
                .containsExactly(new ResponseMessage.AllRejected(RefusalCode.NOT_MEMBER));
    }

    /** All open requests of five workers get their refusal, even if earlier answers are stuck. */
    @Test
    void concurrentRejectionsOfMembersAreLimitedInTotalAndPerPeer() throws Exception {
        ClientSession one = connect(CLIENT);
        ClientSession two = connect(NodeId.of("n3"));
        ClientSession three = connect(NodeId.of("n4"));
        node.members.add(NodeId.of("n4"));
        List<String> written = new ArrayList<>();
        node.server().pause();
        jam(List.of(one, two, three), 0, written, () -> {});

        assertThat(written).filteredOn("0"::equals).hasSize(10);
        assertThat(written).filteredOn("1"::equals).hasSize(10);
        assertThat(written).as("refusals to the third member").doesNotContain("2");
        assertThat(node.server().stats().unanswered()).isEqualTo(3);
        assertThat(exchange(three, range(0, 0))).containsExactly(new ResponseMessage.AllRejected(RefusalCode.BUSY));
    }

    @Test
    void thereIsAThreadForEveryPermittedConcurrentResponse() {
        ServeConfig defaults = ServeConfig.defaults();
        assertThat(defaults.maxRefusals()).isEqualTo(24);
        assertThat(defaults.maxRefusalsPerPeer()).isEqualTo(16);
        assertThat(ServeCapacity.threads(defaults)).isEqualTo(24 + 4 + 24 + 12 + 4 + 2 + 4 + 4);
        assertThat(CONFIG.maxRefusals()).isEqualTo(20);
        assertThat(ServeCapacity.threads(CONFIG)).isEqualTo(3 + 2 + 20 + 12 + 4 + 2 + 4 + 4);
    }

    private interface Step {
        void run() throws IOException, WireException;
    }

    /**
     * Each session sends requests until it gets no answer, while all earlier answers are stuck. Then runs {@code step}.
     */
    private void jam(List<ClientSession> askers, int first, List<String> written, Step step)
            throws IOException, WireException {
        if (first == askers.size()) {
            step.run();
            return;
        }
        ByteBuffer request = askers.get(first).request(List.of(range(0, 0))).message();
        boolean answered = node.server().serve(request, message -> {
            written.add(String.valueOf(first));
            try {
                jam(askers, first, written, step);
            } catch (WireException e) {
                throw new IOException(e);
            }
        });
        if (!answered) {
            jam(askers, first + 1, written, step);
        }
    }

    /** The transfers of each peer and of all peers are limited. Other requests are refused as <em>busy</em>. */
    @Test
    void limitsConcurrentTransfersPerPeer() throws Exception {
        ClientSession one = connect(CLIENT);
        ClientSession two = connect(NodeId.of("n3"));
        List<List<ResponseMessage>> answers = new ArrayList<>();
        int[] depth = {0};
        node.files.onRead((path, position) -> {
            if (depth[0]++ < 4 && position == 0) {
                try {
                    // Nested in the running transfers: the second and third request of one peer, then two of another.
                    answers.add(exchange(depth[0] <= 2 ? one : two, range(0, 2 * MIB)));
                } catch (IOException | WireException e) {
                    throw new StorageException("the nested request failed", e);
                }
            }
        });
        exchange(one, range(0, 2 * MIB));

        List<ResponseMessage> busy = List.of(new ResponseMessage.AllRejected(RefusalCode.BUSY));
        assertThat(answers).hasSize(2);
        assertThat(answers.get(0)).as("third transfer of the first peer").isEqualTo(busy);
        assertThat(answers.get(1)).as("second transfer of the first peer").hasSize(4);
        node.files.onRead((path, position) -> {});
        assertThat(exchange(one, range(0, MIB))).hasSize(3);
    }

    /** State that a failed answer must not change, except for its buffer. */
    private record State(ServeCapacity.Usage usage, int proven, int unproven, Set<Thread> threads) {
        State withIdleBuffers(int idle) {
            return new State(new ServeCapacity.Usage(0, 0, 0, 0, 0, 0, idle), proven, unproven, threads);
        }
    }

    private State state() {
        ServeStats stats = node.server().stats();
        return new State(
                node.capacity.usage(),
                stats.provenSessions(),
                stats.unprovenSessions(),
                Thread.getAllStackTraces().keySet());
    }

    /** Threads of other tests may have ended meanwhile. */
    private void assertStateIs(State expected) {
        State now = state();
        assertThat(now.threads()).isSubsetOf(expected.threads());
        assertThat(now).usingRecursiveComparison().ignoringFields("threads").isEqualTo(expected);
    }

    /** The buffer is dropped, because the transport may still send from it. The next answer creates a new buffer. */
    private void assertOnlyItsBufferIsGone(State before, ClientSession session) throws IOException, WireException {
        assertThat(before.usage().idleBuffers()).isEqualTo(1);
        assertStateIs(before.withIdleBuffers(0));
        assertThat(exchange(session, range(0, 2 * MIB))).hasSize(4);
        assertStateIs(before);
    }

    /** The server gives up a stalled reader, and its thread returns to the pool. */
    @Test
    void aStalledReaderTimesOut() throws Exception {
        ClientSession session = connect(CLIENT);
        assertThat(exchange(session, range(0, 2 * MIB))).hasSize(4);
        State before = state();
        ByteBuffer request = session.request(List.of(range(0, 2 * MIB))).message();
        CountDownLatch stalled = new CountDownLatch(1);
        CountDownLatch never = new CountDownLatch(1);
        FutureTask<Boolean> serving = new FutureTask<>(() -> {
            assertThatThrownBy(() -> node.server().serve(request, message -> {
                        stalled.countDown();
                        try {
                            never.await();
                        } catch (InterruptedException e) {
                            throw new IOException("interrupted", e);
                        }
                    }))
                    .isInstanceOf(IOException.class);
            return Thread.currentThread().isInterrupted();
        });
        Thread thread = new Thread(serving, "serving");
        thread.start();
        stalled.await();
        assertThat(node.capacity.usage()).isEqualTo(new ServeCapacity.Usage(1, 0, 0, 0, 0, 1, 0));

        scheduler.advance(Duration.ofSeconds(29));
        assertThat(serving.isDone()).isFalse();
        assertThat(node.capacity.sendsSlowly()).isFalse();
        scheduler.advance(Duration.ofSeconds(3));

        assertThat(serving.get(1, TimeUnit.MINUTES))
                .as("the thread is still interrupted after the send")
                .isFalse();
        thread.join();
        assertThat(node.server().stats().stalledReaders()).isEqualTo(1);
        assertOnlyItsBufferIsGone(before, session);
    }

    @Test
    void aSlowReaderTimesOutOnlyIfOneMessageTakesHalfAnHour() throws Exception {
        ByteBuffer request = connect(CLIENT).request(List.of(range(0, 2 * MIB))).message();
        CountDownLatch sending = new CountDownLatch(1);
        AnswerChannel slow = new AnswerChannel() {
            @Override
            public void send(ByteBuffer message) throws IOException {
                sending.countDown();
                try {
                    new CountDownLatch(1).await();
                } catch (InterruptedException e) {
                    throw new IOException("interrupted", e);
                }
            }

            @Override
            public long writeMark() {
                return Duration.ofNanos(scheduler.nanoTime()).toSeconds() / 20;
            }
        };
        FutureTask<Boolean> serving = new FutureTask<>(() -> node.server().serve(request, slow));
        new Thread(serving, "serving").start();
        assertThat(sending.await(1, TimeUnit.MINUTES)).isTrue();

        scheduler.advance(Duration.ofMinutes(29));
        assertThat(node.server().stats().stalledReaders()).isZero();
        assertThat(node.capacity.sendsSlowly()).isTrue();
        scheduler.advance(Duration.ofMinutes(2));

        assertThatThrownBy(() -> serving.get(1, TimeUnit.MINUTES)).hasCauseInstanceOf(IOException.class);
        assertThat(node.server().stats().stalledReaders()).isEqualTo(1);
    }

    @Test
    void closingAbortsAResponseInProgress() throws Exception {
        ClientSession session = connect(CLIENT);
        ByteBuffer request = session.request(List.of(range(0, 2 * MIB))).message();
        assertThatThrownBy(() ->
                        node.server().serve(request, message -> node.server().close()))
                .isInstanceOf(IOException.class);
        assertThatThrownBy(() -> serve(ByteBuffer.allocate(3)))
                .isInstanceOf(IOException.class)
                .hasMessageContaining("closed");
    }

    @Test
    void aBrokenChannelReleasesTheResourcesOfItsTransfer() throws Exception {
        ClientSession session = connect(CLIENT);
        assertThat(exchange(session, range(0, 2 * MIB))).hasSize(4);
        State before = state();
        for (int i = 0; i < 3; i++) {
            ByteBuffer request = session.request(List.of(range(0, 2 * MIB))).message();
            assertThatThrownBy(() -> node.server().serve(request, message -> {
                        throw new IOException("reset");
                    }))
                    .isInstanceOf(IOException.class)
                    .hasMessage("reset");
        }
        assertOnlyItsBufferIsGone(before, session);
    }

    /** A buffer is not reused after a failed send, because the transport may still send its bytes. */
    @Test
    void aBufferOfAFailedSendIsNotUsedAgain() throws Exception {
        ClientSession session = connect(CLIENT);
        ByteBuffer request = session.request(List.of(range(0, MIB))).message();
        List<ByteBuffer> leaving = new ArrayList<>();
        assertThatThrownBy(() -> node.server().serve(request, message -> {
                    leaving.add(message.duplicate());
                    throw new IOException("reset");
                }))
                .hasMessage("reset");
        ByteBuffer was = ByteBuffer.allocate(leaving.get(0).remaining());
        was.put(leaving.get(0).duplicate()).flip();

        assertThat(exchange(session, range(MIB, MIB))).hasSize(3);

        assertThat(leaving.get(0)).isEqualTo(was);
    }

    @Test
    void sendsBufferedFramesAndWaitMessagesWhileTheDiskIsSlow() throws Exception {
        FileEntry small = node.hold("small", 6, SampleFiles.content(4, 100));
        node.files.onRead((path, position) ->
                scheduler.advance(path.equals(small.path()) ? Duration.ZERO : Duration.ofMillis(3_500)));

        List<ResponseMessage> answer = exchange(WantedRange.of(small, 0, 100), range(0, MIB));

        assertThat(answer.get(1)).isInstanceOf(ResponseMessage.Frame.class);
        assertThat(answer.subList(3, 5)).containsOnly(new ResponseMessage.Wait());
        assertThat(answer.get(5)).isInstanceOf(ResponseMessage.Frame.class);
        assertThat(answer.get(6)).isEqualTo(new ResponseMessage.Trailer());
    }

    @Test
    void waitMessagesContinueAfterTheSchedulerRejectsATask() throws Exception {
        node.files.onRead((path, position) -> {
            scheduler.refuseAfter(0);
            scheduler.advance(Duration.ofMillis(3_500));
        });

        List<ResponseMessage> answer = exchange(range(0, MIB));

        assertThat(answer.subList(1, 2)).containsOnly(new ResponseMessage.Wait());
        assertThat(answer.get(answer.size() - 1)).isEqualTo(new ResponseMessage.Trailer());
    }

    @Test
    void manySmallFilesAreSentInOnePacket() throws Exception {
        ClientSession session = connect(CLIENT);
        List<WantedRange> ranges = new ArrayList<>();
        for (int i = 0; i < 256; i++) {
            ranges.add(WantedRange.of(node.hold("s/" + i, 10 + i, SampleFiles.content(i, 1_000)), 0, 1_000));
        }
        List<ByteBuffer> packets = serve(session.request(ranges).message());
        assertThat(packets).hasSize(1);
    }

    @Test
    void aLimitOutOfRangeIsNamedInTheError() {
        assertThatThrownBy(() -> ServeConfig.of(0)).hasMessageContaining("maxTransfers is 0");
        assertThatThrownBy(() -> new ServeConfig(4, 5, 1))
                .hasMessageContaining("maxTransfersPerPeer is 5, but must be between 1 and 4");
    }

    @Test
    void onePeerGetsAtMostTwoThirdsOfTheTransfers() {
        assertThat(ServeConfig.defaults()).isEqualTo(new ServeConfig(24, 16, 4));
        assertThat(ServeConfig.of(1)).isEqualTo(new ServeConfig(1, 1, 4));
    }
}
