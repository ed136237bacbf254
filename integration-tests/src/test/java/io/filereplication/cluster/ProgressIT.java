package io.filereplication.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FilePath;
import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import io.filereplication.log.Closer;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.status.NodeStatus;
import java.lang.reflect.Field;
import java.lang.reflect.Proxy;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.UnaryOperator;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.LeaderElectionManagementRequest;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.statemachine.StateMachine;
import org.apache.ratis.util.TimeDuration;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Writes resume although a member or a connection that has stopped advancing still replies to heartbeats. */
@Tag("long")
class ProgressIT {
    @TempDir
    Path directory;

    private final Closer closer = new Closer("test");
    private TestCluster cluster;

    @BeforeEach
    void create() {
        cluster = closer.add(new TestCluster(directory, 3).holdingMajority());
    }

    @AfterEach
    void close() {
        closer.close();
    }

    /** Starts the members with a group that lists each of them as {@code listed} says. */
    private void start(UnaryOperator<RaftPeer> listed) throws Exception {
        RaftGroup group = RaftGroup.valueOf(
                cluster.id(),
                cluster.members().stream().map(Member::peer).map(listed).toList());
        for (Member member : cluster.members()) {
            member.start(group);
        }
        List.of(1, 2, 3).forEach(cluster::awaitCaughtUp);
    }

    /** A put that times out is repeated, because the machine may be busy. */
    private void put(Member member, String path) throws Exception {
        Path source = Files.writeString(directory.resolve(path), path);
        cluster.await(
                "a put on " + member,
                () -> member.node().files().put(FilePath.of(path), source, Attributes.NONE) != null);
    }

    private static NodeStatus status(Member member) {
        return member.node().group().members().here();
    }

    /** Makes the thread that writes the log wait before each flush, until the result is closed. */
    private static AutoCloseable hangLog(RaftServer.Division division) throws Exception {
        CompletableFuture<Void> repaired = new CompletableFuture<>();
        beforeEachFlush(division, repaired::join);
        return () -> repaired.complete(null);
    }

    /** Each flush of the member's log takes 1.5 s while {@code isSlow}. */
    private void throttleLog(Member member, BooleanSupplier isSlow) throws Exception {
        beforeEachFlush(member.division(cluster.id()), () -> {
            if (isSlow.getAsBoolean()) {
                new CompletableFuture<>()
                        .completeOnTimeout(null, 1_500, TimeUnit.MILLISECONDS)
                        .join();
            }
        });
    }

    private static void beforeEachFlush(RaftServer.Division division, Runnable delay) throws Exception {
        Field ofLog = division.getRaftLog().getClass().getDeclaredField("fileLogWorker");
        ofLog.setAccessible(true);
        Object worker = ofLog.get(division.getRaftLog());
        Field machine = worker.getClass().getDeclaredField("stateMachine");
        machine.setAccessible(true);
        machine.set(
                worker,
                Proxy.newProxyInstance(
                        StateMachine.class.getClassLoader(),
                        new Class<?>[] {StateMachine.class},
                        (proxy, method, arguments) -> {
                            delay.run();
                            return method.invoke(division.getStateMachine(), arguments);
                        }));
    }

    @Test
    void aSlowLeaderHandsOverOnlyOnceIfTheLoadFollowsTheLeader() throws Exception {
        start(peer -> peer);
        Member first = cluster.leader();
        for (Member member : cluster.members()) {
            throttleLog(member, () -> member.leads(cluster.id()));
        }

        cluster.await("the slow leader hands over", () -> {
            put(first, "before");
            return !first.leads(cluster.id());
        });

        assertLeaderStaysUnderLoad();
    }

    @Test
    void theLeaderOfThreeEquallySlowDisksStays() throws Exception {
        start(peer -> peer);
        for (Member member : cluster.members()) {
            throttleLog(member, () -> true);
        }

        assertLeaderStaysUnderLoad();
    }

    /** These puts take at least twice as long as a slow leader needs to hand over. */
    private void assertLeaderStaysUnderLoad() throws Exception {
        put(cluster.member(1), "first");
        long term = status(cluster.member(1)).term();
        for (int i = 0; i < 15; i++) {
            put(cluster.member(i % 3 + 1), "file" + i);
        }
        assertThat(status(cluster.member(1)).term()).isEqualTo(term);
    }

