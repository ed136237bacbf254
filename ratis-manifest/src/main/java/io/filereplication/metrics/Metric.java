package io.filereplication.metrics;

import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.function.ToDoubleFunction;
import java.util.function.ToLongFunction;

/** A metric: its name, its meaning, and a function that reads it. */
public sealed interface Metric {
    /** The kind of a metric. */
    enum Kind {
        /** Monotonically increasing. Starts from zero in each process. */
        COUNTER,
        /** A current value, which can rise and fall. */
        GAUGE,
        /** Durations, counted in buckets. */
        HISTOGRAM
    }

    /**
     * The description of a metric for operators.
     *
     * @param name lower case with underscores, the unit last; the same in Ratis's metrics, in JMX and in the documents
     * @param labels names of the labels, such as {@code peer}; empty for a metric with a single number
     * @param meaning one sentence without a full stop
     * @param act when and why an operator should investigate or be alerted; may be empty
     */
    record Description(String name, Kind kind, List<String> labels, String meaning, String act) {
        public Description {
            labels = List.copyOf(labels);
        }
    }

    Description description();

    /** The name in the description. */
    default String name() {
        return description().name();
    }

    /** Numbers by label values, in the order of the labels. A metric without labels has a single number. */
    record Numbers(Description description, Function<Observation, Map<List<String>, Number>> values)
            implements Metric {}

    /** A distribution of durations. */
    record Durations(Description description, Function<Reading, DurationCounts> counts) implements Metric {}

    static Metric counter(String name, String meaning, ToLongFunction<Reading> value) {
        return counter(name, meaning, "", value);
    }

    static Metric counter(String name, String meaning, String act, ToLongFunction<Reading> value) {
        return counters(name, List.of(), meaning, act, now -> Map.of(List.of(), value.applyAsLong(now)));
    }

    static Metric gauge(String name, String meaning, ToLongFunction<Reading> value) {
        return gauge(name, meaning, "", value);
    }

    static Metric gauge(String name, String meaning, String act, ToLongFunction<Reading> value) {
        return gauges(name, List.of(), meaning, act, now -> Map.of(List.of(), value.applyAsLong(now)));
    }

    /** A gauge with a fractional value, such as seconds or a ratio. */
    static Metric fraction(String name, String meaning, String act, ToDoubleFunction<Reading> value) {
        return gauges(name, List.of(), meaning, act, now -> Map.of(List.of(), value.applyAsDouble(now)));
    }

    /** The growth of {@code counted} per second, over about the last minute. */
    static Metric rate(String name, String meaning, ToLongFunction<Reading> counted) {
        return new Numbers(
                new Description(name, Kind.GAUGE, List.of(), meaning + ", over the last minute", ""),
                seen -> Map.of(List.of(), seen.perSecond(counted)));
    }

    /** A counter for each combination of label values. */
    static Metric counters(
            String name,
            List<String> labels,
            String meaning,
            String act,
            Function<Reading, Map<List<String>, Number>> values) {
        return new Numbers(new Description(name, Kind.COUNTER, labels, meaning, act), seen -> values.apply(seen.now()));
    }

    /** A gauge for each combination of label values. */
    static Metric gauges(
            String name,
            List<String> labels,
            String meaning,
            String act,
            Function<Reading, Map<List<String>, Number>> values) {
        return new Numbers(new Description(name, Kind.GAUGE, labels, meaning, act), seen -> values.apply(seen.now()));
    }

    static Metric durations(String name, String meaning, String act, Function<Reading, DurationCounts> counts) {
        return new Durations(new Description(name, Kind.HISTOGRAM, List.of(), meaning, act), counts);
    }
}
