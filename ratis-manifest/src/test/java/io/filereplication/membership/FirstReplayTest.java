package io.filereplication.membership;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.plugin.EmbeddedMember;
import io.filereplication.workaround.ElectionPause;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.DivisionInfo;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** {@code ReturningFounderTest} has the later phases of a replay. */
@Tag("slow")
class FirstReplayTest {
    private static final Duration TIMEOUT = Duration.ofMinutes(1);
    /** An only voter wins without a message. */
    private static final Duration ELECTION = Duration.ofMillis(500);

    /** The election timer may expire before the first periodic check. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void anOnlyVoterWithAnEmptyLogElectsItselfOnlyInANewGroup(boolean isEstablished, @TempDir Path directory)
            throws IOException {
        EmbeddedMember member = EmbeddedMember.of("n1", directory);
        RaftGroup group = RaftGroup.valueOf(RaftGroupId.randomId(), member.peer());
        BaseStateMachine machine = new BaseStateMachine() {
            @Override
            public void initialize(RaftServer raft, RaftGroupId id, RaftStorage storage) throws IOException {
                super.initialize(raft, id, storage);
                new FirstReplay(new ElectionPause()).start(raft.getDivision(id), isEstablished);
            }
        };
        try (RaftServer server = RaftServer.newBuilder()
                .setServerId(member.peer().getId())
                .setProperties(member.properties())
                .setGroup(group)
                .setStateMachine(machine)
                .build()) {
            server.start();
            DivisionInfo info = server.getDivision(group.getGroupId()).getInfo();

            await().atMost(TIMEOUT)
                    .during(ELECTION)
                    .until(() -> info.isLeader() || (isEstablished && info.isCandidate()));

            assertThat(info.isLeader()).isEqualTo(!isEstablished);
        }
    }
}