    @Test
    void aLeaderWhoseLogHangsGivesWayAlthoughItHasTheHighestPriority() throws Exception {
        start(peer -> RaftPeer.newBuilder(peer)
                .setPriority(peer.equals(cluster.peer(1)) ? 1 : 0)
                .build());
        Member sick = cluster.member(1);
        cluster.await("n1 leads", () -> sick.leads(cluster.id()));

        try (AutoCloseable hanging = hangLog(sick.division(cluster.id()))) {
            put(cluster.member(2), "during");

            cluster.await("n1 is not ready", () -> !sick.node().group().fullyCaughtUp());
            assertThat(status(sick).problemDetails()).extracting(Problem::code).contains(Code.DISK_FAILS);
            assertThat(status(sick).statistic("log_stalled_seconds")).isPositive();
            for (int healthy : List.of(2, 3)) {
                assertThat(status(cluster.member(healthy)).statistic("disk_failing"))
                        .isZero();
            }
        }

        cluster.await(
                "n1 leads again",
                () -> sick.leads(cluster.id()) && sick.node().group().fullyCaughtUp());
    }

    /** Starts the members with a proxy in front of each Raft port. */
    private List<FaultyProxy> startBehindProxies(int priorityOfFirst) throws Exception {
        List<FaultyProxy> firewall = new ArrayList<>();
        for (Member member : cluster.members()) {
            firewall.add(closer.add(new FaultyProxy(member.peer().getAddress(), false)));
        }
        List<RaftPeer> peers = cluster.members().stream().map(Member::peer).toList();
        start(peer -> RaftPeer.newBuilder(peer)
                .setAddress(firewall.get(peers.indexOf(peer)).address())
                .setPriority(peer.equals(peers.get(0)) ? priorityOfFirst : 0)
                .build());
        return firewall;
    }

    /** Starts a change whose log entry has about this size. */
    private static CompletableFuture<?> commitLargeEntry(Member member, int kilobytes) throws Exception {
        FileChange change = member.node().files().change();
        for (int i = 0; i < kilobytes; i++) {
            change.delete(FilePath.of(i + ("/" + "x".repeat(249)).repeat(4)));
        }
        return change.commitAsync();
    }

    private static List<String> withoutEntries(Member member) {
        return status(member).problemDetails().stream()
                .filter(problem -> problem.code() == Code.ENTRIES_BLOCKED)
                .map(problem -> problem.facts().get("to"))
                .toList();
    }

    @Test
    void aLeaderWhoseLargePacketsAreDroppedGivesWayAlthoughItHasTheHighestPriority() throws Exception {
        List<FaultyProxy> toFollowers = startBehindProxies(1).subList(1, 3);
        Member sick = cluster.member(1);
        cluster.await("n1 leads", () -> sick.leads(cluster.id()));

        toFollowers.forEach(port -> port.dropLargeRequests(true));
        var _ = commitLargeEntry(sick, 12);
        cluster.await("n1 names the followers", () -> withoutEntries(sick).equals(List.of("n2", "n3")));
        put(cluster.member(2), "second");
        put(cluster.member(3), "third");

        assertThat(sick.leads(cluster.id())).isFalse();
        cluster.await(
                "n2 reports it too", () -> withoutEntries(cluster.member(2)).contains("n2"));
        toFollowers.forEach(port -> port.dropLargeRequests(false));
        cluster.await(
                "n1 leads again",
                () -> sick.leads(cluster.id()) && withoutEntries(sick).isEmpty());
    }

    /** The large probe needs a connection of its own, so it never leaves the leader. */
    @Test
    void aLeaderGivesWayIfItsProbesHangInTheTlsHandshake() throws Exception {
        cluster.members().forEach(member -> member.customize(FileReplicationNode.Builder::tlsFromSecret));
        List<FaultyProxy> toFollowers = startBehindProxies(1).subList(1, 3);
        Member sick = cluster.member(1);
        cluster.await("n1 leads", () -> sick.leads(cluster.id()));

        for (FaultyProxy port : toFollowers) {
            port.stallNewConnections();
            port.dropLargeRequests(true);
        }
        var _ = commitLargeEntry(sick, 12);

        cluster.await("n1 names the followers", () -> withoutEntries(sick).equals(List.of("n2", "n3")));
        cluster.await("n1 gives way", () -> !sick.leads(cluster.id()));
    }

