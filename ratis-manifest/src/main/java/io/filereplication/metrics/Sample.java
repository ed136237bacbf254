package io.filereplication.metrics;

import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.apache.ratis.protocol.RaftGroupMemberId;

/**
 * The values of one group at one moment, by the names of the {@link Catalogue}. Prometheus's text and Micrometer's
 * meters are both made from it.
 *
 * @param numbers for each counter and gauge, its numbers by label values
 */
record Sample(
        RaftGroupMemberId member,
        Map<String, Map<List<String>, Number>> numbers,
        Map<String, DurationCounts> durations) {
    /** Returns all metrics of a group with files, from one reading. */
    static Sample of(GroupMetrics group) {
        Observation seen = group.observe();
        Map<String, Map<List<String>, Number>> numbers = new HashMap<>();
        Map<String, DurationCounts> durations = new HashMap<>();
        for (Metric metric : Catalogue.all()) {
            switch (metric) {
                case Metric.Numbers each ->
                    numbers.put(metric.name(), each.values().apply(seen));
                case Metric.Durations each ->
                    durations.put(metric.name(), each.counts().apply(seen.now()));
            }
        }
        return new Sample(group.member(), numbers, durations);
    }

    /** Returns the numbers of a metric by label values; none if this group lacks the metric. */
    Map<List<String>, Number> numbersOf(Metric metric) {
        return numbers.getOrDefault(metric.name(), Map.of());
    }

    /** Returns the labels of one number: {@code node}, {@code group}, and those of the metric with these values. */
    Map<String, String> labels(Metric metric, List<String> values) {
        Map<String, String> labels = new LinkedHashMap<>();
        labels.put("node", member.getPeerId().toString());
        labels.put("group", member.getGroupId().toString());
        for (int i = 0; i < values.size(); i++) {
            labels.put(metric.description().labels().get(i), values.get(i));
        }
        return labels;
    }
}
