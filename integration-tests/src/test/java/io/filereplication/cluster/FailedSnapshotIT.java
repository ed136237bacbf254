package io.filereplication.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FilePath;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.util.CodeInjectionForTesting;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A follower beside an application cannot store the snapshot that Ratis transfers. */
@Tag("long")
class FailedSnapshotIT {
    private static final String INSTALLATION = "RaftServerImpl.installSnapshot";
    /** More than the ten errors in a row after which Ratis would pause by itself. */
    private static final int ATTEMPTS = 30;
    /** A quarter of the election timeout. */
    private static final Duration PAUSE = Duration.ofMillis(250);

    @TempDir
    Path directory;

    @Test
    void theLeaderPausesBetweenItsAttemptsAndTheFollowerCatchesUpLater() throws Exception {
        try (TestCluster cluster =
                new TestCluster(directory, 3, TestCluster.propertiesWithSnapshots(10), BuilderMember::new).start()) {
            BuilderMember writer = (BuilderMember) cluster.member(1);
            BuilderMember behind = (BuilderMember) cluster.member(3);
            RaftGroupId files = writer.replicated.id();
            cluster.await("n3 is ready", behind.replicated::fullyCaughtUp);
            long missed = behind.logEnd(files) + 20;
            behind.stop();
            cluster.await("the others purge their logs", () -> {
                writer.replicated
                        .files()
                        .put(FilePath.of("a"), Files.writeString(directory.resolve("a"), "at " + writer.logEnd(files)));
                return writer.logStart(files) > missed && cluster.member(2).logStart(files) > missed;
            });

            List<Long> attemptNanos = new CopyOnWriteArrayList<>();
            CodeInjectionForTesting.put(INSTALLATION, (self, leader, request) -> {
                attemptNanos.add(System.nanoTime());
                throw new UncheckedIOException(new IOException("No space left on device"));
            });
            try {
                behind.start(cluster.group());
                cluster.await("the attempts", () -> attemptNanos.size() > ATTEMPTS);
            } finally {
                CodeInjectionForTesting.remove(INSTALLATION);
            }

            Duration elapsed = Duration.ofNanos(attemptNanos.get(ATTEMPTS) - attemptNanos.get(0));
            // The margin allows for a new leader, which does not wait for its predecessor's reply.
            assertThat(elapsed).isGreaterThan(PAUSE.multipliedBy(ATTEMPTS / 2));
            cluster.await("n3 is ready again", behind.replicated::fullyCaughtUp);
            assertThat(behind.replicated.files().get(FilePath.of("a"))).isNotNull();
        }
    }
}
