package io.filereplication.pull;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FileEntry;
import io.filereplication.NodeId;
import io.filereplication.fetch.PeerHealth;
import io.filereplication.fetch.Routes;
import io.filereplication.loopback.SampleFiles;
import io.filereplication.time.ManualScheduler;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;

final class RelayingTest {
    private static final NodeId ORIGIN = NodeId.of("n1");
    private static final NodeId RELAY = NodeId.of("n2");
    private static final NodeId SELF = NodeId.of("n3");

    @Test
    void aNodeStopsWaitingForARelayThatIsMovedBehindItInTheChain() {
        ManualScheduler time = new ManualScheduler();
        Routes routes = Routes.of(
                SELF,
                () -> Set.of(ORIGIN, RELAY, SELF),
                new PeerHealth(time),
                (peer, entry, offset, length, isDecided) -> false,
                time);
        FileEntry file = SampleFiles.entry("large", 1, ORIGIN, new byte[1]);
        Relaying relaying = new Relaying(routes, time, null, file, List.of(ORIGIN));
        assertThat(relaying.peers()).containsExactly(RELAY, ORIGIN);
        assertThat(relaying.awaitsBegin(RELAY)).isTrue();

        routes.chain().arrange(Map.of("n1", "near", "n2", "far", "n3", "near"), any -> true);

        assertThat(relaying.awaitsBegin(RELAY)).isFalse();
    }
}
