package io.filereplication.manifest;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.NodeId;
import io.filereplication.plugin.EmbeddedMember;
import io.filereplication.plugin.LocalCluster;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftClientRequest;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.SnapshotManagementRequest;
import org.apache.ratis.server.DivisionInfo;
import org.apache.ratis.server.RaftServer;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** An operator's request for a snapshot, on a real Ratis server. */
@Tag("slow")
final class RequestedSnapshotTest {
    private static final Duration TIMEOUT = Duration.ofMinutes(1);
    private static final RaftGroupId GROUP = RaftGroupId.valueOf(ManifestFixture.GROUP.value());

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(TIMEOUT);

    private final EmbeddedMember self = cluster.member("n1");

    @Test
    void aFirstSnapshotOnASlowDiskDoesNotHoldUpApplyAndIsReportedWhenItIsWritten() throws Exception {
        AtomicBoolean isDiskSlow = new AtomicBoolean();
        CompletableFuture<Void> syncStarted = new CompletableFuture<>();
        CompletableFuture<Void> syncEnded = new CompletableFuture<>();
        ManifestStateMachine machine =
                new ManifestStateMachine(new Manifest(ManifestFixture.GROUP), StateMachineObserver.NONE, path -> {
                    if (isDiskSlow.get()) {
                        syncStarted.complete(null);
                        syncEnded.join();
                    }
                });
        try (RaftServer server =
                cluster.start(self.ratisBuilder(self.plainProperties(), new Parameters(), id -> machine)
                        .setGroup(RaftGroup.valueOf(GROUP, self.peer())))) {
            DivisionInfo division = server.getDivision(GROUP).getInfo();
            await().atMost(TIMEOUT).until(division::isLeaderReady);
            applyAnEntry(server, "n1");
            await().atMost(TIMEOUT).until(() -> division.getLastAppliedIndex() > 0);
            isDiskSlow.set(true);

            CompletableFuture<RaftClientReply> reply =
                    server.snapshotManagementAsync(SnapshotManagementRequest.newCreate(
                            ClientId.randomId(),
                            self.id(),
                            GROUP,
                            1,
                            Duration.ofHours(1).toMillis(),
                            1));
            assertThat(syncStarted).succeedsWithin(TIMEOUT);
            applyAnEntry(server, "n2"); // returns once the apply thread has stopped waiting for the snapshot
            assertThat(reply).isNotDone();
            syncEnded.complete(null);

            assertThat(reply).succeedsWithin(TIMEOUT);
            assertThat(reply.join().getLogIndex()).isPositive().isEqualTo(machine.snapshotIndex());
        } finally {
            syncEnded.complete(null);
        }
    }

    /** Opens the session of a writer, and waits until that entry is applied. */
    private void applyAnEntry(RaftServer server, String writer) throws Exception {
        RaftClientRequest request = RaftClientRequest.newBuilder()
                .setClientId(ClientId.randomId())
                .setServerId(self.id())
                .setGroupId(GROUP)
                .setType(RaftClientRequest.writeRequestType())
                .setMessage(Message.valueOf(LogEntries.open(NodeId.of(writer), ManifestFixture.PROCESS, Session.NONE)))
                .build();
        assertThat(server.submitClientRequestAsync(request))
                .succeedsWithin(TIMEOUT)
                .matches(RaftClientReply::isSuccess);
    }
}
