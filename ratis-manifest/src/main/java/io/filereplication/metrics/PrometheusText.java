package io.filereplication.metrics;

import java.math.BigDecimal;
import java.util.Collection;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;

/**
 * Writes metrics in the text format of Prometheus, version 0.0.4. Names begin with {@code file_replication_}, and names
 * of counters end with {@code _total}. Every line has the labels {@code node} and {@code group}.
 */
public final class PrometheusText {
    /** The content type of an HTTP response with this text. */
    public static final String CONTENT_TYPE = "text/plain; version=0.0.4; charset=utf-8";

    static final String PREFIX = "file_replication_";

    private final StringBuilder text = new StringBuilder();

    private PrometheusText() {}

    /** Returns the metrics of {@code groups} as text. Each group may occur only once. */
    public static String of(Collection<GroupMetrics> groups) {
        return ofSamples(groups.stream().map(Sample::of).toList());
    }

    static String ofSamples(List<Sample> groups) {
        PrometheusText written = new PrometheusText();
        Catalogue.all().forEach(metric -> written.family(metric, groups));
        return written.text.toString();
    }

    /** Returns the name of {@code metric} in Prometheus. */
    public static String nameOf(Metric metric) {
        String name = PREFIX + metric.name();
        return metric.description().kind() == Metric.Kind.COUNTER ? name + "_total" : name;
    }

    private void family(Metric metric, List<Sample> groups) {
        String name = nameOf(metric);
        Metric.Description description = metric.description();
        text.append("# HELP ").append(name).append(' ').append(escape(description.meaning()));
        text.append("\n# TYPE ").append(name).append(' ');
        text.append(description.kind().name().toLowerCase(Locale.ROOT)).append('\n');
        for (Sample group : groups) {
            DurationCounts counts = group.durations().get(metric.name());
            if (counts != null) {
                histogram(name, group.labels(metric, List.of()), counts);
            }
            group.numbersOf(metric).entrySet().stream()
                    .sorted(Comparator.comparing(entry -> entry.getKey().toString()))
                    .forEach(entry -> sample(name, group.labels(metric, entry.getKey()), entry.getValue()));
        }
    }

    private void histogram(String name, Map<String, String> labels, DurationCounts counts) {
        long cumulative = 0;
        for (int i = 0; i < DurationCounts.BOUNDS_SECONDS.size(); i++) {
            cumulative += counts.buckets().get(i);
            sample(name + "_bucket", withBound(labels, number(DurationCounts.BOUNDS_SECONDS.get(i))), cumulative);
        }
        sample(name + "_bucket", withBound(labels, "+Inf"), counts.count());
        sample(name + "_sum", labels, counts.sumSeconds());
        sample(name + "_count", labels, counts.count());
    }

    private void sample(String name, Map<String, String> labels, Number value) {
        text.append(name);
        char before = '{';
        for (Map.Entry<String, String> label : labels.entrySet()) {
            text.append(before).append(label.getKey()).append("=\"");
            text.append(escape(label.getValue()).replace("\"", "\\\"")).append('"');
            before = ',';
        }
        text.append("} ").append(number(value)).append('\n');
    }

    private static String number(Number value) {
        return value instanceof Double fraction
                ? BigDecimal.valueOf(fraction).stripTrailingZeros().toPlainString()
                : Long.toString(value.longValue());
    }

    private static Map<String, String> withBound(Map<String, String> labels, String bound) {
        Map<String, String> more = new LinkedHashMap<>(labels);
        more.put("le", bound);
        return more;
    }

    private static String escape(String raw) {
        return raw.replace("\\", "\\\\").replace("\n", "\\n");
    }
}
