package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.plugin.MemberChange.Members;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.junit.jupiter.api.Test;

/** The order of the steps and the reported difference. {@link FollowingClusterTest} has real servers. */
class FollowingTest {
    /** Each letter is the id of a member. */
    private static Members members(String voters, String listeners) {
        return new Members(peers(voters), peers(listeners));
    }

    private static List<RaftPeer> peers(String ids) {
        return ids.chars()
                .mapToObj(id ->
                        RaftPeer.newBuilder().setId(Character.toString(id)).build())
                .toList();
    }

    private static List<RaftPeer> planOfA(Members wanted, Members present) {
        return Following.plan(wanted, present, RaftPeerId.valueOf("a"));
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
        assertThat(Following.difference(members("bcd", ""), members("ab", "cl"), "Wait")
                        .orElseThrow()
                        .facts())
                .isEqualTo(Map.of("keep", "a,l", "missing", "c,d"));
        assertThat(Following.difference(members("ab", "l"), members("ba", "l"), "Wait"))
                .isEmpty();
        assertThat(Following.difference(members("", ""), members("ab", ""), "Wait"))
                .isEmpty();
    }

    @Test
    void aServerThatListensOnAllInterfacesIsReachedAtItsRaftHost() throws IOException {
        RaftPeer peer = RaftPeer.newBuilder().setId("a").setAddress("host:6001").build();

        assertThat(PeerDiscovery.reachable("0.0.0.0:6002", peer)).isEqualTo("host:6002");
        assertThat(PeerDiscovery.reachable("[0:0:0:0:0:0:0:0]:6002", peer)).isEqualTo("host:6002");
        assertThat(PeerDiscovery.reachable("10.0.0.0:6002", peer)).isEqualTo("10.0.0.0:6002");
    }
}
