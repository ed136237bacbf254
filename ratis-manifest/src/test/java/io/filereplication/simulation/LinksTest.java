package io.filereplication.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.NodeId;
import io.filereplication.fetch.Lane;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BiConsumer;
import org.junit.jupiter.api.Test;

/** The model of links, on which every simulated time of a transfer rests. Each link carries 1,000 bytes per second. */
final class LinksTest {
    private static final NodeId A = NodeId.of("a");
    private static final NodeId B = NodeId.of("b");
    private static final NodeId C = NodeId.of("c");
    private static final long SECOND = 1_000_000_000L;

    private final List<String> ends = new ArrayList<>();

    @Test
    void connectionsShareTheLinkOfTheirSender() {
        run((kernel, links) -> {
            send(kernel, links, A, B, 1_000);
            send(kernel, links, A, C, 2_000);
        });
        assertThat(ends).containsExactly("a to b at 2000 ms", "a to c at 3000 ms");
    }

    @Test
    void connectionsShareTheLinkOfTheirReceiver() {
        run((kernel, links) -> {
            send(kernel, links, A, C, 1_000);
            send(kernel, links, B, C, 2_000);
        });
        assertThat(ends).containsExactly("a to c at 2000 ms", "b to c at 3000 ms");
    }

    @Test
    void aNodeSendsWhileItReceivesAndAConnectionKeepsItsOrder() {
        run((kernel, links) -> {
            send(kernel, links, A, B, 2_000);
            send(kernel, links, A, B, 500);
            send(kernel, links, B, C, 1_000);
        });
        assertThat(ends).containsExactly("b to c at 1000 ms", "a to b at 2000 ms", "a to b at 2500 ms");
    }

    @Test
    void aSlowReceiverLeavesTheRestOfTheLinkToOthers() {
        run((kernel, links) -> {
            links.limit(B, 100);
            send(kernel, links, A, B, 500);
            send(kernel, links, A, C, 900);
            kernel.pause(SECOND / 2);
            assertThat(List.of(links.sentBytes(A), links.receivedBytes(B))).containsExactly(500L, 50L);
        });
        assertThat(ends).containsExactly("a to c at 1000 ms", "a to b at 5000 ms");
    }

    private void send(Kernel kernel, Links links, NodeId from, NodeId to, int bytes) {
        long begun = kernel.now();
        links.carry(
                links.open(new Links.Connection(from, to, Lane.BULK)),
                bytes,
                () -> false,
                () -> ends.add(from + " to " + to + " at " + Math.round((kernel.now() - begun) / 1e6) + " ms"));
    }

    private static void run(BiConsumer<Kernel, Links> scenario) {
        try (CarrierPool pool = new CarrierPool("links")) {
            Kernel kernel = new Kernel(1, 0, pool, Trace.silent());
            kernel.run(() -> {
                Links links = new Links(kernel);
                List.of(A, B, C).forEach(node -> links.limit(node, 1_000));
                scenario.accept(kernel, links);
                kernel.pause(10 * SECOND);
            });
            assertThat(kernel.escaped()).isEmpty();
        }
    }
}
