package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** An application logs everything at INFO. Its servers run in their own process, so that no other test adds lines. */
@Tag("long")
class IdleLogTest {
    private static final Duration TIMEOUT = Duration.ofMinutes(3);
    /** The voters probe each other every two seconds. {@code -Didle.seconds} finds rarer lines. */
    private static final Duration SILENCE = Duration.ofSeconds(Long.getLong("idle.seconds", 12));

    private static final String READY = "All servers are ready";

    @Test
    void threeIdleServersLogNothing(@TempDir Path directory) throws Exception {
        Path log = directory.resolve("log");
        Process servers = new ProcessBuilder(
                        Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                        "-XX:TieredStopAtLevel=1",
                        "-XX:+UseSerialGC",
                        "-XX:-UsePerfData",
                        "-Djava.io.tmpdir=" + directory,
                        "-Dorg.slf4j.simpleLogger.defaultLogLevel=info",
                        "-cp",
                        System.getProperty("java.class.path"),
                        Servers.class.getName(),
                        directory.toString())
                .redirectErrorStream(true)
                .redirectOutput(log.toFile())
                .start();
        try {
            await().atMost(TIMEOUT)
                    .until(() -> !servers.isAlive() || Files.readString(log).contains(READY));
            assertThat(Files.readAllLines(log))
                    .contains(READY)
                    .anyMatch(line -> line.contains("INFO") && line.contains("raft.server."))
                    .noneMatch(line -> line.contains("file.replication.") && line.contains("(default)"));

            // The end of the start, or an election on a busy machine, only restarts the period.
            AtomicInteger seen = new AtomicInteger();
            await().atMost(TIMEOUT)
                    .during(SILENCE)
                    .pollInterval(Duration.ofSeconds(3))
                    .untilAsserted(() -> {
                        String all = Files.readString(log);
                        assertThat(all.substring(seen.getAndSet(all.length()))).isEmpty();
                    });
            assertThat(servers.isAlive()).isTrue();
        } finally {
            servers.destroyForcibly().waitFor(TIMEOUT.toSeconds(), TimeUnit.SECONDS);
        }
    }

    /** Runs three servers until its input ends. */
    static final class Servers {
        private Servers() {}

        public static void main(String[] args) throws Exception {
            List<EmbeddedMember> members = new ArrayList<>();
            for (String id : List.of("n1", "n2", "n3")) {
                members.add(EmbeddedMember.of(id, Path.of(args[0])));
            }
            RaftGroup group = RaftGroup.valueOf(
                    RaftGroupId.randomId(),
                    members.stream().map(EmbeddedMember::peer).toList());
            List<FileReplicationServer> servers = new ArrayList<>();
            for (EmbeddedMember member : members) {
                RaftProperties properties = member.properties();
                properties.unset(RaftServerConfigKeys.Rpc.SLOWNESS_TIMEOUT_KEY);
                FileReplicationServer server =
                        member.builder(group).setProperties(properties).build();
                server.start();
                servers.add(server);
            }
            for (FileReplicationServer server : servers) {
                await().atMost(TIMEOUT)
                        .until(() -> server.group(group.getGroupId()).fullyCaughtUp());
            }
            System.out.println(READY);
            System.in.transferTo(OutputStream.nullOutputStream());
            System.exit(0);
        }
    }
}
