package io.filereplication.operator;

import io.filereplication.cluster.FaultyProxy.Outage;
import io.filereplication.operator.Machine.Entry;
import io.filereplication.operator.ProxyNetwork.Link;
import io.filereplication.operator.Step.Who;
import io.filereplication.operator.Workload.Pace;
import io.filereplication.plugin.MemberChange;
import io.filereplication.plugin.MemberChangeException;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.UUID;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Predicate;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.protocol.SetConfigurationRequest;
import org.apache.ratis.server.RaftConfiguration;
import org.apache.ratis.server.RaftServer;

/**
 * Executes the steps of one round on stand-alone nodes, and tells the {@link Promise} what they cost. A step that fails
 * or does not apply is no violation.
 */
final class Operator implements Cluster.Round {
    private static final Duration BOOTSTRAP_TIMEOUT = Duration.ofSeconds(35);

    private final Machines cluster;
    private final Promise promise;
    private final BootstrapCheck bootstraps;
    private final List<Thread> changes = new ArrayList<>();
    private List<Machine> cast = List.of();
    private List<String> members;
    /** Removals that may still happen. */
    private int openRemovals;

    private Random random = new Random(0);

    Operator(Machines cluster, Promise promise, BootstrapCheck bootstraps, List<String> members) {
        this.cluster = cluster;
        this.promise = promise;
        this.bootstraps = bootstraps;
        this.members = members;
    }

    @Override
    public String execute(Step step) throws IOException, InterruptedException {
        random = new Random(step.seed());
        List<Machine> machines = select(step.who());
        if (machines.isEmpty() && step.who() != Who.NOBODY) {
            return "nobody";
        }
        String result = switch (step.action()) {
            case CAST -> cast();
            case STOP -> stop(machines, false);
            case KILL -> stop(machines, true);
            case START -> each(machines, machine -> start(machine, false));
            case START_WITH_STALE_LIST -> each(machines, machine -> start(machine, true));
            case TAKE_IMAGE -> each(machines, this::takeImage);
            case DAMAGE -> damage(machines, anyOf(List.of(Part.values())), random.nextBoolean(), false);
            case DAMAGE_RECKLESSLY ->
                damage(
                        machines,
                        random.nextBoolean() ? Part.EVERYTHING : anyOf(List.of(Part.values())),
                        random.nextBoolean(),
                        true);
            case LOSE_DISK -> damage(machines, Part.EVERYTHING, false, false);
            case LOSE_DISK_RECKLESSLY -> damage(machines, Part.EVERYTHING, false, true);
            case ADD ->
                cluster.spares().isEmpty() ? "no spare" : add(cluster.spares().get(0));
            case START_SPARE -> cluster.spares().isEmpty() ? "no spare" : startSpare();
            case REMOVE -> remove(machines.get(0), false).text();
            case REMOVE_BY_FORCE -> remove(machines.get(0), true).text();
            case RECONFIGURE -> reconfigure(machines.get(0));
            case REPLACE -> replace(machines.get(0));
            case RECOVER -> recover(machines.get(0));
            case BACK_UP -> each(machines, this::backUp);
            case PARTITION -> partition(machines);
            case CUT_ONE_LINK -> cutOneLink(machines.get(0));
            case STALL_DOWNLOADS ->
                cut(Outage.SILENCE, link -> link.isForFiles() && link.from() == machines.get(0).number);
            case STALL_DOWNLOADS_EXCEPT_FROM_FIRST ->
                cut(
                        Outage.SILENCE,
                        link -> link.isForFiles()
                                && link.from() == machines.get(0).number
                                && link.to() != cast.get(0).number);
            case MEND_NETWORK -> mendNetwork();
            case WRITE -> write(2 + random.nextInt(6), 6);
            case WRITE_MUCH -> write(2 * Machines.SNAPSHOT_ENTRIES, 16);
            case AWAIT_CATCH_UP -> awaitCatchUp(machines.get(0));
            case IDLE -> idle();
            case AWAIT_BOOTSTRAP -> awaitBootstrap();
            default -> throw new IllegalArgumentException("Only an application has the step " + step);
        };
        watchBootstraps();
        return machines.isEmpty() ? result : machines + " " + result;
    }

