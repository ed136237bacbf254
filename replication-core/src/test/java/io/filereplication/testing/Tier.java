package io.filereplication.testing;

/** Lets a slow test leave further seeds or cases to the second tier. */
public final class Tier {
    private Tier() {}

    /**
     * Returns {@code first} if this run leaves out the tag {@code long}. So the second tier, a test that is named on
     * the command line, and a test in an IDE get {@code all}.
     */
    public static <T> T choose(T first, T all) {
        return System.getProperty("excluded.tags", "").contains("long") ? first : all;
    }
}
