package io.filereplication.membership;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.NodeId;
import io.filereplication.membership.Standing.Kind;
import io.filereplication.status.MemberLog;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** The first start of n1, whose list is n1, n2 and n3. Tries all answers of the others, in all orders. */
final class BootstrapTest {
    private static final NodeId SELF = NodeId.of("n1");
    private static final List<NodeId> OTHERS = List.of(NodeId.of("n2"), NodeId.of("n3"));

    private static final List<NodeId> ALL = List.of(SELF, OTHERS.get(0), OTHERS.get(1));
    private static final UUID HISTORY = new UUID(1, 1);

    private static Bootstrap bootstrap(boolean joins) {
        return new Bootstrap(SELF, ALL, joins, false, null);
    }

    private static Kind after(Bootstrap bootstrap, Said said) {
        bootstrap.add(OTHERS.get(0), said.by(OTHERS.get(0)));
        return bootstrap.decide(true).kind();
    }

    /** The answer of a member. */
    private enum Said {
        NOTHING(false, "", false, false),
        EMPTY(false, "n1 n2 n3", false, false),
        EMPTY_WITH_ANOTHER_LIST(false, "n2 n3", false, false),
        BEGUN_WITH_NEW_MEMBER(true, "n1 n2 n3", true, false),
        BEGUN_AND_MEMBER_HAS_WRITTEN(true, "n1 n2 n3", true, true),
        BEGUN_AND_MEMBER_HAS_WRITTEN_WITHOUT_LEADER(true, "n1 n2 n3", false, true),
        BEGUN_AND_CUT_OFF(true, "n1 n2 n3", false, false),
        BEGUN_WITHOUT_NODE(true, "n2 n3", true, false);

        private final boolean hasEntries;
        private final String members;
        private final boolean hasLeader;
        private final boolean hasRequester;