    private void watchBootstraps() {
        for (Machine machine : cluster.running()) {
            UUID history = machine.node().group().manifest().history();
            bootstraps.saw(
                    machine.process(), history, history == null && Repair.says(machine, "waits until the group of"));
        }
    }

    /** First waits for the commands that still run. They end by their own timeouts. */
    @Override
    public void repair(Duration bound) throws IOException, InterruptedException {
        cluster.network.mend();
        for (Thread change : changes) {
            change.join(bound.toMillis());
            if (change.isAlive()) {
                throw new Violation("A change of members ignores its timeout: " + List.of(change.getStackTrace()));
            }
        }
        cluster.repair(promise, bound);
    }

    private List<Machine> select(Who who) {
        int minority = Math.max(0, cast.size() - 1) / 2;
        List<Machine> selected = switch (who) {
            case NOBODY -> List.of();
            case LEADER -> cluster.leader().stream().toList();
            case ANY -> List.of(anyOf(cluster.installed()));
            case UNFILTERED ->
                cast.stream()
                        .filter(machine -> !machine.isFiltered() && members.contains(machine.id()))
                        .limit(1)
                        .toList();
            case ALL -> cluster.installed();
            case FIRST -> cast.stream().limit(1).toList();
            case ALL_BUT_FIRST -> cast.stream().skip(1).toList();
            case MINORITY -> cast.subList(0, minority);
            case NEXT -> cast.stream().skip(minority).limit(1).toList();
            default -> throw new IllegalArgumentException("Only an application has the role " + who);
        };
        return selected.stream().filter(machine -> !machine.isSpare()).toList();
    }

    private String cast() {
        Optional<Machine> leader = cluster.leader();
        leader.ifPresent(machine -> members = Machines.members(machine));
        cast = new ArrayList<>(
                members.stream().flatMap(id -> cluster.withId(id).stream()).toList());
        Collections.shuffle(cast, random);
        leader.filter(cast::remove).ifPresent(cast::add);
        return cast.toString();
    }

    private interface Act {
        String on(Machine machine) throws IOException, InterruptedException;
    }

    private static String each(List<Machine> machines, Act act) throws IOException, InterruptedException {
        List<String> results = new ArrayList<>();
        for (Machine machine : machines) {
            results.add(act.on(machine));
        }
        results.removeIf(String::isEmpty);
        return String.join("; ", results);
    }

    private String stop(List<Machine> machines, boolean isKilled) throws IOException, InterruptedException {
        if (isKilled && promise.voters() > 1) {
            cluster.kill(machines);
        } else {
            cluster.stop(machines);
        }
        return "";
    }

    private String start(Machine machine, boolean isStale) throws IOException {
        if (isStale) {
            cluster.startStale(machine, random);
        } else {
            cluster.start(machine);
        }
        if (machine.isRunning()) {
            bootstraps.saw(machine.process(), null, false);
        }
        return machine.startFailure().orElse("");
    }

    /** Pauses the clients, because the image of a disk that changes all the time is never complete. */
    private String takeImage(Machine machine) throws IOException {
        cluster.clients.pace = Pace.PAUSED;
        machine.takeImage();
        return "";
    }

    private String damage(List<Machine> machines, Part part, boolean prefersRollback, boolean isReckless)
            throws IOException, InterruptedException {
        stop(machines, random.nextBoolean());
        return each(machines, machine -> {
            boolean isRollback = prefersRollback && machine.canRollBack();
            if (!isReckless
                    && promise.objection(machine.number, part, isRollback).isPresent()) {
                return "only stopped";
            }
            promise.damage(machine.number, part, isRollback);
            if (isRollback) {
                machine.rollBack(part, random);
            } else {
                machine.lose(part);
            }
            return (isRollback ? "rolled back " : "lost ") + part;
        });
    }

