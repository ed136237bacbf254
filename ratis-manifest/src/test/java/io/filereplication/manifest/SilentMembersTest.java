package io.filereplication.manifest;

import static io.filereplication.manifest.FakeServer.fake;
import static io.filereplication.manifest.ManifestFixture.put;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.NodeId;
import java.io.IOException;
import java.lang.reflect.Proxy;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.RoleInfoProto;
import org.apache.ratis.proto.RaftProtos.ServerRpcProto;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.DivisionInfo;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys.Log;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.util.ProtoUtils;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** The purges of the state machine on n1. Unless a test changes it, n2 is current, and n3 is silent for a minute. */
class SilentMembersTest {
    private static final long OLDER = 600;
    private static final long NEWEST = 2_000;

    @TempDir
    Path directory;

    private final RaftProperties settings = FakeServer.settings();
    private final Map<String, Long> committed = new HashMap<>(Map.of("n1", NEWEST, "n2", NEWEST, "n3", 100L));
    private final Map<String, Duration> silences = new HashMap<>(Map.of("n3", Duration.ofMinutes(1)));
    private final RoleInfoProto.Builder role = RoleInfoProto.newBuilder();
    private boolean isShipped;
    private long leased = Long.MAX_VALUE;

    @BeforeEach
    void useTheDefaultOfRatis() {
        settings.unset(Log.PURGE_UPTO_SNAPSHOT_INDEX_KEY);
    }

    @Test
    void thePurgePassesASilentMemberButNotTheOlderSnapshot() throws Exception {
        assertThat(purges()).containsExactly(OLDER);
    }

    @Test
    void aShorterSilenceHoldsThePurgeBack() throws Exception {
        silences.put("n3", Duration.ofSeconds(59));

        assertThat(purges()).isEmpty();
    }

    @Test
    void thePurgeEndsAtAMemberThatReplies() throws Exception {
        committed.put("n2", 300L);

        assertThat(purges()).containsExactly(300L);
    }

    @Test
    void thePurgeEndsBeforeALease() throws Exception {
        Log.Appender.setInstallSnapshotEnabled(settings, false);
        isShipped = true;
        leased = 400;

        assertThat(purges()).containsExactly(399L);
    }

    @ParameterizedTest
    @CsvSource({"3600000, 59000, false", "3600000, 60000, true", "5000, 100, false", "5000, 5300, true"})
    void aLeaderAlsoCountsTheRepliesToItsEntries(long leadsMillis, long sinceReplyMillis, boolean isPurged)
            throws Exception {
        role.setRoleElapsedTimeMs(leadsMillis)
                .getLeaderInfoBuilder()
                .addFollowerInfo(ServerRpcProto.newBuilder().setId(peer("n2").getRaftPeerProto()))
                .addFollowerInfo(ServerRpcProto.newBuilder()
                        .setId(peer("n3").getRaftPeerProto())
                        .setLastRpcElapsedTimeMs(sinceReplyMillis));

        assertThat(purges()).isEqualTo(isPurged ? List.of(OLDER) : List.of());
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void theApplicationsSettingLeavesThePurgeToRatis(boolean value) throws Exception {
        Log.setPurgeUptoSnapshotIndex(settings, value);

        assertThat(purges()).isEmpty();
    }

    @ParameterizedTest
    @CsvSource({"raft.server.log.appender.install.snapshot.enabled, false", "raft.grpc.message.size.max, 1MB"})
    void aMemberThatCouldGetNoSnapshotHoldsThePurgeBack(String key, String value) throws Exception {
        settings.set(key, value);

        assertThat(purges()).isEmpty();
    }

    /** Ratis's own purge after a request may pass the older snapshot if the application preserves entries. */
    @Test
    void aRequestedSnapshotDoesNotPassTheOlderOneEither() throws Exception {
        settings.unset("raft.server.snapshot.auto.trigger.threshold");
        List<Long> purges = new ArrayList<>();
        try (RaftStorage storage = ManifestFixture.storage(directory);
                ManifestStateMachine machine = start(storage, purges)) {
            for (long index : List.of(OLDER, NEWEST)) {
                machine.notifyTermIndexUpdated(1, index);
                await().atMost(Duration.ofMinutes(1)).ignoreExceptions().until(() -> machine.takeSnapshot() == index);
            }
        }

        assertThat(purges).containsOnly(OLDER);
    }

    /** Writes two snapshots, and returns the limits of the purges that the state machine has begun itself. */
    private List<Long> purges() throws IOException {
        List<Long> purges = new ArrayList<>();
        try (RaftStorage storage = ManifestFixture.storage(directory);
                ManifestStateMachine machine = start(storage, purges)) {
            for (long index : List.of(OLDER, NEWEST)) {
                // No snapshot begins while the thread of the previous one is still busy.
                await().atMost(Duration.ofMinutes(1)).until(() -> {
                    machine.notifyTermIndexUpdated(1, index);
                    return machine.snapshotIndex() == index;
                });
            }
            assertThat(machine.takeSnapshot()).isEqualTo(OLDER);
        }
        return purges;
    }

    private ManifestStateMachine start(RaftStorage storage, List<Long> purges) throws IOException {
        var machine = new ManifestStateMachine(ManifestFixture.GROUP, new StateMachineObserver() {
            @Override
            public Duration silence(NodeId member) {
                return silences.getOrDefault(member.value(), Duration.ZERO);
            }
        });
        machine.relyOnShippingIf(() -> isShipped, () -> leased);
        RaftServer server = FakeServer.of(settings, division(purges));
        machine.initialize(server, RaftGroupId.valueOf(ManifestFixture.GROUP.value()), storage);
        new ManifestFixture(machine.manifest()).apply(put("file", "x"));
        return machine;
    }

    private RaftServer.Division division(List<Long> purges) {
        Object log = Proxy.newProxyInstance(
                RaftLog.class.getClassLoader(), new Class<?>[] {RaftLog.class}, (_, method, arguments) -> {
                    if (!method.getName().equals("purge")) {
                        return RaftLog.INVALID_LOG_INDEX;
                    }
                    purges.add((Long) arguments[0]);
                    return CompletableFuture.completedFuture(arguments[0]);
                });
        return fake(RaftServer.Division.class, method -> switch (method) {
            case "getRaftLog" -> log;
            case "getInfo" -> fake(DivisionInfo.class, _ -> role.build());
            case "getCommitInfos" ->
                committed.entrySet().stream()
                        .map(member -> ProtoUtils.toCommitInfoProto(peer(member.getKey()), member.getValue()))
                        .toList();
            default -> throw new UnsupportedOperationException(method);
        });
    }

    private static RaftPeer peer(String id) {
        return RaftPeer.newBuilder().setId(id).build();
    }
}
