package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.NodeId;
import io.filereplication.ids.MemberName;
import io.filereplication.log.NodeLog;
import io.filereplication.membership.GroupMembers;
import io.filereplication.membership.JoinHandler;
import io.filereplication.status.JoinReply;
import io.filereplication.status.JoinRequest;
import io.filereplication.time.ManualScheduler;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.RaftPeer;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Nodes that request to join the group of n1, n2 and n3, also at the address of one of them. */
final class JoinHandlerTest {
    private final ManualScheduler time = new ManualScheduler();
    private final MemberChangeTest.FakeGroup group = new MemberChangeTest.FakeGroup();
    private boolean provesTheSecret = true;
    private boolean othersReply;
    private final JoinHandler admission =
            new JoinHandler(new Group(), JoinHandler.GONE, time, NodeLog.of(NodeId.of("n1"), null, time));

    private final class Group implements JoinHandler.Group {
        @Override
        public List<RaftPeer> members() {
            return group.members.all();
        }

        @Override
        public List<RaftPeer> named(MemberName name) {
            return group.named(name);
        }

        @Override
        public Optional<String> runningAt(RaftPeer member) {
            return othersReply ? Optional.of(member.getAddress()) : Optional.empty();
        }

        @Override
        public void prove(JoinRequest request) throws IOException {
            if (!provesTheSecret) {
                throw new IOException(request.peer().getId() + " has another secret");
            }
        }

        @Override
        public List<RaftPeer> addInPlace(
                RaftPeer joining,
                List<RaftPeer> replaced,
                Supplier<Optional<String>> returned,
                Duration timeout,
                Consumer<String> waiting)
                throws IOException, InterruptedException {
            return new MemberChange(group, time).whileWaiting(waiting).addInPlace(joining, replaced, returned, timeout);
        }
    }

    private static RaftPeer peer(String id, String host) {
        return RaftPeer.newBuilder()
                .setId(id)
                .setAddress(host + ":6001")
                .setDataStreamAddress(host + ":6002")
                .build();
    }

    @BeforeEach
    void begin() {
        group.members = new GroupMembers(
                Stream.of("n1", "n2", "n3").map(id -> peer(id, id)).toList(), List.of());
    }

    private List<String> voters() {
        return group.members.voters().stream()
                .map(voter -> voter.getId().toString())
                .toList();
    }

    private JoinReply handle(RaftPeer joining) {
        return handle(new JoinRequest(joining, null));
    }

    private JoinReply handle(JoinRequest request) {
        admission.handle(request);
        time.runAll();
        return admission.handle(request);
    }

    private static JoinRequest asN3(String id, String host) {
        return new JoinRequest(peer(id, host), new MemberName("n3"));
    }

    @Test
    void aNodeAtAnotherAddressReplacesTheSilentMemberOfItsName() {
        handle(asN3("n3-k4xwz", "second"));
        assertThat(voters()).containsExactly("n1", "n2", "n3-k4xwz");

        handle(asN3("n3-7bqtd", "third"));
        assertThat(voters()).containsExactly("n1", "n2", "n3-7bqtd");
    }

    @Test
    void aMemberThatRepliesInTheLastSecondKeepsItsPlace() {
        time.schedule(JoinHandler.GONE.minusMillis(1), () -> othersReply = true);

        assertThat(handle(asN3("n3-k4xwz", "second")).state())
                .contains("n3 has the same name, and still runs at n3:6001");
        assertThat(voters()).containsExactly("n1", "n2", "n3");
    }

    @Test
    void aMemberThatReturnsWhileItsReplacementWaitsForFilesKeepsItsPlace() {
        group.lacking.put(NodeId.of("n2"), 0L);
        time.schedule(JoinHandler.GONE.plusSeconds(5), () -> othersReply = true);
        time.schedule(JoinHandler.GONE.plusSeconds(10), () -> othersReply = false);
        time.schedule(JoinHandler.GONE.plusSeconds(15), group.lacking::clear);

        assertThat(handle(asN3("n3-k4xwz", "second")).state())
                .contains("n3 has the same name, and still runs at n3:6001");
        assertThat(voters()).containsExactly("n1", "n2", "n3");
    }

    @Test
    void aMemberThatReturnsDuringTheLastCheckKeepsItsPlace() {
        group.stopped.put(NodeId.of("n1"), 0L);
        group.stopped.put(NodeId.of("n2"), 0L);
        time.schedule(JoinHandler.GONE.plusSeconds(2), () -> {
            othersReply = true;
            group.stopped.clear();
        });

        assertThat(handle(asN3("n3-k4xwz", "second")).state()).contains("n3 has the same name");
        assertThat(voters()).containsExactly("n1", "n2", "n3");
    }

    @Test
    void aRemovedMachineThatJoinsAgainEvictsNobody() {
        handle(asN3("n3-k4xwz", "second"));

        handle(peer("n3", "n3"));

        assertThat(voters()).containsExactly("n1", "n2", "n3-k4xwz", "n3");
    }

