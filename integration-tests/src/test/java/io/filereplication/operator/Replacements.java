package io.filereplication.operator;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FilePath;
import io.filereplication.Problem.Code;
import io.filereplication.cluster.FaultyProxy.Outage;
import io.filereplication.operator.Machine.Entry;
import io.filereplication.operator.ProxyNetwork.Address;
import io.filereplication.operator.Workload.Pace;
import io.filereplication.plugin.MemberChangeException;
import io.filereplication.time.Deadline;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.function.BooleanSupplier;
import org.apache.ratis.protocol.RaftPeerId;

/**
 * The steps that replace the disk of one voter in a healthy group. No other fault can explain a wrong outcome there, so
 * each step waits for the right one, and throws a {@link Violation} otherwise.
 */
final class Replacements {
    /** The only file that may be lost together with a single disk. */
    static final FilePath ONLY_COPY = FilePath.of("only-copy");

    /** A replacement at another address says this if the old disk may have the only copy of a file. */
    static final String ADVICE_TO_FORCE = "force";

    private static final Duration PAUSE = Duration.ofMillis(100);

    private final Machines cluster;
    private final Promise promise;

    Replacements(Machines cluster, Promise promise) {
        this.cluster = cluster;
        this.promise = promise;
    }

    /** At its old address, the node must return by itself. At another one, it must wait, and name the file. */
    String loseOnlyCopy(Machine machine, boolean getsNewAddress) throws IOException, InterruptedException {
        String lost = machine.id();
        cluster.clients.pace = Pace.PAUSED;
        ProxyNetwork.Cut cut = cluster.network.inject(
                Outage.RESET,
                link -> link.isForFiles() && (link.from() == machine.number || link.to() == machine.number));
        await(machine + " accepts a put of one copy", () -> putOneCopy(machine));
        stopForReplacement(machine);
        cluster.network.mend(cut);
        machine.lose(Part.EVERYTHING);
        if (getsNewAddress) {
            cluster.move(machine);
        }
        cluster.start(machine);
        if (getsNewAddress) {
            await(
                    "the replacement of " + lost + " names " + ONLY_COPY + " and the way out",
                    () -> machine.says(ONLY_COPY.value()) && machine.says(ADVICE_TO_FORCE));
            removeByForce(lost);
        }
        awaitSuccessor(machine, lost);
        await(
                machine + " reports " + ONLY_COPY + " as unavailable",
                () -> machine.node().group().unavailable(100).stream()
                        .anyMatch(file -> file.path().equals(ONLY_COPY)));
        return "replaced " + lost + (getsNewAddress ? " at another address" : "");
    }

    private static boolean putOneCopy(Machine machine) {
        byte[] content = machine.process().workload().newContent();
        return Repair.succeeds(machine.process().call(group -> {
            try (FileChange change = group.files().change()) {
                return change.write(ONLY_COPY, Attributes.NONE, out -> out.write(content))
                        .copies(1)
                        .commitAsync();
            }
        }));
    }

    /** The node must not start, and must name both machines. The operator then empties the directory. */
    String copyDirectory(Machine machine, Part part) throws IOException, InterruptedException {
        Machine source = cluster.runningVoters().stream()
                .filter(other -> !other.equals(machine))
                .findFirst()
                .orElseThrow();
        cluster.stop(List.of(machine, source));
        promise.damage(machine.number, Part.EVERYTHING, false);
        machine.copy(part, source);
        cluster.start(machine);
        String failure = machine.startFailure()
                .filter(reason -> reason.contains(machine.name()) && reason.contains(source.name()))
                .orElseThrow(() -> new Violation(machine.name() + " has the " + part + " of " + source.name()
                        + ", and must refuse to start with both names: " + machine.describe()));
        machine.lose(part);
        machine.forgetImages();
        cluster.start(source);
        cluster.start(machine);
        return failure;
    }

    /** The old machine has been removed, so it must not evict its successor, even while that one is silent. */
    String replaceAndRevive(Machine machine) throws IOException, InterruptedException {
        String old = machine.id();
        Address oldAddress = cluster.network.addressOf(machine.number);
        stopForReplacement(machine);
        machine.swapDisks();
        cluster.move(machine);
        cluster.start(machine);
        awaitSuccessor(machine, old);

        String successor = machine.id();
        Address newAddress = cluster.network.addressOf(machine.number);
        switchTo(oldAddress, machine);
        await(old + " has joined again", () -> members().contains(old));
        await(old + " has not evicted " + successor, () -> members().contains(successor));

        switchTo(newAddress, machine);
        machine.eraseSecondDisk();
        removeByForce(old);
        return old + " joined beside " + successor + ", and was removed";
    }

    /** One {@link Machine} plays both machines of a name, each with its own disk and address. */
    private void switchTo(Address address, Machine machine) throws IOException {
        machine.stop();
        machine.swapDisks();
        cluster.moveBack(address);
        cluster.start(machine);
    }

    private void stopForReplacement(Machine machine) {
        machine.stop();
        machine.enterBy(Entry.JOINING);
        promise.damage(machine.number, Part.EVERYTHING, false);
    }

    private void awaitSuccessor(Machine machine, String lost) throws IOException, InterruptedException {
        await("a new id of " + machine.name() + " has replaced " + lost, () -> {
            List<String> ids = members().stream().filter(machine::hasHad).toList();
            return !ids.contains(lost)
                    && ids.equals(List.of(machine.id()))
                    && machine.process().isCurrent();
        });
    }

    private List<String> members() {
        return cluster.leader().map(Machines::members).orElse(List.of());
    }

    private void removeByForce(String id) throws InterruptedException {
        Machine asked = cluster.runningVoters().stream()
                .filter(machine -> !machine.hasHad(id))
                .findFirst()
                .orElseThrow();
        try {
            asked.node().group().changeMembers().force().remove(RaftPeerId.valueOf(id), cluster.bound);
        } catch (MemberChangeException e) {
            throw new Violation("A forced removal fails in a healthy group: " + e.getMessage());
        }
    }

    /** Meanwhile follows the advice of a node that filters keep from joining. */
    private void await(String outcome, BooleanSupplier isReached) throws IOException, InterruptedException {
        Deadline deadline = Polling.deadline(cluster.bound);
        while (!isReached.getAsBoolean()) {
            if (deadline.isOver()) {
                throw new Violation("After " + cluster.bound.toSeconds() + " s, it is not true that " + outcome);
            }
            if (cluster.running().stream()
                    .anyMatch(machine -> machine.reports(Code.JOINING) && machine.says("filter"))) {
                cluster.liftFilters();
            }
            Polling.pause(PAUSE);
        }
    }
}
