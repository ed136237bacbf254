package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.membership.GroupMembers;
import java.util.List;
import java.util.Map;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.junit.jupiter.api.Test;

/** The order of the steps and the reported difference. {@link FollowingClusterTest} has real servers. */
class MemberReconcilerTest {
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
        return MemberReconciler.plan(wanted, present, RaftPeerId.valueOf("a"));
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
        assertThat(MemberReconciler.difference(members("bcd", ""), members("ab", "cl"), "Wait")
                        .orElseThrow()
                        .facts())
                .isEqualTo(Map.of("keep", "a,l", "missing", "c,d"));
        assertThat(MemberReconciler.difference(members("ab", "l"), members("ba", "l"), "Wait"))
                .isEmpty();
        assertThat(MemberReconciler.difference(members("", ""), members("ab", ""), "Wait"))
                .isEmpty();
    }
}
