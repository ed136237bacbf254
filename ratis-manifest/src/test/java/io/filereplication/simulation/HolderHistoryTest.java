package io.filereplication.simulation;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchException;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FilePath;
import io.filereplication.FileToHold;
import io.filereplication.HoldAnswer;
import io.filereplication.NodeId;
import io.filereplication.TooFewCopiesException;
import java.nio.channels.ReadableByteChannel;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;

/** The rounds of another history are not ours, so the promise of such a member says nothing about a copy. */
final class HolderHistoryTest {
    private static final NodeId OTHER = NodeId.of("n3");

    private final Set<NodeId> requested = new HashSet<>();
    private final Variant variant = new Variant() {
        @Override
        public boolean hasOtherHistory(NodeId member) {
            return member.equals(OTHER);
        }

        @Override
        public List<HoldAnswer> hold(SimulatedNode node, List<FileToHold> files, Holding response)
                throws InterruptedException {
            requested.add(node.id());
            return response.get();
        }
    };

    @Test
    void aMemberOfAnotherHistoryGetsNoHoldRequestAndCountsAsNoCopy() {
        Simulation.prepare();
        Map<Integer, Exception> failuresByCopies = new HashMap<>();
        try (CarrierPool pool = new CarrierPool("history")) {
            Kernel kernel = new Kernel(1, 0, pool, Trace.silent());
            World world = new World(kernel, 2, 3, variant, Wanted.EVERYTHING);
            try (Rotation rotation = world.rotation()) {
                kernel.run(() -> {
                    world.faults().end();
                    world.nodes().forEach(SimulatedNode::start);
                    kernel.pause(10_000_000_000L);
                    for (int copies : List.of(2, 3)) {
                        failuresByCopies.put(copies, catchException(() -> put(world, copies)));
                    }
                });
            }
            assertThat(world.violations()).isEmpty();
        }

        assertThat(failuresByCopies.get(2)).isNull();
        assertThat(failuresByCopies.get(3))
                .isInstanceOf(TooFewCopiesException.class)
                .hasMessageContaining("only 2 can be made (n3: ");
        assertThat(requested).containsExactly(NodeId.of("n2"));
    }

    private static void put(World world, int copies) throws Exception {
        Life life = world.nodes().get(0).life();
        FilePath path = FilePath.of("copies" + copies);
        ReadableByteChannel content =
                world.promises().request(life).put(path, world.book().newContent(100), Attributes.NONE);
        try (FileChange change = life.calls().api().change()) {
            change.copies(copies).put(path, content, Attributes.NONE).commit();
        }
    }
}