        Said(boolean hasEntries, String members, boolean hasLeader, boolean hasRequester) {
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

    /** The answers of n2 and n3, one after another. */
    private record Course(Said first, Said second, boolean joins, boolean isLate) {
        Kind decide(boolean isReversed) {
            Bootstrap answers = bootstrap(joins);
            List<Integer> order = isReversed ? List.of(1, 0) : List.of(0, 1);
            for (int member : order) {
                Said said = member == 0 ? first : second;
                if (said != Said.NOTHING) {
                    answers.add(OTHERS.get(member), said.by(OTHERS.get(member)));
                }
            }
            return answers.decide(isLate).kind();
        }

        boolean has(Said... any) {
            return Stream.of(any).anyMatch(said -> said == first || said == second);
        }
    }

    private static List<Course> all() {
        List<Course> courses = new ArrayList<>();
        for (Said first : Said.values()) {
            for (Said second : Said.values()) {
                for (boolean joins : new boolean[] {false, true}) {
                    courses.add(new Course(first, second, joins, false));
                    courses.add(new Course(first, second, joins, true));
                }
            }
        }
        return courses;
    }

    /** A voter that lost its log must not get its vote back by a change of its role. */
    @Test
    void aListenerKeepsItsIdAfterTheLossOfItsLogUnlessTheGroupHasItAsAVoter() {
        assertThat(listenerAfter(true, Set.of(SELF)).kind()).isEqualTo(Kind.VOTING);
        assertThat(listenerAfter(true, Set.of()).kind()).isEqualTo(Kind.LOST);
        assertThat(listenerAfter(false, Set.of()).reason()).contains("began with n1 as a voter", "Remove n1");
    }

    /** The log may begin with a configuration in which the listener is a voter. */
    @Test
    void aListenerWithANewLogAbstainsUntilItHasCaughtUp() {
        assertThat(new Bootstrap(SELF, List.of(), true, true, null).afterFirstEntry())
                .isEqualTo(new Standing(Kind.RECOVERING, null));
        assertThat(new Bootstrap(SELF, List.of(), true, false, null).afterFirstEntry())
                .isEqualTo(Standing.VOTING);
    }

    private static Standing listenerAfter(boolean hasWritten, Set<NodeId> listeners) {
        Bootstrap bootstrap = new Bootstrap(SELF, List.of(), true, true, null);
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
        return bootstrap.decide(true);
    }

    @Test
    void theOrderOfTheAnswersDoesNotMatter() {
        assertThat(all()).allSatisfy(course -> assertThat(course.decide(false)).isEqualTo(course.decide(true)));
    }

    /** The members vote only for a node on their lists, so n1 can only begin a group with those that answered nothing else. */
    @Test
    void nobodyBeginsASecondGroup() {
        for (Course course : all()) {
            boolean isKnown = course.has(Said.BEGUN_WITH_NEW_MEMBER);
            if (course.decide(false) == Kind.VOTING && !isKnown) {
                assertThat(course.has(Said.BEGUN_WITHOUT_NODE, Said.EMPTY_WITH_ANOTHER_LIST))
                        .as("%s", course)
                        .isFalse();
                if (course.joins()) {
                    assertThat(List.of(course.first(), course.second()))
                            .as("%s", course)
                            .containsOnly(Said.EMPTY);
                }
            }
        }
    }

    @Test
    void aNodeThatLostItsLogNeverVotesWhileAnotherMemberMayHaveEntriesThatNobodyElseHas() {
        for (Course course : all()) {
            if (course.has(Said.BEGUN_AND_MEMBER_HAS_WRITTEN)) {
                assertThat(course.decide(false)).as("%s", course).isEqualTo(Kind.LOST);
            } else if (course.has(Said.BEGUN_AND_MEMBER_HAS_WRITTEN_WITHOUT_LEADER, Said.BEGUN_AND_CUT_OFF)
                    && course.has(Said.NOTHING, Said.BEGUN_WITHOUT_NODE)) {
                assertThat(course.decide(false)).as("%s", course).isIn(Kind.WAITING, Kind.ABSENT);
            }
        }
    }

    /** Ratis counts no vote of an empty log for a candidate with committed entries. So two empty nodes would elect one of themselves. */
    @Test
    void nodesWithEmptyLogsNeverBeginBesideAMemberThatHasTheGroupAndNoLeader() {
        for (Course course : all()) {
            if (course.has(Said.BEGUN_AND_MEMBER_HAS_WRITTEN_WITHOUT_LEADER, Said.BEGUN_AND_CUT_OFF)
                    && !course.has(Said.BEGUN_WITH_NEW_MEMBER)) {
                assertThat(course.decide(false)).as("%s", course).isNotEqualTo(Kind.VOTING);
            }
        }
    }

    @Test
    void anOlderBuildWithoutALeaderIsAwaitedToo() {
        Bootstrap answers = bootstrap(false);
        Set<NodeId> members = Set.of(SELF, OTHERS.get(0), OTHERS.get(1));
        answers.add(
                OTHERS.get(0),
                MemberLog.newBuilder(OTHERS.get(0))
                        .hasEntries(true)
                        .members(members)
                        .build());
        answers.add(OTHERS.get(1), Said.EMPTY.by(OTHERS.get(1)));

        assertThat(answers.decide(true).kind()).isEqualTo(Kind.WAITING);
    }

    /** Three new nodes, in any order of their starts, and however long the last one takes. */
    @Test
    void newNodesBeginAsSoonAsAllHaveAnswered() {
        for (boolean joins : new boolean[] {false, true}) {
            assertThat(new Course(Said.EMPTY, Said.NOTHING, joins, false).decide(false))
                    .isEqualTo(Kind.WAITING);
            assertThat(new Course(Said.EMPTY, Said.EMPTY, joins, false).decide(false))
                    .isEqualTo(Kind.VOTING);
        }
    }

    /** Without a group that it could join, a majority of the listed members begins. */
    @Test
    void onlyANodeThatMayJoinWaitsForEverForASilentMember() {
        assertThat(new Course(Said.EMPTY, Said.NOTHING, false, true).decide(false))
                .isEqualTo(Kind.VOTING);
        assertThat(new Course(Said.EMPTY, Said.NOTHING, true, true).decide(false))
                .isEqualTo(Kind.WAITING);
    }

    /** A member of an older build that was restarted does not know at first that it has the group. */
    @Test
    void aMemberThatHadTheGroupStillHasItAfterItsRestart() {
        Bootstrap answers = bootstrap(true);
        answers.add(OTHERS.get(0), Said.BEGUN_WITHOUT_NODE.by(OTHERS.get(0)));
        answers.add(OTHERS.get(0), Said.EMPTY.by(OTHERS.get(0)));
        answers.add(OTHERS.get(1), Said.EMPTY.by(OTHERS.get(1)));

        assertThat(answers.decide(true).kind()).isEqualTo(Kind.ABSENT);
    }

    /** For example, the member has refused the question. It may have the group. */
    @Test
    void aMemberThatCannotTellIfItHasTheGroupHasNotAnswered() {
        Bootstrap answers = bootstrap(false);
        answers.add(OTHERS.get(0), Said.EMPTY.by(OTHERS.get(0)));
        answers.add(OTHERS.get(1), MemberLog.newBuilder(OTHERS.get(1)).build());

        assertThat(answers.decide(false).kind()).isEqualTo(Kind.WAITING);
    }

    @Test
    void aMemberThatCannotTellIfTheNodeHasLostItsLogIsNotTrustedByANodeThatCanJoin() {
        for (boolean joins : new boolean[] {false, true}) {
            Bootstrap answers = bootstrap(joins);
            answers.add(
                    OTHERS.get(0),
                    MemberLog.newBuilder(OTHERS.get(0))
                            .hasEntries(true)
                            .members(Set.of(SELF, OTHERS.get(0)))
                            .hasLeader(true)
                            .build());

            assertThat(answers.decide(true).kind()).isEqualTo(joins ? Kind.WAITING : Kind.VOTING);
        }
    }

    @Test
    void aNodeThatHasTimedOutWaitsAgainWhenAMemberWithTheGroupAppears() {
        Bootstrap bootstrap = bootstrap(false);
        assertThat(bootstrap.decide(true).kind()).isEqualTo(Kind.VOTING);

        assertThat(after(bootstrap, Said.BEGUN_AND_CUT_OFF)).isEqualTo(Kind.WAITING);
    }

    @Test
    void aNodeThatHadALogNeedsEveryMembersResponseAndIsLostWithoutASession() {
        Bootstrap bootstrap = new Bootstrap(SELF, ALL, false, false, HISTORY);

        assertThat(after(bootstrap, Said.EMPTY)).isEqualTo(Kind.WAITING);
        assertThat(after(bootstrap, Said.BEGUN_WITH_NEW_MEMBER)).isEqualTo(Kind.LOST);
    }

    /** The first leader has written its configuration, and needs this node to commit it. */
    @Test
    void aLogWithoutASessionIsNoGroupYet() {
        Bootstrap bootstrap = bootstrap(false);
        bootstrap.add(
                OTHERS.get(0),
                MemberLog.newBuilder(OTHERS.get(0))
                        .hasEntries(true)
                        .history("")
                        .members(Set.copyOf(ALL))
                        .hasRequester(true)
                        .build());

        assertThat(bootstrap.decide(true).kind()).isEqualTo(Kind.VOTING);
    }

    @Test
    void aNodeWithoutAListIsAddedOnlyByAGroupThatLacksIt() {
        assertThat(after(new Bootstrap(SELF, List.of(), true, false, null), Said.BEGUN_WITHOUT_NODE))
                .isEqualTo(Kind.ABSENT);
        assertThat(after(new Bootstrap(SELF, List.of(), true, false, null), Said.BEGUN_WITH_NEW_MEMBER))
                .isEqualTo(Kind.LOST);
    }

    @Test
    void everySentenceNamesTheWayOut() {
        Set<Kind> seen = new HashSet<>();
        for (Said said : Said.values()) {
            Bootstrap answers = bootstrap(false);
            answers.add(OTHERS.get(0), said.by(OTHERS.get(0)));
            Standing decision = answers.decide(false);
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
