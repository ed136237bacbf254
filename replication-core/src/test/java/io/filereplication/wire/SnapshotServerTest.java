package io.filereplication.wire;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileToHold;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.SnapshotId;
import io.filereplication.SnapshotOffer;
import io.filereplication.loopback.SampleFiles;
import io.filereplication.loopback.ServedSnapshots;
import io.filereplication.loopback.ServingNode;
import io.filereplication.serve.FileServer;
import io.filereplication.serve.ServeConfig;
import io.filereplication.time.ManualScheduler;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.stream.LongStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** A server of snapshots answers members, and leaves nothing open. */
class SnapshotServerTest {
    private static final NodeId CLIENT = NodeId.of("n1");
    private static final NodeId SERVER = NodeId.of("n2");
    private static final SnapshotId NEEDED = new SnapshotId(3, 120);

    private final ManualScheduler scheduler = new ManualScheduler();
    /** A node with files of its own. Its server answers no question for snapshots. */
    private final ServingNode node = new ServingNode(SERVER, Set.of(CLIENT, SERVER), ServeConfig.defaults(), scheduler);

    private final ServedSnapshots snapshots = new ServedSnapshots();
    private final Random random = new Random(3);
    private final FileServer server = FileServer.ofSnapshots(
            ServingNode.credentials(SERVER), snapshots, () -> node.members, node.capacity, random);

    @AfterEach
    void nothingIsLeftOpen() {
        assertThat(node.capacity.usage().transfers()).isZero();
        assertThat(node.capacity.usage().refusals()).isZero();
        assertThat(node.capacity.usage().buffers()).isZero();
        assertThat(scheduler.pending()).isZero();
    }

    private static List<ByteBuffer> serve(FileServer server, ByteBuffer request) throws IOException {
        List<ByteBuffer> packets = new ArrayList<>();
        server.serve(
                request,
                message -> packets.add(
                        ByteBuffer.allocate(message.remaining()).put(message).flip()));
        return packets;
    }

    private ClientSession connect(FileServer to, NodeId client) throws IOException, WireException {
        ClientHandshake handshake = new ClientHandshake(ServingNode.credentials(client), SERVER, random);
        return handshake.complete(serve(to, handshake.hello()).get(0));
    }

    private static List<ResponseMessage> exchange(FileServer server, ClientSession.Request request)
            throws IOException, WireException {
        List<ResponseMessage> heard = Wired.read(
                request.response(),
                serve(server, request.message()).stream().map(Wired::copy).toList());
        assertThat(request.response().isOver()).isTrue();
        return heard;
    }

    private static SnapshotOffer offer(long index) {
        return new SnapshotOffer(new SnapshotId(3, index), Sha256.OF_EMPTY, 10, 20);
    }

    @Test
    void aMemberReceivesTheOffersAndTheSourceReceivesItsLease() throws Exception {
        snapshots.offers.addAll(List.of(offer(200), offer(120)));
        ClientSession session = connect(server, CLIENT);

        assertThat(exchange(server, session.snapshots(NEEDED)))
                .containsExactly(new ResponseMessage.Offered(List.of(offer(200), offer(120))));
        snapshots.offers.clear();
        assertThat(exchange(server, session.snapshots(null))).containsExactly(new ResponseMessage.Offered(List.of()));

        assertThat(snapshots.questions)
                .containsExactly(
                        new ServedSnapshots.Question(CLIENT, NEEDED), new ServedSnapshots.Question(CLIENT, null));
    }

    @Test
    void onlyTheNewestSixteenSnapshotsAreOffered() throws Exception {
        LongStream.range(0, 20).forEach(i -> snapshots.offers.add(offer(100 - i)));
        assertThat(exchange(server, connect(server, CLIENT).snapshots(null)))
                .containsExactly(new ResponseMessage.Offered(snapshots.offers.subList(0, 16)));
    }

    @Test
    void aNonMemberGetsNoOfferFileOrLease() throws Exception {
        snapshots.offers.add(offer(200));
        FileEntry file = snapshots.put("f", SampleFiles.content(1, 10));
        ClientSession session = connect(server, NodeId.of("stranger"));

        List<ResponseMessage> refused = List.of(new ResponseMessage.AllRejected(RefusalCode.NOT_MEMBER));
        assertThat(exchange(server, session.snapshots(NEEDED))).isEqualTo(refused);
        assertThat(exchange(server, session.request(List.of(WantedRange.of(file, 0, 10)))))
                .isEqualTo(refused);
        assertThat(snapshots.questions).isEmpty();
    }

