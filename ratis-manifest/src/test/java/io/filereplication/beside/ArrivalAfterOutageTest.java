package io.filereplication.beside;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.ratis.protocol.RaftPeerId;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Searches {@link OutageScript}s, and repeats those that have found a fault. */
class ArrivalAfterOutageTest {
    @ParameterizedTest
    @ValueSource(
            strings = {
                "create1 put delete upgrade stall2 create2 restart snapshot join1",
                "create43 put joinWithPeers2 leave2 delete deleteFiles134 cut create43 joinWithPeers2 leave2"
                        + " joinWithPeers1 leave3 joinWithPeers2 healWithout3",
                "create24 put delete deleteFiles13 cut create2 join4 return join1 restart leaveWhileDown2 join2"
                        + " snapshot leaveWhileDown4 healWithout1",
                "create1 put join4 leave4 delete deleteFiles1 cut create1 join4 leave4 join4 restart join2 restart"
                        + " join3 return",
                "create34 put joinWithPeers2 delete deleteFiles13 cut create21 snapshot joinWithPeers4 leave4 leave1"
                        + " snapshot joinWithPeers4 return joinWithPeers3",
                "create12 put cut return leave2 delete deleteFiles1 create1 put cut join2 return",
                "create12 put cut return leave2 delete cut create13 join2 leave3 return",
                "create123 put delete upgrade deleteFiles23 cut create23 return join1",
                "create12 put delete upgrade deleteFiles2 stall2 create2 return join1",
                "create12 put join3 delete upgrade cut create14 leave4 return join3",
                "create12 put delete upgrade cut create23 leave2 join2 join1 leave3 leave1 return",
                "create3 put join2 join1 delete create1 put cut join3 snapshot return join2 leaveWhileDown2"
            })
    void deletingAGroupAndReusingItsIdKeepsTheOldFilesOut(String steps) {
        assertRecoversFrom(steps);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "create2 put cut joinSlowlyWithPeers4 leave2 joinSlowlyWithPeers3 snapshot restart",
                "create1 put joinWithPeers4 leave4 cut restart return joinWithPeers4 leave1 joinWithPeers1",
                "create12 put leave2 heal deleteFiles2 cut stall2 join2 leave1 upgrade joinSlowlyWithPeers1",
                "create123 put leave2 leave3 heal cut join2 join3 leaveWhileDown1 joinSlowlyWithPeers1",
                "create1 put cut stall1 joinWithPeers2 joinWithPeers3 leave1 healWithout1",
                "create1 put cut stall1 join2 leave1 upgrade snapshot joinWithPeers1",
                "create23 put join1 delete create2 cut joinWithPeers1 snapshot joinWithPeers3 leave2 return",
                "create2 put join4 join1 delete cut create14 restart snapshot snapshot joinWithPeers2"
                        + " leaveWhileDown1 joinWithPeers1",
                "create123 put leave2 join2 delete cut create13 joinWithPeers4 leave4 snapshot joinWithPeers2"
                        + " leaveWhileDown3"
            })
    void joiningWithAllPeersLeavesTheGroupExactlyItsOwnFiles(String steps) {
        assertRecoversFrom(steps);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "create1 put join2 leave2 cut join4 return snapshot join2 leave1 join1 snapshot restart",
                "create2 put cut join1 return leave1 join4 join3 leaveWhileDown2 join2 leave3",
                "create13 put cut return leave1 snapshot join1 restart",
                "create3 put join4 cut upgrade return snapshot leave4 snapshot join4 join1 leaveWhileDown3 snapshot"
                        + " restart join2 healWithout1",
                "create12 put cut return join4 leave4 snapshot join4 leaveWhileDown1 join1",
                "create2 put cut restart join3 restart return join1 leaveWhileDown3 snapshot join3 leave3"
            })
    void addingTheGroupAgainAndThenRemovingAndAddingAVoterKeepsTheFiles(String steps) {
        assertRecoversFrom(steps);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "create1 put cut stall1 join2 join3 leaveWhileDown1 snapshot join1",
                "create1 put cut stall1 join2 join3 leaveWhileDown1 return join1",
                "create21 put join4 delete upgrade deleteFiles create3 put cut join1 leave1 restart join1 join4"
                        + " leave1 join2 leaveWhileDown3 return join3 healWithout2",
                "create4 put join3 cut join1 delete deleteFiles2 create4 put cut join1 join3 leaveWhileDown4 join2"
                        + " snapshot return snapshot join4 healWithout4",
                "create1 put cut stall1 join2 leave1 snapshot upgrade join1",
                "create1 put cut stall1 join2 join3 leaveWhileDown1 abortJoin1",
                "create23 put cut return join1 leaveWhileDown3 abortJoin3",
                "create41 put cut return leave4 join2 join3 return leaveWhileDown1 leave2 abortJoin1",
                "create12 put leave2 joinSlowlyWithPeers3 cut leave1 joinSlowlyWithPeers1 return leave3"
                        + " joinSlowlyWithPeers2 joinSlowlyWithPeers4 leaveWhileDown1 return joinSlowlyWithPeers1"
                        + " healWithout4",
                "create4 put delete create1 put cut stall1 join2 join3 leaveWhileDown1 snapshot join1 join4"
                        + " leaveButKeepGroup4",
                "create1 put cut stall1 join4 leave1 join2 leave4 snapshot upgrade join1 leave2"
            })
    void removingAServerThatIsDownOrSlowAndAddingItAgainKeepsItsOnlyCopy(String steps) {
        assertRecoversFrom(steps);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "create1 put join2 delete create32 put cut leave2 join2 join1 leaveWhileDown3 snapshot restart",
                "create32 put join4 delete deleteFiles124 cut create42 join3 join1 leaveWhileDown4 snapshot"
                        + " join4 restart leave4"
            })
    void reusingAnIdAndThenMovingTakingASnapshotAndRestartingKeepsTheRightFiles(String steps) {
        assertRecoversFrom(steps);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "create2 put join4 leave2 cut join2 leave4 join1 return snapshot leave2 snapshot",
                "create1 put joinWithPeers4 joinWithPeers2 cut upgrade restart snapshot leaveWhileDown2 leave4"
                        + " joinWithPeers2 leave1 joinWithPeers3 snapshot return leave2 healWithout3",
                "create42 put cut leave2 snapshot join3 leave4 join2 snapshot join1 leaveWhileDown3 snapshot join3"
            })
    void movingBackAndForthWithSnapshotsKeepsTheFiles(String steps) {
        assertRecoversFrom(steps);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "create12 put stall2 return leaveButKeepGroup2",
                "create12 put stall2 return leaveButKeepGroup2 restart",
                "create12 put stall2 return leaveButKeepGroup2 join3 leave1",
                "create12 put upgrade stall2 return leaveButKeepGroup2",
                "create1 put stall1 return join2 leaveButKeepGroup1"
            })
    void addingTheGroupAgainAndRemovingAVoterAtOnceKeepsTheFiles(String steps) {
        assertRecoversFrom(steps);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "create23 put delete deleteFiles2 cut create23 return",
                "create23 put delete deleteFiles2 cut create23 return restart return",
                "create23 put delete deleteFiles2 cut create23 join1 return",
                "create123 put delete deleteFiles12 cut create123 return healWithout2",
                "create23 put delete deleteFiles2 cut create23 leave2 return",
                "create2 put cut joinWithPeers4 return return",
                "create32 put leave3 join3 delete deleteFiles2 cut create4 join1 return leave1 join2 return return"
                        + " join1 leaveWhileDown4 return leave2 healWithout3",
                "create23 put cut return join1 return"
            })
    void addingTheGroupTwiceDuringAnOutageLeavesItExactlyItsOwnFiles(String steps) {
        assertRecoversFrom(steps);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "create1 put cut stall1 join2 join3 leaveWhileDown1 abortJoinWithPeers1",
                "create3 put cut joinSlowlyWithPeers1 leave1 return joinSlowlyWithPeers1 return"
                        + " joinSlowlyWithPeers4 leave3 abortJoinWithPeers3",
                "create4 put cut upgrade snapshot joinWithPeers1 snapshot return leave4 snapshot"
                        + " joinWithPeers3 abortJoinWithPeers4 healWithout1",
                "create432 put leaveWhileDown2 cut upgrade return leave3 joinWithPeers1 abortJoinWithPeers3"
                        + " restart healWithout2",
                "create2 put joinSlowlyWithPeers1 leave1 cut abortJoinWithPeers3 joinSlowlyWithPeers3"
                        + " joinSlowlyWithPeers1 snapshot leaveWhileDown2 abortJoinWithPeers2 leave3"
                        + " joinSlowlyWithPeers4",
                "create32 put leave2 joinWithPeers2 cut upgrade return leave2 abortJoinWithPeers2",
                "create214 put cut leave4 return leave2 joinSlowlyWithPeers4 leave4 abortJoinWithPeers2"
                        + " joinSlowlyWithPeers3",
                "create4 put abortJoinWithPeers2 joinSlowlyWithPeers2 cut snapshot return"
                        + " joinSlowlyWithPeers3 leaveWhileDown2 leave3 snapshot abortJoinWithPeers2"
            })
    void abortingTheJoinOfAFormerMemberWithAllPeersKeepsTheFiles(String steps) {
        assertRecoversFrom(steps);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "create214 put leaveWhileDown1 joinSlowlyWithPeers1 delete deleteFiles create2 put cut"
                        + " snapshot snapshot joinSlowlyWithPeers4 leave2 return joinSlowlyWithPeers2 leave2"
                        + " healWithout2",
                "create312 put leave3 delete upgrade deleteFiles12 create1 put cut join3 leave1 return"
                        + " join1 snapshot leave1 restart healWithout1",
                "create3 put join2 leave3 delete upgrade deleteFiles2 create4 put cut join3 snapshot leave4"
                        + " restart return join4 leave4 restart join1 leave1 healWithout3"
            })
    void removingTheSameServerFromTwoGroupsWithOneIdKeepsTheirFilesApart(String steps) {
        assertRecoversFrom(steps);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "create1 put join4 cut leave1 return join2 join1 leaveWhileDown4 return join4 join3"
                        + " leaveWhileDown4",
                "create42 put delete upgrade deleteFiles12 create3 put cut join2 restart join4 return"
                        + " leaveWhileDown3 restart snapshot join3 restart join1",
                "create13 put leave1 cut restart joinWithPeers4 delete deleteFiles create2 put cut"
                        + " joinWithPeers3 joinWithPeers1 leaveWhileDown2 leave3 snapshot joinWithPeers2 return",
                "create13 put cut joinWithPeers2 joinWithPeers4 leaveWhileDown3 snapshot joinWithPeers3"
                        + " leave4 leaveWhileDown1 return joinWithPeers1 return healWithout3"
            })
    void removingAServerThatIsDownAndAddingTheGroupAgainKeepsTheFiles(String steps) {
        assertRecoversFrom(steps);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "create43 put join2 join1 delete deleteFiles create2 put cut snapshot join3 return join4"
                        + " leave2 leave3 join3 leave3 snapshot restart",
                "create43 put leave3 cut snapshot restart joinSlowlyWithPeers3 leave4 joinSlowlyWithPeers1"
                        + " snapshot return leave3 joinSlowlyWithPeers2 return healWithout1"
            })
    void addingTheGroupAgainAndMovingItDuringTheSameOutageKeepsTheFiles(String steps) {
        assertRecoversFrom(steps);
    }

    @ParameterizedTest
    @ValueSource(strings = {"return join3 leave2 return", "return return join3 leave2"})
    void addingTheGroupTwiceAndLosingAVoterMakesTheFilesWaitUntilAllowBootstrap(String steps) {
        OutageScript script = new OutageScript();
        script.run("create1 put cut stall2 join2 " + steps + " stop2 heal");
        assertThat(script.reasonToWait(script.n1)).contains("n2", "allowBootstrap()");

        script.n1.owner.allowBootstrap(FakeCluster.ID);

        script.assertRecovers();
    }

    @ParameterizedTest
    @ValueSource(strings = {"create123 return", "create123 return leave1", "create123 return leave2", "create123"})
    void reusingAnIdAndCallingAllowBootstrapDuringAnOutageKeepsTheOldFilesOut(String steps) {
        OutageScript script = new OutageScript();
        script.run("create123 put delete deleteFiles23 cut " + steps);

        script.n1.owner.allowBootstrap(FakeCluster.ID);
        script.cluster.time.pass(Duration.ofSeconds(30));

        script.assertRecovers();
    }

    @Test
    void movingTwiceAndLosingTheSecondServerReportsHowToReachTheFiles() {
        OutageScript script = new OutageScript();
        script.run("create1 put cut join2 leave1 return join3 leave2 stop2 heal");

        script.n3.owner.onInvited(FakeCluster.ID);

        script.await(() -> script.reasonToWait(script.n3).contains("followMembers(false)"));
        assertThat(script.n3.filesLog).isNull();
        script.n2.start();
        script.assertRecovers();
    }

    @Test
    void reusingAnIdAndAddingTheGroupAgainAroundARestartKeepsTheNewFiles() {
        assertRecoversFrom("create4 put joinWithPeers2 cut leave4 delete deleteFiles create4 put cut return"
                + " joinWithPeers2 snapshot restart return leave2");
    }

    @Test
    void removingAndAddingServersFasterThanTheyGetTheLogKeepsTheFiles() {
        assertRecoversFrom("create3 put join4 leave3 cut join3 leave3 return join3 join1 join2 leave3"
                + " leaveWhileDown4 join4 join3");
    }

    private static void assertRecoversFrom(String steps) {
        OutageScript script = new OutageScript();
        script.run(steps);
        script.assertRecovers();
    }

    @Test
    @Tag("long")
    void theGroupRecoversInManySeeds() {
        long first = Long.getLong("beside.first", 1);
        for (long seed = first; seed < first + Integer.getInteger("beside.seeds", 500); seed++) {
            RandomProgram program = new RandomProgram(seed);
            assertThatCode(program::run).as("seed %d: %s", seed, program.script).doesNotThrowAnyException();
        }
    }

    /** Takes up to ten steps during an outage, half of the time after an earlier group has had the same id. */
    static final class RandomProgram {
        final OutageScript script = new OutageScript();
        private final List<FakeServer> servers = script.cluster.servers.subList(0, 4);
        private final SplittableRandom random;
        private final String join;

        RandomProgram(long seed) {
            random = new SplittableRandom(seed);
            join = oneOf(List.of("join", "join", "joinWithPeers", "joinSlowlyWithPeers"));
        }

        void run() {
            take("create", someServers());
            script.run("put");
            for (int steps = random.nextInt(3); steps > 0; steps--) {
                changeMembers();
            }
            if (random.nextBoolean()) {
                useIdAgain();
            } else {
                script.run(random.nextInt(3) == 0 ? "cut upgrade" : "cut");
            }
            takeSteps(3 + random.nextInt(8));
            if (random.nextBoolean()) {
                take("healWithout", List.of(oneOf(servers)));
            }
            script.assertRecovers();
        }

        private void takeSteps(int count) {
            for (int step = 0; step < count; step++) {
                if (random.nextInt(3) == 0) {
                    script.run(oneOf(List.of("snapshot", "snapshot", "return", "restart")));
                } else {
                    changeMembers();
                }
            }
        }

        private void useIdAgain() {
            boolean hasOutage = random.nextInt(3) == 0;
            if (hasOutage) {
                script.run(random.nextBoolean() ? "cut return" : "cut");
                takeSteps(random.nextInt(3));
            }
            script.run(!hasOutage && random.nextBoolean() ? "delete upgrade" : "delete");
            List<FakeServer> founders = someServers();
            Set<RaftPeerId> ids =
                    founders.stream().map(server -> server.peer.getId()).collect(Collectors.toSet());
            // The files would return on their last members.
            take(
                    "deleteFiles",
                    servers.stream()
                            .filter(server -> random.nextInt(3) == 0
                                    || (founders.contains(server)
                                            && server.stored.trail().endsWith(ids)))
                            .toList());
            boolean getsFile = random.nextBoolean();
            script.run(getsFile ? "create" + numbersOf(founders) + " put cut" : "cut create" + numbersOf(founders));
        }

        private void changeMembers() {
            List<FakeServer> members = List.of(script.members());
            List<FakeServer> candidates = new ArrayList<>(servers);
            candidates.removeIf(server -> members.equals(List.of(server)));
            FakeServer server = oneOf(candidates);
            String leave = members.size() > 2 && random.nextBoolean() ? "leaveWhileDown" : "leave";
            String abort = join.equals("join") ? "abortJoin" : "abortJoinWithPeers";
            String arrive = random.nextInt(5) == 0 ? abort : join;
            take(members.contains(server) ? leave : arrive, List.of(server));
        }

        private void take(String verb, List<FakeServer> objects) {
            script.run(verb + numbersOf(objects));
        }

        private String numbersOf(List<FakeServer> objects) {
            return objects.stream()
                    .map(server -> Integer.toString(servers.indexOf(server) + 1))
                    .collect(Collectors.joining());
        }

        private List<FakeServer> someServers() {
            return Stream.generate(() -> oneOf(servers))
                    .limit(1 + random.nextInt(3))
                    .distinct()
                    .toList();
        }

        private <T> T oneOf(List<T> items) {
            return items.get(random.nextInt(items.size()));
        }
    }
}
