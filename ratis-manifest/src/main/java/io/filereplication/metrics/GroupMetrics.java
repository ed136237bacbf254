package io.filereplication.metrics;

import io.filereplication.time.Scheduler;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import org.apache.ratis.metrics.MetricRegistries;
import org.apache.ratis.metrics.MetricRegistryInfo;
import org.apache.ratis.metrics.RatisMetricRegistry;
import org.apache.ratis.protocol.RaftGroupMemberId;
import org.jspecify.annotations.Nullable;

/**
 * The metrics of one group on one node. Between {@link #register} and {@link #close} they are registered in Ratis's
 * metrics registries, and in JMX if the embedder's metrics implementation supports it.
 *
 * <p>Each metric is a gauge there, because its value is counted elsewhere. A metric with labels has one gauge for each
 * combination of label values, and these gauges are added and removed at run time. A distribution has five gauges:
 * {@code _count}, {@code _mean}, {@code _p50}, {@code _p95} and {@code _p99}. All of these except {@code _count} cover
 * the last minute.
 *
 * <p>Ratis's counters and timers are not used: the core would need Ratis, and a {@code Timekeeper} cannot measure a
 * pull that waits, fails twice, and ends on another thread.
 *
 * <p>Thread-safe. Reading a metric holds a lock only for a map look-up, and never blocks on I/O.
 */
public final class GroupMetrics implements AutoCloseable {
    /** The application name in Ratis's registries. It is also the JMX domain. */
    public static final String APPLICATION = SnapshotMetrics.APPLICATION;
    /** The component name in Ratis's registries. */
    public static final String COMPONENT = "group";

    private static final String DESCRIPTION = "Metrics of file replication";
    /** Maximum number of gauges of one metric. Members times reasons is always fewer. */
    private static final int MAX_VALUES = 10_240;

    /** A reading is cached for this long. */
    static final Duration FRESH = Duration.ofMillis(500);
    /** Interval between the readings that are retained for comparison. */
    static final Duration INTERVAL = Duration.ofSeconds(5);
    /** Age of the reading that is used for comparison. */
    static final Duration WINDOW = Duration.ofMinutes(1);

    private static final int MAX_EARLIER = (int) WINDOW.dividedBy(INTERVAL) + 1;
    private static final double NANOS_PER_SECOND = 1e9;

    private record Taken(long atNanos, Reading reading) {}

    private final RaftGroupMemberId member;
    private final Scheduler scheduler;
    private final Supplier<Reading> source;
    /** Earlier readings, oldest first. */
    private final Deque<Taken> earlier = new ArrayDeque<>();

    private final Map<List<String>, Long> s3Requests = new ConcurrentHashMap<>();

    /**
     * The constructor takes no reading, because it may run in the registry, for which Ratis's {@code getDivision}
     * waits.
     */
    private volatile @Nullable Taken newest;

    /** Names of the gauges for label values. Guarded by this object. */
    private final Set<String> labelled = new HashSet<>();

    private @Nullable RatisMetricRegistry registry;
    private boolean closed;

    /**
     * Creates the metrics of {@code member}. {@code source} provides readings and must be fast. {@code scheduler}
     * provides the clock and the threads.
     */
    public GroupMetrics(RaftGroupMemberId member, Supplier<Reading> source, Scheduler scheduler) {
        this.member = member;
        this.scheduler = scheduler;
        this.source = source;
    }

    /** The group member that these metrics belong to. */
    public RaftGroupMemberId member() {
        return member;
    }

    /** Returns the current reading, together with an earlier one for comparison. */
    public Observation observe() {
        Taken now = newest;
        if (now == null || scheduler.nanoTime() - now.atNanos >= FRESH.toNanos()) {
            now = take();
        }
        Taken before;
        synchronized (earlier) {
            if (earlier.isEmpty()) {
                earlier.add(now);
            }
            before = earlier.element();
        }
        double seconds = Math.max(0, (now.atNanos - before.atNanos) / NANOS_PER_SECOND);
        return new Observation(now.reading, before.reading, seconds, Map.copyOf(s3Requests));
    }

