package io.filereplication.metrics;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import io.filereplication.metrics.SnapshotMetrics.Numbers;
import io.filereplication.pull.PullNumber;
import io.filereplication.testing.PrometheusParser;
import io.filereplication.time.Garbage;
import io.filereplication.time.ManualScheduler;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Timer;
import io.micrometer.core.instrument.composite.CompositeMeterRegistry;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.micrometer.prometheusmetrics.PrometheusConfig;
import io.micrometer.prometheusmetrics.PrometheusMeterRegistry;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftGroupMemberId;
import org.apache.ratis.protocol.RaftPeerId;
import org.junit.jupiter.api.Test;

/** Compares Micrometer's own Prometheus registry with our text, while groups and peers come and go. */
class MicrometerExportTest {
    private static final Pattern BOUND = Pattern.compile("le=\"([0-9][^\"]*)\"");
    private static final Pattern LINE = Pattern.compile("(\\w+)\\{(.*)} (\\S+)");

    private final ManualScheduler time = new ManualScheduler();
    private final NodeMetrics node = new NodeMetrics(time);
    private final PrometheusMeterRegistry registry =
            new PrometheusMeterRegistry(PrometheusConfig.DEFAULT).throwExceptionOnRegistrationFailure();
    private final RaftGroupMemberId member = newMember();
    private final DurationHistogram proposals = new DurationHistogram();
    private Reading reading = Readings.from(1_000);

    @Test
    void prometheusGetsTheSameSeriesAndNumbersAsFromOurText() {
        MicrometerExport.bind(node, registry);
        addGroup();
        node.add(new GroupMetrics(newMember(), () -> Readings.from(5_000, "n3"), time));
        try (SnapshotMetrics shipped = new SnapshotMetrics(newMember(), () -> new Numbers(1, 2, 3, 4, 5))) {
            node.add(shipped);
            update();
            Garbage.collect();

            assertSameAsOurText();
        }
    }

    @Test
    void countersAndHistogramsKeepTheirTypes() {
        addGroup();
        MicrometerExport.bind(node, registry);

        assertThat(registry.scrape().lines())
                .containsAll(node.prometheusText()
                        .lines()
                        .filter(line -> line.startsWith("# TYPE"))
                        .toList());
    }

    @Test
    void eachDurationIsInItsBucketAndTheSumIsRight() {
        addGroup();
        MicrometerExport.bind(node, registry);
        Timer timer = registry.get("file.replication.client.proposal").timer();
        for (List<Long> nanos : List.of(
                List.of(0L, 100_000L, 100_001L, 3_000_000L, 4_900_000L),
                List.of(1_000_000_000L, 1_000_000_000L),
                List.of(200_001L),
                List.of(7_000_000L, Duration.ofHours(1).toNanos()))) {
            nanos.forEach(proposals::addNanos);
            update();

            Map<String, Double> ours = series(node.prometheusText());
            ours.keySet().removeIf(name -> !name.startsWith("file_replication_client_proposal_seconds"));
            assertContains(series(registry.scrape()), ours);
        }
        assertThat(timer.count()).isEqualTo(10);
    }

    @Test
    void aTimerCountsFromTheBindingAndOnlyOnceInEachRegistry() {
        MeterRegistry second = new SimpleMeterRegistry();
        proposals.add(Duration.ofSeconds(1));
        addGroup();
        for (MeterRegistry each : List.of(registry, registry, second)) {
            MicrometerExport.bind(node, each);
        }

        proposals.add(Duration.ofSeconds(1));
        update();

        assertThat(List.of(registry, second))
                .allSatisfy(each -> assertThat(each.get("file.replication.client.proposal")
                                .timer()
                                .count())
                        .isOne());
    }

    @Test
    void aPeerThatLeavesKeepsItsNumbersUntilItsMetersAreRemoved() {
        addGroup();
        MicrometerExport.bind(node, registry);
        assertThat(peers()).containsExactly("n2");

        reading = Readings.from(1_000, "n3");
        time.advance(GroupMetrics.FRESH);
        assertThat(registry.get("file.replication.member.responding").gauge().value())
                .isOne();

        update();
        assertThat(peers()).containsExactly("n3");
    }

    @Test
    void aGroupThatIsAddedAgainHasItsNewNumbersAndARemovedOneHasNoMeters() throws Exception {
        MicrometerExport.bind(node, new CompositeMeterRegistry().add(registry));
        AutoCloseable first = node.add(new GroupMetrics(member, () -> Readings.from(9_000), time));
        update();

        first.close();
        AutoCloseable second = addGroup();
        update();
        assertSameAsOurText();

        second.close();
        update();
        assertThat(registry.getMeters()).isEmpty();
    }

