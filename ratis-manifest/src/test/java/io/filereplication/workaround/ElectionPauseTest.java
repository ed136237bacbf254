package io.filereplication.workaround;

import static org.awaitility.Awaitility.await;

import io.filereplication.plugin.EmbeddedMember;
import io.filereplication.workaround.ElectionPause.Reason;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.EnumSet;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Each test starts with an only voter that has become a candidate while {@link Reason#REPLAY} pauses its elections. */
@Tag("slow")
class ElectionPauseTest {
    private static final Duration TIMEOUT = Duration.ofMinutes(1);
    /** An only voter wins without a message. */
    private static final Duration ELECTION = Duration.ofMillis(500);

    private final ElectionPause pause = new ElectionPause();
    private RaftServer server;
    private RaftServer.Division division;

    @BeforeEach
    void start(@TempDir Path directory) throws IOException {
        EmbeddedMember member = EmbeddedMember.of("n1", directory);
        RaftGroup group = RaftGroup.valueOf(RaftGroupId.randomId(), member.peer());
        server = RaftServer.newBuilder()
                .setServerId(member.peer().getId())
                .setProperties(member.properties())
                .setGroup(group)
                .setStateMachine(new BaseStateMachine() {
                    @Override
                    public void initialize(RaftServer raft, RaftGroupId id, RaftStorage storage) throws IOException {
                        super.initialize(raft, id, storage);
                        pause.add(Reason.REPLAY, raft.getDivision(id));
                    }
                })
                .build();
        server.start();
        division = server.getDivision(group.getGroupId());
        await().atMost(TIMEOUT).until(division.getInfo()::isCandidate);
    }

    @AfterEach
    void close() throws IOException {
        server.close();
    }

    @ParameterizedTest
    @EnumSource
    void theElectionStartsOnlyWhenTheLastReasonEnds(Reason last) {
        EnumSet.allOf(Reason.class).forEach(reason -> pause.add(reason, division));

        EnumSet.complementOf(EnumSet.of(last)).forEach(this::remove);
        assertNoElection();

        remove(last);
        await().atMost(TIMEOUT).until(division.getInfo()::isLeader);
    }

    @Test
    void aReasonThatEndsTwiceOrHasNeverBegunDoesNotEndAnother() {
        pause.add(Reason.NOT_A_VOTER, division);

        remove(Reason.REPLAY);
        remove(Reason.REPLAY);
        remove(Reason.FOREIGN_LOG);

        assertNoElection();
    }

    private void remove(Reason reason) {
        RaftServer.Division locked = division;
        synchronized (locked) {
            pause.remove(reason, locked);
        }
    }

    private void assertNoElection() {
        await().atMost(TIMEOUT)
                .during(ELECTION)
                .failFast("The voter has elected itself", division.getInfo()::isLeader)
                .until(() -> division.getInfo().getCurrentTerm() == 0);
    }
}
