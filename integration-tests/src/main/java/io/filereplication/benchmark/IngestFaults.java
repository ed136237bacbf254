package io.filereplication.benchmark;

import io.filereplication.benchmark.IngestGroup.Latency;
import io.filereplication.benchmark.IngestGroup.Load;
import io.filereplication.benchmark.IngestGroup.Writing;
import io.filereplication.benchmark.IngestSettings.Row;
import io.filereplication.benchmark.IngestSettings.Side;
import io.filereplication.time.Deadline;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.TimeUnit;

/** Measures the latency of puts from the moment at which one follower fails. The leader is the writer. */
final class IngestFaults {
    private static final Duration HEALTHY_TURN = Duration.ofSeconds(1);
    private static final long ONSET_MILLIS = 250;
    private static final double SLOW_MBIT = IngestSettings.LINK_MBIT / 10.0;
    private static final double COPIES_TOLERANCE = 0.2;

    private final Report report;
    private final IngestSettings settings;
    private final int voters;
    private final Map<Side, Subject> subjects = new EnumMap<>(Side.class);
    private final List<Side> order;

    /** Members are killed last, because a restarted JVM is slow. */
    enum Fault {
        SLOW,
        FROZEN,
        DEAD
    }

    private record Sample(double copiesBefore, Latency latency) {}

    IngestFaults(Report report, IngestSettings settings, int voters, Map<Side, IngestGroup> groups) {
        this.report = report;
        this.settings = settings;
        this.voters = voters;
        groups.forEach((side, group) -> subjects.put(side, new Subject(group, side == Side.STREAM)));
        subjects.remove(Side.RATIS); // its stream needs every member
        order = new ArrayList<>(subjects.keySet());
    }

    void run() throws Exception {
        for (Subject subject : subjects.values()) {
            subject.measureHealthyCopies();
        }
        for (Fault fault : settings.faults()) {
            for (Row row : settings.faultRows()) {
                for (int position : settings.faultPositions()) {
                    if (position < voters) {
                        measure(row, fault, position);
                    }
                }
            }
        }
    }

    private void measure(Row row, Fault fault, int position) throws Exception {
        Collections.reverse(order);
        Map<Side, Sample> samples = new EnumMap<>(Side.class);
        report.note(Runs.of(1, 1, () -> {
            for (Side side : order) {
                samples.put(side, Objects.requireNonNull(subjects.get(side)).measure(row.load(), fault, position));
            }
            return samples;
        }));
        String name = settings.resultName(voters, row.name()) + "_" + BenchmarkProperties.name(fault) + position;
        samples.forEach((side, sample) -> {
            String prefix = name + "_" + BenchmarkProperties.name(side);
            report.add(Result.once(prefix + "_copies_before", "copies", "", sample.copiesBefore()));
            report.add(
                    Result.once(prefix + "_p50_ms", "ms", "", sample.latency().medianMillis()));
            report.add(
                    Result.once(prefix + "_max_ms", "ms", "", sample.latency().maxMillis()));
        });
        Sample ours = samples.get(Side.FILE);
        Sample released = samples.get(Side.RELEASED);
        if (ours != null && released != null) {
            double ratio = ours.latency().medianMillis() / released.latency().medianMillis();
            report.add(Result.once(name + "_p50_over_released", "", "<= 1.1", ratio));
        }
    }

    /** A group in which faults are injected. */
    private final class Subject {
        private final IngestGroup group;
        private final boolean isStream;
        private final Map<Load, Double> healthyCopies = new HashMap<>();

        Subject(IngestGroup group, boolean isStream) {
            this.group = group;
            this.isStream = isStream;
        }

        void measureHealthyCopies() throws Exception {
            for (Row row : settings.faultRows()) {
                healthyCopies.put(
                        row.load(),
                        group.write(row.load(), settings.turn(), isStream).copies());
            }
        }

        Sample measure(Load load, Fault fault, int position) throws Exception {
            double copiesBefore = writeUntilRecovered(load);
            Writing writing = group.startWriting(load, isStream);
            TimeUnit.MILLISECONDS.sleep(ONSET_MILLIS);
            writing.resetLatency();
            switch (fault) {
                case SLOW -> group.limitLink(position, SLOW_MBIT);
                case FROZEN -> group.signal(position, "STOP");
                case DEAD -> group.kill(position);
            }
            TimeUnit.NANOSECONDS.sleep(settings.turn().toNanos());
            writing.stop();
            Latency latency = writing.awaitPuts();
            switch (fault) {
                case SLOW -> group.limitLink(position, IngestSettings.LINK_MBIT);
                case FROZEN -> group.signal(position, "CONT");
                case DEAD -> group.restart(position);
            }
            group.awaitReady();
            var _ = writing.awaitFiles();
            return new Sample(copiesBefore, latency);
        }

        /**
         * Members bypass a failed relay for a while, which would hide the onset of the next fault. So this method
         * writes until the writer sends as few copies as before the first fault, and returns the last count.
         */
        private double writeUntilRecovered(Load load) throws Exception {
            double maxCopies = Objects.requireNonNull(healthyCopies.get(load)) + COPIES_TOLERANCE;
            Deadline deadline = new Deadline(System::nanoTime, settings.recovery());
            double copies;
            do {
                copies = group.write(load, HEALTHY_TURN, isStream).copies();
            } while (copies > maxCopies && !deadline.isOver());
            return copies;
        }
    }
}
