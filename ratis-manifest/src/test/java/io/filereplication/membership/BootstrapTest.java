package io.filereplication.membership;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.NodeId;
import io.filereplication.ids.MemberName;
import io.filereplication.membership.Standing.Kind;
import io.filereplication.status.MemberLog;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.junit.jupiter.api.Test;

/**
 * Tests the bootstrap of n1, whose initial members are n1, n2 and n3, with every combination and order of responses
 * from n2 and n3.
 */
final class BootstrapTest {
    private static final NodeId SELF = NodeId.of("n1");
    private static final List<NodeId> OTHERS = List.of(NodeId.of("n2"), NodeId.of("n3"));

    private static final List<NodeId> ALL = List.of(SELF, OTHERS.get(0), OTHERS.get(1));
    private static final UUID HISTORY = new UUID(1, 1);

    private static Bootstrap bootstrap(boolean joins) {
        return bootstrap(ALL, joins, false, null);
    }

    private static Bootstrap bootstrap(List<NodeId> listed, boolean joins, boolean isListener, UUID formerHistory) {
        RaftPeer self = RaftPeer.newBuilder(peer(SELF))
                .setStartupRole(isListener ? RaftPeerRole.LISTENER : RaftPeerRole.FOLLOWER)
                .build();
        RaftGroup group = RaftGroup.valueOf(
                RaftGroupId.valueOf(HISTORY),
                listed.stream().map(BootstrapTest::peer).toList());
        return new Bootstrap(
                new Enrollment(self, MemberName.of(self), group, joins, true, Path.of("unused")), formerHistory);
    }

    private static RaftPeer peer(NodeId id) {
        return RaftPeer.newBuilder().setId(id.value()).build();
    }

    /** A recovery has ended the writer session of n1. */
    @Test
    void aMemberWithAnIdFromThisNodesNameProvesThatTheLogIsLost() {
        assertThat(standingBeside("n1-k4xwz", true)).isEqualTo(Kind.LOST);
        assertThat(standingBeside("n1-k4xwz", false)).as("without a leader").isEqualTo(Kind.WAITING);
        assertThat(standingBeside("n1-spare", true)).isEqualTo(Kind.ABSENT);
    }

    @Test
    void anIdWithTheDashOfAYamlItemStartsNoGroupButWorksInAnExistingOne() {
        NodeId dashed = NodeId.of("- n2");
        Bootstrap bootstrap = bootstrap(List.of(SELF, dashed), false, false, null);

        Standing inNewGroup = bootstrap.decide();
        bootstrap.add(
                dashed,
                MemberLog.newBuilder(dashed)
                        .hasEntries(true)
                        .history(HISTORY.toString())
                        .members(Set.of(SELF, dashed))
                        .hasLeader(true)
                        .build());

        assertThat(inNewGroup.kind()).isEqualTo(Kind.WAITING);
        assertThat(inNewGroup.reason()).contains("'- n2'", "indent");
        assertThat(bootstrap.decide()).isEqualTo(Standing.VOTING);
    }

    private static Kind standingBeside(String member, boolean hasLeader) {
        Bootstrap bootstrap = bootstrap(true);
        NodeId witness = OTHERS.get(0);
        bootstrap.add(
                witness,
                MemberLog.newBuilder(witness)
                        .hasEntries(true)
                        .history(HISTORY.toString())
                        .members(Set.of(witness, NodeId.of(member)))
                        .hasLeader(hasLeader)
                        .build());
        return bootstrap.decide().kind();
    }

    private static Kind after(Bootstrap bootstrap, Response response) {
        bootstrap.add(OTHERS.get(0), response.by(OTHERS.get(0)));
        return bootstrap.decide().kind();
    }

    /** The kinds of response that a member can give about its log. */
    private enum Response {
        NOTHING(false, "", false, false),
        EMPTY(false, "n1 n2 n3", false, false),
        EMPTY_WITH_ANOTHER_LIST(false, "n2 n3", false, false),
        BOOTSTRAPPED_WITH_NEW_MEMBER(true, "n1 n2 n3", true, false),
        BOOTSTRAPPED_AND_MEMBER_HAS_WRITTEN(true, "n1 n2 n3", true, true),
        BOOTSTRAPPED_AND_MEMBER_HAS_WRITTEN_WITHOUT_LEADER(true, "n1 n2 n3", false, true),
        BOOTSTRAPPED_AND_CUT_OFF(true, "n1 n2 n3", false, false),
        BOOTSTRAPPED_WITHOUT_NODE(true, "n2 n3", true, false);

