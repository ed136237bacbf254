package io.filereplication.pull;

import static io.filereplication.pull.OneNode.A;
import static io.filereplication.pull.OneNode.content;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FilePath;
import java.time.Duration;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;

/** The previous process may have dropped events, so {@code onMissed} follows each start with stored data. */
class RestartEventsTest {
    private static final FilePath FILE = FilePath.of("file");

    @AutoClose
    private OneNode node = new OneNode().started();

    @Test
    void aFirstStartHasMissedNothing() {
        assertThat(node.events).containsExactly("ready true");
    }

    @Test
    void aRestartIsReportedOnceWhenTheNodeIsReady() {
        node = node.restarted(settings -> settings);
        node.fetcher.has(A, content("rows"));
        node.fetcher.withheld.add(FILE);
        node.manifest.register(FILE, content("rows"), A);
        node.started();
        assertThat(node.events).isEmpty();

        node.fetcher.withheld.clear();
        node.advance(Duration.ofMinutes(30));
        node.puller.followsLog(false);
        node.run();
        node.puller.followsLog(true);
        node.run();

        assertThat(node.events).hasSize(5).endsWith("ready true", "missed 0", "ready false", "ready true");
    }
}
