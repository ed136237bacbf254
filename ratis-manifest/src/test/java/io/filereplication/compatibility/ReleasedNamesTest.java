package io.filereplication.compatibility;

import static io.filereplication.compatibility.ReleasedList.assertStillHasAll;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.config.NodeKeys;
import io.filereplication.config.NodeSettings;
import io.filereplication.metrics.Catalogue;
import io.filereplication.metrics.GroupMetrics;
import io.filereplication.metrics.Metric;
import io.filereplication.metrics.PrometheusText;
import io.filereplication.node.config.ProcessSettings;
import io.filereplication.node.config.S3Settings;
import io.filereplication.plugin.FileReplicationConfigKeys;
import io.filereplication.pull.PullerStats;
import io.filereplication.serve.ServeStats;
import java.lang.reflect.Field;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.OptionalLong;
import java.util.stream.Stream;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.junit.jupiter.api.Test;

/** Every setting, metric and statistic of the released build is still there, with the same default and kind. */
class ReleasedNamesTest {
    private static final String NO_DEFAULT = "(no default)";

    @Test
    void everyReleasedSettingIsStillThereWithItsDefault() throws Exception {
        List<String> settings = new ArrayList<>();
        for (Class<?> owner : Stream.concat(
                        Stream.of(FileReplicationConfigKeys.class),
                        Arrays.stream(FileReplicationConfigKeys.class.getClasses()))
                .toList()) {
            for (Field field : owner.getDeclaredFields()) {
                if (field.getName().endsWith("_KEY")) {
                    Object value = owner.getField(field.getName().replaceFirst("_KEY$", "_DEFAULT"))
                            .get(null);
                    settings.add(field.get(null) + " = " + (value instanceof OptionalLong ? NO_DEFAULT : value));
                }
            }
        }
        Map<String, Object> defaults = nodeDefaults();
        for (Field field : NodeKeys.class.getFields()) {
            if (field.get(null) instanceof String key && key.startsWith("node.")) {
                settings.add(key + " = " + defaults.getOrDefault(key, NO_DEFAULT));
            }
        }

        assertStillHasAll("settings.txt", settings);
    }

    @Test
    void everyRecommendedSettingOfRatisKeepsItsValue() throws Exception {
        RaftProperties properties = new RaftProperties();
        FileReplicationConfigKeys.applyRecommended(properties);

        List<String> present = Files.readAllLines(ReleasedList.DIRECTORY.resolve("recommended.txt")).stream()
                .map(line -> line.substring(0, line.indexOf(" = ")))
                .map(key -> key + " = " + properties.get(key))
                .toList();
        assertStillHasAll("recommended.txt", present);
    }

    /** The values in a node that has only the settings that it needs. Its directory is {@code /DIR}. */
    private static Map<String, Object> nodeDefaults() throws Exception {
        Map<String, String> needed = new HashMap<>(Map.of(NodeKeys.ID, "n1", NodeKeys.PEERS, "n1=127.0.0.1:6001:6002"));
        ProcessSettings process = ProcessSettings.of(Path.of("/DIR"), needed);
        NodeSettings settings = process.node();
        assertThat(process.http()).isNotNull();
        assertThat(process.s3()).isNull();
        needed.put(NodeKeys.S3, "127.0.0.1:9000");
        S3Settings s3 = ProcessSettings.of(Path.of("/DIR"), needed).s3();
        Map<String, Object> defaults = new HashMap<>(Map.of(
                NodeKeys.GROUP,
                settings.group().getGroupId().getUuid(),
                NodeKeys.CLUSTER,
                "'" + settings.cluster() + "'",
                NodeKeys.JOIN,
                settings.group().getPeers().isEmpty(),
                NodeKeys.FILES,
                settings.files(),
                NodeKeys.RAFT,
                settings.raft(),
                NodeKeys.SECRETS,
                String.valueOf(settings.secrets()),
                NodeKeys.SOCKET,
                settings.socket(),
                NodeKeys.HTTP,
                process.http().getAddress().getHostAddress() + ":"
                        + process.http().getPort()));
        defaults.put(NodeKeys.ROLE, settings.self().getStartupRole() == RaftPeerRole.LISTENER ? "listener" : "voter");
        defaults.put(NodeKeys.S3_KEYS, s3.keys());
        defaults.put(NodeKeys.S3_INSECURE, s3.isInsecure());
        return defaults;
    }

    @Test
    void everyReleasedMetricIsStillThereWithItsKindAndLabels() throws Exception {
        List<String> metrics = new ArrayList<>();
        for (Metric metric : Catalogue.all()) {
            Metric.Description description = metric.description();
            String kind = description.kind().name().toLowerCase(Locale.ROOT);
            metrics.add("Prometheus " + PrometheusText.nameOf(metric) + " " + kind + " " + description.labels());
            metrics.add("JMX " + GroupMetrics.APPLICATION + "." + GroupMetrics.COMPONENT + "." + metric.name());
        }

        assertStillHasAll("metrics.txt", metrics);
    }

    @Test
    void everyReleasedStatisticStillHasItsKey() throws Exception {
        PullerStats pulling = new PullerStats(Map.of(), Map.of());
        ServeStats serving = new ServeStats(false, 0, 0, 0, 0, 0, 0, 0, 0, 0, Map.of(), Map.of(), Map.of(), 0, 0);
        List<String> keys = new ArrayList<>();
        pulling.toMap().keySet().forEach(key -> keys.add("pullStats " + key));
        serving.toMap().keySet().forEach(key -> keys.add("serveStats " + key));

        assertStillHasAll("statistics.txt", keys);
    }
}
