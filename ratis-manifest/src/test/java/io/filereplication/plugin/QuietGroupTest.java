package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;
import static org.awaitility.Awaitility.await;

import io.filereplication.ChangeRefusedException;
import io.filereplication.cli.Said;
import io.filereplication.status.Quiet;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Real nodes become quiet, and wake up. {@code SuccessionTest} counts the rounds and the probes. */
@Tag("long")
@Timeout(600)
class QuietGroupTest {
    private static final Duration TIMEOUT = Duration.ofMinutes(2);

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(TIMEOUT);

    private final List<EmbeddedMember> all = List.of(cluster.member("n1"), cluster.member("n2"), cluster.member("n3"));

    @BeforeEach
    void start() throws Exception {
        for (EmbeddedMember member : all) {
            cluster.start(member.configured(all));
        }
        awaitQuiet();
    }

    private boolean isQuiet(EmbeddedMember member) {
        AtomicReference<Quiet> quiet = new AtomicReference<>();
        cluster.node(member).group().adjust(this, parts -> quiet.set(parts.leadership.reachability.quiet()));
        return Objects.requireNonNull(quiet.get()).isOn();
    }

    private void awaitQuiet() {
        await().atMost(TIMEOUT).until(() -> all.stream().allMatch(this::isQuiet));
    }

    private void awaitAwake() {
        await().atMost(TIMEOUT).until(() -> all.stream().noneMatch(this::isQuiet));
    }

    private static Said fr(EmbeddedMember member, String input, String... words) {
        List<String> arguments = new ArrayList<>(List.of(words));
        arguments.addAll(List.of("--dir", member.data().toString()));
        return Said.run(input, arguments).succeeds();
    }

    private EmbeddedMember follower() {
        return all.stream()
                .filter(member -> !cluster.node(member).group().isLeader())
                .findFirst()
                .orElseThrow();
    }

    @Test
    void aChangeEndsTheQuietTimeAndARestoreCanReturnToIt() {
        fr(follower(), "old", "put", "-", "d/file");
        awaitAwake();
        awaitQuiet();
        Instant idle = Instant.now();
        // Only the polls of the quiet time can show that the node has missed no change.
        await().atMost(TIMEOUT).until(() -> Instant.now().isAfter(idle.plusSeconds(5)));
        fr(follower(), "new", "put", "-", "d/file");

        fr(follower(), "", "restore", "d/", "--replace", "--as-of", idle.toString());

        assertThat(fr(follower(), "", "get", "d/file", "-").out()).isEqualTo("old");
    }

    @Test
    void aRequestForTheStatusWakesEachVoter() {
        fr(follower(), "", "status");

        awaitAwake();
    }

    @Test
    void aMigrationWaitsForCurrentReports() {
        FileReplicationNode node = cluster.node(follower());
        assertThatExceptionOfType(ChangeRefusedException.class)
                .isThrownBy(() -> node.files().leadership().take("").close())
                .withMessageContaining("was idle");

        await().atMost(TIMEOUT)
                .ignoreException(ChangeRefusedException.class)
                .until(() -> node.files().leadership().take(""), Objects::nonNull)
                .close();
        assertThat(node.group().isLeader()).isTrue();
    }
}
