package io.filereplication.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.PrefixDigests;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Seeds seldom fail the one rename that matters. */
final class FailedRenameTest {
    @BeforeAll
    static void hearErrors() {
        Simulation.prepare();
    }

    @ParameterizedTest
    @ValueSource(strings = {"a", "b"})
    void aSwapWithAFailedRenameSharesNoInode(String failingPath) {
        FilePath one = FilePath.of("a");
        FilePath other = FilePath.of("b");
        AtomicBoolean isSwapping = new AtomicBoolean();
        Variant failing = new Variant() {
            @Override
            public boolean failsRename(String name) {
                return name.equals(failingPath) && isSwapping.getAndSet(false);
            }
        };
        try (CarrierPool pool = new CarrierPool("swap")) {
            Kernel kernel = new Kernel(1, 0, pool, Trace.silent());
            World world = new World(kernel, 2, 1, failing, Wanted.EVERYTHING);
            try (Rotation rotation = world.rotation()) {
                kernel.run(() -> {
                    world.faults().end();
                    world.nodes().get(0).start();
                    kernel.pause(1_000_000_000L);
                    Calls calls = world.nodes().get(0).life().calls();
                    calls.put(one, world.book().newContent(PrefixDigests.CHUNK_BYTES + 1));
                    calls.put(other, world.book().newContent(PrefixDigests.CHUNK_BYTES + 1));
                    isSwapping.set(true);
                    Map<FilePath, FileEntry> swap = Map.of(
                            one, calls.files().get(other), other, calls.files().get(one));
                    calls.change(Map.of(), new TreeMap<>(swap), Set.of());
                });
            }

            assertThat(isSwapping).as("no rename has failed").isFalse();
            assertThat(world.violations()).isEmpty();
        }
    }
}
