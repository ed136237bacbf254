package io.filereplication.deploy;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.metrics.Catalogue;
import io.filereplication.metrics.Metric;
import io.filereplication.metrics.PrometheusText;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Predicate;
import org.junit.jupiter.api.Test;
import tools.jackson.databind.ObjectMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** docs/deploy/grafana.json is written from the list of metrics. */
class GrafanaDashboardTest {
    private static final Path DASHBOARD = Path.of("../docs/deploy/grafana.json");
    private static final String SELECTED = "{node=~\"$node\",group=~\"$group\"}";
    private static final int COLUMNS = 24;
    private static final int WIDTH = 6;
    private static final int HEIGHT = 6;

    private final ObjectMapper mapper = new ObjectMapper();
    private final ObjectNode dashboard = mapper.createObjectNode();
    private final ArrayNode panels = dashboard.putArray("panels");
    private int x;
    private int y;

    /** {@code -Dreadme.update} writes the file. */
    @Test
    void showsEveryMetricThatNeedsAttentionAndEveryRate() throws Exception {
        String generated = generate();
        if (System.getProperty("readme.update") != null) {
            Files.writeString(DASHBOARD, generated);
        }

        assertThat(Files.readString(DASHBOARD))
                .as("docs/deploy/grafana.json; CONTRIBUTING.md has the command that updates it")
                .isEqualTo(generated);
    }

    private String generate() throws Exception {
        dashboard.put("uid", "file-replication").put("title", "File replication");
        dashboard.put("schemaVersion", 39).put("refresh", "30s");
        dashboard.putObject("time").put("from", "now-6h").put("to", "now");
        ArrayNode variables = dashboard.putObject("templating").putArray("list");
        variables
                .addObject()
                .put("name", "datasource")
                .put("type", "datasource")
                .put("query", "prometheus");
        variable(variables, "group");
        variable(variables, "node");
        row("Critical", metric -> metric.act().startsWith("Page"));
        row(
                "Load",
                metric -> metric.name().endsWith("_per_second") || metric.name().equals("missing_bytes"));
        row("Diagnostics", metric -> metric.act().startsWith("Investigate"));
        return mapper.writerWithDefaultPrettyPrinter().writeValueAsString(dashboard) + "\n";
    }

    private static void variable(ArrayNode variables, String label) {
        ObjectNode variable =
                variables.addObject().put("name", label).put("type", "query").put("refresh", 2);
        variable.put("includeAll", true).put("multi", true).put("allValue", ".*");
        variable.put("query", "label_values(file_replication_fully_caught_up, " + label + ")");
        variable.putObject("datasource").put("type", "prometheus").put("uid", "$datasource");
        variable.putObject("current").put("text", "All").put("value", "$__all");
    }

    private void row(String title, Predicate<Metric.Description> chosen) {
        y += x == 0 ? 0 : HEIGHT;
        x = 0;
        at(panels.addObject().put("type", "row").put("title", title), COLUMNS, 1);
        x = 0;
        y++;
        Catalogue.all().stream()
                .filter(metric -> chosen.test(metric.description()))
                .forEach(this::panel);
    }

    private void at(ObjectNode panel, int width, int height) {
        panel.put("id", panels.size());
        panel.putObject("gridPos").put("x", x).put("y", y).put("w", width).put("h", height);
    }

    private void panel(Metric metric) {
        Metric.Description about = metric.description();
        ObjectNode panel = panels.addObject()
                .put("type", "timeseries")
                .put("title", about.name().replace('_', ' '));
        panel.put("description", about.meaning() + (about.act().isEmpty() ? "" : ". " + about.act()));
        panel.putObject("datasource").put("type", "prometheus").put("uid", "$datasource");
        at(panel, WIDTH, HEIGHT);
        x = (x + WIDTH) % COLUMNS;
        y += x == 0 ? HEIGHT : 0;
        panel.putObject("fieldConfig")
                .putObject("defaults")
                .put("unit", unit(about))
                .put("min", 0);
        StringBuilder legend = new StringBuilder("{{node}}");
        about.labels().forEach(label -> legend.append(" {{").append(label).append("}}"));
        panel.putArray("targets")
                .addObject()
                .put("refId", "A")
                .put("expr", expression(metric))
                .put("legendFormat", legend.toString());
    }

    private static String expression(Metric metric) {
        String name = PrometheusText.nameOf(metric);
        return switch (metric.description().kind()) {
            case GAUGE -> name + SELECTED + (name.endsWith("_timestamp_seconds") ? " * 1000" : "");
            case COUNTER -> "increase(" + name + SELECTED + "[$__rate_interval])";
            case HISTOGRAM ->
                "histogram_quantile(0.99, sum by (node, le) (rate(" + name + "_bucket" + SELECTED
                        + "[$__rate_interval])))";
        };
    }

    private static String unit(Metric.Description metric) {
        for (List<String> each : List.of(
                List.of("_timestamp_seconds", "dateTimeFromNow"),
                List.of("bytes_per_second", "Bps"),
                List.of("_per_second", "ops"),
                List.of("_seconds", "s"),
                List.of("_bytes", "bytes"))) {
            if (metric.name().endsWith(each.get(0))) {
                return each.get(1);
            }
        }
        return "short";
    }
}