        private final boolean hasEntries;
        private final String members;
        private final boolean hasLeader;
        private final boolean hasRequester;

        Response(boolean hasEntries, String members, boolean hasLeader, boolean hasRequester) {
            this.hasEntries = hasEntries;
            this.members = members;
            this.hasLeader = hasLeader;
            this.hasRequester = hasRequester;
        }

        MemberLog by(NodeId member) {
            Set<NodeId> ids = Stream.of(members.split(" "))
                    .filter(id -> !id.isEmpty())
                    .map(NodeId::of)
                    .collect(Collectors.toSet());
            return MemberLog.newBuilder(member)
                    .hasEntries(hasEntries)
                    .history(hasEntries ? HISTORY.toString() : "")
                    .members(ids)
                    .hasLeader(hasLeader)
                    .hasRequester(hasRequester)
                    .build();
        }
    }

    /** One combination of the responses of n2 and n3, and n1's join setting. */
    private record Scenario(Response first, Response second, boolean joins) {
        Kind decide(boolean isReversed) {
            Bootstrap bootstrap = bootstrap(joins);
            List<Integer> order = isReversed ? List.of(1, 0) : List.of(0, 1);
            for (int member : order) {
                Response response = member == 0 ? first : second;
                if (response != Response.NOTHING) {
                    bootstrap.add(OTHERS.get(member), response.by(OTHERS.get(member)));
                }
            }
            return bootstrap.decide().kind();
        }

        boolean has(Response... any) {
            return Stream.of(any).anyMatch(response -> response == first || response == second);
        }
    }

    private static List<Scenario> all() {
        List<Scenario> scenarios = new ArrayList<>();
        for (Response first : Response.values()) {
            for (Response second : Response.values()) {
                for (boolean joins : new boolean[] {false, true}) {
                    scenarios.add(new Scenario(first, second, joins));
                }
            }
        }
        return scenarios;
    }

    /** A voter that lost its log must not get its vote back by a change of its role. */
    @Test
    void aListenerThatLostItsLogKeepsItsIdUnlessTheGroupListsItAsAVoter() {
        assertThat(listenerAfter(true, Set.of(SELF)).kind()).isEqualTo(Kind.VOTING);
        assertThat(listenerAfter(true, Set.of()).kind()).isEqualTo(Kind.LOST);
        assertThat(listenerAfter(false, Set.of()).reason()).contains("began with n1 as a voter", "Remove n1");
    }

    /** The log may begin with a configuration in which the listener is a voter. */
    @Test
    void aListenerWithANewLogAbstainsUntilItHasCaughtUp() {
        assertThat(bootstrap(List.of(), true, true, null).afterFirstEntry())
                .isEqualTo(new Standing(Kind.RECOVERING, null));
        assertThat(bootstrap(List.of(), true, false, null).afterFirstEntry()).isEqualTo(Standing.VOTING);
    }

    private static Standing listenerAfter(boolean hasWritten, Set<NodeId> listeners) {
        Bootstrap bootstrap = bootstrap(List.of(), true, true, null);
        NodeId witness = OTHERS.get(0);
        bootstrap.add(
                witness,
                MemberLog.newBuilder(witness)
                        .hasEntries(true)
                        .history(HISTORY.toString())
                        .members(Set.copyOf(ALL))
                        .hasLeader(true)
                        .hasRequester(hasWritten)
                        .listeners(listeners)
                        .build());
        return bootstrap.decide();
    }

    @Test
    void theDecisionDoesNotDependOnTheOrderOfTheResponses() {
        assertThat(all())
                .allSatisfy(scenario -> assertThat(scenario.decide(false)).isEqualTo(scenario.decide(true)));
    }

