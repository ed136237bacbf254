package io.filereplication.metrics;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.metrics.SnapshotMetrics.Numbers;
import io.filereplication.snapshot.SnapshotDownload.Progress;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import org.apache.ratis.metrics.MetricRegistries;
import org.apache.ratis.metrics.impl.RatisMetricRegistryImpl;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftGroupMemberId;
import org.apache.ratis.protocol.RaftPeerId;
import org.junit.jupiter.api.Test;

class SnapshotMetricsTest {
    private final RaftGroupMemberId member =
            RaftGroupMemberId.valueOf(RaftPeerId.valueOf("n1"), RaftGroupId.randomId());

    @Test
    void ratisRegistriesSayHowFarADownloadIs() {
        Progress download = new Progress(null, null, 300, 1_000, Duration.ofSeconds(20), null);
        SnapshotMetrics metrics = new SnapshotMetrics(member, () -> new Numbers(0, 5, 6, 7).during(download));

        assertThat(gauges())
                .isEqualTo(Map.of(
                        "snapshot_missing_bytes", 700L,
                        "snapshot_remaining_seconds", 20L,
                        "snapshot_received_bytes", 5L,
                        "snapshot_sent_bytes", 6L,
                        "snapshot_installations", 7L));

        metrics.close();
        assertThat(gauges()).isEmpty();
    }

    private Map<String, Object> gauges() {
        Map<String, Object> values = new HashMap<>();
        MetricRegistries.global().getMetricRegistries().stream()
                .filter(registry -> registry.getMetricRegistryInfo().getPrefix().equals(member.toString()))
                .map(registry -> ((RatisMetricRegistryImpl) registry).getDropWizardMetricRegistry())
                .forEach(registry -> registry.getGauges()
                        .forEach((name, gauge) ->
                                values.put(name.substring(name.lastIndexOf('.') + 1), gauge.getValue())));
        return values;
    }
}
