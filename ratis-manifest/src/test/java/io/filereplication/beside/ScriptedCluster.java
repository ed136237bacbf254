package io.filereplication.beside;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.membership.GroupMembers;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.apache.ratis.protocol.RaftPeerId;

/** A {@link FakeCluster} without random faults, and the steps of a program that waits for each of its calls. */
abstract class ScriptedCluster {
    /** In virtual time. */
    static final Duration TIMEOUT = Duration.ofMinutes(1);

    /** The owners of these servers take no step, as if they were slow. Their Raft groups keep running. */
    final Set<RaftPeerId> stalled = new HashSet<>();

    final FakeCluster cluster = new FakeCluster(
            new SplittableRandom(1),
            facts -> stalled.contains(facts.self()) ? new Step.Wait(Step.Pace.NEVER) : NextStep.of(facts));
    final FakeServer n1 = cluster.servers.get(0);
    final FakeServer n2 = cluster.servers.get(1);
    final FakeServer n3 = cluster.servers.get(2);

    ScriptedCluster() {
        cluster.hasFaults = false;
    }

    /** The next group with this id must begin without files. */
    void forgetFiles() {
        cluster.acknowledged.clear();
        cluster.allowed.clear();
    }

    void resume(FakeServer... cutOff) {
        stalled.clear();
        Stream.of(cutOff).forEach(server -> server.isCutOff = false);
    }

    static void takeSnapshot(FakeServer... servers) {
        Stream.of(servers).map(server -> server.applicationLog).forEach(log -> log.start = log.committed.index);
    }

    /** The server accepts a put, and then has exactly the acknowledged files of the present group. */
    void assertServesGroup(FakeServer server) {
        await(() -> cluster.put(server));
        cluster.time.pass(Duration.ofSeconds(5));
        assertThat(server.filesLog.files()).isEqualTo(server.root).isEqualTo(cluster.acknowledged);
    }

    void create(FakeServer... servers) {
        Stream.of(servers).forEach(server -> add(server, voters(servers)));
        configure(servers);
    }

    void add(FakeServer server, GroupMembers peers) {
        server.add(peers, false);
        await(server::isReady);
    }

    void configure(FakeServer... servers) {
        configure(voters(servers));
    }

    void configure(GroupMembers next) {
        cluster.layout = next;
        await(() -> {
            cluster.application.members.values().stream()
                    .filter(member ->
                            member.isStable() && !member.members().now().isSame(next))
                    .forEach(leader -> leader.change(next));
            return next.all().stream()
                    .map(cluster::server)
                    .map(FakeServer::application)
                    .allMatch(member -> member.hasCommittedMembers()
                            && member.members().now().isSame(next));
        });
    }

    void restart(FakeServer server) {
        server.stop();
        server.start();
        await(server::isReady);
    }

    void remove(FakeServer server) {
        await(server.owner.note(FakeCluster.ID, true)::isDone);
        cluster.application.stop(server.peer);
        server.applicationLog = null;
    }

    /** Removes the group from its last servers, and lets all owners finish their steps. */
    void delete(FakeServer... servers) {
        Stream.of(servers).forEach(this::remove);
        stalled.clear();
        awaitRest();
    }

    void awaitRest() {
        await(() ->
                cluster.servers.stream().allMatch(server -> server.owner.ids().isEmpty()));
    }

    void await(BooleanSupplier condition) {
        boolean holds = cluster.time.runUntil(condition, TIMEOUT);
        assertThat(cluster.violation()).as(cluster::describe).isEmpty();
        assertThat(holds).as(cluster::describe).isTrue();
    }

    static GroupMembers voters(FakeServer... servers) {
        return new GroupMembers(Stream.of(servers).map(server -> server.peer).toList(), List.of());
    }
}
