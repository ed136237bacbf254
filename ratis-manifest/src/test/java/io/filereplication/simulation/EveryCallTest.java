package io.filereplication.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FileChange;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Supplier;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** A new method of the API needs a call in {@link Callers} or {@link Reads}, and a check of its result. */
@Tag("slow")
final class EveryCallTest {
    /** About ten seeds are enough. */
    private static final int MAX_SEEDS = 100;

    @Test
    void theCallersUseEveryMethodOfTheApi() throws NoSuchMethodException {
        Simulation.prepare();
        Set<Method> unused = new HashSet<>(List.of(FileReplication.class.getMethods()));
        unused.addAll(List.of(FileChange.class.getMethods()));
        unused.removeIf(method -> Modifier.isStatic(method.getModifiers()));
        // Returns a part of the plugin, which the simulation does not have. OneWriterOnNodesTest uses the real one.
        unused.remove(FileReplication.class.getMethod("leadership"));
        // Only that writer calls this method. SqliteOnNodesTest covers it.
        unused.remove(FileChange.class.getMethod("publishInBackground", FilePath.class));
        // The simulation has no status either. ProblemListTest uses the real one.
        unused.remove(FileReplication.class.getMethod("reportProblems", Supplier.class));

        try (CarrierPool pool = new CarrierPool("calls")) {
            for (long seed = 1; seed <= MAX_SEEDS && !unused.isEmpty(); seed++) {
                unused.removeAll(Simulation.run(seed, Variant.CALLERS, pool, Trace.silent())
                        .returned());
            }
        }

        assertThat(unused).as("The methods that have never returned").isEmpty();
    }
}
