package io.filereplication.metrics;

import io.filereplication.snapshot.SnapshotDownload;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import java.util.function.ToLongFunction;
import org.apache.ratis.metrics.MetricRegistries;
import org.apache.ratis.metrics.MetricRegistryInfo;
import org.apache.ratis.metrics.RatisMetricRegistry;
import org.apache.ratis.protocol.RaftGroupMemberId;

/**
 * Metrics of the snapshots that are transferred as files. Groups with file replication report them with their other
 * metrics. For all other groups, an instance of this class registers them with Ratis, and {@link NodeMetrics} exports
 * them.
 */
public final class SnapshotMetrics implements AutoCloseable {
    /** The application name of all our metrics in Ratis's registries. */
    static final String APPLICATION = "file_replication";

    /** The component name in Ratis's registries. */
    public static final String COMPONENT = "snapshots";

    static final List<Definition> DEFINITIONS = List.of(
            gauge(
                    "snapshot_missing_bytes",
                    "Remaining bytes of the snapshot that this node is fetching, or 0",
                    "Page if it does not fall for minutes: the log says why",
                    Numbers::missingBytes),
            gauge(
                    "snapshot_remaining_seconds",
                    "Expected time until this node has the snapshot that it is fetching; 0 if there is no snapshot or no estimate",
                    "",
                    Numbers::remainingSeconds),
            counter(
                    "snapshot_received_bytes",
                    "Bytes of snapshots received from other members",
                    "",
                    Numbers::receivedBytes),
            counter("snapshot_sent_bytes", "Bytes of snapshots sent to other members", "", Numbers::sentBytes),
            counter(
                    "snapshot_installations",
                    "Snapshots of other members that this node has loaded",
                    "",
                    Numbers::installations));

    final RaftGroupMemberId member;
    private final Supplier<Numbers> numbers;
    private final MetricRegistryInfo info;

    /** Registers the metrics of a group without file replication. */
    public SnapshotMetrics(RaftGroupMemberId member, Supplier<Numbers> numbers) {
        this.member = member;
        this.numbers = numbers;
        info = new MetricRegistryInfo(
                member.toString(), APPLICATION, COMPONENT, "Metrics of snapshots between members");
        RatisMetricRegistry registry = MetricRegistries.global().create(info);
        for (Definition each : DEFINITIONS) {
            registry.gauge(each.name(), () -> () -> each.value(numbers.get()));
        }
    }

    Sample sample() {
        Numbers now = numbers.get();
        Map<String, Map<List<String>, Number>> values = new HashMap<>();
        DEFINITIONS.forEach(each -> values.put(each.name(), Map.of(List.of(), each.value(now))));
        return new Sample(member, values, Map.of());
    }

    private static Definition gauge(String name, String meaning, String act, ToLongFunction<Numbers> reader) {
        return new Definition(false, name, meaning, act, reader);
    }

    private static Definition counter(String name, String meaning, String act, ToLongFunction<Numbers> reader) {
        return new Definition(true, name, meaning, act, reader);
    }

    record Definition(boolean isCounter, String name, String meaning, String act, ToLongFunction<Numbers> reader) {
        long value(Numbers numbers) {
            return reader.applyAsLong(numbers);
        }
    }

    /**
     * The current values of one group. The first two describe the current download. The others are counters since the
     * start of the process.
     */
    public record Numbers(
            long missingBytes, long remainingSeconds, long receivedBytes, long sentBytes, long installations) {
        /** The numbers of a group whose snapshots Ratis transfers. */
        public static final Numbers NONE = new Numbers(0, 0, 0, 0);

        /** Creates values without an estimate of the remaining time. */
        public Numbers(long missingBytes, long receivedBytes, long sentBytes, long installations) {
            this(missingBytes, 0, receivedBytes, sentBytes, installations);
        }

        /** Returns these totals combined with the progress of {@code download}. */
        public Numbers during(SnapshotDownload.Progress download) {
            Duration remaining = download.remaining();
            return new Numbers(
                    download.totalBytes() - download.receivedBytes(),
                    remaining == null ? 0 : remaining.toSeconds(),
                    receivedBytes,
                    sentBytes,
                    installations);
        }
    }

    /** Removes the metrics from Ratis's registries. Idempotent. */
    @Override
    public void close() {
        MetricRegistries.global().remove(info);
    }
}