    private String startSpare() throws IOException {
        Machine spare = cluster.spares().get(0);
        spare.install(anyOf(List.of(Entry.JOINING, Entry.JOINING, Entry.LISTED, Entry.LISTED_AND_JOINING)), false);
        return spare + " " + spare.entry() + " " + start(spare, random.nextInt(3) == 0);
    }

    private String add(Machine spare) throws IOException, InterruptedException {
        spare.install(Entry.OUTSIDE, random.nextInt(3) == 0);
        long filtered = members.stream()
                .flatMap(id -> cluster.withId(id).stream())
                .filter(Machine::isFiltered)
                .count();
        if (spare.isFiltered() && 2 * filtered >= members.size()) {
            // The operator's filters leave a file to a minority of the voters, which no check can prevent.
            promise.forceOut(spare.number);
        }
        cluster.start(spare);
        RaftPeer peer = cluster.peer(spare);
        return spare + " "
                + change(false, change -> change.add(peer, timeout())).text();
    }

    private Result remove(Machine machine, boolean isForced) throws InterruptedException {
        if (isForced) {
            promise.forceOut(machine.number);
        }
        RaftPeerId id = RaftPeerId.valueOf(machine.id());
        return change(true, change -> (isForced ? change.force() : change).remove(id, timeout()));
    }

    /**
     * Ratis checks neither the files nor the quorum. So this needs undamaged members that all run, and counts as
     * forced.
     */
    private String reconfigure(Machine leader) throws IOException {
        RaftServer server = leader.node().server();
        RaftGroupId group = leader.node().group().id();
        RaftConfiguration now = server.getDivision(group).getRaftConf();
        boolean isSafe = promise.keepsFiles()
                && openRemovals == 0
                && changes.stream().noneMatch(Thread::isAlive)
                && now.getCurrentPeers().size() >= Machines.MIN_VOTERS
                && now.getCurrentPeers().stream()
                        .allMatch(peer -> cluster.withId(peer.getId().toString())
                                .filter(member -> member.isRunning() && !promise.isDamaged(member.number))
                                .isPresent());
        if (!isSafe) {
            return "not safe";
        }
        promise.forceOut(leader.number);
        List<RaftPeer> others = now.getCurrentPeers().stream()
                .filter(peer -> !peer.getId().equals(server.getId()))
                .toList();
        var unused = server.setConfigurationAsync(
                new SetConfigurationRequest(ClientId.randomId(), server.getId(), group, 1, others));
        return open(true, "requested").text();
    }

    private String replace(Machine machine) throws IOException, InterruptedException {
        Result removal = remove(machine, false);
        if (!removal.isDone() || machine.entry() == Entry.JOINING || machine.entry() == Entry.LISTED_AND_JOINING) {
            // A node that may join can be a member again at any time.
            return removal.text();
        }
        machine.stop();
        machine.uninstall(random.nextBoolean());
        return removal.text() + "; then " + add(machine);
    }

    private interface Command {
        List<RaftPeer> run(MemberChange change) throws MemberChangeException, InterruptedException;
    }

    private record Result(boolean isDone, String text) {}

