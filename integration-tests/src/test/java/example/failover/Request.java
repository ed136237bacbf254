package example.failover;

/**
 * A request of the contract test to one instance. Its text has no line break.
 *
 * @param argument the key to append, or the directory to restore
 */
record Request(Way way, Behaviour behaviour, String argument) {
    /** Is part of the message of each failure that a request has asked for. */
    static final String PLANNED = "planned_failure";

    enum Way {
        CALLBACK,
        SUBMIT,
        RESTORE,
        READ
    }

    enum Behaviour {
        VALID,
        /** Leaves the engine as it was. */
        REFUSES,
        /** Fails after it has appended its key. */
        THROWS
    }

    static Request parse(String text) {
        String[] words = text.split(" ", 3);
        return new Request(Way.valueOf(words[0]), Behaviour.valueOf(words[1]), words[2]);
    }

    @Override
    public String toString() {
        return way + " " + behaviour + " " + argument;
    }
}
