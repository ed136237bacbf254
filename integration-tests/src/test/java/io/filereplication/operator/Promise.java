package io.filereplication.operator;

import java.util.HashSet;
import java.util.Optional;
import java.util.Set;

/**
 * The damage of one round, and the guarantees that still apply after it. Only damage and force end a guarantee. A
 * change of members never does, because the group must reject an unsafe change.
 */
final class Promise {
    private final Set<Integer> damaged = new HashSet<>();
    private final Set<Integer> forcedOut = new HashSet<>();
    private final Set<Integer> withDamagedLog = new HashSet<>();
    private final Set<Integer> withDamagedRecord = new HashSet<>();
    /** The smallest number of voters that the group may have now. */
    private int voters;

    private Optional<String> ended = Optional.empty();
    private boolean keepsFiles = true;
    private boolean hadAlarm;
    private boolean wasRecovered;

    Promise(int voters) {
        this.voters = voters;
    }

    int voters() {
        return voters;
    }

    void votersAre(int count) {
        voters = count;
    }

    /** Returns why this damage would end the guarantees, or nothing. */
    Optional<String> objection(int machine, Part part, boolean isRollback) {
        Set<Integer> all = new HashSet<>(damaged);
        all.add(machine);
        if (!isMinority(all)) {
            return Optional.of(all.size() + " disks of " + voters + " voters are damaged");
        }
        boolean leavesEmptyLog = !isRollback && (part == Part.EVERYTHING || part == Part.RAFT_DIRECTORY);
        boolean hasNoWitness = (part.touchesRaftDirectory() || withDamagedLog.contains(machine))
                && (part.touchesRecordOfLog() || withDamagedRecord.contains(machine));
        return hasNoWitness && !leavesEmptyLog
                ? Optional.of("the Raft directory and the storage root of one machine are damaged together")
                : Optional.empty();
    }

    void damage(int machine, Part part, boolean isRollback) {
        objection(machine, part, isRollback).ifPresent(this::end);
        damaged.add(machine);
        if (part.touchesRaftDirectory()) {
            withDamagedLog.add(machine);
        }
        if (part.touchesRecordOfLog()) {
            withDamagedRecord.add(machine);
        }
        countCopies();
    }

    /** A forced removal takes the member's copies of the files with it, but does not endanger the log. */
    void forceOut(int machine) {
        forcedOut.add(machine);
        countCopies();
    }

    private void countCopies() {
        Set<Integer> gone = new HashSet<>(damaged);
        gone.addAll(forcedOut);
        keepsFiles &= isMinority(gone);
    }

    private boolean isMinority(Set<Integer> machines) {
        return 2 * machines.size() < voters;
    }

    /** The survivor begins a history of its own, and the former members may continue theirs. */
    void recovered(String survivor) {
        end(survivor + " was recovered");
        wasRecovered = true;
        hadAlarm = true;
        voters = 1;
    }

    private void end(String reason) {
        ended = ended.or(() -> Optional.of(reason));
    }

    /** Notes that the operator was told of a possible loss. */
    void alarm() {
        hadAlarm = true;
    }

    boolean hadAlarm() {
        return hadAlarm;
    }

    boolean isDamaged(int machine) {
        return damaged.contains(machine);
    }

    /** True while there must be one log with every acknowledged change, and a quorum once the faults end. */
    boolean keepsLog() {
        return ended.isEmpty();
    }

    /** True while each history must have one log, even if there are several histories. */
    boolean keepsEachHistory() {
        return keepsLog() || (wasRecovered && damaged.isEmpty());
    }

    /** True while a member must have the bytes of each registered file. */
    boolean keepsFiles() {
        return keepsLog() && keepsFiles;
    }

    @Override
    public String toString() {
        return ended.map(reason -> "no loss may be silent, because " + reason)
                .orElse(keepsFiles ? "nothing may be lost" : "only files of members that were forced out may be lost");
    }
}
