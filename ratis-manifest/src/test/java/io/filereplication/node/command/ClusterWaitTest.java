package io.filereplication.node.command;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.NodeId;
import io.filereplication.status.WriteOutlook;
import java.util.List;
import org.junit.jupiter.api.Test;

/** A command says for whom it waits. */
class ClusterWaitTest {
    private static final NodeId N2 = NodeId.of("n2");
    private static final NodeId N3 = NodeId.of("n3");

    @Test
    void namesTheVotersThatDoNotReply() {
        assertThat(ClusterWait.reason(replying(1), List.of(N2, N3), true, false))
                .isEqualTo("Waiting for a majority of the 3 voters: n2, n3 do not answer");
        assertThat(ClusterWait.reason(replying(2), List.of(N3), false, false))
                .isEqualTo("Waiting for a leader: n3 does not answer");
        assertThat(ClusterWait.reason(replying(3), List.of(), true, false))
                .isEqualTo("Waiting for other members to copy the files");
    }

    @Test
    void mentionsABlockedPathUnlessWritesAreImpossible() {
        assertThat(ClusterWait.reason(replying(3), List.of(), true, true))
                .contains("blocked on this node (see 'fr status')");
        assertThat(ClusterWait.reason(replying(3), List.of(), false, true)).isEqualTo("Waiting for a leader");
    }

    @Test
    void aVoterWhoseBytesArriveIsOnlyLate() {
        assertThat(ClusterWait.reason(
                        new WriteOutlook(3, 2, 2, List.of(), 1, List.of(), List.of()), List.of(N3), true, false))
                .endsWith(": n3 does not answer in time");
    }

    private static WriteOutlook replying(int voters) {
        return new WriteOutlook(3, voters, voters, List.of(), 0, List.of(), List.of());
    }
}
