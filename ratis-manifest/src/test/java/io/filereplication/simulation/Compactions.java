package io.filereplication.simulation;

/**
 * The real code under the {@link Disturbance}, with frequent compactions of the journal, and more deletes and crashes.
 */
class Compactions implements Variant {
    static final Variant VARIANT = new Compactions();

    @Override
    public int action(int drawn) {
        if (drawn < Disturbance.JUMP_CLOCK) {
            return drawn;
        }
        return drawn % 2 == 0 ? Disturbance.DELETE : Disturbance.CRASH;
    }

    @Override
    public boolean compactsOften() {
        return true;
    }
}
