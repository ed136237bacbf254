package io.filereplication.operator;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileVersion;
import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.cluster.Fr;
import io.filereplication.operator.Ledger.Outcome;
import io.filereplication.operator.Machine.Duty;
import io.filereplication.operator.Machine.Entry;
import io.filereplication.plugin.FileReplicationNode.Refusal;
import io.filereplication.plugin.MemberChange;
import io.filereplication.plugin.MemberChangeException;
import io.filereplication.status.NodeStatus;
import io.filereplication.status.RaftHealth;
import io.filereplication.time.Deadline;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.ratis.protocol.RaftPeerId;

/**
 * The operator after the faults have ended. Chooses the machines that should be members, and then only follows the
 * advice of the status, of refusals and of exceptions. A node that joins or replaces itself gets no help. The repair
 * ends when the members are exactly these machines, each accepts a put and has its files, and {@code fr status --check}
 * passes. The {@link Promise} tells which actions must never be necessary.
 */
final class Repair {
    private static final Duration PAUSE = Duration.ofMillis(100);
    private static final Duration COMMAND_TIMEOUT = Duration.ofSeconds(5);
    /** Without a leader for this many election timeouts, the operator gives up the quorum. */
    private static final int ELECTIONS = 15;

    private final Machines cluster;
    private final Promise promise;
    private final int size;
    private final Consumer<String> diary;
    /** The ids that have followed the advice to join. Once must be enough. */
    private final Set<String> invited = new HashSet<>();
    /** Members that have accepted a put. */
    private final Set<String> writing = new HashSet<>();

    /** The side that the operator keeps after a split brain: the first one that has a leader. */
    private Optional<UUID> history = Optional.empty();

    private Deadline election;
    private String obstacle = "";

    Repair(Machines cluster, Promise promise, int size, Consumer<String> diary) {
        this.cluster = cluster;
        this.promise = promise;
        this.size = size;
        this.diary = diary;
        this.election = nextElection();
    }

    /** Afterwards, exactly the members run, and all other machines are spares. */
    void run(Duration bound) throws IOException, InterruptedException {
        chooseMachines();
        // After a second history, and without other members in the list, nodes may not find each other.
        List<Machine> unconnected = cluster.running().stream()
                .filter(machine ->
                        machine.entry() == Entry.OUTSIDE || (!promise.keepsLog() && cluster.hasOutdatedList(machine)))
                .toList();
        cluster.stop(unconnected);
        for (Machine machine : cluster.installed()) {
            if (machine.entry() == Entry.OUTSIDE) {
                machine.letJoin();
            }
            cluster.start(machine);
        }
        election = nextElection();
        Deadline deadline = Polling.deadline(bound);
        while (!isWell()) {
            if (deadline.isOver()) {
                throw new Violation(
                        "The group does not work " + bound.toSeconds() + " s after the faults: " + obstacle);
            }
            Polling.pause(PAUSE);
        }
        for (Machine machine : cluster.installed()) {
            if (machine.duty() == Duty.RETIRED) {
                machine.uninstall(false);
            } else {
                machine.assign(Duty.MEMBER);
            }
        }
    }

    /** Takes dismissed voters back until the group has its size, and retires the rest. */
    private void chooseMachines() {
        List<Machine> dismissed = cluster.installed().stream()
                .filter(machine -> machine.duty() == Duty.DISMISSED)
                .toList();
        dismissed.forEach(machine -> machine.assign(Duty.RETIRED));
        for (Machine machine : dismissed) {
            if (!machine.isListener() && chosen(false).size() < size) {
                machine.assign(Duty.NEW);
            }
        }
        retireSurplus();
        diary.accept("the voters should be " + chosen(false) + ", and the listeners " + chosen(true));
    }

    private void retireSurplus() {
        Stream.concat(
                        chosen(false).stream().skip(Machines.MAX_VOTERS),
                        chosen(true).stream().skip(1))
                .forEach(machine -> machine.assign(Duty.RETIRED));
    }

    private List<Machine> chosen(boolean listeners) {
        return cluster.listed().stream()
                .filter(machine -> machine.isListener() == listeners)
                .toList();
    }

