package io.filereplication.metrics;

import io.filereplication.metrics.NodeMetrics.Source;
import io.filereplication.time.Ticker;
import io.micrometer.core.instrument.FunctionCounter;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.Meter;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Tag;
import io.micrometer.core.instrument.Timer;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;

/**
 * The meters of the {@link Catalogue} in one registry of Micrometer. This is the only class of the package that needs
 * Micrometer.
 *
 * <p>Counters and gauges read a cached {@link Sample} when the registry reads them. Micrometer has no histogram that
 * reads a function, so each update records the new durations in a timer.
 *
 * <p>Thread-safe. Updates hold this object's lock while they call the registry. Reading a meter takes no lock of this
 * class.
 */
public final class MicrometerExport implements NodeMetrics.Export {
    private static final double NANOS_PER_SECOND = 1e9;
    private static final Duration[] BOUNDS = DurationCounts.BOUNDS_SECONDS.stream()
            .map(seconds -> Duration.ofNanos(Math.round(seconds * NANOS_PER_SECOND)))
            .toArray(Duration[]::new);

    private final MeterRegistry registry;
    private final Ticker ticker;
    private final Map<Source, Group> groups = new HashMap<>();
    private boolean isFirstUpdate = true;
    private boolean closed;

    private MicrometerExport(MeterRegistry registry, Ticker ticker) {
        this.registry = registry;
        this.ticker = ticker;
    }

    /**
     * Registers the meters of {@code metrics}, and keeps them up to date until either argument is closed. Idempotent.
     */
    public static void bind(NodeMetrics metrics, MeterRegistry registry) {
        metrics.export(registry, new MicrometerExport(registry, metrics.ticker()));
    }

    @Override
    public synchronized boolean update(List<Source> sources) {
        if (closed || registry.isClosed()) {
            return false;
        }
        // First, because a group that was added again has the same meter ids.
        retain(new HashSet<>(sources));
        for (Source source : sources) {
            groups.computeIfAbsent(source, Group::new).update();
        }
        isFirstUpdate = false;
        return true;
    }

    @Override
    public synchronized void close() {
        closed = true;
        retain(Set.of());
    }

    private void retain(Set<Source> present) {
        groups.entrySet().removeIf(group -> {
            boolean isGone = !present.contains(group.getKey());
            if (isGone) {
                group.getValue().remove();
            }
            return isGone;
        });
    }

    /** Micrometer's names have dots, and each registry converts them. A timer gets its unit from the registry. */
    private static String nameOf(Metric metric) {
        String name = (PrometheusText.PREFIX + metric.name()).replace('_', '.');
        return metric instanceof Metric.Durations ? name.replaceFirst("\\.seconds$", "") : name;
    }

    private record Taken(long atNanos, Sample sample) {}

    private record Series(Metric metric, List<String> labelValues) {}

    /** The meters of one group. */
    private final class Group {
        private final Source source;
        /** Micrometer refers to each {@link Value} only weakly, so this map keeps them alive. */
        private final Map<Series, Value> values = new HashMap<>();

        private final Map<Metric, Histogram> histograms = new HashMap<>();
        private volatile Taken newest;

        Group(Source source) {
            this.source = source;
            newest = new Taken(ticker.nanoTime(), source.get());
        }

        /** One sample serves all meters of a scrape. */
        Sample sample() {
            Taken taken = newest;
            if (ticker.nanoTime() - taken.atNanos() >= GroupMetrics.FRESH.toNanos()) {
                taken = new Taken(ticker.nanoTime(), source.get());
                newest = taken;
            }
            return taken.sample();
        }

        void update() {
            Sample now = sample();
            values.entrySet().removeIf(each -> {
                Series series = each.getKey();
                boolean isGone = !now.numbersOf(series.metric()).containsKey(series.labelValues());
                if (isGone) {
                    registry.remove(each.getValue().meter);
                }
                return isGone;
            });
            for (Metric metric : Catalogue.all()) {
                now.numbersOf(metric)
                        .forEach((labelValues, number) -> values.computeIfAbsent(
                                new Series(metric, labelValues),
                                series -> new Value(this, series, tags(now, metric, labelValues), number)));
                DurationCounts counts = now.durations().get(metric.name());
                if (counts != null) {
                    // Recording the past of a process that has run for long would take an unbounded time.
                    DurationCounts skipped = isFirstUpdate ? counts : DurationCounts.NONE;
                    histograms
                            .computeIfAbsent(
                                    metric, key -> new Histogram(metric, tags(now, metric, List.of()), skipped))
                            .advanceTo(counts);
                }
            }
        }

