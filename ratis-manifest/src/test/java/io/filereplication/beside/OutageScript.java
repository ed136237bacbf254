package io.filereplication.beside;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/**
 * A program that changes its group while no referral arrives. Its steps are words, followed by the numbers of their
 * servers. For example, {@code create1 put cut join2 leave1} moves a group with one file from n1 to n2.
 */
final class OutageScript extends ScriptedCluster {
    /** Longer than the interval of the inspections. */
    private static final Duration PAUSE = Duration.ofMillis(1_200);

    private static final Duration LONG_PAUSE = Duration.ofSeconds(12);

    private final List<FakeServer> members = new ArrayList<>();
    private final List<String> steps = new ArrayList<>();

    void run(String script) {
        for (String step : script.split(" ", -1)) {
            steps.add(step);
            cluster.trace("program", step);
            List<FakeServer> servers = step.chars()
                    .filter(Character::isDigit)
                    .mapToObj(digit -> cluster.servers.get(digit - '1'))
                    .toList();
            take(step.substring(0, step.length() - servers.size()), servers);
            cluster.time.pass(PAUSE);
        }
    }

    private void take(String verb, List<FakeServer> servers) {
        switch (verb) {
            case "create" -> createNew(servers);
            case "put" -> assertServesGroup(members.get(0));
            case "join" -> join(servers.get(0), false);
            case "joinWithPeers" -> join(servers.get(0), true);
            case "joinSlowlyWithPeers" -> joinSlowly(servers.get(0));
            case "abortJoin" -> abortJoin(servers.get(0), false);
            case "abortJoinWithPeers" -> abortJoin(servers.get(0), true);
            case "leave" -> leave(servers.get(0));
            case "leaveWhileDown" -> leaveWhileDown(servers.get(0));
            case "leaveButKeepGroup" -> removeMember(servers.get(0));
            case "snapshot" -> takeSnapshot(members());
            case "return" -> removeAndAddAgain();
            case "delete" -> deleteGroup();
            case "deleteFiles" -> servers.forEach(this::deleteFiles);
            case "restart" -> restartAll();
            case "stop" -> servers.forEach(FakeServer::stop);
            case "upgrade" -> upgradeAll();
            case "cut" -> cluster.servers.forEach(server -> server.isCutOff = true);
            case "stall" -> stalled.add(servers.get(0).peer.getId());
            case "heal" -> healAndWait();
            case "healWithout" -> healWithout(servers.get(0));
            default -> throw new IllegalArgumentException("Unknown step: " + verb);
        }
    }

    /** Ends the outage, and checks that the group has exactly its own files. */
    void assertRecovers() {
        heal();
        FakeServer voter = members.get(0);
        if (cluster.allowed.isEmpty() && !cluster.time.runUntil(() -> cluster.put(voter), LONG_PAUSE)) {
            voter.owner.allowBootstrap(FakeCluster.ID); // The group has moved before it had files.
        }
        assertServesGroup(voter);
    }

    String reasonToWait(FakeServer server) {
        return server.owner
                .summary(FakeCluster.ID)
                .waitProblem()
                .map(Object::toString)
                .orElse("");
    }

    FakeServer[] members() {
        return members.toArray(FakeServer[]::new);
    }

    private void createNew(List<FakeServer> founders) {
        forgetFiles();
        cluster.isDeleted = false;
        members.addAll(founders);
        create(members());
    }

    private void join(FakeServer server, boolean getsPeers) {
        members.add(server);
        add(server, getsPeers ? voters(members()) : voters());
        configure(members());
    }

    /** The server has the replayed log for a while before the leader appends its addition. */
    private void joinSlowly(FakeServer server) {
        members.add(server);
        cluster.layout = voters(members());
        add(server, cluster.layout);
        replayLogTo(server);
        configure(members());
    }

    private void abortJoin(FakeServer server, boolean getsPeers) {
        add(server, getsPeers ? voters(members()).with(server.peer) : voters());
        replayLogTo(server);
        remove(server);
    }

    private void replayLogTo(FakeServer server) {
        FakeRaft.Log source = members.get(0).applicationLog;
        server.applicationLog.last = source.committed;
        server.applicationLog.committed = source.committed;
        cluster.time.pass(Duration.ofSeconds(3));
    }

    private void removeMember(FakeServer server) {
        members.remove(server);
        configure(members());
    }

    private void leave(FakeServer server) {
        removeMember(server);
        remove(server);
    }

    private void leaveWhileDown(FakeServer server) {
        server.stop();
        removeMember(server);
        restart(server);
        remove(server);
    }

    private void removeAndAddAgain() {
        members.forEach(this::remove);
        cluster.time.pass(Duration.ofSeconds(3));
        create(members());
    }

    private void deleteGroup() {
        heal();
        cluster.layout = voters();
        cluster.isDeleted = true;
        delete(members());
        members.clear();
    }

    private void deleteFiles(FakeServer server) {
        await(server.owner.delete(server.new Group(false), false, () -> true)::isDone);
    }

    private void restartAll() {
        cluster.servers.forEach(this::restart);
        configure(members());
    }

    /** Restarts all servers with as much of their records as release 0.7.0 stores. */
    private void upgradeAll() {
        for (FakeServer server : cluster.servers) {
            server.stop();
            GroupRecord record = server.stored;
            if (!record.trail().addresses().isEmpty()) {
                boolean hasFiles = server.filesLog != null || server.hasSeenEstablished;
                server.stored = RecordFormat.ofEarlierRelease(record.trail().servers(), hasFiles, null)
                        .in(record.state() == GroupRecord.State.LEFT ? GroupRecord.State.UNUSED : record.state())
                        .with(record.origin().hasJoined() ? GroupRecord.Origin.JOINED : GroupRecord.Origin.UNKNOWN);
            }
        }
        restartAll();
    }

    private void healWithout(FakeServer server) {
        server.stop();
        healAndWait();
        restart(server);
    }

    private void healAndWait() {
        heal();
        cluster.time.pass(LONG_PAUSE);
    }

    private void heal() {
        resume(cluster.servers.toArray(FakeServer[]::new));
    }

    @Override
    public String toString() {
        return String.join(" ", steps);
    }
}
