package io.filereplication.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.FileEntry;
import io.filereplication.NodeId;
import io.filereplication.fetch.FetchConfig;
import io.filereplication.fetch.Lane;
import io.filereplication.fetch.PeerTransport;
import io.filereplication.pull.PullNumber;
import io.filereplication.serve.ServeCapacity;
import io.filereplication.stream.DataConnections;
import io.filereplication.stream.DataStreamTransport;
import io.filereplication.time.ManualScheduler;
import io.filereplication.wire.ClientSession;
import io.filereplication.wire.Protocol;
import io.filereplication.wire.WantedRange;
import io.filereplication.workaround.HostNames;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A peer with the right secret requests more bytes than the network buffers hold, and reads nothing. */
@Tag("long")
class StalledReaderIT {
    private static final int MIB = 1 << 20;
    private static final Duration TIMEOUT = Duration.ofSeconds(10);
    /** The responses to so many requests do not fit into the buffers of sender and receiver. */
    private static final int REQUESTS = 3;

    @TempDir
    Path directory;

    private final Random random = new Random(3);
    private final Map<String, byte[]> expected = new TreeMap<>();

    /**
     * The reader holds a permit and a thread until the stall limit, and other peers are still served. The limit is 30
     * s, so this test takes 40 s.
     */
    @Test
    void aReaderThatStallsIsGivenUpAndEverybodyElseIsServed() throws Exception {
        try (TestCluster cluster = new TestCluster(directory, 2)) {
            cluster.start();
            FileEntry large = put(cluster, "large", Protocol.MAX_RESPONSE_BYTES);
            cluster.assertConverged(expected);
            awaitNothingIsTaken(cluster);
            long stalledBefore = cluster.node(1).group().serveStats().stalledReaders();

            try (FaultyProxy proxy = new FaultyProxy(cluster.peer(1).getDataStreamAddress())) {
                proxy.inject(FaultyProxy.Fault.UNREAD, 0, 1);
                RaftPeer behindProxy = RaftPeer.newBuilder(cluster.peer(1))
                        .setDataStreamAddress(proxy.address())
                        .build();
                RaftGroupId group = cluster.group().getGroupId();
                ClientSession session = new SessionProbe(NodeId.of("n2"), TestCluster.secrets(), new Parameters())
                        .sayTo(cluster.peer(1), group);
                List<PeerTransport.Response> answers = new ArrayList<>();
                try (DataConnections connections = new DataConnections(
                                "test",
                                TestCluster.properties(),
                                new Parameters(),
                                new HostNames("test", new ManualScheduler(), Runnable::run),
                                FetchConfig.defaults());
                        DataStreamTransport transport =
                                new DataStreamTransport(group, id -> behindProxy, connections)) {
                    for (int i = 0; i < REQUESTS; i++) {
                        List<WantedRange> whole = List.of(WantedRange.of(large, 0, Protocol.MAX_RESPONSE_BYTES));
                        answers.add(transport.send(
                                NodeId.of("n1"),
                                Lane.BULK,
                                session.request(whole).message(),
                                TIMEOUT));
                    }
                    await().atMost(TestCluster.TIMEOUT)
                            .until(() -> cluster.node(1).serveUsage().transfers() > 0 && proxy.touched() == 1);
                    put(cluster, "meanwhile", 9 * MIB);
                    cluster.assertConverged(expected);
                    await().atMost(TestCluster.TIMEOUT)
                            .until(() -> cluster.node(1).group().serveStats().stalledReaders() > stalledBefore);
                    awaitNothingIsTaken(cluster);
                } finally {
                    answers.forEach(PeerTransport.Response::close);
                }
            }
            put(cluster, "afterwards", 9 * MIB);
            cluster.assertConverged(expected);
            awaitNothingIsTaken(cluster);
            assertThat(cluster.node(2).group().pullStats().get(PullNumber.FAILED))
                    .isZero();
        }
    }

    /** Waits, because the server releases a permit a moment after the reader has the complete response. */
    private static void awaitNothingIsTaken(TestCluster cluster) {
        await().atMost(TestCluster.TIMEOUT)
                .untilAsserted(
                        () -> assertThat(taken(cluster.node(1).serveUsage())).containsOnly(0));
    }

    /** All permits and buffers that are in use. */
    private static List<Integer> taken(ServeCapacity.Usage usage) {
        return List.of(
                usage.transfers(),
                usage.helloAnswers(),
                usage.sessionlessAnswers(),
                usage.unprovenAnswers(),
                usage.refusals(),
                usage.buffers());
    }

    private FileEntry put(TestCluster cluster, String path, int bytes) throws Exception {
        byte[] content = new byte[bytes];
        random.nextBytes(content);
        expected.put(path, content);
        return cluster.put(1, path, content);
    }
}
