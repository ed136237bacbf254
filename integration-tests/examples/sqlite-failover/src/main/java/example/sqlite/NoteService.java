package example.sqlite;

import io.filereplication.failover.sqlite.SqliteDatabase;
import io.filereplication.plugin.FileReplicationNode;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import org.flywaydb.core.Flyway;
import org.springframework.beans.factory.InitializingBean;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.ConfigurationPropertiesScan;
import org.springframework.context.annotation.Bean;

/** Starts the node, opens the database and migrates it. Spring closes both in the opposite order. */
@SpringBootApplication
@ConfigurationPropertiesScan
public class NoteService {
    /** Covers the wait for a quorum, and for the migration of another instance. */
    private static final Duration MIGRATION_TIMEOUT = Duration.ofMinutes(10);

    public static void main(String[] args) {
        SpringApplication.run(NoteService.class, args);
    }

    @ConfigurationProperties(prefix = "replication", ignoreUnknownFields = false)
    record Replication(Path directory, Map<String, String> settings) {}

    @Bean(initMethod = "start")
    FileReplicationNode node(Replication replication) throws IOException {
        return FileReplicationNode.newBuilder()
                .configure(replication.directory(), replication.settings())
                .build();
    }

    @Bean
    SqliteDatabase database(FileReplicationNode node, Replication replication) throws Exception {
        return SqliteDatabase.open(node.files(), "db", replication.directory().resolve("sqlite"));
    }

    /** Spring opens the HTTP port only after this, so no request finds an older schema. */
    @Bean
    InitializingBean migration(SqliteDatabase database, @Value("${schema.version}") int version) {
        return () -> migrate(database, version, "db/migration");
    }

    static void migrate(SqliteDatabase database, int version, String scripts) throws IOException, InterruptedException {
        database.migrate(
                version,
                MIGRATION_TIMEOUT,
                source -> Flyway.configure()
                        .dataSource(source)
                        .locations(scripts)
                        .target(Integer.toString(version))
                        .load()
                        .migrate());
    }
}
