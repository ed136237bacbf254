package io.filereplication.fuzz;

/**
 * Entry point for Jazzer, which finds the method by its name. The Maven profile {@code fuzz} runs it.
 * {@code -Dfuzz.target} names the target.
 */
public final class JazzerEntry {
    private static final FuzzTarget TARGET = target();

    private JazzerEntry() {}

    private static FuzzTarget target() {
        String name = System.getProperty("fuzz.target", "");
        FuzzTarget target = FuzzTargets.all().get(name);
        if (target == null) {
            throw new IllegalArgumentException("There is no target '" + name + "', only "
                    + FuzzTargets.all().keySet());
        }
        return target;
    }

    public static void fuzzerTestOneInput(byte[] input) throws Exception {
        TARGET.run(input);
    }
}