    /** Looks at the group once, and takes at most a few actions. */
    private boolean isWell() throws IOException, InterruptedException {
        for (Machine machine : cluster.running()) {
            follow(machine);
        }
        Optional<Machine> found = leader();
        if (found.isEmpty()) {
            startStoppedMembers();
            if (!promise.keepsLog() && election.isOver()) {
                diary.accept(new Recovery(cluster, promise).recoverBest());
                retireSurplus();
                invited.clear();
                history = Optional.empty();
                election = nextElection();
            }
            return not("no leader commits");
        }
        election = nextElection();
        Machine leader = found.get();
        List<NodeStatus.Member> members = leader.status().members();
        requireNobodyEvicted(members);
        if (!hasOnlyUsableLogs(leader)) {
            return false;
        }
        deleteUnavailableFiles(leader);
        removeFormerMembers(members, leader);
        stopRetiredMachines(members);
        installMissingVoters();
        return hasEnoughUnfilteredVoters()
                && hasExactlyItsMembers(leader)
                && hasAcceptedTheManifest()
                && acceptsPuts()
                && hasAllFiles()
                && passesTheCheck()
                && hasExactlyItsMembers(leader);
    }

    /** Returns a leader of the chosen history that commits. */
    private Optional<Machine> leader() {
        Optional<Machine> leader = cluster.running().stream()
                .filter(machine -> machine.status().role() == NodeStatus.Role.LEADER && !hasOtherHistory(machine))
                .max(Comparator.comparingLong(machine -> machine.status().term()))
                .filter(machine -> machine.process().isCurrent());
        history = history.or(() -> leader.map(machine -> machine.process().history()));
        return leader;
    }

    private boolean hasOtherHistory(Machine running) {
        UUID own = running.process().history();
        return own != null && history.filter(chosen -> !chosen.equals(own)).isPresent();
    }

    /** A retired machine may have become a member just before the operator stopped it. */
    private void startStoppedMembers() throws IOException {
        for (Machine asked : cluster.running()) {
            for (String id : Machines.members(asked)) {
                Optional<Machine> member = cluster.withId(id)
                        .filter(machine -> machine.startFailure().isEmpty());
                if (member.isPresent()) {
                    cluster.start(member.get());
                }
            }
        }
    }

    /** Does what a node's own status asks for. */
    private void follow(Machine machine) throws IOException, InterruptedException {
        if (promise.keepsLog() && machine.reports(Code.LOGS_DIVERGED)) {
            throw new Violation("The logs have diverged, although only a minority of the disks was damaged");
        }
        if (machine.reports(Code.LOGS_DIVERGED) || machine.says("another history")) {
            promise.alarm();
        }
        boolean isChosen = machine.duty() != Duty.RETIRED;
        if (machine.node()
                .group()
                .raftProblem()
                .filter(RaftHealth.Problem::needsRestart)
                .isPresent()) {
            restart("restart ", machine);
        } else if (isChosen && needsInvitation(machine) && invited.add(machine.id())) {
            machine.letJoin();
            restart("let join ", machine);
        } else if (isChosen && needsPresentList(machine)) {
            restart("correct the list of ", machine);
        } else if (machine.reports(Code.JOINING) && machine.says("filter")) {
            cluster.liftFilters();
        }
    }

    private static boolean needsInvitation(Machine machine) {
        return machine.node().refused().filter(Refusal::canJoin).isPresent()
                || (machine.reports(Code.REMOVED) && !machine.reports(Code.JOINING));
    }

    /** A listed machine that the group never added either joins now, or must leave the list. */
    private boolean needsPresentList(Machine machine) {
        Set<String> names = cluster.list().keySet();
        boolean listsStranger =
                machine.problems(Code.NEVER_ADDED).stream().anyMatch(problem -> !names.containsAll(membersIn(problem)));
        return cluster.hasOutdatedList(machine)
                && (listsStranger || machine.reports(Code.AWAITING_GROUP, Code.JOINING));
    }

    private static List<String> membersIn(Problem problem) {
        return List.of(problem.facts().getOrDefault("members", "").split(", ?", -1));
    }

    private void restart(String reason, Machine machine) throws IOException, InterruptedException {
        diary.accept(reason + machine.describe());
        cluster.restart(List.of(machine));
    }

    private void requireNobodyEvicted(List<NodeStatus.Member> members) {
        for (Machine machine : cluster.installed()) {
            if (promise.keepsLog()
                    && machine.duty() == Duty.MEMBER
                    && !promise.isDamaged(machine.number)
                    && members.stream().noneMatch(member -> member.id().value().equals(machine.id()))) {
                throw new Violation("The group has lost the undamaged member " + machine + ", which nobody removed");
            }
        }
    }

