package io.filereplication.orders;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.atomic.AtomicInteger;

/** Counts what a search has reached, and reports its violations. Thread-safe. */
final class Tally {
    enum Event {
        ELECTIONS,
        ELECTIONS_OF_FILE_GROUPS,
        EPISODES,
        WRITES,
        PUTS,
        CURRENT_READS,
        RESETS,
        TRANSFERS,
        PAUSES,
        RESTARTS,
        SNAPSHOTS_FROM_RATIS,
        SHIPPED_SNAPSHOTS,
        CHANGES_OF_MEMBERS,
        ADDED_LISTENERS
    }

    static final String VIOLATION = "VIOLATION ";

    private final Map<Event, Long> counts = new ConcurrentSkipListMap<>();
    private final AtomicInteger violations = new AtomicInteger();
    private final Path reports;

    Tally(Path reports) {
        this.reports = reports;
    }

    void count(Event event) {
        counts.merge(event, 1L, Long::sum);
    }

    long total(Event event) {
        return counts.getOrDefault(event, 0L);
    }

    int violations() {
        return violations.get();
    }

    void report(String violation, String evidence) {
        Path file = reports.resolve("violation-" + violations.incrementAndGet() + ".txt");
        try {
            Files.writeString(file, evidence + violation + "\n");
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        System.out.println(VIOLATION + violation + ", after " + total(Event.ELECTIONS) + " elections; see " + file);
    }

    @Override
    public String toString() {
        return counts.toString();
    }
}
