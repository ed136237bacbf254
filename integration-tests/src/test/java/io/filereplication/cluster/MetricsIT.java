package io.filereplication.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.lang.management.ManagementFactory;
import java.nio.file.Path;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import javax.management.JMException;
import javax.management.MBeanServer;
import javax.management.ObjectName;
import org.apache.ratis.metrics.MetricRegistries;
import org.apache.ratis.metrics.MetricRegistryInfo;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** JMX shows the metrics of a real cluster, and none of a stopped node. */
@Tag("long")
class MetricsIT {
    private static final MBeanServer BEANS = ManagementFactory.getPlatformMBeanServer();
    private static final int SIZE = (3 << 20) + 17;

    @TempDir
    Path directory;

    private TestCluster cluster;

    @BeforeEach
    void startCluster() throws Exception {
        cluster = new TestCluster(directory, 3).start();
        for (int i = 1; i <= 3; i++) {
            cluster.awaitCaughtUp(i);
        }
    }

    @AfterEach
    void closeCluster() {
        cluster.close();
    }

    /** JMX exports the counters of both nodes. */
    @Test
    void aPullIsSeenInJmxAtBothEnds() throws Exception {
        cluster.put(1, "metrics/2026/11/22.parquet", new byte[SIZE]);

        for (int puller = 2; puller <= 3; puller++) {
            int node = puller;
            awaitNumber(node, "pulled", 1);
            awaitNumber(node, "pulled_bytes", SIZE);
            await("what node " + node + " has done")
                    .atMost(TestCluster.TIMEOUT)
                    .untilAsserted(() -> assertThatNumbersAreOfOnePull(node));
        }
        awaitNumber(1, "published_local", 1);
        awaitNumber(1, "manifest_bytes", SIZE);
        await("proposals of node 1")
                .atMost(TestCluster.TIMEOUT)
                .untilAsserted(() -> assertThat(number(1, "client_proposals")).isPositive());
        await("what was pulled was served")
                .atMost(TestCluster.TIMEOUT)
                .until(() -> sum(1, "serve_peer_bytes") + sum(2, "serve_peer_bytes") + sum(3, "serve_peer_bytes")
                        >= 2 * SIZE);
    }

    /** May fail at first, because the numbers come from different readings while the counters still change. */
    private void assertThatNumbersAreOfOnePull(int node) throws JMException {
        assertThat(sum(node, "pull_peer_bytes")).isEqualTo(SIZE);
        assertThat(sum(node, "pull_peer_files")).isEqualTo(1);
        assertThat(number(node, "registered_to_published_seconds_count")).isEqualTo(1);
        assertThat(number(node, "registered_to_published_seconds_p99")).isPositive();
        assertThat(number(node, "fetch_seconds_count")).isPositive();
        assertThat(number(node, "publish_seconds_count")).isEqualTo(1);
        assertThat(number(node, "pulled_bytes_per_second")).isPositive();
        assertThat(number(node, "missing")).isZero();
        assertThat(number(node, "oldest_missing_age_seconds")).isZero();
        assertThat(number(node, "fully_caught_up")).isEqualTo(1);
        assertThat(number(node, "network_unprotected")).isEqualTo(1);
        assertThat(number(node, "problem")).isZero();
    }

    @Test
    void aNodeThatIsGoneLeavesNoMetricsAndOneThatComesBackHasItsOwn() throws Exception {
        cluster.put(1, "a", new byte[10]);
        awaitNumber(3, "pulled", 1);

        cluster.stop(3);

        assertThat(beans(3)).isEmpty();
        assertThat(registries()).noneMatch(prefix -> prefix.equals(member(3)));
        assertThat(beans(2)).isNotEmpty();
        cluster.start(3);
        cluster.awaitCaughtUp(3);
        awaitNumber(3, "manifest_entries", 1);
        assertThat(number(3, "pulled")).as("pulled since the restart").isZero();
    }

    private void awaitNumber(int node, String name, double wanted) {
        await(name + " of node " + node)
                .atMost(TestCluster.TIMEOUT)
                .untilAsserted(() -> assertThat(number(node, name)).isEqualTo(wanted));
    }

    private double number(int node, String name) throws JMException {
        Object value = BEANS.getAttribute(
                new ObjectName("file_replication:name=file_replication.group." + member(node) + "." + name), "Value");
        return ((Number) value).doubleValue();
    }

    /** The sum over all labels. */
    private double sum(int node, String name) throws JMException {
        double sum = 0;
        for (String bean : beans(node)) {
            if (bean.startsWith(name + ".")) {
                sum += number(node, bean);
            }
        }
        return sum;
    }

    private Set<String> beans(int node) {
        String prefix = "file_replication.group." + member(node) + ".";
        return BEANS.queryNames(null, null).stream()
                .filter(name -> name.getDomain().equals("file_replication"))
                .map(name -> name.getKeyProperty("name"))
                .filter(name -> name.startsWith(prefix))
                .map(name -> name.substring(prefix.length()))
                .collect(Collectors.toCollection(TreeSet::new));
    }

    private static Set<String> registries() {
        return MetricRegistries.global().getMetricRegistryInfos().stream()
                .filter(info -> info.getApplicationName().equals("file_replication"))
                .map(MetricRegistryInfo::getPrefix)
                .collect(Collectors.toSet());
    }

    private String member(int node) {
        return "n" + node + "@" + cluster.group().getGroupId();
    }
}