    /**
     * Unless an existing group confirms that n1 is new, n1 must not vote if any response has a member list without n1.
     */
    @Test
    void aNodeDoesNotBootstrapASecondGroupIfAPeersMemberListOmitsIt() {
        for (Scenario scenario : all()) {
            boolean isKnown = scenario.has(Response.BOOTSTRAPPED_WITH_NEW_MEMBER);
            if (scenario.decide(false) == Kind.VOTING && !isKnown) {
                assertThat(scenario.has(Response.BOOTSTRAPPED_WITHOUT_NODE, Response.EMPTY_WITH_ANOTHER_LIST))
                        .as("%s", scenario)
                        .isFalse();
                assertThat(List.of(scenario.first(), scenario.second()))
                        .as("%s", scenario)
                        .containsOnly(Response.EMPTY);
            }
        }
    }

    @Test
    void aNodeWithAnEmptyLogDoesNotVoteIfTheResponsesShowThatItMayHaveLostEntries() {
        for (Scenario scenario : all()) {
            if (scenario.has(Response.BOOTSTRAPPED_AND_MEMBER_HAS_WRITTEN)) {
                assertThat(scenario.decide(false)).as("%s", scenario).isEqualTo(Kind.LOST);
            } else if (scenario.has(
                            Response.BOOTSTRAPPED_AND_MEMBER_HAS_WRITTEN_WITHOUT_LEADER,
                            Response.BOOTSTRAPPED_AND_CUT_OFF)
                    && scenario.has(Response.NOTHING, Response.BOOTSTRAPPED_WITHOUT_NODE)) {
                assertThat(scenario.decide(false)).as("%s", scenario).isIn(Kind.WAITING, Kind.ABSENT);
            }
        }
    }

    /**
     * Ratis ignores the vote of an empty node for a candidate with committed entries, so two empty nodes would elect
     * one of themselves and lose the data.
     */
    @Test
    void aNodeWithAnEmptyLogDoesNotVoteWhileTheExistingGroupHasNoLeader() {
        for (Scenario scenario : all()) {
            if (scenario.has(
                            Response.BOOTSTRAPPED_AND_MEMBER_HAS_WRITTEN_WITHOUT_LEADER,
                            Response.BOOTSTRAPPED_AND_CUT_OFF)
                    && !scenario.has(Response.BOOTSTRAPPED_WITH_NEW_MEMBER)) {
                assertThat(scenario.decide(false)).as("%s", scenario).isNotEqualTo(Kind.VOTING);
            }
        }
    }

    @Test
    void aNewNodeWaitsIfAMemberWithAnUnknownHistoryHasLogEntriesButNoLeader() {
        Bootstrap bootstrap = bootstrap(false);
        Set<NodeId> members = Set.of(SELF, OTHERS.get(0), OTHERS.get(1));
        bootstrap.add(
                OTHERS.get(0),
                MemberLog.newBuilder(OTHERS.get(0))
                        .hasEntries(true)
                        .members(members)
                        .build());
        bootstrap.add(OTHERS.get(1), Response.EMPTY.by(OTHERS.get(1)));

        assertThat(bootstrap.decide().kind()).isEqualTo(Kind.WAITING);
    }

    /** n1 waits for the last of the three new nodes, whether or not joining is enabled. */
    @Test
    void newNodesBootstrapAsSoonAsAllListedMembersHaveResponded() {
        for (boolean joins : new boolean[] {false, true}) {
            assertThat(new Scenario(Response.EMPTY, Response.NOTHING, joins).decide(false))
                    .isEqualTo(Kind.WAITING);
            assertThat(new Scenario(Response.EMPTY, Response.EMPTY, joins).decide(false))
                    .isEqualTo(Kind.VOTING);
        }
    }

    @Test
    void aLaterReportOfAnEmptyLogDoesNotReplaceAMembersReportOfAnExistingGroup() {
        Bootstrap bootstrap = bootstrap(true);
        bootstrap.add(OTHERS.get(0), Response.BOOTSTRAPPED_WITHOUT_NODE.by(OTHERS.get(0)));
        bootstrap.add(OTHERS.get(0), Response.EMPTY.by(OTHERS.get(0)));
        bootstrap.add(OTHERS.get(1), Response.EMPTY.by(OTHERS.get(1)));

        assertThat(bootstrap.decide().kind()).isEqualTo(Kind.ABSENT);
    }