    /** Stops all nodes that need an empty Raft directory before it starts one, which could join the wrong side. */
    private boolean hasOnlyUsableLogs(Machine leader) throws IOException, InterruptedException {
        Map<Machine, String> unusable = new LinkedHashMap<>();
        for (Machine machine : cluster.installed()) {
            whyUnusable(machine, leader).ifPresent(reason -> unusable.put(machine, reason));
        }
        List<String> members = Machines.members(leader);
        for (Map.Entry<Machine, String> each : unusable.entrySet()) {
            Machine machine = each.getKey();
            obstacle = machine + " needs an empty Raft directory: " + each.getValue();
            if (promise.keepsLog() && !promise.isDamaged(machine.number)) {
                throw new Violation("The undamaged " + obstacle);
            }
            diary.accept(obstacle);
            boolean mayKeepId = machine.isRunning()
                    && !machine.reports(Code.LOG_LOST, Code.LOG_DAMAGED, Code.ROLE_DIFFERS)
                    && !members.contains(machine.id());
            machine.stop();
            if (machine.duty() != Duty.RETIRED && (machine.entry() == Entry.JOINING || mayKeepId)) {
                machine.discardLog();
            } else {
                // The next steps remove its id, and install a machine with a new name.
                machine.uninstall(true);
            }
        }
        for (Machine machine : unusable.keySet()) {
            if (!machine.isSpare()) {
                cluster.start(machine);
            }
        }
        return unusable.isEmpty();
    }

    private Optional<String> whyUnusable(Machine machine, Machine leader) {
        if (!machine.isRunning()) {
            return machine.startFailure();
        }
        if (hasOtherHistory(machine)) {
            // The advice of never_added covers a listed node that has a group of its own.
            return cluster.running().stream()
                    .flatMap(asked -> asked.problems(Code.SPLIT_BRAIN, Code.NEVER_ADDED).stream())
                    .map(Problem::sentence)
                    .findFirst();
        }
        return machine.node()
                .refused()
                .filter(refusal -> !refusal.canJoin())
                .map(Refusal::sentence)
                .or(() -> divergence(leader, machine))
                .or(() -> divergence(machine, leader));
    }

    private static Optional<String> divergence(Machine asked, Machine named) {
        return asked.problems(Code.LOGS_DIVERGED).stream()
                .filter(problem -> membersIn(problem).contains(named.id()))
                .map(Problem::sentence)
                .findAny();
    }

    private void deleteUnavailableFiles(Machine leader) {
        for (Machine machine : cluster.running()) {
            for (FileVersion file : machine.node().group().unavailable(100)) {
                if (promise.keepsFiles() && !file.path().equals(Replacements.ONLY_COPY)) {
                    // The node may have asked before the faults ended, so only the bound decides.
                    machine.node().group().runCatchUp();
                } else if (!hasOtherHistory(machine)) {
                    promise.alarm();
                    diary.accept("delete " + file + ", which no member has");
                    var _ = succeeds(leader.node().files().deleteAsync(file.path()));
                }
            }
        }
    }

    /** Removes one member that will not leave by itself. */
    private void removeFormerMembers(List<NodeStatus.Member> members, Machine leader)
            throws IOException, InterruptedException {
        boolean mayLackFiles = !promise.keepsFiles() || leader.node().files().get(Replacements.ONLY_COPY) != null;
        for (NodeStatus.Member member : members) {
            String id = member.id().value();
            Optional<Machine> owner =
                    cluster.owner(id).filter(machine -> machine.duty() != Duty.RETIRED && machine.isRunning());
            boolean mustBeRemoved = owner.map(machine -> machine.id().equals(id)
                            ? machine.isListener() != member.isListener()
                            : mayLackFiles && machine.says(Replacements.ADVICE_TO_FORCE))
                    .orElse(true);
            boolean isForced = cluster.withId(id).isEmpty() ? mayLackFiles : !promise.keepsFiles();
            if (mustBeRemoved && remove(id, leader, isForced)) {
                return;
            }
        }
    }

    private boolean remove(String id, Machine leader, boolean isForced) throws IOException, InterruptedException {
        diary.accept("remove " + id + (isForced ? " by force" : ""));
        MemberChange change = leader.node().group().changeMembers();
        try {
            (isForced ? change.force() : change).remove(RaftPeerId.valueOf(id), COMMAND_TIMEOUT);
            invited.remove(id);
            return true;
        } catch (MemberChangeException e) {
            diary.accept(e.getMessage());
            if (e.getMessage().contains("filter")) {
                cluster.liftFilters();
            }
            return false;
        }
    }

    private void stopRetiredMachines(List<NodeStatus.Member> members) {
        for (Machine machine : cluster.running()) {
            if (machine.duty() == Duty.RETIRED
                    && members.stream().noneMatch(member -> member.id().value().equals(machine.id()))) {
                diary.accept("stop " + machine.describe());
                machine.stop();
            }
        }
    }