    /** Counts a request of an S3 endpoint. Never blocks. */
    public void countS3Request(String operation, int status) {
        s3Requests.merge(List.of(operation, Integer.toString(status)), 1L, Long::sum);
    }

    /** Takes a reading. Called without a lock, because the parts that are read have their own locks. */
    private Taken take() {
        Taken now = new Taken(scheduler.nanoTime(), source.get());
        newest = now;
        return now;
    }

    /** Registers the metrics with Ratis. Does nothing on the second call or after {@link #close}. */
    public void register() {
        register(observe()); // without the lock, because a reading calls the application's problem sources
    }

    private synchronized void register(Observation now) {
        if (closed || registry != null) {
            return;
        }
        RatisMetricRegistry made = MetricRegistries.global().create(info());
        registry = made;
        for (Metric metric : Catalogue.all()) {
            if (metric instanceof Metric.Durations durations) {
                register(made, durations);
            } else if (metric instanceof Metric.Numbers numbers
                    && metric.description().labels().isEmpty()) {
                gauge(made, metric.name(), () -> value(numbers, List.of()));
            }
        }
        registerLabelled(made, now);
        scheduler.executeAgain(INTERVAL, this::tick);
    }

    private MetricRegistryInfo info() {
        return new MetricRegistryInfo(member.toString(), APPLICATION, COMPONENT, DESCRIPTION);
    }

    private void register(RatisMetricRegistry made, Metric.Durations durations) {
        String name = durations.name();
        gauge(
                made,
                name + "_count",
                () -> durations.counts().apply(observe().now()).count());
        gauge(made, name + "_mean", () -> recent(durations).mean());
        gauge(made, name + "_p50", () -> recent(durations).quantile(0.5));
        gauge(made, name + "_p95", () -> recent(durations).quantile(0.95));
        gauge(made, name + "_p99", () -> recent(durations).quantile(0.99));
    }

    private DurationCounts recent(Metric.Durations durations) {
        Observation seen = observe();
        return durations.counts().apply(seen.now()).since(durations.counts().apply(seen.before()));
    }

    private Number value(Metric.Numbers numbers, List<String> labelValues) {
        return numbers.values().apply(observe()).getOrDefault(labelValues, 0L);
    }

    private static void gauge(RatisMetricRegistry made, String name, Supplier<Number> value) {
        made.gauge(name, () -> value);
    }

    private void tick() {
        synchronized (this) {
            if (closed) {
                return;
            }
        }
        try {
            remember();
        } finally {
            scheduler.executeAgain(INTERVAL, this::tick);
        }
    }

    /** Retains a reading for later comparison, and updates the gauges of peers that have joined or left. */
    private void remember() {
        Taken taken = take();
        synchronized (earlier) {
            earlier.add(taken);
            if (earlier.size() > MAX_EARLIER) {
                earlier.remove();
            }
        }
        Observation now = observe();
        synchronized (this) {
            if (registry != null) {
                registerLabelled(registry, now);
            }
        }
    }

    private void registerLabelled(RatisMetricRegistry made, Observation now) {
        Set<String> present = new HashSet<>();
        for (Metric metric : Catalogue.all()) {
            if (metric instanceof Metric.Numbers numbers
                    && !metric.description().labels().isEmpty()) {
                numbers.values().apply(now).keySet().stream().limit(MAX_VALUES).forEach(labelValues -> {
                    // Metric names contain no dot, so the names of peers cannot collide with them.
                    String name = metric.name() + "." + String.join(".", labelValues);
                    present.add(name);
                    if (labelled.add(name)) {
                        gauge(made, name, () -> value(numbers, labelValues));
                    }
                });
            }
        }
        labelled.removeIf(name -> {
            boolean gone = !present.contains(name);
            if (gone) {
                made.remove(name);
            }
            return gone;
        });
    }

    /** Removes the metrics from Ratis's registries. Idempotent. */
    @Override
    public synchronized void close() {
        closed = true;
        if (registry != null) {
            registry = null;
            MetricRegistries.global().remove(info());
        }
    }

    @Override
    public String toString() {
        return "metrics of " + member;
    }
}
