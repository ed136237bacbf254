package io.filereplication.simulation;

import io.filereplication.CheckCounts;

/**
 * The reasons for which a {@link Check} accepts a result that it would otherwise reject. If a user can notice such a
 * result, docs/concepts.md must state it.
 */
enum Excuse {
    // The trash.

    /** A request to empty the trash covered the path, and had not ended everywhere before the loss. */
    TRASH_WAS_EMPTIED(Check.TRASH_HAS_LOST_VERSION),

    // Followed views.

    /** A file that nobody can supply any more stops the views. */
    VIEW_AWAITS_DAMAGED_FILE(Check.FOLLOWED_VIEW_IS_CURRENT),
    ;

    private final Check check;

    Excuse(Check check) {
        this.check = check;
    }

    static CheckCounts<Check, Excuse> newCounts() {
        return new CheckCounts<>(Check.values(), values(), excuse -> excuse.check);
    }
}