    private void installMissingVoters() throws IOException {
        List<Machine> added = cluster.spares().stream()
                .limit(Math.max(0, size - chosen(false).size()))
                .toList();
        added.forEach(spare -> spare.install(Entry.JOINING, false));
        for (Machine machine : added) {
            diary.accept("install " + machine);
            cluster.start(machine);
        }
    }

    /**
     * A put of a hot file needs a majority that wants it. So does a new member, and the next round relies on so many
     * copies.
     */
    private boolean hasEnoughUnfilteredVoters() throws IOException, InterruptedException {
        List<Machine> voters = chosen(false);
        if (2 * voters.stream().filter(Machine::isFiltered).count() < voters.size()) {
            return true;
        }
        cluster.liftFilters();
        return not("filters were just lifted");
    }

    private boolean hasExactlyItsMembers(Machine leader) {
        if (!cluster.running().equals(cluster.listed()) || !leader.isRunning()) {
            return not(cluster.running() + " run instead of " + cluster.listed());
        }
        Set<String> found = leader.status().members().stream()
                .map(member -> withRole(member.id().value(), member.isListener()))
                .collect(Collectors.toCollection(TreeSet::new));
        Set<String> expected = cluster.listed().stream()
                .map(machine -> withRole(machine.id(), machine.isListener()))
                .collect(Collectors.toCollection(TreeSet::new));
        return found.equals(expected) || not("the members are " + found + " instead of " + expected);
    }

    private static String withRole(String id, boolean isListener) {
        return isListener ? id + " (listener)" : id;
    }

    private boolean hasAcceptedTheManifest() {
        for (Machine machine : cluster.running()) {
            if (machine.reports(Code.HISTORY_MISMATCH, Code.ROOT_REPLACED)) {
                diary.accept("accept the manifest on " + machine.describe());
                if (!succeeds(machine.node().group().acceptManifestAsync())) {
                    return not(machine + " does not accept the manifest");
                }
            }
        }
        return true;
    }

    private boolean passesTheCheck() {
        for (Machine machine : cluster.running()) {
            Fr.Said status = machine.fr("status", "--check");
            if (status.code() != 0) {
                return not("fr status --check fails on " + machine + ":\n" + status.out() + status.err());
            }
        }
        return true;
    }

    private boolean acceptsPuts() {
        for (Machine machine : cluster.running()) {
            if (!writing.contains(machine.id())) {
                CompletableFuture<Outcome> put =
                        machine.process().workload().put(machine.isFiltered() ? Workload.KEEP : Workload.HOT);
                if (!succeeds(put) || put.join() != Outcome.DONE) {
                    return not("a put through " + machine + " fails");
                }
                writing.add(machine.id());
            }
        }
        return true;
    }

    /** Each member has the bytes of the files that it wants, and no file that the manifest lacks. */
    private boolean hasAllFiles() throws IOException {
        for (Machine machine : cluster.running()) {
            if (!machine.process().isCurrent()) {
                return not(machine + " does not follow the log");
            }
            try {
                Map<FilePath, Sha256> found = Views.digests(machine.storageRoot());
                Predicate<FileEntry> wanted = machine.wanted(machine::id).or(file -> found.containsKey(file.path()));
                Map<FilePath, Sha256> expected = ManifestCheck.digests(machine.manifest(), wanted);
                if (!found.equals(expected)) {
                    deleteForeignFiles(machine);
                    return not("on the disk of " + machine + ", " + ManifestCheck.differences(found, expected));
                }
            } catch (NoSuchFileException e) {
                return not(machine + " still deletes files");
            }
        }
        return true;
    }

    /** Deletes the files that {@code verify} lists as unregistered, but only from a disk that explains them. */
    private void deleteForeignFiles(Machine machine) throws IOException {
        if (!machine.hasDamagedStorage()) {
            return;
        }
        List<FilePath> foreign = new ArrayList<>();
        try {
            machine.node().files().unregistered("", foreign::add);
        } catch (StorageException e) {
            throw new IOException(e);
        }
        for (FilePath path : foreign) {
            diary.accept("delete the unregistered " + path + " on " + machine);
            Files.deleteIfExists(machine.storageRoot().resolve(path.value()));
        }
    }

    private boolean not(String reason) {
        obstacle = reason;
        return false;
    }

    private Deadline nextElection() {
        return Polling.deadline(cluster.electionTimeout.multipliedBy(ELECTIONS));
    }

    static boolean succeeds(CompletableFuture<?> call) {
        try {
            call.get(COMMAND_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS);
            return true;
        } catch (ExecutionException | TimeoutException e) {
            return false;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return false;
        }
    }
}
