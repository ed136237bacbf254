package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FilePath;
import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import io.filereplication.plugin.MemberChangeException.Kind;
import io.filereplication.testing.FreePorts;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.Stream;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.SetConfigurationRequest;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.util.TimeDuration;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/**
 * An operator changes only the members of the application's group. No peer has a data stream address, as after
 * {@code ratis sh peer add}.
 */
@Timeout(300)
@Tag("long")
class FollowingClusterTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(90);

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(TIMEOUT);

    private final Path directory = cluster.directory();
    private final RaftGroupId id = cluster.id();
    private final Server n1 = new Server("n1");
    private final Server n2 = new Server("n2");
    private final Server n3 = new Server("n3");
    private boolean follows = true;
    /** The addresses that take precedence over those in the configuration. */
    private List<RaftPeer> addresses = List.of();

    private final class Server {
        final EmbeddedMember member;
        final RaftPeer peer;
        FileReplicationServer server;

        Server(String name) {
            member = cluster.member(name);
            peer = RaftPeer.newBuilder()
                    .setId(name)
                    .setAddress(member.peer().getAddress())
                    .build();
        }

        RaftPeer listener() {
            return RaftPeer.newBuilder(peer)
                    .setStartupRole(RaftPeerRole.LISTENER)
                    .build();
        }

        /** Each start has another data port. */
        void start(RaftPeer... peers) throws Exception {
            FileReplicationServer.Builder builder = member.builder(RaftGroup.valueOf(id, peers))
                    .setProperties(properties())
                    .setStateMachine(new BaseStateMachine())
                    .setFiles(member.data(), FreePorts.next())
                    .configureGroups(settings -> settings.withAddresses(addresses));
            server = cluster.start(follows ? builder : builder.followMembers(false));
        }

        void startWithoutPlugin(RaftPeer... peers) throws IOException {
            cluster.start(member.ratisBuilder(properties(), new Parameters(), any -> new BaseStateMachine())
                    .setGroup(RaftGroup.valueOf(id, peers)));
        }

        private RaftProperties properties() {
            RaftProperties properties = member.plainProperties();
            RaftServerConfigKeys.Rpc.setTimeoutMin(properties, TimeDuration.valueOf(1, TimeUnit.SECONDS));
            RaftServerConfigKeys.Rpc.setTimeoutMax(properties, TimeDuration.valueOf(2, TimeUnit.SECONDS));
            RaftServerConfigKeys.Rpc.setSlownessTimeout(properties, TimeDuration.valueOf(100, TimeUnit.MILLISECONDS));
            RaftServerConfigKeys.LeaderElection.setMemberMajorityAdd(properties, true);
            return properties;
        }

        void stop() {
            cluster.stop(member);
        }

        ReplicatedGroup group() {
            return server.group(id);
        }

        void put(String path) throws Exception {
            cluster.put(server, path);
        }

        boolean setVotersIfLeader(List<RaftPeer> voters) throws IOException {
            return server.server()
                    .setConfiguration(new SetConfigurationRequest(ClientId.randomId(), peer.getId(), id, 0, voters))
                    .isSuccess();
        }

        void awaitFile(String path) {
            cluster.awaitFile(member, path);
        }

        Optional<Problem> problem(Code code) {
            return group().members().here().problemDetails().stream()
                    .filter(problem -> problem.code() == code)
                    .findAny();
        }

        Problem awaitProblem(Code code, String words) {
            return await().atMost(TIMEOUT)
                    .until(
                            () -> problem(code)
                                    .filter(problem -> problem.sentence().contains(words)),
                            Optional::isPresent)
                    .orElseThrow();
        }

        void awaitMembers(List<RaftPeer> voters, List<RaftPeer> listeners) {
            await().atMost(TIMEOUT).untilAsserted(() -> {
                assertThat(group().peers(RaftPeerRole.FOLLOWER)).hasSameElementsAs(voters);
                assertThat(group().peers(RaftPeerRole.LISTENER)).containsExactlyElementsOf(listeners);
                assertThat(problem(Code.MEMBERS_DIFFER)).isEmpty();
            });
        }
    }

    private void setVoters(Server... voters) throws IOException {
        setMembers(Stream.of(voters).map(each -> each.peer).toList(), List.of());
    }

    private void setMembers(List<RaftPeer> voters, List<RaftPeer> listeners) throws IOException {
        try (RaftClient client = cluster.newClient(n1.member, n2.member)) {
            assertThat(client.admin().setConfiguration(voters, listeners).isSuccess())
                    .isTrue();
        }
    }

    /** No new voter has the files, and none knows an old one. */
    @Test
    void theFilesFollowAGroupThatMovesInOneChange() throws Exception {
        n1.start(n1.peer);
        n1.put("a");
        n2.start();
        n3.start();

        setVoters(n2, n3);
        n1.group().awaitRemoved(n1.peer.getId(), TIMEOUT);
        n1.stop();

        n2.awaitFile("a");
        n3.put("b");
        n2.awaitFile("b");
        n3.awaitMembers(List.of(n2.peer, n3.peer), List.of());
        assertThatThrownBy(() -> n2.group().changeMembers().remove(n3.peer.getId(), TIMEOUT))
                .isInstanceOfSatisfying(
                        MemberChangeException.class, e -> assertThat(e.kind()).isEqualTo(Kind.INVALID))
                .hasMessageContaining("setConfiguration");
    }

    private Server startTwoAndFindFollower() throws Exception {
        n1.start(n1.peer, n2.peer);
        n2.start(n1.peer, n2.peer);
        n1.put("a");
        n2.put("b");
        return n1.group().parts().context.isLeader() ? n2 : n1;
    }

    @Test
    void aLeavingServerTakesNoSingleCopyWithIt() throws Exception {
        follows = false;
        Server leaving = startTwoAndFindFollower();
        Server staying = leaving == n1 ? n2 : n1;
        staying.group().pausePulling();
        putOneCopy(leaving, "before").get();

        assertThatThrownBy(() -> staying.group()
                        .changeMembers()
                        .whileWaiting(reason -> {
                            if (leaving.group().parts().files.removalNotice.isActive()) {
                                throw new CancellationException();
                            }
                        })
                        .remove(leaving.peer.getId(), TIMEOUT))
                .isInstanceOf(CancellationException.class);
        CompletableFuture<?> late = putOneCopy(leaving, "late");
        assertThatThrownBy(() -> late.get(1, TimeUnit.SECONDS)).isInstanceOf(TimeoutException.class);

        staying.group().resumePulling();
        late.get();
        staying.group().changeMembers().remove(leaving.peer.getId(), TIMEOUT);
        leaving.stop();
        staying.awaitFile("before");
        staying.awaitFile("late");
    }

    private CompletableFuture<?> putOneCopy(Server server, String path) throws Exception {
        try (FileChange change = server.group().files().change().copies(1)) {
            change.put(FilePath.of(path), Files.writeString(directory.resolve(path), path), Attributes.NONE);
            return change.commitAsync();
        }
    }

    @Test
    void aRemovedFollowerAsksForNoRestart() throws Exception {
        Server leaving = startTwoAndFindFollower();

        setVoters(leaving == n1 ? n2 : n1);

        leaving.awaitProblem(Code.REMOVED, "not a member any more");
        await().atMost(TIMEOUT)
                .until(() -> leaving.group().parts().raft.ratis.silence().toSeconds() > 10);
        leaving.awaitProblem(Code.REMOVED, "not a member any more");
        assertThat(leaving.problem(Code.RAFT_STOPPED)).isEmpty();
    }

    @Test
    void aClosedGroupIsNotReportedAsABlockedPort() throws Exception {
        Server closed = startTwoAndFindFollower();

        closed.server.server().getDivision(closed.group().id()).close();

        closed.awaitProblem(Code.RAFT_STOPPED, "restart this node");
        (closed == n1 ? n2 : n1).awaitProblem(Code.NO_LEADER, "No leader for");
        assertThat(closed.problem(Code.PORT_BLOCKED)).isEmpty();
    }

    @Test
    void aContradictingChangeIsRejectedWhileTheApplicationHasNoLeader() throws Exception {
        n1.start(n1.peer);
        n1.put("a");
        assertThatThrownBy(() -> n1.group().changeMembers().add(n2.peer, Duration.ZERO))
                .hasMessageContaining("setConfiguration");

        n1.server.server().getDivision(id).close();

        assertThatThrownBy(() -> n1.group().changeMembers().add(n2.peer, Duration.ZERO))
                .hasMessageContaining("setConfiguration");
    }

    /** Ratis stores no new address for an id, and uses the first one that it gets for all groups of the server. */
    @Test
    void aServerMovesUnderItsIdIfEveryMemberGetsTheAddress() throws Exception {
        n1.start(n1.peer, n2.peer);
        n2.start(n1.peer, n2.peer);
        n1.put("a");
        n2.put("b");
        cluster.stopAll();

        Server moved = new Server("n2");
        addresses = List.of(n1.peer, moved.peer);
        n1.start(n1.peer, moved.peer);
        moved.start(n1.peer, moved.peer);
        n1.put("c");
        moved.awaitFile("c");

        n3.start();
        List<RaftPeer> all = List.of(n1.peer, moved.peer, n3.peer);
        // Ratis's client would look for the leader at its stored address.
        await().atMost(TIMEOUT)
                .ignoreExceptions()
                .until(() -> n1.setVotersIfLeader(all) || moved.setVotersIfLeader(all));
        n3.awaitMembers(all, List.of());
        assertThat(n3.server.server().getDivision(n3.group().id()).getRaftConf().getCurrentPeers())
                .extracting(RaftPeer::getAddress)
                .contains(moved.peer.getAddress());
        n3.awaitFile("a");
    }

    @Test
    void withoutFollowingTheMembersNameTheServerThatMustStayAndBeginNoSecondGroup() throws Exception {
        follows = false;
        n1.start(n1.peer);
        n1.put("a");
        n2.start();

        setVoters(n2);

        assertThat(n1.awaitProblem(Code.MEMBERS_DIFFER, "Do not switch off n1").facts())
                .isEqualTo(Map.of("keep", "n1", "missing", "n2"));
        assertThat(n1.server.plugin().prometheusMetrics()).containsPattern("members_differ\\{.*} 1");
        assertThatThrownBy(() -> n1.group().awaitRemoved(n1.peer.getId(), Duration.ZERO))
                .hasMessageContaining("n1 must keep running");
        // The server remembers the files, although it has peers now.
        n2.stop();
        n2.start(n2.peer);
        n2.awaitProblem(Code.AWAITING_GROUP, "until this node is added");
        assertThat(n2.group().fullyCaughtUp()).isFalse();

        n1.group().changeMembers().add(n2.peer, TIMEOUT);
        n2.awaitProblem(Code.MEMBERS_DIFFER, "Do not switch off n1");
        n1.group().changeMembers().remove(n1.peer.getId(), TIMEOUT);
        n2.group().awaitRemoved(n1.peer.getId(), TIMEOUT);
        n2.awaitFile("a");
    }

    @Test
    void aNewServerNamesTheServerThatMustStayAlthoughTheFilesHaveNoLeader() throws Exception {
        n1.start(n1.peer);
        n1.put("a");
        try (RaftClient client = RaftClient.newBuilder()
                .setRaftGroup(RaftGroup.valueOf(n1.group().id(), n1.peer))
                .setProperties(new RaftProperties())
                .build()) {
            client.getLeaderElectionManagementApi(n1.peer.getId()).pause();
            client.admin().transferLeadership(null, n1.peer.getId(), TIMEOUT.toMillis());
        }
        n2.start();
        setVoters(n1, n2);
        n2.awaitProblem(Code.MEMBERS_DIFFER, "The file group lacks n2");

        setVoters(n2);
        assertThat(n2.awaitProblem(Code.MEMBERS_DIFFER, "Do not switch off n1").sentence())
                .contains("No leader of the file group");
        n1.stop();
        n2.stop();
        n2.start();

        n2.awaitProblem(Code.AWAITING_GROUP, "former members");
    }

    @Test
    void aServerThatStartedWithoutPeersBootstrapsWhenItIsAllowedTo() throws Exception {
        n1.startWithoutPlugin(n1.peer);
        n2.start();
        setVoters(n2);
        n2.awaitProblem(Code.AWAITING_GROUP, "allowBootstrap()");

        n2.group().allowBootstrap();

        n2.put("a");
    }

    /** An operator may give a new server the old members as its peers, and those may have the files. */
    @Test
    void aNewServerWhosePeersHaveLeftBeginsNoGroup() throws Exception {
        n1.startWithoutPlugin(n1.peer, n2.peer);
        n2.start(n1.peer, n2.peer);

        setVoters(n2);

        n2.awaitProblem(Code.AWAITING_GROUP, "with peers that have left");
    }

    @Test
    void noVoterGoesWhileAnotherHasNoPlugin() throws Exception {
        n1.start(n1.peer);
        n1.put("a");
        n2.startWithoutPlugin();
        n3.start();

        setVoters(n2, n3);

        n3.awaitFile("a");
        await().atMost(TIMEOUT)
                .until(() -> Stream.of(n1, n3)
                        .flatMap(each -> each.problem(Code.MEMBERS_DIFFER).stream())
                        .anyMatch(problem -> problem.sentence().contains("needs the plugin")
                                && problem.facts().equals(Map.of("keep", "n1", "missing", "n2"))));
        n2.stop();
        n2.start();
        n3.group().awaitRemoved(n1.peer.getId(), TIMEOUT);
        n2.awaitFile("a");
    }

    @Test
    void aServerStaysUntilItsSuccessorHasTheFiles() throws Exception {
        n1.start(n1.peer);
        n1.put("a");
        n2.start();
        n2.group().pausePulling();

        setVoters(n2);

        await().atMost(TIMEOUT)
                .until(() -> Stream.of(n1, n2)
                        .flatMap(each -> each.problem(Code.MEMBERS_DIFFER).stream())
                        .anyMatch(problem -> problem.sentence().contains("n1 is waiting for files")));
        n2.group().resumePulling();
        n1.group().awaitRemoved(n1.peer.getId(), TIMEOUT);
        assertThat(n2.member.data().resolve("files/a")).exists();
    }

    @Test
    void theFilesFollowListenersAndChangesOfRoles() throws Exception {
        n1.start(n1.peer);
        n1.put("a");
        n2.start(n2.listener());

        setMembers(List.of(n1.peer), List.of(n2.listener()));
        n1.awaitMembers(List.of(n1.peer), List.of(n2.peer));
        n2.awaitFile("a");

        setVoters(n1, n2);
        n1.awaitMembers(List.of(n1.peer, n2.peer), List.of());

        // The leader of the files becomes a listener, while the other server leads the application's group.
        Server leader = cluster.leader(n1.member, n2.member).equals(n1.member) ? n1 : n2;
        Server other = leader == n1 ? n2 : n1;
        try (RaftClient client = RaftClient.newBuilder()
                .setRaftGroup(RaftGroup.valueOf(id, n1.peer, n2.peer))
                .setProperties(new RaftProperties())
                .build()) {
            await().atMost(TIMEOUT)
                    .ignoreExceptions()
                    .until(() -> client.admin()
                            .transferLeadership(other.peer.getId(), 5_000)
                            .isSuccess());
        }
        setMembers(List.of(other.peer), List.of(leader.listener()));
        other.awaitMembers(List.of(other.peer), List.of(leader.peer));
        other.put("b");
        leader.awaitFile("b");
    }

    @Test
    void membersLearnTheNewDataPortOfAMemberThatRestarts() throws Exception {
        n1.start(n1.peer, n2.peer);
        n2.start(n1.peer, n2.peer);
        n1.put("a");

        n2.stop();
        n2.start(n1.peer, n2.peer);

        await().atMost(TIMEOUT).ignoreExceptionsInstanceOf(IOException.class).untilAsserted(() -> n1.put("b"));
        n2.awaitFile("b");
    }
}
