package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FilePath;
import io.filereplication.FollowedViews;
import io.filereplication.Problem;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** The calls of a node that was removed, and starts again with its old log. */
@Tag("long")
class ReturningNodeTest {
    private static final Duration TIMEOUT = Duration.ofMinutes(2);
    private static final FilePath MISSED = FilePath.of("missed");

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(TIMEOUT);

    private final Path directory = cluster.directory();
    private final EmbeddedMember first = cluster.member("n1");
    private final EmbeddedMember second = cluster.member("n2");
    private FileReplicationNode staying;

    @BeforeEach
    void removeTheSecondNode() throws Exception {
        staying = start(first, false);
        try (FileReplicationNode leaving = start(second, false)) {
            await().atMost(TIMEOUT)
                    .until(() ->
                            staying.group().fullyCaughtUp() && leaving.group().fullyCaughtUp());
            staying.group().changeMembers().remove(second.id(), TIMEOUT);
        }
        staying.files().put(MISSED, cluster.source("content"), Attributes.NONE);
    }

    @Test
    void aCallWaitsWhileTheNodeJoinsAgain() throws Exception {
        FileReplicationNode returning = start(second, true);
        var arrival = returning.files().awaitLocal(MISSED, TIMEOUT);

        // The node checks this only once a second, so it would miss most short faults.
        await().atMost(TIMEOUT).pollInterval(Duration.ofMillis(1)).until(() -> {
            assertThat(standstill(returning)).isEmpty();
            return arrival.isDone();
        });

        assertThat(arrival).isCompleted();
    }

    @Test
    void callsFailUntilTheNodeIsAddedAndNoLonger() throws Exception {
        FileReplicationNode returning = start(second, false);
        try (FollowedViews views = returning.files().follow("", directory.resolve("views"))) {
            assertThatThrownBy(() -> views.acquire(TIMEOUT)).hasMessageContaining("not a member");

            staying.group().changeMembers().add(second.peer(), TIMEOUT);

            views.acquire(TIMEOUT).close();
            assertThat(returning.files().delete(MISSED)).isTrue();
        }
    }

    private static Optional<Problem> standstill(FileReplicationNode node) {
        return node.group().parts().raft.standstill();
    }

    private FileReplicationNode start(EmbeddedMember member, boolean joins) throws IOException {
        return cluster.start(member.nodeBuilder(cluster.group(first, second)).setJoining(joins));
    }
}
