package io.filereplication.beside;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.membership.GroupMembers;
import java.util.List;
import java.util.Map;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.junit.jupiter.api.Test;

/** The order of the steps and the reported difference. {@code FollowingClusterTest} has real servers. */
class FollowingTest {
    /** Each letter is the id of a member. */
    private static GroupMembers members(String voters, String listeners) {
        return new GroupMembers(peers(voters), peers(listeners));
    }

    private static List<RaftPeer> peers(String ids) {
        return ids.chars()
                .mapToObj(id ->
                        RaftPeer.newBuilder().setId(Character.toString(id)).build())
                .toList();
    }

    private static List<RaftPeer> planOfA(GroupMembers wanted, GroupMembers present) {
        return Following.plan(new Step.Change(wanted, present), RaftPeerId.valueOf("a"));
    }

    @Test
    void noVoterLosesItsVoteWhileAnotherIsMissing() {
        assertThat(planOfA(members("ade", "b"), members("abc", "el"))).isEqualTo(peers("del"));
    }

    @Test
    void aMissingListenerHoldsUpNoRemovalAndTheLeaderGoesLast() {
        assertThat(planOfA(members("c", "l"), members("abc", ""))).isEqualTo(peers("lba"));
    }

    @Test
    void theDifferenceNamesWhoMustStayAndWhoIsMissing() {
        assertThat(new Following.Difference(members("bcd", ""), members("ab", "cl"))
                        .problem("Wait")
                        .orElseThrow()
                        .facts())
                .isEqualTo(Map.of("keep", "a,l", "missing", "c,d"));
        assertThat(new Following.Difference(members("ab", "l"), members("ba", "l")).problem("Wait"))
                .isEmpty();
        assertThat(new Following.Difference(members("", ""), members("ab", "")).problem("Wait"))
                .isEmpty();
    }
}
