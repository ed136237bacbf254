package io.filereplication.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.PrefixDigests;
import java.util.Map;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** The simulation still finds each {@link KnownFault}, so the list cannot hide a fault that comes back after its fix. */
@Tag("slow")
final class KnownFaultsTest {
    private static final int SEEDS = 400;

    /** The seeds of one node are cheap, and no other member hides a loss. */
    private static final Variant ONE_NODE = new Variant() {
        @Override
        public Variant forSeed(SplittableRandom random) {
            Callers.Settings drawn = Callers.Settings.draw(random);
            return new Callers.Settings(1, drawn.scans(), drawn.trash());
        }
    };

    /** The usual seeds find each fault too, but some only once in hundreds. */
    static Variant variantFor(KnownFault fault) {
        return switch (fault) {
            case REJECTED_PUTS_EMPTY_THE_TRASH, INTERRUPT_DELETES_DIGESTS -> Variant.CALLERS;
            default -> ONE_NODE;
        };
    }

    @BeforeAll
    static void hearErrors() {
        Simulation.prepare();
    }

    /** Seeds find this fault too seldom for a search. */
    @Test
    void aSwapWithAFailedRenameSharesAnInode() {
        FilePath one = FilePath.of("a");
        FilePath other = FilePath.of("b");
        AtomicBoolean isSwapping = new AtomicBoolean();
        Variant failing = new Variant() {
            @Override
            public boolean failsRename(String name) {
                return name.equals(one.value()) && isSwapping.getAndSet(false);
            }
        };
        try (CarrierPool pool = new CarrierPool("swap")) {
            Kernel kernel = new Kernel(KnownFault.FAILED_RENAME_SHARES_AN_INODE.seed, 0, pool, Trace.silent());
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

            assertThat(world.violations()).isEmpty();
            assertThat(world.checks().knownFaults()).containsExactly(KnownFault.FAILED_RENAME_SHARES_AN_INODE);
        }
    }

    @ParameterizedTest
    @EnumSource(mode = EnumSource.Mode.EXCLUDE, names = "FAILED_RENAME_SHARES_AN_INODE")
    void findsTheFault(KnownFault fault) {
        SeedRange.Result found =
                new SeedRange(fault.seed, SEEDS, () -> variantFor(fault)).runUntil(fault.complaint(), 1);

        assertThat(found.reports())
                .as("If %s is fixed, remove it here and in docs/internals/failures.md", fault)
                .isNotEmpty();
        if (found.seeds() > 1) {
            System.out.println("Update the seed of " + fault + " to " + (fault.seed + found.seeds() - 1));
        }
    }
}
