package io.filereplication.client;

import static io.filereplication.client.ReadQuorumTest.HISTORY;
import static io.filereplication.client.ReadQuorumTest.ids;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.NodeId;
import io.filereplication.status.MemberTransport;
import io.filereplication.status.TermReport;
import io.filereplication.status.proto.StatusProtocol.NodeStatusProto;
import io.filereplication.time.ManualScheduler;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.junit.jupiter.api.Test;

/** This node is the follower {@code a} of three voters. */
class ReadBarrierTest implements MemberTransport {
    private final ManualScheduler time = new ManualScheduler();
    private final Map<String, CompletableFuture<ByteString>> requests = new HashMap<>();
    private final List<CompletableFuture<Void>> entries = new ArrayList<>();
    private TermReport own = new TermReport(NodeId.of("a"), HISTORY, 1, null);
    private long applied = 10;
    private final ReadBarrier barrier = new ReadBarrier(() -> own, this, () -> applied, this::writeEntry, time);

    @Override
    public Set<NodeId> others() {
        return ids("bc");
    }

    @Override
    public CompletableFuture<ByteString> send(NodeId member, ByteString request) {
        CompletableFuture<ByteString> reply = new CompletableFuture<>();
        requests.put(member.value(), reply);
        return reply;
    }

    private CompletableFuture<Void> writeEntry() {
        entries.add(new CompletableFuture<>());
        return entries.get(entries.size() - 1);
    }

    private CompletableFuture<Void> read() {
        CompletableFuture<Void> read = barrier.await();
        time.runReady();
        return read;
    }

    private void reply(String member, ByteString reply) {
        requests.remove(member).complete(reply);
        time.runReady();
    }

    private void leads(String member, long index) {
        reply(
                member,
                TermReport.encode(new TermReport(
                        NodeId.of(member), HISTORY, 1, new TermReport.Lead(index, ids("abc"), Set.of()))));
    }

    @Test
    void aReadWaitsUntilTheLeadersIndexIsAppliedAndWritesNoEntry() {
        CompletableFuture<Void> read = read();
        leads("b", 11);
        time.advance(Duration.ofMillis(100));
        assertThat(read).isNotDone();

        applied = 11;
        time.advance(Duration.ofMillis(10));

        assertThat(read).isCompleted();
        assertThat(entries).isEmpty();
        assertThat(time.timers()).isZero();
    }

    @Test
    void callersShareTheNextPollButNeverARunningOne() {
        CompletableFuture<Void> first = read();
        CompletableFuture<Void> second = read();
        CompletableFuture<Void> third = read();
        read().cancel(false);

        leads("b", 10);
        assertThat(first).isCompleted();
        assertThat(second).isNotDone();
        leads("b", 10);

        assertThat(second).isCompleted();
        assertThat(third).isCompleted();
        assertThat(requests).doesNotContainKey("b");
    }

    @Test
    void onlyTheLastQuorumGetsRequestsUntilItIsSilent() {
        var _ = read();
        leads("b", 10);
        requests.clear();

        CompletableFuture<Void> read = read();
        assertThat(requests).containsOnlyKeys("b");
        time.advance(ReadBarrier.WIDEN_AFTER);
        leads("c", 10);

        assertThat(read).isCompleted();
        assertThat(entries).isEmpty();
    }

    @Test
    void withReleasedBuildsReadsUseTheLogAtOnceAndPollAgainLater() {
        CompletableFuture<Void> read = read();
        reply("b", ByteString.EMPTY);
        reply("c", NodeStatusProto.newBuilder().setId("c").setTerm(1).build().toByteString());
        assertThat(read).isNotDone();
        entries.get(0).complete(null);
        assertThat(read).isCompleted();

        var unused = read();
        assertThat(entries).hasSize(2);
        assertThat(requests).isEmpty();
        time.advance(ReadBarrier.TIMEOUT);
        unused = read();
        assertThat(requests).containsOnlyKeys("b", "c");
    }

    @Test
    void withoutAQuorumAllCallersFailLikeTheLogEntry() {
        List<CompletableFuture<Void>> reads = List.of(read(), read());
        time.advance(ReadBarrier.TIMEOUT);
        entries.get(0).completeExceptionally(new IOException("no leader"));

        assertThat(reads).allMatch(CompletableFuture::isCompletedExceptionally);
    }

    @Test
    void aNodeThatDoesNotReachTheIndexUsesTheLog() {
        CompletableFuture<Void> read = read();
        leads("b", 11);
        time.advance(ReadBarrier.TIMEOUT.multipliedBy(2));

        assertThat(read).isNotDone();
        assertThat(entries).hasSize(1);
    }

    @Test
    void aNodeWithoutAReportUsesTheLog() {
        own = null;

        assertThat(read()).isNotDone();
        assertThat(requests).isEmpty();
        assertThat(entries).hasSize(1);
    }

    @Test
    void closingLeavesNoCallerWaiting() {
        CompletableFuture<Void> behind = read();
        leads("b", 11);
        List<CompletableFuture<Void>> reads = List.of(behind, read(), read());

        barrier.close();
        entries.get(0).completeExceptionally(new IOException("closed"));

        assertThat(reads).allMatch(CompletableFuture::isCompletedExceptionally);
    }
}