    @Test
    void aLeaderThatHasGivenWayDoesNotWinAgainIfTheElectionTakesLong() throws Exception {
        List<FaultyProxy> toFollowers = startBehindProxies(1).subList(1, 3);
        Member sick = cluster.member(1);
        cluster.await("n1 leads", () -> sick.leads(cluster.id()));
        for (Member follower : cluster.followers()) {
            follower.server()
                    .leaderElectionManagement(LeaderElectionManagementRequest.newPause(
                            ClientId.randomId(), follower.peer().getId(), cluster.id(), 0));
        }

        toFollowers.forEach(port -> port.dropLargeRequests(true));
        var _ = commitLargeEntry(sick, 12);

        // After 10 s without a leader, the followers are no longer ready.
        cluster.await(
                "n2 has had no leader for 20 s",
                () -> status(cluster.member(2)).problemDetails().stream()
                        .filter(problem -> problem.code() == Code.NO_LEADER)
                        .anyMatch(problem -> Integer.parseInt(problem.facts().getOrDefault("seconds", "0")) >= 20));
    }

    /** The restarted voter cannot become ready under this leader, but it votes. */
    @Test
    void aLeaderWhoseLargePacketsAreDroppedGivesWayAfterAVoterHasRestarted() throws Exception {
        List<FaultyProxy> toFollowers = startBehindProxies(1).subList(1, 3);
        Member sick = cluster.member(1);
        cluster.await("n1 leads", () -> sick.leads(cluster.id()));
        cluster.stop(3);

        toFollowers.get(0).dropLargeRequests(true);
        var _ = commitLargeEntry(sick, 12);
        cluster.await("the connection to n2 stalls", () -> toFollowers.get(0).touched() > 0);
        toFollowers.get(1).dropLargeRequests(true);
        cluster.member(3).start(sick.division(cluster.id()).getGroup());

        put(cluster.member(2), "second");
    }

    @Test
    void anEntryThatTakesLongOnASlowLinkCausesNoElection() throws Exception {
        RaftServerConfigKeys.Rpc.setTimeoutMin(cluster.properties, TimeDuration.valueOf(4, TimeUnit.SECONDS));
        RaftServerConfigKeys.Rpc.setTimeoutMax(cluster.properties, TimeDuration.valueOf(5, TimeUnit.SECONDS));
        List<FaultyProxy> links = startBehindProxies(0);
        Member leader = cluster.leader();
        long term = status(leader).term();

        // The entry takes 14 s, and exceeds gRPC's window.
        links.forEach(link -> link.limitRequests(250_000));
        commitLargeEntry(leader, 3_500).get(TestCluster.TIMEOUT.toSeconds(), TimeUnit.SECONDS);

        assertThat(status(leader).term()).isEqualTo(term);
    }

    /** Starts the members with n1 as their leader, and returns a proxy in front of the Raft port of n3. */
    private FaultyProxy startWithLinkToN3(int electionSeconds) throws Exception {
        RaftServerConfigKeys.Rpc.setFirstElectionTimeoutMin(
                cluster.properties, TimeDuration.valueOf(6, TimeUnit.SECONDS));
        RaftServerConfigKeys.Rpc.setFirstElectionTimeoutMax(
                cluster.properties, TimeDuration.valueOf(7, TimeUnit.SECONDS));
        RaftServerConfigKeys.Rpc.setTimeoutMin(
                cluster.properties, TimeDuration.valueOf(electionSeconds, TimeUnit.SECONDS));
        RaftServerConfigKeys.Rpc.setTimeoutMax(
                cluster.properties, TimeDuration.valueOf(electionSeconds + 1, TimeUnit.SECONDS));
        FaultyProxy link = closer.add(new FaultyProxy(cluster.peer(3).getAddress(), true));
        start(peer -> RaftPeer.newBuilder(peer)
                .setAddress(peer.equals(cluster.peer(3)) ? link.address() : peer.getAddress())
                .setPriority(peer.equals(cluster.peer(1)) ? 1 : 0)
                .build());
        Member leader = cluster.member(1);
        cluster.await("n1 leads", () -> leader.leads(cluster.id()));
        // The fix needs a second to reach a new leader.
        long ledNanos = System.nanoTime();
        cluster.await("n1 has led for 3 s", () -> System.nanoTime() - ledNanos > TimeUnit.SECONDS.toNanos(3));
        return link;
    }

