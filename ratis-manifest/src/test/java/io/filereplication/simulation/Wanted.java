package io.filereplication.simulation;

import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * The violation that a simulation looks for.
 *
 * @param complaint what the checkers say about it; null to look for every violation
 */
record Wanted(@Nullable Pattern complaint) {
    static final Wanted EVERYTHING = new Wanted(null);

    /** Returns true if the simulation can end, because this is what it looks for. */
    boolean isFoundIn(String violation) {
        return complaint != null && complaint.matcher(violation).find();
    }

    /** Returns true if the simulation looks for something else. */
    boolean isNot(String violation) {
        return complaint != null && !complaint.matcher(violation).find();
    }
}
