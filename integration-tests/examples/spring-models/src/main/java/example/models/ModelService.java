package example.models;

import io.filereplication.plugin.FileReplicationMetrics;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.plugin.ReplicatedGroup;
import io.filereplication.status.RaftHealth.Problem;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.ConfigurationPropertiesScan;
import org.springframework.boot.health.contributor.Health;
import org.springframework.boot.health.contributor.HealthIndicator;
import org.springframework.context.annotation.Bean;
import org.springframework.scheduling.annotation.EnableScheduling;

/** Connects the node to Spring's settings, life cycle, metrics and probes. */
@SpringBootApplication
@ConfigurationPropertiesScan
@EnableScheduling
public class ModelService {
    public static void main(String[] args) {
        SpringApplication.run(ModelService.class, args);
    }

    @ConfigurationProperties("replication")
    record Replication(Path directory, Map<String, String> settings) {}

    @Bean(initMethod = "start") // Spring also calls close()
    FileReplicationNode node(Replication replication) throws IOException {
        return FileReplicationNode.newBuilder()
                .configure(replication.directory(), replication.settings())
                .build();
    }

    /** Runs after the last HTTP request, and before the node closes. */
    @Bean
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
        return () -> health(group.raftProblem().filter(Problem::needsRestart).isEmpty());
    }

    /** A loaded model is enough, because fullyCaughtUp() becomes false on all nodes when the quorum is lost. */
    @Bean
    HealthIndicator modelLoaded(FileReplicationNode node, Models models) {
        return () -> health(models.loaded().isPresent() || (node.group().fullyCaughtUp() && models.isEmpty()));
    }

    @Bean
    Models models(FileReplicationNode node, Replication replication) {
        return new Models(node.files(), replication.directory().resolve("loaded-version"));
    }

    private static Health health(boolean isUp) {
        return (isUp ? Health.up() : Health.down()).build();
    }
}
