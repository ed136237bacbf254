package io.filereplication.simulation;

import io.filereplication.pull.PullProbe;
import java.util.Arrays;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;

/** How many faults of which kind were met by pulls in which state. */
final class FaultTable {
    private final Map<FaultKind, Map<PullProbe.State, Long>> cells = new EnumMap<>(FaultKind.class);
    private final Map<FaultKind, Long> totals = new EnumMap<>(FaultKind.class);

    FaultTable() {
        for (FaultKind kind : FaultKind.values()) {
            cells.put(kind, new EnumMap<>(PullProbe.State.class));
            totals.put(kind, 0L);
        }
    }

    void count(FaultKind kind, Set<PullProbe.State> states) {
        totals.merge(kind, 1L, Long::sum);
        for (PullProbe.State state : states) {
            row(kind).merge(state, 1L, Long::sum);
        }
    }

    private Map<PullProbe.State, Long> row(FaultKind kind) {
        Map<PullProbe.State, Long> row = cells.get(kind);
        if (row == null) {
            throw new IllegalStateException("Every kind has a row: " + kind);
        }
        return row;
    }

    void add(FaultTable other) {
        for (FaultKind kind : FaultKind.values()) {
            totals.merge(kind, other.total(kind), Long::sum);
            other.row(kind).forEach((state, count) -> row(kind).merge(state, count, Long::sum));
        }
    }

    long total(FaultKind kind) {
        return totals.getOrDefault(kind, 0L);
    }

    long total() {
        return totals.values().stream().mapToLong(Long::longValue).sum();
    }

    /**
     * The kinds of faults that did not happen, and the states of a pull that no fault has met. Nothing meets a pull
     * that has ended.
     */
    List<String> unseen() {
        Stream<FaultKind> kinds = totals.keySet().stream().filter(kind -> total(kind) == 0);
        Stream<PullProbe.State> states = Arrays.stream(PullProbe.State.values())
                .filter(state -> state != PullProbe.State.ENDED
                        && cells.values().stream().noneMatch(row -> row.containsKey(state)));
        return Stream.concat(kinds, states).map(String::valueOf).toList();
    }

    @Override
    public String toString() {
        StringBuilder text = new StringBuilder(String.format("%-24s%9s", "", "all"));
        for (PullProbe.State state : PullProbe.State.values()) {
            text.append(String.format("%14s", state));
        }
        for (FaultKind kind : FaultKind.values()) {
            text.append(String.format("%n%-24s%9d", kind, total(kind)));
            for (PullProbe.State state : PullProbe.State.values()) {
                text.append(String.format("%14d", row(kind).getOrDefault(state, 0L)));
            }
        }
        return text.toString();
    }
}
