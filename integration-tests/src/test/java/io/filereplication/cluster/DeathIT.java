package io.filereplication.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A member that dies ends each wait of a test with its own error, instead of a timeout. */
@Tag("long")
class DeathIT {
    @TempDir
    Path home;

    private static void awaitNothing() {
        await().atMost(TestCluster.TIMEOUT).until(() -> false);
    }

    @Test
    void aProcessThatEndsFailsWaitsAndCommandsWithItsOutput() throws Exception {
        try (Commands commands = new Commands(home)) {
            commands.start("n1", "--peer", commands.peer("n1"), "--no-such-option");

            assertThatThrownBy(() -> commands.awaitWell("n1"))
                    .hasMessageContainingAll("n1 has died: exit code 2", "--no-such-option");
            assertThatThrownBy(DeathIT::awaitNothing).hasMessageContaining("n1 has died");
            assertThatThrownBy(() -> commands.on("n2", "ls")).hasMessageContaining("n1 has died");

            assertThat(commands.awaitExit("n1")).isEqualTo(2);
            assertThat(commands.on("n1", "ls").code())
                    .as("after the test has seen the end")
                    .isEqualTo(7);
        }
    }

    @Test
    void aNodeInThisProcessThatRatisGivesUpFailsWaits() throws Exception {
        try (TestCluster cluster = new TestCluster(home, 2).start()) {
            Member leader = cluster.leader();
            Member follower = cluster.followers().get(0);

            leader.node().group().logFailed(new IOException("the disk is gone"));
            assertThatThrownBy(DeathIT::awaitNothing).hasMessageContainingAll(leader + " has died", "the disk is gone");

            leader.expectDeath();
            follower.server().close();
            assertThatThrownBy(DeathIT::awaitNothing).hasMessageContaining(follower + " has died: Ratis has closed");
        }
    }
}