    @Test
    void aGroupThatGetsFilesAfterItsSnapshotsHasEachSeriesOnce() {
        MicrometerExport.bind(node, registry);
        try (SnapshotMetrics shipped = new SnapshotMetrics(member, () -> new Numbers(1, 2, 3, 4, 5))) {
            node.add(shipped);
            update();
            assertThat(registry.getMeters()).hasSameSizeAs(SnapshotMetrics.DEFINITIONS);

            addGroup();
            update();

            assertThat(PrometheusParser.parse(node.prometheusText())
                            .get("file_replication_snapshot_sent_bytes_total")
                            .samples()
                            .values())
                    .containsExactly((double) reading.shipping().sentBytes());
            assertSameAsOurText();
        }
    }

    @Test
    void aScrapeTakesOneFreshReading() {
        AtomicInteger readings = new AtomicInteger();
        node.add(new GroupMetrics(member, () -> Readings.from(1_000L * readings.incrementAndGet()), time));
        MicrometerExport.bind(node, registry);
        time.advance(GroupMetrics.FRESH);

        var _ = registry.scrape();

        assertThat(readings).hasValue(2);
        assertThat(registry.get("file.replication.pulled").functionCounter().count())
                .isEqualTo((double) Readings.from(2_000).pull().get(PullNumber.PULLED));
    }

    @Test
    void closingRemovesOnlyOurMetersAndALaterBindingAddsNone() {
        var own = registry.counter("own");
        addGroup();
        MicrometerExport.bind(node, registry);

        node.close();
        MicrometerExport.bind(node, registry);

        assertThat(registry.getMeters()).containsExactly(own);
    }

    @Test
    void aClosedRegistryIsNotUpdatedAnyMore() {
        MicrometerExport.bind(node, registry);
        assertThat(time.timers()).isOne();

        registry.close();
        update();

        assertThat(time.timers()).isZero();
    }

    private static RaftGroupMemberId newMember() {
        return RaftGroupMemberId.valueOf(RaftPeerId.valueOf("n1"), RaftGroupId.randomId());
    }

    /** Adds a group with the present {@link #reading} and {@link #proposals}. */
    private AutoCloseable addGroup() {
        GroupMetrics group = new GroupMetrics(
                member,
                () -> new Reading(
                        reading.pull(),
                        reading.pulling(),
                        reading.rejections(),
                        reading.readiness(),
                        reading.manifest(),
                        reading.snapshots(),
                        reading.shipping(),
                        reading.serve(),
                        new ClientNumbers(3, 2, 1, proposals.counts()),
                        true,
                        reading.members(),
                        reading.host()),
                time);
        group.countS3Request("PutObject", 200);
        return node.add(group);
    }

    private void update() {
        time.advance(GroupMetrics.INTERVAL);
    }

    private Set<String> peers() {
        return registry.getMeters().stream()
                .map(meter -> meter.getId().getTag("peer"))
                .filter(peer -> peer != null)
                .collect(Collectors.toSet());
    }

    /** Micrometer adds a maximum to each timer. */
    private void assertSameAsOurText() {
        Map<String, Double> theirs = series(registry.scrape());
        theirs.keySet().removeIf(name -> name.contains("_seconds_max["));
        Map<String, Double> ours = series(node.prometheusText());

        assertThat(theirs.keySet()).isEqualTo(ours.keySet()).isNotEmpty();
        assertContains(theirs, ours);
    }

    private static void assertContains(Map<String, Double> theirs, Map<String, Double> ours) {
        assertThat(ours).isNotEmpty();
        ours.forEach((name, value) -> assertThat(theirs.get(name)).as(name).isCloseTo(value, within(1e-8)));
    }

    /** The samples of a text, with sorted labels, and with the bounds of buckets in one notation. */
    private static Map<String, Double> series(String text) {
        Map<String, Double> series = new TreeMap<>();
        LINE.matcher(BOUND.matcher(text).replaceAll(bound -> "le=" + Double.valueOf(bound.group(1))))
                .results()
                .forEach(line -> series.put(
                        line.group(1)
                                + Pattern.compile(",")
                                        .splitAsStream(line.group(2))
                                        .sorted()
                                        .toList(),
                        Double.valueOf(line.group(3))));
        return series;
    }
}
