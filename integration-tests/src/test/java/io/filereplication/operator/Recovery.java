package io.filereplication.operator;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.operator.Ledger.Sample;
import io.filereplication.operator.Machine.Duty;
import io.filereplication.plugin.RecoveryReport;
import java.io.IOException;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;

/**
 * {@code member recover}, which ends the guarantees of the former history, but must keep what the survivor itself has
 * applied.
 */
final class Recovery {
    private static final Duration START_TIMEOUT = Duration.ofMinutes(2);

    private final Machines cluster;
    private final Promise promise;

    Recovery(Machines cluster, Promise promise) {
        this.cluster = cluster;
        this.promise = promise;
    }

    /**
     * The runbook for a lost quorum: compares the survivors, recovers the best one, and lets the others join with empty
     * Raft directories.
     */
    String recoverBest() throws IOException, InterruptedException {
        Map<Machine, RecoveryReport> reports = new HashMap<>();
        cluster.stop(cluster.installed());
        for (Machine machine : cluster.installed()) {
            preview(machine).ifPresent(report -> reports.put(machine, report));
        }
        Optional<Machine> best = reports.keySet().stream()
                .max(Comparator.comparing(
                        reports::get,
                        Comparator.comparingLong(RecoveryReport::lastTerm)
                                .thenComparingLong(RecoveryReport::lastIndex)));
        for (Machine machine : cluster.installed()) {
            if (!best.equals(Optional.of(machine))) {
                machine.discardLog();
                machine.assign(machine.duty() == Duty.RETIRED ? Duty.RETIRED : Duty.NEW);
            }
        }
        promise.alarm();
        String result = "no log is left, so the voters begin a new group";
        if (best.isPresent()) {
            result = "recover " + best.get() + ": " + recover(best.get());
        } else {
            // The first list of a group must not have a listener.
            cluster.installed().forEach(machine -> machine.setListener(false));
        }
        for (Machine machine : cluster.listed()) {
            cluster.start(machine);
        }
        return result;
    }

    private Optional<RecoveryReport> preview(Machine machine) {
        try {
            return Optional.of(cluster.builder(machine).previewRecovery());
        } catch (IOException e) {
            return Optional.empty();
        }
    }

    /** Recovers and starts {@code machine}, whatever the others do. */
    String recover(Machine machine) throws IOException, InterruptedException {
        machine.stop();
        Optional<Sample> before = machine.lastSample().filter(_ -> !promise.isDamaged(machine.number));
        RecoveryReport report;
        try {
            report = cluster.builder(machine).recover();
        } catch (IOException e) {
            if (before.isPresent()) {
                throw new Violation("The undamaged " + machine + " cannot be recovered: " + e);
            }
            return e.getMessage();
        }
        promise.recovered(machine.id());
        machine.setListener(false);
        machine.assign(Duty.NEW);
        cluster.start(machine);
        if (!machine.isRunning() || !Polling.until(START_TIMEOUT, machine.process()::isCurrent)) {
            throw new Violation("The recovered node does not work: " + machine.describe());
        }
        before.ifPresent(sample -> requireKept(sample, machine.manifest()));
        return "from index " + report.lastIndex() + " of term " + report.lastTerm();
    }

    static void requireKept(Sample before, Map<FilePath, FileEntry> after) {
        for (FileEntry entry : before.files().values()) {
            FileEntry now = after.get(entry.path());
            if (Workload.isPermanent(entry.path())
                    && (now == null
                            || !now.hasContentOf(entry)
                            || !now.createdAt().equals(entry.createdAt()))) {
                throw new Violation("The recovery of " + before.node() + " turned " + entry + " into " + now);
            }
        }
    }
}
