package io.filereplication.operator;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileVersion;
import io.filereplication.Problem.Code;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.operator.Ledger.Outcome;
import io.filereplication.operator.Machine.Entry;
import io.filereplication.plugin.FileReplicationNode.Refusal;
import io.filereplication.plugin.MemberChange;
import io.filereplication.plugin.MemberChangeException;
import io.filereplication.status.RaftHealth;
import io.filereplication.time.Deadline;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.apache.ratis.protocol.RaftPeerId;

/**
 * The operator after the faults have ended. Decides only by the status, refusals and exceptions, until the group has
 * its size again, and each member accepts a put and has its files. The {@link Promise} tells which of these actions
 * must never be necessary.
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
    /** Nodes that the operator has started so that they join. */
    private final Set<String> invited = new HashSet<>();
    /** Members that have accepted a put. */
    private final Set<String> writing = new HashSet<>();

    private Deadline election;
    private String obstacle = "";

    Repair(Machines cluster, Promise promise, int size, Consumer<String> diary) {
        this.cluster = cluster;
        this.promise = promise;
        this.size = size;
        this.diary = diary;
        this.election = nextElection();
    }

    static boolean says(Machine machine, String words) {
        return machine.status().problems().stream().anyMatch(problem -> problem.contains(words));
    }

    /** Afterwards, exactly the members run, and all other machines are spares. */
    void run(Duration bound) throws IOException, InterruptedException {
        for (Machine machine : cluster.installed()) {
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
            if (!machine.isRunning()) {
                machine.uninstall(false);
            }
        }
    }

    /** Looks at the group once, and takes at most a few actions. */
    private boolean isWell() throws IOException, InterruptedException {
        for (Machine machine : cluster.running()) {
            follow(machine);
        }
        Optional<Machine> leader = cluster.leader()
                .filter(machine -> succeeds(machine.node().files().awaitCurrent()));
        if (leader.isEmpty()) {
            startStoppedMembers();
            if (!promise.keepsLog() && election.isOver()) {
                diary.accept(new Recovery(cluster, promise).recoverBest());
                election = nextElection();
            }
            return not("no leader commits");
        }
        election = nextElection();
        List<String> members = Machines.members(leader.get());
        if (!members.contains(leader.get().id())) {
            return not(leader.get() + " was removed, but still leads");
        }
        dealWithStrangers(members, leader.get());
        return hasOnlyLivingMembers(members, leader.get())
                && hasNobodyWaiting(members)
                && hasNoLostFiles(leader.get())
                && hasEnoughUnfilteredMembers()
                && hasItsSize(members, leader.get())
                && hasNoProblems()
                && acceptsPuts()
                && hasAllFiles()
                && members.equals(Machines.members(leader.get()));
    }

    /** A node may have become a member just before the operator stopped it. */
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
        if (promise.keepsLog() && says(machine, "have diverged")) {
            throw new Violation("The logs have diverged, although only a minority of the disks was damaged");
        }
        if (says(machine, "have diverged") || says(machine, "another history")) {
            promise.alarm();
        }
        if (machine.node()
                .group()
                .raftProblem()
                .filter(RaftHealth.Problem::needsRestart)
                .isPresent()) {
            diary.accept("restart " + machine.describe());
            cluster.restart(machine);
        }
    }

    /** Nodes outside the group join if the group needs them and they say that they can. The others are stopped. */
    private void dealWithStrangers(List<String> members, Machine leader) throws IOException, InterruptedException {
        for (Machine machine : cluster.running()) {
            boolean isUsable = unusable(machine, leader).isEmpty();
            if (members.contains(machine.id()) || (isUsable && invited.contains(machine.id()))) {
                continue;
            }
            boolean canJoin = machine.node().refused().isPresent() || says(machine, "removed");
            boolean isWanted = isUsable && canJoin && members.size() < size;
            diary.accept((isWanted ? "let join " : "stop ") + machine.describe());
            machine.stop();
            if (isWanted) {
                invite(machine);
            }
        }
    }

    private boolean hasNobodyWaiting(List<String> members) throws IOException, InterruptedException {
        for (Machine machine : cluster.running()) {
            if (!members.contains(machine.id())) {
                if (says(machine, "filter")) {
                    liftFilters();
                }
                return not(machine + " does not join");
            }
        }
        return true;
    }

    private void invite(Machine machine) throws IOException {
        invited.add(machine.id());
        machine.enterBy(Entry.JOINING);
        cluster.start(machine);
    }

    private boolean hasOnlyLivingMembers(List<String> members, Machine leader)
            throws IOException, InterruptedException {
        for (String id : members) {
            Optional<Machine> machine = cluster.withId(id);
            if (machine.isPresent() && machine.get().startFailure().isEmpty()) {
                cluster.start(machine.get());
            }
            Optional<String> reason = machine.isEmpty() ? Optional.of("it is gone") : unusable(machine.get(), leader);
            if (reason.isPresent()) {
                if (promise.keepsLog()
                        && machine.filter(it -> !promise.isDamaged(it.number)).isPresent()) {
                    throw new Violation("The undamaged member " + id + " must be replaced: " + reason.get());
                }
                diary.accept("remove " + id + ": " + reason.get());
                remove(id, leader);
                return false;
            }
        }
        return true;
    }

    /** Returns why a node needs an empty Raft directory and a new id. */
    private static Optional<String> unusable(Machine machine, Machine leader) {
        if (!machine.isRunning()) {
            return machine.startFailure();
        }
        return machine.node()
                .refused()
                .filter(refusal -> !refusal.canJoin())
                .map(Refusal::sentence)
                .or(() -> machine.equals(leader) ? Optional.empty() : conflict(leader, machine))
                .or(() -> machine.equals(leader) ? Optional.empty() : conflict(machine, leader));
    }

    private static Optional<String> conflict(Machine asked, Machine named) {
        return asked.status().problems().stream()
                .filter(problem -> problem.contains(named.id())
                        && (problem.contains("have diverged") || problem.contains("to another history of this group")))
                .findAny();
    }

    private void remove(String id, Machine leader) throws IOException, InterruptedException {
        MemberChange change = leader.node().group().changeMembers();
        try {
            (promise.keepsFiles() ? change : change.force()).remove(RaftPeerId.valueOf(id), COMMAND_TIMEOUT);
            obstacle = id + " was just removed";
        } catch (MemberChangeException e) {
            failed(e);
        }
    }

    private void failed(MemberChangeException failure) throws IOException, InterruptedException {
        obstacle = failure.getMessage();
        diary.accept(obstacle);
        if (obstacle.contains("filter")) {
            liftFilters();
        }
    }

    private boolean hasNoLostFiles(Machine leader) {
        for (Machine machine : cluster.running()) {
            List<FileVersion> lost = machine.node().group().unavailable(100);
            if (lost.isEmpty()) {
                continue;
            }
            if (promise.keepsFiles()) {
                // The node may have asked before the faults ended, so only the bound decides.
                machine.node().group().runCatchUp();
                return not(machine + " says that no member has " + lost);
            }
            promise.alarm();
            diary.accept("delete " + lost + ", which no member has");
            lost.forEach(file -> succeeds(leader.node().files().deleteAsync(file.path())));
            return not("files were just deleted");
        }
        return true;
    }

    private boolean hasItsSize(List<String> members, Machine leader) throws IOException, InterruptedException {
        if (members.size() > Machines.MAX_VOTERS) {
            remove(members.get(0), leader);
            return false;
        }
        if (members.size() >= size) {
            return true;
        }
        Machine spare = cluster.spares().stream()
                .findFirst()
                .or(() -> cluster.installed().stream()
                        .filter(machine -> !members.contains(machine.id()))
                        .findFirst())
                .orElseThrow();
        spare.uninstall(true);
        spare.install(Entry.JOINING, false);
        diary.accept("let " + spare + " join");
        invite(spare);
        return not(spare + " does not join");
    }

    /**
     * A put of a hot file needs a majority that wants it. So does a new member, and the next round relies on so many
     * copies.
     */
    private boolean hasEnoughUnfilteredMembers() throws IOException, InterruptedException {
        List<Machine> members = cluster.running();
        if (2 * members.stream().filter(Machine::isFiltered).count() < members.size()) {
            return true;
        }
        liftFilters();
        return not("filters were just lifted");
    }

    private void liftFilters() throws IOException, InterruptedException {
        for (Machine machine : cluster.running()) {
            if (machine.isFiltered()) {
                diary.accept("lift the filter of " + machine);
                machine.liftFilter();
                cluster.restart(machine);
            }
        }
    }

    private boolean hasNoProblems() throws InterruptedException, IOException {
        for (Machine machine : cluster.running()) {
            if (machine.status().problemDetails().stream()
                    .anyMatch(problem ->
                            problem.code() == Code.HISTORY_MISMATCH || problem.code() == Code.ROOT_REPLACED)) {
                diary.accept("accept the manifest on " + machine.describe());
                boolean unused = succeeds(machine.node().group().acceptManifestAsync());
            }
            // A list with nodes that never joined does no harm, and the next start corrects it.
            Optional<String> problem = machine.status().problems().stream()
                    .filter(sentence -> !sentence.startsWith("The settings list"))
                    .findAny();
            if (problem.isPresent()) {
                return not(machine + " says: " + problem.get());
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
            if (!succeeds(machine.node().files().awaitCurrent())) {
                return not(machine + " does not follow the log");
            }
            try {
                Map<FilePath, Sha256> found = Views.digests(machine.storageRoot());
                Predicate<FileEntry> wanted = machine.wanted().or(file -> found.containsKey(file.path()));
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