    /** Such a response results, for example, from a rejected request. The member may still have the group's log. */
    @Test
    void aResponseWithoutLogInformationCountsAsNoResponse() {
        Bootstrap bootstrap = bootstrap(false);
        bootstrap.add(OTHERS.get(0), Response.EMPTY.by(OTHERS.get(0)));
        bootstrap.add(OTHERS.get(1), MemberLog.newBuilder(OTHERS.get(1)).build());

        assertThat(bootstrap.decide().kind()).isEqualTo(Kind.WAITING);
    }

    @Test
    void aMemberThatDoesNotKnowItsHistoryCannotConfirmThatANodeIsNew() {
        for (boolean joins : new boolean[] {false, true}) {
            Bootstrap bootstrap = bootstrap(joins);
            bootstrap.add(
                    OTHERS.get(0),
                    MemberLog.newBuilder(OTHERS.get(0))
                            .hasEntries(true)
                            .members(Set.of(SELF, OTHERS.get(0)))
                            .hasLeader(true)
                            .build());

            assertThat(bootstrap.decide().kind()).isEqualTo(Kind.WAITING);
        }
    }

    @Test
    void aNodeStopsBootstrappingWhenALateResponseReportsAnExistingGroup() {
        Bootstrap bootstrap = bootstrap(false);
        OTHERS.forEach(member -> bootstrap.add(member, Response.EMPTY.by(member)));
        assertThat(bootstrap.decide().kind()).isEqualTo(Kind.VOTING);

        assertThat(after(bootstrap, Response.BOOTSTRAPPED_AND_CUT_OFF)).isEqualTo(Kind.WAITING);
    }

    @Test
    void aWipedNodeWaitsAndReportsALostLogIfItsOldGroupStillExists() {
        Bootstrap bootstrap = bootstrap(ALL, false, false, HISTORY);

        assertThat(after(bootstrap, Response.EMPTY)).isEqualTo(Kind.WAITING);
        assertThat(after(bootstrap, Response.BOOTSTRAPPED_WITH_NEW_MEMBER)).isEqualTo(Kind.LOST);
    }

    /** The first leader has written its configuration, and needs this node to commit it. */
    @Test
    void aPeersLogWithoutAWriterSessionDoesNotPreventTheBootstrap() {
        Bootstrap bootstrap = bootstrap(false);
        bootstrap.add(OTHERS.get(1), Response.EMPTY.by(OTHERS.get(1)));
        bootstrap.add(
                OTHERS.get(0),
                MemberLog.newBuilder(OTHERS.get(0))
                        .hasEntries(true)
                        .history("")
                        .members(Set.copyOf(ALL))
                        .hasRequester(true)
                        .build());

        assertThat(bootstrap.decide().kind()).isEqualTo(Kind.VOTING);
    }

    @Test
    void aJoiningNodeWithAnEmptyLogReportsALostLogIfTheGroupAlreadyListsIt() {
        assertThat(after(bootstrap(List.of(), true, false, null), Response.BOOTSTRAPPED_WITHOUT_NODE))
                .isEqualTo(Kind.ABSENT);
        assertThat(after(bootstrap(List.of(), true, false, null), Response.BOOTSTRAPPED_WITH_NEW_MEMBER))
                .isEqualTo(Kind.LOST);
    }

    @Test
    void theMessageOfANonVotingNodeNamesTheRemedyOrTheAwaitedMembers() {
        Set<Kind> seen = new HashSet<>();
        for (Response response : Response.values()) {
            Bootstrap bootstrap = bootstrap(false);
            bootstrap.add(OTHERS.get(0), response.by(OTHERS.get(0)));
            Standing decision = bootstrap.decide();
            switch (decision.kind()) {
                case ABSENT -> assertThat(decision.reason()).contains("setJoining", "add it on n2");
                case LOST -> assertThat(decision.reason()).contains("setJoining", "remove n1", "n2");
                case WAITING -> assertThat(decision.reason()).contains("waits").containsAnyOf("n2", "n3");
                case VOTING -> assertThat(decision.reason()).isEmpty();
                case RECOVERING -> throw new AssertionError(decision);
            }
            seen.add(decision.kind());
        }
        assertThat(seen).isEqualTo(EnumSet.complementOf(EnumSet.of(Kind.RECOVERING)));
    }
}
