package example.models;

import io.filereplication.Problem;
import io.filereplication.plugin.FileReplicationMetrics;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.plugin.ReplicatedGroup;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.ConfigurationPropertiesScan;
import org.springframework.boot.context.properties.bind.Bindable;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.boot.context.properties.source.ConfigurationPropertyName;
import org.springframework.boot.context.properties.source.ConfigurationPropertySource;
import org.springframework.boot.context.properties.source.ConfigurationPropertySources;
import org.springframework.boot.context.properties.source.IterableConfigurationPropertySource;
import org.springframework.boot.health.contributor.Health;
import org.springframework.boot.health.contributor.HealthIndicator;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Lazy;
import org.springframework.core.env.Environment;
import org.springframework.scheduling.annotation.EnableScheduling;

/** Connects the node to Spring's settings, life cycle, metrics and probes. */
@SpringBootApplication
@ConfigurationPropertiesScan
@EnableScheduling
public class ModelService {
    /** A key of the node in which one word of the prefix is wrong. */
    private static final String MISSPELT_KEY =
            "(?!replication\\.settings\\.)(replication\\.[^.]+|[^.]+\\.settings)\\.(node|raft|file\\.replication)\\..+";

    public static void main(String[] args) {
        SpringApplication.run(ModelService.class, args);
    }

    @ConfigurationProperties(prefix = "replication", ignoreUnknownFields = false)
    record Replication(Path directory, Map<String, String> settings) {
        Replication {
            if (directory == null || settings == null) {
                throw new IllegalArgumentException("Set replication.directory and replication.settings.node.peers");
            }
        }
    }

    @Bean(initMethod = "start") // Spring also calls close()
    FileReplicationNode node(Replication replication, Environment environment) throws IOException {
        rejectMisspeltPrefixes(environment);
        return FileReplicationNode.newBuilder()
                .configure(replication.directory(), withOneListOfPeers(replication.settings(), environment))
                .build();
    }

    /** Binds the members as a list, which a profile replaces. In a map, it would replace only the first items. */
    private static Map<String, String> withOneListOfPeers(Map<String, String> bound, Environment environment) {
        Map<String, String> settings = new HashMap<>(bound);
        Binder.get(environment)
                .bind("replication.settings.node.peers", Bindable.listOf(String.class))
                .ifBound(peers -> {
                    settings.keySet().removeIf(key -> key.matches("node\\.peers(\\.\\d+|\\[\\d+])"));
                    settings.put("node.peers", String.join(",", peers));
                });
        return settings;
    }

    /** Spring itself rejects only unknown keys that begin with "replication.", and no environment variable. */
    private static void rejectMisspeltPrefixes(Environment environment) {
        for (ConfigurationPropertySource source : ConfigurationPropertySources.get(environment)) {
            if (source instanceof IterableConfigurationPropertySource keys) {
                for (ConfigurationPropertyName key : keys) {
                    if (key.toString().matches(MISSPELT_KEY)) {
                        throw new IllegalArgumentException(key + " must begin with replication.settings.");
                    }
                }
            }
        }
    }

    /** Runs after the last HTTP request, and before the node closes. */
    @Bean
    @Lazy(false) // no other bean needs this one, so lazy initialization would never create it
    DisposableBean drain(FileReplicationNode node) {
        return () -> node.group().drain(Duration.ofSeconds(10));
    }

    @Bean
    FileReplicationMetrics metrics(FileReplicationNode node) {
        return new FileReplicationMetrics(node);
    }

    @Bean
    HealthIndicator nodeAlive(FileReplicationNode node) {
        ReplicatedGroup group = node.group();
        return () -> health(
                group.raftProblem().filter(problem -> problem.needsRestart()).isEmpty());
    }

    /** A loaded model does not need fullyCaughtUp(), which becomes false on all nodes when the quorum is lost. */
    @Bean
    HealthIndicator modelLoaded(FileReplicationNode node, Models models) {
        ReplicatedGroup group = node.group();
        return () ->
                health(models.loaded().isPresent() ? !isLeftOut(group) : group.fullyCaughtUp() && models.isEmpty());
    }

    /** Returns true if this node would get no new model even with a quorum, for example after its removal. */
    private static boolean isLeftOut(ReplicatedGroup group) {
        return group.raftProblem()
                .filter(problem -> problem.details().code() != Problem.Code.NO_LEADER)
                .isPresent();
    }

    @Bean
    Models models(FileReplicationNode node, Replication replication) {
        return new Models(node.files(), replication.directory().resolve("loaded-version"));
    }

    private static Health health(boolean isUp) {
        return (isUp ? Health.up() : Health.down()).build();
    }
}
