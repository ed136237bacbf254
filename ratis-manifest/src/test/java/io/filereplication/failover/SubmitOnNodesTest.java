package io.filereplication.failover;

import static io.filereplication.failover.SubmitTest.submit;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.StorageException;
import io.filereplication.failover.WritersOnFake.Gate;
import io.filereplication.plugin.EmbeddedMember;
import io.filereplication.plugin.LocalCluster;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.IntStream;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("slow")
class SubmitOnNodesTest {
    private static final Duration TIMEOUT = Duration.ofMinutes(2);

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(TIMEOUT);

    @AutoClose("shutdownNow")
    private final ExecutorService callers = Executors.newCachedThreadPool();

    private final Journal.Engine engine = new Journal.Engine();
    private final List<OneWriter<Journal>> writers = new ArrayList<>();

    @AfterEach
    void closeWriters() {
        writers.forEach(OneWriter::close);
    }

    private OneWriter<Journal> startWriter(FileReplication files, String name) throws StorageException {
        var directory = cluster.directory().resolve("writer-" + writers.size());
        writers.add(
                OneWriter.start(files, name + "/", FilePath.of(name + "-writer"), directory, engine, Journal::handle));
        return writers.getLast();
    }

    @Test
    void aFollowerWithTlsSharesCheckpointsAndWaitsThroughAFailOver() throws Exception {
        EmbeddedMember[] members = {
            cluster.member("n1").with(peer -> peer.setPriority(1)), cluster.member("n2"), cluster.member("n3")
        };
        Map<EmbeddedMember, OneWriter<Journal>> ofMembers = new HashMap<>();
        for (EmbeddedMember member : members) {
            var builder = member.nodeBuilder(cluster.group(members)).setProperties(new RaftProperties());
            ofMembers.put(member, startWriter(cluster.start(builder).files(), "db"));
        }
        await().atMost(TIMEOUT).until(cluster.node(members[0]).group()::isLeader);
        OneWriter<Journal> follower = ofMembers.get(members[1]);
        assertThat(submit(follower, "first")).isEqualTo("1");
        assertThatThrownBy(() -> submit(follower, "unknown")).isInstanceOf(OneWriter.UnknownCommandException.class);

        // More commands wait than the leader has serving threads, and for longer than a connection may be silent.
        Gate gate = new Gate();
        engine.onCheckpoint = gate::pass;
        List<Future<String>> results = IntStream.range(0, 120)
                .mapToObj(i -> callers.submit(() -> submit(follower, "row" + i)))
                .toList();
        gate.awaitArrival();
        cluster.putNow(cluster.node(members[0]), "meanwhile");
        await().during(Duration.ofSeconds(4))
                .atMost(TIMEOUT)
                .until(() -> results.stream().noneMatch(Future::isDone));
        int checkpoints = engine.checkpoints.get();
        gate.open();
        for (Future<String> result : results) {
            result.get();
        }
        assertThat(engine.checkpoints.get() - checkpoints).isLessThan(4);

        ofMembers.get(members[0]).close();
        cluster.stop(members[0]);
        assertThat(submit(follower, "second")).isEqualTo("122");
        assertThat(submit(ofMembers.get(members[2]), "third")).isEqualTo("123");
    }

    @Test
    void aListenerReachesEachWriterOfEachGroupOfAnApplication() throws Exception {
        EmbeddedMember voter = cluster.member("n1");
        EmbeddedMember listener = cluster.member("n2").asListener();
        RaftGroup first = cluster.group(voter, listener);
        RaftGroup second = RaftGroup.valueOf(RaftGroupId.randomId(), first.getPeers());
        for (EmbeddedMember member : List.of(voter, listener)) {
            var server = cluster.start(member.builder(first));
            LocalCluster.addGroup(server.server(), second, true);
            startWriter(server.files(first.getGroupId()), "db");
            startWriter(server.files(first.getGroupId()), "index");
            startWriter(server.files(second.getGroupId()), "db");
        }

        for (int i = 0; i < 3; i++) {
            assertThat(submit(writers.get(3 + i), "row" + i)).isEqualTo("1");
        }

        for (int i = 0; i < 3; i++) {
            assertThat(WritersOnFake.rows(writers.get(i))).containsExactly("row" + i);
        }
    }
}