    /** Runs the command on any member. The operator goes on if it takes long, as in another terminal. */
    private Result change(boolean isRemoval, Command command) throws InterruptedException {
        List<Machine> running = cluster.running().stream()
                .filter(machine -> members.contains(machine.id()))
                .toList();
        if (running.isEmpty()) {
            return new Result(false, "no member runs");
        }
        Machine asked = anyOf(running);
        MemberChange change = asked.node().group().changeMembers();
        FutureTask<List<RaftPeer>> task = new FutureTask<>(() -> command.run(change));
        Thread thread = new Thread(task, "campaign-member-change");
        changes.add(thread);
        thread.start();
        try {
            List<RaftPeer> voters = task.get(2 * timeout().toMillis(), TimeUnit.MILLISECONDS);
            members = voters.stream()
                    .map(peer -> peer.getId().toString())
                    .sorted()
                    .toList();
            promise.votersAre(voters.size() - openRemovals);
            return new Result(true, "on " + asked + ": " + members);
        } catch (TimeoutException e) {
            return open(isRemoval, "on " + asked + ": still runs");
        } catch (ExecutionException e) {
            if (!(e.getCause() instanceof MemberChangeException failure)) {
                throw new IllegalStateException("A change of members failed on " + asked, e.getCause());
            }
            String text = "on " + asked + ": " + failure.getMessage();
            return failure.kind() == MemberChangeException.Kind.UNKNOWN
                    ? open(isRemoval, text)
                    : new Result(false, text);
        }
    }

    private Result open(boolean isRemoval, String text) {
        if (isRemoval) {
            openRemovals++;
            promise.votersAre(promise.voters() - 1);
        }
        return new Result(false, text);
    }

    private Duration timeout() {
        return cluster.electionTimeout.multipliedBy(5);
    }

    private String recover(Machine machine) throws IOException, InterruptedException {
        String result = new Recovery(cluster, promise).recover(machine);
        if (machine.isRunning()) {
            members = List.of(machine.id());
            bootstraps.allow(machine.node().group().manifest().history());
        }
        return result;
    }

    private String backUp(Machine machine) throws IOException {
        return machine.isRunning() ? BackupCall.backUp(machine, cluster.ledger(), random.nextInt(4) != 0) : "stopped";
    }

    private String partition(List<Machine> machines) {
        List<Integer> side = machines.stream().map(machine -> machine.number).toList();
        Predicate<Link> out = link -> side.contains(link.from()) && !side.contains(link.to());
        Predicate<Link> in = link -> !side.contains(link.from()) && side.contains(link.to());
        Outage fault = anyOf(List.of(Outage.values()));
        return switch (random.nextInt(4)) {
            case 0 -> cut(fault, out) + " outwards";
            case 1 -> cut(fault, in) + " inwards";
            default -> cut(fault, out.or(in));
        };
    }

    private String cutOneLink(Machine from) {
        Machine to = anyOf(cluster.installed());
        return cut(anyOf(List.of(Outage.values())), link -> link.from() == from.number && link.to() == to.number)
                + " to " + to;
    }

    private String cut(Outage fault, Predicate<Link> links) {
        var unused = cluster.network.inject(fault, links);
        return fault.toString();
    }

    private String mendNetwork() {
        cluster.network.mend();
        return "";
    }

    private String write(int changes, int electionTimeouts) throws InterruptedException {
        return cluster.clients.write(changes, cluster.electionTimeout.multipliedBy(electionTimeouts), () -> {
            watchBootstraps();
            return cluster.running().isEmpty();
        });
    }

    private String idle() throws InterruptedException {
        cluster.clients.pace = Pace.PAUSED;
        Polling.pause(cluster.electionTimeout);
        return "";
    }

    private String awaitCatchUp(Machine machine) throws InterruptedException {
        cluster.clients.pace = Pace.PAUSED;
        boolean isCaughtUp = Polling.until(
                timeout().multipliedBy(2),
                () -> machine.isRunning()
                        && cluster.leader()
                                .filter(leader -> leader.status().committedIndex()
                                        == machine.status().committedIndex())
                                .isPresent());
        return isCaughtUp ? "has caught up" : "is behind: " + machine.describe();
    }

    private String awaitBootstrap() throws InterruptedException {
        boolean unused = Polling.until(
                BOOTSTRAP_TIMEOUT,
                () -> cluster.leader().isPresent()
                        || cluster.running().stream()
                                .noneMatch(machine -> Repair.says(machine, "starts for the first time")));
        return cluster.leader().map(leader -> leader + " leads").orElse("no leader");
    }

    private <T> T anyOf(List<T> choices) {
        return choices.get(random.nextInt(choices.size()));
    }
}
