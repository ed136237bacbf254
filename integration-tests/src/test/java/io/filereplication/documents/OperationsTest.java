package io.filereplication.documents;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.config.NodeSettings;
import io.filereplication.metrics.Catalogue;
import io.filereplication.metrics.Metric;
import io.filereplication.metrics.PrometheusText;
import io.filereplication.plugin.FileReplicationConfigKeys;
import java.io.IOException;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The metrics and settings that docs/operations.md and docs/runbook.md name exist, and every metric is documented. */
class OperationsTest {
    private static final String DOCUMENT = "docs/operations.md";
    private static final String RUNBOOK = "docs/runbook.md";
    private static final String ALERTS = "docs/deploy/alerts.yml";
    private static final String REFERENCE = "docs/reference.md";
    private static final String FURTHER_METRICS = "docs/internals/metrics.md";
    private static final Pattern IN_PROMETHEUS = Pattern.compile("file_replication_[a-z0-9_]+");
    private static final Pattern SETTING = Pattern.compile("`(file\\.replication\\.[a-z.-]+)`");

    @Test
    void theReferenceListsTheMetricsThatCallForAction() throws Exception {
        assertHasTable(REFERENCE, table(metric -> !metric.act().isEmpty()));
    }

    @Test
    void aSeparatePageListsAllOtherMetrics() throws Exception {
        assertHasTable(FURTHER_METRICS, table(metric -> metric.act().isEmpty()));
    }

    /** {@code -Dreadme.update} writes the table into the document. */
    private static void assertHasTable(String document, String table) throws IOException {
        if (System.getProperty("readme.update") != null) {
            Documents.replaceSection(document, "metrics", table);
        }

        assertThat(Documents.section(document, "metrics"))
                .as("the metrics in %s; CONTRIBUTING.md has the command that updates them", document)
                .isEqualTo(table);
    }

    /** An alert on a metric that does not exist would never fire. */
    @Test
    void namesOnlyMetricsThatPrometheusIsShown() throws Exception {
        Set<String> shown =
                Catalogue.all().stream().flatMap(OperationsTest::shown).collect(Collectors.toSet());

        Set<String> named = IN_PROMETHEUS
                .matcher(Documents.read(DOCUMENT) + Documents.read(RUNBOOK) + Documents.read(ALERTS))
                .results()
                .map(found -> found.group())
                .filter(name -> !name.equals("file_replication_"))
                .collect(Collectors.toCollection(TreeSet::new));

        assertThat(named).hasSizeGreaterThan(8);
        assertThat(shown).containsAll(named);
    }

    @Test
    void theRunbookHasEveryAlert() throws Exception {
        List<String> alerts = Pattern.compile("- alert: (\\w+)")
                .matcher(Documents.read(ALERTS))
                .results()
                .map(found -> "`" + found.group(1) + "`")
                .toList();

        assertThat(Documents.read(RUNBOOK)).contains(alerts);
    }

    @Test
    void namesOnlySettingsThatExist() throws Exception {
        String keys = Documents.section(REFERENCE, "settings");

        List<String> unknown = SETTING.matcher(Documents.read(DOCUMENT) + Documents.read(RUNBOOK))
                .results()
                .map(found -> found.group(1))
                .filter(key -> !keys.contains("`" + key + "`"))
                .toList();

        assertThat(unknown).isEmpty();
        assertThat(keys).contains(FileReplicationConfigKeys.Pull.WORKERS_KEY);
    }

    /** A secret without an id needs an additional step before its first rotation. */
    @ParameterizedTest
    @ValueSource(
            strings = {
                "docs/node.md",
                "docs/embedding.md",
                "integration-tests/examples/large-values/README.md",
                "integration-tests/examples/lucene-search/README.md",
                "integration-tests/examples/parquet-store/README.md",
                "integration-tests/examples/spring-models/README.md",
                "integration-tests/examples/sqlite-failover/README.md"
            })
    void createsTheSecretWithAnIdAsTheMessagesRecommend(String document) throws Exception {
        assertThat(Documents.read(document).replaceAll("> \\w+/secret\\)", "> FILE)"))
                .contains(NodeSettings.NEW_SECRET);
    }

    private static Stream<String> shown(Metric metric) {
        String name = PrometheusText.nameOf(metric);
        return metric.description().kind() == Metric.Kind.HISTOGRAM
                ? Stream.of(name + "_bucket", name + "_sum", name + "_count")
                : Stream.of(name);
    }

    private static String table(Predicate<Metric.Description> isListed) {
        StringBuilder table = new StringBuilder("| metric | kind | meaning |\n").append("| --- | --- | --- |\n");
        for (Metric metric : Catalogue.all()) {
            Metric.Description description = metric.description();
            if (!isListed.test(description)) {
                continue;
            }
            table.append("| `").append(description.name()).append("` | ");
            table.append(description.kind().name().toLowerCase(Locale.ROOT));
            if (!description.labels().isEmpty()) {
                table.append(" by ").append(String.join(", ", description.labels()));
            }
            table.append(" | ").append(description.meaning()).append(" |\n");
        }
        return table.toString();
    }
}