    @Test
    void anEntryThatTakesLongerThanTheRequestTimeoutTravelsOnce() throws Exception {
        FaultyProxy link = startWithLinkToN3(6);
        Member leader = cluster.member(1);

        // The entry takes 8 s. A copy would arrive before the later entry.
        link.limitRequests(50_000);
        commitLargeEntry(leader, 400).get(TestCluster.TIMEOUT.toSeconds(), TimeUnit.SECONDS);
        long large = leader.logEnd(cluster.id());
        cluster.await("n3 has the entry", () -> cluster.member(3).logEnd(cluster.id()) >= large);
        put(leader, "later");
        long later = leader.logEnd(cluster.id());
        cluster.await("n3 has the later entry", () -> cluster.member(3).logEnd(cluster.id()) >= later);

        assertThat(link.heardFromClients().length).isBetween(400_000, 700_000);
    }

    @Test
    void anEntryThatFoundTheStreamFullDoesNotWaitForThreeElectionTimeouts() throws Exception {
        FaultyProxy link = startWithLinkToN3((int) TestCluster.TIMEOUT.toSeconds() / 3);
        Member leader = cluster.member(1);

        // The first entry takes 14 s, and exceeds gRPC's window. No entry follows the second one.
        link.limitRequests(250_000);
        commitLargeEntry(leader, 3_500).get(TestCluster.TIMEOUT.toSeconds(), TimeUnit.SECONDS);
        commitLargeEntry(leader, 1).get(TestCluster.TIMEOUT.toSeconds(), TimeUnit.SECONDS);

        long end = leader.logEnd(cluster.id());
        cluster.await("n3 has both entries", () -> cluster.member(3).logEnd(cluster.id()) >= end);
    }

    @Test
    void aListenersForgottenConnectionForHeartbeatsIsReplaced() throws Exception {
        start(peer -> peer);
        Member listener = cluster.add(Member::new);
        FaultyProxy firewall = closer.add(new FaultyProxy(listener.peer().getAddress(), false));
        RaftPeer listed = RaftPeer.newBuilder(listener.peer())
                .setAddress(firewall.address())
                .setStartupRole(RaftPeerRole.LISTENER)
                .build();
        listener.start(RaftGroup.valueOf(cluster.id(), cluster.peer(1), cluster.peer(2), cluster.peer(3), listed));
        cluster.leader().node().group().changeMembers().add(listed, TestCluster.TIMEOUT);
        cluster.awaitCaughtUp(4);

        // In an idle group, only heartbeats carry the members' addresses.
        firewall.forget(firewall.address());
        cluster.await("a connection stalls", () -> firewall.touched() > 0);
        long stalledNanos = System.nanoTime();

        // The second allows for a heartbeat that had just passed the proxy.
        cluster.await(
                "a later heartbeat arrives",
                () -> TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - stalledNanos) - 1_000
                        > listener.division(cluster.id())
                                .getInfo()
                                .getRoleInfoProto()
                                .getFollowerInfo()
                                .getLeaderInfo()
                                .getLastRpcElapsedTimeMs());
    }

    @Test
    void connectionsThatAFirewallHasForgottenAreReplaced() throws Exception {
        List<FaultyProxy> firewall = startBehindProxies(0);

        // Only the connections for log entries carry the path.
        firewall.forEach(port -> port.forget("after-idle-time"));
        put(cluster.leader(), "after-idle-time");
        assertThat(firewall.stream().mapToInt(FaultyProxy::touched).sum()).isGreaterThanOrEqualTo(2);

        // Now also those for heartbeats and votes.
        firewall.forEach(port -> port.forget(""));
        put(cluster.member(1), "after-restart-of-firewall");
    }
}
