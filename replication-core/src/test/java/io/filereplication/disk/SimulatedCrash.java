package io.filereplication.disk;

/** The machine stops. Unchecked, so that no code on the way handles it. */
public final class SimulatedCrash extends RuntimeException {
    private static final long serialVersionUID = 1L;

    public SimulatedCrash(String step) {
        super(step);
    }
}
