package io.filereplication.plugin;

import io.filereplication.metrics.MicrometerExport;
import io.filereplication.metrics.NodeMetrics;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.binder.MeterBinder;
import java.util.Objects;
import java.util.function.Consumer;

/**
 * The metrics of a plugin or a node as meters of Micrometer. In Spring Boot, a bean of this type brings them to
 * Actuator. Elsewhere:
 *
 * <pre>{@code
 * new FileReplicationMetrics(plugin).bindTo(registry);
 * }</pre>
 *
 * <p>Needs {@code io.micrometer:micrometer-core} 1.15 or newer, which the program brings. No other public type of the
 * API uses Micrometer. In Micrometer's Prometheus registry, names and labels are those of
 * {@link FileReplicationPlugin#prometheusMetrics()}.
 *
 * <p>A gauge becomes a {@code Gauge} such as {@code file.replication.missing.bytes}, and a counter becomes a
 * {@code FunctionCounter}. Both can be up to a second old. A histogram becomes a {@code Timer} without "seconds" in its
 * name, such as {@code file.replication.fetch}, and is updated every 5 s. Its buckets, count and sum are exact, but its
 * maximum and percentiles are only as precise as a bucket. Micrometer writes the bounds of buckets as {@code le="1.0"}
 * and {@code le="1.0E-4"}, instead of {@code le="1"} and {@code le="0.0001"}.
 *
 * <p>The plugin owns the meters, so this object need not be kept or closed. The meters of groups and peers appear and
 * disappear within 5 s, and all are removed when the plugin or the node is closed. Thread-safe.
 */
public final class FileReplicationMetrics implements MeterBinder {
    private final Consumer<MeterRegistry> binder;

    /** The metrics of all groups of {@code plugin}, also of those that have shipped snapshots and no files. */
    public FileReplicationMetrics(FileReplicationPlugin plugin) {
        NodeMetrics metrics = Objects.requireNonNull(plugin, "plugin").metrics();
        binder = registry -> MicrometerExport.bind(metrics, registry);
    }

    /**
     * The metrics of the group of {@code node}. If the node takes a new id, meters with that id replace the old ones.
     */
    public FileReplicationMetrics(FileReplicationNode node) {
        Objects.requireNonNull(node, "node");
        binder = registry ->
                node.group().adjust(registry, parts -> MicrometerExport.bind(parts.context.node().metrics, registry));
    }

    /**
     * Registers the meters, before or after the server has started. Timers count from this call on. Does nothing if the
     * registry has the meters of this plugin already, or if the plugin is closed.
     */
    @Override
    public void bindTo(MeterRegistry registry) {
        binder.accept(Objects.requireNonNull(registry, "registry"));
    }
}
