package io.filereplication.operator;

import io.filereplication.cluster.TestCluster;
import io.filereplication.operator.Server.Problem;
import io.filereplication.operator.Server.Status;
import io.filereplication.operator.Step.Who;
import io.filereplication.operator.Workload.Pace;
import java.io.IOException;
import java.net.InetAddress;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;

/**
 * Executes the steps of one round on the servers of an application. Changes of its members run in the background, so
 * that kills meet them.
 */
final class EmbeddedOperator implements Cluster.Round {
    private final Servers cluster;
    private final ApplicationGroup application;
    private final UUID history;
    private final Random random = new Random(0);
    private final RunbookProcedures runbook;

    EmbeddedOperator(Servers cluster, Promise promise, UUID history) {
        this.cluster = cluster;
        this.application = cluster.application;
        this.history = history;
        this.runbook = new RunbookProcedures(cluster, promise, random);
    }

    @Override
    public String execute(Step step) throws IOException, InterruptedException {
        random.setSeed(step.seed());
        List<Server> servers = select(step.who());
        String result = "";
        switch (step.action()) {
            case STOP -> TestCluster.together(servers, Server::stop);
            case KILL -> TestCluster.together(servers, Server::kill);
            case START -> cluster.start(servers);
            case START_SPARE -> cluster.start(List.of(cluster.install()));
            case ADD -> application.add(newest());
            case REMOVE -> application.remove(servers.get(0));
            case RETIRE -> runbook.retireRemovedServers();
            case DELAY ->
                Polling.pause(elections(2).multipliedBy(random.nextInt(100)).dividedBy(100));
            case WRITE -> result = write(2 + random.nextInt(6), 6);
            case WRITE_MUCH -> result = write(2 * Machines.SNAPSHOT_ENTRIES, 16);
            case PAUSE_PULLING -> servers.forEach(server -> setPulling(server, false));
            case PAUSE_ELECTIONS -> pauseElections();
            case STOP_TOO_EARLY -> result = stopTooEarly();
            case USE_COMMANDS -> runbook.useCommands();
            case ROTATE_SECRET -> runbook.rotateSecret();
            case LOSE_FILES -> TestCluster.together(servers, server -> DiskImage.delete(server.storageRoot()));
            case LOSE_LOG -> TestCluster.together(servers, server -> DiskImage.delete(server.logOfFiles()));
            case LOSE_DISK -> {
                for (Server server : servers) {
                    cluster.erase(server);
                }
            }
            case RECOVER -> result = runbook.recover();
            default -> throw new IllegalArgumentException("An application does not have the step " + step);
        }
        return servers.isEmpty() ? result : servers + " " + result;
    }

    @Override
    public void repair(Duration bound) throws IOException, InterruptedException {
        cluster.running().forEach(server -> setPulling(server, true));
        runbook.repair(bound);
    }

    /** A role that nobody has at this moment goes to the oldest server. */
    private List<Server> select(Who who) throws InterruptedException {
        List<Server> all = cluster.installed();
        List<Server> members = application.members();
        return switch (who) {
            case NOBODY -> List.of();
            case LEADER -> List.of(leaderOfFiles().orElse(all.get(0)));
            case APPLICATION_LEADER -> List.of(application.leader().orElse(all.get(0)));
            case ANY -> List.of(all.get(random.nextInt(all.size())));
            case ALL -> all;
            case FIRST -> members.subList(0, 1);
            case ALL_BUT_FIRST -> members.subList(1, members.size());
            case NEWEST -> List.of(newest());
            default -> throw new IllegalArgumentException("An application does not have the role " + who);
        };
    }

    private Server newest() {
        return cluster.installed().get(cluster.installed().size() - 1);
    }

    private Optional<Server> leaderOfFiles() {
        return cluster.running().stream()
                .filter(server -> server.process()
                        .get(group -> group.members().here().role().name())
                        .equals("LEADER"))
                .findAny();
    }

    private Duration elections(int count) {
        return cluster.settings.electionTimeout().multipliedBy(count);
    }

    private String write(int changes, int electionTimeouts) throws InterruptedException {
        var _ = application.increment();
        return cluster.clients.write(changes, elections(electionTimeouts), () -> false);
    }

    private static void setPulling(Server server, boolean pulls) {
        var _ = server.process().get(group -> {
            if (pulls) {
                group.resumePulling();
            } else {
                group.pausePulling();
            }
            return pulls;
        });
    }

    private void pauseElections() throws IOException, InterruptedException {
        String files = newest().fileGroup();
        for (Server server : cluster.running()) {
            // The shell compares addresses as text, and has stored the host's name for each server that it has added.
            String address = server.address();
            String named = address.replace(
                    "127.0.0.1", InetAddress.getLoopbackAddress().getHostName());
            if (ApplicationGroup.shell(
                            List.of("election", "pause", "-groupid", files, "-peers", address, "-address", named))
                    .isPresent()) {
                ApplicationGroup.require(
                        "election", "pause", "-groupid", files, "-peers", address, "-address", address);
            }
        }
        Polling.await(cluster.settings.bound(), "the files to have no leader", () -> {
            Optional<Server> leader = leaderOfFiles();
            leader.flatMap(server -> ApplicationGroup.shell(
                            List.of("election", "stepDown", "-groupid", files, "-peers", server.address())))
                    .ifPresent(cluster.diary);
            return Optional.of(true).filter(_ -> leader.isEmpty());
        });
    }

    /**
     * The new servers have the application's quorum, but not the files. They must say so, and wait, also after a
     * restart.
     */
    private String stopTooEarly() throws InterruptedException {
        application.settle();
        List<Server> old = cluster.removed();
        Set<String> ids = old.stream().map(Server::id).collect(Collectors.toSet());
        for (Server asked : application.members()) {
            Polling.await(cluster.settings.bound(), asked + " to name some of " + old, () -> {
                Status status = asked.status();
                if (old.stream().anyMatch(server -> RunbookProcedures.allowsStop(status, server))) {
                    throw new Violation(asked + " allows a stop, although the files have not followed: " + status);
                }
                return status.problem("members_differ")
                        .filter(problem ->
                                ids.containsAll(List.of(problem.keep().split(", ?", -1))));
            });
        }
        TestCluster.together(old, Server::kill);
        newest().kill();
        cluster.start(List.of(newest()));
        Polling.await(
                cluster.settings.bound(),
                "a write of the application",
                () -> Optional.of(application.increment()).filter(done -> done));
        // A bootstrap would take one election.
        cluster.clients.pace = Pace.BUSY;
        Polling.pause(elections(4));
        List<String> alarms = new ArrayList<>();
        for (Server server : application.members()) {
            Problem alarm = Polling.await(
                    cluster.settings.bound(),
                    "a problem of " + server,
                    () -> server.status().problem("members_differ", "awaiting_group"));
            UUID own = server.process().get(group -> group.manifest().history());
            if ((own != null && !own.equals(history))
                    || server.status().isHealthy()
                    || leaderOfFiles().isPresent()) {
                throw new Violation("The files work without their members " + old + ": " + server.describe());
            }
            alarms.add(server + " says: " + alarm.sentence());
        }
        return String.join("; ", alarms);
    }
}