    /** The path is only a label. */
    @Test
    void sendsAFileOfASnapshotByItsDigestAndSize() throws Exception {
        byte[] content = SampleFiles.content(1, 100);
        FileEntry stored = snapshots.put("000012.sst", content);
        ClientSession session = connect(server, CLIENT);
        for (String label : List.of("000012.sst", "another/label")) {
            WantedRange wanted = new WantedRange(FilePath.of(label), stored.sha256(), 100, 0, 100, false);
            List<ResponseMessage> answer = exchange(server, session.request(List.of(wanted)));
            assertThat(answer).hasSize(3);
            assertThat(((ResponseMessage.Frame) answer.get(1)).data()).containsExactly(ByteBuffer.wrap(content));
        }
        WantedRange longer = new WantedRange(FilePath.of("f"), stored.sha256(), 101, 0, 101, false);
        assertThat(exchange(server, session.request(List.of(longer))))
                .containsExactly(
                        new ResponseMessage.Rejected(0, RefusalCode.FILE_NOT_HERE), new ResponseMessage.Trailer());
    }

    @Test
    void aFileThatAMemberReportsAsBadIsBusyUntilItIsVerified() throws Exception {
        byte[] content = SampleFiles.content(1, 100);
        FileEntry file = snapshots.put("f", content);
        ClientSession session = connect(server, CLIENT);
        assertThat(exchange(server, session.request(List.of(WantedRange.badCopy(file)))))
                .hasSize(2);

        assertThat(exchange(server, session.request(List.of(WantedRange.of(file, 0, 100)))))
                .containsExactly(new ResponseMessage.Rejected(0, RefusalCode.BUSY), new ResponseMessage.Trailer());
        snapshots.verified(content);
        assertThat(exchange(server, session.request(List.of(WantedRange.of(file, 0, 100)))))
                .hasSize(3);
    }

    @Test
    void fileAndSnapshotServersRejectEachOthersRequests() throws Exception {
        List<ResponseMessage> refused = List.of(new ResponseMessage.AllRejected(RefusalCode.MALFORMED));
        FileToHold file = new FileToHold(FilePath.of("f"), Sha256.OF_EMPTY, 0, Attributes.NONE);

        assertThat(exchange(server, connect(server, CLIENT).hold(List.of(file))))
                .isEqualTo(refused);
        assertThat(exchange(node.server(), connect(node.server(), CLIENT).snapshots(NEEDED)))
                .isEqualTo(refused);

        assertThat(server.stats().refusals()).containsExactly(Map.entry(RefusalCode.MALFORMED, 1L));
        assertThat(node.server().stats().refusals()).containsExactly(Map.entry(RefusalCode.MALFORMED, 1L));
        assertThat(node.held).isEmpty();
    }

    /** A member sends a question that makes no sense, with a valid tag. The first one is the honest one. */
    @ParameterizedTest(name = "{0}")
    @CsvSource({
        "a needed snapshot of a negative term, 0, 01 8000000000000003 0000000000000078",
        "a needed snapshot of a negative index, 0, 01 0000000000000003 8000000000000078",
        "a needed snapshot that is not needed, 0, 00 0000000000000003 0000000000000078",
        "a need of another build, 0, 02 0000000000000003 0000000000000078",
        "a file, 1, 01 0000000000000003 0000000000000078",
        "a byte too many, 0, 01 0000000000000003 0000000000000078 00",
        "a byte too few, 0, 01 0000000000000003 00000000000000",
        "nothing, 0, ''"
    })
    void aMalformedRequestIsRejected(String name, int count, String body) throws Exception {
        RawRequest member = new RawRequest(server, SERVER, random);
        byte[] honest = HexFormat.of().parseHex("0100000000000000030000000000000078");
        assertThat(member.responseToSnapshotsRequest(0, honest)).isEqualTo(new ResponseMessage.Offered(List.of()));

        assertThat(member.responseToSnapshotsRequest(count, HexFormat.of().parseHex(body.replace(" ", ""))))
                .isEqualTo(new ResponseMessage.AllRejected(RefusalCode.MALFORMED));

        assertThat(snapshots.questions).hasSize(1);
        assertThat(member.responseToSnapshotsRequest(0, honest)).isEqualTo(new ResponseMessage.Offered(List.of()));
    }
}
