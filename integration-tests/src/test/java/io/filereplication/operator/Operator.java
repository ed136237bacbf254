package io.filereplication.operator;

import io.filereplication.Problem.Code;
import io.filereplication.cluster.FaultyProxy.Outage;
import io.filereplication.cluster.Fr;
import io.filereplication.operator.Machine.Duty;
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
import java.util.stream.Stream;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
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
    private static final Duration BOOTSTRAP_TIMEOUT = Duration.ofSeconds(10);

    private final Machines cluster;
    private final Promise promise;
    private final BootstrapCheck bootstraps;
    private final Replacements replacements;
    private final List<Thread> changes = new ArrayList<>();
    private List<Machine> cast = List.of();
    /** The machines of the voters, as the operator saw them last. */
    private List<Machine> members;

    private boolean hadStaleList;
    /** Removals that may still happen. */
    private int openRemovals;

    private Random random = new Random(0);

    Operator(Machines cluster, Promise promise, BootstrapCheck bootstraps, List<Machine> members) {
        this.cluster = cluster;
        this.promise = promise;
        this.bootstraps = bootstraps;
        this.replacements = new Replacements(cluster, promise);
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
            case LOSE_MACHINE -> loseMachine(machines.get(0));
            case LOSE_ONLY_COPY -> replacements.loseOnlyCopy(machines.get(0), random.nextBoolean());
            case COPY_DIRECTORY ->
                replacements.copyDirectory(machines.get(0), anyOf(List.of(Part.EVERYTHING, Part.RAFT_DIRECTORY)));
            case REPLACE_AND_REVIVE -> replacements.replaceAndRevive(machines.get(0));
            case CHANGE_ADDRESSES -> changeAddresses(machines);
            case ADD -> withSpare(this::add);
            case START_SPARE -> withSpare(this::startSpare);
            case LIST_SPARE -> withSpare(spare -> listSpare(spare, machines.get(0)));
            case ADD_LISTENER -> select(Who.LISTENER).isEmpty() ? withSpare(this::addListener) : "there is one";
            case CHANGE_ROLE -> changeRole(machines.get(0));
            case REMOVE_BY_NAME -> removeByName(machines.get(0));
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
            if (history != null && !bootstraps.isKnown(history) && forbidsBootstrap()) {
                throw new Violation(machine + " has a second history, although it lists a member that has the first");
            }
            bootstraps.saw(machine.process(), history, history == null && machine.reports(Code.AWAITING_LEADER));
        }
    }

    /** A node with {@code node.join} waits for each listed member, so one intact disk prevents a second group. */
    private boolean forbidsBootstrap() {
        return !hadStaleList
                && cluster.installed().stream().noneMatch(machine -> machine.entry() == Entry.LISTED)
                && cluster.installed().stream()
                        .anyMatch(machine -> machine.duty() == Duty.MEMBER && !promise.isDamaged(machine.number));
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
                        .filter(machine -> !machine.isFiltered() && members.contains(machine))
                        .limit(1)
                        .toList();
            case LISTENER ->
                cluster.installed().stream().filter(Machine::isListener).toList();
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
        leader.ifPresent(machine -> members = owners(machine.status().members().stream()
                .filter(member -> !member.isListener())
                .map(member -> member.id().value())));
        cast = new ArrayList<>(members);
        Collections.shuffle(cast, random);
        leader.filter(cast::remove).ifPresent(cast::add);
        return cast.toString();
    }

    private List<Machine> owners(Stream<String> ids) {
        return ids.sorted().flatMap(id -> cluster.owner(id).stream()).distinct().toList();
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
            hadStaleList = true;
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

    /** Only a voter that replaces itself can change its address without a restart of the others. */
    private String loseMachine(Machine machine) throws IOException, InterruptedException {
        boolean isLost =
                promise.objection(machine.number, Part.EVERYTHING, false).isEmpty();
        String result = damage(List.of(machine), Part.EVERYTHING, false, false);
        if (!isLost || machine.entry() != Entry.JOINING || machine.duty() != Duty.MEMBER || machine.isListener()) {
            return result;
        }
        cluster.move(machine);
        return result + " and its address";
    }

    private String changeAddresses(List<Machine> moved) throws IOException, InterruptedException {
        List<Machine> running = cluster.running();
        stop(running, false);
        for (Machine machine : moved) {
            cluster.move(machine);
        }
        // The procedure gives every node the addresses of all members.
        cluster.installed().stream()
                .filter(machine -> machine.entry() == Entry.OUTSIDE)
                .forEach(Machine::letJoin);
        return each(running, machine -> start(machine, false));
    }

    private String withSpare(Act act) throws IOException, InterruptedException {
        return cluster.spares().isEmpty() ? "no spare" : act.on(cluster.spares().get(0));
    }

    private String startSpare(Machine spare) throws IOException {
        spare.install(anyOf(List.of(Entry.JOINING, Entry.JOINING, Entry.FIXED_ID, Entry.LISTED)), false);
        return spare + " " + spare.entry() + " " + start(spare, random.nextInt(3) == 0);
    }

    private String listSpare(Machine spare, Machine restarted) throws IOException, InterruptedException {
        spare.install(Entry.LISTED, false);
        stop(List.of(restarted), false);
        String result = "lists " + spare + " " + start(restarted, false);
        if (random.nextBoolean()) {
            return result;
        }
        spare.uninstall(true);
        return result + ", which never comes";
    }

    private String add(Machine spare) throws IOException, InterruptedException {
        spare.install(Entry.OUTSIDE, random.nextInt(3) == 0);
        long filtered = members.stream().filter(Machine::isFiltered).count();
        if (spare.isFiltered() && 2 * filtered >= members.size()) {
            // The operator's filters leave a file to a minority of the voters, which no check can prevent.
            promise.forceOut(spare.number);
        }
        return startAndAdd(spare);
    }

    private String startAndAdd(Machine outside) throws IOException, InterruptedException {
        cluster.start(outside);
        RaftPeer peer = cluster.peer(outside);
        Result result = change(false, change -> change.add(peer, timeout()));
        if (result.isDone()) {
            outside.letJoin();
        }
        return outside + " " + result.text();
    }

    private String addListener(Machine spare) throws IOException, InterruptedException {
        spare.install(anyOf(List.of(Entry.JOINING, Entry.JOINING, Entry.OUTSIDE)), false);
        spare.setListener(true);
        return spare.entry() == Entry.OUTSIDE ? startAndAdd(spare) : spare + " " + start(spare, false);
    }

    /** If the removal fails, the repair completes the procedure. */
    private String changeRole(Machine machine) throws IOException, InterruptedException {
        Result removal = remove(machine, false);
        machine.assign(Duty.NEW);
        machine.setListener(!machine.isListener());
        machine.letJoin();
        if (!removal.isDone()) {
            return removal.text();
        }
        stop(List.of(machine), false);
        return removal.text() + "; restarted " + start(machine, false);
    }

    /** The command must fail and name the id. The repair notices if it has removed the member. */
    private String removeByName(Machine machine) {
        String id = machine.id();
        Predicate<Machine> knowsOnlyTheId = asked -> Machines.members(asked).stream()
                .filter(machine::hasHad)
                .toList()
                .equals(List.of(id));
        Optional<Machine> leader = cluster.leader().filter(knowsOnlyTheId);
        if (id.equals(machine.name()) || leader.isEmpty()) {
            return "no member has a new id of this name";
        }
        Fr.Said said = leader.get()
                .fr("member", "remove", machine.name(), "--wait", timeout().toMillis() + "ms");
        String text = (said.out() + said.err()).strip();
        if (knowsOnlyTheId.test(leader.get()) && (said.code() == 0 || !text.contains(id))) {
            throw new Violation("member remove " + machine.name() + " must fail and name " + id + ": " + said);
        }
        return text;
    }

    private Result remove(Machine machine, boolean isForced) throws InterruptedException {
        if (isForced) {
            promise.forceOut(machine.number);
        }
        machine.assign(Duty.DISMISSED);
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
        leader.assign(Duty.DISMISSED);
        List<RaftPeer> others = now.getCurrentPeers().stream()
                .filter(peer -> !peer.getId().equals(server.getId()))
                .toList();
        var _ = server.setConfigurationAsync(new SetConfigurationRequest(
                ClientId.randomId(),
                server.getId(),
                group,
                1,
                others,
                List.copyOf(now.getCurrentPeers(RaftPeerRole.LISTENER))));
        return open(true, "requested").text();
    }

    private String replace(Machine machine) throws IOException, InterruptedException {
        if (machine.entry() != Entry.LISTED) {
            // A node with node.join could be a member again before its disk is erased.
            machine.stop();
        }
        Result removal = remove(machine, false);
        if (!removal.isDone()) {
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
        List<Machine> running =
                cluster.running().stream().filter(members::contains).toList();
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
            members = owners(voters.stream().map(peer -> peer.getId().toString()));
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
            members = List.of(machine);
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
        var _ = cluster.network.inject(fault, links);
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
        var _ = Polling.until(
                BOOTSTRAP_TIMEOUT,
                () -> cluster.leader().isPresent()
                        || cluster.running().stream()
                                .noneMatch(machine ->
                                        machine.entry() == Entry.LISTED && machine.says("starts for the first time")));
        return cluster.leader().map(leader -> leader + " leads").orElse("no leader");
    }

    private <T> T anyOf(List<T> choices) {
        return choices.get(random.nextInt(choices.size()));
    }
}