    @Test
    void aNodeThatProvesTheSecretBecomesAMember() {
        assertThat(handle(peer("n4", "n4")))
                .as("no failure to warn about")
                .isEqualTo(new JoinReply("it is a member", true));

        assertThat(voters()).containsExactly("n1", "n2", "n3", "n4");
    }

    @Test
    void aNodeWithAnotherSecretGetsTheReasonAndCanRetry() {
        provesTheSecret = false;
        assertThat(handle(peer("n4", "n4"))).isEqualTo(new JoinReply("n4 has another secret", false));
        assertThat(voters()).hasSize(3);

        provesTheSecret = true;
        handle(peer("n4", "n4"));
        assertThat(voters()).hasSize(4);
    }

    /** With both, a majority would be three of four, and the lost member does not count. */
    @Test
    void aNodeTakesThePlaceOfTheMemberThatHadItsAddressInOneStep() {
        handle(peer("n3-new", "n3"));

        assertThat(voters()).containsExactly("n1", "n2", "n3-new");
        assertThat(group.done)
                .as("files are waited for before the change")
                .containsExactly("end of round", "voters [n1, n2, n3-new]");

        handle(peer("n3-newer", "n3"));
        assertThat(voters()).as("lost again").containsExactly("n1", "n2", "n3-newer");
    }

    @Test
    void aMemberKeepsItsPlaceForAWhileAndIfItComesBack() {
        admission.handle(new JoinRequest(peer("n3-new", "n3"), null));
        time.schedule(JoinHandler.GONE.minusMillis(1), () -> {
            assertThat(voters()).containsExactly("n1", "n2", "n3");
            assertThat(admission
                            .handle(new JoinRequest(peer("n3-new", "n3"), null))
                            .state())
                    .contains("replaces [n3]");
            group.responds = false;
        });
        time.runAll();

        assertThat(admission.handle(new JoinRequest(peer("n3-new", "n3"), null)).state())
                .contains("n3-new does not answer");
        assertThat(voters()).containsExactly("n1", "n2", "n3");
    }

    @Test
    void aMemberIsNotReplacedWhileTheOthersLackItsFiles() {
        group.lacking.put(NodeId.of("n2"), 0L);
        assertThat(handle(peer("n3-new", "n3")).state()).contains("every file must be on 2 of the remaining voters");
        assertThat(voters()).containsExactly("n1", "n2", "n3");

        group.lacking.clear();
        handle(peer("n3-new", "n3"));
        assertThat(voters()).containsExactly("n1", "n2", "n3-new");
    }

    @Test
    void aMemberIsNotReplacedWithoutAQuorumOfTheNewVoters() {
        group.stopped.put(NodeId.of("n1"), 0L);
        group.stopped.put(NodeId.of("n2"), 0L);

        assertThat(handle(peer("n3-new", "n3")).state()).contains("the group would stop");
        assertThat(voters()).containsExactly("n1", "n2", "n3");
    }

    @Test
    void aMemberIsReplacedIfOneCopyOfAFilteredFileRemains() {
        group.filtered.add(NodeId.of("n2"));

        handle(peer("n3-new", "n3"));

        assertThat(voters()).containsExactly("n1", "n2", "n3-new");
    }

    @Test
    void aMemberIsReplacedAtItsAddressAlthoughItsLostDiskHadTheOnlyCopy() {
        group.filtered.addAll(List.of(NodeId.of("n1"), NodeId.of("n2")));

        handle(peer("n3-new", "n3"));

        assertThat(voters()).containsExactly("n1", "n2", "n3-new");
    }

    @Test
    void aListenerTakesThePlaceOfTheListenerThatHadItsAddress() {
        for (String id : List.of("l1", "l1-new")) {
            handle(RaftPeer.newBuilder(peer(id, "l1"))
                    .setStartupRole(RaftPeerRole.LISTENER)
                    .build());
            assertThat(group.members.listeners()).containsExactly(peer(id, "l1"));
        }
        assertThat(voters()).containsExactly("n1", "n2", "n3");
    }

    @Test
    void aNodeWithoutAGroupSaysThatOnlyVotersBeginOne() {
        group.members = new GroupMembers(List.of(), List.of());

        assertThat(handle(peer("n4", "n4")).state()).contains("Only voters can bootstrap a group");
    }

    @Test
    void aSecondNodeWaitsForTheFirst() {
        admission.handle(new JoinRequest(peer("n4", "n4"), null));

        assertThat(admission.handle(new JoinRequest(peer("n5", "n5"), null)))
                .isEqualTo(new JoinReply("it adds n4 first", true));

        time.runAll();
        handle(peer("n5", "n5"));
        assertThat(voters()).containsExactly("n1", "n2", "n3", "n4", "n5");
    }
}