        void remove() {
            values.values().forEach(value -> registry.remove(value.meter));
            histograms.values().forEach(histogram -> registry.remove(histogram.timer));
        }
    }

    private static List<Tag> tags(Sample sample, Metric metric, List<String> labelValues) {
        return sample.labels(metric, labelValues).entrySet().stream()
                .map(label -> Tag.of(label.getKey(), label.getValue()))
                .toList();
    }

    /** A counter or a gauge. */
    private final class Value {
        private final Group group;
        private final Series series;
        private final Meter meter;
        private volatile Number last;

        Value(Group group, Series series, List<Tag> tags, Number first) {
            this.group = group;
            this.series = series;
            last = first;
            String name = nameOf(series.metric());
            Metric.Description description = series.metric().description();
            meter = description.kind() == Metric.Kind.COUNTER
                    ? FunctionCounter.builder(name, this, Value::read)
                            .description(description.meaning())
                            .tags(tags)
                            .register(registry)
                    : Gauge.builder(name, this, Value::read)
                            .description(description.meaning())
                            .tags(tags)
                            .register(registry);
        }

        /**
         * A peer that has left keeps its last number until the next update, because 0 would look like a reset or a
         * failure.
         */
        private double read() {
            Number now = group.sample().numbersOf(series.metric()).getOrDefault(series.labelValues(), last);
            last = now;
            return now.doubleValue();
        }
    }

    /** A timer with the buckets of {@link DurationCounts}. */
    private final class Histogram {
        private final Timer timer;
        private DurationCounts recorded;

        Histogram(Metric metric, List<Tag> tags, DurationCounts skipped) {
            recorded = skipped;
            timer = Timer.builder(nameOf(metric))
                    .description(metric.description().meaning())
                    .tags(tags)
                    .serviceLevelObjectives(BOUNDS)
                    .register(registry);
        }

        /**
         * Records the new durations, of which only the buckets and the sum are known. Each gets the same relative
         * position in its bucket, chosen so that the sum is right. The last bucket has no upper bound, and takes the
         * rest.
         */
        void advanceTo(DurationCounts now) {
            DurationCounts added = now.since(recorded);
            double restNanos = added.sumSeconds() * NANOS_PER_SECOND;
            double widthNanos = 0;
            for (int i = 0; i <= BOUNDS.length; i++) {
                double count = added.buckets().get(i);
                restNanos -= count * lowestNanos(i);
                widthNanos += count * widthNanos(i);
            }
            double position = widthNanos == 0 ? 0 : Math.max(0, Math.min(1, restNanos / widthNanos));
            double beyondNanos = Math.max(0, restNanos - widthNanos);
            double sumNanos = 0;
            for (int i = 0; i <= BOUNDS.length; i++) {
                long count = added.buckets().get(i);
                double aboveLowest = i < BOUNDS.length ? position * widthNanos(i) : beyondNanos / Math.max(1, count);
                long nanos = lowestNanos(i) + Math.round(aboveLowest);
                for (long each = 0; each < count; each++) {
                    timer.record(nanos, TimeUnit.NANOSECONDS);
                }
                sumNanos += (double) count * nanos;
            }
            // The buckets and the sum are not read at the same moment. The next update makes up for the difference.
            recorded = new DurationCounts(now.buckets(), recorded.sumSeconds() + sumNanos / NANOS_PER_SECOND);
        }
    }

    private static long lowestNanos(int bucket) {
        return bucket == 0 ? 0 : BOUNDS[bucket - 1].toNanos() + 1;
    }

    private static long widthNanos(int bucket) {
        return bucket == BOUNDS.length ? 0 : BOUNDS[bucket].toNanos() - lowestNanos(bucket);
    }
}
